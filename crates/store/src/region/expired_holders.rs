//! Deletes the expired keys that make a consensus write violate a constraint.
//!
//! Garbage collection waits for all regions, because an unreachable region may have renewed a key. No region can do that
//! to a key under consensus. The deletes are part of the write's entry, so a rejected write deletes nothing.

use std::collections::BTreeMap;

use atoll_core::apply::EntryWrite;
use atoll_core::intent::Rejection;
use atoll_core::state::{ReadState as _, SlotName};
use atoll_core::{Entry, Level, expiry};

use super::Work;
use super::fields::{Watched, Writer};
use crate::error::StoreError;
use crate::records::index::Index;

/// The most keys that one write deletes.
const KEYS_MAX: usize = 10_000;

impl Work<'_> {
    /// Updates the indexes for a client's applied entry. The caller rolls the entry back if it is rejected.
    pub(super) fn check_constraints(
        &mut self,
        watched: &[Watched],
        entry: &mut Entry,
        now_ms: u64,
    ) -> Result<Option<Rejection>, StoreError> {
        let rejection = self.reindex(watched, entry.time, Writer::Client(now_ms))?;
        if rejection.is_none()
            || self.drafts_as.is_none()
            || self.catalog.level < Level::EXPIRED_HOLDERS
        {
            return Ok(rejection);
        }
        let mut expired = self.expired_holders(watched, now_ms)?;
        for operation in &entry.operations {
            expired.remove(&SlotName::root(&operation.collection, &operation.key));
        }
        if expired.is_empty() {
            return Ok(rejection);
        }
        let deleted = self.watch(expired.keys().map(|root| (&root.collection, &root.key)))?;
        for (root, at_ms) in &expired {
            let operation = expiry::make_way(&self.tx, root, *at_ms, true)?;
            EntryWrite {
                entry,
                operation: &operation,
            }
            .apply(&mut self.tx, &mut 0)?;
            entry.operations.push(operation);
        }
        self.reindex(&deleted, entry.time, Writer::Store)?;
        self.reindex(watched, entry.time, Writer::Client(now_ms))
    }

    /// The expired keys that hold a contested value, with their expiry times.
    fn expired_holders(
        &self,
        watched: &[Watched],
        now_ms: u64,
    ) -> Result<BTreeMap<SlotName, u64>, StoreError> {
        let mut expired = BTreeMap::new();
        let all: &[Index] = &self.catalog.indexes;
        let pairs = watched
            .iter()
            .flat_map(|one| one.indexes(all).map(move |index| (one, index)));
        for (one, index) in pairs {
            let values = self.contested(one, index)?;
            if !self.catalog.agreement.holds(&index.collection) {
                continue;
            }
            for value in values {
                for (_, key) in self.tx.holders(index, &value, KEYS_MAX - expired.len())? {
                    let root = SlotName::root(&index.collection, &key);
                    if let Some(expires) =
                        self.tx.slot(&root)?.expires().filter(|it| it.at <= now_ms)
                    {
                        expired.insert(root, expires.at);
                    }
                }
            }
        }
        Ok(expired)
    }
}
