//! Writes and trims the records of [resolved conflicts](crate::resolved).
//!
//! Invariant: a conflict has at most one record. The latest resolution wins, so the order of arrival does not matter.

use std::ops::ControlFlow;

use atoll_core::state::ReadState as _;
use atoll_core::{CollectionName, Dot, Entry, Timestamp};

use super::Transaction;
use crate::engine::{Batch, Direction, Family, flow};
use crate::error::StoreError;
use crate::ledger::position;
use crate::records::index::end_of;
use crate::records::resolved::{COUNTS, KIND, Keys, Record};
use crate::records::{bare_number, encode};

/// The most records of one collection that one call removes.
const TRIMMED_MAX: u64 = 4096;

impl Transaction<'_> {
    /// Records the conflict that an applied entry describes, if any.
    pub(crate) fn note_resolved(&mut self, entry: &Entry) -> Result<(), StoreError> {
        if let Some(resolver) = &entry.resolver
            && let Some(conflict) = &resolver.conflict
            && let Ok(collection) = conflict.collection.parse::<CollectionName>()
            && let Ok(version) = conflict.version.parse::<Dot>()
            && !self.drops.have_taken(&collection, version)
            && !entry
                .operations
                .iter()
                .any(|one| one.collection == collection && self.is_void(entry, one))
        {
            let record = Record {
                conflict: conflict.clone(),
                user: resolver.user.clone(),
                time: entry.time.0,
                replica: entry.dot.replica.0,
            };
            self.keep_resolved(&collection, &record)?;
        }
        Ok(())
    }

    fn keep_resolved(
        &mut self,
        collection: &CollectionName,
        new: &Record,
    ) -> Result<(), StoreError> {
        let (keys, id, mut batch) = (Keys::of(collection), new.conflict.row_id(), Batch::new());
        let place =
            |one: &Record| keys.by_position(&position(Timestamp(one.conflict.detected), id));
        match crate::resolved::get(self.encoded(), collection, id)? {
            Some(old) if (old.time, old.replica) >= (new.time, new.replica) => return Ok(()),
            Some(old) if place(&old) == place(new) => {}
            Some(old) => batch.delete(Family::Ledger, &place(&old)),
            None => set_count(&keys, self.resolved_count(&keys)? + 1, &mut batch),
        }
        batch.put(Family::Ledger, &place(new), &new.time.to_be_bytes());
        batch.put(
            Family::Ledger,
            &keys.by_id(&id.0.to_be_bytes()),
            &encode(new),
        );
        self.write_encoded(batch)
    }

    /// Removes each collection's first records, while they were resolved before `before` or exceed `rows_max`.
    pub(crate) fn trim_resolved(
        &mut self,
        before: Timestamp,
        rows_max: u64,
    ) -> Result<(), StoreError> {
        let mut collections = Vec::<Keys>::new();
        self.encoded()
            .scan_prefix(Family::Ledger, COUNTS, Direction::Forward, &mut |key, _| {
                collections.push(Keys::of_count(key));
                ControlFlow::Continue(())
            })?;
        for keys in collections {
            let count = self.resolved_count(&keys)?;
            let (mut batch, mut left) = (Batch::new(), count);
            self.encoded().scan_prefix(
                Family::Ledger,
                &keys.by_position(b""),
                Direction::Forward,
                &mut |key, time| {
                    if left <= rows_max
                        && bare_number(KIND, time).is_ok_and(|time| time >= before.0)
                    {
                        return ControlFlow::Break(());
                    }
                    batch.delete(Family::Ledger, key);
                    batch.delete(Family::Ledger, &keys.by_id(key));
                    left = left.saturating_sub(1);
                    flow(count - left < TRIMMED_MAX)
                },
            )?;
            if left < count {
                set_count(&keys, left, &mut batch);
                self.write_encoded(batch)?;
            }
        }
        Ok(())
    }

    /// Removes the records of a dropped collection.
    pub(crate) fn clear_resolved(&mut self, collection: &CollectionName) -> Result<(), StoreError> {
        let (keys, mut batch) = (Keys::of(collection), Batch::new());
        if self.resolved_count(&keys)? == 0 {
            return Ok(());
        }
        batch.delete_range(Family::Ledger, &keys.prefix(), &end_of(&keys.prefix()));
        set_count(&keys, 0, &mut batch);
        self.write_encoded(batch)
    }

    fn resolved_count(&self, keys: &Keys) -> Result<u64, StoreError> {
        let stored = self.encoded().get(Family::Ledger, &keys.count())?;
        Ok(stored.map_or(Ok(0), |bytes| bare_number(KIND, &bytes))?)
    }
}

fn set_count(keys: &Keys, count: u64, batch: &mut Batch) {
    if count == 0 {
        batch.delete(Family::Ledger, &keys.count());
    } else {
        batch.put(Family::Ledger, &keys.count(), &count.to_be_bytes());
    }
}

#[cfg(test)]
mod tests {
    use atoll_core::resolver::ResolvedConflict;

    use super::*;
    use crate::engine::MemoryEngine;
    use crate::revisions::Span;
    use crate::transaction::spill::Limits;

    #[test]
    fn the_latest_resolution_is_kept_until_it_is_trimmed_or_dropped() {
        let (engine, name) = (MemoryEngine::new(), "c".parse::<CollectionName>().unwrap());
        let mut tx = Transaction::new(&engine, 0);
        tx.limit(Limits::DEFAULT, Some(&engine));
        for (id, time) in [(1, 10), (1, 50), (1, 15), (2, 20), (3, 30), (4, 40)] {
            let conflict = ResolvedConflict {
                id: vec![id; 16],
                detected: time - 1,
                ..ResolvedConflict::default()
            };
            let record = Record {
                conflict,
                time,
                ..Record::default()
            };
            tx.keep_resolved(&name, &record).unwrap();
        }
        let times = |tx: &Transaction<'_>| {
            let mut times = Vec::<u64>::new();
            crate::resolved::list(tx.encoded(), &name, Span::default(), |record| {
                times.push(record.time);
                Ok(true)
            })
            .unwrap();
            assert_eq!(
                tx.resolved_count(&Keys::of(&name)).unwrap(),
                times.len() as u64
            );
            times
        };
        assert_eq!(times(&tx), [20, 30, 40, 50]);
        tx.trim_resolved(Timestamp(30), 4).unwrap();
        assert_eq!(times(&tx), [30, 40, 50]);
        tx.trim_resolved(Timestamp(0), 1).unwrap();
        assert_eq!(times(&tx), [50]);
        tx.clear_resolved(&name).unwrap();
        assert!(times(&tx).is_empty());
    }
}
