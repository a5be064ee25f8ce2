//! Concurrent scripts with the same first key run as one batch, and so share a worker job, an entry and a sync.
//!
//! A queue exists exactly as long as the task that drains it. A connection has at most one waiting script.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use tokio::sync::oneshot;

use atoll_core::CollectionName;
use atoll_core::types::mixed::Protocol;
use atoll_node_data::{Data, DataError};

use super::execution::{Executed, Finished, Request};
use super::{is_single, may_write};
use crate::pipeline::may_spare_some;
use crate::{Redis, locked, memory};

const GROUP_MAX: usize = 128;
/// Of the arguments. The last script can exceed it.
const GROUP_BYTES: usize = 1 << 20;

#[derive(Default)]
pub(super) struct Queues(Mutex<HashMap<QueueKey, VecDeque<Waiting>>>);

/// What the scripts of a group have in common.
#[derive(Clone, PartialEq, Eq, Hash)]
struct QueueKey {
    first_key: Bytes,
    proof: Bytes,
    database: CollectionName,
    prefixes: BTreeMap<String, CollectionName>,
    is_resp3: bool,
}

struct Waiting {
    request: Request,
    response: oneshot::Sender<Executed>,
}

pub(super) async fn run(request: Request) -> Executed {
    let Some(key) = QueueKey::of(&request) else {
        return Box::pin(request.execute()).await;
    };
    let (response, responded) = oneshot::channel();
    let redis = Arc::clone(&request.client.redis);
    if redis
        .scripts
        .queues
        .push(&key, Waiting { request, response })
    {
        redis.data.spawn(drain(Arc::clone(&redis), key));
    }
    responded.await.unwrap_or(Err(DataError::Unanswered))
}

impl QueueKey {
    /// `None` if the request runs alone. A log entry carries only one trace context.
    fn of(Request { client, batch, .. }: &Request) -> Option<QueueKey> {
        if !is_single(batch) || !may_write(batch) || client.reads_any || Data::is_traced() {
            return None;
        }
        let first_key = batch.calls[0].keys().next()?.clone();
        Some(QueueKey {
            first_key,
            proof: client.data.actor().carried(),
            database: batch.scope.database.clone(),
            prefixes: batch.scope.prefixes.clone(),
            is_resp3: batch.protocol == Protocol::Resp3,
        })
    }
}

impl Queues {
    /// Returns whether the queue is new.
    fn push(&self, key: &QueueKey, waiting: Waiting) -> bool {
        let mut all = locked(&self.0);
        if let Some(queue) = all.get_mut(key) {
            queue.push_back(waiting);
            return false;
        }
        all.insert(key.clone(), VecDeque::from([waiting]));
        true
    }

    /// Removes the queue if it is empty.
    fn next_group(&self, key: &QueueKey) -> Option<Vec<Waiting>> {
        let mut all = locked(&self.0);
        let (queue, mut group, mut bytes) = (all.get_mut(key)?, Vec::new(), 0);
        while group.len() < GROUP_MAX
            && bytes < GROUP_BYTES
            && let Some(waiting) = queue.pop_front()
        {
            if let Err(error) = waiting.request.check_deadline() {
                let _ = waiting.response.send(Err(error));
            } else if !waiting.response.is_closed() {
                bytes += memory::bytes_of(&waiting.request.batch.calls[0].arguments[1..]);
                group.push(waiting);
            }
        }
        if group.is_empty() {
            all.remove(key);
            return None;
        }
        Some(group)
    }
}

async fn drain(redis: Arc<Redis>, key: QueueKey) {
    loop {
        // Connections with unread commands join this group.
        tokio::task::yield_now().await;
        let Some(group) = redis.scripts.queues.next_group(&key) else {
            return;
        };
        run_group(group).await;
    }
}

async fn run_group(group: Vec<Waiting>) {
    if group.len() > 1 {
        let request = combine(&group);
        match Box::pin(request.execute()).await {
            Ok(Some(finished)) => return distribute(finished, group),
            Err(error) if !may_spare_some(&error) => {
                for waiting in group {
                    let _ = waiting.response.send(Err(error.duplicate()));
                }
                return;
            }
            // Nothing was written. Limits apply to each script, and one script must not fail the others.
            Ok(None) | Err(_) => {}
        }
    }
    for Waiting { request, response } in group {
        let _ = response.send(Box::pin(request.execute()).await);
    }
}

fn combine(group: &[Waiting]) -> Request {
    let mut combined = group[0].request.clone();
    for Waiting { request, .. } in &group[1..] {
        combined.batch.calls.extend_from_slice(&request.batch.calls);
        combined.start_by = combined.start_by.or(request.start_by);
    }
    combined
}

fn distribute(finished: Finished, group: Vec<Waiting>) {
    let Finished {
        replies,
        messages,
        written,
    } = finished;
    let mut messages = messages.into_iter().peekable();
    for (position, (waiting, reply)) in group.into_iter().zip(replies).enumerate() {
        let own = Finished {
            replies: vec![reply],
            messages: std::iter::from_fn(|| messages.next_if(|(of, _)| *of == position)).collect(),
            written: written.clone(),
        };
        let _ = waiting.response.send(Ok(Some(own)));
    }
}
