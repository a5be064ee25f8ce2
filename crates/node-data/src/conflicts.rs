//! The ledger: conflicts between versions, broken constraints and documents with branches, in order of detection.

use std::cell::Cell;
use std::cmp::Ordering;
use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::ops::ControlFlow;

use atoll_core::drops::Dropped;
use atoll_core::merge::{self, Contest};
use atoll_core::permission::Verb;
use atoll_core::state::{ConflictId, LedgerRow, SlotName};
use atoll_core::{
    CollectionName, CollectionSpec, Content, Key, Path, Timestamp, VersionVector, view,
};
use atoll_node_access::Standing;
use atoll_node_host::memory::Reservation;
use atoll_store::engine::Read;
use atoll_store::ledger::{self, Resolution, position};
use atoll_store::query::{self, Conflict, Slots};
use atoll_store::revisions::Span;
use atoll_store::revisions::conflicts::{self as branches, Branches};
use atoll_store::violations::{self, Violation};
use atoll_store::{Catalog, StoreError, resolved};

use super::functions::Merged;
use super::read::slots_of;
use super::{Data, DataError, Resolved, lens, redis_text};

/// The kinds of rows.
pub const KINDS: [&str; 7] = [
    "write-write",
    "create-create",
    "update-delete",
    "unique",
    "reference",
    branches::KIND,
    DROP,
];
/// That of a collection which was dropped.
pub const DROP: &str = "drop";

/// The effort for a row that needs lookups in the state.
const LOOKUP_EFFORT: usize = 24;
/// A page ends early once [`Contests::extra_bytes`] exceeds this.
const CONTEST_BYTES_MAX: usize = 16 << 20;

/// Which rows to list.
#[derive(Clone)]
pub struct ConflictFilter {
    pub collection: Option<CollectionName>,
    pub kind: Option<String>,
    pub is_open: Option<bool>,
    /// Whether to include [`Row::Resolved`].
    pub has_records: bool,
    /// Of [positions](position).
    pub span: Span,
    pub key: Option<Key>,
    /// Lowercase text that a key, field or id must contain.
    pub search: Option<String>,
    /// A page ends early once one source of rows has cost as much as skipping this many rows.
    pub effort_max: usize,
    pub limit: usize,
    /// A page ends once its values have more.
    pub bytes_max: usize,
    /// Whether the caller also shows Redis values as [text](redis_text).
    pub has_text: bool,
}

/// Some rows, and the last of them when there are more.
pub struct ConflictPage<T> {
    pub rows: Vec<T>,
    pub next: Option<(Timestamp, ConflictId)>,
    /// Covers the rows while the caller serializes them.
    _memory: Reservation,
}

type Place = (Timestamp, ConflictId);

/// The rows of the sources that were read so far.
#[derive(Default)]
struct Page {
    rows: Vec<Row>,
    /// The nearest place at which a source stopped, or at which the rows were truncated.
    next: Option<Place>,
}

impl Page {
    /// Ends the page once the text of its Redis values exceeds `bytes_max`, and returns the size of that text.
    fn limit_text(&mut self, bytes_max: usize) -> usize {
        let mut bytes: usize = 0;
        for (position, row) in self.rows.iter().enumerate() {
            if bytes > bytes_max {
                self.rows.truncate(position);
                self.next = self.rows.last().map(Row::place);
                break;
            }
            if let Row::Versions(row) = row {
                bytes +=
                    redis_text::versions_bytes(&row.conflict.row.at.path, &row.conflict.contents);
            }
        }
        bytes
    }
}

/// A row of the ledger.
pub enum Row {
    Versions(Box<Versions>),
    Broken(Violation),
    Branches(Branches),
    Dropped(CollectionName, Dropped),
    Resolved(Box<Resolved>),
}

fn drops(catalog: &Catalog) -> impl Iterator<Item = Row> {
    let names = catalog.dropped.drops.0.iter();
    names.flat_map(|(name, drops)| {
        drops
            .all
            .iter()
            .map(|one| Row::Dropped(name.clone(), one.clone()))
    })
}

/// Two versions, and how their slot stands now.
pub struct Versions {
    pub conflict: Conflict,
    /// Where the collection keeps ancestors, and the row is open or both still stand.
    pub contest: Option<Contest>,
    /// What its function makes of that.
    pub merged: Option<Merged>,
    /// Only looked up for a single row.
    pub is_replaced: bool,
    /// What `contest` keeps in memory beside its versions, such as bases. Only the first row of a slot counts this.
    pub shared_bytes: usize,
}

/// The contests of the keys that rows were read of: a key may have many rows.
#[derive(Default)]
struct Contests {
    by_key: HashMap<(CollectionName, Key), KeyContests>,
    /// The records that they keep in memory. The first key is exempt, so that its rows do not each take a page.
    extra_bytes: usize,
}

/// Each with its [`Versions::shared_bytes`].
type KeyContests = HashMap<Path, (Contest, usize)>;

impl Row {
    pub(crate) fn place(&self) -> (Timestamp, ConflictId) {
        match self {
            Row::Versions(row) => (row.conflict.detected, row.conflict.id),
            Row::Broken(row) => (row.detected, row.id),
            Row::Branches(row) => (row.detected, row.id),
            Row::Dropped(_, row) => (row.time, row.row_id()),
            Row::Resolved(row) => row.place,
        }
    }

    /// Takes out the keys that may not be read, and answers whether anything is left.
    fn narrow(&mut self, bounds: Option<&Standing>) -> bool {
        let Some(Standing { rights, .. }) = bounds else {
            return true;
        };
        let reads = |collection: &CollectionName, key: &Key| {
            rights.allows(Verb::Read, collection.as_str(), key.as_str())
        };
        match self {
            Row::Versions(row) => reads(&row.conflict.row.at.collection, &row.conflict.row.at.key),
            Row::Branches(row) => reads(&row.collection, &row.key),
            Row::Dropped(collection, _) => rights.concern(collection.as_str()),
            Row::Resolved(row) => {
                row.narrow(|collection, key| rights.allows(Verb::Read, collection, key))
            }
            Row::Broken(row) => {
                row.holders.retain(|(key, _)| reads(&row.collection, key));
                !row.holders.is_empty()
            }
        }
    }

    /// The size of its values.
    pub fn bytes(&self) -> usize {
        match self {
            Row::Versions(row) => row
                .conflict
                .contents
                .iter()
                .flatten()
                .map(Content::value_bytes)
                .chain(row.contest.iter().map(argument_bytes))
                .chain([row.shared_bytes])
                .sum(),
            Row::Dropped(..) => 0,
            Row::Resolved(row) => row.bytes,
            Row::Branches(row) => row
                .leaves
                .iter()
                .map(|(_, value)| 128 + value.data.len())
                .sum(),
            Row::Broken(row) => row
                .holders
                .iter()
                .map(|(key, version)| 128 + key.as_bytes().len() + version.content.value_bytes())
                .sum(),
        }
    }
}

fn argument_bytes(contest: &Contest) -> usize {
    let versions = contest.plan.iter().flat_map(|plan| &plan.versions);
    versions.map(|one| one.value.data.len()).sum()
}

impl Contests {
    fn row(
        &mut self,
        read: &dyn Read,
        catalog: &Catalog,
        conflict: Conflict,
        is_replaced: bool,
    ) -> Result<Row, StoreError> {
        let (
            LedgerRow {
                at, first, second, ..
            },
            mut contest,
        ) = (&conflict.row, None);
        let (is_first_key, mut shared_bytes) = (self.by_key.is_empty(), 0_usize);
        if let Some(lens) = catalog
            .lens(&at.collection)
            .filter(|lens| lens.spec.keeps_ancestors())
        {
            let contests = match self.by_key.entry((at.collection.clone(), at.key.clone())) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(place) => {
                    let slots = slots_of(read, &lens, &at.key)?;
                    let mut of_key = KeyContests::new();
                    for one in merge::contests(&lens, &slots) {
                        let (path, slot) = &slots[one.slot];
                        if !is_first_key {
                            self.extra_bytes +=
                                size_of::<Contest>() + path.as_bytes().len() + slot.held_bytes();
                        }
                        let bytes: usize = slot.held_bytes().saturating_sub(argument_bytes(&one));
                        of_key.insert(path.clone(), (one, bytes));
                    }
                    place.insert(of_key)
                }
            };
            if let Some((found, bytes)) = contests.get_mut(&at.path)
                && (conflict.resolved.is_none()
                    || (found.dots.contains(&first.dot) && found.dots.contains(&second.dot)))
            {
                contest = Some(found.clone());
                shared_bytes = std::mem::take(bytes);
            }
        }
        Ok(Row::Versions(Box::new(Versions {
            conflict,
            contest,
            merged: None,
            is_replaced,
            shared_bytes,
        })))
    }
}

impl ConflictFilter {
    fn has(&self, kind: &str, is_open: bool) -> bool {
        self.kind.as_ref().is_none_or(|wanted| wanted == kind)
            && self.is_open.is_none_or(|wanted| wanted == is_open)
    }

    pub(super) fn takes(&self, row: &Row) -> bool {
        let (collection, kind, is_open) = match row {
            Row::Versions(row) => (
                &row.conflict.row.at.collection,
                row.conflict.verdict.kind,
                row.conflict.resolved.is_none(),
            ),
            Row::Broken(row) => (&row.collection, row.constraint.name(), true),
            Row::Branches(row) => (&row.collection, branches::KIND, true),
            Row::Dropped(collection, _) => (collection, DROP, false),
            Row::Resolved(row) => (&row.collection, row.conflict.kind.as_str(), false),
        };
        let is_named = match row {
            Row::Versions(row) => {
                let at = &row.conflict.row.at;
                self.names(row.conflict.id, at.key.as_str(), at.path.as_bytes())
            }
            Row::Broken(row) => row
                .holders
                .iter()
                .any(|(key, _)| self.names(row.id, key.as_str(), row.path.as_bytes())),
            Row::Branches(row) => self.names(row.id, row.key.as_str(), b""),
            Row::Resolved(row) => {
                let field = row.conflict.field.as_deref().unwrap_or_default();
                !row.is_reopened
                    && row
                        .keys()
                        .any(|key| self.names(row.place.1, key, field.as_bytes()))
            }
            Row::Dropped(..) => self.key.is_none() && self.search.is_none(),
        };
        self.has(kind, is_open) && self.is_in(collection) && is_named
    }

    /// Tells for each of a run of rows whether a page has room for it.
    fn room(&self) -> impl FnMut(&Row) -> bool {
        let (mut rows, mut bytes) = (0, 0);
        move |row| {
            let fits = rows < self.limit && bytes <= self.bytes_max;
            (rows, bytes) = (rows + 1, bytes + row.bytes());
            fits
        }
    }

    fn names(&self, id: ConflictId, key: &str, field: &[u8]) -> bool {
        let is_found = |text: &str| {
            let is_in = |name: &[u8]| String::from_utf8_lossy(name).to_lowercase().contains(text);
            // A stored path ends each name with two bytes, but is displayed after the key, with slashes.
            let displayed = || {
                format!(
                    "{key}/{}",
                    String::from_utf8_lossy(field).replace("\0\u{1}", "/")
                )
            };
            is_in(key.as_bytes())
                || (text.contains('/') && is_in(displayed().trim_end_matches('/').as_bytes()))
                || is_in(field)
                || (text.len() == 32 && id.to_string() == text)
        };
        self.key
            .as_ref()
            .is_none_or(|wanted| wanted.as_str() == key)
            && self.search.as_deref().is_none_or(is_found)
    }

    fn is_in(&self, collection: &CollectionName) -> bool {
        self.collection
            .as_ref()
            .is_none_or(|wanted| wanted == collection)
    }

    /// Each source gives a page and one row more, or the place at which it stopped. The merged page ends at the nearest such place.
    fn list(
        &self,
        read: &dyn Read,
        catalog: &Catalog,
        bounds: Option<&Standing>,
    ) -> Result<Page, StoreError> {
        let mut page: Page = self.versions(read, catalog, bounds)?;
        self.truncate(&mut page);
        for index in catalog.indexes.iter().filter(|index| {
            self.is_in(&index.collection)
                && index
                    .field
                    .constraints()
                    .any(|constraint| self.has(constraint.name(), true))
        }) {
            self.add_source(&mut page, bounds, |offer| {
                violations::of_index(read, catalog, index, self.span.clone(), &mut |row| {
                    offer(Row::Broken(row))
                })
            })?;
        }
        let is_wanted =
            |spec: &&CollectionSpec| self.has(branches::KIND, true) && self.is_in(&spec.name);
        for spec in catalog.of_revisions().filter(is_wanted) {
            self.add_source(&mut page, bounds, |offer| {
                branches::list(read, &spec.name, self.span.clone(), &mut |row| {
                    offer(Row::Branches(row))
                })
            })?;
        }
        let has_records = self.has_records && self.is_open != Some(true);
        for name in catalog
            .collections
            .keys()
            .filter(|name| has_records && self.is_in(name))
        {
            self.add_source(&mut page, bounds, |offer| {
                resolved::list(read, name, self.span.clone(), |record| {
                    let mut row = Resolved::decode(name, record)?;
                    row.is_reopened = derived_row(read, catalog, row.place.1)?.is_some();
                    Ok(offer(Row::Resolved(row)))
                })
            })?;
        }
        for mut row in drops(catalog) {
            let (time, id) = row.place();
            if self.span.contains(&position(time, id)) && row.narrow(bounds) && self.takes(&row) {
                page.rows.push(row);
            }
        }
        self.truncate(&mut page);
        Ok(page)
    }

    /// Merges the wanted rows of one source into `page`, so that memory does not grow with the number of sources.
    ///
    /// `list` offers its rows in order, until that returns `false`.
    fn add_source(
        &self,
        page: &mut Page,
        bounds: Option<&Standing>,
        list: impl FnOnce(&mut dyn FnMut(Row) -> bool) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let (mut fits, mut effort) = (self.room(), 0_usize);
        list(&mut |mut row: Row| -> bool {
            let place: Place = row.place();
            if self.is_beyond(place, page.next) {
                return false;
            }
            effort += LOOKUP_EFFORT + row.bytes() / 1024;
            let mut continues: bool = effort < self.effort_max;
            // Narrowing comes first, so that a search cannot match a key that the caller may not read.
            if row.narrow(bounds) && self.takes(&row) {
                continues &= fits(&row);
                page.rows.push(row);
            }
            if !continues {
                page.next = Some(place);
            }
            continues
        })?;
        // Most sources change nothing.
        if effort > 0 {
            self.truncate(page);
        }
        Ok(())
    }

    /// Sorts the rows, and keeps those that belong on the page.
    fn truncate(&self, page: &mut Page) {
        let Page { rows, next } = page;
        rows.retain(|row| !self.is_beyond(row.place(), *next));
        rows.sort_by(|a, b| self.order(a.place(), b.place()));
        let mut fits = self.room();
        if let Some(end) = rows.iter().position(|row| !fits(row)) {
            rows.truncate(end);
            *next = rows.last().map(Row::place);
        }
    }

    fn is_beyond(&self, place: Place, end: Option<Place>) -> bool {
        end.is_some_and(|end| self.order(place, end).is_gt())
    }

    fn order(&self, a: Place, b: Place) -> Ordering {
        if self.span.is_descending {
            b.cmp(&a)
        } else {
            a.cmp(&b)
        }
    }

    /// A page of conflicts between versions, and one row more.
    fn versions(
        &self,
        read: &dyn Read,
        catalog: &Catalog,
        bounds: Option<&Standing>,
    ) -> Result<Page, StoreError> {
        let (mut rows, mut contests, mut fits) = (Vec::new(), Contests::default(), self.room());
        let (effort, mut last, mut next) = (Cell::new(0_usize), None, None);
        let is_full = Cell::new(false);
        query::wanted_conflicts(
            read,
            catalog,
            self.span.clone(),
            &mut |id, row| {
                if effort.replace(effort.get() + 1) > self.effort_max || is_full.get() {
                    next = last;
                    return ControlFlow::Break(());
                }
                last = Some((row.first.time.max(row.second.time), id));
                let SlotName {
                    collection,
                    key,
                    path,
                } = &row.at;
                let is_readable = |it: &Standing| {
                    it.rights
                        .allows(Verb::Read, collection.as_str(), key.as_str())
                };
                // The kind needs no lookup in the state.
                let has_kind = |kind: &str| {
                    catalog
                        .lens(collection)
                        .is_some_and(|lens| view::verdict(&lens, row).kind == kind)
                };
                ControlFlow::Continue(
                    self.is_in(collection)
                        && self.kind.as_deref().is_none_or(has_kind)
                        && bounds.is_none_or(is_readable)
                        && self.names(id, key.as_str(), path.as_bytes()),
                )
            },
            &mut |row, verdict, resolved| {
                if verdict.winner.is_none() {
                    effort.set(effort.get() + LOOKUP_EFFORT);
                }
                // A function may resolve a row that is stored as open.
                let spec = catalog.collections.get(&row.at.collection);
                let has_function = spec.is_some_and(|spec| spec.rules.merge.is_some());
                self.has(verdict.kind, resolved.is_none())
                    || (has_function && self.has(verdict.kind, false))
            },
            &mut |conflict| {
                let row = contests.row(read, catalog, conflict, false);
                is_full.set(contests.extra_bytes > CONTEST_BYTES_MAX);
                let goes_on = row.as_ref().is_ok_and(&mut fits);
                rows.push(row);
                goes_on
            },
        )?;
        let rows = rows.into_iter().collect::<Result<_, _>>()?;
        Ok(Page { rows, next })
    }
}

impl Data {
    /// Reads a page of the ledger, which may be short or empty and have a next one. `show` makes an item of each row.
    pub async fn conflicts<T: Send + 'static>(
        &self,
        wanted: ConflictFilter,
        show: fn(&Catalog, &Row) -> T,
    ) -> Result<(ConflictPage<T>, VersionVector), DataError> {
        let (catalog, bounds) = (self.node().catalog(), self.bounds()?);
        (wanted.collection.iter()).try_for_each(|name| self.check_concerned(Verb::Read, name))?;
        if let Some(collection) = &wanted.collection
            && !catalog.dropped.drops.0.contains_key(collection)
        {
            lens(&catalog, collection)?;
        }
        let (declared, listed) = (catalog.clone(), wanted.clone());
        let text_bytes_max: Option<usize> = wanted.has_text.then_some(wanted.bytes_max);
        let (Page { mut rows, mut next }, text_bytes, vector) = self
            .long_read(
                crate::Retains::PAGE,
                move |_, read| listed.list(read, &declared, bounds.as_deref()),
                move |_, mut page: Page, vector| {
                    let text_bytes: usize = text_bytes_max.map_or(0, |max| page.limit_text(max));
                    Ok((page, text_bytes, vector))
                },
            )
            .await?;
        let mut memory: Reservation =
            self.hold_loaded(text_bytes + rows.iter().map(Row::bytes).sum::<usize>())?;
        let memory_max: usize = super::merging::page_memory_max(&memory);
        for position in 0..rows.len() {
            if memory.bytes() > memory_max {
                rows.truncate(position);
                next = rows.last().map(Row::place);
                break;
            }
            let row: &mut Row = &mut rows[position];
            let bytes: usize = self.ask_function(&catalog, row).await?;
            super::merging::hold_result(&mut memory, bytes.saturating_sub(row.bytes()))?;
        }
        rows.retain(|row| wanted.takes(row));
        let rows = self
            .run(move |_| Ok(rows.iter().map(|row| show(&catalog, row)).collect()))
            .await?;
        let page: ConflictPage<T> = ConflictPage {
            rows,
            next,
            _memory: memory,
        };
        Ok((page, vector))
    }

    /// Reads one row; `None` when there is none of that id.
    pub async fn conflict(
        &self,
        id: ConflictId,
    ) -> Result<(Option<Row>, VersionVector), DataError> {
        let (catalog, bounds) = (self.node().catalog(), self.bounds()?);
        let shown = |mut row: Row| row.narrow(bounds.as_deref()).then_some(row);
        if let Some(row) = drops(&catalog).find(|row| row.place().1 == id) {
            return Ok((shown(row), (*self.node().vector()).clone()));
        }
        let read = move |read: &dyn Read| match query::conflict(read, &catalog, id)? {
            Some(conflict) => {
                let is_replaced = is_replaced(read, &catalog, &conflict.row)?;
                Contests::default()
                    .row(read, &catalog, conflict, is_replaced)
                    .map(Some)
            }
            None => derived_row(read, &catalog, id),
        };
        let (row, vector) = self.read_items(1, read, Ok).await?;
        let mut row = row.and_then(shown);
        if let Some(row) = &mut row {
            self.ask_function(&self.node().catalog(), row).await?;
        }
        Ok((row, vector))
    }

    /// The record of a constraint violation or revision conflict that was resolved on request, and is not open again.
    pub async fn resolved_conflict(&self, id: ConflictId) -> Result<Option<Row>, DataError> {
        let (catalog, bounds) = (self.node().catalog(), self.bounds()?);
        let read = move |read: &dyn Read| -> Result<Option<Row>, StoreError> {
            for name in catalog.collections.keys() {
                if let Some(record) = resolved::get(read, name, id)?
                    && derived_row(read, &catalog, id)?.is_none()
                {
                    return Ok(Some(Row::Resolved(Resolved::decode(name, record)?)));
                }
            }
            Ok(None)
        };
        let (row, _) = self.read_items(1, read, Ok).await?;
        Ok(row.and_then(|mut row| row.narrow(bounds.as_deref()).then_some(row)))
    }

    /// The write that replaced both versions of a row, if any.
    pub async fn resolution(&self, row: &Versions) -> Result<Option<Resolution>, DataError> {
        let (id, at) = (row.conflict.id, &row.conflict.row.at);
        self.check_right(Verb::Read, &at.collection, at.key.as_str())?;
        Ok(self
            .read_items(1, move |read| ledger::resolution(read, id), Ok)
            .await?
            .0)
    }

    /// A slot and the slots above it. Empty if the key has expired.
    pub async fn slots_along(&self, at: SlotName) -> Result<Slots, DataError> {
        self.check_right(Verb::Read, &at.collection, at.key.as_str())?;
        let (mut slots, _) = self
            .read_items(1, move |read| ledger::slots_along(read, &at), Ok)
            .await?;
        self.hide_expired(&mut slots);
        Ok(slots)
    }

    /// Returns the size of the merged value.
    async fn ask_function(&self, catalog: &Catalog, row: &mut Row) -> Result<usize, DataError> {
        if let Row::Versions(row) = row
            && let Some(contest) = &row.contest
            && let Some(lens) = catalog.lens(&row.conflict.row.at.collection)
            && lens.spec.rules.merge.is_some()
        {
            let (at, plan) = (&row.conflict.row.at, contest.plan.as_ref());
            row.merged = Some(self.merge_slot(&lens, at, plan).await?);
            if let Some(Ok(Some(value))) = &row.merged {
                row.conflict.resolved.get_or_insert(row.conflict.detected);
                return Ok(value.data.len());
            }
        }
        Ok(0)
    }
}

/// An open revision conflict or constraint violation.
fn derived_row(
    read: &dyn Read,
    catalog: &Catalog,
    id: ConflictId,
) -> Result<Option<Row>, StoreError> {
    for spec in catalog.of_revisions() {
        if let Some(row) = branches::get(read, &spec.name, id)? {
            return Ok(Some(Row::Branches(row)));
        }
    }
    Ok(violations::get(read, catalog, id)?.map(Row::Broken))
}

/// Whether a later write has replaced one of a row's versions, or deleted what they lie in.
fn is_replaced(
    read: &dyn Read,
    catalog: &Catalog,
    LedgerRow {
        at, first, second, ..
    }: &LedgerRow,
) -> Result<bool, StoreError> {
    let Some(lens) = catalog.lens(&at.collection) else {
        return Ok(false);
    };
    let (slots, above) = (ledger::slots_along(read, at)?, at.path.above());
    let stands = |dot| {
        slots.iter().any(|(path, slot)| {
            *path == at.path && slot.visible().any(|version| version.dot == dot)
        })
    };
    let is_hidden = slots.iter().any(|(path, slot)| {
        above.contains(path) && !slot.siblings.is_empty() && !view::shows_object(&lens, slot)
    });
    Ok(!stands(first.dot) || !stands(second.dot) || is_hidden)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOURCES: u64 = 5;
    const ROWS: u64 = 40;

    fn row_at(time: u64) -> Row {
        Row::Branches(Branches {
            id: ConflictId(0),
            collection: "c".parse().unwrap(),
            key: "k".parse().unwrap(),
            detected: Timestamp(time),
            leaves: Vec::new(),
        })
    }

    /// Reads a page from sources whose rows alternate.
    fn page_of(filter: &ConflictFilter) -> Page {
        let mut page = Page::default();
        for source in 0..SOURCES {
            let mut times: Vec<u64> = (0..ROWS).filter(|time| time % SOURCES == source).collect();
            times.retain(|time| {
                filter
                    .span
                    .contains(&position(Timestamp(*time), ConflictId(0)))
            });
            if filter.span.is_descending {
                times.reverse();
            }
            let added = filter.add_source(&mut page, None, |offer| {
                for time in times {
                    if !offer(row_at(time)) {
                        break;
                    }
                }
                Ok(())
            });
            assert!(added.is_ok() && page.rows.len() <= filter.limit);
        }
        page
    }

    #[test]
    fn a_listing_keeps_one_page_between_sources_and_lists_each_row_once() {
        for (is_descending, limit, effort_max) in [
            (false, 1_usize, usize::MAX),
            (false, 7, usize::MAX),
            (true, 7, usize::MAX),
            (false, 100, 2 * LOOKUP_EFFORT),
            (true, 7, 2 * LOOKUP_EFFORT),
        ] {
            let mut filter = ConflictFilter {
                collection: None,
                kind: None,
                is_open: None,
                has_records: false,
                span: Span {
                    is_descending,
                    ..Span::default()
                },
                key: None,
                search: None,
                effort_max,
                limit,
                bytes_max: usize::MAX,
                has_text: false,
            };
            let mut listed: Vec<u64> = Vec::new();
            loop {
                let Page { rows, next } = page_of(&filter);
                listed.extend(rows.iter().map(|row| row.place().0.0));
                let Some((time, id)) = next else { break };
                filter.span.pass(&position(time, id));
            }
            if is_descending {
                listed.reverse();
            }
            assert_eq!(listed, Vec::from_iter(0..ROWS));
        }
    }
}
