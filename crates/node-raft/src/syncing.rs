//! Group commit: one `fdatasync` for all that was appended since the last, and then Raft is told.
//!
//! A fast disk is synced on the worker, and the requests that arrive meanwhile form the next group. A slower disk is synced on
//! another thread, because it would delay reads and heartbeats.

use std::io;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use openraft::storage::IOFlushed;
use tokio::sync::mpsc;

use atoll_store::raft_log::RaftLog;

use super::TypeConfig;
use atoll_node_host::disk_health::DiskHealth;

/// Appends waiting for a sync.
const UNSYNCED_APPENDS: usize = 1024;
/// A disk is judged by so many of its last syncs.
const RECENT: usize = 16;
/// It is fast while a quarter of them take less than this. The others may have waited for a processor.
const FAST: Duration = Duration::from_micros(500);
/// And while all of them together take less than this.
const STALLED: Duration = Duration::from_millis(40);

type Appended = IOFlushed<TypeConfig>;

/// Syncs `log` after every append that is sent here, for as long as it is open.
pub(super) fn start(log: &Arc<RaftLog>, disk: DiskHealth) -> mpsc::Sender<Appended> {
    let (appends, waiting) = mpsc::channel(UNSYNCED_APPENDS);
    tokio::spawn(run(Arc::downgrade(log), waiting, disk));
    appends
}

async fn run(log: Weak<RaftLog>, mut waiting: mpsc::Receiver<Appended>, disk: DiskHealth) {
    let mut latency = Latency::UNKNOWN;
    let mut group = Vec::new();
    while let Some(first) = waiting.recv().await {
        // What is ready runs first: followers get the entries, and more appends join the group.
        tokio::task::yield_now().await;
        group.push(first);
        group.extend(std::iter::from_fn(|| waiting.try_recv().ok()));
        let Some(log) = log.upgrade() else { return };
        let synced = if latency.is_fast() {
            disk.sync_fast(move || sync(&log)).await.flatten()
        } else {
            disk.sync(move || sync(&log)).await.flatten()
        };
        let synced = synced
            .map(|took| latency.record(took))
            .map_err(|error| error.to_string());
        for appended in group.drain(..) {
            appended.io_completed(synced.clone().map_err(io::Error::other));
        }
    }
}

/// Answers with how long it took.
fn sync(log: &RaftLog) -> io::Result<Duration> {
    let began = Instant::now();
    log.sync().map_err(io::Error::other)?;
    Ok(began.elapsed())
}

/// How long the last syncs took.
struct Latency([Duration; RECENT]);

impl Latency {
    const UNKNOWN: Latency = Latency([FAST; RECENT]);

    fn record(&mut self, took: Duration) {
        self.0.rotate_right(1);
        self.0[0] = took;
    }

    fn is_fast(&self) -> bool {
        let fast = self.0.iter().filter(|took| **took < FAST).count();
        fast >= RECENT / 4 && self.0.iter().sum::<Duration>() < STALLED
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_fast_after(micros: &[&[u64]]) -> bool {
        let mut latency = Latency::UNKNOWN;
        for took in micros.concat() {
            latency.record(Duration::from_micros(took));
        }
        latency.is_fast()
    }

    #[test]
    fn only_a_disk_that_was_fast_lately_is_waited_for_by_the_worker() {
        assert!(!is_fast_after(&[]));
        assert!(!is_fast_after(&[&[800; 50], &[20]]));
        assert!(is_fast_after(&[&[100; 50], &[2_000]]));
        assert!(!is_fast_after(&[&[100; 50], &[50_000], &[100; 10]]));
        assert!(is_fast_after(&[&[50_000], &[100; 50]]));
    }
}
