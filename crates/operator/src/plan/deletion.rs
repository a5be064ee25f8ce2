//! Decides the next step for a deleted Collection that has the operator's finalizer. Pure.
//!
//! - A drop needs a readable object with a deletion timestamp and `Delete`, which is the only owner of the data.
//! - A drop voids every write that has not seen the drop. The finalizer therefore stays until all regions have applied every drop
//!   that may have been committed, so that nobody can recreate the collection earlier.
//! - Each request is recorded in the object before it is sent, because the response can be lost and the operator can restart.
//! - With several clusters, only the object in the first writable region's cluster causes a drop. Other clusters can only prevent one.

use std::collections::BTreeMap;
use std::time::Duration;

use atoll_api::http::{MajorityStatus, MemberState, RecoveryPhase, Vector};
use atoll_api::manifest::{CollectionDefinition, CollectionDeletionPolicy, RegionName};
use serde::{Deserialize, Serialize};

use crate::cache::collections::CollectionObject;
use crate::names::DROP_PROGRESS;
use crate::observe::{NodeReport, Observed};
use crate::validate::Declared;

const DROPS_FROM_LEVEL: u8 = 9;
/// How long a connected cluster waits for the drop of the cluster that drops collections.
const FOREIGN_DROP_WAIT: Duration = Duration::from_secs(60);

/// The next step of a deletion.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum DeletionStep {
    /// Remove the finalizer and keep the data, for this reason.
    Skip(String),
    /// Send the drop to these regions in turn, until one accepts.
    Drop(Vec<RegionName>),
    /// Wait for this.
    Wait(String),
    /// Wait until somebody does this.
    Blocked(String),
    /// Remove the finalizer: no region has the data any more.
    Done,
}

/// The drop requests that were sent for one object. Stored in the annotation [`DROP_PROGRESS`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DropProgress {
    /// The object's uid, because annotations are copied with manifests.
    uid: String,
    pub(crate) requests: BTreeMap<RegionName, DropRequest>,
}

/// The outcome of the requests to one region.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum DropRequest {
    /// The region may or may not have committed a drop.
    Unknown,
    /// If the region has committed a drop, this vector covers the drop.
    Bounded(Vector),
    /// The region has committed a drop, which this vector covers.
    Committed(Vector),
}

/// The inputs of the decision. Objects must come from the API server, not from the cache.
pub(crate) struct Deletion<'a> {
    pub(crate) object: &'a CollectionObject,
    /// All Collections of the store.
    pub(crate) siblings: &'a [CollectionObject],
    pub(crate) declared: &'a Declared,
    pub(crate) observed: &'a Observed,
    /// Why no drop may be sent at the moment.
    pub(crate) postponed: Option<&'a str>,
    /// How long this operator has known of the deletion.
    pub(crate) age: Duration,
}

impl Deletion<'_> {
    /// Updates `progress` from the regions' reports, and returns the next step.
    pub(crate) fn next(&self, progress: &mut DropProgress) -> DeletionStep {
        if self.object.deletes_data
            && !self.declared.drops_collections()
            && progress.requests.is_empty()
        {
            return self.await_foreign_drop();
        }
        let (regions, retained) = (self.regions(), self.reason_to_retain());
        progress
            .requests
            .retain(|region, _| self.is_in_store(region));
        for (region, request) in &mut progress.requests {
            self.resolve(region, request, retained.is_some());
        }
        if retained.is_none() {
            if let Err(error) = &self.object.parsed {
                return DeletionStep::Blocked(format!(
                    "this version of the operator cannot read the object ({error}): correct the object"
                ));
            }
            let targets = self.targets(progress);
            if !targets.is_empty() {
                // Only a receipt proves that a veto comes too late: a rebuilt region also lacks the collection.
                let is_confirmed = progress.committed().next().is_some();
                return self
                    .obstacle(&targets)
                    .or_else(|| self.veto().filter(|_| !is_confirmed))
                    .unwrap_or(DeletionStep::Drop(targets));
            }
        }
        let is_pending = |region: &&RegionName| {
            !self.has_applied(region, progress)
                || retained.is_none() && self.may_have_data(region, progress)
        };
        let mut pending = Vec::from_iter(
            regions
                .into_iter()
                .chain(progress.requests.keys())
                .filter(is_pending)
                .map(RegionName::as_str),
        );
        pending.sort_unstable();
        pending.dedup();
        if !pending.is_empty() {
            return DeletionStep::Wait(format!(
                "waiting for these regions to confirm the drop: {}",
                pending.join(", ")
            ));
        }
        let is_dropped = progress.committed().next().is_some()
            || !progress.requests.is_empty() && self.definitions().next().is_none();
        retained
            .filter(|_| !is_dropped)
            .map_or(DeletionStep::Done, DeletionStep::Skip)
    }

    /// Keeps the name taken while another cluster's drop may be on its way, which would void the writes to a recreated collection.
    fn await_foreign_drop(&self) -> DeletionStep {
        let mut pending = self.regions();
        pending.retain(|region| {
            self.is_here(region)
                && self
                    .report(region)
                    .is_none_or(|report| self.definition(report).is_some())
        });
        let lag_seconds_max = self
            .declared
            .manifest
            .objectives
            .max_lag
            .as_duration()
            .as_secs_f64();
        let is_current = |region: &&RegionName| {
            self.report(region)
                .is_some_and(|report| report.sides.is_empty() && report.is_in_step(lag_seconds_max))
        };
        if pending.is_empty() && self.definitions().next().is_none() {
            DeletionStep::Done
        } else if self.age >= FOREIGN_DROP_WAIT && pending.iter().all(is_current) {
            DeletionStep::Skip(
                "collections are dropped by the cluster of the first writable region".to_owned(),
            )
        } else {
            DeletionStep::Wait("waiting for a drop by the cluster of the first writable region, for one minute or until all regions are connected".to_owned())
        }
    }

    fn reason_to_retain(&self) -> Option<String> {
        let object = self.object;
        if !object.deletes_data {
            return Some("deletionPolicy is Retain".to_owned());
        }
        if !self.declared.drops_collections() {
            return Some(
                "collections are dropped by the cluster of the first writable region".to_owned(),
            );
        }
        // The type is immutable, so an object of another type has never owned this data.
        let other_type = self
            .definitions()
            .find(|has| has.data_type.name() != object.data_type);
        if let Some(has) = other_type.filter(|_| object.parsed.is_ok()) {
            return Some(format!(
                "the data belongs to a collection of type {}",
                has.data_type.name()
            ));
        }
        let owner = self.siblings.iter().find(|other| {
            other.collection == object.collection
                && !(other.is_deleted() && other.deletes_data)
                && (other.data_type == object.data_type || other.parsed.is_err())
        })?;
        Some(format!("Collection {} also declares it", owner.name()))
    }

    /// Learns the outcome of a request from the region's report.
    fn resolve(&self, region: &RegionName, request: &mut DropRequest, is_retained: bool) {
        let Some(report) = self.report(region) else {
            return;
        };
        // A region that has lost its volumes or was evicted has lost its drop, or has replayed the drop as a new entry.
        if request
            .vector()
            .is_some_and(|vector| !covers(&report.vector, vector))
        {
            *request = DropRequest::Unknown;
        }
        if *request == DropRequest::Unknown && (is_retained || self.definition(report).is_none()) {
            *request = DropRequest::Bounded(report.vector.clone());
        }
    }

    /// The regions to send a drop to. After the first drop, replication normally does the rest.
    fn targets(&self, progress: &DropProgress) -> Vec<RegionName> {
        let side = |region| self.observed.side(region).len();
        let reached = progress.committed().map(side).max();
        let mut targets = self.observed.writers(self.declared);
        targets.retain(|region| {
            let Some(report) = self
                .report(region)
                .filter(|report| self.definition(report).is_some())
            else {
                return false;
            };
            let is_caught_up = progress
                .vectors()
                .all(|vector| covers(&report.vector, vector));
            match progress.requests.get(*region) {
                Some(DropRequest::Committed(_)) => false,
                Some(DropRequest::Unknown) if is_caught_up => true,
                // Another cluster that still has the object declares the collection again after every drop.
                _ => reached.is_none_or(|reached| {
                    if is_caught_up {
                        self.is_here(region)
                    } else {
                        side(region) > reached
                    }
                }),
            }
        });
        targets.into_iter().cloned().collect()
    }

    /// Blocks the drop of a collection that another cluster is known to retain.
    fn veto(&self) -> Option<DeletionStep> {
        let mut remote = self
            .regions()
            .into_iter()
            .filter(|region| !self.is_here(region));
        let region = remote.find(|region| {
            let report = self
                .observed
                .said(region)
                .or(self.observed.relayed.get(*region));
            report
                .and_then(|report| self.definition(report))
                .is_some_and(|has| has.deletion_policy != Some(CollectionDeletionPolicy::Delete))
        })?;
        Some(DeletionStep::Blocked(format!(
            "region {region} retains the collection: apply the Collection with deletionPolicy Delete in that region's cluster, or run `atoll drop`"
        )))
    }

    /// All requests share one key, so that a delayed copy spares a recreated collection. The exception is a region of this cluster
    /// that has the collection again after the drop, and so needs another drop.
    pub(crate) fn idempotency_key(&self, region: &RegionName, progress: &DropProgress) -> String {
        let has_drop = self.report(region).is_some_and(|report| {
            progress.requests.values().any(|request| {
                matches!(request, DropRequest::Committed(drop) if covers(&report.vector, drop))
            })
        });
        match has_drop && self.is_here(region) {
            true => format!("drop-{}-{region}", self.object.uid()),
            false => format!("drop-{}", self.object.uid()),
        }
    }

    fn obstacle(&self, targets: &[RegionName]) -> Option<DeletionStep> {
        if let Some(why) = self.postponed {
            return Some(DeletionStep::Wait(why.to_owned()));
        }
        let (report, name) = (
            self.report(targets.first()?)?,
            self.object.collection.as_str(),
        );
        if report.level < DROPS_FROM_LEVEL {
            return Some(DeletionStep::Blocked(format!(
                "drops require feature level {DROPS_FROM_LEVEL}: upgrade every node"
            )));
        }
        let referrer = referrer_of(name, report)?;
        let message = format!(
            "collection {} has a foreign key to {name}, and must be dropped or changed first",
            referrer.name
        );
        let is_next = |other: &CollectionObject| {
            other.collection == referrer.name.as_str() && other.is_finalizing()
        };
        let mut chain = std::iter::successors(Some(referrer), |last| {
            referrer_of(last.name.as_str(), report)
        });
        let is_cycle = chain.nth(report.collections.len()).is_some();
        Some(match self.siblings.iter().any(is_next) && !is_cycle {
            true => DeletionStep::Wait(message),
            false => DeletionStep::Blocked(message),
        })
    }

    /// Whether the region has applied every known drop, and cannot have committed an unknown one.
    fn has_applied(&self, region: &RegionName, progress: &DropProgress) -> bool {
        // The operator may have no route to another cluster, whose regions acknowledge entries to their peers.
        let acknowledged = self.observed.answering().filter_map(|(_, report)| {
            report
                .members
                .iter()
                .rfind(|member| member.region == region.as_str())
        });
        let known = match self.observed.said(region) {
            Some(report) => vec![&report.vector],
            None => acknowledged.map(|member| &member.vector).collect(),
        };
        progress.requests.get(region) != Some(&DropRequest::Unknown)
            && progress
                .vectors()
                .all(|drop| known.iter().any(|vector| covers(vector, drop)))
    }

    /// Whether the region may have data that no committed drop removes.
    fn may_have_data(&self, region: &RegionName, progress: &DropProgress) -> bool {
        progress.committed().next().is_none()
            && match self.report(region) {
                Some(report) => {
                    self.definition(report).is_some()
                        && self.observed.writers(self.declared).is_empty()
                }
                None => self.is_here(region) || self.observed.answering().next().is_none(),
            }
    }

    /// The regions that may serve the collection, now or after a restart.
    fn regions(&self) -> Vec<&RegionName> {
        let started = self.observed.regions.iter().filter(|(name, seen)| {
            let mut claims = seen.objects.iter().flat_map(|objects| &objects.claims);
            seen.said().is_some()
                || seen.has_volumes
                || claims.any(|claim| claim.is_bound)
                || self.observed.member(name).is_some()
        });
        started
            .map(|(name, _)| name)
            .filter(|name| self.is_in_store(name))
            .collect()
    }

    /// An evicted region that is still declared counts, because the region keeps serving requests and will rejoin.
    fn is_in_store(&self, region: &RegionName) -> bool {
        self.declared.manifest.region(region.as_str()).is_some()
            || self
                .observed
                .member(region)
                .is_none_or(|member| member.state != MemberState::Retired)
    }

    fn is_here(&self, region: &RegionName) -> bool {
        let declared = self.declared.manifest.region(region.as_str());
        declared.is_none_or(|region| self.declared.is_here(region))
    }

    /// The report of a region whose state is complete and current.
    fn report(&self, region: &RegionName) -> Option<&NodeReport> {
        let seen = self
            .observed
            .regions
            .get(region)
            .filter(|seen| seen.is_active())?;
        seen.said().filter(|report| {
            let recovery = report.recovery.as_ref();
            report.leader.is_some()
                && report.restoring.is_none()
                && recovery.is_none_or(|recovery| recovery.phase == RecoveryPhase::Done)
        })
    }

    fn definition<'r>(&self, report: &'r NodeReport) -> Option<&'r CollectionDefinition> {
        report
            .collections
            .iter()
            .find(|has| has.name.as_str() == self.object.collection)
    }

    fn definitions(&self) -> impl Iterator<Item = &CollectionDefinition> {
        self.observed
            .answering()
            .filter_map(|(_, report)| self.definition(report))
    }
}

impl DropProgress {
    pub(crate) fn of(object: &CollectionObject) -> Self {
        let text = object
            .meta
            .annotations
            .as_ref()
            .and_then(|all| all.get(DROP_PROGRESS));
        let stored = text.and_then(|text| serde_json::from_str::<DropProgress>(text).ok());
        stored
            .filter(|stored| stored.uid == object.uid())
            .unwrap_or_else(|| DropProgress {
                uid: object.uid().to_owned(),
                requests: BTreeMap::new(),
            })
    }

    fn vectors(&self) -> impl Iterator<Item = &Vector> {
        self.requests.values().filter_map(DropRequest::vector)
    }

    fn committed(&self) -> impl Iterator<Item = &RegionName> {
        let all = self.requests.iter();
        all.filter_map(|(region, request)| {
            matches!(request, DropRequest::Committed(_)).then_some(region)
        })
    }
}

impl DropRequest {
    /// The outcome of a request whose receipt has this dot, `REPLICA:SEQUENCE`.
    pub(crate) fn of_receipt(dot: &str, report: Option<&NodeReport>) -> Self {
        let position = dot.split_once(':').and_then(|(replica, sequence)| {
            if let Some(origin) = MajorityStatus::origin_name(replica) {
                return Some((origin.to_owned(), sequence.parse().ok()?));
            }
            let origin = report?
                .members
                .iter()
                .find(|member| member.replica == replica)?;
            Some((origin.name.clone(), sequence.parse().ok()?))
        });
        position.map_or(DropRequest::Unknown, |position| {
            DropRequest::Committed([position].into())
        })
    }

    fn vector(&self) -> Option<&Vector> {
        match self {
            DropRequest::Unknown => None,
            DropRequest::Bounded(vector) | DropRequest::Committed(vector) => Some(vector),
        }
    }
}

/// Another collection with a foreign key to `name`.
fn referrer_of<'r>(name: &str, report: &'r NodeReport) -> Option<&'r CollectionDefinition> {
    report.collections.iter().find(|other| {
        let mut targets = other
            .fields
            .iter()
            .flatten()
            .filter_map(|field| field.references.as_ref());
        other.name.as_str() != name && targets.any(|target| target.as_str() == name)
    })
}

fn covers(vector: &Vector, other: &Vector) -> bool {
    other
        .iter()
        .all(|(origin, sequence)| vector.get(origin).unwrap_or(&0) >= sequence)
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
mod tests;
