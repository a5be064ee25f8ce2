//! An expiry applies to one lifetime of a key; from level 10 on. See docs/develop/expiry.md.
//!
//! Concurrent root versions can belong to different lifetimes. One is *outlived* if it has expired without a renewal, and the
//! key exists only because of a write that was made after that expiry.
//!
//! Invariant: readers hide exactly what [`Outlived::removal`] removes. Hiding stores nothing, so a renewal that arrives late
//! restores the data. Only garbage collection, or a write that cannot spare the data, makes the expiry final.

mod discarded;
mod lost_renewal;
mod replacement;
mod sparing;

pub use self::discarded::{Discarded, expiry_row_id};
pub use self::replacement::ExpiringRoot;
use crate::content::Content;
use crate::counter::Floor;
use crate::entry::{Merging, Operation, SlotWrite};
use crate::expiry::Expires;
use crate::ids::Dot;
use crate::intent::Intent;
use crate::level::Level;
use crate::path::Path;
use crate::provenance::{Births, Keeps};
use crate::retries::{Retracted, Retraction};
use crate::returning;
use crate::slot::{Slot, Version};
use crate::state::{ReadState, SlotName};
use crate::version_vector::VersionVector;
use crate::writer::{Failure, Keyed};

/// Identifies a lifetime by the hybrid time of the write that created the key. A write that sees several lifetimes joins them
/// into a range. Ranges that overlap by chance count as one lifetime, which keeps data instead of losing it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Lifetime {
    /// The earliest creation, or 0 if none was recorded.
    pub(crate) first: u64,
    /// The latest creation.
    pub(crate) last: u64,
    /// The mark only records when a key without an expiry was changed. A concurrent expiry after that time applies.
    pub(crate) is_passive: bool,
}

/// What a root mark stores about its lifetime.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Life {
    /// The lifetime.
    pub lifetime: Lifetime,
    /// Covers the earlier writes that expire with the mark. Empty if the mark does not expire.
    pub seen: VersionVector,
}

/// The outlived part of a key.
#[derive(Debug, Clone)]
pub struct Outlived {
    /// The latest of its expiry times.
    pub expires: Expires,
    data: Data,
}

#[derive(Debug, Clone)]
enum Data {
    /// Root versions of a Register or Document. A Document shows only the fields that belong to its remaining versions.
    Roots(Vec<Dot>),
    /// For the types with root marks: all that this vector covers.
    Covered(VersionVector),
}

impl Lifetime {
    /// Of a Counter, Set or Map that was written without a mark.
    pub(crate) const UNRECORDED: Lifetime = Lifetime {
        first: 0,
        last: 0,
        is_passive: false,
    };

    /// Whether it includes no write that had no mark.
    pub(crate) fn is_recorded(self) -> bool {
        self.first > 0
    }

    pub(crate) fn overlaps(self, other: Lifetime) -> bool {
        self.first <= other.last && other.first <= self.last
    }
}

impl Slot {
    /// What is outlived at `now_ms`, given a key's root.
    #[must_use]
    pub fn outlived(&self, now_ms: u64) -> Option<Outlived> {
        if !self.may_be_outlived() {
            return None;
        }
        let live = self.visible().filter(|v| v.content.is_live());
        let cutoff_ms = live.map(|v| v.written().millis()).max()?.min(now_ms);
        let (mut ended, mut kept): (Vec<&Version>, Vec<&Version>) = self
            .visible()
            .filter(|v| v.content.is_live() || v.provenance.expires.is_some())
            .partition(|v| self.expiry_of(v).is_some_and(|end| end.at <= cutoff_ms));
        while let Some(place) = ended.iter().position(|old| {
            let end = self.expiry_of(old);
            let is_inherited = self.inherited_expiry(old).is_some();
            kept.iter().any(|new| renews(new, old, end, is_inherited))
        }) {
            kept.push(ended.remove(place));
        }
        let expires = ended.iter().filter_map(|v| self.expiry_of(v)).max()?;
        if kept.iter().all(|v| v.lifetime().is_none()) {
            let data = Data::Roots(ended.iter().map(|v| v.dot).collect());
            return kept
                .iter()
                .any(|v| v.content.is_live())
                .then_some(Outlived { expires, data });
        }
        let (early, kept): (Vec<&Version>, Vec<&Version>) =
            kept.into_iter().partition(|v| v.yields_to(expires));
        ended.extend(
            early
                .into_iter()
                .filter(|old| !kept.iter().any(|new| shares_lifetime(new, old))),
        );
        let mut covered = VersionVector::new();
        for mark in ended {
            covered.merge(&mark.provenance.life.as_ref()?.seen);
            covered.raise(mark.dot);
        }
        let is_separate = !kept.is_empty() && kept.iter().all(|v| !covered.covers(v.dot));
        is_separate.then_some(Outlived {
            expires,
            data: Data::Covered(covered),
        })
    }

    /// If not, nothing is outlived at any time.
    pub(crate) fn may_be_outlived(&self) -> bool {
        self.siblings.len() > 1 && !self.is_damaged && self.may_expire()
    }

    /// When garbage collection next has work on the key of this root.
    #[must_use]
    pub fn next_expiry(&self) -> Option<Expires> {
        self.outlived(u64::MAX)
            .map(|part| part.expires)
            .or_else(|| self.expires())
    }
}

impl Outlived {
    /// The vector that covers it, in a type with root marks.
    pub(crate) fn covered(&self) -> Option<&VersionVector> {
        match &self.data {
            Data::Covered(covered) => Some(covered),
            Data::Roots(_) => None,
        }
    }

    fn includes(&self, root_version: Dot) -> bool {
        match &self.data {
            Data::Covered(covered) => covered.covers(root_version),
            Data::Roots(dots) => dots.contains(&root_version),
        }
    }

    /// Takes the outlived data out of a copy of one of the key's slots.
    pub fn hide(&self, path: &Path, slot: &mut Slot) {
        match &self.data {
            Data::Roots(dots) if path.is_root() => {
                for dot in dots {
                    Retraction::Version(*dot, Retracted::Removed).apply(slot);
                }
            }
            Data::Roots(_) => {}
            Data::Covered(covered) => {
                let floors = covered_floors(covered, slot);
                slot.counter.reset(&floors);
                slot.siblings.retain(|v| !covered.covers(v.dot));
            }
        }
    }

    /// The operation that removes the outlived data, and the number of slots that it reads.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn removal<S: ReadState>(
        &self,
        state: &S,
        root: &SlotName,
    ) -> Result<(Operation, usize), S::Error> {
        let covered = match &self.data {
            Data::Covered(covered) => covered,
            Data::Roots(dots) => {
                let retract = |dot: &Dot| Retraction::Version(*dot, Retracted::Removed).write(root);
                return Ok((root.operation(dots.iter().map(retract).collect()), 1));
            }
        };
        let mut writes = vec![SlotWrite::Sweep {
            path: Path::root(),
            tombstones: VersionVector::new(),
        }];
        let mut reset = |path: Path, slot: Slot| {
            let floors = covered_floors(covered, &slot);
            if !floors.is_empty() {
                writes.push(SlotWrite::Reset { path, floors });
            }
        };
        reset(Path::root(), state.slot(root)?);
        let slots = 1 + state.each_below(root, &mut reset)?;
        let operation = Operation {
            context: Some(covered.clone()),
            expires: Some(self.expires.at),
            ..root.operation(writes)
        };
        Ok((operation, slots))
    }
}

impl Operation {
    /// Whether it is an expiry that may leave a later lifetime of the key.
    #[must_use]
    pub fn ends_one_lifetime(&self) -> bool {
        self.is_expiry() && self.context.is_some()
    }
}

impl Version {
    pub(crate) fn lifetime(&self) -> Option<Lifetime> {
        self.provenance.life.as_ref().map(|life| life.lifetime)
    }

    pub(crate) fn expires(&self) -> Option<Expires> {
        Some(Expires {
            at: self.provenance.expires?,
            origin: self.dot.replica,
        })
    }

    /// Whether this mark has no expiry of its own, and accepts a concurrent one.
    pub(crate) fn yields_to(&self, expires: Expires) -> bool {
        self.is_passive() && self.written().millis() < expires.at
    }

    fn expires_by(&self, until_ms: Option<u64>) -> bool {
        self.provenance
            .expires
            .zip(until_ms)
            .is_some_and(|(at, until)| at <= until)
    }

    fn is_passive(&self) -> bool {
        self.lifetime().is_some_and(|lifetime| lifetime.is_passive)
    }
}

/// Whether a new mark leaves an observed one in place. A change of an element must neither weaken an earlier `PERSIST`, nor reveal
/// outlived data.
pub(crate) fn spares(operation: &Operation, new: &Version, old: &Version) -> bool {
    let persists = new.is_passive() && !old.is_passive() && old.provenance.expires.is_none();
    old.dot != new.dot && (persists || old.expires_by(operation.merging.spares_until_ms))
}

/// How the root mark among `writes` merges. Adds a passive mark to a Redis write that has none.
pub(crate) fn decide<S: ReadState>(
    keyed: &Keyed<'_, S>,
    intent: &Intent,
    writes: &mut Vec<SlotWrite>,
) -> Result<Merging, Failure<S::Error>> {
    let data_type = keyed.lens.spec.data_type;
    if keyed.entry.level < Level::LIFETIMES || !data_type.has_plain_keys() {
        return Ok(Merging::default());
    }
    let is_cleared = writes
        .iter()
        .any(|write| matches!(write, SlotWrite::Drop { path } if path.is_root()));
    let is_passive = !writes.iter().any(SlotWrite::sets_expiry);
    if is_passive {
        if !data_type.is_drafted(&intent.action)
            || is_cleared
            || writes.iter().all(SlotWrite::deletes)
        {
            return Ok(Merging::default());
        }
        writes.push(SlotWrite::Mark { path: Path::root() });
    }
    let (root, time) = (keyed.slot(&Path::root())?, keyed.entry.time.0);
    let now_ms = returning::written(keyed.entry).millis();
    let spares_until_ms = root.outlived(now_ms).map(|part| part.expires.at);
    let joined = root
        .siblings
        .iter()
        .filter(|mark| !mark.expires_by(spares_until_ms));
    let has_expired = root.expires().is_some_and(|expires| expires.at <= now_ms);
    let (first, last) = match joined_range(joined, time) {
        _ if is_cleared || has_expired => (time, time),
        Some(joined) => joined,
        None if is_passive || has_unmarked_data(keyed, &root)? => (0, time),
        None => (time, time),
    };
    Ok(Merging {
        lifetime: Some(Lifetime {
            first,
            last,
            is_passive,
        }),
        spares_until_ms,
        clears_expired: root.latest_creation().filter(|_| is_cleared && has_expired),
        ..Merging::default()
    })
}

/// The first and last creation of these marks. A mark without a lifetime may be from any time up to `latest`.
fn joined_range<'a>(marks: impl Iterator<Item = &'a Version>, latest: u64) -> Option<(u64, u64)> {
    marks
        .map(|mark| {
            mark.lifetime()
                .map_or((0, latest), |one| (one.first, one.last))
        })
        .reduce(|a, b| (a.0.min(b.0), a.1.max(b.1)))
}

fn has_unmarked_data<S: ReadState>(
    keyed: &Keyed<'_, S>,
    root: &Slot,
) -> Result<bool, Failure<S::Error>> {
    let data_type = keyed.lens.spec.data_type;
    if data_type.is_one_slot() || !data_type.has_expiry_marks() {
        return Ok(root.counter.is_live());
    }
    let mut is_live = |slot: &Slot| slot.has_live_sibling() || slot.counter.is_live();
    keyed
        .state
        .search_below(&keyed.root, &mut is_live)
        .map_err(Failure::State)
}

/// Whether `new` extends the life of the concurrent version `old`, which expires at `end`. An inherited expiry belongs to another
/// lifetime, so sharing that of `old` does not extend it.
fn renews(new: &Version, old: &Version, end: Option<Expires>, is_inherited: bool) -> bool {
    let is_in_time = end.is_none_or(|end| new.written().millis() < end.at);
    !new.is_passive() && (is_in_time || (!is_inherited && shares_lifetime(new, old)))
}

/// True in case of doubt, and therefore for all versions of earlier levels.
fn shares_lifetime(new: &Version, old: &Version) -> bool {
    if let (Some(a), Some(b)) = (new.lifetime(), old.lifetime()) {
        return a.overlaps(b);
    }
    new.provenance.level < Level::LIFETIMES
        || match &old.content {
            // A merge function combines the changes of all versions. An abridged value has `Document` in their place.
            Content::Value(_) => {
                matches!(old.provenance.keeps, Keeps::Changes(_) | Keeps::Document)
            }
            // A Document that replaced another has cleared that one's fields, so an update of the other needs the new fields.
            Content::Object | Content::Tombstone => {
                old.provenance.births.is_empty()
                    || old.provenance.belongs_to(&new.provenance.births)
                    || shares_birth(&new.provenance.births, &old.provenance.births)
            }
        }
}

fn shares_birth(one: &Births, other: &Births) -> bool {
    one.iter()
        .any(|birth| other.iter().any(|same| same == birth))
}

/// An origin's sum cannot be split, so it stays if it includes a later increment.
pub(crate) fn covered_floors(covered: &VersionVector, slot: &Slot) -> Vec<Floor> {
    let mut floors = slot.counter.floors();
    floors.retain(|floor| covered.covers(Dot::new(floor.replica, floor.position.seq)));
    floors
}
