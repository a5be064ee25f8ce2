//! A region that is behind its own rollback: its disk was put back to an older state, or lost what it had confirmed.
//!
//! When others hold **entries of its own** that it lacks, its next writes would get dots that others know from other
//! entries; they would be dropped there as duplicates, and the regions would stay different for ever. So it
//! originates nothing until it has begun anew ([`crate::recovery`]); its log remembers it, since nothing shows it any more once the others
//! have sent back what was lost. When it lacks **entries of others** that it had confirmed, it writes nothing until it
//! has them again: write concerns were met with it, and others have forgotten what such writes would not have seen.
//!
//! A link begins with [stamps](atoll_replication::stamp), which show it also when the region has written that many entries again.
//!
//! Before its first write a node that comes to lead waits a moment for one peer, so that it knows before it is too
//! late; a region whose peers are all gone goes on after that moment.

mod suspicion;

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use atoll_core::intent::Rejection;
use atoll_core::member::RolledBack;
use atoll_core::{Dot, ReplicaId, Timestamp, VersionVector};
use atoll_replication::stamp::{self, Past, Stamp};
use atoll_store::Command;

use self::suspicion::{Evidence, Suspicion};
use crate::member_view::MemberView;
use crate::peers::Peers;
use crate::raft_node::RaftNode;
use atoll_node_host::chores;
use atoll_node_host::host::Host;
use atoll_node_raft::Proposal;
use atoll_node_raft::write_error::WriteError;

/// Longest wait for a peer before the first write. Counted from when the new leader has applied its log, because links open only then.
const HEARS_WITHIN: Duration = Duration::from_secs(1);
const LOOKED_AT_EVERY: Duration = Duration::from_millis(200);

/// Since when a condition has held, as far as it was observed.
#[derive(Default)]
struct Since(Mutex<Option<Instant>>);

impl Since {
    fn observe(&self, holds: bool) {
        let mut since = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        *since = holds.then(|| since.unwrap_or_else(Instant::now));
    }

    fn elapsed(&self) -> Duration {
        let since = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        since.map_or(Duration::ZERO, |since| since.elapsed())
    }
}

/// Whether this region has all that it ever wrote, as far as known.
pub(crate) struct RollbackCheck {
    host: Arc<Host>,
    raft: Arc<RaftNode>,
    peers: Arc<Peers>,
    members: Arc<MemberView>,
    was_asked_for: AtomicBool,
    /// Whether a region that gets no link, because it has forked, holds nothing of this one that it lacks.
    is_confirmed_by_stamps: AtomicBool,
    leads_since: Since,
    has_links_since: Since,
    /// What this node has found, and of which incarnation; the region's log is told.
    found: Mutex<Option<(ReplicaId, RolledBack)>>,
    /// Whether the region lacked entries of others that it had confirmed, when this node last looked.
    is_behind: AtomicBool,
    suspicion: Suspicion,
}

impl RollbackCheck {
    pub(crate) fn new(
        host: &Arc<Host>,
        raft: &Arc<RaftNode>,
        peers: &Arc<Peers>,
        members: &Arc<MemberView>,
    ) -> Arc<Self> {
        Arc::new(RollbackCheck {
            host: Arc::clone(host),
            raft: Arc::clone(raft),
            peers: Arc::clone(peers),
            members: Arc::clone(members),
            was_asked_for: AtomicBool::default(),
            is_confirmed_by_stamps: AtomicBool::default(),
            leads_since: Since::default(),
            has_links_since: Since::default(),
            found: Mutex::default(),
            is_behind: AtomicBool::default(),
            suspicion: Suspicion::default(),
        })
    }

    fn found(&self) -> MutexGuard<'_, Option<(ReplicaId, RolledBack)>> {
        self.found.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// How long this node has led, as far as noticed.
    pub(crate) fn led_for(&self) -> Duration {
        self.leads_since.elapsed()
    }

    /// What was found to be missing of this region's own entries, if something was.
    pub(crate) fn rolled_back(&self) -> Option<RolledBack> {
        let found = *self.found();
        let found = found.and_then(|(of, found)| (of == self.raft.replica()).then_some(found));
        found.or_else(|| self.raft.published.rolled_back())
    }

    fn suspected_rollback(&self) -> Option<Evidence> {
        let evidence = self.suspicion.latest()?;
        self.is_valid_evidence(evidence).then_some(evidence)
    }

    fn is_valid_evidence(&self, evidence: Evidence) -> bool {
        let me = self.raft.replica();
        evidence.is_valid(
            me,
            self.raft.group.leading_term(),
            self.raft.vector().get(me),
        )
    }

    /// Whether incoming entries must wait. They would erase the evidence that the next leader needs if this one fails.
    pub(crate) fn has_unrecorded_rollback(&self) -> bool {
        self.suspected_rollback().is_some() && self.raft.published.rolled_back().is_none()
    }

    /// Whether this region may originate entries, after all that is known of its past.
    pub(crate) fn check_rollback(&self) -> Result<(), WriteError> {
        if let Some(found) = self.rolled_back() {
            return Err(Rejection::RolledBack(found).into());
        }
        if self.suspected_rollback().is_some() {
            return Err(WriteError::NoLeader);
        }
        if self.is_behind.load(Ordering::Relaxed) {
            let missing = self.forgotten();
            if missing > 0 {
                return Err(WriteError::Behind { missing });
            }
        }
        Ok(())
    }

    /// Whether the store may write an entry of its own accord. Unlike a client's write, that can wait until it is certain
    /// that no dot is used again: until some other member was heard.
    pub(crate) fn is_sure_of_its_past(&self) -> bool {
        // The rest of a new leader's log may admit other regions.
        let is_replaying = self.raft.group.leads() && !self.raft.group.has_taken_over();
        let is_alone = !is_replaying && self.raft.catalog().regions.present().count() == 1;
        let has_heard = self.peers.knowledge().hears_of_others()
            || self.is_confirmed_by_stamps.load(Ordering::Relaxed);
        (is_alone || has_heard)
            && self.missing_of_its_own().is_none()
            && self.forgotten() == 0
            && self.rolled_back().is_none()
            && self.suspected_rollback().is_none()
    }

    /// Before the first write: waits a moment for a peer, if there ever were any, and for what it holds.
    pub(crate) async fn ask_for_the_past(&self) {
        if self.was_asked_for.load(Ordering::Relaxed)
            || !Box::pin(self.raft.group.await_takeover()).await
        {
            return;
        }
        let catalog = self.raft.catalog();
        let me = self.raft.replica();
        if catalog.regions.present().any(|member| member.replica != me) {
            let mut revision = self.peers.revision();
            let testing = self.host.config.testing.as_ref();
            let within = testing.and_then(|testing| testing.peers_heard_within_ms);
            let within = within.map_or(HEARS_WITHIN, Duration::from_millis);
            self.has_links_since.observe(true);
            let left = within.saturating_sub(self.has_links_since.elapsed());
            let heard = revision.wait_for(|_| self.peers.knowledge().hears_of_others());
            let _ = Box::pin(tokio::time::timeout(left, heard)).await;
            Box::pin(self.look_back()).await;
        }
        // Another leader may have come in between, and this one again after it.
        let is_known = self.raft.group.leads();
        self.was_asked_for.store(is_known, Ordering::Relaxed);
    }

    /// Whether what others have of this region's dots may be other entries. Nothing becomes stable then: it would not return.
    pub(crate) fn may_have_forked(&self) -> bool {
        self.rolled_back().is_some()
            || self.suspected_rollback().is_some()
            || self.missing_of_its_own().is_some()
    }

    /// The stamps of all members, for a region that has `theirs`.
    pub(crate) fn stamps_for(&self, theirs: &VersionVector) -> Vec<Stamp> {
        let catalog = self.raft.catalog();
        let origins = catalog.regions.present().map(|member| member.replica);
        stamp::show(origins, &self.raft.vector(), theirs, |dot| {
            self.time_of(dot)
        })
    }

    /// What another region's stamps show of an origin.
    pub(crate) fn past_of(&self, origin: ReplicaId, stamps: &[Stamp]) -> Past {
        stamp::judge(origin, stamps, &self.raft.vector(), |dot| self.time_of(dot))
    }

    /// Refuses a link whose ends mean different entries by the dots of either, and notes it if this region is the one.
    pub(crate) fn check_stamps(&self, peer: ReplicaId, stamps: &[Stamp]) -> Result<(), String> {
        let term = self.raft.group.leading_term();
        // A leader that is new has not applied all of its log yet.
        let (me, has_all) = (
            self.raft.replica(),
            self.raft.group.leads() && self.raft.group.has_taken_over(),
        );
        let past = self.past_of(me, stamps);
        let forked = match past {
            Past::Forked(found) => {
                self.note_rolled_back(me, found);
                Some(me)
            }
            Past::Longer(found) => {
                if has_all && self.raft.group.leads_alone() {
                    self.note_rolled_back(me, found);
                } else if let Some(term) = term {
                    self.suspicion.record(Evidence {
                        term,
                        replica: me,
                        found,
                        had_applied_log: has_all,
                    });
                }
                None
            }
            Past::Shared => None,
        };
        // Entries of a retired region may have returned, in carriers with other times.
        let catalog = self.raft.catalog();
        let has_peer_forked = !catalog.regions.is_retired(peer)
            && matches!(self.past_of(peer, stamps), Past::Forked(_));
        // It may be the only other region, and needs this one to speak for the store.
        if has_peer_forked && has_all && past == Past::Shared {
            self.is_confirmed_by_stamps.store(true, Ordering::Relaxed);
        }
        let forked = forked.or(has_peer_forked.then_some(peer));
        forked.map_or(Ok(()), |replica| {
            let region = catalog.regions.shown(replica);
            Err(format!(
                "{region} has accepted writes on a stale data directory and must rejoin"
            ))
        })
    }

    /// A disk that cannot be read stops the node where it applies.
    fn time_of(&self, dot: Dot) -> Option<Timestamp> {
        match self.raft.published.large.of(dot) {
            Some(header) => Some(header.time),
            None => self.raft.log.time_of(dot).ok().flatten(),
        }
    }

    fn note_rolled_back(&self, of: ReplicaId, found: RolledBack) {
        if self.rolled_back().is_none() {
            *self.found() = Some((of, found));
            tracing::error!(region = %self.raft.identity.region, "rolled back: {found}");
        }
    }

    fn missing_of_its_own(&self) -> Option<(ReplicaId, RolledBack)> {
        let knowledge = self.peers.knowledge();
        let (me, held) = (knowledge.me(), knowledge.held_elsewhere());
        drop(knowledge);
        let has = self.raft.vector().get(me);
        (held > has && me == self.raft.replica()).then_some((me, RolledBack { has, held }))
    }

    /// How many entries of others are missing that this region had confirmed.
    #[allow(
        clippy::redundant_closure_for_method_calls,
        reason = "the method itself is not general over the standing's lifetime"
    )]
    fn forgotten(&self) -> u64 {
        // In this order: what is told is applied before.
        let told = self.peers.knowledge().told().clone();
        if self.raft.vector().covers_all(&told) {
            return 0;
        }
        self.members.standing(|standing| standing.forgotten())
    }

    /// A peer says what it holds. Of a region of one node all is applied: what it lacks now it has lost, even if
    /// the peer sends it back a moment later.
    pub(crate) fn compare_with_the_past(&self) {
        if self.raft.group.leads_alone() {
            self.note_what_is_missing(self.missing_of_its_own());
        }
    }

    /// Where all that was acknowledged is applied. `own` must have been read before that was confirmed: entries that peers
    /// report later may be those of a newer leader.
    fn note_what_is_missing(&self, own: Option<(ReplicaId, RolledBack)>) {
        let region = &self.raft.identity.region;
        if let Some((of, RolledBack { held, .. })) = own {
            let has = self.raft.vector().get(of);
            if held > has && of == self.raft.replica() {
                self.note_rolled_back(of, RolledBack { has, held });
            }
        }
        let missing = self.forgotten();
        let was_behind = self.is_behind.swap(missing > 0, Ordering::Relaxed);
        if missing > 0 && !was_behind {
            tracing::error!(%region, "{}", WriteError::Behind { missing });
        }
    }

    /// Notes what this region has lost, and has the log remember it when it is its own.
    async fn look_back(&self) {
        if let Some(evidence) = self.suspected_rollback()
            && self.raft.group.current().await.is_ok()
            && self.raft.group.has_taken_over()
            && self.is_valid_evidence(evidence)
        {
            self.note_rolled_back(evidence.replica, evidence.found);
        }
        let own = self.missing_of_its_own();
        let lacks = own.is_some() || self.forgotten() > 0;
        if !lacks {
            self.is_behind.store(false, Ordering::Relaxed);
        } else if self.raft.group.current().await.is_ok() {
            // Only now: a leader that is new had not applied all of its log yet.
            self.note_what_is_missing(own);
        }
        if let Some(found) = self.rolled_back()
            && self.raft.published.rolled_back().is_none()
        {
            let remember = Proposal::new(Command::RolledBack(found));
            if let Err(error) = self.raft.group.propose_as_leader(&remember).await {
                tracing::warn!(%error, "cannot record this region's rollback in the log yet");
            }
        }
    }
}

/// Looks again while the node runs: a peer that was away may know more than those that were asked.
pub(crate) async fn watch(inner: Arc<RollbackCheck>) {
    loop {
        chores::rest(LOOKED_AT_EVERY).await;
        let leads = inner.raft.group.leads();
        inner.leads_since.observe(leads);
        inner
            .has_links_since
            .observe(inner.raft.group.has_taken_over());
        if leads && inner.raft.published.rolled_back().is_none() {
            inner.look_back().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::{Fixture, ME};

    #[tokio::test]
    async fn lost_entries_stop_writes_and_are_recorded_in_the_log() {
        let eu = Fixture::new().await;
        let has = eu.raft.vector().get(ME);
        eu.peer_reports(ME, has);
        Box::pin(eu.rollback.look_back()).await;
        assert_eq!(eu.rollback.check_rollback(), Ok(()));

        eu.peer_reports(ME, has + 1);
        Box::pin(eu.rollback.look_back()).await;
        let lost = RolledBack { has, held: has + 1 };
        assert_eq!(eu.raft.published.rolled_back(), Some(lost));
        let restarted = RollbackCheck::new(&eu.host, &eu.raft, &eu.peers, &eu.members);
        assert!(restarted.check_rollback().is_err());
    }
}
