//! Rejects writes that would discard a value which only an unconfirmed clock considers expired.
//!
//! The check precedes the Raft log, so it covers all protocols and feature levels. A confirmed clock skips it.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use atoll_core::expiry::Expiry;
use atoll_core::types::mixed::{Batch, Call};
use atoll_core::{CollectionName, Dot, Slot};
use atoll_node_host::chores;
use atoll_node_host::host::Host;
use atoll_node_raft::write_error::WriteError;
use atoll_replication::Now;
use atoll_replication::clock_floor::Estimate;
use atoll_store::records::expiry;
use atoll_store::{Catalog, Request, query};

use crate::admission::Admission;
use crate::clock_check::ClockCheck;
use crate::peers::Peers;
use crate::raft_node::RaftNode;

const REFRESH_EVERY: Duration = Duration::from_millis(250);
const SAMPLE_WITHIN: Duration = Duration::from_secs(2);
const POLL_EVERY: Duration = Duration::from_millis(10);
/// Allows for the time between the check and the proposal.
const MARGIN_MAX_MS: u64 = 5000;
const INHERITED_MAX: usize = 100_000;

/// The state of a leader whose clock is unconfirmed.
pub(crate) struct ClockGuard {
    host: Arc<Host>,
    raft: Arc<RaftNode>,
    peers: Arc<Peers>,
    time: Arc<ClockCheck>,
    admission: Arc<Admission>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// Writes share one deadline, so a peer that sends no sample delays them only once.
    sample_deadline: Option<Duration>,
    tenure: Option<Tenure>,
}

/// A period in which one clock timed all writes of the region. A constant error cancels out of the TTLs that this clock set.
struct Tenure {
    began: Now,
    /// The region's last entry before the period.
    after: Dot,
    /// Expiry times from other clocks, which writes of the period may have copied.
    inherited: BTreeSet<u64>,
}

impl ClockGuard {
    pub(crate) fn new(
        host: &Arc<Host>,
        raft: &Arc<RaftNode>,
        peers: &Arc<Peers>,
        time: &Arc<ClockCheck>,
        admission: &Arc<Admission>,
    ) -> Arc<Self> {
        Arc::new(ClockGuard {
            host: Arc::clone(host),
            raft: Arc::clone(raft),
            peers: Arc::clone(peers),
            time: Arc::clone(time),
            admission: Arc::clone(admission),
            state: Mutex::default(),
        })
    }

    /// Waits for the first sample of a peer that has just connected, which keeps wrong timestamps out of the log.
    pub(crate) async fn await_sample(&self) {
        while !self.time.refresh().is_confirmed {
            let now = self.host.clock.now();
            if self.peers.heard_lately(now.elapsed).is_empty()
                || !self.peers.offsets(now).is_empty()
            {
                self.state().sample_deadline = None;
                return;
            }
            if now.elapsed
                >= *self
                    .state()
                    .sample_deadline
                    .get_or_insert(now.elapsed + SAMPLE_WITHIN)
            {
                return;
            }
            tokio::time::sleep(POLL_EVERY).await;
        }
    }

    /// Gives the clock a chance to be confirmed, then runs [`ClockGuard::check`].
    pub(crate) async fn admit(&self, request: &Request) -> Result<(), WriteError> {
        if !self.raft.group.leads() {
            return Err(WriteError::NoLeader);
        }
        if !self.raft.group.has_taken_over() {
            self.raft
                .group
                .current()
                .await
                .map_err(|_| WriteError::NoLeader)?;
        }
        self.await_sample().await;
        self.admission.may_write(request)?;
        self.check(request).await
    }

    /// Fails if the request would discard a value that may not have expired.
    pub(crate) async fn check(&self, request: &Request) -> Result<(), WriteError> {
        if self.host.clock.estimate().is_confirmed {
            return Ok(());
        }
        let batch = Batch::of(&request.intents).unwrap_or_default();
        if batch.as_ref().is_some_and(uses_unnamed_keys) && self.is_any_key_in_doubt().await {
            return Err(WriteError::ClockUnconfirmed);
        }
        let keys: Vec<_> = request
            .intents
            .iter()
            .map(|intent| (intent.collection.clone(), intent.key.clone()))
            .collect();
        let constrained = constrained_by(&self.raft.catalog(), request);
        let roots = self.raft.read_aside(move |engine| {
            let may_free_values = constrained
                .iter()
                .any(|name| query::has_expiry(engine, name).unwrap_or(true));
            // Apply reports an unreadable record, and starts its repair.
            let roots = keys.iter().flat_map(|(collection, key)| {
                query::root(engine, collection, key).unwrap_or_default()
            });
            Ok((
                roots
                    .filter_map(|(_, root)| expiry_of(&root))
                    .collect::<Vec<_>>(),
                may_free_values,
            ))
        });
        let (expiries, may_free_values) = roots.await.map_err(|_| WriteError::Draining)?;
        let (time, now) = self
            .host
            .clock
            .with_floor(|floor, now| (floor.estimate(now), now));
        let calls = batch.iter().flat_map(|batch| &batch.calls);
        let absolute = request
            .intents
            .iter()
            .filter_map(|intent| match intent.expiry? {
                Expiry::At(at_ms) => Some(at_ms),
                Expiry::Never | Expiry::After(_) => None,
            });
        let deadlines = calls
            .filter_map(Call::absolute_expiry_ms)
            .chain(absolute)
            .map(|at_ms| (at_ms, None));
        let last = Dot::new(
            self.raft.replica(),
            self.raft.vector().get(self.raft.replica()),
        );
        let mut state = self.state();
        state.tenure.take_if(|tenure| {
            now.jump_ms_since(tenure.began) != 0 || tenure.inherited.len() > INHERITED_MAX
        });
        let tenure = state.tenure.get_or_insert_with(|| Tenure {
            began: now,
            after: last,
            inherited: BTreeSet::new(),
        });
        let is_safe = !may_free_values
            && expiries
                .into_iter()
                .chain(deadlines)
                .all(|(at_ms, writer)| tenure.admit(at_ms, writer, time));
        is_safe.then_some(()).ok_or(WriteError::ClockUnconfirmed)
    }

    /// Call when writes can bypass the guard: another node leads, or the clock is confirmed.
    fn reset(&self) {
        *self.state() = State::default();
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn is_any_key_in_doubt(&self) -> bool {
        let time = self.host.clock.estimate();
        let before_ms = time.now_ms.saturating_add(MARGIN_MAX_MS);
        let first = self.raft.read_aside(move |engine| {
            expiry::visit_between(engine, time.earliest_ms, before_ms, ControlFlow::Break)
        });
        !matches!(first.await, Ok(None))
    }
}

pub(crate) async fn watch(inner: Arc<ClockGuard>) {
    let mut was_corrected = false;
    loop {
        chores::rest(REFRESH_EVERY).await;
        if inner.time.refresh().is_confirmed || !inner.raft.group.leads() {
            inner.reset();
        }
        let error_ms = inner
            .host
            .clock
            .with_floor(|floor, now| floor.estimate(now).now_ms.abs_diff(now.wall_ms));
        if error_ms > 0 && !was_corrected {
            tracing::warn!(
                error_ms,
                "the system clock differs from the confirmed time; check time synchronization"
            );
        }
        was_corrected = error_ms > 0;
    }
}

impl Tenure {
    /// Whether it is safe to evaluate this expiry time with the local clock.
    fn admit(&mut self, at_ms: u64, writer: Option<Dot>, time: Estimate) -> bool {
        let is_own =
            writer.is_some_and(|dot| dot.replica == self.after.replica && dot.seq > self.after.seq);
        if at_ms <= time.earliest_ms || (is_own && !self.inherited.contains(&at_ms)) {
            return true;
        }
        self.inherited.insert(at_ms);
        // Proportional, so that a short restart does not block last-moment renewals.
        let margin_ms = MARGIN_MAX_MS.min((time.now_ms - time.earliest_ms) / 100);
        at_ms > time.now_ms.saturating_add(margin_ms)
    }
}

/// Such as `FLUSHDB` in a transaction, or `SORT` with patterns.
fn uses_unnamed_keys(batch: &Batch) -> bool {
    batch
        .calls
        .iter()
        .any(|call| call.writes() && call.reaches_all_keys())
}

/// The collections in which consensus may delete expired keys that the request does not name, to satisfy a constraint.
fn constrained_by(catalog: &Catalog, request: &Request) -> Vec<CollectionName> {
    let is_written = |name: &CollectionName| {
        request
            .intents
            .iter()
            .any(|intent| intent.collection == *name)
    };
    let indexes = catalog.indexes.iter().filter(|index| {
        !request.only_checks()
            && catalog.agreement.holds(&index.collection)
            && index.field.constraints().next().is_some()
            && (is_written(&index.collection)
                || index.field.references.as_ref().is_some_and(is_written))
    });
    indexes.map(|index| index.collection.clone()).collect()
}

/// When a key expires, and the entry that wrote its root if there is only one.
fn expiry_of(root: &Slot) -> Option<(u64, Option<Dot>)> {
    let only = root.siblings.first().filter(|_| root.siblings.len() == 1);
    Some((root.expires()?.at, only.map(|version| version.dot)))
}

#[cfg(test)]
mod tests {
    use atoll_core::ReplicaId;
    use atoll_core::intent::{Action, Intent};

    use super::*;
    use crate::fixture::{Fixture, PEER};

    #[test]
    fn only_expiry_times_from_another_clock_are_in_doubt() {
        let dot = |replica, seq| Dot::new(ReplicaId(replica), seq);
        let mut tenure = Tenure {
            began: Now::default(),
            after: dot(1, 5),
            inherited: BTreeSet::new(),
        };
        for (case, at_ms, writer, now_ms, is_admitted) in [
            ("certainly expired", 1000, dot(2, 9), 2000, true),
            ("from another region", 1500, dot(2, 9), 2000, false),
            ("from the previous leader", 1600, dot(1, 5), 2000, false),
            ("from this clock", 1700, dot(1, 6), 2000, true),
            (
                "may expire before the proposal",
                2005,
                dot(2, 9),
                2000,
                false,
            ),
            ("not expired", 3000, dot(2, 9), 2000, true),
            ("copied by the previous write", 3000, dot(1, 7), 4000, false),
        ] {
            let time = Estimate {
                now_ms,
                earliest_ms: 1000,
                is_confirmed: false,
            };
            assert_eq!(
                tenure.admit(at_ms, Some(writer), time),
                is_admitted,
                "{case}"
            );
        }
    }

    #[tokio::test]
    async fn a_deadline_in_the_past_needs_a_confirmed_clock() {
        let eu = Fixture::new().await;
        let peers = &eu.peers;
        let guard = ClockGuard::new(&eu.host, &eu.raft, peers, &eu.time, &eu.admission);
        let mut intent = Intent::for_collection("pages".parse().unwrap(), Action::Touch);
        intent.expiry = Some(Expiry::At(eu.host.clock.wall_ms() - 1000));
        let request = Request::new(vec![intent]);
        let unconfirmed = guard.check(&request).await;
        assert_eq!(unconfirmed, Err(WriteError::ClockUnconfirmed));

        let read_at = eu.host.clock.now();
        let offset =
            atoll_replication::clock::Offset::new(read_at.wall_ms, Duration::ZERO, read_at);
        peers.read_clock(PEER, offset, read_at);
        guard.await_sample().await;
        let clock = &eu.host.clock;
        assert!(clock.with_floor(|floor, now| floor.is_witnessed(now)));
        assert_eq!(guard.check(&request).await, Ok(()));
    }
}
