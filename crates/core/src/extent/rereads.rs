//! Limits how much stored data one batch reads by repeating operations on a key. See docs/develop/apply-memory.md.
//!
//! Invariant: the counts are logical. They depend on the state and the request, never on caches, pages or memory.

use std::collections::BTreeMap;

use super::{Extent, write_work};
use crate::entry::Operation;
use crate::rejection::Rejection;
use crate::state::SlotName;

// Results depend on these numbers, so changing one needs a new level.
const REREAD_BYTES_MAX: usize = 1 << 30;
/// A key's largest read is free this many times, so that a few operations succeed on a key of any size.
const FREE_READS: usize = 4;
/// An operation that reads less is not counted. The number of operations bounds those.
const OPERATION_BYTES_MIN: usize = 16 << 10;

/// What the operations of one entry have read of each key.
#[derive(Debug, Default)]
pub struct Rereads {
    keys: BTreeMap<SlotName, KeyReads>,
    excess_bytes: usize,
}

#[derive(Debug, Default)]
struct KeyReads {
    total_bytes: usize,
    largest_bytes: usize,
}

impl Rereads {
    /// Counts an operation that was expanded with `extent`, and then applied with `apply_work`.
    ///
    /// # Errors
    /// If the entry has read too much.
    pub fn count(
        &mut self,
        operation: &Operation,
        extent: &Extent,
        apply_work: usize,
    ) -> Result<(), Rejection> {
        // The size of an entry already limits its own writes.
        let scans: usize = apply_work.saturating_sub(write_work(operation, operation.writes.len()));
        let bytes: usize = extent.fetched_bytes.take() + scans;
        if bytes < OPERATION_BYTES_MIN {
            return Ok(());
        }
        let root = SlotName::root(&operation.collection, &operation.key);
        let reads: &mut KeyReads = self.keys.entry(root).or_default();
        self.excess_bytes -= reads.excess_bytes();
        reads.total_bytes += bytes;
        reads.largest_bytes = reads.largest_bytes.max(bytes);
        self.excess_bytes += reads.excess_bytes();
        if self.excess_bytes > REREAD_BYTES_MAX {
            return Err(Rejection::TooLarge(format!(
                "repeated operations on large keys, such as {:?}, read more than {REREAD_BYTES_MAX} stored bytes; split the batch",
                operation.key.as_str()
            )));
        }
        Ok(())
    }
}

impl KeyReads {
    fn excess_bytes(&self) -> usize {
        self.total_bytes
            .saturating_sub(FREE_READS * self.largest_bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn accepts(rereads: &mut Rereads, key: &str, bytes: usize) -> bool {
        let root = SlotName::root(&"c".parse().unwrap(), &key.parse().unwrap());
        let (operation, extent) = (root.operation(Vec::new()), Extent::default());
        extent.fetch(bytes);
        rereads.count(&operation, &extent, 0).is_ok()
    }

    #[test]
    fn a_key_of_any_size_can_be_read_a_few_times() {
        let mut rereads = Rereads::default();
        for _ in 0..100 {
            assert!(accepts(&mut rereads, "a", 1 << 20));
        }
        for key in ["a", "b"].repeat(FREE_READS) {
            assert!(accepts(&mut rereads, key, 10 * REREAD_BYTES_MAX));
        }
        assert!(!accepts(&mut rereads, "b", 10 * REREAD_BYTES_MAX));
    }

    #[test]
    fn all_keys_share_the_limit() {
        let mut rereads = Rereads::default();
        for key in ["a", "b"].repeat(FREE_READS + 1) {
            assert!(accepts(&mut rereads, key, REREAD_BYTES_MAX / 2));
        }
        assert!(!accepts(&mut rereads, "a", OPERATION_BYTES_MIN));
    }
}
