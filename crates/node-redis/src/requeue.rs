//! Puts back the elements of a pop whose reply cannot reach the client. A proposed write cannot be cancelled.
//!
//! - Every node of the deciding region records a pop as [`pending`], until the client's node confirms or abandons it.
//! - The leader runs the [`undo`] of an abandoned pop, at most once.
//! - A pop is abandoned only if no byte of its reply was sent to the client.
//! - A pop is undone only by a region that has executed every later write to the key, so no removed element returns.

mod pending;
pub(crate) mod undo;

use std::collections::{BTreeSet, VecDeque};
use std::sync::Mutex;
use std::time::Duration;

use bytes::Bytes;
use prost::Message as _;
use tokio::sync::Notify;
use tokio::time::Instant;

use atoll_core::types::mixed::{Batch, Call, Effect, Scope};
use atoll_node_data::scripts::{Output, Written};
use atoll_node_data::{Data, DataError, EphemeralMessage};
use atoll_node_host::memory::Pool;

use self::pending::Pending;
use crate::client::Client;
use crate::connection::Connection;
use crate::pipeline::{Admitted, Row};
use crate::popped::{Popped, is_pop};
use crate::probes::{bytes_for, probe};
use crate::refusals::{Answer, Refused};
use crate::{Redis, locked, memory};

pub(crate) const CHANNEL: &[u8] = b"\0redis/pops";
/// The longest partition after which an element is still put back.
const KEPT_FOR: Duration = Duration::from_secs(3600);
/// An earlier end of input belongs to a client that only half-closes, or does not want the reply.
const GIVES_UP_AFTER: Duration = Duration::from_millis(100);
/// Of abandoned pops, and of the confirmations in one message.
const IDS_MAX: usize = 4096;
const ABANDONED_PER_TICK: usize = 64;
/// Precedes a pop with the same seed, which asks the nodes to record the pop.
const EXPIRY_PROBE: &str = "pexpiretime";

/// A pop's id is the random seed of its call.
#[derive(Default)]
pub(crate) struct Requeue {
    pending: Mutex<Pending>,
    outcomes: Mutex<Outcomes>,
    has_abandoned: Notify,
}

/// What this node has to announce.
#[derive(Default)]
struct Outcomes {
    confirmed: Vec<u64>,
    /// Whether another region needs one of the confirmations.
    is_global: bool,
    abandoned: VecDeque<(u64, Instant)>,
}

#[derive(prost::Message)]
struct NoticePb {
    #[prost(fixed64, repeated, tag = "1")]
    confirmed: Vec<u64>,
    #[prost(fixed64, repeated, tag = "2")]
    abandoned: Vec<u64>,
}

impl Connection {
    /// Runs a row of pops, and watches whether the client still waits. The caller [concludes](Client::conclude_pops) them.
    pub(crate) async fn pop(&mut self, batch: &Batch) -> Row {
        let (began, mut closed_after) = (Instant::now(), None);
        let mut popping = Box::pin(self.client.run_pops(batch));
        let replies = loop {
            let is_watching =
                closed_after.is_none() && self.socket.input.len() < memory::UNCOUNTED_BYTES;
            tokio::select! {
                biased;
                exchanged = self.socket.exchange(), if is_watching => closed_after = exchanged.is_err().then(|| began.elapsed()),
                replies = &mut popping => break replies?,
            }
        };
        drop(popping);
        if closed_after.is_none_or(|after| after < GIVES_UP_AFTER && !blocks(batch))
            || !batch
                .calls
                .iter()
                .all(|call| self.client.can_undo(&batch.scope, call))
        {
            return Ok(replies);
        }
        Err(Refused::Close)
    }

    /// Like [`Client::run_one`], and protects a pop.
    pub(crate) async fn run_alone(&mut self, call: Call) -> Answer<Bytes> {
        if !is_pop(&call) {
            return Box::pin(self.client.run_one(call)).await;
        }
        let batch = self.client.batch(vec![call]);
        let row = self.pop(&batch).await;
        self.client.conclude_pops(&batch, row.as_deref());
        row?.pop().ok_or(Refused::Close)
    }
}

impl Client {
    fn can_undo(&self, scope: &Scope, call: &Call) -> bool {
        is_pop(call)
            && call
                .keys()
                .flat_map(|name| scope.locate(name))
                .all(|root| self.data.can_requeue(&root.collection))
    }

    async fn run_pops(&mut self, batch: &Batch) -> Row {
        if !blocks(batch) && !Data::is_traced() && self.may_share(&batch.calls) {
            return Box::pin(self.run_shared(batch)).await;
        }
        self.run_row(batch).await
    }

    /// Like [`Client::write`], and has the batch's pops recorded.
    pub(crate) async fn write_with_pops(&self, batch: &Batch) -> Result<Written, DataError> {
        if !batch
            .calls
            .iter()
            .any(|call| self.can_undo(&batch.scope, call))
        {
            return self.write(batch, None, None).await;
        }
        let probe_bytes: usize = {
            let pops = batch.calls.iter().filter(|call| is_pop(call));
            bytes_for(pops.flat_map(Call::keys))
        };
        let outer_bytes: usize = crate::memory::connection_bytes(batch);
        let admitting = self.admit_batch(Pool::Requests, batch, probe_bytes, outer_bytes);
        let admitted: Admitted = admitting.await?;
        let (mut probed, mut positions) = (batch.clone(), Vec::new());
        for call in std::mem::take(&mut probed.calls) {
            if self.can_undo(&batch.scope, &call) {
                probed
                    .calls
                    .extend(call.keys().map(|key| probe(EXPIRY_PROBE, key, call.seed)));
            }
            positions.push(probed.calls.len());
            probed.calls.push(call);
        }
        let mut written = self.write_admitted(&probed, None, None, &admitted).await?;
        let replies = std::mem::take(&mut written.output).into_replies();
        written.output = Output::Redis(
            positions
                .into_iter()
                .filter_map(|at| replies.get(at).cloned())
                .collect(),
        );
        Ok(written)
    }

    /// Confirms the pops whose replies go to the client, or abandons all if the connection closes instead.
    pub(crate) fn conclude_pops(&self, batch: &Batch, row: Result<&[Bytes], &Refused>) {
        let requeue = &self.redis.requeue;
        for (position, call) in batch.calls.iter().enumerate() {
            if !self.can_undo(&batch.scope, call) {
                continue;
            }
            match row.map(|replies| Popped::of(call, replies.get(position)?)) {
                Ok(Some(_)) => {
                    requeue.confirm(call.seed, self.data.has_homes_for(&batch.scope, call));
                }
                Ok(None) | Err(Refused::Error(_)) => {}
                Err(Refused::Close) => {
                    let mut outcomes = locked(&requeue.outcomes);
                    outcomes.abandoned.truncate(IDS_MAX - 1);
                    outcomes
                        .abandoned
                        .push_front((call.seed, Instant::now() + KEPT_FOR));
                }
            }
        }
    }
}

impl Requeue {
    /// Whether a call could remove the elements of a pending pop, had they stayed.
    pub(crate) fn may_cancel(&self, scope: &Scope, call: &Call) -> bool {
        call.writes() && !is_pop(call) && locked(&self.pending).is_affected_by(scope, call)
    }

    fn confirm(&self, id: u64, is_global: bool) {
        locked(&self.pending).remove(id);
        let mut outcomes = locked(&self.outcomes);
        outcomes.confirmed.push(id);
        outcomes.is_global |= is_global;
    }
}

/// Repeats the abandoned ids in rotation, because a partition loses messages, and a pop may not have committed yet.
pub(crate) fn tick(redis: &Redis) {
    let now = Instant::now();
    locked(&redis.requeue.pending).evict(now);
    let mut outcomes = locked(&redis.requeue.outcomes);
    outcomes.abandoned.retain(|(_, expires)| now < *expires);
    let count = outcomes.abandoned.len().min(ABANDONED_PER_TICK);
    let abandoned = Vec::from_iter(outcomes.abandoned.range(..count).map(|(id, _)| *id));
    outcomes.abandoned.rotate_left(count);
    let confirmed = std::mem::take(&mut outcomes.confirmed);
    let is_global = std::mem::take(&mut outcomes.is_global);
    drop(outcomes);
    let confirmations = confirmed.chunks(IDS_MAX).map(|ids| NoticePb {
        confirmed: ids.to_vec(),
        abandoned: Vec::new(),
    });
    let abandonment = NoticePb {
        confirmed: Vec::new(),
        abandoned,
    };
    for notice in confirmations.chain((count > 0).then_some(abandonment)) {
        let payload = Bytes::from(notice.encode_to_vec());
        receive(redis, &payload);
        redis.data.announce_all(vec![EphemeralMessage {
            channel: Bytes::from_static(CHANNEL),
            payload,
            is_regional: !is_global && notice.abandoned.is_empty(),
            ..EphemeralMessage::default()
        }]);
    }
}

pub(crate) fn receive(redis: &Redis, payload: &[u8]) {
    let NoticePb {
        confirmed,
        abandoned,
    } = NoticePb::decode(payload).unwrap_or_default();
    let confirmed = BTreeSet::from_iter(confirmed);
    locked(&redis.requeue.outcomes)
        .abandoned
        .retain(|(id, _)| !confirmed.contains(id));
    let mut pending = locked(&redis.requeue.pending);
    for id in confirmed {
        pending.remove(id);
    }
    for id in abandoned {
        if pending.abandon(id) {
            redis.requeue.has_abandoned.notify_one();
        }
    }
}

fn blocks(batch: &Batch) -> bool {
    batch.calls[0].command.effect != Effect::Writes
}
