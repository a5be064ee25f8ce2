//! Group propose: what clients ask for while one command is being committed becomes the next command.

use std::sync::Arc;

use futures_util::{StreamExt as _, stream};
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;
use tokio_util::task::TaskTracker;

use atoll_core::intent::Intent;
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

type Answer = Result<Written, WriteError>;

/// A write on its way into a command.
pub(crate) struct Pending {
    request: Request,
    answer: oneshot::Sender<Answer>,
    followed: Option<Followed>,
}

/// Takes writes and answers when they are committed.
#[derive(Clone)]
pub struct Proposer {
    queue: mpsc::Sender<Pending>,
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
        let (answer, answered) = oneshot::channel();
        let pending = Pending {
            followed: self.metrics.traces().follow(request.trace),
            request,
            answer,
        };
        self.queue.try_send(pending).map_err(|error| match error {
            mpsc::error::TrySendError::Full(_) => WriteError::Overloaded,
            mpsc::error::TrySendError::Closed(_) => WriteError::Stopped,
        })?;
        answered.await.unwrap_or(Err(WriteError::Stopped))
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

async fn propose(group: &Group, clock: &Clock, metrics: &Metrics, taken: Vec<Pending>) {
    let followed = taken.iter().filter_map(|p| p.followed);
    let followed = metrics.traces().proposed(followed);
    let (requests, answers) = taken.into_iter().map(|p| (p.request, p.answer)).unzip();
    let began = Instant::now();
    let proposal = Proposal::new(Command::Write {
        now: clock.timestamp(),
        requests,
    });
    commit(group, &proposal, answers).await;
    metrics.committed(began.elapsed());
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
        bytes += pending
            .request
            .intents
            .iter()
            .map(Intent::size)
            .sum::<usize>();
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

async fn commit(group: &Group, proposal: &Proposal, answers: Vec<oneshot::Sender<Answer>>) {
    let results = match group.propose_as_leader(proposal).await {
        Ok(outcome) => outcome,
        Err(refusal) => {
            for answer in answers {
                let _ = answer.send(Err(refusal.clone()));
            }
            return;
        }
    };
    let Outcome::Written(results) = results else {
        return; // dropping the senders answers Stopped; a Write has no other outcome
    };
    for (answer, result) in answers.into_iter().zip(results) {
        // A client that has gone away is not told; its write stands.
        let _ = answer.send(result.map_err(WriteError::Rejected));
    }
}

#[cfg(test)]
mod tests {
    use atoll_core::Value;
    use atoll_core::intent::Action;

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
        }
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
