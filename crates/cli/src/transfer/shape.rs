//! What a record becomes: a key and a value. Pure.
//!
//! A line of ours is `{"key": …, "value": …}`, as `export` writes it. Of any other record the whole of it is the
//! value, the field that is the key with it.

use atoll_api::http::{KeyItem, RawJson};
use atoll_api::manifest::DataType;

use super::format::{Format, Framing};
use super::key::{self, KeyFields, listed};
use super::{dynamodb, extended_json};
use crate::json;

/// Members of a line of ours besides its key.
const OURS: [&str; 6] = [
    "value",
    "valueBase64",
    "mediaType",
    "siblings",
    "fieldTypes",
    "expiresAt",
];

/// What such a line says of its key beside that; other records often have these names, too.
const LATER: [&str; 2] = ["expiresAfter", "deleted"];

/// Members of CouchDB's rows: `value` is a revision, `error` that there is no such document.
const ROW: [&str; 5] = ["id", "key", "value", "doc", "error"];

/// What CouchDB notes of a document's revisions. They mean nothing elsewhere.
const REVISIONS: [&str; 6] = [
    "_rev",
    "_revisions",
    "_revs_info",
    "_conflicts",
    "_deleted_conflicts",
    "_local_seq",
];

/// What the records of a file are, and which field is their key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Shape {
    /// Lines of ours, or of two columns.
    Pairs { key: String },
    /// Objects that are values as a whole.
    Objects { key: KeyFields },
    /// The same, in MongoDB's Extended JSON.
    Mongo { key: KeyFields },
    /// Rows of CouchDB around documents.
    Couch { key: KeyFields },
    /// Items in DynamoDB's typed JSON.
    Dynamo { key: KeyFields },
}

/// What is known of a file besides its records.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Known<'a> {
    pub(crate) format: Option<Format>,
    pub(crate) framing: Framing,
    /// The field that somebody named as the key.
    pub(crate) key: Option<&'a str>,
    /// Joins the fields of a composite key.
    pub(crate) key_separator: char,
    /// Of the collection.
    pub(crate) data_type: DataType,
}

/// What comes of a record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Taken {
    /// Something to write.
    Item(KeyItem),
    /// No data: a design document or a deleted one, so called.
    PassedOver(String),
}

impl Shape {
    /// Of a file whose first record is this.
    pub(crate) fn of(first: &str, known: Known<'_>) -> Result<Self, String> {
        let fields = members(first)?;
        if known.format == Some(Format::Dynamodb) || dynamodb::is_item(&fields) {
            let attributes = names(&members(&dynamodb::plain(first)?)?);
            return Ok(Shape::Dynamo {
                key: known.dynamo_key(&attributes)?,
            });
        }
        let document = member(&fields, "doc").and_then(|document| members(document).ok());
        let document = names(&document.unwrap_or_default());
        let names = names(&fields);
        if known.has_rows_around(&names) {
            // The first row can be a design document, which lacks the key field.
            let wanted = known.key.unwrap_or("_id");
            let key = KeyFields::resolve(wanted, known.key_separator, &document)
                .unwrap_or_else(|_| KeyFields::single(wanted));
            return Ok(Shape::Couch { key });
        }
        let key = known.key_among(&names)?;
        if key.names.len() == 1 && known.are_pairs(&names, &key.names[0]) {
            Ok(Shape::Pairs {
                key: key.to_string(),
            })
        } else if known.is_mongo(&names) {
            Ok(Shape::Mongo { key })
        } else {
            Ok(Shape::Objects { key })
        }
    }

    /// The field that is the key.
    pub(crate) fn key(&self) -> String {
        match self {
            Shape::Pairs { key } => key.clone(),
            Shape::Objects { key }
            | Shape::Mongo { key }
            | Shape::Couch { key }
            | Shape::Dynamo { key } => key.to_string(),
        }
    }

    /// What a record becomes.
    pub(crate) fn take(&self, record: &str) -> Result<Taken, String> {
        let members = members(record)?;
        match self {
            Shape::Pairs { key } => pair(&members, key).map(Taken::Item),
            Shape::Objects { key } => item(&members, key, record.trim().to_owned()),
            Shape::Mongo { key } => {
                let plain = extended_json::plain(record).map_err(|error| json::fault(&error))?;
                item(&members, key, plain.into_owned())
            }
            Shape::Couch { key } => of_row(&members, key),
            Shape::Dynamo { key } => {
                let plain = dynamodb::plain(record)?;
                let attributes = self::members(&plain)?;
                item(&attributes, key, plain.clone())
            }
        }
    }
}

impl Known<'_> {
    fn is_table(&self) -> bool {
        matches!(self.framing, Framing::Table { .. })
    }

    /// Whether records are CouchDB's rows around documents.
    fn has_rows_around(&self, names: &[String]) -> bool {
        let is_row = ["id", "key", "doc"]
            .into_iter()
            .all(|name| has(names, name))
            && names.iter().all(|name| ROW.contains(&name.as_str()));
        match self.format {
            Some(format) => format == Format::Couchdb,
            None => self.framing == Framing::Rows || (is_row && !self.is_table()),
        }
    }

    fn is_mongo(&self, names: &[String]) -> bool {
        !self.is_table() && (has(names, "_id") || self.format == Some(Format::Mongoexport))
    }

    /// The field that is the key.
    fn key_among(&self, names: &[String]) -> Result<KeyFields, String> {
        match self.key {
            Some(wanted) => KeyFields::resolve(wanted, self.key_separator, names),
            None if self.is_table() => Ok(key::default_column(names)),
            None if has(names, "_id") => Ok(KeyFields::single("_id")),
            None if has(names, "key") => Ok(KeyFields::single("key")),
            None => Err(format!(
                "the record has no `key` field: use --key to choose one of {}, or --path for an object of records keyed by ID",
                listed(names)
            )),
        }
    }

    /// An export does not include the table's key schema, and a guess could merge items.
    fn dynamo_key(&self, names: &[String]) -> Result<KeyFields, String> {
        let wanted = self.key.ok_or_else(|| {
            format!("a DynamoDB export does not name its key: pass --key PARTITION_KEY or --key PARTITION_KEY,SORT_KEY; available attributes: {}", listed(names))
        })?;
        KeyFields::resolve(wanted, self.key_separator, names)
    }

    /// Whether records are a key and what it holds, and nothing else.
    fn are_pairs(&self, names: &[String], key: &str) -> bool {
        let is_ours = |name: &String| *name == key || OURS.contains(&name.as_str());
        // Records of others often have an `expiresAt`, too.
        let holds = |name: &String| name != key && name != "expiresAt";
        let is_nothing_else = names.iter().any(holds)
            && names.iter().all(is_ours)
            && (key == "key" || !has(names, "expiresAt"));
        if self.is_table() {
            // A cell is no object: of Documents and Maps, rows are.
            return is_nothing_else && !super::line::holds_objects(self.data_type);
        }
        // Where nobody named the key, `key` means a line of ours, and what else it has is refused.
        let is_strict = self.key.is_none() && key == "key";
        !self.is_mongo(names) && (is_nothing_else || is_strict)
    }
}

/// A line of ours. What it holds besides is refused by name: it would be lost.
fn pair(members: &[(&str, &str)], key: &str) -> Result<KeyItem, String> {
    let mut line = Vec::new();
    for (quoted, value) in members {
        let name = json::unquoted(quoted).unwrap_or_default();
        if name == key {
            line.push(("\"key\"", json::quoted(&key_of(members, key)?)));
        } else if OURS.contains(&name.as_str()) || LATER.contains(&name.as_str()) {
            line.push((*quoted, (*value).to_owned()));
        } else {
            return Err(format!(
                "unknown field `{name}` next to `{key}` would be lost: remove the field, or move it into the value"
            ));
        }
    }
    serde_json::from_str(&json::object(line)).map_err(|error| {
        format!(
            "expected a record of the form {{\"{key}\": …, \"value\": …}}: {}",
            json::fault(&error)
        )
    })
}

fn item(members: &[(&str, &str)], key: &KeyFields, value: String) -> Result<Taken, String> {
    let value = RawJson::from_string(value).map_err(|error| json::fault(&error))?;
    Ok(Taken::Item(KeyItem {
        key: key.join(|name| key_of(members, name))?,
        value: Some(value),
        ..KeyItem::default()
    }))
}

/// A key's text: of a number its digits, of an ObjectId its hexadecimal digits.
fn key_of(members: &[(&str, &str)], name: &str) -> Result<String, String> {
    let value = member(members, name).ok_or_else(|| format!("the record has no `{name}`"))?;
    let plain = extended_json::plain(value).map_err(|error| json::fault(&error))?;
    let is_number = plain.starts_with(|first: char| first == '-' || first.is_ascii_digit());
    match json::unquoted(&plain) {
        Some(text) if text.is_empty() => Err(format!("the key `{name}` is empty")),
        Some(text) => Ok(text),
        None if is_number => Ok(plain.into_owned()),
        None => Err(format!(
            "the key `{name}` is neither text nor a number: choose another field with --key"
        )),
    }
}

fn of_row(row: &[(&str, &str)], key: &KeyFields) -> Result<Taken, String> {
    let mut names = names(row).into_iter();
    if let Some(name) = names.find(|name| !ROW.contains(&name.as_str())) {
        return Err(format!(
            "unknown field `{name}` in a CouchDB row: remove the field"
        ));
    }
    let text = |name| member(row, name).and_then(json::unquoted);
    let Some(id) = text("id") else {
        // What was asked for by name and is not there.
        return Ok(Taken::PassedOver(text("key").unwrap_or_default()));
    };
    let document = match member(row, "doc") {
        _ if id.starts_with("_design/") => return Ok(Taken::PassedOver(id)),
        Some("null") => return Ok(Taken::PassedOver(id)),
        Some(document) => members(document)?,
        None => {
            return Err(
                "the dump contains no documents: create the dump with _all_docs?include_docs=true"
                    .to_owned(),
            );
        }
    };
    if member(&document, "_deleted") == Some("true") {
        return Ok(Taken::PassedOver(id));
    }
    let is_kept = |(name, _): &&(&str, &str)| {
        json::unquoted(name).is_none_or(|name| !REVISIONS.contains(&name.as_str()))
    };
    let kept: Vec<_> = document.iter().filter(is_kept).copied().collect();
    item(&document, key, json::object(kept))
}

fn members(record: &str) -> Result<Vec<(&str, &str)>, String> {
    json::members(record)
        .map_err(|error| format!("the record is not a JSON object: {}", json::fault(&error)))
}

fn member<'a>(members: &[(&str, &'a str)], wanted: &str) -> Option<&'a str> {
    let quoted = json::quoted(wanted);
    let mut members = members.iter();
    members
        .find(|(name, _)| *name == quoted || json::unquoted(name).as_deref() == Some(wanted))
        .map(|(_, value)| *value)
}

fn has(names: &[String], wanted: &str) -> bool {
    names.iter().any(|name| name == wanted)
}

fn names(members: &[(&str, &str)]) -> Vec<String> {
    let names = members.iter();
    names.filter_map(|(name, _)| json::unquoted(name)).collect()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use super::*;

    const TABLE: Framing = Framing::Table { separator: b',' };

    fn known(framing: Framing, key: Option<&str>) -> Known<'_> {
        Known {
            format: None,
            framing,
            key,
            key_separator: '/',
            data_type: DataType::Register,
        }
    }

    /// Key and value of a record that is the first of its file.
    fn taken(
        framing: Framing,
        key: Option<&str>,
        record: &str,
    ) -> Result<(String, String), String> {
        match Shape::of(record, known(framing, key))?.take(record)? {
            Taken::Item(item) => Ok((item.key, item.value.unwrap().get().to_owned())),
            Taken::PassedOver(name) => Ok((name, "passed over".to_owned())),
        }
    }

    #[test]
    fn every_record_has_its_key_and_value() {
        let couch =
            r#"{"id":"a","key":"a","value":{"rev":"1-x"},"doc":{"_id":"a","_rev":"1-x","n":1.10}}"#;
        for (framing, key, record, expected) in [
            (
                Framing::Lines,
                None,
                r#"{"key":"a","value":1.10}"#,
                ("a", "1.10"),
            ),
            (
                Framing::Lines,
                Some("id"),
                r#"{"id":7,"value":[1]}"#,
                ("7", "[1]"),
            ),
            (
                Framing::Lines,
                None,
                r#"{"_id":7,"value":1}"#,
                ("7", r#"{"_id":7,"value":1}"#),
            ),
            (
                Framing::Array,
                Some("sku"),
                r#"{"sku":7,"name":"x"}"#,
                ("7", r#"{"sku":7,"name":"x"}"#),
            ),
            (
                Framing::Lines,
                None,
                r#"{"_id":{"$oid":"65f0"},"n":{"$numberLong":"5"}}"#,
                ("65f0", r#"{"_id":"65f0","n":5}"#),
            ),
            (Framing::Rows, None, couch, ("a", r#"{"_id":"a","n":1.10}"#)),
            (
                Framing::Lines,
                None,
                couch,
                ("a", r#"{"_id":"a","n":1.10}"#),
            ),
            (
                TABLE,
                None,
                r#"{"name":"x","ID":"7","n":""}"#,
                ("7", r#"{"name":"x","ID":"7","n":""}"#),
            ),
            (
                TABLE,
                None,
                r#"{"name":"x","n":"1"}"#,
                ("x", r#"{"name":"x","n":"1"}"#),
            ),
            (
                TABLE,
                None,
                r#"{"key":"tea","value":"5"}"#,
                ("tea", r#""5""#),
            ),
        ] {
            let expected = (expected.0.to_owned(), expected.1.to_owned());
            assert_eq!(taken(framing, key, record), Ok(expected), "{record}");
        }
    }

    /// Caught: a line with `ttl`, which was "written" without it.
    #[test]
    fn what_would_be_lost_is_refused_by_name() {
        for (record, words) in [
            (
                r#"{"key":"a","value":1,"ttl":60}"#,
                "unknown field `ttl` next to `key`",
            ),
            (
                r#"{"key":"a","value":1,"key":"b"}"#,
                "duplicate field `key`",
            ),
            (r#"{"id":1,"name":"x"}"#, "--key to choose one of id, name"),
            (
                r#"{"key":null,"value":1}"#,
                "the key `key` is neither text nor a number",
            ),
            (
                r#"{"_id":{"a":1}}"#,
                "the key `_id` is neither text nor a number",
            ),
            (r#"{"_id":""}"#, "the key `_id` is empty"),
            ("[1]", "the record is not a JSON object"),
        ] {
            let refused = taken(Framing::Lines, None, record).unwrap_err();
            assert!(refused.contains(words), "{record}: {refused}");
        }
        let refused = taken(Framing::Lines, Some("sku"), r#"{"id":1}"#).unwrap_err();
        assert!(
            refused.contains("key field `sku` not found; available fields: id"),
            "{refused}"
        );
        let without = r#"{"id":"a","key":"a","value":{"rev":"1-x"}}"#;
        let refused = taken(Framing::Rows, None, without).unwrap_err();
        assert!(refused.contains("include_docs=true"), "{refused}");
    }

    #[test]
    fn design_documents_and_deleted_ones_are_passed_over_by_name() {
        for (row, name) in [
            (
                r#"{"id":"_design/app","key":"_design/app","value":{},"doc":{"_id":"_design/app"}}"#,
                "_design/app",
            ),
            (
                r#"{"id":"b","key":"b","value":{"rev":"2-x","deleted":true},"doc":null}"#,
                "b",
            ),
            (r#"{"key":"c","error":"not_found"}"#, "c"),
        ] {
            let shape = Shape::Couch {
                key: KeyFields::single("_id"),
            };
            assert_eq!(shape.take(row), Ok(Taken::PassedOver(name.to_owned())));
        }
    }

    /// What `export` writes is known here, whatever is added to it.
    #[test]
    fn every_member_of_an_exported_line_is_known() {
        let line = r#"{"key":"k","value":1,"valueBase64":"AA==","mediaType":"a/b","siblings":[],"fieldTypes":{"n":"Counter"}}"#;
        let item: KeyItem = serde_json::from_str(line).unwrap();
        assert_eq!(serde_json::to_string(&item).unwrap(), line);
        assert_eq!(pair(&members(line).unwrap(), "key"), Ok(item));
    }
}
