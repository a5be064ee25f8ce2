//! Decides when the leader of cross-region consensus is replaced, and by whom. See docs/develop/majority.md.
//!
//! - A region starts an election only after a quorum has acknowledged its probe, like a pre-vote (Ongaro, 2014, §9.6).
//! - The leader is compared with that quorum, so the region's own slowness never counts against the leader.
//! - Probes need a cause, so a healthy store writes none.
//! - Only liveness depends on this module. Any vote is safe.

mod outage;
mod probe;
mod stalls;

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use atoll_core::agreement::{self, Agreement, Failover, Term};
use atoll_core::home::Claims;
use atoll_core::member::Regions;
use atoll_core::{Dot, ReplicaId};

use self::outage::Outage;
use self::probe::{Probe, ProbeResult};
use self::stalls::Stalls;
use crate::knowledge::Knowledge;

/// A leader that rejects writes resigns after this time, or after `failoverAfter` if that is shorter.
const RESIGN_AFTER: Duration = Duration::from_secs(2);
/// A shorter stall is not reported, whatever `failoverAfter` is.
const REPORT_AFTER_MIN: Duration = Duration::from_secs(5);
/// For how many times `failoverAfter` an election counts towards the backoff.
const BACKOFF_WINDOW: u32 = 30;

/// One region's failure detector.
#[derive(Debug)]
pub struct Detector {
    failover_after: Duration,
    term: Option<Term>,
    evidence: Evidence,
    /// When reachable leaders were replaced, oldest first.
    elections: VecDeque<Duration>,
    stalls: Stalls,
    outage: Outage,
}

/// What a region knows at one instant.
#[derive(Clone, Copy)]
pub struct Observation<'a> {
    /// Monotonic time.
    pub now: Duration,
    /// The applied statements.
    pub agreement: &'a Agreement,
    /// The store's members.
    pub members: &'a Regions,
    /// Their declarations.
    pub claims: &'a Claims,
    /// What each region has acknowledged.
    pub knowledge: &'a Knowledge,
    /// The members that links connect with the region, including the region itself.
    pub reachable: &'a BTreeSet<ReplicaId>,
    /// Whether the region may originate writes.
    pub accepts_writes: bool,
    /// What happened to its clients' requests since the previous observation.
    pub requests: RequestEvents,
}

/// What happened to at least one request that needs consensus.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RequestEvents {
    /// It was decided.
    pub served: bool,
    /// It has waited for [`Detector::slow_after`], or ended without a decision.
    pub delayed: bool,
    /// It timed out, for a reason that is not the client's.
    pub failed: bool,
    /// The leader responded that it cannot commit.
    pub rejected: bool,
    /// The leader responded with any error.
    pub answered: bool,
    /// It has found a route to the leader.
    pub routed: bool,
    /// It has found no such route yet.
    pub unroutable: bool,
}

/// What the driver does after an observation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    /// Commit a vote for this term, which is the current one, and call [`Detector::probe_committed`].
    Probe(Term),
    /// Call [`Agreement::next_step`].
    Continue(Failover),
}

/// What the status reports.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Health {
    /// Reachable voters whose acknowledgement of a proposal or probe is overdue.
    pub stalled: BTreeSet<ReplicaId>,
    /// Whether this region's requests keep timing out.
    pub requests_fail: bool,
}

/// Applies to one term, and only while a quorum is reachable.
#[derive(Debug, Default)]
struct Evidence {
    probe: Option<Probe>,
    probe_ended: Option<Duration>,
    /// When a request was last delayed, if that was recently.
    delayed_at: Option<Duration>,
    /// When a request last timed out, if that was recently.
    failed_at: Option<Duration>,
    /// Requests that found no route, since one found a route.
    unrouted: Span,
    /// Requests that timed out, since the leader last responded.
    timeouts: Span,
    /// The first of the probes that the leader has missed in a row.
    late: Option<Miss>,
    /// Signs of undecided work after `decided`.
    blocked: Span,
    decided: Option<Dot>,
    /// Since when the leader has been unreachable, no candidate, or this region while it rejects writes.
    vacant_since: Option<Duration>,
    vacancy_probes: u32,
    /// Since when the leader's configuration has lacked a collection.
    unconfigured_since: Option<Duration>,
}

/// The first and last time of an event.
#[derive(Debug, Default)]
struct Span(Option<(Duration, Duration)>);

/// A probe whose deadline the leader has missed.
#[derive(Debug, Clone, Copy)]
struct Miss {
    dot: Dot,
    quorum_at: Duration,
    leader_entry: Option<Dot>,
}

impl Detector {
    /// A detector without history.
    #[must_use]
    pub fn new(failover_after: Duration) -> Self {
        Detector {
            failover_after,
            term: None,
            evidence: Evidence::default(),
            elections: VecDeque::new(),
            stalls: Stalls::default(),
            outage: Outage::default(),
        }
    }

    /// A delay that distance alone does not explain.
    #[must_use]
    pub fn slow_after(&self) -> Duration {
        (self.failover_after / 4).clamp(Duration::from_millis(500), Duration::from_secs(1))
    }

    /// Call this several times within [`Detector::slow_after`].
    pub fn observe(&mut self, seen: &Observation<'_>) -> Action {
        self.track_term(seen);
        self.stalls
            .observe(seen, self.evidence.probe.as_ref().map(Probe::dot));
        let has_quorum = seen.is_quorum(seen.reachable);
        let Some(term) = self.term.filter(|_| has_quorum) else {
            (self.evidence, self.outage) = (Evidence::default(), Outage::default());
            return Action::Continue(Failover::IfUnreachable);
        };
        self.collect(seen, term.leader);
        let margin = self.slow_after()..=self.failover_after * 2;
        let has_stopped = self.has_stopped(seen, term.leader);
        let has_timeouts = self.evidence.failed_at.is_some();
        if let Some(probe) = &mut self.evidence.probe {
            if let Some(result) = probe.poll(seen, term.leader, &margin, has_stopped, has_timeouts)
            {
                self.record(seen.now, term.leader, &result);
                if let Some(successor) = self.judge(seen, term.leader, &result) {
                    return Action::Continue(Failover::To(successor));
                }
            }
        } else if self.is_probe_due(seen, term.leader) {
            return Action::Probe(term);
        }
        // An election that needs every vote gains nothing from a probe.
        Action::Continue(match seen.agreement.needs_all(seen.members) {
            true => Failover::IfUnreachable,
            false => Failover::Hold,
        })
    }

    /// `began` is the time before the commit, so that a slow local disk extends the leader's deadline.
    pub fn probe_committed(&mut self, dot: Dot, began: Duration) {
        self.evidence.probe = Some(Probe::new(dot, began));
    }

    /// The problems that have lasted long enough to report.
    #[must_use]
    pub fn health(&self, now: Duration) -> Health {
        let limit = self.failover_after.max(REPORT_AFTER_MIN);
        Health {
            stalled: self.stalls.overdue(now, limit),
            // An outage counts against a new leader as soon as a request is delayed in its term.
            requests_fail: self.evidence.delayed_at.is_some() && self.outage.has_lasted(limit),
        }
    }

    fn track_term(&mut self, seen: &Observation<'_>) {
        let window = self.failover_after * BACKOFF_WINDOW;
        self.elections.retain(|at| seen.now < *at + window);
        let term = seen.agreement.term();
        if term == self.term {
            return;
        }
        // Concurrent nominations have one number, and are one election.
        if let (Some(old), Some(new)) = (self.term, term)
            && old.number < new.number
            && seen.reachable.contains(&old.leader)
        {
            self.elections.push_back(seen.now);
        }
        (self.term, self.evidence) = (term, Evidence::default());
    }

    fn backoff(&self) -> u32 {
        1 << self.elections.len().saturating_sub(1).min(4)
    }

    fn collect(&mut self, seen: &Observation<'_>, leader: ReplicaId) {
        let (evidence, now, memory) = (&mut self.evidence, seen.now, self.failover_after * 2);
        let RequestEvents {
            served,
            delayed,
            failed,
            rejected,
            answered,
            routed,
            unroutable,
        } = seen.requests;
        self.outage.observe(seen.requests, now, memory);
        evidence.delayed_at = match delayed || failed || rejected {
            true => Some(now),
            false => evidence.delayed_at.filter(|at| now < *at + memory),
        };
        evidence.failed_at = match failed {
            true => Some(now),
            false => evidence.failed_at.filter(|at| now < *at + memory),
        };
        let is_delayed = evidence.delayed_at.is_some();
        // A delay says nothing about the route: the request may be waiting at the leader, for example for a deferred delete.
        let is_healthy = served || answered || !is_delayed;
        evidence
            .unrouted
            .update(now, unroutable, is_healthy || routed);
        evidence.timeouts.update(now, failed, is_healthy);
        evidence.late = evidence.late.filter(|_| is_delayed);

        let decided = seen.agreement.decided.as_ref().map(|proposal| proposal.dot);
        let is_undecided = rejected || !seen.agreement.pending.is_empty();
        let is_unblocked = decided != evidence.decided || !is_delayed;
        evidence.blocked.update(now, is_undecided, is_unblocked);
        evidence.decided = decided;

        if seen.can_lead(leader) {
            (evidence.vacant_since, evidence.vacancy_probes) = (None, 0);
        } else {
            evidence.vacant_since.get_or_insert(now);
        }
        let since = evidence.unconfigured_since.unwrap_or(now);
        evidence.unconfigured_since = (seen.missing_collections(leader) > 0).then_some(since);
    }

    fn is_probe_due(&self, seen: &Observation<'_>, leader: ReplicaId) -> bool {
        let evidence = &self.evidence;
        let has_paused = |factor: u32| {
            evidence
                .probe_ended
                .is_none_or(|at| seen.now >= at + self.slow_after() * factor)
        };
        // A vacancy needs no requests, so its probes must become rare if nobody can fill it.
        let fills_vacancy = self.is_vacant(seen, leader)
            && has_paused((1 << evidence.vacancy_probes.min(20)) / 2)
            && seen.successor(leader, seen.reachable).is_some();
        fills_vacancy
            || evidence.late.is_some()
            || (evidence.delayed_at > evidence.probe_ended && has_paused(1))
    }

    fn is_vacant(&self, seen: &Observation<'_>, leader: ReplicaId) -> bool {
        let grace = match leader == seen.me() {
            true => RESIGN_AFTER.min(self.failover_after) * self.backoff(),
            false => Duration::ZERO,
        };
        seen.has_lasted(self.evidence.vacant_since, grace)
    }

    /// Since when a quorum has had a missed probe that the leader still lacks.
    fn unresponsive_since(&self, seen: &Observation<'_>, leader: ReplicaId) -> Option<Duration> {
        let first = self.evidence.late?;
        (!seen.has(leader, first.dot)).then_some(first.quorum_at)
    }

    /// Since when a quorum has lacked what the leader had written before a missed probe.
    fn undelivered_since(&self, seen: &Observation<'_>) -> Option<Duration> {
        let first = self.evidence.late?;
        (!seen.quorum_has(first.leader_entry?)).then_some(first.quorum_at)
    }

    /// Whether the leader has long failed to receive or to deliver entries. Only the latter gets the full backoff, because a
    /// large proposal may be as slow under any leader.
    fn has_stopped(&self, seen: &Observation<'_>, leader: ReplicaId) -> bool {
        let patience = self.failover_after * self.backoff();
        let limit = patience.min(self.failover_after * 3 / 2);
        seen.has_lasted(self.unresponsive_since(seen, leader), limit)
            || seen.has_lasted(self.undelivered_since(seen), patience)
    }

    fn record(&mut self, now: Duration, leader: ReplicaId, result: &ProbeResult) {
        let first_miss = Miss {
            dot: result.dot,
            quorum_at: result.quorum_at,
            leader_entry: result.leader_entry,
        };
        let evidence = &mut self.evidence;
        (evidence.probe, evidence.probe_ended) = (None, Some(now));
        evidence.vacancy_probes = evidence.vacancy_probes.saturating_add(1);
        evidence.late = match result.responsive.contains(&leader) {
            true => None,
            false => evidence.late.or(Some(first_miss)),
        };
    }

    /// The region to nominate, if the leader has to be replaced.
    fn judge(
        &self,
        seen: &Observation<'_>,
        leader: ReplicaId,
        result: &ProbeResult,
    ) -> Option<ReplicaId> {
        let successor = seen.successor(leader, &result.responsive)?;
        let (evidence, patience) = (&self.evidence, self.failover_after * self.backoff());
        let is_quorum_fast = result.quorum_after <= self.slow_after();
        // Otherwise the leader's decisions may be on their way here.
        let is_up_to_date = leader != seen.me() && seen.knowledge.has_safely(leader, result.dot);

        let has_missed = (is_quorum_fast && evidence.late.is_some())
            || self.unresponsive_since(seen, leader).is_some();
        // A leader that only appears unreachable, while links are rerouted, still acknowledges or is heard by others.
        let is_vacant = self.is_vacant(seen, leader)
            && (seen.reachable.contains(&leader)
                || (has_missed && !seen.is_heard(leader))
                || seen.has_lasted(evidence.vacant_since, self.failover_after));
        // One missed probe is never enough, however long it took.
        let is_late = evidence.late.is_some_and(|first| {
            first.dot != result.dot
                && (seen.now >= first.quorum_at + patience || self.has_stopped(seen, leader))
        });
        // An election and a round take about four round trips.
        let limit = patience.max(result.quorum_after * 8);
        let is_blocked = is_up_to_date && evidence.blocked.covers(limit);
        // These two need a successor that is strictly better, so leaders cannot alternate.
        let is_unconfigured = seen.has_lasted(evidence.unconfigured_since, patience)
            && seen.missing_collections(successor) < seen.missing_collections(leader);
        let lacks_route = is_up_to_date
            && (evidence.unrouted.covers(patience * 2) || evidence.timeouts.covers(patience * 2))
            && seen.cannot_dial(seen.me(), leader)
            && !seen.is_partly_reachable(successor)
            && seen.missing_collections(successor) <= seen.missing_collections(leader);

        let has_better = is_quorum_fast && (is_unconfigured || lacks_route);
        (is_vacant || is_late || is_blocked || has_better).then_some(successor)
    }
}

impl Span {
    fn update(&mut self, now: Duration, has_occurred: bool, is_over: bool) {
        if is_over {
            self.0 = None;
        } else if has_occurred {
            self.0 = Some((self.0.map_or(now, |(first, _)| first), now));
        }
    }

    fn covers(&self, length: Duration) -> bool {
        self.0.is_some_and(|(first, last)| last >= first + length)
    }
}

impl Observation<'_> {
    /// Prefers a third region to this one: if the fault lies between this region and the leader, both can use the third.
    /// Ties rotate, so that two regions that reject writes do not keep a third one out.
    fn successor(&self, leader: ReplicaId, among: &BTreeSet<ReplicaId>) -> Option<ReplicaId> {
        let all = agreement::candidates(self.members, self.claims);
        let rotated = all.clone().skip_while(|one| *one != leader).chain(all);
        rotated
            .filter(|one| *one != leader && among.contains(one) && self.can_lead(*one))
            .min_by_key(|&one| {
                (
                    self.missing_collections(one),
                    self.is_partly_reachable(one),
                    one == self.me(),
                )
            })
    }

    fn can_lead(&self, region: ReplicaId) -> bool {
        self.reachable.contains(&region)
            && (region != self.me() || self.accepts_writes)
            && agreement::candidates(self.members, self.claims).any(|one| one == region)
    }

    /// How many collections under consensus a region does not declare as `Majority`.
    fn missing_collections(&self, region: ReplicaId) -> usize {
        let declared = self.claims.majority(region);
        self.agreement
            .scope()
            .map_or(0, |scope| scope.collections.difference(declared).count())
    }

    fn is_partly_reachable(&self, region: ReplicaId) -> bool {
        self.reachable
            .iter()
            .any(|caller| self.cannot_dial(*caller, region))
    }

    fn is_heard(&self, region: ReplicaId) -> bool {
        let mut listeners = self
            .reachable
            .iter()
            .filter_map(|one| self.members.name(*one));
        self.members
            .name(region)
            .is_some_and(|name| listeners.any(|one| self.knowledge.hears(one, name)))
    }

    fn cannot_dial(&self, caller: ReplicaId, called: ReplicaId) -> bool {
        let row = self
            .members
            .name(caller)
            .and_then(|name| self.knowledge.hearing_of(name));
        row.zip(self.members.name(called))
            .is_some_and(|(row, name)| row.silent.contains(name))
    }

    fn has(&self, region: ReplicaId, dot: Dot) -> bool {
        self.knowledge
            .durable(region)
            .is_some_and(|vector| vector.covers(dot))
    }

    fn quorum_has(&self, dot: Dot) -> bool {
        self.agreement
            .is_quorum(self.members, |voter| self.has(voter, dot))
    }

    fn is_quorum(&self, regions: &BTreeSet<ReplicaId>) -> bool {
        self.agreement
            .is_quorum(self.members, |voter| regions.contains(&voter))
    }

    fn has_lasted(&self, since: Option<Duration>, limit: Duration) -> bool {
        since.is_some_and(|since| self.now >= since + limit)
    }

    fn me(&self) -> ReplicaId {
        self.knowledge.me()
    }
}
