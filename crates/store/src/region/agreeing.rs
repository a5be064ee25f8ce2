//! Votes, proposals and decisions ([`atoll_core::agreement`]).
//!
//! A leader applies a round's writes to a scratch copy of its work, as any others, and keeps only their entries. These wait
//! inside the proposal. Every region takes them out when it applies the decision.

use std::sync::Arc;

use bytes::Bytes;

use atoll_core::agreement::{Statement, Term, Turn, Vote};
use atoll_core::wire::{self, EntryFrame};
use atoll_core::{Dot, Entry, Level, ReplicaId, Timestamp};

use super::{Outcome, Proposed, Work};
use crate::command::Request;
use crate::engine::Read;
use crate::error::StoreError;
use crate::query;
use crate::records::{agreement, damaged};

/// Bytes of entries in a round. A larger write goes alone.
const ROUND_BYTES: usize = 1 << 20;

/// What has become of a proposal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fate {
    /// Nothing yet.
    Pending,
    /// Its writes are applied.
    Decided,
    /// Nothing of it will ever be applied.
    Void,
    /// The log does not reach back that far.
    Unknown,
}

impl Proposed {
    /// By one instant of its region's state.
    ///
    /// # Errors
    /// When that cannot be read.
    pub fn fate(&self, read: &dyn Read) -> Result<Fate, StoreError> {
        let known = agreement::decode(read.get(crate::engine::Family::Meta, agreement::KEY)?)?;
        if known.pending.iter().any(|one| one.dot == self.dot) {
            return Ok(Fate::Pending);
        }
        if known.decided.is_some_and(|one| one.dot == self.dot) {
            return Ok(Fate::Decided);
        }
        let Some(first) = &self.first else {
            return Ok(Fate::Void);
        };
        let (dot, ..) = wire::decode_header(first)?;
        Ok(match query::arrival_of(read, dot)? {
            Some(arrival) if arrival.frame == first => Fate::Decided,
            None if query::applied(read)?.vector.covers(dot) => Fate::Unknown,
            Some(_) | None => Fate::Void,
        })
    }
}

impl Work<'_> {
    pub(super) fn vote(&mut self, now: Timestamp, term: Term) -> Result<(), StoreError> {
        let own = self.catalog.agreement.votes.get(&self.me());
        if own.is_none_or(|own| own.term <= term) && self.may_agree() {
            let retired = self.catalog.regions.retired();
            self.state(now, Statement::Vote(Vote { term, retired }))?;
        }
        Ok(())
    }

    pub(super) fn propose(
        &mut self,
        now: Timestamp,
        requests: &[Request],
    ) -> Result<Outcome, StoreError> {
        let (catalog, me) = (Arc::clone(&self.catalog), self.me());
        let (agreement, members) = (&catalog.agreement, &catalog.regions);
        let round = agreement.next_round(me, members, &catalog.claims);
        let Some(mut round) = round.filter(|_| self.may_agree() && self.may_write(now).is_ok())
        else {
            return Ok(Outcome::Done);
        };
        // Drafts stand on what is decided.
        let takes_writes = agreement.turn(me, members) == Turn::Propose;
        let mut draft = self.scratch(round.scope.origin);
        if !requests.is_empty() {
            draft.catalog = Arc::new(catalog.for_round(&round.scope));
        }
        draft.tx.set_now(now.millis());
        let (mut frames, mut written, mut bytes) = (Vec::<Bytes>::new(), Vec::new(), 0);
        for request in requests.iter().filter(|_| takes_writes) {
            let result = draft.write(now, request)?;
            let made = &draft.group.arrivals[frames.len()..];
            bytes += made.iter().map(|one| one.frame.len()).sum::<usize>();
            if bytes > ROUND_BYTES && !frames.is_empty() {
                break;
            }
            frames.extend(made.iter().map(|one| one.frame.clone()));
            draft.count_replies(&result);
            written.push(result);
            if draft.is_command_full() {
                break;
            }
        }
        let damaged = std::mem::take(&mut draft.tx.damage().keys);
        self.group.damaged.extend(damaged);
        // Its effects can fill apply's pool, and the proposal copies its entries.
        drop(draft);
        round.last += frames.len() as u64;
        let first = frames.first().cloned();
        Ok(Outcome::Proposed(Box::new(Proposed {
            dot: self.state(now, Statement::Proposed { round, frames })?,
            first,
            written,
        })))
    }

    pub(super) fn decide(&mut self, now: Timestamp, proposal: u64) -> Result<(), StoreError> {
        let catalog = Arc::clone(&self.catalog);
        if let Turn::Await(own) = catalog.agreement.turn(self.me(), &catalog.regions)
            && own.dot.seq == proposal
            && self.may_agree()
        {
            self.tx.set_now(now.millis());
            self.state(now, catalog.agreement.decision(own))?;
        }
        Ok(())
    }

    /// Takes in the statement of an entry that is being applied. Answers with the proposals that it decides.
    pub(super) fn agree(&mut self, entry: &Entry) -> Vec<Dot> {
        // An archive has the decided writes as entries, and what was undecided must stay so.
        let statement = entry.agrees.as_deref();
        let Some(statement) = statement.filter(|_| self.recovery.restoring.is_none()) else {
            return Vec::new();
        };
        let agreement = &mut Arc::make_mut(&mut self.catalog).agreement;
        agreement.note(entry.dot, &entry.dependencies, statement)
    }

    /// Applies the writes of these proposals. None has left the log, since it was not stable.
    pub(super) fn apply_decided(
        &mut self,
        proposals: &[Dot],
        now: Option<Timestamp>,
    ) -> Result<(), StoreError> {
        for &dot in proposals {
            let found = self.tx.with_entry(dot, |entry| entry.agrees.clone())?;
            let Some(Statement::Proposed { round, frames }) = found.flatten().map(|it| *it) else {
                return Err(damaged(
                    "log",
                    format!("{dot} is committed by consensus but missing from the log"),
                )
                .into());
            };
            let frames = Vec::from_iter(frames.into_iter().map(EntryFrame::from));
            if self.merge(round.scope.origin, &frames, now)?.early > 0 {
                return Err(damaged(
                    "log",
                    format!("{dot} follows an entry that is not committed by consensus"),
                )
                .into());
            }
        }
        Ok(())
    }

    /// Whether a write that a returning region has applied as decided may still be decided here.
    pub(super) fn may_be_decided(&self, dot: Dot) -> bool {
        let (agreement, members) = (&self.catalog.agreement, &self.catalog.regions);
        dot.replica.is_majority()
            && !self.next.vector.covers(dot)
            && agreement.is_needed(members, &self.catalog.claims)
            && (!agreement.pending.is_empty() || agreement.needs_all(members))
    }

    /// Whether it is the origin of an earlier majority, whose dots nobody uses any more.
    pub(super) fn is_former_majority(&self, origin: ReplicaId) -> bool {
        let scope = self.catalog.agreement.scope();
        origin.is_majority() && scope.is_none_or(|scope| scope.origin != origin)
    }

    fn may_agree(&self) -> bool {
        self.catalog.level >= Level::MAJORITY
            && self.may_speak().is_ok()
            && !self.awaits_announcement()
    }

    fn state(&mut self, now: Timestamp, statement: Statement) -> Result<Dot, StoreError> {
        let entry = Entry {
            agrees: Some(Box::new(statement)),
            ..self.next_entry(now)
        };
        let decided = self.agree(&entry);
        let dot = self.originate_bare(entry);
        self.apply_decided(&decided, Some(now))?;
        Ok(dot)
    }
}
