//! A region that was removed copies the state and returns its entries: as if it had only been cut off.

use std::collections::BTreeMap;

use atoll_core::intent::Action;
use atoll_core::resolver::{ResolvedConflict, Resolver};
use atoll_core::state::SlotName;
use atoll_core::view::Answer;
use atoll_core::{Content, Dot, MemberState, types};
use atoll_store::{Command, Request, copy, query};
use proptest::prelude::*;

use super::commands::{at, having_seen, intent, key, name, ops, patch, put, request};
use super::engines::{Kind, Seat, identity};
use super::history::{History, Mix, REGIONS, Step, holds, play_step};
use super::regions::Regions;
use super::shown::shown;

pub(crate) const ALL: usize = usize::MAX;

/// The values and sums of all slots that have any.
fn live(seat: &Seat) -> BTreeMap<SlotName, (Vec<(Dot, Content)>, i128)> {
    let slots = shown(&**seat.engine())
        .slots
        .into_iter()
        .map(|(at, (versions, counter))| {
            let versions: Vec<_> = versions
                .into_iter()
                .filter(|v| v.2.is_live())
                .map(|v| (v.0, v.2))
                .collect();
            (at, (versions, counter.value()))
        });
    slots
        .filter(|(_, (versions, sum))| !versions.is_empty() || *sum != 0)
        .collect()
}

pub(crate) fn read(regions: &Regions, (collection, at): (&str, &str)) -> Option<String> {
    let region = regions.seats[0].region();
    let slots = query::slots(&**region.engine(), &name(collection), &key(at)).unwrap();
    match types::answer(&region.catalog().lens(&name(collection)).unwrap(), &slots) {
        Answer::One(value) => String::from_utf8(value.data.to_vec()).ok(),
        _ => None,
    }
}

pub(crate) fn rows(regions: &Regions) -> Vec<String> {
    let conflicts = shown(&**regions.seats[0].engine()).conflicts;
    conflicts
        .iter()
        .map(|c| format!("{} {}", c.row.at.key, c.verdict.kind))
        .collect()
}

/// Region 0 lets region 1 go and forgets all it can; then 1 comes back.
pub(crate) fn come_back(regions: &mut Regions) {
    regions.set_state(0, 1, MemberState::Retired);
    regions.rest(&[0]);
    regions.anew(1);
    regions.copy(0, 1, ALL, ALL);
    regions.return_entries(1);
    regions.set_state(1, 1, MemberState::Active);
    regions.settle();
    assert_eq!(
        shown(&**regions.seats[0].engine()),
        shown(&**regions.seats[1].engine())
    );
}

/// After a third of the history, region 0 lets the two others go, which go on together.
fn returning_is_replication(history: &History) -> Result<(), TestCaseError> {
    let (mut regions, mut now_ms) = (Regions::announced(REGIONS), 0);
    let length = history.steps.len();
    let cut = length / 3;
    for (n, step) in history.steps.iter().enumerate() {
        if n == [0, cut][length % 2] {
            regions.raise();
        }
        if n == cut {
            (1..REGIONS).for_each(|place| regions.set_state(0, place, MemberState::Retired));
        }
        match step {
            Step::Trim { .. } | Step::Write { key: Some(_), .. } => {}
            Step::Deliver { from, to, .. } if n >= cut && from * to == 0 => {}
            Step::Sync if n >= cut => regions.settle_among(&[1, 2]),
            Step::Stable { .. } if n >= cut => regions.rest(&[0]),
            step => play_step(&mut regions, step, &mut now_ms),
        }
    }
    let expected = live(&regions.witness());
    regions.anew(1);
    regions.anew(2);
    regions.copy(0, 1, 100, length % 12);
    regions.copy_pipelined(0, 1, 300);
    regions.copy(1, 2, ALL, ALL);
    regions.return_entries(2);
    prop_assert_eq!(regions.applied(2), regions.applied(0), "it is not its turn");
    for place in 1..REGIONS {
        regions.return_entries(place);
        regions.set_state(place, place, MemberState::Active);
        regions.settle();
    }
    prop_assert_eq!(live(&regions.seats[0]), expected);
    for _ in 0..2 {
        for seat in &regions.seats[1..] {
            prop_assert_eq!(shown(&**seat.engine()), shown(&**regions.seats[0].engine()));
        }
        regions.rest(&[0, 1, 2]);
    }
    regions.check_follower(1, Kind::Memory);
    Ok(())
}

#[test]
fn values_and_sums_are_those_of_ordinary_replication() {
    holds(700, Mix::Pruning, returning_is_replication);
    holds(700, Mix::Everything, returning_is_replication);
}

#[test]
fn a_returned_write_keeps_its_time_and_meets_a_swept_delete() {
    let mut regions = Regions::at_level_three(2);
    regions.change(0, 10, ("r", "deleted"), put("0"));
    regions.settle();
    regions.change(0, 20, ("r", "deleted"), Action::Delete);
    regions.change(0, 20, ("r", "won"), put("0"));
    for key in ["deleted", "won", "lost", "alone"] {
        regions.change(1, 30, ("r", key), put("1"));
    }
    regions.change(0, 40, ("r", "lost"), put("0"));
    come_back(&mut regions);
    assert_eq!(
        ["deleted", "won", "lost", "alone"].map(|key| read(&regions, ("r", key)).unwrap()),
        ["1", "1", "0", "1"]
    );
    assert_eq!(
        rows(&regions),
        [
            "deleted update-delete",
            "won create-create",
            "lost create-create"
        ]
    );
    let recovery = regions.seats[1].region().recovery();
    assert_eq!((recovery.returned, recovery.conflicts), (4, 3));
    regions.check_follower(1, Kind::Rocks);
}

#[test]
fn a_returned_resolution_keeps_its_record_and_user() {
    let (mut regions, level) = (Regions::announced(2), atoll_core::Level::RESOLVERS);
    regions.apply(0, Command::Level { now: at(5), level });
    regions.change(0, 10, ("r", "k"), put("0"));
    regions.settle();
    let slots = query::slots(&**regions.seats[1].engine(), &name("r"), &key("k")).unwrap();
    let conflict = ResolvedConflict {
        collection: "r".to_owned(),
        id: vec![7; 16],
        version: slots[0].1.siblings[0].dot.to_string(),
        ..ResolvedConflict::default()
    };
    let id = conflict.row_id();
    let requests = vec![Request {
        resolver: Some(Box::new(Resolver {
            user: "ann".to_owned(),
            conflict: Some(conflict),
        })),
        ..request(&[intent("r", "k", put("1"))])
    }];
    regions.apply(
        1,
        Command::Write {
            now: at(20),
            requests,
        },
    );
    come_back(&mut regions);
    for seat in &regions.seats {
        let record = atoll_store::resolved::get(&**seat.engine(), &name("r"), id).unwrap();
        assert_eq!(record.unwrap().user, "ann");
    }
}

#[test]
fn a_request_that_both_sides_took_counts_once() {
    let mut regions = Regions::at_level_three(2);
    for (place, named) in [(0, "both"), (1, "both"), (1, "one")] {
        let request = Request {
            idempotency: named.parse().ok(),
            ..request(&[intent("c", "k", ops(r#"{"increment": 1}"#))])
        };
        regions.apply(
            place,
            Command::Write {
                now: at(9),
                requests: vec![request],
            },
        );
    }
    come_back(&mut regions);
    assert_eq!(read(&regions, ("c", "k")).unwrap(), "2");
}

#[test]
fn writes_on_an_old_copy_return_though_their_dots_were_taken() {
    let mut regions = Regions::at_level_three(2);
    let add = |n| ops(&format!(r#"{{"increment": {n}}}"#));
    regions.change(1, 10, ("c", "sum"), add(1));
    let mut old = Seat::new(Kind::Memory, &identity(1));
    old.install(&regions.seats[1], 1 << 20);
    regions.change(1, 20, ("c", "sum"), add(10));
    regions.change(1, 20, ("r", "k"), put("1"));
    regions.settle();
    regions.seats[1] = old;
    regions.change(1, 30, ("c", "sum"), add(100));
    regions.change(1, 30, ("c", "reset"), add(5));
    regions.change(1, 30, ("c", "reset"), Action::Delete);
    regions.change(1, 30, ("r", "k"), put("2"));
    come_back(&mut regions);
    let values = [("c", "sum"), ("c", "reset"), ("r", "k")].map(|at| read(&regions, at));
    assert_eq!(values, [Some("111".into()), None, Some("2".into())]);
    assert_eq!(rows(&regions), ["k create-create"]);
}

#[test]
fn a_region_that_is_removed_again_before_anybody_has_its_entries_returns_them_again() {
    for has_returned in [false, true] {
        let mut regions = Regions::at_level_three(2);
        regions.change(1, 10, ("c", "k"), ops(r#"{"increment": 1}"#));
        regions.set_state(0, 1, MemberState::Retired);
        regions.anew(1);
        regions.copy(0, 1, ALL, if has_returned { ALL } else { 2 });
        regions.return_entries(1);
        come_back(&mut regions);
        assert_eq!(read(&regions, ("c", "k")).unwrap(), "1");
    }
}

#[test]
fn after_a_hundredth_of_the_keys_changed_a_fifth_is_sent_at_most() {
    let mut regions = Regions::at_level_three(3);
    regions.set_state(0, 2, MemberState::Retired);
    let write = |n: usize| intent("r", &format!("key-{n:07}"), put(&format!("{:100}", 1)));
    for part in 0..10 {
        regions.write(
            0,
            1,
            &(0..1000)
                .map(|n| write(1000 * part + n))
                .collect::<Vec<_>>(),
        );
    }
    regions.rest(&[0, 1]);
    regions.set_state(0, 1, MemberState::Retired);
    regions.write(0, 2, &(0..100).map(|n| write(100 * n)).collect::<Vec<_>>());
    let [again, whole] = [1, 2].map(|place| {
        regions.anew(place);
        regions.copy(0, place, ALL, ALL)
    });
    assert!(again * 5 <= whole, "{again} of {whole} bytes");
    assert_eq!(live(&regions.seats[1]), live(&regions.seats[0]));
    assert_eq!(regions.seats[2].region().recovery().keys, 10_000);
}

#[test]
fn a_message_with_any_bit_flipped_does_not_fit_its_digest() {
    let regions = Regions::at_level_three(1);
    let sealed =
        copy::seal(&copy::head(&**regions.seats[0].engine(), 1, &identity(0).region).unwrap());
    assert!(copy::unseal::<copy::Head>(&sealed).is_some());
    for bit in 0..8 * sealed.len() {
        let mut flipped = sealed.to_vec();
        flipped[bit / 8] ^= 1 << (bit % 8);
        assert_eq!(copy::unseal::<copy::Head>(&flipped.into()), None);
    }
}

/// Every command, record and field that level 3 adds.
#[test]
fn level_three_keeps_its_bytes() {
    let mut regions = Regions::at_level_three(2);
    let before = regions.applied(0).clone();
    regions.change(0, 10, ("d", "k"), put(r#"{"a": 1}"#));
    regions.change(0, 11, ("d", "k"), patch(r#"{"a": null}"#));
    regions.change(0, 12, ("r", "k"), put("1"));
    regions.write(1, 13, &[having_seen(before, intent("r", "k", put("2")))]);
    come_back(&mut regions);
    regions.change(1, 14, ("r", "k"), Action::Delete);
    insta::assert_snapshot!(bytes(&regions, Command::stands_alone));
}

/// Chosen commands, all entries and the state of region 1, in hex.
pub(crate) fn bytes(regions: &Regions, is_chosen: fn(&Command) -> bool) -> String {
    let hex = |bytes: &[u8]| {
        bytes
            .iter()
            .map(|byte| format!("{byte:02x}"))
            .collect::<String>()
    };
    let commands = regions
        .commands
        .iter()
        .flatten()
        .filter(|command| is_chosen(command));
    let mut lines: Vec<_> = commands
        .map(|command| format!("command {}", hex(&command.encode())))
        .collect();
    lines.dedup();
    lines.extend(
        regions
            .written
            .iter()
            .map(|frame| format!("entry {}", hex(frame))),
    );
    lines.extend(
        regions.seats[1]
            .state()
            .iter()
            .map(|(family, key, value)| format!("{} {} {}", family.name(), hex(key), hex(value))),
    );
    lines.join("\n")
}
