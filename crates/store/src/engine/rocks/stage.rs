//! Commits a stage atomically, although it is copied into the database in parts.
//!
//! - Readers use a checkpoint of the previous state until the last part is written.
//! - The stage is a redo log. It is durable and marked before the first part, and the mark is removed after the last part is durable.
//!   Opening a directory copies a marked stage again.
//! - While a stage is marked, the directory has a format that versions without this recovery reject.
//! - A stage grows only while the disk also has room for its copy. A full disk therefore fails a group before anything has changed.

use std::fs::{self, File};
use std::io;
use std::ops::{Bound, ControlFlow};
use std::path::{Path, PathBuf};
use std::sync::{Arc, PoisonError};

use atoll_core::Level;
use bytes::Bytes;

use super::ingest::Tables;
use super::{Memory, RocksEngine, Settings, checkpoint, options, room, used};
use crate::engine::stage::Records;
use crate::engine::{
    Batch, Bounds, Direction, Engine, EngineError, Family, HugeRecord, KeyRange, OpenError, Read,
    Stage, Visit,
};
use crate::format;

/// An empty file in the stage's directory.
const MARK: &str = "COMMITTING";
const FORMAT_WITH_STAGES: u32 = format::of(Level::TENTH);
const CACHE_BYTES: usize = 4 << 20;
/// Separate from the database's buffers: when those are full, every write to the stage would flush it.
const BUFFER_BYTES: usize = 8 << 20;

/// A stage's records, in a temporary database.
pub(crate) struct DiskRecords {
    // Closed before its directory is removed: fields are dropped in this order.
    pub(crate) engine: RocksEngine,
    directory: StageDirectory,
    /// Written since the free space was last checked.
    unchecked_bytes: usize,
}

/// Removed on drop, unless the next start needs it.
struct StageDirectory(PathBuf);

impl Drop for StageDirectory {
    fn drop(&mut self) {
        if matches!(self.0.join(MARK).try_exists(), Ok(false)) {
            // The next start removes whatever remains.
            let _ = fs::remove_dir_all(&self.0);
        }
    }
}

impl DiskRecords {
    fn open(parent: &RocksEngine, directory: PathBuf) -> Result<DiskRecords, EngineError> {
        let settings = Settings {
            memory: Memory::new(CACHE_BYTES, BUFFER_BYTES),
            // Committed commands may use the reserve, except for a part that keeps the Raft log writable.
            reserve_bytes: parent.settings.reserve_bytes / 8,
            open_files: 128,
            is_short_lived: true,
            ..Settings::default()
        };
        let directory = StageDirectory(directory);
        match RocksEngine::open(&directory.0, &settings) {
            Ok(engine) => Ok(DiskRecords {
                engine,
                directory,
                unchecked_bytes: 0,
            }),
            Err(OpenError::Engine(error)) => Err(error),
            Err(error) => Err(EngineError::io(
                "open",
                &directory.0,
                &io::Error::other(error),
            )),
        }
    }

    pub(crate) fn write(&mut self, batch: Batch) -> Result<(), EngineError> {
        self.unchecked_bytes += batch.size_bytes();
        if self.unchecked_bytes >= BUFFER_BYTES / 2 {
            self.check_room(batch.size_bytes() as u64)?;
            self.unchecked_bytes = 0;
        }
        commit_part(&self.engine, batch)
    }

    /// `more_bytes` are about to be staged, and will be copied too.
    fn check_room(&self, more_bytes: u64) -> Result<(), EngineError> {
        let directory = &self.directory.0;
        let copy_bytes =
            used(directory).map_err(|error| EngineError::io("measure", directory, &error))?;
        let reserve_bytes = self.engine.settings.reserve_bytes + copy_bytes + 2 * more_bytes;
        let (free_bytes, _) = room(directory)?;
        if free_bytes >= reserve_bytes {
            return Ok(());
        }
        Err(EngineError::DiskFull {
            directory: directory.clone(),
            free_bytes,
            reserve_bytes,
        })
    }
}

pub(super) fn create(engine: &RocksEngine) -> Result<Stage, EngineError> {
    let disk = DiskRecords::open(engine, checkpoint::new_place(&engine.directory))?;
    Ok(Stage::new(Records::Disk(Box::new(disk))))
}

pub(super) fn commit(engine: &RocksEngine, stage: Stage) -> Result<(), EngineError> {
    let Records::Disk(disk) = &stage.records else {
        let mut batch = Batch::new();
        stage.into_batch(&mut batch)?;
        return engine.commit_owned(batch);
    };
    begin(engine, disk, &stage.deleted)?;
    complete(engine, &stage, &disk.directory.0)?;
    let previous = engine
        .previous
        .write()
        .unwrap_or_else(PoisonError::into_inner)
        .take();
    // Closing the checkpoint takes time, so it happens outside the lock.
    drop(previous);
    restamp(engine)
}

/// Completes a commit that a crash has interrupted, and restores the directory's format.
pub(super) fn recover(engine: &RocksEngine) -> Result<(), EngineError> {
    let folder = engine.directory.join(checkpoint::FOLDER);
    let failed = |error: io::Error| EngineError::io("read", &folder, &error);
    let mut marked = Vec::new();
    for directory in checkpoint::listed(&folder).map_err(failed)? {
        if directory.is_dir() && directory.join(MARK).try_exists().map_err(failed)? {
            marked.push(directory);
        } else {
            // The copy may need this space.
            drop(StageDirectory(directory));
        }
    }
    for directory in marked {
        let disk = DiskRecords::open(engine, directory.clone())?;
        let deleted = load_ranges(&disk.engine)?;
        let mut stage = Stage::new(Records::Disk(Box::new(disk)));
        for range in &deleted {
            stage.add_deleted(range);
        }
        complete(engine, &stage, &directory)?;
    }
    if let Some(needed) = format::afterwards(&engine.directory)? {
        *engine.format.lock().unwrap_or_else(PoisonError::into_inner) = needed;
        stamp(engine, needed)?;
    }
    Ok(())
}

fn begin(
    engine: &RocksEngine,
    disk: &DiskRecords,
    deleted: &[KeyRange],
) -> Result<(), EngineError> {
    let directory = &disk.directory.0;
    store_ranges(&disk.engine, deleted)?;
    disk.engine.flush()?;
    disk.check_room(0)?;
    {
        // The flush also makes durable the state to which a redo applies.
        let _alone = engine
            .checkpointing
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        engine.flush()?;
        let previous = checkpoint::take(&engine.database, &engine.directory, &engine.settings)?;
        *engine
            .previous
            .write()
            .unwrap_or_else(PoisonError::into_inner) = Some(Arc::new(previous));
    }
    restamp(engine)?;
    // The stage's directory, the folder of checkpoints and the engine's directory.
    let mut parents = directory.ancestors().take(3);
    File::create(directory.join(MARK))
        .and_then(|mark| mark.sync_all())
        .and_then(|()| parents.try_for_each(sync))
        .map_err(|error| EngineError::io("write to", directory, &error))
}

fn complete(engine: &RocksEngine, stage: &Stage, directory: &Path) -> Result<(), EngineError> {
    let table_options = options::ingested(&engine.settings);
    // Opening a stage removes its checkpoints, and thus the files of an interrupted copy.
    let mut tables = Tables::new(engine, &table_options, checkpoint::new_place(directory))?;
    stage.replay(&mut |part| {
        let rest = tables.take_slots(&part)?;
        drop(part);
        commit_part(engine, rest)
    })?;
    engine.flush()?;
    tables.ingest()?;
    fs::remove_file(directory.join(MARK))
        .and_then(|()| sync(directory))
        .map_err(|error| EngineError::io("write to", directory, &error))
}

fn commit_part(engine: &RocksEngine, part: Batch) -> Result<(), EngineError> {
    let is_huge: bool = part.has_huge_value();
    engine.commit_owned(part)?;
    if is_huge {
        engine.flush()?;
    }
    Ok(())
}

/// Declares the format that the data needs, or a greater one while a stage is copied.
pub(super) fn stamp(engine: &RocksEngine, needed: u32) -> Result<(), EngineError> {
    if needed < FORMAT_WITH_STAGES && engine.previous().is_some() {
        format::stamp_temporarily(&engine.directory, FORMAT_WITH_STAGES, needed)
    } else {
        format::stamp(&engine.directory, needed)
    }
}

/// Called when a copy begins or ends.
fn restamp(engine: &RocksEngine) -> Result<(), EngineError> {
    let needed = engine.format.lock().unwrap_or_else(PoisonError::into_inner);
    if *needed >= FORMAT_WITH_STAGES {
        return Ok(());
    }
    stamp(engine, *needed)
}

fn sync(directory: &Path) -> io::Result<()> {
    File::open(directory)?.sync_all()
}

/// Deleted ranges go into the stage's Raft family: family name · 0x00 · number (8) · from → to.
fn store_ranges(records: &RocksEngine, deleted: &[KeyRange]) -> Result<(), EngineError> {
    let mut batch = Batch::new();
    for (KeyRange { family, from, to }, number) in deleted.iter().zip(0_u64..) {
        let key = [
            &ranges_prefix(*family)[..],
            &number.to_be_bytes()[..],
            &from[..],
        ]
        .concat();
        batch.put(Family::Raft, &key, to);
    }
    records.append(&batch, true)
}

fn load_ranges(records: &RocksEngine) -> Result<Vec<KeyRange>, EngineError> {
    let mut ranges = Vec::new();
    for family in Family::ALL {
        let prefix = ranges_prefix(family);
        records.scan_prefix(Family::Raft, &prefix, Direction::Forward, &mut |key, to| {
            let from = key.get(prefix.len() + size_of::<u64>()..);
            ranges.extend(
                from.map(|from| KeyRange::new(family, Bound::Included(from), Bound::Excluded(to))),
            );
            ControlFlow::Continue(())
        })?;
    }
    Ok(ranges)
}

fn ranges_prefix(family: Family) -> Vec<u8> {
    [family.name().as_bytes(), &[0]].concat()
}

/// A snapshot taken while a stage is copied. Checkpoints lack the Raft family.
pub(super) struct PreviousView<'a> {
    pub(super) state: &'a dyn Read,
    pub(super) raft: &'a dyn Read,
}

impl PreviousView<'_> {
    fn of(&self, family: Family) -> &dyn Read {
        if family == Family::Raft {
            self.raft
        } else {
            self.state
        }
    }
}

impl Read for PreviousView<'_> {
    fn first_huge(
        &self,
        family: Family,
        bounds: Bounds<'_>,
        direction: Direction,
    ) -> Option<HugeRecord> {
        // As in any snapshot, the sizes are those of the latest state.
        self.raft.first_huge(family, bounds, direction)
    }

    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        self.of(family).get(family, key)
    }

    fn scan(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        direction: Direction,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        self.of(family).scan(family, from, to, direction, visit)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn keys(read: &dyn Read) -> Vec<u8> {
        let mut keys = Vec::new();
        let mut visit = |key: &[u8], _: &[u8]| {
            keys.extend_from_slice(key);
            ControlFlow::Continue(())
        };
        read.scan_prefix(Family::State, b"", Direction::Forward, &mut visit)
            .unwrap();
        keys
    }

    /// An engine with the keys `abcd`, and a stage that leaves `bde`.
    fn prepared(directory: &Path) -> (RocksEngine, Stage) {
        let engine = RocksEngine::open(directory, &Settings::default()).unwrap();
        let (mut stored, mut staged) = (Batch::new(), Batch::new());
        for key in b"abcd" {
            stored.put(Family::State, &[*key], b"old");
        }
        engine.commit(&stored).unwrap();
        staged.delete_range(Family::State, b"a", b"c");
        staged.put(Family::State, b"b", b"new");
        staged.delete(Family::State, b"c");
        staged.put(Family::State, b"e", b"");
        let mut stage = engine.stage().unwrap();
        stage.write(staged).unwrap();
        (engine, stage)
    }

    #[test]
    fn a_committed_stage_leaves_no_files_and_keeps_the_format() {
        let directory = tempfile::tempdir().unwrap();
        let (engine, stage) = prepared(directory.path());
        engine.commit_stage(stage).unwrap();
        assert_eq!(keys(&engine), b"bde");
        assert!(
            checkpoint::listed(&directory.path().join(checkpoint::FOLDER))
                .unwrap()
                .is_empty()
        );
        assert_eq!(
            format::examine(directory.path()),
            Ok(format::Standing::Known(format::FIRST))
        );
    }

    #[test]
    fn a_partly_copied_stage_is_invisible_and_the_next_start_completes_it() {
        let directory = tempfile::tempdir().unwrap();
        let (engine, stage) = prepared(directory.path());
        let Records::Disk(disk) = &stage.records else {
            panic!("the stage is in memory");
        };
        begin(&engine, disk, &stage.deleted).unwrap();
        engine.raise_format(Level::NINTH).unwrap();
        let mut part = Batch::new();
        part.delete(Family::State, b"c");
        engine.commit(&part).unwrap();

        assert_eq!(keys(&engine), b"abcd");
        assert!(engine.get(Family::State, b"c").unwrap().is_some());
        assert_eq!(keys(&*engine.checkpoint().unwrap()), b"abcd");
        engine.with_snapshot(&mut |snapshot| assert_eq!(keys(snapshot), b"abcd"));
        assert_eq!(
            format::examine(directory.path()),
            Ok(format::Standing::Known(FORMAT_WITH_STAGES))
        );

        drop((engine, stage));
        assert_eq!(
            keys(&RocksEngine::open(directory.path(), &Settings::default()).unwrap()),
            b"bde"
        );
        assert_eq!(
            format::examine(directory.path()),
            Ok(format::Standing::Known(9))
        );
    }

    #[test]
    fn a_stage_whose_slots_were_ingested_can_be_copied_again() {
        let directory = tempfile::tempdir().unwrap();
        let (engine, stage) = prepared(directory.path());
        let Records::Disk(disk) = &stage.records else {
            panic!("the stage is in memory");
        };
        engine.with_snapshot(&mut |before| {
            begin(&engine, disk, &stage.deleted).unwrap();
            complete(&engine, &stage, &disk.directory.0).unwrap();
            assert_eq!(keys(before), b"abcd");
        });
        File::create(disk.directory.0.join(MARK)).unwrap();

        drop((engine, stage));
        let engine = RocksEngine::open(directory.path(), &Settings::default()).unwrap();
        assert_eq!(keys(&engine), b"bde");
        assert_eq!(engine.get(Family::State, b"b").unwrap().unwrap(), "new");
    }

    #[test]
    fn long_staged_values_stay_out_of_table_blocks_and_survive_a_restart() {
        let directory = tempfile::tempdir().unwrap();
        let (engine, mut stage) = prepared(directory.path());
        let (families, value) = ([Family::State, Family::Arrival], vec![7_u8; 1 << 20]);
        let mut batch = Batch::new();
        for family in families {
            batch.put(family, b"long", &value);
        }
        stage.write(batch).unwrap();
        let Records::Disk(disk) = &stage.records else {
            panic!("the stage is in memory");
        };
        begin(&engine, disk, &stage.deleted).unwrap();
        let mut blobs = checkpoint::listed(&disk.directory.0).unwrap();
        blobs.retain(|path| path.extension().is_some_and(|end| end == "blob"));
        assert_eq!(blobs.len(), families.len());

        drop((engine, stage));
        let engine = RocksEngine::open(directory.path(), &Settings::default()).unwrap();
        for family in families {
            assert!(engine.get(family, b"long").unwrap().unwrap() == value);
        }
    }

    #[test]
    fn a_huge_value_has_left_the_write_buffers_when_its_commit_returns() {
        let directory = tempfile::tempdir().unwrap();
        let engine = RocksEngine::open(directory.path(), &Settings::default()).unwrap();
        for (bytes, is_flushed) in [(4_usize << 20, false), (17 << 20, true)] {
            let mut part = Batch::new();
            part.put(Family::Arrival, b"entry", &vec![7_u8; bytes]);
            commit_part(&engine, part).unwrap();
            assert_eq!(engine.unflushed_bytes().unwrap() < 4 << 20, is_flushed);
        }
    }

    #[test]
    fn a_stage_without_room_for_its_copy_changes_nothing() {
        let directory = tempfile::tempdir().unwrap();
        let (mut engine, _) = prepared(directory.path());
        engine.settings.reserve_bytes = u64::MAX;
        for value_bytes in [1, BUFFER_BYTES] {
            let (mut stage, mut batch) = (engine.stage().unwrap(), Batch::new());
            batch.put(Family::State, b"e", &vec![0; value_bytes]);
            let written = stage.write(batch);
            assert_eq!(written.is_ok(), value_bytes == 1);
            let committed = written.and_then(|()| engine.commit_stage(stage));
            assert!(matches!(committed, Err(EngineError::DiskFull { .. })));
        }
        assert_eq!(keys(&engine), b"abcd");
        let folder = directory.path().join(checkpoint::FOLDER);
        assert!(checkpoint::listed(&folder).unwrap().is_empty());
        assert_eq!(
            format::examine(directory.path()),
            Ok(format::Standing::Known(format::FIRST))
        );
    }
}
