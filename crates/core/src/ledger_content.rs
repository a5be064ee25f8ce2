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
            Content::Object => {
                let mut text = String::new();
                render(&Json::Object(fields), &mut text);
                Content::Value(Value::json(text))
            }
            other => other,
        })
    }
}

/// Writes the result of [`add`], in which an array has its own text as its only element.
fn render(json: &Json, text: &mut String) {
    match json {
        Json::Array(wrapped) => text.extend(wrapped.iter().filter_map(Json::as_str)),
        Json::Object(fields) => {
            text.push('{');
            for (position, (name, value)) in fields.iter().enumerate() {
                text.push_str(if position == 0 { "" } else { "," });
                text.push_str(&Json::from(name.as_str()).to_string());
                text.push(':');
                render(value, text);
            }
            text.push('}');
        }
        scalar => text.push_str(&scalar.to_string()),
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
        // A parsed array can take 90 times the memory of its text, which `render` copies instead.
        Content::Value(value) if value.data.starts_with(b"[") => {
            json!([String::from_utf8_lossy(&value.data)])
        }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_object_keeps_its_arrays_as_text() {
        let (mut fields, mut text) = (Map::new(), String::new());
        for (names, value) in [
            (&["z", "\""][..], r#"[[0],"a"]"#),
            (&["z", "b"], "[]"),
            (&["a"], r#""[""#),
        ] {
            let path = names
                .iter()
                .fold(Path::root(), |path, name| path.child(name.as_bytes()));
            add(
                &mut fields,
                path.as_bytes(),
                &Content::Value(Value::json(value.to_owned())),
            );
        }
        assert!(fields["z"]["\""][0].is_string());
        render(&Json::Object(fields), &mut text);
        assert_eq!(text, r#"{"z":{"\"":[[0],"a"],"b":[]},"a":"["}"#);
    }
}
