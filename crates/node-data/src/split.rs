//! Splits the write of a large key into parts that each fit the limits of one write, for imports and restores.
//!
//! Applying all parts in order equals the original write, even after an earlier attempt stopped halfway.

use atoll_api::http::{
    BatchItem, REQUEST_BYTES_MAX, RawJson, VALUE_BYTES_MAX, mixed_names, oversized,
};
use atoll_api::manifest::DataType;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value};

/// Leaves space for the key and the rest of the request.
pub const PAYLOAD_BYTES_MAX: usize = REQUEST_BYTES_MAX - (16 << 10);
/// The store's limit for the path of a Document's field, in which each name takes two extra bytes.
const PATH_BYTES_MAX: usize = 4096;
/// Smaller values of declared fields, such as foreign keys, never get a placeholder.
const SMALL_FIELD_BYTES: usize = 8 << 10;
/// Ends the operations for a single field that exceeds an ordinary write.
const OVERSIZED: &str = r#","oversized":true}"#;

/// Parts that set at most `slots_max` fields or elements each. Returns `None` if something indivisible is too large.
///
/// A Document's first part has the fields at the JSON pointers `declared`, which can be required or select the home region.
/// The home field must be listed first. Every part repeats it, so that all parts have one home.
pub fn split(
    write: &BatchItem,
    data_type: DataType,
    declared: &[String],
    slots_max: usize,
) -> Option<Vec<BatchItem>> {
    let value = write.put.as_ref().or(write.ops.as_ref())?.value().ok()?;
    let fields = value.as_object()?;
    let mut packer = Packer {
        slots_max,
        bytes_max: VALUE_BYTES_MAX,
        ..Packer::default()
    };
    let mut parts_with_nulls = 0;
    let (puts, bytes_max) = match data_type {
        DataType::Document => {
            parts_with_nulls = packer.document(&write.key, fields, declared)?;
            (1, VALUE_BYTES_MAX)
        }
        DataType::Set | DataType::Map => {
            packer.operations(fields)?;
            (0, VALUE_BYTES_MAX)
        }
        DataType::Mixed => {
            packer.mixed(fields)?;
            (1, PAYLOAD_BYTES_MAX)
        }
        DataType::Register | DataType::Counter | DataType::Revisions | DataType::Text => {
            return None;
        }
    };
    packer.flush();
    if data_type == DataType::Document && packer.parts.first()?.len() > bytes_max {
        // PUT has no oversized form.
        packer.parts.insert(0, "{}".to_owned());
    }
    let (count, mut parts) = (packer.parts.len(), Vec::new());
    for (index, text) in packer.parts.into_iter().enumerate() {
        let mut part = BatchItem::default();
        (part.collection, part.key) = (write.collection.clone(), write.key.clone());
        let is_binary = data_type == DataType::Mixed && text.len() > bytes_max;
        if is_binary && index == 0 {
            // PUT has no base64 form.
            let mut delete = part.clone();
            delete.delete = true;
            parts.push(delete);
        }
        let text = if is_binary { in_base64(&text)? } else { text };
        (part.expires_after, part.expires_at) = (write.expires_after, write.expires_at);
        part.delete = write.delete && index + 1 == count;
        let (change, text) = if text.len() > bytes_max {
            (&mut part.ops, as_oversized(&text, data_type)?)
        } else if index < puts && !is_binary {
            (&mut part.put, text)
        } else if index < parts_with_nulls {
            (&mut part.ops, format!(r#"{{"merge":{text}}}"#))
        } else if data_type == DataType::Document {
            (&mut part.patch, text)
        } else if data_type == DataType::Mixed {
            (
                &mut part.patch,
                format!(r#"{{"append":{text},"part":{index},"base64":{is_binary}}}"#),
            )
        } else {
            (&mut part.ops, text)
        };
        *change = Some(RawJson::from_string(text).ok()?);
        parts.push(part);
    }
    (count > 0).then_some(parts)
}

/// Whether a part appends to a Mixed key, merges into a Document, or is oversized.
pub fn needs_level_ten(part: &BatchItem, data_type: DataType) -> bool {
    (data_type == DataType::Mixed && part.patch.is_some())
        || (data_type == DataType::Document && part.ops.is_some())
        || part
            .ops
            .as_ref()
            .is_some_and(|ops| ops.get().ends_with(OVERSIZED))
}

fn as_oversized(part: &str, data_type: DataType) -> Option<String> {
    let operations = match data_type {
        DataType::Document => format!(r#"{{"merge":{part}{OVERSIZED}"#),
        DataType::Map => format!("{}{OVERSIZED}", part.strip_suffix('}')?),
        DataType::Register
        | DataType::Counter
        | DataType::Set
        | DataType::Revisions
        | DataType::Text
        | DataType::Mixed => return None,
    };
    oversized::fits(&operations).then_some(operations)
}

/// JSON can take six bytes for each byte of a binary value.
fn in_base64(part: &str) -> Option<String> {
    let encode = |text: &str| Some(STANDARD.encode(mixed_names::bytes(text)));
    Some(
        mixed_names::convert(atoll_core::depth::parse(part.as_bytes()).ok()?, &encode)?.to_string(),
    )
}

/// Distributes values among JSON objects of bounded size.
#[derive(Default)]
struct Packer {
    parts: Vec<String>,
    current: Value,
    /// The path and value of a field that every part has.
    repeated: Option<(Vec<String>, Value)>,
    /// Upper bounds for what `current` adds.
    slots: usize,
    bytes: usize,
    slots_max: usize,
    bytes_max: usize,
}

type Leaf<'a> = (Vec<&'a str>, &'a Value);

impl Packer {
    /// Returns the number of leading parts that can contain nulls, which a patch cannot store.
    fn document(
        &mut self,
        key: &str,
        fields: &Map<String, Value>,
        declared: &[String],
    ) -> Option<usize> {
        let (mut leaves, mut postponed) = (Vec::new(), Vec::new());
        collect_leaves(fields, &[], &mut leaves)?;
        self.bytes_max -= r#"{"merge":}"#.len();
        for pointer in declared {
            let names: Vec<String> = pointer
                .split('/')
                .skip(1)
                .map(|name| name.replace("~1", "/").replace("~0", "~"))
                .collect();
            let names: Vec<&str> = names.iter().map(String::as_str).collect();
            let Some(index) = leaves.iter().position(|(path, _)| path.starts_with(&names)) else {
                continue;
            };
            let (path, value) = leaves.remove(index);
            let bytes = bytes_of(&path, value);
            if self.slots == 0 && bytes <= SMALL_FIELD_BYTES && !value.is_null() {
                let owned = path.iter().copied().map(String::from).collect();
                self.repeated = Some((owned, value.clone()));
                self.bytes_max -= bytes;
            }
            if bytes <= SMALL_FIELD_BYTES || self.bytes + bytes <= self.bytes_max / 2 {
                self.set(&path, value);
                continue;
            }
            // Required fields can exceed one write together. A placeholder has the field's type, and is unique.
            let placeholder = match value {
                Value::Array(_) => Value::Array(Vec::new()),
                Value::String(_) => Value::String(format!("incomplete import of {key}")),
                other => other.clone(),
            };
            self.set(&path, &placeholder);
            postponed.push((path, value));
        }
        for (path, value) in leaves.iter().filter(|(_, value)| value.is_null()) {
            self.set(path, value);
        }
        let parts_with_nulls = self.parts.len() + 1;
        leaves.retain(|(_, value)| !value.is_null());
        for (path, value) in postponed.iter().chain(&leaves) {
            self.set(path, value);
        }
        Some(parts_with_nulls)
    }

    fn mixed(&mut self, content: &Map<String, Value>) -> Option<()> {
        let (kind, value) = content.iter().next().filter(|_| content.len() == 1)?;
        // An append has higher limits than other writes.
        self.slots_max *= 8;
        self.bytes_max *= 4;
        match kind.as_str() {
            "string" => {
                self.set(&["string"], value);
                let bytes = mixed_names::bytes(value.as_str()?).len();
                (bytes <= atoll_api::http::MIXED_VALUE_BYTES_MAX).then_some(())
            }
            "stream" => {
                self.extend(&["stream", "entries"], value.get("entries")?.as_array()?);
                if let Some(last_id) = value.get("lastId") {
                    self.current["stream"]["lastId"] = last_id.clone();
                }
                Some(())
            }
            _ => self.operations(content),
        }
    }

    /// Splits `{name: [element, …]}` and `{name: {field: value}}`, in order.
    fn operations(&mut self, operations: &Map<String, Value>) -> Option<()> {
        for (name, argument) in operations {
            if let Value::Array(elements) = argument {
                self.extend(&[name.as_str()], elements);
                continue;
            }
            for (field, value) in argument.as_object()? {
                let path = [name.as_str(), field.as_str()];
                match value {
                    Value::Array(elements) if name == "add" => self.extend(&path, elements),
                    _ => self.set(&path, value),
                }
            }
        }
        Some(())
    }

    fn set(&mut self, path: &[&str], value: &Value) {
        self.reserve(path, value).clone_from(value);
    }

    fn extend(&mut self, path: &[&str], elements: &[Value]) {
        for element in elements {
            match self.reserve(path, element) {
                Value::Array(array) => array.push(element.clone()),
                empty => *empty = Value::Array(vec![element.clone()]),
            }
        }
    }

    /// The place at `path`, in a part that has space for `value`.
    fn reserve(&mut self, path: &[&str], value: &Value) -> &mut Value {
        let bytes = bytes_of(path, value);
        if self.slots + path.len() > self.slots_max || self.bytes + bytes > self.bytes_max {
            self.flush();
        }
        self.slots += path.len();
        self.bytes += bytes;
        let mut place = &mut self.current;
        for name in path {
            place = &mut place[*name];
        }
        place
    }

    fn flush(&mut self) {
        if self.slots > 0 {
            if let Some((path, value)) = &self.repeated {
                let mut place = &mut self.current;
                for name in path {
                    place = &mut place[name.as_str()];
                }
                place.clone_from(value);
            }
            self.parts.push(self.current.to_string());
        }
        (self.slots, self.bytes) = (0, 0);
        self.current = Value::Null;
    }
}

/// An upper bound for what a value adds to a part.
fn bytes_of(path: &[&str], value: &Value) -> usize {
    let names = path
        .iter()
        .map(|name| Value::from(*name).to_string().len() + 5);
    names.sum::<usize>() + value.to_string().len()
}

/// Returns `None` if a path is too long, so that no part replaces a Document that cannot be completed.
fn collect_leaves<'a>(
    fields: &'a Map<String, Value>,
    parent: &[&'a str],
    leaves: &mut Vec<Leaf<'a>>,
) -> Option<()> {
    for (name, value) in fields {
        let mut path = parent.to_vec();
        path.push(name.as_str());
        if path.iter().map(|name| name.len() + 2).sum::<usize>() > PATH_BYTES_MAX {
            return None;
        }
        match value {
            Value::Object(inner) if !inner.is_empty() => collect_leaves(inner, &path, leaves)?,
            _ => leaves.push((path, value)),
        }
    }
    Some(())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use serde_json::json;

    use super::*;

    fn parts(data_type: DataType, value: &Value, slots_max: usize) -> Option<Vec<String>> {
        let mut write = BatchItem::default();
        write.put = Some(RawJson::try_from(value).unwrap());
        let show = |part: &BatchItem| {
            serde_json::to_string(part)
                .unwrap()
                .replace("\"collection\":\"\",", "")
        };
        Some(
            split(&write, data_type, &["/d".to_owned()], slots_max)?
                .iter()
                .map(show)
                .collect(),
        )
    }

    #[test]
    fn nulls_are_never_sent_in_a_patch() {
        let document = json!({"a": {"b": 1, "c": null}, "d": null, "e": {}, "f": [null]});
        let expected = [
            r#"{"put":{"d":null}}"#,
            r#"{"ops":{"merge":{"a":{"c":null}}}}"#,
            r#"{"patch":{"a":{"b":1}}}"#,
            r#"{"patch":{"e":{},"f":[null]}}"#,
        ];
        assert_eq!(parts(DataType::Document, &document, 2).unwrap(), expected);
    }

    #[test]
    fn every_part_has_the_home_field() {
        let document = json!({"a": 1, "b": 2, "d": "us"});
        let expected = [
            r#"{"put":{"d":"us","a":1}}"#,
            r#"{"patch":{"b":2,"d":"us"}}"#,
        ];
        assert_eq!(parts(DataType::Document, &document, 2).unwrap(), expected);
    }

    #[test]
    fn a_redis_list_is_replaced_and_then_extended() {
        let list = json!({"list": [1, 2, 3, 4, 5, 6, 7, 8, 9]});
        let expected = [
            r#"{"put":{"list":[1,2,3,4,5,6,7,8]}}"#,
            r#"{"patch":{"append":{"list":[9]},"part":1,"base64":false}}"#,
        ];
        assert_eq!(parts(DataType::Mixed, &list, 1).unwrap(), expected);
    }

    #[test]
    fn a_document_with_a_field_that_no_export_contains_has_no_parts() {
        let long = "x".repeat(2 * VALUE_BYTES_MAX);
        let name = &long[..PATH_BYTES_MAX];
        for document in [json!({"a": 1, "b": long}), json!({"a": 1, name: 2})] {
            assert_eq!(parts(DataType::Document, &document, 1), None);
        }
    }
}
