//! One key of a draft: what is stored, with what the draft has done to it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::rc::Rc;

use bytes::Bytes;

use super::effort::Effort;
use super::element::{self, Edit, Element, Kind};
use super::stored::{Edits, Span, Stored};
use super::{Outcome, index, numbers};
use crate::expiry::Expiry;
use crate::intent::Intent;

/// Rows that are read at once.
const PAGE: usize = 1024;
/// In the year 9892. Later times have no date.
const LATEST_MS: u64 = 250_000_000_000_000;

pub(super) struct KeyDraft<'a> {
    stored: Box<dyn Stored + 'a>,
    effort: Rc<Effort<'a>>,
    now_ms: u64,
    /// The kind that the command at hand works with.
    pub(super) kind: Kind,
    lengths: [usize; Kind::ALL.len()],
    /// Boxed here and in [`Changes`], because the smallest tree has room for eleven values.
    changes: BTreeMap<Kind, Box<Changes>>,
    was_present: bool,
    is_cleared: bool,
    pub(super) is_written: bool,
    /// A command tried to remove the key or some of its elements.
    pub(super) is_removal_target: bool,
    /// The values that are written may depend on what was read.
    pub(super) is_derived: bool,
    expires: Option<u64>,
    says_expiry: bool,
}

/// What has happened to the elements of one kind.
#[derive(Default)]
struct Changes {
    /// By id. Their stored rows count no more.
    edited: BTreeMap<Bytes, Box<Edited>>,
    /// Built by the first walk, which a command that only writes never needs.
    rows: Option<BTreeSet<Bytes>>,
    /// Where the stored rows that still count lie, so that pops in a row do not pass the popped ones again.
    rest: Option<Span>,
}

struct Edited {
    edit: Edit,
    value: Option<Bytes>,
}

impl Changes {
    fn rows(&mut self, kind: Kind) -> &BTreeSet<Bytes> {
        self.rows.get_or_insert_with(|| {
            let edited = self.edited.values();
            edited
                .filter_map(|one| Some(index::row(kind, &one.edit.name, one.value.as_ref()?)))
                .collect()
        })
    }
}

impl Edited {
    fn assigned_bytes(&self) -> usize {
        self.edit.assigned.as_ref().map_or(0, Bytes::len)
    }
}

impl<'a> KeyDraft<'a> {
    pub(super) fn new(stored: Box<dyn Stored + 'a>, effort: Rc<Effort<'a>>, now_ms: u64) -> Self {
        let has_expired = stored.expires().is_some_and(|at| at <= now_ms);
        let parts = if has_expired { &[] } else { stored.parts() };
        let length = |kind| {
            parts
                .get(kind)
                .and_then(|part: &index::Part| part.length.try_into().ok())
        };
        let lengths = std::array::from_fn(|kind| length(kind).unwrap_or(0));
        let was_present = lengths.iter().any(|length| *length > 0);
        KeyDraft {
            expires: stored.expires().filter(|_| was_present),
            stored,
            effort,
            now_ms,
            kind: Kind::String,
            lengths,
            changes: BTreeMap::new(),
            was_present,
            is_cleared: has_expired,
            is_written: false,
            is_removal_target: false,
            is_derived: false,
            says_expiry: false,
        }
    }

    /// What it is to readers; `None` when it is absent.
    pub(super) fn shown(&self) -> Option<Kind> {
        Kind::ALL
            .into_iter()
            .find(|kind| self.lengths[*kind as usize] > 0)
            .map(Kind::shown)
    }

    pub(super) fn exists(&self) -> bool {
        self.shown().is_some()
    }

    pub(super) fn can_be(&self, kind: Kind) -> bool {
        self.stored.only_kind().is_none_or(|only| only == kind)
    }

    /// As it was before the draft.
    pub(super) fn tag(&self) -> u64 {
        if self.was_present {
            self.stored.tag()
        } else {
            0
        }
    }

    /// By how much it has changed the number of keys.
    pub(super) fn growth(&self) -> isize {
        isize::from(self.exists()) - isize::from(self.was_present)
    }

    pub(super) fn held_bytes(&self) -> usize {
        self.stored.held_bytes()
    }

    pub(super) fn kept_bytes(&self) -> usize {
        self.stored.kept_bytes()
    }

    pub(super) fn release_values(&mut self) {
        self.stored.release_values();
    }

    pub(super) fn length(&self) -> usize {
        self.lengths[self.kind as usize]
    }

    pub(super) fn expires(&self) -> Option<u64> {
        self.expires
    }

    /// Whether the stored key has expired, but later than `since_ms`.
    pub(super) fn has_expired_since(&self, since_ms: u64) -> bool {
        self.stored
            .expires()
            .is_some_and(|at| since_ms < at && at <= self.now_ms)
    }

    /// Whether a removal found the key expired, and no write has replaced it.
    pub(super) fn is_expired_target(&self) -> bool {
        self.is_removal_target && !self.is_written && self.has_expired_since(0)
    }

    /// A time that has passed deletes it.
    pub(super) fn expire(&mut self, at_ms: Option<u64>) {
        if at_ms.is_some_and(|at| at <= self.now_ms) {
            self.clear();
        } else if self.exists() {
            (self.expires, self.says_expiry) = (at_ms.map(|at| at.min(LATEST_MS)), true);
            self.note_write();
        }
    }

    /// Answers whether it was there.
    pub(super) fn clear(&mut self) -> bool {
        self.is_removal_target = true;
        let existed = self.exists();
        if existed {
            let edited = self
                .changes
                .values()
                .flat_map(|changes| changes.edited.values());
            self.effort
                .release(edited.map(|one| one.assigned_bytes()).sum());
            (self.lengths, self.changes, self.expires) = Default::default();
            self.is_cleared = true;
            self.note_write();
        }
        existed
    }

    pub(super) fn get(&self, name: &Bytes) -> Outcome<Option<Bytes>> {
        Ok(self.by_id(&element::id(name))?.map(|found| found.value))
    }

    /// Answers with what it replaces, as `remove` does.
    pub(super) fn put(&mut self, name: &Bytes, value: Bytes) -> Outcome<Option<Bytes>> {
        let before = self.get(name)?;
        self.edit(
            Edit::replacing(name.clone(), Some(value.clone())),
            before.as_ref(),
            Some(value),
        )?;
        Ok(before)
    }

    pub(super) fn remove(&mut self, name: &Bytes) -> Outcome<Option<Bytes>> {
        let before = self.get(name)?;
        if before.is_some() {
            self.edit(Edit::replacing(name.clone(), None), before.as_ref(), None)?;
        }
        Ok(before)
    }

    pub(super) fn remove_all(&mut self, elements: &[Element]) -> Outcome<()> {
        elements.iter().try_for_each(|one| {
            self.edit(
                Edit::replacing(one.name.clone(), None),
                Some(&one.value),
                None,
            )
        })
    }

    /// Counts on top of what is there, which then shows `sum`. `delta` is given if the arithmetic was on integers.
    pub(super) fn add(&mut self, name: &Bytes, delta: Option<i64>, sum: Bytes) -> Outcome<()> {
        let mut edit = self
            .edited(name)
            .map(|it| it.edit.clone())
            .unwrap_or_default();
        let delta = delta.filter(|_| edit.sum.is_none());
        edit.name = name.clone();
        edit.added = delta.and_then(|delta| edit.added.unwrap_or(0).checked_add(delta));
        edit.sum = delta.is_none().then(|| sum.clone());
        if (delta.is_some() && edit.added.is_none()) || element::is_long(name) {
            return self.put(name, sum).map(drop);
        }
        self.edit(edit, self.get(name)?.as_ref(), Some(sum))
    }

    fn edit(&mut self, edit: Edit, before: Option<&Bytes>, value: Option<Bytes>) -> Outcome<()> {
        self.effort
            .write(edit.name.len(), value.as_ref().map_or(0, Bytes::len))?;
        if !self.exists() {
            (self.expires, self.says_expiry) = (None, true);
        }
        let (kind, id) = (self.kind, element::id(&edit.name));
        let (length, changes) = (
            &mut self.lengths[kind as usize],
            self.changes.entry(kind).or_default(),
        );
        *length =
            length.saturating_sub(usize::from(before.is_some())) + usize::from(value.is_some());
        if let Some(rows) = &mut changes.rows {
            if let Some(before) = before {
                rows.remove(&index::row(kind, &edit.name, before));
            }
            rows.extend(
                value
                    .as_ref()
                    .map(|value| index::row(kind, &edit.name, value)),
            );
        }
        let edited = Box::new(Edited { edit, value });
        let bytes = edited.assigned_bytes();
        if let Some(replaced) = changes.edited.insert(id, edited) {
            self.effort.release(replaced.assigned_bytes());
        }
        self.note_write();
        self.effort.hold(bytes)
    }

    fn note_write(&mut self) {
        self.is_written = true;
        self.effort.has_written.set(true);
    }

    fn edited(&self, id: &Bytes) -> Option<&Edited> {
        self.changes
            .get(&self.kind)?
            .edited
            .get(id)
            .map(Box::as_ref)
    }

    /// Looks up an [`element::id`].
    pub(super) fn by_id(&self, id: &Bytes) -> Outcome<Option<Element>> {
        let found = match self.edited(id) {
            Some(Edited { edit, value }) => value.clone().map(|value| Element {
                name: edit.name.clone(),
                value,
            }),
            None if self.is_cleared || self.length() == 0 => None,
            None => self.stored.element(self.kind, id)?,
        };
        self.effort.read(
            found
                .as_ref()
                .map_or(0, |one| one.name.len() + one.value.len()),
        )?;
        Ok(found)
    }

    /// That of one of its rows.
    pub(super) fn element(&self, row: &Bytes) -> Outcome<Element> {
        let name = index::id_in(self.kind, row);
        let value = match self.kind {
            Kind::Set if !element::is_long(&name) => Bytes::new(),
            Kind::SortedSet if !element::is_long(&name) => {
                numbers::score_text(numbers::score_of_order(index::head(row))).into()
            }
            _ => return Ok(self.by_id(&name)?.unwrap_or_default()),
        };
        self.effort.read(name.len())?;
        Ok(Element { name, value })
    }

    pub(super) fn all(&mut self) -> Outcome<Vec<Element>> {
        self.elements(Span::ALL, 0)
    }

    /// Those of a span, after the first `skipped`.
    pub(super) fn elements(&mut self, span: Span, skipped: usize) -> Outcome<Vec<Element>> {
        let (mut found, mut passed) = (Vec::new(), 0);
        self.walk(
            Span {
                count: span.count.saturating_add(skipped),
                ..span
            },
            &mut |key, row| {
                passed += 1;
                if passed > skipped {
                    found.push(key.element(row)?);
                }
                Ok(true)
            },
        )?;
        Ok(found)
    }

    pub(super) fn ranked(&mut self, ranks: Range<usize>) -> Outcome<Vec<Element>> {
        self.ranked_from(false, ranks)
    }

    /// Those of these ranks, as seen from one end. It walks from the nearer one.
    pub(super) fn ranked_from(
        &mut self,
        is_backward: bool,
        ranks: Range<usize>,
    ) -> Outcome<Vec<Element>> {
        let behind = self.length().saturating_sub(ranks.end);
        let turns = behind < ranks.start;
        let mut found = self.elements(
            Span {
                is_backward: is_backward != turns,
                count: ranks.len(),
                ..Span::ALL
            },
            ranks.start.min(behind),
        )?;
        if turns {
            found.reverse();
        }
        Ok(found)
    }

    /// The last row, or the first.
    pub(super) fn end(&mut self, is_backward: bool) -> Outcome<Option<Bytes>> {
        self.first(Span {
            is_backward,
            ..Span::ALL
        })
    }

    pub(super) fn first(&mut self, span: Span) -> Outcome<Option<Bytes>> {
        Ok(self.rows(Span { count: 1, ..span })?.pop())
    }

    pub(super) fn rows(&mut self, span: Span) -> Outcome<Vec<Bytes>> {
        let mut rows = Vec::new();
        self.walk(span, &mut |key, row| {
            rows.push(row.clone());
            key.effort.spend(row.len()).map(|()| true)
        })?;
        Ok(rows)
    }

    pub(super) fn count(&mut self, span: Span) -> Outcome<usize> {
        let mut count = 0;
        self.walk(span, &mut |_, _| {
            count += 1;
            Ok(true)
        })?;
        Ok(count)
    }

    /// Shows rows to `visit` until it answers `false`.
    pub(super) fn walk(
        &mut self,
        mut span: Span,
        visit: &mut dyn FnMut(&Self, &Bytes) -> Outcome<bool>,
    ) -> Outcome<()> {
        span.count = span.count.min(self.length());
        let mut page = span.count.min(PAGE / 8);
        while span.count > 0 {
            let mut rows = self.stored_rows(&span, page)?;
            let is_last = rows.len() < page;
            let passed = match rows.last().filter(|_| !is_last) {
                Some(last) => span.pass(last),
                None => span.clone(),
            };
            if let Some(changes) = self.changes.get_mut(&self.kind) {
                rows.retain(|row| !changes.edited.contains_key(&index::id_in(self.kind, row)));
                rows.extend(passed.among(changes.rows(self.kind)));
            }
            self.effort.pass(page.max(rows.len()))?;
            span.sort(&mut rows);
            for row in &rows {
                if !visit(self, row)? {
                    return Ok(());
                }
            }
            span.count = if is_last { 0 } else { span.count - rows.len() };
            page = PAGE.min(2 * page);
        }
        Ok(())
    }

    fn stored_rows(&mut self, span: &Span, count: usize) -> Outcome<Vec<Bytes>> {
        let (kind, parts) = (self.kind, self.stored.parts());
        let Some(part) = parts
            .get(kind as usize)
            .filter(|part| part.length > 0 && !self.is_cleared)
        else {
            return Ok(Vec::new());
        };
        let Changes { edited, rest, .. } = &mut **self.changes.entry(kind).or_default();
        let rest = rest.get_or_insert_with(|| Span {
            from: part.first.clone(),
            to: index::after(&part.last),
            ..Span::ALL
        });
        let (from, to) = (
            (&span.from).max(&rest.from).clone(),
            (&span.to).min(&rest.to).clone(),
        );
        if from >= to {
            return Ok(Vec::new());
        }
        let is_at_end = if span.is_backward {
            to == rest.to
        } else {
            from == rest.from
        };
        let rows = self.stored.rows(
            kind,
            &Span {
                from,
                to,
                is_backward: span.is_backward,
                count,
            },
        )?;
        let gone = rows
            .iter()
            .take_while(|row| is_at_end && edited.contains_key(&index::id_in(kind, row)));
        if let Some(last) = gone.last() {
            rest.is_backward = span.is_backward;
            rest.pass(last);
        }
        Ok(rows)
    }

    /// Every write repeats an expiry, or a concurrent delete would take that away. That a key stays is said only once, so a
    /// concurrent `EXPIRE` holds.
    pub(super) fn into_intents(self) -> Outcome<Vec<Intent>> {
        if !self.is_written {
            return Ok(Vec::new());
        }
        let is_present = self.exists();
        let expiry = self
            .expires
            .filter(|_| self.says_expiry || !self.stored.restarts_expiry())
            .map(Expiry::At)
            .or(self.says_expiry.then_some(Expiry::Never));
        let elements = (self.changes.into_iter()).flat_map(|(kind, changes)| {
            changes
                .edited
                .into_values()
                .map(move |one| (kind, one.edit))
        });
        self.stored.intents(Edits {
            is_cleared: self.is_cleared,
            is_present,
            expiry: expiry.filter(|_| is_present),
            elements: elements.collect(),
        })
    }
}
