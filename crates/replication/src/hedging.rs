//! Decides when to request entries from a second link (the helper) while their own link (the carrier) is busy delivering.
//!
//! If both links share the bottleneck, a second copy only halves the rate. If the carrier's path alone is slow, the helper keeps
//! healthy regions independent of it. Only a trial shows which is true, so each origin has one small request at a time, and
//! trials are limited to a share of the delivered bytes unless the helper proves much faster.

use std::collections::BTreeMap;
use std::time::Duration;

use atoll_core::{Dot, ReplicaId};

use crate::delivery::LinkId;
use crate::message::Want;
use crate::room::Gap;

/// A link stays busy this long after a part of a batch. It covers TCP's retransmission timeouts.
const BUSY_FOR: Duration = Duration::from_secs(2);
const FIRST_TRIAL_AFTER: Duration = Duration::from_millis(250);
const UNANSWERED_AFTER: Duration = Duration::from_secs(5);
const FORGET_AFTER: Duration = Duration::from_secs(10);
/// The duration of a shorter trial shows latency, and not rate.
const SHORT_TRIAL: Duration = Duration::from_secs(1);
/// So many delivered bytes pay for one duplicate byte.
const BYTES_PER_DUPLICATE: u64 = 32;
const DEBT_BYTES_MAX: u64 = 32 << 10;
const FASTER_FACTOR: u64 = 7;
/// A larger batch may be one entry, which a trial would duplicate completely.
const SMALL_BATCH_BYTES: u64 = 128 << 10;
/// A request of this size grows no further.
const FULL_TRIAL_BYTES: u64 = 1 << 20;
/// A smaller chunk is probably a heartbeat.
const DATA_BYTES_MIN: u64 = 1000;

#[derive(Debug, Default)]
pub(crate) struct Hedging {
    /// The size of each link's last incomplete batch, and when a part of it last arrived.
    batches: BTreeMap<LinkId, (u64, Duration)>,
    origins: BTreeMap<ReplicaId, Hedge>,
}

#[derive(Debug, Default)]
struct Hedge {
    began: Duration,
    needed_at: Duration,
    delivered_bytes: u64,
    debt_bytes: u64,
    /// The size of the next request.
    entries: u64,
    is_faster: bool,
    is_urgent: bool,
    trial: Option<Trial>,
}

#[derive(Debug)]
struct Trial {
    want: Want,
    began: Duration,
    helper: LinkId,
    carrier: LinkId,
    /// What the two connections have delivered since the answer began.
    helper_bytes: u64,
    carrier_bytes: u64,
    /// The uncompressed size of the requested entries so far.
    entry_bytes: u64,
}

impl Hedging {
    pub(crate) fn on_bytes(
        &mut self,
        link: LinkId,
        bytes: u64,
        incomplete_bytes: Option<u64>,
        now: Duration,
    ) {
        if let Some(size) = incomplete_bytes {
            self.batches.insert(link, (size, now));
        }
        self.origins
            .retain(|_, hedge| now < hedge.needed_at + FORGET_AFTER);
        for trial in self
            .origins
            .values_mut()
            .filter_map(|hedge| hedge.trial.as_mut())
        {
            if link == trial.helper && bytes >= DATA_BYTES_MIN {
                trial.helper_bytes += bytes;
            } else if link == trial.carrier && trial.helper_bytes > 0 {
                trial.carrier_bytes += bytes;
            }
        }
    }

    /// The first copy of an entry has arrived.
    pub(crate) fn on_entry(&mut self, link: LinkId, dot: Dot, bytes: u64, now: Duration) {
        let Some(hedge) = self.origins.get_mut(&dot.replica) else {
            return;
        };
        hedge.delivered_bytes += bytes;
        hedge.debt_bytes = hedge.debt_bytes.saturating_sub(bytes / BYTES_PER_DUPLICATE);
        if let Some(trial) = hedge
            .trial
            .as_mut()
            .filter(|trial| dot.seq <= trial.want.to)
        {
            trial.entry_bytes += bytes;
        }
        if let Some(trial) = hedge.trial.take_if(|trial| dot.seq == trial.want.to) {
            hedge.conclude(&trial, link, now);
        }
    }

    pub(crate) fn close(&mut self, link: LinkId) {
        self.batches.remove(&link);
    }

    /// Allows trials of any size for the origins that are missing now.
    pub(crate) fn hurry(&mut self) {
        for hedge in self.origins.values_mut() {
            hedge.is_urgent = true;
        }
    }

    pub(crate) fn is_busy(&self, link: LinkId, now: Duration) -> bool {
        self.batches
            .get(&link)
            .is_some_and(|(_, at)| now < *at + BUSY_FOR)
    }

    /// The request to send on `gap.link` now, if any.
    pub(crate) fn request(&mut self, gap: &Gap, carrier: LinkId, now: Duration) -> Option<Want> {
        let (batch_bytes, _) = *self.batches.get(&carrier)?;
        let trial = self
            .origins
            .get(&gap.origin)
            .and_then(|hedge| hedge.trial.as_ref());
        let is_running = trial.is_some_and(|trial| {
            gap.from <= trial.want.to
                && (now < trial.began + UNANSWERED_AFTER || self.is_busy(trial.helper, now))
        });
        let hedge = self.origins.entry(gap.origin).or_insert_with(|| Hedge {
            began: now,
            entries: 1,
            ..Hedge::default()
        });
        hedge.needed_at = now;
        if is_running || !hedge.may_try(batch_bytes, now) {
            return None;
        }
        let want = Want {
            origin: gap.origin,
            from: gap.from,
            to: gap.to.min(gap.from.saturating_add(hedge.entries - 1)),
        };
        hedge.trial = Some(Trial {
            want,
            began: now,
            helper: gap.link,
            carrier,
            helper_bytes: 0,
            carrier_bytes: 0,
            entry_bytes: 0,
        });
        Some(want)
    }
}

impl Hedge {
    fn may_try(&self, batch_bytes: u64, now: Duration) -> bool {
        let is_small =
            batch_bytes <= SMALL_BATCH_BYTES + self.delivered_bytes / BYTES_PER_DUPLICATE;
        let is_affordable = self.debt_bytes <= DEBT_BYTES_MAX && (is_small || self.is_urgent);
        self.is_faster || (is_affordable && now >= self.began + FIRST_TRIAL_AFTER)
    }

    /// `winner` has delivered the trial's last entry first.
    fn conclude(&mut self, trial: &Trial, winner: LinkId, now: Duration) {
        let has_won = winner == trial.helper;
        self.is_faster = has_won && trial.helper_bytes > trial.carrier_bytes * FASTER_FACTOR;
        if !self.is_faster {
            // The carrier skips acknowledged entries, so it duplicates no more than it has time to send.
            let lead = trial
                .helper_bytes
                .checked_div(trial.carrier_bytes)
                .filter(|_| has_won);
            self.debt_bytes += trial.entry_bytes / lead.unwrap_or(1).max(1);
        }
        let requested = trial.want.to - trial.want.from + 1;
        let is_promising = self.is_faster || (has_won && now < trial.began + SHORT_TRIAL);
        self.entries = if !is_promising {
            requested.div_ceil(2)
        } else if trial.entry_bytes >= FULL_TRIAL_BYTES {
            requested
        } else {
            self.entries.max(requested * 2)
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ORIGIN: ReplicaId = ReplicaId(1);
    const CARRIER: LinkId = LinkId(1);
    const HELPER: LinkId = LinkId(2);
    const BACKLOG_BYTES: u64 = 4_000_000;
    const STEP_BYTES: u64 = 2000;

    /// Transfers a backlog at 100 kB/s beside a helper that is `speedup` times as fast. Returns the seconds and the requested bytes.
    fn transfer(entry_bytes: u64, speedup: u64, is_urgent: bool) -> (u64, u64) {
        let (mut hedging, to) = (Hedging::default(), BACKLOG_BYTES / entry_bytes);
        let (mut has, mut requested_bytes, mut now) = (0, 0, Duration::ZERO);
        // Each link's position in the backlog, and where it stops.
        let mut links = [(HELPER, speedup, 0, 0), (CARRIER, 1, 0, BACKLOG_BYTES)];
        while has < to {
            let gap = Gap {
                origin: ORIGIN,
                from: has + 1,
                to,
                link: HELPER,
            };
            if let Some(want) = hedging.request(&gap, CARRIER, now) {
                links[0] = (HELPER, speedup, has * entry_bytes, want.to * entry_bytes);
                requested_bytes += (want.to - has) * entry_bytes;
            }
            if is_urgent {
                hedging.hurry();
            }
            now += Duration::from_millis(20);
            for (link, rate, position, end) in &mut links {
                let bytes = (*rate * STEP_BYTES).min(*end - *position);
                *position += bytes;
                hedging.on_bytes(*link, bytes, (bytes > 0).then_some(entry_bytes), now);
                while has < *position / entry_bytes {
                    has += 1;
                    hedging.on_entry(*link, Dot::new(ORIGIN, has), entry_bytes, now);
                }
            }
        }
        (now.as_secs(), requested_bytes)
    }

    #[test]
    fn a_helper_that_is_no_faster_duplicates_at_most_a_tenth() {
        for entry_bytes in [10_000, 100_000, 1_000_000] {
            let (_, requested_bytes) = transfer(entry_bytes, 1, false);
            assert!(
                requested_bytes <= BACKLOG_BYTES / 10,
                "{entry_bytes}: {requested_bytes}"
            );
        }
    }

    #[test]
    fn a_much_faster_helper_takes_over() {
        for (entry_bytes, is_urgent) in [(10_000, false), (100_000, false), (1_000_000, true)] {
            let (seconds, _) = transfer(entry_bytes, 20, is_urgent);
            assert!(seconds <= 4, "{entry_bytes}: {seconds} s");
        }
    }
}
