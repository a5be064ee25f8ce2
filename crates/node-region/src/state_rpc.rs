//! `POST /internal/v1/state`: what a region asks another one's leader, and the call.

pub mod comparing;

use std::time::Duration;

use bytes::{Bytes, BytesMut};
use http::{HeaderMap, Method, StatusCode};
use prost::Message;

use atoll_api::http::Problem;
use atoll_client::{Dialer, NodeClient};
use atoll_core::RegionName;
use atoll_core::wire::pb;
use atoll_store::copy::{self, Question};

use crate::member_view::MemberView;
use crate::member_view::visitors::TurnedAway;
use crate::peers::board::LinkBoard;
use crate::raft_node::RaftNode;
use atoll_node_host::host::Host;
use atoll_node_raft::network::MESSAGE_BYTES_MAX;

pub const PATH: &str = "/internal/v1/state";
const CONNECTS_WITHIN: Duration = Duration::from_secs(3);
/// A source that has died is noticed sooner, by the connection's pings.
const ANSWER_WITHIN: Duration = Duration::from_secs(120);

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
}

impl Peer {
    pub(crate) fn new(host: &Host, members: &MemberView, region: RegionName) -> Peer {
        let addresses = members.addresses_of(&region);
        Peer::at(host.dialer_to(&region), region, addresses)
    }

    pub(crate) fn at(dialer: Dialer, region: RegionName, addresses: Vec<String>) -> Peer {
        Peer {
            client: NodeClient::new(dialer, CONNECTS_WITHIN),
            addresses,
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
        self.send(&Request {
            store: raft.identity.store.0,
            region: raft.identity.region.to_string(),
            replica: raft.replica().0,
            wants: Some(wants),
            is_paused: board.is_paused(&self.region),
        })
        .await
    }

    pub(crate) async fn send<M: Message + Default>(
        &mut self,
        request: &Request,
    ) -> Result<M, String> {
        let request = copy::seal(request);
        let mut problems = Vec::new();
        for turn in 0..=self.addresses.len() {
            let Some(address) = self.addresses.get(turn).cloned() else {
                break;
            };
            let called = tokio::time::timeout(
                ANSWER_WITHIN,
                Box::pin(self.call(&address, request.clone())),
            )
            .await;
            match called.unwrap_or_else(|_| Err("timed out waiting for a response".into())) {
                Ok(sealed) => {
                    self.addresses.swap(0, turn);
                    return copy::unseal(&sealed).ok_or_else(|| {
                        format!("{address} sent a response that does not match its digest")
                    });
                }
                Err(problem) => problems.push(format!("{address}: {problem}")),
            }
        }
        Err(problems.join("; "))
    }

    async fn call(&mut self, address: &str, request: Bytes) -> Result<Bytes, String> {
        let sent = self.client.hand_on(
            Method::POST,
            address,
            PATH,
            HeaderMap::new(),
            request,
            ANSWER_WITHIN,
        );
        let mut answer = sent.await.map_err(|e| e.to_string())?;
        let mut body = BytesMut::new();
        while let Some(part) = answer.next().await {
            body.extend_from_slice(&part.map_err(|e| e.to_string())?);
            if body.len() > MESSAGE_BYTES_MAX {
                return Err("the response is too long".into());
            }
        }
        if answer.status == StatusCode::OK {
            return Ok(body.freeze());
        }
        let problem: Problem =
            serde_json::from_slice(&body).map_err(|_| answer.status.to_string())?;
        let leader = problem
            .leader
            .filter(|leader| !self.addresses.contains(leader));
        self.addresses.extend(leader);
        Err(problem.detail)
    }
}
