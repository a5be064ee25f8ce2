//! The node's two clocks: one that never runs backwards, and the wall clock, which may jump.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use atoll_core::Timestamp;
use atoll_replication::Now;
use atoll_replication::clock_floor::{ClockFloor, Estimate};
use atoll_replication::clock_jump::JumpWatch;

/// Reads both clocks. The wall clock can be shifted by configuration, for tests of clock skew.
#[derive(Debug, Clone)]
pub struct Clock {
    started: Instant,
    wall_ms: fn() -> u64,
    shift_ms: i64,
    jumps: Arc<Mutex<JumpWatch>>,
    floor: Arc<Mutex<ClockFloor>>,
}

impl Clock {
    /// A step of the wall clock beyond `tolerance` is a jump.
    pub fn new(wall_ms: fn() -> u64, shift_ms: i64, tolerance: Duration) -> Self {
        let start = Now {
            elapsed: Duration::ZERO,
            wall_ms: wall_ms().saturating_add_signed(shift_ms),
        };
        Clock {
            started: Instant::now(),
            wall_ms,
            shift_ms,
            jumps: Arc::new(Mutex::new(JumpWatch::new(start, tolerance))),
            floor: Arc::new(Mutex::new(ClockFloor::new(tolerance))),
        }
    }

    pub fn now(&self) -> Now {
        Now {
            elapsed: self.elapsed(),
            wall_ms: self.wall_ms(),
        }
    }

    /// Since the node started.
    pub fn elapsed(&self) -> Duration {
        self.started.elapsed()
    }

    /// Milliseconds since 1970.
    pub fn wall_ms(&self) -> u64 {
        (self.wall_ms)().saturating_add_signed(self.shift_ms)
    }

    /// What the leader proposes as an entry's time.
    pub fn timestamp(&self) -> Timestamp {
        Timestamp::from_millis(self.estimate().now_ms)
    }

    /// The current time, and how far it can be trusted.
    pub fn estimate(&self) -> Estimate {
        self.with_floor(|floor, now| floor.estimate(now))
    }

    /// Reads or updates the floor. The reading excludes a jump that is not trusted yet, so a write that was admitted just
    /// before the jump gets the right time.
    pub fn with_floor<T>(&self, access: impl FnOnce(&mut ClockFloor, Now) -> T) -> T {
        let mut now = self.now();
        let jump_ms = self.jumps().observe(now).unwrap_or(0);
        now.wall_ms = now.wall_ms.saturating_add_signed(jump_ms.saturating_neg());
        access(
            &mut self.floor.lock().unwrap_or_else(PoisonError::into_inner),
            now,
        )
    }

    pub fn jumps(&self) -> MutexGuard<'_, JumpWatch> {
        self.jumps.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
