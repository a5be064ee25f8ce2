//! The entries that a transaction has applied, and a cache of those that it has read from the log.
//!
//! Large entries that keep evicting each other become [excerpts](super::excerpts) on disk, which bounds both memory and decoding.
//! A reader has no disk, so it keeps only what its next rows need: see [`Lookahead`].

use std::collections::{BTreeMap, BTreeSet};

use atoll_core::entry::{IndexedEntry, Scope};
use atoll_core::state::SlotName;
use atoll_core::{Dot, Entry, VersionVector, wire};

use super::excerpts::Excerpts;
use super::overlay::Overlay;
use crate::error::StoreError;
use crate::records::arrival;

const LARGE_FROM_BYTES: usize = 256 << 10;
/// Fits a small entry of each region, and the write that has raced them.
const SMALL_BYTES_MAX: usize = 4 << 20;
/// Only for apply.
const LARGE_ENTRIES_MAX: usize = 8;
/// For the large entries of a reader, which has neither apply's pool nor a disk.
const READER_BYTES_MAX: usize = 32 << 20;
/// Moving an entry to disk costs several decodes.
const DECODES_MAX: usize = 4;
/// A smaller entry is cheap to decode for each row.
const SUMMARIZED_FROM_BYTES: usize = 16 << 10;
const SUMMARIES_BYTES_MAX: usize = 8 << 20;

#[derive(Default)]
pub(super) struct Entries {
    applied: BTreeMap<Dot, Box<IndexedEntry>>,
    small: Cache,
    large: Cache,
    /// How often each large entry was decoded for a part of it.
    decodes: BTreeMap<Dot, usize>,
    excerpts: Option<Box<Excerpts>>,
    has_evicted: bool,
    pub(super) lookahead: Lookahead,
}

/// The last entry may exceed the cache's limit.
#[derive(Default)]
struct Cache {
    entries: BTreeMap<Dot, Box<IndexedEntry>>,
    bytes: usize,
}

/// The slots that a reader will ask about, and the answers of each entry that has been loaded since.
/// However the rows alternate between entries, each entry is decoded once for all these slots.
#[derive(Default)]
pub(super) struct Lookahead {
    /// Sorted.
    slots: Vec<SlotName>,
    summaries: BTreeMap<Dot, Summary>,
    bytes: usize,
}

struct Summary {
    dependencies: VersionVector,
    /// [`Entry::context_at`], by position in [`Lookahead::slots`].
    contexts: BTreeMap<usize, VersionVector>,
}

impl Entries {
    /// Whether the cache has proved too small, and the lookahead lacks this slot.
    pub(super) fn needs_lookahead(&self, at: &SlotName) -> bool {
        self.has_evicted && self.lookahead.slots.binary_search(at).is_err()
    }

    pub(super) fn add(&mut self, entry: Entry) {
        self.applied
            .insert(entry.version_dot(), Box::new(IndexedEntry::new(entry)));
    }

    pub(super) fn remove(&mut self, dot: Dot) {
        self.applied.remove(&dot);
    }

    /// `None` when the log does not have it.
    pub(super) fn read<T>(
        &mut self,
        base: &Overlay<'_>,
        dot: Dot,
        scope: Scope<'_>,
        read: impl FnOnce(&IndexedEntry) -> T,
    ) -> Result<Option<T>, StoreError> {
        if self.in_memory(dot).is_none() {
            if let Some(excerpts) = &self.excerpts
                && let Some(excerpt) = excerpts.get(dot, scope)?
            {
                return Ok(Some(read(&excerpt)));
            }
            if let Some(excerpt) = self.load(base, dot, scope)? {
                return Ok(Some(read(&excerpt)));
            }
        }
        Ok(self.in_memory(dot).map(read))
    }

    fn in_memory(&self, dot: Dot) -> Option<&IndexedEntry> {
        let all = [&self.applied, &self.small.entries, &self.large.entries];
        let entry: &IndexedEntry = all.into_iter().find_map(|entries| entries.get(&dot))?;
        Some(entry)
    }

    /// Caches an entry of the log, or moves it to disk and returns the excerpt.
    fn load(
        &mut self,
        base: &Overlay<'_>,
        dot: Dot,
        scope: Scope<'_>,
    ) -> Result<Option<IndexedEntry>, StoreError> {
        self.evict(base);
        let Some(arrival) = arrival::read(base, dot)? else {
            return Ok(None);
        };
        let (entry, bytes) = (wire::decode_entry(&arrival.frame)?, arrival.frame.len());
        let is_large = bytes >= LARGE_FROM_BYTES;
        if is_large
            && scope != Scope::Whole
            && let Some(engine) = base.engine
        {
            let decodes: &mut usize = self.decodes.entry(dot).or_default();
            *decodes += 1;
            if *decodes >= DECODES_MAX {
                let excerpts = match self.excerpts.take() {
                    Some(excerpts) => excerpts,
                    None => Box::new(Excerpts::new(engine.stage()?)),
                };
                let excerpts = self.excerpts.insert(excerpts);
                excerpts.add(dot, entry)?;
                return excerpts.get(dot, scope);
            }
        }
        let cache = if is_large {
            &mut self.large
        } else {
            &mut self.small
        };
        let entry = IndexedEntry::new(entry);
        cache.bytes += if is_large && base.engine.is_none() {
            bytes.max(entry.decoded_bytes())
        } else {
            bytes
        };
        if bytes >= SUMMARIZED_FROM_BYTES {
            self.lookahead.summarize(dot, &entry);
        }
        cache.entries.insert(dot, Box::new(entry));
        Ok(None)
    }

    /// Precedes each read of the log, because the size of the next entry is unknown.
    fn evict(&mut self, base: &Overlay<'_>) {
        if self.small.bytes > SMALL_BYTES_MAX {
            self.small = Cache::default();
            self.has_evicted = true;
        }
        let count = self.large.entries.len();
        let is_full = if base.engine.is_some() {
            self.large.bytes > base.memory_bytes || count >= LARGE_ENTRIES_MAX
        } else {
            // Otherwise the two entries of a conflict would evict each other for every row.
            count > 1 && self.large.bytes > READER_BYTES_MAX
        };
        if is_full {
            self.large = Cache::default();
            self.has_evicted = true;
        }
    }
}

impl Lookahead {
    pub(super) fn new(slots: BTreeSet<SlotName>) -> Lookahead {
        Lookahead {
            slots: Vec::from_iter(slots),
            ..Lookahead::default()
        }
    }

    /// `None` if unknown.
    pub(super) fn dependencies(&self, dot: Dot) -> Option<&VersionVector> {
        self.summaries
            .get(&dot)
            .map(|summary| &summary.dependencies)
    }

    /// Whether the entry replaces versions of the slot with a context that covers both `versions`. `None` if unknown.
    pub(super) fn has_seen(&self, dot: Dot, at: &SlotName, versions: [Dot; 2]) -> Option<bool> {
        let summary = self.summaries.get(&dot)?;
        let context = summary.contexts.get(&self.slots.binary_search(at).ok()?);
        Some(context.is_some_and(|context| versions.into_iter().all(|one| context.covers(one))))
    }

    fn summarize(&mut self, dot: Dot, entry: &IndexedEntry) {
        if self.slots.is_empty()
            || self.bytes > SUMMARIES_BYTES_MAX
            || self.summaries.contains_key(&dot)
        {
            return;
        }
        let mut contexts = BTreeMap::<usize, VersionVector>::new();
        let keys = entry
            .operations
            .iter()
            .map(|one| (&one.collection, &one.key));
        for key in BTreeSet::from_iter(keys) {
            let start = self
                .slots
                .partition_point(|at| (&at.collection, &at.key) < key);
            let on_key = self.slots[start..]
                .iter()
                .take_while(|at| (&at.collection, &at.key) == key);
            for (position, at) in (start..).zip(on_key) {
                if let Some(context) = entry.context_at(at) {
                    contexts.insert(position, context.clone());
                }
            }
        }
        let dependencies = entry.dependencies.clone();
        for vector in contexts.values().chain([&dependencies]) {
            self.bytes += size_of::<(Dot, Summary)>() + vector.len() * size_of::<Dot>();
        }
        self.summaries.insert(
            dot,
            Summary {
                dependencies,
                contexts,
            },
        );
    }
}

#[cfg(test)]
mod tests {
    use atoll_core::{Level, Path, ReplicaId, SlotWrite, Timestamp};

    use super::*;
    use crate::engine::{Batch, Engine as _, MemoryEngine};

    #[test]
    fn large_entries_that_are_read_in_turns_take_bounded_memory_and_decodes() {
        let root = SlotName::root(&"c".parse().unwrap(), &"k".parse().unwrap());
        let mark = |number: u32| SlotWrite::Mark {
            path: Path::root().child(format!("{number:x<1000}").as_bytes()),
        };
        let (mut batch, mut dots) = (Batch::new(), Vec::<Dot>::new());
        for index in 1..=6_u64 {
            let mut entry = Entry::next(
                ReplicaId(index),
                &VersionVector::new(),
                Timestamp(0),
                Timestamp(1),
                Level::NEWEST,
            );
            entry
                .operations
                .push(root.operation((0..1200).map(mark).collect()));
            let logged = crate::Arrival {
                index,
                dot: entry.dot,
                sender: None,
                frame: wire::encode_entry(&entry),
            };
            arrival::write(&logged, &mut batch);
            dots.push(entry.dot);
        }
        let (engine, mut entries) = (MemoryEngine::default(), Entries::default());
        engine.commit(&batch).unwrap();
        let mut base = Overlay::new(&engine);
        base.engine = Some(&engine);
        base.memory_bytes = 1 << 20;
        for (number, &dot) in (0..600_u32).zip(dots.iter().cycle()) {
            let at = root.at(mark(number).path().clone());
            let found = entries.read(&base, dot, Scope::Slot(&at), |entry| {
                (entry.dot, entry.writes_to(&at).len())
            });
            assert_eq!(found.unwrap(), Some((dot, 1)));
            assert!(entries.large.entries.len() <= 1);
        }
        assert_eq!(entries.decodes.values().max(), Some(&DECODES_MAX));
        let all = entries.read(&base, dots[0], Scope::Whole, |entry| {
            entry.operations[0].writes.len()
        });
        assert_eq!(all.unwrap(), Some(1200));
    }
}
