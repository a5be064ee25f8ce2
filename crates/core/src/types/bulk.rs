//! Deletes a large key with one sweep, instead of one write for each element.
//!
//! A sweep removes only what its context covers, so concurrent writes survive. It leaves no tombstones.

use super::mixed::Kind;
use crate::retries::is_mark;
use crate::state::ReadState;
use crate::writer::{Failure, Keyed};
use crate::{Level, Path, Slot, SlotWrite, VersionVector};

/// A sweep leaves a trace to clean up, which costs more than dropping a few elements.
const ELEMENTS_MIN: u64 = 1024;
/// A key of this size keeps its tombstones, so that the ledger reports concurrent updates.
const TOMBSTONES_MAX: u64 = 10_000;
/// So many do not fit into an entry, so the delete is rejected, and further ones need no memory.
const RESETS_MAX: usize = 1 << 20;

/// The writes of a delete. They must precede the operation's other writes.
pub(super) struct Delete {
    pub(super) writes: Vec<SlotWrite>,
}

impl Delete {
    pub(super) fn new() -> Delete {
        // An entry that starts with a sweep would count as garbage collection, not as a client's write.
        let writes = vec![
            SlotWrite::Drop { path: Path::root() },
            SlotWrite::Sweep {
                path: Path::root(),
                tombstones: VersionVector::new(),
            },
        ];
        Delete { writes }
    }

    /// A sweep leaves counters alone, so each needs its own write.
    pub(super) fn reset(&mut self, path: Path, slot: &Slot) {
        if slot.counter.is_live() && self.writes.len() < RESETS_MAX {
            let floors = slot.counter.floors();
            self.writes.push(SlotWrite::Reset { path, floors });
        }
    }
}

/// Whether a key is large enough. `has_values` says that some of its elements would otherwise get a tombstone.
pub(super) fn is_large(elements: u64, has_values: bool) -> bool {
    if has_values {
        elements > TOMBSTONES_MAX
    } else {
        elements >= ELEMENTS_MIN
    }
}

/// The writes that delete a key, if it is large. Unless `updates_win` against deletes, values need their tombstones.
pub(super) fn delete<S: ReadState>(
    keyed: &Keyed<'_, S>,
    updates_win: bool,
) -> Result<Option<Vec<SlotWrite>>, Failure<S::Error>> {
    if keyed.entry.level < Level::BULK_DELETES || keyed.narrowed {
        return Ok(None);
    }
    let (mut delete, mut elements, mut has_values) = (Delete::new(), 0_u64, false);
    let mut visit = |path: Path, slot: Slot| {
        elements += u64::from(slot.has_live_sibling() || slot.counter.is_live());
        has_values |= !(Kind::is_conflict_free(&path) || slot.siblings.iter().all(is_mark));
        delete.reset(path, &slot);
    };
    keyed
        .state
        .each_below(&keyed.root, &mut visit)
        .map_err(Failure::State)?;
    // Settling moves a repeated write to its first place in the entry, which could be before the sweep.
    let is_swept = is_large(elements, has_values)
        && (updates_win || !has_values)
        && keyed.entry.operations_on(&keyed.root).next().is_none();
    Ok(is_swept.then_some(delete.writes))
}
