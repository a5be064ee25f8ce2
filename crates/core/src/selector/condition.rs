//! A selector as the condition of a write. Apply evaluates it together with the write, like `If-Match`.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::{Dialect, Filter};
use crate::collection::CollectionSpec;
use crate::content::Value;
use crate::level::Level;
use crate::path::Path;
use crate::rejection::{Refusal, Rejection};
use crate::slot::{HELD_DIVISOR, Slot};
use crate::state::ReadState;
use crate::view::{self, Answer, Lens};
use crate::writer::{Failure, Keyed};
use crate::{merge, types};

/// Bounds the memory of the parsed fields.
const FIELD_BYTES_MAX: usize = 2 << 20;
/// Short arrays take far more memory than their text. This many [values](crate::depth::tree_values) take about 100 MB.
const FIELD_VALUES_MAX: usize = 1_400_000;
/// One condition on this many bytes counts as reading one slot, which bounds the time of a batch.
const BYTES_PER_SLOT: usize = 8;

/// The Document must exist and match a selector.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WriteCondition {
    /// JSON text.
    pub selector: Bytes,
    /// The leader adds these, because apply cannot run merge functions.
    pub merged: Vec<MergedField>,
}

/// The result of a merge function for one field.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MergedField {
    /// Of the field's slot.
    pub fingerprint: u128,
    /// `None` if the fallback policy decides.
    pub value: Option<Value>,
}

impl WriteCondition {
    /// Validates a selector.
    ///
    /// # Errors
    /// As [`Filter::parse`].
    pub fn new(selector: &str, spec: &CollectionSpec) -> Result<Box<Self>, Rejection> {
        let condition = WriteCondition {
            selector: Bytes::copy_from_slice(selector.as_bytes()),
            merged: Vec::new(),
        };
        condition.filter(spec)?;
        Ok(Box::new(condition))
    }

    /// Compiles the selector.
    ///
    /// # Errors
    /// As [`Filter::parse`].
    pub fn filter(&self, spec: &CollectionSpec) -> Result<Filter, Rejection> {
        Filter::parse(&self.selector, Dialect::Condition, spec)
    }

    pub(crate) fn check<S: ReadState>(
        &self,
        keyed: &Keyed<'_, S>,
    ) -> Result<(), Failure<S::Error>> {
        if keyed.lens.level < Level::SELECTORS {
            let detail =
                "this region has not reached the feature level for selector conditions; try again";
            return Err(Refusal::NotInForce.because(detail.into()).into());
        }
        let filter = self.filter(keyed.lens.spec)?;
        let root: Slot = keyed.slot(&Path::root())?;
        let (mut slots, mut bytes) = (Vec::<(Path, Slot)>::new(), 0_usize);
        let mut restored: Result<(), Failure<S::Error>> = Ok(());
        keyed.scan_fields(&root, filter.field_paths(), &mut |path, mut slot| {
            if restored.is_ok() && bytes <= FIELD_BYTES_MAX && filter.needs(&path) {
                restored = keyed.restore(&path, &mut slot);
                bytes += 32
                    + path.as_bytes().len()
                    + slot.value_bytes().max(slot.held_bytes() / HELD_DIVISOR);
                slots.push((path, slot));
            }
        })?;
        restored?;
        slots.insert(0, (Path::root(), root));
        if bytes > FIELD_BYTES_MAX {
            let detail = format!(
                "the condition's fields exceed {FIELD_BYTES_MAX} bytes; name smaller fields, or use If-Match"
            );
            return Err(Rejection::TooLarge(detail).into());
        }
        let merged = self.merged.iter().filter_map(|field| field.value.as_ref());
        let merged_values: usize = merged
            .map(|value| crate::depth::tree_values(&value.data))
            .sum();
        if count_values(&slots) + merged_values > FIELD_VALUES_MAX {
            let detail = "the condition's fields have too many array elements; name smaller fields, or use If-Match";
            return Err(Rejection::TooLarge(detail.into()).into());
        }
        keyed
            .extent
            .read(bytes / BYTES_PER_SLOT * filter.conditions)
            .map_err(|_| {
                Rejection::TooLarge(
                    "the conditions examine too much data; simplify them, or split the batch"
                        .into(),
                )
            })?;
        self.evaluate(&filter, &keyed.lens, &mut slots)
            .map_err(|problem| Rejection::PreconditionFailed(problem.into()).into())
    }

    fn evaluate(
        &self,
        filter: &Filter,
        lens: &Lens<'_>,
        slots: &mut [(Path, Slot)],
    ) -> Result<(), &'static str> {
        if lens.spec.rules.merge.is_some() {
            let merged = BTreeMap::from_iter(
                self.merged
                    .iter()
                    .map(|field| (field.fingerprint, field.value.as_ref())),
            );
            for contest in merge::contests(lens, slots) {
                let fingerprint = view::fingerprint(std::slice::from_ref(&slots[contest.slot]));
                match merged.get(&fingerprint) {
                    Some(Some(value)) => contest.settle(slots, value),
                    Some(None) => {}
                    None => {
                        return Err(
                            "a field of the condition changed while it was being merged; try again",
                        );
                    }
                }
            }
        }
        match types::answer(lens, slots) {
            Answer::One(value) if filter.matches_text(&value.data) => Ok(()),
            Answer::One(_) => Err("the Document does not match the condition"),
            Answer::Absent => Err("the key does not exist"),
            // The write would replace versions that the condition has not examined.
            Answer::Several(_) => {
                Err("a field of the condition has siblings; resolve the conflict first")
            }
        }
    }
}

fn count_values(slots: &[(Path, Slot)]) -> usize {
    let versions = slots.iter().flat_map(|(_, slot)| &slot.siblings);
    let counts = versions.map(|version| match &version.content {
        crate::Content::Value(value) => crate::depth::tree_values(&value.data),
        crate::Content::Object | crate::Content::Tombstone => 0,
    });
    counts.sum()
}
