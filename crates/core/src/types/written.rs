//! Describes what an operation wrote, in terms of the value that readers see instead of slots.
//!
//! The description depends only on the log entry, so it is the same in every region and at any later time.

use crate::path::Path;
use crate::{Content, Dot, Operation, SlotWrite, Value};

/// One step of an operation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Written {
    /// A JSON Pointer. Empty for the whole value.
    pub field: String,
    /// What happened there.
    pub effect: WriteEffect,
}

/// What a step does to its field.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WriteEffect {
    /// Replaces the field.
    Set(Value),
    /// Removes what the writer saw in the field.
    Remove,
    /// Adds an element to a set.
    AddElement(Value),
    /// Removes an element from a set.
    RemoveElement(Value),
    /// Adds a JSON number to a counter.
    Increment(Value),
    /// Applies a Yjs update.
    Update(Value),
    /// Cancels a duplicate of a retried request.
    Retract,
}

/// Describes each slot write on its own.
pub(super) fn of_slots(
    operation: &Operation,
    dot: Dot,
    field: fn(&Path) -> String,
) -> Vec<Written> {
    let steps = operation.writes.stream().filter_map(|write| {
        Some(Written {
            effect: effect(&write, dot)?,
            field: field(write.path()),
        })
    });
    steps.collect()
}

/// Appends a retraction for each increment that does not count.
pub(super) fn with_discounts(operation: &Operation, mut steps: Vec<Written>) -> Vec<Written> {
    if operation.merging.is_discounted {
        let increments = steps
            .iter()
            .filter(|step| matches!(step.effect, WriteEffect::Increment(_)));
        let mut retractions = Vec::from_iter(increments.map(|step| Written {
            field: step.field.clone(),
            effect: WriteEffect::Retract,
        }));
        steps.append(&mut retractions);
    }
    steps
}

pub(super) fn of_whole(effect: WriteEffect) -> Written {
    Written {
        field: String::new(),
        effect,
    }
}

/// `None` for bookkeeping: expiry marks, escrow transfers, and marks of objects that already existed.
pub(super) fn effect(write: &SlotWrite, dot: Dot) -> Option<WriteEffect> {
    let element = |path: &Path| path.segments().pop().map(Value::json);
    match write {
        SlotWrite::Assign {
            content,
            clear,
            creates,
            births,
            ..
        } => match content {
            Content::Value(value) => Some(WriteEffect::Set(value.clone())),
            Content::Tombstone => Some(WriteEffect::Remove),
            Content::Object => {
                let is_new = *clear || (*creates && births.iter().all(|birth| birth == dot));
                is_new.then(|| WriteEffect::Set(Value::json("{}")))
            }
        },
        SlotWrite::Add { path, .. } | SlotWrite::Reset { path, .. }
            if crate::rights::is_gift(path) =>
        {
            None
        }
        SlotWrite::Mark { path } => element(path).map(WriteEffect::AddElement),
        SlotWrite::Drop { path } => element(path).map(WriteEffect::RemoveElement),
        SlotWrite::Add { delta, .. } => {
            Some(WriteEffect::Increment(Value::json(delta.to_string())))
        }
        SlotWrite::Collect { .. } => None,
        SlotWrite::Reset { .. } | SlotWrite::Sweep { .. } | SlotWrite::DropElements { .. } => {
            Some(WriteEffect::Remove)
        }
        SlotWrite::Retract { .. } => Some(WriteEffect::Retract),
    }
}
