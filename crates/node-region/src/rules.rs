//! Brings the rules of collections into force: checks them, has indexes built and homes declared. [`status`] tells how far that is.

pub(crate) mod status;

use std::sync::{Arc, Weak};
use std::time::Duration;

use atoll_api::manifest::Role;
use atoll_core::intent::{Refusal, Rejection};
use atoll_core::{CollectionSpec, Level, MemberState, ReplicaId};
use atoll_store::{Catalog, Upkeep};

use crate::node::LocalRegion;
use atoll_node_host::chores;
use atoll_node_raft::write_error::WriteError;

const LOOKED_AT_EVERY: Duration = Duration::from_millis(250);

pub(crate) async fn drive(inner: Arc<LocalRegion>) {
    let mut idle = IdleCache::default();
    loop {
        let began = inner.host.clock.elapsed();
        // Building takes half of the time at most, and pauses for longer the busier the log is.
        let pause = match inner
            .advance_rules(&mut idle)
            .await
            .inspect_err(|why| chores::failed(why))
        {
            Ok(true) => inner.host.clock.elapsed().saturating_sub(began),
            Ok(false) | Err(_) => LOOKED_AT_EVERY,
        };
        chores::rest(pause).await;
    }
}

/// Commits the region's declaration, if it has changed.
pub(crate) async fn declare(node: &LocalRegion) -> Result<(), WriteError> {
    let is_read_only = node.members.role() == Role::ReadOnly;
    let is_due: bool = {
        let (catalog, work) = (node.catalog(), node.host.surroundings.work);
        work.run_sized(size_of_val(&catalog.indexes[..]), || {
            (catalog.declaration_due(node.replica(), is_read_only)).is_some()
        })
    };
    if is_due && !node.raft.published.is_recovering() {
        node.rollback.ask_for_the_past().await;
        node.rollback.check_rollback()?;
        let now = node.time.trusted_time();
        node.raft
            .propose_upkeep(Upkeep::Declare { now, is_read_only })
            .await?;
    }
    Ok(())
}

/// The last inputs that needed neither a declaration nor indexing. Finding that out copies every index definition.
#[derive(Default)]
struct IdleCache {
    /// Prevents reuse of the catalog's address without keeping its contents alive.
    catalog: Weak<Catalog>,
    region: Option<(ReplicaId, bool)>,
}

impl IdleCache {
    /// Calls `is_idle`, unless it has already returned `true` for these inputs.
    fn check(
        &mut self,
        catalog: &Arc<Catalog>,
        me: ReplicaId,
        is_read_only: bool,
        is_idle: impl FnOnce() -> bool,
    ) -> bool {
        let (catalog, region) = (Arc::downgrade(catalog), Some((me, is_read_only)));
        let is_cached = self.catalog.ptr_eq(&catalog) && self.region == region;
        let idle = is_cached || is_idle();
        if idle {
            *self = IdleCache { catalog, region };
        }
        idle
    }
}

impl LocalRegion {
    /// Answers whether there is more to do at once.
    async fn advance_rules(&self, idle: &mut IdleCache) -> Result<bool, WriteError> {
        let catalog = self.catalog();
        if catalog.level < Level::RULES
            || !self.raft.group.leads()
            || self.raft.published.is_recovering()
        {
            return Ok(false);
        }
        let (work, bytes) = (
            self.host.surroundings.work,
            size_of_val(&catalog.indexes[..]),
        );
        let (me, is_read_only) = (self.replica(), self.members.role() == Role::ReadOnly);
        let mut needs_indexing = false;
        let is_idle = idle.check(&catalog, me, is_read_only, || {
            work.run_sized(bytes, || {
                needs_indexing = catalog.needs_indexing();
                !needs_indexing && catalog.declaration_due(me, is_read_only).is_none()
            })
        });
        // The proposals below replace the catalog, and can wait for a long time.
        drop(catalog);
        if is_idle {
            return Ok(false);
        }
        declare(self).await?;
        Ok(needs_indexing
            && self.raft.full_disk().is_none()
            && self.raft.propose_upkeep(Upkeep::Index).await?)
    }

    /// Refuses `what` until the store has reached level 4.
    pub fn check_knows_rules(&self, what: &str) -> Result<(), Rejection> {
        self.check_level(Level::RULES, what)
    }

    /// Refuses `what` until the store has reached a level.
    pub fn check_level(&self, needed: Level, what: &str) -> Result<(), Rejection> {
        let now = self.catalog().level;
        if now >= needed {
            return Ok(());
        }
        let until = match self.behind(needed).as_slice() {
            [] => "the rollback window has ended".to_owned(),
            names => format!("the following run the new version: {}", names.join(", ")),
        };
        Err(Refusal::RegionTooOld.because(format!(
            "{what} require feature level {needed}, but the store stays at level {now} until {until}"
        )))
    }

    /// Refuses to begin a change of homes that could not end: the keys that move would wait for a silent member.
    pub fn check_homes_can_change(&self, specs: &[CollectionSpec]) -> Result<(), String> {
        let (catalog, me) = (self.catalog(), self.replica());
        let mut active = catalog
            .regions
            .present()
            .filter(|member| member.state == MemberState::Active);
        let Some(silent) = active.find(|member| self.members.is_away(&member.region)) else {
            return Ok(());
        };
        for CollectionSpec { name, rules, .. } in specs {
            let changes = catalog.collections.get(name).is_some_and(|now| {
                now.rules.homes != rules.homes || now.rules.by_majority != rules.by_majority
            });
            let has_begun = catalog.regions.present().any(|member| {
                catalog.claims.homes(member.replica, name) != catalog.claims.homes(me, name)
                    || catalog.claims.majority(member.replica).contains(name)
                        != catalog.claims.majority(me).contains(name)
            });
            if changes && !has_begun {
                return Err(format!(
                    "the home regions of {name} cannot change while region {} is unreachable; restore connectivity, or remove that region",
                    silent.region
                ));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_idle_catalog_is_checked_again_only_when_an_input_changes() {
        let (mut idle, me) = (IdleCache::default(), ReplicaId(1));
        let mut catalog = Arc::new(Catalog::default());
        assert!(idle.check(&catalog, me, false, || true));
        assert!(idle.check(&catalog, me, false, || false));
        assert_eq!(Arc::strong_count(&catalog), 1);
        assert!(!idle.check(&catalog, me, true, || false));
        assert!(!idle.check(&catalog, ReplicaId(2), false, || false));
        Arc::make_mut(&mut catalog).level = Level::NEWEST;
        // Pending work is never cached, so a failed proposal is retried.
        for _ in 0..2 {
            assert!(!idle.check(&catalog, me, false, || false));
        }
    }
}
