//! This node's part in its region's group: starting it, who leads, current reads, handing leadership over.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use futures_util::TryStreamExt as _;
use futures_util::future::BoxFuture;
use openraft::errors::Fatal;
use openraft::metrics::RaftServerMetrics;
use openraft::raft::WriteOption;
use openraft::rt::WatchReceiver as _;
use openraft::type_config::alias::WatchReceiverOf;
use openraft::{Config, Instant as _, RaftMetrics, ReadPolicy, ServerState, SnapshotPolicy};
use tokio::sync::watch;
use tokio::time::Instant;

use atoll_store::Region;
use atoll_store::raft_log::RaftLog;

use super::access_replay::AccessReplay;
use super::member::{RegionNode, RegionNodes};
use super::network::Network;
use super::oversized::Oversized;
use super::quorum::Quorum;
use super::recovery::Recovery;
use super::rounds::Rounds;
use super::succession::Streams;
use super::{Proposal, Raft, StateMachine, TypeConfig, log_store};
use crate::published::Published;
use crate::write_error::WriteError;
use atoll_node_host::surroundings::Work;

/// A leader that is silent for one to two of these is replaced: writes go on within 3 s.
const ELECTION_MS: (u64, u64) = (500, 1000);
const HEARTBEAT_MS: u64 = 150;
/// How many commands are applied between two flushes, and kept behind the last: a node that lacks more is
/// sent the whole state.
const COMMANDS_KEPT: u64 = 10_000;
/// How long a stop waits for another node to lead.
const HAND_OVER_WITHIN: Duration = Duration::from_secs(3);
/// How long a leader waits for its followers to confirm it.
pub(super) const CONFIRMED_WITHIN: Duration = Duration::from_secs(3);
const CONFIRMED_EVERY: Duration = Duration::from_millis(10);
const LOOKED_AT_EVERY: Duration = Duration::from_millis(250);
const RECOVER_WITHIN: Duration = Duration::from_secs(600);

/// The region's group, as this node takes part in it.
#[derive(Clone)]
pub struct Group {
    pub(crate) raft: Raft,
    /// This node.
    pub me: u64,
    pub(super) recovery: Recovery,
    pub(super) access_replay: AccessReplay,
    pub(super) network: Network,
    /// How many commands stay in the log behind what is flushed.
    pub(super) kept: u64,
    /// Bytes of the commands appended since the start.
    pub(super) appended: Arc<AtomicU64>,
    pub(super) streams: Streams,
    pub(super) log: Arc<RaftLog>,
    pub(super) oversized: Arc<Oversized>,
    leadership: watch::Receiver<bool>,
    quorum: Quorum,
    reads: Arc<Rounds<Result<u64, NotCurrent>>>,
}

/// What a node of a region is doing in its group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Part {
    Leader,
    Follower,
    /// Receives everything, and has no vote yet.
    Learner,
}

/// One node of the region, as the leader or this node sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Standing {
    pub id: u64,
    pub member: RegionNode,
    pub part: Part,
    /// Commands that it lacks; only the leader knows.
    pub behind: Option<u64>,
}

/// Another node that leads the region, in one term.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Leader {
    pub id: u64,
    term: u64,
    pub node: RegionNode,
}

/// What may not be read as current here.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("this node cannot confirm that it is the region's leader")]
pub struct NotCurrent;

impl Group {
    /// Starts this node's part over `region`'s engine. `founders` are the nodes that begin the group; the
    /// others are told of it by their leader.
    ///
    /// The future is boxed so that openraft's generic code is compiled here, and not again in each caller's crate.
    #[inline(never)]
    pub fn start(
        region: Region,
        published: Arc<Published>,
        me: u64,
        founders: RegionNodes,
        mut network: Network,
        commands_kept: Option<u64>,
        work: Work,
    ) -> BoxFuture<'static, Result<Group, String>> {
        Box::pin(async move {
            let kept = commands_kept.unwrap_or(COMMANDS_KEPT);
            let config = Config {
                cluster_name: region.store().to_string(),
                heartbeat_interval: HEARTBEAT_MS,
                election_timeout_min: ELECTION_MS.0,
                election_timeout_max: ELECTION_MS.1,
                enable_pre_vote: Some(true),
                // A leader that was killed would lead again at once, in its old term: what it had acknowledged
                // and not flushed is not applied again before its followers are heard of, and the read index of
                // that term says nothing of it. An election ends with a blank entry behind all of it.
                enable_leader_restore: Some(false),
                // A follower that restarts from an older copy of its disk has lost entries that it acknowledged. The leader
                // must send them again, and stop counting that follower as a copy of them.
                allow_log_reversion: Some(true),
                snapshot_policy: SnapshotPolicy::LogsSinceLast(kept),
                // It is told how far to purge, see `purging`.
                max_in_snapshot_log_to_keep: u64::MAX,
                ..Config::default()
            };
            let config = config.validate().map_err(|e| e.to_string())?;
            let log =
                log_store::LogStore::open(Arc::clone(region.engine()), network.own_disk.clone())
                    .map_err(|e| e.to_string())?;
            let appended = Arc::clone(&log.appended);
            let oversized = Arc::clone(&log.oversized);
            let (raft_log, vote_sync) = (Arc::clone(&log.log), log.vote_sync.clone());
            network.vote_sync = vote_sync.clone();
            let mut machine = StateMachine::open(
                region,
                log.clone(),
                Arc::clone(&published),
                network.memory.clone(),
                work,
            )?;
            Box::pin(machine.reapply_access())
                .await
                .map_err(|e| e.to_string())?;
            let raft = Raft::new(me, Arc::new(config), network.clone(), log, machine)
                .await
                .map_err(|e| e.to_string())?;
            network.follow(raft.server_metrics());
            tokio::spawn(tell_when_failed(
                raft.server_metrics(),
                raft.metrics(),
                published,
            ));
            let is_begun = raft.is_initialized().await.map_err(|e| e.to_string())?;
            let recovery = Recovery::begin(&raft);
            let is_alone = if is_begun {
                alone(&raft, me)
            } else {
                founders.len() == 1
            };
            if !is_begun && !founders.is_empty() {
                raft.initialize(founders).await.map_err(|e| e.to_string())?;
            }
            if is_alone && is_begun {
                // Nobody else could be elected: there is nothing to wait for.
                let begun = raft.trigger().elect(false).await;
                begun.map_err(|e| e.to_string())?;
            }
            if is_alone {
                lead_alone(&raft, me).await?;
            }
            let access_replay = AccessReplay::scan(&raft, Arc::clone(&raft_log), work).await;
            let (lead, leadership) = watch::channel(leads(&raft));
            let mut changes = raft.server_metrics();
            let quorum = Quorum::default();
            let (watched, watched_quorum) = (raft.clone(), quorum.clone());
            let mut stall = network.own_disk.changes();
            // Ends with the group: its metrics end then.
            tokio::spawn(async move {
                loop {
                    tokio::select! {
                        biased;
                        changed = changes.changed() => if changed.is_err() { return },
                        Ok(()) = stall.changed() => {}
                    }
                    // Checked at every change, so that a new leader is timed from its election.
                    let is_cut_off = watched_quorum.is_lost(&watched, me);
                    // A replaced leader remains the leader in Raft's metrics until the new vote is on its disk. A stalled node
                    // rejects messages, and may never see that vote.
                    let is_stalled = stall.borrow().is_some();
                    let is_deposed = is_stalled && (vote_sync.is_running() || is_cut_off);
                    let now = leads(&watched) && !is_deposed;
                    lead.send_if_modified(|known| std::mem::replace(known, now) != now);
                    if lead.is_closed() {
                        return;
                    }
                }
            });
            Ok(Group {
                raft,
                me,
                recovery,
                access_replay,
                network,
                kept,
                appended,
                streams: Streams::default(),
                log: raft_log,
                oversized,
                leadership,
                quorum,
                reads: Arc::default(),
            })
        })
    }

    /// Whether this node leads the region, as far as it knows; changes are told.
    pub fn leadership(&self) -> watch::Receiver<bool> {
        self.leadership.clone()
    }

    pub fn leads(&self) -> bool {
        leads(&self.raft) && !self.is_deposed()
    }

    /// Whether this node is stalled and does not lead, whatever Raft's metrics say.
    pub(super) fn is_deposed(&self) -> bool {
        self.disk_stalled().is_some() && !*self.leadership.borrow()
    }

    /// Whether this node leads and reaches a quorum, or has recently heard from the leader.
    pub fn has_leader(&self) -> bool {
        if self.leads() {
            return !self.is_cut_off();
        }
        let contact = self.raft.metrics().borrow_watched().last_leader_contact;
        let is_recent = contact.is_some_and(|at| at.elapsed() <= CONFIRMED_WITHIN);
        // A stalled node rejects heartbeats, so their absence proves nothing.
        is_recent || (self.disk_stalled().is_some() && self.followed().is_some())
    }

    /// The term in which this node believes that it leads. Only [`Group::current`] confirms that.
    pub fn leading_term(&self) -> Option<u64> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        (metrics.state == ServerState::Leader).then_some(metrics.current_term)
    }

    /// Whether the region has no other node with a vote, and this one leads.
    pub fn leads_alone(&self) -> bool {
        alone(&self.raft, self.me) && self.leads()
    }

    /// The leader, and where this node reaches it; `None` while there is none, or it is this node.
    pub fn leader(&self) -> Option<(u64, RegionNode)> {
        self.followed().map(|leader| (leader.id, leader.node))
    }

    /// As [`Group::leader`], with its term.
    pub fn followed(&self) -> Option<Leader> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let leader = metrics.current_leader.filter(|leader| *leader != self.me)?;
        let member = metrics.membership_config.membership().get_node(&leader)?;
        let reached = RegionNode {
            name: member.name.clone(),
            address: self.address_of(member),
        };
        Some(Leader {
            id: leader,
            term: metrics.current_term,
            node: reached,
        })
    }

    /// Where this node reaches another one.
    pub fn address_of(&self, node: &RegionNode) -> String {
        self.network.address_of(node)
    }

    /// The nodes of the region.
    pub fn standings(&self) -> Vec<Standing> {
        let metrics = self.raft.metrics().borrow_watched().clone();
        let membership = metrics.membership_config.membership();
        let voters: Vec<u64> = membership.voter_ids().collect();
        let standing = |(id, member): (&u64, &RegionNode)| {
            let is_deposed = *id == self.me && self.is_deposed();
            let part = if metrics.current_leader == Some(*id) && !is_deposed {
                Part::Leader
            } else if voters.contains(id) {
                Part::Follower
            } else {
                Part::Learner
            };
            let known = metrics.replication.as_ref().and_then(|all| all.get(id));
            let matched = known.map(|log_id| log_id.as_ref().map_or(0, |id| id.index));
            let last = metrics.last_log_index.unwrap_or_default();
            Standing {
                id: *id,
                member: member.clone(),
                part,
                behind: matched.map(|matched| last.saturating_sub(matched)),
            }
        };
        membership.nodes().map(standing).collect()
    }

    /// Whether a node answered this one, its leader, a moment ago.
    pub fn hears(&self, id: u64) -> bool {
        id == self.me || self.heard(id).is_some_and(|ago| ago <= CONFIRMED_WITHIN)
    }

    /// How long ago a node answered this one, its leader; `None`: never.
    pub fn heard(&self, id: u64) -> Option<Duration> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let heard = metrics.heartbeat.as_ref().and_then(|all| all.get(&id));
        heard.copied().flatten().map(|at| at.elapsed())
    }

    /// Waits until what this node has applied is all that was acknowledged before the call: it leads, as a
    /// majority has just confirmed (Raft's read index; no clock is trusted).
    pub async fn current(&self) -> Result<(), NotCurrent> {
        if alone(&self.raft, self.me) {
            return Ok(());
        }
        let index = self.read_index().await?;
        tokio::select! {
            biased;
            is_applied = self.applies(index, RECOVER_WITHIN) => is_applied.then_some(()).ok_or(NotCurrent),
            () = self.disk().stalled() => Err(NotCurrent),
        }
    }

    /// How far a node must apply the log to have all that was acknowledged before the call. Only the leader can tell,
    /// once a majority has confirmed it.
    pub async fn read_index(&self) -> Result<u64, NotCurrent> {
        let round = async {
            let confirmed = tokio::select! {
                biased;
                () = self.disk().stalled() => return Err(NotCurrent),
                confirmed = Box::pin(self.raft.get_read_linearizer(ReadPolicy::ReadIndex)) => confirmed,
            };
            Ok(confirmed.map_err(|_| NotCurrent)?.read_log_id().index())
        };
        self.reads.share(round).await
    }

    /// Waits until this node has applied the log up to `index`; `false` when that takes longer.
    pub async fn applies(&self, index: u64, within: Duration) -> bool {
        let applied = self.raft.metrics().borrow_watched().last_applied;
        if applied.is_some_and(|last| last.index >= index) {
            return true;
        }
        let wait = self.raft.wait(Some(within));
        Box::pin(wait.applied_index_at_least(Some(index), "the read index"))
            .await
            .is_ok()
    }

    /// Makes another node lead, before this one stops. Answers whether one does.
    pub async fn hand_over(&self) -> bool {
        let best = |standings: Vec<Standing>| {
            let others = standings.into_iter().filter(|s| s.part == Part::Follower);
            others.min_by_key(|s| (!self.hears(s.id), s.behind.unwrap_or(u64::MAX)))
        };
        if !self.leads() {
            return true;
        }
        let Some(heir) = best(self.standings()) else {
            return false;
        };
        tracing::info!(node = %heir.member, "transferring leadership");
        if self.raft.trigger().transfer_leader(heir.id).await.is_err() {
            return false;
        }
        // Until this node knows whom to hand requests on to, not only until it leads no more.
        let mut changes = self.raft.server_metrics();
        let known = async {
            while self.leads() || self.leader().is_none() {
                if changes.changed().await.is_err() {
                    return false;
                }
            }
            true
        };
        let known = tokio::time::timeout(HAND_OVER_WITHIN, known).await;
        known.unwrap_or(false)
    }

    /// As [`Group::propose`]; tries again for as long as this node leads and Raft does not take the command,
    /// as it does not before a new leader is sure of its followers. What was refused was never logged.
    ///
    /// A leader that its followers do not answer any more is most likely replaced, and would wait for ever, like one that
    /// was replaced and is not told more: it gives up, so that whoever asked can ask another node.
    pub async fn propose_as_leader(
        &self,
        proposal: &Proposal,
    ) -> Result<atoll_store::Outcome, WriteError> {
        if self.is_cut_off() {
            return Err(WriteError::NoLeader);
        }
        let deadline = Instant::now() + CONFIRMED_WITHIN;
        loop {
            let answer = tokio::select! {
                biased;
                answer = self.propose(proposal.clone()) => answer,
                () = self.cut_off() => Err(WriteError::LeaderLost),
            };
            match answer {
                Err(WriteError::NoLeader) if self.leads() && Instant::now() < deadline => {
                    tokio::time::sleep(CONFIRMED_EVERY).await;
                }
                answer => return answer,
            }
        }
    }

    /// Whether this node leads, and no majority has answered it for so long that another one may lead.
    pub fn is_cut_off(&self) -> bool {
        self.quorum.is_lost(&self.raft, self.me)
    }

    /// Waits until nobody here is likely to learn what became of what was proposed: the disk is stalled, no majority answers this leader,
    /// or it leads no more, and has not been told what the new one made of it for as long.
    pub(super) async fn cut_off(&self) {
        let mut led = Instant::now();
        loop {
            tokio::time::sleep(LOOKED_AT_EVERY).await;
            if self.leads() {
                led = Instant::now();
            }
            if self.is_cut_off()
                || self.disk_stalled().is_some()
                || led.elapsed() > CONFIRMED_WITHIN
            {
                return;
            }
        }
    }

    /// Proposes one command, and waits for what became of it.
    pub async fn propose(&self, proposal: Proposal) -> Result<atoll_store::Outcome, WriteError> {
        self.check_disk()?;
        let answer = self.raft.client_write(proposal).await;
        answer.map(|done| done.data).map_err(|e| refusal(&e))
    }

    /// Commits them in their order. One has no outcome where this node did not lead.
    pub async fn propose_many(
        &self,
        proposals: Vec<Proposal>,
    ) -> Result<Vec<Option<atoll_store::Outcome>>, String> {
        use openraft::errors::ClientWriteError::{ForwardToLeader, LogEntryDiscarded};
        // While these exist, apply and the appends to followers share the caller's frames instead of reading the log.
        let _shared = Vec::from_iter(proposals.iter().filter_map(Proposal::shared_command));
        let answers = self
            .raft
            .client_write_many(proposals, WriteOption::default())
            .await;
        let answers = answers.map_err(|fatal| fatal.to_string())?.try_collect();
        let answers: Vec<_> = answers.await.map_err(|fatal| fatal.to_string())?;
        let outcomes = answers.into_iter().map(|answer| match answer {
            Ok(answer) => Ok(Some(answer.response)),
            Err(ForwardToLeader(_) | LogEntryDiscarded(_)) => Ok(None),
            Err(other) => Err(other.to_string()),
        });
        outcomes.collect()
    }

    /// Ends this node's part in it.
    pub async fn stop(&self) {
        if let Err(error) = self.raft.shutdown().await {
            tracing::warn!(%error, "the Raft group did not shut down cleanly");
        }
    }
}

/// What Raft's refusal of a command means for whoever asked for it.
pub(crate) fn refusal(
    error: &openraft::errors::RaftError<
        super::TypeConfig,
        openraft::errors::ClientWriteError<super::TypeConfig>,
    >,
) -> WriteError {
    use openraft::errors::{ClientWriteError, RaftError};
    match error {
        // Never appended.
        RaftError::APIError(ClientWriteError::ForwardToLeader(_)) => WriteError::NoLeader,
        RaftError::APIError(ClientWriteError::LogEntryDiscarded(_)) => WriteError::LeaderLost,
        RaftError::APIError(other) => WriteError::Failed(other.to_string()),
        // Perhaps appended, and committed by the others.
        RaftError::Fatal(_) => WriteError::Stopped,
    }
}

/// Makes known that Raft has stopped without being told to: this node learns nothing more.
async fn tell_when_failed(
    mut server: WatchReceiverOf<TypeConfig, RaftServerMetrics<TypeConfig>>,
    metrics: WatchReceiverOf<TypeConfig, RaftMetrics<TypeConfig>>,
    published: Arc<Published>,
) {
    // Both end with Raft. Only `metrics` tell why, but they change several times with every command.
    while server.changed().await.is_ok() {}
    let _ = published.stopped.set(());
    let why = match metrics.borrow_watched().running_state.clone() {
        Ok(()) => Fatal::Panicked,
        Err(Fatal::Stopped) => return,
        Err(fatal) => fatal,
    };
    published.fail(format!("the region's Raft log has failed: {why}"));
}

fn leads(raft: &Raft) -> bool {
    raft.metrics().borrow_watched().state == ServerState::Leader
}

/// Whether `me` is the only node with a vote, now.
pub(super) fn alone(raft: &Raft, me: u64) -> bool {
    let metrics = raft.metrics();
    let metrics = metrics.borrow_watched();
    match &metrics.membership_config.membership().get_joint_config()[..] {
        [voters] => voters.len() == 1 && voters.contains(&me),
        _ => false,
    }
}

/// A region of one leads itself at once; everything that was logged before is applied when this returns.
async fn lead_alone(raft: &Raft, me: u64) -> Result<(), String> {
    raft.wait(Some(RECOVER_WITHIN))
        .metrics(
            |m| m.current_leader == Some(me) && m.last_applied.is_some(),
            "leader",
        )
        .await
        .map_err(|e| e.to_string())?;
    // A blank entry of this term behind everything that was logged before: once it is applied, so are they.
    raft.write_blank().await.map_err(|e| e.to_string())?;
    Ok(())
}
