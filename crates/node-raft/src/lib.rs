//! The region's Raft group: its types, log, state machine and network.
//!
//! A region of one node is the smallest case: one voter, nobody to talk to. Everything that changes a region
//! goes through here, once.
//!
//! - `member`: who the nodes are, `changing`: how they change; `group`: this node's part in it, who leads, reads that are
//!   current; `recovery`: whether it has its state again after a start; `disks`: whether the others have room; `watching`: how it stands
//! - `log_store`, `state_machine`: what Raft keeps, `syncing`: when it is durable, `purging`: for how long; `codec`: its bytes
//! - `oversized`, `outgoing`, `parts`, `reading_turn`: how the largest commands get by with few copies
//! - `snapshot`, `progress`, `spool`: the state on its way to a node; `replay`: the log of a damaged directory
//! - `network`, `message`, `serve`: what nodes say to each other; `levels`: which level each can go on to
//! - `append_stream`, `write_stream`, `frames`, `piggyback`, `rounds`: how they say it with fewer messages
//! - `succession`: who stands when the leader's process is gone; `vote_sync`: elections on slow disks; `quorum`: whether a leader has one
//! - `stall`: what a node does while its disk is stalled; `staleness`: guards against a start from an old copy of the disk
//! - `access_replay`: whether a restarted node has reapplied its changes of users
//! - `proposer` batches writes into commands, `write_error` says why not; `published`: what is known after each commit, with
//!   its `waiters`, `rates`, `suspects`, `chunks`, `large_entries` and `observer`
#![allow(
    missing_docs,
    reason = "what is public here is for the other crates of a node"
)]

mod access_replay;
pub mod append_stream;
pub mod changing;
pub mod checkpoint_reader;
pub mod chunks;
pub mod clocks;
mod codec;
pub mod crash_marker;
mod disks;
mod frames;
pub mod group;
pub mod large_entries;
pub mod levels;
mod log_store;
pub mod member;
mod message;
pub mod network;
pub mod observer;
mod outgoing;
mod oversized;
mod parts;
mod piggyback;
mod progress;
pub mod proposer;
pub mod published;
pub mod purging;
mod quorum;
mod rates;
pub mod reading_turn;
mod recovery;
pub mod replay;
pub mod rounds;
pub mod serve;
mod snapshot;
pub mod spool;
mod staleness;
pub mod stall;
mod state_machine;
pub mod succession;
pub mod suspects;
mod syncing;
mod user_changes;
mod vote_sync;
mod waiters;
pub mod watching;
pub mod write_error;
pub mod write_stream;

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;

use atoll_core::Timestamp;
use atoll_store::{Command, Outcome, StoreError};

pub use group::Group;
pub(crate) use state_machine::StateMachine;

use atoll_node_host::telemetry::Application;
use member::RegionNode;
use outgoing::Stored;
use parts::{COPIED_BYTES_MAX, Parts};

openraft::declare_raft_types!(
    /// The types of a region's Raft group.
    pub(crate) TypeConfig:
        D = Proposal,
        R = Outcome,
        NodeId = u64,
        Node = RegionNode,
);

pub(crate) type Raft = openraft::Raft<TypeConfig, StateMachine>;

/// A command on its way through the Raft log: as bytes for the disk, as it is for apply.
#[derive(Debug, Clone)]
pub struct Proposal {
    bytes: Parts,
    command: Arc<Command>,
    applied: Application,
    /// Set only in a [reference](Proposal::reference).
    stored: Option<Arc<Stored>>,
}

impl Proposal {
    pub fn new(command: Command) -> Self {
        Proposal::encode(Arc::new(command))
    }

    fn encode(command: Arc<Command>) -> Self {
        let bytes: Parts = match command.encode_shared(COPIED_BYTES_MAX) {
            Some(parts) => Parts::join(&parts),
            None => Parts::Whole(command.encode()),
        };
        Proposal {
            bytes,
            command,
            applied: Application::default(),
            stored: None,
        }
    }

    /// Stands in for an oversized command between the log and the network. It has no encoding, and its `command` is never used.
    fn reference(stored: Stored) -> Self {
        Proposal {
            bytes: Parts::Whole(Bytes::new()),
            command: Arc::new(Command::Announce { now: Timestamp(0) }),
            applied: Application::default(),
            stored: Some(Arc::new(stored)),
        }
    }

    /// The command, if encoding it again copies little.
    fn shared_command(&self) -> Option<Arc<Command>> {
        matches!(self.bytes, Parts::Split(_)).then(|| Arc::clone(&self.command))
    }

    /// When it will have been applied.
    pub fn application(&self) -> Application {
        self.applied.clone()
    }

    fn from_bytes(bytes: Bytes) -> Result<Self, StoreError> {
        let command = Arc::new(Command::decode(&bytes)?);
        Ok(Proposal {
            bytes: Parts::Whole(bytes),
            command,
            applied: Application::default(),
            stored: None,
        })
    }
}

impl fmt::Display for Proposal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a command of {} bytes", self.bytes.size())
    }
}
