//! Runs a batch with scripts until its result is valid.
//!
//! - The writes commit only if every key that was read is unchanged. This alone makes scripts atomic, on any node.
//! - Each conflict excludes more writers, so on the leader that decides the keys, only writes that are already in flight cause retries.
//! - A batch that could have written, but did not, is valid only if this node had every acknowledged write to its keys.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::time::Instant;

use atoll_core::types::mixed::Batch;
use atoll_node_data::scripts::{DecidedKeys, FORWARDED_BYTES_MAX, ScriptStep, Written};
use atoll_node_data::{DataError, WriteError};

use super::attempt::{self, Attempted};
use super::may_write;
use crate::channels::Message;
use crate::client::Client;

/// Retries end when both limits are reached.
const ATTEMPTS_MIN: usize = 5;
const RETRY_FOR: Duration = Duration::from_secs(5);

#[derive(Clone)]
pub(super) struct Request {
    pub(super) client: Client,
    pub(super) batch: Batch,
    /// Set for a forwarded request, whose sender does not wait indefinitely.
    pub(super) start_by: Option<Instant>,
}

pub(super) struct Finished {
    /// One for each call, or none if a watched key has changed.
    pub(super) replies: Vec<Bytes>,
    /// With the position of the script that published each.
    pub(super) messages: Vec<(usize, Message)>,
    pub(super) written: Written,
}

/// `None` if the result is too large to return to another node. Nothing was written then.
pub(super) type Executed = Result<Option<Finished>, DataError>;

impl Request {
    pub(super) fn check_deadline(&self) -> Result<(), DataError> {
        match self.start_by {
            Some(deadline) if Instant::now() > deadline => Err(WriteError::Overloaded.into()),
            _ => Ok(()),
        }
    }

    pub(super) async fn execute(&self) -> Executed {
        let (data, may_write) = (&self.client.data, may_write(&self.batch));
        let mut keys = self.batch.declared_keys();
        keys.retain(|root| may_write && data.may_write_key(root));
        let mut locks = data.lock_keys(&keys).await;
        self.check_deadline()?;
        let (mut gate, mut reached) = (None, DecidedKeys::new());
        let (until, mut attempts) = (Instant::now() + RETRY_FOR, 0);
        while attempts < ATTEMPTS_MIN || Instant::now() < until {
            attempts += 1;
            let attempted = attempt::run(&self.client, &self.batch).await?;
            if self.start_by.is_some() && attempted.output_bytes() > FORWARDED_BYTES_MAX {
                return Ok(None);
            }
            let Attempted {
                replies,
                messages,
                writes,
                decided,
            } = attempted;
            let written = if !writes.calls.is_empty() {
                self.commit(&writes).await?
            } else if !may_write || self.confirm(&writes, &decided, &mut reached).await? {
                Some(Written {
                    session: (*data.applied()).clone(),
                    ..Written::default()
                })
            } else {
                None
            };
            if let Some(written) = written {
                return Ok(Some(Finished {
                    replies,
                    messages,
                    written,
                }));
            }
            let locked_count = keys.len();
            keys.extend(writes.watched.into_iter().map(|one| one.root));
            if keys.len() > locked_count {
                // Locking all keys again keeps the lock order.
                drop((locks, gate.take()));
                locks = data.lock_keys(&keys).await;
            }
            // A write to decided keys needs the entries of other regions to complete.
            if !decided.is_empty() {
                gate = None;
            } else if gate.is_none() {
                gate = Some(data.hold_replication().await);
            }
        }
        Err(WriteError::Overloaded.into())
    }

    /// `None` if a key has changed.
    async fn commit(&self, writes: &Batch) -> Result<Option<Written>, DataError> {
        let _memory = crate::memory::admit_write(self.client.data.memory(), writes).await?;
        let writing = self
            .client
            .data
            .write_batch_as(writes, Some(ScriptStep::Commit));
        let mut written = Box::pin(writing).await?;
        let output = std::mem::take(&mut written.output);
        Ok((!output.replies().is_empty()).then_some(written))
    }

    /// Whether an attempt without writes has read current values. `reached` has the keys that were synchronized before the attempt.
    async fn confirm(
        &self,
        read: &Batch,
        decided: &DecidedKeys,
        reached: &mut DecidedKeys,
    ) -> Result<bool, DataError> {
        if decided.is_subset(reached) {
            return Ok(true);
        }
        let (data, watched) = (&self.client.data, read.watched.clone());
        data.reach_deciders(decided).await?;
        reached.extend(decided.iter().cloned());
        // Tags do not reveal the new keys of a collection.
        if decided.iter().any(|(_, key)| key.is_none()) {
            return Ok(false);
        }
        data.trial(Arc::clone(&read.scope), move |mut trial| {
            trial.finds_unchanged(&watched)
        })
        .await
    }
}
