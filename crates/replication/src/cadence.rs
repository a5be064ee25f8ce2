//! Decides which gossip is sent at once, and which waits for the next clock probe to share its packet.
//!
//! Changes of links never wait, so failover is not delayed. Vectors wait only between two regions of a healthy mesh, where
//! acknowledgements reach each origin directly. Rows in which only the beat has changed always wait.

use std::time::Duration;

use atoll_core::RegionName;

use crate::healing::beat_interval;
use crate::knowledge::{Knowledge, Revisions};
use crate::message::Carries;

/// How often a target supervises its links, and may send a clock probe.
pub const TICK: Duration = Duration::from_millis(250);
/// Bounds the wait if probes stop arriving.
const DEFERRED_MAX: Duration = Duration::from_millis(600);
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

/// How long routine gossip waits on one link.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Pace {
    /// Whether the target sends a probe only in every other tick.
    pub halves_probes: bool,
    /// How long after a heartbeat the source waits for a probe.
    pub wait_max: Duration,
}

impl Pace {
    /// The pace of the link between `ends`, in a store of so many `regions`.
    ///
    /// A region appears unreachable if its row is unchanged for half of `failover_after`. After urgent gossip has delivered
    /// one row at once, the next row waits on every link of its path, so those waits must fit into the remaining time.
    #[must_use]
    pub fn of(
        knowledge: &Knowledge,
        ends: [&RegionName; 2],
        regions: usize,
        failover_after: Duration,
    ) -> Pace {
        let is_hub = |end: &RegionName| {
            knowledge
                .hearing_of(end)
                .is_some_and(|row| row.hears.len() + row.silent.len() + 1 >= regions)
        };
        // Gossip travels in both directions of a ring.
        let hops = if ends.into_iter().any(is_hub) {
            2
        } else {
            (regions / 2).max(2)
        };
        let beat_ticks = beat_interval(failover_after)
            .as_millis()
            .div_ceil(TICK.as_millis());
        let slack =
            (failover_after / 2).saturating_sub(TICK * u32::try_from(beat_ticks).unwrap_or(1));
        // The average wait is half of the longest, and a long path comes close to the average.
        let wait = slack / u32::try_from(hops * 2 / 3 + 2).unwrap_or(u32::MAX);
        Pace {
            halves_probes: wait >= TICK * 2,
            wait_max: if wait >= TICK { DEFERRED_MAX } else { wait },
        }
    }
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

#[cfg(test)]
mod tests {
    use atoll_core::ReplicaId;

    use super::*;
    use crate::hearing::Row;

    /// The pace at a region with so many incoming links.
    fn pace(regions: usize, links: usize, failover_seconds: u64) -> (bool, u128) {
        let name: RegionName = "eu".parse().unwrap();
        let mut knowledge = Knowledge::new(ReplicaId(1));
        knowledge.learn_hearing([&Row {
            region: name.clone(),
            beat: 1,
            hears: vec![(name.clone(), Carries::Everything); links],
            silent: Vec::new(),
            offer: None,
        }]);
        let pace = Pace::of(
            &knowledge,
            [&name; 2],
            regions,
            Duration::from_secs(failover_seconds),
        );
        (pace.halves_probes, pace.wait_max.as_millis())
    }

    #[test]
    fn gossip_waits_less_on_long_paths_and_with_a_short_failover() {
        assert_eq!(pace(16, 15, 5), (true, 600));
        assert_eq!(pace(16, 15, 2), (false, 600));
        assert_eq!(pace(16, 15, 1), (false, 83));
        assert_eq!(pace(5, 1, 5), (true, 600));
        assert_eq!(pace(16, 1, 10), (true, 600));
        assert_eq!(pace(16, 1, 5), (false, 600));
        assert_eq!(pace(16, 1, 3), (false, 142));
    }
}
