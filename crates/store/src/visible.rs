//! The records of a snapshot as they will be after its [deferred deletes](crate::preview).

use std::ops::{Bound, ControlFlow};
use std::sync::Arc;

use bytes::Bytes;

use atoll_core::{DataType, Path, Slot};

use crate::engine::{Direction, EngineError, Family, Read, Visit};
use crate::error::StoreError;
use crate::preview::{Preview, Section};
use crate::records::deferred::{self, Deferred};
use crate::records::{slot, slot_key};

/// A snapshot as readers of values see it. A previewed slot lacks the records of its newest history.
pub(crate) struct Visible<'a> {
    read: &'a dyn Read,
    deferred: Deferred,
    preview: Preview,
}

/// One pass over a range of stored slots.
type Scan<'s> = dyn Fn(Bound<&[u8]>, Bound<&[u8]>, &mut Visit<'_>) -> Result<(), EngineError> + 's;

impl<'a> Visible<'a> {
    pub(crate) fn new(read: &'a dyn Read) -> Result<Self, StoreError> {
        Ok(Visible::with(read, Deferred::read(read)?))
    }

    /// For reading only keys of one type.
    pub(crate) fn of_type(read: &'a dyn Read, data_type: DataType) -> Result<Self, StoreError> {
        if deferred::applies_to(data_type) {
            return Visible::new(read);
        }
        Ok(Visible::with(read, Deferred::default()))
    }

    fn with(read: &'a dyn Read, deferred: Deferred) -> Self {
        Visible {
            read,
            deferred,
            preview: Preview::default(),
        }
    }

    fn is_final(&self, family: Family) -> bool {
        family != Family::State || self.deferred.deletes.is_empty()
    }

    /// The root of a slot's key, if the slot may lack a slice.
    fn root_of(&self, slot: &[u8]) -> Option<&Bytes> {
        let root: &Bytes = &self.deferred.containing(slot)?.root;
        (slot.len() > root.len()).then_some(root)
    }

    fn section(&self, root: &Bytes, slot: &[u8]) -> Result<Arc<Section>, EngineError> {
        let section = self.preview.section(self.read, root, slot);
        section.map_err(|error| match error {
            StoreError::Engine(error) => error,
            other => EngineError::Corrupt {
                file: "the state".into(),
                detail: other.to_string(),
            },
        })
    }

    /// Interrupts the scan to load each section, because an engine need not allow reads during a scan.
    fn scan_slots(
        &self,
        (from, to): (Bound<&[u8]>, Bound<&[u8]>),
        direction: Direction,
        scan: &Scan<'_>,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        let mut loaded = None::<(Vec<u8>, Arc<Section>)>;
        loop {
            let (from, to) = match (&loaded, direction) {
                (None, _) => (from, to),
                (Some((start, _)), Direction::Forward) => (Bound::Included(&start[..]), to),
                (Some((start, _)), Direction::Backward) => (from, Bound::Included(&start[..])),
            };
            let mut missing = None::<(&Bytes, Vec<u8>)>;
            scan(from, to, &mut |key, record| {
                let Some(root) = self.root_of(key) else {
                    return visit(key, record);
                };
                let Some((_, section)) = loaded.as_ref().filter(|(_, one)| one.contains(key))
                else {
                    missing = Some((root, key.to_vec()));
                    return ControlFlow::Break(());
                };
                let changed: Option<Vec<u8>> = changed(section, &key[root.len()..], record);
                visit(key, changed.as_deref().unwrap_or(record))
            })?;
            let Some((root, key)) = missing else {
                return Ok(());
            };
            let section: Arc<Section> = self.section(root, &key)?;
            loaded = Some((key, section));
        }
    }
}

impl Read for Visible<'_> {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        // Otherwise a transaction over this view would apply the slices a second time.
        if (family, key) == (Family::Meta, deferred::KEY) {
            return Ok(None);
        }
        let stored: Option<Bytes> = self.read.get(family, key)?;
        let root: Option<&Bytes> = self.root_of(key).filter(|_| family == Family::State);
        let (Some(root), Some(record)) = (root, &stored) else {
            return Ok(stored);
        };
        let section: Arc<Section> = self.section(root, key)?;
        let changed: Option<Vec<u8>> = changed(&section, &key[root.len()..], record);
        Ok(changed.map(Bytes::from).or(stored))
    }

    fn reserve_memory(&self, bytes: usize) -> Result<(), EngineError> {
        self.read.reserve_memory(bytes)
    }

    fn count_rejected(&self, count: &mut dyn FnMut(&dyn Read)) {
        self.read.count_rejected(count);
    }

    fn reject_if_oversized(&self, measure: &dyn Fn(&dyn Read, usize) -> usize) {
        self.read.reject_if_oversized(measure);
    }

    fn keep_memory(&self, bytes: usize) -> Result<(), EngineError> {
        self.read.keep_memory(bytes)
    }

    fn scan(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        direction: Direction,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        let scan: &Scan<'_> = &|from, to, visit| self.read.scan(family, from, to, direction, visit);
        if self.is_final(family) {
            return scan(from, to, visit);
        }
        self.scan_slots((from, to), direction, scan, visit)
    }

    fn scan_uncached(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        let scan: &Scan<'_> = &|from, to, visit| self.read.scan_uncached(family, from, to, visit);
        if self.is_final(family) {
            return scan(from, to, visit);
        }
        self.scan_slots((from, to), Direction::Forward, scan, visit)
    }
}

/// The final record of a slot, if it differs. A corrupt record stays unchanged, so that its reader reports it. An emptied slot keeps
/// a record, so that it counts towards the limits of a scan.
fn changed(section: &Section, path: &[u8], record: &[u8]) -> Option<Vec<u8>> {
    if !section.has_slices() {
        return None;
    }
    let path: Path = slot_key::decode_path(path).ok()?;
    let mut slot: Slot = slot::decode(Bytes::copy_from_slice(record)).ok()?;
    section.apply(&path, &mut slot)?;
    Some(slot::encode_checked(&slot))
}
