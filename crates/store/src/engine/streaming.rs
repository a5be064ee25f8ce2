//! Reads for a caller that drops each page or record before the next, so that the memory budget does not add them up.

use std::ops::{Bound, ControlFlow};

use bytes::Bytes;

use super::{Direction, EngineError, Family, Read, Visit};

/// A decoded slot and what its reader derives from it, without its key and value.
const RECORD_BYTES: usize = 1024;

pub(crate) struct Streaming<'a>(pub(crate) &'a dyn Read);

impl Read for Streaming<'_> {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        let (only, mut found) = (Bound::Included(key), None::<Bytes>);
        self.0.scan_uncached(family, only, only, &mut |_, value| {
            found = Some(Bytes::copy_from_slice(value));
            ControlFlow::Break(())
        })?;
        Ok(found)
    }

    fn scan(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        direction: Direction,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        if direction == Direction::Backward {
            return self.0.scan(family, from, to, direction, visit);
        }
        let mut page_bytes = 0_usize;
        self.0.scan_uncached(family, from, to, &mut |key, value| {
            page_bytes += RECORD_BYTES + 2 * (key.len() + value.len());
            visit(key, value)
        })?;
        self.0.reserve_memory(page_bytes)
    }
}
