//! Reading: keys, pages, the ledger, entries by dot, each from one snapshot.

use std::collections::BTreeSet;
use std::ops::{Bound, ControlFlow};

use bytes::Bytes;

use atoll_core::content::Content;
use atoll_core::lifetime::Outlived;
use atoll_core::state::{ConflictId, LedgerRow, ReadState, SlotName};
use atoll_core::view::{self, Lens};
use atoll_core::{CollectionName, DataType, Key, Path, Slot, Timestamp, expiry, types};

use crate::catalog::Catalog;
use crate::detach::Detach as _;
use crate::engine::{Direction, Family, Read, flow, prefix_end};
use crate::error::StoreError;
use crate::footprint::{self, Footprint};
pub use crate::records::applied::read as applied;
pub use crate::records::arrival::read as arrival_of;
use crate::records::ledger_row::{self, KeptRow};
use crate::records::retained::Retained;
use crate::records::{idempotency, ledger_values, slot, slot_key};
use crate::recount;
use crate::revisions::Span;
use crate::scan::Scan;
use crate::transaction::{KEYS_A_CALL, Retention, Transaction};
use crate::visible::Visible;

/// Reading this much of a key takes longer than a seek.
const SEEK_AFTER_BYTES: usize = 16 << 10;
const ROWS_A_SCAN: usize = 256;
/// Of the slot names that a scan of the ledger announces at once: over 10,000 short ones.
const LOOKAHEAD_BYTES: usize = 4 << 20;

/// All slots of a key, in path order.
pub type Slots = Vec<(Path, Slot)>;

/// Whether [`Command::Forget`](crate::Command::Forget) would find an idempotency key that is old or surplus, and no longer needed.
///
/// # Errors
/// When it cannot be read.
pub fn remembers_too_much(
    read: &dyn Read,
    catalog: &Catalog,
    retained: &Retained,
    before: Timestamp,
    keys_max: u64,
) -> Result<bool, StoreError> {
    let applied = applied(read)?;
    let (before, keeps_unstable) = match Retention::of(catalog, retained, &applied.stable) {
        Retention::UnstableCounts => (before, false),
        Retention::Unstable => (before, true),
        Retention::Awaited(_) => (Timestamp(0), true),
    };
    let surplus = applied.idempotency_keys.saturating_sub(keys_max);
    let (mut skipped, mut found) = (0_usize, Ok(false));
    let mut visit = |place: &[u8], _: &[u8]| {
        match idempotency::decode_time_key(place) {
            Ok((time, _))
                if skipped == KEYS_A_CALL || (skipped as u64 >= surplus && time >= before) => {}
            Ok((_, dot)) if keeps_unstable && !applied.stable.covers(dot) => {
                skipped += 1;
                return ControlFlow::Continue(());
            }
            due => found = due.map(|_| true),
        }
        ControlFlow::Break(())
    };
    let ages = idempotency::time_prefix();
    read.scan_prefix(Family::Meta, ages, Direction::Forward, &mut visit)?;
    Ok(found?)
}

/// Whether a Document of a collection has ever had an expiry.
///
/// # Errors
/// When it cannot be read.
pub fn has_expiry(read: &dyn Read, collection: &CollectionName) -> Result<bool, StoreError> {
    let forgotten = crate::records::forgotten::read(read, collection)?;
    Ok(forgotten.has_expiry || !forgotten.removed.is_empty())
}

/// The root slot of a key: all there is of a Register or Counter.
///
/// # Errors
/// When it cannot be read.
pub fn root(read: &dyn Read, collection: &CollectionName, key: &Key) -> Result<Slots, StoreError> {
    let bytes = read.get(Family::State, &slot_key::key_prefix(collection, key))?;
    let slot = bytes.map(slot::decode).transpose()?;
    Ok(slot.map(|slot| (Path::root(), slot)).into_iter().collect())
}

/// All slots of a key.
///
/// # Errors
/// When they cannot be read.
pub fn slots(read: &dyn Read, collection: &CollectionName, key: &Key) -> Result<Slots, StoreError> {
    let slots = slots_within(read, collection, key, usize::MAX)?;
    Ok(slots.unwrap_or_default())
}

/// All slots of a key, unless they take more than so many bytes. Looks at no more of them.
///
/// # Errors
/// When they cannot be read.
pub fn slots_within(
    read: &dyn Read,
    collection: &CollectionName,
    key: &Key,
    bytes_max: usize,
) -> Result<Option<Slots>, StoreError> {
    // The type only determines the reserved memory, and Documents need the most for each slot.
    visible_slots(
        &Visible::new(read)?,
        DataType::Document,
        collection,
        key,
        bytes_max,
    )
}

pub(crate) fn visible_slots(
    read: &Visible<'_>,
    data_type: DataType,
    collection: &CollectionName,
    key: &Key,
    bytes_max: usize,
) -> Result<Option<Slots>, StoreError> {
    let prefix = slot_key::key_prefix(collection, key);
    let (mut slots, mut memory) = (Slots::new(), Footprint::default());
    let mut load = |place: &[u8], value: &[u8]| -> Result<(), StoreError> {
        let path = slot_key::decode_path(&place[prefix.len()..])?;
        let mut slot = slot::decode(Bytes::copy_from_slice(value))?;
        memory.add(data_type, &path, &mut slot, value);
        read.reserve_memory(memory.bytes())?;
        slots.push((path, slot));
        Ok(())
    };
    let (mut bytes, mut loaded) = (0_usize, Ok::<(), StoreError>(()));
    let scanned = read.scan_prefix(
        Family::State,
        &prefix,
        Direction::Forward,
        &mut |place, value| {
            bytes += place.len() + value.len();
            if bytes <= bytes_max {
                loaded = load(place, value);
            }
            flow(bytes <= bytes_max && loaded.is_ok())
        },
    );
    if scanned.is_err() || loaded.is_err() {
        slots = Slots::new();
        if bytes_max == usize::MAX {
            recount::reject_if_oversized(read, data_type, &prefix, &Footprint::default());
        }
        recount::key(read, data_type, collection, key, 0);
    }
    scanned?;
    loaded?;
    Ok((bytes <= bytes_max).then_some(slots))
}

/// Whether a key of a type with plain keys is present. Holds one slot at a time.
pub(crate) fn is_present(read: &dyn Read, lens: &Lens<'_>, key: &Key) -> Result<bool, StoreError> {
    let read = &Visible::of_type(read, lens.spec.data_type)?;
    Ok(first_present(read, lens, key, None)?.is_some())
}

/// The first slot that makes such a key present, without its `outlived` part.
fn first_present(
    read: &Visible<'_>,
    lens: &Lens<'_>,
    key: &Key,
    outlived: Option<&Outlived>,
) -> Result<Option<(Path, Slot)>, StoreError> {
    let prefix = slot_key::key_prefix(&lens.spec.name, key);
    let shows_key = |place: &[u8], value: &[u8]| -> Result<Option<(Path, Slot)>, StoreError> {
        let path = slot_key::decode_path(&place[prefix.len()..])?;
        let mut slot = slot::decode(Bytes::copy_from_slice(value))?;
        if let Some(outlived) = outlived {
            outlived.hide(&path, &mut slot);
        }
        let one = (path, slot);
        Ok(types::is_present(lens, std::slice::from_ref(&one)).then_some(one))
    };
    let mut found = Ok(None);
    read.scan_prefix(
        Family::State,
        &prefix,
        Direction::Forward,
        &mut |place, value| {
            found = shows_key(place, value);
            flow(matches!(found, Ok(None)))
        },
    )?;
    found
}

/// About the bytes of a key's paths and values.
#[must_use]
pub fn size_of(slots: &Slots) -> usize {
    slots.iter().map(size_of_slot).sum()
}

pub(crate) fn size_of_slot((path, slot): &(Path, Slot)) -> usize {
    let values =
        (slot.siblings.iter()).map(|v| 32 + v.content.value_bytes() + v.provenance.keeps.bytes());
    path.as_bytes().len() + values.sum::<usize>()
}

/// Which keys a page shows.
#[derive(Debug, Clone, Default)]
pub struct PageBounds {
    /// Only keys that begin with this.
    pub prefix: Bytes,
    /// From here, included; empty = from the first.
    pub start: Bytes,
    /// Up to here, excluded; empty = to the last.
    pub end: Bytes,
    /// At most this many.
    pub limit: usize,
    /// Stop once the slots read exceed this many bytes, those of deleted keys included: a page may be empty and have a
    /// next one.
    pub bytes_max: usize,
    /// Keys that have expired by then are absent.
    pub now_ms: u64,
    /// Whether soft-deleted Documents count as present.
    pub with_soft_deleted: bool,
    /// The greatest key first: `start` is then the greatest, and `end` lies below it.
    pub reverse: bool,
    /// Of each key, return only the root and one slot that shows that the key is present.
    pub names_only: bool,
}

impl PageBounds {
    /// Whether a scan that has reached `key` is past the last key in these bounds.
    pub(crate) fn ends_before(&self, key: &Key) -> bool {
        let (bytes, prefix, end) = (key.as_bytes(), &self.prefix, &self.end);
        let past_end = !end.is_empty()
            && if self.reverse {
                bytes <= end
            } else {
                bytes >= end
            };
        past_end || (!bytes.starts_with(prefix) && bytes > prefix)
    }
}

/// Keys with their slots, and where the next page starts.
pub type Page = (Vec<(Key, Slots)>, Option<Key>);

/// A page of keys that are their slots, up to an `end`.
pub(crate) fn page_of_slots(
    read: &dyn Read,
    lens: &Lens<'_>,
    bounds: &PageBounds,
    end: Option<&[u8]>,
) -> Result<Page, StoreError> {
    scan_page(
        read,
        lens,
        bounds,
        end,
        &Scan::new(&|_: &Slots| true, usize::MAX),
    )
}

pub(crate) fn scan_page(
    read: &dyn Read,
    lens: &Lens<'_>,
    bounds: &PageBounds,
    end: Option<&[u8]>,
    scan: &Scan<'_>,
) -> Result<Page, StoreError> {
    let read = &Visible::of_type(read, lens.spec.data_type)?;
    let collection = &lens.spec.name;
    let prefix_len = slot_key::collection_prefix(collection).len();
    let start = bounds.start.clone().max(bounds.prefix.clone());
    let mut from = slot_key::lower_bound(collection, &start);
    let mut to = slot_key::collection_prefix(collection);
    if let Some(last) = to.last_mut() {
        *last = 1; // names hold no byte below '-', so nothing of another collection lies between
    }
    if let Some(end) = end {
        to = slot_key::lower_bound(collection, end).max(from.clone());
    }
    let mut direction = Direction::Forward;
    if bounds.reverse {
        direction = Direction::Backward;
        from = slot_key::lower_bound(collection, &bounds.prefix);
        let behind_start = [&bounds.start[..], &[0]].concat();
        let behind_start = (!bounds.start.is_empty()).then_some(behind_start);
        for end in [behind_start, prefix_end(&bounds.prefix)].iter().flatten() {
            to = to.min(slot_key::lower_bound(collection, end));
        }
    }

    let mut paging = Paging {
        read,
        lens,
        bounds,
        scan,
        done: Vec::new(),
        current: None,
        bytes: 0,
        next: None,
        key_began_at: 0,
        memory: Footprint::default(),
        memory_of_done: Footprint::default(),
        skipped: None,
        uncertain: Vec::new(),
    };
    loop {
        let mut failed: Option<StoreError> = None;
        let scanned = read.scan(
            Family::State,
            Bound::Included(&from),
            Bound::Excluded(&to),
            direction,
            &mut |key, value| match slot_key::decode_in_collection(&key[prefix_len..])
                .map_err(StoreError::from)
                .and_then(|(key, path)| paging.slot(key, path, value))
            {
                Ok(flow) => flow,
                Err(error) => {
                    failed = Some(error);
                    ControlFlow::Break(())
                }
            },
        );
        if let Some(error) = scanned.err().map(StoreError::from).or(failed) {
            paging.abandon();
            recount::page(read, lens, bounds, &from, &to, direction);
            return Err(error);
        }
        let Some(key) = paging.skipped.take() else {
            break;
        };
        let root = slot_key::key_prefix(collection, &key);
        if bounds.reverse {
            // The root, which has the expiry, comes last.
            to = [&root[..], &[0]].concat();
        } else {
            from = prefix_end(&root).unwrap_or_else(|| to.clone());
        }
    }
    paging.finish_key();
    while let Some((position, outlived)) = paging.uncertain.pop() {
        match first_present(read, lens, &paging.done[position].0, Some(&outlived))? {
            Some(slot) => paging.done[position].1[1] = slot,
            None => drop(paging.done.remove(position)),
        }
    }
    Ok((paging.done, paging.next))
}

struct Paging<'a> {
    read: &'a dyn Read,
    lens: &'a Lens<'a>,
    bounds: &'a PageBounds,
    scan: &'a Scan<'a>,
    done: Vec<(Key, Slots)>,
    current: Option<(Key, Slots)>,
    bytes: usize,
    next: Option<Key>,
    /// The value of `bytes` before the current key.
    key_began_at: usize,
    /// Of `done` and `current`.
    memory: Footprint,
    memory_of_done: Footprint,
    /// A key that is known to be present, so that the scan can seek past its other slots.
    skipped: Option<Key>,
    /// The positions in `done` of keys whose one retained slot is outlived. Their other slots decide.
    uncertain: Vec<(usize, Outlived)>,
}

impl Paging<'_> {
    fn slot(&mut self, key: Key, path: Path, value: &[u8]) -> Result<ControlFlow<()>, StoreError> {
        let mut slot = slot::decode(Bytes::copy_from_slice(value))?;
        if let Some((current, slots)) = &mut self.current
            && *current == key
        {
            self.bytes += value.len();
            if !self.bounds.names_only
                || !self.lens.spec.data_type.has_plain_keys()
                || path.is_root()
            {
                self.memory
                    .add(self.lens.spec.data_type, &path, &mut slot, value);
                if path.is_root() && self.lens.spec.data_type == DataType::Document {
                    self.memory.finish_reversed(&slot, slots);
                }
                self.read.reserve_memory(self.memory.bytes())?;
                slots.push((path, slot));
            } else if !types::is_present(self.lens, slots) {
                slots.retain(|(path, _)| path.is_root());
                slots.push((path, slot));
            } else if self.bytes - self.key_began_at > SEEK_AFTER_BYTES {
                self.skipped = Some(key);
            }
            return Ok(flow(self.skipped.is_none()));
        }
        self.finish_key();
        if self.bounds.ends_before(&key) {
            return Ok(ControlFlow::Break(()));
        }
        let full = self.done.len() >= self.bounds.limit
            || self.bytes > self.bounds.bytes_max
            || self.memory_of_done.bytes() > footprint::PAGE_BYTES_MAX
            || self.scan.is_exhausted();
        if full {
            self.next = Some(key);
            return Ok(ControlFlow::Break(()));
        }
        self.key_began_at = self.bytes;
        self.bytes += value.len();
        self.memory = self.memory_of_done.for_next_key();
        if self.bounds.reverse {
            self.memory.start_reversed();
        }
        self.memory.add_name(&key);
        // `bytes_max` bounds the few slots that a listing of names keeps of a plain key.
        if !self.bounds.names_only {
            self.memory
                .add(self.lens.spec.data_type, &path, &mut slot, value);
        }
        self.read.reserve_memory(self.memory.bytes())?;
        self.current = Some((key, vec![(path, slot)]));
        Ok(ControlFlow::Continue(()))
    }

    /// Frees the page after a failure.
    fn abandon(mut self) {
        self.done.clear();
        let current: Option<Key> = self.current.take().map(|(key, _)| key);
        let data_type: DataType = self.lens.spec.data_type;
        if let Some(key) = current
            && (!self.bounds.names_only || !data_type.has_plain_keys())
        {
            let prefix = slot_key::key_prefix(&self.lens.spec.name, &key);
            recount::reject_if_oversized(self.read, data_type, &prefix, &self.memory_of_done);
        }
    }

    fn finish_key(&mut self) {
        if let Some((key, mut slots)) = self.current.take() {
            if self.bounds.reverse {
                slots.reverse();
            }
            let outlived = slots
                .first()
                .filter(|_| self.bounds.names_only)
                .and_then(|(_, root)| root.outlived(self.bounds.now_ms));
            expiry::hide(&mut slots, || self.bounds.now_ms);
            let is_kept = self.bounds.with_soft_deleted
                && slots
                    .first()
                    .is_some_and(|(path, root)| path.is_root() && root.is_soft_deleted());
            let is_visible = is_kept || types::is_present(self.lens, &slots);
            let outlived = outlived.filter(|_| !is_visible && slots.len() > 1);
            if self.scan.accepts(is_visible || outlived.is_some(), &slots) {
                let position = self.done.len();
                self.uncertain.extend(outlived.map(|part| (position, part)));
                self.done.push((key, slots));
                self.memory_of_done = self.memory.for_next_key();
            }
        }
    }
}

/// One conflict as people read it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Conflict {
    /// Its name.
    pub id: ConflictId,
    /// Its row.
    pub row: LedgerRow,
    /// What the two versions said, in the row's order, objects with the fields that were named; `None` when the log no
    /// longer has it.
    pub contents: [Option<Content>; 2],
    /// What the policies make of it.
    pub verdict: view::Verdict,
    /// The time of the later version.
    pub detected: Timestamp,
    /// When it was decided: at once by an automatic policy, otherwise by the first write that saw both.
    pub resolved: Option<Timestamp>,
    /// When this region noticed, by its own clock, in milliseconds since 1970.
    pub seen_here_ms: u64,
}

/// Whether a conflict is wanted, by its verdict and when it was resolved.
pub type Wants<'a> = dyn FnMut(&LedgerRow, &view::Verdict, Option<Timestamp>) -> bool + 'a;

/// Decides from a row alone whether to look at it further, or ends the scan before that row.
pub type Selects<'a> = dyn FnMut(ConflictId, &LedgerRow) -> ControlFlow<(), bool> + 'a;

/// The conflict of that name.
///
/// # Errors
/// When the ledger cannot be read.
pub fn conflict(
    read: &dyn Read,
    catalog: &Catalog,
    id: ConflictId,
) -> Result<Option<Conflict>, StoreError> {
    match ledger_row::read(read, id)? {
        Some(kept) => read_conflict(
            &mut Transaction::new(read, 0),
            catalog,
            id,
            kept,
            &mut |_, _, _| true,
        ),
        None => Ok(None),
    }
}

/// Conflicts in order of detection from `(from, after)` on, the one named `after` excluded, until `visit`
/// answers `false`. Rows of collections that are no longer declared are left out.
///
/// # Errors
/// When the ledger cannot be read.
pub fn conflicts(
    read: &dyn Read,
    catalog: &Catalog,
    from: Timestamp,
    after: Option<ConflictId>,
    collection: Option<&CollectionName>,
    visit: &mut dyn FnMut(Conflict) -> bool,
) -> Result<(), StoreError> {
    let mut span = Span::default();
    match after {
        Some(id) => span.pass(&crate::ledger::position(from, id)),
        None => span.from = crate::ledger::position(from, ConflictId(0)),
    }
    wanted_conflicts(
        read,
        catalog,
        span,
        &mut |_, row| {
            ControlFlow::Continue(collection.is_none_or(|name| *name == row.at.collection))
        },
        &mut |_, _, _| true,
        visit,
    )
}

/// The same, of which only those are read in full that `wants` takes, by their verdict and when they were resolved: what
/// was said lies in entries, which may be large.
///
/// # Errors
/// As [`conflicts`].
pub fn wanted_conflicts(
    read: &dyn Read,
    catalog: &Catalog,
    mut span: Span,
    selects: &mut Selects<'_>,
    wants: &mut Wants<'_>,
    visit: &mut dyn FnMut(Conflict) -> bool,
) -> Result<(), StoreError> {
    // Shared by all rows, so that each entry is decoded once.
    let mut state = Transaction::new(read, 0);
    let prefix: &[u8] = &[ledger_row::BY_TIME];
    loop {
        let rows = span.read_in(read, Family::Ledger, prefix, ROWS_A_SCAN)?;
        let Some((last, _)) = rows.last() else {
            return Ok(());
        };
        let mut ahead = span.clone();
        span.pass(last);
        for (position, value) in rows {
            let kept = ledger_row::decode(value)?;
            let (_, id) = ledger_row::decode_key(&[prefix, &position[..]].concat())?;
            match selects(id, &kept.row) {
                ControlFlow::Break(()) => return Ok(()),
                ControlFlow::Continue(false) => continue,
                ControlFlow::Continue(true) => {}
            }
            if state.needs_lookahead(&kept.row.at) {
                ahead.pass(&position);
                state.look_ahead(next_slots(read, &kept.row.at, ahead.clone())?);
            }
            if let Some(conflict) = read_conflict(&mut state, catalog, id, kept, wants)?
                && !visit(conflict)
            {
                return Ok(());
            }
        }
    }
}

/// `current`, the slots of the first rows in `span`, and the slots above them.
fn next_slots(
    read: &dyn Read,
    current: &SlotName,
    mut span: Span,
) -> Result<BTreeSet<SlotName>, StoreError> {
    let mut slots = BTreeSet::<SlotName>::new();
    let mut add = |at: &SlotName| -> usize {
        let before = slots.len();
        slots.insert(at.clone());
        slots.extend(at.path.above().into_iter().map(|path| at.at(path)));
        (slots.len() - before) * std::mem::size_of::<SlotName>()
    };
    let mut bytes = add(current);
    while bytes < LOOKAHEAD_BYTES {
        let rows = span.read_in(read, Family::Ledger, &[ledger_row::BY_TIME], ROWS_A_SCAN)?;
        let Some((last, _)) = rows.last() else {
            break;
        };
        span.pass(last);
        for (_, value) in rows {
            bytes += value.len();
            // A corrupt row fails only the page that reaches it.
            bytes += ledger_row::decode(value).map_or(0, |kept| add(&kept.row.at));
        }
    }
    Ok(slots)
}

fn read_conflict(
    state: &mut Transaction<'_>,
    catalog: &Catalog,
    id: ConflictId,
    kept: KeptRow,
    wants: &mut Wants<'_>,
) -> Result<Option<Conflict>, StoreError> {
    let KeptRow {
        row,
        seen_here_ms,
        resolved,
    } = kept;
    let Some(lens) = catalog.lens(&row.at.collection) else {
        return Ok(None);
    };
    if (catalog.dropped.drops).have_taken(&row.at.collection, row.first.dot) {
        return Ok(None);
    }
    let verdict = view::verdict(&lens, &row);
    let detected = ledger_row::detected(&row);
    let resolved = match (verdict.winner, resolved) {
        (Some(_), _) => Some(detected),
        (None, Some(noted)) => Some(noted),
        (None, None) => {
            state.forget_decoded();
            let first = match state.resolution(&row)? {
                None => state.hidden_by(&lens, &row)?,
                first => first,
            };
            let slot = state.slot(&row.at)?;
            let is_hidden = slot.may_hide_siblings() && view::choose(&lens, &slot).shown.len() < 2;
            first
                .map(|(time, _)| time)
                .or(is_hidden.then_some(detected))
        }
    };
    if !wants(&row, &verdict, resolved) {
        return Ok(None);
    }
    let contents = match state
        .encoded()
        .get(Family::Ledger, &ledger_values::key(id))?
    {
        Some(values) => ledger_values::decode(&row, values)?,
        None => [
            state.said(&row.at, row.first.dot)?.detached(),
            state.said(&row.at, row.second.dot)?.detached(),
        ],
    };
    Ok(Some(Conflict {
        id,
        row,
        contents,
        verdict,
        detected,
        resolved,
        seen_here_ms,
    }))
}
