//! A huge slot is compared alone, in a turn with other large work, and only on a node that has the memory for it.

use std::ops::Bound;

use bytes::Bytes;

use atoll_node_host::memory::{Pool, Reservation};
use atoll_node_raft::checkpoint_reader::IDLE_BYTES;
use atoll_node_raft::reading_turn::ReadingTurn;
use atoll_store::engine::{Direction, Family, HugeRecord};

use super::Comparing;
use crate::state_rpc::comparing::Range;

/// A node keeps its own copy while it waits for a peer, and meanwhile loads the slot for another peer.
const COPIES: usize = 3;
/// Peers recognize the error by this text.
const LACKS_MEMORY: &str = "cannot compare a record";

/// Where to continue if `error` says that this node or its peer is too small for `slot`. Returns any other error.
pub(super) fn skip(slot: &Bytes, error: String) -> Result<Bytes, String> {
    if error.contains(LACKS_MEMORY) {
        Ok(Range::of(slot).to)
    } else {
        Err(error)
    }
}

struct Charged {
    bytes: Bytes,
    _memory: Reservation,
}

impl AsRef<[u8]> for Charged {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// The first slots of a range: either one huge slot, or only others.
pub(super) struct Step {
    pub(super) range: Range,
    huge: Option<HugeRecord>,
}

impl Step {
    pub(super) fn is_huge(&self) -> bool {
        self.huge.is_some()
    }
}

impl Comparing {
    pub(super) fn first_step(&self, Range { from, to }: Range) -> Step {
        let bounds = (Bound::Included(&from[..]), Bound::Excluded(&to[..]));
        let first: Option<HugeRecord> =
            (self.raft.engine).first_huge(Family::State, bounds, Direction::Forward);
        let (to, huge): (Bytes, Option<HugeRecord>) = match first {
            Some(record) if record.key == from => (Range::of(&from).to, Some(record)),
            Some(record) => (record.key, None),
            None => (to, None),
        };
        let range = Range { from, to };
        Step { range, huge }
    }

    /// Fails if the step could exhaust this node's memory.
    pub(super) fn check_memory(&self, step: &Step) -> Result<(), String> {
        let limit_bytes: Option<usize> = self.host.memory.plan().limit_bytes;
        let Some((record, limit_bytes)) = step.huge.as_ref().zip(limit_bytes) else {
            return Ok(());
        };
        let needed_bytes: usize = IDLE_BYTES + COPIES * record.bytes;
        if needed_bytes <= limit_bytes {
            return Ok(());
        }
        let error: String = format!(
            "node {} {LACKS_MEMORY} of {} MiB: raise its memory limit to at least {} MiB",
            self.raft.me.name,
            record.bytes >> 20,
            needed_bytes.div_ceil(1 << 20),
        );
        let mut found = self.found();
        if record.bytes > found.rejected_bytes {
            found.rejected_bytes = record.bytes;
            tracing::warn!("{error}");
        }
        Err(error)
    }

    /// A response outlives its turn, so the next turn must see its memory.
    pub(super) fn charge_until_sent(&self, bytes: Bytes) -> Bytes {
        Bytes::from_owner(Charged {
            _memory: self.host.memory.charge(Pool::Replication, bytes.len()),
            bytes,
        })
    }

    /// Waits for the memory to load the step's huge slot, if the step has one.
    pub(super) async fn turn_for(&self, step: &Step) -> Option<ReadingTurn> {
        let bytes: usize = step.huge.as_ref()?.load_bytes();
        self.host.memory.plan().limit_bytes?;
        Box::pin(self.raft.group.turn_of(bytes)).await
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use atoll_store::engine::{Batch, HUGE_VALUE_BYTES};
    use atoll_store::{compare, copy};

    use super::*;
    use crate::fixture::Fixture;
    use crate::state_rpc::comparing::{Answer, Question};

    const HUGE: Bytes = Bytes::from_static(b"huge");

    async fn with_huge_slot(
        directory: &tempfile::TempDir,
        limit_mib: usize,
    ) -> (Fixture, Arc<Comparing>) {
        let eu = Fixture::on_disk(directory.path(), limit_mib << 20).await;
        let mut batch = Batch::new();
        batch.put(Family::State, &HUGE, &vec![0; HUGE_VALUE_BYTES + 1]);
        eu.raft.engine.commit(&batch).unwrap();
        let comparing = Comparing::new(&eu.host, &eu.raft, &eu.board, &eu.members, &eu.rollback);
        (eu, comparing)
    }

    fn question(from: Bytes) -> Question {
        let range = Range {
            from,
            to: compare::END,
        };
        Question {
            range,
            ..Question::default()
        }
    }

    #[tokio::test]
    async fn a_huge_slot_is_compared_alone_and_in_its_turn() {
        let directory = tempfile::tempdir().unwrap();
        let (eu, comparing) = with_huge_slot(&directory, 256).await;
        let end = |sealed: Bytes| copy::unseal::<Answer>(&sealed).unwrap().records.to;
        let before = comparing.answer(question(Bytes::new())).await.unwrap();
        assert_eq!(end(before), HUGE);
        let after = compare::after(&HUGE);
        let answering = Box::pin(comparing.answer(question(HUGE)));
        assert_eq!(end(eu.expect_reading_turn(answering).await.unwrap()), after);
        let walking = Box::pin(comparing.compare_chunk(HUGE, None));
        assert_eq!(eu.expect_reading_turn(walking).await.unwrap().0, after);
    }

    #[tokio::test]
    async fn a_small_node_names_the_memory_and_suspects_nothing() {
        let directory = tempfile::tempdir().unwrap();
        let (eu, comparing) = with_huge_slot(&directory, 128).await;
        let answered = comparing.answer(question(HUGE)).await.unwrap_err();
        let judged = Box::pin(comparing.judge(Range::of(&HUGE)))
            .await
            .err()
            .unwrap();
        for error in [answered.to_string(), judged] {
            assert_eq!(skip(&HUGE, error.clone()), Ok(compare::after(&HUGE)));
            assert!(error.ends_with("to at least 145 MiB"), "{error}");
        }
        let suspects = &eu.raft.published.suspects;
        suspects.add(Range::of(&HUGE));
        Box::pin(comparing.work_on(suspects.next().await))
            .await
            .unwrap();
        assert!(suspects.is_empty());
    }

    #[tokio::test]
    async fn a_round_continues_after_a_skipped_slot_and_stays_unconfirmed() {
        let directory = tempfile::tempdir().unwrap();
        let (eu, comparing) = with_huge_slot(&directory, 128).await;
        tokio::time::pause();
        let walking = tokio::spawn(super::super::walk(Arc::clone(&comparing)));
        let suspects = &eu.raft.published.suspects;
        tokio::time::sleep(Duration::from_secs(60)).await;
        assert_eq!(comparing.found().round_began, Duration::ZERO);
        assert!(suspects.is_empty());

        let mut batch = Batch::new();
        batch.put(Family::State, b"later", b"corrupt");
        eu.raft.engine.commit(&batch).unwrap();
        tokio::time::sleep(Duration::from_secs(60)).await;
        walking.abort();
        assert_eq!(suspects.current().unwrap().from, compare::after(&HUGE));
    }
}
