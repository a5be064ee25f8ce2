//! What this crate's integration tests see of a node, and do to it, beyond its API. Nothing else uses it.
//!
//! Unit tests start no node: their program would hold all of the node again, and take as long to compile as the crate.
//! For the same reason futures are boxed here.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::net::TcpListener;
use tokio::sync::OwnedMutexGuard;
use tokio_util::sync::CancellationToken;

use atoll_api::http::NodeList;
use atoll_core::VersionVector;

use crate::Node;
use crate::serving::Protocols;
use atoll_node_access::Door;
use atoll_node_host::chores;
use atoll_node_host::surroundings::Listener;
pub use atoll_node_http::Bounds;
use atoll_node_raft::changing::Change;
use atoll_node_raft::member::RegionNode;

/// An error is only told.
pub type Outcome = Result<(), String>;

/// The inside of a node.
#[derive(Clone, Copy)]
pub struct Probe<'a>(pub &'a Node);

impl<'a> Probe<'a> {
    /// Its id in its region's Raft group.
    pub fn id(self) -> u64 {
        self.0.raft().group.me
    }

    /// Whether it leads, and has applied all that earlier leaders committed.
    pub fn has_taken_over(self) -> bool {
        self.0.raft().group.has_taken_over()
    }

    /// The region's nodes, and whether they are being changed.
    pub fn node_list(self) -> NodeList {
        self.0.node_list()
    }

    /// Has another node lead; answers whether one does.
    pub fn hand_over(self) -> BoxFuture<'a, bool> {
        Box::pin(self.0.raft().group.hand_over())
    }

    /// As the request does, and it stops with its future as that does.
    pub fn remove_node(self, called: &'a str) -> BoxFuture<'a, Outcome> {
        Box::pin(async move { told(self.0.remove_node(called).await) })
    }

    /// Removes two voters at once. Unlike a change of one voter, this needs both steps of joint consensus.
    pub fn remove_voters(self, ids: [u64; 2]) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            let turn = self.hold_changes().await;
            told(
                self.0
                    .0
                    .change(turn, Change::RemoveVoters(ids.into()))
                    .await,
            )
        })
    }

    /// Keeps this node from changing the region's nodes, as a change of its own does between its steps.
    pub fn hold_changes(self) -> BoxFuture<'a, OwnedMutexGuard<()>> {
        Box::pin(self.0.wait_for_turn())
    }

    /// The first of the two steps by which a node leaves.
    pub fn begin_removal(self, leaver: u64) -> BoxFuture<'a, Outcome> {
        Box::pin(self.0.raft().group.begin_removal(leaver))
    }

    /// Has the region know of a node, which is not asked whether it is there.
    pub fn make_known(self, id: u64, name: String, address: String) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            let known = BTreeMap::from([(id, RegionNode { name, address })]);
            let turn = self.0.0.turn().await.map_err(|error| error.to_string())?;
            told(self.0.0.change(turn, Change::SetNodes(known)).await)
        })
    }

    /// Gives it one more chore.
    pub fn add_chore(self, name: &'static str, work: BoxFuture<'static, ()>) {
        self.0.0.chore(name, work);
    }

    /// Gives it one whose every round fails.
    pub fn add_failing_chore(self, name: &'static str, why: &'static str) {
        self.0.0.chore(name, async move {
            loop {
                chores::failed(why);
                chores::rest(Duration::from_millis(10)).await;
            }
        });
    }

    /// Whether these entries have left the log.
    pub fn has_truncated(self, entries: &VersionVector) -> bool {
        self.0.raft().published.retained().gone.covers_all(entries)
    }

    /// Whether it keeps its state as it was, for a region that copies it.
    pub fn keeps_checkpoint(self) -> bool {
        self.0.state_server().has_checkpoint()
    }

    /// Whether its region is copying the state of another.
    pub fn is_copying(self) -> bool {
        self.0.raft().published.incarnation().is_copying
    }

    /// Where the region's state copy continues.
    pub fn copy_position(self) -> Option<atoll_store::copy::Position> {
        self.0.raft().published.recovery().copying.clone()
    }

    /// The limit that the node's transfers keep to, in bytes per second.
    pub fn bandwidth_limit(self) -> Option<u64> {
        self.0.host().traffic.limit.get()
    }

    /// Serves the node a second time, within other bounds, until `stop` is cancelled.
    pub fn serve_within(
        self,
        bounds: Bounds,
        listener: TcpListener,
        stop: CancellationToken,
    ) -> BoxFuture<'static, ()> {
        let data = atoll_node_data::Data::new(Arc::clone(&self.0.0));
        let protocols = Protocols::new(&self.0.0, data, bounds);
        let door = Door::Open {
            takes_region_nodes: true,
        };
        let entrance = protocols.at(Listener::Tcp(listener), door, false);
        Box::pin(atoll_node_http::serve(protocols.http, entrance, stop))
    }
}

fn told<T>(outcome: Result<T, impl ToString>) -> Outcome {
    outcome.map(drop).map_err(|error| error.to_string())
}
