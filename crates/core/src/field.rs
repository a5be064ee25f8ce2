//! Declared fields of Documents: which values a key holds there, and which one a reader sees.
//!
//! What a key *holds* depends on no policy, so a policy can change and no index moves. It includes all that any policy shows.

use crate::collection::CollectionSpec;
use crate::constraint::Constraint;
use crate::content::Content;
use crate::entry::{Operation, SlotWrite};
use crate::hlc::Timestamp;
use crate::home::HomeBy;
use crate::ids::CollectionName;
use crate::path::Path;
use crate::provenance::{Births, Keeps};
use crate::rejection::Rejection;
use crate::scalar::Scalar;
use crate::slot::{Slot, Version};
use crate::state::{ReadState, SlotName};
use crate::types::{births_of, members};
use crate::view::{self, Lens};
use crate::writer::{Failure, Keyed};

/// A field as declared.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Field {
    /// Where it lies in each document.
    pub path: Path,
    /// No two keys hold one value.
    pub is_unique: bool,
    /// Its value is the key of a Document there.
    pub references: Option<CollectionName>,
    /// Whether writes that break this are refused, and not only listed.
    pub is_enforced: bool,
}

/// A value that a key holds, and since when.
pub type Held = (Scalar, Timestamp);

impl Field {
    /// Its constraints.
    pub fn constraints(&self) -> impl Iterator<Item = Constraint> + use<> {
        [
            self.is_unique.then_some(Constraint::Unique),
            self.references.as_ref().map(|_| Constraint::Reference),
        ]
        .into_iter()
        .flatten()
    }
}

impl CollectionSpec {
    /// The declared field at that path.
    #[must_use]
    pub fn field(&self, path: &Path) -> Option<&Field> {
        self.rules.fields.iter().find(|field| field.path == *path)
    }

    /// The unique field whose value chooses the home. A key holds its value until a write replaces that very version:
    /// a document that is only hidden could be brought back by an update at another home.
    #[must_use]
    pub fn guarded_field(&self) -> Option<&Path> {
        match &self.rules.homes.as_ref()?.by {
            HomeBy::Field(path) if self.field(path)?.is_unique => Some(path),
            _ => None,
        }
    }
}

/// The values in a field's slot, in order, unless the document or an object on the way is deleted for good. See
/// [`CollectionSpec::guarded_field`] for `is_guarded`.
///
/// # Errors
/// When the state cannot be read.
pub fn held<S: ReadState>(
    state: &S,
    at: &SlotName,
    is_guarded: bool,
) -> Result<Vec<Held>, S::Error> {
    let mut parent = None;
    for path in at.path.above().into_iter().filter(|_| !is_guarded) {
        let mut slot = state.slot(&SlotName { path, ..at.clone() })?;
        slot.reveal();
        let births = births_of(members(&slot, parent.as_ref()));
        if births.is_empty() {
            return Ok(Vec::new());
        }
        parent = Some(births);
    }
    let slot = state.slot(at)?;
    let dated = |version: &Version| Some((scalar(version)?, version.time));
    let mut held: Vec<Held> = match parent {
        Some(births) => members(&slot, Some(&births)).filter_map(dated).collect(),
        None => slot.siblings.iter().filter_map(dated).collect(),
    };
    held.sort_unstable();
    held.dedup_by(|later, first| later.0 == first.0);
    Ok(held)
}

/// The value that a reader finds in a field, and its version. `slots` are those on the way to it at least, in path order.
#[must_use]
pub fn shown(lens: &Lens<'_>, slots: &[(Path, Slot)], path: &Path) -> Option<(Scalar, Version)> {
    let slot_at = |path: &Path| {
        slots
            .binary_search_by(|(other, _)| other.cmp(path))
            .ok()
            .map(|at| &slots[at].1)
    };
    let mut parent = None;
    for above in path.above() {
        let slot = slot_at(&above)?;
        view::choose_among(lens, members(slot, parent.as_ref()))
            .winner
            .filter(|v| v.content == Content::Object)?;
        parent = Some(births_of(members(slot, parent.as_ref())));
    }
    let winner = view::choose_among(lens, members(slot_at(path)?, parent.as_ref())).winner?;
    Some((scalar(winner)?, winner.clone()))
}

/// The slots on the way to a field, and its own.
///
/// # Errors
/// When the state cannot be read.
pub fn way_to<S: ReadState>(state: &S, at: &SlotName) -> Result<Vec<(Path, Slot)>, S::Error> {
    let paths = at.path.above().into_iter().chain([at.path.clone()]);
    paths
        .map(|path| Ok((path.clone(), state.slot(&SlotName { path, ..at.clone() })?)))
        .collect()
}

/// As [`shown`], of a stored key, which may be soft-deleted.
///
/// # Errors
/// When the state cannot be read.
pub fn stored<S: ReadState>(
    state: &S,
    lens: &Lens<'_>,
    at: &SlotName,
) -> Result<Option<(Scalar, Version)>, S::Error> {
    let mut slots = way_to(state, at)?;
    slots[0].1.reveal();
    Ok(shown(lens, &slots, &at.path))
}

/// Refuses an array or an object in a declared field, and a reference that is no key.
pub(crate) fn check_values(spec: &CollectionSpec, operation: &Operation) -> Result<(), Rejection> {
    for write in &operation.writes {
        let SlotWrite::Assign { path, content, .. } = write else {
            continue;
        };
        let Some(field) = spec
            .field(path)
            .filter(|field| field.is_enforced && content.is_live())
        else {
            continue;
        };
        // Documents store their leaves without white space.
        let first = match content {
            Content::Value(value) => value.data.first().copied(),
            Content::Object | Content::Tombstone => None,
        };
        let takes = match (first, &field.references) {
            (Some(b'"' | b'n'), _) => continue,
            (_, Some(target)) => format!("a key of {target} as a string, or null"),
            (None | Some(b'['), None) => "a string, a number, a boolean or null".to_owned(),
            (Some(_), None) => continue,
        };
        return Err(Rejection::InvalidValue(format!(
            "the field {} of {:?} takes {takes}",
            path.pointer(),
            operation.key.as_str()
        )));
    }
    Ok(())
}

/// Has writes that hide the guarded field for good delete it, too, which frees its value.
pub(crate) fn free_guarded<S: ReadState>(
    keyed: &Keyed<'_, S>,
    writes: &mut Vec<SlotWrite>,
) -> Result<(), Failure<S::Error>> {
    let Some(field) = keyed.lens.spec.guarded_field() else {
        return Ok(());
    };
    let hides = |write: &SlotWrite| {
        matches!(write, SlotWrite::Assign { path, content, keeps, .. }
            if *content != Content::Object && *keeps != Keeps::Document && field.above().contains(path))
    };
    if writes.iter().any(hides) && keyed.sees_live(&keyed.slot(field)?) {
        writes.push(SlotWrite::Assign {
            path: field.clone(),
            content: Content::Tombstone,
            clear: false,
            creates: false,
            births: Births::default(),
            keeps: Keeps::Nothing,
        });
    }
    Ok(())
}

fn scalar(version: &Version) -> Option<Scalar> {
    match &version.content {
        Content::Value(value) => Scalar::parse(&value.data),
        Content::Object | Content::Tombstone => None,
    }
}
