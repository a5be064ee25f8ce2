//! Engine: ordered bytes in seven families, one batch at a time; what everything else in this room stands on.
//!
//! Two engines obey this trait and pass one conformance suite: [`RocksEngine`] on a disk and
//! [`MemoryEngine`], its twin for the simulator. Neither knows what a key or a value means.
//!
//! Durability has two doors, and a family goes through one of them only:
//! - [`Engine::append`], for [`Family::Raft`] alone: written to the write-ahead log, survives a crash.
//! - [`Engine::commit`], for every other family: not logged. After a crash these families stand together
//!   where the last flush left them, and the region applies the Raft log again from there.
//!
//! A flush (asked for by [`Engine::flush`], or the engine's own when its buffers are full) takes all
//! families at one instant, so a crash never shows half a batch, nor one family ahead of another.

mod batch;
mod budget;
mod cache;
#[cfg(test)]
mod conformance;
mod gated;
mod huge;
mod memory;
mod rocks;
mod runs;
mod stage;
mod streaming;

use std::{
    ops::{Bound, ControlFlow},
    sync::Arc,
};

use atoll_core::Level;
use bytes::Bytes;

pub use self::{
    batch::{Batch, Change},
    budget::Budgeted,
    cache::cached,
    gated::Gated,
    huge::{Bounds, HugeRecord, scan_in_steps},
    memory::MemoryEngine,
    rocks::{Memory, RocksEngine, Settings},
    stage::Stage,
};
pub(crate) use self::{stage::KeyRange, streaming::Streaming};
pub use crate::error::{EngineError, OpenError};

/// A small node can hold only three copies of a longer value, such as one of the largest log entries.
pub const HUGE_VALUE_BYTES: usize = 16 << 20;

/// Reads bytes, from the engine as it is now or from a snapshot of it.
pub trait Read: Send + Sync {
    /// The value of a key, if it has one.
    ///
    /// # Errors
    /// [`EngineError`] when the disk fails or holds something else than was written.
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, EngineError>;

    /// As [`Read::get`], for a large value that is only passed on: it bypasses the record cache, and evicts no block.
    ///
    /// # Errors
    /// As [`Read::get`].
    fn get_uncached(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        self.get(family, key)
    }

    /// The first huge record that a scan would reach, without loading it. Also in a snapshot, the result is that of the latest state.
    /// A checkpoint keeps the sizes of its own records, and only a checkpoint reports entries of the replication log.
    ///
    /// [`Family::Raft`] and [`Family::Log`] are excluded, and so are records that were written before the last start, unless the data had level 10 at that start.
    fn first_huge(
        &self,
        _family: Family,
        _bounds: Bounds<'_>,
        _direction: Direction,
    ) -> Option<HugeRecord> {
        None
    }

    /// Announces that the caller will hold this much memory in total, because it expands what it has read.
    ///
    /// # Errors
    /// [`EngineError::OverBudget`] if the read is metered, and the memory is unavailable.
    fn reserve_memory(&self, _bytes: usize) -> Result<(), EngineError> {
        Ok(())
    }

    /// Announces that the caller keeps this much more until the read ends, beside what it [reserves](Read::reserve_memory) later.
    ///
    /// # Errors
    /// As [`Read::reserve_memory`].
    fn keep_memory(&self, _bytes: usize) -> Result<(), EngineError> {
        Ok(())
    }

    /// If this read was rejected as too large for the node, runs `count` with a reader that records reservations without making them.
    /// `count` must keep nothing that it reads.
    fn count_rejected(&self, _count: &mut dyn FnMut(&dyn Read)) {}

    /// If this large read found the memory in use, finds out whether it is too large for the node anyway, so that a retry is futile.
    /// `measure` returns bytes that the read certainly needs. It must keep nothing, and may stop above the given number of bytes.
    fn reject_if_oversized(&self, _measure: &dyn Fn(&dyn Read, usize) -> usize) {}

    /// Shows the pairs between `from` and `to` to `visit`, in key order or against it, until it breaks.
    ///
    /// `from` is always the lower end, also backward. One scan sees one instant. The slices live only
    /// for the call. A range whose ends are crossed is empty.
    ///
    /// # Errors
    /// [`EngineError`] when the disk fails or holds something else than was written.
    fn scan(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        direction: Direction,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError>;

    /// As a forward [`Read::scan`], for a walk over what is read once: it bypasses the record cache, and evicts no block.
    ///
    /// # Errors
    /// As [`Read::scan`].
    fn scan_uncached(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        self.scan(family, from, to, Direction::Forward, visit)
    }

    /// As [`Read::scan`], without long work between two pairs, such as passing over many deleted keys.
    ///
    /// # Errors
    /// Also [`EngineError::OverBudget`] in place of such work, and where an engine cannot tell.
    fn short_scan(
        &self,
        _family: Family,
        _from: Bound<&[u8]>,
        _to: Bound<&[u8]>,
        _direction: Direction,
        _visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        Err(EngineError::OverBudget)
    }

    /// The result of `decode` for the key whose slots begin with `prefix`, which the [record cache](cached) keeps until one of them
    /// changes. `None` without such a cache, or if `decode` fails.
    ///
    /// `decode` must depend only on those slots, and be the same function in all calls for the key.
    ///
    /// # Errors
    /// [`EngineError::OverBudget`].
    fn decoded(
        &self,
        _prefix: &[u8],
        _decode: &Decode<'_>,
    ) -> Result<Option<Decoded>, EngineError> {
        Ok(None)
    }

    /// [`Read::scan`] over all keys that begin with `prefix`.
    ///
    /// # Errors
    /// As [`Read::scan`].
    fn scan_prefix(
        &self,
        family: Family,
        prefix: &[u8],
        direction: Direction,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        let end = prefix_end(prefix);
        let to = end.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
        self.scan(family, Bound::Included(prefix), to, direction, visit)
    }
}

/// Holds all of one node's data.
pub trait Engine: Read {
    /// Calls `read` once with a view that no later write changes, the same instant for all families.
    ///
    /// The view lives as long as the call: RocksDB keeps every version that a snapshot can see, so a
    /// long one costs disk. Most callers want [`<dyn Engine>::snapshot`](trait.Engine.html#method.snapshot).
    fn with_snapshot(&self, read: &mut dyn FnMut(&dyn Read));

    /// Writes a batch at once or not at all; durable with the next flush.
    ///
    /// # Panics
    /// When the batch touches [`Family::Raft`], which only [`Engine::append`] writes.
    ///
    /// # Errors
    /// [`EngineError`]; nothing of the batch is visible then.
    fn commit(&self, batch: &Batch) -> Result<(), EngineError>;

    /// As [`Engine::commit`], but the batch's memory may be free before the engine takes its own.
    ///
    /// # Errors
    /// As [`Engine::commit`].
    fn commit_owned(&self, batch: Batch) -> Result<(), EngineError> {
        self.commit(&batch)
    }

    /// An empty stage, for changes that do not fit into memory. An engine that wraps another forwards this and [`Engine::commit_stage`].
    ///
    /// # Errors
    /// [`EngineError`] when the disk fails.
    fn stage(&self) -> Result<Stage, EngineError> {
        Ok(Stage::in_memory())
    }

    /// Like [`Engine::commit`], for a stage of this engine. No other commit may run meanwhile.
    ///
    /// # Errors
    /// [`EngineError`]. Nothing of the stage is visible then, and nothing may be committed until the engine is reopened, which may
    /// complete this commit. The exception is [`EngineError::DiskFull`] with a reserve, after which the caller may try again.
    fn commit_stage(&self, stage: Stage) -> Result<(), EngineError> {
        let mut batch = Batch::new();
        stage.into_batch(&mut batch)?;
        self.commit_owned(batch)
    }

    /// Empties the [record cache](cached), if there is one, so that later reads see the disk.
    fn invalidate_cache(&self) {}

    /// Writes a batch to the Raft family at once or not at all, through the write-ahead log.
    ///
    /// With `sync`, returns when it and everything appended before are on the disk; without, a process
    /// may die and lose nothing, a machine may lose the end of what was appended. It can be read as
    /// soon as it is written, before it is synced. An empty batch with `sync` only syncs.
    ///
    /// # Panics
    /// When the batch touches another family than [`Family::Raft`].
    ///
    /// # Errors
    /// [`EngineError`]; whether the batch will be there after a restart is unknown then.
    fn append(&self, batch: &Batch, sync: bool) -> Result<(), EngineError>;

    /// As [`Engine::append`] without a sync, but the batch's memory may be free before the engine takes its own.
    ///
    /// # Errors
    /// As [`Engine::append`].
    fn append_owned(&self, batch: Batch) -> Result<(), EngineError> {
        self.append(&batch, false)
    }

    /// A copy of all families but [`Family::Raft`] at one instant, which lives until it is dropped.
    ///
    /// Later writes do not show in it, and it may outlive the engine while the process lives. The Raft family
    /// is empty in it. It costs a flush, which makes all that it shows durable, and the room of what the engine
    /// throws away while it lives: that is taken from the reserve (see [`Engine::writable`]), since a region whose
    /// disks are full must still be able to start, and to bring its nodes up to date.
    ///
    /// # Errors
    /// [`EngineError`] when the disk fails.
    fn checkpoint(&self) -> Result<Arc<dyn Read>, EngineError>;

    /// An empty engine for what a node derives and can derive again. It shares this one's disk and memory, and is gone with the next start.
    ///
    /// # Errors
    /// [`OpenError`].
    fn scratch(&self) -> Result<Arc<dyn Engine>, OpenError> {
        Ok(Arc::new(MemoryEngine::new()))
    }

    /// Makes everything written so far durable, all families at one instant.
    ///
    /// What a caller read before it called is durable when this returns: that is how far the Raft log may
    /// be purged.
    ///
    /// # Errors
    /// [`EngineError`]; what was durable before still is.
    fn flush(&self) -> Result<(), EngineError>;

    /// Gives the room of deleted records between `from` and `to` back to the disk, and returns when that is done. It is cheap where few
    /// records are left there.
    fn compact(&self, _family: Family, _from: &[u8], _to: &[u8]) {}

    /// About how many bytes a flush now would write: what was written since the last one, and what a start
    /// after a crash now would have to apply again. Cheap enough to ask after every group.
    ///
    /// # Errors
    /// [`EngineError`] when the engine cannot tell.
    fn unflushed_bytes(&self) -> Result<u64, EngineError>;

    /// What the engine takes of its disk, and what the disk has left.
    ///
    /// # Errors
    /// [`EngineError::Io`] when the disk cannot be asked.
    fn disk(&self) -> Result<Disk, EngineError>;

    /// What the engine tells of itself, for people who watch it; nothing where it cannot. Cheap.
    fn figures(&self) -> Figures {
        Figures::default()
    }

    /// Keeps programs that do not know a level from opening this data, durably. Called before anything of that level
    /// is written, to the Raft log or as a transferred state. An engine without a directory has nothing to do.
    ///
    /// # Errors
    /// [`EngineError::Io`]; nothing of that level may be written then.
    fn raise_format(&self, _level: Level) -> Result<(), EngineError> {
        Ok(())
    }

    /// Notes that a record is damaged, so that the node [replaces its data](crate::damage) when it starts again.
    fn note_damage(&self) {}

    /// Whether new writes should be let in: ask before proposing, since what the log holds must be applied.
    ///
    /// # Errors
    /// [`EngineError::DiskFull`] when less than the reserve is left: enough to flush, compact and trim,
    /// which is how a full disk gets room again.
    fn writable(&self) -> Result<(), EngineError>;
}

impl dyn Engine + '_ {
    /// What `read` makes of one instant, see [`Engine::with_snapshot`].
    ///
    /// # Panics
    /// When an engine does not keep its promise to call back once.
    pub fn snapshot<T>(&self, read: impl FnOnce(&dyn Read) -> T) -> T {
        let mut read = Some(read);
        let mut answer = None;
        self.with_snapshot(&mut |view| answer = read.take().map(|read| read(view)));
        answer.expect("an engine calls back once")
    }
}

/// What a scan calls with each key and value; breaks to end it.
pub type Visit<'a> = dyn FnMut(&[u8], &[u8]) -> ControlFlow<()> + 'a;

/// See [`Read::decoded`].
pub type Decode<'a> = dyn Fn(&dyn Read) -> Option<Decoded> + 'a;

/// A key's value as readers see it. The default is valid at no time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Decoded {
    /// The value.
    pub value: Bytes,
    /// From this time on, a reader needs the key's slots.
    pub until_ms: u64,
}

/// Where a key lives: the engine's independent key spaces. What they hold is said where records are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Family {
    /// The region's own facts: identity, applied index, vectors, configuration.
    Meta,
    /// The Raft log and vote; the only family in the write-ahead log.
    Raft,
    /// Where entries are in the order of arrival, by dot.
    Log,
    /// Entries, in the order of arrival.
    Arrival,
    /// Slots of keys.
    State,
    /// Superseded versions that are not stable yet.
    History,
    /// Conflicts.
    Ledger,
}

impl Family {
    /// All families, in the order of their ordinals.
    pub const ALL: [Self; 7] = [
        Self::Meta,
        Self::Raft,
        Self::Log,
        Self::Arrival,
        Self::State,
        Self::History,
        Self::Ledger,
    ];

    /// The name on disk, never reused for something else.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Meta => "meta",
            Self::Raft => "raft",
            Self::Log => "log",
            Self::Arrival => "arrival",
            Self::State => "state",
            Self::History => "history",
            Self::Ledger => "ledger",
        }
    }

    /// Place in [`Family::ALL`].
    pub(crate) const fn ordinal(self) -> usize {
        self as usize
    }
}

/// Order in which a scan shows keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    /// Smallest key first.
    Forward,
    /// Greatest key first.
    Backward,
}

/// An engine's disk, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Disk {
    /// Taken by the engine's files, the write-ahead log among them.
    pub used_bytes: u64,
    /// Left on the file system for this process's user.
    pub free_bytes: u64,
    /// Size of the file system.
    pub total_bytes: u64,
}

/// What an engine tells of itself.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Figures {
    /// Bytes in memory that are not in files yet.
    pub buffered_bytes: u64,
    /// Bytes in the block cache and the record cache.
    pub cache_bytes: u64,
    /// Bytes in memory that tell where in files things are.
    pub index_bytes: u64,
    /// Bytes that wait to be compacted.
    pub compaction_bytes: u64,
    /// Compactions under way.
    pub compactions: u64,
    /// Whether writes wait until compactions have caught up.
    pub writes_stopped: bool,
    /// Write-ahead files from which non-zero bytes were truncated when the engine was opened.
    pub wal_truncations: u64,
    /// Bytes of each family, in the order of [`Family::ALL`].
    pub family_bytes: [u64; Family::ALL.len()],
}

impl Figures {
    /// Bytes of one family.
    #[must_use]
    pub fn of(&self, family: Family) -> u64 {
        self.family_bytes[family.ordinal()]
    }
}

/// The smallest key above all keys that begin with `prefix`; none when there is no such key.
#[must_use]
pub fn prefix_end(prefix: &[u8]) -> Option<Vec<u8>> {
    let last = prefix.iter().rposition(|byte| *byte != u8::MAX)?;
    let mut end = prefix[..=last].to_vec();
    end[last] += 1;
    Some(end)
}

/// Whether a scan goes on.
pub(crate) fn flow(goes_on: bool) -> ControlFlow<()> {
    if goes_on {
        ControlFlow::Continue(())
    } else {
        ControlFlow::Break(())
    }
}

/// Whether no key can lie between two bounds.
pub(crate) fn is_empty_range(from: Bound<&[u8]>, to: Bound<&[u8]>) -> bool {
    match (from, to) {
        (Bound::Unbounded, _) | (_, Bound::Unbounded) => false,
        (Bound::Included(from), Bound::Included(to)) => from > to,
        (Bound::Included(from) | Bound::Excluded(from), Bound::Excluded(to))
        | (Bound::Excluded(from), Bound::Included(to)) => from >= to,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_familys_ordinal_is_its_place() {
        for (place, family) in Family::ALL.into_iter().enumerate() {
            assert_eq!(family.ordinal(), place);
        }
    }

    #[test]
    fn the_end_of_a_prefix_is_the_next_key_that_does_not_begin_with_it() {
        assert_eq!(prefix_end(b"ab"), Some(b"ac".to_vec()));
        assert_eq!(prefix_end(b"a\xff"), Some(b"b".to_vec()));
        assert_eq!(prefix_end(b"\xff\xff"), None);
        assert_eq!(prefix_end(b""), None);
    }
}
