//! Converts DynamoDB's typed JSON, such as `{"N": "7"}`, to plain JSON without losing digits.

use serde_json::{Map, Value};

use crate::json;

pub(super) const TYPES: [&str; 10] = ["S", "N", "B", "BOOL", "NULL", "M", "L", "SS", "NS", "BS"];

/// Whether a record comes from DynamoDB. Its values can still be invalid.
pub(super) fn is_item(members: &[(&str, &str)]) -> bool {
    let are_typed = |members: &[(&str, &str)]| {
        !members.is_empty() && members.iter().all(|(_, value)| is_typed(value))
    };
    match members {
        [("\"Item\"", item)] | [("\"Metadata\"", _), ("\"Keys\"", item), ..] => {
            json::members(item).is_ok_and(|attributes| are_typed(&attributes))
        }
        _ => are_typed(members),
    }
}

fn is_typed(value: &str) -> bool {
    json::members(value).is_ok_and(|members| matches!(members.as_slice(), [(name, _)] if TYPES.contains(&name.trim_matches('"'))))
}

/// An item as a plain object. An export to S3 wraps each item in `Item`.
pub(super) fn plain(record: &str) -> Result<String, String> {
    let record: Map<String, Value> =
        serde_json::from_str(record).map_err(|error| json::fault(&error))?;
    if record
        .get("Metadata")
        .is_some_and(|metadata| metadata.get("WriteTimestampMicros").is_some())
    {
        return Err(
            "incremental DynamoDB exports are not supported: create a full export".to_owned(),
        );
    }
    match record.get("Item") {
        Some(Value::Object(item)) if record.len() == 1 => object(item),
        _ => object(&record),
    }
}

fn object(attributes: &Map<String, Value>) -> Result<String, String> {
    let mut members = Vec::new();
    for (name, typed) in attributes {
        let value = attribute(typed).map_err(|problem| format!("attribute `{name}`: {problem}"))?;
        members.push((json::quoted(name), value));
    }
    Ok(json::object(members))
}

fn attribute(typed: &Value) -> Result<String, String> {
    let members = typed.as_object().filter(|members| members.len() == 1);
    match members.and_then(|members| members.iter().next()) {
        Some((kind, value)) => convert(kind, value),
        None => Err("expected a typed DynamoDB value, such as {\"S\": \"text\"}".to_owned()),
    }
}

fn convert(kind: &str, value: &Value) -> Result<String, String> {
    match (kind, value) {
        ("S" | "B", Value::String(_)) | ("BOOL", Value::Bool(_)) => Ok(value.to_string()),
        ("NULL", Value::Bool(true)) => Ok("null".to_owned()),
        ("N", Value::String(digits)) if json::is_exact(digits) => Ok(digits.clone()),
        // DynamoDB keeps 38 digits, which a Document would round.
        ("N", Value::String(digits)) if digits.parse::<f64>().is_ok_and(f64::is_finite) => {
            Ok(json::quoted(digits))
        }
        ("M", Value::Object(attributes)) => object(attributes),
        ("L", Value::Array(elements)) => array(elements.iter().map(attribute)),
        ("SS" | "NS" | "BS", Value::Array(elements)) => {
            array(elements.iter().map(|element| convert(&kind[..1], element)))
        }
        _ => Err(format!("invalid DynamoDB value of type `{kind}`")),
    }
}

fn array(elements: impl Iterator<Item = Result<String, String>>) -> Result<String, String> {
    Ok(format!(
        "[{}]",
        elements.collect::<Result<Vec<_>, _>>()?.join(",")
    ))
}
