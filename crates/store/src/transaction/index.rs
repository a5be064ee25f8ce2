//! The rows of an index, and the records of broken constraints, which are a function of those rows and the targets' roots.

use atoll_core::constraint::{self, Constraint};
use atoll_core::extent::WRITE_WORK;
use atoll_core::field::{RowChange, RowChanges};
use atoll_core::scalar::Scalar;
use atoll_core::state::{ConflictId, ReadState, SlotName, WriteState as _};
use atoll_core::{Key, Path, Slot, Timestamp};

use super::Transaction;
use crate::error::StoreError;
use crate::records::index::{self, Index};

/// So many holders, in key order, date a violation. Reading all would make each write of a common value slower.
const HOLDERS_READ: usize = 8;

/// A constraint at one value, looked at anew.
pub(crate) struct Review {
    pub(crate) id: ConflictId,
    /// Since when it was broken before, and since when it is now.
    pub(crate) was: Option<Timestamp>,
    pub(crate) is: Option<Timestamp>,
    /// Some of the keys that break it.
    pub(crate) holders: Vec<(Timestamp, Key)>,
}

impl Transaction<'_> {
    /// Moves the rows of a key. Answers with the values whose constraints have to be reviewed.
    pub(crate) fn move_rows(
        &mut self,
        index: &Index,
        key: &Key,
        changes: &RowChanges<'_>,
    ) -> Result<Vec<Scalar>, StoreError> {
        self.write_rows(index, key, changes.rows())?;
        Ok(if index.field.constraints().next().is_some() {
            changes.constrained()
        } else {
            Vec::new()
        })
    }

    pub(crate) fn write_rows<'r>(
        &mut self,
        index: &Index,
        key: &Key,
        changes: impl Iterator<Item = RowChange<'r>>,
    ) -> Result<(), StoreError> {
        for change in changes {
            let row: Vec<u8> = index.row_of_pair(change.first, change.second, key.as_bytes());
            self.spend(WRITE_WORK + row.len());
            self.set_record(row, change.since.map(|time| time.0.to_be_bytes().to_vec()));
            self.release_memory()?;
        }
        Ok(())
    }

    /// The first keys that hold a value, ordered by since when.
    pub(crate) fn holders(
        &self,
        index: &Index,
        value: &Scalar,
        count: usize,
    ) -> Result<Vec<(Timestamp, Key)>, StoreError> {
        let mut holders = Vec::new();
        for (key, since) in self.first_records(&index.row(value.as_bytes(), b""), count)? {
            holders.push((index::decode_time(&since)?, index::decode_key(&key)?));
        }
        holders.sort_unstable();
        Ok(holders)
    }

    /// The root of the Document that a value refers to; empty if it is no key.
    pub(crate) fn target(&self, index: &Index, value: &Scalar) -> Result<Slot, StoreError> {
        match index.field.references.clone().zip(value.as_key()) {
            Some((collection, key)) => self.slot(&SlotName {
                collection,
                key,
                path: Path::root(),
            }),
            None => Ok(Slot::default()),
        }
    }

    /// Makes the records of a violation say what is so.
    pub(crate) fn review(
        &mut self,
        index: &Index,
        constraint: Constraint,
        value: &Scalar,
    ) -> Result<Review, StoreError> {
        // The second holder breaks `unique`; the first one breaks a reference, once its target is gone.
        let (breaker, not_before) = match constraint {
            Constraint::Unique => (1, Some(Timestamp::default())),
            Constraint::Reference => (0, constraint::missing_since(&self.target(index, value)?)),
        };
        let holders = if not_before.is_some() {
            self.holders(index, value, HOLDERS_READ)?
        } else {
            Vec::new()
        };
        let is = holders
            .get(breaker)
            .zip(not_before)
            .map(|((since, _), not_before)| not_before.max(*since));
        let id = constraint.row_id(&index.collection, &index.field.path, value);
        let was = self
            .record(&index.violation_time(id))?
            .map(|time| index::decode_time(&time))
            .transpose()?;
        if was != is {
            self.set_record(
                index.violation_time(id),
                is.map(|time| time.0.to_be_bytes().to_vec()),
            );
            if let Some(was) = was {
                self.set_record(index.violation(was, id), None);
            }
            if let Some(is) = is {
                self.set_record(
                    index.violation(is, id),
                    Some(index::encode_violation(constraint, value)),
                );
            }
        }
        Ok(Review {
            id,
            was,
            is,
            holders,
        })
    }
}

#[cfg(test)]
mod tests {
    use atoll_core::field::{Field, Held};
    use atoll_core::provenance::Provenance;
    use atoll_core::slot::ConflictMark;
    use atoll_core::{Content, Dot, ReplicaId, Value, Version};

    use super::*;
    use crate::engine::MemoryEngine;
    use crate::transaction::Limits;

    #[test]
    fn the_rows_of_one_long_array_spill_and_roll_back() {
        let index = Index {
            collection: "c".parse().unwrap(),
            field: Field {
                path: Path::from_pointer("/tags").unwrap(),
                has_elements: true,
                ..Field::default()
            },
            // The field then needs no parent.
            is_guarded: true,
            building: None,
        };
        let (engine, mut slot) = (MemoryEngine::default(), Slot::default());
        slot.insert(Version {
            dot: Dot::new(ReplicaId(1), 1),
            time: Timestamp(1),
            content: Content::Value(Value::json(format!("{:?}", Vec::from_iter(0..2000_u32)))),
            creates: true,
            provenance: Provenance::default(),
            conflict: ConflictMark::default(),
        });
        let key: Key = "k".repeat(1024).parse().unwrap();
        let mut tx = Transaction::new(&engine, 0);
        tx.limit(Limits::of(1 << 20), Some(&engine));
        tx.begin();
        tx.put_slot(&index.slot(&key), slot);
        let (before, after) = (Held::default(), index.held(&tx, &key).unwrap());

        tx.move_rows(&index, &key, &RowChanges::between(&before, &after))
            .unwrap();
        assert!(tx.record_bytes < tx.decoded_bytes_max);
        assert_eq!(tx.first_records(&index.prefix(), 3000).unwrap().len(), 2000);
        tx.roll_back();
        assert!(tx.first_records(&index.prefix(), 1).unwrap().is_empty());
    }
}
