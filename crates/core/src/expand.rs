//! What an intent means: the slot writes it becomes, given the state of its region.
//!
//! Runs once, where the write originates, inside apply; every other region applies the result. It may
//! therefore look at the collection's declared type and policy, which a remote apply never does.

use std::cell::Cell;
use std::sync::Arc;

use crate::entry::{Entry, Merging, Operation};
use crate::expiry;
use crate::extent::Extent;
use crate::field;
use crate::intent::{self, Action, Intent, Precondition, Rejection};
use crate::level::Level;
use crate::lifetime;
use crate::path::{PATH_BYTES_MAX, Path};
use crate::state::{ReadState, SlotName};
use crate::types;
use crate::view::{self, Lens};
pub use crate::writer::Failure;
use crate::writer::Keyed;

/// Turns an intent into an operation of `entry`, which is still being made. The operation has no writes when there was
/// nothing to do.
///
/// An intent has seen what earlier ones of its entry did to the state, whatever its context. (A context cannot say so: a
/// vector that covers the entry's dot covers all that its origin wrote before.) `extent` is what all intents of the
/// entry have come to. Before the next call, the caller applies an operation that has writes, and appends it to `entry`.
///
/// # Errors
/// [`Failure`].
pub fn expand<S: ReadState>(
    state: &S,
    lens: Lens<'_>,
    intent: &Intent,
    entry: &Entry,
    extent: &Extent,
) -> Result<Operation, Failure<S::Error>> {
    let applied = &entry.dependencies;
    let context = intent
        .context
        .as_ref()
        .map(|c| c.meet(applied))
        .filter(|c| !c.covers_all(applied));
    let keyed = Keyed {
        state,
        lens,
        root: SlotName {
            collection: intent.collection.clone(),
            key: intent.key.clone(),
            path: Path::root(),
        },
        context: context.as_ref().unwrap_or(applied),
        narrowed: context.is_some(),
        is_exclusive: intent.precondition == Some(Precondition::Absent),
        entry,
        extent,
        removals: Cell::default(),
    };
    let mut writes = types::expand(&keyed, intent, || {
        if let Some(condition) = &intent.condition {
            condition.check(&keyed)?;
        }
        let is_touch = intent.action == Action::Touch;
        (intent.precondition)
            .or(is_touch.then_some(Precondition::Present))
            .map_or(Ok(()), |precondition| demand(&keyed, precondition))
    })?;
    field::free_guarded(&keyed, &mut writes)?;
    let expires = expiry::decide(&keyed, intent, &mut writes)?;
    let merging = Merging {
        is_derived: intent.is_derived,
        ..lifetime::decide(&keyed, intent, &mut writes)?
    };
    // What was put there in several writes can be taken away in one.
    if writes
        .iter()
        .filter(|write| !write.deletes() && !write.sets_expiry())
        .filter(|write| entry.level < Level::EXACT_LIMITS || !write.path().is_root())
        .count()
        > intent::PARTS_MAX
        && lens.spec.data_type.limits_parts()
    {
        return Err(Rejection::TooLarge(format!("more than {} fields", intent::PARTS_MAX)).into());
    }
    if writes
        .iter()
        .any(|w| w.path().as_bytes().len() > PATH_BYTES_MAX)
    {
        let limit = format!("a field or element name is over {PATH_BYTES_MAX} bytes");
        return Err(Rejection::TooLarge(limit).into());
    }
    let removals = keyed.removals.take();
    let mut operation = Operation {
        collection: intent.collection.clone(),
        key: intent.key.clone(),
        lineage: types::lineage(&keyed, &writes)?.map(Arc::new),
        context: context.clone(),
        expires,
        merging,
        writes: writes.into(),
    };
    field::check_values(lens.spec, &operation)?;
    extent.write(&operation)?;
    removals.put_into(&mut operation, extent)?;
    keyed.note_write(&operation)?;
    Ok(operation)
}

fn demand<S: ReadState>(
    keyed: &Keyed<'_, S>,
    precondition: Precondition,
) -> Result<(), Failure<S::Error>> {
    let needs_fingerprint = matches!(precondition, Precondition::Matches(_));
    let (present, fingerprint) = match keyed.summary(needs_fingerprint)? {
        Some(summary) => (summary.present_slots > 0, summary.fingerprint),
        None => examine(keyed).map(|(present, fingerprint)| (present, Some(fingerprint)))?,
    };
    let (holds, problem) = match precondition {
        Precondition::Matches(tag) => (
            fingerprint == Some(tag),
            "the key has changed since it was read; read it again, then retry",
        ),
        Precondition::Absent => (!present, "the key already exists"),
        Precondition::Present => (present, "the key does not exist"),
    };
    if holds {
        Ok(())
    } else {
        Err(Rejection::PreconditionFailed(problem.into()).into())
    }
}

/// Reads the whole key. Returns whether it is present, and its fingerprint.
fn examine<S: ReadState>(keyed: &Keyed<'_, S>) -> Result<(bool, u128), Failure<S::Error>> {
    let root = [(Path::root(), keyed.slot(&Path::root())?)];
    let (mut present, mut fingerprint) = (
        types::is_present(&keyed.lens, &root),
        view::fingerprint(&root),
    );
    let mut text = crate::text::Text::default();
    keyed.scan_key(&root[0].1, &mut |path, slot| {
        let one = [(path, slot)];
        if keyed.lens.spec.data_type == crate::DataType::Text {
            text.add_outline(&one);
        } else {
            // Any other key is present if one of its slots alone makes it so.
            present = present || types::is_present(&keyed.lens, &one);
        }
        fingerprint = view::extend_fingerprint(fingerprint, &one);
    })?;
    present |= text.is_present();
    Ok((present, fingerprint))
}
