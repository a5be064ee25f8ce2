//! Entries and keys that exceed apply's memory.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;

use atoll_core::intent::{Intent, PARTS_MAX, Precondition};
use atoll_core::types::mixed::{self, Batch, Call, Protocol, Scope};
use atoll_core::{DataType, Level, Policy, UpdateDelete};
use atoll_store::engine::Family;
use atoll_store::{Command, Outcome};

use super::commands::{at, configure, intent, name, provided, put, request, spec};
use super::engines::{Kind, Seat, count, identity};
use super::regions::Regions;

fn two_regions(level: Level) -> Regions {
    let mut regions = Regions::at_level_three(2);
    regions.apply(0, Command::Level { now: at(0), level });
    regions.settle();
    let specs = [("cache", DataType::Mixed), ("d", DataType::Document)].map(|(name, data_type)| {
        spec(
            name,
            data_type,
            Policy::LastWriterWins,
            UpdateDelete::UpdateWins,
        )
    });
    for place in 0..2 {
        regions.apply(place, configure(specs.to_vec()));
    }
    regions
}

fn redis(line: &str) -> Vec<Intent> {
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
    batch.intents()
}

fn numbers(count: usize, width: usize) -> String {
    Vec::from_iter((0..count).map(|n| format!("{n:0width$}"))).join(" ")
}

fn document(key: &str, fields: usize, value: usize) -> Intent {
    let fields = Vec::from_iter((0..fields).map(|n| format!(r#""f{n}": {value}"#)));
    intent("d", key, put(&format!("{{{}}}", fields.join(","))))
}

/// Replays each region's commands with little memory, and compares all bytes.
fn check_replay(regions: &Regions, kind: Kind, memory_bytes: usize) {
    for (place, commands) in regions.commands.iter().enumerate() {
        let mut seat = Seat::new(kind, &identity(place));
        seat.set_memory(memory_bytes);
        for group in commands.chunk_by(|a, b| !a.stands_alone() && !b.stands_alone()) {
            seat.apply(group);
        }
        assert!(
            seat.state() == regions.seats[place].state(),
            "r{place} on {kind:?}"
        );
    }
}

#[test]
fn large_entries_store_the_same_bytes_with_any_memory() {
    for (level, kind) in [(Level::NINTH, Kind::Memory), (Level::NEWEST, Kind::Rocks)] {
        let mut regions = two_regions(level);
        for place in 0..2 {
            regions.write(
                place,
                1,
                &[document("a", 600, place), document("b", 600, place)],
            );
        }
        regions.write(0, 2, &redis(&format!("hset h {}", numbers(1200, 300))));
        regions.settle();
        let rejected = [
            document("a", 900, 7),
            provided(Precondition::Absent, document("b", 1, 7)),
        ];
        let repeated = [document("a", 600, 8), document("a", 300, 9)];
        let requests = vec![
            request(&redis("del h")),
            request(&rejected),
            request(&repeated),
        ];
        let outcome = regions
            .apply(
                0,
                Command::Write {
                    now: at(3),
                    requests,
                },
            )
            .outcomes
            .remove(0);
        assert!(
            matches!(outcome, Outcome::Written(all) if matches!(all[..], [Ok(_), Err(_), Ok(_)]))
        );
        regions.settle();
        check_replay(&regions, kind, 128 << 10);
    }
}

#[test]
fn deleting_a_large_list_or_set_is_a_small_entry_that_spares_concurrent_writes() {
    for (add, length, elements) in [
        ("rpush", "llen", numbers(1500, 2000)),
        ("sadd", "scard", numbers(12_000, 1)),
    ] {
        let mut regions = two_regions(Level::BULK_DELETES);
        regions.write(0, 1, &redis(&format!("{add} k {elements}")));
        regions.settle();
        regions.write(1, 2, &redis(&format!("{add} k concurrent")));
        regions.write(0, 3, &redis("del k"));
        assert!(regions.written.last().unwrap().len() < 200);
        regions.settle();
        check_replay(&regions, Kind::Memory, 256 << 10);
        for seat in &mut regions.seats {
            assert_eq!(
                count(&**seat.engine(), Family::State),
                2,
                "the root and one element"
            );
            assert!(
                count(&**seat.engine(), Family::Meta) < 50,
                "the index rows are gone"
            );
            let written = seat.write(4, &redis(&format!("{length} k"))).unwrap();
            assert_eq!(written.output.replies()[0], ":1\r\n");
        }
    }
}

#[test]
fn a_document_can_have_exactly_the_most_fields() {
    let is_accepted = |level, fields| {
        two_regions(level).seats[0]
            .write(1, &[document("k", fields, 0)])
            .is_ok()
    };
    assert!(is_accepted(Level::EXACT_LIMITS, PARTS_MAX));
    assert!(!is_accepted(Level::EXACT_LIMITS, PARTS_MAX + 1));
    assert!(!is_accepted(Level::NINTH, PARTS_MAX));
}
