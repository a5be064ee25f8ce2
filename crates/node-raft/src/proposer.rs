//! Group propose: what clients ask for while one command is being committed becomes the next command.

use std::sync::Arc;

use futures_util::{StreamExt as _, stream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::time::Instant;
use tokio_util::task::TaskTracker;

use atoll_store::{Command, Outcome, Request, Written};

use crate::write_error::WriteError;
use crate::{Group, Proposal};
use atoll_node_host::clock::Clock;
use atoll_node_host::telemetry::{Followed, Metrics};

/// Requests in one command.
const REQUESTS_MAX: usize = 1024;
/// Bytes of requests in one command; the last one may go beyond. A command is sent to followers, and applied, whole.
const COMMAND_BYTES: usize = 1 << 20;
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
    answer: oneshot::Sender<Answer>,
    followed: Option<Followed>,
    /// Held until a large write is applied, even if its client has left.
    turn: Option<OwnedSemaphorePermit>,
}

/// Takes writes and answers when they are committed.
#[derive(Clone)]
pub struct Proposer {
    queue: mpsc::Sender<Pending>,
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
        let bytes = u32::try_from(request.size()).unwrap_or(u32::MAX);
        let turn = if bytes >= LARGE_BYTES {
            // A waiting write counts as pending.
            let _place = self.queue.try_reserve().map_err(|error| refusal(&error))?;
            let turn = Arc::clone(&self.large).acquire_many_owned(bytes.min(LARGE_BYTES_MAX));
            Box::pin(turn).await.ok()
        } else {
            None
        };
        let (answer, answered) = oneshot::channel();
        self.queue
            .try_send(Pending {
                followed: self.metrics.traces().follow(request.trace),
                request,
                answer,
                turn,
            })
            .map_err(|error| refusal(&error))?;
        answered.await.unwrap_or(Err(WriteError::Stopped))
    }
}

fn refusal<T>(error: &mpsc::error::TrySendError<T>) -> WriteError {
    match error {
        mpsc::error::TrySendError::Full(_) => WriteError::Overloaded,
        mpsc::error::TrySendError::Closed(_) => WriteError::Stopped,
    }
}

/// Turns pending writes into commands until the queue is closed.
pub async fn run(group: Group, clock: Clock, metrics: Arc<Metrics>, waiting: Waiting) {
    let Waiting { queue, under_way } = waiting;
    let commands = stream::unfold(queue, |mut queue| async {
        let taken = next_command(&mut queue).await;
        (!taken.is_empty()).then_some((taken, queue))
    });
    let commit = |taken| under_way.track_future(propose(&group, &clock, &metrics, taken));
    commands.for_each_concurrent(UNDER_WAY_MAX, commit).await;
}

async fn propose(group: &Group, clock: &Clock, metrics: &Metrics, mut taken: Vec<Pending>) {
    let _turns = Vec::from_iter(taken.iter_mut().filter_map(|p| p.turn.take()));
    let followed = taken.iter().filter_map(|p| p.followed);
    let followed = metrics.traces().proposed(followed);
    let (mut requests, mut answers): (Vec<_>, Vec<_>) =
        taken.into_iter().map(|p| (p.request, p.answer)).unzip();
    let proposal = loop {
        let began = Instant::now();
        let proposal = Proposal::new(Command::Write {
            now: clock.timestamp(),
            requests,
        });
        let outcome = group.propose_as_leader(&proposal).await;
        requests = respond(&proposal.command, outcome, &mut answers);
        metrics.committed(began.elapsed());
        if requests.is_empty() {
            break proposal;
        }
    };
    if let Some(followed) = followed {
        metrics.traces().applied(&followed, &proposal.application());
    }
}

/// What waits, as much as one command takes; nothing when the queue is closed.
async fn next_command(queue: &mut mpsc::Receiver<Pending>) -> Vec<Pending> {
    let mut next = queue.recv().await;
    gather(queue).await;
    let (mut taken, mut bytes) = (Vec::with_capacity(REQUESTS_MAX.min(1 + queue.len())), 0);
    while let Some(pending) = next {
        bytes += pending.request.size();
        taken.push(pending);
        let is_full = taken.len() == REQUESTS_MAX || bytes >= COMMAND_BYTES;
        next = if is_full { None } else { queue.try_recv().ok() };
    }
    taken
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

/// Returns the requests that apply has skipped, which must be proposed again. Their senders stay in `answers`.
fn respond(
    command: &Command,
    outcome: Result<Outcome, WriteError>,
    answers: &mut Vec<oneshot::Sender<Answer>>,
) -> Vec<Request> {
    let outcome = match outcome {
        Ok(outcome) => outcome,
        Err(refusal) => {
            for answer in answers.drain(..) {
                let _ = answer.send(Err(refusal.clone()));
            }
            return Vec::new();
        }
    };
    let (Command::Write { requests, .. }, Outcome::Written(results)) = (command, outcome) else {
        return Vec::new(); // dropping the senders answers Stopped; a Write has no other outcome
    };
    let count = results.len();
    for (answer, result) in answers.drain(..count).zip(results) {
        // A client that has gone away is not told; its write stands.
        let _ = answer.send(result.map_err(WriteError::Rejected));
    }
    requests[count..].to_vec()
}

#[cfg(test)]
mod tests {
    use atoll_core::Value;
    use atoll_core::intent::{Action, Intent};

    use super::*;

    fn pending(bytes: usize) -> Pending {
        let intent = Intent::new(
            "pages".parse().unwrap(),
            "k".parse().unwrap(),
            Action::Put(Value::json(vec![b'1'; bytes])),
        );
        Pending {
            request: Request::new(vec![intent]),
            answer: oneshot::channel().0,
            followed: None,
            turn: None,
        }
    }

    #[test]
    fn only_skipped_requests_are_proposed_again() {
        let requests = vec![pending(1).request, pending(2).request];
        let command = |requests| Command::Write {
            now: atoll_core::Timestamp(0),
            requests,
        };
        let (mut answers, mut clients): (Vec<_>, Vec<_>) =
            (0..2).map(|_| oneshot::channel::<Answer>()).unzip();
        let outcome = Outcome::Written(vec![Ok(Written::default())]);
        let skipped = respond(&command(requests.clone()), Ok(outcome), &mut answers);
        assert_eq!(skipped, requests[1..]);
        assert!(matches!(clients[0].try_recv(), Ok(Ok(_))));

        let skipped = respond(&command(skipped), Err(WriteError::LeaderLost), &mut answers);
        assert!(skipped.is_empty());
        assert!(matches!(
            clients[1].try_recv(),
            Ok(Err(WriteError::LeaderLost))
        ));
    }

    #[tokio::test]
    async fn a_small_write_passes_the_large_ones_that_wait() {
        let (proposer, mut waiting) = Proposer::new(8, Arc::new(Metrics::off()));
        for bytes in [3 << 20, 4 << 20, 10] {
            let proposer = proposer.clone();
            tokio::spawn(async move { proposer.write(pending(bytes).request).await.is_ok() });
            tokio::task::yield_now().await;
        }
        let mut mebibytes = Vec::new();
        while mebibytes.len() < 3 {
            let command = next_command(&mut waiting.queue).await;
            mebibytes.extend(command.iter().map(|one| one.request.size() >> 20));
        }
        assert_eq!(mebibytes, [3, 0, 4]);
    }

    /// Caught: bounded by number alone. A thousand large values made a command that got to no follower in time.
    #[tokio::test]
    async fn a_command_ends_with_the_write_that_fills_it() {
        let (queue, mut waiting) = mpsc::channel(8);
        for bytes in [10, 700_000, 700_000, 10, 10] {
            assert!(queue.try_send(pending(bytes)).is_ok());
        }
        drop(queue);
        let mut commands = [0; 3];
        for writes in &mut commands {
            *writes = next_command(&mut waiting).await.len();
        }
        assert_eq!(commands, [3, 2, 0]);
    }
}
