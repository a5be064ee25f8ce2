//! The answering end of Raft's messages.

use std::io;
use std::path::Path;
use std::sync::Arc;

use axum::body::Body;
use bytes::Bytes;
use openraft::Snapshot;
use openraft::rt::WatchReceiver as _;

use atoll_store::engine::Engine;

use super::message::{self, Head};
use super::snapshot::{self, SnapshotData};
use super::spool::{NotReceived, Spool};
use super::{Group, stall, succession};
use atoll_node_host::surroundings::Work;

/// Why a message was not answered.
#[derive(Debug, thiserror::Error)]
pub enum Unanswered {
    /// There is no such message.
    #[error("unknown message type; check whether the nodes run different versions")]
    Unknown,
    /// It cannot be read.
    #[error("the message cannot be read: {0}")]
    Unreadable(#[from] io::Error),
    /// It asks for what cannot be.
    #[error("{0}")]
    Refused(String),
    /// There is no room for what it brings.
    #[error("{0}")]
    NoRoom(String),
    /// This node's Raft has stopped.
    #[error("this node's Raft has stopped: {0}")]
    Stopped(String),
}

impl Unanswered {
    pub(super) fn refused(error: impl std::fmt::Display) -> Self {
        Unanswered::Refused(error.to_string())
    }
}

fn stopped(error: impl std::fmt::Display) -> Unanswered {
    Unanswered::Stopped(error.to_string())
}

/// Answers the message `what`. `full` says why this node's disk should get nothing new.
pub async fn answer(
    group: &Group,
    full: Option<String>,
    what: &str,
    body: Bytes,
) -> Result<Bytes, Unanswered> {
    group.admit_message().await?;
    let raft = &group.raft;
    let own_vote = raft.metrics().borrow_watched().vote;
    Ok(match what {
        "append" => append(group, full, body).await?,
        "vote" => {
            let request = message::read_ask_vote(body, own_vote)?;
            let checked = group.network.staleness.check_vote(&request);
            checked.map_err(Unanswered::refused)?;
            let answer = raft.vote(request).await;
            message::voted(&answer.map_err(stopped)?)
        }
        "pre-vote" => {
            let request = message::read_ask_vote(body, own_vote)?;
            let checked = group.network.check_pre_vote(&request).await;
            checked.map_err(Unanswered::refused)?;
            let answer = raft.pre_vote(request).await;
            message::voted(&answer.map_err(stopped)?)
        }
        "transfer" => {
            let request = message::read_transfer(body)?;
            let answer = raft
                .handle_transfer_leader(request)
                .await
                .map_err(stopped)?;
            answer.map_err(|error| Unanswered::Refused(error.to_string()))?;
            Bytes::new()
        }
        stall::CALL => {
            group.probe_disk().await.map_err(Unanswered::refused)?;
            Bytes::new()
        }
        succession::CALL => group.judge(&message::read_transfer(body)?).await,
        _ => return Err(Unanswered::Unknown),
    })
}

pub(super) async fn append(
    group: &Group,
    full: Option<String>,
    body: Bytes,
) -> Result<Bytes, Unanswered> {
    group.admit_message().await?;
    let _memory = group.network.charge(body.len());
    let (request, level) = message::read_append(body)?;
    group
        .network
        .staleness
        .observe(&request.vote, request.leader_commit);
    if let Some(clock) = level.as_ref().and_then(|note| note.clock) {
        group.levels().clocks.on_leader_note(clock);
    }
    group.levels().learn(level);
    let sent = request.last_log_id();
    let answer = group.raft.append_entries(request).await.map_err(stopped)?;
    Ok(message::appended(
        &answer,
        sent,
        full,
        group.levels().note(),
    ))
}

fn not_received(error: NotReceived) -> Unanswered {
    match error {
        NotReceived::Broken(error) => error.into(),
        NotReceived::NoRoom { .. } => {
            tracing::error!(%error, "cannot receive a snapshot; this node cannot catch up");
            Unanswered::NoRoom(error.to_string())
        }
    }
}

/// Takes a snapshot's stream: spools it below `data`, then puts it in the place of the state.
pub async fn take_snapshot(
    group: &Group,
    engine: Arc<dyn Engine>,
    work: Work,
    data: &Path,
    body: Body,
) -> Result<Bytes, Unanswered> {
    group.admit_message().await?;
    let spool = Spool::begin(engine, work, data).await?;
    let received = snapshot::receive(spool, body.into_data_stream()).await;
    let (Head { vote, meta, .. }, spooled) = received.map_err(not_received)?;
    let snapshot = Snapshot {
        meta,
        snapshot: SnapshotData::Received(spooled),
    };
    let answer = group.raft.install_full_snapshot(vote, snapshot).await;
    Ok(message::vote(&answer.map_err(stopped)?.vote))
}
