//! Makes a delete final when a single node finds its key expired by a clock that may be wrong.
//!
//! A delete leaves an expired key to garbage collection, which trusts the clock later than writes do. A corrected clock would
//! bring the key back in between, so the key is collected before the response. No other region exists that could renew it.

use std::ops::ControlFlow;

use bytes::Bytes;

use atoll_core::CollectionName;
use atoll_core::intent::Action;
use atoll_core::state::SlotName;
use atoll_core::types::mixed::Batch;
use atoll_node_raft::write_error::WriteError;
use atoll_store::engine::Read;
use atoll_store::records::{expiry, slot_key};
use atoll_store::{Request, StoreError, Upkeep, Written, query};

use crate::node::LocalRegion;

/// A transaction cannot flush more.
const FLUSHED_KEYS_MAX: usize = 10_000;
const KEYS_PER_COMMAND: usize = 1000;

/// The keys from which a request may delete something.
pub struct EarlyExpiry {
    roots: Vec<SlotName>,
    flushed: Option<CollectionName>,
    has_one_intent: bool,
    /// Read before the write, so that no renewal of a key that has expired by then is still undecided afterwards.
    now_ms: u64,
}

impl EarlyExpiry {
    /// Call before the write. `None` unless garbage collection lags the clock of a single-region store.
    pub fn of(region: &LocalRegion, request: &Request) -> Option<Box<Self>> {
        let intents = request.intents.iter();
        let mut deletes = intents
            .filter(|intent| matches!(intent.action, Action::Delete | Action::Ops(_)))
            .peekable();
        deletes.peek()?;
        let time = region.clock.estimate();
        if time.earliest_ms >= time.now_ms || region.catalog().regions.present().count() > 1 {
            return None;
        }
        let flushes = |batch: &Batch| {
            batch
                .calls
                .iter()
                .any(|call| call.command.name == "flushdb")
        };
        let batch = Batch::of(&request.intents).unwrap_or_default();
        Some(Box::new(EarlyExpiry {
            roots: deletes
                .map(|intent| SlotName::root(&intent.collection, &intent.key))
                .collect(),
            flushed: batch
                .filter(flushes)
                .map(|batch| batch.scope.database.clone()),
            has_one_intent: request.intents.len() == 1,
            now_ms: time.now_ms,
        }))
    }

    /// Call after the write was accepted. Removes those of its keys that have expired since the floor.
    pub async fn finalize(
        mut self,
        region: &LocalRegion,
        written: &Written,
    ) -> Result<(), WriteError> {
        let time = region.clock.estimate();
        self.now_ms = self.now_ms.min(time.now_ms);
        let has_written_its_key = self.has_one_intent
            && self.flushed.is_none()
            && written.entry.is_some()
            && !written.repeats;
        if has_written_its_key || !time.is_confirmed || time.earliest_ms >= self.now_ms {
            return Ok(());
        }
        // The write has been applied, so no error may claim that it was not.
        let due = region.read_aside(move |engine| self.due(engine, time.earliest_ms));
        let due = due.await.map_err(|_| WriteError::LeaderLost)?;
        for part in due.chunks(KEYS_PER_COMMAND) {
            for _ in 0..part.len() {
                let (now, due) = (region.trusted_time(), part.to_vec());
                let is_unfinished = region.propose_upkeep(Upkeep::Expire { now, due }).await;
                if !is_unfinished.map_err(|_| WriteError::LeaderLost)? {
                    break;
                }
            }
        }
        Ok(())
    }

    /// The keys of the expiry records.
    fn due(mut self, read: &dyn Read, floor_ms: u64) -> Result<Vec<Bytes>, StoreError> {
        if let Some(database) = self.flushed.take() {
            let roots_max = self.roots.len() + FLUSHED_KEYS_MAX;
            expiry::visit_between(read, floor_ms, self.now_ms + 1, |root| {
                if root.collection == database {
                    self.roots.push(root);
                }
                if self.roots.len() < roots_max {
                    ControlFlow::Continue(())
                } else {
                    ControlFlow::Break(())
                }
            })?;
        }
        self.roots.sort_unstable();
        self.roots.dedup();
        let mut due = Vec::new();
        for root in &self.roots {
            if let Some((_, slot)) = query::root(read, &root.collection, &root.key)?.pop()
                && let Some(expires) = slot.expires()
                && (floor_ms + 1..=self.now_ms).contains(&expires.at)
            {
                due.push(Bytes::from(expiry::key(expires, &slot_key::encode(root))));
            }
        }
        Ok(due)
    }
}
