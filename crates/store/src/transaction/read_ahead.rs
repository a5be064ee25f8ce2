//! Replaces the lookups of consecutive slots with short scans, which cost less for each record.
//!
//! Lookups earn the credit that scans spend, so small groups never scan, and scattered lookups rarely do.
//! Invariant: the window has all records of its range. The overlay discards it before any change of slots.

use std::ops::{Bound, ControlFlow};

use bytes::Bytes;

use crate::engine::{Direction, EngineError, Family, Read, flow};
use crate::records::index::end_of;
use crate::records::slot_key;

const WINDOW_RECORDS: usize = 320;
const WINDOW_BYTES: usize = 256 << 10;
/// A record that is found outside the window earns 1.
const SCAN_COST: usize = 4096;
/// A window pays for the next one if two fifths of it are used.
const HIT_CREDIT: usize = 32;
/// A sequential reader may waste a few windows in a row.
const CREDIT_MAX: usize = 4 * SCAN_COST;

#[derive(Default)]
pub(super) struct ReadAhead {
    window: Vec<(Vec<u8>, Bytes)>,
    credit: usize,
    /// The last slot that was looked up with enough credit for a scan.
    previous: Vec<u8>,
}

impl ReadAhead {
    /// A slot's record from the window, or else from `look_up`. `source` is only scanned.
    pub(super) fn get(
        &mut self,
        source: &dyn Read,
        key: &[u8],
        look_up: impl FnOnce() -> Result<Option<Bytes>, EngineError>,
    ) -> Result<Option<Bytes>, EngineError> {
        match self
            .window
            .binary_search_by(|(other, _)| other.as_slice().cmp(key))
        {
            Ok(position) => {
                self.credit = CREDIT_MAX.min(self.credit + HIT_CREDIT);
                return Ok(Some(self.window[position].1.clone()));
            }
            Err(position) if (1..self.window.len()).contains(&position) => return Ok(None),
            Err(_) => {}
        }
        let record: Option<Bytes> = look_up()?;
        // Many deleted records may follow an absent slot, and a scan would pass them all.
        if record.is_some() {
            self.credit = CREDIT_MAX.min(self.credit + 1);
            if self.credit >= SCAN_COST && self.advance_to(key) {
                self.credit -= SCAN_COST;
                self.fill(source, key)?;
            }
        }
        Ok(record)
    }

    pub(super) fn discard(&mut self) {
        self.window.clear();
    }

    /// Whether the reader moves forward within one key. Otherwise a scan is useless, and may pass all that the reader has deleted.
    fn advance_to(&mut self, key: &[u8]) -> bool {
        let is_forward: bool =
            self.previous.as_slice() < key && self.previous.starts_with(slot_key::key_part(key));
        key.clone_into(&mut self.previous);
        is_forward
    }

    /// Reads the next slots of the same key.
    fn fill(&mut self, source: &dyn Read, after: &[u8]) -> Result<(), EngineError> {
        self.discard();
        let end: Vec<u8> = end_of(slot_key::key_part(after));
        let mut bytes: usize = 0;
        source.scan(
            Family::State,
            Bound::Excluded(after),
            Bound::Excluded(end.as_slice()),
            Direction::Forward,
            &mut |key: &[u8], record: &[u8]| {
                bytes += key.len() + record.len();
                if bytes > WINDOW_BYTES {
                    return ControlFlow::Break(());
                }
                self.window
                    .push((key.to_vec(), Bytes::copy_from_slice(record)));
                flow(self.window.len() < WINDOW_RECORDS)
            },
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::{Batch, Engine as _, MemoryEngine};
    use crate::transaction::overlay::Overlay;

    const SLOTS: usize = 20_000;

    fn key(number: usize) -> Vec<u8> {
        format!("c\0k\0\x01{number:05}").into_bytes()
    }

    /// Every third slot is absent.
    fn filled() -> MemoryEngine {
        let (engine, mut batch) = (MemoryEngine::new(), Batch::new());
        for number in (0..SLOTS).filter(|number| number % 3 != 1) {
            batch.put(Family::State, &key(number), &key(number));
        }
        engine.commit(&batch).unwrap();
        engine
    }

    #[test]
    fn consecutive_slots_need_few_lookups() {
        let (engine, mut ahead, mut lookups) = (filled(), ReadAhead::default(), 0_usize);
        for wanted in (0..SLOTS).map(key) {
            let found = ahead.get(&engine, &wanted, || {
                lookups += 1;
                engine.get(Family::State, &wanted)
            });
            assert_eq!(found, engine.get(Family::State, &wanted));
        }
        assert!(lookups < SLOTS / 3, "{lookups}");
    }

    #[test]
    fn a_backward_reader_never_scans() {
        let (engine, mut ahead) = (filled(), ReadAhead::default());
        for wanted in (0..SLOTS).rev().map(key) {
            let look_up = || engine.get(Family::State, &wanted);
            ahead.get(&engine, &wanted, look_up).unwrap();
            assert!(ahead.window.is_empty());
        }
    }

    #[test]
    fn a_window_hides_neither_a_write_nor_its_rollback() {
        let engine: MemoryEngine = filled();
        let mut overlay = Overlay::new(&engine);
        overlay.engine = Some(&engine);
        for number in 0..SLOTS {
            let wanted: Vec<u8> = key(number);
            if number % 1000 == 500 {
                let mut batch = Batch::new();
                batch.put(Family::State, &wanted, b"new");
                batch.put(Family::State, &key(number + 1), b"new");
                overlay.begin().unwrap();
                overlay.write(batch).unwrap();
                assert_eq!(overlay.get(Family::State, &wanted).unwrap().unwrap(), "new");
                overlay.roll_back();
            } else {
                assert_eq!(
                    overlay.get(Family::State, &wanted),
                    engine.get(Family::State, &wanted)
                );
            }
        }
    }
}
