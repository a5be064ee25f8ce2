//! How the agreement stands, for people, the operator and metrics.

use std::time::Duration;

use atoll_api::http::MajorityStatus;
use atoll_core::{CollectionName, CollectionSpec, ReplicaId};
use atoll_store::Catalog;

use super::Consensus;
use atoll_node_raft::write_error::WriteError;

/// A consensus write waits for several local commits, which then exceed the default timeout.
const TOO_SLOW_SYNC: Duration = Duration::from_secs(2);

impl Consensus {
    /// `None` in a store that leaves nothing to the majority.
    pub(crate) fn majority_status(&self) -> Option<MajorityStatus> {
        let catalog = self.raft.catalog();
        let (agreement, members) = (&catalog.agreement, &catalog.regions);
        if !agreement.is_needed(members, &catalog.claims) {
            return None;
        }
        let mut status = MajorityStatus::default();
        if self.has_majority(&catalog) {
            status.problem =
                local_problem(self, &catalog).or_else(|| progress_problem(self, &catalog));
            status.available = status.problem.is_none() && agreement.term().is_some();
        }
        status.stalled = names(&catalog, self.monitor.health().stalled);
        status.leader = agreement.term().map(|term| members.shown(term.leader));
        status.term = agreement.term().map_or(0, |term| term.number);
        status.voters = names(&catalog, agreement.electors(members));
        status.missing = self.missing_voters(&catalog);
        Some(status)
    }

    /// Whether a quorum is reachable, and nothing shows that it has stopped committing.
    pub(crate) fn has_working_majority(&self, catalog: &Catalog) -> bool {
        self.has_majority(catalog)
            && self.raft.group.can_commit()
            && progress_problem(self, catalog).is_none()
    }

    pub(crate) fn has_majority(&self, catalog: &Catalog) -> bool {
        (catalog.agreement).is_quorum(&catalog.regions, |voter| self.hears(catalog, voter))
    }

    pub(super) fn missing_voters(&self, catalog: &Catalog) -> Vec<String> {
        let voters = catalog.agreement.electors(&catalog.regions).into_iter();
        names(catalog, voters.filter(|voter| !self.hears(catalog, *voter)))
    }

    /// Why the majority has not taken a collection over yet, or not given it back.
    pub(crate) fn unsettled_majority(catalog: &Catalog, spec: &CollectionSpec) -> Option<String> {
        let wanted = spec.rules.by_majority;
        if catalog.agreement.holds(&spec.name) == wanted {
            return None;
        }
        let differs =
            |one: &ReplicaId| catalog.claims.majority(*one).contains(&spec.name) != wanted;
        let members = catalog.regions.present().map(|member| member.replica);
        Some(match names(catalog, members.filter(differs)).as_slice() {
            [] => "a majority of regions has not committed the change yet".into(),
            others => format!(
                "writes.at still has a different value in {}",
                others.join(", ")
            ),
        })
    }
}

/// A fault of this region. Being read-only, joining or leaving is not a fault.
fn local_problem(consensus: &Consensus, catalog: &Catalog) -> Option<String> {
    use WriteError::{Behind, ClockSkew, DiskFull, Failed};
    if !consensus.raft.group.can_commit() {
        return Some("the region has no Raft quorum, or this node's disk is stalled".into());
    }
    if consensus.raft.group.disk().sustained_high_latency() >= Some(TOO_SLOW_SYNC) {
        return Some("disk syncs on the region's leader take seconds".into());
    }
    if let Err(error @ (Behind { .. } | ClockSkew { .. } | DiskFull(_) | Failed(_))) =
        consensus.admission.may_originate()
    {
        return Some(error.to_string());
    }
    if consensus.rollback.rolled_back().is_some() {
        return Some("the region started from a stale data directory".into());
    }
    let mut collections = catalog.agreement.scope()?.collections.iter();
    let voters = catalog.agreement.electors(&catalog.regions);
    // A collection that most voters have removed stays in scope until the last member has removed it too.
    let is_expected = |name: &CollectionName| {
        let others = voters
            .iter()
            .filter(|voter| **voter != consensus.raft.replica());
        let declaring = others.filter(|voter| catalog.claims.majority(**voter).contains(name));
        2 * declaring.count() >= voters.len()
    };
    let missing =
        collections.find(|&name| !catalog.collections.contains_key(name) && is_expected(name))?;
    Some(format!(
        "the region's configuration lacks collection {missing}"
    ))
}

fn progress_problem(consensus: &Consensus, catalog: &Catalog) -> Option<String> {
    let (agreement, health) = (&catalog.agreement, consensus.monitor.health());
    let leader = agreement.term()?.leader;
    let works = |voter| consensus.hears(catalog, voter) && !health.stalled.contains(&voter);
    if health.stalled.contains(&leader) || !agreement.is_quorum(&catalog.regions, works) {
        let stalled = names(catalog, health.stalled).join(" and ");
        return Some(format!("acknowledgements from {stalled} are overdue"));
    }
    let leader = catalog.regions.shown(leader);
    health
        .requests_fail
        .then(|| format!("requests to the leader, {leader}, keep timing out"))
}

fn names(catalog: &Catalog, replicas: impl IntoIterator<Item = ReplicaId>) -> Vec<String> {
    let mut names = Vec::from_iter(replicas.into_iter().map(|one| catalog.regions.shown(one)));
    names.sort_unstable();
    names
}
