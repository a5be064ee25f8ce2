//! Mango selectors.

use std::cmp::Ordering;

use regex::{Regex, RegexBuilder};
use serde_json::Value as Json;

use super::Result;
use super::error::Error;
use super::json::collate;

/// Of a selector; a regular expression counts as a hundred.
const CONDITIONS_MAX: usize = 1000;
const REGEX_BYTES_MAX: usize = 1 << 20;

pub(super) enum Selector {
    And(Vec<Selector>),
    Or(Vec<Selector>),
    Not(Box<Selector>),
    Field(Vec<String>, Box<Selector>),
    Exists(bool),
    Compare(fn(Ordering) -> bool, Json),
    /// Sorted.
    In(Vec<Json>),
    All(Vec<Json>),
    Type(String),
    Size(u64),
    Mod(i64, i64),
    Regex(Regex),
    BeginsWith(String),
    AnyElement(Box<Selector>),
    EveryElement(Box<Selector>),
    AnyName(Box<Selector>),
}

impl Selector {
    pub(super) fn parse(json: &Json) -> Result<Selector> {
        match json
            .as_object()
            .ok_or_else(|| {
                Error::new(
                    400,
                    "invalid_selector_json",
                    "`selector` must be a JSON object",
                )
            })?
            .len()
        {
            0 => Ok(Selector::And(Vec::new())),
            _ => condition(json, &mut 0),
        }
    }

    /// `None` is a field that is absent.
    pub(super) fn matches(&self, value: Option<&Json>) -> bool {
        match (self, value) {
            (Selector::And(all), _) => all.iter().all(|one| one.matches(value)),
            (Selector::Or(all), _) => all.is_empty() || all.iter().any(|one| one.matches(value)),
            (Selector::Not(inner), _) => !inner.matches(value),
            (Selector::Field(path, inner), _) => {
                inner.matches(value.and_then(|value| field(value, path)))
            }
            (Selector::Exists(is_wanted), _) => value.is_some() == *is_wanted,
            (Selector::Compare(holds, other), Some(value)) => holds(collate(value, other)),
            (Selector::In(list), Some(value)) => value
                .as_array()
                .map_or(std::slice::from_ref(value), Vec::as_slice)
                .iter()
                .any(|one| list.binary_search_by(|listed| collate(listed, one)).is_ok()),
            (Selector::All(list), Some(Json::Array(all))) => {
                !list.is_empty()
                    && list
                        .iter()
                        .all(|listed| all.iter().any(|one| collate(listed, one).is_eq()))
            }
            (Selector::Type(name), Some(value)) => name == type_of(value),
            (Selector::Size(size), Some(Json::Array(all))) => all.len() as u64 == *size,
            (Selector::Mod(divisor, rest), Some(value)) => {
                value
                    .as_i64()
                    .and_then(|number| number.checked_rem(*divisor))
                    == Some(*rest)
            }
            (Selector::Regex(regex), Some(Json::String(text))) => regex.is_match(text),
            (Selector::BeginsWith(prefix), Some(Json::String(text))) => text.starts_with(prefix),
            (Selector::AnyElement(inner), Some(Json::Array(all))) => {
                all.iter().any(|one| inner.matches(Some(one)))
            }
            (Selector::EveryElement(inner), Some(Json::Array(all))) => {
                !all.is_empty() && all.iter().all(|one| inner.matches(Some(one)))
            }
            (Selector::AnyName(inner), Some(Json::Object(all))) => all
                .keys()
                .any(|name| inner.matches(Some(&name.as_str().into()))),
            _ => false,
        }
    }

    /// Values that a field cannot be below (`true`) or above in a document that matches.
    pub(super) fn bounds(&self, path: &[String]) -> Vec<(&Json, bool)> {
        match self {
            Selector::And(all) => all.iter().flat_map(|one| one.bounds(path)).collect(),
            Selector::Field(own, inner) => path
                .strip_prefix(&own[..])
                .map(|rest| inner.bounds(rest))
                .unwrap_or_default(),
            Selector::Compare(holds, value) if path.is_empty() => {
                [Ordering::Less, Ordering::Greater]
                    .into_iter()
                    .filter(|side| !holds(*side))
                    .map(|side| (value, side.is_lt()))
                    .collect()
            }
            _ => Vec::new(),
        }
    }
}

fn condition(json: &Json, count: &mut usize) -> Result<Selector> {
    spend(count, 1)?;
    let Some(members) = json.as_object().filter(|members| !members.is_empty()) else {
        return Ok(Selector::Compare(Ordering::is_eq, json.clone()));
    };
    let member = |(name, argument): (&String, _)| match name.starts_with('$') {
        true => operator(name, argument, count),
        false => Ok(Selector::Field(
            path(name),
            condition(argument, count)?.into(),
        )),
    };
    members
        .iter()
        .map(member)
        .collect::<Result<_>>()
        .map(Selector::And)
}

fn operator(name: &str, argument: &Json, count: &mut usize) -> Result<Selector> {
    let takes = |what: &str| Error::new(400, "bad_arg", format!("{name} takes {what:.300}"));
    let (list, text) = (
        || argument.as_array().ok_or_else(|| takes("an array")),
        || argument.as_str().ok_or_else(|| takes("a string")),
    );
    let compare = |holds| Selector::Compare(holds, argument.clone());
    Ok(match name {
        "$and" => Selector::And(
            list()?
                .iter()
                .map(|one| condition(one, count))
                .collect::<Result<_>>()?,
        ),
        "$or" => Selector::Or(
            list()?
                .iter()
                .map(|one| condition(one, count))
                .collect::<Result<_>>()?,
        ),
        "$nor" => Selector::And(
            list()?
                .iter()
                .map(|one| operator("$not", one, count))
                .collect::<Result<_>>()?,
        ),
        "$not" => Selector::Not(condition(argument, count)?.into()),
        "$eq" => compare(Ordering::is_eq),
        "$ne" => compare(Ordering::is_ne),
        "$lt" => compare(Ordering::is_lt),
        "$lte" => compare(Ordering::is_le),
        "$gt" => compare(Ordering::is_gt),
        "$gte" => compare(Ordering::is_ge),
        "$in" => {
            let mut sorted = list()?.clone();
            sorted.sort_by(collate);
            Selector::In(sorted)
        }
        "$nin" => Selector::And(vec![
            Selector::Exists(true),
            Selector::Not(operator("$in", argument, count)?.into()),
        ]),
        "$all" => spend(count, list()?.len()).and(list().cloned().map(Selector::All))?,
        "$exists" => Selector::Exists(argument.as_bool().ok_or_else(|| takes("true or false"))?),
        "$type" => Selector::Type(text()?.into()),
        "$size" => Selector::Size(argument.as_u64().ok_or_else(|| takes("a whole number"))?),
        "$mod" => match (argument[0].as_i64(), argument[1].as_i64()) {
            (Some(divisor), Some(rest)) if divisor != 0 => Selector::Mod(divisor, rest),
            _ => return Err(takes("[divisor, remainder]")),
        },
        "$regex" => {
            spend(count, 100 + text()?.len() / 100)?;
            Selector::Regex(
                RegexBuilder::new(text()?)
                    .size_limit(REGEX_BYTES_MAX)
                    .build()
                    .map_err(|why| {
                        takes(&format!(
                            "an expression without look-around and backreferences: {why}"
                        ))
                    })?,
            )
        }
        "$beginsWith" => Selector::BeginsWith(text()?.into()),
        "$elemMatch" => Selector::AnyElement(condition(argument, count)?.into()),
        "$allMatch" => Selector::EveryElement(condition(argument, count)?.into()),
        "$keyMapMatch" => Selector::AnyName(condition(argument, count)?.into()),
        _ => {
            return Err(Error::new(
                400,
                "invalid_operator",
                format!("Invalid operator: {name:.100}"),
            ));
        }
    })
}

fn spend(count: &mut usize, more: usize) -> Result<()> {
    *count += more;
    (*count <= CONDITIONS_MAX).then_some(()).ok_or_else(|| {
        Error::too_large(format!(
            "a selector has at most {CONDITIONS_MAX} conditions; use $in"
        ))
    })
}

/// The names in `a.b`. A backslash takes the next character as it is.
pub(super) fn path(dotted: &str) -> Vec<String> {
    let (mut names, mut name, mut characters) = (Vec::new(), String::new(), dotted.chars());
    while let Some(character) = characters.next() {
        match character {
            '.' => names.push(std::mem::take(&mut name)),
            '\\' => name.extend(characters.next()),
            other => name.push(other),
        }
    }
    names.push(name);
    names
}

pub(super) fn field<'a>(document: &'a Json, path: &[String]) -> Option<&'a Json> {
    path.iter().try_fold(document, |value, name| {
        value
            .get(name)
            .or_else(|| value.get(name.parse::<usize>().ok()?))
    })
}

fn type_of(value: &Json) -> &'static str {
    match value {
        Json::Null => "null",
        Json::Bool(_) => "boolean",
        Json::Number(_) => "number",
        Json::String(_) => "string",
        Json::Array(_) => "array",
        Json::Object(_) => "object",
    }
}
