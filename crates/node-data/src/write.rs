//! One atomic write, at any node: checked here, then committed here or at the leader.
//!
//! ```text
//!   protocol ─▶ prepare ─▶ write ─┬─ this node leads ──────────────────────────▶ commit
//!                                 └─ store::Request ─▶ the leader: serve_write ─▶ commit
//! ```
//!
//! A write that certainly had no effect is tried again until a leader takes it. One whose answer was lost is tried again
//! only under an idempotency key. The node that is sent a write never sends it on.

use std::time::Duration;

use bytes::Bytes;
use tokio::time::Instant;

use atoll_client::otlp::Within;
use atoll_core::intent::{Action, Intent, Precondition};
use atoll_core::permission::Verb;
use atoll_core::{CollectionName, Level};
use atoll_store::Catalog;

use super::commit::{Receipt, Write, WriteOutcome};
use super::leader::{
    ANSWER_WITHIN, CallError, LEADER_WITHIN, WAITS, WRITE_PATH, pause_before_retry,
};
use super::{Data, DataError, lens, message};
use atoll_node_host::memory::{self, Pool, Reservation};
use atoll_node_raft::group::Leader;
use atoll_node_raft::write_error::WriteError;
use atoll_node_raft::write_stream::Fate;

impl Data {
    /// Writes, whichever node leads.
    pub async fn write(&self, mut write: Write) -> WriteOutcome {
        let signed = self.sign(&mut write);
        let mut outcome = self.write_signed(&write).await;
        if let Some(signed) = signed {
            self.shown_to_caller(&signed, &mut outcome.result);
        }
        outcome
    }

    /// For whoever another node says has made this write.
    pub(super) fn acting_for_writer(&self, write: &Write) -> Data {
        self.acting_for(self.access().vouched_for(&write.by.proof))
    }

    pub(super) async fn write_signed(&self, write: &Write) -> WriteOutcome {
        if self.node().raft().group.leads_alone() {
            return self.commit_in_time(write).await.into();
        }
        tokio::select! {
            biased;
            sent = Box::pin(self.write_at_leader(write)) => sent.unwrap_or_else(|error| Err(error).into()),
            error = self.overdue(write.within) => Err(error).into(),
        }
    }

    async fn commit_in_time(&self, write: &Write) -> Result<Receipt, DataError> {
        tokio::select! {
            biased;
            result = self.commit(write) => result,
            error = self.overdue(write.within) => Err(error),
        }
    }

    /// Ends a write that a slow disk has delayed beyond its timeout. On a working disk, even a zero timeout lets a write commit.
    async fn overdue(&self, timeout: Duration) -> DataError {
        self.node().raft().group.disk().slow_after(timeout).await;
        WriteError::LeaderLost.into()
    }

    async fn write_at_leader(&self, write: &Write) -> Result<WriteOutcome, DataError> {
        self.check_write_rate(&write.request)?;
        let until = Instant::now() + LEADER_WITHIN;
        let mut may_stand = false;
        let error = loop {
            let attempt = match self.other_leader(until).await {
                Ok(None) => Ok(self.commit(write).await.into()),
                Ok(Some(leader)) => {
                    let mut span = self
                        .metrics()
                        .traces()
                        .forwarded_write(&leader.node.address);
                    let sent = self.send(&leader, write).await;
                    sent.inspect_err(|error| span.set_error(error.error_type()))
                }
                Err(error) => break error,
            };
            match attempt {
                Ok(outcome) if !outcome.found_no_leader() => return Ok(outcome),
                Ok(_) | Err(CallError::NotTaken) => {}
                Err(CallError::Unanswered) if write.is_replayable() => {
                    may_stand = true;
                }
                Err(CallError::Unanswered) => break DataError::Unanswered,
                Err(CallError::Unsupported) => break DataError::LeaderOutdated,
                Err(CallError::Overloaded) => break WriteError::Overloaded.into(),
            }
            if !pause_before_retry(until).await {
                break DataError::NoLeader;
            }
        };
        Err(if may_stand {
            DataError::Unanswered
        } else {
            error
        })
    }

    async fn send(&self, leader: &Leader, write: &Write) -> Result<WriteOutcome, CallError> {
        let within = ANSWER_WITHIN + write.within * WAITS;
        let message = message::encode_write(write);
        let answer = match self.0.write_streams.send(leader, &message) {
            Some(fate) => match tokio::time::timeout(within, fate).await {
                Ok(Fate::Answered(outcome)) => outcome,
                Ok(Fate::NotAttempted) => return Err(CallError::NotTaken),
                Ok(Fate::Unknown) | Err(_) => return Err(CallError::Unanswered),
            },
            None => Box::pin(self.call(leader, WRITE_PATH, message, within)).await?,
        };
        message::decode_outcome(answer, write).ok_or(CallError::Unanswered)
    }

    /// Waits for the memory to commit a large write, which replaces an `earlier` reservation of the pool for clients. A small write keeps that.
    pub async fn admit_write(
        &self,
        request_bytes: usize,
        earlier: Option<Reservation>,
    ) -> Result<Option<Reservation>, DataError> {
        let bytes = memory::write_bytes(request_bytes);
        if bytes <= memory::SMALL_BYTES {
            return Ok(earlier);
        }
        let admitted = self
            .memory()
            .admit_replacing(Pool::Requests, bytes, earlier);
        Ok(Some(Box::pin(admitted).await?))
    }

    /// The leader's answer to a write that a follower sent; `None` when the message cannot be read.
    pub async fn serve_write(&self, message: Bytes) -> Option<Bytes> {
        // Each follower admits as much as the leader has memory for.
        let _memory = match self.admit_write(message.len(), None).await {
            Ok(reservation) => reservation,
            Err(error) => {
                return Some(message::encode_outcome(&Err(error), &self.node().vector()));
            }
        };
        let write = message::decode_write(message)?;
        let data = self.acting_for_writer(&write);
        data.fetch_key_of_caller().await;
        let result =
            Within::new(write.request.trace, Box::pin(data.commit_if_leading(write))).await;
        Some(message::encode_outcome(&result, &self.node().vector()))
    }

    /// Writes only if this node leads: for a request that another node handed on.
    pub async fn write_here(&self, mut write: Write) -> Result<Receipt, DataError> {
        let signed = self.sign(&mut write);
        let mut result = self.commit_if_leading(write).await;
        if let Some(signed) = signed {
            self.shown_to_caller(&signed, &mut result);
        }
        result
    }

    async fn commit_if_leading(&self, write: Write) -> Result<Receipt, DataError> {
        let until = Instant::now() + LEADER_WITHIN;
        if !self.node().raft().group.leads() || self.other_leader(until).await?.is_some() {
            return Err(DataError::NoLeader);
        }
        self.commit_in_time(&write).await
    }

    /// Makes the intents of a write by the collections as they are declared.
    ///
    /// A follower may lack the latest declaration. It catches up where that could change the answer: before it refuses,
    /// and for a version tag, which depends on the collection's policy. The rest is checked again when it is applied.
    pub async fn prepare<E: From<DataError>>(
        &self,
        make: impl Fn(&Catalog) -> Result<Vec<Intent>, E>,
    ) -> Result<Vec<Intent>, E> {
        let known = self.node().catalog();
        let make = |catalog: &Catalog| {
            let intents = make(catalog)?;
            if self.access().is_closed()
                && intents
                    .iter()
                    .any(|one| catalog.has_revisions(&one.collection))
            {
                self.check_is_above_validators(
                    "write a database's documents outside the /couch API",
                )?;
            }
            // A node of an older version would drop the expiry.
            if catalog.level < Level::EXPIRY && intents.iter().any(|intent| intent.expiry.is_some())
            {
                self.node()
                    .check_level(Level::EXPIRY, "expiring keys")
                    .map_err(DataError::from)?;
            }
            let is_new = |intent: &Intent| matches!(intent.action, Action::Check | Action::Touch);
            if catalog.level < Level::CHECKS && intents.iter().any(is_new) {
                let checked = self.node().check_level(Level::CHECKS, "check and touch");
                checked.map_err(DataError::from)?;
            }
            if intents.iter().any(|intent| intent.condition.is_some()) {
                let checked = self
                    .node()
                    .check_level(Level::SELECTORS, "selector conditions");
                checked.map_err(DataError::from)?;
            }
            Ok(intents)
        };
        let made = make(&known);
        let has_tag =
            |intent: &Intent| matches!(intent.precondition, Some(Precondition::Matches(_)));
        if made.as_ref().is_ok_and(|all| !all.iter().any(has_tag)) {
            return made;
        }
        match self.newer_catalog(&known).await? {
            Some(current) => make(&current),
            // It may have lacked a grant.
            None if made.is_err() && self.access().is_closed() => make(&known),
            None => made,
        }
    }

    /// Refuses a collection that the leader does not know either, before a value for it is received.
    pub async fn check_writable(&self, collection: &CollectionName) -> Result<(), DataError> {
        let checked = self.prepare(|catalog| {
            self.check_concerned(Verb::Write, collection)?;
            lens(catalog, collection).map(|_| Vec::new())
        });
        checked.await.map(drop)
    }
}
