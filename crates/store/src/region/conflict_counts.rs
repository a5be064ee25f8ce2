//! Summarizes a group's new and resolved conflicts, in memory that does not grow with their number.

use std::collections::BTreeMap;

use atoll_core::state::ConflictId;
use atoll_core::{CollectionName, Timestamp, view};

use super::Work;
use crate::error::StoreError;
use crate::records::ledger_row;

/// With more new rows in one group, the followers of the ledger have to reconnect.
const IDS_MAX: usize = 1 << 17;
/// The precision of a resolution's delay.
const SIGNIFICANT_BITS: u32 = 8;

/// What a group did to the ledger.
#[derive(Debug, Clone, Default)]
pub struct ConflictCounts {
    /// The number of new rows of each sort.
    pub created: BTreeMap<NewConflict, u64>,
    /// The same for conflicts that were resolved: by their policy as they arose, or by a write that had seen both versions.
    pub resolved: BTreeMap<Resolution, u64>,
    ids: Vec<ConflictId>,
}

/// A new ledger row, for counting.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct NewConflict {
    /// Its collection.
    pub collection: CollectionName,
    /// Its kind, see [`atoll_core::view::Verdict`].
    pub kind: &'static str,
    /// Its outcome, see [`atoll_core::view::Verdict`].
    pub outcome: &'static str,
}

/// A conflict that was resolved, for measuring.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Resolution {
    /// Its collection.
    pub collection: CollectionName,
    /// Its kind, see [`atoll_core::view::Verdict`].
    pub kind: &'static str,
    /// How long after the later of its versions, in milliseconds; 0 when a policy decided.
    pub after_ms: u64,
}

impl ConflictCounts {
    /// The new rows, unless they are too many.
    #[must_use]
    pub fn ids(&self) -> Option<&[ConflictId]> {
        (self.ids.len() <= IDS_MAX).then_some(&self.ids[..])
    }

    pub(super) fn create(&mut self, id: ConflictId, conflict: NewConflict) {
        *self.created.entry(conflict).or_default() += 1;
        if self.ids.len() <= IDS_MAX {
            self.ids.push(id);
        }
    }

    pub(super) fn resolve(&mut self, mut resolution: Resolution) {
        let bits = u64::BITS - resolution.after_ms.leading_zeros();
        resolution.after_ms &= u64::MAX << bits.saturating_sub(SIGNIFICANT_BITS);
        *self.resolved.entry(resolution).or_default() += 1;
    }
}

impl Work<'_> {
    /// At the end of a group.
    pub(super) fn count_fresh_rows(&mut self) -> Result<(), StoreError> {
        let (catalog, counts) = (&self.catalog, &mut self.group.conflicts);
        self.tx.each_fresh_row(|id, row| {
            let Some(lens) = catalog.lens(&row.at.collection) else {
                return;
            };
            let verdict = view::verdict(&lens, row);
            let (collection, kind) = (row.at.collection.clone(), verdict.kind);
            if verdict.winner.is_some() {
                counts.resolve(Resolution {
                    collection: collection.clone(),
                    kind,
                    after_ms: 0,
                });
            }
            counts.create(
                id,
                NewConflict {
                    collection,
                    kind,
                    outcome: verdict.outcome,
                },
            );
        })
    }

    /// At the end of an entry with this time.
    pub(super) fn count_settled_rows(&mut self, time: Timestamp) -> Result<(), StoreError> {
        let (catalog, counts) = (&self.catalog, &mut self.group.conflicts);
        self.tx.each_settled_row(|row| {
            let Some(lens) = catalog.lens(&row.at.collection) else {
                return;
            };
            let verdict = view::verdict(&lens, row);
            if verdict.winner.is_none() {
                counts.resolve(Resolution {
                    collection: row.at.collection.clone(),
                    kind: verdict.kind,
                    after_ms: time
                        .millis()
                        .saturating_sub(ledger_row::detected(row).millis()),
                });
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn very_many_conflicts_are_counted_exactly_but_not_listed() {
        let (mut counts, total) = (ConflictCounts::default(), IDS_MAX as u64 + 10);
        let (name, kind) = ("c".parse::<CollectionName>().unwrap(), "write-write");
        for n in 0..total {
            counts.create(
                ConflictId(n.into()),
                NewConflict {
                    collection: name.clone(),
                    kind,
                    outcome: "latest-kept",
                },
            );
            counts.resolve(Resolution {
                collection: name.clone(),
                kind,
                after_ms: n,
            });
        }
        assert_eq!(counts.created.values().sum::<u64>(), total);
        assert_eq!(counts.resolved.values().sum::<u64>(), total);
        assert!(counts.ids().is_none() && counts.resolved.len() < 2000);
    }
}
