//! Registers: any JSON value or bytes in one slot, replaced as a whole.

use super::parse::mismatch;
use super::rules::Rules;
use crate::collection::DataType;
use crate::content::{Content, Value};
use crate::intent::Action;
use crate::path::Path;
use crate::rejection::Rejection;
use crate::slot::{Slot, Version};
use crate::state::ReadState;
use crate::view::{Answer, Lens, Sibling, choose, distinct, root, sibling};
use crate::writer::{Keyed, Writes};

pub(super) struct Register;

impl Rules for Register {
    type Change = Value;
    const IS_ONE_SLOT: bool = true;
    const MERGES: bool = false;

    fn parse(action: &Action) -> Result<Value, Rejection> {
        let Action::Put(value) = action else {
            return Err(mismatch(action, DataType::Register, "PUT"));
        };
        if value.media.is_none() {
            serde_json::from_slice::<serde::de::IgnoredAny>(&value.data)
                .map_err(|e| Rejection::InvalidValue(format!("the body is not JSON: {e}")))?;
        }
        Ok(value.clone())
    }

    fn change<S: ReadState>(keyed: &Keyed<'_, S>, value: &Value) -> Writes<S> {
        let slot = keyed.slot(&Path::root())?;
        let content = Content::Value(value.clone());
        Ok(vec![keyed.assign(Path::root(), &slot, content)])
    }

    fn touch<S: ReadState>(keyed: &Keyed<'_, S>) -> Writes<S> {
        let mut slots = [(Path::root(), keyed.slot(&Path::root())?)];
        if let Answer::One(shown) = Register::answer(&keyed.lens, &slots) {
            keyed.restore_shown(&Path::root(), &mut slots[0].1, &shown.data)?;
        }
        let is_merged = keyed.lens.spec.rules.merge.is_some() && slots[0].1.siblings.len() > 1;
        match Register::answer(&keyed.lens, &slots) {
            Answer::One(value) if !is_merged => Register::change(keyed, &value),
            _ => Err(Rejection::PreconditionFailed(
                "the key has several versions; read it, and PUT the value with the new expiry"
                    .into(),
            )
            .into()),
        }
    }

    fn delete<S: ReadState>(keyed: &Keyed<'_, S>) -> Writes<S> {
        let slot = keyed.slot(&Path::root())?;
        if !keyed.sees_live(&slot) {
            return Ok(vec![]);
        }
        Ok(vec![keyed.assign(Path::root(), &slot, Content::Tombstone)])
    }

    fn is_present(lens: &Lens<'_>, slots: &[(Path, Slot)]) -> bool {
        only_value(slots).is_some()
            || root(slots).is_some_and(|slot| choose(lens, slot).winner.is_some())
    }

    fn answer(lens: &Lens<'_>, slots: &[(Path, Slot)]) -> Answer {
        if let Some(value) = only_value(slots) {
            return Answer::One(value.clone());
        }
        let Some(choice) = root(slots).map(|slot| choose(lens, slot)) else {
            return Answer::Absent;
        };
        match (choice.shown.as_slice(), choice.winner) {
            ([_, _, ..], _) => Answer::Several(choice.shown.into_iter().map(sibling).collect()),
            (
                _,
                Some(Version {
                    content: Content::Value(value),
                    ..
                }),
            ) => Answer::One(value.clone()),
            _ => Answer::Absent,
        }
    }

    /// Every stored version, also those that the policy hides.
    fn siblings(lens: &Lens<'_>, slots: &[(Path, Slot)]) -> Vec<Sibling> {
        let stored: Vec<&Version> = root(slots).into_iter().flat_map(Slot::visible).collect();
        distinct(lens, &stored).into_iter().map(sibling).collect()
    }
}

/// The value of a key that has one version, as most have: every policy shows it.
fn only_value(slots: &[(Path, Slot)]) -> Option<&Value> {
    match &root(slots)?.siblings[..] {
        [
            Version {
                content: Content::Value(value),
                provenance,
                ..
            },
        ] if provenance.retracted.is_none() => Some(value),
        _ => None,
    }
}
