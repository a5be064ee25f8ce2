//! Entries and keys that exceed apply's memory.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;

use atoll_core::expiry::{Expires, Expiry};
use atoll_core::intent::{Action, Intent, PARTS_MAX, Precondition, Rejection};
use atoll_core::types::mixed::{self, Batch, Call, Protocol, Scope};
use atoll_core::{DataType, Level, Policy, UpdateDelete, VersionVector};
use atoll_store::engine::Family;
use atoll_store::records::expiry;
use atoll_store::{Command, Outcome, Upkeep};

use super::commands::{
    at, configure, having_seen, intent, name, ops, provided, put, request, spec,
};
use super::engines::{Kind, Seat, count, identity};
use super::regions::Regions;
use super::shown::shown;

fn two_regions(level: Level) -> Regions {
    let mut regions = Regions::at_level_three(2);
    regions.apply(0, Command::Level { now: at(0), level });
    regions.settle();
    let specs = [
        ("cache", DataType::Mixed),
        ("d", DataType::Document),
        ("s", DataType::Set),
        ("m", DataType::Map),
    ]
    .map(|(name, data_type)| {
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

/// Semicolons separate the commands of a transaction.
fn redis(lines: &str) -> Vec<Intent> {
    let call = |line: &str| {
        let mut words = line.split(' ').map(|word| Bytes::from(word.to_owned()));
        Call {
            command: mixed::Command::named(&words.next().unwrap()).unwrap(),
            arguments: words.collect(),
            seed: 1,
        }
    };
    let batch = Batch {
        scope: Arc::new(Scope {
            database: name("cache"),
            prefixes: BTreeMap::new(),
        }),
        calls: lines.split(';').map(call).collect(),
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

fn map_fields(prefix: &str, fields: usize, value: usize) -> Intent {
    let fields = Vec::from_iter((0..fields).map(|n| format!(r#""{prefix}{n}": {value}"#)));
    intent(
        "m",
        "k",
        ops(&format!(r#"{{"put": {{{}}}}}"#, fields.join(","))),
    )
}

fn set_elements(count: usize) -> Intent {
    let elements = numbers(count, 1).replace(' ', ",");
    intent("s", "k", ops(&format!(r#"{{"add": [{elements}]}}"#)))
}

fn stabilize(regions: &mut Regions) {
    regions.settle();
    for place in 0..2 {
        regions.tell_stable(place);
    }
}

fn records(regions: &Regions, family: Family) -> [usize; 2] {
    [0, 1].map(|place: usize| count(&**regions.seats[place].engine(), family))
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

#[test]
fn inserting_in_bulk_stores_the_same_bytes_among_existing_slots() {
    let mut regions = two_regions(Level::NEWEST);
    regions.write(1, 1, &redis("sadd k 5 50 500;zadd z 9 501"));
    regions.write(0, 1, &redis("sadd k 7 70 700;zadd z 9 701"));
    for command in ["sadd k", "zadd z", "rpush l"] {
        regions.write(0, 2, &redis(&format!("{command} {}", numbers(1500, 1))));
    }
    regions.write(0, 3, &[set_elements(300), set_elements(900)]);
    regions.settle();
    // With the default memory, none of these writes spills, so none is inserted in bulk.
    check_replay(&regions, Kind::Memory, 4 << 10);
}

#[test]
fn a_large_key_of_any_type_is_deleted_without_a_record_for_each_element() {
    let pairs = numbers(20_020, 1);
    let delete = |collection: &str| vec![intent(collection, "k", Action::Delete)];
    for (fill, overwrite, concurrent, delete) in [
        (
            redis(&format!("hset k {pairs}")),
            redis("hset k 2 x;hincrby k 4 1"),
            redis("hset k 6 x"),
            redis("del k"),
        ),
        (
            redis(&format!("zadd k {pairs}")),
            redis("zadd k 0 3"),
            redis("zadd k 0 5"),
            delete("cache"),
        ),
        (
            vec![set_elements(2000)],
            vec![set_elements(2)],
            vec![set_elements(1)],
            delete("s"),
        ),
        (
            vec![map_fields("a", 5001, 0), map_fields("b", 5001, 0)],
            vec![map_fields("a", 50, 1)],
            vec![map_fields("b", 1, 1)],
            delete("m"),
        ),
    ] {
        let mut regions = two_regions(Level::BULK_DELETES);
        regions.write(0, 1, &fill);
        regions.write(0, 2, &overwrite);
        stabilize(&mut regions);
        let survivor = regions.write(1, 3, &concurrent).unwrap();
        regions.write(0, 3, &delete);
        assert!(regions.written.last().unwrap().len() < 300);
        regions.settle();
        for family in [Family::State, Family::History] {
            assert!(records(&regions, family).iter().all(|count| *count <= 3));
        }
        for seat in &regions.seats {
            let mut dots = Vec::new();
            for (versions, counter) in shown(&**seat.engine()).slots.into_values() {
                assert!(!counter.is_live());
                dots.extend(versions.iter().map(|version| version.0));
            }
            assert_eq!(dots, [survivor]);
        }
    }
}

#[test]
fn a_large_key_expires_in_bulk_and_the_ledgers_stay_equal() {
    for (fill, stale) in [
        (map_fields("a", 1500, 0), Some(map_fields("a", 2, 1))),
        (document("k", 1500, 0), None),
        (set_elements(1500), None),
    ] {
        let mut regions = two_regions(Level::BULK_DELETES);
        let expiring = Intent {
            expiry: Some(Expiry::After(500)),
            ..fill
        };
        let origin = regions.write(0, 1, &[expiring]).unwrap().replica;
        stabilize(&mut regions);
        let rows = stale.map_or(0, |stale| {
            regions.write(1, 2, &[having_seen(VersionVector::new(), stale)]);
            2
        });
        let until = Expires {
            at: u64::MAX,
            origin,
        };
        let due = expiry::due(&**regions.seats[0].engine(), until, b"").unwrap();
        let now = at(20_000);
        regions.apply(0, Command::Upkeep(Upkeep::Expire { now, due }));
        regions.settle();

        assert_eq!(records(&regions, Family::State), [1 + rows; 2]);
        let [first, second] = [0, 1].map(|place: usize| shown(&**regions.seats[place].engine()));
        assert_eq!(first.ledger.len(), rows);
        assert_eq!(first, second);
        check_replay(&regions, Kind::Memory, 64 << 10);
    }
}

#[test]
fn a_redis_write_stops_once_its_values_cannot_fit_into_an_entry() {
    let mut regions = two_regions(Level::EXACT_LIMITS);
    let bitmaps = Vec::from_iter((0..7).map(|key| format!("setbit {key} 60000000 1"))).join(";");
    let written = regions.seats[0].write(1, &redis(&format!("{bitmaps};del 0 1 2 3 4 5 6")));
    assert!(matches!(written, Err(Rejection::TooLarge(_))));
}
