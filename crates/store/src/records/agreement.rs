//! What a region has applied of the agreement. Family `meta`, key `agreement`; absent until the first vote.

use bytes::Bytes;

use atoll_core::agreement::Agreement;
use atoll_core::wire::pb;

use super::{BadRecord, damaged};

const KIND: &str = "agreement";
pub(crate) const KEY: &[u8] = b"agreement";

pub(crate) fn encode(agreement: &Agreement) -> Vec<u8> {
    super::encode(&pb::Agreement::from(agreement))
}

pub(crate) fn decode(bytes: Option<Bytes>) -> Result<Agreement, BadRecord> {
    let Some(bytes) = bytes else {
        return Ok(Agreement::default());
    };
    let message: pb::Agreement = super::decode(KIND, bytes)?;
    message.try_into().map_err(|e| damaged(KIND, e))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use atoll_core::agreement::{Round, Scope, Statement, Vote};
    use atoll_core::{Dot, ReplicaId};

    use super::*;
    use crate::records::checks;

    #[test]
    fn the_bytes_are_pinned() {
        let (mut agreement, leader) = (Agreement::default(), ReplicaId(0xA1));
        let term = agreement.term_of(leader);
        let round = Round {
            term: term.number,
            after: Some(Dot::new(ReplicaId(0xB2), 3)),
            scope: Scope {
                origin: ReplicaId(0xC3),
                voters: [leader].into(),
                collections: ["accounts".parse().unwrap()].into(),
                rules: [].into(),
            },
            last: 300,
        };
        let (seen, frames) = ([(leader, 6)].into_iter().collect(), Vec::new());
        agreement.note(
            Dot::new(leader, 6),
            &seen,
            &Statement::Vote(Vote { term, retired: 2 }),
        );
        agreement.note(
            Dot::new(leader, 7),
            &seen,
            &Statement::Proposed { round, frames },
        );
        insta::assert_snapshot!(checks::check(KIND, &agreement, encode, |bytes| decode(
            Some(bytes)
        )));
    }
}
