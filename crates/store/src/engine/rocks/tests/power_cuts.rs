//! What is left of a write-ahead log that has zeroes ahead of its end.

use std::ops::Range;

use super::*;
use crate::engine::rocks::tail::ZEROES_BYTES;
use crate::engine::rocks::wal::{self, SECTOR};

const VALUE_BYTES: usize = 700;
/// So many fill the log until it gets zeroes.
const SYNCED: u16 = 400;

/// Appends the entries of these numbers, without a sync.
fn append(engine: &dyn Engine, numbers: Range<u16>) {
    for number in numbers {
        let mut batch = Batch::new();
        batch.put(Family::Raft, &number.to_be_bytes(), &[0xEE; VALUE_BYTES]);
        engine.append(&batch, false).unwrap();
    }
}

fn sync(engine: &dyn Engine) {
    engine.append(&Batch::new(), true).unwrap();
}

fn padded() -> RocksRig {
    let rig = RocksRig::new();
    append(rig.engine(), 0..SYNCED);
    sync(rig.engine());
    rig
}

fn log(rig: &RocksRig) -> Vec<u8> {
    fs::read(wal_file(rig.directory.path())).unwrap()
}

/// Where the records end.
fn end(log: &[u8]) -> usize {
    log.iter().rposition(|byte| *byte != 0).unwrap() + 1
}

/// A copy of a running engine's directory, in which one file has other bytes.
fn left(rig: &RocksRig, file: &Path, bytes: &[u8]) -> TempDir {
    let left = tempfile::tempdir().unwrap();
    copy(rig.directory.path(), left.path());
    fs::write(left.path().join(file.file_name().unwrap()), bytes).unwrap();
    left
}

/// How many entries it has once it is opened. None may be missing before the last.
fn count(directory: TempDir) -> u16 {
    let mut next = 0_u16;
    let mut visit = |key: &[u8], _: &[u8]| {
        assert_eq!(key, next.to_be_bytes());
        next += 1;
        ControlFlow::Continue(())
    };
    let rig = RocksRig::on(directory);
    rig.engine()
        .scan_prefix(Family::Raft, b"", Direction::Forward, &mut visit)
        .unwrap();
    next
}

fn assert_corrupt(directory: &TempDir) {
    let error = refused(directory.path());
    let is_corrupt = matches!(error, OpenError::Engine(EngineError::Corrupt { .. }));
    assert!(is_corrupt, "{error}");
}

#[test]
fn short_records_seldom_make_the_file_grow() {
    let rig = padded();
    let length = || fs::metadata(wal_file(rig.directory.path())).unwrap().len();
    let mut lengths = Vec::from_iter((SYNCED..5 * SYNCED).map(|number| {
        append(rig.engine(), number..number + 1);
        length()
    }));
    lengths.dedup();
    assert!(lengths.len() < 12, "{lengths:?}");
    let log = log(&rig);
    assert!(log.len() - end(&log) <= ZEROES_BYTES);
}

#[test]
fn the_zeroes_follow_the_log_into_its_next_file() {
    let rig = padded();
    let first = wal_file(rig.directory.path());
    rig.engine().flush().unwrap();
    append(rig.engine(), SYNCED..2 * SYNCED);
    let newest = wal::files(rig.directory.path()).unwrap().pop().unwrap();
    let log = fs::read(&newest).unwrap();
    assert!(newest != first && log.len() > end(&log), "{newest:?}");
}

#[test]
fn long_records_get_no_zeroes() {
    let rig = RocksRig::new();
    for number in 0..20 {
        let mut batch = Batch::new();
        batch.put(Family::Raft, &[number], &vec![0xEE; 64 << 10]);
        rig.engine().append(&batch, false).unwrap();
        let log = log(&rig);
        assert_eq!(log.len(), end(&log));
    }
}

#[test]
fn whichever_sectors_of_a_sync_reach_the_disk_all_earlier_records_stay() {
    let rig = padded();
    let (file, before) = (wal_file(rig.directory.path()), log(&rig));
    append(rig.engine(), SYNCED..SYNCED + 3);
    let after = log(&rig);
    let sectors = end(&before) / SECTOR..end(&after).div_ceil(SECTOR);
    let mut counts = Vec::from_iter((0..1_u32 << sectors.len()).map(|written| {
        let mut bytes = before.clone();
        for (bit, sector) in sectors.clone().enumerate() {
            let sector = sector * SECTOR..(sector + 1) * SECTOR;
            if written & (1 << bit) != 0 {
                bytes[sector.clone()].copy_from_slice(&after[sector]);
            }
        }
        count(left(&rig, &file, &bytes))
    }));
    counts.sort_unstable();
    counts.dedup();
    assert_eq!(counts, Vec::from_iter(SYNCED..=SYNCED + 3));
}

#[test]
fn zeroes_in_what_was_synced_before_the_last_records_are_refused() {
    let rig = padded();
    let (file, synced) = (wal_file(rig.directory.path()), end(&log(&rig)));
    append(rig.engine(), SYNCED..SYNCED + 3);
    // The last of them has the head of the first record that is not synced, too.
    for sector in synced / SECTOR - 3..=synced / SECTOR {
        let mut bytes = log(&rig);
        bytes[sector * SECTOR..][..SECTOR].fill(0);
        assert_corrupt(&left(&rig, &file, &bytes));
    }
}

#[test]
fn a_flipped_bit_is_no_hole_even_in_the_last_sync() {
    let rig = padded();
    let (file, synced) = (wal_file(rig.directory.path()), end(&log(&rig)));
    append(rig.engine(), SYNCED..SYNCED + 3);
    let mut bytes = log(&rig);
    bytes[synced + 100] ^= 1;
    assert_corrupt(&left(&rig, &file, &bytes));
}

#[test]
fn an_older_file_may_end_in_zeroes_but_may_have_no_hole() {
    let rig = padded();
    let (older, synced) = (wal_file(rig.directory.path()), end(&log(&rig)));
    append(rig.engine(), SYNCED..SYNCED + 3);
    let mut bytes = log(&rig);
    let mut batch = Batch::new();
    batch.put(Family::State, b"key", b"value");
    rig.engine().commit(&batch).unwrap();
    let engine = &rig.engine;
    let state = engine.handle(Family::State);
    engine.database.flush_cf(state).unwrap();
    append(engine, SYNCED + 3..SYNCED + 4);
    let newer = wal_file(rig.directory.path());
    assert_ne!(newer, older);
    assert_eq!(count(left(&rig, &older, &bytes)), SYNCED + 4);

    let torn = left(&rig, &older, &bytes);
    fs::write(
        torn.path().join(newer.file_name().unwrap()),
        &log(&rig)[..100],
    )
    .unwrap();
    assert_eq!(count(torn), SYNCED + 3);

    bytes[synced..synced.next_multiple_of(SECTOR)].fill(0);
    assert_corrupt(&left(&rig, &older, &bytes));
}
