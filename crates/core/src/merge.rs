//! What a merge function gets, and what becomes of its result. It is a view, and never runs in apply.
//!
//! The base travels with the versions, since regions forget history at different moments. What a version replaced is not
//! enough: after two edits on each side of a cut, that has one side's first edit in it, which the merge would take back.
//! So a version keeps its newest ancestor of each origin, back to the newest that is stable. The last version that two
//! sides have in common was written on one of them, and is then the other side's newest of that origin.

use std::cmp::Reverse;
use std::fmt::Write as _;
use std::sync::Arc;

use crate::collection::{CollectionSpec, DataType};
use crate::content::{Content, Value};
use crate::entry::{Entry, Operation, SlotWrite};
use crate::extent::Extent;
use crate::ids::Dot;
use crate::level::Level;
use crate::path::Path;
use crate::provenance::{Ancestor, Keeps};
use crate::slot::{Slot, Version};
use crate::state::ReadState;
use crate::types;
use crate::version_vector::VersionVector;
use crate::view::{self, Lens};
use crate::writer::Failure;

/// Of the ancestors of one version; the oldest are left out.
const ANCESTORS_BYTES_MAX: usize = 3 << 19;

impl CollectionSpec {
    /// Whether its versions keep their ancestors.
    #[must_use]
    pub fn keeps_ancestors(&self) -> bool {
        self.rules.keeps_base || self.rules.merge.is_some()
    }
}

/// Gives the values of an operation, which is not applied yet, their ancestors.
///
/// # Errors
/// When the state cannot be read, or the entry becomes too large.
pub fn add_ancestors<S: ReadState>(
    state: &S,
    operation: &mut Operation,
    entry: &Entry,
    stable: &VersionVector,
    extent: &Extent,
) -> Result<(), Failure<S::Error>> {
    let context = operation
        .context
        .clone()
        .unwrap_or_else(|| entry.dependencies.clone());
    for i in 0..operation.writes.len() {
        let at = operation.slot(operation.writes[i].path());
        if let SlotWrite::Assign {
            content: Content::Value(_),
            creates,
            keeps,
            ..
        } = &mut operation.writes[i]
            && (!*creates || operation.context.is_some())
        {
            *keeps = ancestors(&state.slot(&at).map_err(Failure::State)?, &context, stable);
            extent.add(keeps.bytes())?;
        }
    }
    Ok(())
}

fn ancestors(slot: &Slot, context: &VersionVector, stable: &VersionVector) -> Keeps {
    let mut all = Vec::new();
    for version in slot.current() {
        all.extend_from_slice(version.provenance.keeps.ancestors());
        if let Content::Value(value) = &version.content {
            all.push(Ancestor {
                dot: version.dot,
                time: version.time,
                value: value.clone(),
            });
        }
    }
    all.retain(|ancestor| context.covers(ancestor.dot));
    all.sort_by_key(|ancestor| Reverse((ancestor.time, ancestor.dot)));
    let (mut kept, mut bytes) = (Vec::<Ancestor>::new(), 0);
    for ancestor in all {
        let is_stable = stable.covers(ancestor.dot);
        if is_stable
            || kept
                .iter()
                .all(|newer| newer.dot.replica != ancestor.dot.replica)
        {
            bytes += ancestor.value.data.len();
            kept.extend((bytes <= ANCESTORS_BYTES_MAX).then_some(ancestor));
        }
        if is_stable {
            break;
        }
    }
    if kept.is_empty() {
        Keeps::Nothing
    } else {
        Keeps::Ancestors(Arc::new(kept))
    }
}

/// The newest version that all of these descend from.
#[must_use]
pub fn base<'a>(versions: &[&'a Version]) -> Option<&'a Value> {
    let ancestors = |version: &&'a Version| version.provenance.keeps.ancestors();
    let has_seen = |version, dot: Dot| {
        ancestors(version)
            .iter()
            .any(|own| own.dot.replica == dot.replica && own.dot.seq >= dot.seq)
    };
    let common = versions
        .iter()
        .flat_map(ancestors)
        .filter(|one| versions.iter().all(|version| has_seen(version, one.dot)));
    Some(&common.max_by_key(|one| (one.time, one.dot))?.value)
}

/// Values of one slot that disagree.
#[derive(Debug, Clone)]
pub struct Contest {
    /// The slot's place among those of its key.
    pub slot: usize,
    /// The versions.
    pub dots: Vec<Dot>,
    /// Their last common ancestor.
    pub base: Option<Value>,
    /// `{base, versions}` for the function; `None` if a value is not JSON.
    pub arguments: Option<String>,
}

/// The slots of a key that its function is asked about. Declared fields are left to the policy, as their index is.
#[must_use]
pub fn contests(lens: &Lens<'_>, slots: &[(Path, Slot)]) -> Vec<Contest> {
    if slots.iter().all(|(_, slot)| slot.siblings.len() < 2) || !types::is_present(lens, slots) {
        return Vec::new();
    }
    let slots = if lens.spec.data_type == DataType::Document {
        types::belonging(slots)
    } else {
        slots.into()
    };
    let contest = |(place, (path, slot)): (usize, &(Path, Slot))| {
        let live: Vec<&Version> = slot.current().filter(|v| v.content.is_live()).collect();
        let mut versions = view::distinct(lens, &live);
        if versions.len() < 2
            || lens.spec.field(path).is_some()
            || live.iter().any(|v| v.content == Content::Object)
        {
            return None;
        }
        versions.sort_by_key(|v| (v.written().millis(), v.as_partner().rank()));
        let base = base(&live);
        Some(Contest {
            slot: place,
            dots: live.iter().map(|v| v.dot).collect(),
            base: base.cloned(),
            arguments: arguments(lens, base, &versions),
        })
    };
    slots.iter().enumerate().filter_map(contest).collect()
}

fn arguments(lens: &Lens<'_>, base: Option<&Value>, versions: &[&Version]) -> Option<String> {
    fn json(value: &Value) -> Option<&str> {
        str::from_utf8(&value.data)
            .ok()
            .filter(|_| value.media.is_none())
    }
    let mut text = base
        .and_then(json)
        .map_or_else(|| "{".to_owned(), |base| format!(r#"{{"base":{base},"#));
    text.push_str(r#""versions":["#);
    for version in versions {
        let Content::Value(value) = &version.content else {
            return None;
        };
        // Names of regions hold nothing that JSON escapes.
        let region = lens
            .regions
            .name(version.dot.replica)
            .map_or("", |name| name.as_str());
        write!(
            text,
            r#"{{"value":{},"region":"{region}","time":"{}"}},"#,
            json(value)?,
            version.written()
        )
        .ok()?;
    }
    text.pop();
    Some(text + "]}")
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
