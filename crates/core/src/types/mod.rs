//! Data types, one file each: which actions a type takes, which slots they write, what a reader gets.
//!
//! A type implements [`rules::Rules`] and has a line in `with_rules!`, the one `match`. Other rooms ask here.

mod bulk;
mod counter;
mod document;
mod element;
mod fields;
mod map;
pub mod mixed;
mod parse;
mod register;
mod revisions;
mod rules;
mod set;
#[cfg(test)]
mod tests;
mod text;
mod written;

use std::borrow::Cow;
use std::sync::Arc;

pub use self::counter::{counter_change, counter_terms};
pub use self::document::is_document_merge;
pub(crate) use self::document::{Parent, members, purge as purge_document, written_field};
pub use self::map::{FieldKind, field_kinds};
pub(crate) use self::revisions::only_by_couch;
use self::rules::Rules;
pub use self::written::{Steps, WriteEffect, Written};
use crate::collection::DataType;
use crate::content::Content;
use crate::entry::{Operation, SlotWrite};
use crate::ids::Dot;
use crate::intent::{Action, Intent, Parsed};
use crate::path::Path;
use crate::provenance::Lineage;
use crate::rejection::Rejection;
use crate::slot::Slot;
use crate::state::ReadState;
use crate::view::{Answer, Lens, Sibling};
use crate::writer::{Failure, Keyed, Writes};

/// Evaluates an expression in which `$T` names the rules of a data type.
#[rustfmt::skip]
macro_rules! with_rules {
    ($data_type:expr, $T:ident => $body:expr) => {
        match $data_type {
            DataType::Register => { type $T = register::Register; $body }
            DataType::Document => { type $T = document::Document; $body }
            DataType::Counter => { type $T = counter::Counter; $body }
            DataType::Set => { type $T = set::Set; $body }
            DataType::Map => { type $T = map::Map; $body }
            DataType::Revisions => { type $T = revisions::Revisions; $body }
            DataType::Text => { type $T = text::Text; $body }
            DataType::Mixed => { type $T = mixed::Mixed; $body }
        }
    };
}

/// Exposes constants of [`Rules`] as methods, so that shared code asks for a capability instead of naming a type.
macro_rules! capabilities {
    ($($(#[$doc:meta])* $method:ident = $constant:ident;)*) => {
        impl DataType {$(
            $(#[$doc])*
            #[must_use]
            pub const fn $method(self) -> bool {
                with_rules!(self, T => T::$constant)
            }
        )*}
    };
}

capabilities! {
    /// Whether the root slot is all there is of a key.
    is_one_slot = IS_ONE_SLOT;
    /// Whether concurrent writes always merge, so that no policy is asked.
    merges = MERGES;
    /// Whether a PUT must be JSON.
    puts_json = PUTS_JSON;
    /// Whether the root has no version of its own, and so needs a mark to carry an expiry.
    has_expiry_marks = HAS_EXPIRY_MARKS;
    /// Whether a write to an expired key first deletes the key: see [`crate::expiry::make_way`].
    purges_expired = PURGES_EXPIRED;
    /// Whether the type has an `increment` operation.
    has_sums = HAS_SUMS;
    /// Whether the type has an `add` operation, whose elements are removed without a tombstone.
    has_elements = HAS_ELEMENTS;
    /// Whether a `references` constraint may name a collection of this type.
    can_be_referenced = CAN_BE_REFERENCED;
    /// Whether every collection has an index of its keys, even without rules.
    has_key_index = HAS_KEY_INDEX;
    /// Whether the type indexes declared fields itself, outside the catalog's indexes.
    has_own_field_index = HAS_OWN_FIELD_INDEX;
    /// Whether an expiry may be at most [`crate::expiry::AFTER_MS_MAX`] ahead.
    limits_expiry = LIMITS_EXPIRY;
    /// Whether a put in a batch holds many values, so that the size limit of one does not apply.
    puts_many_values = PUTS_MANY_VALUES;
}

impl DataType {
    /// Whether an action results from a draft, which has already cleared the key if it had expired.
    #[must_use]
    pub fn is_drafted(self, action: &Action) -> bool {
        action.logged_ops().is_some() && with_rules!(self, T => T::HAS_DRAFTS)
    }

    pub(crate) const fn limits_parts(self) -> bool {
        with_rules!(self, T => T::LIMITS_PARTS)
    }

    /// The slots without the versions that belong to a replaced object. Slots below a deleted object are unchanged.
    #[must_use]
    pub fn current(self, slots: &[(Path, Slot)]) -> Cow<'_, [(Path, Slot)]> {
        with_rules!(self, T => T::current(slots))
    }

    /// The field that a slot belongs to, as a JSON Pointer.
    #[must_use]
    pub fn field(self, path: &Path) -> String {
        with_rules!(self, T => T::field(path))
    }
}

impl Action {
    /// Checks all that needs no state: shape, type, size. Answers with what it read, for [`Intent::parsed`].
    ///
    /// # Errors
    /// The [`Rejection`] that applying it would end in.
    pub fn check(&self, data_type: DataType) -> Result<Parsed, Rejection> {
        match self {
            Action::Check | Action::Touch if !data_type.has_plain_keys() => {
                return Err(parse::mismatch(self, data_type, "its own protocol"));
            }
            Action::Delete | Action::Check | Action::Touch => return Ok(Parsed::default()),
            Action::Drop { .. } => return Err(parse::mismatch(self, data_type, "DELETE")),
            Action::Put(_)
            | Action::Patch(_)
            | Action::Ops(_)
            | Action::Redis(_)
            | Action::Transfer(_) => {}
        }
        Ok(with_rules!(data_type, T => Parsed(Some(Arc::new(T::check(self)?)))))
    }
}

/// The slot writes of an intent. A fault of its action is told before one of its `precondition`.
pub(crate) fn expand<S: ReadState>(
    keyed: &Keyed<'_, S>,
    intent: &Intent,
    precondition: impl FnOnce() -> Result<(), Failure<S::Error>>,
) -> Writes<S> {
    with_rules!(keyed.lens.spec.data_type, T => expand_as::<T, S>(keyed, intent, precondition))
}

fn expand_as<T: Rules, S: ReadState>(
    keyed: &Keyed<'_, S>,
    intent: &Intent,
    precondition: impl FnOnce() -> Result<(), Failure<S::Error>>,
) -> Writes<S> {
    match intent.action {
        Action::Delete => return precondition().and_then(|()| T::delete(keyed)),
        Action::Check => return precondition().map(|()| Vec::new()),
        Action::Touch => return precondition().and_then(|()| T::touch(keyed)),
        Action::Drop { .. } => {
            return Err(
                parse::mismatch(&intent.action, keyed.lens.spec.data_type, "DELETE").into(),
            );
        }
        Action::Put(_)
        | Action::Patch(_)
        | Action::Ops(_)
        | Action::Redis(_)
        | Action::Transfer(_) => {}
    }
    let change = match intent.parsed.0.as_ref().and_then(|any| any.downcast_ref()) {
        Some(change) => change,
        None => &T::parse(&intent.action)?,
    };
    precondition()?;
    T::change(keyed, change)
}

/// What these writes say of the document that they belong to.
pub(crate) fn lineage<S: ReadState>(
    keyed: &Keyed<'_, S>,
    writes: &[SlotWrite],
) -> Result<Option<Lineage>, Failure<S::Error>> {
    with_rules!(keyed.lens.spec.data_type, T => T::lineage(keyed, writes))
}

/// Whether a reader finds the key. `slots` are all slots of the key in path order.
#[must_use]
pub fn is_present(lens: &Lens<'_>, slots: &[(Path, Slot)]) -> bool {
    with_rules!(lens.spec.data_type, T => T::is_present(lens, slots))
}

/// What a reader gets.
#[must_use]
pub fn answer(lens: &Lens<'_>, slots: &[(Path, Slot)]) -> Answer {
    if !is_present(lens, slots) {
        return Answer::Absent;
    }
    with_rules!(lens.spec.data_type, T => T::answer(lens, slots))
}

/// The same as a list of siblings, whether there are several or not. Registers list every stored one.
#[must_use]
pub fn siblings(lens: &Lens<'_>, slots: &[(Path, Slot)]) -> Vec<Sibling> {
    with_rules!(lens.spec.data_type, T => T::siblings(lens, slots))
}

/// What an operation wrote, step by step. `dot` is that of its versions.
pub fn describe(data_type: DataType, operation: &Arc<Operation>, dot: Dot) -> Steps {
    let steps = || -> Steps { with_rules!(data_type, T => T::describe(operation, dot)) };
    written::with_discounts(operation, steps)
}

/// About the most bytes of JSON that the step for a write takes.
#[must_use]
pub fn described_bytes(data_type: DataType, write: &SlotWrite) -> usize {
    let mut bytes: usize =
        written::STEP_BYTES + written::ESCAPE_BYTES * write.path().as_bytes().len();
    if let SlotWrite::Assign {
        path,
        content: Content::Value(value),
        ..
    } = write
    {
        bytes += with_rules!(data_type, T => T::described_bytes(path, &value.data));
    }
    bytes
}
