//! Concurrent scripts with a common key run as one batch, and so share a worker job, an entry and a sync.
//!
//! A queue is registered under the keys of its first request, exactly as long as a task drains it. A connection has at most one
//! waiting request.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::pin::pin;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use tokio::sync::oneshot;

use atoll_core::CollectionName;
use atoll_core::state::SlotName;
use atoll_core::types::mixed::{Call, Effect, Protocol};
use atoll_node_data::{Data, DataError};

use super::execution::{Executed, Finished, Progress, Request};
use super::may_write;
use crate::pipeline::may_spare_some;
use crate::{Redis, locked, memory, run_steps};

/// Limits on the calls of a group, and on their arguments. The last request can exceed both.
const GROUP_MAX: usize = 128;
const GROUP_BYTES: usize = 1 << 20;
/// How many keys of a request are used to find a queue.
const KEYS_MAX: usize = 16;

#[derive(Default)]
pub(super) struct Queues(Mutex<HashMap<Context, Table<Waiting>>>);

/// What all scripts of a group have in common.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Context {
    proof: Bytes,
    database: CollectionName,
    prefixes: BTreeMap<String, CollectionName>,
    is_resp3: bool,
    may_forward: bool,
}

/// The queues of one context. An older queue has a lower number.
struct Table<T> {
    numbers: HashMap<SlotName, u64>,
    queues: BTreeMap<u64, Queue<T>>,
}

struct Queue<T> {
    keys: Vec<SlotName>,
    waiting: VecDeque<T>,
}

struct Waiting {
    request: Request,
    /// `None` if the group has written nothing, and the request should run alone.
    response: oneshot::Sender<Option<Executed>>,
}

pub(super) async fn run(request: &Request) -> Executed {
    if let Some(responded) = enqueue(request)
        && let Some(executed) = responded.await.map_err(|_| DataError::Unanswered)?
    {
        return executed;
    }
    Box::pin(request.execute()).await
}

/// `None` if the request must run alone. A log entry carries only one trace context.
fn enqueue(request: &Request) -> Option<oneshot::Receiver<Option<Executed>>> {
    let Request { client, batch, .. } = request;
    let names = batch.calls.iter().flat_map(Call::keys).take(KEYS_MAX);
    let mut keys = Vec::from_iter(names.flat_map(|name| batch.scope.locate(name)));
    keys.extend(request.contended.clone());
    if keys.is_empty()
        || !batch.watched.is_empty()
        || !may_write(batch)
        || client.reads_any
        || Data::is_traced()
    {
        return None;
    }
    let context = Context {
        proof: client.data.actor().carried(),
        database: batch.scope.database.clone(),
        prefixes: batch.scope.prefixes.clone(),
        is_resp3: batch.protocol == Protocol::Resp3,
        may_forward: request.may_forward,
    };
    let (response, responded) = oneshot::channel();
    let (redis, request) = (&client.redis, request.clone());
    let created = locked(&redis.scripts.queues.0)
        .entry(context.clone())
        .or_insert_with(Table::new)
        .push(keys, Waiting { request, response });
    if let Some(number) = created {
        redis.data.spawn(drain(Arc::clone(redis), context, number));
    }
    Some(responded)
}

impl<T> Table<T> {
    fn new() -> Table<T> {
        Table {
            numbers: HashMap::new(),
            queues: BTreeMap::new(),
        }
    }

    /// Joins the oldest queue of any of the keys. Returns the number of a new queue if there is none.
    fn push(&mut self, keys: Vec<SlotName>, item: T) -> Option<u64> {
        let oldest = keys.iter().filter_map(|key| self.numbers.get(key)).min();
        if let Some(queue) = oldest.and_then(|number| self.queues.get_mut(number)) {
            queue.waiting.push_back(item);
            return None;
        }
        let number = self.queues.last_key_value().map_or(0, |(last, _)| last + 1);
        self.numbers
            .extend(keys.iter().map(|key| (key.clone(), number)));
        let waiting = VecDeque::from([item]);
        self.queues.insert(number, Queue { keys, waiting });
        Some(number)
    }

    fn pop(&mut self, number: u64) -> Option<T> {
        self.queues.get_mut(&number)?.waiting.pop_front()
    }

    fn remove(&mut self, number: u64) {
        for key in self
            .queues
            .remove(&number)
            .into_iter()
            .flat_map(|queue| queue.keys)
        {
            self.numbers.remove(&key);
        }
    }
}

impl Queues {
    fn next_group(&self, context: &Context, number: u64) -> Vec<Waiting> {
        let mut all = locked(&self.0);
        let (mut group, mut calls, mut bytes) = (Vec::new(), 0, 0);
        let Some(table) = all.get_mut(context) else {
            return group;
        };
        while calls < GROUP_MAX
            && bytes < GROUP_BYTES
            && let Some(waiting) = table.pop(number)
        {
            if let Err(error) = waiting.request.check_deadline() {
                let _ = waiting.response.send(Some(Err(error)));
            } else if !waiting.response.is_closed() {
                for call in &waiting.request.batch.calls {
                    // A job has each source once.
                    let first = usize::from(call.command.effect == Effect::Script);
                    bytes += memory::bytes_of(&call.arguments[first..]);
                }
                calls += waiting.request.batch.calls.len();
                group.push(waiting);
            }
        }
        group
    }

    /// Returns whether the queue is gone.
    fn remove_if_empty(&self, context: &Context, number: u64) -> bool {
        let mut all = locked(&self.0);
        let Some(table) = all.get_mut(context) else {
            return true;
        };
        if table
            .queues
            .get(&number)
            .is_some_and(|queue| !queue.waiting.is_empty())
        {
            return false;
        }
        table.remove(number);
        if table.queues.is_empty() {
            all.remove(context);
        }
        true
    }
}

async fn drain(redis: Arc<Redis>, context: Context, number: u64) {
    let (queues, mut is_removed) = (&redis.scripts.queues, false);
    while !is_removed {
        // Connections with unread commands join this group.
        tokio::task::yield_now().await;
        let group = queues.next_group(&context, number);
        let words: usize = (group.iter())
            .flat_map(|one| &one.request.batch.calls)
            .map(|call| call.arguments.len())
            .sum();
        let results = run_steps(redis.data.work(), words, pin!(run_group(&group))).await;
        // Precedes the responses, so that a request that returns with another key does not find its old queue.
        is_removed = queues.remove_if_empty(&context, number);
        for (waiting, result) in group.into_iter().zip(results) {
            let _ = waiting.response.send(result);
        }
    }
}

/// One response for each request.
async fn run_group(group: &[Waiting]) -> Vec<Option<Executed>> {
    let request = match group {
        [] => return Vec::new(),
        [only] => {
            let executed = Box::pin(only.request.execute()).await;
            return vec![Some(executed)];
        }
        [first, others @ ..] => combine(&first.request, others),
    };
    let executed = Box::pin(request.execute()).await;
    let all = group.iter();
    match executed {
        Ok(Progress::Finished(finished)) => distribute(*finished, group),
        Ok(Progress::Contended(key)) => all
            .map(|_| Some(Ok(Progress::Contended(key.clone()))))
            .collect(),
        Err(error) if !may_spare_some(&error) => {
            all.map(|_| Some(Err(error.duplicate()))).collect()
        }
        // Limits and destinations apply to each request, and one request must not fail the others.
        Ok(Progress::TooLarge | Progress::Forward(_)) | Err(_) => all.map(|_| None).collect(),
    }
}

fn combine(first: &Request, others: &[Waiting]) -> Request {
    let mut combined = first.clone();
    for Waiting { request, .. } in others {
        combined.batch.calls.extend_from_slice(&request.batch.calls);
        combined.start_by = combined.start_by.or(request.start_by);
        combined.contended = combined.contended.or_else(|| request.contended.clone());
    }
    combined
}

fn distribute(finished: Finished, group: &[Waiting]) -> Vec<Option<Executed>> {
    let Finished {
        replies,
        messages,
        written,
    } = finished;
    let (mut replies, mut messages) = (replies.into_iter(), messages.into_iter().peekable());
    let (mut results, mut end) = (Vec::new(), 0);
    for waiting in group {
        let count = waiting.request.batch.calls.len();
        end += count;
        let own = Finished {
            replies: replies.by_ref().take(count).collect(),
            messages: std::iter::from_fn(|| messages.next_if(|(position, _)| *position < end))
                .collect(),
            written: written.clone(),
        };
        results.push(Some(Ok(Progress::Finished(Box::new(own)))));
    }
    results
}

#[cfg(test)]
mod tests {
    use super::*;

    fn keys(names: &str) -> Vec<SlotName> {
        let root = |name: &str| SlotName::root(&"cache".parse().unwrap(), &name.parse().unwrap());
        names.split(' ').map(root).collect()
    }

    #[test]
    fn a_request_joins_the_oldest_queue_of_any_of_its_keys() {
        let mut table = Table::new();
        assert_eq!(table.push(keys("task1 pending"), 'a'), Some(0));
        assert_eq!(table.push(keys("task2"), 'b'), Some(1));
        assert_eq!(table.push(keys("task2 pending"), 'c'), None);
        assert_eq!(
            [0, 0, 0].map(|number| table.pop(number)),
            [Some('a'), Some('c'), None]
        );
        table.remove(0);
        assert_eq!(table.numbers.len(), 1);
        assert_eq!(table.push(keys("pending"), 'd'), Some(2));
    }
}
