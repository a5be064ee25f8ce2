//! Decides the next step of a deletion in a store that spans several clusters. Pure.
//!
//! - Definitions are local to a region. A cluster consents to a drop by setting `deletionPolicy: Delete` in the definitions of its
//!   own regions, which it does only after its object is deleted. The consent outlasts the object.
//! - Any cluster may drop, once every region that has the collection shows consent.
//! - A drop removes the definition and the consent with it, so a recreated collection is not dropped again.
//! - Clusters may drop concurrently. Each keeps its finalizer until every region has applied the drops of all clusters.

use std::time::Duration;

use atoll_api::manifest::{CollectionDefinition, CollectionDeletionPolicy, RegionName};

use super::{Deletion, DeletionStep, DropProgress, covers};
use crate::observe::NodeReport;

/// How long an object waits for its deletion in the other clusters.
pub(super) const CONSENT_WAIT: Duration = Duration::from_secs(60);
/// Older nodes may belong to a 0.3.0 operator, which sets `Delete` while the object still exists.
pub(super) const CONSENT_FROM_LEVEL: u8 = 10;

impl Deletion<'_> {
    /// `retained` is this cluster's own reason to keep the data.
    pub(super) fn next_across_clusters(
        &self,
        progress: &mut DropProgress,
        retained: Option<String>,
    ) -> DeletionStep {
        let is_unsent = progress.requests.is_empty();
        if is_unsent && self.declared.here().next().is_none() {
            return DeletionStep::Skip("this cluster runs no region of the store".to_owned());
        }
        if let Some(step) = self.update_consent(retained.is_none()) {
            return step;
        }
        let mut unknown = Vec::from_iter(self.regions().into_iter().cloned());
        unknown.retain(|region| self.report(region).is_none());
        if !unknown.is_empty() {
            return wait_for("to report their collections", &unknown);
        }
        self.bound_drops(progress);
        let lagging = self.regions_where(|_, report| {
            !progress.vectors().all(|drop| covers(&report.vector, drop))
        });
        if !lagging.is_empty() {
            return wait_for("to confirm the drop", &lagging);
        }
        let consenting = self.regions_where(|_, report| self.consent(report) == Some(true));
        let keeping = self.regions_where(|_, report| self.consent(report) == Some(false));
        if progress.committed().next().is_some() || consenting.is_empty() && keeping.is_empty() {
            return DeletionStep::Done;
        }
        if let Some(why) = retained {
            return DeletionStep::Skip(why);
        }
        if keeping.is_empty() {
            return self.drop_with_consent(&consenting);
        }
        let why = format!(
            "other clusters still declare or retain the collection, in these regions: {}",
            list(&keeping)
        );
        match self.age < CONSENT_WAIT {
            true => DeletionStep::Wait(why),
            false => DeletionStep::Skip(why),
        }
    }

    fn update_consent(&self, consents: bool) -> Option<DeletionStep> {
        let outdated = self.regions_where(|region, report| {
            self.is_here(region) && self.consent(report) == Some(!consents)
        });
        if outdated.is_empty() {
            return None;
        }
        // Nothing delays a withdrawal.
        let delay = self.delay(&outdated).filter(|_| consents);
        Some(delay.unwrap_or(DeletionStep::Consent(outdated, consents)))
    }

    /// A region without consent gets no further drop, so its vector covers every drop that it has committed.
    fn bound_drops(&self, progress: &mut DropProgress) {
        for region in self.regions() {
            let Some(report) = self.report(region) else {
                continue;
            };
            let consent = self.consent(report);
            if consent.is_none() || consent == Some(false) && !progress.requests.is_empty() {
                progress
                    .foreign
                    .entry(region.clone())
                    .or_insert_with(|| report.vector.clone());
            } else {
                progress.foreign.remove(region);
            }
        }
    }

    fn drop_with_consent(&self, consenting: &[RegionName]) -> DeletionStep {
        let old = self.regions_where(|region, report| {
            !self.is_here(region)
                && consenting.contains(region)
                && report.newest_level < CONSENT_FROM_LEVEL
        });
        if !old.is_empty() {
            return DeletionStep::Blocked(format!(
                "cannot tell whether other clusters still declare the collection: upgrade the operators and nodes of these regions to 0.4.0 or later: {}",
                list(&old)
            ));
        }
        let mut targets = Vec::from_iter(self.observed.writers(self.declared).into_iter().cloned());
        targets.retain(|region| consenting.contains(region));
        if targets.is_empty() {
            return DeletionStep::Wait("the operator reaches no writable region that has the collection: wait for another cluster's drop, or run `atoll drop`".to_owned());
        }
        self.obstacle(&targets)
            .unwrap_or(DeletionStep::Drop(targets))
    }

    /// `None` if the region does not have the collection.
    fn consent(&self, report: &NodeReport) -> Option<bool> {
        self.definition(report).map(shows_consent)
    }

    fn regions_where(&self, matches: impl Fn(&RegionName, &NodeReport) -> bool) -> Vec<RegionName> {
        let all = self.regions().into_iter();
        all.filter(|region| {
            self.report(region)
                .is_some_and(|report| matches(region, report))
        })
        .cloned()
        .collect()
    }
}

pub(crate) fn shows_consent(definition: &CollectionDefinition) -> bool {
    definition.deletion_policy == Some(CollectionDeletionPolicy::Delete)
}

fn wait_for(what: &str, regions: &[RegionName]) -> DeletionStep {
    DeletionStep::Wait(format!(
        "waiting for these regions {what}: {}",
        list(regions)
    ))
}

fn list(regions: &[RegionName]) -> String {
    Vec::from_iter(regions.iter().map(RegionName::as_str)).join(", ")
}
