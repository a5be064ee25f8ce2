//! Deletes a large list or set with two writes, instead of one for each element.
//!
//! A sweep removes only what its context covers, so concurrent writes survive. Other kinds need a tombstone for each value.

use super::Kind;
use crate::{Level, Path, SlotWrite, VersionVector};

/// A sweep leaves a trace to clean up, which costs more than dropping a few elements.
const ELEMENTS_MIN: u64 = 1024;

/// The writes that empty a key with these numbers of elements by kind, if a sweep can. They must precede the operation's other writes.
pub(super) fn delete(
    lengths: impl IntoIterator<Item = u64>,
    level: Level,
) -> Option<Vec<SlotWrite>> {
    let mut elements = 0;
    for (kind, length) in Kind::ALL.into_iter().zip(lengths) {
        if length > 0 && !matches!(kind, Kind::List | Kind::Set) {
            return None;
        }
        elements += length;
    }
    // An entry that starts with a sweep would count as garbage collection, not as a client's write.
    (level >= Level::BULK_DELETES && elements >= ELEMENTS_MIN).then(|| {
        vec![
            SlotWrite::Drop { path: Path::root() },
            SlotWrite::Sweep {
                path: Path::root(),
                tombstones: VersionVector::new(),
            },
        ]
    })
}
