//! Drafts a batch that deletes and recreates one object many times, without reading the object's old fields each time.
//!
//! Invariant: once a context has cleared an object, it sees only the versions that the entry has written there since. Such an entry
//! assigns the object twice, so [`Entry::settle`](crate::Entry::settle) always discards the draft.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;

use super::EntryWrite;
use crate::state::{SlotName, WriteState};
use crate::{Operation, Path, SlotWrite, VersionVector};

/// Beyond this, each object is read once more. The work of a command depends on the number.
const BYTES_MAX: usize = 4 << 20;
/// What an object or field takes beside its path.
const OVERHEAD_BYTES: usize = 256;

/// The objects that the draft of one entry has cleared.
#[derive(Default)]
pub struct ClearedObjects {
    /// The roots of the keys that have such an object. Only their later operations are tracked.
    keys: BTreeSet<SlotName>,
    objects: BTreeMap<SlotName, Cleared>,
    bytes: usize,
}

#[derive(Default)]
struct Cleared {
    /// The union of the contexts that have cleared the object.
    context: VersionVector,
    written_since: BTreeSet<Path>,
}

impl ClearedObjects {
    /// [`EntryWrite::apply`] for the next operation of the draft.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn apply<S: WriteState>(
        &mut self,
        state: &mut S,
        write: EntryWrite<'_>,
        index: &mut u32,
    ) -> Result<(), S::Error> {
        let EntryWrite { entry, operation } = write;
        // Only a Document has a lineage.
        if operation.lineage.is_none() {
            return write.apply(state, index).map(drop);
        }
        let root: SlotName = operation.slot(&Path::root());
        if !self.keys.contains(&root) {
            if operation.writes.stream().any(|one| !one.changes_one_slot()) {
                self.keys.insert(root);
            }
            return write.apply(state, index).map(drop);
        }
        let mut repeated = BTreeSet::<Path>::new();
        for one in operation.writes.stream() {
            if let SlotWrite::Assign {
                path, clear: true, ..
            } = &*one
            {
                let cleared = self.objects.remove(&operation.slot(path));
                if let Some(cleared) = cleared
                    .as_ref()
                    .filter(|it| it.context.covers_all(write.context()))
                {
                    for field in &cleared.written_since {
                        let at: SlotName = operation.slot(field);
                        state.apply_deferred(&at)?;
                        let slot = state.slot(&at)?;
                        write.clear_slot(state, &at, slot)?;
                    }
                    repeated.insert(path.clone());
                }
                let mut context: VersionVector = cleared.unwrap_or_default().context;
                context.merge(write.context());
                let written_since = BTreeSet::<Path>::new();
                self.objects.insert(
                    operation.slot(path),
                    Cleared {
                        context,
                        written_since,
                    },
                );
                self.bytes += OVERHEAD_BYTES + path.as_bytes().len();
            }
            self.note(operation, one.path());
        }
        if repeated.is_empty() {
            return write.apply(state, index).map(drop);
        }
        let operation = &without_clearing(operation, &repeated);
        EntryWrite { entry, operation }
            .apply(state, index)
            .map(drop)
    }

    fn note(&mut self, operation: &Operation, field: &Path) {
        if self.objects.is_empty() {
            return;
        }
        for object in field.above() {
            if let Some(cleared) = self.objects.get_mut(&operation.slot(&object))
                && cleared.written_since.insert(field.clone())
            {
                self.bytes += OVERHEAD_BYTES + field.as_bytes().len();
            }
        }
        if self.bytes > BYTES_MAX {
            self.objects.clear();
            self.bytes = 0;
        }
    }
}

fn without_clearing(operation: &Operation, objects: &BTreeSet<Path>) -> Operation {
    let Ok(writes) = operation.writes.flat_map(|mut write| {
        if let SlotWrite::Assign { path, clear, .. } = &mut write {
            *clear &= !objects.contains(path);
        }
        Ok::<_, Infallible>([write])
    });
    Operation {
        writes,
        ..operation.clone()
    }
}
