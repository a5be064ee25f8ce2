//! Reading the JSON of actions: what several types need.

use serde_json::Value as Json;

use crate::collection::DataType;
use crate::content::{Content, Value};
use crate::intent::{Action, PARTS_MAX};
use crate::level::Level;
use crate::rejection::{Refusal, Rejection};

/// A JSON object.
pub(super) type Fields = serde_json::Map<String, Json>;

/// The operations of a type that takes nothing else, and their text.
pub(super) fn operations(
    action: &Action,
    data_type: DataType,
) -> Result<(Fields, &[u8]), Rejection> {
    let Some(text) = action.logged_ops() else {
        return Err(mismatch(action, data_type, "POST …/ops"));
    };
    let fields = parse_object(text)?;
    if fields.is_empty() {
        return Err(Rejection::InvalidValue("no operation given".into()));
    }
    Ok((fields, text))
}

/// Removes the flag with which an import recreates a value beyond the limits of ordinary writes. Alone, it is an unknown operation.
pub(super) fn take_oversized(operations: &mut Fields) -> bool {
    let is_set = operations.len() > 1 && operations.get("oversized") == Some(&Json::Bool(true));
    if is_set {
        operations.remove("oversized");
    }
    is_set
}

pub(super) fn check_oversized(is_oversized: bool, level: Level) -> Result<(), Rejection> {
    if is_oversized && level < Level::OVERSIZED_WRITES {
        let problem = "an oversized value requires feature level 10";
        return Err(Refusal::RegionTooOld.because(problem.into()));
    }
    Ok(())
}

/// Refuses an action that the type does not have.
pub(super) fn mismatch(action: &Action, data_type: DataType, instead: &str) -> Rejection {
    let given = match action {
        Action::Put(_) => "PUT",
        Action::Patch(_) => "PATCH",
        Action::Ops(_) | Action::Redis(_) | Action::Transfer(_) => "POST …/ops",
        Action::Delete => "DELETE",
        Action::Check => "check",
        Action::Touch => "touch",
        Action::Drop { .. } => "dropping a key",
    };
    let name = data_type.name();
    Rejection::TypeMismatch(format!("a {name} does not support {given}; use {instead}"))
}

/// Reads a JSON object.
///
/// # Errors
/// `InvalidValue` when it is not JSON, `TypeMismatch` when it is something else.
pub(super) fn parse_object(text: &[u8]) -> Result<Fields, Rejection> {
    match crate::depth::parse(text) {
        Ok(Json::Object(fields)) => Ok(fields),
        Ok(_) => Err(Rejection::TypeMismatch("expected a JSON object".into())),
        Err(e) => Err(Rejection::InvalidValue(format!(
            "the body is not JSON: {e}"
        ))),
    }
}

pub(super) fn elements(name: &str, argument: Json) -> Result<Vec<Json>, Rejection> {
    match argument {
        Json::Array(elements) if elements.len() > PARTS_MAX => Err(too_many()),
        Json::Array(elements) => Ok(elements),
        _ => Err(Rejection::InvalidValue(format!(
            "{name} requires an array of elements"
        ))),
    }
}

pub(super) fn integer(name: &str, argument: &Json) -> Result<i64, Rejection> {
    argument
        .as_i64()
        .ok_or_else(|| Rejection::InvalidValue(format!("{name} requires a 64-bit integer")))
}

pub(super) fn unknown(given: &str, data_type: DataType, known: &str) -> Rejection {
    let given: String = given.chars().take(64).collect();
    Rejection::InvalidValue(format!(
        "a {} has no operation {given:?}; the supported operations are {known}",
        data_type.name()
    ))
}

pub(super) fn too_many() -> Rejection {
    Rejection::TooLarge(format!("one write can have at most {PARTS_MAX} parts"))
}

/// A JSON value as stored content.
pub(super) fn json_content(value: &Json) -> Content {
    Content::Value(Value::json(value.to_string()))
}
