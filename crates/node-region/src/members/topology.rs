//! Declaring the topology: everything that can be wrong is found before the topology is written.

use std::collections::BTreeMap;
use std::time::Duration;

use atoll_api::http::{
    MemberList, TopologyDeclaration, TopologyPlan, TopologyRegion, TopologyStatus,
};
use atoll_api::manifest;
use atoll_core::topology::{DeclaredTopology, LinkedRegion, Mention, Role, TopologyRefused};
use atoll_core::{RegionName, StoreId};
use atoll_replication::steps::{self, Step};
use atoll_replication::topology;
use atoll_store::region::NotChanged;
use atoll_store::{Catalog, Command};
use futures_util::future;

use super::{MembersRefused, changing};
use crate::member_view::role_in_api;
use crate::node::LocalRegion;
use crate::peers::ALIVE_WITHIN;
use crate::peers::declared::Declared;
use crate::remote::ask_any;

/// For one region's answer. One that is to join may not have started: whoever declares waits that long.
const ANSWER_WITHIN: Duration = Duration::from_secs(2);

impl LocalRegion {
    /// The topology, and who was not yet heard to know of it.
    pub fn topology(&self) -> TopologyStatus {
        let catalog = self.catalog();
        let Some(agreed) = &catalog.declared_topology else {
            return self.configured();
        };
        let declared_topology = &agreed.declared_topology;
        let region = |region: &LinkedRegion| TopologyRegion {
            name: region.name.clone().into(),
            role: role_in_api(region.role),
            endpoints: self.endpoints(&catalog, &region.name),
        };
        let topology = declared_topology
            .topology
            .clone()
            .map(manifest::RegionName::from);
        TopologyStatus {
            revision: declared_topology.revision,
            topology: Some(topology.into()),
            regions: declared_topology.regions.iter().map(region).collect(),
            unheard: self.unheard(&catalog, false),
        }
    }

    /// Before any was declared: what the configuration says.
    fn configured(&self) -> TopologyStatus {
        let peers = self.host.config.peers.iter();
        let peers = peers.map(|peer| (&peer.region, manifest::Role::Leader, peer.addresses()));
        let me = std::iter::once((&self.host.config.region, self.host.config.role, Vec::new()));
        let region = |(name, role, endpoints): (&String, manifest::Role, Vec<String>)| {
            Some(TopologyRegion {
                name: name.parse().ok()?,
                role,
                endpoints,
            })
        };
        TopologyStatus {
            revision: 0,
            topology: None,
            regions: me.chain(peers).filter_map(region).collect(),
            unheard: Vec::new(),
        }
    }

    /// Members that were not heard to have the current topology's entry; with `alive`, only those that were heard
    /// of lately.
    fn unheard(&self, catalog: &Catalog, alive: bool) -> Vec<String> {
        let Some(agreed) = &catalog.declared_topology else {
            return Vec::new();
        };
        let now = self.host.clock.elapsed();
        let lags = |replica| !self.durable_at(replica).covers(agreed.dot);
        let is_alive = |replica| {
            let heard = self.peers.heard_at(replica);
            heard.is_some_and(|at| now.saturating_sub(at) < ALIVE_WITHIN)
        };
        let members = catalog.regions.present().map(|member| member.replica);
        members
            .filter(|&replica| lags(replica) && (!alive || is_alive(replica)))
            .map(|replica| catalog.regions.shown(replica))
            .collect()
    }

    /// Declares the topology.
    pub async fn declare(
        &self,
        declaration: TopologyDeclaration,
    ) -> Result<TopologyStatus, MembersRefused> {
        let declared_topology = self.checked(declaration).await?;
        let now = self.host.clock.timestamp();
        self.propose_change(Command::DeclaredTopology {
            now,
            declared_topology,
        })
        .await?;
        Ok(self.topology())
    }

    /// What declaring it would do.
    pub async fn plan(
        &self,
        declaration: TopologyDeclaration,
    ) -> Result<TopologyPlan, MembersRefused> {
        let declared_topology = self.checked(declaration).await?;
        let catalog = self.catalog();
        let new = in_replication(&declared_topology)?;
        // Before any was declared, all regions go by their configurations.
        let old = match (&catalog.declared_topology, &self.members.declared) {
            (Some(agreed), _) => Some(in_replication(&agreed.declared_topology)?),
            (None, Declared::Topology(configured)) => Some(configured.clone()),
            (None, Declared::Fixed(_)) => None,
        };
        let steps: Vec<String> = match old {
            Some(old) => {
                let steps = steps::plan(&old, &new, false);
                let steps = steps.map_err(|e| MembersRefused::UnderWay(e.to_string()))?;
                steps.iter().map(ToString::to_string).collect()
            }
            None => {
                let links = new.links().into_iter();
                let add = links.map(|(from, to, carries)| Step::Add { from, to, carries });
                let add = add.map(|step| step.to_string());
                add.chain(["drop the other links of the nodes' configurations".to_owned()])
                    .collect()
            }
        };
        Ok(TopologyPlan {
            revision: declared_topology.revision,
            steps,
        })
    }

    /// The topology that is declared, when nothing speaks against it.
    async fn checked(
        &self,
        declaration: TopologyDeclaration,
    ) -> Result<DeclaredTopology, MembersRefused> {
        let catalog = self.catalog();
        let declared_topology = self.topology_of(&catalog, declaration)?;
        for region in &declared_topology.regions {
            for endpoint in &region.endpoints {
                let fits = self.host.config.check_scheme(endpoint);
                fits.map_err(|why| MembersRefused::Incomplete(format!("{}: {why}", region.name)))?;
            }
        }
        let checked =
            declared_topology.check_after(catalog.declared_topology.as_ref(), &catalog.regions);
        checked.map_err(NotChanged::from)?;
        if let Some(other) = changing(&catalog) {
            return Err(MembersRefused::UnderWay(other));
        }
        if let Some(region) = self.unheard(&catalog, true).first() {
            let what = format!("{region} has not received the latest topology yet");
            return Err(MembersRefused::UnderWay(what));
        }
        let asked = declared_topology.regions.iter().map(|region| async move {
            let dialer = self.host.dialer_to(&region.name);
            let answer = ask_any(&region.endpoints, &dialer, ANSWER_WITHIN).await;
            if answer.is_none() {
                tracing::warn!(region = %region.name, "region is unreachable; declaring it without verifying its endpoints");
            }
            answer.map(|list| (region, list))
        });
        let answers: Vec<_> = future::join_all(asked)
            .await
            .into_iter()
            .flatten()
            .collect();
        check_answers(self.raft.identity.store, &answers)?;
        Ok(declared_topology)
    }

    fn topology_of(
        &self,
        catalog: &Catalog,
        declaration: TopologyDeclaration,
    ) -> Result<DeclaredTopology, MembersRefused> {
        let TopologyDeclaration {
            revision,
            topology,
            regions,
        } = declaration;
        let now = catalog
            .declared_topology
            .as_ref()
            .map_or(0, |agreed| agreed.declared_topology.revision);
        let region = |region: TopologyRegion| {
            let name = RegionName::from(region.name);
            LinkedRegion {
                endpoints: if region.endpoints.is_empty() {
                    self.endpoints(catalog, &name)
                } else {
                    region.endpoints
                },
                role: match region.role {
                    manifest::Role::Leader => Role::Leader,
                    manifest::Role::ReadOnly => Role::ReadOnly,
                },
                name,
            }
        };
        let regions: Vec<LinkedRegion> = regions.into_iter().map(region).collect();
        if !regions.is_empty() && regions.iter().all(|region| region.role == Role::ReadOnly) {
            let nobody = "every region is ReadOnly, so the store could not accept writes; give at least one region the role Leader";
            return Err(MembersRefused::Incomplete(nobody.into()));
        }
        let names: Vec<_> = regions
            .iter()
            .map(|region| region.name.clone().into())
            .collect();
        let topology = topology
            .to_topology(&names)
            .map_err(|missing| MembersRefused::Incomplete(missing.to_string()))?
            .map(RegionName::from);
        Ok(DeclaredTopology {
            revision: revision.unwrap_or(now) + 1,
            topology,
            regions,
        })
    }
}

/// Whether those that answered are who they are said to be.
fn check_answers(
    store: StoreId,
    answers: &[(&LinkedRegion, MemberList)],
) -> Result<(), MembersRefused> {
    let mut seen: BTreeMap<&str, &RegionName> = BTreeMap::new();
    for (region, list) in answers {
        let endpoint = || region.endpoints.first().cloned().unwrap_or_default();
        if list.store != store.to_string() {
            return Err(MembersRefused::OtherStore {
                region: region.name.clone(),
                endpoint: endpoint(),
                store: list.store.clone(),
            });
        }
        if let Some(first) = seen.insert(&list.replica, &region.name) {
            return Err(MembersRefused::ReplicaTwice {
                first: first.clone(),
                second: region.name.clone(),
                replica: list.replica.clone(),
            });
        }
        if list.region != region.name.as_str() {
            return Err(MembersRefused::OtherRegion {
                region: region.name.clone(),
                endpoint: endpoint(),
                found: list.region.clone(),
            });
        }
    }
    Ok(())
}

fn in_replication(
    declared_topology: &DeclaredTopology,
) -> Result<topology::CheckedTopology, MembersRefused> {
    let topology = topology::CheckedTopology::try_from(declared_topology);
    topology.map_err(|bad| MembersRefused::Incomplete(bad.to_string()))
}

/// The reason by which a topology is refused, for the one mapping to HTTP.
pub fn reason(refused: &TopologyRefused) -> atoll_api::http::Reason {
    use atoll_api::http::Reason;
    match refused {
        TopologyRefused::Moved { .. } => Reason::ChangeUnderWay,
        TopologyRefused::UnknownRegion {
            at: Mention::Hub, ..
        } => Reason::HubNotARegion,
        TopologyRefused::UnknownRegion { .. } | TopologyRefused::MemberLeftOut(_) => {
            Reason::UnknownRegion
        }
        TopologyRefused::Unreachable { .. } => Reason::UnreachableRegion,
        TopologyRefused::NoRegions
        | TopologyRefused::RegionTwice(_)
        | TopologyRefused::RingOrder(_)
        | TopologyRefused::BadLink(..) => Reason::InvalidTopology,
    }
}
