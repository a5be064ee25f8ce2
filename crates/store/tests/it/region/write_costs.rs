//! The records and bytes that each kind of write stores, until its entry has left the log. See docs/develop/records.md.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use atoll_core::intent::Action;
use atoll_core::{DataType, Level, Policy, UpdateDelete};
use atoll_store::engine::{Engine, Family};
use atoll_store::mixed::Space;
use atoll_store::{Command, Outcome, Region, Request};
use bytes::Bytes;

use super::commands::{all_types, at, configure, intent, ops, patch, put, request, spec};
use super::counting::Counting;
use super::engines::{everything, identity};
use super::redis_clients::batch;
use super::regions::Regions;

const KEYS: usize = 64;
const REQUESTS_PER_COMMAND: usize = 16;

/// Makes the request for a key in a round.
type Write = fn(&str, u64) -> Request;

/// A name, the rounds before the measured one, and the write.
const KINDS: [(&str, u64, Write); 19] = [
    ("Register insert", 0, register),
    ("Register insert, idempotent", 0, |key, round| Request {
        idempotency: Some(key.parse().unwrap()),
        ..register(key, round)
    }),
    ("Register first overwrite", 1, register),
    ("Register overwrite", 3, register),
    ("Register delete", 1, |key, round| match round {
        0 => register(key, round),
        _ => change("r", key, Action::Delete),
    }),
    ("Document insert", 0, document),
    ("Document overwrite", 3, document),
    ("Document patch", 3, |key, round| match round {
        0 => document(key, round),
        _ => change("d", key, patch(&format!(r#"{{"f0":"{round:010}"}}"#))),
    }),
    ("Document delete", 1, |key, round| match round {
        0 => document(key, round),
        _ => change("d", key, Action::Delete),
    }),
    ("Counter increment", 3, |key, _| {
        change("c", key, ops(r#"{"increment":1}"#))
    }),
    ("Set add", 3, |key, round| {
        change("s", key, ops(&format!(r#"{{"add":[{round}]}}"#)))
    }),
    ("SET insert", 0, string),
    ("SET overwrite", 3, string),
    ("SET EX overwrite", 3, |key, round| {
        redis(&format!("SET {key} {round:0100} EX 3600"))
    }),
    ("DEL", 1, |key, round| match round {
        0 => string(key, round),
        _ => redis(&format!("DEL {key}")),
    }),
    ("INCR", 3, |key, _| redis(&format!("INCR {key}"))),
    ("HSET overwrite", 3, |key, round| {
        redis(&format!("HSET {key} field {round:0100}"))
    }),
    ("ZADD new score", 3, |key, round| {
        redis(&format!("ZADD {key} {round} member"))
    }),
    ("LPUSH", 3, |key, round| {
        redis(&format!("LPUSH {key} {round:0100}"))
    }),
];

#[test]
fn finding_the_ends_of_a_list_needs_no_scan() {
    let (engine, _) = measure(Level::TENTH, 2, |key, round| {
        redis(&format!("RPUSH {key} {round}"))
    });
    let region = Region::open(Arc::clone(&engine) as Arc<dyn Engine>)
        .unwrap()
        .unwrap();
    let line = "LINDEX k 0, LINDEX k -1, LPUSH k a, RPUSH k b";
    let calls = batch(&line.replace('k', &"0".repeat(16)), 1);
    engine.scans.store(0, Ordering::Relaxed);
    let replies = Space::stored(&*engine, region.catalog())
        .draft(&calls.scope, 0, |mut draft| calls.run(&mut draft))
        .unwrap();
    assert_eq!(replies, ["$1\r\n0\r\n", "$1\r\n2\r\n", ":4\r\n", ":5\r\n"]);
    assert_eq!(engine.scans.load(Ordering::Relaxed), 0);
}

#[test]
fn records_and_bytes_per_write() {
    let families = [
        Family::State,
        Family::History,
        Family::Arrival,
        Family::Log,
        Family::Meta,
    ];
    let mut lines = vec![
        "| Write | Level | state | history | arrival | log | meta | All records | Bytes written | Bytes left |".to_owned(),
        "|---|---|---|---|---|---|---|---|---|---|".to_owned(),
    ];
    for (name, rounds, write) in KINDS {
        for level in [Level::NINTH, Level::TENTH] {
            let (engine, growth_bytes) = measure(level, rounds, write);
            let mut totals = Vec::from(families.map(|family| engine.changes(family) as f64));
            let all = engine.committed.lock().unwrap();
            totals.extend([all.len() as f64, all.size_bytes() as f64, growth_bytes]);
            let cells = Vec::from_iter(
                totals
                    .iter()
                    .map(|total| format!("{:.2}", total / KEYS as f64)),
            );
            lines.push(format!("| {name} | {level} | {} |", cells.join(" | ")));
        }
    }
    let table = lines.join("\n");
    insta::assert_snapshot!(table);
}

#[test]
fn an_overwrite_needs_no_history_record() {
    let changes = [Level::NINTH, Level::INLINE_HISTORY]
        .map(|level| measure(level, 3, register).0.changes(Family::History));
    assert_eq!(changes, [2 * KEYS, 0]);
}

#[test]
fn a_patch_does_not_read_the_batch_that_created_its_document() {
    let mut regions = Regions::announced(1);
    regions.apply(
        0,
        Command::Level {
            now: at(1),
            level: Level::INLINE_HISTORY,
        },
    );
    let keys: [&str; 3] = ["a", "b", "c"];
    regions.write(
        0,
        1000,
        &keys.map(|key| intent("d", key, put(r#"{"x":0,"y":0}"#))),
    );
    for (ms, fields) in [(2000, r#"{"x":1}"#), (3000, r#"{"y":1}"#)] {
        regions.tell_stable(0);
        for key in keys {
            regions.write(0, ms, &[intent("d", key, patch(fields))]);
        }
    }
    // The second patch of each key prunes the version that created the key.
    let engine = replay(&regions, regions.commands[0].len() - keys.len());
    assert_eq!(engine.changes(Family::Arrival), keys.len());
    assert_eq!(engine.entries_read.load(Ordering::Relaxed), 0);
}

/// Returns an engine that has counted the last round, and the bytes by which that round grew the stored data.
fn measure(level: Level, rounds: u64, write: Write) -> (Arc<Counting>, f64) {
    let mut regions = Regions::announced(1);
    regions.apply(0, Command::Level { now: at(1), level });
    let mut collections = all_types(&Policy::LastWriterWins, UpdateDelete::UpdateWins);
    collections.push(spec(
        "db",
        DataType::Mixed,
        Policy::LastWriterWins,
        UpdateDelete::UpdateWins,
    ));
    regions.apply(0, configure(collections));
    regions.rest(&[0]);
    for round in 0..rounds {
        play_round(&mut regions, round, write);
    }
    let (unmeasured, bytes_before) = (regions.commands[0].len(), stored_bytes(&regions));
    play_round(&mut regions, rounds, write);
    (
        replay(&regions, unmeasured),
        stored_bytes(&regions) - bytes_before,
    )
}

/// Applies the first region's commands again. Changes and reads of entries are counted after the first `unmeasured` commands.
fn replay(regions: &Regions, unmeasured: usize) -> Arc<Counting> {
    let engine = Arc::new(Counting::default());
    Region::form(&*engine, &identity(0)).unwrap();
    let mut region = Region::open(Arc::clone(&engine) as Arc<dyn Engine>)
        .unwrap()
        .unwrap();
    for (position, command) in regions.commands[0].iter().enumerate() {
        if position == unmeasured {
            engine.committed.lock().unwrap().clear();
            engine.entries_read.store(0, Ordering::Relaxed);
        }
        region
            .apply(std::slice::from_ref(command), Bytes::new())
            .unwrap();
    }
    engine
}

/// Writes every key once, and runs all cleanup.
fn play_round(regions: &mut Regions, round: u64, write: Write) {
    for first in (0..KEYS).step_by(REQUESTS_PER_COMMAND) {
        let numbers = first..first + REQUESTS_PER_COMMAND;
        let command = Command::Write {
            now: at(1000 * (round + 1) + first as u64),
            requests: numbers
                .map(|number| write(&format!("{number:016}"), round))
                .collect(),
        };
        let outcome = regions.apply(0, command).outcomes.remove(0);
        let Outcome::Written(results) = outcome else {
            panic!("{outcome:?}");
        };
        let entries = results
            .into_iter()
            .filter_map(|result| result.unwrap().entry);
        assert_eq!(entries.count(), REQUESTS_PER_COMMAND);
    }
    regions.rest(&[0]);
    regions.apply(
        0,
        Command::Forget {
            before: at(1000 * (round + 2)),
            keys_max: 0,
        },
    );
    assert!(regions.log(0).is_empty());
}

fn stored_bytes(regions: &Regions) -> f64 {
    let records = everything(&**regions.seats[0].engine()).into_iter();
    records
        .map(|(_, key, value)| (key.len() + value.len()) as f64)
        .sum()
}

fn register(key: &str, round: u64) -> Request {
    change("r", key, put(&format!(r#""{round:098}""#)))
}

fn document(key: &str, round: u64) -> Request {
    let fields = Vec::from_iter((0..10).map(|field| format!(r#""f{field}":"{round:010}""#)));
    change("d", key, put(&format!("{{{}}}", fields.join(","))))
}

fn string(key: &str, round: u64) -> Request {
    redis(&format!("SET {key} {round:0100}"))
}

fn change(collection: &str, key: &str, action: Action) -> Request {
    request(&[intent(collection, key, action)])
}

fn redis(line: &str) -> Request {
    request(&batch(line, 1).intents())
}
