//! What the nodes of a region say to each other, as bytes (Protocol Buffers).
//!
//! Entries travel as they are stored: made once, by the leader.

use std::io;

use bytes::Bytes;
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, TransferLeaderRequest, VoteRequest,
    VoteResponse,
};
use openraft::type_config::alias::{LeaderIdOf, LogIdOf, SnapshotMetaOf, VoteOf};
use openraft::{LogId, Vote};
use prost::Message;
use prost::encoding::{WireType, encode_key, encode_varint};

use super::TypeConfig;
use super::codec::{self, invalid};
use super::levels::LevelNote;
use super::log_store;
use super::parts::{COPIED_BYTES_MAX, Parts};

type LeaderId = LeaderIdOf<TypeConfig>;

#[derive(Clone, PartialEq, Message)]
struct LogIdPb {
    #[prost(uint64, tag = "1")]
    term: u64,
    #[prost(fixed64, tag = "2")]
    node: u64,
    #[prost(uint64, tag = "3")]
    index: u64,
}

#[derive(Clone, PartialEq, Message)]
struct VotePb {
    #[prost(uint64, tag = "1")]
    term: u64,
    #[prost(fixed64, tag = "2")]
    node: u64,
    #[prost(bool, tag = "3")]
    committed: bool,
}

#[derive(Clone, PartialEq, Message)]
struct AppendPb {
    #[prost(message, required, tag = "1")]
    vote: VotePb,
    #[prost(message, optional, tag = "2")]
    previous: Option<LogIdPb>,
    #[prost(message, optional, tag = "3")]
    commit: Option<LogIdPb>,
    /// Index of the first entry; the others follow it.
    #[prost(uint64, tag = "4")]
    first: u64,
    #[prost(bytes = "bytes", repeated, tag = "5")]
    entries: Vec<Bytes>,
    #[prost(message, optional, tag = "6")]
    level: Option<LevelNote>,
}

#[derive(Clone, PartialEq, Message)]
struct AppendedPb {
    #[prost(oneof = "AppendedKind", tags = "1, 2, 3, 4")]
    kind: Option<AppendedKind>,
    /// Why the node should be sent nothing new: its disk is full.
    #[prost(string, optional, tag = "5")]
    full: Option<String>,
    #[prost(message, optional, tag = "6")]
    level: Option<LevelNote>,
}

#[derive(Clone, PartialEq, prost::Oneof)]
enum AppendedKind {
    #[prost(bool, tag = "1")]
    All(bool),
    #[prost(message, tag = "2")]
    Upto(UptoPb),
    #[prost(bool, tag = "3")]
    Conflict(bool),
    #[prost(message, tag = "4")]
    HigherVote(VotePb),
}

#[derive(Clone, PartialEq, Message)]
struct UptoPb {
    #[prost(message, optional, tag = "1")]
    last: Option<LogIdPb>,
}

#[derive(Clone, PartialEq, Message)]
struct AskVotePb {
    #[prost(message, required, tag = "1")]
    vote: VotePb,
    #[prost(message, optional, tag = "2")]
    last: Option<LogIdPb>,
    /// All that versions up to 0.3.0 send and read of a leader transfer.
    #[prost(bool, tag = "3")]
    by_transfer: bool,
    /// The leader that authorized the transfer.
    #[prost(message, optional, tag = "4")]
    transfer_from: Option<VotePb>,
}

#[derive(Clone, PartialEq, Message)]
struct VotedPb {
    #[prost(message, required, tag = "1")]
    vote: VotePb,
    #[prost(bool, tag = "2")]
    granted: bool,
    #[prost(message, optional, tag = "3")]
    last: Option<LogIdPb>,
}

#[derive(Clone, PartialEq, Message)]
struct TransferPb {
    #[prost(message, required, tag = "1")]
    from: VotePb,
    #[prost(fixed64, tag = "2")]
    to: u64,
    #[prost(message, optional, tag = "3")]
    last: Option<LogIdPb>,
}

/// The head of a snapshot's stream; the state follows in chunks.
#[derive(Clone, PartialEq, Message)]
struct SnapshotPb {
    #[prost(message, required, tag = "1")]
    vote: VotePb,
    #[prost(message, optional, tag = "2")]
    last: Option<LogIdPb>,
    #[prost(bytes = "bytes", tag = "3")]
    membership: Bytes,
    #[prost(uint64, tag = "4")]
    state_bytes: u64,
}

/// What is said of a snapshot before it is sent.
pub(super) struct Head {
    pub(super) vote: VoteOf<TypeConfig>,
    pub(super) meta: SnapshotMetaOf<TypeConfig>,
    /// About what the state takes on the sender's disk.
    pub(super) state_bytes: u64,
}

impl From<&LogIdOf<TypeConfig>> for LogIdPb {
    fn from(id: &LogIdOf<TypeConfig>) -> Self {
        LogIdPb {
            term: id.leader_id.term,
            node: id.leader_id.node_id,
            index: id.index,
        }
    }
}

impl From<&LogIdPb> for LogIdOf<TypeConfig> {
    fn from(id: &LogIdPb) -> Self {
        let leader = LeaderId {
            term: id.term,
            node_id: id.node,
        };
        LogId::new(leader, id.index)
    }
}

impl From<&VoteOf<TypeConfig>> for VotePb {
    fn from(vote: &VoteOf<TypeConfig>) -> Self {
        VotePb {
            term: vote.leader_id.term,
            node: vote.leader_id.node_id,
            committed: vote.committed,
        }
    }
}

impl From<&VotePb> for VoteOf<TypeConfig> {
    fn from(vote: &VotePb) -> Self {
        Vote {
            leader_id: LeaderId {
                term: vote.term,
                node_id: vote.node,
            },
            committed: vote.committed,
        }
    }
}

fn log_id(id: Option<&LogIdOf<TypeConfig>>) -> Option<LogIdPb> {
    id.map(Into::into)
}

fn read_log_id(id: Option<&LogIdPb>) -> Option<LogIdOf<TypeConfig>> {
    id.map(Into::into)
}

fn encoded(message: &impl Message) -> Bytes {
    message.encode_to_vec().into()
}

fn decoded<M: Message + Default>(bytes: Bytes) -> io::Result<M> {
    M::decode(bytes).map_err(invalid)
}

fn append_without_entries(
    request: &AppendEntriesRequest<TypeConfig>,
    level: LevelNote,
) -> AppendPb {
    AppendPb {
        vote: (&request.vote).into(),
        previous: log_id(request.prev_log_id.as_ref()),
        commit: log_id(request.leader_commit.as_ref()),
        first: request.entries.first().map_or(0, |e| e.log_id.index),
        entries: Vec::new(),
        level: Some(level),
    }
}

/// The bytes before one of `AppendPb::entries`. Fields may come in any order, so entries can follow the other fields.
fn entry_prefix(entry_bytes: usize) -> Vec<u8> {
    let mut field: Vec<u8> = Vec::new();
    encode_key(5, WireType::LengthDelimited, &mut field);
    encode_varint(entry_bytes as u64, &mut field);
    field
}

/// An append up to the first byte of its only entry.
pub(super) fn append_head(
    request: &AppendEntriesRequest<TypeConfig>,
    level: LevelNote,
    entry_bytes: usize,
) -> Bytes {
    let fields: Vec<u8> = append_without_entries(request, level).encode_to_vec();
    Bytes::from([fields, entry_prefix(entry_bytes)].concat())
}

pub(super) fn append(
    request: &AppendEntriesRequest<TypeConfig>,
    level: LevelNote,
) -> io::Result<Parts> {
    let mut message: AppendPb = append_without_entries(request, level);
    let entries = request.entries.iter();
    if request
        .entries
        .iter()
        .all(|entry| log_store::size(entry) <= COPIED_BYTES_MAX)
    {
        message.entries = entries.map(codec::entry).collect::<io::Result<_>>()?;
        return Ok(Parts::Whole(encoded(&message)));
    }
    let mut parts: Vec<Bytes> = vec![encoded(&message)];
    for entry in entries {
        let entry: Parts = codec::entry_parts(entry)?;
        parts.push(entry_prefix(entry.size()).into());
        parts.extend(entry.into_chunks());
    }
    Ok(Parts::join(&parts))
}

pub(super) fn read_append(
    bytes: Bytes,
) -> io::Result<(AppendEntriesRequest<TypeConfig>, Option<LevelNote>)> {
    let AppendPb {
        vote,
        previous,
        commit,
        first,
        entries,
        level,
    } = decoded(bytes)?;
    let entries = (first..).zip(&entries);
    let request = AppendEntriesRequest {
        vote: (&vote).into(),
        prev_log_id: read_log_id(previous.as_ref()),
        leader_commit: read_log_id(commit.as_ref()),
        entries: entries
            .map(|(index, bytes)| codec::read_entry(index, bytes))
            .collect::<io::Result<_>>()?,
    };
    Ok((request, level))
}

/// `sent` is the last log id of the request.
pub(super) fn appended(
    answer: &AppendResult<TypeConfig>,
    sent: Option<LogIdOf<TypeConfig>>,
    full: Option<String>,
    level: LevelNote,
) -> Bytes {
    let kind = match answer {
        Ok(last) if *last == sent => AppendedKind::All(true),
        Ok(last) => AppendedKind::Upto(UptoPb {
            last: log_id(last.as_ref()),
        }),
        Err(AppendError::Conflict { .. }) => AppendedKind::Conflict(true),
        Err(AppendError::HigherVote(vote)) => AppendedKind::HigherVote(vote.into()),
    };
    let kind = Some(kind);
    encoded(&AppendedPb {
        kind,
        full,
        level: Some(level),
    })
}

pub(super) fn read_appended(
    bytes: Bytes,
    request: &AppendEntriesRequest<TypeConfig>,
) -> io::Result<(AppendResult<TypeConfig>, Option<String>, Option<LevelNote>)> {
    let AppendedPb { kind, full, level } = decoded(bytes)?;
    let answer = match kind {
        Some(AppendedKind::All(_)) => Ok(request.last_log_id()),
        Some(AppendedKind::Upto(upto)) => Ok(read_log_id(upto.last.as_ref())),
        Some(AppendedKind::Conflict(_)) => match request.prev_log_id {
            Some(log_id) => Err(AppendError::Conflict { log_id, hint: None }),
            None => {
                return Err(invalid(
                    "the follower reported a conflict before the start of the log",
                ));
            }
        },
        Some(AppendedKind::HigherVote(vote)) => Err(AppendError::HigherVote((&vote).into())),
        None => return Err(invalid("a response of unknown kind; upgrade this node")),
    };
    Ok((answer, full, level))
}

pub(super) fn ask_vote(request: &VoteRequest<TypeConfig>) -> Bytes {
    encoded(&AskVotePb {
        vote: (&request.vote).into(),
        last: log_id(request.last_log_id.as_ref()),
        by_transfer: request.leadership_transfer_from.is_some(),
        transfer_from: request.leadership_transfer_from.as_ref().map(Into::into),
    })
}

/// `own` is this voter's current vote.
///
/// Versions up to 0.3.0 do not name the leader that authorized a transfer. Their candidate campaigns in the term after that
/// leader's, so the transfer counts as authorized if this voter follows a leader of the preceding term. The authorization only
/// lifts the leader lease, on which no read relies.
pub(super) fn read_ask_vote(
    bytes: Bytes,
    own: VoteOf<TypeConfig>,
) -> io::Result<VoteRequest<TypeConfig>> {
    let AskVotePb {
        vote,
        last,
        by_transfer,
        transfer_from,
    } = decoded(bytes)?;
    let is_next_term = own.leader_id.term.checked_add(1) == Some(vote.term);
    let implied = (by_transfer && is_next_term).then_some(own);
    Ok(VoteRequest {
        vote: (&vote).into(),
        last_log_id: read_log_id(last.as_ref()),
        leadership_transfer_from: transfer_from.as_ref().map(Into::into).or(implied),
    })
}

pub(super) fn voted(answer: &VoteResponse<TypeConfig>) -> Bytes {
    encoded(&VotedPb {
        vote: (&answer.vote).into(),
        granted: answer.vote_granted,
        last: log_id(answer.last_log_id.as_ref()),
    })
}

pub(super) fn read_voted(bytes: Bytes) -> io::Result<VoteResponse<TypeConfig>> {
    let VotedPb {
        vote,
        granted,
        last,
    } = decoded(bytes)?;
    Ok(VoteResponse {
        vote: (&vote).into(),
        vote_granted: granted,
        last_log_id: read_log_id(last.as_ref()),
    })
}

pub(super) fn transfer(request: &TransferLeaderRequest<TypeConfig>) -> Bytes {
    encoded(&TransferPb {
        from: request.from_leader().into(),
        to: *request.to_node_id(),
        last: log_id(request.last_log_id()),
    })
}

pub(super) fn read_transfer(bytes: Bytes) -> io::Result<TransferLeaderRequest<TypeConfig>> {
    let TransferPb { from, to, last } = decoded(bytes)?;
    let last = read_log_id(last.as_ref());
    Ok(TransferLeaderRequest::new((&from).into(), to, last))
}

/// A vote alone: how a snapshot is answered.
pub(super) fn vote(vote: &VoteOf<TypeConfig>) -> Bytes {
    encoded(&VotePb::from(vote))
}

pub(super) fn read_vote(bytes: Bytes) -> io::Result<VoteOf<TypeConfig>> {
    Ok((&decoded::<VotePb>(bytes)?).into())
}

pub(super) fn snapshot_head(head: &Head) -> io::Result<Bytes> {
    let Head {
        vote,
        meta,
        state_bytes,
    } = head;
    Ok(encoded(&SnapshotPb {
        vote: vote.into(),
        last: log_id(meta.last_log_id.as_ref()),
        membership: codec::stored_membership(&meta.last_membership)?,
        state_bytes: *state_bytes,
    }))
}

pub(super) fn read_snapshot_head(bytes: Bytes) -> io::Result<Head> {
    let SnapshotPb {
        vote,
        last,
        membership,
        state_bytes,
    } = decoded(bytes)?;
    let meta = SnapshotMetaOf::<TypeConfig> {
        last_log_id: read_log_id(last.as_ref()),
        last_membership: codec::read_stored_membership(&membership)?,
    };
    Ok(Head {
        vote: (&vote).into(),
        meta,
        state_bytes,
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use super::*;

    /// A vote request of 0.3.0: node 2 campaigns in term 5, after a leader transfer.
    const RELEASED_TRANSFER: &[u8] = b"\x0a\x0b\x08\x05\x11\x02\0\0\0\0\0\0\0\x18\x01";

    fn leader_of(term: u64) -> VoteOf<TypeConfig> {
        Vote::new_committed(term, 1)
    }

    fn authorized_by(request: Bytes, own_term: u64) -> Option<VoteOf<TypeConfig>> {
        read_ask_vote(request, leader_of(own_term))
            .unwrap()
            .leadership_transfer_from
    }

    #[test]
    fn a_released_transfer_lifts_only_the_lease_of_the_preceding_term() {
        let found = [3, 4, 5].map(|term| authorized_by(RELEASED_TRANSFER.into(), term));
        assert_eq!(found, [None, Some(leader_of(4)), None]);
    }

    #[test]
    fn a_transfer_extends_the_released_request_and_an_election_is_no_transfer() {
        let mut request = VoteRequest::new(Vote::new(5, 2), None);
        assert_eq!(authorized_by(ask_vote(&request), 4), None);
        request.leadership_transfer_from = Some(Vote::new_committed(4, 3));
        assert!(ask_vote(&request).starts_with(RELEASED_TRANSFER));
        assert_eq!(
            authorized_by(ask_vote(&request), 4),
            request.leadership_transfer_from
        );
    }
}
