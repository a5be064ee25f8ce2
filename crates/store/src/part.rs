//! Reading a long range of records in parts of a bounded size.

use std::ops::{Bound, ControlFlow};

use bytes::Bytes;

use crate::engine::{Direction, EngineError, Family, Read, Visit};

/// Above every key of the state, the history, the ledger and the arrivals.
pub(crate) const END: &[u8] = &[0xFF];

/// The first records of a range.
#[derive(Default)]
pub(crate) struct Part {
    pub(crate) pairs: Vec<(Bytes, Bytes)>,
    /// The key of the next one.
    pub(crate) next: Option<Bytes>,
}

/// How large a part is; its last record may go beyond the bytes.
#[derive(Clone, Copy)]
pub(crate) struct Size {
    pub(crate) records: usize,
    pub(crate) bytes: usize,
}

impl Part {
    /// Reads from `from` to before `to`.
    pub(crate) fn read(
        read: &dyn Read,
        family: Family,
        from: &[u8],
        to: &[u8],
        size: Size,
    ) -> Result<Part, EngineError> {
        let (from, to) = (Bound::Included(from), Bound::Excluded(to));
        Part::of(size, |visit| {
            read.scan(family, from, to, Direction::Forward, visit)
        })
    }

    /// The same by [`Read::scan_uncached`].
    pub(crate) fn read_uncached(
        read: &dyn Read,
        family: Family,
        from: &[u8],
        to: &[u8],
        size: Size,
    ) -> Result<Part, EngineError> {
        let (from, to) = (Bound::Included(from), Bound::Excluded(to));
        Part::of(size, |visit| read.scan_uncached(family, from, to, visit))
    }

    fn of(
        size: Size,
        scan: impl FnOnce(&mut Visit<'_>) -> Result<(), EngineError>,
    ) -> Result<Part, EngineError> {
        let (mut part, mut bytes) = (Part::default(), 0);
        scan(&mut |key, value| {
            if part.pairs.len() >= size.records || bytes > size.bytes {
                part.next = Some(Bytes::copy_from_slice(key));
                return ControlFlow::Break(());
            }
            bytes += key.len() + value.len();
            part.pairs
                .push((Bytes::copy_from_slice(key), Bytes::copy_from_slice(value)));
            ControlFlow::Continue(())
        })?;
        Ok(part)
    }
}
