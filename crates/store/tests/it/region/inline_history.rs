//! History within a slot's record has the same effects as history in separate records.

use std::collections::BTreeMap;

use atoll_core::{Level, MemberState};
use atoll_store::compare::{self, Repair};
use atoll_store::engine::{Batch, Family};
use atoll_store::records::difference::{Difference, SlotCopy};
use atoll_store::records::{inline_history, slot, slot_key, superseded};
use atoll_store::{Command, Upkeep};
use bytes::Bytes;
use proptest::prelude::*;

use super::commands::{at, key, name, put};
use super::engines::{Kind, Seat, count, identity};
use super::history::{History, Mix, holds, play_across_upgrade};
use super::regions::Regions;

/// All records, as they would be without inline history.
fn separated(seat: &Seat) -> BTreeMap<(Family, Bytes), Bytes> {
    let mut records = BTreeMap::new();
    for (family, key, mut value) in seat.everything() {
        if family == Family::State {
            let mut decoded = slot::decode(value).unwrap();
            let list = std::mem::take(&mut decoded.inline_history);
            for version in inline_history::decode(&list).unwrap() {
                let key = Bytes::from(superseded::key(&key, version.class, version.dot));
                records.insert(
                    (Family::History, key),
                    Bytes::from(superseded::encode(&version)),
                );
            }
            value = slot::encode_checked(&decoded).into();
        }
        assert!(
            records.insert((family, key), value).is_none(),
            "a version is stored twice"
        );
    }
    records
}

fn the_layout_does_not_matter(history: &History) -> Result<(), TestCaseError> {
    let [mut plain, mut tight, mut usual] = [0, 130, inline_history::BYTES_MAX].map(|bytes| {
        let mut seat = Seat::new(Kind::Memory, &identity(0));
        seat.set_inline_history_max(bytes);
        seat
    });
    for command in play_across_upgrade(history).commands[0].chunks(1) {
        let expected = plain.apply(command);
        for seat in [&mut tight, &mut usual] {
            let group = seat.apply(command);
            prop_assert_eq!(&group.outcomes, &expected.outcomes);
            prop_assert_eq!(&group.conflicts.resolved, &expected.conflicts.resolved);
            prop_assert_eq!(separated(seat), separated(&plain));
        }
    }
    Ok(())
}

#[test]
fn every_command_has_the_same_effect_in_both_layouts() {
    holds(500, Mix::Pruning, the_layout_does_not_matter);
    holds(200, Mix::Everything, the_layout_does_not_matter);
}

/// Writes one key several times, and returns the number of history records.
fn overwrite(regions: &mut Regions, level: Level, times: u64) -> usize {
    regions.apply(0, Command::Level { now: at(1), level });
    for ms in 0..times {
        regions.change(0, ms, ("r", "k"), put("1"));
    }
    regions.tell_stable(0);
    count(&**regions.seats[0].engine(), Family::History)
}

#[test]
fn history_moves_into_the_slot_after_an_upgrade_and_after_a_burst() {
    let mut regions = Regions::announced(1);
    assert_eq!(overwrite(&mut regions, Level::NINTH, 2), 1);
    let records =
        [1, 2, 10, 1, 1, 1].map(|times| overwrite(&mut regions, Level::INLINE_HISTORY, times));
    assert_eq!(records, [0, 0, 10, 7, 4, 0]);
    regions.check_follower(0, Kind::Rocks);
}

#[test]
fn a_repair_and_a_state_copy_keep_inline_history() {
    let mut regions = Regions::announced(2);
    assert_eq!(overwrite(&mut regions, Level::INLINE_HISTORY, 3), 0);
    let place = slot_key::key_prefix(&name("r"), &key("k"));
    let stored = |seat: &Seat| seat.engine().get(Family::State, &place).unwrap().unwrap();
    let intact = stored(&regions.seats[0]);
    let right = slot::decode(intact.clone()).unwrap();
    assert_eq!(
        inline_history::decode(&right.inline_history).unwrap().len(),
        2
    );

    let (mut corrupt, mut batch) = (intact.to_vec(), Batch::new());
    *corrupt.last_mut().unwrap() ^= 1;
    batch.put(Family::State, &place, &corrupt);
    regions.seats[0].engine().commit(&batch).unwrap();
    let repair = Repair {
        discounts: None,
        read_at: None,
        vector: regions.applied(0).into(),
        differences: vec![Difference {
            slot: Bytes::copy_from_slice(&place),
            found_ms: 0,
            copies: vec![SlotCopy {
                nodes: Vec::new(),
                record: compare::canonical(&right).into(),
                is_right: true,
            }],
        }],
    };
    regions.apply(0, Command::Upkeep(Upkeep::Repair(repair)));
    assert_eq!(stored(&regions.seats[0]), intact);

    regions.set_state(0, 1, MemberState::Retired);
    regions.anew(1);
    regions.copy_pipelined(0, 1, 300);
    assert_eq!(stored(&regions.seats[1]), intact);
}
