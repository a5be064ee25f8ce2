//! What repairs replace, and what a region keeps of those copies.

use atoll_core::provenance::Provenance;
use atoll_core::slot::ConflictMark;
use atoll_core::{
    Content, Dot, Level, Policy, ReplicaId, Slot, Timestamp, UpdateDelete, Value, Version,
};
use atoll_store::compare::{self, Records, Repair};
use atoll_store::engine::{Batch, Family, cached, prefix_end};
use atoll_store::records::difference::{self, Difference, KEPT_MAX, SlotCopy};
use atoll_store::records::{slot, slot_key, unlogged};
use atoll_store::{Command, Region, Upkeep, query};
use bytes::Bytes;

use super::commands::{all_types, at, configure, intent, key, name, put};
use super::regions::Regions;

/// Nodes of different versions compare digests, so this one must never change.
#[test]
fn large_siblings_have_a_fixed_digest() {
    let sibling = |n: u64| Version {
        dot: Dot::new(ReplicaId(n), 7),
        time: Timestamp(9),
        content: Content::Value(Value::json(n.to_string().repeat(5000))),
        creates: true,
        provenance: Provenance::default(),
        conflict: ConflictMark {
            equal_until: n,
            ..ConflictMark::default()
        },
    };
    let slot = Slot {
        siblings: vec![sibling(1), sibling(2)],
        is_due: true,
        ..Slot::default()
    };
    assert_eq!(
        format!("{:032x}", compare::slot_digest(&slot)),
        "2961dfa816c6e51524573a631102de50"
    );
}

#[test]
fn routine_repairs_do_not_displace_the_last_copy_of_a_value() {
    for (level, is_kept) in [(Level::NINTH, false), (Level::LAST_COPIES, true)] {
        let mut regions = Regions::announced(1);
        regions.apply(
            0,
            configure(all_types(&Policy::LastWriterWins, UpdateDelete::UpdateWins)),
        );
        regions.apply(0, Command::Level { now: at(1), level });
        regions.write(0, 2, &[intent("r", "k", put("1"))]);
        let engine = regions.seats[0].engine().clone();
        let (_, value) = query::root(&*engine, &name("r"), &key("k"))
            .unwrap()
            .remove(0);
        let copy = |held: &Slot, is_right| SlotCopy {
            nodes: Vec::new(),
            record: slot::encode_checked(held).into(),
            is_right,
        };
        let replacing = |of: &str, right: &Slot, wrong: &Slot| Difference {
            slot: slot_key::key_prefix(&name("r"), &key(of)).into(),
            found_ms: 0,
            copies: vec![copy(right, true), copy(wrong, false)],
        };
        let removal = replacing("k", &Slot::default(), &value);
        let routine = replacing("other", &value, &Slot::default());
        for differences in [vec![removal.clone()], vec![routine; KEPT_MAX + 1]] {
            let vector = regions.applied(0).into();
            regions.apply(
                0,
                Command::Upkeep(Upkeep::Repair(Repair {
                    discounts: None,
                    read_at: None,
                    vector,
                    differences,
                })),
            );
        }
        let kept = difference::read(&*engine).unwrap();
        assert_eq!(kept.contains(&removal), is_kept);
        assert_eq!(kept.len(), KEPT_MAX + usize::from(is_kept));
    }
}

#[test]
fn other_regions_learn_of_a_repair_only_if_a_wrong_copy_was_readable() {
    for (level, is_damaged, is_announced) in [
        (Level::NINTH, false, false),
        (Level::FEED_COPIES, true, false),
        (Level::FEED_COPIES, false, true),
    ] {
        let mut regions = Regions::announced(2);
        regions.apply(
            0,
            configure(all_types(&Policy::LastWriterWins, UpdateDelete::UpdateWins)),
        );
        regions.apply(0, Command::Level { now: at(1), level });
        let dot = regions.write(0, 2, &[intent("r", "k", put("1"))]).unwrap();
        let [repaired, other] = [0_usize, 1].map(|place| regions.seats[place].engine().clone());
        let (_, right) = query::root(&*repaired, &name("r"), &key("k"))
            .unwrap()
            .remove(0);
        let wrong = Slot {
            is_damaged,
            ..Slot::default()
        };
        let copies = [(right, true), (wrong, false)].map(|(held, is_right)| SlotCopy {
            nodes: Vec::new(),
            record: slot::encode_checked(&held).into(),
            is_right,
        });
        let repair = Repair {
            discounts: None,
            read_at: None,
            vector: regions.applied(0).into(),
            differences: vec![Difference {
                slot: slot_key::key_prefix(&name("r"), &key("k")).into(),
                found_ms: 0,
                copies: copies.into(),
            }],
        };
        regions.apply(0, Command::Upkeep(Upkeep::Repair(repair)));
        regions.settle();
        let found = [Some(name("r")), None, Some(name("d"))].map(|only| {
            unlogged::last_repair(&*other, dot.replica, only.as_ref()).unwrap() > dot.seq
        });
        assert_eq!(found, [is_announced, is_announced, false]);
    }
}

#[test]
fn corruption_on_disk_is_found_and_repaired_while_the_cache_has_an_intact_copy() {
    let mut regions = Regions::announced(1);
    let level = Level::NEWEST;
    regions.apply(0, Command::Level { now: at(1), level });
    regions.change(0, 2, ("r", "k"), put("1"));
    let disk = regions.seats[0].engine().clone();
    let engine = cached(disk.clone(), 1 << 20);
    let mut region = Region::open(engine.clone()).unwrap().unwrap();
    let (_, right) = query::slots(&*engine, &name("r"), &key("k"))
        .unwrap()
        .remove(0);

    let place = Bytes::from(slot_key::key_prefix(&name("r"), &key("k")));
    let intact: Bytes = disk.get(Family::State, &place).unwrap().unwrap();
    let (mut corrupt, mut batch) = (intact.to_vec(), Batch::new());
    *corrupt.last_mut().unwrap() ^= 1;
    batch.put(Family::State, &place, &corrupt);
    disk.commit(&batch).unwrap();
    assert_eq!(engine.get(Family::State, &place).unwrap().unwrap(), intact);

    // The cache could serve this range, because it lies within one key.
    let end = Bytes::from(prefix_end(&place).unwrap());
    let records = engine.snapshot(|read| Records::read(read, place.clone(), end).unwrap());
    assert!(records.decode().unwrap().is_damaged());

    let repair = Command::Upkeep(Upkeep::Repair(Repair {
        discounts: None,
        read_at: None,
        vector: regions.applied(0).into(),
        differences: vec![Difference {
            slot: place.clone(),
            found_ms: 0,
            copies: vec![SlotCopy {
                nodes: Vec::new(),
                record: compare::canonical(&right).into(),
                is_right: true,
            }],
        }],
    }));
    region.apply(&[repair], Bytes::new()).unwrap();
    assert_eq!(disk.get(Family::State, &place).unwrap().unwrap(), intact);
}
