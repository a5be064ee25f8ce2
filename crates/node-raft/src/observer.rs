//! Shows applied writes to a protocol on every node, including replies and writes without effect, which no entry has.

use std::sync::{Arc, Weak};

use atoll_core::{CollectionName, ReplicaId};
use atoll_store::{Catalog, Command, Group, Outcome, Region, Request, Upkeep, Written};

use crate::published::Published;

/// Runs on apply's thread before a group is published, so it must not block.
pub trait ApplyObserver: Send + Sync {
    fn observe(&self, group: &AppliedGroup<'_>);
}

pub struct AppliedGroup<'a> {
    published: &'a Published,
    region: &'a Region,
    commands: &'a [Arc<Command>],
    group: &'a Group,
}

pub(crate) fn notify(
    published: &Published,
    region: &Region,
    commands: &[Arc<Command>],
    group: &Group,
) {
    if let Some(observer) = published.observer.get().and_then(Weak::upgrade) {
        observer.observe(&AppliedGroup {
            published,
            region,
            commands,
            group,
        });
    }
}

impl AppliedGroup<'_> {
    /// Changes when the state was replaced, so that the observer has missed writes.
    pub fn epoch(&self) -> (ReplicaId, u64) {
        (self.region.replica(), self.published.replacements())
    }

    /// The catalog before and after the group.
    pub fn catalogs(&self) -> (Arc<Catalog>, &Arc<Catalog>) {
        (self.published.catalog(), self.region.catalog())
    }

    pub fn dropped(&self) -> &[CollectionName] {
        &self.group.dropped
    }

    /// Visits the requests that this region has committed, or has only proposed to consensus.
    pub fn visit_writes(&self, mut visit: impl FnMut(&Request, &Written)) {
        for (command, outcome) in self.commands.iter().zip(&self.group.outcomes) {
            let (requests, results) = match (&**command, outcome) {
                (Command::Write { requests, .. }, Outcome::Written(results)) => (requests, results),
                (Command::Upkeep(Upkeep::Propose { requests, .. }), Outcome::Proposed(round)) => {
                    (requests, &round.written)
                }
                _ => continue,
            };
            for (request, result) in requests.iter().zip(results) {
                if let Ok(written) = result {
                    visit(request, written);
                }
            }
        }
    }
}
