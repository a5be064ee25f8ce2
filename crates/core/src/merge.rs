//! What a merge function gets, and what becomes of its result. It is a view, and never runs in apply.

mod ancestors;
pub mod changes;
pub mod copies;

use std::fmt::Write as _;

use serde_json::json;

use self::changes::{Base, Change, History, Own};
use crate::abridged::is_digest;
use crate::collection::CollectionSpec;
use crate::content::{Content, Value};
use crate::entry::{Entry, Operation, SlotWrite};
use crate::extent::Extent;
use crate::hlc::Timestamp;
use crate::ids::{Dot, Key};
use crate::level::Level;
use crate::path::Path;
use crate::provenance::Keeps;
use crate::slot::{Slot, Version};
use crate::state::ReadState;
use crate::types;
use crate::version_vector::VersionVector;
use crate::view::{self, Lens};
use crate::writer::Failure;

impl CollectionSpec {
    /// Whether its versions keep their ancestors.
    #[must_use]
    pub fn keeps_ancestors(&self) -> bool {
        self.rules.keeps_base || self.rules.merge.is_some()
    }
}

impl Lens<'_> {
    /// Whether its versions keep their [changes], and all of them reach its function.
    #[must_use]
    pub fn merges_changes(&self) -> bool {
        self.spec.rules.merge.is_some() && self.level >= Level::MERGED_BASES
    }
}

/// What a function has shown of a slot that a request may write. Apply could not find that out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Merged {
    /// The request's intent.
    pub intent: usize,
    /// The slot.
    pub path: Path,
    /// The versions that were merged.
    pub point: VersionVector,
    /// The result.
    pub value: Value,
}

impl Merged {
    /// About the bytes that this takes in a command.
    #[must_use]
    pub fn size(&self) -> usize {
        let media: usize = self.value.media.as_ref().map_or(0, |media| media.len());
        16 * (2 + self.point.iter().count())
            + self.path.as_bytes().len()
            + self.value.data.len()
            + media
    }
}

/// What the origin of an operation knows beside it.
#[derive(Debug, Clone, Copy)]
pub struct Origin<'a> {
    /// The entry that is being made.
    pub entry: &'a Entry,
    /// Of this operation's intent.
    pub merged: &'a [Merged],
    /// Its request's idempotency key.
    pub request: Option<&'a [u8]>,
}

/// Gives the values of an operation, which is not applied yet, what they keep of those before them.
///
/// # Errors
/// When the state cannot be read, or the entry becomes too large.
pub fn add_ancestors<S: ReadState>(
    state: &S,
    lens: &Lens<'_>,
    operation: &mut Operation,
    origin: Origin<'_>,
    stable: &VersionVector,
    extent: &Extent,
) -> Result<(), Failure<S::Error>> {
    let entry = origin.entry;
    let context = operation
        .context
        .clone()
        .unwrap_or_else(|| entry.dependencies.clone());
    let with_ancestors = |mut write: SlotWrite| -> Result<[SlotWrite; 1], Failure<S::Error>> {
        let at = operation.slot(write.path());
        let SlotWrite::Assign {
            content: Content::Value(_),
            creates,
            keeps,
            ..
        } = &mut write
        else {
            return Ok([write]);
        };
        let is_new = *creates && operation.context.is_none();
        let mut slot = match is_new {
            true => Slot::default(),
            false => state.slot(&at).map_err(Failure::State)?,
        };
        let needs_all = lens.merges_changes() && slot.siblings.iter().all(|v| v.dot != entry.dot);
        for version in &mut slot.siblings {
            if needs_all || version.dot == entry.dot || context.covers(version.dot) {
                state.restore(&at, version).map_err(Failure::State)?;
            }
        }
        *keeps = if !lens.merges_changes() {
            let mut kept: Keeps = ancestors::keeps(&slot, &context, stable);
            // Unseen versions are read only for an ancestor that no seen version has.
            if kept.ancestors().iter().any(|one| is_digest(&one.value)) {
                for version in &mut slot.siblings {
                    if version.lacks_ancestor(|dot| context.covers(dot)) {
                        state.restore(&at, version).map_err(Failure::State)?;
                    }
                }
                kept = ancestors::keeps(&slot, &context, stable);
            }
            kept
        } else if let Some(earlier) = slot.siblings.iter().find(|v| v.dot == entry.dot) {
            earlier.provenance.keeps.clone()
        } else {
            let history = History::of(&with_retracted(&slot));
            let seen = history.point(&context);
            let mut merged = origin.merged.iter();
            let merged = merged.find(|one| one.path == at.path && one.point == seen);
            let own = Own {
                dot: entry.dot,
                time: entry.time,
                seen,
                merged: merged.map(|one| &one.value),
                request: origin.request.map(short_hash),
            };
            history.keeps(own, stable)
        };
        extent.add(keeps.bytes())?;
        if slot.held_bytes() > 2 * keeps.bytes() {
            keeps.detach();
        }
        Ok([write])
    };
    let writes = operation.writes.flat_map(with_ancestors)?;
    operation.writes = writes;
    Ok(())
}

/// The versions that a write continues. They include retracted copies: the writer, or another region, may have read one.
fn with_retracted(slot: &Slot) -> Vec<&Version> {
    let has_changes = |version: &Version| matches!(version.provenance.keeps, Keeps::Changes(_));
    let mut versions = Vec::from_iter(slot.current());
    if versions
        .iter()
        .any(|one| has_changes(one) && one.provenance.retracted.is_none())
    {
        let all = slot.siblings.iter();
        versions.extend(all.filter(|one| has_changes(one) && one.provenance.retracted.is_some()));
    }
    versions
}

#[allow(clippy::cast_possible_truncation, reason = "half of a hash")]
fn short_hash(bytes: &[u8]) -> u64 {
    twox_hash::XxHash3_128::oneshot(bytes) as u64
}

/// Values of one slot that disagree.
#[derive(Debug, Clone)]
pub struct Contest {
    /// The slot's place among those of its key.
    pub slot: usize,
    /// The versions.
    pub dots: Vec<Dot>,
    /// Their last common value, if there is just one.
    pub base: Option<Value>,
    /// What the function gets; `None` if a base is no longer known.
    pub plan: Option<Plan>,
}

/// Concurrent values, and how they are merged: each into the result of those before it.
#[derive(Debug, Clone)]
pub struct Plan {
    /// Oldest first.
    pub versions: Vec<Side>,
    /// One for each version but the first.
    pub bases: Vec<Base>,
}

/// One of them.
#[derive(Debug, Clone)]
pub struct Side {
    /// Its name.
    pub dot: Dot,
    /// When it was written.
    pub time: Timestamp,
    /// What it says.
    pub value: Value,
}

/// The slots of a key that its function is asked about. Declared fields are left to the policy, as their index is.
#[must_use]
pub fn contests(lens: &Lens<'_>, slots: &[(Path, Slot)]) -> Vec<Contest> {
    if slots.iter().all(|(_, slot)| slot.siblings.len() < 2) || !types::is_present(lens, slots) {
        return Vec::new();
    }
    let slots = lens.spec.data_type.current(slots);
    let contest = |(place, (path, slot)): (usize, &(Path, Slot))| {
        let live: Vec<&Version> = slot.current().filter(|v| v.content.is_live()).collect();
        let mut versions = match lens.merges_changes() {
            true => without_repeats(&live),
            false => view::distinct(lens, &live),
        };
        if versions.len() < 2
            || lens.spec.indexes(path)
            || live.iter().any(|v| v.content == Content::Object)
        {
            return None;
        }
        versions.sort_by_key(|v| (v.written().millis(), v.as_partner().rank()));
        let plan = plan(lens, &live, &versions);
        Some(Contest {
            slot: place,
            dots: live.iter().map(|v| v.dot).collect(),
            base: plan.as_ref().and_then(Plan::only_base),
            plan,
        })
    };
    slots.iter().enumerate().filter_map(contest).collect()
}

/// A request that two regions have taken under one idempotency key counts once.
fn without_repeats<'a>(versions: &[&'a Version]) -> Vec<&'a Version> {
    let request = |version: &Version| match &version.provenance.keeps {
        Keeps::Changes(own) => own.request,
        _ => None,
    };
    let repeats = |one: &Version, other: &Version| {
        other.dot < one.dot
            && request(one).is_some_and(|key| request(other) == Some(key))
            && one.has_value_of(other)
    };
    let stays = |one: &&Version| !versions.iter().any(|other| repeats(one, other));
    versions.iter().copied().filter(stays).collect()
}

fn plan(lens: &Lens<'_>, live: &[&Version], versions: &[&Version]) -> Option<Plan> {
    let changes = Vec::from_iter(versions.iter().copied().filter_map(Change::of));
    let bases = if lens.merges_changes() {
        History::of(live).bases(&Vec::from_iter(&changes))?
    } else {
        let base = Base {
            value: ancestors::base(live).cloned(),
            reverts: Vec::new(),
        };
        vec![base; versions.len() - 1]
    };
    let side = |(version, change): (&&Version, Change)| Side {
        dot: version.dot,
        time: version.written(),
        value: change.to,
    };
    let versions = versions.iter().zip(changes).map(side).collect();
    Some(Plan { versions, bases })
}

/// Values that a writer was shown merged.
#[derive(Debug, Clone)]
pub struct Seen {
    /// As in [`Merged`].
    pub point: VersionVector,
    /// The newest of them, which stands for all if the function has no result.
    pub newest: Value,
    /// As in [`Contest`].
    pub plan: Option<Plan>,
}

/// What a writer with this context has seen in a slot, if only its function can tell.
#[must_use]
pub fn seen(slot: &Slot, context: &VersionVector) -> Option<Seen> {
    let is_unchanged = slot.siblings.iter().all(|v| context.covers(v.dot));
    if slot.siblings.len() < 2 && is_unchanged {
        return None;
    }
    let all = with_retracted(slot);
    let history = History::of(&all);
    let point = history.point(context);
    if history.value_at(&point).is_some() {
        return None;
    }
    let live = Vec::from_iter(slot.current().filter(|one| context.covers(one.dot)));
    let (mut heads, counted) = (history.heads(&point)?, without_repeats(&live));
    let is_among = |all: &[&Version], dot| all.iter().any(|version| version.dot == dot);
    // An earlier read may have shown a copy that is retracted now.
    let judged = if is_unchanged { &all } else { &live };
    heads.retain(|head| is_among(&counted, head.dot) || !is_among(judged, head.dot));
    let side = |head: &&Change| Side {
        dot: head.dot,
        time: head.time,
        value: head.to.clone(),
    };
    let versions = heads.iter().map(side).collect();
    let plan = history.bases(&heads).map(|bases| Plan { versions, bases });
    // The base may have been known at the read. To take the newest for what was shown would make later merges wrong.
    (plan.is_some() || is_unchanged).then_some(Seen {
        newest: heads.last()?.to.clone(),
        plan,
        point,
    })
}

impl Plan {
    fn only_base(&self) -> Option<Value> {
        let first = self.bases.first().filter(|base| base.reverts.is_empty())?;
        let is_only = self.bases.iter().all(|base| base == first);
        first.value.clone().filter(|_| is_only)
    }

    /// `{versions, bases, at}` for the function's caller; `None` if a value is not JSON.
    #[must_use]
    pub fn arguments(&self, lens: &Lens<'_>, key: &Key, path: &Path) -> Option<String> {
        fn json(value: &Value) -> Option<&str> {
            str::from_utf8(&value.data)
                .ok()
                .filter(|_| value.media.is_none())
        }
        // Names of regions hold nothing that JSON escapes.
        let side = |dot: Dot, time: Timestamp, value: &Value| {
            let region = lens.regions.name(dot.replica);
            let (region, value) = (region.map_or("", |name| name.as_str()), json(value)?);
            Some(format!(
                r#"{{"value":{value},"region":"{region}","time":"{time}"}}"#
            ))
        };
        let versions = self.versions.iter();
        let versions = versions.map(|one| side(one.dot, one.time, &one.value));
        let versions = versions.collect::<Option<Vec<_>>>()?.join(",");
        let mut text = format!(r#"{{"versions":[{versions}],"bases":["#);
        for (place, base) in self.bases.iter().enumerate() {
            if self.bases[..place].last() == Some(base) {
                text.push_str("null,");
                continue;
            }
            text.push('{');
            if let Some(value) = base.value.as_ref().and_then(json) {
                write!(text, r#""value":{value},"#).ok()?;
            }
            let reverts = base.reverts.iter().map(|one| {
                let before = side(one.dot, one.time, &one.from)?;
                Some(format!("[{},{before}]", json(&one.to)?))
            });
            let reverts = reverts.collect::<Option<Vec<_>>>()?.join(",");
            write!(text, r#""reverts":[{reverts}]}},"#).ok()?;
        }
        text.truncate(text.trim_end_matches(',').len());
        text.push(']');
        if lens.merges_changes() {
            let at = json!({"key": key.as_str(), "path": lens.spec.data_type.field(path)});
            write!(text, r#","at":{at}"#).ok()?;
        }
        Some(text + "}")
    }
}

impl Contest {
    /// Has all its versions say the merged value, in a copy of the slots that is only read. They agree then, by any policy,
    /// and keep their dots, of which ETags are made.
    pub fn settle(&self, slots: &mut [(Path, Slot)], merged: &Value) {
        for version in slots[self.slot]
            .1
            .siblings
            .iter_mut()
            .filter(|v| self.dots.contains(&v.dot))
        {
            version.content = Content::Value(merged.clone());
            version.provenance.level = version.provenance.level.max(Level::SECOND);
        }
    }
}
