//! Replaces the many [`SlotWrite::Drop`]s of a large set or list with one [`SlotWrite::DropElements`].
//!
//! Both forms remove the same versions in every region. Delivery is causal, so an element that the context covers and that a region
//! still has was also present at the origin, which would have named it. Values and counters always need their own writes: see
//! docs/develop/large-keys.md.

use super::mixed::Kind;
use crate::retries::is_mark;
use crate::{Level, Path, Slot, SlotWrite, Version};

/// So many bytes of a value count as one more element.
const ELEMENT_BYTES: usize = 4096;

/// The elements that a delete of everything below one path has met.
pub(super) struct BulkDrop {
    /// How many more make it a bulk delete. `None` if the level has no such deletes.
    missing: Option<usize>,
    /// Those that came before the threshold.
    named: Vec<Path>,
}

impl BulkDrop {
    pub(super) fn new(level: Level, elements_min: usize) -> BulkDrop {
        BulkDrop {
            missing: (level >= Level::BULK_DELETES).then_some(elements_min),
            named: Vec::new(),
        }
    }

    /// Whether the threshold was reached, so that further elements need not be read.
    pub(super) fn is_active(&self) -> bool {
        self.missing == Some(0)
    }

    /// Counts a slot that is to be removed. Returns `false` if the caller has to write its removal.
    pub(super) fn absorbs(&mut self, path: &Path, slot: &Slot) -> bool {
        let Some(missing) = self.missing else {
            return false;
        };
        if !(slot.has_live_sibling() && slot.has_only_elements(path)) {
            return false;
        }
        let bytes: usize = slot
            .siblings
            .iter()
            .map(|version| version.content.value_bytes())
            .sum();
        self.missing = Some(missing.saturating_sub(1 + bytes / ELEMENT_BYTES));
        if !self.is_active() {
            self.named.push(path.clone());
        }
        self.is_active()
    }

    /// The bulk write comes first, so that it spares the elements which `writes` add.
    pub(super) fn finish(mut self, below: Path, writes: &mut Vec<SlotWrite>) {
        if self.is_active() {
            self.named.sort_unstable();
            writes.retain(|write| self.named.binary_search(write.path()).is_err());
            writes.insert(0, SlotWrite::DropElements { path: below });
        }
    }
}

impl Version {
    /// Whether it is a set member's mark or part of a list or stream, given its path below the root. Removing one leaves neither a tombstone
    /// nor history.
    #[must_use]
    pub fn is_element(&self, path: &Path) -> bool {
        is_mark(self) || Kind::of(path).is_some_and(Kind::is_sequence)
    }
}

impl Slot {
    pub(crate) fn has_only_elements(&self, path: &Path) -> bool {
        !self.siblings.is_empty()
            && self.counter.is_empty()
            && self.siblings.iter().all(|version| version.is_element(path))
    }
}
