//! What only a disk can do to an engine: damage, torn tails, strangers, other processes.

#![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]

mod power_cuts;

use std::{collections::BTreeMap, os::unix::fs::PermissionsExt as _, thread, time::Duration};

use rocksdb::{ColumnFamilyDescriptor, DB, DBRecoveryMode, Options, ReadTier};
use tempfile::TempDir;

use super::*;
use crate::{
    engine::conformance::{Rig, RocksRig, copy},
    format,
};

const ENTRY_BYTES: usize = 40;

/// Caught: a segmentation fault. Appends and flushes that run beside a checkpoint leave such a file.
#[test]
fn a_checkpoint_opens_though_its_manifest_tracks_a_write_ahead_file() {
    let (directory, settings) = (tempfile::tempdir().unwrap(), Settings::default());
    let engine = RocksEngine::open(directory.path(), &settings).unwrap();
    let batch = |family| {
        let mut batch = Batch::new();
        batch.put(family, b"key", b"value");
        batch
    };
    engine.append(&batch(Family::Raft), true).unwrap();
    engine.commit(&batch(Family::State)).unwrap();
    engine
        .database
        .flush_cf(engine.handle(Family::State))
        .unwrap();
    engine.append(&batch(Family::Raft), true).unwrap();
    assert!(wal::files(directory.path()).unwrap().len() > 1);
    let copy = checkpoint::take(&engine.database, directory.path(), &settings).unwrap();
    assert_eq!(copy.get(Family::State, b"key").unwrap().unwrap(), "value");
}

/// What a killed process leaves that appended `count` entries, and where each ends in the write-ahead file.
fn killed(count: u8) -> (TempDir, Vec<u64>) {
    let rig = RocksRig::new();
    let ends = (0..count)
        .map(|number| {
            let mut batch = Batch::new();
            batch.put(Family::Raft, &[number], &[number; ENTRY_BYTES]);
            rig.engine().append(&batch, true).unwrap();
            fs::metadata(wal_file(rig.directory.path())).unwrap().len()
        })
        .collect();
    let left = tempfile::tempdir().unwrap();
    copy(rig.directory.path(), left.path());
    (left, ends)
}

fn wal_file(directory: &Path) -> PathBuf {
    wal::files(directory).unwrap().pop().unwrap()
}

fn entries(engine: &dyn Engine) -> Vec<u8> {
    let mut numbers = Vec::new();
    engine
        .scan_prefix(Family::Raft, b"", Direction::Forward, &mut |key, value| {
            assert_eq!(value, [key[0]; ENTRY_BYTES]);
            numbers.push(key[0]);
            ControlFlow::Continue(())
        })
        .unwrap();
    numbers
}

fn files(directory: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    fs::read_dir(directory)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .map(|path| (path.clone(), fs::read(path).unwrap()))
        .collect()
}

/// The error of opening a directory, in which nothing may have changed.
fn refused(directory: &Path) -> OpenError {
    let before = files(directory);
    let error = RocksEngine::open(directory, &Settings::default())
        .err()
        .unwrap();
    assert!(
        files(directory) == before,
        "{error}: and yet something was written"
    );
    error
}

#[test]
fn a_tail_torn_at_any_byte_is_cut_after_the_last_whole_record() {
    let (left, ends) = killed(5);
    let [.., last, end] = ends[..] else {
        unreachable!()
    };
    for length in last..=end {
        let torn = tempfile::tempdir().unwrap();
        copy(left.path(), torn.path());
        fs::OpenOptions::new()
            .write(true)
            .open(wal_file(torn.path()))
            .unwrap()
            .set_len(length)
            .unwrap();
        let rig = RocksRig::on(torn);
        let whole = if length == end { 5 } else { 4 };
        assert_eq!(
            entries(rig.engine()),
            (0..whole).collect::<Vec<_>>(),
            "cut at {length}"
        );
        let mut batch = Batch::new();
        batch.put(Family::Raft, &[9], &[9; ENTRY_BYTES]);
        rig.engine().append(&batch, true).unwrap();
        assert_eq!(
            entries(rig.crash().engine()).last(),
            Some(&9),
            "goes on after {length}"
        );
    }
}

#[test]
fn a_bit_flipped_in_the_middle_is_a_named_error_that_touches_nothing() {
    let (left, ends) = killed(5);
    let (from, to) = (
        usize::try_from(ends[1]).unwrap(),
        usize::try_from(ends[2]).unwrap(),
    );
    let file = wal_file(left.path());
    let whole = fs::read(&file).unwrap();
    for place in from..to {
        for bit in [0, 2, 7] {
            let mut damaged = whole.clone();
            damaged[place] ^= 1 << bit;
            fs::write(&file, &damaged).unwrap();
            match refused(left.path()) {
                OpenError::Engine(EngineError::Corrupt {
                    file: named,
                    detail,
                }) => {
                    assert_eq!(named, file);
                    assert!(detail.contains(&format!("offset {}", ends[1])), "{detail}");
                }
                other => panic!("bit {bit} of byte {place}: {other}"),
            }
        }
    }
    fs::write(&file, &whole).unwrap();
    assert_eq!(entries(RocksRig::on(left).engine()), [0, 1, 2, 3, 4]);
}

#[test]
fn only_a_truncation_of_non_zero_bytes_is_counted() {
    for flipped in [0, 1_u8] {
        let (left, _) = killed(3);
        let file = wal_file(left.path());
        let mut bytes = fs::read(&file).unwrap();
        *bytes.last_mut().unwrap() ^= flipped;
        bytes.extend([0_u8; 4096]);
        fs::write(&file, bytes).unwrap();
        assert_eq!(
            RocksRig::on(left).engine().figures().wal_truncations,
            u64::from(flipped)
        );
    }
}

#[test]
fn a_tail_of_zeroes_is_torn() {
    let (left, _) = killed(5);
    let file = wal_file(left.path());
    let longer = fs::metadata(&file).unwrap().len() + 100_000;
    fs::OpenOptions::new()
        .write(true)
        .open(&file)
        .unwrap()
        .set_len(longer)
        .unwrap();
    assert_eq!(entries(RocksRig::on(left).engine()), [0, 1, 2, 3, 4]);
}

/// Why `wal` exists: RocksDB's own modes drop whole records, or refuse what a crash leaves.
#[test]
fn rocksdb_alone_cannot_tell_a_torn_tail_from_corruption() {
    let with = |mode, damage: &dyn Fn(&mut Vec<u8>, usize)| {
        let (left, ends) = killed(5);
        let file = wal_file(left.path());
        let mut bytes = fs::read(&file).unwrap();
        damage(&mut bytes, usize::try_from(ends[1]).unwrap());
        fs::write(&file, bytes).unwrap();
        let mut options = Options::default();
        options.set_wal_recovery_mode(mode);
        let families = Family::ALL
            .map(|family| ColumnFamilyDescriptor::new(family.name(), Options::default()));
        let database = DB::open_cf_descriptors(&options, left.path(), families).ok()?;
        let raft = database.cf_handle("raft").unwrap();
        Some(
            (0..5)
                .filter(|number| database.get_cf(&raft, [*number]).unwrap().is_some())
                .count(),
        )
    };
    let length_in_the_middle = |bytes: &mut Vec<u8>, record: usize| bytes[record + 5] ^= 0x40;
    let payload_in_the_middle = |bytes: &mut Vec<u8>, record: usize| bytes[record + 30] ^= 1;
    let last_byte = |bytes: &mut Vec<u8>, _| *bytes.last_mut().unwrap() ^= 1;
    let cut = |bytes: &mut Vec<u8>, _| bytes.truncate(bytes.len() - 1);

    let tolerate = DBRecoveryMode::TolerateCorruptedTailRecords;
    assert_eq!(
        with(tolerate, &length_in_the_middle),
        Some(2),
        "three whole records are dropped in silence"
    );
    assert_eq!(with(tolerate, &payload_in_the_middle), None);
    assert_eq!(with(tolerate, &last_byte), None);
    assert_eq!(with(tolerate, &cut), Some(4));

    let point_in_time = DBRecoveryMode::PointInTime;
    assert_eq!(with(point_in_time, &length_in_the_middle), Some(2));
    assert_eq!(with(point_in_time, &payload_in_the_middle), Some(2));
    assert_eq!(with(point_in_time, &last_byte), Some(4));
    assert_eq!(with(point_in_time, &cut), Some(4));

    let absolute = DBRecoveryMode::AbsoluteConsistency;
    for damage in [
        &length_in_the_middle as &dyn Fn(&mut Vec<u8>, usize),
        &payload_in_the_middle,
        &last_byte,
        &cut,
    ] {
        assert_eq!(with(absolute, damage), None);
    }
}

#[test]
fn a_damaged_table_is_a_named_error_when_it_is_read() {
    let rig = RocksRig::new();
    for number in 0..50_u8 {
        let mut batch = Batch::new();
        batch.put(Family::State, &[number], &[number; 1000]);
        rig.engine().commit(&batch).unwrap();
    }
    let left = tempfile::tempdir().unwrap();
    rig.engine().flush().unwrap();
    copy(rig.directory.path(), left.path());
    // The smaller one has the mark of the flush.
    let (table, mut bytes) = files(left.path())
        .into_iter()
        .filter(|(path, _)| path.extension().is_some_and(|end| end == "sst"))
        .max_by_key(|(_, bytes)| bytes.len())
        .unwrap();
    bytes[10] ^= 1; // in the first block
    fs::write(&table, bytes).unwrap();
    let rig = RocksRig::on(left);
    match rig.engine().get(Family::State, &[0]) {
        Err(EngineError::Corrupt { file, .. }) => assert_eq!(file, table),
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_damaged_manifest_and_a_missing_table_are_named_errors() {
    let rig = RocksRig::new();
    let mut batch = Batch::new();
    batch.put(Family::State, b"key", b"value");
    rig.engine().commit(&batch).unwrap();
    rig.engine().flush().unwrap();
    let check = |name: &str, damage: &dyn Fn(&Path)| {
        let left = tempfile::tempdir().unwrap();
        copy(rig.directory.path(), left.path());
        let named = |path: &PathBuf| path.to_string_lossy().contains(name);
        damage(&files(left.path()).into_keys().find(named).unwrap());
        let error = RocksEngine::open(left.path(), &Settings::default())
            .err()
            .unwrap();
        assert!(
            matches!(error, OpenError::Engine(EngineError::Corrupt { .. })),
            "{name}: {error}"
        );
    };
    check("MANIFEST-", &|file| {
        let mut bytes = fs::read(file).unwrap();
        let middle = bytes.len() / 2;
        bytes[middle] ^= 1;
        fs::write(file, bytes).unwrap();
    });
    check(".sst", &|file| fs::remove_file(file).unwrap());
}

#[test]
fn a_database_that_lost_its_current_file_is_not_taken_for_a_new_one() {
    let (left, _) = killed(3);
    fs::remove_file(left.path().join("CURRENT")).unwrap();
    let error = refused(left.path());
    let OpenError::Engine(EngineError::Corrupt { file, .. }) = error else {
        panic!("{error}")
    };
    assert!(file.ends_with("CURRENT"));
}

#[test]
fn a_crash_before_the_database_began_is_no_harm() {
    let directory = tempfile::tempdir().unwrap();
    format::stamp(directory.path(), format::FIRST).unwrap();
    fs::write(directory.path().join("MANIFEST-000001"), "half").unwrap();
    fs::write(directory.path().join("LOCK"), "").unwrap();
    assert_eq!(entries(RocksRig::on(directory).engine()), [0; 0]);
}

#[test]
fn a_directory_is_made_when_it_is_missing() {
    let above = tempfile::tempdir().unwrap();
    let directory = above.path().join("data/eu");
    drop(RocksEngine::open(&directory, &Settings::default()).unwrap());
    assert_eq!(
        fs::read_to_string(directory.join(format::FILE)).unwrap(),
        "atoll store\nformat 1\n"
    );
}

/// Caught: directories that every user of the machine could read.
#[test]
fn a_directory_that_is_made_is_its_owners_and_one_that_is_there_stays_as_it_is() {
    let above = tempfile::tempdir().unwrap();
    let mode = |directory: &Path| fs::metadata(directory).unwrap().permissions().mode() & 0o777;
    let made = above.path().join("made/eu");
    drop(RocksEngine::open(&made, &Settings::default()).unwrap());
    assert_eq!(mode(&made), 0o700);
    let shared = above.path().join("shared");
    fs::create_dir(&shared).unwrap();
    fs::set_permissions(&shared, fs::Permissions::from_mode(0o750)).unwrap();
    drop(RocksEngine::open(&shared, &Settings::default()).unwrap());
    assert_eq!(mode(&shared), 0o750);
}

#[test]
fn an_open_directory_is_locked() {
    let rig = RocksRig::new();
    let directory = rig.directory.path();
    let error = RocksEngine::open(directory, &Settings::default())
        .err()
        .unwrap();
    assert_eq!(
        error,
        OpenError::Locked {
            directory: directory.into()
        }
    );
    drop(rig.restart());
}

#[test]
fn a_newer_format_is_refused_before_anything_is_written() {
    let (left, _) = killed(3);
    fs::write(left.path().join(format::FILE), "atoll store\nformat 99\n").unwrap();
    // Even a file that only the newer program can read must not matter.
    fs::write(wal_file(left.path()), "something new").unwrap();
    let error = refused(left.path());
    assert!(
        matches!(
            error,
            OpenError::NewerFormat {
                found: 99,
                known: format::VERSION,
                ..
            }
        ),
        "{error}"
    );
}

#[test]
fn another_programs_database_is_refused() {
    let directory = tempfile::tempdir().unwrap();
    drop(DB::open_default(directory.path()).unwrap());
    let error = refused(directory.path());
    assert!(matches!(error, OpenError::NotAtoll { .. }), "{error}");
}

#[test]
fn a_disk_with_less_than_the_reserve_takes_no_new_writes() {
    let directory = tempfile::tempdir().unwrap();
    let settings = Settings {
        reserve_bytes: u64::MAX,
        ..Settings::default()
    };
    let engine = RocksEngine::open(directory.path(), &settings).unwrap();
    let error = engine.writable().unwrap_err();
    assert!(
        matches!(
            error,
            EngineError::DiskFull {
                reserve_bytes: u64::MAX,
                ..
            }
        ),
        "{error}"
    );
    let mut batch = Batch::new();
    batch.put(Family::Raft, b"already promised", b"");
    engine.append(&batch, true).unwrap();
}

/// Were they to be compressed otherwise on the last level, each entry would be written a second time: so it was, and this
/// failed, with Zstd there.
#[test]
fn tables_of_the_log_are_moved_down_and_never_written_again() {
    let directory = tempfile::tempdir().unwrap();
    let engine = RocksEngine::open(directory.path(), &Settings::default()).unwrap();
    let log = |table: &rocksdb::LiveFile| table.column_family_name == Family::Arrival.name();
    let tables = || {
        let mut tables = engine.database.live_files().unwrap();
        tables.retain(log);
        tables
    };
    let mut written = Vec::new();
    for number in 0..8_u8 {
        let mut batch = Batch::new();
        batch.put(Family::Arrival, &[number], &[number; 100]);
        engine.commit(&batch).unwrap();
        engine.flush().unwrap();
        written.extend(tables().into_iter().map(|table| table.name));
    }
    // RocksDB begins to move them when there are four.
    let until = std::time::Instant::now() + std::time::Duration::from_secs(60);
    while tables().iter().all(|table| table.level == 0) {
        assert!(std::time::Instant::now() < until, "nothing was moved");
        std::thread::yield_now();
    }
    let now: Vec<String> = tables().into_iter().map(|table| table.name).collect();
    assert_eq!(now.len(), 8, "{now:?}");
    assert!(now.iter().all(|name| written.contains(name)), "{now:?}");
}

#[test]
fn a_long_value_enters_the_cache_only_when_it_is_asked_to() {
    const LONG: usize = 1 << 20;
    let (directory, settings) = (tempfile::tempdir().unwrap(), Settings::default());
    let engine = RocksEngine::open(directory.path(), &settings).unwrap();
    // The end of a snapshot starts a compaction, and the cache counts a block while that reads it.
    let no_compactions = [("disable_auto_compactions", "true")];
    engine
        .database
        .set_options_cf(engine.handle(Family::State), &no_compactions)
        .unwrap();
    let mut batch = Batch::new();
    batch.put(Family::State, b"a", &[1; 100]);
    batch.put(Family::State, b"b", &vec![2; LONG]);
    engine.commit(&batch).unwrap();
    engine.flush().unwrap();
    let is_cached = || engine.figures().cache_bytes >= LONG as u64;
    let read_uncached = |read: &dyn Read| {
        assert_eq!(
            read.get_uncached(Family::State, b"b")
                .unwrap()
                .unwrap()
                .len(),
            LONG
        );
        let (all, mut bytes) = (Bound::Unbounded, 0);
        let mut visit = |_: &[u8], value: &[u8]| {
            bytes += value.len();
            ControlFlow::Continue(())
        };
        read.scan_uncached(Family::State, all, all, &mut visit)
            .unwrap();
        assert_eq!(bytes, 100 + LONG);
    };
    read_uncached(&engine);
    engine.with_snapshot(&mut |view| read_uncached(view));
    assert!(!is_cached());
    engine.get(Family::State, b"a").unwrap().unwrap();
    assert!(!is_cached(), "it came with its neighbour");
    let before = settings.memory.used_bytes();
    engine.get(Family::State, b"b").unwrap().unwrap();
    assert!(is_cached() && settings.memory.used_bytes() >= before + LONG);
}

#[test]
fn a_small_write_does_not_fill_small_buffers() {
    let directory = tempfile::tempdir().unwrap();
    let settings = Settings {
        memory: Memory::new(1 << 20, 256 << 10),
        ..Settings::default()
    };
    let engine = RocksEngine::open(directory.path(), &settings).unwrap();
    let before = settings.memory.used_bytes();
    let mut batch = Batch::new();
    for number in 0..40_u8 {
        batch.put(Family::Arrival, &[number], &[number; 100]);
    }
    engine.commit(&batch).unwrap();
    let after = settings.memory.used_bytes();
    assert!(after < before + (64 << 10), "from {before} to {after}");
}

/// A long command of this number, flushed.
fn append_long(engine: &dyn Engine, number: u8) {
    let mut batch = Batch::new();
    batch.put(Family::Raft, &[number], &vec![number; 1 << 19]);
    engine.append(&batch, true).unwrap();
    engine.flush().unwrap();
}

#[test]
fn each_very_long_record_has_a_file_that_is_deleted_with_it() {
    let rig = RocksRig::new();
    let value = vec![7_u8; usize::try_from(options::OWN_FILE_BYTES).unwrap()];
    let compact_with = |batch: &Batch| {
        rig.engine().commit(batch).unwrap();
        rig.engine().flush().unwrap();
        rig.engine().compact(Family::State, b"a", b"z");
    };
    let (mut puts, mut deletes) = (Batch::new(), Batch::new());
    for key in [b"a", b"b", b"c", b"d"] {
        puts.put(Family::State, key, &value);
    }
    compact_with(&puts);
    assert_eq!(blobs(rig.directory.path()).len(), 4);
    deletes.delete(Family::State, b"b");
    deletes.delete_range(Family::State, b"c", b"d");
    compact_with(&deletes);
    assert_eq!(
        rig.engine().get(Family::State, b"a").unwrap().unwrap(),
        value
    );
    // Files are deleted in the background, and at the latest by a restart.
    assert_eq!(blobs(rig.restart().directory.path()).len(), 2);
}

fn blobs(directory: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut files = files(directory);
    files.retain(|path, _| path.extension().is_some_and(|end| end == "blob"));
    files
}

#[test]
fn long_commands_are_written_once_and_their_room_is_given_back() {
    let rig = RocksRig::new();
    let (engine, directory) = (rig.engine(), rig.directory.path());
    (0..3).for_each(|number| append_long(engine, number));
    let mut written = blobs(directory);
    assert!(engine.figures().of(Family::Raft) > 3 << 19);
    let mut purge = Batch::new();
    purge.delete_range(Family::Raft, &[0], &[2]);
    engine.append(&purge, true).unwrap();
    engine.flush().unwrap();
    engine.compact(Family::Raft, b"", &[u8::MAX]);
    let rig = rig.restart();
    let kept = Vec::from_iter(blobs(rig.directory.path()).into_keys());
    assert_eq!(kept, [written.pop_last().unwrap().0]);
    assert!(rig.engine().get(Family::Raft, &[2]).unwrap().unwrap() == vec![2; 1 << 19]);
}

#[test]
fn long_entries_stay_out_of_the_blocks_that_scans_hold_and_are_freed() {
    let rig = RocksRig::new();
    let engine = rig.engine();
    let mut batch = Batch::new();
    batch.put(Family::Arrival, &[1], &vec![1; 1 << 19]);
    engine.commit(&batch).unwrap();
    engine.flush().unwrap();
    assert_eq!(blobs(rig.directory.path()).len(), 1);
    let mut truncation = Batch::new();
    truncation.delete_range(Family::Arrival, &[0], &[2]);
    engine.commit(&truncation).unwrap();
    engine.flush().unwrap();
    engine.compact(Family::Arrival, b"", &[2]);
    assert!(blobs(rig.restart().directory.path()).is_empty());
}

#[test]
fn a_damaged_long_command_is_an_error_and_is_noted() {
    let rig = RocksRig::new();
    append_long(rig.engine(), 1);
    let (blob, mut bytes) = blobs(rig.directory.path()).pop_first().unwrap();
    bytes[1000] ^= 1;
    fs::write(&blob, bytes).unwrap();
    let error = rig.engine().get(Family::Raft, &[1]).unwrap_err();
    assert!(matches!(error, EngineError::Corrupt { .. }), "{error}");
    assert!(damage::noted(rig.directory.path()).is_some(), "{error}");
}

#[test]
fn a_damaged_long_entry_is_noted_when_a_checkpoint_reads_it() {
    let rig = RocksRig::new();
    let mut batch = Batch::new();
    batch.put(Family::Arrival, &[1], &vec![1; 1 << 19]);
    rig.engine().commit(&batch).unwrap();
    rig.engine().flush().unwrap();
    let (blob, mut bytes) = blobs(rig.directory.path()).pop_first().unwrap();
    let checkpoint = rig.engine().checkpoint().unwrap();
    assert!(checkpoint.get(Family::Arrival, &[1]).unwrap().unwrap() == vec![1; 1 << 19]);
    bytes[1000] ^= 1;
    fs::write(&blob, bytes).unwrap();
    let error = checkpoint.get(Family::Arrival, &[1]).unwrap_err();
    assert!(damage::noted(rig.directory.path()).is_some(), "{error}");
}

#[test]
fn engines_share_one_bound_on_memory() {
    let settings = Settings {
        memory: Memory::new(1 << 20, 4 << 20),
        ..Settings::default()
    };
    let directories = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
    let engines = directories
        .each_ref()
        .map(|directory| RocksEngine::open(directory.path(), &settings).unwrap());
    for number in 0..400_u32 {
        for engine in &engines {
            let mut batch = Batch::new();
            batch.put(Family::State, &number.to_be_bytes(), &[7; 100_000]);
            engine.commit(&batch).unwrap();
        }
    }
    let used = settings.memory.used_bytes();
    assert!(used < 24 << 20, "{used} bytes after 80 MB of writes");
}

#[test]
fn rocksdbs_messages_become_what_a_caller_can_tell_apart() {
    let directory = Path::new("/data/eu");
    let named = "block checksum mismatch in /data/eu/000012.sst: offset 0";
    assert_eq!(
        named_file(directory, named),
        Some(PathBuf::from("/data/eu/000012.sst"))
    );
    assert_eq!(named_file(directory, "bad block in /data/eu"), None);
    assert_eq!(named_file(directory, "bad block"), None);
}

/// Writes to two families so that RocksDB begins a flush by itself, and is done with it at about the time when the next one
/// begins: `look` is called then, with the last thing written to the ledger.
fn while_flushes_meet(mut look: impl FnMut(&RocksEngine, &[u8])) {
    let directory = tempfile::tempdir().unwrap();
    let settings = Settings {
        memory: Memory::new(1 << 20, 1 << 20),
        ..Settings::default()
    };
    let engine = RocksEngine::open(directory.path(), &settings).unwrap();
    for round in 0..500_u32 {
        let key = round.to_be_bytes();
        for (family, value) in [(Family::State, &[7; 1 << 20][..]), (Family::Ledger, b"")] {
            let mut batch = Batch::new();
            batch.put(family, &key, value);
            engine.commit(&batch).unwrap();
        }
        thread::sleep(Duration::from_micros(u64::from(round % 50) * 40));
        look(&engine, &key);
    }
}

/// Caught in eleven runs of twelve: RocksDB is asked to flush all families, and no more.
#[test]
fn a_flush_is_over_when_all_of_it_is_on_the_disk() {
    let mut tables = ReadOptions::default();
    tables.set_read_tier(ReadTier::Persisted);
    while_flushes_meet(|engine, key| {
        engine.flush().unwrap();
        let found = get(&engine.database, Family::Ledger, key, &tables);
        assert!(found.unwrap().is_some(), "{key:?}");
    });
}

/// Caught in each of twelve runs: RocksDB is trusted to flush before it makes one.
#[test]
fn a_checkpoint_has_all_that_was_written_before() {
    while_flushes_meet(|engine, key| {
        let checkpoint = engine.checkpoint().unwrap();
        let found = checkpoint.get(Family::Ledger, key);
        assert!(found.unwrap().is_some(), "{key:?}");
    });
}

#[test]
fn deleted_rows_that_scans_keep_passing_are_compacted_away() {
    for direction in [Direction::Forward, Direction::Backward] {
        let directory = tempfile::tempdir().unwrap();
        let engine = RocksEngine::open(directory.path(), &Settings::default()).unwrap();
        let (mut passing, mut staying) = (Batch::new(), Batch::new());
        for row in (0..5000_u16).map(u16::to_be_bytes) {
            passing.put(Family::Meta, &row, b"");
            passing.delete(Family::Meta, &row);
        }
        // A file that overlaps no other would be moved down as it is.
        staying.put(Family::Meta, b"last", b"");
        staying.put(Family::Meta, b"\0", b"");
        engine.commit(&staying).unwrap();
        engine.flush().unwrap();
        engine.commit(&passing).unwrap();
        let (all, mut visit) = (Bound::Unbounded, |_: &[u8], _: &[u8]| {
            ControlFlow::Continue(())
        });
        let are_gone = (0..3000).any(|_| {
            engine
                .scan(Family::Meta, all, all, direction, &mut visit)
                .unwrap();
            engine.commit(&staying).unwrap();
            thread::sleep(Duration::from_millis(10));
            engine
                .short_scan(Family::Meta, all, all, direction, &mut visit)
                .is_ok()
        });
        assert!(
            are_gone,
            "{direction:?}: {:?}",
            engine.database.live_files()
        );
    }
}
