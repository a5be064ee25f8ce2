//! The cached items, and the protocol that keeps them consistent for readers and snapshots.
//!
//! Invariant: a valid item has equalled the engine's data at every instant since its version was reached.
//! - A commit updates items before it writes to the engine, and stamps them with the version that its end will reach.
//! - A reader uses only items that are not newer than the version at its start.
//! - A reader adds an item only if no commit has run since its start. It checks that under the lock of the item's shard.

use std::hash::{BuildHasher as _, RandomState};
use std::ops::Bound;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use foldhash::SharedSeed;
use foldhash::fast::SeedableRandomState;
use quick_cache::unsync::{Cache, DefaultLifecycle};
use quick_cache::{Equivalent, Weighter};
use twox_hash::XxHash3_128;

use super::ITEM_BYTES_MAX;
use super::doorkeeper::Doorkeeper;
use super::group::{self, Group, Write};
use crate::engine::{Batch, Change, Decoded, Family};

const SHARDS: usize = 16;
/// An estimate of an item's table entry, reference count and allocator rounding.
const OVERHEAD_BYTES: usize = 192;
/// The part of that which stays allocated after the item is removed.
const ENTRY_BYTES: usize = 128;
/// A commit holds a shard's lock for at most this many writes.
const RUN_MAX: usize = 128;

pub(super) struct Table {
    shards: Vec<Mutex<Shard>>,
    version: AtomicU64,
    committing: Mutex<()>,
    /// The records that recent lookups did not find.
    pub(super) absences: Doorkeeper,
}

/// Counts the starts and ends of commits. It is odd during a commit, and after a failed one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Version(u64);

impl Version {
    /// Sees the same items, because all stamps are even, but adds none.
    pub(super) fn without_fills(self) -> Version {
        Version(self.0 | 1)
    }
}

impl Table {
    pub(super) fn new(capacity_bytes: usize) -> Table {
        let shard = || Shard {
            items: empty_items(capacity_bytes.div_ceil(SHARDS) as u64),
            entries: 0,
            generations: [0; Family::ALL.len()],
        };
        Table {
            shards: (0..SHARDS).map(|_| Mutex::new(shard())).collect(),
            version: AtomicU64::new(0),
            committing: Mutex::new(()),
            absences: Doorkeeper::new(capacity_bytes),
        }
    }

    pub(super) fn version(&self) -> Version {
        Version(self.version.load(Ordering::SeqCst))
    }

    pub(super) fn used_bytes(&self) -> u64 {
        self.shards
            .iter()
            .map(|shard| lock(shard).items.weight())
            .sum()
    }

    /// `None` is a miss, and `Some(None)` is a record that is known to be absent.
    pub(super) fn record(
        &self,
        version: Version,
        family: Family,
        key: &[u8],
    ) -> Option<Option<Bytes>> {
        let prefix = sharding_prefix(family, key);
        let shard = self.shard(prefix);
        let of_group = || {
            (family == group::FAMILY)
                .then(|| shard.get(version, Name::group(prefix)))
                .flatten()
        };
        Some(
            match shard
                .get(version, Name::record(family, key))
                .or_else(of_group)?
            {
                Content::Record(value) => value.clone(),
                Content::Group(group) => group.get(key).map(Bytes::copy_from_slice),
                Content::Decoded(_) => return None,
            },
        )
    }

    pub(super) fn group(&self, version: Version, prefix: &[u8]) -> Option<Arc<Group>> {
        let shard = self.shard(prefix);
        match shard.get(version, Name::group(prefix))? {
            Content::Group(group) => Some(Arc::clone(group)),
            Content::Record(_) | Content::Decoded(_) => None,
        }
    }

    pub(super) fn decoded(&self, version: Version, prefix: &[u8]) -> Option<Decoded> {
        let shard = self.shard(prefix);
        match shard.get(version, Name::group(prefix))? {
            Content::Decoded(decoded) => Some(decoded.clone()),
            Content::Record(_) | Content::Group(_) => None,
        }
    }

    pub(super) fn fill_decoded(&self, version: Version, prefix: &[u8], decoded: &Decoded) {
        // No commit would invalidate an item with any other prefix.
        let is_group = group::prefix_of(prefix) == Some(prefix);
        if is_group && prefix.len() + decoded.value.len() <= ITEM_BYTES_MAX {
            // The value may be a slice of a much larger record.
            let copy = Decoded {
                value: Bytes::copy_from_slice(&decoded.value),
                until_ms: decoded.until_ms,
            };
            self.fill(version, Name::group(prefix), Content::Decoded(copy));
        }
    }

    pub(super) fn fill_record(
        &self,
        version: Version,
        family: Family,
        key: &[u8],
        value: Option<&Bytes>,
    ) {
        if holds(family) && key.len() + value.map_or(0, Bytes::len) <= ITEM_BYTES_MAX {
            self.fill(
                version,
                Name::record(family, key),
                Content::Record(value.cloned()),
            );
        }
    }

    pub(super) fn fill_group(&self, version: Version, prefix: &[u8], mut group: Group) {
        group.shrink_to_fit();
        self.fill(
            version,
            Name::group(prefix),
            Content::Group(Arc::new(group)),
        );
    }

    /// Waits for other commits, but never makes a reader wait for the engine.
    pub(super) fn begin(&self) -> Commit<'_> {
        let exclusive = lock(&self.committing);
        let before = self.version.fetch_or(1, Ordering::SeqCst);
        let commit = Commit {
            table: self,
            version: Version((before | 1) + 1),
            _exclusive: exclusive,
        };
        if !before.is_multiple_of(2) {
            // The items of a failed commit must never become visible.
            commit.invalidate(&Family::ALL);
        }
        commit
    }

    fn fill(&self, version: Version, name: Name<&[u8]>, content: Content) {
        let mut shard = self.shard(sharding_prefix(name.family, name.key));
        if version.0.is_multiple_of(2) && version == self.version() {
            shard.set(version, name, Some(content));
        }
    }

    /// This hash has no seed, so simulations are reproducible. The hash within a shard is seeded.
    fn shard(&self, prefix: &[u8]) -> MutexGuard<'_, Shard> {
        let [hash, ..] = XxHash3_128::oneshot(prefix).to_le_bytes();
        lock(&self.shards[usize::from(hash) % SHARDS])
    }
}

/// A commit in progress. If it is dropped before [`Commit::finish`], it has failed.
pub(super) struct Commit<'a> {
    table: &'a Table,
    version: Version,
    _exclusive: MutexGuard<'a, ()>,
}

impl Commit<'_> {
    /// Must precede the engine's write.
    pub(super) fn write(&self, batch: &Batch) {
        let mut run: Vec<Write<'_>> = Vec::new();
        let mut current: (Family, &[u8]) = (group::FAMILY, &[]);
        for change in batch.changes() {
            let (family, key, value) = match change {
                Change::Put { family, key, value } => (family, key, Some(value)),
                Change::Delete { family, key } => (family, key, None),
                Change::DeleteRange { family, from, to } => {
                    self.write_run(current, &mut run);
                    self.invalidate_range(family, from, to);
                    continue;
                }
            };
            if holds(family) {
                let next = (family, sharding_prefix(family, key));
                if next != current || run.len() == RUN_MAX {
                    self.write_run(current, &mut run);
                    current = next;
                }
                run.push((key, value));
            }
        }
        self.write_run(current, &mut run);
    }

    /// Takes constant time. Invalid items keep their memory until they are replaced or evicted.
    pub(super) fn invalidate(&self, families: &[Family]) {
        for shard in &self.table.shards {
            let mut shard = lock(shard);
            for family in families {
                shard.generations[family.ordinal()] += 1;
            }
        }
    }

    /// Makes the updated items visible, once the engine has the changes.
    pub(super) fn finish(self) {
        self.table.version.store(self.version.0, Ordering::SeqCst);
    }

    fn invalidate_range(&self, family: Family, from: &[u8], to: &[u8]) {
        let prefix = group::enclosing(Bound::Included(from), Bound::Excluded(to));
        match prefix.filter(|_| is_sharded_by_group(family)) {
            Some(prefix) => self.table.shard(prefix).generations[family.ordinal()] += 1,
            None => self.invalidate(&[family]),
        }
    }

    /// Drains writes that share a family and a sharding prefix.
    fn write_run(&self, (family, prefix): (Family, &[u8]), run: &mut Vec<Write<'_>>) {
        if run.is_empty() {
            return;
        }
        let mut shard = self.table.shard(prefix);
        if family == group::FAMILY
            && let Some(old) = shard.peek(Name::group(prefix))
        {
            let content = match old {
                Content::Group(group) => group.updated(run).map(Arc::new).map(Content::Group),
                Content::Record(_) | Content::Decoded(_) => None,
            };
            shard.set(self.version, Name::group(prefix), content);
        }
        // History is read only between its put and its delete. Other records are cached by their first read.
        let is_history = family == Family::History;
        for (key, value) in run.drain(..) {
            let name = Name::record(family, key);
            if is_history || shard.peek(name).is_some() {
                let is_kept = value.map_or(!is_history, |value| {
                    key.len() + value.len() <= ITEM_BYTES_MAX
                });
                let content = is_kept.then(|| Content::Record(value.map(Bytes::copy_from_slice)));
                shard.set(self.version, name, content);
            }
        }
    }
}

type Items = Cache<Name<Box<[u8]>>, Item, ByMemory, SeedableRandomState>;

/// Clients choose the keys, so the hash seeds come from the operating system.
fn random_seed() -> u64 {
    RandomState::new().hash_one(())
}

fn empty_items(capacity_bytes: u64) -> Items {
    static SHARED: LazyLock<SharedSeed> = LazyLock::new(|| SharedSeed::from_u64(random_seed()));
    let hasher = SeedableRandomState::with_seed(random_seed(), &SHARED);
    Cache::with(
        capacity_bytes,
        ByMemory,
        hasher,
        DefaultLifecycle::default(),
    )
}

struct Shard {
    items: Items,
    /// The most items that the table has held. The library never frees an entry.
    entries: usize,
    /// By family. Only items of the current generation are valid.
    generations: [u64; Family::ALL.len()],
}

impl Shard {
    fn get(&self, version: Version, name: Name<&[u8]>) -> Option<&Content> {
        let item = self.items.get(&name)?;
        let is_valid = item.generation == self.generations[name.family.ordinal()];
        (is_valid && item.since <= version).then_some(&item.content)
    }

    /// The newest content. This does not count as a use.
    fn peek(&self, name: Name<&[u8]>) -> Option<&Content> {
        let item = self.items.peek(&name)?;
        (item.generation == self.generations[name.family.ordinal()]).then_some(&item.content)
    }

    /// Without content, removes the item.
    fn set(&mut self, since: Version, name: Name<&[u8]>, content: Option<Content>) {
        let Some(content) = content else {
            self.items.remove(&name);
            return;
        };
        let item = Item {
            since,
            generation: self.generations[name.family.ordinal()],
            content,
        };
        let owned = Name {
            family: name.family,
            is_group: name.is_group,
            key: Box::<[u8]>::from(name.key),
        };
        // A soft replacement does not count as a use, so a bulk import cannot displace hot keys.
        if let Err((owned, item)) = self.items.replace(owned, item, true) {
            self.items.insert(owned, item);
        }
        self.shrink_if_sparse();
    }

    /// Rebuilds the table once its unused entries take a sixteenth of the capacity, so the amortized cost is constant.
    fn shrink_if_sparse(&mut self) {
        self.entries = self.entries.max(self.items.len());
        let unused_bytes = (self.entries - self.items.len()) * ENTRY_BYTES;
        let capacity_bytes = self.items.capacity();
        if unused_bytes as u64 > capacity_bytes / 16 {
            let mut sparse = std::mem::replace(&mut self.items, empty_items(capacity_bytes));
            for (name, item) in sparse.drain() {
                self.items.insert(name, item);
            }
            self.entries = self.items.len();
        }
    }
}

/// The owned and the borrowed form have the same hash.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Name<K> {
    family: Family,
    is_group: bool,
    key: K,
}

impl<'a> Name<&'a [u8]> {
    fn record(family: Family, key: &'a [u8]) -> Self {
        Name {
            family,
            is_group: false,
            key,
        }
    }

    fn group(prefix: &'a [u8]) -> Self {
        Name {
            family: group::FAMILY,
            is_group: true,
            key: prefix,
        }
    }
}

impl Equivalent<Name<Box<[u8]>>> for Name<&[u8]> {
    fn equivalent(&self, owned: &Name<Box<[u8]>>) -> bool {
        self.family == owned.family && self.is_group == owned.is_group && *self.key == *owned.key
    }
}

struct Item {
    since: Version,
    generation: u64,
    content: Content,
}

enum Content {
    Record(Option<Bytes>),
    Group(Arc<Group>),
    /// Has the name of its group, so that a commit finds either with one lookup.
    Decoded(Decoded),
}

struct ByMemory;

impl Weighter<Name<Box<[u8]>>, Item> for ByMemory {
    fn weight(&self, name: &Name<Box<[u8]>>, item: &Item) -> u64 {
        let content_bytes = match &item.content {
            Content::Record(value) => value.as_ref().map_or(0, Bytes::len),
            Content::Group(group) => group.memory_bytes(),
            Content::Decoded(decoded) => decoded.value.len(),
        };
        (OVERHEAD_BYTES + name.key.len() + content_bytes) as u64
    }
}

/// Whether a family's records are cached. The others are rarely looked up twice.
pub(super) fn holds(family: Family) -> bool {
    match family {
        Family::Meta | Family::State | Family::History => true,
        Family::Raft | Family::Log | Family::Arrival | Family::Ledger => false,
    }
}

/// In these families, deleting a range of one key invalidates only one shard.
fn is_sharded_by_group(family: Family) -> bool {
    matches!(family, Family::State | Family::History)
}

/// The part of a key that selects its shard.
fn sharding_prefix(family: Family, key: &[u8]) -> &[u8] {
    if is_sharded_by_group(family) {
        group::prefix_of(key).unwrap_or(key)
    } else {
        key
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_table_shrinks_when_large_items_replace_tiny_ones() {
        const SHARD_BYTES: usize = 256 << 10;
        let table = Table::new(SHARDS * SHARD_BYTES);
        let mut shard = lock(&table.shards[0]);
        let [tiny, large] = [0_usize, 8000].map(|value_bytes| {
            let value = Bytes::from(vec![0_u8; value_bytes]);
            for key in (0..1200_u32).map(u32::to_be_bytes) {
                let name = Name::record(Family::Meta, &key);
                shard.set(Version(0), name, None);
                shard.set(Version(0), name, Some(Content::Record(Some(value.clone()))));
                assert!(shard.peek(name).is_some());
            }
            shard.items.memory_used().entries
        });
        assert!(tiny > SHARD_BYTES / 4, "{tiny}");
        assert!(large < SHARD_BYTES / 8, "{large}");
    }
}
