//! How a majority of the regions agrees on one history of writes. See docs/develop/majority.md.
//!
//! There are no messages of its own, only [`Statement`]s in entries. Causal delivery does the rest: with a vote comes all that
//! its voter had accepted. What is decided are ordinary entries, of an origin that is no region.

pub mod rules;

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use twox_hash::XxHash3_128;

use crate::home::Claims;
use crate::ids::{CollectionName, Dot, ReplicaId};
use crate::member::{Member, MemberState, Regions};
use crate::version_vector::VersionVector;

/// How people see the origin of decided writes. No region can have this name.
pub const SHOWN: &str = "(majority)";
/// The upper half of every such origin.
const ORIGINS: u64 = 0x6d61_6a6f;

impl ReplicaId {
    /// Whether its entries were decided by a majority.
    #[must_use]
    pub const fn is_majority(self) -> bool {
        self.0 >> 32 == ORIGINS
    }
}

/// A region's turn to lead. Of two with one number the greater wins, so votes are never split.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Term {
    /// Grows with every election.
    pub number: u64,
    /// Who is to lead.
    pub leader: ReplicaId,
}

/// A region accepts nothing of earlier terms any more.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Vote {
    /// What it votes for.
    pub term: Term,
    /// How many members it knew to be retired.
    pub retired: u64,
}

/// What holds from a proposal on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scope {
    /// The origin of its writes.
    pub origin: ReplicaId,
    /// Who has to accept it, and to elect the next leader.
    pub voters: BTreeSet<ReplicaId>,
    /// What the majority alone writes.
    pub collections: BTreeSet<CollectionName>,
    /// The fingerprints of their agreed [`rules`]; from level 10 on.
    pub rules: BTreeMap<CollectionName, u64>,
}

/// A round of writes, without them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Round {
    /// The number of its leader's term.
    pub term: u64,
    /// The proposal that it follows.
    pub after: Option<Dot>,
    /// What holds from it on.
    pub scope: Scope,
    /// The sequence of its origin's last write, with its own.
    pub last: u64,
}

/// What an entry says to the agreement.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Statement {
    /// Of any region.
    Vote(Vote),
    /// Of a leader: these entries come next. Nobody applies them yet.
    Proposed {
        /// Where they belong.
        round: Round,
        /// Their frames.
        frames: Vec<Bytes>,
    },
    /// Of a leader: a majority has accepted a proposal. It is applied, after those that it follows.
    Decided {
        /// The leader's sequence that has proposed it.
        proposal: u64,
        /// The last write that is applied then.
        last: Dot,
    },
}

/// A round as it is remembered. Its writes stay in the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Proposal {
    /// Its entry.
    pub dot: Dot,
    /// What its writes have seen.
    pub dependencies: VersionVector,
    /// What it says.
    pub round: Round,
}

/// All that a region has applied of the agreement.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Agreement {
    /// Each region's last vote.
    pub votes: BTreeMap<ReplicaId, Vote>,
    /// The last proposal that was decided.
    pub decided: Option<Proposal>,
    /// Those that are greater, in order.
    pub pending: Vec<Proposal>,
}

/// What a region may do next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Turn<'a> {
    /// Nothing: it does not lead.
    Follow,
    /// Begin its term, with a proposal without writes.
    Open,
    /// Wait until this proposal is accepted.
    Await(&'a Proposal),
    /// Propose writes.
    Propose,
}

/// What a region knows besides the statements: the input of [`Agreement::next_step`].
#[derive(Clone, Copy)]
pub struct Situation<'a> {
    /// The region itself.
    pub me: ReplicaId,
    /// The store's members.
    pub members: &'a Regions,
    /// Their declarations.
    pub claims: &'a Claims,
    /// Whether the region may originate writes.
    pub accepts_writes: bool,
    /// Whether to start an election.
    pub failover: Failover,
    /// Whether links connect the region with another one.
    pub is_reachable: &'a dyn Fn(ReplicaId) -> bool,
    /// Whether a voter has an entry; see [`Proposal::is_accepted`].
    pub has_safely: &'a dyn Fn(ReplicaId, Dot) -> bool,
}

/// When a region starts an election. Safety does not depend on this choice.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Failover {
    /// If no leader is reachable, and the region is the first reachable candidate.
    IfUnreachable,
    /// Not now.
    Hold,
    /// Now, for this candidate. A leader resigns in the same way.
    To(ReplicaId),
}

/// What a region's driver does next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    /// Nothing. Queued writes must go to another region.
    Follow,
    /// Vote for this term.
    Vote(Term),
    /// Begin the region's term with an empty proposal.
    Open,
    /// Wait for acknowledgements.
    Wait,
    /// Decide the region's proposal with this sequence number.
    Decide(u64),
    /// Propose the queued writes.
    Propose {
        /// Whether a round is needed even without writes.
        changes_scope: bool,
    },
}

impl Proposal {
    fn term(&self) -> Term {
        Term {
            number: self.round.term,
            leader: self.dot.replica,
        }
    }

    fn rank(&self) -> (Term, u64) {
        (self.term(), self.dot.seq)
    }

    /// Whether most of its voters have accepted it. `safe` says whether a region has announced to have it, and all that this
    /// region had written by then is applied here: a vote may hide behind a newer announcement.
    #[must_use]
    pub fn is_accepted(&self, safe: impl Fn(ReplicaId) -> bool) -> bool {
        is_most(&self.round.scope.voters, |voter| {
            voter == self.dot.replica || safe(voter)
        })
    }
}

impl Agreement {
    /// Takes in the statement of an applied entry. Answers with the proposals whose writes are to be applied now, in order.
    pub fn note(&mut self, dot: Dot, seen: &VersionVector, statement: &Statement) -> Vec<Dot> {
        match statement {
            Statement::Vote(vote) => drop(self.votes.insert(dot.replica, *vote)),
            Statement::Proposed { round, .. } => {
                let proposal = Proposal {
                    dot,
                    dependencies: seen.clone(),
                    round: round.clone(),
                };
                // A smaller one is void for ever.
                if self.decided.as_ref().map(Proposal::rank) < Some(proposal.rank()) {
                    self.pending.push(proposal);
                    self.pending.sort_by_key(Proposal::rank);
                }
            }
            Statement::Decided { proposal, .. } => {
                return self.decide(Dot::new(dot.replica, *proposal));
            }
        }
        Vec::new()
    }

    fn decide(&mut self, dot: Dot) -> Vec<Dot> {
        let Some(place) = self.pending.iter().position(|one| one.dot == dot) else {
            return Vec::new();
        };
        let mut ended = Vec::from_iter(self.pending.drain(..=place));
        let (mut path, mut next) = (Vec::new(), Some(dot));
        for proposal in ended.iter().rev() {
            if next == Some(proposal.dot) {
                path.push(proposal.dot);
                next = proposal.round.after;
            }
        }
        self.decided = ended.pop();
        path.reverse();
        path
    }

    /// The statement that decides a proposal. The first one of a new origin may decide writes of the one before.
    #[must_use]
    pub fn decision(&self, own: &Proposal) -> Statement {
        let before = |one: &&Proposal| {
            self.pending
                .iter()
                .find(|it| Some(it.dot) == one.round.after)
        };
        let mut path = std::iter::successors(Some(own), before);
        let Round { scope, last, .. } = &path.find(|one| one.round.last > 0).unwrap_or(own).round;
        Statement::Decided {
            proposal: own.dot.seq,
            last: Dot::new(scope.origin, *last),
        }
    }

    /// The greatest term that anybody has voted for.
    #[must_use]
    pub fn term(&self) -> Option<Term> {
        self.votes.values().map(|vote| vote.term).max()
    }

    /// The scope of the greatest proposal.
    #[must_use]
    pub fn scope(&self) -> Option<&Scope> {
        self.tip().map(|tip| &tip.round.scope)
    }

    /// The greatest proposal, whether pending or decided.
    #[must_use]
    pub fn tip(&self) -> Option<&Proposal> {
        self.pending.last().or(self.decided.as_ref())
    }

    /// Whether it is decided that the majority writes this collection.
    #[must_use]
    pub fn holds(&self, collection: &CollectionName) -> bool {
        let decided = self.decided.as_ref();
        decided.is_some_and(|one| one.round.scope.collections.contains(collection))
    }

    /// Whether that is decided or proposed.
    #[must_use]
    pub fn may_hold(&self, collection: &CollectionName) -> bool {
        let mut all = self.decided.iter().chain(&self.pending);
        all.any(|one| one.round.scope.collections.contains(collection))
    }

    /// Whether there is anything to agree on.
    #[must_use]
    pub fn is_needed(&self, members: &Regions, claims: &Claims) -> bool {
        let mut declared = members.present().map(|one| claims.majority(one.replica));
        !self.pending.is_empty()
            || self.scope().is_some_and(|it| !it.collections.is_empty())
            || declared.any(|collections| !collections.is_empty())
    }

    /// A stable vector, without what writes that may still be decided have not seen.
    #[must_use]
    pub fn bound(&self, stable: &VersionVector) -> VersionVector {
        let pending = self.pending.iter();
        pending.fold(stable.clone(), |all, one| all.meet(&one.dependencies))
    }

    /// Whether a leader needs the votes of all: at first, and when the voters that are left are no majority.
    #[must_use]
    pub fn needs_all(&self, members: &Regions) -> bool {
        self.scope()
            .is_none_or(|scope| !is_most(&scope.voters, |voter| !members.is_retired(voter)))
    }

    /// Those whose votes count now.
    #[must_use]
    pub fn electors(&self, members: &Regions) -> BTreeSet<ReplicaId> {
        match self.scope().filter(|_| !self.needs_all(members)) {
            Some(scope) => scope.voters.clone(),
            None => ids(members
                .present()
                .filter(|one| one.state != MemberState::Joining)),
        }
    }

    /// Whether these regions can elect a leader.
    #[must_use]
    pub fn is_quorum(&self, members: &Regions, is_in: impl Fn(ReplicaId) -> bool) -> bool {
        let electors = self.electors(members);
        match self.needs_all(members) {
            true => electors.into_iter().all(is_in),
            false => is_most(&electors, is_in),
        }
    }

    /// Whether a region has a part in consensus now. A draining member still votes.
    #[must_use]
    pub fn involves(&self, me: ReplicaId, members: &Regions, claims: &Claims) -> bool {
        let state = members.state(me);
        matches!(state, Some(MemberState::Active | MemberState::Draining))
            && self.is_needed(members, claims)
    }

    /// Decides a region's next step.
    #[must_use]
    pub fn next_step(&self, situation: &Situation<'_>) -> Step {
        let Situation {
            me,
            members,
            claims,
            accepts_writes,
            failover,
            is_reachable,
            has_safely,
        } = *situation;
        if !self.involves(me, members, claims) {
            return Step::Follow;
        }
        let due = self.vote_due(me, members, claims, is_reachable);
        let vote = match failover {
            Failover::IfUnreachable => due,
            Failover::Hold => due.filter(|term| Some(*term) == self.term()),
            Failover::To(candidate) => Some(self.term_of(candidate)),
        };
        if let Some(term) = vote {
            return Step::Vote(term);
        }
        match self.turn(me, members) {
            Turn::Await(own) if own.is_accepted(|voter| has_safely(voter, own.dot)) => {
                Step::Decide(own.dot.seq)
            }
            Turn::Await(_) => Step::Wait,
            Turn::Open if accepts_writes => Step::Open,
            Turn::Propose if accepts_writes => Step::Propose {
                changes_scope: self
                    .scope()
                    .is_some_and(|it| it.next(members, claims) != *it),
            },
            Turn::Follow | Turn::Open | Turn::Propose => Step::Follow,
        }
    }

    /// What region `me` has to vote for now, if anything. A leader that is heard stays. Otherwise the first of those that
    /// are heard takes over, unless they are too few: a region that is cut off must not depose anybody when it is back.
    #[must_use]
    pub fn vote_due(
        &self,
        me: ReplicaId,
        members: &Regions,
        claims: &Claims,
        is_heard: impl Fn(ReplicaId) -> bool,
    ) -> Option<Term> {
        let mut able = candidates(members, claims).filter(|replica| is_heard(*replica));
        let retired = members.retired();
        match self.term() {
            Some(term) if able.clone().any(|replica| replica == term.leader) => {
                (self.votes.get(&me) != Some(&Vote { term, retired })).then_some(term)
            }
            _ => (able.next() == Some(me) && self.is_quorum(members, &is_heard))
                .then(|| self.term_of(me)),
        }
    }

    /// A new term, in which that region leads.
    #[must_use]
    pub fn term_of(&self, leader: ReplicaId) -> Term {
        let number = self.term().map_or(0, |term| term.number) + 1;
        Term { number, leader }
    }

    /// What region `me` may do next.
    #[must_use]
    pub fn turn(&self, me: ReplicaId, members: &Regions) -> Turn<'_> {
        let Some(term) = self.term().filter(|term| term.leader == me) else {
            return Turn::Follow;
        };
        let needs_all = self.needs_all(members);
        // Who has voted knowing of the removals gets nothing more from those that were removed.
        let counts =
            |vote: &Vote| vote.term == term && (!needs_all || vote.retired == members.retired());
        let has_voted = |voter| self.votes.get(&voter).is_some_and(counts);
        match self.tip().filter(|tip| tip.term() == term && !needs_all) {
            Some(_) if self.pending.is_empty() => Turn::Propose,
            Some(own) => Turn::Await(own),
            None if has_voted(me) && self.is_quorum(members, has_voted) => Turn::Open,
            None => Turn::Follow,
        }
    }

    /// The next round of region `me`, before writes are added; `None` unless it is its turn.
    #[must_use]
    pub fn next_round(&self, me: ReplicaId, members: &Regions, claims: &Claims) -> Option<Round> {
        let is_opening = match self.turn(me, members) {
            Turn::Open => true,
            Turn::Propose => false,
            Turn::Follow | Turn::Await(_) => return None,
        };
        let (term, tip) = (self.term()?, self.tip());
        let (scope, last) = match tip.filter(|_| !self.needs_all(members)) {
            Some(tip) if is_opening => (tip.round.scope.clone(), tip.round.last),
            Some(tip) => (tip.round.scope.next(members, claims), tip.round.last),
            // Decided writes may have been lost with those that are gone, and their dots must not be used again.
            None => {
                let scope = Scope {
                    origin: origin(term, members.retired()),
                    voters: self.electors(members),
                    collections: self
                        .scope()
                        .map(|it| it.collections.clone())
                        .unwrap_or_default(),
                    rules: self.scope().map(|it| it.rules.clone()).unwrap_or_default(),
                };
                (scope, 0)
            }
        };
        Some(Round {
            term: term.number,
            after: tip.map(|tip| tip.dot),
            scope,
            last,
        })
    }
}

impl Scope {
    /// One step towards what is declared. One voter comes or goes at a time, so two majorities in a row have a region in
    /// common (Ongaro, 2014, §4.1). A collection comes when all members declare it, and goes when none does.
    #[must_use]
    pub fn next(&self, members: &Regions, claims: &Claims) -> Scope {
        let active = ids(members
            .present()
            .filter(|one| one.state == MemberState::Active));
        let mut voters = self.voters.clone();
        if let Some(new) = active.difference(&self.voters).next() {
            voters.insert(*new);
        } else if let Some(gone) = self.voters.difference(&active).next() {
            voters.remove(gone);
        }
        let declared = Vec::from_iter(members.present().map(|one| claims.majority(one.replica)));
        let named = declared.iter().copied().flatten();
        let stays = |name: &&CollectionName| {
            self.collections.contains(*name) || declared.iter().all(|all| all.contains(*name))
        };
        let agreed = |name: &CollectionName| {
            let declaring = active
                .iter()
                .filter(|one| claims.majority(**one).contains(name));
            let wanted = Vec::from_iter(declaring.map(|one| claims.rules(*one, name)));
            Some((
                name.clone(),
                rules::choose(self.rules.get(name).copied(), &wanted, active.len())?,
            ))
        };
        // Regions that are still indexing may want stricter rules than the few that have declared theirs.
        let is_ready = |name: &&CollectionName| {
            self.collections.contains(*name)
                || agreed(name).is_some()
                || active.iter().all(|one| claims.rules(*one, name).is_none())
        };
        let collections = BTreeSet::from_iter(named.filter(stays).filter(is_ready).cloned());
        Scope {
            origin: self.origin,
            voters,
            rules: collections.iter().filter_map(agreed).collect(),
            collections,
        }
    }

    /// The encoded rules that are agreed for a collection.
    #[must_use]
    pub fn rules_of<'a>(&self, name: &CollectionName, claims: &'a Claims) -> Option<&'a Bytes> {
        let agreed = *self.rules.get(name)?;
        let declarations = claims.0.values().flatten();
        declarations
            .filter_map(|(_, one)| one.rules.get(name))
            .find(|one| rules::fingerprint(one) == agreed)
    }
}

/// The regions that can lead, in order of admission.
pub fn candidates<'a>(
    members: &'a Regions,
    claims: &'a Claims,
) -> impl Iterator<Item = ReplicaId> + Clone {
    let writes = |one: &&Member| {
        let declared = claims.latest(one.replica);
        one.state == MemberState::Active && declared.is_none_or(|(_, it)| !it.is_read_only)
    };
    Vec::from_iter(members.present().filter(writes).map(|one| one.replica)).into_iter()
}

fn ids<'a>(members: impl Iterator<Item = &'a Member>) -> BTreeSet<ReplicaId> {
    members.map(|member| member.replica).collect()
}

fn is_most(voters: &BTreeSet<ReplicaId>, is_in: impl Fn(ReplicaId) -> bool) -> bool {
    2 * voters.iter().filter(|voter| is_in(**voter)).count() > voters.len()
}

fn origin(Term { number, leader }: Term, retired: u64) -> ReplicaId {
    let parts = [number, leader.0, retired].map(u64::to_be_bytes);
    let [a, b, c, d, ..] = XxHash3_128::oneshot(parts.as_flattened()).to_be_bytes();
    ReplicaId(ORIGINS << 32 | u64::from(u32::from_be_bytes([a, b, c, d])))
}
