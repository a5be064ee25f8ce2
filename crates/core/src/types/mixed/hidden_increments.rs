//! Gives a ledger row to increments that a concurrent non-numeric value hides; from level 10 on.
//!
//! Only versions have rows. The increments' origin therefore writes their sum as a *ledger note*: a version whose context omits the
//! slot's values, so that all regions derive the same row.
//!
//! Invariant: a note is never visible and replaces no client's version, so it changes no read.

use super::decimal::Decimal;
use super::{Kind, element, numbers};
use crate::retries::Retracted;
use crate::state::SlotName;
use crate::{
    Content, Entry, Operation, Path, ReplicaId, Slot, SlotWrite, Timestamp, Value, Version,
};

/// A region's note replaces its earlier ones, unless they follow one of its own values. This bounds the slot in that case.
const NOTES_MAX: usize = 8;

/// Whether a slot has increments that readers cannot see.
#[must_use]
pub fn are_in(path: &Path, slot: &Slot) -> bool {
    slot.counter.is_live()
        && matches!(Kind::of(path), Some(Kind::String | Kind::Hash))
        && element::latest_value(slot)
            .is_some_and(|value| !numbers::float(&value).is_some_and(f64::is_finite))
}

/// The operation with which `entry` notes the hidden increments of some origins, unless its region has already done so.
#[must_use]
pub fn note(
    entry: &Entry,
    at: &SlotName,
    mut slot: Slot,
    is_own: impl Fn(ReplicaId) -> bool,
) -> Option<Operation> {
    slot.counter.contributions.retain(|sum| is_own(sum.replica));
    slot.counter
        .discounts
        .retain(|discount| is_own(discount.replica));
    if slot.is_damaged || !are_in(&at.path, &slot) {
        return None;
    }
    let content = Content::Value(Value {
        media: Some("text/plain".into()),
        data: Decimal::of(&slot.counter).text().into(),
    });
    let (notes, others): (Vec<&Version>, Vec<&Version>) = slot.siblings.iter().partition(|v| {
        v.dot.replica == entry.dot.replica && v.provenance.retracted == Some(Retracted::Removed)
    });
    if notes.len() >= NOTES_MAX || notes.iter().any(|v| v.content == content) {
        return None;
    }
    let context = entry.dependencies.iter().map(|(replica, seq)| {
        let of_origin = others.iter().filter(|v| v.dot.replica == replica);
        (
            replica,
            of_origin.fold(seq, |seq, v| seq.min(v.dot.seq.saturating_sub(1))),
        )
    });
    let earliest_ms = others.iter().map(|v| v.written().millis()).min()?;
    let mut operation = at.operation(vec![SlotWrite::Assign {
        path: at.path.clone(),
        content,
        clear: false,
        creates: false,
        births: Default::default(),
        keeps: Default::default(),
    }]);
    operation.context = Some(context.filter(|(_, seq)| *seq > 0).collect());
    operation.merging.is_derived = true;
    operation.merging.ledger_note = Some(Timestamp::from_millis(earliest_ms.saturating_sub(1)));
    Some(operation)
}
