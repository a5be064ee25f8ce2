//! Puts back the elements of a pop whose reply cannot reach the client. A proposed write cannot be cancelled.
//!
//! - If the client has disconnected, its node has the reply, and undoes the pop.
//! - A pop of `Home` or `Majority` keys runs on the deciding leader, which keeps the undo until the client's node confirms the reply.
//!   If that node reports that it has abandoned the pop, the leader undoes it.
//! - A pop is undone at most once, and only if no byte of its reply was sent to the client.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use prost::Message as _;
use tokio::sync::oneshot;
use tokio::time::Instant;

use atoll_core::types::mixed::{Batch, Call, Effect};
use atoll_node_data::scripts::Written;
use atoll_node_data::{Data, DataError};
use atoll_node_host::memory::{Pool, Reservation};

use crate::client::Client;
use crate::connection::Connection;
use crate::pipeline::{Row, may_spare_some};
use crate::popped::Popped;
use crate::refusals::{self, Answer, Refused};
use crate::{Redis, locked, memory, session};

pub(crate) const CHANNEL: &[u8] = b"\0redis/pops";
/// The longest partition after which an element is still put back.
const KEPT_FOR: Duration = Duration::from_secs(3600);
/// How long the deciding leader waits for the outcome of a pop.
const OUTCOME_TIMEOUT: Duration = Duration::from_secs(300);
/// An earlier end of input belongs to a client that only half-closes, or does not want the reply.
const GIVES_UP_AFTER: Duration = Duration::from_millis(100);
const RETRY_AFTER: Duration = Duration::from_secs(1);
const UNCONFIRMED_BYTES_MAX: usize = 16 << 20;
const UNDO_OVERHEAD_BYTES: usize = 512;
/// Of abandoned pops, and of the confirmations in one message.
const IDS_MAX: usize = 4096;
const ABANDONED_PER_TICK: usize = 64;

/// A pop's id is the random seed of its first call.
#[derive(Default)]
pub(crate) struct Requeue(Mutex<State>);

#[derive(Default)]
struct State {
    /// On the deciding leader, by expiry and id.
    unconfirmed: BTreeMap<(Instant, u64), Undo>,
    expiries: BTreeMap<u64, Instant>,
    unconfirmed_bytes: usize,
    /// On the client's node.
    confirmed: Vec<u64>,
    abandoned: VecDeque<(u64, Instant)>,
}

struct Undo {
    /// Acts for the pop's user.
    data: Data,
    batch: Batch,
    memory: Reservation,
}

#[derive(prost::Message)]
struct NoticePb {
    #[prost(fixed64, repeated, tag = "1")]
    confirmed: Vec<u64>,
    #[prost(fixed64, repeated, tag = "2")]
    abandoned: Vec<u64>,
}

impl Connection {
    /// Runs a row of pops, and watches whether the client still waits.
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
        if closed_after.is_none_or(|after| after < GIVES_UP_AFTER && !blocks(batch)) {
            return Ok(replies);
        }
        if let Some(undo) = Undo::of(&self.client.data, batch, &replies) {
            undo.start(&self.client.redis);
        }
        Err(Refused::Close)
    }

    /// Like [`Client::run_one`], and protects a pop.
    pub(crate) async fn run_alone(&mut self, call: Call) -> Answer<Bytes> {
        if !crate::popped::is_pop(&call) {
            return Box::pin(self.client.run_one(call)).await;
        }
        let batch = self.client.batch(vec![call]);
        self.pop(&batch).await?.pop().ok_or(Refused::Close)
    }
}

impl Client {
    async fn run_pops(&mut self, batch: &Batch) -> Row {
        let is_decided = batch
            .calls
            .iter()
            .any(|call| self.data.has_homes_for(&batch.scope, call));
        if is_decided && self.data.can_forward_scripts() {
            let (id, keys) = (batch.calls[0].seed, batch.declared_keys());
            match Box::pin(self.data.forward_scripts(batch, &keys)).await {
                Ok(Some(written)) => {
                    self.session.merge(&session::observed_by(&written));
                    if written.entry.is_some() {
                        locked(&self.redis.requeue.0).confirm(id);
                    }
                    return Ok(written.output.into_replies());
                }
                Ok(None) => {}
                Err(error) if batch.calls.len() > 1 && may_spare_some(&error) => {
                    return Ok(Vec::new());
                }
                Err(error) => {
                    let refused = Refused::from(error);
                    if matches!(refused, Refused::Close) {
                        locked(&self.redis.requeue.0).abandon(id);
                    }
                    return Err(refused);
                }
            }
        }
        if !blocks(batch) && !Data::is_traced() && self.may_share(&batch.calls) {
            return Box::pin(self.run_shared(batch)).await;
        }
        self.run_row(batch).await
    }

    /// Runs forwarded pops in a task that outlives the request.
    pub(crate) async fn serve_pops(self, batch: Batch) -> Result<Written, DataError> {
        let (data, (response, responded)) = (self.data.clone(), oneshot::channel());
        data.spawn(async move {
            let written = Box::pin(self.write(&batch, None, Some(OUTCOME_TIMEOUT))).await;
            if let Ok(written) = &written
                && let Some(undo) = Undo::of(&self.data, &batch, written.output.replies())
            {
                locked(&self.redis.requeue.0).keep(batch.calls[0].seed, undo);
            }
            let _ = response.send(written);
        });
        responded.await.map_err(|_| DataError::Unanswered)?
    }
}

/// Repeats the abandoned ids in rotation, because a partition loses messages, and a pop may not have committed yet.
pub(crate) fn tick(redis: &Arc<Redis>) {
    let (mut state, now) = (locked(&redis.requeue.0), Instant::now());
    state.evict(now);
    state.abandoned.retain(|(_, expires)| now < *expires);
    let count = state.abandoned.len().min(ABANDONED_PER_TICK);
    let abandoned = Vec::from_iter(state.abandoned.range(..count).map(|(id, _)| *id));
    state.abandoned.rotate_left(count);
    let confirmed = std::mem::take(&mut state.confirmed);
    drop(state);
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
        redis.data.announce(Bytes::from_static(CHANNEL), payload);
    }
}

pub(crate) fn receive(redis: &Arc<Redis>, payload: &[u8]) {
    let NoticePb {
        confirmed,
        abandoned,
    } = NoticePb::decode(payload).unwrap_or_default();
    let mut state = locked(&redis.requeue.0);
    for id in confirmed {
        state.take(id);
    }
    for undo in abandoned.into_iter().filter_map(|id| state.take(id)) {
        undo.start(redis);
    }
}

impl State {
    fn keep(&mut self, id: u64, undo: Undo) {
        let now = Instant::now();
        self.take(id);
        self.unconfirmed_bytes += undo.memory.bytes();
        self.expiries.insert(id, now + KEPT_FOR);
        self.unconfirmed.insert((now + KEPT_FOR, id), undo);
        self.evict(now);
    }

    fn take(&mut self, id: u64) -> Option<Undo> {
        let expires = self.expiries.remove(&id)?;
        let undo = self.unconfirmed.remove(&(expires, id))?;
        self.unconfirmed_bytes -= undo.memory.bytes();
        Some(undo)
    }

    fn evict(&mut self, now: Instant) {
        while let Some(&(expires, id)) = self.unconfirmed.keys().next()
            && (expires <= now || self.unconfirmed_bytes > UNCONFIRMED_BYTES_MAX)
        {
            self.take(id);
        }
    }

    fn confirm(&mut self, id: u64) {
        if self.take(id).is_none() {
            self.confirmed.push(id);
        }
    }

    fn abandon(&mut self, id: u64) {
        self.abandoned.truncate(IDS_MAX - 1);
        self.abandoned.push_front((id, Instant::now() + KEPT_FOR));
    }
}

impl Undo {
    /// `None` if nothing was popped.
    fn of(data: &Data, pops: &Batch, replies: &[Bytes]) -> Option<Undo> {
        let popped = pops
            .calls
            .iter()
            .zip(replies)
            .filter_map(|(call, reply)| Popped::of(call, reply));
        let calls = Vec::from_iter(
            popped
                .rev()
                .filter_map(|one| refusals::call(one.undo()).ok()),
        );
        let bytes: usize = calls
            .iter()
            .map(|call| memory::bytes_of(&call.arguments))
            .sum();
        (bytes > 0).then(|| Undo {
            data: data.clone(),
            batch: Batch {
                calls,
                ..pops.clone()
            },
            memory: data
                .memory()
                .charge(Pool::Clients, UNDO_OVERHEAD_BYTES + bytes),
        })
    }

    fn start(self, redis: &Arc<Redis>) {
        let client = Client::remote(Arc::clone(redis), self.data.clone(), &self.batch.scope);
        redis.data.spawn(async move {
            let collection = &self.batch.scope.database;
            match Box::pin(self.run(client)).await {
                Ok(()) => tracing::info!(%collection, "requeued the elements of an undelivered Redis pop"),
                Err(why) => tracing::warn!(%collection, why, "the elements of an undelivered Redis pop may be lost"),
            }
        });
    }

    async fn run(&self, mut client: Client) -> Result<(), &'static str> {
        let until = Instant::now() + KEPT_FOR;
        let has_scripts = self
            .batch
            .calls
            .iter()
            .any(|call| call.command.effect == Effect::Script);
        while Instant::now() < until {
            let replies = if has_scripts {
                Box::pin(client.run_with_scripts(self.batch.clone())).await
            } else {
                let written =
                    Box::pin(client.write(&self.batch, None, Some(OUTCOME_TIMEOUT))).await;
                written
                    .map(|written| written.output.into_replies())
                    .map_err(Refused::from)
            };
            match replies {
                Ok(replies) if replies.iter().any(|reply| reply.starts_with(b"-")) => break,
                Ok(_) => return Ok(()),
                Err(Refused::Close) => return Err("the outcome of the push is unknown"),
                Err(Refused::Error(_)) => tokio::time::sleep(RETRY_AFTER).await,
            }
        }
        Err("the push was rejected")
    }
}

fn blocks(batch: &Batch) -> bool {
    batch.calls[0].command.effect != Effect::Writes
}
