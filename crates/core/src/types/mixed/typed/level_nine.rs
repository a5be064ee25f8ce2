//! The members of a Set or Map below level 10: the whole key is rendered as JSON, and parsed again.
//!
//! Nodes of version 0.3.0 apply the same commands, so no result or work count here may change. Memory is counted only for reads
//! and dry runs.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use serde_json::Value as Json;

use super::Listing;
use super::source::Source;
use crate::types::mixed::element::{self, Element, Kind};
use crate::types::mixed::{Outcome, Span, index, names};
use crate::types::{self, FieldKind};
use crate::view::{self, Answer};
use crate::{Level, Path, Slot, Value};

/// The peak memory for a member, and for a deleted one, beside the copies of its name and value.
const MEMBER_BYTES: usize = 896;
const DELETED_BYTES: usize = 448;
const NAME_COPIES: usize = 6;
const VALUE_COPIES: usize = 3;

#[derive(Default)]
pub(super) struct Rendered {
    /// By id.
    elements: BTreeMap<Bytes, Element>,
    rows: BTreeSet<Bytes>,
    /// A Set's elements by what they show: `1` and `"1"` are one member.
    spellings: BTreeMap<Bytes, Vec<Json>>,
    fields: BTreeMap<String, FieldKind>,
    memory_bytes: usize,
}

impl Rendered {
    /// Also sets the `fingerprint` of the whole key.
    pub(super) fn read(
        source: &Source<'_>,
        kind: Kind,
        root: Slot,
        fingerprint: &mut u128,
    ) -> Outcome<Rendered> {
        let (mut slots, lens) = (vec![(Path::root(), root)], source.lens());
        let (mut memory_bytes, mut fits): (usize, Outcome<()>) = (0, Ok(()));
        source.pass_below(&Path::root(), &mut |path, slot| {
            let bytes: usize = memory_for(&path, &slot);
            memory_bytes += bytes;
            if fits.is_ok() {
                fits = source
                    .reserve(bytes)
                    .and(source.effort.check_memory(memory_bytes));
                slots.push((path, slot));
            }
        })?;
        // This error names the need of the whole key.
        source.effort.check_memory(memory_bytes)?;
        fits?;
        *fingerprint = view::fingerprint(&slots);
        let mut rendered = Rendered {
            fields: types::field_kinds(&lens, &slots),
            // A streamed read has already reserved this memory.
            memory_bytes: if source.is_streamed { 0 } else { memory_bytes },
            ..Rendered::default()
        };
        if let Answer::One(value) = types::answer(&lens, &slots) {
            drop(slots);
            rendered.parse(kind, value);
        }
        Ok(rendered)
    }

    fn parse(&mut self, kind: Kind, value: Value) {
        match crate::depth::parse::<Json>(&value.data) {
            Ok(Json::Array(members)) => {
                for member in members {
                    self.insert(kind, shown(&member), Bytes::new());
                    self.spellings
                        .entry(shown(&member))
                        .or_default()
                        .push(member);
                }
            }
            Ok(Json::Object(fields)) => {
                for (name, value) in fields {
                    self.insert(kind, names::bytes(&name), shown(&value));
                }
            }
            // The slots of another collection type need not render as JSON.
            _ => self.insert(kind, Bytes::new(), value.data),
        }
    }

    fn insert(&mut self, kind: Kind, name: Bytes, value: Bytes) {
        let id = element::id(&name);
        self.rows.insert(index::row(kind, &name, &value));
        self.elements.insert(id, Element { name, value });
    }
}

impl Listing for Rendered {
    fn length(&self) -> usize {
        self.rows.len()
    }

    fn bytes(&self) -> usize {
        self.elements
            .values()
            .map(|one| size_of::<Element>() + one.name.len() + one.value.len())
            .sum()
    }

    fn kept_bytes(&self) -> usize {
        self.memory_bytes
    }

    fn element(&self, _: &Source<'_>, id: &Bytes) -> Outcome<Option<Element>> {
        Ok(self.elements.get(id).cloned())
    }

    fn rows(&self, _: &Source<'_>, span: &Span) -> Outcome<Vec<Bytes>> {
        Ok(span.among(&self.rows))
    }

    fn field_kind(&self, _: &Source<'_>, name: &Bytes) -> Outcome<Option<FieldKind>> {
        Ok(self.fields.get(&*names::text(name)).copied())
    }

    fn spellings(&self, _: &Source<'_>, name: &Bytes, _: Level) -> Outcome<Vec<Json>> {
        Ok(self.spellings.get(name).cloned().unwrap_or_default())
    }
}

fn memory_for(path: &Path, slot: &Slot) -> usize {
    let name_bytes: usize = path.as_bytes().len();
    if element::is_live(slot) {
        MEMBER_BYTES + NAME_COPIES * name_bytes + VALUE_COPIES * slot.held_bytes()
    } else {
        DELETED_BYTES + name_bytes + slot.held_bytes()
    }
}

/// Strings lose their quotes.
fn shown(value: &Json) -> Bytes {
    value
        .as_str()
        .map_or_else(|| value.to_string().into(), names::bytes)
}
