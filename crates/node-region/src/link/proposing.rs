//! What the links brought, on its way into the region's log: one proposal at a time.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use atoll_replication::delivery::Ready;
use atoll_store::Outcome;

use super::backlog::Backlog;
use super::inbound::Inbound;
use atoll_node_host::memory::Pool;
use atoll_node_host::telemetry::{Arrived, EntryResult};
use atoll_node_raft::Proposal;
use atoll_node_raft::chunks;

/// Bytes of entries proposed at once.
pub(super) const PROPOSAL_BYTES: usize = 1 << 20;

/// A proposal under way: its end.
pub(super) type UnderWay = Pin<Box<dyn Future<Output = Result<(), NotApplied>> + Send>>;

/// Why what was proposed is proposed again.
#[derive(Debug, thiserror::Error)]
pub(super) enum NotApplied {
    /// This node is not sure of its followers yet, or leads no more: either will show.
    #[error("this node is not the region's leader")]
    NotLeading,
    #[error("{0}")]
    Failed(String),
    /// Some came from a region that was removed by force.
    #[error("some entries came from a region that was removed")]
    FromRemoved,
}

impl Inbound {
    /// Proposes what may be applied, one proposal at a time. What waits here holds its sources back.
    pub(super) fn propose(&mut self) {
        let is_too_early = self.retry_at.is_some_and(|at| self.now() < at);
        if self.under_way.is_some() || is_too_early {
            return;
        }
        self.retry_at = None;
        let bytes_max = self.proposal_bytes();
        if bytes_max == 0 || self.node.rollback.has_unrecorded_rollback() {
            self.retry_at = Some(self.now() + atoll_replication::cadence::TICK);
            self.turn.stall(self.inbox.ready().1);
            return;
        }
        // A large entry exceeds `bytes_max`, so it is proposed alone.
        let next_bytes: usize = self
            .inbox
            .peek_ready()
            .next()
            .map_or(0, |(_, frame)| frame.size());
        if !self.turn.begin_proposal(next_bytes) {
            return;
        }
        let ready = self.inbox.take_ready(bytes_max);
        if ready.is_empty() {
            return;
        }
        self.date_backlog(&ready);
        let followed = self.count(&ready);
        let may_have_chunks = ready
            .iter()
            .any(|entry| chunks::is_long(entry.frame.size()));
        let bytes: usize = ready.iter().map(|entry| entry.frame.size()).sum();
        let unreserved_bytes: usize = if self.turn.is_large(next_bytes) {
            0
        } else {
            bytes
        };
        let memory = self.node.host.memory.clone();
        let paced = may_have_chunks.then(|| Arc::clone(&self.node));
        let mut backlog = Backlog::new();
        for (entry, arrived) in ready.into_iter().zip(followed) {
            backlog.push(entry.sender, entry.frame, arrived);
        }
        let (clock, work) = (
            self.node.host.clock.clone(),
            self.node.host.surroundings.work,
        );
        let group = self.node.raft.group.clone();
        let metrics = Arc::clone(&self.node.host.metrics);
        let gate = self.node.host.replication_gate.pass();
        self.under_way = Some(Box::pin(async move {
            gate.await;
            if let Some(node) = paced {
                node.room_for_chunks().await;
            }
            let _memory = memory.reserve(Pool::Replication, unreserved_bytes).await;
            while !backlog.is_empty() {
                let proposals: Vec<Proposal> = work.run_sized(bytes, || {
                    backlog
                        .next_round(clock.timestamp())
                        .map(Proposal::new)
                        .collect()
                });
                let applications = Vec::from_iter(proposals.iter().map(Proposal::application));
                let mut outcomes = Vec::with_capacity(proposals.len());
                let answers = group.propose_many(proposals).await;
                for answer in answers.map_err(NotApplied::Failed)? {
                    let Some(Outcome::Merged(merged)) = answer else {
                        return Err(NotApplied::NotLeading);
                    };
                    outcomes.push(merged);
                }
                for (arrived, application) in backlog.advance(&outcomes)?.iter().zip(&applications)
                {
                    metrics.traces().replicated(arrived, application);
                }
            }
            Ok(())
        }));
    }

    /// A full disk takes only deletes, and the entries before them. A disk without room for the next entry counts as full.
    fn proposal_bytes(&mut self) -> usize {
        let next = self
            .inbox
            .peek_ready()
            .next()
            .map(|(_, frame)| frame.size());
        let too_large = next.filter(|bytes| self.node.raft.lacks_room_for(*bytes).is_some());
        let bytes: usize = if too_large.is_none() && self.node.raft.full_disk().is_none() {
            self.reserve = None;
            PROPOSAL_BYTES
        } else {
            self.bytes_from_reserve()
        };
        let waiting: usize = too_large.filter(|_| bytes == 0).unwrap_or(0);
        self.node
            .raft
            .waiting_entry_bytes
            .store(waiting, Ordering::Relaxed);
        bytes
    }

    fn bytes_from_reserve(&mut self) -> usize {
        let reserve = self.reserve.get_or_insert_default();
        let bytes = reserve.admit(self.inbox.peek_ready(), &self.node.vector());
        if bytes > 0 && self.node.raft.has_reserve() {
            bytes.min(PROPOSAL_BYTES)
        } else {
            0
        }
    }

    /// Counts them, and says which are followed, in the same order.
    fn count(&self, ready: &[Ready]) -> Vec<Option<Arrived>> {
        let mut followed = Vec::with_capacity(ready.len());
        let now_ms = self.node.host.clock.wall_ms();
        let catalog = self.node.catalog();
        let metrics = &self.node.host.metrics;
        for run in ready.chunk_by(|a, b| a.dot.replica == b.dot.replica && a.link == b.link) {
            let origin = self.node.origin_shown(&catalog.regions, run[0].dot.replica);
            let from = self.source_of(run[0].link);
            let link = from.map_or_else(String::new, |from| self.node.board.name(&from));
            let age =
                |entry: &Ready| Duration::from_millis(now_ms.saturating_sub(entry.time.millis()));
            metrics.visibility(&origin, run.iter().map(age));
            metrics.causal_wait(&origin, run.iter().map(|entry| entry.waited));
            for entry in run {
                followed.push(metrics.traces().arrived(entry.trace, entry.waited, &link));
            }
            if !link.is_empty() {
                metrics.entries(&link, EntryResult::Applied, run.len() as u64);
            }
        }
        followed
    }
}

/// The end of what is under way; never, when nothing is.
pub(super) async fn end_of(under_way: &mut Option<UnderWay>) -> Result<(), NotApplied> {
    match under_way {
        Some(future) => future.await,
        None => std::future::pending().await,
    }
}
