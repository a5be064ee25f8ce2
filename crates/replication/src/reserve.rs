//! Which remote entries a region with a full disk applies from its reserve.
//!
//! Deletes free space, but entries apply in causal order. A bounded amount of other entries may therefore precede them.
//! Deletes by consensus also need votes and empty rounds. Only the rounds count towards that amount, because clients can cause any number.

use std::collections::BTreeSet;

use atoll_core::agreement::Statement;
use atoll_core::wire::{self, EntryFrame};
use atoll_core::{Dot, Entry, Operation, VersionVector};

/// Bytes of other entries that are applied while a disk stays full.
pub const OTHER_BYTES_MAX: usize = 4 << 20;

/// The state of one period with a full disk.
#[derive(Debug, Default)]
pub struct Reserve {
    other_bytes: usize,
    /// Entries that were decoded and charged.
    inspected: VersionVector,
    /// Entries to apply, which are not applied yet.
    wanted: BTreeSet<Dot>,
    /// The purpose of the proposals whose decision is still to come.
    undecided: Purpose,
}

/// Why a full region would apply an entry, from the weakest reason to the strongest.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Purpose {
    #[default]
    Other,
    /// The first round of a term, or the barrier before a bulk delete.
    EmptyRound,
    Vote,
    Delete,
}

impl Reserve {
    /// How many bytes of the `ready` entries to apply: up to the last wanted entry that is within reach.
    pub fn admit<'a>(
        &mut self,
        ready: impl Iterator<Item = (Dot, &'a EntryFrame)>,
        applied: &VersionVector,
    ) -> usize {
        self.wanted.retain(|dot| !applied.covers(*dot));
        let (mut bytes, mut admitted) = (0, 0);
        for (dot, frame) in ready {
            if !self.inspected.covers(dot) && !self.inspect(dot, frame) {
                break;
            }
            bytes += frame.size();
            if self.wanted.contains(&dot) {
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
        // `EntryFrame::read` would omit the operations of a large entry.
        let purpose = wire::decode_entry(frame.bytes())
            .map(|entry| self.purpose(&entry))
            .unwrap_or_default();
        if purpose != Purpose::Other {
            self.wanted.insert(dot);
        }
        if matches!(purpose, Purpose::Other | Purpose::EmptyRound) {
            self.other_bytes += frame.size();
        }
        let fits = self.other_bytes <= OTHER_BYTES_MAX;
        if fits {
            self.inspected.raise(dot);
        }
        fits
    }

    fn purpose(&mut self, entry: &Entry) -> Purpose {
        match entry.agrees.as_deref() {
            Some(Statement::Proposed { frames, .. }) => {
                let purpose = if frames.is_empty() {
                    Purpose::EmptyRound
                } else if frames
                    .iter()
                    .all(|frame| wire::decode_entry(frame).is_ok_and(|write| only_deletes(&write)))
                {
                    Purpose::Delete
                } else {
                    Purpose::Other
                };
                self.undecided = self.undecided.max(purpose);
                purpose
            }
            Some(Statement::Decided { .. }) => std::mem::take(&mut self.undecided),
            Some(Statement::Vote(_)) => Purpose::Vote,
            None if only_deletes(entry) => Purpose::Delete,
            None => Purpose::Other,
        }
    }
}

fn only_deletes(entry: &Entry) -> bool {
    (entry.drops.is_some() || !entry.operations.is_empty())
        && entry.operations.iter().all(Operation::deletes)
}

#[cfg(test)]
mod tests {
    use atoll_core::agreement::{Round, Scope, Term, Vote};
    use atoll_core::state::SlotName;
    use atoll_core::{Level, Path, ReplicaId, SlotWrite, Timestamp};

    use super::*;

    /// `v` votes, `p` proposes an empty round, and `c` commits a round.
    fn statement(kind: char) -> Option<Statement> {
        let (leader, origin) = (ReplicaId(1), ReplicaId(0x6d61_6a6f_0000_0001));
        let scope = Scope {
            origin,
            voters: [leader].into(),
            collections: BTreeSet::new(),
            rules: [].into(),
        };
        match kind {
            'v' => Some(Statement::Vote(Vote {
                term: Term { number: 1, leader },
                retired: 0,
            })),
            'p' => Some(Statement::Proposed {
                round: Round {
                    term: 1,
                    after: None,
                    scope,
                    last: 0,
                },
                frames: Vec::new(),
            }),
            'c' => Some(Statement::Decided {
                proposal: 1,
                last: Dot::new(origin, 1),
            }),
            _ => None,
        }
    }

    /// How many entries are admitted. `d` deletes, `w` writes, and other letters are statements.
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
            entry.agrees = statement(kind).map(Box::new);
            if entry.agrees.is_none() {
                entry.operations.push(root.operation(vec![write]));
            }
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
    fn elections_and_empty_rounds_are_applied_within_the_allowance() {
        assert_eq!(admitted("wvw", 0), 2);
        assert_eq!(admitted("vpw", 0), 2);
        assert_eq!(admitted("pcwc", 0), 2);
        assert_eq!(admitted("vpc", OTHER_BYTES_MAX), 1);
        assert_eq!(admitted("vvd", OTHER_BYTES_MAX), 3);
    }

    #[test]
    fn writes_are_applied_only_to_reach_a_delete_and_only_within_the_allowance() {
        assert_eq!(admitted("ww", 0), 0);
        assert_eq!(admitted("dwwdw", 0), 4);
        assert_eq!(admitted("ddwd", OTHER_BYTES_MAX), 2);
    }
}
