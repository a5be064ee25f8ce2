//! One walk over what levels 1 and 2 have left, before the first entry leaves the log.

use std::sync::Arc;

use bytes::Bytes;

use super::Work;
use crate::engine::Family;
use crate::error::StoreError;
use crate::part::{END, Part, Size};
use crate::records::retained::{Backfill, Retained};
use crate::records::{arrival, ledger_row, ledger_values, slot, slot_key};

const PART: Size = Size {
    records: 2048,
    bytes: 2 << 20,
};
const LAST_STEP: u32 = 2;

impl Work<'_> {
    /// The next arrival is the first of level 3.
    pub(super) fn begin_backfill(&mut self) {
        self.retained = Arc::new(Retained {
            raised_at: self.next.arrival + 1,
            before_raise: self.next.vector.clone(),
            backfill: Some(Backfill::default()),
            ..Retained::default()
        });
    }

    pub(super) fn backfill(&mut self, Backfill { step, from }: Backfill) -> Result<(), StoreError> {
        let next = match step {
            0 => self.make_slots_due(&from)?,
            1 => self.copy_ledger_values(&from)?,
            _ => self.measure_log(&from)?,
        };
        Arc::make_mut(&mut self.retained).backfill = match next {
            Some(from) => Some(Backfill { step, from }),
            None => (step < LAST_STEP).then(|| Backfill {
                step: step + 1,
                from: Bytes::new(),
            }),
        };
        Ok(())
    }

    /// Also those that are due later: an earlier entry may have resolved a conflict of theirs.
    fn make_slots_due(&mut self, from: &[u8]) -> Result<Option<Bytes>, StoreError> {
        let part = Part::read(self.read, Family::State, from, END, PART)?;
        for (key, value) in part.pairs {
            let slot = slot::decode(value)?;
            if slot.is_deleted() || !slot.history.is_empty() {
                self.tx.set_due(&slot_key::decode(&key)?, Some(1))?;
            }
        }
        Ok(part.next)
    }

    fn copy_ledger_values(&mut self, from: &[u8]) -> Result<Option<Bytes>, StoreError> {
        let part = Part::read(
            self.read,
            Family::Ledger,
            from,
            &ledger_row::time_end(),
            PART,
        )?;
        let mut bytes = 0;
        for (key, _) in part.pairs {
            if bytes > PART.bytes {
                return Ok(Some(key));
            }
            let (_, id) = ledger_row::decode_key(&key)?;
            if self
                .read
                .get(Family::Ledger, &ledger_values::key(id))?
                .is_none()
            {
                bytes += self.tx.keep_values_of(id, None)?;
            }
        }
        Ok(part.next)
    }

    fn measure_log(&mut self, from: &[u8]) -> Result<Option<Bytes>, StoreError> {
        let part = Part::read(
            self.read,
            Family::Arrival,
            from,
            &arrival::key(self.retained.raised_at),
            PART,
        )?;
        for (key, value) in part.pairs {
            self.next.log_bytes += arrival::decode(&key, &value)?.frame.len() as u64;
        }
        Ok(part.next)
    }
}
