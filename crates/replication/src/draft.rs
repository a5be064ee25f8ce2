//! A batch being filled, within its bounds.

use bytes::Bytes;

use atoll_core::{Level, wire};

use crate::message::Batch;

/// A batch being filled.
pub(crate) struct Draft {
    bytes_max: usize,
    entries_max: usize,
    bytes: usize,
    level: Level,
    frames: Vec<Bytes>,
}

impl Draft {
    pub(crate) fn new(bytes_max: usize, entries_max: usize) -> Self {
        Draft {
            bytes_max,
            entries_max,
            bytes: 0,
            level: Level::FIRST,
            frames: Vec::with_capacity(32),
        }
    }

    /// Takes an entry in; `false` when it is for the next batch. The first always fits.
    pub(crate) fn add(&mut self, frame: &Bytes) -> bool {
        let full =
            self.bytes + frame.len() > self.bytes_max || self.frames.len() >= self.entries_max;
        if !self.frames.is_empty() && full {
            return false;
        }
        self.frames.push(frame.clone());
        self.bytes += frame.len();
        self.level = self.level.max(wire::frame_level(frame));
        true
    }

    pub(crate) fn finish(self, sent: &mut u64) -> Option<Batch> {
        *sent += self.bytes as u64;
        let entries = match &self.frames[..] {
            [] => return None,
            [only] => only.clone(),
            several => several.concat().into(),
        };
        Some(Batch {
            min_reader: self.level.0.into(),
            count: u32::try_from(self.frames.len()).expect("a batch is bounded far below"),
            entries,
        })
    }
}

#[cfg(test)]
mod tests {
    use atoll_core::{Dot, Entry, ReplicaId, Timestamp, VersionVector};

    use super::*;

    fn min_reader(levels: &[u8]) -> Option<u32> {
        let mut draft = Draft::new(usize::MAX, usize::MAX);
        for &level in levels {
            draft.add(&wire::encode_entry(&Entry {
                quotes: Vec::new(),
                returns: None,
                dot: Dot::new(ReplicaId(1), 1),
                time: Timestamp::from_millis(1),
                dependencies: VersionVector::new(),
                operations: Vec::new(),
                trace: None,
                announces: None,
                member: None,
                declared_topology: None,
                idempotency: None,
                level: Level(level),
                written: None,
                declares: None,
                generated: None,
                drops: None,
                agrees: None,
                repairs: Vec::new(),
                resolver: None,
            }));
        }
        draft.finish(&mut 0).map(|batch| batch.min_reader)
    }

    #[test]
    fn a_batch_asks_for_a_newer_reader_only_when_one_of_its_entries_does() {
        assert_eq!(min_reader(&[1, 1]), Some(1));
        assert_eq!(min_reader(&[1, 2, 1]), Some(2));
    }
}
