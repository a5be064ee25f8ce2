//! What is done now and then: gauges, clock probes, gossip, and the region's housekeeping.

use std::time::Duration;

use atoll_core::{RegionName, ReplicaId, Timestamp};
use atoll_replication::cadence::{self, Pace, Pending, TICK};
use atoll_replication::delivery::Ready;
use atoll_replication::healing::Role;
use atoll_replication::lag::LagMeter;
use atoll_replication::message::{Carries, Upstream};
use atoll_store::{Command, query};

use super::inbound::Inbound;
use crate::peers::Proved;
use crate::peers::board::{Gauge, Phase};
use atoll_node_host::telemetry::OriginLag;
use atoll_node_host::traffic::Purpose;

const STABLE_EVERY: Duration = Duration::from_secs(1);
const TRIM_EVERY: Duration = Duration::from_secs(60);
/// A source unheard of for this long counts as silent.
const SILENT_AFTER: Duration = Duration::from_secs(3);
/// What regions have is heard of within this, also by way of others.
const KNOWN_WITHIN: Duration = Duration::from_secs(10);

/// What is measured of a link, also while it is down.
#[derive(Default)]
pub(super) struct Meter {
    pub(super) lag: Option<LagMeter>,
    source: Option<ReplicaId>,
    pub(super) offset_ms: i64,
    pub(super) rtt: Option<Duration>,
}

impl Meter {
    /// From now on it measures a link from `source` that carries this.
    pub(super) fn is_of(&mut self, source: ReplicaId, carries: Carries) {
        if self.source.replace(source) != Some(source) {
            self.lag = Some(LagMeter::new(source, carries, SILENT_AFTER));
        } else if let Some(lag) = &mut self.lag {
            lag.carry(carries);
        }
    }
}

impl Inbound {
    pub(super) fn tick(&mut self) {
        let now = self.node.host.clock.now();
        if now.elapsed < self.ticked_at + TICK {
            return;
        }
        self.ticked_at = now.elapsed;
        self.supervise();
        self.turn_away_removed();
        self.inbox
            .set_rate_limit(self.node.host.traffic.limit.get());
        self.inbox
            .set_urgent_origin(self.node.consensus().leader_in_use());
        let due = self.links_to_probe();
        self.acknowledge(&due);
        let links: Vec<RegionName> = self.links.keys().cloned().collect();
        for from in links {
            self.measure(&from);
            let open = self
                .links
                .get_mut(&from)
                .and_then(|link| link.open.as_mut());
            let Some(open) = open.filter(|open| open.source.is_some()) else {
                continue;
            };
            open.skipped_probe = !due.contains(&from);
            if !open.skipped_probe {
                let ping = open.clock.ping(self.node.host.clock.now());
                self.say(&from, &Upstream::Ping(ping));
            }
        }
        self.prove(now.elapsed);
        self.housekeep(now.elapsed);
    }

    /// The sources that get a clock probe and gossip in this tick.
    fn links_to_probe(&self) -> Vec<RegionName> {
        let failover_after = self.node.host.config.failover_after.as_duration();
        let regions = self.node.catalog().regions.present().count();
        let knowledge = self.node.peers.knowledge();
        let mut due = Vec::new();
        for (from, link) in &self.links {
            let ends = [from, &self.node.raft.identity.region];
            if let Some(open) = &link.open
                && (open.skipped_probe
                    || !Pace::of(&knowledge, ends, regions, failover_after).halves_probes
                    || cadence::pending(&knowledge, open.revisions, ends) == Pending::Urgent)
            {
                due.push(from.clone());
            }
        }
        due
    }

    /// Says since when the regions that are pulled from are known to be equal to this one, and what all are to have.
    fn prove(&mut self, now: Duration) {
        if !*self.leads.borrow() {
            return;
        }
        let mine = self.node.vector();
        let knowledge = self.node.peers.knowledge();
        self.proofs
            .look(&mine, |replica| knowledge.durable(replica), now);
        drop(knowledge);
        let catalog = self.node.catalog();
        let is_source = |region| {
            let pull = self.pulls.get(region);
            pull.is_some_and(|pull| pull.role != Role::Tried)
        };
        let members = catalog.regions.present();
        let sources = members.filter(|member| is_source(&member.region));
        let since = sources.map(|member| {
            let since = self.proofs.since(member.replica, now);
            (member.replica, since)
        });
        let since = since.collect();
        let max_lag = self.node.host.config.objectives.max_lag.as_duration();
        let due = now.checked_sub(max_lag.max(KNOWN_WITHIN));
        self.node.peers.prove(Proved {
            since,
            due: due.map(|at| self.proofs.had(at)).unwrap_or_default(),
        });
    }

    /// Tells every meter how old the delivered entries are, because several links may have announced them.
    pub(super) fn date_backlog(&mut self, ready: &[Ready]) {
        let runs = ready.chunk_by(|a, b| a.dot.replica == b.dot.replica);
        for entry in runs.filter_map(<[Ready]>::last) {
            for link in self.links.values_mut() {
                if let Some(lag) = &mut link.meter.lag {
                    lag.on_delivered(entry.dot.replica, entry.time.millis());
                }
            }
        }
    }

    fn measure(&mut self, from: &RegionName) {
        let now = self.node.host.clock.now();
        let applied = self.node.vector();
        let Some(link) = self.links.get(from) else {
            return;
        };
        let Meter {
            lag,
            offset_ms,
            rtt,
            ..
        } = &link.meter;
        let Some(meter) = lag else { return };
        let lag = meter.read(&applied, *offset_ms, *rtt, now);
        let open = link.open.as_ref();
        let (queued, queued_bytes) = open.map_or((0, 0), |open| self.inbox.queued(open.link));
        // If many entries wait to be applied, the lag is not the network's.
        let is_full = self.credit_bytes() / 4 > queued_bytes as u64
            && open.is_some_and(|open| self.inbox.is_busy(open.link, now.elapsed));
        self.pulls
            .direct
            .record_queue(from, lag.time.filter(|_| is_full).unwrap_or_default());
        let catalog = self.node.catalog();
        let origins = lag.by_origin.iter().map(|lag| OriginLag {
            origin: catalog.regions.shown(lag.origin),
            seconds: lag.time.as_secs_f64(),
            entries: lag.entries,
        });
        let gauge = Gauge {
            lag_seconds: lag.time.map(|lag| lag.as_secs_f64()),
            lag_entries: lag.entries,
            origins: origins.collect(),
            queue_entries: queued as u64,
            queue_bytes: queued_bytes as u64,
            credit_bytes: self.credit_bytes(),
            received_bytes: self
                .node
                .host
                .traffic
                .path(from)
                .received_bytes(Purpose::Replication),
            is_mid_batch: open.is_some_and(|open| open.is_mid_batch),
            has_coordinated_writes: catalog.collections.values().any(|spec| {
                spec.rules.homes.is_some() || spec.rules.by_majority || spec.rules.has_minimum
            }),
            rtt_seconds: rtt.map(|rtt| rtt.as_secs_f64()),
        };
        // The kernel accepts connections for a frozen source, too.
        let is_welcomed = open.is_some_and(|open| open.source.is_some());
        if is_welcomed && lag.entries == 0 && lag.time.is_some() {
            self.node.board.phase(from, Phase::Streaming, None);
        }
        self.node.board.measure(from, gauge, now.elapsed);
    }

    fn housekeep(&mut self, now: Duration) {
        if self.incarnation.is_copying {
            return;
        }
        if now >= self.stable_at + STABLE_EVERY {
            self.stable_at = now;
            if let Some(vector) = self.node.stable()
                && !self.stable.covers_all(&vector)
            {
                self.stable.merge(&vector);
                self.node.raft.propose_quietly(Command::Stable { vector });
            }
        }
        if self.node.time.clock_off_by().is_some() {
            return; // how old anything is cannot be said
        }
        if now >= self.trimmed_at + TRIM_EVERY {
            self.trimmed_at = now;
            let retention = &self.node.host.config.conflict_retention;
            self.node.raft.propose_quietly(Command::Trim {
                before: self.kept_from(retention.max_age.as_duration()),
                rows_max: retention.max_rows,
            });
        }
        self.forget_keys();
    }

    /// From when on things are kept that are kept for `age`.
    fn kept_from(&self, age: Duration) -> Timestamp {
        let last_entry_ms = self.node.raft.published.time().millis();
        ago(
            age,
            self.node.host.clock.estimate().earliest_ms,
            last_entry_ms,
        )
    }

    /// Has idempotency keys forgotten that are too old or too many.
    fn forget_keys(&self) {
        let kept = &self.node.host.config.idempotency;
        let before = self.kept_from(kept.max_age.as_duration());
        let keys_max = kept.max_keys;
        // A disk that cannot be read stops the node where it applies.
        let engine = &*self.node.raft.engine;
        let (catalog, retained) = (self.node.catalog(), self.node.raft.published.retained());
        if self.node.raft.group.leads()
            && query::remembers_too_much(engine, &catalog, &retained, before, keys_max)
                .unwrap_or(false)
        {
            self.node
                .raft
                .propose_quietly(Command::Forget { before, keys_max });
        }
    }
}

/// When it was `age` ago, if it is no later now than when the last entry was written: that a clock is ahead is not
/// known before a peer was heard. Where nothing is written nothing has to go.
fn ago(age: Duration, wall_ms: u64, last_entry_ms: u64) -> Timestamp {
    let age_ms = u64::try_from(age.as_millis()).unwrap_or(u64::MAX);
    Timestamp::from_millis(wall_ms.min(last_entry_ms).saturating_sub(age_ms))
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY_MS: u64 = 86_400_000;

    /// Caught: the wall clock alone. One that was a day ahead had all idempotency keys forgotten, and emptied the ledger.
    #[test]
    fn a_clock_that_is_ahead_makes_nothing_older_than_what_was_written_last() {
        let day = Duration::from_millis(DAY_MS);
        let from = |wall_ms, last_entry_ms| ago(day, wall_ms, last_entry_ms).millis();
        assert_eq!(from(100 * DAY_MS, 7 * DAY_MS), 6 * DAY_MS);
        assert_eq!(from(7 * DAY_MS, 100 * DAY_MS), 6 * DAY_MS);
        assert_eq!(from(0, 0), 0);
    }
}
