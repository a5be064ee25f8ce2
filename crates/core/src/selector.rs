//! Mango selectors, for CouchDB queries, filters and write conditions.
//!
//! As in CouchDB, a negation is moved down to the fields, so that it matches no document that lacks them.

mod condition;
mod dialect;
mod filter;
mod path;
mod projection;
mod ranges;
#[cfg(test)]
mod tests;

use std::cmp::Ordering;

use regex::{Regex, RegexBuilder};
use serde_json::{Value as Json, json};

pub use self::condition::{MergedField, WriteCondition};
pub use self::dialect::Dialect;
pub use self::filter::{Filter, check_type};
pub use self::path::FieldPath;
pub use self::projection::Projection;
pub use self::ranges::{IndexRange, IndexRanges};

type Result<T> = std::result::Result<T, SelectorError>;

/// Of a selector; a regular expression counts as a hundred.
const CONDITIONS_MAX: usize = 1000;
const REGEX_BYTES_MAX: usize = 1 << 20;
const TYPES: [&str; 6] = ["null", "boolean", "number", "string", "array", "object"];
const OPPOSITES: [[&str; 2]; 4] = [
    ["$eq", "$ne"],
    ["$lt", "$gte"],
    ["$gt", "$lte"],
    ["$in", "$nin"],
];

/// A predicate on JSON documents.
pub enum Selector {
    /// All must match.
    And(Vec<Selector>),
    /// One must match.
    Or(Vec<Selector>),
    /// One field must match.
    Field(Box<Condition>),
}

/// Why a selector is invalid.
#[derive(Debug, thiserror::Error)]
pub enum SelectorError {
    /// It is another JSON type.
    #[error("Selector must be a JSON object")]
    NotAnObject,
    /// An operator applies to the whole document.
    #[error("One or more conditions is missing a field name.")]
    MissingField,
    /// A name is empty.
    #[error("Invalid field name: {0:.100}")]
    FieldName(String),
    /// An operator is unknown.
    #[error("Invalid operator: {0:.100}")]
    Operator(String),
    /// An operator, and the argument that it expects.
    #[error("Bad argument for operator {0}: expected {1:.300}")]
    Argument(String, String),
    /// See [`Dialect::Condition`].
    #[error("a write condition cannot use $regex; use $beginsWith, or If-Match")]
    RegexInCondition,
    /// It exceeds this number of conditions.
    #[error("the selector exceeds the limit of {0} conditions; use $in")]
    TooLarge(usize),
}

/// One operator on one field.
pub struct Condition {
    dialect: Dialect,
    path: FieldPath,
    /// Such as `$eq`.
    pub operator: String,
    /// The operator's argument.
    pub argument: Json,
    /// Only where the operator has no opposite.
    is_negated: bool,
    /// The field is declared to hold no arrays, so `$in` ignores elements, as its index does.
    is_scalar: bool,
    test: Test,
}

enum Test {
    Exists(bool),
    Compare(fn(Ordering) -> bool),
    /// Only values of the argument's type can match.
    Range(fn(Ordering) -> bool),
    /// Sorted; and whether the value is wanted among them.
    In(Vec<Json>, bool),
    All(Vec<Json>),
    Type,
    Size(u64),
    Mod(i64, i64),
    Regex(Regex),
    BeginsWith(String),
    AnyElement(Selector),
    EveryElement(Selector),
    AnyName(Selector),
}

struct Parser {
    dialect: Dialect,
    conditions: usize,
}

impl Selector {
    /// Validates and compiles a selector.
    ///
    /// # Errors
    /// [`SelectorError`].
    pub fn parse(json: &Json, dialect: Dialect) -> Result<Selector> {
        Ok(Selector::parse_counting(json, dialect)?.0)
    }

    /// Also returns the number of conditions.
    fn parse_counting(json: &Json, dialect: Dialect) -> Result<(Selector, usize)> {
        if !json.is_object() {
            return Err(SelectorError::NotAnObject);
        }
        let mut parser = Parser {
            dialect,
            conditions: 0,
        };
        match parser.selector(json, &FieldPath::default(), false)? {
            Selector::Field(condition) if condition.path.0.is_empty() => {
                Err(SelectorError::MissingField)
            }
            selector => Ok((selector, parser.conditions)),
        }
    }

    /// Whether a document matches.
    pub fn matches(&self, value: &Json) -> bool {
        match self {
            Selector::And(all) => all.iter().all(|one| one.matches(value)),
            Selector::Or(all) => all.is_empty() || all.iter().any(|one| one.matches(value)),
            Selector::Field(condition) => match condition.path.follow(value) {
                Ok(value) => condition.holds(value) != condition.is_negated,
                Err(parent) => parent.is_object() && matches!(condition.test, Test::Exists(false)),
            },
        }
    }

    /// The fields that decide whether a document matches.
    pub fn paths(&self) -> Vec<&FieldPath> {
        match self {
            Selector::And(all) | Selector::Or(all) => {
                all.iter().flat_map(Selector::paths).collect()
            }
            Selector::Field(condition) => vec![&condition.path],
        }
    }

    /// Whether all documents that match have a field.
    pub fn requires(&self, path: &FieldPath) -> bool {
        match self {
            Selector::And(all) => all.iter().any(|one| one.requires(path)),
            Selector::Or(all) => !all.is_empty() && all.iter().all(|one| one.requires(path)),
            Selector::Field(condition) => {
                condition.path == *path && !matches!(condition.test, Test::Exists(false))
            }
        }
    }

    /// The conditions that all documents that match meet, and that bound a field.
    pub fn bounds(&self, path: &FieldPath) -> Vec<&Condition> {
        match self {
            Selector::And(all) => all.iter().flat_map(|one| one.bounds(path)).collect(),
            Selector::Field(one)
                if one.path == *path
                    && matches!(one.test, Test::Compare(_))
                    && one.operator != "$ne" =>
            {
                vec![one]
            }
            _ => Vec::new(),
        }
    }

    /// The one value that a field can have.
    pub fn constant(&self, path: &FieldPath) -> Option<&Json> {
        let equal = self
            .bounds(path)
            .into_iter()
            .find(|bound| bound.operator == "$eq");
        equal.map(|bound| &bound.argument)
    }

    /// In the form that CouchDB gives it.
    pub fn to_json(&self) -> Json {
        let list = |all: &[Selector]| Json::from_iter(all.iter().map(Selector::to_json));
        match self {
            Selector::And(all) if all.is_empty() => json!({}),
            Selector::And(all) => json!({"$and": list(all)}),
            Selector::Or(all) => json!({"$or": list(all)}),
            Selector::Field(condition) => {
                let Condition {
                    path,
                    operator,
                    argument,
                    is_negated,
                    test,
                    ..
                } = &**condition;
                let test = match test {
                    Test::AnyElement(inner) | Test::EveryElement(inner) | Test::AnyName(inner) => {
                        json!({operator: inner.to_json()})
                    }
                    _ => json!({operator: argument}),
                };
                let test = if *is_negated {
                    json!({"$not": test})
                } else {
                    test
                };
                if path.0.is_empty() {
                    test
                } else {
                    json!({path.to_string(): test})
                }
            }
        }
    }
}

impl Condition {
    fn holds(&self, value: &Json) -> bool {
        let order = |a: &Json, b: &Json| self.dialect.compare(&self.path, a, b);
        match (&self.test, value) {
            (Test::Exists(is_wanted), _) => *is_wanted,
            (Test::Compare(holds), _) => holds(order(value, &self.argument)),
            (Test::Range(holds), _) => {
                type_of(value) == type_of(&self.argument) && holds(order(value, &self.argument))
            }
            (Test::In(list, is_wanted), _) => {
                let values = value
                    .as_array()
                    .filter(|_| !self.is_scalar)
                    .map_or(std::slice::from_ref(value), Vec::as_slice);
                let is_listed = |one| {
                    list.binary_search_by(|listed| {
                        self.dialect.compare(&FieldPath::default(), listed, one)
                    })
                    .is_ok()
                };
                values.iter().any(is_listed) == *is_wanted
            }
            (Test::All(list), Json::Array(all)) => {
                let has = |listed| all.iter().any(|one| order(listed, one).is_eq());
                !list.is_empty()
                    && (list.iter().all(has) || list[..] == *std::slice::from_ref(value))
            }
            (Test::Type, _) => self.argument == type_of(value),
            (Test::Size(size), Json::Array(all)) => all.len() as u64 == *size,
            (Test::Mod(divisor, rest), _) => {
                value
                    .as_i64()
                    .and_then(|number| number.checked_rem(*divisor))
                    == Some(*rest)
            }
            (Test::Regex(regex), Json::String(text)) => regex.is_match(text),
            (Test::BeginsWith(prefix), Json::String(text)) => text.starts_with(prefix),
            (Test::AnyElement(inner), Json::Array(all)) => all.iter().any(|one| inner.matches(one)),
            (Test::EveryElement(inner), Json::Array(all)) => {
                !all.is_empty() && all.iter().all(|one| inner.matches(one))
            }
            (Test::AnyName(inner), Json::Object(all)) => {
                all.keys().any(|name| inner.matches(&name.as_str().into()))
            }
            _ => false,
        }
    }
}

/// The name that `$type` uses.
pub fn type_of(value: &Json) -> &'static str {
    match value {
        Json::Null => "null",
        Json::Bool(_) => "boolean",
        Json::Number(_) => "number",
        Json::String(_) => "string",
        Json::Array(_) => "array",
        Json::Object(_) => "object",
    }
}

impl Parser {
    fn selector(&mut self, json: &Json, path: &FieldPath, is_negated: bool) -> Result<Selector> {
        self.spend(1)?;
        if self.dialect.is_strict() {
            // Each condition copies its path.
            self.spend(path.0.iter().map(|name| 16 + name.len()).sum::<usize>() / 128)?;
        }
        let Some(members) = json
            .as_object()
            .filter(|members| !members.is_empty() || path.0.is_empty())
        else {
            return self.operator("$eq", json, path, is_negated);
        };
        let member = |(name, argument): (&String, &Json)| {
            if name.starts_with('$') {
                return self.operator(name, argument, path, is_negated);
            }
            if self.dialect.is_strict() && path.0.is_empty() && name.starts_with('/') {
                let hint = "write a.b instead of /a/b, or escape the slash";
                return Err(SelectorError::FieldName(format!("{name:.40} ({hint})")));
            }
            let below = FieldPath([&path.0[..], &FieldPath::parse(name)?.0].concat());
            self.selector(argument, &below, is_negated)
        };
        let mut all: Vec<_> = members.iter().map(member).collect::<Result<_>>()?;
        Ok(match all.len() {
            0 if is_negated && self.dialect.is_strict() => {
                return Err(takes("$not", "at least one condition"));
            }
            1 => all.remove(0),
            _ if is_negated => Selector::Or(all),
            _ => Selector::And(all),
        })
    }

    fn operator(
        &mut self,
        name: &str,
        argument: &Json,
        path: &FieldPath,
        is_negated: bool,
    ) -> Result<Selector> {
        if let "$and" | "$or" | "$nor" = name {
            let (list, is_negated) = (
                argument.as_array().ok_or_else(|| takes(name, "an array"))?,
                is_negated != (name == "$nor"),
            );
            if list.is_empty() && self.dialect.is_strict() {
                return Err(takes(name, "at least one selector"));
            }
            let all = list
                .iter()
                .map(|one| self.selector(one, path, is_negated))
                .collect::<Result<_>>()?;
            return Ok(if (name == "$and") == is_negated {
                Selector::Or(all)
            } else {
                Selector::And(all)
            });
        }
        if name == "$not" {
            return self.selector(object(name, argument)?, path, !is_negated);
        }
        // A value of another type is in neither of two opposite ranges.
        let opposite = OPPOSITES
            .iter()
            .filter(|pair| !(self.dialect.is_strict() && matches!(pair[0], "$lt" | "$gt")))
            .find_map(|pair| Some(pair[1 - pair.iter().position(|one| *one == name)?]));
        let (operator, argument, is_negated) = match (opposite, argument) {
            (Some(opposite), _) if is_negated => (opposite, argument.clone(), false),
            (_, Json::Bool(exists)) if is_negated && name == "$exists" => {
                (name, (!exists).into(), false)
            }
            _ => (name, argument.clone(), is_negated),
        };
        Ok(Selector::Field(Box::new(Condition {
            dialect: self.dialect,
            is_scalar: false,
            path: path.clone(),
            operator: operator.into(),
            test: self.test(operator, &argument)?,
            argument,
            is_negated,
        })))
    }

    fn test(&mut self, name: &str, argument: &Json) -> Result<Test> {
        let list = || {
            argument
                .as_array()
                .cloned()
                .ok_or_else(|| takes(name, "an array"))
        };
        let text = || argument.as_str().ok_or_else(|| takes(name, "a string"));
        let dialect = self.dialect;
        let range = |holds: fn(Ordering) -> bool| {
            if dialect.is_strict() {
                Test::Range(holds)
            } else {
                Test::Compare(holds)
            }
        };
        let mut inner = || self.selector(object(name, argument)?, &FieldPath::default(), false);
        Ok(match name {
            "$eq" => Test::Compare(Ordering::is_eq),
            "$ne" => Test::Compare(Ordering::is_ne),
            "$lt" => range(Ordering::is_lt),
            "$lte" => range(Ordering::is_le),
            "$gt" => range(Ordering::is_gt),
            "$gte" => range(Ordering::is_ge),
            "$in" | "$nin" => {
                let mut sorted = list()?;
                sorted.sort_by(|a, b| dialect.compare(&FieldPath::default(), a, b));
                Test::In(sorted, name == "$in")
            }
            "$elemMatch" => Test::AnyElement(inner()?),
            "$allMatch" => Test::EveryElement(inner()?),
            "$keyMapMatch" => Test::AnyName(inner()?),
            "$all" => self.spend(list()?.len()).and(list().map(Test::All))?,
            "$exists" => Test::Exists(
                argument
                    .as_bool()
                    .ok_or_else(|| takes(name, "true or false"))?,
            ),
            "$type" if dialect.is_strict() && !TYPES.contains(&text()?) => {
                return Err(takes(name, &format!("one of {}", TYPES.join(", "))));
            }
            "$type" => text().map(|_| Test::Type)?,
            "$size" => Test::Size(argument.as_u64().ok_or_else(|| takes(name, "an integer"))?),
            "$mod" => match serde_json::from_value::<[i64; 2]>(argument.clone()) {
                Ok([divisor, rest]) if divisor != 0 => Test::Mod(divisor, rest),
                _ => return Err(takes(name, "[divisor, remainder]")),
            },
            "$regex" if matches!(dialect, Dialect::Condition) => {
                return Err(SelectorError::RegexInCondition);
            }
            "$regex" => {
                self.spend(100 + text()?.len() / 100)?;
                let regex = RegexBuilder::new(text()?)
                    .size_limit(REGEX_BYTES_MAX)
                    .build();
                Test::Regex(regex.map_err(|why| {
                    takes(
                        name,
                        &format!(
                            "a regular expression without look-around or backreferences: {why}"
                        ),
                    )
                })?)
            }
            "$beginsWith" => Test::BeginsWith(text()?.into()),
            _ => return Err(SelectorError::Operator(name.into())),
        })
    }

    fn spend(&mut self, more: usize) -> Result<()> {
        self.conditions += more;
        (self.conditions <= CONDITIONS_MAX)
            .then_some(())
            .ok_or(SelectorError::TooLarge(CONDITIONS_MAX))
    }
}

fn object<'a>(operator: &str, argument: &'a Json) -> Result<&'a Json> {
    Some(argument)
        .filter(|argument| argument.is_object())
        .ok_or_else(|| takes(operator, "an object"))
}

fn takes(operator: &str, what: &str) -> SelectorError {
    SelectorError::Argument(operator.into(), what.into())
}
