//! Simulated time, and a single-threaded runtime for each process.
//!
//! Only one thread runs at a time. The archive uses `spawn_blocking`, so the blocking thread is held until all tasks
//! are idle, and the tasks then wait for that thread to exit.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::runtime::{Builder, Handle};
use tokio::time::Instant;

/// Processes take turns, and packets are delivered, at this interval.
const TICK_MS: u64 = 10;
/// 2026-01-01.
const EPOCH_MS: u64 = 1_767_225_600_000;

static NOW_MS: AtomicU64 = AtomicU64::new(0);

/// Milliseconds since the schedule began.
pub(super) fn now_ms() -> u64 {
    NOW_MS.load(Ordering::Relaxed)
}

pub(super) fn wall_ms() -> u64 {
    EPOCH_MS + now_ms()
}

pub(super) fn tick() {
    NOW_MS.fetch_add(TICK_MS, Ordering::Relaxed);
}

pub(super) async fn sleep_ms(ms: u64) {
    tokio::time::sleep(Duration::from_millis(ms)).await;
}

pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

pub(super) struct Runtime {
    tokio: tokio::runtime::Runtime,
    started: Instant,
    started_ms: u64,
    gate: Arc<Gate>,
}

impl Runtime {
    pub(super) fn new() -> Runtime {
        let gate = Arc::<Gate>::default();
        let [spawned, started, stopped, parked] = [(); 4].map(|()| Arc::clone(&gate));
        let tokio = Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            .max_blocking_threads(1)
            .thread_keep_alive(Duration::ZERO)
            // The only hook that runs on the spawning thread.
            .thread_name_fn(move || {
                spawned.set(Blocking::Held);
                "blocking".into()
            })
            .on_thread_start(move || started.wait_for(Blocking::Running))
            .on_thread_stop(move || stopped.set(Blocking::Absent))
            .on_thread_park(move || parked.run_held_thread())
            .build()
            .expect("a runtime without I/O needs no system resources");
        let started = {
            let _context = tokio.enter();
            Instant::now()
        };
        Runtime {
            tokio,
            started,
            started_ms: now_ms(),
            gate,
        }
    }

    pub(super) fn handle(&self) -> &Handle {
        self.tokio.handle()
    }

    /// Runs all tasks up to the current simulated time.
    pub(super) fn catch_up(&self, local: Option<&tokio::task::LocalSet>) {
        let until = self.started + Duration::from_millis(now_ms() - self.started_ms);
        let sleep = async { tokio::time::sleep_until(until).await };
        match local {
            Some(local) => local.block_on(&self.tokio, sleep),
            None => self.tokio.block_on(sleep),
        }
        self.gate.run_held_thread();
    }

    /// Drops all tasks. Unlike `drop`, this is allowed within another runtime.
    pub(super) fn kill(self) {
        self.tokio.shutdown_background();
    }
}

#[derive(Clone, Copy, Default, PartialEq)]
enum Blocking {
    #[default]
    Absent,
    Held,
    Running,
}

#[derive(Default)]
struct Gate {
    thread: Mutex<Blocking>,
    changed: Condvar,
}

impl Gate {
    fn set(&self, state: Blocking) {
        *lock(&self.thread) = state;
        self.changed.notify_all();
    }

    fn wait_for(&self, wanted: Blocking) {
        drop(
            self.changed
                .wait_while(lock(&self.thread), |state| *state != wanted),
        );
    }

    fn run_held_thread(&self) {
        if *lock(&self.thread) == Blocking::Held {
            self.set(Blocking::Running);
            self.wait_for(Blocking::Absent);
        }
    }
}
