//! `POST /internal/v1/state`: what a region asks another one's leader, and the call.

pub(crate) mod chunks;
pub mod comparing;

use std::time::Duration;

use bytes::Bytes;
use http::{HeaderMap, Method};
use prost::Message;

use atoll_api::http::Problem;
use atoll_client::{ClientError, Dialer, NodeClient, Transfer, progress};
use atoll_core::RegionName;
use atoll_core::wire::pb;
use atoll_store::copy::{self, Question};

use self::chunks::Chunks;
use crate::member_view::MemberView;
use crate::member_view::visitors::TurnedAway;
use crate::peers::board::LinkBoard;
use crate::raft_node::RaftNode;
use atoll_node_host::host::Host;
use atoll_node_host::memory::Pool;
use atoll_node_host::traffic::Purpose;
use atoll_node_raft::network::MESSAGE_BYTES_MAX;

pub const PATH: &str = "/internal/v1/state";
const CONNECTS_WITHIN: Duration = Duration::from_secs(3);
/// Without progress. A source that has died is noticed sooner, by the connection's pings.
const ANSWER_WITHIN: Duration = Duration::from_secs(120);
/// Bounds of the flow-control window of a state copy. 50 MiB/s at 150 ms takes 7.5 MiB in flight.
const WINDOW_BYTES: (u32, u32) = (4 << 20, 64 << 20);

#[derive(Clone, PartialEq, Message)]
pub struct Request {
    #[prost(fixed64, tag = "1")]
    pub(crate) store: u64,
    #[prost(string, tag = "2")]
    pub(crate) region: String,
    #[prost(fixed64, tag = "3")]
    pub(crate) replica: u64,
    #[prost(oneof = "Wants", tags = "4, 5, 6, 7, 8, 9")]
    pub(crate) wants: Option<Wants>,
    /// As in [`crate::member_view::visitors::Visitor`].
    #[prost(bool, tag = "15")]
    pub(crate) is_paused: bool,
    /// With [`Wants::Chunk`], requests a stream of [`chunks`]. Version 0.3.0 ignores this field.
    #[prost(message, optional, tag = "16")]
    pub(crate) pipeline: Option<Pipeline>,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct Pipeline {
    /// The questions after the first.
    #[prost(message, repeated, tag = "1")]
    pub(crate) more: Vec<Question>,
}

#[derive(Clone, PartialEq, prost::Oneof)]
pub(crate) enum Wants {
    /// A [`ReportPb`].
    #[prost(message, tag = "4")]
    Report(()),
    /// The head of a new checkpoint.
    #[prost(message, tag = "5")]
    Head(()),
    #[prost(message, tag = "6")]
    Chunk(Question),
    /// Any node answers it.
    #[prost(message, tag = "7")]
    Compare(comparing::Question),
    /// The leader is to judge these slots.
    #[prost(message, tag = "8")]
    Look(comparing::Range),
    /// A [`SidePb`](crate::two_stores::SidePb).
    #[prost(message, tag = "9")]
    Side(()),
}

/// As [`atoll_replication::recovery::Report`].
#[derive(Clone, PartialEq, Message)]
pub(crate) struct ReportPb {
    #[prost(bool, tag = "1")]
    pub(crate) is_removed: bool,
    #[prost(message, required, tag = "2")]
    pub(crate) applied: pb::Vector,
    #[prost(message, required, tag = "3")]
    pub(crate) gone: pb::Vector,
}

/// Why a request is not answered.
#[derive(Debug, thiserror::Error)]
pub enum NotGiven {
    #[error("the request cannot be read")]
    Unreadable,
    #[error("the request is from another store, or its region does not match its certificate")]
    Foreign,
    #[error(transparent)]
    TurnedAway(#[from] TurnedAway),
    #[error("this node is not the region's leader")]
    NotLeading,
    #[error("{0}")]
    NotNow(&'static str),
    #[error("the state could not be read: {0}")]
    Storage(String),
}

/// Another region. The node that answered last is asked first.
pub(crate) struct Peer {
    pub(crate) region: RegionName,
    client: NodeClient,
    addresses: Vec<String>,
    /// Whether any node has responded to the last request, if only with a rejection.
    pub(crate) has_responded: bool,
}

impl Peer {
    pub(crate) fn new(host: &Host, members: &MemberView, region: RegionName) -> Peer {
        let addresses = members.addresses_of(&region);
        Peer::at(host.dialer_to(&region), region, addresses)
    }

    /// The source of a state copy. A region receives no entries while it copies, so the window uses the memory for those.
    pub(crate) fn source(host: &Host, members: &MemberView, region: RegionName) -> Peer {
        let addresses = members.addresses_of(&region);
        let mut peer = Peer::at(
            host.dialer_for(&region, Purpose::StateCopy),
            region,
            addresses,
        );
        let bytes = u32::try_from(host.memory.capacity(Pool::Replication) / 2).unwrap_or(u32::MAX);
        peer.client = peer
            .client
            .with_window(bytes.clamp(WINDOW_BYTES.0, WINDOW_BYTES.1));
        peer
    }

    pub(crate) fn at(dialer: Dialer, region: RegionName, addresses: Vec<String>) -> Peer {
        Peer {
            client: NodeClient::new(dialer, CONNECTS_WITHIN),
            addresses,
            has_responded: false,
            region,
        }
    }

    /// Asks its nodes in turn, and a leader that one of them names.
    pub(crate) async fn ask<M: Message + Default>(
        &mut self,
        raft: &RaftNode,
        board: &LinkBoard,
        wants: Wants,
    ) -> Result<M, String> {
        let request = self.request(raft, board, wants);
        self.send(&request).await
    }

    /// Like [`Peer::ask`]. `None` if the response is longer than `bytes_max`.
    pub(crate) async fn ask_up_to<M: Message + Default>(
        &mut self,
        raft: &RaftNode,
        board: &LinkBoard,
        wants: Wants,
        bytes_max: usize,
    ) -> Result<Option<M>, String> {
        let request = self.request(raft, board, wants);
        let mut transfer = self.open(&request).await?;
        let read = progress::timeout(ANSWER_WITHIN, transfer.read_to_end(bytes_max)).await;
        match read.map_err(|e| e.to_string())? {
            Err(ClientError::TooLong { .. }) => Ok(None),
            sealed => self.unseal(&sealed.map_err(|e| e.to_string())?).map(Some),
        }
    }

    /// Requests the chunks for consecutive questions.
    pub(crate) async fn chunks(
        &mut self,
        raft: &RaftNode,
        board: &LinkBoard,
        first: Question,
        more: Vec<Question>,
    ) -> Result<Chunks, String> {
        let request = Request {
            pipeline: Some(Pipeline { more }),
            ..self.request(raft, board, Wants::Chunk(first))
        };
        self.open(&request).await.map(Chunks::new)
    }

    fn request(&self, raft: &RaftNode, board: &LinkBoard, wants: Wants) -> Request {
        Request {
            store: raft.identity.store.0,
            region: raft.identity.region.to_string(),
            replica: raft.replica().0,
            wants: Some(wants),
            is_paused: board.is_paused(&self.region),
            pipeline: None,
        }
    }

    pub(crate) async fn send<M: Message + Default>(
        &mut self,
        request: &Request,
    ) -> Result<M, String> {
        let mut transfer = self.open(request).await?;
        let read = progress::timeout(ANSWER_WITHIN, transfer.read_to_end(MESSAGE_BYTES_MAX)).await;
        let sealed = read
            .map_err(|e| e.to_string())?
            .map_err(|e| e.to_string())?;
        self.unseal(&sealed)
    }

    fn unseal<M: Message + Default>(&self, sealed: &Bytes) -> Result<M, String> {
        copy::unseal(sealed).ok_or_else(|| {
            format!(
                "{} sent a response that does not match its digest",
                self.region
            )
        })
    }

    async fn open(&mut self, request: &Request) -> Result<Transfer, String> {
        let request = copy::seal(request);
        let mut problems = Vec::new();
        self.has_responded = false;
        for turn in 0..=self.addresses.len() {
            let Some(address) = self.addresses.get(turn).cloned() else {
                break;
            };
            let called =
                progress::timeout(ANSWER_WITHIN, self.call(&address, request.clone())).await;
            match called.unwrap_or_else(|stalled| Err(stalled.to_string())) {
                Ok(transfer) => {
                    self.addresses.swap(0, turn);
                    return Ok(transfer);
                }
                Err(problem) => problems.push(format!("{address}: {problem}")),
            }
        }
        Err(problems.join("; "))
    }

    async fn call(&mut self, address: &str, request: Bytes) -> Result<Transfer, String> {
        let sent = self
            .client
            .transfer(Method::POST, address, PATH, HeaderMap::new(), request);
        let mut transfer = sent.await.map_err(|e| e.to_string())?;
        self.has_responded = true;
        if transfer.status().is_success() {
            return Ok(transfer);
        }
        let body = transfer
            .read_to_end(MESSAGE_BYTES_MAX)
            .await
            .map_err(|e| e.to_string())?;
        let problem: Problem =
            serde_json::from_slice(&body).map_err(|_| transfer.status().to_string())?;
        let leader = problem
            .leader
            .filter(|leader| !self.addresses.contains(leader));
        self.addresses.extend(leader);
        Err(problem.detail)
    }
}
