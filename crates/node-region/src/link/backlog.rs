//! Splits remote entries into rounds of commands, so that local writes get a turn between expensive entries.
//!
//! Apply limits the work of each command, but a command has only one sender. This limits the number of commands in a round.
//! Invariant: entries are proposed in their original order, and every successful round consumes at least one, or a step of a
//! deferred delete.

use std::collections::VecDeque;

use atoll_core::extent::COMMAND_WORK_MAX;
use atoll_core::wire::EntryFrame;
use atoll_core::{ReplicaId, Timestamp};
use atoll_node_host::telemetry::Arrived;
use atoll_store::Command;
use atoll_store::region::Merged;

use super::proposing::NotApplied;

/// Commands in the first round, whose cost is unknown. A region that keeps up with its peers rarely has more.
const FIRST_COMMANDS: usize = 4;
const GROWTH_MAX: usize = 16;

/// The entries that remain to be applied.
pub(super) struct Backlog {
    runs: VecDeque<Run>,
    commands_max: usize,
}

/// Consecutive entries from one sender.
struct Run {
    sender: ReplicaId,
    frames: Vec<EntryFrame>,
    followed: Vec<Arrived>,
}

impl Backlog {
    pub(super) fn new() -> Backlog {
        Backlog {
            runs: VecDeque::new(),
            commands_max: FIRST_COMMANDS,
        }
    }

    pub(super) fn push(&mut self, sender: ReplicaId, frame: EntryFrame, arrived: Option<Arrived>) {
        match self.runs.back_mut() {
            Some(run) if run.sender == sender => {
                run.frames.push(frame);
                run.followed.extend(arrived);
            }
            _ => self.runs.push_back(Run {
                sender,
                frames: vec![frame],
                followed: Vec::from_iter(arrived),
            }),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.runs.is_empty()
    }

    pub(super) fn next_round(&self, now: Timestamp) -> impl Iterator<Item = Command> {
        let runs = self.runs.iter().take(self.commands_max);
        runs.map(move |run| Command::Remote {
            now,
            sender: run.sender,
            frames: run.frames.clone(),
        })
    }

    /// Takes the outcomes of a round, and returns the traces of its leading commands that are complete.
    pub(super) fn advance(&mut self, outcomes: &[Merged]) -> Result<Vec<Vec<Arrived>>, NotApplied> {
        let mut complete = Vec::with_capacity(outcomes.len());
        for merged in outcomes {
            if merged.refused > 0 {
                return Err(NotApplied::FromRemoved);
            }
            if merged.early > 0 {
                let why = format!("{} entries arrived before their dependencies", merged.early);
                return Err(NotApplied::Failed(why));
            }
            if merged.skipped > 0 {
                // Later commands may depend on the skipped entries, so they are proposed again too. Apply ignores duplicates.
                let frames = &mut self.runs[0].frames;
                frames.drain(..frames.len() - merged.skipped);
                self.commands_max = 1;
                return Ok(complete);
            }
            complete.extend(self.runs.pop_front().map(|run| run.followed));
        }
        let work: usize = outcomes.iter().map(|merged| merged.work).sum();
        let counted = work.max(COMMAND_WORK_MAX / GROWTH_MAX);
        self.commands_max = (outcomes.len() * COMMAND_WORK_MAX / counted).max(1);
        Ok(complete)
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    /// Each frame is one byte, which has its position.
    fn backlog_from(senders: &[u64]) -> Backlog {
        let mut backlog = Backlog::new();
        for (sender, position) in senders.iter().zip(0_u8..) {
            backlog.push(ReplicaId(*sender), Bytes::from(vec![position]).into(), None);
        }
        backlog
    }

    fn positions(backlog: &Backlog) -> Vec<u8> {
        let mut positions = Vec::new();
        for command in backlog.next_round(Timestamp(0)) {
            if let Command::Remote { frames, .. } = command {
                positions.extend(frames.iter().map(|frame| frame.bytes()[0]));
            }
        }
        positions
    }

    fn merged(skipped: usize, early: usize, work: usize) -> Merged {
        Merged {
            early,
            skipped,
            work,
            ..Merged::default()
        }
    }

    #[test]
    fn skipped_entries_and_their_dependents_are_proposed_again_in_order() {
        let mut backlog = backlog_from(&[1, 2, 2, 2, 1]);
        assert_eq!(positions(&backlog), [0_u8, 1, 2, 3, 4]);
        let (done, early) = (merged(0, 0, 0), merged(0, 1, 0));
        let outcomes = [done, merged(2, 0, 2 * COMMAND_WORK_MAX), early];
        assert_eq!(backlog.advance(&outcomes).unwrap().len(), 1);
        assert_eq!(positions(&backlog), [2_u8, 3]);
        backlog.advance(&[done]).unwrap();
        assert_eq!(positions(&backlog), [4_u8]);
        assert!(matches!(
            backlog.advance(&[early]),
            Err(NotApplied::Failed(_))
        ));
    }

    #[test]
    fn the_rounds_of_alternating_senders_adapt_to_their_work() {
        let mut backlog = backlog_from(&[1_u64, 2].repeat(12));
        for (commands, work) in [
            (4, 2 * COMMAND_WORK_MAX),
            (1, COMMAND_WORK_MAX),
            (1, 0),
            (16, COMMAND_WORK_MAX / 2),
            (2, 0),
        ] {
            assert_eq!(positions(&backlog).len(), commands);
            backlog
                .advance(&vec![merged(0, 0, work); commands])
                .unwrap();
        }
        assert!(backlog.is_empty());
    }
}
