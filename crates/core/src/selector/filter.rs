//! Evaluates a selector on a stored Document. Only the fields that the selector names are parsed.

use serde_json::Value as Json;

use super::{Dialect, Projection, Selector};
use crate::collection::{CollectionSpec, DataType};
use crate::content::Content;
use crate::path::Path;
use crate::rejection::Rejection;
use crate::slot::Slot;
use crate::view::{Answer, Lens};
use crate::{depth, lenient, types};

const TEXT_BYTES_MAX: usize = 16 << 10;

/// A selector for the Documents of one collection.
pub struct Filter {
    pub(super) selector: Selector,
    pub(super) fields: Projection,
    /// Evaluation takes time in proportion to this number and to the size of the fields.
    pub conditions: usize,
}

impl Filter {
    /// From JSON text.
    ///
    /// # Errors
    /// When the selector is invalid or too large, or the collection holds no Documents.
    pub fn parse(
        text: &[u8],
        dialect: Dialect,
        spec: &CollectionSpec,
    ) -> Result<Filter, Rejection> {
        check_type(spec)?;
        if text.len() > TEXT_BYTES_MAX {
            return Err(Rejection::TooLarge(format!(
                "the selector is longer than {TEXT_BYTES_MAX} bytes"
            )));
        }
        let json: Json = crate::depth::parse(text).map_err(invalid)?;
        let (mut selector, conditions) =
            Selector::parse_counting(&json, dialect).map_err(invalid)?;
        mark_scalars(&mut selector, spec);
        Ok(Filter {
            fields: Projection::of(selector.paths()),
            selector,
            conditions,
        })
    }

    /// Whether the Document exists and matches. If a field has siblings, the merged Document counts, as in an index.
    #[must_use]
    pub fn matches(&self, lens: &Lens<'_>, slots: &[(Path, Slot)]) -> bool {
        let needed = Vec::from_iter(slots.iter().filter(|(path, _)| self.needs(path)).cloned());
        let value = match types::answer(lens, &needed) {
            Answer::Absent => None,
            Answer::One(value) => Some(value),
            Answer::Several(siblings) => {
                siblings.into_iter().next().and_then(|merged| merged.value)
            }
        };
        value.is_some_and(|value| self.matches_text(&value.data))
    }

    /// Whether a slot can affect the result.
    #[must_use]
    pub fn needs(&self, path: &Path) -> bool {
        self.fields.needs(path)
    }

    pub(super) fn field_paths(&self) -> &[Path] {
        &self.fields.0
    }

    /// Estimates the memory that [`Filter::matches`] uses.
    #[must_use]
    pub fn memory_bytes(&self, slots: &[(Path, Slot)]) -> usize {
        let needed = slots.iter().filter(|(path, _)| self.needs(path));
        let sizes =
            needed
                .flat_map(|(_, slot)| &slot.siblings)
                .map(|version| match &version.content {
                    Content::Value(value) => depth::tree_bytes(&value.data),
                    Content::Object | Content::Tombstone => 0,
                });
        sizes.map(|bytes| 2 * bytes + 4 * size_of::<Json>()).sum()
    }

    pub(super) fn matches_text(&self, text: &[u8]) -> bool {
        lenient::parse(text).is_some_and(|json| self.selector.matches(&json))
    }
}

/// Rejects a collection that holds no Documents.
///
/// # Errors
/// [`Rejection::TypeMismatch`].
pub fn check_type(spec: &CollectionSpec) -> Result<(), Rejection> {
    if spec.data_type == DataType::Document {
        return Ok(());
    }
    Err(Rejection::TypeMismatch(format!(
        "selectors and projections require the type Document, but collection {} has the type {:?}",
        spec.name, spec.data_type
    )))
}

fn invalid(error: impl std::fmt::Display) -> Rejection {
    Rejection::InvalidValue(format!("invalid selector: {error}"))
}

fn mark_scalars(selector: &mut Selector, spec: &CollectionSpec) {
    match selector {
        Selector::And(all) | Selector::Or(all) => {
            for one in all {
                mark_scalars(one, spec);
            }
        }
        Selector::Field(condition) => {
            let field = spec.field(&condition.path.slot());
            condition.is_scalar =
                field.is_some_and(|field| field.is_enforced && !field.has_elements);
        }
    }
}
