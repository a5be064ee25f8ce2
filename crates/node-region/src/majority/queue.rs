//! The writes that wait for the next round.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::{Notify, oneshot};

use atoll_core::intent::Intent;
use atoll_store::{Request, Written};

use atoll_node_host::memory::Reservation;
use atoll_node_raft::write_error::WriteError;

/// Requests in a round, and their bytes; the last one may go beyond.
const REQUESTS_MAX: usize = 1024;
const BYTES_MAX: usize = 512 << 10;
/// The time for a request to reach the leader through a relay, and for its rejection to return.
const ROUND_TRIP: Duration = Duration::from_secs(1);

pub(super) type Answer = oneshot::Sender<Result<Written, WriteError>>;
/// A write, with the memory of its enlarged allowance.
pub(super) type Queued = (Request, Answer, Option<Arc<Reservation>>);

#[derive(Default)]
pub(super) struct Queue {
    waiting: Mutex<Waiting>,
    added: Notify,
}

#[derive(Default)]
struct Waiting {
    /// By their numbers, so that one whose time is over can leave.
    writes: BTreeMap<u64, Queued>,
    last: u64,
}

impl Queue {
    /// Waits for the answer, with at most `most` others. A write that still `must_wait` is rejected shortly before its timeout, so
    /// that no region counts the timeout against consensus.
    pub(super) async fn write(
        &self,
        request: Request,
        memory: Option<Arc<Reservation>>,
        most: usize,
        within: Duration,
        must_wait: impl FnOnce(&Request) -> bool,
    ) -> Result<Written, WriteError> {
        let (answer, mut answered) = oneshot::channel();
        let number = {
            let mut waiting = self.waiting();
            if waiting.writes.len() >= most {
                waiting
                    .writes
                    .retain(|_, (_, answer, _)| !answer.is_closed());
                return Err(WriteError::Overloaded);
            }
            waiting.last += 1;
            let number = waiting.last;
            waiting.writes.insert(number, (request, answer, memory));
            number
        };
        self.added.notify_one();
        let margin: Duration = (within / 4).max(ROUND_TRIP.min(within / 2));
        let mut outcome = tokio::time::timeout(within.saturating_sub(margin), &mut answered).await;
        if outcome.is_err() {
            if self.remove_if(number, must_wait) {
                return Err(WriteError::Overloaded);
            }
            outcome = tokio::time::timeout(margin, answered).await;
        }
        match outcome {
            Ok(answer) => answer.unwrap_or(Err(WriteError::Stopped)),
            Err(_) if self.waiting().writes.remove(&number).is_some() => {
                Err(super::timed_out().into())
            }
            Err(_) => Err(WriteError::Undecided),
        }
    }

    pub(super) async fn added(&self) {
        self.added.notified().await;
    }

    /// The writes of one round. Discards those whose clients have left, and leaves those that `must_wait` in the queue.
    pub(super) fn take(&self, must_wait: &dyn Fn(&Request) -> bool) -> Vec<Queued> {
        let (mut waiting, mut taken, mut bytes) = (self.waiting(), Vec::new(), 0);
        let mut ready = waiting.writes.extract_if(.., |_, (request, answer, _)| {
            answer.is_closed() || !must_wait(request)
        });
        while taken.len() < REQUESTS_MAX
            && bytes < BYTES_MAX
            && let Some((_, (request, answer, memory))) = ready.next()
        {
            if !answer.is_closed() {
                bytes += request.intents.iter().map(Intent::size).sum::<usize>();
                taken.push((request, answer, memory));
            }
        }
        taken
    }

    pub(super) fn refuse_all(&self, error: &WriteError) {
        for (_, answer, _) in std::mem::take(&mut self.waiting().writes).into_values() {
            let _ = answer.send(Err(error.clone()));
        }
    }

    fn remove_if(&self, number: u64, test: impl FnOnce(&Request) -> bool) -> bool {
        let writes = &mut self.waiting().writes;
        let is_chosen: bool = writes
            .get(&number)
            .is_some_and(|(request, ..)| test(request));
        is_chosen && writes.remove(&number).is_some()
    }

    fn waiting(&self) -> MutexGuard<'_, Waiting> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use atoll_node_host::memory::{MemoryBudget, Pool};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_write_that_times_out_keeps_its_memory_only_in_a_round() {
        let (budget, queue) = (MemoryBudget::default(), Queue::default());
        let write = || {
            let memory = Some(Arc::new(budget.charge(Pool::Apply, 100)));
            queue.write(
                Request::new(Vec::new()),
                memory,
                1,
                Duration::from_secs(1),
                |_| false,
            )
        };
        let (result, round) = tokio::join!(write(), async {
            queue.added().await;
            queue.take(&|_: &Request| false)
        });
        assert!(matches!(result, Err(WriteError::Undecided)));
        assert_eq!(budget.reserved_bytes(Pool::Apply), 100);
        drop(round);
        assert!(write().await.is_err());
        assert_eq!(budget.reserved_bytes(Pool::Apply), 0);
    }

    #[tokio::test(start_paused = true)]
    async fn a_write_that_must_wait_is_rejected_before_its_timeout() {
        for (must_wait, timeout_ms, ms, error) in [
            (true, 8000, 6000, WriteError::Overloaded),
            (true, 3000, 2000, WriteError::Overloaded),
            (true, 1000, 500, WriteError::Overloaded),
            (false, 4000, 4000, super::super::timed_out().into()),
        ] {
            let (queue, began) = (Queue::default(), tokio::time::Instant::now());
            let (request, within) = (Request::new(Vec::new()), Duration::from_millis(timeout_ms));
            let result = queue.write(request, None, 1, within, |_| must_wait).await;
            assert_eq!((result, began.elapsed().as_millis()), (Err(error), ms));
            assert!(queue.waiting().writes.is_empty());
        }
    }
}
