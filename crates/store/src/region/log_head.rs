//! Reads what truncation needs of the log's first entries.
//!
//! A huge entry stays the first for hundreds of truncation steps, so its stamp is remembered. That changes no result: only a
//! recovery replaces an entry, and the region then discards the stamp.

use std::sync::{Mutex, PoisonError};

use atoll_core::{Dot, Timestamp, wire};

use crate::engine::Read;
use crate::error::StoreError;
use crate::log;

#[derive(Default)]
pub(super) struct LogHead(Mutex<Option<Stamp>>);

#[derive(Clone, Copy)]
pub(super) struct Stamp {
    pub(super) index: u64,
    pub(super) dot: Dot,
    pub(super) time: Timestamp,
    pub(super) returned: Option<Dot>,
    pub(super) frame_bytes: u64,
}

impl LogHead {
    /// Visits the entries from `first`, where the log begins, until `visit` returns `false`.
    pub(super) fn read(
        &self,
        read: &dyn Read,
        first: u64,
        visit: &mut dyn FnMut(Stamp) -> bool,
    ) -> Result<(), StoreError> {
        let mut remembered = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let mut from: u64 = first;
        if let Some(stamp) = *remembered
            && stamp.index == first
        {
            if !visit(stamp) {
                return Ok(());
            }
            from += 1;
        }
        let mut failed: Option<StoreError> = None;
        log::read(read, from, &mut |arrival| {
            let Ok((time, returned)) =
                wire::decode_stamp(&arrival.frame).map_err(|error| failed = Some(error.into()))
            else {
                return false;
            };
            let stamp = Stamp {
                index: arrival.index,
                dot: arrival.dot,
                time,
                returned,
                frame_bytes: arrival.frame.len() as u64,
            };
            if stamp.index == first {
                *remembered = Some(stamp);
            }
            visit(stamp)
        })?;
        failed.map_or(Ok(()), Err)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::{Batch, Engine as _, MemoryEngine};
    use crate::records::arrival::{self, Arrival};
    use crate::records::checks::dot;

    #[test]
    fn only_the_first_entry_is_not_read_again() {
        let (engine, mut batch) = (MemoryEngine::new(), Batch::new());
        for index in 1..=3_u64 {
            let entry = Arrival {
                index,
                dot: dot(0xA1, index),
                sender: None,
                frame: vec![0_u8; wire::FRAME_HEADER_BYTES].into(),
            };
            arrival::write(&entry, &mut batch);
        }
        engine.commit(&batch).unwrap();
        let head = LogHead::default();
        let visited = |engine: &MemoryEngine, first: u64| -> Vec<u64> {
            let mut seqs: Vec<u64> = Vec::new();
            head.read(engine, first, &mut |stamp| {
                seqs.push(stamp.dot.seq);
                true
            })
            .unwrap();
            seqs
        };
        assert_eq!(visited(&engine, 1), [1, 2, 3]);
        assert_eq!(visited(&engine, 1), [1, 2, 3]);
        assert_eq!(visited(&MemoryEngine::new(), 1), [1]);
        assert_eq!(visited(&engine, 2), [2, 3]);
    }
}
