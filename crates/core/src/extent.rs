//! How much the intents of one entry may come to: limits of the format, equal in every region.
//!
//! Little can mean much. A field is stored under its whole path, so a long name above many short fields is written
//! with each of them; a document is read whole, however little is put in its place. What came of it would be in the
//! log for good, too large for links and for the memory of every node that applies it.

mod removals;

use std::cell::Cell;

pub(crate) use self::removals::Removals;
use crate::allowance::Allowance;
use crate::content::Content;
use crate::counter::Fraction;
use crate::entry::{Entry, Merging, Operation, SETTLED_WRITE_BYTES, SlotWrite};
use crate::intent::PARTS_MAX;
use crate::level::Level;
use crate::path::Path;
use crate::rejection::Rejection;
use crate::slot::{Slot, Version};
use crate::state::{ReadState, SlotName};
use crate::summary::Summaries;

/// Largest entry, well below the 64 MiB that links take. The largest request, of the shortest fields, comes to 47 MiB.
pub const ENTRY_BYTES_MAX: usize = 48 << 20;
/// Most slots that an entry reads to find out what it replaces.
pub const SLOTS_READ_MAX: usize = 4 << 20;
/// Most versions of one region that stand side by side in a slot.
pub const VERSIONS_MAX: usize = 64;
/// Most bytes of their values. A slot is one record, which each write of it writes anew, and which is sent whole to a node
/// that takes the state over: those of all 16 regions that a store may have come to 48 MiB.
pub const VERSIONS_BYTES_MAX: usize = 3 << 20;
/// How many times as long as the text that says them all paths of an intent may be together. What a command can become
/// is then bounded by its bytes.
const PATHS_PER_TEXT_MAX: usize = 64;
/// What a write takes beside its path and value; and what a vector does for a replica id.
const FRAMING_BYTES: usize = 16;
/// What a counter's reset says of one origin.
const FLOOR_BYTES: usize = 48;
/// The memory of a decoded removal in a growing list, beside two copies of its bytes in the entry.
const DECODED_REMOVAL_BYTES: usize = 208;
/// The most memory that the removals of one entry take below level 10, where they stay decoded. Few paths are shorter than 4 bytes.
pub const REMOVALS_MEMORY_MAX: usize = ENTRY_BYTES_MAX / (FRAMING_BYTES + 4) * SETTLED_WRITE_BYTES;

/// The work of reading a slot, beside its values. Work is counted in the bytes that take about as long to process.
pub const READ_WORK: usize = 128;
/// The work of writing a slot, beside its key and value.
pub const WRITE_WORK: usize = 512;
/// The work after which a command skips its remaining requests or entries.
pub const COMMAND_WORK_MAX: usize = 16 << 20;

/// The work of writing so many slots of an operation's key.
pub(crate) fn write_work(operation: &Operation, slots: usize) -> usize {
    slots * (WRITE_WORK + operation.key.as_bytes().len())
}

/// What the intents of one entry have come to so far.
#[derive(Debug, Default)]
pub struct Extent {
    bytes: Cell<usize>,
    slots_read: Cell<usize>,
    work: Cell<usize>,
    pub(crate) summaries: Summaries,
    decoded_bytes: Cell<usize>,
    /// Limits `decoded_bytes`. Unlimited in apply.
    allowance: Allowance,
}

impl Extent {
    /// For a dry run, which also limits the memory of removals that stay decoded. The caller already holds `held_bytes` of the allowance.
    #[must_use]
    pub fn within(allowance: Allowance, held_bytes: usize) -> Extent {
        Extent {
            decoded_bytes: Cell::new(held_bytes),
            allowance,
            ..Extent::default()
        }
    }

    /// Adds what `other` has written and read.
    ///
    /// # Errors
    /// If the sum exceeds the limits of an entry.
    pub fn include(&self, other: &Extent) -> Result<(), Rejection> {
        self.add(other.bytes.get())?;
        self.read(other.slots_read.get())
    }

    /// A separate count for the removals of one operation or field. The memory that `self` holds still counts.
    pub(crate) fn for_removals(&self) -> Extent {
        Extent::within(self.allowance, self.decoded_bytes.get())
    }

    /// Counts removals that take `bytes` in the entry.
    pub(crate) fn add_removals(&self, count: usize, bytes: usize) -> Result<(), Rejection> {
        // Apply holds the removals even if it then rejects the entry.
        self.hold_removals(count, bytes)?;
        self.add(bytes)
    }

    /// Counts only the memory of such removals.
    fn hold_removals(&self, count: usize, bytes: usize) -> Result<(), Rejection> {
        self.hold(count * DECODED_REMOVAL_BYTES + 2 * bytes)
    }

    /// Counts memory that lasts until the operation is complete.
    pub(crate) fn hold(&self, more: usize) -> Result<(), Rejection> {
        self.decoded_bytes.set(self.decoded_bytes.get() + more);
        self.allowance.check(self.decoded_bytes.get())
    }

    /// About the size of the entry so far.
    pub fn bytes(&self) -> usize {
        self.bytes.get()
    }

    /// The work since the last call. It decides where a command ends, so counting differently needs a new level.
    pub fn take_work(&self) -> usize {
        self.work.take()
    }

    pub(crate) fn spend(&self, work: usize) {
        self.work.set(self.work.get().saturating_add(work));
    }

    /// Counts the values of a slot that a scan has read.
    pub(crate) fn load(&self, slot: &Slot) {
        self.spend(slot.value_bytes());
    }

    /// Counts an operation.
    ///
    /// # Errors
    /// If the entry becomes too large.
    pub fn write(&self, operation: &Operation) -> Result<(), Rejection> {
        self.add(size(operation))
    }

    /// Counts a write without a value.
    pub(crate) fn add_path(&self, path: &Path) -> Result<(), Rejection> {
        self.add_removals(1, FRAMING_BYTES + path.as_bytes().len())
    }

    /// Counts bytes of the entry.
    pub(crate) fn add(&self, more: usize) -> Result<(), Rejection> {
        self.spend(more);
        let bytes = self.bytes.get() + more;
        self.bytes.set(bytes);
        if bytes > ENTRY_BYTES_MAX {
            let problem = format!(
                "the write is larger than {ENTRY_BYTES_MAX} bytes, counting each field with its full path; split it"
            );
            return Err(Rejection::TooLarge(problem));
        }
        Ok(())
    }

    /// Counts slots that were read.
    pub(crate) fn read(&self, slots: usize) -> Result<(), Rejection> {
        self.spend(slots.saturating_mul(READ_WORK));
        let slots_read = self.slots_read.get() + slots;
        self.slots_read.set(slots_read);
        if slots_read > SLOTS_READ_MAX {
            let problem = format!(
                "the write replaces or checks more than {SLOTS_READ_MAX} fields, deleted ones included: split it"
            );
            return Err(Rejection::TooLarge(problem));
        }
        Ok(())
    }
}

/// About the bytes of the write that resets a slot's counter, if it needs one.
pub(crate) fn reset_bytes(path: &Path, slot: &Slot) -> usize {
    match slot.counter.floors().len() {
        0 => 0,
        floors => FRAMING_BYTES + path.as_bytes().len() + floors * FLOOR_BYTES,
    }
}

/// Refuses an entry that leaves many versions of its own region side by side in a slot. Only a context that one client
/// repeats for ever does so: whoever writes without one has seen all that the region has. `state` is the origin's, with
/// the entry applied; what regions write at the same time is never refused. `most_siblings` is the largest number of
/// versions in a slot that the entry has stored.
///
/// # Errors
/// When the state cannot be read.
pub fn check_versions<S: ReadState>(
    state: &S,
    entry: &Entry,
    most_siblings: usize,
) -> Result<Result<(), Rejection>, S::Error> {
    let narrowed = entry.operations.iter().filter(|o| o.context.is_some());
    for (operation, write) in narrowed.flat_map(|o| o.writes.stream().map(move |write| (o, write)))
    {
        // A removal adds no bytes, and reading each slot of a large key again would delay other writes.
        if write.deletes()
            && most_siblings <= VERSIONS_MAX
            && entry.level >= Level::BULK_DELETES
            && operation.writes.len() > PARTS_MAX
        {
            continue;
        }
        let slot = state.slot(&SlotName {
            collection: operation.collection.clone(),
            key: operation.key.clone(),
            path: write.path().clone(),
        })?;
        let is_ours = |version: &&Version| version.dot.replica == entry.dot.replica;
        let ours = || slot.siblings.iter().filter(is_ours);
        let bytes =
            ours().map(|version| version.content.value_bytes() + version.provenance.keeps.bytes());
        if ours().count() > VERSIONS_MAX || bytes.sum::<usize>() > VERSIONS_BYTES_MAX {
            let problem = format!(
                "key {:?} has too many versions that the write's context does not include; read the key, and write with \
                 the context of that read",
                operation.key.as_str()
            );
            return Ok(Err(Rejection::PreconditionFailed(problem)));
        }
    }
    Ok(Ok(()))
}

/// Refuses paths that come to far more than the text that says them, before they are made.
pub(crate) fn check_paths(path_bytes: usize, text: &[u8]) -> Result<(), Rejection> {
    if path_bytes > PATHS_PER_TEXT_MAX * text.len() {
        let problem = format!(
            "the full field paths are more than {PATHS_PER_TEXT_MAX} times as long as the request; shorten the names of \
             objects that contain many fields"
        );
        return Err(Rejection::TooLarge(problem));
    }
    Ok(())
}

/// About the bytes that it takes in an entry.
pub(crate) fn size(operation: &Operation) -> usize {
    let Operation {
        collection,
        key,
        context,
        lineage,
        expires: _,
        merging,
        writes,
    } = operation;
    let context = context.as_ref().map_or(0, |seen| seen.iter().count());
    let lineage = lineage
        .as_ref()
        .map_or(0, |l| (2 + l.known.len()) * (1 + 2 * l.expired.len()));
    let merging = 2 * usize::from(*merging != Merging::default());
    let names = collection.as_str().len() + key.as_bytes().len();
    let writes = writes.iter().map(|write| {
        let said = match write {
            SlotWrite::Assign {
                content: Content::Value(value),
                ..
            } => value.data.len() + value.media.as_ref().map_or(0, |media| media.len()),
            SlotWrite::Reset { floors, .. } => floors
                .iter()
                .map(|floor| FLOOR_BYTES + fraction_bytes(floor.fraction))
                .sum(),
            SlotWrite::Add { fraction, .. } => fraction_bytes(*fraction),
            SlotWrite::Assign { .. }
            | SlotWrite::Mark { .. }
            | SlotWrite::Drop { .. }
            | SlotWrite::DropElements { .. }
            | SlotWrite::Sweep { .. }
            | SlotWrite::Collect { .. }
            | SlotWrite::Retract { .. } => 0,
        };
        let births = match write {
            SlotWrite::Assign { births, .. } => births.iter().count(),
            _ => 0,
        };
        FRAMING_BYTES * (1 + births) + write.path().as_bytes().len() + said
    });
    names + FRAMING_BYTES * (2 + context + lineage + merging) + writes.sum::<usize>()
}

fn fraction_bytes(fraction: Fraction) -> usize {
    usize::from(fraction != Fraction::ZERO) * (size_of::<Fraction>() + FRAMING_BYTES)
}

#[cfg(test)]
mod tests {
    use super::{Allowance, ENTRY_BYTES_MAX, Extent, Rejection};

    #[test]
    fn removals_beyond_an_entry_still_need_memory() {
        let add = |mib| Extent::within(Allowance(mib), 0).add_removals(1, ENTRY_BYTES_MAX + 1);
        assert!(matches!(add(1), Err(Rejection::NeedsMemory(_))));
        assert!(matches!(add(200), Err(Rejection::TooLarge(_))));
    }
}
