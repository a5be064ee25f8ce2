//! A short request does not read the same large data over and over.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;

use atoll_core::expiry::Expiry;
use atoll_core::intent::{Action, Intent, Precondition};
use atoll_core::selector::WriteCondition;
use atoll_core::{Level, UpdateDelete};
use atoll_store::mixed::Space;
use atoll_store::{Command, Region};

use super::commands::{at, intent, ops, patch, provided, put, request};
use super::counting::Counting;
use super::engines::identity;
use super::large::regions_with;
use super::redis_clients::{Pair, batch};
use super::regions::Regions;

#[test]
fn a_transaction_that_lists_keys_reads_large_strings_once() {
    let mut pair = Pair::new(None);
    for n in 0..10 {
        pair.run(0, 2, &format!("setrange k{n} 20000 x"));
    }
    let [once, twice] = ["keys *", "keys *, keys *"].map(|line| reads_of(&pair, line));
    assert!(twice + 10 <= 2 * once, "{once} {twice}");

    let intents = batch("keys k1, del k1, keys k1", 0).intents();
    let written = pair.0.seats[0].write(5, &intents).unwrap();
    let replies: Vec<Bytes> = written.output.into_replies();
    assert_eq!(replies.concat(), b"*1\r\n$2\r\nk1\r\n:1\r\n*0\r\n");
}

#[test]
fn a_transaction_renders_a_set_field_once() {
    let mut pair = Pair::new(None);
    pair.0
        .write(0, 2, &[intent("m", "k", ops(r#"{"add": {"s": [1, 2]}}"#))]);
    assert_eq!(
        reads_of(&pair, "hmget m:k s s s"),
        reads_of(&pair, "hget m:k s")
    );
}

#[test]
fn a_streamed_put_does_not_read_an_object_again_for_each_ancestor() {
    let [shallow, deep] = [1_usize, 12].map(|depth| {
        let fields = Vec::from_iter((0..2000).map(|n| format!(r#""f{n}": 1"#))).join(",");
        let (opening, closing) = (r#"{"a":"#.repeat(depth), "}".repeat(depth));
        let text = format!("{opening}{{{fields}}}{closing}");
        let intents = [intent("d", "k", put(&text))];
        let mut regions = regions_with(1, Level::NEWEST, UpdateDelete::UpdateWins);
        regions.write(0, 1, &intents);
        let (engine, mut region) = replayed(&regions);
        region.set_bulk_deletes_min(16);
        region.set_memory(256 << 10);
        let (now, requests) = (at(2), vec![request(&intents)]);
        region
            .apply(&[Command::Write { now, requests }], Bytes::new())
            .unwrap();
        engine.reads.load(Ordering::Relaxed)
    });
    assert!(shallow > 2000 && deep < 2 * shallow, "{shallow} {deep}");
}

#[test]
fn a_batch_does_not_read_a_large_key_again_for_each_condition() {
    let fields = Vec::from_iter((0..2000).map(|n| format!(r#""f{n}": 1"#))).join(",");
    let mut regions = regions_with(1, Level::NEWEST, UpdateDelete::UpdateWins);
    regions.write(
        0,
        1,
        &[intent(
            "m",
            "k",
            ops(&format!(r#"{{"put": {{{fields}}}}}"#)),
        )],
    );
    let created = intent("d", "k", put(&format!("{{{fields}}}")));
    regions.write(0, 2, &[created]);
    let round = [
        Intent {
            expiry: Some(Expiry::After(60_000)),
            ..intent("m", "k", Action::Touch)
        },
        provided(
            Precondition::Present,
            intent("m", "k", ops(r#"{"increment": {"n": 1}}"#)),
        ),
        Intent {
            condition: Some(Box::new(WriteCondition {
                selector: Bytes::from(r#"{"f1": 1}"#),
                merged: Vec::new(),
            })),
            ..intent("d", "k", patch(r#"{"f2": 2}"#))
        },
    ];
    let repeated =
        |rounds: usize| Vec::from_iter(round.iter().cycle().take(rounds * round.len()).cloned());
    let [few, many] = [2_usize, 50].map(|rounds| {
        let (engine, mut region) = replayed(&regions);
        let (now, requests) = (at(3), vec![request(&repeated(rounds))]);
        region
            .apply(&[Command::Write { now, requests }], Bytes::new())
            .unwrap();
        engine.reads.load(Ordering::Relaxed)
    });
    assert!(few > 4000 && many < few + 2000, "{few} {many}");
    assert!(regions.write(0, 3, &repeated(50)).is_some());
}

#[test]
fn deleting_many_lists_does_not_decode_the_concurrent_entries_for_each() {
    let [one, all] = ["del k0", "del k0 k1 k2 k3"].map(|delete| {
        let mut pair = Pair::new(None);
        pair.0.seats[1].set_bulk_deletes_min(2);
        for n in 0..4 {
            pair.run(1, 2, &format!("rpush k{n} a b c d e f g h"));
        }
        pair.0.settle();
        for n in 0..4 {
            pair.run(0, 3, &format!("rpush k{n} late, setrange s{n} 300000 x"));
        }
        pair.run(1, 3, delete);
        let (engine, mut region) = replayed(&pair.0);
        region.set_memory(256 << 10);
        let before: usize = pair.0.commands[0].len();
        pair.0.settle();
        for command in &pair.0.commands[0][before..] {
            region
                .apply(std::slice::from_ref(command), Bytes::new())
                .unwrap();
        }
        for key in delete.split(' ').skip(1) {
            assert_eq!(pair.read(0, 4, &format!("lrange {key} 0 -1")), "late");
        }
        engine.entries_read.load(Ordering::Relaxed)
    });
    assert!(one >= 4 && all < one + 4, "{one} {all}");
}

#[test]
fn repeated_puts_skip_the_fields_of_deleted_objects() {
    let fields = Vec::from_iter((0..200).map(|n| format!(r#""f{n}": "{n:x<3000}""#))).join(",");
    let mut regions = regions_with(1, Level::NEWEST, UpdateDelete::UpdateWins);
    let created = put(&format!(r#"{{"a": {{{fields}}}, "z": 1}}"#));
    regions.write(0, 1, &[intent("d", "k", created)]);
    let same = intent("d", "k", put(r#"{"z": 1}"#));
    regions.write(0, 2, std::slice::from_ref(&same));
    let [few, many] = [2_usize, 50].map(|puts| {
        let (engine, mut region) = replayed(&regions);
        let intents: Vec<Intent> = vec![same.clone(); puts];
        let (now, requests) = (at(3), vec![request(&intents)]);
        region
            .apply(&[Command::Write { now, requests }], Bytes::new())
            .unwrap();
        engine.reads.load(Ordering::Relaxed)
    });
    assert!(few > 200 && many < few + 1000, "{few} {many}");

    // The second PUT finds the field behind the deleted object, and removes it.
    let emptied = intent("d", "k", put("{}"));
    let checked = Intent {
        condition: Some(Box::new(WriteCondition {
            selector: Bytes::from(r#"{"z": {"$exists": false}}"#),
            merged: Vec::new(),
        })),
        ..same.clone()
    };
    assert!(regions.write(0, 3, &[same, emptied, checked]).is_some());
}

#[test]
fn a_put_reads_tombstones_once_for_its_writes_and_once_for_its_etag() {
    let fields = Vec::from_iter((0..2000).map(|n| format!(r#""f{n}": 1"#))).join(",");
    let mut regions = regions_with(1, Level::NEWEST, UpdateDelete::UpdateWins);
    regions.write(0, 1, &[intent("d", "k", put(&format!("{{{fields}}}")))]);
    regions.write(0, 2, &[intent("d", "k", put(r#"{"z": 1}"#))]);
    let [streamed, loaded] = [16_usize, 4096].map(|threshold| {
        let (engine, mut region) = replayed(&regions);
        region.set_bulk_deletes_min(threshold);
        region.set_memory(256 << 10);
        let (now, requests) = (at(3), vec![request(&[intent("d", "k", put("{}"))])]);
        region
            .apply(&[Command::Write { now, requests }], Bytes::new())
            .unwrap();
        (
            engine.reads.load(Ordering::Relaxed),
            engine.changes(atoll_store::engine::Family::State),
        )
    });
    assert!(streamed.0 < loaded.0 + 500, "{streamed:?} {loaded:?}");
    assert_eq!(streamed.1, loaded.1);
}

fn reads_of(pair: &Pair, line: &str) -> usize {
    let ((engine, region), commands) = (replayed(&pair.0), batch(line, 0));
    Space::stored(&*engine, region.catalog())
        .draft(&commands.scope, at(3).millis(), |mut draft| {
            commands.run(&mut draft)
        })
        .unwrap();
    engine.reads.load(Ordering::Relaxed)
}

/// A copy of the first region, whose reads are counted from now on.
pub(super) fn replayed(regions: &Regions) -> (Arc<Counting>, Region) {
    let engine = Arc::new(Counting::default());
    Region::form(&*engine, &identity(0)).unwrap();
    let mut region = Region::open(engine.clone()).unwrap().unwrap();
    for command in &regions.commands[0] {
        region
            .apply(std::slice::from_ref(command), Bytes::new())
            .unwrap();
    }
    engine.reads.store(0, Ordering::Relaxed);
    (engine, region)
}
