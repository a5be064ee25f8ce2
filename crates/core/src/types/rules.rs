//! What a data type has to say.

use std::any::Any;
use std::borrow::Cow;
use std::sync::Arc;

use super::fields;
use super::written::{self, Steps};
use crate::content::Value;
use crate::entry::{Operation, SlotWrite};
use crate::ids::Dot;
use crate::intent::Action;
use crate::path::Path;
use crate::provenance::Lineage;
use crate::rejection::Rejection;
use crate::slot::Slot;
use crate::state::ReadState;
use crate::view::{Answer, Lens, Sibling};
use crate::writer::{Failure, Keyed, Writes};

/// A data type. `slots` are always all slots of one key, in path order.
pub(super) trait Rules {
    /// An action that is no delete, read and checked.
    type Change: Any + Send + Sync;

    /// Whether the root slot is all there is of a key.
    const IS_ONE_SLOT: bool;
    /// Whether concurrent writes always merge, so that no policy is asked.
    const MERGES: bool;
    /// Whether a PUT must be JSON.
    const PUTS_JSON: bool = false;
    /// Whether the root has no version of its own, and so needs a mark to carry an expiry.
    const HAS_EXPIRY_MARKS: bool = false;
    /// Whether a write to an expired key first deletes the key, instead of sweeping it.
    const PURGES_EXPIRED: bool = false;
    /// Whether apply drafts the type's operations from commands. A draft clears expired keys itself.
    const HAS_DRAFTS: bool = false;
    /// Whether one intent may write at most [`crate::intent::PARTS_MAX`] slots.
    const LIMITS_PARTS: bool = true;

    // The methods of `DataType` with the same names describe these.
    const HAS_SUMS: bool = false;
    const HAS_ELEMENTS: bool = false;
    const CAN_BE_REFERENCED: bool = false;
    const HAS_KEY_INDEX: bool = false;
    const HAS_OWN_FIELD_INDEX: bool = false;
    const LIMITS_EXPIRY: bool = true;
    const PUTS_MANY_VALUES: bool = false;

    /// Reads an action that is no delete, and checks all that needs no state.
    fn parse(action: &Action) -> Result<Self::Change, Rejection>;

    /// The same for an action as a client has sent it.
    fn check(action: &Action) -> Result<Self::Change, Rejection> {
        Self::parse(action)
    }

    /// The slot writes of a change.
    fn change<S: ReadState>(keyed: &Keyed<'_, S>, change: &Self::Change) -> Writes<S>;

    /// The slot writes of a delete; none when there is nothing to delete.
    fn delete<S: ReadState>(keyed: &Keyed<'_, S>) -> Writes<S>;

    /// The slot writes that carry another expiry of a key that is there, beside the mark that [`crate::expiry`] adds.
    fn touch<S: ReadState>(_keyed: &Keyed<'_, S>) -> Writes<S> {
        Ok(Vec::new())
    }

    /// What these writes say of the document that they belong to.
    fn lineage<S: ReadState>(
        _keyed: &Keyed<'_, S>,
        _writes: &[SlotWrite],
    ) -> Result<Option<Lineage>, Failure<S::Error>> {
        Ok(None)
    }

    /// The slots without the versions that belong to an earlier incarnation of the key.
    fn current(slots: &[(Path, Slot)]) -> Cow<'_, [(Path, Slot)]> {
        Cow::Borrowed(slots)
    }

    /// Whether a reader finds the key.
    fn is_present(lens: &Lens<'_>, slots: &[(Path, Slot)]) -> bool;

    /// What a reader gets of a key that is present.
    fn answer(lens: &Lens<'_>, slots: &[(Path, Slot)]) -> Answer;

    /// The answer as a list of siblings, whether there are several or not.
    fn siblings(lens: &Lens<'_>, slots: &[(Path, Slot)]) -> Vec<Sibling> {
        match Self::is_present(lens, slots).then(|| Self::answer(lens, slots)) {
            None | Some(Answer::Absent) => vec![],
            Some(Answer::One(value)) => vec![Self::whole(lens, slots, value)],
            Some(Answer::Several(siblings)) => siblings,
        }
    }

    /// The whole value as a sibling.
    fn whole(lens: &Lens<'_>, slots: &[(Path, Slot)], value: Value) -> Sibling {
        fields::newest(fields::winners(lens, slots), slots, value)
    }

    /// A merged value, followed by the versions of its fields that the policy keeps.
    fn merged(
        lens: &Lens<'_>,
        slots: &[(Path, Slot)],
        text: String,
        mut kept: Vec<Sibling>,
    ) -> Answer {
        if kept.is_empty() {
            return Answer::One(Value::json(text));
        }
        kept.insert(0, Self::whole(lens, slots, Value::json(text)));
        Answer::Several(kept)
    }

    /// What an operation wrote, for the change feed.
    fn describe(operation: &Arc<Operation>, dot: Dot) -> Steps {
        written::of_slots(operation, dot, Self::field)
    }

    /// The most bytes of JSON that a slot's value takes in its step. Most values are shown unchanged or in Base64.
    fn described_bytes(_: &Path, value: &[u8]) -> usize {
        value.len().div_ceil(3) * 4
    }

    /// The field that a slot belongs to, as a JSON Pointer.
    fn field(path: &Path) -> String {
        path.pointer()
    }
}
