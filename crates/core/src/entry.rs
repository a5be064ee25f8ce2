//! Entries: one committed atomic write each, as it is logged, shipped and applied everywhere.
//!
//! An entry describes itself: applying it needs no declaration of its collections, so it is never lost
//! on a region that has not heard of one yet.

mod indexed;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;

pub use self::indexed::{FoundWrite, IndexedEntry, Scope};
use crate::agreement::Statement;
use crate::content::{Content, Value};
use crate::counter::{Floor, Fraction};
use crate::drops::Dropping;
use crate::generated::Generated;
use crate::hlc::Timestamp;
use crate::home::Declaration;
use crate::idempotency::Idempotency;
use crate::ids::{CollectionName, Dot, Key, RegionName, ReplicaId};
use crate::intent::PARTS_MAX;
use crate::level::Level;
use crate::lifetime::{Discarded, Lifetime};
use crate::member::MemberChange;
use crate::path::Path;
use crate::provenance::{Births, Keeps, Lineage};
use crate::resolver::Resolver;
use crate::retries::Retraction;
use crate::returning::Returned;
use crate::state::{ConflictId, SlotName};
use crate::topology::DeclaredTopology;
use crate::trace::TraceContext;
use crate::version_vector::VersionVector;
use crate::wire::SlotWrites;

/// The memory of a decoded write, with its place in an index by path.
pub const SETTLED_WRITE_BYTES: usize = 256;

/// One committed atomic write.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// Its name.
    pub dot: Dot,
    /// When it was written; above every time in its dependencies.
    pub time: Timestamp,
    /// What its region's clock showed, where `time` is ahead of it; from level 2 on.
    pub written: Option<Timestamp>,
    /// The level that it was written at. A region that applies it is at that level, or above.
    pub level: Level,
    /// All that its origin had applied. Covers `(dot.replica, dot.seq - 1)`.
    pub dependencies: VersionVector,
    /// What it does, in order.
    pub operations: Vec<Operation>,
    /// The span of its request, if the trace is kept.
    pub trace: Option<TraceContext>,
    /// Set in the first entry of a replica id: the region that it is an incarnation of.
    pub announces: Option<RegionName>,
    /// A change of who is a member.
    pub member: Option<MemberChange>,
    /// A topology declared anew.
    pub declared_topology: Option<DeclaredTopology>,
    /// The key that its client gave the request, if any.
    pub idempotency: Option<Idempotency>,
    /// The earlier versions that it is in conflict with; from level 3 on.
    pub quotes: Vec<Quote>,
    /// Set if it brings back an entry that never reached the store; from level 3 on.
    pub returns: Option<Returned>,
    /// The homes that its region goes by from here on; from level 4 on.
    pub declares: Option<Box<Declaration>>,
    /// Set if the store chose the key of its operation; from level 4 on.
    pub generated: Option<Box<Generated>>,
    /// Set if it drops a collection; from level 9 on.
    pub drops: Option<Box<Dropping>>,
    /// What it says to the agreement; from level 9 on.
    pub agrees: Option<Box<Statement>>,
    /// Collections in which its origin may have served wrong values until now; from level 10 on.
    pub repairs: Vec<CollectionName>,
    /// Set if it resolves a conflict on request; from level 10 on.
    pub resolver: Option<Box<Resolver>>,
}

/// A version that a narrowed context passed over. Another region needs its value for the ledger, and may have replaced it
/// and dropped its entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Quote {
    /// The conflict between that version and this entry's.
    pub conflict: ConflictId,
    /// As [`Entry::said`].
    pub value: Value,
}

/// What an entry does to one key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Operation {
    /// The collection.
    pub collection: CollectionName,
    /// The key.
    pub key: Key,
    /// What the writer had seen, where that is less than the entry's dependencies.
    pub context: Option<VersionVector>,
    /// What its region knew of the Document; from level 2 on.
    pub lineage: Option<Arc<Lineage>>,
    /// When what it puts at the root [expires](crate::expiry); from level 7 on.
    pub expires: Option<u64>,
    /// How it merges with concurrent operations.
    pub merging: Merging,
    /// The slots it writes.
    pub writes: SlotWrites,
}

/// What an operation's origin decided about concurrent operations. Below level 10, this is always the default.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Merging {
    /// The lifetime to which its root mark belongs.
    pub lifetime: Option<Lifetime>,
    /// Its values were computed from stored ones, so they conflict even with equal values.
    pub is_derived: bool,
    /// Its deletes are [counted](crate::deleted_fields) in the fields that they hide.
    pub counts_deletes: bool,
    /// Its root mark spares the [outlived](crate::lifetime) marks, which expire up to this time.
    pub spares_until_ms: Option<u64>,
    /// Its version is a [ledger note](crate::types::mixed::hidden_increments) with this written time, which makes the note lose.
    /// The entry keeps its own time, because point-in-time restores depend on that.
    pub ledger_note: Option<Timestamp>,
    /// It adds a ledger row for this data, which it or an earlier entry removed as expired.
    pub discarded: Option<Box<Discarded>>,
    /// It starts to remove a wholly expired key for a write. This is the key's [latest creation](crate::Slot::latest_creation).
    pub clears_expired: Option<u64>,
    /// Its additions do not count, because those of a [twin](crate::retries) do. Only a carrier sets this.
    pub is_discounted: bool,
}

/// A change of one slot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SlotWrite {
    /// Puts a version there, in place of those that the context covers.
    Assign {
        /// Where.
        path: Path,
        /// What it says.
        content: Content,
        /// Whether the slots below lose the versions that the context covers.
        clear: bool,
        /// Whether the writer saw nothing there.
        creates: bool,
        /// Those of the object that it marks, or takes the place of; from level 2 on.
        births: Births,
        /// What it keeps of the versions before it.
        keeps: Keeps,
    },
    /// Marks an element of a set as present, in place of the marks that the context covers.
    Mark {
        /// Where.
        path: Path,
    },
    /// Removes the marks that the context covers and leaves nothing: a concurrent mark survives.
    Drop {
        /// Where.
        path: Path,
    },
    /// A [`SlotWrite::Drop`] of every [set member and list element](crate::Version::is_element) below a path; from level 10 on.
    DropElements {
        /// Its own slot does not change.
        path: Path,
    },
    /// Adds to a counter.
    Add {
        /// Where.
        path: Path,
        /// By how much.
        delta: i64,
        /// Added beside `delta`; from level 10 on.
        fraction: Fraction,
    },
    /// Forgets what a counter's reset had seen.
    Reset {
        /// Where.
        path: Path,
        /// What it had seen, by origin.
        floors: Vec<Floor>,
    },
    /// Takes what the context covers out of the slot and those below, and leaves a trace in history: see [`crate::sweep`].
    Sweep {
        /// Where.
        path: Path,
        /// The dots of the tombstones there.
        tombstones: VersionVector,
    },
    /// [Garbage-collects](crate::counter::gc) a counter's sums that were reset; from level 10 on.
    Collect {
        /// Where.
        path: Path,
        /// Covers the additions of those sums.
        sums: VersionVector,
        /// Covers the resets, which leave no other trace.
        resets: VersionVector,
    },
    /// Cancels a copy of a [retried request](crate::retries); from level 10 on.
    Retract {
        /// Where.
        path: Path,
        /// What it cancels.
        retraction: Retraction,
    },
}

impl Entry {
    /// The next entry of a region, with nothing in it yet. The region has `applied` entries with times up to `last`,
    /// and its clock shows `now`.
    #[must_use]
    pub fn next(
        replica: ReplicaId,
        applied: &VersionVector,
        last: Timestamp,
        now: Timestamp,
        level: Level,
    ) -> Entry {
        // Writes are refused beyond it. What is said of members is ordered by revisions and may share it.
        let time = Timestamp::after(now, last).min(Timestamp::LATEST);
        Entry {
            dot: Dot::new(replica, applied.get(replica) + 1),
            time,
            written: (level >= Level::SECOND && now.millis() < time.millis()).then_some(now),
            level,
            dependencies: applied.clone(),
            operations: Vec::new(),
            trace: None,
            announces: None,
            member: None,
            declared_topology: None,
            idempotency: None,
            quotes: Vec::new(),
            returns: None,
            declares: None,
            generated: None,
            drops: None,
            agrees: None,
            repairs: Vec::new(),
            resolver: None,
        }
    }

    /// The dot of the versions that it writes: its own, or that of the entry which it returns.
    #[must_use]
    pub fn version_dot(&self) -> Dot {
        self.returns.map_or(self.dot, |returned| returned.dot)
    }

    /// What a vector covers beside its dot once it is applied: the entry that it returns, or the last that it decides.
    #[must_use]
    pub fn brings(&self) -> Option<Dot> {
        match self.agrees.as_deref() {
            Some(Statement::Decided { last, .. }) => Some(*last).filter(|last| last.seq > 0),
            _ => self.returns.map(|returned| returned.dot),
        }
    }

    /// What its request had seen. The dependencies of a carrier also cover what the store wrote in the meantime.
    #[must_use]
    pub fn seen(&self) -> &VersionVector {
        let carried = self.returns.and(self.operations.first());
        carried
            .and_then(|first| first.context.as_ref())
            .or_else(|| self.drops.as_ref()?.seen.as_ref())
            .unwrap_or(&self.dependencies)
    }

    /// The level whose meaning those versions have.
    #[must_use]
    pub fn version_level(&self) -> Level {
        self.returns.map_or(self.level, |returned| returned.level)
    }

    /// Whether a client wrote it, and not the store itself.
    #[must_use]
    pub fn changes_data(&self) -> bool {
        let operation = self
            .operations
            .first()
            .filter(|o| !o.is_counter_gc() && o.merging.ledger_note.is_none());
        let first = operation.and_then(|o| o.writes.first());
        first.is_some_and(|write| {
            !matches!(write, SlotWrite::Sweep { .. } | SlotWrite::Retract { .. })
        }) || self.drops.is_some()
    }

    /// Makes an entry whose operations repeat a key put one version into each slot: only the last one
    /// stays, with nothing of the entry below a slot that it cleared. Answers whether anything changed; its
    /// origin must then take back what the operations did one by one and apply the entry as a whole.
    ///
    /// Otherwise a version that was there for a moment at the origin would leave ledger rows which no other
    /// region has. Operations on one key come out with one context: what each of them had seen.
    pub fn settle(&mut self) -> bool {
        if self.operations.len() < 2 {
            return false;
        }
        let key = |i: &usize| (&self.operations[*i].key, &self.operations[*i].collection);
        let mut by_key: Vec<usize> = (0..self.operations.len()).collect();
        by_key.sort_by_key(key);
        let runs = by_key.chunk_by(|a, b| key(a) == key(b));
        let repeated: Vec<&[usize]> = runs.filter(|run| run.len() > 1).collect();
        let mut changed = false;
        for operations in repeated {
            changed |= self.share_context(operations);
            changed |= self.share_lineage(operations);
            changed |= self.share_expiry(operations);
            changed |= self.keep_last_versions(operations);
        }
        let is_left = |operation: &Operation| !operation.writes.is_empty();
        self.operations.retain(is_left);
        changed
    }

    /// About the memory that [`Entry::settle`] needs, because it indexes all writes to a repeated key. 0 for a small entry.
    #[must_use]
    pub fn settling_bytes(&self) -> usize {
        let writes: usize = self.operations.iter().map(|one| one.writes.len()).sum();
        if writes <= PARTS_MAX {
            return 0;
        }
        let mut keys = BTreeMap::<(&Key, &CollectionName), (usize, usize)>::new();
        for one in &self.operations {
            let (operations, writes) = keys.entry((&one.key, &one.collection)).or_default();
            *operations += 1;
            *writes += one.writes.len();
        }
        let repeated = keys.into_values().filter(|(operations, _)| *operations > 1);
        SETTLED_WRITE_BYTES * repeated.map(|(_, writes)| writes).max().unwrap_or(0)
    }

    fn share_context(&mut self, operations: &[usize]) -> bool {
        let contexts = operations.iter().map(|&i| &self.operations[i].context);
        let narrowed = contexts.clone().flatten();
        let shared = narrowed.cloned().reduce(|all, one| all.meet(&one));
        let differ = contexts.into_iter().any(|context| *context != shared);
        for &i in operations {
            self.operations[i].context.clone_from(&shared);
        }
        differ
    }

    /// The last operation knows all that the others know.
    fn share_lineage(&mut self, operations: &[usize]) -> bool {
        let last = operations
            .last()
            .and_then(|&i| self.operations[i].lineage.clone());
        let differ = operations
            .iter()
            .any(|&i| self.operations[i].lineage != last);
        for &i in operations {
            self.operations[i].lineage.clone_from(&last);
        }
        differ
    }

    /// The last operation says when the key expires.
    fn share_expiry(&mut self, operations: &[usize]) -> bool {
        let last = operations.last().and_then(|&i| self.operations[i].expires);
        let mut differ = false;
        for &i in operations {
            differ |= std::mem::replace(&mut self.operations[i].expires, last) != last;
        }
        differ
    }

    /// A version moves to where the entry first wrote its slot, in place of what stood there.
    fn keep_last_versions(&mut self, operations: &[usize]) -> bool {
        let mut kept: BTreeMap<Path, (usize, usize)> = BTreeMap::new();
        let mut gone: BTreeSet<(usize, usize)> = BTreeSet::new();
        let mut last: BTreeMap<(usize, usize), Box<SlotWrite>> = BTreeMap::new();
        for &i in operations {
            for (j, write) in self.operations[i].writes.stream().enumerate() {
                let SlotWrite::Assign { path, clear, .. } = &*write else {
                    continue;
                };
                if *clear {
                    let later = (Bound::Excluded(path), Bound::Unbounded);
                    while let Some((below, _)) = kept.range::<Path, _>(later).next()
                        && below.as_bytes().starts_with(path.as_bytes())
                    {
                        let below: Path = below.clone();
                        gone.extend(kept.remove(&below));
                    }
                }
                let Some(first) = kept.get(path) else {
                    kept.insert(path.clone(), (i, j));
                    continue;
                };
                gone.insert((i, j));
                match last.get_mut(first) {
                    Some(earlier) => earlier.become_later(write.into_owned()),
                    None => drop(last.insert(*first, Box::new(write.into_owned()))),
                }
            }
        }
        drop(kept);
        for &i in operations {
            let own = (i, 0)..(i + 1, 0);
            if gone.range(own.clone()).next().is_none() && last.range(own).next().is_none() {
                continue;
            }
            let mut j: usize = 0;
            self.operations[i].writes.edit(|write| {
                let place: (usize, usize) = (i, j);
                j += 1;
                if let Some(later) = last.remove(&place) {
                    write.become_later(*later);
                }
                !gone.contains(&place)
            });
        }
        !gone.is_empty()
    }

    /// The context with which this entry replaces versions of a slot: by a write there, or by one above
    /// that clears what lies below it. `None` when it does neither.
    #[must_use]
    pub fn context_at(&self, at: &SlotName) -> Option<&VersionVector> {
        self.context_among(self.operations_on(at), &at.path)
    }

    /// Its operations on the key of a slot.
    pub fn operations_on(&self, at: &SlotName) -> impl Iterator<Item = &Operation> {
        self.operations
            .iter()
            .filter(move |one| one.key == at.key && one.collection == at.collection)
    }

    /// [`Entry::context_at`], given the entry's operations on the key.
    pub fn context_among<'e>(
        &'e self,
        mut on_key: impl Iterator<Item = &'e Operation>,
        path: &Path,
    ) -> Option<&'e VersionVector> {
        let operation = on_key.find(|operation| operation.replaces_at(path))?;
        Some(operation.context.as_ref().unwrap_or(&self.dependencies))
    }
}

impl SlotWrite {
    /// Whether the slots below its path stay as they are.
    pub(crate) fn changes_one_slot(&self) -> bool {
        match self {
            SlotWrite::Assign { clear, .. } => !*clear,
            SlotWrite::DropElements { .. } | SlotWrite::Sweep { .. } => false,
            SlotWrite::Mark { .. }
            | SlotWrite::Drop { .. }
            | SlotWrite::Add { .. }
            | SlotWrite::Reset { .. }
            | SlotWrite::Collect { .. }
            | SlotWrite::Retract { .. } => true,
        }
    }

    /// Takes the version of a later assignment to the same slot.
    fn become_later(&mut self, mut later: SlotWrite) {
        if let (
            SlotWrite::Assign { clear, creates, .. },
            SlotWrite::Assign {
                clear: later_clear,
                creates: later_creates,
                ..
            },
        ) = (&*self, &mut later)
        {
            *later_clear |= *clear;
            *later_creates = *creates;
            *self = later;
        }
    }

    /// Where it writes.
    #[must_use]
    pub fn path(&self) -> &Path {
        match self {
            SlotWrite::Assign { path, .. }
            | SlotWrite::Mark { path }
            | SlotWrite::Drop { path }
            | SlotWrite::DropElements { path }
            | SlotWrite::Add { path, .. }
            | SlotWrite::Reset { path, .. }
            | SlotWrite::Collect { path, .. }
            | SlotWrite::Retract { path, .. }
            | SlotWrite::Sweep { path, .. } => path,
        }
    }

    /// Whether versions of the slot at `path` that it has seen give way to it.
    fn replaces_at(&self, path: &Path) -> bool {
        match self {
            SlotWrite::Assign {
                path: here, clear, ..
            } => here == path || *clear && path.as_bytes().starts_with(here.as_bytes()),
            SlotWrite::Mark { path: here } | SlotWrite::Drop { path: here } => here == path,
            SlotWrite::Sweep { path: here, .. } => path.as_bytes().starts_with(here.as_bytes()),
            // Only the ledger would ask about dropped elements, and they have no rows.
            SlotWrite::DropElements { .. }
            | SlotWrite::Add { .. }
            | SlotWrite::Reset { .. }
            | SlotWrite::Collect { .. }
            | SlotWrite::Retract { .. } => false,
        }
    }

    /// Whether it changes the key's root slot.
    #[must_use]
    pub fn changes_root(&self) -> bool {
        self.path().is_root() && !matches!(self, SlotWrite::DropElements { .. })
    }

    /// Whether it only says when a Counter, Set or Map expires.
    #[must_use]
    pub fn sets_expiry(&self) -> bool {
        matches!(self, SlotWrite::Mark { path } if path.is_root())
    }

    /// Whether it leaves nothing where it writes.
    #[must_use]
    pub fn deletes(&self) -> bool {
        match self {
            SlotWrite::Assign { content, .. } => !content.is_live(),
            SlotWrite::Drop { .. }
            | SlotWrite::DropElements { .. }
            | SlotWrite::Reset { .. }
            | SlotWrite::Sweep { .. }
            | SlotWrite::Collect { .. }
            | SlotWrite::Retract { .. } => true,
            SlotWrite::Mark { .. } | SlotWrite::Add { .. } => false,
        }
    }
}

impl Operation {
    /// The name of one of its key's slots.
    #[must_use]
    pub fn slot(&self, path: &Path) -> SlotName {
        SlotName {
            collection: self.collection.clone(),
            key: self.key.clone(),
            path: path.clone(),
        }
    }

    /// How often it adds to counters.
    #[must_use]
    pub fn additions(&self) -> u32 {
        self.writes.additions()
    }

    /// Whether it deletes the whole value: every write of it deletes.
    #[must_use]
    pub fn deletes(&self) -> bool {
        self.writes.stream().all(|write| write.deletes())
    }

    fn replaces_at(&self, path: &Path) -> bool {
        if self.writes.packed_bytes().is_none() {
            return self.writes.iter().any(|write| write.replaces_at(path));
        }
        let replaces = |here: &Path| {
            self.writes
                .at(here)
                .iter()
                .any(|write| write.replaces_at(path))
        };
        replaces(path) || path.above().iter().any(replaces)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::content::Value;

    fn at(path: &str) -> Path {
        let segments = path.split('/').filter(|s| !s.is_empty());
        segments.fold(Path::root(), |p, s| p.child(s.as_bytes()))
    }

    /// `a=1` assigns, `a=-` puts a tombstone, `a=.` an object mark, `!` in front clears below.
    fn write(text: &str) -> SlotWrite {
        let (clear, rest) = text
            .strip_prefix('!')
            .map_or((false, text), |rest| (true, rest));
        let (path, value) = rest.split_once('=').unwrap();
        SlotWrite::Assign {
            path: at(path),
            content: match value {
                "-" => Content::Tombstone,
                "." => Content::Object,
                value => Content::Value(Value::json(value.to_owned())),
            },
            clear,
            creates: false,
            births: Births::default(),
            keeps: Keeps::Nothing,
        }
    }

    fn operation(key: &str, writes: &str) -> Operation {
        Operation {
            collection: "c".parse().unwrap(),
            key: key.parse().unwrap(),
            context: None,
            writes: writes.split(' ').map(write).collect(),
            lineage: None,
            merging: Default::default(),
            expires: None,
        }
    }

    fn entry(operations: &[Operation]) -> Entry {
        Entry {
            quotes: Vec::new(),
            returns: None,
            dot: Dot::new(ReplicaId(1), 1),
            time: Timestamp(1),
            dependencies: [(ReplicaId(2), 5)].into_iter().collect(),
            operations: operations.to_vec(),
            trace: None,
            level: Level::FIRST,
            announces: None,
            member: None,
            declared_topology: None,
            idempotency: None,
            written: None,
            declares: None,
            generated: None,
            drops: None,
            agrees: None,
            repairs: Vec::new(),
            resolver: None,
        }
    }

    #[test]
    fn an_entry_puts_one_version_into_a_slot() {
        let table: [(&[&str], &[&str]); 6] = [
            (&["=1", "=2"], &["=2"]),
            (&["=1", "=-", "=3"], &["=3"]),
            (&["=. a=1", "=. b=2"], &["=. a=1", "b=2"]),
            (&["=. a=1 b=1", "!=-"], &["!=-"]),
            (&["=. a=1", "!=-", "!=. a=3"], &["!=.", "a=3"]),
            (&["=. a=. a/x=1 b=1", "=. !a=2"], &["=. !a=2 b=1"]),
        ];
        for (given, expected) in table {
            let of =
                |all: &[&str]| entry(&all.iter().map(|w| operation("k", w)).collect::<Vec<_>>());
            let mut settled = of(given);
            assert!(settled.settle(), "{given:?}");
            assert_eq!(settled, of(expected), "{given:?}");
            assert!(!settled.settle(), "{given:?}");
        }
    }

    #[test]
    fn packed_writes_settle_alike_without_being_decoded() {
        let many = "=. a=1 b=1 c=. c/x=1 d=1 e=1 f=1";
        for later in ["=. a=2", "=. !c=2 g=1", "g=1", many] {
            let mut decoded = entry(&[many, later, "a=3"].map(|w| operation("k", w)));
            let mut packed = decoded.clone();
            packed.operations[0].writes.pack();
            // A clone shares the writes that its original has decoded.
            let shared = packed.operations[0].writes.clone();
            assert!(decoded.settle() && packed.settle());
            assert_eq!(packed, decoded, "{later}");
            assert!(!shared.is_decoded() && !packed.operations[0].writes.is_decoded());
        }
    }

    #[test]
    fn an_entry_that_repeats_nothing_stays() {
        let whole = entry(&[operation("k", "=. a=1"), operation("l", "=. a=1")]);
        let mut settled = whole.clone();
        assert!(!settled.settle());
        assert_eq!(settled, whole);
    }

    #[test]
    fn operations_on_one_key_share_the_context_that_saw_less() {
        let saw = |seq| Some([(ReplicaId(2), seq)].into_iter().collect());
        let mut given = entry(&[
            operation("k", "a=1"),
            operation("k", "b=1"),
            operation("l", "a=1"),
        ]);
        given.operations[1].context = saw(3);
        assert!(given.settle());
        let contexts: Vec<_> = given.operations.iter().map(|o| o.context.clone()).collect();
        assert_eq!(contexts, [saw(3), saw(3), None]);
    }

    #[test]
    fn an_entry_replaces_where_it_writes_and_below_what_it_clears() {
        let mut given = entry(&[operation("k", "=. !a=- b=1"), operation("l", "!=-")]);
        given.operations[0].context = Some(VersionVector::new());
        let of = |key: &str, path: &str| {
            let name = SlotName {
                collection: "c".parse().unwrap(),
                key: key.parse().unwrap(),
                path: at(path),
            };
            given.context_at(&name).map(VersionVector::total)
        };
        let found = ["", "a", "a/x", "b", "b/x", "c"].map(|path| of("k", path));
        assert_eq!(found, [Some(0), Some(0), Some(0), Some(0), None, None]);
        assert_eq!((of("l", "a/x"), of("m", "")), (Some(5), None));
    }
}
