//! A counter's slot stays small however many increments two regions apply, and the place of its discounts changes no result.

use atoll_core::intent::{Action, Intent};
use atoll_core::{Slot, view};
use atoll_dice::Dice;
use atoll_store::compare::Repair;
use atoll_store::engine::{Batch, Family};
use atoll_store::records::difference::{Difference, SlotCopy};
use atoll_store::records::{slot, slot_key};
use atoll_store::{Command, Upkeep, query};

use super::super::commands::{intent, key, name, ops};
use super::super::engines::{Kind, everything};
use super::super::recovery::{ALL, come_back};
use super::super::regions::Regions;
use super::super::shown::shown;
use super::{ABSENT, converge, drop_collection, on, read, send, store};

#[test]
fn many_duplicates_leave_a_small_slot_and_nothing_after_a_delete_or_drop() {
    for is_drop in [false, true] {
        let mut regions = store(2);
        for id in ["a", "b", "c"] {
            duplicate(&mut regions, id, 200);
        }
        converge(&mut regions);
        for place in 0..2 {
            assert_eq!(read(&regions, place, "c"), "600");
            assert_eq!(records(&regions, place), 600);
            assert!(slot::encode_checked(&root(&regions, place)).len() < 256);
        }
        assert_eq!(fingerprint(&regions, 0), fingerprint(&regions, 1));
        if is_drop {
            drop_collection(&mut regions, 0, 2, "c");
        } else {
            regions.write(0, 2, &on("c", Action::Delete));
        }
        converge(&mut regions);
        for place in 0..2 {
            assert_eq!(read(&regions, place, "c"), ABSENT);
            assert_eq!(records(&regions, place), 0);
            regions.check_follower(place, Kind::Memory);
        }
    }
}

#[test]
fn a_delete_that_races_many_duplicates_retracts_them_in_bounded_entries() {
    for (has_other, entries, expected) in [(true, 2_usize, "7"), (false, 1, ABSENT)] {
        let mut regions = store(2);
        for id in ["a", "b", "c", "d", "e", "f"] {
            duplicate(&mut regions, id, 900);
        }
        if has_other {
            regions.write(1, 2, &on("c", ops(r#"{"increment":7}"#)));
        }
        regions.write(0, 2, &on("c", Action::Delete));
        let before: usize = regions.lacking(1, 0).len();
        regions.deliver(0, 1, ALL);
        assert_eq!(read(&regions, 1, "c"), expected);
        assert_eq!(regions.lacking(1, 0).len() - before, entries);
        converge(&mut regions);
        assert_eq!(read(&regions, 0, "c"), expected);
        assert_eq!(fingerprint(&regions, 0), fingerprint(&regions, 1));
    }
}

#[test]
fn a_rejoining_region_copies_the_records_and_its_delete_removes_them() {
    let mut regions = store(2);
    duplicate(&mut regions, "a", 300);
    converge(&mut regions);
    regions.write(1, 2, &on("c", Action::Delete));
    regions.write(0, 2, &on("c", ops(r#"{"increment":7}"#)));
    come_back(&mut regions);
    for place in 0..2 {
        assert_eq!(read(&regions, place, "c"), "7");
        assert_eq!(records(&regions, place), 0);
    }
}

#[test]
fn a_repair_counts_the_duplicates_from_before_and_after_the_corruption() {
    let mut regions = store(2);
    duplicate(&mut regions, "a", 300);
    converge(&mut regions);
    duplicate(&mut regions, "b", 5);
    let (vector, right) = (regions.applied(1).clone(), root(&regions, 1));
    let (place, mut batch) = (slot_key::key_prefix(&name("c"), &key("k")), Batch::new());
    let corrupt = Slot {
        is_damaged: true,
        ..Slot::default()
    };
    batch.put(Family::State, &place, &slot::encode_checked(&corrupt));
    regions.seats[0].engine().commit(&batch).unwrap();
    regions.settle();
    let repair = Repair {
        vector: (&vector).into(),
        differences: vec![Difference {
            slot: place.into(),
            found_ms: 0,
            copies: vec![SlotCopy {
                nodes: Vec::new(),
                record: slot::encode_checked(&right).into(),
                is_right: true,
            }],
        }],
    };
    regions.apply(0, Command::Upkeep(Upkeep::Repair(repair)));
    converge(&mut regions);
    assert_eq!(read(&regions, 0, "c"), "305");
    assert_eq!(records(&regions, 0), 305);
}

#[test]
fn separate_records_give_the_same_counters_as_inline_discounts() {
    let mut has_moved = false;
    for seed in 0..30_u64 {
        let (mut inline, mut external, mut dice) = (store(3), store(3), Dice::new(seed));
        // Slots then hold at most 0, 1 and 2 discounts, and the first region deletes fields in bulk.
        for (seat, threshold) in external.seats.iter_mut().zip([1_usize, 4, 8]) {
            seat.set_bulk_deletes_min(threshold);
        }
        external.seats[1].spill_from(1);
        for step in 0..60_usize {
            let (place, choice, id) = (dice.index(3), dice.index(10), step / 4);
            let additions = [
                intent("c", "k", ops(&format!(r#"{{"increment":{id}}}"#))),
                intent("m", "k", ops(r#"{"increment":{"n":-3}}"#)),
            ];
            for regions in [&mut inline, &mut external] {
                match choice {
                    0 | 1 => {
                        regions.write(place, 1, &on(["c", "m"][choice], Action::Delete));
                    }
                    2 | 3 => regions.deliver((place + choice - 1) % 3, place, ALL),
                    _ => assert!(send(regions, place, 1, &id.to_string(), &additions)),
                }
            }
            let [expected, found] =
                [&inline, &external].map(|regions| shown(&**regions.seats[place].engine()).slots);
            assert_eq!(found, expected, "seed {seed}, step {step}");
            let totals = found
                .values()
                .flat_map(|(_, counter)| &counter.discounts.external);
            let count: u64 = totals.map(|total| total.count).sum();
            assert_eq!(count, records(&external, place), "seed {seed}, step {step}");
            has_moved |= count > 0;
        }
        converge(&mut external);
    }
    assert!(has_moved);
}

/// Sends one batch of increments to both regions.
fn duplicate(regions: &mut Regions, id: &str, increments: usize) {
    let batch: Vec<Intent> = vec![intent("c", "k", ops(r#"{"increment":1}"#)); increments];
    for place in 0..2 {
        assert!(send(regions, place, 1, id, &batch));
    }
}

fn records(regions: &Regions, place: usize) -> u64 {
    let mut all = everything(&**regions.seats[place].engine());
    all.retain(|(family, key, _)| *family == Family::Meta && key.starts_with(b"once/d/"));
    all.len() as u64
}

fn root(regions: &Regions, place: usize) -> Slot {
    slots(regions, place).remove(0).1
}

fn fingerprint(regions: &Regions, place: usize) -> u128 {
    view::fingerprint(&slots(regions, place))
}

fn slots(regions: &Regions, place: usize) -> query::Slots {
    query::slots(&**regions.seats[place].engine(), &name("c"), &key("k")).unwrap()
}
