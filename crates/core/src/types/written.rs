//! Describes what an operation wrote, in terms of the value that readers see instead of slots.
//!
//! The description depends only on the log entry, so it is the same in every region and at any later time.

use std::sync::Arc;

use crate::path::Path;
use crate::{Content, Dot, Operation, SlotWrite, Value};

/// The most JSON that one byte of a string becomes, as in `\u0000`.
pub(super) const ESCAPE_BYTES: usize = 6;
/// The JSON of a step, without its path and value.
pub(super) const STEP_BYTES: usize = 128;

/// The steps of an operation, made one at a time. Together they can take many times the memory of their entry.
pub type Steps = Box<dyn Iterator<Item = Written> + Send + Sync>;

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
pub(super) fn of_slots(operation: &Arc<Operation>, dot: Dot, field: fn(&Path) -> String) -> Steps {
    of_writes(operation, move |write: &SlotWrite| {
        Some(Written {
            effect: effect(write, dot)?,
            field: field(write.path()),
        })
    })
}

/// The steps that `describe` makes of the writes, which stay encoded.
pub(super) fn of_writes(
    operation: &Arc<Operation>,
    describe: impl Fn(&SlotWrite) -> Option<Written> + Send + Sync + 'static,
) -> Steps {
    let (operation, mut offset): (Arc<Operation>, usize) = (Arc::clone(operation), 0);
    let described = std::iter::from_fn(move || -> Option<Option<Written>> {
        let (write, next) = operation.writes.read_at(offset)?;
        offset = next;
        Some(describe(&write))
    });
    Box::new(described.flatten())
}

/// Appends a retraction for each increment that does not count.
pub(super) fn with_discounts(operation: &Operation, steps: impl Fn() -> Steps) -> Steps {
    if !operation.merging.is_discounted {
        return steps();
    }
    let retractions = steps()
        .filter(|step: &Written| matches!(step.effect, WriteEffect::Increment(_)))
        .map(|step: Written| Written {
            field: step.field,
            effect: WriteEffect::Retract,
        });
    Box::new(steps().chain(retractions))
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
