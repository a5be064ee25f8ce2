//! Ends idle workers, and then closes client connections, before their unreserved memory gets the node killed.
//!
//! Each connection or HTTP/2 request holds up to 64 KiB without a reservation. A leader measures that memory before it admits a large write,
//! but a committed write cannot be rejected, and more clients can connect while it is applied.

use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{fs, io, thread};

use atoll_node::{Node, Running, workers_resident_bytes};

use crate::allocator::{self, CHECK_INTERVAL, RELAXED_INTERVAL};

/// The time for closed connections to free their memory.
const CLOSING_PAUSE: Duration = Duration::from_millis(200);
/// Ending fewer connections or requests frees too little to justify the interruption.
const CLIENTS_MIN: usize = 128;
/// The more that closing can free, the earlier it happens. This also covers the kernel's memory for a socket.
const HEADROOM_PER_CLIENT: usize = 32 << 10;

/// Watches until the process ends. A thread does so, because a large request can occupy every worker.
pub(crate) fn start(limit_bytes: usize, running: &Running) -> io::Result<()> {
    let node: &Node = running.node();
    let end_idle_workers: Box<dyn Fn() + Send> = running.worker_trimmer();
    let (memory, metrics) = (node.host().memory.clone(), Arc::clone(&node.host().metrics));
    let watch = move || {
        let mut sockets = Sockets::default();
        // The lowest memory since connections were last closed.
        let mut kept_bytes: usize = 0;
        loop {
            let bytes: usize = total_bytes(usize::MAX);
            kept_bytes = kept_bytes.min(bytes);
            // Counting sockets and returning freed pages are expensive, so they come last.
            if bytes > limit_bytes / 8 * 7 {
                end_idle_workers();
                let clients: usize = sockets.count().max(metrics.active().count() - 1);
                let threshold: usize = threshold_bytes(limit_bytes, clients, kept_bytes);
                if total_bytes(threshold) > threshold {
                    tracing::warn!(clients, "closing connections near the memory limit");
                    memory.disconnect_clients();
                    thread::sleep(CLOSING_PAUSE);
                    kept_bytes = total_bytes(0);
                    sockets = Sockets::default();
                }
            }
            let is_low: bool = bytes < limit_bytes / 3;
            thread::sleep(if is_low {
                RELAXED_INTERVAL
            } else {
                CHECK_INTERVAL
            });
        }
    };
    let builder = thread::Builder::new().name("atoll-guard".into());
    builder.spawn(watch).map(drop)
}

/// Like [`allocator::held_bytes`], with the worker processes, which share the node's limit.
fn total_bytes(expected_bytes: usize) -> usize {
    let workers: usize = workers_resident_bytes();
    workers + allocator::held_bytes(expected_bytes.saturating_sub(workers)).unwrap_or_default()
}

/// The memory above which connections are closed. If the last closing freed little, reconnected clients are tolerated for longer.
fn threshold_bytes(limit_bytes: usize, clients: usize, kept_bytes: usize) -> usize {
    if clients < CLIENTS_MIN {
        return usize::MAX;
    }
    let headroom: usize = (clients * HEADROOM_PER_CLIENT).min(limit_bytes / 8);
    let regrown: usize = (kept_bytes + limit_bytes / 16).min(limit_bytes / 32 * 31);
    regrown.max(limit_bytes - headroom)
}

/// The open sockets of the process. Counting takes at most a tenth of the time.
#[derive(Default)]
struct Sockets {
    count: usize,
    valid_until: Option<Instant>,
}

impl Sockets {
    fn count(&mut self) -> usize {
        let began = Instant::now();
        if self.valid_until.is_none_or(|until| until <= began) {
            let descriptors = fs::read_dir("/proc/self/fd").into_iter().flatten();
            self.count = descriptors
                .filter_map(|entry| fs::read_link(entry.ok()?.path()).ok())
                .filter(|target| target.to_string_lossy().starts_with("socket:"))
                .count();
            self.valid_until = Some(began + began.elapsed() * 10);
        }
        self.count
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: usize = 1 << 20;

    #[test]
    fn more_clients_are_closed_earlier() {
        assert_eq!(threshold_bytes(512 * MIB, 127, 0), usize::MAX);
        for (clients, mib) in [(128, 508), (1024, 480), (4096, 448)] {
            assert_eq!(threshold_bytes(512 * MIB, clients, 0), mib * MIB);
        }
    }

    #[test]
    fn a_closing_that_freed_little_delays_the_next_one() {
        for (kept_mib, mib) in [(300, 448), (440, 472), (490, 496)] {
            assert_eq!(threshold_bytes(512 * MIB, 4096, kept_mib * MIB), mib * MIB);
        }
    }
}
