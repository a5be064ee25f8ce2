//! A retried request is one write; from level 10 on. See docs/develop/retries.md.
//!
//! *Twins* are concurrent entries of one request. A write that has replaced one twin must replace all of them, but its
//! context cannot name twins that its region did not have. A region that finds such a surviving twin writes a
//! [`Retraction`].
//!
//! Invariant: a retraction only raises the state of one version or addition that precedes it causally. It therefore
//! commutes with every concurrent write, and regions converge whatever each of them decides to retract.

mod additions;
mod merges;
mod restores;
mod versions;

use std::sync::Arc;

pub use self::additions::{Addition, Backlog, additions, additions_in, uncounted};
pub use self::restores::Generation;
pub(crate) use self::versions::is_mark;
use crate::counter::Discount;
use crate::entry::{Entry, IndexedEntry, Operation, Scope, SlotWrite};
use crate::hlc::Timestamp;
use crate::ids::{CollectionName, Dot};
use crate::merge::copies::Copies;
use crate::provenance::Keeps;
use crate::slot::{Slot, Version};
use crate::state::{ReadState, SlotName};

/// Entries with twins that are read at once.
const PAGE_ENTRIES: usize = 256;

/// An entry and its twins.
pub type Twinned = (Dot, Vec<Twin>);

/// Cancels what one twin wrote to a slot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Retraction {
    /// Hides the version with this dot.
    Version(Dot, Retracted),
    /// Hides a Document's object of level 1 as [`Retracted::Removed`]. It is stored like a mark, but can have ledger rows.
    LevelOneObject(Dot),
    /// Subtracts an addition from its counter.
    Addition(Discount),
    /// Records twins in the version with this dot, so that a merge function counts only one of them.
    Changes(Dot, Arc<Copies>),
}

/// The state of a retracted version. It remains a sibling, so that the ledger does not depend on when a retraction arrives.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Retracted {
    /// Another version replaces it. Two requests can replace each other, so it is visible if no other version is.
    Replaced,
    /// A root mark that is visible, because it holds the expiry of earlier writes and its twin's lifetime has ended.
    Kept,
    /// It was removed without a successor, and is never visible.
    Removed,
}

/// Another entry of the same request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Twin {
    /// The dot of its versions.
    pub dot: Dot,
    /// Its hybrid time.
    pub time: Timestamp,
    /// The collections in which a drop voided it on arrival.
    pub voided: Vec<CollectionName>,
}

/// What a region knows about twins. The methods fail if the storage does.
pub trait TwinState: ReadState {
    /// The twins of an entry.
    fn twins(&self, dot: Dot) -> Result<Vec<Twin>, Self::Error>;

    /// The first `count` entries of one origin that have twins, starting at `from`.
    fn twins_page(&self, from: Dot, count: usize) -> Result<Vec<Twinned>, Self::Error>;

    /// Reads an entry. Twins leave the log early only if a region is evicted.
    fn read_entry<T>(
        &self,
        dot: Dot,
        scope: Scope<'_>,
        read: impl FnOnce(&IndexedEntry) -> T,
    ) -> Result<Option<T>, Self::Error>;

    /// The discounts of one entry that a counter keeps in separate records, in order.
    fn external_discounts(&self, at: &SlotName, dot: Dot) -> Result<Vec<Discount>, Self::Error>;

    /// Whether a drop may have discarded what a twin wrote to the collection. Does not need the log.
    fn may_be_dropped(&self, collection: &CollectionName, twin: &Twin) -> bool;

    /// Whether the collection is declared with the type Document.
    fn holds_documents(&self, collection: &CollectionName) -> bool;

    /// Counts records that a check has read towards [`COMMAND_WORK_MAX`](crate::extent::COMMAND_WORK_MAX).
    fn count_reads(&self, records: usize);
}

/// The operations that retract the surviving twins in these slots, which are sorted. `only` limits the check of
/// counters to the additions of one entry, which suffices after an entry without a reset. The additions that do not fit go to `backlog`.
///
/// # Errors
/// When the state cannot be read.
pub fn retractions<S: TwinState>(
    state: &S,
    slots: impl IntoIterator<Item = SlotName>,
    only: Option<Dot>,
    backlog: &mut Backlog,
) -> Result<Vec<Operation>, S::Error> {
    let mut operations: Vec<Operation> = Vec::new();
    let mut room_bytes = merges::ENTRY_BYTES_MAX;
    let voided = versions::Voided::default();
    for name in slots {
        let at = &name;
        let slot = state.slot(at)?;
        // Missing versions in a corrupt record are no evidence of a later write.
        if slot.is_damaged {
            continue;
        }
        let mut writes = versions::retractions(state, at, &slot, &voided)?;
        writes.extend(additions::retractions(
            state,
            at,
            &slot.counter,
            only,
            backlog,
        )?);
        writes.extend(merges::retractions(state, at, &slot, &mut room_bytes)?);
        append(&mut operations, at, writes);
    }
    Ok(operations)
}

fn append(operations: &mut Vec<Operation>, at: &SlotName, writes: Vec<SlotWrite>) {
    match operations.last_mut() {
        Some(last) if is_on(last, at) => last.writes.extend(writes),
        _ if writes.is_empty() => {}
        _ => operations.push(at.operation(writes)),
    }
}

impl Retraction {
    /// As a write to a slot.
    #[must_use]
    pub fn write(self, at: &SlotName) -> SlotWrite {
        SlotWrite::Retract {
            path: at.path.clone(),
            retraction: self,
        }
    }

    pub(crate) fn apply(&self, slot: &mut Slot) {
        match *self {
            Retraction::Changes(dot, ref copies) => {
                if let Some(version) = slot.siblings.iter_mut().find(|one| one.dot == dot)
                    && let Keeps::Changes(changes) = &mut version.provenance.keeps
                {
                    Arc::make_mut(changes).copies.merge(copies);
                }
            }
            Retraction::Addition(discount) => slot.discount_if_present(discount),
            Retraction::LevelOneObject(dot) => {
                if let Some(version) = slot.siblings.iter_mut().find(|one| one.dot == dot) {
                    version.provenance.retracted = Some(Retracted::Removed);
                }
            }
            Retraction::Version(dot, how) => slot.siblings.retain_mut(|version| {
                if version.dot != dot {
                    return true;
                }
                version.provenance.retracted = version.provenance.retracted.max(Some(how));
                // Marks have neither ledger rows nor garbage collection.
                !(how == Retracted::Removed && versions::is_mark(version))
            }),
        }
    }
}

impl Operation {
    /// Whether the store wrote it to retract twins.
    #[must_use]
    pub fn is_retraction(&self) -> bool {
        matches!(self.writes.first(), Some(SlotWrite::Retract { .. }))
    }

    /// Whether it makes a root mark [`Retracted::Kept`].
    #[must_use]
    pub fn keeps_mark(&self) -> bool {
        self.is_retraction()
            && self.writes.stream().any(|write| {
                matches!(
                    &*write,
                    SlotWrite::Retract {
                        retraction: Retraction::Version(_, Retracted::Kept),
                        ..
                    }
                )
            })
    }
}

/// The versions that no retraction hides.
pub(crate) fn visible<'a>(
    versions: impl Iterator<Item = &'a Version> + Clone,
) -> impl Iterator<Item = &'a Version> + Clone {
    let has_unretracted = versions.clone().any(|v| v.provenance.retracted.is_none());
    let shown = (!has_unretracted).then_some(Retracted::Replaced);
    versions.filter(move |v| [shown, Some(Retracted::Kept)].contains(&v.provenance.retracted))
}

/// Visits the entries with twins from `first` up to the sequence number `last`, until `visit` returns `false`.
fn each_twinned<S: TwinState>(
    state: &S,
    mut first: Dot,
    last: u64,
    mut visit: impl FnMut(Dot, &[Twin]) -> Result<bool, S::Error>,
) -> Result<(), S::Error> {
    if first.seq == last {
        let twins = state.twins(first)?;
        if !twins.is_empty() {
            visit(first, &twins)?;
        }
        return Ok(());
    }
    loop {
        let page = state.twins_page(first, PAGE_ENTRIES)?;
        for (dot, twins) in &page {
            if dot.seq > last || !visit(*dot, twins)? {
                return Ok(());
            }
            first.seq = dot.seq + 1;
        }
        if page.len() < PAGE_ENTRIES {
            return Ok(());
        }
    }
}

fn is_on(operation: &Operation, at: &SlotName) -> bool {
    operation.key == at.key && operation.collection == at.collection
}

/// The writes of an entry to one slot, except void ones.
fn writes_to<'a, S: ReadState>(
    state: &'a S,
    entry: &'a IndexedEntry,
    at: &'a SlotName,
) -> impl Iterator<Item = SlotWrite> {
    let found = entry.writes_to(at).into_iter();
    found
        .filter(move |one| !state.is_void(entry, one.operation))
        .map(|one| one.write.into_owned())
}

/// Whether a twin of `entry` that has left the log wrote the same key. Each twin generates a different key.
fn shares_key<S: TwinState>(state: &S, entry: &Entry, twin: &Twin, at: &SlotName) -> bool {
    let generated = entry.generated.as_ref().and(entry.operations.first());
    !state.may_be_dropped(&at.collection, twin) && generated.is_none_or(|first| !is_on(first, at))
}
