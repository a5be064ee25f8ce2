//! The node's view of its region and of the others, for people and the operator.

pub mod follower;

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use atoll_api::http::{
    ClockState, ClockStatus, CollectionStatus, Convergence, DrainProgress, MemoryStatus,
    PeerStatus, Progress, Readiness, SlowLink, Status, StatusWithChores,
};
use atoll_api::manifest::{ConflictsSpec, DeclaredCollection};
use atoll_core::collection::Regions;
use atoll_core::{
    CollectionName, CollectionSpec, MemberState, Policy, UpdateDelete, VersionVector,
};

use atoll_store::revisions::{self, Span};
use atoll_store::{Catalog, StoreError, query};

use crate::node::LocalRegion;
use atoll_node_host::chores;
use atoll_node_host::surroundings::Work;
use atoll_node_host::telemetry::process;
use atoll_node_host::tls::NodeTls;

/// The most collections and indexes that a serving thread describes itself.
const INLINE_ITEMS_MAX: usize = 1024;
const COUNTED_EVERY: Duration = Duration::from_secs(2);

impl LocalRegion {
    /// The node's view of its region and of the others.
    #[must_use]
    pub fn status(&self) -> Status {
        self.report(|| of(self))
    }

    /// Runs work that grows with the catalog. If that is large, another thread serves requests meanwhile.
    pub fn report<T>(&self, work: impl FnOnce() -> T) -> T {
        if self.has_large_catalog() {
            self.host.surroundings.work.run_here(work)
        } else {
            work()
        }
    }

    /// A request holds this around [`LocalRegion::report`], so that only one large report is in memory.
    pub async fn report_turn(&self) -> Option<tokio::sync::MutexGuard<'_, ()>> {
        if self.has_large_catalog() {
            Some(self.reporting.lock().await)
        } else {
            None
        }
    }

    fn has_large_catalog(&self) -> bool {
        let catalog = self.catalog();
        catalog
            .collections
            .values()
            .map(|spec| 1 + spec.rules.fields.len())
            .sum::<usize>()
            > INLINE_ITEMS_MAX
    }

    /// The same, as `/v1/status` has it.
    pub fn status_with_chores(&self) -> StatusWithChores {
        let mut status = StatusWithChores::new(self.status(), self.host.tasks.chores.status());
        status.access = Some(*self.raft.published.users.status.borrow());
        status.escrow = self.escrow.status();
        status.majority = self.consensus.majority_status();
        if status.status.leads != Some(true) {
            status.majority = status.majority.map(follower::unconfirmed);
        }
        let latency = self.raft.group.disk().sustained_high_latency();
        status.slow_sync_seconds = latency.as_ref().map(Duration::as_secs_f64);
        status.slow_links = self.slow_links();
        status.memory = Some(self.memory_status());
        status.restore = self
            .raft
            .group
            .levels()
            .restore()
            .filter(|_| !self.raft.is_restoring());
        status
    }

    fn memory_status(&self) -> MemoryStatus {
        let (plan, mut memory) = (self.host.memory.plan(), MemoryStatus::default());
        memory.budget_bytes = plan.total_bytes as u64;
        memory.limit_bytes = plan.limit_bytes.map(|bytes| bytes as u64);
        // A simulation must not depend on the machine.
        if matches!(self.host.surroundings.work, Work::Threads) {
            memory.resident_bytes = process::memory_bytes();
        }
        memory
    }

    /// A region that copies the state is sent no entries, so its links lag for another reason.
    pub(crate) fn slow_links(&self) -> Vec<SlowLink> {
        if self.raft.published.incarnation().is_copying {
            return Vec::new();
        }
        let mut links = self.board.slow_links();
        for link in &mut links {
            link.bandwidth_limit = self.host.traffic.limit.get();
        }
        links
    }

    /// Whether requests are welcome.
    #[must_use]
    pub fn readiness(&self) -> Readiness {
        readiness(self)
    }
}

/// The status now.
pub(crate) fn of(inner: &LocalRegion) -> Status {
    let catalog = inner.catalog();
    let regions = &catalog.regions;
    let mine = inner.vector();
    let now = inner.host.clock.elapsed();
    let me = inner.replica();

    let peers: Vec<PeerStatus> = regions
        .iter()
        .filter(|(replica, _)| *replica != me)
        .map(|(replica, _)| PeerStatus {
            region: regions.shown(replica),
            vector: shown(regions, &inner.peers.durable(replica).unwrap_or_default()),
            heard_seconds_ago: inner
                .peers
                .heard_at(replica)
                .map(|at| now.saturating_sub(at).as_secs_f64()),
        })
        .collect();
    let links = inner.board.list(now);
    let behind = |replica| {
        !inner
            .peers
            .durable(replica)
            .is_some_and(|v| v.covers_all(&mine))
    };
    // Those that left hear of nothing more, and what was lost with them never arrives.
    let others = || {
        let present = regions.present().map(|member| member.replica);
        present.filter(|replica| *replica != me)
    };
    let missing: u64 = others()
        .filter_map(|replica| inner.peers.durable(replica))
        .map(|vector| vector.ahead_of(&mine))
        .max()
        .unwrap_or(0);
    let all_known = inner.members.counted().is_whole();
    let all_have_mine = !others().any(behind);
    Status {
        store: inner.host.config.store.name.clone(),
        region: inner.host.config.region.clone(),
        replica: me.to_string(),
        state: regions
            .state(me)
            .or(inner.raft.awaits_restore().then_some(MemberState::Joining))
            .map(crate::members::shown_state),
        join: inner.join_progress(),
        drain: drain(inner, &catalog),
        role: inner.members.role(),
        leads: Some(inner.raft.group.leads() && !inner.wellbeing.has_lost_its_leader()),
        leader: leader(inner),
        node: inner.raft.me.name.clone(),
        vector: shown(regions, &mine),
        stable: inner.stable().map(|stable| shown(regions, &stable)),
        peers,
        clock: clock(inner, regions),
        collections: inner
            .rules_statuses(&catalog)
            .map(|(spec, rules)| {
                let declared = DeclaredCollection::from(spec.clone());
                CollectionStatus {
                    name: spec.name.to_string(),
                    data_type: declared.data_type,
                    conflicts: conflicts(declared),
                    rules,
                    indexing: inner.is_indexing(spec),
                }
            })
            .collect(),
        convergence: Convergence {
            converged: all_known && missing == 0 && all_have_mine && inner.other_stores.is_empty(),
            lag_seconds: links
                .iter()
                .map(|link| link.lag_seconds)
                .fold(0.0, f64::max),
            max_lag_seconds: Some(
                inner
                    .host
                    .config
                    .objectives
                    .max_lag
                    .as_duration()
                    .as_secs_f64(),
            ),
            lag_entries: missing,
            open_conflicts: inner.open_conflicts(),
        },
        topology: inner.board.topology(),
        tls: inner.host.tls.as_ref().map(NodeTls::status),
        writes_stopped: inner.wellbeing.writes_stopped(),
        disk: inner.wellbeing.disk_status(),
        log: Some(inner.log_status()),
        ledger_seconds: Some(
            inner
                .host
                .config
                .conflict_retention
                .max_age
                .as_duration()
                .as_secs_f64(),
        ),
        recent: Some(inner.wellbeing.recent()),
        leaderless_seconds: inner.wellbeing.leaderless_seconds(),
        emptied: inner.wellbeing.emptied(),
        uptime_seconds: Some(now.as_secs_f64()),
        level: Some(inner.level_status()),
        retention: Some(inner.raft.retention()),
        browser_origins: Some(inner.raft.group.levels().browser_origins()),
        recovery: inner.recovery.recovery_status(&catalog),
        compared: inner.comparing.compared_status(),
        backup: inner.backups.backup_status(),
        restoring: inner.backups.restoring_status(),
        version: env!("CARGO_PKG_VERSION").into(),
    }
}

/// While this region leaves: who lacks entries of it still.
fn drain(inner: &LocalRegion, catalog: &Catalog) -> Option<DrainProgress> {
    let me = inner.replica();
    let drains = catalog.regions.state(me) == Some(MemberState::Draining);
    drains.then(|| inner.drain_progress(catalog, me))
}

/// The leader's address, while there is one.
fn leader(inner: &LocalRegion) -> Option<String> {
    if inner.wellbeing.has_lost_its_leader() {
        return None;
    }
    if inner.raft.group.leads() {
        return inner
            .raft
            .group
            .disk_stalled()
            .is_none()
            .then(|| inner.raft.me.address.clone());
    }
    inner.raft.group.leader().map(|(_, member)| member.address)
}

/// Counts the ledger rows that nobody has resolved, now and then, after something arrived or was declared. Only
/// constraints, Revisions, and policies that keep several versions, leave any. Counting takes a tenth of the time at most.
pub(crate) async fn count_open_conflicts(inner: Arc<LocalRegion>) {
    loop {
        let (arrival, catalog, began) = (
            inner.raft.published.arrival(),
            Arc::downgrade(&inner.catalog()),
            inner.host.clock.elapsed(),
        );
        let counting = Arc::clone(&inner);
        match inner
            .host
            .surroundings
            .work
            .run(move || open_conflicts(&counting))
            .await
        {
            Ok(Ok(open)) => drop(inner.open_conflicts.send_replace(Some(open))),
            Ok(Err(error)) => {
                tracing::warn!(%error, "open conflicts could not be counted");
                chores::failed(error);
            }
            Err(error) => tracing::warn!(%error, "open conflicts were not counted"),
        }
        chores::rest(COUNTED_EVERY.max(9 * inner.host.clock.elapsed().saturating_sub(began))).await;
        while arrival == inner.raft.published.arrival()
            && catalog.ptr_eq(&Arc::downgrade(&inner.catalog()))
        {
            tokio::time::sleep(COUNTED_EVERY / 4).await;
        }
    }
}

fn open_conflicts(inner: &LocalRegion) -> Result<BTreeMap<CollectionName, u64>, StoreError> {
    let (catalog, mut open) = (inner.catalog(), inner.count_violations()?);
    for spec in catalog.of_revisions() {
        let count = inner
            .raft
            .engine
            .snapshot(|read| revisions::conflicts::count(read, &spec.name))?;
        open.insert(spec.name.clone(), count);
    }
    let keeps_several = |spec: &CollectionSpec| {
        spec.policy == Policy::KeepSiblings || spec.update_delete == UpdateDelete::KeepBoth
    };
    if !catalog.collections.values().any(keeps_several) {
        return Ok(open);
    }
    inner.raft.engine.snapshot(|read| {
        query::wanted_conflicts(
            read,
            &catalog,
            Span::default(),
            &mut |_, row| {
                let spec = catalog.collections.get(&row.at.collection);
                ControlFlow::Continue(spec.is_some_and(keeps_several))
            },
            &mut |row, _, resolved| {
                *open.entry(row.at.collection.clone()).or_default() +=
                    u64::from(resolved.is_none());
                false
            },
            &mut |_| true,
        )
    })?;
    Ok(open)
}

/// Whether requests are welcome now.
pub fn readiness(inner: &LocalRegion) -> Readiness {
    let join = inner.join_progress();
    let progress =
        if inner.raft.published.failed().is_some() || inner.raft.group.disk_stalled().is_some() {
            Progress::Failed
        } else if inner.host.is_leaving() {
            Progress::Draining
        } else if inner.raft.published.is_replacing() || !inner.raft.is_begun() {
            Progress::Starting
        } else if !inner.raft.group.leads() && inner.raft.group.leader().is_none() {
            Progress::Electing
        } else if !inner.raft.group.is_whole() || inner.raft.group.has_caught_up() != Some(true) {
            Progress::Starting
        } else if join.is_some() || !inner.raft.has_joined() {
            Progress::Joining
        } else {
            Progress::Serving
        };
    Readiness {
        ready: progress == Progress::Serving,
        progress,
        join,
        writes_stopped: inner.wellbeing.writes_stopped(),
    }
}

fn clock(inner: &LocalRegion, regions: &Regions) -> ClockStatus {
    let now = inner.host.clock.now();
    let max = inner.host.config.objectives.max_clock_skew.as_duration();
    let offsets = inner.peers.offsets(now);
    let state = match inner.time.clock_off_by() {
        Some(_) => ClockState::Skewed,
        None if offsets.is_empty() => ClockState::Unknown,
        None => ClockState::Good,
    };
    // What is measured is the peer's clock minus this one's; shown is how far this one is ahead.
    let ahead = offsets
        .into_iter()
        .map(|(replica, ms)| (regions.shown(replica), seconds(-ms)));
    let jump = inner
        .time
        .clock_jump(now)
        .or_else(|| inner.time.error_ms())
        .map(|ms| (regions.shown(inner.replica()), seconds(ms)));
    ClockStatus {
        state,
        offset_seconds: ahead.chain(jump).collect::<BTreeMap<_, _>>(),
        max_skew_seconds: max.as_secs_f64(),
    }
}

/// What is shown of concurrent writes; nothing for types that merge.
fn conflicts(declared: DeclaredCollection) -> Option<ConflictsSpec> {
    (!declared.data_type.merges()).then(|| declared.conflicts.into())
}

pub(crate) fn seconds(ms: i64) -> f64 {
    let whole = std::time::Duration::from_millis(ms.unsigned_abs()).as_secs_f64();
    if ms < 0 { -whole } else { whole }
}

fn shown(regions: &Regions, vector: &VersionVector) -> atoll_api::http::Vector {
    vector
        .iter()
        .map(|(replica, seq)| (regions.shown(replica), seq))
        .collect()
}
