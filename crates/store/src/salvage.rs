//! Reads the entries that other regions may lack out of a damaged directory, passing over what cannot be read.

use std::ops::Bound;

use bytes::Bytes;

use atoll_core::{VersionVector, wire};

use crate::engine::{Direction, EngineError, Family, Read, flow};
use crate::error::StoreError;
use crate::records::arrival::{self, Arrival};
use crate::records::{recovery, retained};
use crate::{log, query};

const PART_BYTES: usize = 256 << 10;

/// A place in a damaged log.
#[derive(Clone)]
pub struct Salvage {
    /// The store has these entries.
    known: VersionVector,
    next: Option<u64>,
    /// The log lies between these arrivals; both 0 when the damage hides them.
    dropped: u64,
    last: u64,
}

impl Salvage {
    /// Begins at the first entry that was not stable. If the damage hides which that is, `applied` says what the store has.
    #[must_use]
    pub fn begin(read: &dyn Read, applied: &VersionVector) -> Salvage {
        let bounded = || -> Result<Salvage, StoreError> {
            let (old, dropped) = (query::applied(read)?, retained::read(read)?.dropped);
            let (known, first) = match recovery::read(read)?.former {
                Some(_) => (VersionVector::new(), 0),
                None => (
                    old.stable.meet(applied),
                    log::start_for(read, &old.stable.meet(applied)).unwrap_or(dropped),
                ),
            };
            Ok(Salvage {
                known,
                next: Some(first),
                dropped,
                last: old.arrival,
            })
        };
        bounded().unwrap_or_else(|_| Salvage {
            known: applied.clone(),
            next: Some(0),
            dropped: 0,
            last: 0,
        })
    }

    /// The next entries that can be read; none at the end.
    ///
    /// # Errors
    /// When reading fails for another reason than damage.
    pub fn next_part(&mut self, read: &dyn Read) -> Result<Vec<Arrival>, EngineError> {
        let (mut part, mut bytes) = (Vec::new(), 0);
        while let Some(mut next) = self.next.filter(|_| bytes < PART_BYTES) {
            let from = arrival::key(next);
            let scanned = read.scan(
                Family::Arrival,
                Bound::Included(&from),
                Bound::Unbounded,
                Direction::Forward,
                &mut |key, value| {
                    if let Some(arrival) = readable(key, &Bytes::copy_from_slice(value)) {
                        next = arrival.index + 1;
                        if !self.known.covers(arrival.dot) {
                            bytes += value.len();
                            part.push(arrival);
                        }
                    }
                    flow(bytes < PART_BYTES)
                },
            );
            self.next = match scanned {
                Ok(()) => (bytes >= PART_BYTES).then_some(next),
                Err(EngineError::Corrupt { .. }) => {
                    // A scan fails for any file that it would come to, and a lookup only for the one that has the entry.
                    let key = arrival::key(next);
                    let found = read.get(Family::Arrival, &key).ok().flatten();
                    if let Some(arrival) = found
                        .and_then(|value| readable(&key, &value))
                        .filter(|arrival| !self.known.covers(arrival.dot))
                    {
                        bytes += arrival.frame.len();
                        part.push(arrival);
                    }
                    (next < self.last).then(|| next.max(self.dropped) + 1)
                }
                Err(error) => return Err(error),
            };
        }
        Ok(part)
    }

    /// How many of the entries that the directory `had` are neither `applied` in the store nor readable.
    ///
    /// # Errors
    /// As [`Salvage::next_part`].
    pub fn missing(
        mut self,
        read: &dyn Read,
        had: &VersionVector,
        applied: &VersionVector,
    ) -> Result<u64, EngineError> {
        let mut found = 0;
        while self.next.is_some() {
            found += self
                .next_part(read)?
                .iter()
                .filter(|arrival| !applied.covers(arrival.dot))
                .count() as u64;
        }
        Ok(had.ahead_of(applied).saturating_sub(found))
    }
}

/// An entry that apply could not decode would stop the node.
fn readable(key: &[u8], value: &Bytes) -> Option<Arrival> {
    arrival::decode(key, value)
        .ok()
        .filter(|arrival| wire::decode_entry(&arrival.frame).is_ok())
}
