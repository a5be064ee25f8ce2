//! What an entry said in a slot, as the ledger shows it to people.

use std::borrow::Cow;

use bytes::Bytes;
use serde_json::{Map, Value as Json, json};

use crate::content::{Content, Value};
use crate::entry::{Entry, Operation, SlotWrite};
use crate::path::Path;
use crate::state::SlotName;

impl Entry {
    /// What this entry said in a slot; `None` when it wrote nothing there. Of an object it is a value with the fields
    /// that the entry named: they lie in slots of their own, and go with the object when it loses.
    #[must_use]
    pub fn said(&self, at: &SlotName) -> Option<Content> {
        Entry::said_among(self.operations_on(at), at)
    }

    /// [`Entry::said`], given the entry's operations on the key.
    pub fn said_among<'e>(
        on_key: impl Iterator<Item = &'e Operation>,
        at: &SlotName,
    ) -> Option<Content> {
        Entry::said_by(on_key.flat_map(|one| one.writes.within(&at.path)), at)
    }

    /// [`Entry::said`], given the entry's writes to the slot and below it, in order.
    pub(crate) fn said_by<'e>(
        writes: impl Iterator<Item = Cow<'e, SlotWrite>>,
        at: &SlotName,
    ) -> Option<Content> {
        let (mut said, mut fields) = (None, Map::new());
        for write in writes {
            let SlotWrite::Assign { path, content, .. } = &*write else {
                continue;
            };
            match path.as_bytes().strip_prefix(at.path.as_bytes()) {
                Some([]) => said = Some(content.clone()),
                Some(below) => add(&mut fields, below, content),
                None => {}
            }
        }
        Some(match said? {
            Content::Object => Content::Value(Value::json(Json::Object(fields).to_string())),
            other => other,
        })
    }
}

/// Adds what is said at `path`, encoded, below the object.
fn add(mut object: &mut Map<String, Json>, path: &[u8], content: &Content) {
    let segments = Path::from_encoded(Bytes::copy_from_slice(path)).map(|path| path.segments());
    let names = segments.into_iter().flatten();
    let mut names = names.map(|name| String::from_utf8_lossy(&name).into_owned());
    let said = match content {
        Content::Tombstone => return,
        Content::Object => json!({}),
        Content::Value(value) => serde_json::from_slice(&value.data).unwrap_or_default(),
    };
    let Some(mut name) = names.next() else {
        return;
    };
    for below in names {
        let inner = object.entry(name).or_insert_with(|| json!({}));
        let Some(inner) = inner.as_object_mut() else {
            return;
        };
        (object, name) = (inner, below);
    }
    object.entry(name).or_insert(said);
}
