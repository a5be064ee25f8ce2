//! Splits the removal of a large expired key into operations of bounded size; from level 10 on.
//!
//! Invariant: no part changes the root's versions, so the key stays hidden until an ordinary sweep of the root ends the removal. That
//! sweep also takes whatever the parts have left.

use crate::extent;
use crate::lifetime::{Outlived, covered_floors};
use crate::retries::is_mark;
use crate::state::{ReadState, SlotName};
use crate::{Operation, Path, Slot, SlotWrite, VersionVector};

/// A Set, Map, Counter or Mixed key that has expired.
#[derive(Debug, Clone)]
pub struct ExpiredKey {
    /// Its root slot.
    pub root: SlotName,
    /// Its [latest creation](Slot::latest_creation), if the whole key is removed.
    pub created: Option<u64>,
    at_ms: u64,
    /// Set if only an outlived part of the key is removed.
    covered: Option<VersionVector>,
}

/// What a part does with values.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Values {
    /// Sweeps them, which shortens the final sweep.
    Sweep,
    /// Leaves them to the final sweep, which is less work in total.
    Leave,
}

/// The work of removing a key with one operation.
#[derive(Debug, Default)]
pub struct Size {
    /// The number of slots with elements or a live counter.
    pub slots: usize,
    /// About the bytes that the resets take in an entry.
    pub reset_bytes: usize,
}

impl ExpiredKey {
    /// `None` for a Register, which is one slot, and for a Document, which must never be partial.
    #[must_use]
    pub fn of(root: &SlotName, slot: &Slot, outlived: Option<&Outlived>) -> Option<ExpiredKey> {
        let at_ms = outlived
            .map(|part| part.expires)
            .or_else(|| slot.expires())?
            .at;
        slot.siblings.iter().all(is_mark).then(|| ExpiredKey {
            root: root.clone(),
            created: slot.latest_creation().filter(|_| outlived.is_none()),
            at_ms,
            covered: outlived.and_then(Outlived::covered).cloned(),
        })
    }

    /// Reads the whole key, one page at a time.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn size<S: ReadState>(&self, state: &S) -> Result<Size, S::Error> {
        let mut size = Size::default();
        state.each_below(&self.root, &mut |path, slot| {
            size.slots += usize::from(slot.counter.is_live() || slot.has_only_elements(&path));
            size.reset_bytes += extent::reset_bytes(&path, &slot);
        })?;
        Ok(size)
    }

    /// The operation that removes some consecutive slots below the root, if they hold anything.
    #[must_use]
    pub fn part(&self, slots: &[(Path, Slot)], values: Values) -> Option<Operation> {
        let mut writes = Vec::new();
        for (path, slot) in slots {
            // Otherwise each page of a later lifetime's elements would cause another read of the whole key.
            let has_expired = slot.siblings.iter().any(|version| {
                self.covered
                    .as_ref()
                    .is_none_or(|covered| covered.covers(version.dot))
            });
            if has_expired && slot.has_only_elements(path) {
                writes.push(SlotWrite::Drop { path: path.clone() });
            } else if has_expired && values == Values::Sweep {
                writes.push(sweep(path));
            }
            writes.extend(self.reset(path, slot));
        }
        let first = sweep(writes.first()?.path());
        // Within one set or list, a single write also drops the elements of all later parts.
        let parent = first.path().above().pop()?;
        if slots.iter().all(|(path, slot)| {
            slot.has_only_elements(path) && path.as_bytes().starts_with(parent.as_bytes())
        }) {
            writes = vec![SlotWrite::DropElements { path: parent }];
        }
        // The leading sweep tells garbage collection from a client's write.
        if writes.first() != Some(&first) {
            writes.insert(0, first);
        }
        Some(self.operation(writes))
    }

    /// The final sweep, if it directly follows the parts of all slots. `slot` is the root.
    #[must_use]
    pub fn last_part(&self, slot: &Slot) -> Operation {
        let mut writes = vec![sweep(&self.root.path)];
        writes.extend(self.reset(&self.root.path, slot));
        self.operation(writes)
    }

    fn reset(&self, path: &Path, slot: &Slot) -> Option<SlotWrite> {
        let floors = match &self.covered {
            Some(covered) => covered_floors(covered, slot),
            None => slot.counter.floors(),
        };
        (!floors.is_empty()).then(|| SlotWrite::Reset {
            path: path.clone(),
            floors,
        })
    }

    fn operation(&self, writes: Vec<SlotWrite>) -> Operation {
        Operation {
            expires: Some(self.at_ms),
            context: self.covered.clone(),
            ..self.root.operation(writes)
        }
    }
}

impl Operation {
    /// Whether it is a [part](ExpiredKey::part) that precedes the final sweep.
    #[must_use]
    pub fn is_partial_expiry(&self) -> bool {
        self.is_expiry() && !self.writes.first().is_some_and(SlotWrite::changes_root)
    }
}

fn sweep(path: &Path) -> SlotWrite {
    SlotWrite::Sweep {
        path: path.clone(),
        tombstones: VersionVector::new(),
    }
}
