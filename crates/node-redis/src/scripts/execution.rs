//! Runs a batch with scripts until its result is valid.
//!
//! - The writes commit only if every key that was read is unchanged. This alone makes scripts atomic, on any node.
//! - A first attempt writes only keys that it has locked, declared or not, so it never overtakes another script.
//! - Each conflict excludes more writers, so on the leader that decides the keys, only writes that are already in flight cause retries.
//! - A batch that could have written, but did not, is valid only if this node had every acknowledged write to its keys.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::time::Instant;

use atoll_core::state::SlotName;
use atoll_core::types::mixed::{Batch, Call};
use atoll_node_data::memory::Pool;
use atoll_node_data::scripts::{DecidedKeys, FORWARDED_BYTES_MAX, LockedKeys, ScriptStep, Written};
use atoll_node_data::{DataError, WriteError};

use super::attempt::{self, Attempted};
use super::may_write;
use crate::channels::Message;
use crate::client::Client;

/// Retries end when both limits are reached.
const ATTEMPTS_MIN: usize = 9;
const RETRY_FOR: Duration = Duration::from_secs(5);
/// Releasing the locks admits other writers, after which a script that computes key names needs different locks again.
const ATTEMPTS_PER_LOCKING: usize = 3;

#[derive(Clone)]
pub(super) struct Request {
    pub(super) client: Client,
    pub(super) batch: Batch,
    /// The memory that the request holds while its scripts run and commit.
    pub(super) held_bytes: usize,
    /// Set for a forwarded request, whose sender does not wait indefinitely.
    pub(super) start_by: Option<Instant>,
    /// Whether [`Progress::Forward`] is possible.
    pub(super) may_forward: bool,
    /// The key of an earlier [`Progress::Contended`].
    pub(super) contended: Option<SlotName>,
}

pub(super) struct Finished {
    /// One for each call, or none if a watched key has changed.
    pub(super) replies: Vec<Bytes>,
    /// With the position of the script that published each.
    pub(super) messages: Vec<(usize, Message)>,
    pub(super) written: Written,
}

/// Only `Finished` has written anything.
pub(super) enum Progress {
    Finished(Box<Finished>),
    /// The result is too large to return to another node.
    TooLarge,
    /// The request should run on the leader that decides these keys.
    Forward(BTreeSet<SlotName>),
    /// The request writes an undeclared key that is in use, and should join that key's queue.
    Contended(Box<SlotName>),
}

pub(super) type Executed = Result<Progress, DataError>;

impl Request {
    pub(super) fn new(client: Client, batch: Batch) -> Request {
        Request {
            may_forward: may_write(&batch) && client.data.can_forward_scripts(),
            held_bytes: crate::memory::connection_bytes(&batch),
            client,
            batch,
            start_by: None,
            contended: None,
        }
    }

    pub(super) fn check_deadline(&self) -> Result<(), DataError> {
        match self.start_by {
            Some(deadline) if Instant::now() > deadline => Err(WriteError::Overloaded.into()),
            _ => Ok(()),
        }
    }

    pub(super) async fn execute(&self) -> Executed {
        let (data, may_write) = (&self.client.data, may_write(&self.batch));
        let mut keys = self.batch.declared_keys();
        keys.extend(self.contended.clone());
        keys.retain(|root| may_write && data.may_write_key(root));
        let mut locks = self.lock(&keys).await?;
        let (mut gate, mut reached) = (None, DecidedKeys::new());
        let (until, mut attempts) = (Instant::now() + RETRY_FOR, 0);
        while attempts < ATTEMPTS_MIN || Instant::now() < until {
            attempts += 1;
            let attempted = attempt::run(&self.client, &self.batch).await?;
            if self.start_by.is_some() && attempted.output_bytes() > FORWARDED_BYTES_MAX {
                return Ok(Progress::TooLarge);
            }
            let Attempted {
                replies,
                messages,
                writes,
                decided,
            } = attempted;
            let has_writes = !writes.calls.is_empty();
            let needs_leader = match self.client.reads_any {
                true => has_writes,
                false => decided.iter().any(|(_, key)| key.is_some()),
            };
            if self.may_forward && needs_leader {
                return Ok(Progress::Forward(writes.declared_keys()));
            }
            let written = if has_writes {
                if attempts > 1 {
                    // The sender would give up during this round of consensus, and close its client's connection.
                    self.check_deadline()?;
                }
                match data.try_lock_keys(&unlocked_keys(&writes, &keys)) {
                    Ok(_undeclared) => self.commit(&writes).await?,
                    // The key's holder may be waiting for this batch's locks.
                    Err(_) if attempts > 1 => self.commit(&writes).await?,
                    Err(key) if self.contended.is_none() => return Ok(Progress::Contended(key)),
                    Err(_) => None,
                }
            } else if !may_write || self.confirm(&writes, &decided, &mut reached).await? {
                Some(Written {
                    session: (*data.applied()).clone(),
                    ..Written::default()
                })
            } else {
                None
            };
            if let Some(written) = written {
                return Ok(Progress::Finished(Box::new(Finished {
                    replies,
                    messages,
                    written,
                })));
            }
            let locked_count = keys.len();
            if attempts % ATTEMPTS_PER_LOCKING == 1 {
                keys.extend(writes.declared_keys());
            }
            if keys.len() > locked_count {
                // Locking all keys again keeps the lock order.
                drop((locks, gate.take()));
                locks = self.lock(&keys).await?;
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

    /// Gives up while the sender still waits, so that the sender knows that nothing was written, and retries.
    async fn lock(&self, keys: &BTreeSet<SlotName>) -> Result<LockedKeys<'_>, DataError> {
        self.check_deadline()?;
        let locking = Box::pin(self.client.data.lock_keys(keys));
        let Some(deadline) = self.start_by else {
            return Ok(locking.await);
        };
        let locked = tokio::time::timeout_at(deadline, locking).await;
        locked.map_err(|_| WriteError::Overloaded.into())
    }

    /// `None` if a key has changed.
    async fn commit(&self, writes: &Batch) -> Result<Option<Written>, DataError> {
        // The arguments hold memory of `Pool::Requests`, so waiting for that pool could deadlock.
        let client: &Client = &self.client;
        let admitted = client.admit_batch(Pool::Scripts, writes, 0, self.held_bytes);
        let admitted = admitted.await?;
        let writing = client.write_admitted(writes, Some(ScriptStep::Commit), None, &admitted);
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

fn unlocked_keys(writes: &Batch, locked: &BTreeSet<SlotName>) -> BTreeSet<SlotName> {
    let names = writes.calls.iter().flat_map(Call::keys);
    names
        .flat_map(|name| writes.scope.locate(name))
        .filter(|root| !locked.contains(root))
        .collect()
}
