//! Limits a value so that its slot fits into memory even if every region writes such a value concurrently.
//!
//! A node loads and writes all siblings of a slot as one record, and cannot reject those of other regions. The origin therefore decides.
//! Invariant: the limit is in the Raft log, so all nodes of a region decide alike. Counting differently needs a new level.

use crate::entry::{Operation, SlotWrite};
use crate::rejection::Rejection;

/// A node needs this multiple of a record: up to three copies in apply, and the rest for other work.
const MEMORY_PER_RECORD: usize = 5;

/// The leader's memory limit in MiB. The default, 0, is unlimited.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct SiblingLimit(pub u32);

impl SiblingLimit {
    /// For a node with this memory limit.
    #[must_use]
    pub fn of_node(limit_bytes: Option<usize>) -> SiblingLimit {
        SiblingLimit(limit_bytes.map_or(0, |bytes| u32::try_from(bytes >> 20).unwrap_or(0)))
    }

    /// Checks the versions that an operation assigns, in a store of so many regions.
    ///
    /// # Errors
    /// [`Rejection::TooLarge`], which names the required memory limit.
    pub fn check(self, operation: &Operation, regions: usize) -> Result<(), Rejection> {
        let limit_mib = self.0 as usize;
        if limit_mib == 0 {
            return Ok(());
        }
        let versions = operation.writes.stream().map(|write| version_bytes(&write));
        let bytes: usize = versions.max().unwrap_or(0);
        let needed_mib: usize = MEMORY_PER_RECORD * ((regions * bytes) >> 20);
        if needed_mib <= limit_mib {
            return Ok(());
        }
        Err(Rejection::TooLarge(format!(
            "a value of {bytes} bytes that {regions} regions can write concurrently needs nodes with at least {needed_mib} MiB \
             of memory, but this node has {limit_mib} MiB; split the value, or raise the memory limit in all regions"
        )))
    }
}

fn version_bytes(write: &SlotWrite) -> usize {
    if let SlotWrite::Assign { content, keeps, .. } = write {
        content.value_bytes() + keeps.bytes()
    } else {
        0
    }
}
