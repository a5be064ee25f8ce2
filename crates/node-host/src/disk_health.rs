//! Runs the node's disk syncs, and detects a disk that has stopped completing syncs, reads or writes.
//!
//! - A sync runs on a worker thread only while a [spare worker](crate::spare_worker) can take over.
//! - Age is counted in timer ticks that the process has executed, so a frozen or starved process does not blame its disk.
//! - A stall ends only when a sync completes in time, so a disk that is always too slow does not flap.

use std::convert::Infallible;
use std::io;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::Instant;

use crate::disk_calls::{Calls, SLOTS, Sampler};
use crate::spare_worker::Spare;
use crate::surroundings::Work;

/// A disk is stalled once a sync, read or write has made no progress for this long.
pub const STALLED_AFTER: Duration = Duration::from_secs(5);
const TICK: Duration = Duration::from_millis(250);
/// Two ticks, because a sync can begin just before the first.
const SLOW_AFTER: Duration = Duration::from_millis(500);
/// A write waits for several syncs, so requests begin to time out at this latency.
const HIGH_LATENCY: Duration = Duration::from_secs(1);
/// Fewer consecutive syncs with a high latency are not reported.
const HIGH_LATENCY_SYNCS: u32 = 3;
/// The time after its timeout in which a request can still fail with a more specific error.
const TIMEOUT_GRACE: Duration = Duration::from_millis(250);
const PROBE_AFTER: Duration = Duration::from_secs(3);
const BUSY_AFTER: Duration = Duration::from_millis(2);

/// The health of the node's disk. Clones share their state, and no query performs I/O.
#[derive(Clone)]
pub struct DiskHealth(Arc<Shared>);

struct Shared {
    work: Work,
    syncs: Mutex<Syncs>,
    calls: Calls,
    spare: Spare,
    is_slow: AtomicBool,
    lacks_space: AtomicBool,
    /// How many ticks have found the disk slow. It wraps around.
    slow_ticks: AtomicU32,
    stall: watch::Sender<Option<Duration>>,
}

/// Points in time are sums of ticks.
#[derive(Default)]
struct Syncs {
    now: Duration,
    /// When each outstanding sync began, oldest first.
    outstanding: Vec<Duration>,
    /// Since when syncs have been outstanding, more precisely than in ticks.
    busy_since: Option<Instant>,
    /// The age of the oldest running read or write.
    blocked_for: Duration,
    last_completed: Duration,
    last_latency: Duration,
    /// How many consecutive syncs, up to the last one, had a high latency.
    high_latency_syncs: u32,
    stalled_since: Option<Duration>,
}

/// Keeps a sync listed as outstanding until dropped.
struct Outstanding<'a> {
    disk: &'a DiskHealth,
    began: Duration,
    timer: Instant,
    is_complete: bool,
}

/// Clears the flag when dropped.
struct Raised<'a>(&'a AtomicBool);

impl Drop for Raised<'_> {
    fn drop(&mut self) {
        self.0.store(false, Ordering::Relaxed);
    }
}

impl DiskHealth {
    pub fn new(work: Work) -> Self {
        DiskHealth(Arc::new(Shared {
            work,
            syncs: Mutex::default(),
            calls: Calls::new(),
            spare: Spare::default(),
            is_slow: AtomicBool::new(false),
            lacks_space: AtomicBool::new(false),
            slow_ticks: AtomicU32::new(0),
            stall: watch::Sender::new(None),
        }))
    }

    /// Runs `sync` on another thread. In a simulation, the sync first takes its simulated time.
    pub async fn sync<T: Send + 'static>(
        &self,
        sync: impl FnOnce() -> T + Send + 'static,
    ) -> io::Result<T> {
        let outstanding = self.begin();
        if let Work::InLine { sync_after } = self.0.work {
            tokio::time::sleep(sync_after()).await;
        }
        outstanding.complete(self.0.work.run(sync).await)
    }

    /// Like [`DiskHealth::sync`], but stays on the worker if possible, which saves two thread switches and makes batches larger.
    pub async fn sync_fast<T: Send + 'static>(
        &self,
        sync: impl FnOnce() -> T + Send + 'static,
    ) -> io::Result<T> {
        if !self.0.spare.is_reserved() {
            return self.sync(sync).await;
        }
        let outstanding = self.begin();
        outstanding.complete(Ok(self.call(sync)))
    }

    /// For rare syncs in synchronous code: blocks the calling task, while another thread takes over the worker's other tasks.
    pub fn sync_here<T>(&self, sync: impl FnOnce() -> T) -> T {
        // Proves no recovery, because the callee may have had nothing to write.
        let _outstanding = self.begin();
        self.0.work.run_here(sync)
    }

    /// Runs a call that may touch the disk. While the disk is slow, another thread takes over the worker's other tasks.
    pub fn guard<T>(&self, call: impl FnOnce() -> T) -> T {
        if self.may_block() {
            self.0.work.run_here(call)
        } else {
            call()
        }
    }

    /// Like [`DiskHealth::guard`], for a call that is short on a working disk. The disk is stalled if the call does not return.
    pub fn call<T>(&self, call: impl FnOnce() -> T) -> T {
        self.guard(|| {
            let _running = self.0.calls.begin();
            call()
        })
    }

    /// Counts as a blocked call until the result is dropped, so apply's wait for disk space becomes a stall.
    pub fn awaiting_space(&self) -> impl Send + '_ {
        self.0.lacks_space.store(true, Ordering::Relaxed);
        (Raised(&self.0.lacks_space), self.0.calls.begin())
    }

    /// Whether a committed write is waiting for disk space.
    pub fn lacks_space(&self) -> bool {
        self.0.lacks_space.load(Ordering::Relaxed)
    }

    /// Whether so many threads wait for the disk that further reads must be rejected, or the runtime would run out of threads.
    pub fn is_saturated(&self) -> bool {
        self.may_block() && self.0.calls.running() == SLOTS
    }

    /// Waits until `timeout` has passed, and the disk is to blame for about half of the wait.
    ///
    /// One slow call is not enough, because the commit of a large entry is slow on any disk.
    pub async fn slow_after(&self, timeout: Duration) {
        let ticks_before = self.0.slow_ticks.load(Ordering::Relaxed);
        let mut waited = timeout.saturating_add(TIMEOUT_GRACE);
        tokio::time::sleep(waited).await;
        while self.stalled_for().is_none() && self.sustained_high_latency().is_none() {
            let ticks = self.0.slow_ticks.load(Ordering::Relaxed);
            let slow_for = SLOW_AFTER + TICK * ticks.wrapping_sub(ticks_before);
            if slow_for >= waited / 2 && (self.is_slow() || self.latency() >= HIGH_LATENCY) {
                return;
            }
            tokio::time::sleep(TICK).await;
            waited += TICK;
        }
    }

    /// Like [`DiskHealth::guard`], for a write to the file that is being synced, which can block before the disk counts as slow.
    pub fn guard_append<T>(&self, append: impl FnOnce() -> T) -> T {
        let is_busy = self.syncs().is_busy();
        if is_busy {
            self.0.work.run_here(append)
        } else {
            append()
        }
    }

    /// Where long calls run.
    pub fn work(&self) -> Work {
        self.0.work
    }

    /// Whether the disk is stalled or a call is overdue, so that other I/O may block too.
    pub fn is_slow(&self) -> bool {
        self.0.is_slow.load(Ordering::Relaxed)
    }

    /// While the disk is stalled, the time since the first stalled sync began.
    pub fn stalled_for(&self) -> Option<Duration> {
        self.is_slow().then(|| *self.0.stall.borrow())?
    }

    /// Follows [`DiskHealth::stalled_for`], which changes at every tick of a stall.
    pub fn changes(&self) -> watch::Receiver<Option<Duration>> {
        self.0.stall.subscribe()
    }

    /// Waits until the disk is stalled.
    pub async fn stalled(&self) {
        // Cannot fail, because `self` owns the sender.
        let _ = self.changes().wait_for(Option::is_some).await;
    }

    /// How long the last sync took, up to [`STALLED_AFTER`].
    pub fn latency(&self) -> Duration {
        self.syncs().last_latency.min(STALLED_AFTER)
    }

    /// How long the last sync took, if several consecutive syncs were slow enough for requests to time out. `None` during a stall.
    pub fn sustained_high_latency(&self) -> Option<Duration> {
        let syncs = self.syncs();
        (syncs.high_latency_syncs >= HIGH_LATENCY_SYNCS && syncs.stalled_since.is_none())
            .then_some(syncs.last_latency)
    }

    /// Waits until only an extra sync can reveal a stall, or the end of one.
    pub async fn probe_due(&self) {
        while !self.syncs().needs_probe() {
            tokio::time::sleep(TICK).await;
        }
    }

    /// Ages the outstanding syncs and calls. Only one caller may run this at a time.
    pub async fn keep_time(&self) -> Infallible {
        let mut sampler = Sampler::default();
        loop {
            tokio::time::sleep(TICK).await;
            let blocked_for = TICK * sampler.oldest(&self.0.calls);
            self.update(|syncs| {
                syncs.now += TICK;
                syncs.blocked_for = blocked_for;
            });
            if self.is_slow() {
                self.0.slow_ticks.fetch_add(1, Ordering::Relaxed);
            }
        }
    }

    pub(crate) fn calls(&self) -> &Calls {
        &self.0.calls
    }

    pub(crate) fn spare(&self) -> &Spare {
        &self.0.spare
    }

    fn may_block(&self) -> bool {
        self.is_slow() || self.0.spare.has_taken_over()
    }

    fn begin(&self) -> Outstanding<'_> {
        let mut syncs = self.syncs();
        let began = syncs.now;
        if syncs.outstanding.is_empty() {
            syncs.busy_since = Some(Instant::now());
        }
        syncs.outstanding.push(began);
        Outstanding {
            disk: self,
            began,
            timer: Instant::now(),
            is_complete: false,
        }
    }

    fn update(&self, change: impl FnOnce(&mut Syncs)) {
        let mut syncs = self.syncs();
        change(&mut syncs);
        syncs.stalled_since = syncs.stalled_since.or(syncs.older_than(STALLED_AFTER));
        let stall = syncs.stalled_since.map(|since| syncs.now - since);
        let is_slow = stall.is_some() || syncs.older_than(SLOW_AFTER).is_some();
        self.0.is_slow.store(is_slow, Ordering::Relaxed);
        self.0
            .stall
            .send_if_modified(|known| std::mem::replace(known, stall) != stall);
    }

    fn syncs(&self) -> MutexGuard<'_, Syncs> {
        self.0.syncs.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Syncs {
    /// Since when a sync or call has made no progress, if that is at least `age` ago.
    fn older_than(&self, age: Duration) -> Option<Duration> {
        // Syncs queue behind each other, and time in a queue that advances is no stall.
        let sync = self
            .outstanding
            .first()
            .map_or(self.now, |began| self.last_completed.max(*began));
        let since = sync.min(self.now.saturating_sub(self.blocked_for));
        (self.now - since >= age).then_some(since)
    }

    fn is_busy(&self) -> bool {
        !self.outstanding.is_empty()
            && self
                .busy_since
                .is_some_and(|since| since.elapsed() >= BUSY_AFTER)
    }

    fn needs_probe(&self) -> bool {
        self.outstanding.is_empty()
            && (self.stalled_since.is_some() || self.now - self.last_completed >= PROBE_AFTER)
    }
}

impl Outstanding<'_> {
    fn complete<T>(mut self, result: T) -> T {
        self.is_complete = true;
        drop(self);
        result
    }
}

impl Drop for Outstanding<'_> {
    fn drop(&mut self) {
        self.disk.update(|syncs| {
            if let Ok(at) = syncs.outstanding.binary_search(&self.began) {
                syncs.outstanding.remove(at);
            }
            if self.is_complete {
                (syncs.last_completed, syncs.last_latency) = (syncs.now, self.timer.elapsed());
                syncs.high_latency_syncs = if syncs.last_latency >= HIGH_LATENCY {
                    syncs.high_latency_syncs.saturating_add(1)
                } else {
                    0
                };
                if syncs.now - self.began < STALLED_AFTER {
                    syncs.stalled_since = None;
                }
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use tokio::time::{advance, sleep, timeout};

    use super::*;

    const MINUTE: Duration = Duration::from_secs(60);

    fn disk(work: Work) -> DiskHealth {
        let disk = DiskHealth::new(work);
        let timed = disk.clone();
        tokio::spawn(async move { timed.keep_time().await });
        disk
    }

    #[tokio::test(start_paused = true)]
    async fn a_stall_begins_with_a_late_sync_and_ends_with_a_timely_one() {
        let disk = disk(Work::Threads);
        for (seconds, is_stalled) in [(4, false), (4, false), (6, true), (6, true), (4, false)] {
            let sync = disk.begin();
            sleep(Duration::from_secs(seconds)).await;
            assert!(disk.is_slow());
            sync.complete(());
            assert_eq!(disk.stalled_for().is_some(), is_stalled);
            assert_eq!(disk.is_slow(), is_stalled);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn high_latency_is_reported_from_the_third_slow_sync_until_a_fast_one() {
        let disk = disk(Work::Threads);
        for (seconds, is_reported) in [(2, false), (1, false), (2, true), (0, false), (2, false)] {
            let sync = disk.begin();
            sleep(Duration::from_secs(seconds)).await;
            sync.complete(());
            assert_eq!(disk.sustained_high_latency().is_some(), is_reported);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn queued_syncs_of_two_seconds_are_slow_but_not_stalled() {
        let disk = disk(Work::Threads);
        for sync in [(); 4].map(|()| disk.begin()) {
            sleep(Duration::from_secs(2)).await;
            assert_eq!(disk.stalled_for(), None);
            sync.complete(());
        }
        assert!(disk.sustained_high_latency().is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn blocked_reads_are_a_stall_although_syncs_complete() {
        let disk = disk(Work::Threads);
        let reads = [(); SLOTS].map(|()| disk.calls().begin());
        assert!(!disk.is_saturated());
        timeout(MINUTE, disk.stalled()).await.unwrap();
        disk.begin().complete(());
        assert!(disk.stalled_for().is_some() && disk.is_saturated());
        drop(reads);
        sleep(2 * TICK).await;
        disk.begin().complete(());
        assert!(!disk.is_slow());
    }

    #[tokio::test(start_paused = true)]
    async fn a_timeout_expires_only_on_a_slow_disk() {
        let (disk, limit) = (disk(Work::Threads), Duration::from_secs(1));
        assert!(timeout(MINUTE, disk.slow_after(limit)).await.is_err());
        let _sync = disk.begin();
        assert!(timeout(limit, disk.slow_after(limit)).await.is_err());
        assert!(timeout(2 * limit, disk.slow_after(limit)).await.is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn the_commit_after_a_long_apply_causes_no_timeout() {
        let disk = disk(Work::Threads);
        let mut overdue = Box::pin(disk.slow_after(Duration::from_secs(5)));
        assert!(timeout(MINUTE, &mut overdue).await.is_err());
        let _commit = disk.calls().begin();
        assert!(timeout(STALLED_AFTER / 2, &mut overdue).await.is_err());
        assert!(disk.is_slow());
        assert!(timeout(STALLED_AFTER, overdue).await.is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn a_frozen_process_does_not_blame_its_disk() {
        let disk = disk(Work::Threads);
        let _sync = disk.begin();
        sleep(TICK).await;
        advance(MINUTE).await;
        sleep(TICK).await;
        assert_eq!(disk.stalled_for(), None);
    }

    #[tokio::test(start_paused = true)]
    async fn a_simulated_hang_is_a_stall_that_an_abandoned_sync_does_not_end() {
        let disk = disk(Work::InLine {
            sync_after: || MINUTE,
        });
        for patience in [2 * STALLED_AFTER, TICK] {
            assert!(timeout(patience, disk.sync_fast(|| ())).await.is_err());
            assert!(disk.stalled_for().is_some());
        }
    }

    #[tokio::test(start_paused = true)]
    async fn only_an_idle_disk_is_probed() {
        let disk = disk(Work::Threads);
        assert!(timeout(PROBE_AFTER / 2, disk.probe_due()).await.is_err());
        assert!(timeout(PROBE_AFTER, disk.probe_due()).await.is_ok());
        let _sync = disk.begin();
        assert!(timeout(MINUTE, disk.probe_due()).await.is_err());
    }

    #[tokio::test(start_paused = true)]
    async fn appends_leave_the_worker_only_behind_a_lasting_sync() {
        let disk = DiskHealth::new(Work::Threads);
        let sync = disk.begin();
        assert!(!disk.syncs().is_busy());
        advance(BUSY_AFTER).await;
        assert!(disk.syncs().is_busy());
        sync.complete(());
        assert!(!disk.syncs().is_busy());
    }

    #[tokio::test]
    async fn a_fast_sync_that_hangs_releases_the_only_thread() {
        let disk = DiskHealth::new(Work::Threads);
        let (release, released) = mpsc::sync_channel(1);
        let hanging = disk.sync_fast(move || released.recv_timeout(MINUTE));
        let (synced, _) = tokio::join!(hanging, async { release.send(()) });
        assert_eq!(synced.unwrap(), Ok(()));
    }
}
