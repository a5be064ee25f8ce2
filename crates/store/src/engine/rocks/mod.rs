//! The engine on a disk: RocksDB, which this module alone knows.
//!
//! One database a directory, one column family a [`Family`]. The set of families is fixed when it is
//! opened, so their handles need no lock (RocksDB's crate: `SingleThreaded`). A synced append is a write and
//! then a sync outside RocksDB's write queue: commits go on while the disk is busy.

mod checkpoint;
mod figures;
mod gaps;
mod gate;
mod ingest;
mod open;
mod options;
mod sizes;
mod stage;
mod tail;
#[cfg(test)]
mod tests;
mod wal;

use std::borrow::Borrow;
use std::{
    fs::{self, File},
    io,
    ops::{Bound, ControlFlow},
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex, PoisonError, RwLock, RwLockReadGuard,
        atomic::{AtomicUsize, Ordering},
    },
};

use atoll_core::Level;
use bytes::Bytes;
use rocksdb::{
    ColumnFamily, DBWithThreadMode, DEFAULT_COLUMN_FAMILY_NAME, ErrorKind, FlushOptions,
    ReadOptions, SingleThreaded, WriteBatch, WriteOptions, properties::CUR_SIZE_ALL_MEM_TABLES,
};

pub use self::options::{Memory, Settings};
pub(super) use self::stage::DiskRecords;
use super::{
    Batch, Bounds, Change, Direction, Disk, Engine, EngineError, Family, Figures, HugeRecord,
    OpenError, Read, Stage, Visit, is_empty_range,
};
use crate::{damage, format};

type Database = DBWithThreadMode<SingleThreaded>;
type Previous = Option<Arc<dyn Read>>;

/// An [`Engine`] in a directory.
///
/// Dropping it flushes and closes; a process that dies leaves what [`Engine`] promises.
pub struct RocksEngine {
    // Closed before the lock is let go: fields are dropped in this order.
    database: Database,
    directory: PathBuf,
    settings: Settings,
    default_read: ReadOptions,
    logged: WriteOptions,
    unlogged: WriteOptions,
    tail: tail::Tail,
    /// One flush at a time: see [`Engine::flush`] below.
    flushing: Mutex<()>,
    /// The format that the data needs.
    format: Mutex<u32>,
    /// The state that readers see while a [`stage`] is copied. They hold the lock until RocksDB has fixed the instant of their read.
    previous: RwLock<Previous>,
    /// Keeps the copying of a stage from starting while a checkpoint is taken.
    checkpointing: Mutex<()>,
    gaps: gaps::Gaps,
    gate: gate::Gate,
    sizes: sizes::Sizes,
    wal_truncations: u64,
    _lock: File,
}

impl RocksEngine {
    /// Opens a directory, which is made if it is missing and taken if it is empty.
    ///
    /// # Errors
    /// [`OpenError`]; the directory is as it was then.
    pub fn open(directory: &Path, settings: &Settings) -> Result<Self, OpenError> {
        open::open(directory, settings)
    }

    fn handle(&self, family: Family) -> &ColumnFamily {
        handle(&self.database, family)
    }

    fn previous(&self) -> RwLockReadGuard<'_, Previous> {
        self.previous.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn get_committed(
        &self,
        family: Family,
        key: &[u8],
        options: &ReadOptions,
    ) -> Result<Option<Bytes>, EngineError> {
        let _gate = self.gate.enter_read(family);
        let previous = self.previous();
        match previous.as_ref().filter(|_| family != Family::Raft) {
            Some(previous) => previous.get(family, key),
            None => get(&self.database, family, key, options),
        }
    }

    fn scan_committed(
        &self,
        family: Family,
        (from, to): (Bound<&[u8]>, Bound<&[u8]>),
        direction: Direction,
        options: fn() -> ReadOptions,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        let _gate = self.gate.enter_read(family);
        let guard = self.previous();
        if let Some(previous) = guard.as_ref().filter(|_| family != Family::Raft).cloned() {
            drop(guard);
            return previous.scan(family, from, to, direction, visit);
        }
        if family == gaps::FAMILY {
            // Jumping over gaps takes several iterators, which must see the same state.
            let snapshot = Snapshot::of(self);
            drop(guard);
            return snapshot.scan(family, (from, to), direction, options, visit);
        }
        let mut guard = Some(guard);
        scan(
            &self.database,
            family,
            (from, to),
            direction,
            options(),
            &mut |key, value| {
                drop(guard.take());
                visit(key, value)
            },
        )
    }

    fn write_logged(&self, batch: impl Borrow<Batch>) -> Result<(), EngineError> {
        assert!(
            batch.borrow().touches_only(Family::Raft),
            "only the Raft family is appended to"
        );
        if batch.borrow().is_empty() {
            return Ok(());
        }
        let _gate = self.gate.enter_append(batch.borrow());
        let write = |note| self.write(batch, note, &self.logged);
        self.tail.append(&self.directory, write)
    }

    fn write_unlogged(&self, batch: impl Borrow<Batch>) -> Result<(), EngineError> {
        assert!(
            !batch.borrow().touches(Family::Raft),
            "the Raft family is appended to, never committed"
        );
        if batch.borrow().is_empty() {
            return Ok(());
        }
        self.gaps.begin_commit(batch.borrow());
        let written = self.write(batch, None, &self.unlogged);
        self.gaps.end_commit();
        written.map(drop)
    }

    /// Answers with the size of what was written.
    fn write(
        &self,
        given: impl Borrow<Batch>,
        note: Option<wal::Note>,
        options: &WriteOptions,
    ) -> Result<usize, EngineError> {
        let batch = given.borrow();
        let mut handles = [None; Family::ALL.len()];
        let mut handle =
            |family: Family| *handles[family.ordinal()].get_or_insert_with(|| self.handle(family));
        // RocksDB writes its own 12 bytes, and at most 12 for the note and with each change.
        let mut write = WriteBatch::with_capacity_bytes(24 + batch.size_bytes() + 12 * batch.len());
        if let Some(note) = note {
            write.put_log_data(note);
        }
        for change in batch.changes() {
            match change {
                Change::Put { family, key, value } => write.put_cf(handle(family), key, value),
                Change::Delete { family, key } => write.delete_cf(handle(family), key),
                Change::DeleteRange { family, from, to } => {
                    write.delete_range_cf(handle(family), from, to);
                }
            }
        }
        let updates: Option<sizes::Updates> = self.sizes.updates_of(batch);
        drop(given);
        if let Some(updates) = &updates {
            updates.add_to(&mut write);
            self.sizes.apply(updates.growth(&self.sizes));
        }
        let bytes = write.size_in_bytes();
        self.database
            .write_opt(write, options)
            .map_err(|error| self.error("write to", error))?;
        if let Some(updates) = updates {
            self.sizes.apply(updates);
        }
        Ok(bytes)
    }

    fn error(&self, action: &'static str, error: rocksdb::Error) -> EngineError {
        engine_error(&self.directory, action, error)
    }
}

impl Drop for RocksEngine {
    fn drop(&mut self) {
        // RocksDB flushes when it closes, and may not wait for that either. What fails here is as after a crash.
        let _ = self.flush();
    }
}

impl Read for RocksEngine {
    fn first_huge(
        &self,
        family: Family,
        bounds: Bounds<'_>,
        direction: Direction,
    ) -> Option<HugeRecord> {
        self.sizes.first_outside_log(family, bounds, direction)
    }

    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        self.get_committed(family, key, &self.default_read)
    }

    fn get_uncached(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        self.get_committed(family, key, &options::uncached())
    }

    fn scan_uncached(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        self.scan_committed(
            family,
            (from, to),
            Direction::Forward,
            options::uncached,
            visit,
        )
    }

    fn scan(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        direction: Direction,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        self.scan_committed(family, (from, to), direction, ReadOptions::default, visit)
    }

    fn short_scan(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        direction: Direction,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        self.scan_committed(family, (from, to), direction, options::short_scan, visit)
    }
}

impl Engine for RocksEngine {
    fn with_snapshot(&self, read: &mut dyn FnMut(&dyn Read)) {
        let (previous, snapshot) = {
            let guard = self.previous();
            (guard.clone(), Snapshot::of(self))
        };
        let view = View {
            snapshot: &snapshot,
            options: snapshot.at_its_instant(ReadOptions::default()),
        };
        match previous {
            Some(state) => read(&stage::PreviousView {
                state: &*state,
                raft: &view,
            }),
            None => read(&view),
        }
    }

    fn commit(&self, batch: &Batch) -> Result<(), EngineError> {
        self.write_unlogged(batch)
    }

    fn commit_owned(&self, batch: Batch) -> Result<(), EngineError> {
        self.write_unlogged(batch)
    }

    fn stage(&self) -> Result<Stage, EngineError> {
        stage::create(self)
    }

    fn commit_stage(&self, staged: Stage) -> Result<(), EngineError> {
        stage::commit(self, staged)
    }

    fn append(&self, batch: &Batch, sync: bool) -> Result<(), EngineError> {
        self.write_logged(batch)?;
        if sync {
            self.tail
                .sync(|| self.database.flush_wal(true))
                .map_err(|error| self.error("sync", error))?;
        }
        Ok(())
    }

    fn append_owned(&self, batch: Batch) -> Result<(), EngineError> {
        self.write_logged(batch)
    }

    fn checkpoint(&self) -> Result<Arc<dyn Read>, EngineError> {
        let _alone = self
            .checkpointing
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        if let Some(previous) = self.previous().as_ref() {
            return Ok(Arc::clone(previous));
        }
        self.flush()?;
        let checkpoint = checkpoint::take(&self.database, &self.directory, &self.settings)?;
        Ok(Arc::new(checkpoint))
    }

    /// RocksDB 11 may be back from a flush of several families before it is over: `AtomicFlushMemTables` waits for one
    /// family's tables by another one's numbers. It does wait for a family that is flushed alone. So each flush takes a mark
    /// along, in a family that holds no data; both are on the disk at one instant, and the mark is waited for.
    fn flush(&self) -> Result<(), EngineError> {
        let _one = self.flushing.lock().unwrap_or_else(PoisonError::into_inner);
        let marks = self.database.cf_handle(DEFAULT_COLUMN_FAMILY_NAME);
        let marks = marks.expect("every database has the default family");
        let handles = Family::ALL.map(|family| self.handle(family));
        let all: Vec<_> = handles.iter().chain([&marks]).collect();
        let options = FlushOptions::default();
        self.database
            .put_cf_opt(marks, b"flush", b"", &self.unlogged)
            .and_then(|()| self.database.flush_cfs_opt(&all, &options))
            .and_then(|()| self.database.flush_cf_opt(marks, &options))
            .map_err(|error| self.error("flush", error))
    }

    fn compact(&self, family: Family, from: &[u8], to: &[u8]) {
        self.database
            .compact_range_cf(self.handle(family), Some(from), Some(to));
    }

    fn unflushed_bytes(&self) -> Result<u64, EngineError> {
        let mut bytes = 0;
        for family in Family::ALL {
            let buffered = self
                .database
                .property_int_value_cf(self.handle(family), CUR_SIZE_ALL_MEM_TABLES)
                .map_err(|error| self.error("measure", error))?;
            bytes += buffered.unwrap_or_default();
        }
        Ok(bytes)
    }

    fn scratch(&self) -> Result<Arc<dyn Engine>, OpenError> {
        let directory = checkpoint::new_place(&self.directory);
        Ok(Arc::new(RocksEngine::open(&directory, &self.settings)?))
    }

    fn disk(&self) -> Result<Disk, EngineError> {
        let (free_bytes, total_bytes) = room(&self.directory)?;
        let used_bytes = used(&self.directory)
            .and_then(|bytes| Ok(bytes + checkpoint::used(&self.directory)?))
            .map_err(|error| EngineError::io("measure", &self.directory, &error))?;
        Ok(Disk {
            used_bytes,
            free_bytes,
            total_bytes,
        })
    }

    fn figures(&self) -> Figures {
        figures::of(self)
    }

    fn raise_format(&self, level: Level) -> Result<(), EngineError> {
        let mut stamped = self.format.lock().unwrap_or_else(PoisonError::into_inner);
        if *stamped < format::of(level) {
            stage::stamp(self, format::of(level))?;
            *stamped = format::of(level);
        }
        Ok(())
    }

    fn note_damage(&self) {
        damage::note_in(&self.directory, Family::State.name());
    }

    fn writable(&self) -> Result<(), EngineError> {
        let (free_bytes, _) = room(&self.directory)?;
        let reserve_bytes = self.settings.reserve_bytes;
        if free_bytes >= reserve_bytes {
            return Ok(());
        }
        let directory = self.directory.clone();
        Err(EngineError::DiskFull {
            directory,
            free_bytes,
            reserve_bytes,
        })
    }
}

/// The database at one instant.
struct Snapshot<'a> {
    engine: &'a RocksEngine,
    epoch: gaps::Epoch,
    inner: rocksdb::SnapshotWithThreadMode<'a, Database>,
}

impl<'a> Snapshot<'a> {
    fn of(engine: &'a RocksEngine) -> Self {
        let epoch = engine.gaps.epoch();
        Snapshot {
            engine,
            epoch,
            inner: engine.database.snapshot(),
        }
    }

    fn at_its_instant(&self, mut options: ReadOptions) -> ReadOptions {
        options.set_snapshot(&self.inner);
        options
    }

    fn scan(
        &self,
        family: Family,
        bounds: (Bound<&[u8]>, Bound<&[u8]>),
        direction: Direction,
        options: fn() -> ReadOptions,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        let _gate = self.engine.gate.enter_read(family);
        let database = &self.engine.database;
        let (gaps::FAMILY, (Bound::Included(from), Bound::Excluded(to))) = (family, bounds) else {
            return scan(
                database,
                family,
                bounds,
                direction,
                self.at_its_instant(options()),
                visit,
            );
        };
        self.engine.gaps.scan(
            self.epoch,
            from.to_vec()..to.to_vec(),
            direction,
            &|keys, skipped_max, visit| {
                let mut options = self.at_its_instant(options());
                if let Some(records) = skipped_max {
                    options.set_max_skippable_internal_keys(records);
                }
                let bounds = (
                    Bound::Included(&keys.start[..]),
                    Bound::Excluded(&keys.end[..]),
                );
                scan(database, family, bounds, direction, options, visit)
            },
            visit,
        )
    }
}

/// A snapshot, with the options that its lookups share.
struct View<'a> {
    snapshot: &'a Snapshot<'a>,
    options: ReadOptions,
}

impl Read for View<'_> {
    fn first_huge(
        &self,
        family: Family,
        bounds: Bounds<'_>,
        direction: Direction,
    ) -> Option<HugeRecord> {
        (self.snapshot.engine.sizes).first_outside_log(family, bounds, direction)
    }

    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        let _gate = self.snapshot.engine.gate.enter_read(family);
        get(&self.snapshot.engine.database, family, key, &self.options)
    }

    fn get_uncached(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        let _gate = self.snapshot.engine.gate.enter_read(family);
        get(
            &self.snapshot.engine.database,
            family,
            key,
            &self.snapshot.at_its_instant(options::uncached()),
        )
    }

    fn scan_uncached(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        self.snapshot.scan(
            family,
            (from, to),
            Direction::Forward,
            options::uncached,
            visit,
        )
    }

    fn scan(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        direction: Direction,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        self.snapshot
            .scan(family, (from, to), direction, ReadOptions::default, visit)
    }

    fn short_scan(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        direction: Direction,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        self.snapshot
            .scan(family, (from, to), direction, options::short_scan, visit)
    }
}

fn handle(database: &Database, family: Family) -> &ColumnFamily {
    database
        .cf_handle(family.name())
        .expect("all families are opened with the database")
}

fn get(
    database: &Database,
    family: Family,
    key: &[u8],
    options: &ReadOptions,
) -> Result<Option<Bytes>, EngineError> {
    match database.get_pinned_cf_opt(handle(database, family), key, options) {
        Ok(found) => Ok(found.map(|value| Bytes::copy_from_slice(&value))),
        Err(error) => Err(engine_error(database.path(), "read", error)),
    }
}

fn scan(
    database: &Database,
    family: Family,
    (from, to): (Bound<&[u8]>, Bound<&[u8]>),
    direction: Direction,
    mut options: ReadOptions,
    visit: &mut Visit<'_>,
) -> Result<(), EngineError> {
    if is_empty_range(from, to) {
        return Ok(());
    }
    match from {
        Bound::Included(from) => options.set_iterate_lower_bound(from),
        Bound::Excluded(from) => options.set_iterate_lower_bound(successor(from)),
        Bound::Unbounded => {}
    }
    match to {
        Bound::Included(to) => options.set_iterate_upper_bound(successor(to)),
        Bound::Excluded(to) => options.set_iterate_upper_bound(to),
        Bound::Unbounded => {}
    }
    let mut pairs = database.raw_iterator_cf_opt(handle(database, family), options);
    match direction {
        Direction::Forward => pairs.seek_to_first(),
        Direction::Backward => pairs.seek_to_last(),
    }
    while let Some((key, value)) = pairs.item() {
        if visit(key, value) == ControlFlow::Break(()) {
            break;
        }
        match direction {
            Direction::Forward => pairs.next(),
            Direction::Backward => pairs.prev(),
        }
    }
    let status = pairs.status();
    if family == Family::Meta && direction == Direction::Backward && status.is_ok() {
        retrace_now_and_then(&mut pairs);
    }
    status.map_err(|error| match error.kind() {
        ErrorKind::Incomplete => EngineError::OverBudget,
        _ => engine_error(database.path(), "read", error),
    })
}

/// Only on the way forward does RocksDB count the deleted records that it passes, and flush them.
fn retrace_now_and_then(pairs: &mut rocksdb::DBRawIteratorWithThreadMode<'_, Database>) {
    /// A prime, so that scans that take turns are all met.
    const ONE_IN: usize = 31;
    static SCANS: AtomicUsize = AtomicUsize::new(0);
    if SCANS.fetch_add(1, Ordering::Relaxed).is_multiple_of(ONE_IN) {
        if !pairs.valid() {
            pairs.seek_to_first();
        }
        while pairs.valid() {
            pairs.next();
        }
    }
}

/// The smallest key above `key`.
fn successor(key: &[u8]) -> Vec<u8> {
    [key, &[0]].concat()
}

/// RocksDB says everything in one string; what a caller must tell apart is taken from it here.
fn engine_error(directory: &Path, action: &'static str, error: rocksdb::Error) -> EngineError {
    let kind = error.kind();
    let detail = error.into_string();
    if detail.contains("No space left on device") || detail.contains("Space limit reached") {
        let free_bytes = room(directory).map_or(0, |(free_bytes, _)| free_bytes);
        return EngineError::DiskFull {
            directory: directory.into(),
            free_bytes,
            reserve_bytes: 0,
        };
    }
    if kind == ErrorKind::Corruption {
        let file = named_file(directory, &detail).unwrap_or_else(|| directory.into());
        damage::note(&file);
        // RocksDB does not say which one.
        if file == directory && detail.to_ascii_lowercase().contains("blob") {
            damage::note_in(directory, "a blob file");
        }
        return EngineError::Corrupt { file, detail };
    }
    EngineError::Io {
        action,
        path: directory.into(),
        detail,
    }
}

/// The first file of this directory that a message names.
fn named_file(directory: &Path, detail: &str) -> Option<PathBuf> {
    let directory = directory.to_str()?;
    let words = detail.split_whitespace();
    let mut words = words.map(|word| word.trim_end_matches([':', ',', '.', ';']));
    words
        .find(|word| word.len() > directory.len() && word.starts_with(directory))
        .map(PathBuf::from)
}

/// Bytes free and bytes in all on the file system of a directory. Reserved blocks count for neither, as in `df`'s share.
fn room(directory: &Path) -> Result<(u64, u64), EngineError> {
    let figures = rustix::fs::statvfs(directory)
        .map_err(|error| EngineError::io("measure the disk of", directory, &error.into()))?;
    let used = figures.f_blocks.saturating_sub(figures.f_bfree);
    Ok((
        figures.f_bavail * figures.f_frsize,
        (used + figures.f_bavail) * figures.f_frsize,
    ))
}

/// Bytes in a directory's files; those that RocksDB removes meanwhile count for nothing.
fn used(directory: &Path) -> io::Result<u64> {
    let mut bytes = 0;
    for entry in fs::read_dir(directory)? {
        match entry?.metadata() {
            Ok(file) if file.is_file() => bytes += file.len(),
            Ok(_) => {}
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
    }
    Ok(bytes)
}
