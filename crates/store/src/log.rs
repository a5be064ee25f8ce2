//! The log as links and the changes feed read it: entries in order of arrival, from any vector on.

use std::ops::{Bound, ControlFlow};
use std::sync::Arc;

use bytes::Bytes;

use atoll_core::{Dot, Timestamp, VersionVector, wire};

use crate::engine::{Engine, Family, Read, flow};
use crate::error::StoreError;
use crate::query;
use crate::records::arrival::{self, Arrival};
use crate::records::{log_index, retained};

/// Reads the log of one region.
#[derive(Clone)]
pub struct LogReader {
    engine: Arc<dyn Engine>,
}

impl LogReader {
    /// Reads what `engine` holds.
    #[must_use]
    pub fn new(engine: Arc<dyn Engine>) -> Self {
        LogReader { engine }
    }

    /// The arrival index of the first entry that `vector` does not cover; one past the last when it covers
    /// all.
    ///
    /// # Errors
    /// When the log cannot be read; [`StoreError::Truncated`] when that entry has left it.
    pub fn start_for(&self, vector: &VersionVector) -> Result<u64, StoreError> {
        self.engine.snapshot(|read| start_for(read, vector))
    }

    /// Shows the entries from `from` on, as far as the log still has them, until `visit` answers `false`.
    ///
    /// # Errors
    /// When the log cannot be read.
    pub fn read(
        &self,
        from: u64,
        visit: &mut dyn FnMut(Arrival) -> bool,
    ) -> Result<(), StoreError> {
        self.engine.snapshot(|snapshot| read(snapshot, from, visit))
    }

    /// The entry of a dot.
    ///
    /// # Errors
    /// When the log cannot be read.
    pub fn entry(&self, dot: Dot) -> Result<Option<Arrival>, StoreError> {
        query::arrival_of(&*self.engine, dot)
    }

    /// The time of an entry that is in the log, or was the last of its origin to leave it.
    ///
    /// # Errors
    /// When the log cannot be read.
    pub fn time_of(&self, dot: Dot) -> Result<Option<Timestamp>, StoreError> {
        self.engine.snapshot(|read| {
            if let Some(arrival) = query::arrival_of(read, dot)? {
                return Ok(Some(wire::decode_stamp(&arrival.frame)?.0));
            }
            let retained = retained::read(read)?;
            let time = retained.gone_times.get(dot.replica);
            Ok((retained.gone.get(dot.replica) == dot.seq && time > 0).then_some(Timestamp(time)))
        })
    }
}

/// As [`LogReader::start_for`], in one snapshot.
///
/// # Errors
/// As there.
pub fn start_for(read: &dyn Read, vector: &VersionVector) -> Result<u64, StoreError> {
    if !vector.covers_all(&retained::read(read)?.gone) {
        return Err(StoreError::Truncated);
    }
    let applied = query::applied(read)?;
    let mut start = applied.arrival + 1;
    for (replica, seq) in applied.vector.iter() {
        let first = Dot::new(replica, vector.get(replica) + 1);
        // Returned dots have gaps. The entries that carry them have none.
        if first.seq <= seq
            && let Some(index) = read.get(Family::Log, &log_index::key(first))?
        {
            start = start.min(log_index::decode(&index)?);
        }
    }
    Ok(start)
}

/// As [`LogReader::read`], in one snapshot.
///
/// # Errors
/// As there.
pub fn read(
    read: &dyn Read,
    from: u64,
    visit: &mut dyn FnMut(Arrival) -> bool,
) -> Result<(), StoreError> {
    let from = from.max(retained::read(read)?.dropped + 1);
    let mut failed = None;
    read.scan_uncached(
        Family::Arrival,
        Bound::Included(&arrival::key(from)),
        Bound::Unbounded,
        &mut |key, value| match arrival::decode(key, &Bytes::copy_from_slice(value)) {
            Ok(arrival) => flow(visit(arrival)),
            Err(error) => {
                failed = Some(error);
                ControlFlow::Break(())
            }
        },
    )?;
    failed.map_or(Ok(()), |error| Err(error.into()))
}
