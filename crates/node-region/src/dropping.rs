//! Drops collections, and clears up after drops. See docs/develop/dropping.md.

use std::sync::Arc;
use std::time::Duration;

use atoll_api::http::{MemberState, Status};
use atoll_api::manifest::Names;
use atoll_core::drops::Drops;
use atoll_core::{CollectionName, CollectionSpec, Level, VersionVector};
use atoll_node_host::chores;
use atoll_node_raft::Proposal;
use atoll_node_raft::write_error::WriteError;
use atoll_store::Catalog;
use atoll_store::command::{Command, Request, Upkeep};
use atoll_store::engine::{Family, prefix_end};
use atoll_store::records::slot_key;
use atoll_store::region::{Outcome, Written};

use crate::node::LocalRegion;
use crate::overview::{joining, regions_statuses};

const LOOKED_AT_EVERY: Duration = Duration::from_millis(500);

/// Every node gives the room back to its disk, also for drops from before its start: that is cheap once it is done.
pub(crate) async fn reclaim(inner: Arc<LocalRegion>) {
    let mut known = Arc::<Drops>::default();
    loop {
        chores::rest(LOOKED_AT_EVERY).await;
        let record = inner.catalog().dropped.clone();
        if record.clearing.is_some() || inner.raft.published.is_recovering() {
            continue;
        }
        let is_new = |name: &&CollectionName| {
            known.0.get(*name).map(|one| &one.dots) != Some(&record.drops.0[*name].dots)
        };
        let names = Vec::from_iter(record.drops.0.keys().filter(is_new).cloned());
        known = record.drops;
        if names.is_empty() {
            continue;
        }
        let engine = Arc::clone(&inner.raft.engine);
        let work = move || {
            engine.flush()?;
            for prefix in names.iter().map(slot_key::collection_prefix) {
                for (family, table) in [
                    (Family::State, &b""[..]),
                    (Family::History, b""),
                    (Family::Meta, b"field/"),
                    (Family::Meta, b"revisions/"),
                ] {
                    let from = [table, &prefix].concat();
                    engine.compact(family, &from, &prefix_end(&from).unwrap_or_default());
                }
            }
            engine.flush()
        };
        if let Ok(Err(error)) = inner.host.surroundings.work.run(work).await {
            tracing::warn!(%error, "cannot reclaim the disk space of a dropped collection");
            chores::failed(error);
        }
    }
}

/// The leader's part.
pub(crate) async fn drive(inner: Arc<LocalRegion>) {
    let (mut known, mut has_joined) = (
        Arc::clone(&inner.catalog().dropped.drops),
        inner.members.is_joiner(),
    );
    loop {
        chores::rest(LOOKED_AT_EVERY).await;
        joining::track_collections(&inner).await;
        let (catalog, me) = (inner.catalog(), inner.replica());
        let is_joining = inner.raft.published.lacks_data();
        has_joined |= is_joining || joining::lacks_collections(&inner);
        let is_announced = catalog.regions.state(me).is_some();
        if !inner.raft.group.leads() || inner.raft.published.is_recovering() || !is_announced {
            continue;
        }
        let is_late = |name: &CollectionName| {
            let mut drops = catalog
                .dropped
                .drops
                .0
                .get(name)
                .into_iter()
                .flat_map(|d| &d.all);
            let is_known = |dot| {
                known
                    .0
                    .get(name)
                    .is_some_and(|drops| drops.dots.covers(dot))
            };
            drops.any(|one| one.dot.replica != me && !is_known(one.dot))
        };
        // The operator declares only what has an object. A region with a file has what that says.
        let takes_all = has_joined && inner.host.config.collections.is_none();
        let mut asks_again = false;
        if takes_all || catalog.dropped.drops.0.keys().any(is_late) {
            let taken = inner.declare_as_others(|name| takes_all || is_late(name));
            match Box::pin(taken).await {
                Ok(true) => {}
                Ok(false) => asks_again = takes_all && catalog.collections.is_empty(),
                Err(why) => chores::failed(why),
            }
        }
        has_joined = is_joining || asks_again;
        // A joining region receives all past drops, and must not depend on a single query to get those collections back.
        if !is_joining {
            known = Arc::clone(&catalog.dropped.drops);
        }
        let mut goes_on = catalog.dropped.clearing.is_some();
        while goes_on && inner.raft.group.leads() {
            let step = inner.raft.propose_upkeep(Upkeep::ClearDropped).await;
            goes_on = step.inspect_err(|why| chores::failed(why)).unwrap_or(false);
        }
    }
}

impl LocalRegion {
    /// Commits a request to drop a collection in this region, without cross-region consensus.
    pub async fn drop_collection(&self, request: Request) -> Result<Written, WriteError> {
        self.check_level(Level::DROPS, "collection drops")?;
        self.rollback.ask_for_the_past().await;
        self.admission
            .may_originate_if(|| self.raft.has_reserve())?;
        self.raft.check_announced()?;
        let now = self.host.clock.timestamp();
        let proposal = Proposal::new(match request.as_drop() {
            Some(dropping) if self.catalog().level < Level::DROP_REQUESTS => {
                Command::Upkeep(Upkeep::Drop { now, dropping })
            }
            _ => Command::Write {
                now,
                requests: vec![request],
            },
        });
        match Box::pin(self.raft.group.propose_as_leader(&proposal)).await? {
            Outcome::Written(mut written) if written.len() == 1 => Ok(written.remove(0)?),
            other => Err(WriteError::Failed(format!(
                "unexpected result of a collection drop: {other:?}"
            ))),
        }
    }

    /// Declares collections as a region has them that knows of all their drops: one that hears of a drop late may have missed
    /// the declaration that followed it. Returns whether an active region responded.
    pub(crate) async fn declare_as_others(
        &self,
        is_wanted: impl Fn(&CollectionName) -> bool,
    ) -> Result<bool, WriteError> {
        let statuses = regions_statuses(self).await;
        let has_response = statuses.iter().any(joining::is_active);
        let guard = self.declaring.lock().await;
        let catalog = self.catalog();
        let mut collections = catalog.collections.clone();
        for (_, status) in statuses
            .iter()
            .filter(|(_, one)| one.state == Some(MemberState::Active))
        {
            for spec in declared(status).filter(|spec| is_wanted(&spec.name)) {
                if has_the_drops(status, &catalog, &self.vector(), &spec.name) {
                    collections.entry(spec.name.clone()).or_insert(spec);
                }
            }
        }
        if collections.len() == catalog.collections.len() {
            return Ok(has_response);
        }
        self.configure_locked(guard, collections.into_values().collect())
            .await?;
        Ok(has_response)
    }
}

/// Whether a collection goes with its object is left to whoever has that object.
fn declared(status: &Status) -> impl Iterator<Item = CollectionSpec> {
    status.collections.iter().filter_map(|one| {
        let mut definition = one.definition()?;
        definition.deletion_policy = None;
        let names = Names {
            regions: None,
            documents: &[],
        };
        Some(definition.declare(names).0.into())
    })
}

/// Whether a region has applied the drops of a name that are known here. Until then, it has the collection that was dropped.
pub(crate) fn has_the_drops(
    status: &Status,
    catalog: &Catalog,
    applied: &VersionVector,
    name: &CollectionName,
) -> bool {
    // All consensus origins have one name in a status, which shows the greatest of them.
    let origins = applied.iter().map(|(origin, _)| origin);
    let shown = origins.filter(|origin| origin.is_majority()).max();
    let has = |(replica, seq)| status.vector.get(&catalog.regions.shown(replica)) >= Some(&seq);
    let drops = catalog.dropped.drops.0.get(name);
    drops.is_none_or(|drops| {
        drops.dots.iter().all(|(origin, seq)| {
            if !origin.is_majority() || Some(origin) == shown {
                return has((origin, seq));
            }
            // The entries that this region applied before the drop include the decision.
            drops
                .taken
                .iter()
                .filter(|(origin, _)| !origin.is_majority())
                .all(has)
        })
    })
}
