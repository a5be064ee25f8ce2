//! The list elements that log entries have added. A write that deletes many lists decodes each concurrent entry once.

use std::collections::{BTreeMap, BTreeSet};

use twox_hash::XxHash3_128;

use atoll_core::state::SlotName;
use atoll_core::types::mixed::Kind;
use atoll_core::{Dot, Entry, Path, SlotWrite};

use super::Transaction;
use crate::detach::Detach as _;
use crate::error::StoreError;
use crate::records::slot_key;

/// With more bytes in the entries, the list is read instead of the log.
const BYTES_MAX: usize = 8 << 20;
/// What a write counts beside its path and value.
const WRITE_BYTES: usize = 64;

/// A cache that is valid until the transaction's log changes.
#[derive(Default)]
pub(super) struct ListAdditions {
    /// `None` for an entry that is missing, too large or a carrier.
    entries: BTreeMap<Dot, Option<Added>>,
    bytes: usize,
}

#[derive(Default)]
struct Added {
    /// With the hash of their key.
    paths: BTreeSet<(u128, Path)>,
    /// Of all writes of the entry.
    bytes: usize,
}

impl Transaction<'_> {
    /// The list elements that these entries have added to a key. `None` if the list must be read instead.
    pub(super) fn added_elements(
        &self,
        root: &SlotName,
        dots: impl Iterator<Item = Dot>,
    ) -> Result<Option<BTreeSet<Path>>, StoreError> {
        let mut cache = self.list_additions.borrow_mut();
        // One call adds at most this much, so deletes with the same context evict nothing.
        if cache.bytes > 2 * BYTES_MAX {
            *cache = ListAdditions::default();
        }
        let (key, mut paths, mut bytes) = (hash(root), BTreeSet::<Path>::new(), 0_usize);
        for dot in dots {
            let Some(added) = cache.load(self, dot)? else {
                return Ok(None);
            };
            bytes += added.bytes;
            if bytes > BYTES_MAX {
                return Ok(None);
            }
            let from_key = added.paths.range((key, Path::root())..);
            paths.extend(
                from_key
                    .take_while(|one| one.0 == key)
                    .map(|one| one.1.clone()),
            );
        }
        Ok(Some(paths))
    }
}

impl ListAdditions {
    fn load(&mut self, tx: &Transaction<'_>, dot: Dot) -> Result<Option<&Added>, StoreError> {
        use std::collections::btree_map::Entry::{Occupied, Vacant};
        let known: &Option<Added> = match self.entries.entry(dot) {
            Occupied(place) => place.into_mut(),
            Vacant(place) => {
                let added: Option<Added> = tx.with_entry(dot, added_by)?.flatten();
                self.bytes += added.as_ref().map_or(0, |one| one.bytes);
                place.insert(added)
            }
        };
        Ok(known.as_ref())
    }
}

fn added_by(entry: &Entry) -> Option<Added> {
    // Whether a carrier is found under its own dot depends on grouping.
    if entry.returns.is_some() {
        return None;
    }
    let mut added = Added::default();
    for operation in &entry.operations {
        let key: u128 = hash(&operation.slot(&Path::root()));
        for write in operation.writes.stream() {
            added.bytes += WRITE_BYTES + write.path().as_bytes().len();
            if let SlotWrite::Assign { path, content, .. } = &*write {
                added.bytes += content.value_bytes();
                if Kind::of(path).is_some_and(Kind::is_sequence) {
                    added.paths.insert((key, path.detached()));
                }
            }
            if added.bytes > BYTES_MAX {
                return None;
            }
        }
    }
    Some(added)
}

fn hash(root: &SlotName) -> u128 {
    XxHash3_128::oneshot(&slot_key::encode(root))
}
