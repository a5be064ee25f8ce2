//! The bytes of Raft's own records: entries, votes, log ids, memberships.
//!
//! An entry: kind (1 byte: 0 blank, 1 command, 2 membership) · term (8) · node (8), little-endian · payload:
//! nothing, the command's bytes, or the membership. Its index is the key. Votes, log ids and memberships are
//! small and seldom: JSON, in shapes of our own so that a new version of the Raft library changes no file.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write as _};

use bytes::{BufMut, Bytes};
use openraft::entry::RaftEntry as _;
use openraft::type_config::alias::{LeaderIdOf, LogIdOf, StoredMembershipOf, VoteOf};
use openraft::{Entry, EntryPayload, LogId, Membership, StoredMembership, Vote};
use serde::{Deserialize, Serialize};

use super::member::RegionNode;
use super::parts::Parts;
use super::{Proposal, TypeConfig};

type RaftEntry = openraft::type_config::alias::DefaultEntryOf<TypeConfig>;
type LeaderId = LeaderIdOf<TypeConfig>;

const HEADER_BYTES: usize = 17;

/// Where in the Raft log a state stands, as stored with it.
#[derive(Debug, Clone, Default)]
pub(super) struct Place {
    pub(super) applied: Option<LogIdOf<TypeConfig>>,
    pub(super) membership: StoredMembershipOf<TypeConfig>,
    /// The last fields of [`PlaceRecord`], or empty. Kept, since a place is written with every group. Another membership makes a new place.
    membership_json: String,
}

impl Place {
    pub(super) fn new(
        applied: Option<LogIdOf<TypeConfig>>,
        membership: StoredMembershipOf<TypeConfig>,
    ) -> Place {
        Place {
            applied,
            membership,
            membership_json: String::new(),
        }
    }
}

#[derive(Serialize, Deserialize)]
struct LogIdRecord {
    term: u64,
    node: u64,
    index: u64,
}

#[derive(Serialize, Deserialize)]
struct VoteRecord {
    term: u64,
    node: u64,
    committed: bool,
}

#[derive(Serialize, Deserialize)]
struct MembershipRecord {
    configs: Vec<BTreeSet<u64>>,
    nodes: BTreeMap<u64, MemberRecord>,
}

/// A member; nodes had only an address, which was empty, before regions had several.
#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum MemberRecord {
    Address(String),
    Member(RegionNode),
}

#[derive(Serialize, Deserialize)]
struct PlaceRecord {
    applied: Option<LogIdRecord>,
    membership_at: Option<LogIdRecord>,
    membership: MembershipRecord,
}

pub(super) fn invalid(what: impl std::fmt::Display) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what.to_string())
}

pub(super) fn entry(entry: &RaftEntry) -> io::Result<Bytes> {
    entry_parts(entry).map(Parts::into_bytes)
}

pub(super) fn entry_parts(entry: &RaftEntry) -> io::Result<Parts> {
    let (kind, payload): (u8, Parts) = match &entry.payload {
        EntryPayload::Blank => (0, Parts::Whole(Bytes::new())),
        EntryPayload::Normal(proposal) if proposal.stored.is_some() => {
            return Err(invalid("cannot encode a reference to a command"));
        }
        EntryPayload::Normal(proposal) => (1, proposal.bytes.clone()),
        EntryPayload::Membership(membership) => {
            (2, Parts::Whole(to_json(&membership_record(membership))?))
        }
    };
    let leader: &LeaderId = &entry.log_id.leader_id;
    let mut header: [u8; HEADER_BYTES] = [kind; HEADER_BYTES];
    header[1..9].copy_from_slice(&u64::to_le_bytes(leader.term));
    header[9..].copy_from_slice(&u64::to_le_bytes(leader.node_id));
    Ok(payload.prefixed(&header))
}

pub(super) fn read_entry(index: u64, bytes: &Bytes) -> io::Result<RaftEntry> {
    let log_id = read_log_id_of_entry(index, bytes)?;
    let payload = bytes.slice(HEADER_BYTES..);
    let payload = match bytes[0] {
        0 => EntryPayload::Blank,
        1 => EntryPayload::Normal(Proposal::from_bytes(payload).map_err(invalid)?),
        2 => EntryPayload::Membership(read_membership(from_json(&payload)?)?),
        other => {
            return Err(invalid(format!(
                "Raft entry {index} has kind {other}; upgrade this node"
            )));
        }
    };
    Ok(Entry::new(log_id, payload))
}

/// Whether an entry's bytes hold a command.
pub(super) fn is_command(bytes: &[u8]) -> bool {
    bytes.first() == Some(&1)
}

/// The log id in an entry's bytes.
pub(super) fn read_log_id_of_entry(index: u64, bytes: &Bytes) -> io::Result<LogIdOf<TypeConfig>> {
    let short = || invalid(format!("Raft entry {index} is too short"));
    let number = |at: usize| {
        let slice = bytes.get(at..at + 8).and_then(|b| b.try_into().ok());
        slice.map(u64::from_le_bytes).ok_or_else(short)
    };
    Ok(LogId::new(
        LeaderId {
            term: number(1)?,
            node_id: number(9)?,
        },
        index,
    ))
}

pub(super) fn log_id(id: &LogIdOf<TypeConfig>) -> io::Result<Bytes> {
    to_json(&log_id_record(id))
}

pub(super) fn read_log_id(bytes: &[u8]) -> io::Result<LogIdOf<TypeConfig>> {
    Ok(log_id_from(&from_json(bytes)?))
}

pub(super) fn vote(vote: &VoteOf<TypeConfig>) -> io::Result<Bytes> {
    let Vote {
        leader_id,
        committed,
    } = vote;
    to_json(&VoteRecord {
        term: leader_id.term,
        node: leader_id.node_id,
        committed: *committed,
    })
}

pub(super) fn read_vote(bytes: &[u8]) -> io::Result<VoteOf<TypeConfig>> {
    let VoteRecord {
        term,
        node,
        committed,
    } = from_json(bytes)?;
    Ok(Vote {
        leader_id: LeaderId {
            term,
            node_id: node,
        },
        committed,
    })
}

/// Writes a [`PlaceRecord`] by hand, because only `applied` changes from group to group.
pub(super) fn place(place: &mut Place) -> io::Result<Bytes> {
    let Place {
        applied,
        membership,
        membership_json,
    } = place;
    if membership_json.is_empty() {
        let at = serde_json::to_string(&membership.log_id().as_ref().map(log_id_record))?;
        let nodes = serde_json::to_string(&membership_record(membership.membership()))?;
        *membership_json = format!(r#","membership_at":{at},"membership":{nodes}}}"#);
    }
    let mut out: Vec<u8> = Vec::with_capacity(100 + membership_json.len());
    out.put_slice(br#"{"applied":"#);
    match applied.as_ref().map(log_id_record) {
        Some(LogIdRecord { term, node, index }) => {
            write!(out, r#"{{"term":{term},"node":{node},"index":{index}}}"#)?;
        }
        None => out.put_slice(b"null"),
    }
    out.put_slice(membership_json.as_bytes());
    Ok(out.into())
}

pub(super) fn read_place(bytes: &[u8]) -> io::Result<Place> {
    let PlaceRecord {
        applied,
        membership_at,
        membership,
    } = from_json(bytes)?;
    let at = membership_at.as_ref().map(log_id_from);
    let membership = StoredMembership::new(at, read_membership(membership)?);
    Ok(Place::new(applied.as_ref().map(log_id_from), membership))
}

fn log_id_record(id: &LogIdOf<TypeConfig>) -> LogIdRecord {
    LogIdRecord {
        term: id.leader_id.term,
        node: id.leader_id.node_id,
        index: id.index,
    }
}

fn log_id_from(record: &LogIdRecord) -> LogIdOf<TypeConfig> {
    LogId::new(
        LeaderId {
            term: record.term,
            node_id: record.node,
        },
        record.index,
    )
}

fn membership_record(membership: &Membership<u64, RegionNode>) -> MembershipRecord {
    let nodes = membership
        .nodes()
        .map(|(id, node)| (*id, MemberRecord::Member(node.clone())));
    MembershipRecord {
        configs: membership.get_joint_config().clone(),
        nodes: nodes.collect(),
    }
}

fn read_membership(record: MembershipRecord) -> io::Result<Membership<u64, RegionNode>> {
    let MembershipRecord { configs, nodes } = record;
    if configs.is_empty() {
        return Ok(Membership::default());
    }
    let member = |record| match record {
        MemberRecord::Member(member) => member,
        MemberRecord::Address(address) => RegionNode {
            name: String::new(),
            address,
        },
    };
    let nodes: BTreeMap<u64, RegionNode> = nodes
        .into_iter()
        .map(|(id, record)| (id, member(record)))
        .collect();
    Membership::new(configs, nodes).map_err(invalid)
}

/// A membership as it travels beside a snapshot.
pub(super) fn stored_membership(of: &StoredMembershipOf<TypeConfig>) -> io::Result<Bytes> {
    to_json(&(
        of.log_id().as_ref().map(log_id_record),
        membership_record(of.membership()),
    ))
}

pub(super) fn read_stored_membership(bytes: &[u8]) -> io::Result<StoredMembershipOf<TypeConfig>> {
    let (at, record): (Option<LogIdRecord>, MembershipRecord) = from_json(bytes)?;
    let membership = read_membership(record)?;
    Ok(StoredMembership::new(
        at.as_ref().map(log_id_from),
        membership,
    ))
}

fn to_json(value: &impl Serialize) -> io::Result<Bytes> {
    serde_json::to_vec(value).map(Bytes::from).map_err(invalid)
}

fn from_json<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> io::Result<T> {
    serde_json::from_slice(bytes).map_err(invalid)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_place_has_the_bytes_of_its_record() {
        let id = |index: u64| {
            log_id_from(&LogIdRecord {
                term: 2,
                node: 1,
                index,
            })
        };
        let nodes = BTreeMap::from([(1_u64, RegionNode::default())]);
        let membership = Membership::new(vec![BTreeSet::from([1_u64])], nodes).unwrap();
        let formed = Place::new(None, StoredMembership::new(Some(id(3)), membership));
        for mut one in [Place::default(), formed] {
            for applied in [None, Some(id(4)), Some(id(u64::MAX))] {
                one.applied = applied;
                let record = PlaceRecord {
                    applied: applied.as_ref().map(log_id_record),
                    membership_at: one.membership.log_id().as_ref().map(log_id_record),
                    membership: membership_record(one.membership.membership()),
                };
                assert_eq!(place(&mut one).unwrap(), to_json(&record).unwrap());
            }
        }
    }
}
