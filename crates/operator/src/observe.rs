//! What is there: the objects of each region, and what its nodes say.
//!
//! Plain data, so that plans can be made of worlds that tests write down. [`crate::ask`] fills in what nodes
//! say, [`objects`] what the cache has.

pub(crate) mod objects;
mod partition;

use std::collections::BTreeMap;

use atoll_api::diagnosis::has_lost_its_majority;
use atoll_api::http::{
    BackupStatus, ClockState, ComparedStatus, ConnectivityState, Finding, JoinProgress, LinkStatus,
    MemberState, MemberStatus, NodeStatus, RecoveryStatus, RetentionStatus, RulesStatus, TlsStatus,
    TopologyStatus,
};
use atoll_api::manifest::{
    ByteSize, CollectionDefinition, CollectionName, DataType, NodeTemplate, RegionName, TimeSpan,
};
use serde::{Deserialize, Serialize};

/// From this level on, a store lets regions go and takes them back by itself.
pub(crate) const RECOVERS_FROM_LEVEL: u8 = 3;

/// Versions that know this level write archives.
pub(crate) const ARCHIVES_FROM_LEVEL: u8 = 7;

/// All that was seen of one store.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Observed {
    /// By name: those declared, and those with objects here.
    pub regions: BTreeMap<RegionName, RegionSeen>,
    /// What is wrong, worst first, by the views of all regions; absent when none could be asked.
    #[serde(skip)]
    pub findings: Option<Vec<Finding>>,
    /// The regions that `findings` does not cover, because their response was missing or incomplete.
    #[serde(skip)]
    pub unreported: Vec<String>,
    /// The status of regions that the operator cannot reach, as other regions report it.
    #[serde(skip)]
    pub relayed: BTreeMap<RegionName, NodeReport>,
    /// Whether a node has just started.
    #[serde(skip)]
    pub has_new_node: bool,
    /// What came of declaring its users; absent when that is not known.
    #[serde(skip)]
    pub access: Option<AccessSeen>,
}

/// How far a store is with `spec.access`.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct AccessSeen {
    /// Whether all regions that answer are closed; absent if none does.
    pub closed: Option<bool>,
    /// Whether the store has users, issuers or required authentication.
    pub is_used: bool,
    /// The regions that still grant revoked access, each with the first revocation that it lacks.
    pub unrevoked: BTreeMap<RegionName, String>,
    /// The regions whose access rules could not be read.
    pub unknown: Vec<RegionName>,
    /// Whether those regions are all in other clusters, and receive changes through replication.
    pub unknown_are_connected: bool,
    /// Why it is not as declared.
    pub waits: Option<String>,
    /// Whether more will come of looking again soon.
    pub is_under_way: bool,
}

/// What was seen of one region.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase", default)]
pub struct RegionSeen {
    /// Its objects in this cluster; absent: none yet, or it runs elsewhere.
    pub objects: Option<RegionObjects>,
    /// Whether configurations or volumes of it are here: then it was made before.
    pub was_made: bool,
    /// Whether it was made to join a store that was there; absent when nothing says so.
    pub joined: Option<bool>,
    /// Whether volumes of it are here that may hold data: then nobody else may have it.
    pub has_volumes: bool,
    /// Claims without a StatefulSet that never got a volume: they hold nothing, and ask for what was declared once.
    pub empty_claims: Vec<ClaimSeen>,
    /// What is left of nodes whose StatefulSet was deleted, and goes, such as `Pod shop-eu-0`: new nodes would take it
    /// for their own.
    pub remains: Option<String>,
    /// What its nodes say.
    pub answer: Answer,
}

/// A region's StatefulSet, pods and volumes.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase", default)]
pub struct RegionObjects {
    /// The StatefulSet's uid.
    pub uid: String,
    /// Nodes that the StatefulSet has.
    pub replicas: u8,
    /// What volumes are made with.
    pub template: ClaimTemplate,
    /// Whether its pods get default requests.
    pub has_defaults: bool,
    /// The revision that pods made now have; absent while the API server has not said.
    pub update_revision: Option<String>,
    /// The pods, by ordinal.
    pub pods: Vec<PodSeen>,
    /// The volume claims, by ordinal.
    pub claims: Vec<ClaimSeen>,
}

/// What volumes are made with.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct ClaimTemplate {
    /// Their size.
    pub size: Option<ByteSize>,
    /// Their storage class; absent: the cluster's own.
    pub class: Option<String>,
    /// Whether their claims say if they were ever used.
    pub is_marked: bool,
}

impl ClaimTemplate {
    /// As it is declared.
    #[must_use]
    pub fn of(template: &NodeTemplate) -> Self {
        let storage = template.storage.as_ref();
        ClaimTemplate {
            size: storage.and_then(|storage| storage.size),
            class: storage.and_then(|storage| storage.storage_class_name.clone()),
            is_marked: true,
        }
    }
}

/// A pod.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase", default)]
pub struct PodSeen {
    /// Which of the region's nodes it is.
    pub ordinal: u8,
    /// Its uid.
    pub uid: String,
    /// Its address, once it has one.
    pub ip: Option<String>,
    /// Whether it takes requests.
    pub is_ready: bool,
    /// Whether it is on its way out.
    pub is_leaving: bool,
    /// Its revision.
    pub revision: String,
    /// Why it does not run, in words.
    pub trouble: Option<String>,
    /// The machine that it runs on.
    pub machine: Option<String>,
    /// What happened to it.
    pub fates: Vec<Fate>,
    /// What it said when it failed last.
    pub last_words: Option<String>,
}

/// What happened to a pod, as far as Kubernetes tells.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Fate {
    /// Its machine does not answer any more.
    MachineAway,
    /// It is moved away from its machine, as when that is drained.
    Evicted,
    /// Its machine had not enough memory, or disk, for all its pods.
    PushedOut,
    /// It took more memory than it may, and was started again; with the time.
    OutOfMemory(String),
    /// It ended with this exit code, and was started again; with the time.
    Ended(i32, String),
}

/// A volume claim.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase", default)]
pub struct ClaimSeen {
    /// Its name.
    pub name: String,
    /// Its uid.
    pub uid: String,
    /// What it asks for.
    pub wanted: Option<ByteSize>,
    /// What it has.
    pub has: Option<ByteSize>,
    /// Whether there is a volume.
    pub is_bound: bool,
    /// Whether there never was one.
    pub is_unbound: bool,
    /// Whether a region that began has used it; absent for claims that do not say.
    pub is_used: Option<bool>,
    /// Whether it is on its way out.
    pub is_leaving: bool,
}

/// What a region's nodes say.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub enum Answer {
    /// There is nobody to ask yet.
    #[default]
    Nobody,
    /// Nobody answered. That says nothing about whether the region lives.
    Silent(String),
    /// One did.
    NodeReport(Box<NodeReport>),
}

/// What a region's node says.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase", default)]
pub struct NodeReport {
    /// How far its region is as a member of the store.
    pub state: Option<MemberState>,
    /// How far it is while it joins.
    pub join: Option<JoinProgress>,
    /// Where the node that leads is.
    pub leader: Option<String>,
    /// Nodes that lost their data, while there is no leader.
    pub emptied: Vec<String>,
    /// The program's version.
    pub version: String,
    /// The greatest lag of the links into it, in seconds.
    pub lag_seconds: f64,
    /// Whether all that any region was last heard to have is everywhere.
    pub is_converged: bool,
    /// Whether there is a way between all regions.
    pub connectivity: Option<ConnectivityState>,
    /// Of a partition: who hears whom.
    pub sides: Vec<Vec<String>>,
    /// Its roll-back window; absent in a version that has none.
    pub rollback_window: Option<TimeSpan>,
    /// The pages that may call it; absent when its version takes none.
    pub browser_origins: Option<Vec<atoll_api::manifest::Origin>>,
    /// What it has applied, by origin.
    pub vector: atoll_api::http::Vector,
    /// The time until the level rises, once nobody is waited for.
    pub level_seconds_left: Option<f64>,
    /// The store's level; 0 in a version that has none.
    pub level: u8,
    /// The greatest level that its version knows.
    pub newest_level: u8,
    /// What it keeps; absent in a version that keeps everything.
    pub retention: Option<RetentionStatus>,
    /// Its last recovery.
    pub recovery: Option<RecoveryStatus>,
    /// The archive, where it was told of one.
    pub backup: Option<BackupStatus>,
    /// Absent without an archive, and below level 8.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backup_policy: Option<atoll_api::manifest::BackupPolicy>,
    /// Absent without a limit, and below level 10.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bandwidth_limit: Option<atoll_api::manifest::ByteSize>,
    /// How far it is with taking the store's first data from an archive.
    pub restoring: Option<String>,
    /// The completed restore, if this region read the archive.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restore: Option<atoll_api::manifest::ArchiveRestore>,
    /// What it has found by comparing; absent in a version that does not.
    pub compared: Option<ComparedStatus>,
    /// Its clock.
    pub clock: Option<ClockState>,
    /// Its certificates.
    pub tls: Option<TlsStatus>,
    /// Its collections.
    pub collections: Vec<CollectionDefinition>,
    /// The names of those that it is indexing.
    pub indexing: Vec<String>,
    /// How their rules stand.
    pub rules: Vec<RulesStatus>,
    /// The members of the store, as it knows them.
    pub members: Vec<MemberStatus>,
    /// Its nodes.
    pub nodes: Vec<NodeStatus>,
    /// The links into it.
    pub links: Vec<LinkStatus>,
    /// The topology, as it knows it.
    pub topology: Option<TopologyStatus>,
    /// Conflicts that it found since it started.
    pub conflicts: Option<f64>,
}

impl NodeReport {
    /// Whether its version has this type. One that lacks it would refuse a whole list of collections.
    pub(crate) fn knows(&self, data_type: DataType) -> bool {
        self.newest_level.max(1) >= data_type.level()
    }

    /// A collection as it has it.
    pub(crate) fn collection(&self, name: &CollectionName) -> Option<&CollectionDefinition> {
        self.collections.iter().find(|has| has.name == *name)
    }

    /// Whether its region can never have a leader again: most of its nodes have lost their data.
    pub(crate) fn has_lost_its_majority(&self) -> bool {
        self.leader.is_none() && has_lost_its_majority(&self.emptied, &self.nodes)
    }

    /// Whether its region is as the others are, or at most so far behind. A lag counts only while every region is
    /// heard of: of one that was never heard, it is the time since somebody began to listen.
    pub(crate) fn is_in_step(&self, lag_seconds_max: f64) -> bool {
        let hears_of_all = self
            .connectivity
            .is_some_and(|state| state != ConnectivityState::Partitioned);
        self.is_converged || (hears_of_all && self.lag_seconds <= lag_seconds_max)
    }
}

impl RegionSeen {
    /// What its nodes say, when they do.
    #[must_use]
    pub fn said(&self) -> Option<&NodeReport> {
        match &self.answer {
            Answer::NodeReport(said) => Some(said),
            Answer::Nobody | Answer::Silent(_) => None,
        }
    }

    /// Whether it answers and takes part in the store.
    #[must_use]
    pub fn is_active(&self) -> bool {
        self.said()
            .is_some_and(|said| said.state.is_none_or(|state| state == MemberState::Active))
    }
}

impl ClaimSeen {
    /// Whether there may be data behind it.
    pub(crate) fn may_hold_data(&self) -> bool {
        !self.is_unbound && self.is_used != Some(false)
    }
}

impl Observed {
    /// Whether nodes start or are restarted, with nothing wrong that Kubernetes knows of.
    pub(crate) fn is_starting(&self) -> bool {
        let objects = || {
            self.regions
                .values()
                .filter_map(|seen| seen.objects.as_ref())
        };
        let pods = || objects().flat_map(|objects| &objects.pods);
        let is_amiss =
            |pod: &PodSeen| pod.trouble.is_some() || (!pod.is_ready && !pod.fates.is_empty());
        let is_short = objects().any(|objects| {
            objects.pods.iter().filter(|pod| pod.is_ready).count() < usize::from(objects.replicas)
        });
        (self.has_new_node || is_short) && !pods().any(is_amiss)
    }

    /// The region that writes the archive: the one that is `named`, unless it does not and another stands in.
    pub(crate) fn archive_writer<'a>(&'a self, named: &'a RegionName) -> &'a RegionName {
        let writes = |region: &&RegionName| {
            let backup = self.said(region).and_then(|said| said.backup.as_ref());
            backup.is_some_and(|backup| backup.from.is_some())
        };
        let mut regions = [named].into_iter().chain(self.regions.keys());
        regions.find(writes).unwrap_or(named)
    }

    /// Whether the store is yet to get the data that it begins with, as far as this cluster's volumes and nodes tell.
    pub(crate) fn is_empty(&self) -> bool {
        self.regions.values().all(|seen| !seen.has_volumes)
            || self.answering().any(|(_, said)| said.restoring.is_some())
    }

    /// Regions that have nodes are silent, not gone, when nobody could ask them.
    pub(crate) fn nobody_was_asked(&mut self, why: &str) {
        for seen in self.regions.values_mut() {
            let pods = seen.objects.as_ref().map(|objects| &objects.pods);
            if pods.is_some_and(|pods| pods.iter().any(|pod| pod.ip.is_some())) {
                seen.answer = Answer::Silent(why.to_owned());
            }
        }
    }

    /// What a region says, when it answers.
    #[must_use]
    pub fn said(&self, region: &RegionName) -> Option<&NodeReport> {
        self.regions.get(region).and_then(RegionSeen::said)
    }

    /// The regions that answer, with what they say.
    pub fn answering(&self) -> impl Iterator<Item = (&RegionName, &NodeReport)> {
        let regions = self.regions.iter();
        regions.filter_map(|(name, seen)| Some((name, seen.said()?)))
    }

    /// The present life of a region, as the others or it itself know it: the one that is furthest in its life,
    /// because news of it may not have arrived everywhere.
    #[must_use]
    pub fn member(&self, region: &RegionName) -> Option<&MemberStatus> {
        // One that reads an archive has the members of that archive's store.
        let lists = self
            .answering()
            .filter(|(_, said)| said.restoring.is_none())
            .map(|(_, said)| &said.members);
        let last = lists.filter_map(|members| {
            members
                .iter()
                .rfind(|member| member.region == region.as_str())
        });
        last.max_by_key(|member| member.state as u8)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Caught: the lag alone, which is 0 over a link that never opened.
    #[test]
    fn a_region_that_does_not_hear_of_all_is_not_in_step_however_small_its_lag() {
        let said = |connectivity, is_converged| NodeReport {
            connectivity,
            is_converged,
            lag_seconds: 0.0,
            ..NodeReport::default()
        };
        assert!(said(Some(ConnectivityState::Connected), false).is_in_step(1.0));
        assert!(!said(Some(ConnectivityState::Partitioned), false).is_in_step(1.0));
        assert!(!said(None, false).is_in_step(1.0));
        assert!(said(None, true).is_in_step(1.0), "the only region");
    }
}
