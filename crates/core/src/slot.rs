//! The stored form of one register, field, element or counter: a set of concurrent versions.
//!
//! Every policy is a view of this set ([`crate::view`]); changing a policy changes no slot.

use bytes::Bytes;

use crate::abridged;
use crate::content::{Class, Content, Value};
use crate::counter::Counter;
use crate::deleted_fields::least_deleted;
use crate::hlc::Timestamp;
use crate::ids::{Dot, ReplicaId};
use crate::level::Level;
use crate::provenance::{Keeps, Provenance};
use crate::retries;
use crate::version_vector::VersionVector;

/// A reader that collects slots up to a limit counts at least this fraction of [`Slot::held_bytes`].
pub(crate) const HELD_DIVISOR: usize = 16;

/// The smallest version that is concurrent with another one: what its ledger row names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Partner {
    /// The partner's time.
    pub time: Timestamp,
    /// The partner's dot.
    pub dot: Dot,
}

impl Partner {
    /// The order of versions everywhere: by time, then replica id, then sequence.
    #[must_use]
    pub fn rank(&self) -> (Timestamp, ReplicaId, u64) {
        (self.time, self.dot.replica, self.dot.seq)
    }
}

/// One version of a slot that no version here has replaced.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Version {
    /// The entry that wrote it.
    pub dot: Dot,
    /// That entry's time.
    pub time: Timestamp,
    /// What it says.
    pub content: Content,
    /// Whether its writer saw nothing there.
    pub creates: bool,
    /// What it keeps of its write.
    pub provenance: Provenance,
    /// What is known of its conflicts.
    pub conflict: ConflictMark,
}

/// What a version carries of its conflicts: enough to keep its ledger row right as more arrives.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ConflictMark {
    /// The smallest concurrent version seen so far.
    pub partner: Option<Partner>,
    /// Origins whose concurrent versions have met this one already (sorted).
    pub met: Vec<ReplicaId>,
    /// Origins whose concurrent versions have all said one thing so far, and its digest.
    pub compared: Vec<(ReplicaId, u128)>,
    /// Versions of this class and origin say the same as this one, up to this sequence; 0 when nobody has looked.
    pub equal_until: u64,
}

/// A version that was replaced, kept for the ledger until no concurrent version can arrive any more.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Superseded {
    /// The entry that wrote it.
    pub dot: Dot,
    /// That entry's time.
    pub time: Timestamp,
    /// The class of what it said; the value itself is in the log.
    pub class: Class,
    /// Whether its writer saw nothing there.
    pub creates: bool,
    /// What is known of its conflicts.
    pub conflict: ConflictMark,
    /// What it keeps of its write.
    pub provenance: Provenance,
    /// As [`Version::digest`].
    pub digest: Option<u128>,
    /// The entry that replaced it first, as this region saw it.
    pub by: Dot,
}

/// Where the superseded versions of one class and origin lie: tells without a read that there are none to
/// look at, and spares looking where they have been forgotten.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HistoryEnd {
    /// The class of the superseded versions.
    pub class: Class,
    /// None is kept of a smaller sequence.
    pub first: u64,
    /// The greatest superseded dot of one origin.
    pub last: Dot,
}

/// One slot.
///
/// Invariant: `siblings` is sorted by dot and holds no two versions of one dot.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Slot {
    /// The concurrent versions.
    pub siblings: Vec<Version>,
    /// Where the history of superseded versions begins and ends, by class and origin.
    pub history: Vec<HistoryEnd>,
    /// The superseded versions, if the store keeps them here. Only the store knows their encoding.
    pub inline_history: Bytes,
    /// The sums of a counter; empty for every other type.
    pub counter: Counter,
    /// At the root of a Document: covers the swept tombstones of its fields. In a counter's slot: covers the resets, from level 10 on.
    pub swept: VersionVector,
    /// Whether it is on its region's due list.
    pub is_due: bool,
    /// Whether its record did not fit its checksum. It stays so through all writes, until it is repaired.
    pub is_damaged: bool,
}

impl Slot {
    /// Whether nothing is stored.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.siblings.is_empty()
            && self.history.is_empty()
            && self.counter.is_empty()
            && !self.is_damaged
    }

    /// Whether any visible sibling is a value or an object.
    #[must_use]
    pub fn has_live_sibling(&self) -> bool {
        self.visible().any(|v| v.content.is_live())
    }

    /// Whether it has tombstones and no other siblings, and cannot be restored.
    #[must_use]
    pub fn is_deleted(&self) -> bool {
        !self.siblings.is_empty() && !self.has_live_sibling() && !self.is_soft_deleted()
    }

    /// The siblings of the greatest exclusive creation that the fewest deletes have seen. No policy shows the others.
    pub fn current(&self) -> impl Iterator<Item = &Version> {
        least_deleted(current(self.siblings.iter()))
    }

    /// The siblings that no [retraction](crate::retries) hides.
    pub fn visible(&self) -> impl Iterator<Item = &Version> {
        retries::visible(self.siblings.iter())
    }

    /// Whether any sibling is retracted.
    #[must_use]
    pub fn has_retracted(&self) -> bool {
        self.siblings
            .iter()
            .any(|v| v.provenance.retracted.is_some())
    }

    /// Whether a retraction, or a delete of an enclosing object, may hide a sibling.
    #[must_use]
    pub fn may_hide_siblings(&self) -> bool {
        self.has_retracted() || least_deleted(self.siblings.iter()).count() < self.siblings.len()
    }

    /// The bytes of all values and their ancestors. Any one value keeps them all in memory, because it is a slice of their record.
    #[must_use]
    pub fn held_bytes(&self) -> usize {
        self.siblings
            .iter()
            .map(|version| version.content.value_bytes() + version.provenance.keeps.bytes())
            .sum()
    }

    /// The bytes of its versions' values.
    #[must_use]
    pub fn value_bytes(&self) -> usize {
        self.siblings
            .iter()
            .map(|version| version.content.value_bytes())
            .sum()
    }

    /// Empties everything in a copy that refers to its record.
    pub(crate) fn forget_values(&mut self) {
        self.inline_history = Bytes::new();
        for version in &mut self.siblings {
            version.provenance.keeps = Keeps::Nothing;
            if let Content::Value(value) = &mut version.content {
                value.data = Bytes::new();
            }
        }
    }

    /// Inserts a version in its place.
    pub fn insert(&mut self, version: Version) {
        let at = self.siblings.partition_point(|v| v.dot < version.dot);
        self.siblings.reserve_exact(1); // most slots never have a second
        self.siblings.insert(at, version);
    }

    /// Remembers that history now holds `version`.
    pub fn note_history(&mut self, version: &Superseded) {
        let same = |end: &&mut HistoryEnd| {
            end.class == version.class && end.last.replica == version.dot.replica
        };
        match self.history.iter_mut().find(same) {
            Some(end) => {
                end.first = end.first.min(version.dot.seq);
                end.last.seq = end.last.seq.max(version.dot.seq);
            }
            None => self.history.push(HistoryEnd {
                class: version.class,
                first: version.dot.seq,
                last: version.dot,
            }),
        }
        self.history
            .sort_unstable_by_key(|end| (end.class, end.last.replica));
    }
}

/// The visible versions of the greatest exclusive creation.
pub(crate) fn current<'a>(
    versions: impl Iterator<Item = &'a Version> + Clone,
) -> impl Iterator<Item = &'a Version> + Clone {
    let visible = retries::visible(versions);
    let greatest = visible
        .clone()
        .filter_map(|v| v.provenance.creation())
        .max();
    visible.filter(move |v| v.provenance.creation() == greatest)
}

impl Version {
    /// What its region's clock showed.
    #[must_use]
    pub fn written(&self) -> Timestamp {
        self.provenance.written.unwrap_or(self.time)
    }

    /// Its value, if an equal one agrees with it: from level 2 on.
    #[must_use]
    pub fn comparable_value(&self) -> Option<&Value> {
        match &self.content {
            Content::Value(value)
                if self.provenance.level >= Level::SECOND && !self.provenance.is_derived =>
            {
                Some(value)
            }
            Content::Value(_) | Content::Object | Content::Tombstone => None,
        }
    }

    /// Whether both hold one value, and are one version to readers.
    #[must_use]
    pub fn has_value_of(&self, other: &Version) -> bool {
        self.comparable_value()
            .zip(other.comparable_value())
            .is_some_and(|(own, value)| abridged::is_same(own, value))
    }

    /// The digest of [`Version::comparable_value`].
    #[must_use]
    pub fn digest(&self) -> Option<u128> {
        self.comparable_value().map(abridged::whole_digest)
    }

    /// This version as another one's partner.
    #[must_use]
    pub fn as_partner(&self) -> Partner {
        Partner {
            time: self.time,
            dot: self.dot,
        }
    }

    /// What remains of it once `by` replaced it.
    #[must_use]
    pub fn superseded(self, by: Dot) -> Superseded {
        let digest = self.digest();
        let Version {
            dot,
            time,
            content,
            creates,
            provenance,
            conflict,
        } = self;
        Superseded {
            dot,
            time,
            class: content.class(),
            creates,
            conflict,
            provenance: Provenance {
                keeps: Keeps::Nothing,
                expires: None,
                retracted: None,
                life: None,
                deletes: 0,
                ..provenance
            },
            digest,
            by,
        }
    }
}

impl Superseded {
    /// Whether its write may have cleared slots below. From level 2 on only a sweep does, or an entry that makes an object.
    #[must_use]
    pub fn may_have_cleared(&self) -> bool {
        let Provenance { level, lineage, .. } = &self.provenance;
        *level == Level::FIRST
            || self.class == Class::Swept
            || lineage.as_ref().is_some_and(|l| l.known.covers(self.dot))
    }

    /// This version as another one's partner.
    #[must_use]
    pub fn as_partner(&self) -> Partner {
        Partner {
            time: self.time,
            dot: self.dot,
        }
    }
}
