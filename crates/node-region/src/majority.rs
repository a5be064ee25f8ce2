//! A region's part in the [agreement](atoll_core::agreement): it votes, and has rounds of writes decided while it leads.

mod monitor;
mod queue;
mod status;

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use atoll_core::agreement::{Failover, Situation, Step};
use atoll_core::intent::{Refusal, Rejection};
use atoll_core::{Dot, ReplicaId};
use atoll_replication::election::{Action, Detector, Health, Observation};
use atoll_store::records::deferred;
use atoll_store::region::{Fate, Proposed};
use atoll_store::{Catalog, Command, Outcome, Request, Upkeep, Written};

pub use self::monitor::{Monitor, Tracked};
use self::queue::{Answer, Queue};
use crate::admission::Admission;
use crate::clock_check::ClockCheck;
use crate::clock_guard::ClockGuard;
use crate::member_view::MemberView;
use crate::peers::Peers;
use crate::raft_node::RaftNode;
use crate::rollback::RollbackCheck;
use atoll_node_host::chores;
use atoll_node_host::host::Host;
use atoll_node_host::memory::Reservation;
use atoll_node_raft::Proposal;
use atoll_node_raft::write_error::WriteError;

const LOOKED_AT_EVERY: Duration = Duration::from_millis(50);
const UNUSED_LOOKED_AT_EVERY: Duration = Duration::from_millis(250);
/// Keeps failure detection out of most rounds of a busy leader.
const OBSERVE_EVERY: Duration = Duration::from_millis(25);

/// This node's part in cross-region consensus, which requests share with the driver.
pub struct Consensus {
    host: Arc<Host>,
    raft: Arc<RaftNode>,
    peers: Arc<Peers>,
    members: Arc<MemberView>,
    rollback: Arc<RollbackCheck>,
    time: Arc<ClockCheck>,
    admission: Arc<Admission>,
    clock_guard: Arc<ClockGuard>,
    /// What this region decides as the leader.
    queue: Queue,
    /// What this region's clients wait for, wherever it is decided.
    pub monitor: Monitor,
}

/// When there is more to do.
enum Next {
    AtOnce,
    /// When entries or acknowledgements come.
    OnNews,
    /// When a write comes, or after this time.
    OnWrites(Duration),
}

#[derive(Default)]
struct Driver {
    under_way: Option<UnderWay>,
    /// `None` while this node has no part in consensus.
    detector: Option<Detector>,
    observe_at: Duration,
}

/// A round whose clients wait.
struct UnderWay {
    proposed: Box<Proposed>,
    answers: Vec<Answer>,
    began: Instant,
}

pub(crate) async fn drive(inner: Arc<Consensus>) {
    let (mut progress, mut revision) = (inner.raft.published.progress(), inner.peers.revision());
    let mut driver = Driver::default();
    loop {
        progress.mark_unchanged();
        revision.mark_unchanged();
        let next = driver.advance(&inner).await.unwrap_or_else(|error| {
            chores::failed(&error);
            inner.queue.refuse_all(&not_now());
            Next::OnWrites(LOOKED_AT_EVERY)
        });
        match next {
            Next::AtOnce => {}
            Next::OnNews => tokio::select! {
                biased;
                () = chores::rest(LOOKED_AT_EVERY) => {}
                Ok(()) = revision.changed() => {}
                Ok(()) = progress.changed() => {}
            },
            Next::OnWrites(pause) => tokio::select! {
                biased;
                () = chores::rest(pause) => {}
                () = inner.queue.added() => {}
            },
        }
    }
}

impl Driver {
    async fn advance(&mut self, inner: &Consensus) -> Result<Next, WriteError> {
        // Before the round under way is looked at: whatever has ended by this catalog is answered then.
        let (catalog, me) = (inner.raft.catalog(), inner.raft.replica());
        self.answer(inner);
        if !inner.may_agree(&catalog).await {
            self.detector = None;
            inner.monitor.publish(Health::default());
            inner.queue.refuse_all(&not_now());
            return Ok(Next::OnWrites(UNUSED_LOOKED_AT_EVERY));
        }
        let (now, accepts_writes) = (
            inner.time.trusted_time(),
            inner.admission.may_originate().is_ok(),
        );
        let failover = match self.observe(inner, &catalog, accepts_writes) {
            Action::Continue(failover) => failover,
            Action::Probe(term) => return self.probe(inner, Upkeep::Vote { now, term }).await,
        };
        if let Failover::To(successor) = failover {
            let successor = catalog.regions.shown(successor);
            tracing::warn!(%successor, "replacing the leader of cross-region consensus");
        }
        let step = catalog.agreement.next_step(&Situation {
            me,
            members: &catalog.regions,
            claims: &catalog.claims,
            // A leader with a full disk still proposes the deletes and drops that free it.
            accepts_writes: accepts_writes
                || inner
                    .admission
                    .may_originate_if(|| inner.raft.has_reserve())
                    .is_ok(),
            failover,
            is_reachable: &|replica| inner.hears(&catalog, replica),
            has_safely: &|voter, dot| inner.peers.knowledge().has_safely(voter, dot),
        });
        let statement = match step {
            Step::Vote(term) => Upkeep::Vote { now, term },
            Step::Open => Upkeep::Propose {
                now,
                requests: Vec::new(),
            },
            Step::Decide(proposal) => Upkeep::Decide { now, proposal },
            Step::Propose { changes_scope } => return self.propose(inner, changes_scope).await,
            Step::Wait => return Ok(Next::OnNews),
            Step::Follow => {
                inner.queue.refuse_all(&not_now());
                return Ok(Next::OnWrites(LOOKED_AT_EVERY));
            }
        };
        inner.say(statement).await
    }

    fn observe(&mut self, inner: &Consensus, catalog: &Catalog, accepts_writes: bool) -> Action {
        let (now, monitor) = (inner.host.clock.elapsed(), &inner.monitor);
        if now < self.observe_at {
            return Action::Continue(Failover::Hold);
        }
        self.observe_at = now + OBSERVE_EVERY;
        let failover_after = inner.host.config.failover_after.as_duration();
        let detector = self
            .detector
            .get_or_insert_with(|| Detector::new(failover_after));
        let members = catalog.regions.present().map(|member| member.replica);
        let reachable = members.filter(|one| inner.hears(catalog, *one)).collect();
        let requests = monitor.take_events(detector.slow_after());
        let action = detector.observe(&Observation {
            now,
            agreement: &catalog.agreement,
            members: &catalog.regions,
            claims: &catalog.claims,
            knowledge: &inner.peers.knowledge(),
            reachable: &reachable,
            accepts_writes,
            requests,
        });
        monitor.publish(detector.health(now));
        action
    }

    async fn probe(&mut self, inner: &Consensus, vote: Upkeep) -> Result<Next, WriteError> {
        let (began, me) = (inner.host.clock.elapsed(), inner.raft.replica());
        tracing::debug!("probing the leader of cross-region consensus");
        let next = inner.say(vote).await?;
        if let (Next::AtOnce, Some(detector)) = (&next, &mut self.detector) {
            detector.probe_committed(Dot::new(me, inner.raft.vector().get(me)), began);
        }
        Ok(next)
    }

    /// Proposes the writes that wait; without any, only if the scope is due to change.
    async fn propose(&mut self, inner: &Consensus, is_due: bool) -> Result<Next, WriteError> {
        let (mut requests, mut answers) = (Vec::new(), Vec::new());
        // Held until the proposal is applied, even if its clients time out.
        let mut reservations: Vec<Arc<Reservation>> = Vec::new();
        // A draft would apply all slices of such a key in one command, and then discard that work.
        let must_wait = deferred::with_drops(&*inner.raft.engine)
            .map_err(|error| WriteError::Failed(error.to_string()))?;
        let queued: Vec<_> = inner.queue.take(&must_wait);
        // Only now is the state known that the round will be drafted on.
        for (request, answer, memory) in queued {
            if let Err(error) = inner.clock_guard.check(&request).await {
                let _ = answer.send(Err(error));
            } else {
                requests.push(request);
                answers.push(answer);
                reservations.extend(memory);
            }
        }
        if requests.is_empty() && !is_due {
            return Ok(Next::OnWrites(LOOKED_AT_EVERY));
        }
        let (now, began) = (inner.host.clock.timestamp(), Instant::now());
        let command = Proposal::new(Command::Upkeep(Upkeep::Propose { now, requests }));
        let error = match Box::pin(inner.raft.group.propose_as_leader(&command)).await {
            Ok(Outcome::Proposed(proposed)) => {
                inner.peers.flush();
                self.under_way = Some(UnderWay {
                    proposed,
                    answers,
                    began,
                });
                return Ok(Next::AtOnce);
            }
            Ok(_) => not_now(),
            Err(error) => error,
        };
        for answer in answers {
            let _ = answer.send(Err(error.clone()));
        }
        Ok(Next::OnWrites(LOOKED_AT_EVERY))
    }

    /// Tells the clients of the round under way what has become of it, also if another leader has decided that.
    fn answer(&mut self, inner: &Consensus) {
        let Some(round) = &self.under_way else {
            return;
        };
        let catalog = inner.raft.catalog();
        let mut pending = catalog.agreement.pending.iter();
        let fate = if inner.raft.published.is_recovering() || inner.raft.published.is_replacing() {
            Fate::Unknown
        } else if pending.any(|one| one.dot == round.proposed.dot) {
            Fate::Pending
        } else {
            let fate = inner.raft.engine.snapshot(|read| round.proposed.fate(read));
            fate.unwrap_or(Fate::Unknown)
        };
        let Some(round) = self.under_way.take_if(|_| fate != Fate::Pending) else {
            return;
        };
        if fate == Fate::Decided {
            inner.host.metrics.round_decided(round.began.elapsed());
        }
        let mut written = round.proposed.written.into_iter();
        for answer in round.answers {
            let _ = answer.send(match (fate, written.next()) {
                (Fate::Decided, Some(result)) => result.map_err(Into::into),
                (Fate::Void, _) | (_, None) => Err(not_now()),
                (Fate::Pending | Fate::Unknown, Some(_)) => Err(WriteError::Undecided),
            });
        }
    }
}

impl Consensus {
    #[expect(clippy::too_many_arguments, reason = "one for each dependency")]
    pub(crate) fn new(
        host: &Arc<Host>,
        raft: &Arc<RaftNode>,
        peers: &Arc<Peers>,
        members: &Arc<MemberView>,
        rollback: &Arc<RollbackCheck>,
        time: &Arc<ClockCheck>,
        admission: &Arc<Admission>,
        clock_guard: &Arc<ClockGuard>,
    ) -> Arc<Self> {
        Arc::new(Consensus {
            host: Arc::clone(host),
            raft: Arc::clone(raft),
            peers: Arc::clone(peers),
            members: Arc::clone(members),
            rollback: Arc::clone(rollback),
            time: Arc::clone(time),
            admission: Arc::clone(admission),
            clock_guard: Arc::clone(clock_guard),
            queue: Queue::default(),
            monitor: Monitor::default(),
        })
    }

    /// Has a write decided in a round of this region's.
    ///
    /// # Errors
    /// `NotInForce` when it has had no effect, and may be tried wherever the majority is led now.
    pub async fn write_by_majority(
        &self,
        request: Request,
        memory: Option<Arc<Reservation>>,
        within: Duration,
    ) -> Result<Written, WriteError> {
        if !self.host.clock.estimate().is_confirmed {
            let sample = Box::pin(self.clock_guard.await_sample());
            tokio::time::timeout(within, sample)
                .await
                .map_err(|_| not_now())?;
        }
        self.admission.may_write(&request)?;
        self.check_has_majority()?;
        // A rejected request can move to the next leader. A queued one could only time out.
        if !self.raft.group.can_commit() {
            return Err(not_now());
        }
        let most = self.host.config.limits.pending_writes;
        let _awaiting = memory.is_some().then(|| self.host.memory.awaiting_votes());
        let must_wait = |request: &Request| {
            deferred::with_drops(&*self.raft.engine).is_ok_and(|names_key| names_key(request))
        };
        self.queue
            .write(request, memory, most, within, must_wait)
            .await
    }

    /// Refuses while this region hears too few others.
    ///
    /// # Errors
    /// `HomeAway`, with their names.
    pub fn check_has_majority(&self) -> Result<(), Rejection> {
        let catalog = self.raft.catalog();
        if self.has_majority(&catalog) {
            return Ok(());
        }
        Err(Refusal::HomeAway.because(format!(
            "region {} cannot reach a majority of the regions without {}; try again later, or use another region",
            self.raft.identity.region,
            self.missing_voters(&catalog).join(" and ")
        )))
    }

    /// The leader, while this region's clients wait for its entries.
    pub(crate) fn leader_in_use(&self) -> Option<ReplicaId> {
        let term = self.raft.catalog().agreement.term()?;
        self.monitor.is_in_use().then_some(term.leader)
    }

    /// Whether this region may rely on what its log says of its own votes and rights. It may run on an old copy, and at the
    /// beginning another region may take itself for the first one.
    async fn knows_its_past(&self) -> bool {
        self.rollback.ask_for_the_past().await;
        self.members.counted().is_whole() && self.rollback.is_sure_of_its_past()
    }

    async fn may_agree(&self, catalog: &Catalog) -> bool {
        catalog
            .agreement
            .involves(self.raft.replica(), &catalog.regions, &catalog.claims)
            && self.raft.group.leads()
            && !self.raft.published.is_recovering()
            && self.knows_its_past().await
    }

    fn hears(&self, catalog: &Catalog, replica: ReplicaId) -> bool {
        let member = catalog.regions.member(replica);
        member.is_some_and(|member| !member.is_retired() && !self.members.is_away(&member.region))
    }

    /// Commits a statement, and has links send it at once.
    async fn say(&self, upkeep: Upkeep) -> Result<Next, WriteError> {
        let own = || self.raft.vector().get(self.raft.replica());
        let before = own();
        self.raft.propose_upkeep(upkeep).await?;
        self.peers.flush();
        Ok(match own() > before {
            true => Next::AtOnce,
            false => Next::OnWrites(LOOKED_AT_EVERY),
        })
    }
}

fn not_now() -> WriteError {
    let detail = "the regions are electing a leader for cross-region consensus; try again";
    Refusal::NotInForce.because(detail.into()).into()
}

/// The rejection for a request that had no effect, because consensus did not reach it in time.
pub fn timed_out() -> Rejection {
    let detail = "a majority of regions did not respond in time; try again later";
    Refusal::HomeAway.because(detail.into())
}

#[cfg(test)]
mod tests {
    use atoll_core::collection::Rules;
    use atoll_core::intent::{Action, Intent};
    use atoll_core::{CollectionSpec, DataType, Policy, UpdateDelete};

    use super::*;
    use crate::fixture::Fixture;

    #[tokio::test]
    async fn a_single_region_elects_itself_once_a_collection_needs_consensus() {
        let eu = Fixture::new().await;
        let consensus = consensus_of(&eu);
        assert!(consensus.majority_status().is_none());

        declare_orders(&eu).await;
        assert_eq!(consensus.majority_status().unwrap().leader, None);

        let mut driver = Driver::default();
        Box::pin(driver.advance(&consensus)).await.unwrap();
        let status = consensus.majority_status().unwrap();
        assert_eq!((status.leader.as_deref(), status.term), (Some("eu"), 1));
    }

    #[tokio::test]
    async fn only_the_writes_to_a_key_with_deferred_drops_wait_for_its_steps() {
        let eu = Fixture::new().await;
        let (consensus, mut driver) = (consensus_of(&eu), Driver::default());
        declare_orders(&eu).await;
        let request = |key: &str, action: Action| {
            let intent = Intent::new("orders".parse().unwrap(), key.parse().unwrap(), action);
            Request::new(vec![intent])
        };
        let queue = |key: &str, action: Action| {
            let (consensus, request) = (Arc::clone(&consensus), request(key, action));
            tokio::spawn(async move {
                let within = Duration::from_secs(600);
                consensus
                    .queue
                    .write(request, None, 10, within, |_| false)
                    .await
            })
        };
        let add = |fields: usize| {
            let sets = Vec::from_iter((0..fields).map(|n| format!(r#""f{n}":[1]"#)));
            Action::Ops(format!(r#"{{"add":{{{}}}}}"#, sets.join(",")).into())
        };
        let mut run_rounds = async || {
            for _ in 0..10 {
                tokio::task::yield_now().await;
                Box::pin(driver.advance(&consensus)).await.unwrap();
            }
        };
        run_rounds().await;
        for action in [add(10_000), Action::Delete] {
            let write = queue("large", action);
            run_rounds().await;
            write.await.unwrap().unwrap();
        }

        let [same_key, other_key] = ["large", "other"].map(|key| queue(key, add(1)));
        run_rounds().await;
        other_key.await.unwrap().unwrap();
        assert!(!same_key.is_finished());
        let impatient =
            consensus.write_by_majority(request("large", add(1)), None, Duration::from_millis(40));
        assert_eq!(Box::pin(impatient).await, Err(WriteError::Overloaded));
        for _ in 0..20 {
            eu.commit(Command::Upkeep(Upkeep::ContinueDeletes)).await;
        }
        run_rounds().await;
        assert!(same_key.is_finished());
        same_key.await.unwrap().unwrap();
    }

    fn consensus_of(eu: &Fixture) -> Arc<Consensus> {
        let guard = ClockGuard::new(&eu.host, &eu.raft, &eu.peers, &eu.time, &eu.admission);
        Consensus::new(
            &eu.host,
            &eu.raft,
            &eu.peers,
            &eu.members,
            &eu.rollback,
            &eu.time,
            &eu.admission,
            &guard,
        )
    }

    async fn declare_orders(eu: &Fixture) {
        let mut orders = CollectionSpec {
            name: "orders".parse().unwrap(),
            data_type: DataType::Map,
            policy: Policy::LastWriterWins,
            update_delete: UpdateDelete::UpdateWins,
            rules: Rules::default(),
        };
        orders.rules.by_majority = true;
        let collections = vec![orders];
        eu.commit(Command::Configure { collections }).await;
        let (now, is_read_only) = (eu.host.clock.timestamp(), false);
        eu.commit(Command::Upkeep(Upkeep::Declare { now, is_read_only }))
            .await;
    }
}
