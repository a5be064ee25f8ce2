//! A key and what it is to hold, and the write that this stands for: pure.

use std::collections::BTreeMap;

use atoll_api::http::{BatchItem, ExpiresAfter, KeyItem, RawJson, oversized};
use atoll_api::manifest::DataType;
use serde_json::{Map, Value, json};

use super::counters;

/// Makes the write of a key and its value.
///
/// Writing it twice leaves the same state as writing it once: counters are set, not raised.
pub(crate) fn operation(
    collection: &str,
    data_type: DataType,
    item: KeyItem,
) -> Result<BatchItem, String> {
    let KeyItem {
        key,
        value,
        value_base64,
        media_type,
        siblings,
        field_types,
        expires_at,
    } = item;
    let mut operation = BatchItem::default();
    (operation.collection, operation.key, operation.expires_at) =
        (collection.to_owned(), key, expires_at);
    match (value, value_base64) {
        (Some(value), None) => set_json(&mut operation, data_type, value, &field_types)?,
        (None, Some(data)) if matches!(data_type, DataType::Register | DataType::Text) => {
            operation.put_base64 = Some(data);
            operation.media_type = media_type;
        }
        (None, Some(_)) => {
            return Err(format!(
                "only a Register can store binary values, but the collection has type {}",
                data_type.name()
            ));
        }
        (Some(_), Some(_)) => {
            return Err("the record has both value and valueBase64: remove one".to_owned());
        }
        (None, None) if siblings.is_some() && data_type == DataType::Register => {
            operation.ops = siblings.map(super::siblings::encode).transpose()?;
        }
        (None, None) if siblings.is_some() => {
            return Err("the record has several siblings: keep one of them as value".to_owned());
        }
        (None, None) => return Err("the record has no value".to_owned()),
    }
    Ok(operation)
}

/// Adds what a line of ours says beside a [`KeyItem`]. See [`Numbered`](super::sending::Numbered) for `deleted`.
pub(crate) fn add_state(
    operation: &mut BatchItem,
    line: &str,
    is_soft: bool,
) -> Result<(), String> {
    #[derive(serde::Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct State {
        expires_after: Option<ExpiresAfter>,
        #[serde(default)]
        deleted: bool,
    }
    if !line.contains("expiresAfter") && !line.contains("deleted") {
        return Ok(());
    }
    let state: State = serde_json::from_str(line).map_err(|error| crate::json::fault(&error))?;
    if state.deleted && !is_soft {
        return Err(
            "the record is soft-deleted, but the collection does not set `deletes: Soft`"
                .to_owned(),
        );
    }
    (operation.expires_after, operation.delete) = (state.expires_after, state.deleted);
    Ok(())
}

fn set_json(
    operation: &mut BatchItem,
    data_type: DataType,
    value: RawJson,
    field_types: &BTreeMap<String, DataType>,
) -> Result<(), String> {
    let wrong = |expected: &str| format!("the value of a {} must be {expected}", data_type.name());
    match data_type {
        DataType::Revisions => {
            super::leaves::check(&operation.key, &value)?;
            operation.put = Some(value);
        }
        DataType::Text => {
            return Err(wrong(
                "a Yjs update in valueBase64, as written by `atoll export`",
            ));
        }
        DataType::Register => operation.put = Some(value),
        DataType::Document | DataType::Mixed => {
            if !value.get().trim_start().starts_with('{') {
                return Err(wrong("an object"));
            }
            operation.put = Some(value);
        }
        DataType::Counter => {
            // Cells of a table are text.
            let digits = value.get().trim_matches('"');
            let number =
                counters::amount(digits).ok_or_else(|| wrong("a whole number within 64 bits"))?;
            operation.ops = Some(raw(&json!({ "reset": true, "increment": number }))?);
        }
        DataType::Set => match parsed(&value)? {
            elements @ Value::Array(_) => operation.ops = Some(raw(&json!({ "add": elements }))?),
            _ => return Err(wrong("an array")),
        },
        DataType::Map => match parsed(&value)? {
            Value::Object(mut fields) => {
                // Parsing has rounded the counters beyond 64 bits.
                for (quoted, digits) in crate::json::members(value.get()).unwrap_or_default() {
                    if let Some(name) = crate::json::unquoted(quoted)
                        && field_types.get(&name) == Some(&DataType::Counter)
                        && let Some(sum) = counters::amount(digits)
                    {
                        fields.insert(name, sum);
                    }
                }
                operation.ops = Some(raw(&by_type(fields, field_types))?);
            }
            _ => return Err(wrong("an object")),
        },
    }
    Ok(())
}

/// A Map's fields, each written as what it is. Counters are removed first, so that they are set, not raised.
fn by_type(fields: Map<String, Value>, types: &BTreeMap<String, DataType>) -> Value {
    let (mut put, mut increment, mut add) = (Map::new(), Map::new(), Map::new());
    for (name, value) in fields {
        let alike = match types.get(&name) {
            Some(DataType::Counter) => &mut increment,
            Some(DataType::Set) => &mut add,
            Some(
                DataType::Register
                | DataType::Document
                | DataType::Map
                | DataType::Revisions
                | DataType::Text
                | DataType::Mixed,
            )
            | None => &mut put,
        };
        alike.insert(name, value);
    }
    let mut operations = Map::new();
    if !increment.is_empty() {
        let counters: Vec<&String> = increment.keys().collect();
        operations.insert("remove".to_owned(), json!(counters));
    }
    let written = [("put", put), ("increment", increment), ("add", add)];
    for (name, fields) in written.into_iter().filter(|(_, fields)| !fields.is_empty()) {
        operations.insert(name.to_owned(), fields.into());
    }
    operations.into()
}

fn parsed(value: &RawJson) -> Result<Value, String> {
    value.value().map_err(|error| error.to_string())
}

fn raw(value: &Value) -> Result<RawJson, String> {
    RawJson::try_from(value).map_err(|error| error.to_string())
}

/// Whether a record replaces its key's value. Records of the other types add to what is there.
pub(super) fn replaces(data_type: DataType) -> bool {
    matches!(
        data_type,
        DataType::Register | DataType::Document | DataType::Counter
    )
}

/// Whether a value is an object of fields, such as a row of a table.
pub(super) fn holds_objects(data_type: DataType) -> bool {
    matches!(data_type, DataType::Document | DataType::Map)
}

/// The size limit of a line. A leaf has its attachments in its line.
pub(super) fn bytes_max(data_type: DataType) -> usize {
    if data_type == DataType::Revisions {
        atoll_client::Client::COUCH_BYTES_MAX
    } else if data_type == DataType::Text {
        // In base64.
        oversized::TEXT_BYTES_MAX / 3 * 4
    } else {
        // The largest response that an export accepts.
        256 << 20
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use super::*;

    fn written(data_type: DataType, line: &str) -> Result<String, String> {
        let operation = operation("c", data_type, serde_json::from_str(line).unwrap())?;
        Ok(serde_json::to_string(&operation).unwrap())
    }

    #[test]
    fn every_type_has_its_write() {
        for (data_type, value, expected) in [
            (DataType::Register, "1.10", r#""put":1.10"#),
            (
                DataType::Document,
                r#"{"z":1,"a":2}"#,
                r#""put":{"z":1,"a":2}"#,
            ),
            (
                DataType::Counter,
                "7",
                r#""ops":{"reset":true,"increment":7}"#,
            ),
            (
                DataType::Counter,
                r#""-7""#,
                r#""ops":{"reset":true,"increment":-7}"#,
            ),
            (DataType::Set, r#"["a"]"#, r#""ops":{"add":["a"]}"#),
            (DataType::Map, r#"{"f":1}"#, r#""ops":{"put":{"f":1}}"#),
        ] {
            let line = format!(r#"{{"key":"k","value":{value}}}"#);
            let expected = format!(r#"{{"collection":"c","key":"k",{expected}}}"#);
            assert_eq!(written(data_type, &line), Ok(expected));
        }
        let bytes = r#"{"key":"k","valueBase64":"AA==","mediaType":"image/png"}"#;
        assert_eq!(
            written(DataType::Register, bytes).unwrap(),
            r#"{"collection":"c","key":"k","putBase64":"AA==","mediaType":"image/png"}"#
        );
    }

    /// Caught: a counter and a set that came back as registers, which nobody can count with or add to.
    #[test]
    fn fields_of_a_map_stay_what_they_were() {
        let line =
            r#"{"key":"k","value":{"f":1,"n":7,"t":["a"]},"fieldTypes":{"n":"Counter","t":"Set"}}"#;
        let expected =
            r#""ops":{"remove":["n"],"put":{"f":1},"increment":{"n":7},"add":{"t":["a"]}}"#;
        let written = written(DataType::Map, line).unwrap();
        assert!(written.contains(expected), "{written}");
    }

    #[test]
    fn lines_that_do_not_fit_are_refused_in_words() {
        for (data_type, line, words) in [
            (DataType::Register, r#"{"key":"k"}"#, "no value"),
            (DataType::Document, r#"{"key":"k","value":1}"#, "an object"),
            (
                DataType::Counter,
                r#"{"key":"k","value":1.5}"#,
                "a whole number",
            ),
            (DataType::Set, r#"{"key":"k","value":{}}"#, "an array"),
            (
                DataType::Map,
                r#"{"key":"k","valueBase64":"AA=="}"#,
                "only a Register",
            ),
            (
                DataType::Register,
                r#"{"key":"k","siblings":[]}"#,
                "several siblings",
            ),
        ] {
            let error = written(data_type, line).unwrap_err();
            assert!(error.contains(words), "{line}: {error}");
        }
    }
}
