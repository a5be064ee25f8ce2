//! Nodes of a region that come, are replaced, and go: one change at a time, made by the leader.
//!
//! A node comes as a learner, gets everything, and has a vote once it has caught up. One that comes under
//! a name that is there already takes the place of the node that had it, whose disk is gone. While a node catches up,
//! others may come and go.
//!
//! [`choice`] decides what is next, [`change`] does it.

pub(crate) mod change;
mod choice;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future;
use http::HeaderMap;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use atoll_api::http::{NodeList, NodeRole, NodeStatus, NodesChanging, Reason};
use atoll_client::ClientError;

use self::choice::{Change, Next, voting};
use crate::introduction::{self, Introduction};
use crate::node::LocalRegion;
use atoll_node_raft::group::{Part, Standing};
use atoll_node_raft::member::RegionNode;
use atoll_node_raft::write_error::WriteError;

/// Where a node asks to be one of the region's.
pub const JOIN_PATH: &str = "/internal/v1/nodes/join";
const ASK_AGAIN: Duration = Duration::from_secs(1);
/// A new node may be sent all there is meanwhile.
pub const JOIN_WITHIN: Duration = Duration::from_secs(3600);
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// Within this a leader hears of every follower that is there.
const HEARD_WITHIN: Duration = Duration::from_secs(1);

/// A node that asks to join.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Applicant {
    pub(crate) id: u64,
    pub(crate) member: RegionNode,
}

/// Why the nodes were not changed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NotChanged {
    /// Another change is under way.
    #[error(
        "another change to the region's nodes is in progress; try again when that change has finished"
    )]
    UnderWay,
    /// It makes no sense.
    #[error("{0}")]
    Invalid(String),
    /// There is no such node.
    #[error("the region has no node with the name or id {0:?}; GET /v1/nodes lists the nodes")]
    Unknown(String),
    /// Somebody removed the node while it was to join.
    #[error("the node was removed from the region; restart the node to rejoin")]
    Removed,
    /// Raft did not commit it.
    #[error(transparent)]
    Refused(#[from] WriteError),
}

impl LocalRegion {
    /// The region's nodes, as this one knows them.
    #[must_use]
    pub fn nodes(&self) -> Vec<NodeStatus> {
        let standings = self.raft.group.standings().into_iter();
        standings.map(|standing| self.shown(standing)).collect()
    }

    /// The same, and whether they are being changed.
    pub fn node_list(&self) -> NodeList {
        let texts = |ids: BTreeSet<u64>| ids.iter().map(ToString::to_string).collect();
        let changing = self.raft.group.changing();
        NodeList {
            nodes: self.nodes(),
            changing: changing.map(|changing| NodesChanging {
                coming: texts(changing.coming),
                leaving: texts(changing.leaving),
            }),
        }
    }

    /// Asks the node at `address` who it is and makes it one of the region's.
    pub async fn add_node(&self, address: &str) -> Result<(), NotChanged> {
        let Introduction {
            store,
            region,
            replica,
            id,
            member,
            ..
        } = introduction::introduce(&self.raft.region_nodes, address)
            .await
            .map_err(NotChanged::Invalid)?;
        let identity = &self.raft.identity;
        let is_ours = store == identity.store.to_string() && region == identity.region.to_string();
        let is_of_this_life = replica.is_none_or(|r| r == identity.replica.to_string());
        if !is_ours || !is_of_this_life {
            return Err(NotChanged::Invalid(format!(
                "the node at {address} belongs to region {region} of store {store}; start it with an empty \
                 data directory and this region's configuration"
            )));
        }
        self.admit(Applicant { id, member }).await
    }

    /// Makes a node one of the region's, and returns when it has a vote. One whose request breaks off asks again.
    pub async fn admit(&self, applicant: Applicant) -> Result<(), NotChanged> {
        let late = || {
            NotChanged::Invalid("the node has not caught up within an hour; any snapshot transfer in progress continues, and the node will retry".into())
        };
        let admitted = tokio::time::timeout(JOIN_WITHIN, self.lead_in(&applicant)).await;
        admitted.unwrap_or_else(|_| Err(late()))
    }

    /// Removes a node, which may be gone already: by its name, or by its id.
    pub async fn remove_node(&self, called: &str) -> Result<(), NotChanged> {
        let turn = self.turn().await?;
        let standings = self.raft.group.standings();
        let leaver = self.meant(called, &standings).await?;
        if voting(&standings) == BTreeSet::from([leaver.id]) {
            return Err(NotChanged::Invalid(format!(
                "{called} is the region's only node; remove the region instead"
            )));
        }
        if leaver.part != Part::Learner {
            self.majority_without(leaver, &standings).await?;
        }
        if leaver.id == self.raft.group.me && !self.raft.group.hand_over().await {
            return Err(NotChanged::Invalid(format!(
                "{called} is the region's leader, and no other node can take over; start another node first"
            )));
        }
        if !self.raft.group.leads() {
            return Err(NotChanged::Refused(WriteError::NoLeader)); // handed over: the new leader does it
        }
        tracing::info!(node = %leaver.member, id = leaver.id, "node is leaving the region");
        let leaving = BTreeSet::from([leaver.id]);
        let change: Change = match leaver.part {
            Part::Learner => Change::RemoveNodes(leaving),
            Part::Leader | Part::Follower => Change::RemoveVoters(leaving),
        };
        self.change(turn, change).await
    }

    /// Refuses to take a node away that the others need.
    async fn majority_without(
        &self,
        leaver: &Standing,
        standings: &[Standing],
    ) -> Result<(), NotChanged> {
        let stays = |s: &&Standing| s.part != Part::Learner && s.id != leaver.id;
        let began = Instant::now();
        loop {
            let hears = |s: &&Standing| self.raft.group.hears(s.id);
            let (here, silent): (Vec<_>, Vec<_>) = standings.iter().filter(stays).partition(hears);
            if here.len() > silent.len() {
                return Ok(());
            }
            // A new leader has heard nobody yet.
            if began.elapsed() > HEARD_WITHIN {
                let silent: Vec<_> = silent.iter().map(|s| s.member.name.as_str()).collect();
                return Err(NotChanged::Invalid(format!(
                    "removing {} would leave the region without a Raft quorum (unreachable: {}); restart or remove the \
                     unreachable nodes first",
                    leaver.member.name,
                    silent.join(" and ")
                )));
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    async fn lead_in(&self, applicant: &Applicant) -> Result<(), NotChanged> {
        let next = |is_introduced| {
            let hears = |id| self.raft.group.hears(id);
            let next = choice::next(
                applicant,
                is_introduced,
                &self.raft.group.standings(),
                hears,
            )?;
            let wants_vote = matches!(next, Next::Wait | Next::Vote(_));
            if wants_vote && self.raft.group.levels().is_too_old(applicant.id) {
                return Err(NotChanged::Invalid(format!(
                    "{} runs a version that does not support feature level {} of this store; upgrade that node",
                    applicant.member.name,
                    self.catalog().level.0
                )));
            }
            Ok(next)
        };
        let mut is_introduced = false;
        while self.raft.group.leads() {
            match next(is_introduced)? {
                Next::Done => return Ok(()),
                Next::Wait => {
                    is_introduced = true;
                    tokio::time::sleep(LOOK_EVERY).await;
                    continue;
                }
                Next::Introduce(_) | Next::Vote(_) => {}
            }
            let turn = self.turn().await?;
            // Others may have come and gone while it waited for its turn.
            match next(is_introduced)? {
                Next::Introduce(change) => {
                    tracing::info!(node = %applicant.member, id = applicant.id, "adding a node, or updating its address");
                    self.change(turn, change).await?;
                    is_introduced = true;
                }
                Next::Vote(change) => {
                    tracing::info!(node = %applicant.member, id = applicant.id, "node is joining the region");
                    self.change(turn, change).await?;
                }
                Next::Wait | Next::Done => {}
            }
        }
        Err(NotChanged::Refused(WriteError::NoLeader))
    }

    /// The node that is called so; of several, the one that is not there any more.
    async fn meant<'a>(
        &self,
        called: &str,
        standings: &'a [Standing],
    ) -> Result<&'a Standing, NotChanged> {
        let nodes = choice::called(called, standings);
        match nodes[..] {
            [] => return Err(NotChanged::Unknown(called.to_owned())),
            [only] => return Ok(only),
            _ => {}
        }
        let asked = nodes.iter().map(|node| self.is_there(node));
        let are_there = future::join_all(asked).await;
        let nodes: Vec<(&Standing, bool)> = nodes.into_iter().zip(are_there).collect();
        choice::gone(&nodes)
    }

    /// Whether this very node answers where it was: a new one may, in its place.
    async fn is_there(&self, node: &Standing) -> bool {
        node.id == self.raft.group.me || self.raft.id_at(node).await == Some(node.id)
    }

    fn shown(&self, standing: Standing) -> NodeStatus {
        let Standing {
            id,
            member,
            part,
            behind,
        } = standing;
        let silent = self.silent(id, part);
        // Regions of one had nodes without name and address.
        let is_me = id == self.raft.group.me;
        let member = if is_me { self.raft.me.clone() } else { member };
        NodeStatus {
            name: member.name,
            address: member.address,
            id: id.to_string(),
            role: match part {
                Part::Leader => NodeRole::Leader,
                Part::Follower => NodeRole::Follower,
                Part::Learner => NodeRole::Learner,
            },
            commands_behind: behind,
            silent_seconds: silent.map(|silent| silent.as_secs_f64()),
        }
    }

    /// For how long this node, when it leads, has not heard of another one; `None` while it does.
    fn silent(&self, id: u64, part: Part) -> Option<Duration> {
        let leads = self.raft.group.leads() && !self.raft.group.is_cut_off();
        if id == self.raft.group.me || !leads || part == Part::Leader || self.raft.group.hears(id) {
            return None;
        }
        // A new leader has heard of nobody before it led.
        let led = self.rollback.led_for();
        let heard = self.raft.group.heard(id).map_or(led, |ago| ago.min(led));
        (heard > HEARD_WITHIN).then_some(heard)
    }

    /// What a node says of itself to those that ask.
    pub fn introduction(&self) -> Introduction {
        Introduction {
            store: self.raft.identity.store.to_string(),
            region: self.raft.identity.region.to_string(),
            replica: Some(self.raft.identity.replica.to_string()),
            id: self.raft.group.me,
            member: self.raft.me.clone(),
            lacks_data: !self.raft.group.is_whole() || self.raft.damaged_file().is_some(),
        }
    }
}

/// Asks the region's nodes, one after the other, until its leader says that this one is a voter. Also tells them a new
/// address. What this node knows itself does not count unless it leads: one that was removed never hears of it.
pub(crate) async fn join(inner: Arc<LocalRegion>, others: Vec<String>) {
    let applicant = Applicant {
        id: inner.raft.group.me,
        member: inner.raft.me.clone(),
    };
    let Ok(body) = serde_json::to_vec(&applicant).map(Bytes::from) else {
        return;
    };
    let mut addresses = others.iter().cycle();
    let mut asked_last = None;
    loop {
        let standings = inner.raft.group.standings();
        let mine = standings.iter().find(|s| s.id == applicant.id);
        if mine.is_some_and(|s| s.part == Part::Leader && s.member == applicant.member) {
            return;
        }
        // A learner is not told when its leader is replaced before it was admitted, so others are asked in between.
        let leader = inner.raft.group.leader().map(|(_, member)| member.address);
        let is_worth_asking =
            |leader: &String| others.is_empty() || asked_last.as_ref() != Some(leader);
        let leader = leader.filter(is_worth_asking);
        let Some(address) = leader.or_else(|| addresses.next().cloned()) else {
            return;
        };
        let headers = HeaderMap::new();
        let asked = inner
            .raft
            .region_nodes
            .call(&address, JOIN_PATH, headers, body.clone(), JOIN_WITHIN)
            .await;
        match asked {
            Ok(_) => return,
            Err(ClientError::Refused(problem))
                if problem.reason() == Some(Reason::InvalidValue) =>
            {
                tracing::error!(%problem, "the region rejected this node");
            }
            Err(ClientError::Refused(problem)) if problem.reason() == Some(Reason::WrongState) => {
                tracing::error!(%problem, "this node is not a member of the region");
                return;
            }
            Err(error) => tracing::debug!(%error, address, "this node is not admitted yet"),
        }
        asked_last = Some(address);
        tokio::time::sleep(ASK_AGAIN).await;
    }
}
