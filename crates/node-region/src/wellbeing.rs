//! How this node is, and since when: whether its region has a leader and takes writes, and what of its telemetry was
//! dropped lately. Looked at once a second, so that status can say for how long; what stops writes is logged.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use atoll_api::diagnosis::{AWAITING_DISK_SPACE, Kind};
use atoll_api::http::{DiskStatus, Reason, Recent, WritesStopped};

use crate::admission::Admission;
use crate::raft_node::{RaftNode, readings};
use atoll_node_host::chores;
use atoll_node_host::disk_health::STALLED_AFTER;
use atoll_node_host::host::Host;
use atoll_node_raft::write_error::WriteError;

const LOOKED_AT_EVERY: Duration = Duration::from_secs(1);
/// For how long dropped telemetry is told.
const LATELY: Duration = Duration::from_secs(60);

/// What was seen when this node last looked at itself.
pub(crate) struct Wellbeing {
    host: Arc<Host>,
    raft: Arc<RaftNode>,
    admission: Arc<Admission>,
    seen: Mutex<Seen>,
}

#[derive(Debug, Default)]
struct Seen {
    leaderless_since: Option<Duration>,
    /// Nodes that answer and have lost their data, while there is no leader.
    emptied: Vec<String>,
    stopped: Option<Stopped>,
    /// How much telemetry had been dropped by then, oldest first.
    dropped: VecDeque<(Duration, u64)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Stopped {
    why: Reason,
    since: Duration,
}

impl Seen {
    /// Notes why writes are refused; answers what changed, if it is worth a line in the log.
    fn note_stopped(&mut self, why: Option<Reason>, now: Duration) -> Option<Change> {
        let before = self.stopped.map(|stopped| stopped.why);
        if before == why {
            return None;
        }
        self.stopped = why.map(|why| Stopped { why, since: now });
        match (before.filter(is_fault), why.filter(is_fault)) {
            (_, Some(_)) => Some(Change::Stopped),
            (Some(_), None) => Some(Change::GoesOn),
            (None, None) => None,
        }
    }

    fn note_dropped(&mut self, total: u64, now: Duration) {
        self.dropped.push_back((now, total));
        while self
            .dropped
            .get(1)
            .is_some_and(|(at, _)| now.saturating_sub(*at) >= LATELY)
        {
            self.dropped.pop_front();
        }
    }

    fn dropped_lately(&self) -> u64 {
        let first = self.dropped.front().map_or(0, |(_, total)| *total);
        let last = self.dropped.back().map_or(0, |(_, total)| *total);
        last.saturating_sub(first)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Change {
    Stopped,
    GoesOn,
}

/// Whether writes stop for a reason that nobody has declared.
fn is_fault(why: &Reason) -> bool {
    !matches!(
        why,
        Reason::Draining | Reason::Joining | Reason::WrongState | Reason::NoLeader
    )
}

impl Wellbeing {
    pub(crate) fn new(
        host: &Arc<Host>,
        raft: &Arc<RaftNode>,
        admission: &Arc<Admission>,
    ) -> Arc<Self> {
        Arc::new(Wellbeing {
            host: Arc::clone(host),
            raft: Arc::clone(raft),
            admission: Arc::clone(admission),
            seen: Mutex::default(),
        })
    }

    fn seen(&self) -> MutexGuard<'_, Seen> {
        self.seen.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Looks, until the node stops.
pub(crate) async fn watch(inner: Arc<Wellbeing>) {
    loop {
        inner.look_at_itself();
        // With a leader, they take the place of those that they were.
        let emptied = if inner.has_lost_its_leader() {
            inner.raft.emptied_nodes().await
        } else {
            Vec::new()
        };
        inner.seen().emptied = emptied;
        chores::rest(LOOKED_AT_EVERY).await;
    }
}

impl Wellbeing {
    fn look_at_itself(&self) {
        let now = self.host.clock.elapsed();
        let refusal = self.admission.may_originate().err();
        let why = refusal.as_ref().map(WriteError::reason);
        let mut seen = self.seen();
        let since = seen.leaderless_since;
        seen.leaderless_since = (!self.raft.group.has_leader()).then(|| since.unwrap_or(now));
        seen.note_dropped(self.host.metrics.telemetry_dropped(), now);
        let changed = seen.note_stopped(why, now);
        drop(seen);
        let region = &self.raft.identity.region;
        match (changed, refusal) {
            (Some(Change::Stopped), Some(why)) => {
                tracing::error!(%region, %why, "the region is rejecting writes");
            }
            (Some(Change::GoesOn), _) => {
                tracing::info!(%region, "the region is accepting writes again");
            }
            (Some(Change::Stopped), None) | (None, _) => {}
        }
    }

    /// Whether the region has been without a leader for longer than a change of its nodes takes.
    pub(crate) fn has_lost_its_leader(&self) -> bool {
        let seconds = self.leaderless_seconds();
        seconds.is_some_and(|seconds| seconds >= LOOKED_AT_EVERY.as_secs_f64())
    }

    pub(crate) fn leaderless_seconds(&self) -> Option<f64> {
        if self.raft.group.has_leader() {
            return None;
        }
        let now = self.host.clock.elapsed();
        let since = self.seen().leaderless_since.unwrap_or(now);
        Some(now.saturating_sub(since).as_secs_f64())
    }

    /// Nodes of the region that answer and have lost their data, while it has no leader.
    pub(crate) fn emptied(&self) -> Vec<String> {
        self.seen().emptied.clone()
    }

    /// Why the region takes no writes at this moment.
    pub(crate) fn writes_stopped(&self) -> Option<WritesStopped> {
        if let Some(stalled) = self.raft.group.disk_stalled() {
            return Some(WritesStopped {
                reason: Kind::DiskStalled.to_string(),
                detail: if self.raft.group.disk().lacks_space() {
                    AWAITING_DISK_SPACE.into()
                } else {
                    format!(
                        "a sync, read or write did not complete within {} s",
                        STALLED_AFTER.as_secs()
                    )
                },
                seconds: Some(stalled.as_secs_f64()),
            });
        }
        let Err(refusal) = self.admission.may_originate() else {
            return self.has_lost_its_leader().then(|| WritesStopped {
                reason: Reason::NoLeader.to_string(),
                detail: "this node reaches no leader with a Raft quorum".into(),
                seconds: self.leaderless_seconds(),
            });
        };
        let (why, now) = (refusal.reason(), self.host.clock.elapsed());
        let since = self.seen().stopped;
        let since = since.filter(|stopped| stopped.why == why);
        Some(WritesStopped {
            reason: why.to_string(),
            detail: refusal.to_string(),
            seconds: since.map(|stopped| now.saturating_sub(stopped.since).as_secs_f64()),
        })
    }

    pub(crate) fn recent(&self) -> Recent {
        Recent {
            conflicts: self.raft.published.conflict_rates(),
            telemetry_dropped: self.seen().dropped_lately(),
        }
    }

    pub(crate) fn disk_status(&self) -> Option<DiskStatus> {
        let disk = readings::disk(&self.raft)?;
        Some(DiskStatus {
            used_bytes: disk.used_bytes,
            free_bytes: disk.free_bytes,
            size_bytes: disk.total_bytes,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::Fixture;

    fn s(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    #[test]
    fn a_fault_that_stops_writes_is_told_once_and_so_is_its_end() {
        let mut seen = Seen::default();
        assert_eq!(
            seen.note_stopped(Some(Reason::DiskFull), s(1)),
            Some(Change::Stopped)
        );
        assert_eq!(seen.note_stopped(Some(Reason::DiskFull), s(2)), None);
        assert_eq!(seen.stopped.map(|stopped| stopped.since), Some(s(1)));
        assert_eq!(seen.note_stopped(None, s(3)), Some(Change::GoesOn));
        assert_eq!(
            seen.note_stopped(Some(Reason::Draining), s(4)),
            None,
            "declared"
        );
    }

    #[test]
    fn telemetry_that_was_dropped_is_told_for_a_minute() {
        let mut seen = Seen::default();
        for second in 0..200 {
            let total = if second < 100 { 5 } else { 12 };
            seen.note_dropped(total, s(second));
            let expected = if (100..160).contains(&second) { 7 } else { 0 };
            assert_eq!(seen.dropped_lately(), expected, "{second}");
        }
    }

    #[tokio::test]
    async fn a_full_disk_is_reported_at_once_and_timed_from_the_next_check() {
        let eu = Fixture::new().await;
        let health = Wellbeing::new(&eu.host, &eu.raft, &eu.admission);
        assert!(health.writes_stopped().is_none());
        eu.raft.set_full_disk(Some("full".into()));
        let stopped = health.writes_stopped().unwrap();
        assert_eq!((&*stopped.reason, stopped.seconds), ("DiskFull", None));
        health.look_at_itself();
        assert!(health.writes_stopped().unwrap().seconds.is_some());
    }
}
