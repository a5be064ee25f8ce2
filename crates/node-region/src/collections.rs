//! The type of a collection is a fact of the store: all regions have the same, whoever declares what. A region asks the
//! others before it takes a collection that it does not have.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

use atoll_api::http::MemberState;
use atoll_core::collection::Rules;
use atoll_core::intent::Rejection;
use atoll_core::{CollectionSpec, DataType, Policy, RegionName, UpdateDelete};
use atoll_store::{Command, Outcome};

use crate::dropping::has_the_drops;
use crate::node::LocalRegion;
use crate::overview::{joining, regions_statuses};
use atoll_node_raft::Proposal;
use atoll_node_raft::write_error::WriteError;

/// Bounded, because a configured collection may have been dropped or removed through the API.
const DECLARED_WITHIN: Duration = Duration::from_secs(3);
/// Bounded, because the only active region may have failed after it admitted this one.
const RESPONSE_WITHIN: Duration = Duration::from_secs(30);
const RETRY_INTERVAL: Duration = Duration::from_millis(250);
const CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// Collections of other regions: name → its type, and who has it.
type Elsewhere = BTreeMap<String, (DataType, RegionName)>;

impl LocalRegion {
    /// Refuses collections that other regions have with another type.
    ///
    /// # Errors
    /// [`Rejection::TypeMismatch`], of the first; [`Rejection::Joining`] while this region cannot know.
    pub async fn check_types(&self, declared: &[CollectionSpec]) -> Result<(), WriteError> {
        let elsewhere = self.elsewhere(declared).await.ok_or(Rejection::Joining)?;
        for spec in declared {
            if let Some((data_type, region)) = other_type(spec, &elsewhere) {
                return Err(Rejection::TypeMismatch(format!(
                    "collection {} is a {} in {region}, and cannot be a {} here: the type of a collection never changes; \
                     declare the same type, or use another collection name",
                    spec.name,
                    data_type.name(),
                    spec.data_type.name(),
                ))
                .into());
            }
        }
        Ok(())
    }

    /// The same collections with the types that the store has: a region that joins learns them from the others, whatever
    /// its file says, and keeps them. `None` while it cannot know.
    pub(crate) async fn with_the_stores_types(
        &self,
        mut declared: Vec<CollectionSpec>,
    ) -> Option<Vec<CollectionSpec>> {
        let elsewhere = self.elsewhere(&declared).await?;
        let catalog = self.catalog();
        for spec in &mut declared {
            let known = catalog.collections.get(&spec.name);
            if let Some(known) = known.filter(|known| known.data_type != spec.data_type) {
                tracing::warn!(
                    collection = %spec.name,
                    configured = spec.data_type.name(),
                    kept = known.data_type.name(),
                    "the configuration file specifies a different type for this collection; keeping the existing type"
                );
                spec.clone_from(known);
            } else if let Some((data_type, region)) = other_type(spec, &elsewhere) {
                tracing::warn!(
                    collection = %spec.name,
                    configured = spec.data_type.name(),
                    taken = data_type.name(),
                    %region,
                    "the collection has a different type in another region; using that type"
                );
                *spec = CollectionSpec {
                    name: spec.name.clone(),
                    data_type,
                    policy: Policy::LastWriterWins,
                    update_delete: UpdateDelete::UpdateWins,
                    rules: Rules::default(),
                };
            }
        }
        Some(declared)
    }

    /// What other regions have of the collections that are new here. One that does not answer keeps nobody waiting,
    /// but a region that joins takes its first collections only once a member has answered: `None` until then.
    async fn elsewhere(&self, declared: &[CollectionSpec]) -> Option<Elsewhere> {
        let catalog = self.catalog();
        let is_new = |spec: &&CollectionSpec| !catalog.collections.contains_key(&spec.name);
        let mut known = Elsewhere::new();
        if declared.iter().find(is_new).is_none() {
            return Some(known);
        }
        let statuses = regions_statuses(self).await;
        let no_member_answers = statuses
            .iter()
            .all(|(_, status)| status.state == Some(MemberState::Joining));
        if self.members.is_joiner() && catalog.collections.is_empty() && no_member_answers {
            return None;
        }
        for (region, status) in statuses {
            for collection in &status.collections {
                let name = collection.name.parse();
                if name.is_ok_and(|name| has_the_drops(&status, &catalog, &self.vector(), &name)) {
                    let has = (collection.data_type.into(), region.clone());
                    known.entry(collection.name.clone()).or_insert(has);
                }
            }
        }
        known.retain(|name, _| {
            let mut new = declared.iter().filter(is_new);
            new.any(|spec| spec.name.as_str() == name)
        });
        Some(known)
    }

    /// Declares the collections, all of them.
    ///
    /// # Errors
    /// [`WriteError`]; the collections are as they were then.
    pub async fn configure(&self, collections: Vec<CollectionSpec>) -> Result<(), WriteError> {
        let guard = self.declaring.lock().await;
        self.configure_locked(guard, collections).await
    }

    /// The same, for a caller that has locked `declaring` to derive the collections from the catalog.
    pub(crate) async fn configure_locked(
        &self,
        guard: tokio::sync::MutexGuard<'_, ()>,
        collections: Vec<CollectionSpec>,
    ) -> Result<(), WriteError> {
        if self.raft.awaits_restore() {
            return Err(Rejection::Joining.into());
        }
        collections
            .iter()
            .try_for_each(|spec| self.check_knows(spec))?;
        let command = Proposal::new(Command::Configure { collections });
        let outcome = Box::pin(self.raft.group.propose_as_leader(&command)).await?;
        drop(guard);
        if self.catalog().level >= atoll_core::Level::AGREED_RULES
            && self.rollback.is_sure_of_its_past()
        {
            // Writes that follow then find the new rules declared. After a failure, the background task declares them.
            let _ = Box::pin(crate::rules::declare(self)).await;
        }
        match outcome {
            Outcome::Configured(Err(problem)) => Err(Rejection::TypeMismatch(problem).into()),
            Outcome::Configured(Ok(()))
            | Outcome::Unfinished
            | Outcome::Done
            | Outcome::Written(_)
            | Outcome::Proposed(_)
            | Outcome::Changed(_)
            | Outcome::Merged(_) => Ok(()),
        }
    }
}

/// Completes a joining region's collections before the region starts to serve. Collections with rules can be declared only after
/// the feature level has replicated, which may be the last step of the join.
pub(crate) async fn await_declarations(node: &LocalRegion) {
    let began = Instant::now();
    let Ok(Some(configured)) = node.host.config.declared_collections() else {
        return Box::pin(copy_declarations(node, began)).await;
    };
    let specs: Vec<CollectionSpec> = configured.into_iter().map(Into::into).collect();
    let is_pending = |spec: &CollectionSpec| {
        !node.catalog().collections.contains_key(&spec.name) && node.check_knows(spec).is_ok()
    };
    // Another task declares them, after it has asked for their types. Measure how long such a request takes.
    let mut request_time = Duration::ZERO;
    while specs.iter().any(is_pending) && may_wait(node, began) {
        let asked = Instant::now();
        let statuses = Box::pin(regions_statuses(node)).await;
        if statuses.iter().any(joining::is_active) {
            request_time = asked.elapsed();
            break;
        }
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
    let until = Instant::now() + DECLARED_WITHIN + request_time;
    let awaits_first = || {
        let catalog = node.catalog();
        catalog.collections.is_empty()
            && catalog.dropped.drops.0.is_empty()
            && may_wait(node, began)
    };
    while specs.iter().any(is_pending) && (Instant::now() < until || awaits_first()) {
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

/// Declares the collections of the active regions. A response from one region is enough.
async fn copy_declarations(node: &LocalRegion, began: Instant) {
    loop {
        let error = match node.declare_as_others(|_| true).await {
            Ok(true) => return,
            Ok(false) => "no active region responds".to_owned(),
            Err(error) => error.to_string(),
        };
        if !may_wait(node, began) {
            tracing::warn!(%error, "cannot declare the collections of the other regions");
            return;
        }
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
}

fn may_wait(node: &LocalRegion, began: Instant) -> bool {
    began.elapsed() < RESPONSE_WITHIN
        && node.raft.group.leads()
        && !joining::sources(node).is_empty()
}

fn other_type(spec: &CollectionSpec, elsewhere: &Elsewhere) -> Option<(DataType, RegionName)> {
    let known = elsewhere.get(spec.name.as_str())?;
    (known.0 != spec.data_type).then(|| known.clone())
}
