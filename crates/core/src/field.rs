//! Declared fields of Documents: which values a key holds there, and which one a reader sees.
//!
//! What a key *holds* depends on no policy, so a policy can change and no index moves. It includes all that any policy shows.

mod held;

use std::collections::BTreeSet;

use serde::Deserialize as _;
use serde_json::Value as Json;
use serde_json::value::RawValue;

pub use self::held::{Held, RowChange, RowChanges};
use crate::collection::CollectionSpec;
use crate::constraint::Constraint;
use crate::content::Content;
use crate::entry::{Operation, SlotWrite};
use crate::home::HomeBy;
use crate::ids::CollectionName;
use crate::path::Path;
use crate::provenance::{Births, Keeps};
use crate::rejection::Rejection;
use crate::scalar::Scalar;
use crate::slot::{Slot, Version};
use crate::state::{ReadState, SlotName};
use crate::types::{Parent, members};
use crate::view::{self, Lens};
use crate::writer::{Failure, Keyed};

/// A field as declared.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Field {
    /// Where it lies in each document.
    pub path: Path,
    /// No two keys hold one value.
    pub is_unique: bool,
    /// Its value is the key of a Document there.
    pub references: Option<CollectionName>,
    /// Whether writes that break this are refused, and not only listed.
    pub is_enforced: bool,
    /// What it holds beside null. From level 9 on, as are the rest.
    pub kind: Option<FieldType>,
    /// Whether every document has a value there.
    pub is_required: bool,
    /// Whether it holds an array, of which each element is indexed.
    pub has_elements: bool,
    /// The field that orders the keys of one value.
    pub then: Option<Path>,
}

/// What a field holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FieldType {
    /// A string.
    String = 1,
    /// Any number.
    Number = 2,
    /// A whole one.
    Integer = 3,
    /// `true` or `false`.
    Boolean = 4,
}

/// Most elements of an indexed array.
pub const ELEMENTS_MAX: usize = 1000;

impl FieldType {
    /// All of them. Their numbers are stored.
    pub const ALL: [FieldType; 4] = [
        FieldType::String,
        FieldType::Number,
        FieldType::Integer,
        FieldType::Boolean,
    ];

    /// Whether a value is of this type, or null.
    #[must_use]
    pub fn takes(self, value: &Json) -> bool {
        match (self, value) {
            (FieldType::Integer, Json::Number(n)) => n.as_f64().is_some_and(|n| n.fract() == 0.0),
            (_, Json::Null)
            | (FieldType::String, Json::String(_))
            | (FieldType::Number, Json::Number(_))
            | (FieldType::Boolean, Json::Bool(_)) => true,
            _ => false,
        }
    }

    /// As messages name it.
    #[must_use]
    pub fn in_words(self) -> &'static str {
        match self {
            FieldType::String => "a string",
            FieldType::Number => "a number",
            FieldType::Integer => "an integer",
            FieldType::Boolean => "true or false",
        }
    }
}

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

    /// Whether it declares anything of level 9.
    #[must_use]
    pub fn is_typed(&self) -> bool {
        self.kind.is_some() || self.is_required || self.has_elements || self.then.is_some()
    }

    /// What a key holds in its index. `at` is any slot of the key; see [`CollectionSpec::guarded_field`] for `is_guarded`.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn held<S: ReadState>(
        &self,
        state: &S,
        at: &SlotName,
        is_guarded: bool,
    ) -> Result<Held, S::Error> {
        let firsts: Vec<Version> = versions(state, &at.at(self.path.clone()), is_guarded)?;
        let mut held = Held::of(self, &firsts);
        if let Some(then) = self.then.clone().filter(|_| !held.is_empty()) {
            let at = at.at(then);
            let seconds = versions(state, &at, false)?;
            let mut values =
                Vec::from_iter(seconds.iter().filter_map(scalar).map(Scalar::into_bytes));
            // A policy may show no value there.
            let mut is_sure = values.len() == 1 && seconds.len() == 1;
            for above in at.path.above().into_iter().skip(1) {
                is_sure &= state.slot(&at.at(above))?.siblings.len() == 1;
            }
            if !is_sure {
                values.extend(Scalar::new(Json::Null).map(Scalar::into_bytes));
            }
            held.set_seconds(values);
        }
        Ok(held)
    }

    /// The values of its index that a reader finds, as rows have them. `slots` are those of [`Field::slots`] at least, in path order.
    pub fn shown<'a>(
        &self,
        lens: &Lens<'_>,
        slots: &'a [(Path, Slot)],
    ) -> impl Iterator<Item = Vec<u8>> + use<'a> {
        let first: Option<&'a Version> = winner(lens, slots, &self.path);
        let (array, single) = match first.map(|version| &version.content) {
            Some(Content::Value(value)) if self.has_elements => (Some(elements(&value.data)), None),
            _ => (None, first.and_then(scalar)),
        };
        let second: Option<Scalar> = self.then.as_ref().and_then(|then| {
            let second = winner(lens, slots, then).and_then(scalar);
            second.or_else(|| Scalar::new(Json::Null))
        });
        let second: Vec<u8> = second.map(Scalar::into_bytes).unwrap_or_default();
        array.into_iter().flatten().chain(single).map(move |value| {
            let mut bytes: Vec<u8> = value.into_bytes();
            bytes.extend_from_slice(&second);
            bytes
        })
    }

    /// Whether [`Field::shown`] has the value.
    #[must_use]
    pub fn shows(&self, lens: &Lens<'_>, slots: &[(Path, Slot)], value: &[u8]) -> bool {
        self.shown(lens, slots).any(|shown| shown == value)
    }

    /// The slots on the way to it and to its second field.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn slots<S: ReadState>(
        &self,
        state: &S,
        at: &SlotName,
    ) -> Result<Vec<(Path, Slot)>, S::Error> {
        let ends = [&self.path].into_iter().chain(&self.then);
        let paths = ends.flat_map(|end| end.above().into_iter().chain([end.clone()]));
        let slot = |path: Path| Ok((path.clone(), state.slot(&at.at(path))?));
        BTreeSet::from_iter(paths).into_iter().map(slot).collect()
    }

    /// What it takes, in words, unless it takes this.
    fn refuses(&self, content: &Content) -> Option<String> {
        let one = match (self.kind, &self.references) {
            (_, Some(target)) => format!("a key of {target} as a string, or null"),
            (Some(kind), None) => kind.in_words().to_owned(),
            (None, None) => "a string, a number, a boolean or null".to_owned(),
        };
        let is_one = |value: &Json| match (self.kind, &self.references) {
            (_, Some(_)) => FieldType::String.takes(value),
            (Some(kind), None) => kind.takes(value),
            (None, None) => !value.is_array() && !value.is_object(),
        };
        let value = match content {
            Content::Value(value) => serde_json::from_slice(&value.data).ok()?,
            Content::Object => Json::Object(serde_json::Map::new()),
            Content::Tombstone => Json::Null,
        };
        if !self.has_elements {
            return (!is_one(&value)).then_some(one);
        }
        let fits = |all: &Vec<Json>| all.len() <= ELEMENTS_MAX && all.iter().all(is_one);
        (!value.is_null() && !value.as_array().is_some_and(fits))
            .then(|| format!("an array of at most {ELEMENTS_MAX} elements, each {one}"))
    }
}

impl CollectionSpec {
    /// The declared field at that path.
    #[must_use]
    pub fn field(&self, path: &Path) -> Option<&Field> {
        self.rules.fields.iter().find(|field| field.path == *path)
    }

    /// Whether an index has the values at that path.
    #[must_use]
    pub fn indexes(&self, path: &Path) -> bool {
        let mut fields = self.rules.fields.iter();
        fields.any(|field| field.path == *path || field.then.as_ref() == Some(path))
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

/// The versions in a field's slot, unless the document or an object on the way is deleted for good.
fn versions<S: ReadState>(
    state: &S,
    at: &SlotName,
    is_guarded: bool,
) -> Result<Vec<Version>, S::Error> {
    let mut parent = None;
    for path in at.path.above().into_iter().filter(|_| !is_guarded) {
        let mut slot = state.slot(&SlotName { path, ..at.clone() })?;
        slot.reveal();
        let object = Parent::of(&slot, parent.as_ref());
        if object.births.is_empty() {
            return Ok(Vec::new());
        }
        parent = Some(object);
    }
    let slot = state.slot(at)?;
    Ok(match parent {
        Some(object) => members(&slot, Some(&object)).cloned().collect(),
        None => slot.visible().cloned().collect(),
    })
}

/// The version that a reader finds in a field. `slots` are those on the way to it at least, in path order.
fn winner<'a>(lens: &Lens<'_>, slots: &'a [(Path, Slot)], path: &Path) -> Option<&'a Version> {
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
        parent = Some(Parent::of(slot, parent.as_ref()));
    }
    let slot = slot_at(path)?;
    let dot = view::choose_among(lens, members(slot, parent.as_ref()))
        .winner?
        .dot;
    slot.siblings.iter().find(|version| version.dot == dot)
}

/// The slots on the way to a field, and its own.
fn way_to<S: ReadState>(state: &S, at: &SlotName) -> Result<Vec<(Path, Slot)>, S::Error> {
    let paths = at.path.above().into_iter().chain([at.path.clone()]);
    paths
        .map(|path| Ok((path.clone(), state.slot(&SlotName { path, ..at.clone() })?)))
        .collect()
}

/// The value that a reader finds in a field of a stored key, which may be soft-deleted, and its version.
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
    let winner = winner(lens, &slots, &at.path);
    Ok(winner.and_then(|version| Some((scalar(version)?, version.clone()))))
}

/// The required fields that a stored document lacks.
///
/// # Errors
/// When the state cannot be read.
pub fn lacking<'a, S: ReadState>(
    state: &S,
    lens: &Lens<'a>,
    root: &SlotName,
) -> Result<Vec<&'a Path>, S::Error> {
    let mut lacking = Vec::new();
    for field in lens.spec.rules.fields.iter().filter(|one| one.is_required) {
        let slots = way_to(state, &root.at(field.path.clone()))?;
        let is_null = |v: &Version| matches!(&v.content, Content::Value(value) if value.data.trim_ascii() == b"null");
        if view::shows_object(lens, &slots[0].1)
            && winner(lens, &slots, &field.path).is_none_or(is_null)
        {
            lacking.push(&field.path);
        }
    }
    Ok(lacking)
}

/// Refuses what a declared field does not take.
pub(crate) fn check_values(spec: &CollectionSpec, operation: &Operation) -> Result<(), Rejection> {
    for write in &operation.writes {
        let SlotWrite::Assign { path, content, .. } = write else {
            continue;
        };
        let field = spec.field(path).filter(|field| field.is_enforced);
        let Some(takes) = field.and_then(|field| field.refuses(content)) else {
            continue;
        };
        return Err(Rejection::InvalidValue(format!(
            "the field {} of {:?} must be {takes}",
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

/// The scalars in an array, parsed one at a time. Any other text has none.
fn elements(json: &[u8]) -> impl Iterator<Item = Scalar> {
    let mut rest: &str = serde_json::from_slice::<&RawValue>(json).map_or("", RawValue::get);
    let texts = std::iter::from_fn(move || {
        let from: &str = rest.strip_prefix(['[', ','])?.trim_ascii_start();
        let mut parser = serde_json::Deserializer::from_str(from);
        let text: &str = <&RawValue>::deserialize(&mut parser).ok()?.get();
        rest = from[text.len()..].trim_ascii_start();
        Some(text)
    });
    texts
        .filter(|text| !text.starts_with('{'))
        .filter_map(|text| Scalar::parse(text.as_bytes()))
}

fn scalar(version: &Version) -> Option<Scalar> {
    match &version.content {
        Content::Value(value) => Scalar::parse(&value.data),
        Content::Object | Content::Tombstone => None,
    }
}

#[cfg(test)]
mod tests {
    use super::elements;

    #[test]
    fn only_the_scalars_of_a_valid_array_are_elements() {
        for (json, expected) in [
            (
                r#" [ 1 , "a,]" ,[2,3],{"b":4},1e999, null ] "#,
                r#"1 "a,]" null"#,
            ),
            ("[]", ""),
            ("[1,2", ""),
            (r#""[1]""#, ""),
            ("1", ""),
        ] {
            let found = Vec::from_iter(elements(json.as_bytes()).map(|one| one.to_string()));
            assert_eq!(found.join(" "), expected);
        }
    }
}
