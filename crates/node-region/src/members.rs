//! Members as this node sees and drives them: admitting this region when it joins, proving that what it wrote is
//! elsewhere when it leaves, and changing who is a member.
//!
//! What may follow is decided by [`atoll_replication::membership`]. Every change is an entry that is decided upon
//! the catalog and refused when the catalog has changed meanwhile. [`removal`] takes dead regions out, [`topology`] declares how regions are linked.

pub(crate) mod letting_go;
pub(crate) mod removal;
pub mod topology;

use std::sync::Arc;
use std::time::Duration;

use atoll_api::http::{
    DrainProgress, DrainWait, JoinProgress, MemberList, MemberState as Shown, MemberStatus,
};
use atoll_core::member::{ChangeRefused, Member, Regions};
use atoll_core::topology::TopologyRefused;
use atoll_core::{Dot, MemberState, RegionName, ReplicaId, VersionVector};
use atoll_store::region::NotChanged;
use atoll_store::{Catalog, Command, Outcome};

use crate::member_view::declared_region;
use crate::node::LocalRegion;
use atoll_node_host::chores;
use atoll_node_raft::Proposal;
use atoll_node_raft::write_error::WriteError;

const LOOKED_AT_EVERY: Duration = Duration::from_millis(250);

/// Why the members or the topology were not changed. Nothing of it was done.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MembersRefused {
    #[error("region {0} does not exist; /v1/regions lists the regions")]
    NoSuchRegion(String),
    #[error(transparent)]
    NotChanged(#[from] NotChanged),
    #[error("{0}; try again when that change has finished")]
    UnderWay(String),
    #[error("{region} cannot leave: {why}; declare another topology first")]
    NeededByTopology {
        region: String,
        why: TopologyRefused,
    },
    #[error("{0} is this node's own region; send the request to another region")]
    Own(String),
    #[error("this region is joining and is not known to any member yet; use another region")]
    NotKnownYet,
    #[error(
        "cannot remove region {0}: it is still a member; drain it, or set force=true if it is permanently lost"
    )]
    NeedsForce(String),
    #[error(
        "cannot force-remove region {region}: it is still reachable ({by} had contact {ago_ms} ms ago). Run `atoll region drain {region}`"
    )]
    Alive {
        region: String,
        by: String,
        ago_ms: u64,
    },
    #[error(
        "region {region} cannot be drained: it responds, but has had no leader for {seconds} s because most of its nodes \
         are unreachable. Restart those nodes; if their disks are lost, remove the region with force=true"
    )]
    Leaderless { region: String, seconds: u64 },
    #[error(
        "the total loss is unknown, because {region} may have acknowledged writes that it never reported. In addition to any such \
         writes, {lost} entries of {region} would be lost: the region announced {announced}, and other regions have {held}; to \
         accept the loss, repeat with lost={lost}"
    )]
    LostNotConfirmed {
        region: String,
        lost: u64,
        announced: u64,
        held: u64,
    },
    #[error("{endpoint} of {region} belongs to store {store}, not to this one: check the endpoint")]
    OtherStore {
        region: RegionName,
        endpoint: String,
        store: String,
    },
    #[error(
        "{endpoint} is declared for region {region} but belongs to region {found}; check the endpoint"
    )]
    OtherRegion {
        region: RegionName,
        endpoint: String,
        found: String,
    },
    #[error(
        "{first} and {second} have the same replica id {replica}: one is a copy of the other; delete the copy's data and restart that region"
    )]
    ReplicaTwice {
        first: RegionName,
        second: RegionName,
        replica: String,
    },
    #[error("{0}")]
    Incomplete(String),
    #[error(transparent)]
    NotProposed(#[from] WriteError),
}

impl From<ChangeRefused> for MembersRefused {
    fn from(refused: ChangeRefused) -> Self {
        NotChanged::from(refused).into()
    }
}

/// Takes this region where its state leads: from Joining to Active, from Draining to Retired.
pub(crate) async fn drive(inner: Arc<LocalRegion>) {
    loop {
        chores::rest(LOOKED_AT_EVERY).await;
        if !inner.raft.group.leads() {
            continue;
        }
        let me = inner.replica();
        let Some(next) = inner
            .members
            .next_state()
            .filter(|_| !inner.raft.published.is_recovering())
        else {
            continue;
        };
        let is_joining = || inner.catalog().regions.state(me) == Some(MemberState::Joining);
        if is_joining() {
            Box::pin(crate::collections::await_declarations(&inner)).await;
            if !is_joining() || !inner.raft.group.leads() || inner.raft.published.is_recovering() {
                continue;
            }
        }
        match inner.change_member(me, next, 0).await {
            Ok(_) => {
                tracing::info!(region = %inner.raft.identity.region, state = next.name(), "member");
            }
            Err(refused) => chores::failed(refused),
        }
    }
}

impl LocalRegion {
    /// Proposes a change of a member, decided upon the catalog as it is.
    pub(crate) async fn change_member(
        &self,
        replica: ReplicaId,
        state: MemberState,
        last: u64,
    ) -> Result<Dot, MembersRefused> {
        let change = self.catalog().regions.change(replica, state, last)?;
        let now = self.host.clock.timestamp();
        self.propose_change(Command::Member { now, change }).await
    }

    pub(crate) async fn propose_change(&self, command: Command) -> Result<Dot, MembersRefused> {
        self.rollback.ask_for_the_past().await;
        self.rollback.check_rollback()?;
        self.raft.check_announced()?;
        match self.raft.group.propose(Proposal::new(command)).await? {
            Outcome::Changed(result) => Ok(result?),
            Outcome::Written(_)
            | Outcome::Merged(_)
            | Outcome::Configured(_)
            | Outcome::Proposed(_)
            | Outcome::Unfinished
            | Outcome::Done => {
                Err(WriteError::Failed("the membership change returned no result".into()).into())
            }
        }
    }

    /// While this region joins: how far it is.
    pub(crate) fn join_progress(&self) -> Option<JoinProgress> {
        let catalog = self.catalog();
        if catalog.regions.state(self.replica()) != Some(MemberState::Joining) {
            return None;
        }
        let applied = self.vector();
        let (known, unaware) = self
            .members
            .standing(|s| (s.known_elsewhere(), s.unaware()));
        let known = known.unwrap_or_default();
        let missing = known.ahead_of(&applied);
        let pace = self
            .members
            .joining()
            .pace(self.host.clock.elapsed(), &applied);
        #[allow(clippy::cast_precision_loss, reason = "an estimate")]
        let seconds_left = pace.map(|pace| missing as f64 / pace);
        let shown = |replica| self.origin_shown(&catalog.regions, replica);
        Some(JoinProgress {
            applied: applied.total(),
            known: applied.total() + missing,
            seconds_left,
            waiting_for: unaware.into_iter().map(shown).collect(),
        })
    }

    /// All that other regions were heard to have.
    #[allow(
        clippy::redundant_closure_for_method_calls,
        reason = "the method itself is not general over the standing's lifetime"
    )]
    fn known_elsewhere(&self) -> Option<VersionVector> {
        self.members.standing(|standing| standing.known_elsewhere())
    }

    /// How people see a replica id, also before its announcement is applied here.
    pub(crate) fn origin_shown(&self, regions: &Regions, replica: ReplicaId) -> String {
        if regions.name(replica).is_some() {
            return regions.shown(replica);
        }
        let knowledge = self.peers.knowledge();
        let name = knowledge.region(replica);
        name.map_or_else(|| regions.shown(replica), ToString::to_string)
    }

    /// What this region, or another one as last heard of, has durably.
    fn durable_at(&self, replica: ReplicaId) -> VersionVector {
        self.members.standing(|standing| standing.durable(replica))
    }

    /// The highest sequence of a replica id that anyone was heard to have.
    pub(crate) fn announced(&self, replica: ReplicaId) -> u64 {
        self.members
            .standing(|standing| standing.announced(replica))
    }

    /// Who, of those that stay, was not heard to have all that a region wrote.
    pub(crate) fn drain_progress(&self, catalog: &Catalog, leaver: ReplicaId) -> DrainProgress {
        let drain = self.members.standing(|standing| standing.drain(leaver));
        let wait = |(replica, missing)| DrainWait {
            region: catalog.regions.shown(replica),
            missing,
        };
        DrainProgress {
            entries: drain.entries,
            waiting_for: drain.waits_for.into_iter().map(wait).collect(),
        }
    }

    /// Where a region's nodes are: as the topology says, otherwise as this node was configured.
    pub(crate) fn endpoints(&self, catalog: &Catalog, region: &RegionName) -> Vec<String> {
        match declared_region(catalog, region) {
            Some(declared) if !declared.endpoints.is_empty() => declared.endpoints.clone(),
            Some(_) | None => {
                let peers = self.host.config.peers.iter();
                peers
                    .filter(|peer| peer.region == region.as_str())
                    .flat_map(atoll_node_host::config::PeerConfig::addresses)
                    .collect()
            }
        }
    }

    /// All members as this node knows them.
    pub fn member_list(&self) -> MemberList {
        let catalog = self.catalog();
        let members = catalog.regions.members();
        MemberList {
            store: self.raft.identity.store.to_string(),
            region: self.raft.identity.region.to_string(),
            replica: self.replica().to_string(),
            revision: catalog
                .declared_topology
                .as_ref()
                .map_or(0, |agreed| agreed.declared_topology.revision),
            leaderless_seconds: self.wellbeing.leaderless_seconds(),
            members: members
                .map(|member| self.member_status(&catalog, member))
                .collect(),
        }
    }

    fn member_status(&self, catalog: &Catalog, member: &Member) -> MemberStatus {
        let replica = member.replica;
        let is_me = replica == self.replica();
        let vector = self.durable_at(replica);
        let mut known = self.known_elsewhere().unwrap_or_default();
        known.merge(&self.vector());
        let shown = |(r, seq)| (catalog.regions.shown(r), seq);
        let ago = |at| self.host.clock.elapsed().saturating_sub(at).as_secs_f64();
        MemberStatus {
            name: catalog.regions.shown(replica),
            region: member.region.to_string(),
            replica: replica.to_string(),
            state: shown_state(member.state),
            lag_entries: if member.is_retired() {
                0
            } else {
                known.ahead_of(&vector)
            },
            vector: vector.iter().map(shown).collect(),
            held: self.vector().get(replica),
            announced: self.announced(replica),
            heard_seconds_ago: self.peers.heard_at(replica).map(ago),
            endpoints: self.endpoints(catalog, &member.region),
            join: if is_me { self.join_progress() } else { None },
            drain: (member.state == MemberState::Draining)
                .then(|| self.drain_progress(catalog, replica)),
            last: member.is_retired().then_some(member.last),
            let_go: self.members.is_let_go(catalog, member),
        }
    }

    /// The member that people mean by a name: `eu~1` and `eu~2` exactly, `eu` its latest life.
    pub(crate) fn member_named(&self, name: &str) -> Result<Member, MembersRefused> {
        let regions = &self.catalog().regions;
        // A first life is shown without a number.
        let first = name.strip_suffix("~1").unwrap_or(name);
        let mut members = regions.members();
        let exact = members.find(|m| [name, first].contains(&regions.shown(m.replica).as_str()));
        let latest = name.parse::<RegionName>().ok();
        let latest = latest.and_then(|name| regions.member(regions.replica(&name)?));
        let found = latest.or(exact).cloned();
        found.ok_or_else(|| MembersRefused::NoSuchRegion(name.to_owned()))
    }

    /// Lets a region leave.
    pub async fn drain(&self, name: &str) -> Result<MemberStatus, MembersRefused> {
        let member = self.member_named(name)?;
        let catalog = self.catalog();
        let shown = catalog.regions.shown(member.replica);
        let idle = || changing(&catalog).map_or(Ok(()), |who| Err(MembersRefused::UnderWay(who)));
        if member.state == MemberState::Joining {
            idle()?;
        }
        let change = catalog
            .regions
            .change(member.replica, MemberState::Draining, 0)?;
        idle()?;
        if let Some(agreed) = &catalog.declared_topology {
            let rest = agreed.declared_topology.without(&member.region);
            rest.check()
                .map_err(|why| MembersRefused::NeededByTopology {
                    region: shown.clone(),
                    why,
                })?;
        }
        self.check_leads(&catalog, &member, &shown).await?;
        let now = self.host.clock.timestamp();
        self.propose_change(Command::Member { now, change }).await?;
        Ok(self.status_of(member.replica))
    }

    /// Lets a region that was leaving stay.
    pub async fn cancel_drain(&self, name: &str) -> Result<MemberStatus, MembersRefused> {
        let member = self.member_named(name)?;
        if member.state == MemberState::Joining {
            let refused = ChangeRefused::NoWay {
                region: name.to_owned(),
                from: MemberState::Joining,
                to: MemberState::Active,
            };
            return Err(refused.into());
        }
        self.change_member(member.replica, MemberState::Active, 0)
            .await?;
        Ok(self.status_of(member.replica))
    }

    fn status_of(&self, replica: ReplicaId) -> MemberStatus {
        let catalog = self.catalog();
        let known = catalog.regions.member(replica).cloned();
        let member = known.unwrap_or_else(|| Member {
            replica,
            region: self.raft.identity.region.clone(),
            state: MemberState::Active,
            revision: 0,
            last: 0,
            removed_by: None,
            announced_at: None,
        });
        self.member_status(&catalog, &member)
    }
}

/// A member that is changing at this moment, in words.
pub(crate) fn changing(catalog: &Catalog) -> Option<String> {
    let regions = &catalog.regions;
    regions.present().find_map(|member| match member.state {
        MemberState::Joining => Some(format!("{} is joining", regions.shown(member.replica))),
        MemberState::Draining => Some(format!("{} is draining", regions.shown(member.replica))),
        MemberState::Active | MemberState::Retired => None,
    })
}

pub(crate) fn shown_state(state: MemberState) -> Shown {
    match state {
        MemberState::Joining => Shown::Joining,
        MemberState::Active => Shown::Active,
        MemberState::Draining => Shown::Draining,
        MemberState::Retired => Shown::Retired,
    }
}
