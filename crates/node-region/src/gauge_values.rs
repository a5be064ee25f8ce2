//! What this node is like at this moment, for those who watch it.

use std::time::Duration;

use atoll_api::http::{ConnectivityState, LogStatus};
use atoll_core::{Level, ReplicaId, VersionVector};
use atoll_replication::healing::Role;
use atoll_store::engine::{Family, Figures};

use crate::node::LocalRegion;
use crate::peers::board::Measured;
use crate::raft_node::readings;
use crate::status::seconds;
use atoll_node_host::telemetry::{
    DiskGauge, Gauges, LinkGauge, LogGauge, MachineGauge, MajorityGauge, ObjectivesGauge,
    OriginLag, TopologyGauge,
};
use atoll_node_host::tls::NodeTls;

impl LocalRegion {
    pub fn gauges(&self) -> Gauges {
        let level = self.level_status();
        let catalog = self.catalog();
        let shown = |replica: ReplicaId| catalog.regions.shown(replica);
        let now = self.host.clock.elapsed();
        let (storage, disk) = (readings::figures(&self.raft), readings::disk(&self.raft));
        let links = self.board.gauges(now).into_iter();
        // Measured is the peer's clock minus this one's; shown is how far this one is ahead.
        let offsets = self.peers.offsets(self.host.clock.now()).into_iter();
        let proved = self.peers.proved();
        let equal = proved.since.iter();
        let age = |since: &Duration| now.saturating_sub(*since).as_secs_f64();
        let objectives = &self.host.config.objectives;
        Gauges {
            links: links.map(|link| self.link_gauge(link, now)).collect(),
            traffic: self.host.traffic.totals(&self.host.config.region),
            clock_offsets: offsets.map(|(r, ms)| (shown(r), seconds(-ms))).collect(),
            log: self.log_gauge(&storage, &proved.due),
            own_missing: self
                .rollback
                .rolled_back()
                .map_or(0, |found| found.held.saturating_sub(found.has)),
            applied: (catalog.regions.present())
                .map(|member| (shown(member.replica), self.vector().get(member.replica)))
                .collect(),
            level: level.now,
            level_supported: level.next.unwrap_or(level.now),
            level_blockers: level.waiting_for.len() as u64,
            majority: (self.consensus.majority_status())
                .filter(|_| self.raft.group.leads())
                .map(|status| MajorityGauge {
                    term: status.term,
                    is_available: status.available,
                }),
            damaged: self.raft.damaged_file().is_some(),
            let_go: catalog
                .regions
                .members()
                .filter(|member| self.members.is_let_go(&catalog, member))
                .count() as u64,
            rules: self
                .rules_statuses(&catalog)
                .filter_map(|(spec, status)| {
                    let status = status?;
                    Some((
                        spec.name.to_string(),
                        status.constraints.iter().map(|one| one.broken).sum(),
                        status.pending.is_some(),
                    ))
                })
                .collect(),
            indexing: catalog
                .of_revisions()
                .map(|spec| (spec.name.to_string(), self.is_indexing(spec)))
                .collect(),
            stock: self.escrow.stock(),
            couch_feeds: self.raft.published.waiters.count(),
            compared: self.comparing.compared_status(),
            backup: self
                .backups
                .backup_status()
                .and_then(|backup| Some((backup.age_seconds?, backup.problem.is_some()))),
            copied_bytes: self.raft.published.recovery().bytes,
            returned: self.raft.published.recovery().returned,
            converged_ages: equal.map(|(r, since)| (shown(*r), age(since))).collect(),
            topology: self.board.topology().map(|topology| TopologyGauge {
                connected: topology.state != ConnectivityState::Partitioned,
                redundant: topology.state == ConnectivityState::Redundant,
                sides: topology.sides.len().max(1) as u64,
            }),
            tls: self.host.tls.as_ref().map(NodeTls::gauge),
            objectives: ObjectivesGauge {
                lag_seconds: objectives.max_lag.as_duration().as_secs_f64(),
                clock_skew_seconds: objectives.max_clock_skew.as_duration().as_secs_f64(),
                log_bytes: self.log_bytes_max(),
            },
            open_conflicts: self.open_conflicts(),
            machine: MachineGauge {
                raft: self.raft.group.gauge(),
                memory: self.host.memory.usage(),
                is_disk_slow: self.raft.group.disk().sustained_high_latency().is_some(),
                is_disk_stalled: self.raft.group.disk_stalled().is_some(),
                disk: disk.map(|disk| DiskGauge {
                    used: disk.used_bytes,
                    free: disk.free_bytes,
                    size: disk.total_bytes,
                }),
                storage,
            },
            ..Gauges::default()
        }
    }

    fn link_gauge(&self, measured: Measured, now: Duration) -> LinkGauge {
        let Measured {
            pull,
            lag_seconds,
            gauge,
            is_up,
        } = measured;
        let from = pull.from.to_string();
        let mut origins = gauge.origins;
        if origins.is_empty() {
            origins.push(OriginLag {
                origin: from.clone(),
                seconds: lag_seconds,
                entries: 0,
            });
        }
        let silent = |since| now.saturating_sub(since).as_secs_f64();
        LinkGauge {
            is_slow: self.slow_links().iter().any(|link| link.from == from),
            from,
            to: self.host.config.region.clone(),
            origins,
            queue_entries: gauge.queue_entries,
            queue_bytes: gauge.queue_bytes,
            stands_in: matches!(pull.role, Role::StandsIn { .. }),
            silent_seconds: pull.silent_since.map_or(0.0, silent),
            is_up,
        }
    }

    /// The log, and the region that lacks most of what is `due`: what it lacks must be kept.
    fn log_gauge(&self, storage: &Figures, due: &VersionVector) -> LogGauge {
        let catalog = self.catalog();
        let knowledge = self.peers.knowledge();
        let nothing = VersionVector::new();
        let lacks = |replica: ReplicaId| {
            let has = knowledge.durable(replica).unwrap_or(&nothing);
            due.ahead_of(has)
        };
        let others = catalog.regions.iter().map(|(replica, _)| replica);
        let others = others.filter(|replica| *replica != self.replica());
        let others = others.filter(|replica| !catalog.regions.is_retired(*replica));
        let most = others.map(|replica| (lacks(replica), replica)).max();
        // What `retention.maxSize` is compared with; before level 3 nobody counts that.
        let counted = readings::log_bytes(&self.raft).filter(|_| catalog.level >= Level::RETENTION);
        LogGauge {
            entries: self
                .raft
                .published
                .arrival()
                .saturating_sub(self.raft.published.retained().dropped),
            bytes: counted.unwrap_or(storage.of(Family::Log) + storage.of(Family::Arrival)),
            blocked_by: most
                .filter(|(lacks, _)| *lacks > 0)
                .map(|(_, replica)| catalog.regions.shown(replica)),
        }
    }

    pub(crate) fn log_status(&self) -> LogStatus {
        let log = self.log_gauge(&readings::figures(&self.raft), &self.peers.proved().due);
        LogStatus {
            bytes: log.bytes,
            entries: log.entries,
            blocked_by: log.blocked_by,
        }
    }
}
