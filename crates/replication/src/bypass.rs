//! Decides when a region pulls directly from the other regions, because its relays send heartbeats but fall behind.
//!
//! The decision uses only gossiped vectors and round-trip times, so it needs no help from a relay, whatever its version.
//! It compares the relays with the origins, and not with this region, so the direct links do not hide a lasting fault.

use std::time::Duration;

use atoll_core::VersionVector;

/// In a ring, an entry passes through every region.
const LAG_PER_REGION: Duration = Duration::from_millis(400);
/// A shorter stall opens no links, whatever `failoverAfter` is.
const PATIENCE_MIN: Duration = Duration::from_secs(3);

/// What a region knows about its relays: the sources of its working links that carry all entries.
#[derive(Debug, Clone)]
pub struct RelayProgress {
    /// The last entry of each reachable region that is not one of the relays.
    pub written: VersionVector,
    /// The entries that at least one relay has.
    pub relayed: VersionVector,
    /// The latest round-trip time to the fastest relay, including the wait of entries for a full link, which shows only here.
    pub round_trip: Duration,
    /// The number of regions in the topology.
    pub regions: u32,
}

/// One region's decision.
#[derive(Debug)]
pub struct Bypass {
    failover_after: Duration,
    /// The entries that were last timed.
    sample: VersionVector,
    /// `None` once the relays have the sample.
    sampled_at: Option<Duration>,
    /// Since when every sample has been late.
    late_since: Option<Duration>,
    last_late: Duration,
    had_slow_round_trip: bool,
    active_since: Option<Duration>,
}

impl Bypass {
    /// An inactive bypass.
    #[must_use]
    pub fn new(failover_after: Duration) -> Self {
        Bypass {
            failover_after,
            sample: VersionVector::new(),
            sampled_at: None,
            late_since: None,
            last_late: Duration::ZERO,
            had_slow_round_trip: false,
            active_since: None,
        }
    }

    /// Returns since when the relays are bypassed, if they are. `progress` is `None` while the region has no relay.
    pub fn observe(&mut self, progress: Option<&RelayProgress>, now: Duration) -> Option<Duration> {
        let patience = self.failover_after.max(PATIENCE_MIN);
        if progress.is_none() {
            (self.sampled_at, self.late_since) = (None, None);
        }
        if progress.is_some_and(|progress| self.measure(progress, now)) {
            self.last_late = now;
            if now >= *self.late_since.get_or_insert(now) + patience {
                self.active_since.get_or_insert(now);
            }
        } else if now >= self.last_late + patience * 2 {
            (self.late_since, self.active_since) = (None, None);
        }
        self.active_since
    }

    /// Returns whether the relays are late now.
    fn measure(&mut self, progress: &RelayProgress, now: Duration) -> bool {
        let lag_max = (self.failover_after / 4).max(LAG_PER_REGION * progress.regions);
        if progress.round_trip >= lag_max * 2 {
            self.had_slow_round_trip = true;
            return true;
        }
        // An idle store has no sample that could show the recovery.
        if std::mem::take(&mut self.had_slow_round_trip) && self.sampled_at.is_none() {
            self.late_since = None;
        }
        // The last entries of a region that has become unreachable may never arrive.
        self.sample = self.sample.meet(&progress.written);
        if self.sampled_at.is_none() && !self.sample.covers_all(&progress.written) {
            (self.sample, self.sampled_at) = (progress.written.clone(), Some(now));
        }
        let Some(sampled_at) = self.sampled_at else {
            return false;
        };
        let is_overdue = now >= sampled_at + lag_max;
        if !progress.relayed.covers_all(&self.sample) {
            return is_overdue;
        }
        self.sampled_at = None;
        self.late_since = self.late_since.filter(|_| is_overdue);
        false
    }
}

#[cfg(test)]
mod tests {
    use atoll_core::ReplicaId;

    use super::*;

    /// The seconds of one minute in which the bypass is active. `at` gives the entries written and relayed, and the round trip.
    fn active(at: impl Fn(u64) -> (u64, u64, u64)) -> Vec<u64> {
        let mut bypass = Bypass::new(Duration::from_secs(5));
        let vector = |seq: u64| VersionVector::from_iter((seq > 0).then_some((ReplicaId(1), seq)));
        let is_active = |second: &u64| {
            let (written, relayed, round_trip) = at(*second);
            let progress = RelayProgress {
                written: vector(written),
                relayed: vector(relayed),
                round_trip: Duration::from_secs(round_trip),
                regions: 3,
            };
            bypass
                .observe(Some(&progress), Duration::from_secs(*second))
                .is_some()
        };
        (0..60).filter(is_active).collect()
    }

    #[test]
    fn a_hung_relay_is_bypassed_until_it_has_kept_up_for_a_while() {
        assert_eq!(
            active(|now| (1, u64::from(now > 30), 0)),
            Vec::from_iter(7..40)
        );
    }

    #[test]
    fn a_relay_with_a_slow_disk_or_link_stays_bypassed() {
        assert_eq!(active(|now| (now + 3, now, 0)), Vec::from_iter(10..60));
        assert_eq!(active(|now| (now, now, 3)), Vec::from_iter(5..60));
    }

    #[test]
    fn distance_short_stalls_and_lost_origins_cause_no_bypass() {
        assert!(active(|now| (now + 1, now, 1)).is_empty());
        assert!(active(|now| (0, 0, if now % 8 < 2 { 3 } else { 0 })).is_empty());
        assert!(active(|now| (now, if now % 8 < 5 { now - now % 8 } else { now }, 0)).is_empty());
        assert!(active(|now| (u64::from(now < 6), 0, 0)).is_empty());
    }
}
