//! Group propose: what clients ask for while one command is being committed becomes the next command.

mod fair_queue;

use std::sync::Arc;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::time::Instant;
use tokio_util::task::TaskTracker;

use atoll_store::{Command, Outcome, Request, Written};

use self::fair_queue::{FairQueue, Finished, Taken};
use crate::write_error::WriteError;
use crate::{Group, Proposal};
use atoll_node_host::clock::Clock;
use atoll_node_host::telemetry::{Followed, Metrics};

/// Commands being committed at once: the next is appended while the last is synced.
const UNDER_WAY_MAX: usize = 2;
/// How often other tasks get a turn to add to a command.
const TURNS_MAX: usize = 4;
/// Writes from this size on wait outside the queue, so that smaller ones pass them.
const LARGE_BYTES: u32 = 16 << 10;
/// Bytes of large writes that are queued or being committed: enough to fill the commands under way. A larger write goes alone.
const LARGE_BYTES_MAX: u32 = (2 << 20) + (64 << 10);

type Answer = Result<Written, WriteError>;

/// A write on its way into a command.
pub(crate) struct Pending {
    request: Request,
    client: Client,
    /// Counts it as pending until it is first proposed.
    _place: Option<OwnedSemaphorePermit>,
}

/// What remains of a write while a command holds its request.
struct Client {
    answer: oneshot::Sender<Answer>,
    followed: Option<Followed>,
    /// Held until a large write is applied, even if its client has left.
    _turn: Option<OwnedSemaphorePermit>,
}

/// Takes writes and answers when they are committed.
#[derive(Clone)]
pub struct Proposer {
    queue: mpsc::Sender<Pending>,
    places: Arc<Semaphore>,
    large: Arc<Semaphore>,
    metrics: Arc<Metrics>,
    under_way: TaskTracker,
}

/// What is to be made commands of.
pub struct Waiting {
    queue: mpsc::Receiver<Pending>,
    under_way: TaskTracker,
}

impl Proposer {
    /// A proposer with room for `pending` writes, and what to run.
    pub fn new(pending: usize, metrics: Arc<Metrics>) -> (Proposer, Waiting) {
        let (queue, waiting) = mpsc::channel(pending);
        let under_way = TaskTracker::new();
        let waiting = Waiting {
            queue: waiting,
            under_way: under_way.clone(),
        };
        let proposer = Proposer {
            queue,
            places: Arc::new(Semaphore::new(pending)),
            large: Arc::new(Semaphore::new(LARGE_BYTES_MAX as usize)),
            metrics,
            under_way,
        };
        (proposer, waiting)
    }

    /// Waits until what became of the commands under way is known, before this node stops.
    pub async fn settled(&self) {
        self.under_way.close();
        self.under_way.wait().await;
    }

    pub async fn write(&self, request: Request) -> Answer {
        let place = Arc::clone(&self.places)
            .try_acquire_owned()
            .map_err(|_| WriteError::Overloaded)?;
        let bytes = u32::try_from(request.size()).unwrap_or(u32::MAX);
        let turn = if bytes >= LARGE_BYTES {
            let turn = Arc::clone(&self.large).acquire_many_owned(bytes.min(LARGE_BYTES_MAX));
            Box::pin(turn).await.ok()
        } else {
            None
        };
        let (answer, answered) = oneshot::channel();
        let client = Client {
            answer,
            followed: self.metrics.traces().follow(request.trace),
            _turn: turn,
        };
        // The channel has room for every place.
        self.queue
            .try_send(Pending {
                request,
                client,
                _place: Some(place),
            })
            .map_err(|_| WriteError::Stopped)?;
        answered.await.unwrap_or(Err(WriteError::Stopped))
    }
}

/// Turns pending writes into commands until the queue is closed.
pub async fn run(group: Group, clock: Clock, metrics: Arc<Metrics>, waiting: Waiting) {
    let Waiting {
        queue: mut arrivals,
        under_way,
    } = waiting;
    let commit = |taken: Taken| under_way.track_future(propose(&group, &clock, &metrics, taken));
    schedule(&mut arrivals, commit).await;
}

async fn schedule<F: Future<Output = Finished>>(
    arrivals: &mut mpsc::Receiver<Pending>,
    commit: impl Fn(Taken) -> F,
) {
    let (mut queue, mut commits) = (FairQueue::default(), FuturesUnordered::<F>::new());
    loop {
        let has_room = commits.len() < UNDER_WAY_MAX;
        tokio::select! {
            biased;
            Some(finished) = commits.next() => queue.finish(finished),
            Some(taken) = next_command(arrivals, &mut queue), if has_room => commits.push(commit(taken)),
            else => return,
        }
    }
}

async fn propose(group: &Group, clock: &Clock, metrics: &Metrics, taken: Taken) -> Finished {
    let Taken {
        requests,
        clients,
        is_expensive,
    } = taken;
    let followed = metrics
        .traces()
        .proposed(clients.iter().filter_map(|client| client.followed));
    let began = Instant::now();
    let proposal = Proposal::new(Command::Write {
        now: clock.timestamp(),
        requests,
    });
    let outcome = group.propose_as_leader(&proposal).await;
    let requests: &[Request] = match &*proposal.command {
        Command::Write { requests, .. } => requests,
        _ => &[],
    };
    let skipped = respond(outcome, clients);
    metrics.committed(began.elapsed());
    if let Some(followed) = followed {
        metrics.traces().applied(&followed, &proposal.application());
    }
    Finished::new(requests, skipped, is_expensive)
}

/// Waits for writes that may be proposed; `None` if there are none, and the channel is closed. Cancel-safe.
async fn next_command(
    arrivals: &mut mpsc::Receiver<Pending>,
    queue: &mut FairQueue,
) -> Option<Taken> {
    while !queue.is_ready() {
        queue.push(arrivals.recv().await?);
    }
    gather(arrivals).await;
    while let Ok(pending) = arrivals.try_recv() {
        queue.push(pending);
    }
    queue.take()
}

/// The first write wakes the proposer ahead of all other tasks. This lets connections go first for as long as they add
/// writes, and never waits for one. The first turn only polls the sockets.
pub(super) async fn gather<T>(queue: &mpsc::Receiver<T>) {
    tokio::task::yield_now().await;
    for _ in 0..TURNS_MAX {
        let before = queue.len();
        tokio::task::yield_now().await;
        if queue.len() == before {
            return;
        }
    }
}

/// Returns the clients of the last requests, if apply has skipped those.
fn respond(outcome: Result<Outcome, WriteError>, mut clients: Vec<Client>) -> Vec<Client> {
    match outcome {
        Ok(Outcome::Written(results)) => {
            for (client, result) in clients.drain(..results.len()).zip(results) {
                // A client that has gone away is not told; its write stands.
                let _ = client.answer.send(result.map_err(WriteError::Rejected));
            }
            clients
        }
        // Dropping the senders answers Stopped; a Write has no other outcome.
        Ok(_) => Vec::new(),
        Err(refusal) => {
            for client in clients {
                let _ = client.answer.send(Err(refusal.clone()));
            }
            Vec::new()
        }
    }
}

#[cfg(test)]
mod tests {
    use atoll_core::Value;
    use atoll_core::intent::{Action, Intent};
    use futures_util::FutureExt as _;

    use super::*;

    pub(super) fn pending(collection: &str, bytes: usize) -> Pending {
        let intent = Intent::new(
            collection.parse().unwrap(),
            "k".parse().unwrap(),
            Action::Put(Value::json(vec![b'1'; bytes])),
        );
        Pending {
            request: Request::new(vec![intent]),
            client: Client {
                answer: oneshot::channel().0,
                followed: None,
                _turn: None,
            },
            _place: None,
        }
    }

    /// As if apply had run only the first request.
    pub(super) fn run_first(taken: Taken) -> Finished {
        let written = Written {
            count: taken.requests[0].size().try_into().ok(),
            ..Written::default()
        };
        let skipped = respond(Ok(Outcome::Written(vec![Ok(written)])), taken.clients);
        Finished::new(&taken.requests, skipped, taken.is_expensive)
    }

    #[tokio::test]
    async fn skipped_requests_are_proposed_again_until_each_has_its_own_result() {
        let ((queue, mut arrivals), mut answers) = (mpsc::channel(8), Vec::new());
        for (bytes, collection) in ["a", "a", "b", "a", "b"].into_iter().enumerate() {
            let (mut write, (answer, answered)) =
                (pending(collection, bytes), oneshot::channel::<Answer>());
            write.client.answer = answer;
            answers.push(answered);
            assert!(queue.try_send(write).is_ok());
        }
        drop(queue);
        schedule(&mut arrivals, |taken| std::future::ready(run_first(taken))).await;
        for (size, answered) in (1_i64..).zip(answers) {
            assert_eq!(answered.await.unwrap().unwrap().count, Some(size));
        }
    }

    #[test]
    fn a_command_with_an_unknown_outcome_is_not_proposed_again() {
        let (answer, mut answered) = oneshot::channel::<Answer>();
        let client = Client {
            answer,
            followed: None,
            _turn: None,
        };
        assert!(respond(Err(WriteError::LeaderLost), vec![client]).is_empty());
        assert!(matches!(
            answered.try_recv(),
            Ok(Err(WriteError::LeaderLost))
        ));
    }

    #[tokio::test]
    async fn a_write_is_pending_until_it_is_proposed() {
        let (proposer, mut waiting) = Proposer::new(1, Arc::new(Metrics::off()));
        let write = || proposer.write(pending("a", 1).request).now_or_never();
        let mut queue = FairQueue::default();
        assert!(write().is_none());
        queue.push(waiting.queue.recv().await.unwrap());
        assert!(matches!(write(), Some(Err(WriteError::Overloaded))));
        assert!(queue.take().is_some() && write().is_none());
    }

    #[tokio::test]
    async fn a_small_write_passes_the_large_ones_that_wait() {
        let (proposer, mut waiting) = Proposer::new(8, Arc::new(Metrics::off()));
        for bytes in [3 << 20, 4 << 20, 10] {
            let proposer = proposer.clone();
            tokio::spawn(async move { proposer.write(pending("a", bytes).request).await.is_ok() });
            tokio::task::yield_now().await;
        }
        let (mut mebibytes, mut queue) = (Vec::new(), FairQueue::default());
        while mebibytes.len() < 3 {
            let command = next_command(&mut waiting.queue, &mut queue).await.unwrap();
            mebibytes.extend(command.requests.iter().map(|one| one.size() >> 20));
        }
        assert_eq!(mebibytes, [3, 0, 4]);
    }
}
