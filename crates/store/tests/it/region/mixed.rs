//! The index of a Mixed collection, where the simulator's keys are too small or too healthy.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;

use atoll_core::types::mixed::{self, Batch, Call, Protocol, Scope};
use atoll_core::{DataType, Level, Policy, UpdateDelete};
use atoll_store::compare::Repair;
use atoll_store::engine::{self, Family};
use atoll_store::records::difference::{Difference, SlotCopy};
use atoll_store::{Command, Upkeep};

use super::commands::{at, configure, name, spec};
use super::regions::Regions;

fn declare(regions: &mut Regions, place: usize) {
    let cache = spec(
        "cache",
        DataType::Mixed,
        Policy::LastWriterWins,
        UpdateDelete::UpdateWins,
    );
    regions.apply(place, configure(vec![cache]));
}

/// Only the first of the two knows the collection.
fn two_regions() -> Regions {
    let mut regions = Regions::at_level_three(2);
    regions.apply(
        0,
        Command::Level {
            now: at(0),
            level: Level::MIXED,
        },
    );
    declare(&mut regions, 0);
    regions
}

fn run(regions: &mut Regions, line: &str) {
    let mut words = line.split(' ').map(|word| Bytes::from(word.to_owned()));
    let command = mixed::Command::named(&words.next().unwrap()).unwrap();
    let batch = Batch {
        scope: Arc::new(Scope {
            database: name("cache"),
            prefixes: BTreeMap::new(),
        }),
        calls: vec![Call {
            command,
            arguments: words.collect(),
            seed: 1,
        }],
        watched: Vec::new(),
        protocol: Protocol::Resp2,
    };
    regions.write(0, 1, &batch.intents()).unwrap();
    regions.settle();
}

fn records(
    regions: &Regions,
    place: usize,
    family: Family,
    prefix: &[u8],
) -> BTreeMap<Vec<u8>, Vec<u8>> {
    let mut all = BTreeMap::new();
    let mut visit = |key: &[u8], value: &[u8]| {
        all.insert(key.to_vec(), value.to_vec());
        std::ops::ControlFlow::Continue(())
    };
    regions.seats[place]
        .engine()
        .scan_prefix(family, prefix, engine::Direction::Forward, &mut visit)
        .unwrap();
    all
}

fn check_same_index(regions: &Regions, length: usize) {
    let [first, second] = [0, 1].map(|place| records(regions, place, Family::Meta, b"field/"));
    assert_eq!(first.len(), length);
    assert!(first == second);
}

#[test]
fn writes_before_and_behind_the_walk_count_once() {
    let mut regions = two_regions();
    let members = Vec::from_iter((1000..6000).map(|n| n.to_string()));
    run(&mut regions, &format!("sadd s {}", members.join(" ")));
    declare(&mut regions, 1);
    assert!(regions.seats[1].region().catalog().needs_indexing());
    run(&mut regions, "srem s 1000 5999");
    run(&mut regions, "sadd s 0 9");
    regions.apply(1, Command::Upkeep(Upkeep::Index));
    check_same_index(&regions, members.len() + 2);
}

#[test]
fn an_element_that_a_repair_brings_back_counts_once() {
    let mut regions = two_regions();
    declare(&mut regions, 1);
    run(&mut regions, "zadd z 1 a 2 b");
    let (slot, record) = records(&regions, 1, Family::State, b"cache")
        .pop_last()
        .unwrap();
    let mut loss = engine::Batch::new();
    loss.delete(Family::State, &slot);
    regions.seats[1].engine().commit(&loss).unwrap();
    let copies = vec![SlotCopy {
        nodes: Vec::new(),
        record: record.into(),
        is_right: true,
    }];
    let differences = vec![Difference {
        slot: slot.into(),
        found_ms: 0,
        copies,
    }];
    let vector = regions.applied(1).into();
    regions.apply(
        1,
        Command::Upkeep(Upkeep::Repair(Repair {
            discounts: None,
            read_at: None,
            vector,
            differences,
        })),
    );
    assert_eq!(records(&regions, 1, Family::State, b"cache").len(), 3);
    check_same_index(&regions, 4);
}
