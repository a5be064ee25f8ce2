//! The upkeep of collections of type Revisions.

use std::sync::Arc;
use std::time::Duration;

use atoll_core::{CollectionSpec, DataType};
use atoll_store::{Upkeep, revisions};

use crate::node::LocalRegion;
use crate::raft_node::readings;
use atoll_node_host::chores;

const LOOKED_AT_EVERY: Duration = Duration::from_millis(500);

pub(crate) async fn drive(inner: Arc<LocalRegion>) {
    loop {
        let began = inner.host.clock.elapsed();
        let has_worked = inner.needs_upkeep().await
            && inner
                .raft
                .propose_upkeep(Upkeep::Revisions {
                    now: inner.time.trusted_time(),
                })
                .await
                .map_err(chores::failed)
                .is_ok();
        // It takes half of the time at most.
        chores::rest(if has_worked {
            inner
                .host
                .clock
                .elapsed()
                .saturating_sub(began)
                .max(Duration::from_millis(1))
        } else {
            LOOKED_AT_EVERY
        })
        .await;
    }
}

impl LocalRegion {
    async fn needs_upkeep(&self) -> bool {
        let (catalog, engine) = (self.catalog(), Arc::clone(&self.raft.engine));
        if catalog.of_revisions().next().is_none()
            || !self.raft.group.leads()
            || self.raft.published.is_recovering()
        {
            return false;
        }
        let now = self.time.trusted_time();
        let looked = self.host.surroundings.work.run(move || {
            catalog
                .of_revisions()
                .any(|spec| revisions::needs_upkeep(&*engine, &spec.name, now).unwrap_or(false))
        });
        if !looked.await.unwrap_or(false) {
            return false;
        }
        // It may write an entry.
        self.rollback.ask_for_the_past().await;
        self.rollback.check_rollback().is_ok()
    }

    pub(crate) fn is_indexing(&self, spec: &CollectionSpec) -> bool {
        spec.data_type == DataType::Revisions
            && readings::is_indexing(&self.raft, &spec.name).unwrap_or(false)
    }
}
