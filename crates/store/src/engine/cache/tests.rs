//! The cache against the engine below it. Some tests write directly to that engine, to tell hits from misses.

#![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]

use atoll_dice::Dice;

use super::*;
use crate::engine::{MemoryEngine, flow, prefix_end};
use crate::records::slot_key;

const FAMILIES: [Family; 4] = [Family::State, Family::State, Family::History, Family::Meta];
const ROOT: &[u8] = b"c\0k\0\x01";
const FIELD: &[u8] = b"c\0k\0\x01f\0\x01";

/// An engine, and a cache above it.
fn engines(capacity_bytes: usize) -> (Arc<dyn Engine>, Arc<dyn Engine>) {
    let disk: Arc<dyn Engine> = Arc::new(MemoryEngine::new());
    (Arc::clone(&disk), cached(disk, capacity_bytes))
}

fn puts(keys: &[&[u8]], value: &[u8]) -> Batch {
    let mut batch = Batch::new();
    for key in keys {
        batch.put(Family::State, key, value);
    }
    batch
}

fn get(read: &dyn Read, key: &[u8]) -> Option<Bytes> {
    read.get(Family::State, key).unwrap()
}

fn values(read: &dyn Read, prefix: &[u8]) -> Vec<u8> {
    let mut found = Vec::new();
    let mut visit = |_: &[u8], value: &[u8]| {
        found.extend_from_slice(value);
        flow(true)
    };
    read.scan_prefix(Family::State, prefix, Direction::Forward, &mut visit)
        .unwrap();
    found
}

/// The values of a key's slots, from the decoded item if there is a cache.
fn decoded(read: &dyn Read, prefix: &[u8]) -> Bytes {
    let decode = |read: &dyn Read| Decoded {
        value: values(read, prefix).into(),
        until_ms: 1,
    };
    let cached = read.decoded(prefix, &|read: &dyn Read| Some(decode(read)));
    cached.unwrap().unwrap_or_else(|| decode(read)).value
}

fn random_key(dice: &mut Dice) -> Vec<u8> {
    let stems = ["a\0\x01", "b\0\x01", "a\0\x02", "a\0"];
    let tails = ["", "", "\x01", "x\0\x01", "y"];
    [*dice.pick(&stems), *dice.pick(&tails)]
        .concat()
        .into_bytes()
}

fn random_commit(engine: &dyn Engine, dice: &mut Dice) {
    let mut batch = Batch::new();
    for _ in 0..dice.below(8) {
        let (family, key) = (*dice.pick(&FAMILIES), random_key(dice));
        match dice.below(30) {
            0 => batch.delete_range(family, &key, &random_key(dice)),
            1 => batch.delete_range(family, &key, &prefix_end(&key).unwrap()),
            2 => batch.put(family, &key, &vec![7; dice.index(2 * ITEM_BYTES_MAX)]),
            3..10 => batch.delete(family, &key),
            _ => batch.put(family, &key, &dice.draw().to_be_bytes()),
        }
    }
    match dice.below(20) {
        0 => {
            let mut stage = engine.stage().unwrap();
            stage.write(batch).unwrap();
            engine.commit_stage(stage).unwrap();
        }
        1..10 => engine.commit(&batch).unwrap(),
        _ => engine.commit_owned(batch).unwrap(),
    }
}

fn random_reads(read: &dyn Read, seed: u64) -> Vec<Option<Bytes>> {
    let (mut dice, mut found) = (Dice::new(seed), Vec::new());
    for _ in 0..10 {
        let (family, key) = (*dice.pick(&FAMILIES), random_key(&mut dice));
        found.push(read.get(family, &random_key(&mut dice)).unwrap());
        if dice.one_in(3) {
            found.push(Some(decoded(read, &random_key(&mut dice))));
        }
        let end = if dice.one_in(4) {
            random_key(&mut dice)
        } else {
            prefix_end(&key).unwrap()
        };
        let (from, to) = match dice.below(6) {
            0 => (Bound::Excluded(&key[..]), Bound::Excluded(&end[..])),
            1 => (Bound::Included(&key[..]), Bound::Included(&end[..])),
            _ => (Bound::Included(&key[..]), Bound::Excluded(&end[..])),
        };
        let direction = *dice.pick(&[Direction::Forward, Direction::Backward]);
        let mut visit = |key: &[u8], value: &[u8]| {
            found.push(Some(Bytes::from([key, value].concat())));
            flow(!dice.one_in(8))
        };
        read.scan(family, from, to, direction, &mut visit).unwrap();
    }
    found
}

#[test]
fn reads_and_snapshots_equal_the_engines_after_any_commits() {
    for seed in 0..60 {
        let mut dice = Dice::new(seed);
        let capacity_bytes: usize = *dice.pick(&[4 << 10, 16 << 10, 4 << 20]);
        let (disk, engine) = engines(capacity_bytes);
        for _ in 0..30 {
            let before = disk.checkpoint().unwrap();
            engine.with_snapshot(&mut |snapshot| {
                for _ in 0..4 {
                    let reads = dice.draw();
                    assert_eq!(
                        random_reads(snapshot, reads),
                        random_reads(&*before, reads),
                        "seed {seed}"
                    );
                    assert_eq!(
                        random_reads(&*engine, reads),
                        random_reads(&*disk, reads),
                        "seed {seed}"
                    );
                    random_commit(&*engine, &mut dice);
                }
            });
            assert!(engine.figures().cache_bytes <= capacity_bytes as u64);
        }
    }
}

#[test]
fn a_new_key_is_cached_only_when_it_is_read_again() {
    let (_, engine) = engines(1 << 20);
    assert_eq!(get(&*engine, ROOT), None);
    engine.commit(&puts(&[ROOT], b"new")).unwrap();
    assert_eq!(engine.figures().cache_bytes, 0);
    assert_eq!(get(&*engine, ROOT).unwrap(), "new");
    assert!(engine.figures().cache_bytes > 0);
}

#[test]
fn absent_records_are_cached_and_commits_write_through() {
    let (disk, engine) = engines(1 << 20);
    for _ in 0..2 {
        assert_eq!(get(&*engine, ROOT), None);
    }
    disk.commit(&puts(&[ROOT], b"disk")).unwrap();
    assert_eq!(get(&*engine, ROOT), None);
    engine.commit(&puts(&[ROOT], b"new")).unwrap();
    disk.commit(&puts(&[ROOT], b"disk")).unwrap();
    assert_eq!(get(&*engine, ROOT).unwrap(), "new");
    engine.invalidate_cache();
    assert_eq!(get(&*engine, ROOT).unwrap(), "disk");
}

#[test]
fn a_keys_slots_are_cached_together_and_uncached_reads_see_the_disk() {
    assert_eq!(group::prefix_of(FIELD), Some(slot_key::key_part(FIELD)));
    let (disk, engine) = engines(1 << 20);
    assert_eq!(values(&*engine, ROOT), b"");
    engine.commit(&puts(&[ROOT, FIELD], b"1")).unwrap();
    disk.commit(&puts(&[ROOT, FIELD], b"2")).unwrap();
    let check = |read: &dyn Read| {
        assert_eq!(values(read, ROOT), b"11");
        assert_eq!(get(read, FIELD).unwrap(), "1");
        assert_eq!(
            read.get_uncached(Family::State, FIELD).unwrap().unwrap(),
            "2"
        );
        let mut found = Vec::new();
        let mut visit = |_: &[u8], value: &[u8]| {
            found.extend_from_slice(value);
            flow(true)
        };
        read.scan_uncached(
            Family::State,
            Bound::Included(ROOT),
            Bound::Included(FIELD),
            &mut visit,
        )
        .unwrap();
        assert_eq!(found, b"22");
    };
    check(&*engine);
    engine.snapshot(check);
}

#[test]
fn a_decoded_key_is_cached_without_its_records_until_any_slot_changes() {
    let (disk, engine) = engines(1 << 20);
    engine.commit(&puts(&[ROOT], b"1")).unwrap();
    assert_eq!(decoded(&*engine, ROOT), "1");
    disk.commit(&puts(&[ROOT], b"2")).unwrap();
    assert_eq!(decoded(&*engine, ROOT), "1");
    assert_eq!(get(&*engine, ROOT).unwrap(), "2");
    engine.commit(&puts(&[FIELD], b"3")).unwrap();
    assert_eq!(decoded(&*engine, ROOT), "23");
}

#[test]
fn a_key_that_was_decoded_during_a_commit_is_not_cached() {
    let (_, engine) = engines(1 << 20);
    let overtaken = |_: &dyn Read| {
        engine.commit(&puts(&[ROOT], b"new")).unwrap();
        Some(Decoded::default())
    };
    assert!(engine.decoded(ROOT, &overtaken).unwrap().is_some());
    assert_eq!(decoded(&*engine, ROOT), "new");
}

#[test]
fn scans_and_imports_do_not_evict_a_hot_key() {
    let (disk, engine) = engines(256 << 10);
    for _ in 0..4 {
        assert_eq!(get(&*engine, ROOT), None);
    }
    disk.commit(&puts(&[ROOT], b"1")).unwrap();
    for number in 0..10_000 {
        let key = format!("d\0{number}\0\x01");
        disk.commit(&puts(&[key.as_bytes()], b"0")).unwrap();
        assert_eq!(get(&*engine, key.as_bytes()).unwrap(), "0");
        engine.commit(&puts(&[key.as_bytes()], b"1")).unwrap();
    }
    assert_eq!(values(&*engine, b"d").len(), 10_000);
    assert_eq!(get(&*engine, ROOT), None);
}

#[test]
fn an_unfinished_commit_is_never_visible() {
    let table = Table::new(1 << 20);
    let lookup = |key: &[u8]| table.record(table.version(), Family::State, key);
    for key in [ROOT, FIELD] {
        table.fill_record(table.version(), Family::State, key, None);
    }
    let commit = table.begin();
    commit.write(&puts(&[ROOT], b"lost"));
    table.fill_record(table.version(), Family::State, ROOT, None);
    assert_eq!((lookup(ROOT), lookup(FIELD)), (None, Some(None)));
    drop(commit);
    assert_eq!(lookup(ROOT), None);
    table.begin().finish();
    assert_eq!(lookup(ROOT), None);
}

#[test]
fn concurrent_readers_see_atomic_commits_in_order() {
    let (_, engine) = engines(1 << 20);
    let read = || {
        let mut latest: Option<Bytes> = None;
        for _ in 0..5000 {
            let (root, field) = engine.snapshot(|view| {
                (
                    get(view, ROOT),
                    view.get_uncached(Family::State, FIELD).unwrap(),
                )
            });
            assert_eq!(root, field);
            assert!(latest <= root);
            latest = get(&*engine, FIELD);
            assert!(root <= latest);
        }
    };
    std::thread::scope(|threads| {
        threads.spawn(read);
        threads.spawn(read);
        for number in 0..5000_u32 {
            let value = number.to_be_bytes();
            engine.commit(&puts(&[ROOT, FIELD], &value)).unwrap();
            assert_eq!(get(&*engine, ROOT).as_deref(), Some(&value[..]));
            if number.is_multiple_of(3) {
                engine.invalidate_cache();
            }
        }
    });
}
