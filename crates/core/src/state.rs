//! What apply reads and writes: slots, their history, the ledger. The store implements it over RocksDB,
//! tests and the simulator over a map.

use crate::apply::{EntryWrite, NewSlice, Survivors};
use crate::content::Class;
use crate::entry::{Entry, Operation, SlotWrite};
use crate::ids::{CollectionName, Dot, Key};
use crate::path::Path;
use crate::provenance::Precedence;
use crate::slot::{HistoryEnd, Partner, Slot, Superseded, Version};
use crate::version_vector::VersionVector;

/// Fewer slots are not worth a call of [`WriteState::insert_in_bulk`].
pub const BULK_INSERTS_MIN: usize = 32;
/// The default of [`ReadState::bulk_deletes_min`]. Stored bytes depend on this number.
pub const BULK_DELETES_MIN: usize = 1024;

/// The full name of a slot.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SlotName {
    /// Its collection.
    pub collection: CollectionName,
    /// Its key.
    pub key: Key,
    /// Its path within the key.
    pub path: Path,
}

impl SlotName {
    /// That of a key's whole value.
    #[must_use]
    pub fn root(collection: &CollectionName, key: &Key) -> SlotName {
        SlotName {
            collection: collection.clone(),
            key: key.clone(),
            path: Path::root(),
        }
    }

    /// Another slot of the same key.
    #[must_use]
    pub fn at(&self, path: Path) -> SlotName {
        SlotName {
            path,
            ..SlotName::root(&self.collection, &self.key)
        }
    }

    /// An operation on its key that has seen all that its entry depends on.
    #[must_use]
    pub fn operation(&self, writes: Vec<SlotWrite>) -> Operation {
        Operation {
            collection: self.collection.clone(),
            key: self.key.clone(),
            context: None,
            lineage: None,
            merging: Default::default(),
            expires: None,
            writes: writes.into(),
        }
    }
}

/// One conflict, as stored: everything else about it is a view of the two versions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LedgerRow {
    /// The slot.
    pub at: SlotName,
    /// The smaller version by (time, replica id), or the data of an [expiry](LedgerRow::is_expiry).
    pub first: Partner,
    /// The greater one.
    pub second: Partner,
    /// Classes of the two, in the same order.
    pub classes: (Class, Class),
    /// What decides between the two, in the same order.
    pub precedence: (Precedence, Precedence),
    /// Whether both writers saw nothing there.
    pub creates: bool,
    /// Whether `second` is the smallest partner of `first`.
    pub named_by_first: bool,
    /// Whether `first` is the smallest partner of `second`.
    pub named_by_second: bool,
}

/// A conflict's name: derived from the slot and the two dots, so equal in every region.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ConflictId(pub u128);

/// Consecutive slots of one key. Page boundaries differ between nodes, so no result may depend on them.
#[derive(Debug)]
pub struct SlotPage {
    /// In path order.
    pub slots: Vec<(Path, Slot)>,
    /// The path after which the next page starts, unless this page is the last.
    pub next: Option<Path>,
}

/// Reads what is stored of one store, within one snapshot.
pub trait ReadState {
    /// What can go wrong below.
    type Error;

    /// The slot of that name; empty when there is none.
    ///
    /// # Errors
    /// When the storage fails.
    fn slot(&self, at: &SlotName) -> Result<Slot, Self::Error>;

    /// Makes a version of that slot whole, if it is [abridged](crate::abridged).
    ///
    /// # Errors
    /// When the storage fails.
    fn restore(&self, _at: &SlotName, _version: &mut Version) -> Result<(), Self::Error> {
        Ok(())
    }

    /// All slots strictly below that name's path, in path order. Only for paths with a few slots for each region.
    ///
    /// # Errors
    /// When the storage fails.
    fn below(&self, at: &SlotName) -> Result<Vec<(Path, Slot)>, Self::Error>;

    /// A part of [`ReadState::below`] that fits into memory. `after` is the previous page's [`SlotPage::next`].
    ///
    /// # Errors
    /// When the storage fails.
    fn page_below(&self, at: &SlotName, _after: Option<&Path>) -> Result<SlotPage, Self::Error> {
        Ok(SlotPage {
            slots: self.below(at)?,
            next: None,
        })
    }

    /// The shortest possible [`ReadState::page_below`], for a reader that skips most slots.
    ///
    /// # Errors
    /// When the storage fails.
    fn next_below(&self, at: &SlotName, after: &Path) -> Result<SlotPage, Self::Error> {
        self.page_below(at, Some(after))
    }

    /// Visits the slots of [`ReadState::below`] with one page in memory, and returns their number.
    ///
    /// # Errors
    /// When the storage fails.
    fn each_below(
        &self,
        at: &SlotName,
        visit: &mut dyn FnMut(Path, Slot),
    ) -> Result<usize, Self::Error> {
        let (mut after, mut count) = (None::<Path>, 0);
        loop {
            let SlotPage { slots, next } = self.page_below(at, after.as_ref())?;
            count += slots.len();
            for (path, slot) in slots {
                visit(path, slot);
            }
            if next.is_none() {
                return Ok(count);
            }
            after = next;
        }
    }

    /// Whether a slot of [`ReadState::below`] passes a test. Reads them all, so that the corrupt slots met do not depend on pages.
    ///
    /// # Errors
    /// When the storage fails.
    fn any_below(&self, at: &SlotName, test: &dyn Fn(&Slot) -> bool) -> Result<bool, Self::Error> {
        let mut found = false;
        self.each_below(at, &mut |_, slot| found |= test(&slot))?;
        Ok(found)
    }

    /// Like [`ReadState::any_below`], but meets no slot after the first match, not even a corrupt one. `test` must not read the state.
    ///
    /// # Errors
    /// When the storage fails.
    fn search_below(
        &self,
        at: &SlotName,
        test: &mut dyn FnMut(&Slot) -> bool,
    ) -> Result<bool, Self::Error> {
        let mut found = false;
        self.each_below(at, &mut |_, slot| found = found || test(&slot))?;
        Ok(found)
    }

    /// Superseded versions of one slot, with the class and origin of `end` and a sequence in `seqs` (from, to inclusive; never
    /// an empty range), ascending or descending, until `visit` answers `false`.
    ///
    /// # Errors
    /// When the storage fails.
    fn history(
        &self,
        at: &SlotName,
        slot: &Slot,
        end: HistoryEnd,
        seqs: (u64, u64),
        descending: bool,
        visit: &mut dyn FnMut(Superseded) -> bool,
    ) -> Result<(), Self::Error>;

    /// The context with which the entry `dot` replaced versions of that slot
    /// ([`Entry::context_at`](crate::Entry::context_at)). `None` when it wrote nothing there, or is no
    /// longer kept.
    ///
    /// # Errors
    /// When the storage fails.
    fn context_of(&self, at: &SlotName, dot: Dot) -> Result<Option<VersionVector>, Self::Error>;

    /// The number of elements from which a key is deleted in bulk.
    fn bulk_deletes_min(&self) -> usize {
        BULK_DELETES_MIN
    }

    /// Whether an operation has not seen a [drop](crate::drops) of its collection.
    fn is_void(&self, _entry: &Entry, _operation: &Operation) -> bool {
        false
    }

    /// The ledger row of that name.
    ///
    /// # Errors
    /// When the storage fails.
    fn ledger_row(&self, id: ConflictId) -> Result<Option<LedgerRow>, Self::Error>;
}

/// Changes the slot of the path at a position, and returns the superseded versions. After `None`, the slot must be discarded.
pub type Remove<'a> = dyn Fn(usize, &mut Slot) -> Option<Vec<Superseded>> + 'a;

/// Writes it.
pub trait WriteState: ReadState {
    /// Counts work towards [`COMMAND_WORK_MAX`](crate::extent::COMMAND_WORK_MAX). The sum must not depend on pages or bulk inserts.
    fn spend(&self, _work: usize) {}

    /// Whether the current operation extends the draft of this entry, which depends on every applied entry.
    fn extends_draft(&self, _dot: Dot) -> bool {
        false
    }

    /// Lets the store move its changes out of memory. A root slot or ledger row must be read again before it is written.
    ///
    /// # Errors
    /// When the storage fails.
    fn release_memory(&mut self) -> Result<(), Self::Error> {
        Ok(())
    }

    /// An optimisation: the store may take `make(position)` for any of these paths below `root` whose slot does not exist. Of equal
    /// paths, only the first qualifies. Returns which it took, and the caller writes the rest.
    ///
    /// # Errors
    /// When the storage fails.
    fn insert_in_bulk(
        &mut self,
        _root: &SlotName,
        paths: &[&Path],
        _make: &dyn Fn(usize) -> Slot,
    ) -> Result<Vec<bool>, Self::Error> {
        Ok(vec![false; paths.len()])
    }

    /// An optimisation: the store may remove any slots below `at` that hold only elements which the write has seen. The caller
    /// handles the rest.
    ///
    /// # Errors
    /// When the storage fails.
    fn drop_in_bulk(&mut self, _at: &SlotName, _write: EntryWrite<'_>) -> Result<(), Self::Error> {
        Ok(())
    }

    /// An optimisation: the store may apply `remove` to the slots of any of these sorted, distinct paths below `root`. It then adds the
    /// superseded versions to their history. Returns which it took, and the caller writes the rest.
    ///
    /// # Errors
    /// When the storage fails.
    fn remove_in_bulk(
        &mut self,
        _root: &SlotName,
        paths: &[&Path],
        _remove: &Remove<'_>,
    ) -> Result<Vec<bool>, Self::Error> {
        Ok(vec![false; paths.len()])
    }

    /// The number of slots from which a delete is split into [slices](crate::apply::Slice). `None` if the store keeps no slices.
    fn deferred_deletes_min(&self) -> Option<usize> {
        None
    }

    /// Whether the store accepts slices of this operation. If so, slots that were read before must be read again.
    ///
    /// # Errors
    /// When the storage fails.
    fn may_defer(&mut self, _write: EntryWrite<'_>) -> Result<bool, Self::Error> {
        Ok(false)
    }

    /// Stores slices, after [`WriteState::may_defer`]. From then on, reads show the slots as if the slices were applied.
    ///
    /// # Errors
    /// When the storage fails.
    fn defer(
        &mut self,
        _write: EntryWrite<'_>,
        _slices: &mut dyn Iterator<Item = NewSlice>,
        _survivors: Survivors,
    ) -> Result<(), Self::Error> {
        Ok(())
    }

    /// Applies the slices of one slot, and must precede the read for any change below a root. Returns whether a copy from an earlier
    /// read must be read again. The store may [release memory](WriteState::release_memory).
    ///
    /// # Errors
    /// When the storage fails.
    fn apply_deferred(&mut self, _at: &SlotName) -> Result<bool, Self::Error> {
        Ok(false)
    }

    /// Stores a slot; an empty one is removed.
    fn put_slot(&mut self, at: &SlotName, slot: Slot);

    /// Stores a slot whose counter may have new floors or discounts. The store may keep the discounts in separate records, and may
    /// [release memory](WriteState::release_memory).
    ///
    /// # Errors
    /// When the storage fails.
    fn put_counter(&mut self, at: &SlotName, slot: Slot) -> Result<(), Self::Error> {
        self.put_slot(at, slot);
        Ok(())
    }

    /// Stores a superseded version, possibly in `slot`, which the caller must then store. A new version must be stored before
    /// [`Slot::note_history`].
    ///
    /// # Errors
    /// When the storage fails.
    fn put_history(
        &mut self,
        at: &SlotName,
        slot: &mut Slot,
        version: &Superseded,
    ) -> Result<(), Self::Error>;

    /// Stores a ledger row; `fresh` says that it was not there before, or lacked its value.
    fn put_ledger_row(&mut self, id: ConflictId, row: &LedgerRow, fresh: bool);

    /// Removes a ledger row whose versions both found a smaller partner.
    fn remove_ledger_row(&mut self, id: ConflictId, row: &LedgerRow);
}
