//! Brings the rules of collections into force: checks them, has indexes built and homes declared. [`status`] tells how far that is.

pub(crate) mod status;

use std::sync::Arc;
use std::time::Duration;

use atoll_api::manifest::Role;
use atoll_core::intent::{Refusal, Rejection};
use atoll_core::{CollectionSpec, Level, MemberState};
use atoll_store::Upkeep;

use crate::node::LocalRegion;
use atoll_node_host::chores;
use atoll_node_raft::write_error::WriteError;

const LOOKED_AT_EVERY: Duration = Duration::from_millis(250);

pub(crate) async fn drive(inner: Arc<LocalRegion>) {
    loop {
        let began = inner.host.clock.elapsed();
        // Building takes half of the time at most, and pauses for longer the busier the log is.
        let pause = match inner
            .advance_rules()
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
    let due = node.catalog().declaration_due(node.replica(), is_read_only);
    if due.is_some() && !node.raft.published.is_recovering() {
        node.rollback.ask_for_the_past().await;
        node.rollback.check_rollback()?;
        let now = node.time.trusted_time();
        node.raft
            .propose_upkeep(Upkeep::Declare { now, is_read_only })
            .await?;
    }
    Ok(())
}

impl LocalRegion {
    /// Answers whether there is more to do at once.
    async fn advance_rules(&self) -> Result<bool, WriteError> {
        let catalog = self.catalog();
        if catalog.level < Level::RULES
            || !self.raft.group.leads()
            || self.raft.published.is_recovering()
        {
            return Ok(false);
        }
        declare(self).await?;
        let (work, bytes) = (
            self.host.surroundings.work,
            size_of_val(&catalog.indexes[..]),
        );
        Ok(work.run_sized(bytes, || catalog.needs_indexing())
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
