//! Decides conversations: what to send, what may be applied, when to relay and to ask.
//!
//! State machines for both ends of a link, without I/O: bytes, clock readings and seeds are arguments,
//! and what should happen is the answer. The node drives them over HTTP/2, the simulator by its own queue.
//!
//! ```text
//!   source region                             target region
//!   Log ─▶ Source ──Welcome, Batch, Heartbeat, Pong──▶ Inbox ─▶ propose, apply
//!            ▲                                          │
//!            └──Hello, Ack, Want, Prune, Resume, Ping───┘
//! ```
//!
//! - [`message`]: what the two ends say → [`frame`]: as bytes → [`mux`]: on one connection · [`cadence`]: how often
//! - [`source`]: what to send next on one link, from a [`log`]
//! - [`inbox`]: the waiting room of one region, for all of its links, and which of them brings which
//!   origin ([`delivery`] has its answers)
//! - [`knowledge`]: who has what, and the stable vector · [`membership`]: when members come and go
//! - [`topology`]: who pulls from whom → [`healing`]: and while some are dead or cut off → [`report`]: is there
//!   a way · [`steps`]: from one topology to another
//! - [`level`]: when the store's level rises · [`clock_jump`]: whether the own wall clock has jumped
//! - [`election`]: when the leader of cross-region consensus is replaced
//! - [`proof`]: since when regions are known to be equal · [`ephemeral`]: messages that are never stored
//! - [`clock`], [`lag`]: how far peers' clocks and links are off · [`backoff`]: when to dial again

mod asks;
mod backlog;
pub mod backoff;
pub mod bypass;
pub mod cadence;
pub mod clock;
pub mod clock_floor;
pub mod clock_jump;
mod codec;
pub mod comparing;
pub mod delivery;
mod draft;
pub mod election;
pub mod ephemeral;
pub mod frame;
pub mod healing;
pub mod hearing;
mod hedging;
pub mod inbox;
pub mod knowledge;
pub mod lag;
pub mod level;
pub mod log;
pub mod membership;
pub mod message;
pub mod mux;
pub mod proof;
pub mod recovery;
pub mod report;
pub mod reserve;
pub mod retention;
mod room;
mod routes;
pub mod sides;
pub mod source;
pub mod stamp;
pub mod steps;
pub mod topology;
mod view;
mod ways;

use std::time::Duration;

/// One reading of the driver's two clocks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Now {
    /// Since any fixed start; never runs backwards.
    pub elapsed: Duration,
    /// The wall clock: milliseconds since 1970; may jump.
    pub wall_ms: u64,
}

impl Now {
    /// When `elapsed` was zero, by this wall clock. It changes only when the wall clock jumps.
    #[must_use]
    pub fn start_ms(self) -> i64 {
        let elapsed_ms = i64::try_from(self.elapsed.as_millis()).unwrap_or(i64::MAX);
        clock::signed(self.wall_ms) - elapsed_ms
    }

    /// By how many milliseconds the wall clock has jumped ahead since an `earlier` reading.
    #[must_use]
    pub fn jump_ms_since(self, earlier: Now) -> i64 {
        let by_ms = self.start_ms().saturating_sub(earlier.start_ms());
        if by_ms.unsigned_abs() > clock_jump::NOISE_MS {
            by_ms
        } else {
            0
        }
    }
}
