//! Keeps a burst of expensive requests from delaying health checks, Raft and replication.
//!
//! Tokio runs ready tasks in order, so 50 requests that compute for 10 ms each would delay every step of another task by 500 ms.
//! Once long steps have used up a time slice, all requests pause until the runtime has polled its sockets and run the other tasks.
//! A pause leaves no CPU idle, and keeps the order of the requests. It cannot interrupt a step: see [`Work::run_here`] for that.

use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64};
use std::task::Poll;
use std::time::{Duration, Instant};

use futures_util::FutureExt as _;
use tokio::sync::Notify;

use crate::surroundings::Work;

/// Shorter steps are not counted, so small requests cause no pauses.
const LONG_STEP: Duration = Duration::from_micros(500);
const SLICE_MICROS: u64 = 5000;
/// A pause wakes each waiting request once more, so each extends the next slice.
const WAITER_MICROS: u64 = 50;
/// Enough polls of the sockets to accept a connection, read its request and respond.
const PAUSE_ROUNDS: usize = 3;
/// The task that ends a pause can be stuck on a worker that the disk has blocked.
const PAUSE_MAX: Duration = Duration::from_millis(50);

/// The time that a node's requests have spent on the runtime's workers.
#[derive(Default)]
pub struct TimeSlices {
    /// A simulation must not depend on real time.
    is_enabled: bool,
    is_paused: AtomicBool,
    used_micros: AtomicU64,
    /// How many requests waited during the latest pause.
    waiters: AtomicU32,
    resumed: Notify,
}

impl TimeSlices {
    pub(crate) fn new(work: Work) -> Arc<TimeSlices> {
        Arc::new(TimeSlices {
            is_enabled: matches!(work, Work::Threads),
            ..TimeSlices::default()
        })
    }

    /// Runs a client's request or connection, except during pauses.
    pub async fn run<F: Future + Unpin>(self: &Arc<Self>, mut request: F) -> F::Output {
        loop {
            let until_paused = poll_fn(|context| {
                if self.is_paused.load(SeqCst) {
                    return Poll::Ready(None);
                }
                let began = Instant::now();
                let polled = request.poll_unpin(context);
                self.count(began.elapsed());
                polled.map(Some)
            });
            if let Some(output) = until_paused.await {
                return output;
            }
            Box::pin(self.wait()).await;
        }
    }

    fn count(self: &Arc<Self>, step: Duration) {
        if step < LONG_STEP || !self.is_enabled {
            return;
        }
        let micros = u64::from(u32::try_from(step.as_micros()).unwrap_or(u32::MAX));
        let used = self.used_micros.fetch_add(micros, SeqCst) + micros;
        let slice = SLICE_MICROS + WAITER_MICROS * u64::from(self.waiters.load(SeqCst));
        if used < slice || self.is_paused.swap(true, SeqCst) {
            return;
        }
        self.waiters.store(0, SeqCst);
        let slices = Arc::clone(self);
        tokio::spawn(async move {
            for _ in 0..PAUSE_ROUNDS {
                tokio::task::yield_now().await;
            }
            slices.resume();
        });
    }

    async fn wait(&self) {
        let resumed = self.resumed.notified();
        self.waiters.fetch_add(1, SeqCst);
        if self.is_paused.load(SeqCst) && tokio::time::timeout(PAUSE_MAX, resumed).await.is_err() {
            self.resume();
        }
    }

    fn resume(&self) {
        self.used_micros.store(0, SeqCst);
        self.is_paused.store(false, SeqCst);
        self.resumed.notify_waiters();
        // Takes the worker's LIFO slot, from which the last waiter would overtake the others every time.
        tokio::spawn(async {});
    }
}

#[cfg(test)]
mod tests {
    use std::future::ready;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn other_tasks_overtake_a_burst_of_long_requests() {
        let slices = TimeSlices::new(Work::Threads);
        let (finished, mut order) = tokio::sync::mpsc::channel::<u8>(4);
        for number in 1..=3 {
            let (slices, finished) = (Arc::clone(&slices), finished.clone());
            tokio::spawn(async move {
                let request = Box::pin(async move {
                    std::thread::sleep(Duration::from_micros(2 * SLICE_MICROS));
                    finished.try_send(number).unwrap();
                });
                slices.run(request).await;
            });
        }
        tokio::spawn(async move { finished.try_send(0).unwrap() });
        for expected in [1, 0, 2, 3] {
            assert_eq!(order.recv().await, Some(expected));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_pause_ends_even_if_its_task_never_runs() {
        let slices = TimeSlices::new(Work::Threads);
        slices.is_paused.store(true, SeqCst);
        assert_eq!(slices.run(ready(1)).await, 1);
    }

    #[tokio::test]
    async fn short_steps_cause_no_pause() {
        let slices = TimeSlices::new(Work::Threads);
        for _ in 0..1000 {
            slices.count(LONG_STEP / 2);
        }
        assert!(!slices.is_paused.load(SeqCst));
    }
}
