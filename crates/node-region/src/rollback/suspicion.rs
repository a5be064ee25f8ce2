//! Holds evidence of a rollback until a Raft quorum confirms the leader that found it.
//!
//! Peers are also ahead of a leader that was replaced without noticing. The evidence is therefore valid only within its term.
//! Until the rollback is in the Raft log, the leader applies no incoming entries, so that a successor finds the same evidence.

use std::sync::{Mutex, PoisonError};

use atoll_core::ReplicaId;
use atoll_core::member::RolledBack;

#[derive(Debug, Default)]
pub(super) struct Suspicion(Mutex<Option<Evidence>>);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Evidence {
    pub(super) term: u64,
    pub(super) replica: ReplicaId,
    pub(super) found: RolledBack,
    /// If not, the missing entries may still be in the new leader's own Raft log.
    pub(super) had_applied_log: bool,
}

impl Suspicion {
    /// Keeps the strongest evidence of a term and incarnation.
    pub(super) fn record(&self, evidence: Evidence) {
        let rank = |one: Evidence| (one.term, one.had_applied_log, one.found.held);
        let mut latest = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if latest.is_none_or(|old| old.replica != evidence.replica || rank(old) < rank(evidence)) {
            *latest = Some(evidence);
        }
    }

    pub(super) fn latest(&self) -> Option<Evidence> {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Evidence {
    /// Whether it still counts against a region that has `applied` this many of its own entries.
    pub(super) fn is_valid(
        self,
        replica: ReplicaId,
        leading_term: Option<u64>,
        applied: u64,
    ) -> bool {
        self.replica == replica
            && leading_term == Some(self.term)
            && (self.had_applied_log || applied < self.found.held)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ME: ReplicaId = ReplicaId(1);

    fn evidence(term: u64, held: u64, had_applied_log: bool) -> Evidence {
        Evidence {
            term,
            replica: ME,
            found: RolledBack { has: 30, held },
            had_applied_log,
        }
    }

    #[test]
    fn evidence_expires_with_the_term_and_the_incarnation() {
        let found = evidence(3, 114, true);
        assert!(found.is_valid(ME, Some(3), 114));
        assert!(!found.is_valid(ME, None, 30));
        assert!(!found.is_valid(ME, Some(5), 30));
        assert!(!found.is_valid(ReplicaId(2), Some(3), 30));
    }

    #[test]
    fn a_new_leader_is_cleared_once_its_own_log_supplies_what_any_peer_has() {
        let suspicion = Suspicion::default();
        suspicion.record(evidence(2, 200, true));
        suspicion.record(evidence(3, 114, false));
        suspicion.record(evidence(3, 40, false));
        let found = suspicion.latest().unwrap();
        assert!(found.is_valid(ME, Some(3), 113));
        assert!(!found.is_valid(ME, Some(3), 114));
    }
}
