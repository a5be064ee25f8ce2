//! The members of a Set or Map, found in one pass over its slots. Apply keeps only their names, and reads a value on demand.
//!
//! Several stored names can be *aliases* of one member, such as `1` and `"1"`. Of a Map's aliases, the last in path order counts.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use serde_json::Value as Json;

use super::Listing;
use super::directory::{Directory, Listed, Place};
use super::source::{Source, shown};
use crate::types::element::{distinct, respelled};
use crate::types::mixed::effort::Effort;
use crate::types::mixed::element::{self, Element};
use crate::types::mixed::{Outcome, Span, index, names};
use crate::types::{FieldKind, map};
use crate::{DataType, Level, Path, Slot, view};

/// The memory of a name in a growing directory, beside its text.
const LISTED_BYTES: usize = 32;
/// The same for an element that is being sorted.
const SORTED_BYTES: usize = 128;

#[derive(Default)]
pub(super) struct Members {
    directory: Directory,
    /// Apply keeps only the set fields that it has rendered, because their size does not reflect their work.
    values: RefCell<BTreeMap<Place, Bytes>>,
    length: usize,
    kept_bytes: usize,
    /// Beyond [`Effort::MAX`], the directory is incomplete, and the draft is rejected.
    pub(super) name_bytes: usize,
    value_bytes: usize,
}

/// A live stored name.
pub(super) enum Found {
    Field(Field),
    /// Of a Set, as JSON text.
    Element(String),
}

/// A Map's field, as far as its slots have been read.
pub(super) struct Field {
    pub(super) name: String,
    kind: FieldKind,
    /// `None` for a set.
    pub(super) value: Option<Bytes>,
    pub(super) bytes: usize,
}

impl Members {
    /// Also extends the `fingerprint` of the root to the whole key.
    pub(super) fn read(source: &Source<'_>, fingerprint: &mut u128) -> Outcome<Members> {
        let (mut members, lens) = (Members::default(), source.lens());
        let mut old_spellings = BTreeMap::<String, Vec<String>>::new();
        each_found(source, &Path::root(), fingerprint, &mut |found: Found| {
            let earlier_bytes: usize = members.kept_bytes;
            match found {
                Found::Field(field) => members.push_field(source, field),
                Found::Element(text) => {
                    let canonical: Option<String> = respelled(&text, lens.level);
                    members.kept_bytes += canonical
                        .as_ref()
                        .map_or(0, |it| 2 * (SORTED_BYTES + it.len()));
                    if members.push(source, &text, None).is_some()
                        && let Some(canonical) = canonical
                    {
                        old_spellings.entry(canonical).or_default().push(text);
                    }
                }
            }
            source.reserve(members.kept_bytes - earlier_bytes)
        })?;
        if members.name_bytes <= Effort::MAX {
            source.effort.check_memory(members.kept_bytes)?;
            members.finish(source, &hidden_spellings(source, old_spellings)?)?;
        }
        Ok(members)
    }

    /// `None` if the draft will be rejected. Counting continues, so that the rejection names all the memory.
    fn push(&mut self, source: &Source<'_>, text: &str, field: Option<FieldKind>) -> Option<Place> {
        let name = name_of(text, field);
        self.name_bytes += size_of::<Element>() + name.len();
        self.kept_bytes += LISTED_BYTES + text.len();
        if self.name_bytes > Effort::MAX || source.effort.check_memory(self.kept_bytes).is_err() {
            return None;
        }
        let place = self
            .directory
            .push(index::spread(&element::id(&name)), text, field);
        if place.is_none() {
            self.name_bytes += Effort::MAX;
        }
        place
    }

    fn push_field(&mut self, source: &Source<'_>, field: Field) {
        let Field {
            name,
            kind,
            value,
            bytes,
        } = field;
        self.value_bytes += bytes;
        let place = self.push(source, &name, Some(kind));
        if source.space.keeps_values() && !source.is_streamed && self.bytes() <= Effort::MAX {
            self.values.get_mut().extend(place.zip(value));
        }
    }

    /// Sorts the members, and counts each of them once.
    fn finish(&mut self, source: &Source<'_>, hidden: &BTreeSet<String>) -> Outcome<()> {
        self.directory.finish(hidden);
        for text in hidden {
            self.name_bytes = self
                .name_bytes
                .saturating_sub(size_of::<Element>() + shown(text).len());
        }
        let all = Span::ALL;
        for group in self.directory.groups(&all) {
            let mut seen = BTreeSet::<Bytes>::new();
            for &listed in group.iter().rev() {
                if group.len() == 1 || seen.insert(self.name(listed)) {
                    self.length += 1;
                } else {
                    let (name, value) = (self.name(listed), self.value(source, listed)?);
                    self.name_bytes = self
                        .name_bytes
                        .saturating_sub(size_of::<Element>() + name.len());
                    self.value_bytes = self.value_bytes.saturating_sub(value.len());
                }
            }
        }
        Ok(())
    }

    fn aliases(&self, id: &Bytes) -> Vec<Listed> {
        let mut found = self.directory.group(index::spread(id)).to_vec();
        found.retain(|one| element::id(&self.name(*one)) == *id);
        found
    }

    fn name(&self, listed: Listed) -> Bytes {
        name_of(self.directory.text(listed), listed.field)
    }

    fn value(&self, source: &Source<'_>, listed: Listed) -> Outcome<Bytes> {
        let Some(kind) = listed.field else {
            return Ok(Bytes::new());
        };
        if let Some(kept) = self.values.borrow().get(&listed.place) {
            return Ok(kept.clone());
        }
        let path = map::place(self.directory.text(listed), kind);
        match kind {
            FieldKind::Register => Ok(source.register(&source.slot(path)?).unwrap_or_default()),
            FieldKind::Counter => Ok(sum(&source.slot(path)?)),
            FieldKind::Set => {
                let array: Bytes = render_set(source, &path)?;
                source.effort.keep(size_of::<Element>() + array.len())?;
                self.values.borrow_mut().insert(listed.place, array.clone());
                Ok(array)
            }
        }
    }
}

impl Listing for Members {
    fn length(&self) -> usize {
        self.length
    }

    fn kept_bytes(&self) -> usize {
        self.kept_bytes
    }

    fn bytes(&self) -> usize {
        self.name_bytes + self.value_bytes
    }

    fn element(&self, source: &Source<'_>, id: &Bytes) -> Outcome<Option<Element>> {
        let Some(listed) = self.aliases(id).pop() else {
            return Ok(None);
        };
        Ok(Some(Element {
            name: self.name(listed),
            value: self.value(source, listed)?,
        }))
    }

    fn rows(&self, _: &Source<'_>, span: &Span) -> Outcome<Vec<Bytes>> {
        let (mut groups, mut rows) = (self.directory.groups(span), BTreeSet::<Bytes>::new());
        while rows.len() < span.count {
            let next = if span.is_backward {
                groups.next_back()
            } else {
                groups.next()
            };
            let Some(group) = next else {
                break;
            };
            let found = group
                .iter()
                .map(|one| index::row(element::Kind::Set, &self.name(*one), b""));
            rows.extend(found.filter(|row| span.from <= *row && *row < span.to));
        }
        Ok(span.among(&rows))
    }

    fn field_kind(&self, _: &Source<'_>, name: &Bytes) -> Outcome<Option<FieldKind>> {
        let text = names::text(name).into_owned();
        Ok(self
            .aliases(&element::id(name))
            .into_iter()
            .find(|one| self.directory.text(*one) == text)
            .and_then(|one| one.field))
    }

    fn spellings(&self, _: &Source<'_>, name: &Bytes, level: Level) -> Outcome<Vec<Json>> {
        let texts = self
            .aliases(&element::id(name))
            .into_iter()
            .map(|one| self.directory.text(one).to_owned());
        Ok(distinct(texts, level)
            .iter()
            .filter_map(|text| serde_json::from_str::<Json>(text).ok())
            .collect())
    }
}

impl Field {
    /// The field as it would be with only this slot.
    fn of(source: &Source<'_>, path: &Path, slot: &Slot) -> Option<Field> {
        let mut segments = path.segments();
        let kind = FieldKind::from_segment(segments.get(1)?)?;
        let value: Option<Bytes> = match kind {
            FieldKind::Set => None,
            FieldKind::Register if segments.len() == 2 => Some(source.register(slot)?),
            FieldKind::Counter if segments.len() == 2 && slot.counter.is_live() => Some(sum(slot)),
            FieldKind::Register | FieldKind::Counter => return None,
        };
        let bytes = match &value {
            Some(value) => value.len(),
            None => "[]".len() + live_element(path, slot, 3)?.len(),
        };
        Some(Field {
            name: String::from_utf8(segments.swap_remove(0)).ok()?,
            kind,
            value,
            bytes,
        })
    }

    /// Adds the field's earlier slots. Paths sort as counter, register, set. A register hides a set, and both hide a counter.
    fn after(mut self, earlier: Option<Field>) -> Field {
        match earlier {
            Some(earlier) if earlier.kind == FieldKind::Register => return earlier,
            // A comma replaces one pair of brackets.
            Some(earlier) if earlier.kind == FieldKind::Set => self.bytes += earlier.bytes - 1,
            Some(_) | None => {}
        }
        self
    }
}

impl Found {
    /// As a client sees it.
    pub(super) fn name(&self) -> Bytes {
        match self {
            Found::Field(field) => name_of(&field.name, Some(field.kind)),
            Found::Element(text) => name_of(text, None),
        }
    }
}

/// Visits the stored names below the root or a field in path order, and extends the `fingerprint` by their slots.
pub(super) fn each_found(
    source: &Source<'_>,
    parent: &Path,
    fingerprint: &mut u128,
    visit: &mut dyn FnMut(Found) -> Outcome<()>,
) -> Outcome<()> {
    let is_map: bool = source.lens().spec.data_type == DataType::Map;
    let mut current = None::<Field>;
    let mut outcome: Outcome<()> = Ok(());
    source.pass_below(parent, &mut |path, slot| {
        let found: Option<Found> = if !is_map {
            live_element(&path, &slot, 1).map(Found::Element)
        } else if let Some(next) = Field::of(source, &path, &slot) {
            let finished = current.take_if(|field| field.name != next.name);
            current = Some(next.after(current.take()));
            finished.map(Found::Field)
        } else {
            None
        };
        if outcome.is_ok()
            && let Some(found) = found
        {
            outcome = visit(found);
        }
        *fingerprint = view::extend_fingerprint(*fingerprint, &[(path, slot)]);
    })?;
    outcome?;
    current.map_or(Ok(()), |field| visit(Found::Field(field)))
}

fn name_of(text: &str, field: Option<FieldKind>) -> Bytes {
    if field.is_some() {
        names::bytes(text)
    } else {
        shown(text)
    }
}

fn sum(slot: &Slot) -> Bytes {
    shown(&slot.counter.value().to_string())
}

/// The text of a live element whose path has `depth` segments.
fn live_element(path: &Path, slot: &Slot, depth: usize) -> Option<String> {
    let mut segments = path.segments();
    if segments.len() != depth || !slot.has_live_sibling() {
        return None;
    }
    String::from_utf8(segments.pop()?).ok()
}

/// Level 1 stored `1` and `1.0` separately, and readers see only one of them. `old` has such texts by their canonical form.
pub(super) fn hidden_spellings(
    source: &Source<'_>,
    old: BTreeMap<String, Vec<String>>,
) -> Outcome<BTreeSet<String>> {
    let mut hidden = BTreeSet::<String>::new();
    for (canonical, mut texts) in old {
        if source
            .slot(Path::root().child(canonical.as_bytes()))?
            .has_live_sibling()
        {
            texts.push(canonical);
        }
        let visible = distinct(texts.iter().cloned(), source.lens().level);
        hidden.extend(texts.into_iter().filter(|text| !visible.contains(text)));
    }
    Ok(hidden)
}

/// A Map's set field as a JSON array.
pub(super) fn render_set(source: &Source<'_>, field: &Path) -> Outcome<Bytes> {
    let level = source.lens().level;
    let (mut texts, mut bytes, mut count) = (Vec::<String>::new(), 0_usize, 0_usize);
    let check =
        |bytes: usize, count: usize| source.effort.check_memory(2 * bytes + count * SORTED_BYTES);
    // The draft counts a value once with its key, and twice when it is read.
    let bytes_max = Effort::MAX / 3;
    source.each_below(field, &mut |path, slot| {
        if let Some(text) = live_element(&path, &slot, 3) {
            bytes += text.len();
            count += 1;
            if bytes <= bytes_max && check(bytes, count).is_ok() {
                texts.push(text);
            }
        }
    })?;
    if bytes > bytes_max {
        return Err(Effort::exceeded());
    }
    check(bytes, count)?;
    let mut array = Vec::<u8>::with_capacity(bytes + texts.len() + 2);
    array.push(b'[');
    for text in distinct(texts.into_iter(), level) {
        if array.len() > 1 {
            array.push(b',');
        }
        if text.starts_with('"') {
            array.extend_from_slice(text.as_bytes());
        } else {
            array.extend_from_slice(&shown(&text));
        }
    }
    array.push(b']');
    Ok(Bytes::from(array))
}
