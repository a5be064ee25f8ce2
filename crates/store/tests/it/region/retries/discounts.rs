//! A counter's slot stays small however many increments two regions apply, and the place of its discounts changes no result.

use atoll_core::counter::Discount;
use atoll_core::intent::{Action, Intent};
use atoll_core::{Level, Slot, view};
use atoll_dice::Dice;
use atoll_store::compare::{self, Records, Repair};
use atoll_store::engine::{Batch, Family};
use atoll_store::records::difference::{self, Difference, SlotCopy};
use atoll_store::records::{pending_repair, slot, slot_key};
use atoll_store::{Command, Upkeep, query};
use bytes::Bytes;

use super::super::commands::{at, intent, key, name, ops};
use super::super::engines::{Kind, everything};
use super::super::recovery::{ALL, come_back};
use super::super::regions::Regions;
use super::super::shown::shown;
use super::{ABSENT, converge, drop_collection, forget, on, read, send, store};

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
    for before in [10_usize, 254, 300] {
        for is_judged_early in [false, true] {
            let mut regions = store(2);
            duplicate(&mut regions, "a", before);
            converge(&mut regions);
            duplicate(&mut regions, "b", 5);
            let early: Vec<Repair> = repairs(&regions);
            overwrite(
                &regions,
                &Slot {
                    is_damaged: true,
                    ..Slot::default()
                },
            );
            regions.settle();
            if is_judged_early {
                propose(&mut regions, early);
                assert!(is_pending(&regions));
            }
            let steps: Vec<Repair> = repairs(&regions);
            assert_repairs_to(&mut regions, steps, before + 5);
        }
    }
}

#[test]
fn the_second_attempt_repairs_a_counter_that_gets_duplicates_during_every_attempt() {
    for before in [10_usize, 250, 300] {
        for is_damaged in [false, true] {
            let mut regions = store(3);
            duplicate(&mut regions, "a", before);
            converge(&mut regions);
            let wrong = Slot {
                is_damaged,
                ..Slot::default()
            };
            let first: Vec<Repair> = overtaken_repairs(&mut regions, "b", &wrong);
            propose(&mut regions, first);
            assert!(is_pending(&regions));
            assert!(
                difference::read(&**regions.seats[0].engine())
                    .unwrap()
                    .is_empty()
            );
            let second: Vec<Repair> = overtaken_repairs(&mut regions, "c", &wrong);
            assert_repairs_to(&mut regions, second, before + 10);
        }
    }
}

#[test]
fn a_repair_stays_pending_until_it_expires_if_its_copy_was_read_too_early() {
    let mut regions = store(2);
    duplicate(&mut regions, "a", 3);
    let early = regions.applied(1).clone();
    converge(&mut regions);
    for _ in 0..2 {
        let mut steps: Vec<Repair> = repairs(&regions);
        steps[0].read_at = Some((&early).into());
        propose(&mut regions, steps);
        assert!(is_pending(&regions));
    }
    forget(&mut regions, 0);
    assert!(!is_pending(&regions));
    regions.check_follower(0, Kind::Memory);
}

#[test]
fn a_repair_ignores_the_discounts_of_a_corrupt_slot() {
    let mut regions = store(2);
    duplicate(&mut regions, "a", 3);
    converge(&mut regions);
    let mut corrupt: Slot = root(&regions, 0);
    let mut invented: Discount = *corrupt.counter.discounts.iter().next().unwrap();
    invented.position.index += 64;
    corrupt.counter.discount(invented);
    corrupt.is_damaged = true;
    overwrite(&regions, &corrupt);
    let steps: Vec<Repair> = repairs(&regions);
    assert_repairs_to(&mut regions, steps, 3);
}

#[test]
fn a_repair_copies_lost_records_in_pages_and_leaves_a_healthy_node_unchanged() {
    for is_lost in [false, true] {
        let mut regions = store(2);
        for id in ["a", "b", "c"] {
            duplicate(&mut regions, id, 700);
        }
        converge(&mut regions);
        if is_lost {
            let mut batch = Batch::new();
            batch.delete_range(Family::Meta, b"once/d/", b"once/d0");
            regions.seats[0].engine().commit(&batch).unwrap();
            assert!(!can_serve(&regions));
            overwrite(&regions, &Slot::default());
        }
        let steps: Vec<Repair> = repairs(&regions);
        assert_eq!(steps.len(), 3);
        assert_repairs_to(&mut regions, steps, 2100);
    }
}

#[test]
fn a_reset_that_needs_a_corrupt_record_marks_the_slot_for_repair() {
    for later in [0_usize, 300] {
        let mut regions = store(3);
        duplicate(&mut regions, "a", 300);
        converge(&mut regions);
        regions.write(2, 2, &on("c", Action::Delete));
        if later > 0 {
            duplicate(&mut regions, "b", later);
            regions.deliver(1, 0, ALL);
        }
        let (_, place, record) = everything(&**regions.seats[0].engine())
            .into_iter()
            .find(|(_, key, _)| key.starts_with(b"once/d/"))
            .unwrap();
        let (mut corrupt, mut batch) = (record.to_vec(), Batch::new());
        // The amount precedes the checksum.
        corrupt[record.len() - 5] ^= 4;
        batch.put(Family::Meta, &place, &corrupt);
        regions.seats[0].engine().commit(&batch).unwrap();
        assert!(!can_serve(&regions));
        regions.settle();
        let found = query::slots(&**regions.seats[0].engine(), &name("c"), &key("k"));
        assert_eq!(found.is_err(), later > 0);
        regions.write(1, 3, &on("c", ops(r#"{"increment":7}"#)));
        regions.settle();
        let steps: Vec<Repair> = repairs(&regions);
        assert_repairs_to(&mut regions, steps, later + 7);
    }
}

#[test]
fn duplicates_that_cross_the_level_change_get_one_etag_without_a_write() {
    let mut regions = Regions::announced(2);
    let raise = |level: Level| Command::Level { now: at(1), level };
    regions.apply(0, raise(Level::NINTH));
    regions.settle();
    duplicate(&mut regions, "a", 300);
    regions.deliver(0, 1, ALL);
    regions.apply(0, raise(Level::RETRIES));
    regions.settle();
    assert_eq!([records(&regions, 0), records(&regions, 1)], [300, 0]);
    for place in 0..2 {
        let vector = regions.applied(place).clone();
        regions.apply(place, Command::Stable { vector });
        regions.truncate(place);
        assert_eq!(read(&regions, place, "c"), "300");
        assert_eq!(records(&regions, place), 300);
        regions.check_follower(place, Kind::Memory);
    }
    assert_eq!(fingerprint(&regions, 0), fingerprint(&regions, 1));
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

fn root_key() -> Vec<u8> {
    slot_key::key_prefix(&name("c"), &key("k"))
}

/// Replaces the counter's slot in the first region.
fn overwrite(regions: &Regions, wrong: &Slot) {
    let mut batch = Batch::new();
    batch.put(Family::State, &root_key(), &slot::encode_checked(wrong));
    regions.seats[0].engine().commit(&batch).unwrap();
}

/// Whether the first region could be the source of a repair.
fn can_serve(regions: &Regions) -> bool {
    Records::read_discounts(&**regions.seats[0].engine(), &root_key(), Bytes::new()).is_ok()
}

/// What a leader proposes if the second region has the right copy.
fn repairs(regions: &Regions) -> Vec<Repair> {
    let (right, end): (Slot, Bytes) = (root(regions, 1), compare::END);
    let (mut steps, mut from) = (Vec::<Repair>::new(), Bytes::new());
    while !right.counter.discounts.external.is_empty() && from < end {
        let page: Records =
            Records::read_discounts(&**regions.seats[1].engine(), &root_key(), from.clone())
                .unwrap();
        assert!(page.to > from);
        from.clone_from(&page.to);
        steps.push(Repair {
            discounts: Some(Box::new(page)),
            ..Repair::default()
        });
    }
    steps.push(Repair {
        vector: regions.applied(1).into(),
        differences: vec![Difference {
            slot: root_key().into(),
            found_ms: 0,
            copies: vec![SlotCopy {
                nodes: Vec::new(),
                record: slot::encode_checked(&right).into(),
                is_right: true,
            }],
        }],
        discounts: None,
        read_at: None,
    });
    steps
}

/// Reads the right copy. The first region then receives five duplicates, and loses its slot.
fn overtaken_repairs(regions: &mut Regions, id: &str, wrong: &Slot) -> Vec<Repair> {
    let steps: Vec<Repair> = repairs(regions);
    let batch: Vec<Intent> = vec![intent("c", "k", ops(r#"{"increment":1}"#)); 5];
    for place in 1..3 {
        assert!(send(regions, place, 1, id, &batch));
    }
    regions.settle();
    overwrite(regions, wrong);
    steps
}

fn propose(regions: &mut Regions, steps: Vec<Repair>) {
    for step in steps {
        let command = Command::Upkeep(Upkeep::Repair(step));
        regions.apply(0, Command::decode(&command.encode()).unwrap());
    }
}

fn is_pending(regions: &Regions) -> bool {
    pending_repair::exists(&**regions.seats[0].engine(), &root_key()).unwrap()
}

fn assert_repairs_to(regions: &mut Regions, steps: Vec<Repair>, value: usize) {
    propose(regions, steps);
    assert!(!is_pending(regions));
    converge(regions);
    assert_eq!(read(regions, 0, "c"), value.to_string());
    assert_eq!(records(regions, 0), records(regions, 1));
    assert_eq!(fingerprint(regions, 0), fingerprint(regions, 1));
    let all = everything(&**regions.seats[0].engine());
    assert!(!all.iter().any(|(_, key, _)| key.starts_with(b"once/s/")));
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
