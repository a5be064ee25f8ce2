//! Returns freed memory to the system when a node approaches its memory limit.
//!
//! jemalloc keeps freed pages for 10 s, which saves page faults. The memory budget has already granted that memory to the
//! next request, whose allocations may not fit into those pages.

use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::Duration;

use atoll_node::surroundings::Work;
use atoll_node::telemetry::process::{anonymous_bytes, memory_bytes};
use tikv_jemalloc_ctl::{Access, AsName};

pub(crate) const CHECK_INTERVAL: Duration = Duration::from_millis(25);
/// Below a third of the limit, where a node spends most of its time.
pub(crate) const RELAXED_INTERVAL: Duration = Duration::from_millis(100);

/// Watches the resident memory until the process ends. A thread does so, because a large request can occupy every worker.
pub(crate) fn purge_near_limit(limit_bytes: u64) -> std::io::Result<()> {
    let mut pressure = Pressure {
        limit_bytes,
        lowest_bytes: 0,
    };
    let watch = move || {
        while let Some(resident_bytes) = memory_bytes() {
            if pressure.needs_purge(resident_bytes) {
                if let Err(error) = purge() {
                    return tracing::warn!(%error, "cannot return freed memory to the system");
                }
            } else if resident_bytes < limit_bytes / 3 {
                thread::sleep(RELAXED_INTERVAL);
            } else {
                thread::sleep(CHECK_INTERVAL);
            }
        }
    };
    let builder = thread::Builder::new().name("atoll-purge".into());
    builder.spawn(watch).map(drop)
}

/// Anonymous resident memory. A result above `expected_bytes` includes no freed pages.
pub(crate) fn held_bytes(expected_bytes: usize) -> Option<usize> {
    let mut bytes: u64 = anonymous_bytes()?;
    if bytes > expected_bytes as u64 {
        Work::Threads.run_here(purge).ok()?;
        bytes = anonymous_bytes()?;
    }
    usize::try_from(bytes).ok()
}

/// A decay time of zero purges all freed pages at once. `allocator.c` configures a single arena.
fn purge() -> tikv_jemalloc_ctl::Result<()> {
    // A concurrent purge would read zero as the configured time.
    static TURN: Mutex<()> = Mutex::new(());
    let _turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
    let decay = b"arena.0.dirty_decay_ms\0".name();
    let configured_ms: isize = decay.read()?;
    decay.write(0_isize)?;
    decay.write(configured_ms)
}

struct Pressure {
    limit_bytes: u64,
    /// The lowest resident memory since the last purge.
    lowest_bytes: u64,
}

impl Pressure {
    /// Requires growth since the last purge, so that a node with full caches does not purge continuously.
    fn needs_purge(&mut self, resident_bytes: u64) -> bool {
        let threshold_bytes: u64 =
            (self.limit_bytes / 3 * 2).max(self.lowest_bytes + self.limit_bytes / 32);
        let is_needed: bool = resident_bytes > threshold_bytes;
        if is_needed || resident_bytes < self.lowest_bytes {
            self.lowest_bytes = resident_bytes;
        }
        is_needed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_growth_near_the_limit_causes_a_purge() {
        let mut pressure = Pressure {
            limit_bytes: 960,
            lowest_bytes: 0,
        };
        let mut samples = vec![100, 640, 700, 699, 720, 740, 300, 600, 650];
        samples.retain(|&bytes| pressure.needs_purge(bytes));
        assert_eq!(samples, [700, 740, 650]);
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn a_purge_returns_freed_pages() {
        b"thread.arena\0".name().write(0_u32).unwrap();
        // Every other block stays, so that the freed blocks cannot merge into one that jemalloc returns by itself.
        let (kept, freed): (Vec<_>, Vec<_>) = (0..128)
            .map(|_| (vec![1_u8; 1 << 20], vec![1_u8; 1 << 20]))
            .unzip();
        std::hint::black_box((&kept, &freed));
        let before = memory_bytes().unwrap();
        drop(freed);
        purge().unwrap();
        assert!(memory_bytes().unwrap() < before - (64 << 20));
    }
}
