//! What a reader sees: pure functions of the stored siblings and the declared policy.
//!
//! The same set gives the same answer in every region, and a policy can be changed later: a view changes
//! nothing that is stored.

use crate::collection::{CollectionSpec, Policy, Regions, UpdateDelete};
use crate::content::{Class, Content, Value};
use crate::hash::Hash;
use crate::hlc::Timestamp;
use crate::ids::{Dot, ReplicaId};
use crate::level::Level;
use crate::path::Path;
use crate::provenance::Precedence;
use crate::slot::{Partner, Slot, Version};
use crate::state::LedgerRow;

/// What decides a view: the collection's declaration and which replica is which region.
#[derive(Debug, Clone, Copy)]
pub struct Lens<'a> {
    /// The declaration.
    pub spec: &'a CollectionSpec,
    /// The regions.
    pub regions: &'a Regions,
    /// The region's level.
    pub level: Level,
}

/// What a reader gets for a key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    /// Never written, deleted, or empty.
    Absent,
    /// One value.
    One(Value),
    /// Several, which the policy keeps. For documents and maps the merged value comes first.
    Several(Vec<Sibling>),
}

/// One of several concurrent versions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sibling {
    /// The field, as a JSON Pointer; `None` for the whole value.
    pub field: Option<String>,
    /// The value; `None` for a delete.
    pub value: Option<Value>,
    /// The version's dot.
    pub dot: Dot,
    /// When the version's region wrote it.
    pub time: Timestamp,
}

/// The versions of one slot that its policies show.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Choice<'a> {
    /// The version that stands for the slot; `None` when it is absent.
    pub winner: Option<&'a Version>,
    /// All that are shown; more than one only where a policy keeps several that disagree.
    pub shown: Vec<&'a Version>,
}

/// Chooses among the siblings of a slot.
#[must_use]
pub fn choose<'a>(lens: &Lens<'_>, slot: &'a Slot) -> Choice<'a> {
    choose_among(lens, slot.current())
}

/// Chooses among some of them.
pub(crate) fn choose_among<'a>(
    lens: &Lens<'_>,
    versions: impl Iterator<Item = &'a Version>,
) -> Choice<'a> {
    let (live, deleted): (Vec<&Version>, Vec<&Version>) =
        versions.partition(|v| v.content.is_live());
    let best = live.iter().copied().max_by_key(|v| preference_of(lens, v));
    if best.is_none()
        || (!deleted.is_empty() && lens.spec.update_delete == UpdateDelete::DeleteWins)
    {
        return Choice {
            winner: None,
            shown: vec![],
        };
    }
    let mut shown: Vec<&Version> = match lens.spec.policy {
        Policy::KeepSiblings => distinct(lens, &live),
        Policy::LastWriterWins | Policy::OriginPriority(_) => best.into_iter().collect(),
    };
    if lens.spec.update_delete == UpdateDelete::KeepBoth {
        shown.extend(deleted);
        shown.sort_by_key(|v| v.dot);
    }
    let disagree = |a: &Version, b: &Version| a.content.class().disagrees_with(b.content.class());
    if !shown.iter().skip(1).any(|v| disagree(shown[0], v)) {
        shown = best.into_iter().collect();
    }
    Choice {
        winner: best,
        shown,
    }
}

/// The versions without those whose value a preferred one has, too.
pub(crate) fn distinct<'a>(lens: &Lens<'_>, versions: &[&'a Version]) -> Vec<&'a Version> {
    let repeats = |one: &Version, other: &Version| {
        one.dot != other.dot
            && one.has_value_of(other)
            && preference_of(lens, other) > preference_of(lens, one)
    };
    let stays = |one: &&Version| !versions.iter().any(|other| repeats(one, other));
    versions.iter().copied().filter(stays).collect()
}

/// The order in which a policy prefers versions: the greatest wins. The hybrid time, which any wrong clock may have
/// raised, decides only within one millisecond.
fn preference(lens: &Lens<'_>, version: Partner, precedence: Precedence) -> impl Ord + use<> {
    let written = precedence.written.unwrap_or(version.time);
    (
        precedence.creation,
        priority(lens, version.dot.replica),
        written.millis(),
        version.rank(),
    )
}

fn preference_of(lens: &Lens<'_>, version: &Version) -> impl Ord + use<> {
    preference(lens, version.as_partner(), version.provenance.precedence())
}

/// How much the policy prefers a region. Unlisted regions have 0.
pub(crate) fn priority(lens: &Lens<'_>, replica: ReplicaId) -> u64 {
    match &lens.spec.policy {
        Policy::LastWriterWins | Policy::KeepSiblings => 0,
        Policy::OriginPriority(origins) => {
            let place = |name| origins.iter().position(|o| o == name);
            let place = lens.regions.name(replica).and_then(place);
            place.map_or(0, |place| (origins.len() - place) as u64)
        }
    }
}

/// Whether a slot is seen as an object.
#[must_use]
pub fn shows_object(lens: &Lens<'_>, slot: &Slot) -> bool {
    choose(lens, slot)
        .winner
        .is_some_and(|v| v.content == Content::Object)
}

/// A hash of everything that a reader could see of a key (see [`struct@Hash`]): equal fingerprints mean
/// that nothing changed between two reads.
#[must_use]
pub fn fingerprint(slots: &[(Path, Slot)]) -> u128 {
    extend_fingerprint(Hash::new().value(), slots)
}

/// Continues the fingerprint of a key's earlier slots.
#[must_use]
pub fn extend_fingerprint(earlier: u128, slots: &[(Path, Slot)]) -> u128 {
    let mut hash = Hash::at(earlier);
    let mut feed = |bytes: &[u8]| hash.feed(bytes);
    for (path, slot) in slots
        .iter()
        .filter(|(_, s)| !s.siblings.is_empty() || !s.counter.is_empty())
        .filter(|(path, _)| !crate::rights::is_gift(path))
    {
        feed(path.as_bytes());
        for version in &slot.siblings {
            feed(&version.dot.replica.0.to_be_bytes());
            feed(&version.dot.seq.to_be_bytes());
            if let Some(how) = version.provenance.retracted {
                feed(&[how as u8]);
            }
        }
        for c in &slot.counter.contributions {
            feed(&c.replica.0.to_be_bytes());
            for position in [c.position, c.floor] {
                feed(&position.seq.to_be_bytes());
                feed(&position.index.to_be_bytes());
            }
        }
        for d in slot.counter.discounts.iter() {
            feed(b"repeated");
            feed(&d.replica.0.to_be_bytes());
            feed(&d.position.seq.to_be_bytes());
            feed(&d.position.index.to_be_bytes());
        }
        for total in slot.counter.external_totals() {
            feed(&total.replica.0.to_be_bytes());
            feed(&total.count.to_be_bytes());
            feed(&total.delta.to_be_bytes());
            feed(&total.fraction.0.to_be_bytes());
        }
    }
    hash.value()
}

/// The root slot among the slots of a key.
pub(crate) fn root(slots: &[(Path, Slot)]) -> Option<&Slot> {
    slots
        .iter()
        .find(|(path, _)| path.is_root())
        .map(|(_, slot)| slot)
}

/// The slots of a Set or Map without the root, which only says when it expires.
pub(crate) fn below_root(slots: &[(Path, Slot)]) -> &[(Path, Slot)] {
    match slots {
        [(first, _), below @ ..] if first.is_root() => below,
        _ => slots,
    }
}

/// A version as readers get it.
#[must_use]
pub fn sibling(version: &Version) -> Sibling {
    let value = match &version.content {
        Content::Value(value) => Some(value.clone()),
        Content::Object => Some(Value::json("{}")),
        Content::Tombstone => None,
    };
    Sibling {
        field: None,
        value,
        dot: version.dot,
        time: version.written(),
    }
}

/// What the policies make of a conflict.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Verdict {
    /// `write-write`, `create-create` or `update-delete`.
    pub kind: &'static str,
    /// The policy that decides: `LastWriterWins`, … or `UpdateWins`, ….
    pub policy: &'static str,
    /// `latest-kept`, `origin-kept`, `siblings-kept`, `update-kept`, `delete-kept` or `both-kept`.
    pub outcome: &'static str,
    /// The version that is kept; `None` when both are.
    pub winner: Option<Dot>,
}

/// What the collection's policies make of a conflict: a view, like every answer.
#[must_use]
pub fn verdict(lens: &Lens<'_>, row: &LedgerRow) -> Verdict {
    let (first, second) = (row.first, row.second);
    if row.is_expiry() {
        return Verdict {
            kind: "update-delete",
            policy: "Expiry",
            outcome: "delete-kept",
            winner: Some(second.dot),
        };
    }
    let is_first_better =
        preference(lens, first, row.precedence.0) > preference(lens, second, row.precedence.1);
    let better = if is_first_better { first } else { second };
    // Between exclusive creations nothing is left to the policy of today.
    let creations = (row.precedence.0.creation, row.precedence.1.creation);
    let are_rivals = creations.0 != creations.1;
    let deleted = (
        row.classes.0 == Class::Tombstone,
        row.classes.1 == Class::Tombstone,
    );
    if deleted.0 || deleted.1 {
        let (update, delete) = if deleted.0 {
            (second, first)
        } else {
            (first, second)
        };
        let policy = lens.spec.update_delete;
        let (outcome, winner) = match policy {
            _ if are_rivals && better == update => ("update-kept", Some(update.dot)),
            _ if are_rivals => ("delete-kept", Some(delete.dot)),
            UpdateDelete::UpdateWins => ("update-kept", Some(update.dot)),
            UpdateDelete::DeleteWins => ("delete-kept", Some(delete.dot)),
            UpdateDelete::KeepBoth => ("both-kept", None),
        };
        return Verdict {
            kind: "update-delete",
            policy: policy.name(),
            outcome,
            winner,
        };
    }
    let by_priority =
        matches!(creations, (Some(a), Some(b)) if a.number == b.number && a.priority != b.priority);
    let (outcome, winner) = match lens.spec.policy {
        _ if by_priority => ("origin-kept", Some(better.dot)),
        _ if are_rivals => ("latest-kept", Some(better.dot)),
        Policy::LastWriterWins => ("latest-kept", Some(better.dot)),
        Policy::OriginPriority(_) => ("origin-kept", Some(better.dot)),
        Policy::KeepSiblings => ("siblings-kept", None),
    };
    let kind = if row.creates || are_rivals {
        "create-create"
    } else {
        "write-write"
    };
    Verdict {
        kind,
        policy: lens.spec.policy.name(),
        outcome,
        winner,
    }
}
