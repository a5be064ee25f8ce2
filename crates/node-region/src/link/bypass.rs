//! Measures a region's relays for [`Bypass`], and adds the direct links that it asks for.

use std::collections::BTreeMap;
use std::time::Duration;

use atoll_core::{RegionName, VersionVector};
use atoll_replication::bypass::{Bypass, RelayProgress};
use atoll_replication::healing::{Pull, Role};
use atoll_replication::hearing::Row;
use atoll_replication::message::Carries;

use crate::node::LocalRegion;

#[derive(Default)]
pub(super) struct DirectLinks {
    bypass: Option<Bypass>,
    round_trips: BTreeMap<RegionName, Duration>,
    /// How long entries wait for each link. Clock probes overtake them, so round trips do not show this.
    queues: BTreeMap<RegionName, Duration>,
    /// When each link that the active bypass has added last delivered a message.
    heard_at: BTreeMap<RegionName, Option<Duration>>,
}

impl DirectLinks {
    pub(super) fn record_message(&mut self, from: &RegionName, now: Duration) {
        if let Some(heard_at) = self.heard_at.get_mut(from) {
            *heard_at = Some(now);
        }
    }

    /// Adds the working direct links to the region's row. Without them, healthy regions appear partitioned when the relay
    /// withdraws, which restarts their election.
    pub(super) fn report(&self, row: &mut Row, node: &LocalRegion) {
        let silence_max = node.host.config.failover_after.as_duration() / 2;
        for (from, heard_at) in &self.heard_at {
            let is_working =
                heard_at.is_some_and(|at| node.host.clock.elapsed() < at + silence_max);
            let is_listed =
                row.silent.contains(from) || row.hears.iter().any(|(name, _)| name == from);
            if is_working && !is_listed {
                row.hears.push((from.clone(), Carries::OwnEntries));
            }
        }
    }

    pub(super) fn record_round_trip(&mut self, from: &RegionName, round_trip: Duration) {
        self.round_trips.insert(from.clone(), round_trip);
    }

    pub(super) fn record_queue(&mut self, from: &RegionName, wait: Duration) {
        self.queues.insert(from.clone(), wait);
    }

    /// While the relays among `pulls` are behind, adds a link from each reachable one of `regions` that has none.
    pub(super) fn add_to(
        &mut self,
        pulls: &mut Vec<Pull>,
        node: &LocalRegion,
        regions: &[RegionName],
    ) {
        let is_relay =
            |pull: &&Pull| pull.carries == Carries::Everything && pull.silent_since.is_none();
        let relays = Vec::from_iter(pulls.iter().filter(is_relay).map(|pull| pull.from.clone()));
        let progress = self.progress(node, regions, &relays);
        let failover_after = node.host.config.failover_after.as_duration();
        let bypass = self
            .bypass
            .get_or_insert_with(|| Bypass::new(failover_after));
        let Some(since) = bypass.observe(progress.as_ref(), node.host.clock.elapsed()) else {
            self.heard_at.clear();
            return;
        };
        let me = &node.raft.identity.region;
        let down = Vec::from_iter(relays.into_iter().map(|relay| (relay, me.clone())));
        for member in node.catalog().regions.present() {
            let from = &member.region;
            let is_missing = from != me && pulls.iter().all(|pull| pull.from != *from);
            if is_missing && regions.contains(from) && !node.members.is_away(from) {
                self.heard_at.entry(from.clone()).or_default();
                pulls.push(Pull {
                    from: from.clone(),
                    carries: Carries::OwnEntries,
                    role: Role::StandsIn {
                        down: down.clone(),
                        since,
                    },
                    is_quiet: false,
                    silent_since: None,
                });
            }
        }
    }

    fn progress(
        &self,
        node: &LocalRegion,
        regions: &[RegionName],
        relays: &[RegionName],
    ) -> Option<RelayProgress> {
        let round_trips = relays
            .iter()
            .filter_map(|relay| Some(self.round_trips.get(relay)?.max(self.queues.get(relay)?)));
        let mut progress = RelayProgress {
            written: VersionVector::new(),
            relayed: VersionVector::new(),
            round_trip: *round_trips.min()?,
            regions: regions.len().try_into().ok()?,
        };
        for member in node.catalog().regions.present() {
            // `is_away` locks the knowledge too.
            let is_reachable =
                regions.contains(&member.region) && !node.members.is_away(&member.region);
            let knowledge = node.peers.knowledge();
            let Some(vector) = knowledge.durable(member.replica) else {
                continue;
            };
            if relays.contains(&member.region) {
                progress.relayed.merge(vector);
            } else if is_reachable {
                let own = vector
                    .iter()
                    .filter(|(origin, _)| *origin == member.replica);
                progress.written.merge(&own.collect());
            }
        }
        Some(progress)
    }
}
