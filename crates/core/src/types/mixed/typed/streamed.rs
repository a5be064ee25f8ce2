//! The members of a Set or Map for a read, which counts them in one pass and looks each up on demand. Results equal those of [`Members`].
//!
//! A member's *usual* spellings follow from its name, such as `"1"` and `1`. Only the others stay in memory: numbers as level 1
//! stored them, and needless [escapes](names).

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use serde_json::Value as Json;

use super::Listing;
use super::members::{Field, Found, Members, each_found, hidden_spellings, render_set};
use super::source::{Source, shown};
use crate::types::element::respelled;
use crate::types::mixed::effort::Effort;
use crate::types::mixed::element::{self, Element, Kind};
use crate::types::mixed::{Outcome, Span, index, names};
use crate::types::{FieldKind, map};
use crate::{DataType, Level, Path};

/// The memory of a name in a tree, beside its text.
const ITEM_BYTES: usize = 192;
const WINDOW_BYTES: usize = 8 << 20;
/// Each window takes a pass over the key. A draft that needs more lists all names instead.
const WINDOWS_MAX: usize = 3;
/// So does a draft that has looked up this many members, plus a quarter of the key.
const LOOKUPS_MAX: usize = 512;
/// The most work that a key counts as. A draft can thus open a key of any size, but only a few such keys.
const WORK_MAX: usize = Effort::MAX / 8;

#[derive(Default)]
pub(super) struct Streamed {
    length: usize,
    bytes: usize,
    /// By name.
    unusual: BTreeMap<Bytes, Vec<String>>,
    /// See [`hidden_spellings`].
    hidden: BTreeSet<String>,
    /// By id.
    looked_up: RefCell<BTreeMap<Bytes, Option<Element>>>,
    window: RefCell<Window>,
    reserved_rows: Cell<usize>,
    listed: OnceCell<Members>,
}

/// All members whose rows are in `from..to`.
#[derive(Default)]
struct Window {
    from: Bytes,
    to: Bytes,
    /// By row.
    names: BTreeMap<Bytes, Bytes>,
    loads: usize,
    reserved_bytes: usize,
}

/// A sparse Bloom filter of at most 2²² bits.
#[derive(Default)]
struct Filter(BTreeMap<u64, u64>);

impl Streamed {
    /// Also extends the `fingerprint` of the root to the whole key.
    pub(super) fn read(source: &Source<'_>, fingerprint: &mut u128) -> Outcome<Streamed> {
        let (mut key, mut strings) = (Streamed::default(), Filter::default());
        let mut old_spellings = BTreeMap::<String, Vec<String>>::new();
        each_found(source, &Path::root(), fingerprint, &mut |found: Found| {
            let name: Bytes = found.name();
            let (text, value_bytes): (String, usize) = match found {
                Found::Field(field) => (field.name, field.bytes),
                Found::Element(text) => (text, 0),
            };
            let written: String = written_spelling(source, &name);
            if text == written {
                if !is_map(source) {
                    strings.insert(&name);
                }
            } else if bare_spelling(source, &name) != Some(text.as_str()) {
                source.reserve(2 * (ITEM_BYTES + 2 * text.len()))?;
                if !is_map(source)
                    && let Some(canonical) = respelled(&text, source.lens().level)
                {
                    old_spellings
                        .entry(canonical)
                        .or_default()
                        .push(text.clone());
                }
                key.unusual.entry(name).or_default().push(text);
                return Ok(());
            } else if strings.may_contain(&name) && is_live(source, &written)? {
                // Strings come first, so the twin has been counted.
                return Ok(());
            }
            key.length += 1;
            key.bytes += size_of::<Element>() + name.len() + value_bytes;
            Ok(())
        })?;
        key.hidden = hidden_spellings(source, old_spellings)?;
        key.count_unusual(source)?;
        Ok(key)
    }

    /// Corrects the length, which so far counts the names with a usual spelling.
    fn count_unusual(&mut self, source: &Source<'_>) -> Outcome<()> {
        for text in &self.hidden {
            self.unusual.entry(shown(text)).or_default();
        }
        for (name, others) in &self.unusual {
            let mut usual = Vec::<String>::new();
            for text in usual_spellings(source, name) {
                if is_live(source, &text)? {
                    usual.push(text);
                }
            }
            let is_member: bool = usual
                .iter()
                .chain(others)
                .any(|text| !self.hidden.contains(text));
            self.length = (self.length + usize::from(is_member))
                .saturating_sub(usize::from(!usual.is_empty()));
        }
        Ok(())
    }

    fn look_up(&self, source: &Source<'_>, name: Bytes) -> Outcome<Option<Element>> {
        let mut texts: Vec<String> = usual_spellings(source, &name);
        texts.extend(self.unusual.get(&name).into_iter().flatten().cloned());
        texts.retain(|text| !self.hidden.contains(text));
        texts.sort_unstable();
        for text in texts.iter().rev() {
            if let Some(value) = value_of(source, text)? {
                return Ok(Some(Element { name, value }));
            }
        }
        Ok(None)
    }

    /// Makes the window include a row. `false` if the caller must use [`Streamed::all`] instead.
    fn cover(&self, source: &Source<'_>, row: &Bytes) -> Outcome<bool> {
        let mut window = self.window.borrow_mut();
        if window.from <= *row && *row < window.to {
            return Ok(true);
        }
        if window.loads == WINDOWS_MAX || self.listed.get().is_some() {
            return Ok(false);
        }
        window.load(source, row, &self.hidden)?;
        Ok(true)
    }

    /// Lists the names, as apply does.
    fn all(&self, source: &Source<'_>) -> Outcome<&Members> {
        if let Some(listed) = self.listed.get() {
            return Ok(listed);
        }
        let listed: Members = Members::read(source, &mut 0)?;
        source
            .effort
            .work(listed.name_bytes.saturating_sub(Listing::bytes(self)))?;
        Ok(self.listed.get_or_init(|| listed))
    }
}

impl Listing for Streamed {
    fn length(&self) -> usize {
        self.length
    }

    fn bytes(&self) -> usize {
        self.bytes.min(WORK_MAX)
    }

    /// A read has no allowance, and reserves memory as it goes.
    fn kept_bytes(&self) -> usize {
        0
    }

    fn element(&self, source: &Source<'_>, id: &Bytes) -> Outcome<Option<Element>> {
        let mut looked_up = self.looked_up.borrow_mut();
        if let Some(known) = looked_up.get(id) {
            return Ok(known.clone());
        }
        let row = Bytes::from([&index::spread(id).to_be_bytes()[..], &id[..]].concat());
        // The id of a long name has only its beginning.
        let is_long: bool = element::is_long(id);
        let found: Option<Element> = if looked_up.len() > LOOKUPS_MAX + self.length / 4
            || (is_long && !self.cover(source, &row)?)
        {
            let listed: Option<Element> = self.all(source)?.element(source, id)?;
            // Only a field needs a read, whose slot can be much larger than the value that counts as work.
            if listed.is_none() || !is_map(source) {
                return Ok(listed);
            }
            listed
        } else if !is_long {
            self.look_up(source, id.clone())?
        } else if let Some(name) = self.window.borrow().names.get(&row) {
            self.look_up(source, name.clone())?
        } else {
            None
        };
        let bytes: usize = found
            .as_ref()
            .map_or(0, |one| one.name.len() + one.value.len());
        source.reserve(ITEM_BYTES + id.len() + bytes)?;
        looked_up.insert(id.clone(), found.clone());
        Ok(found)
    }

    fn rows(&self, source: &Source<'_>, span: &Span) -> Outcome<Vec<Bytes>> {
        let (mut rows, mut from) = (Vec::<Bytes>::new(), span.from.clone());
        while rows.len() < span.count && from < span.to {
            if span.is_backward || !self.cover(source, &from)? {
                rows = self.all(source)?.rows(source, span)?;
                break;
            }
            let (window, missing) = (self.window.borrow(), span.count - rows.len());
            let found = window.names.range::<Bytes, _>(&from..&span.to);
            rows.extend(found.take(missing).map(|(row, _)| row.clone()));
            from = window.to.clone();
        }
        // The rows can outlive their window. `Effort` counts the reply that is made from them.
        if self.reserved_rows.get() < self.length {
            self.reserved_rows
                .set(self.reserved_rows.get() + rows.len());
            source.reserve(
                rows.iter()
                    .map(|row| size_of::<Bytes>() + row.len())
                    .sum::<usize>(),
            )?;
        }
        Ok(rows)
    }

    fn field_kind(&self, source: &Source<'_>, name: &Bytes) -> Outcome<Option<FieldKind>> {
        self.all(source)?.field_kind(source, name)
    }

    fn spellings(&self, source: &Source<'_>, name: &Bytes, level: Level) -> Outcome<Vec<Json>> {
        self.all(source)?.spellings(source, name, level)
    }
}

impl Window {
    /// Keeps as many of the least rows as fit, starting at `from`.
    fn load(
        &mut self,
        source: &Source<'_>,
        from: &Bytes,
        hidden: &BTreeSet<String>,
    ) -> Outcome<()> {
        (self.from, self.to) = (from.clone(), index::END);
        self.names.clear();
        self.loads += 1;
        let mut bytes = 0_usize;
        each_found(source, &Path::root(), &mut 0, &mut |found: Found| {
            let name: Bytes = found.name();
            let row: Bytes = index::row(Kind::Set, &name, b"");
            let is_hidden: bool = matches!(&found, Found::Element(text) if hidden.contains(text));
            if is_hidden || row < self.from || row >= self.to {
                return Ok(());
            }
            let added_bytes: usize = ITEM_BYTES + row.len() + name.len();
            if self.names.insert(row, name).is_none() {
                bytes += added_bytes;
            }
            while bytes > WINDOW_BYTES
                && let Some((row, name)) = self.names.pop_last()
            {
                bytes -= ITEM_BYTES + row.len() + name.len();
                self.to = row;
            }
            let more_bytes: usize = bytes.saturating_sub(self.reserved_bytes);
            self.reserved_bytes += more_bytes;
            source.reserve(more_bytes)
        })
    }
}

impl Filter {
    fn insert(&mut self, name: &[u8]) {
        let (word, bit) = Filter::position(name);
        *self.0.entry(word).or_default() |= bit;
    }

    fn may_contain(&self, name: &[u8]) -> bool {
        let (word, bit) = Filter::position(name);
        self.0.get(&word).is_some_and(|bits| (*bits & bit) != 0)
    }

    fn position(name: &[u8]) -> (u64, u64) {
        let hash: u64 = index::hash(name);
        (hash >> 48, 1_u64 << (hash % 64))
    }
}

fn is_map(source: &Source<'_>) -> bool {
    source.lens().spec.data_type == DataType::Map
}

fn usual_spellings(source: &Source<'_>, name: &[u8]) -> Vec<String> {
    let mut texts: Vec<String> = vec![written_spelling(source, name)];
    texts.extend(bare_spelling(source, name).map(str::to_owned));
    texts
}

/// What a Redis write stores.
fn written_spelling(source: &Source<'_>, name: &[u8]) -> String {
    let text: String = names::text(name).into_owned();
    if is_map(source) {
        text
    } else {
        Json::String(text).to_string()
    }
}

/// The element of a Set that has this name and is no string. It sorts after all strings.
fn bare_spelling<'n>(source: &Source<'_>, name: &'n [u8]) -> Option<&'n str> {
    let text: &str = str::from_utf8(name).ok()?;
    let is_usual: bool = !is_map(source)
        && name.len() <= crate::path::PATH_BYTES_MAX
        && *name.first()? > b'"'
        && shown(text)[..] == *name
        && respelled(text, source.lens().level).is_none();
    is_usual.then_some(text)
}

fn is_live(source: &Source<'_>, text: &str) -> Outcome<bool> {
    if is_map(source) {
        return Ok(field_of(source, text)?.is_some());
    }
    Ok(source
        .slot(Path::root().child(text.as_bytes()))?
        .has_live_sibling())
}

fn value_of(source: &Source<'_>, text: &str) -> Outcome<Option<Bytes>> {
    if !is_map(source) {
        return Ok(is_live(source, text)?.then(Bytes::new));
    }
    // A register hides the other kinds, and needs no scan.
    if let Some(value) = source.register(&source.slot(map::place(text, FieldKind::Register))?) {
        return Ok(Some(value));
    }
    match field_of(source, text)? {
        Some(Field { value: None, .. }) => {
            render_set(source, &map::place(text, FieldKind::Set)).map(Some)
        }
        Some(Field { value, .. }) => Ok(value),
        None => Ok(None),
    }
}

fn field_of(source: &Source<'_>, text: &str) -> Outcome<Option<Field>> {
    let (path, mut only) = (Path::root().child(text.as_bytes()), None::<Field>);
    each_found(source, &path, &mut 0, &mut |found: Found| {
        if let Found::Field(field) = found {
            only = Some(field);
        }
        Ok(())
    })?;
    Ok(only)
}
