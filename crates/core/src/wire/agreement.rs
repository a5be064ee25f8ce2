//! The bytes of the [agreement](crate::agreement). Field numbers are never reused.

use super::{BadFrame, malformed};
use crate::agreement::{Agreement, Proposal, Round, Scope, Statement, Term, Vote};
use crate::ids::ReplicaId;

/// The messages.
pub(super) mod pb {
    use prost::Message;
    use prost::bytes::Bytes;

    use crate::wire::pb::{Dot, Vector};

    /// Has a vote, a round with its frames, or else a decision.
    #[derive(Clone, PartialEq, Message)]
    pub struct Statement {
        #[prost(message, optional, tag = "1")]
        pub(super) vote: Option<Vote>,
        #[prost(message, optional, tag = "2")]
        pub(super) round: Option<Round>,
        #[prost(bytes = "bytes", repeated, tag = "3")]
        pub(super) frames: Vec<Bytes>,
        #[prost(uint64, tag = "4")]
        pub(super) decided: u64,
        #[prost(message, optional, tag = "5")]
        pub(super) last: Option<Dot>,
    }

    /// What a region has applied of the agreement.
    #[derive(Clone, PartialEq, Message)]
    pub struct Agreement {
        #[prost(btree_map = "fixed64, message", tag = "1")]
        pub(super) votes: std::collections::BTreeMap<u64, Vote>,
        #[prost(message, optional, tag = "2")]
        pub(super) decided: Option<Proposal>,
        #[prost(message, repeated, tag = "3")]
        pub(super) pending: Vec<Proposal>,
    }

    #[derive(Clone, Copy, PartialEq, Message)]
    pub(super) struct Vote {
        #[prost(uint64, tag = "1")]
        pub(super) term: u64,
        #[prost(fixed64, tag = "2")]
        pub(super) leader: u64,
        #[prost(uint64, tag = "3")]
        pub(super) retired: u64,
    }

    #[derive(Clone, PartialEq, Message)]
    pub(super) struct Round {
        #[prost(uint64, tag = "1")]
        pub(super) term: u64,
        #[prost(message, optional, tag = "2")]
        pub(super) after: Option<Dot>,
        #[prost(fixed64, tag = "3")]
        pub(super) origin: u64,
        #[prost(fixed64, repeated, tag = "4")]
        pub(super) voters: Vec<u64>,
        #[prost(string, repeated, tag = "5")]
        pub(super) collections: Vec<String>,
        #[prost(uint64, tag = "6")]
        pub(super) last: u64,
        #[prost(btree_map = "string, fixed64", tag = "7")]
        pub(super) rules: std::collections::BTreeMap<String, u64>,
    }

    #[derive(Clone, PartialEq, Message)]
    pub(super) struct Proposal {
        #[prost(message, required, tag = "1")]
        pub(super) dot: Dot,
        #[prost(message, required, tag = "2")]
        pub(super) dependencies: Vector,
        #[prost(message, required, tag = "3")]
        pub(super) round: Round,
    }
}

impl From<Vote> for pb::Vote {
    fn from(Vote { term, retired }: Vote) -> Self {
        pb::Vote {
            term: term.number,
            leader: term.leader.0,
            retired,
        }
    }
}

impl From<pb::Vote> for Vote {
    fn from(vote: pb::Vote) -> Self {
        let (number, leader) = (vote.term, ReplicaId(vote.leader));
        Vote {
            term: Term { number, leader },
            retired: vote.retired,
        }
    }
}

impl From<&Round> for pb::Round {
    fn from(round: &Round) -> Self {
        let scope = &round.scope;
        pb::Round {
            term: round.term,
            after: round.after.map(Into::into),
            origin: scope.origin.0,
            voters: scope.voters.iter().map(|voter| voter.0).collect(),
            collections: scope.collections.iter().map(ToString::to_string).collect(),
            last: round.last,
            rules: scope
                .rules
                .iter()
                .map(|(name, hash)| (name.to_string(), *hash))
                .collect(),
        }
    }
}

impl TryFrom<pb::Round> for Round {
    type Error = BadFrame;
    fn try_from(round: pb::Round) -> Result<Self, BadFrame> {
        let names = round.collections.iter().map(|name| name.parse());
        let rules = round
            .rules
            .iter()
            .map(|(name, hash)| name.parse().map(|name| (name, *hash)));
        Ok(Round {
            term: round.term,
            after: round.after.as_ref().map(Into::into),
            scope: Scope {
                origin: ReplicaId(round.origin),
                voters: round.voters.iter().copied().map(ReplicaId).collect(),
                collections: names.collect::<Result<_, _>>().map_err(malformed)?,
                rules: rules.collect::<Result<_, _>>().map_err(malformed)?,
            },
            last: round.last,
        })
    }
}

impl From<&Statement> for pb::Statement {
    fn from(statement: &Statement) -> Self {
        let mut message = pb::Statement::default();
        match statement {
            Statement::Vote(vote) => message.vote = Some((*vote).into()),
            Statement::Proposed { round, frames } => {
                (message.round, message.frames) = (Some(round.into()), frames.clone());
            }
            Statement::Decided { proposal, last } => {
                (message.decided, message.last) = (*proposal, Some((*last).into()));
            }
        }
        message
    }
}

impl TryFrom<pb::Statement> for Statement {
    type Error = BadFrame;
    fn try_from(message: pb::Statement) -> Result<Self, BadFrame> {
        Ok(match (message.vote, message.round, message.last) {
            (Some(vote), None, None) => Statement::Vote(vote.into()),
            (None, Some(round), None) => Statement::Proposed {
                round: round.try_into()?,
                frames: message.frames,
            },
            (None, None, Some(last)) => Statement::Decided {
                proposal: message.decided,
                last: (&last).into(),
            },
            _ => return Err(malformed("invalid consensus statement")),
        })
    }
}

impl From<&Agreement> for pb::Agreement {
    fn from(agreement: &Agreement) -> Self {
        let proposal = |one: &Proposal| pb::Proposal {
            dot: one.dot.into(),
            dependencies: (&one.dependencies).into(),
            round: (&one.round).into(),
        };
        let votes = agreement.votes.iter();
        pb::Agreement {
            votes: votes.map(|(by, vote)| (by.0, (*vote).into())).collect(),
            decided: agreement.decided.as_ref().map(proposal),
            pending: agreement.pending.iter().map(proposal).collect(),
        }
    }
}

impl TryFrom<pb::Agreement> for Agreement {
    type Error = BadFrame;
    fn try_from(message: pb::Agreement) -> Result<Self, BadFrame> {
        let proposal = |one: pb::Proposal| {
            Ok::<_, BadFrame>(Proposal {
                dot: (&one.dot).into(),
                dependencies: one.dependencies.try_into()?,
                round: one.round.try_into()?,
            })
        };
        let votes = message.votes.into_iter();
        Ok(Agreement {
            votes: votes
                .map(|(by, vote)| (ReplicaId(by), vote.into()))
                .collect(),
            decided: message.decided.map(proposal).transpose()?,
            pending: super::read_all(message.pending, proposal)?,
        })
    }
}
