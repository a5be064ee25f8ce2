//! Raises the store's level when [`atoll_replication::level`] says so, and tells people how far that is.

use std::sync::Arc;
use std::time::Duration;

use atoll_api::http::{LevelStatus, RegionSettings};
use atoll_core::intent::{Refusal, Rejection};
use atoll_core::{CollectionSpec, Level, MemberState, RegionName};
use atoll_replication::level::{self, Next, Offer};
use atoll_store::Command;

use crate::escrow;
use crate::node::LocalRegion;
use atoll_node_host::chores;
use atoll_node_raft::Proposal;
use atoll_node_raft::write_error::WriteError;

const LOOKED_AT_EVERY: Duration = Duration::from_millis(100);

/// Runs until the store has the greatest level that this program knows.
pub(crate) async fn drive(inner: Arc<LocalRegion>) {
    if inner.catalog().level >= Level::NEWEST {
        return;
    }
    while inner.catalog().level < Level::NEWEST {
        inner.raise_level_if_due().await;
        chores::rest(LOOKED_AT_EVERY).await;
    }
    tracing::info!(
        store_level = Level::NEWEST.0,
        "the store is at the newest feature level"
    );
}

fn is_active(node: &LocalRegion, region: &RegionName) -> bool {
    node.catalog()
        .regions
        .present()
        .any(|one| one.region == *region && one.state == MemberState::Active)
}

impl LocalRegion {
    /// Changes the settings of this node's region.
    ///
    /// # Errors
    /// [`WriteError::Failed`] when they cannot be written to the disk; they are as they were then.
    pub fn set_settings(&self, settings: &RegionSettings) -> Result<(), WriteError> {
        self.raft
            .group
            .levels()
            .set(settings, atoll_node_raft::levels::Dropping::Meant)
            .map_err(WriteError::Failed)
    }

    /// Refuses a collection that some node could not follow. Every version applies the entries of the newer types, so only
    /// this region's nodes have to know one.
    pub(crate) fn check_knows(&self, spec: &CollectionSpec) -> Result<(), Rejection> {
        let level = spec.data_type.level();
        if level == Level::FIRST && !spec.rules.is_empty() {
            return self.check_level(spec.level(), &format!("the rules of {}", spec.name));
        }
        if spec.rules.is_dropped_with_object
            || spec.rules.keeps_deleted_content
            || spec.rules.protects_databases
        {
            return self.check_level(spec.level(), &format!("the rules of {}", spec.name));
        }
        if self.catalog().level_of_nodes() >= level {
            return Ok(());
        }
        match self.raft.group
            .offers()
            .into_iter()
            .find(|(_, offer)| offer.level < level)
        {
            None => Ok(()),
            Some((node, _)) => Err(Refusal::RegionTooOld.because(format!(
                "collection {} of type {} is not available yet: node {node} is unreachable or runs an older version",
                spec.name,
                spec.data_type.name()
            ))),
        }
    }

    /// Proposes the next level, if it is time and this node is the one to do it.
    #[allow(
        clippy::redundant_closure_for_method_calls,
        reason = "the method itself is not general over the standing's lifetime"
    )]
    pub async fn raise_level_if_due(&self) {
        self.note_offers();
        if let Some(Next::Raise(level)) = self.next_level()
            && match escrow::sole_distributor(&self.raft).filter(|region| is_active(self, region)) {
                Some(region) => region == self.raft.identity.region,
                None => self
                    .members
                    .standing(|standing| standing.raises_the_level()),
            }
            && let Err(error) = self.propose_level(level).await
        {
            chores::failed(error);
        }
    }

    pub(crate) fn level_status(&self) -> LevelStatus {
        let now = self.catalog().level;
        let (waiting_for, left) = match self.next_level() {
            Some(Next::WaitFor(names)) => (names, None),
            Some(Next::Window(left)) => (Vec::new(), Some(left)),
            Some(Next::Raise(_)) => (Vec::new(), Some(Duration::ZERO)),
            None => (Vec::new(), None),
        };
        LevelStatus {
            now: now.0,
            next: (now < Level::NEWEST).then_some(Level::NEWEST.0),
            waiting_for,
            seconds_left: left.map(|left| left.as_secs_f64()),
            rollback_window: self.raft.group.levels().settings().rollback_window,
        }
    }

    fn note_offers(&self) {
        let rows = self.peers.knowledge().hearing();
        self.peers.offers().note(&rows, self.host.clock.elapsed());
        if !self.peers.offers().are_all_new() {
            self.raft.group.levels().store_is_not_new();
        }
    }

    /// The nodes and regions that do not know a level, or are not heard.
    pub(crate) fn behind(&self, level: Level) -> Vec<String> {
        level::behind(level, &self.all_offers().unwrap_or_default())
    }

    /// `None` at the newest level, and where it is not known.
    fn next_level(&self) -> Option<Next<String>> {
        let level = Some(self.catalog().level).filter(|now| *now < Level::NEWEST)?;
        let mut offers = self.all_offers()?;
        if escrow::has_counters(&self.raft)
            && let Some(region) = escrow::sole_distributor(&self.raft)
            && !is_active(self, &region)
        {
            offers.retain(|(name, _)| name != region.as_str());
            offers.push((region.to_string(), Offer::UNHEARD));
        }
        Some(level::next(level, &offers))
    }

    /// Only a leader that has its state hears everybody.
    fn all_offers(&self) -> Option<Vec<(String, Offer)>> {
        if !self.raft.group.leads() || !self.raft.group.is_whole() {
            return None;
        }
        let now = self.host.clock.elapsed();
        let regions = self
            .members
            .standing(|standing| standing.offers(&self.peers.offers(), now));
        let mut offers = self.raft.group.offers();
        offers.extend(
            regions
                .iter()
                .map(|(name, offer)| (name.to_string(), *offer)),
        );
        Some(offers)
    }

    async fn propose_level(&self, level: Level) -> Result<(), WriteError> {
        self.rollback.ask_for_the_past().await;
        self.rollback.check_rollback()?;
        let now = self.time.trusted_time();
        let proposal = Proposal::new(Command::Level { now, level });
        self.raft.group.propose_as_leader(&proposal).await.map(drop)
    }
}
