//! Which remote entries a region with a full disk applies from its reserve.
//!
//! Deletes free space, but entries apply in causal order. A bounded amount of other entries may therefore precede them.

use std::collections::BTreeSet;

use atoll_core::agreement::Statement;
use atoll_core::wire::{self, EntryFrame};
use atoll_core::{Dot, Entry, Operation, VersionVector};

/// Bytes of other entries that are applied while a disk stays full.
const OTHER_BYTES_MAX: usize = 4 << 20;

/// The state of one period with a full disk.
#[derive(Debug, Default)]
pub struct Reserve {
    other_bytes: usize,
    /// Entries that were decoded and charged.
    inspected: VersionVector,
    /// Deletes that are not applied yet.
    deletes: BTreeSet<Dot>,
    /// Whether consensus has proposed deletes, and the decision is still to come.
    awaits_decision: bool,
}

impl Reserve {
    /// How many bytes of the `ready` entries to apply: up to the last delete that is within reach.
    pub fn admit<'a>(
        &mut self,
        ready: impl Iterator<Item = (Dot, &'a EntryFrame)>,
        applied: &VersionVector,
    ) -> usize {
        self.deletes.retain(|dot| !applied.covers(*dot));
        let (mut bytes, mut admitted) = (0, 0);
        for (dot, frame) in ready {
            if !self.inspected.covers(dot) && !self.inspect(dot, frame) {
                break;
            }
            bytes += frame.size();
            if self.deletes.contains(&dot) {
                admitted = bytes;
            }
        }
        admitted
    }

    /// Whether the entry is within reach.
    fn inspect(&mut self, dot: Dot, frame: &EntryFrame) -> bool {
        if self.other_bytes > OTHER_BYTES_MAX {
            return false;
        }
        if frame
            .clone()
            .read(|entry| self.frees_space(entry))
            .unwrap_or(false)
        {
            self.deletes.insert(dot);
        } else {
            self.other_bytes += frame.size();
        }
        let fits = self.other_bytes <= OTHER_BYTES_MAX;
        if fits {
            self.inspected.raise(dot);
        }
        fits
    }

    fn frees_space(&mut self, entry: &Entry) -> bool {
        match entry.agrees.as_deref() {
            Some(Statement::Proposed { frames, .. }) => {
                let deletes = !frames.is_empty()
                    && frames.iter().all(|frame| {
                        wire::decode_entry(frame).is_ok_and(|write| only_deletes(&write))
                    });
                self.awaits_decision |= deletes;
                deletes
            }
            Some(Statement::Decided { .. }) => std::mem::take(&mut self.awaits_decision),
            Some(Statement::Vote(_)) | None => only_deletes(entry),
        }
    }
}

fn only_deletes(entry: &Entry) -> bool {
    (entry.drops.is_some() || !entry.operations.is_empty())
        && entry.operations.iter().all(Operation::deletes)
}

#[cfg(test)]
mod tests {
    use atoll_core::state::SlotName;
    use atoll_core::{Level, Path, ReplicaId, SlotWrite, Timestamp};

    use super::*;

    /// How many entries are admitted. `d` deletes and `w` writes.
    fn admitted(kinds: &str, other_bytes: usize) -> usize {
        let root = SlotName::root(&"tags".parse().unwrap(), &"k".parse().unwrap());
        let (mut vector, mut ready) = (VersionVector::new(), Vec::new());
        for kind in kinds.chars() {
            let mut entry = Entry::next(
                ReplicaId(1),
                &vector,
                Timestamp(0),
                Timestamp(1),
                Level::NEWEST,
            );
            let path = Path::root().child(b"a");
            let write = if kind == 'd' {
                SlotWrite::Drop { path }
            } else {
                SlotWrite::Mark { path }
            };
            entry.operations.push(root.operation(vec![write]));
            vector.raise(entry.dot);
            ready.push((entry.dot, EntryFrame::from(wire::encode_entry(&entry))));
        }
        let mut reserve = Reserve {
            other_bytes,
            ..Reserve::default()
        };
        let [bytes, retried] = [(); 2].map(|()| {
            reserve.admit(
                ready.iter().map(|(dot, frame)| (*dot, frame)),
                &VersionVector::new(),
            )
        });
        assert_eq!(bytes, retried);
        let size_of = |count: usize| {
            ready[..count]
                .iter()
                .map(|(_, frame)| frame.size())
                .sum::<usize>()
        };
        (0..=ready.len())
            .find(|count| size_of(*count) == bytes)
            .unwrap()
    }

    #[test]
    fn writes_are_applied_only_to_reach_a_delete_and_only_within_the_allowance() {
        assert_eq!(admitted("ww", 0), 0);
        assert_eq!(admitted("dwwdw", 0), 4);
        assert_eq!(admitted("ddwd", OTHER_BYTES_MAX), 2);
    }
}
