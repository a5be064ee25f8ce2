//! Trimming the ledger: rows that are too old, and the oldest of too many.

use std::ops::{Bound, ControlFlow};

use bytes::Bytes;

use atoll_core::Timestamp;
use atoll_core::state::ConflictId;

use super::{CachedRow, Transaction};
use crate::engine::{Direction, Family, Read};
use crate::error::StoreError;
use crate::records::ledger_row;

/// Most rows that one call drops.
const ROWS_A_CALL: usize = 4096;

impl Transaction<'_> {
    /// Drops ledger rows that were here before `before`, and the oldest beyond `rows_max`, as far as one call
    /// goes. `rows` is how many there were before this group.
    ///
    /// One that a long cut kept from being noticed stays its full time, and later ones with it.
    pub(crate) fn trim(
        &mut self,
        before: Timestamp,
        rows_max: u64,
        rows: u64,
    ) -> Result<(), StoreError> {
        let rows = rows.saturating_add_signed(self.ledger_growth());
        let surplus = usize::try_from(rows.saturating_sub(rows_max)).unwrap_or(usize::MAX);
        let stays = |n: usize, here_since: Timestamp| n >= surplus && here_since >= before;
        for (n, (detected, id, here_since)) in self.oldest_rows(&stays)?.into_iter().enumerate() {
            if stays(n, here_since) {
                break;
            }
            self.change_row(id, detected, None);
        }
        Ok(())
    }

    /// Rows in order of detection up to one that stays, at most [`ROWS_A_CALL`]: when they were detected, and since when
    /// they are here. They are at hand afterwards.
    fn oldest_rows(
        &mut self,
        stays: &dyn Fn(usize, Timestamp) -> bool,
    ) -> Result<Vec<(Timestamp, ConflictId, Timestamp)>, StoreError> {
        let ledger = self.ledger.get_mut();
        let fresh = |(id, row): (&ConflictId, &CachedRow)| {
            let kept = row.kept.as_ref().filter(|_| !row.stored)?;
            Some((row.detected, *id, ledger_row::here_since(kept)))
        };
        let mut oldest: Vec<_> = ledger.iter().filter_map(fresh).collect();
        let (from, to) = (
            ledger_row::time_prefix(Timestamp(0)),
            ledger_row::time_end(),
        );
        let (mut stored, mut failed) = (0, None);
        self.base.scan(
            Family::Ledger,
            Bound::Included(&from),
            Bound::Excluded(&to),
            Direction::Forward,
            &mut |key, value| {
                let value = Bytes::copy_from_slice(value);
                let row =
                    ledger_row::decode_key(key).and_then(|at| Ok((at, ledger_row::decode(value)?)));
                let ((detected, id), kept) = match row {
                    Ok(row) => row,
                    Err(error) => {
                        failed = Some(error);
                        return ControlFlow::Break(());
                    }
                };
                let here_since = ledger_row::here_since(&kept);
                if stays(stored, here_since) || stored == ROWS_A_CALL {
                    return ControlFlow::Break(());
                }
                let row = ledger.entry(id).or_insert(CachedRow {
                    kept: Some(kept),
                    detected,
                    stored: true,
                    changed: false,
                });
                if row.kept.is_some() {
                    oldest.push((detected, id, here_since));
                    stored += 1;
                }
                ControlFlow::Continue(())
            },
        )?;
        if let Some(error) = failed {
            return Err(error.into());
        }
        oldest.sort_unstable();
        oldest.truncate(ROWS_A_CALL);
        Ok(oldest)
    }
}
