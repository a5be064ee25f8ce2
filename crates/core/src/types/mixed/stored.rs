//! A key as it was before a draft, and the intents that change it.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use prost::Message as _;

use super::effort::Effort;
use super::element::{self, Edit, Element, Kind};
use super::index::{self, Summary};
use super::remainder::Remainder;
use super::{Change, Outcome};
use crate::expiry::Expiry;
use crate::extent::{Extent, READ_WORK, Removals};
use crate::intent::{Action, Intent, Parsed, Refusal};
use crate::state::{SlotName, SlotPage};
use crate::types::bulk::BulkDrop;
use crate::view::Lens;
use crate::{Allowance, CollectionName, Level, Path, Slot, SlotWrite};

/// One instant of a region's state. Each function fails with [`Fault::Unreadable`](super::Fault::Unreadable) when the storage does.
pub trait Keyspace {
    /// Refuses a collection that is not declared, or whose index is not whole.
    fn lens(&self, collection: &CollectionName) -> Outcome<Lens<'_>>;
    /// Empty when there is none.
    fn slot(&self, at: &SlotName) -> Outcome<Slot>;
    /// The key's [`plain_string`], if it has not expired and there is a cache for it.
    fn cached_string(&self, root: &SlotName, now_ms: u64) -> Outcome<Option<Bytes>>;
    /// Whether a draft may keep all values that it has read, because reading them has reserved memory. No result depends on this.
    fn keeps_values(&self) -> bool;
    /// Whether the draft runs in apply, where all versions must get the same result.
    fn is_applying(&self) -> bool;
    /// Runs `work`, whose reads of slots reserve memory for only one page at a time.
    fn streaming(&self, work: &mut dyn FnMut() -> Outcome<()>) -> Outcome<()>;
    /// Reserves memory for what a draft keeps of such reads.
    fn keep_memory(&self, bytes: usize) -> Outcome<()>;
    /// Reserves the total that a draft is about to hold, including the data that it has loaded.
    fn reserve_memory(&self, bytes: usize) -> Outcome<()>;
    /// The memory that a draft may hold.
    fn allowance(&self) -> Allowance;
    /// Visits the slots below a key's root or another slot, without holding them all.
    fn each_below(&self, root: &SlotName, visit: &mut dyn FnMut(Path, Slot)) -> Outcome<usize>;
    /// One page of those that follow a path.
    fn page_below(&self, root: &SlotName, after: &Path) -> Outcome<SlotPage>;
    /// As [`ReadState::bulk_deletes_min`](crate::state::ReadState::bulk_deletes_min).
    fn bulk_deletes_min(&self) -> usize;
    /// Counts the removals of all keys that a draft deletes.
    fn removed(&self) -> &Extent;
    /// One record of a collection's [`index`].
    fn record(&self, collection: &CollectionName, key: &[u8]) -> Outcome<Option<Vec<u8>>>;
    /// What follows `prefix` in the keys of its records.
    fn rows(&self, collection: &CollectionName, prefix: &[u8], span: &Span) -> Outcome<Vec<Bytes>>;
}

/// Some rows.
#[derive(Debug, Clone)]
pub struct Span {
    /// The least one.
    pub from: Bytes,
    /// All are less than this.
    pub to: Bytes,
    /// Whether the greatest comes first.
    pub is_backward: bool,
    /// How many at most.
    pub count: usize,
}

impl Span {
    pub(super) const ALL: Span = Span {
        from: Bytes::new(),
        to: index::END,
        is_backward: false,
        count: usize::MAX,
    };

    /// Leaves the first of some of its rows, in its order.
    pub fn sort(&self, rows: &mut Vec<Bytes>) {
        rows.sort_by(|a, b| if self.is_backward { b.cmp(a) } else { a.cmp(b) });
        rows.dedup();
        rows.truncate(self.count);
    }

    /// Its rows among those of a set.
    pub(super) fn among(&self, rows: &BTreeSet<Bytes>) -> Vec<Bytes> {
        let rows = rows
            .range::<Bytes, _>(&self.from..(&self.to).max(&self.from))
            .cloned();
        match self.is_backward {
            true => rows.rev().take(self.count).collect(),
            false => rows.take(self.count).collect(),
        }
    }

    /// Takes off all up to a row, and answers with that part.
    pub(super) fn pass(&mut self, row: &Bytes) -> Span {
        let mut passed = self.clone();
        if self.is_backward {
            (passed.from, self.to) = (row.clone(), row.clone());
        } else {
            self.from = index::after(row);
            passed.to = self.from.clone();
        }
        passed
    }
}

/// All that a draft has done to a key.
pub(super) struct Edits {
    /// Whether all that was stored goes.
    pub(super) is_cleared: bool,
    pub(super) is_present: bool,
    /// Set if the write is to say when the key expires.
    pub(super) expiry: Option<Expiry>,
    pub(super) elements: Vec<(Kind, Edit)>,
}

pub(super) trait Stored {
    /// The only kind that it can be, if its collection says so.
    fn only_kind(&self) -> Option<Kind> {
        None
    }
    fn expires(&self) -> Option<u64>;
    /// Whether a write that sets no expiry gets its collection's default, instead of keeping the key's.
    fn restarts_expiry(&self) -> bool {
        false
    }
    /// Of the values that opening it has read. Call before [`Stored::release_values`].
    fn held_bytes(&self) -> usize;
    /// The memory that it takes now.
    fn kept_bytes(&self) -> usize {
        self.held_bytes()
    }
    /// Frees its string, which is read again on demand.
    fn release_values(&mut self);
    /// It may leave out what a string hides.
    fn parts(&self) -> &[index::Part];
    /// Changes with every write that a reader could notice.
    fn tag(&self) -> u64;
    fn element(&self, kind: Kind, id: &Bytes) -> Outcome<Option<Element>>;
    fn rows(&self, kind: Kind, span: &Span) -> Outcome<Vec<Bytes>>;
    fn intents(&self, edits: Edits) -> Outcome<Vec<Intent>>;
}

/// Each is a slot write of the entry.
const REMOVED_MAX: u64 = 1_000_000;
/// Rows that a delete reads at once.
const PAGE_ROWS: usize = 4096;
/// The slots that a delete may scan for each live element. Beyond that, lookups are faster. Stored bytes depend on this number.
const SCANNED_PER_ELEMENT: u64 = 4;
static ONE_STRING: [index::Part; 1] = [index::Part {
    length: 1,
    first: Bytes::new(),
    last: Bytes::new(),
}];

/// The value and expiry time of a Mixed key that is the same string at all times until it expires.
///
/// # Errors
/// When `slot` fails.
pub fn plain_string<E>(
    root: &SlotName,
    slot: impl Fn(&SlotName) -> Result<Slot, E>,
) -> Result<Option<(Bytes, u64)>, E> {
    let string = slot(&root.at(Kind::String.path(b"")))?;
    if !element::is_live(&string) {
        return Ok(None);
    }
    let marks = slot(root)?;
    let expires_ms = marks.expires().map_or(u64::MAX, |expires| expires.at);
    Ok(Element::of(Kind::String, &Bytes::new(), &string)
        .filter(|_| !marks.may_be_outlived())
        .map(|found| (found.value, expires_ms)))
}

/// A key of a Mixed collection.
pub(super) struct MixedKey<'a> {
    space: &'a dyn Keyspace,
    root: SlotName,
    marks: Slot,
    /// Without its values once it `is_released`.
    string: Slot,
    is_released: bool,
    /// Not read while there is a string.
    summary: Option<Summary>,
    /// Replaces the index while a part of the key is outlived.
    remainder: Option<Remainder>,
}

impl<'a> MixedKey<'a> {
    pub(super) fn read(
        space: &'a dyn Keyspace,
        root: SlotName,
        effort: &Effort<'_>,
        now_ms: u64,
    ) -> Outcome<MixedKey<'a>> {
        let string = space.slot(&root.at(Kind::String.path(b"")))?;
        let mut key = MixedKey {
            space,
            root,
            marks: Slot::default(),
            string,
            is_released: false,
            summary: None,
            remainder: None,
        };
        if !element::is_live(&key.string) {
            key.summary = Some(key.read_summary()?);
        }
        if !key.parts().is_empty() {
            key.marks = space.slot(&key.root)?;
        }
        if let Some(outlived) = key.marks.outlived(now_ms) {
            outlived.hide(&Path::root(), &mut key.marks);
            outlived.hide(&Kind::String.path(b""), &mut key.string);
            let remainder = Remainder::read(space, &key.root, outlived, effort)?;
            key.summary = Some(remainder.summary());
            key.remainder = Some(remainder);
        }
        Ok(key)
    }

    fn slot(&self, path: Path) -> Outcome<Slot> {
        let at = self.root.at(path);
        let mut slot = self.space.slot(&at)?;
        if let Some(remainder) = &self.remainder {
            remainder.outlived.hide(&at.path, &mut slot);
        }
        Ok(slot)
    }

    fn read_summary(&self) -> Outcome<Summary> {
        let record = self
            .space
            .record(&self.root.collection, &index::summary_key(&self.root.key))?;
        let summary = Summary::decode(Bytes::from(record.unwrap_or_default()));
        summary.map_err(|error| {
            Refusal::Damaged
                .because(format!("the key's index is corrupt: {error}"))
                .into()
        })
    }

    /// Whether the index shows that no slot of this kind is live, which spares the lookups.
    fn lacks(&self, kind: Kind) -> bool {
        self.summary
            .as_ref()
            .is_some_and(|summary| !summary.has(kind))
    }

    /// Adds the writes that remove all stored elements but the `edited` ones, or returns them encoded.
    fn remove_stored(
        &self,
        edited: &BTreeSet<Path>,
        writes: &mut Vec<SlotWrite>,
    ) -> Outcome<Removals> {
        let summary = self
            .summary
            .clone()
            .map_or_else(|| self.read_summary(), Ok)?;
        let level = self.space.lens(&self.root.collection)?.level;
        let mut bulk = BulkDrop::new(level, self.space.bulk_deletes_min());
        let mut removals = Removals::new(level, self.space.bulk_deletes_min());
        for (kind, part) in Kind::ALL
            .into_iter()
            .zip(summary.parts)
            .filter(|(_, part)| part.length > 0)
        {
            let has_elements = kind == Kind::Set || kind.is_sequence();
            if part.length > REMOVED_MAX && !(has_elements && level >= Level::BULK_DELETES) {
                let problem = format!(
                    "one write can remove at most {REMOVED_MAX} elements of a key; remove them in parts, or let the key expire"
                );
                return Err(crate::intent::Rejection::TooLarge(problem).into());
            }
            let mut scanned = Path::root();
            if matches!(kind, Kind::Hash | Kind::SortedSet)
                && level >= Level::BULK_DELETES
                && part.length >= self.space.bulk_deletes_min() as u64
            {
                let removal = Edit::replacing(Bytes::new(), None);
                let remove = |path: &Path, slot: &Slot| -> Outcome<()> {
                    if Kind::of(path) == Some(kind) && !edited.contains(path) {
                        removal.write(kind, path, slot, writes);
                        removals.take_from(writes, self.space.removed())?;
                    }
                    Ok(())
                };
                let Some(last) = self.scan(SCANNED_PER_ELEMENT * part.length, remove)? else {
                    continue;
                };
                scanned = last;
            }
            let mut span = Span {
                to: index::after(&part.last),
                from: part.first,
                is_backward: false,
                count: PAGE_ROWS,
            };
            // All rows of a set are read, because a member with a long name is a value.
            while !(kind.is_sequence() && bulk.is_active()) {
                let rows = self.rows(kind, &span)?;
                self.space.removed().spend(rows.len() * READ_WORK);
                for row in &rows {
                    let id = index::id_in(kind, row);
                    let is_element = has_elements && (kind.is_sequence() || !element::is_long(&id));
                    if is_element && bulk.is_active() {
                        continue;
                    }
                    let path = kind.path(&id);
                    if path <= scanned || edited.contains(&path) {
                        continue;
                    }
                    let slot = self.slot(path.clone())?;
                    if !bulk.absorbs(&path, &slot) {
                        Edit::replacing(id, None).write(kind, &path, &slot, writes);
                    }
                }
                removals.take_from(writes, self.space.removed())?;
                let Some(last) = rows.get(PAGE_ROWS - 1) else {
                    break;
                };
                span.pass(last);
            }
        }
        bulk.finish(Path::root(), writes);
        // A draft holds the lists of all its keys at once. The root needs up to two more writes.
        writes.shrink_to(writes.len() + 2);
        Ok(removals)
    }

    /// Visits the first `count` slots in stored order, including deleted ones. Returns the last path, unless the key has fewer slots.
    fn scan(
        &self,
        count: u64,
        mut visit: impl FnMut(&Path, &Slot) -> Outcome<()>,
    ) -> Outcome<Option<Path>> {
        let (mut next, mut visited) = (Some(Path::root()), 0_u64);
        while let Some(after) = next {
            let page = self.space.page_below(&self.root, &after)?;
            for (path, mut slot) in page.slots {
                if let Some(remainder) = &self.remainder {
                    remainder.outlived.hide(&path, &mut slot);
                }
                self.space.removed().spend(READ_WORK);
                visit(&path, &slot)?;
                visited += 1;
                if visited >= count {
                    return Ok(Some(path));
                }
            }
            next = page.next;
        }
        Ok(None)
    }

    fn write(
        &self,
        kind: Kind,
        path: &Path,
        edit: &Edit,
        writes: &mut Vec<SlotWrite>,
    ) -> Outcome<()> {
        match kind {
            Kind::String if self.is_released => {
                edit.write(kind, path, &self.slot(path.clone())?, writes);
            }
            Kind::String => edit.write(kind, path, &self.string, writes),
            _ if self.lacks(kind) => edit.write(kind, path, &Slot::default(), writes),
            _ => edit.write(kind, path, &self.slot(path.clone())?, writes),
        }
        Ok(())
    }
}

impl Stored for MixedKey<'_> {
    fn expires(&self) -> Option<u64> {
        self.marks.expires().map(|expires| expires.at)
    }

    fn held_bytes(&self) -> usize {
        self.string
            .siblings
            .iter()
            .map(|one| one.content.value_bytes())
            .chain(self.remainder.as_ref().map(Remainder::held_bytes))
            .sum()
    }

    fn release_values(&mut self) {
        self.string.forget_values();
        self.is_released = true;
    }

    fn parts(&self) -> &[index::Part] {
        self.summary
            .as_ref()
            .map_or(&ONE_STRING, |summary| &summary.parts)
    }

    fn tag(&self) -> u64 {
        let elements = self.summary.as_ref().map_or(0, |summary| summary.digest);
        elements ^ index::digest(b"marks", &self.marks) ^ index::digest(b"", &self.string)
    }

    fn element(&self, kind: Kind, id: &Bytes) -> Outcome<Option<Element>> {
        Ok(match kind {
            Kind::String if self.is_released => Element::of(kind, id, &self.slot(kind.path(b""))?),
            Kind::String => Element::of(kind, id, &self.string),
            _ if self.lacks(kind) => None,
            _ => {
                let slot = self.slot(kind.path(id))?;
                // Slices would keep the losing siblings in memory, which the draft does not count.
                Element::of(kind, id, &slot).map(|found| match slot.siblings.len() {
                    0 | 1 => found,
                    _ => Element {
                        name: Bytes::copy_from_slice(&found.name),
                        value: Bytes::copy_from_slice(&found.value),
                    },
                })
            }
        })
    }

    fn rows(&self, kind: Kind, span: &Span) -> Outcome<Vec<Bytes>> {
        if let Some(remainder) = &self.remainder {
            return Ok(remainder.rows(kind, span));
        }
        // Every push and pop asks for one end, which the summary has.
        if let Some(index::Part { first, last, .. }) = self.parts().get(kind as usize)
            && span.count == 1
            && !first.is_empty()
            && span.from <= *first
            && *last < span.to
        {
            let end = if span.is_backward { last } else { first };
            return Ok(vec![end.clone()]);
        }
        match kind {
            Kind::String => Ok(vec![Bytes::new()]),
            _ => self.space.rows(
                &self.root.collection,
                &index::rows_prefix(&self.root.key, kind),
                span,
            ),
        }
    }

    fn intents(&self, edits: Edits) -> Outcome<Vec<Intent>> {
        let (mut writes, mut edited) = (
            Vec::with_capacity(edits.elements.len() + 2),
            BTreeSet::new(),
        );
        for (kind, mut edit) in edits.elements {
            let path = kind.path(&element::id(&edit.name));
            edit.resets |= edits.is_cleared;
            self.write(kind, &path, &edit, &mut writes)?;
            edited.extend(edits.is_cleared.then_some(path));
        }
        let removals = if edits.is_cleared {
            self.remove_stored(&edited, &mut writes)?
        } else {
            Removals::default()
        };
        // The mark that follows then starts a new lifetime.
        if edits.is_cleared
            && edits.is_present
            && self.space.lens(&self.root.collection)?.level >= Level::LIFETIMES
        {
            writes.push(SlotWrite::Drop { path: Path::root() });
        }
        let path = Path::root();
        writes.extend(match edits.is_present {
            true => edits.expiry.map(|_| SlotWrite::Mark { path }),
            false => (!writes.is_empty()).then_some(SlotWrite::Drop { path }),
        });
        Ok(vec![Intent {
            expiry: edits.expiry.or(Some(Expiry::Never)),
            parsed: Parsed(Some(Arc::new(Change::Drafted(Mutex::new((
                writes, removals,
            )))))),
            ..Intent::for_key(&self.root, Action::Ops(Bytes::new()))
        }])
    }
}
