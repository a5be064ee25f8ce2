//! Decides which gossip is sent at once, and which waits for the next clock probe to share its packet.
//!
//! Changes of links never wait, so failover is not delayed. Vectors wait only between two regions of a healthy mesh, where
//! acknowledgements reach each origin directly. Rows in which only the beat has changed always wait.

use std::time::Duration;

use atoll_core::RegionName;

use crate::knowledge::{Knowledge, Revisions};
use crate::message::Carries;

/// With a shorter `failoverAfter`, a relayed row that waits could become stale.
pub const DEFERS_FROM: Duration = Duration::from_secs(3);
/// The least `failoverAfter` for [`halves_probes`].
const HALVES_FROM: Duration = Duration::from_secs(5);
/// Bounds the wait if probes stop arriving.
pub(crate) const DEFERRED_MAX: Duration = Duration::from_millis(600);
/// A token bucket exempts occasional writes, so their vectors spread at once.
const TOKENS: u32 = 10;
const TOKEN_EVERY: Duration = Duration::from_secs(2);

/// The most important gossip that a link has not sent yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Pending {
    /// At most the beats of rows.
    Beats,
    /// Vectors that no write waits for.
    Vectors,
    /// Something that must not wait.
    Urgent,
}

/// What the link between `ends` has to send, if it last sent the knowledge of `sent`.
#[must_use]
pub fn pending(knowledge: &Knowledge, sent: Revisions, ends: [&RegionName; 2]) -> Pending {
    let current = knowledge.revisions();
    if current == sent {
        Pending::Beats
    } else if current.links == sent.links && ends.iter().all(|end| is_in_mesh(knowledge, end)) {
        Pending::Vectors
    } else {
        Pending::Urgent
    }
}

/// Whether a link needs only every other probe, because rows cross at most two links in a store of so many `regions`.
#[must_use]
pub fn halves_probes(
    knowledge: &Knowledge,
    ends: [&RegionName; 2],
    regions: usize,
    failover_after: Duration,
) -> bool {
    let is_hub = |end: &RegionName| {
        knowledge
            .hearing_of(end)
            .is_some_and(|row| row.hears.len() + 1 >= regions)
    };
    failover_after >= HALVES_FROM && (regions <= 3 || ends.into_iter().any(is_hub))
}

/// Whether all links into a region work, and none relays.
fn is_in_mesh(knowledge: &Knowledge, region: &RegionName) -> bool {
    knowledge.hearing_of(region).is_some_and(|row| {
        row.silent.is_empty()
            && !row.hears.is_empty()
            && row
                .hears
                .iter()
                .all(|(_, carries)| *carries == Carries::OwnEntries)
    })
}

/// The heartbeats that a source may send for [`Pending::Vectors`].
#[derive(Debug, Default)]
pub(crate) struct Allowance {
    full_at: Duration,
}

impl Allowance {
    /// Takes a token, if there is one.
    pub(crate) fn take(&mut self, now: Duration) -> bool {
        let full_at = self.full_at.max(now) + TOKEN_EVERY;
        let has_token = full_at <= now + TOKEN_EVERY * TOKENS;
        if has_token {
            self.full_at = full_at;
        }
        has_token
    }
}
