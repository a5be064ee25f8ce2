//! Holds evidence of a rollback until a Raft quorum confirms the leader that found it.
//!
//! Peers are also ahead of a leader that was replaced without noticing. The evidence is therefore valid only within its term.
//! It cannot be collected again after the confirmation, because peers send the missing entries back.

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
}

impl Suspicion {
    pub(super) fn record(&self, evidence: Evidence) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Some(evidence);
    }

    /// The evidence against this incarnation, if the node still leads in the term in which it was found.
    pub(super) fn pending(
        &self,
        replica: ReplicaId,
        leading_term: impl FnOnce() -> Option<u64>,
    ) -> Option<Evidence> {
        let evidence = *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        evidence.filter(|one| one.replica == replica && leading_term() == Some(one.term))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn evidence_expires_with_the_term_and_the_incarnation() {
        let (suspicion, replica) = (Suspicion::default(), ReplicaId(1));
        let evidence = Evidence {
            term: 3,
            replica,
            found: RolledBack { has: 30, held: 114 },
        };
        suspicion.record(evidence);
        assert_eq!(suspicion.pending(replica, || Some(3)), Some(evidence));
        assert_eq!(suspicion.pending(replica, || None), None);
        assert_eq!(suspicion.pending(replica, || Some(5)), None);
        assert_eq!(suspicion.pending(ReplicaId(2), || Some(3)), None);
    }
}
