//! Recognizes Firebase exports: one JSON object whose members are records, keyed by ID.

use serde::de::IgnoredAny;

use super::dynamodb;
use super::elements::Elements;
use super::records::Records as _;
use crate::json;

/// Whether a file that starts with `sample` is a single object of objects, and no other supported format.
pub(super) fn is_export(sample: &str) -> bool {
    let error = serde_json::from_str::<IgnoredAny>(sample).err();
    // The start of one long record of another format can consist of a few objects too.
    let records_min = if error.is_some() { 8 } else { 1 };
    if error.is_some_and(|error| !error.is_eof()) {
        return false;
    }
    let (mut elements, mut records) = (Elements::keyed(sample.as_bytes(), ""), Vec::new());
    while let Ok(Some(record)) = elements.next() {
        records.push(record.text);
    }
    let members: Vec<(&str, &str)> = records
        .iter()
        .map(String::as_str)
        .filter_map(id_and_value)
        .collect();
    let is_record = |&(id, value): &(&str, &str)| {
        value.starts_with('{') && !matches!(id.trim_matches('"'), "_id" | "key" | "value")
    };
    members.len() >= records_min && members.iter().all(is_record) && !dynamodb::is_item(&members)
}

/// Rejects a first record that contains only objects, as the top level of a whole database does.
pub(super) fn check_level(record: &str) -> Result<(), String> {
    let (id, value) = id_and_value(record).unwrap_or_default();
    let fields = json::members(value).unwrap_or_default();
    if fields.is_empty() || fields.iter().any(|(_, field)| !field.starts_with('{')) {
        return Ok(());
    }
    Err(format!(
        "{id} could be one record or a collection of records: pass --path {id} to import its children, or --path / to import the top level"
    ))
}

fn id_and_value(record: &str) -> Option<(&str, &str)> {
    let members = json::members(record).ok()?;
    Some((members.first()?.1, members.get(1)?.1))
}
