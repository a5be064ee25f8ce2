//! Selectors. As in CouchDB, a negation is moved down to the fields, so that it matches no document that lacks them.

use std::cmp::Ordering;

use regex::{Regex, RegexBuilder};
use serde_json::{Value as Json, json};

use super::Path;
use crate::collation::Collation;
use crate::error::Error;
use crate::{Result, json};

/// Of a selector; a regular expression counts as a hundred.
const CONDITIONS_MAX: usize = 1000;
const REGEX_BYTES_MAX: usize = 1 << 20;
const OPPOSITES: [[&str; 2]; 4] = [
    ["$eq", "$ne"],
    ["$lt", "$gte"],
    ["$gt", "$lte"],
    ["$in", "$nin"],
];

pub(crate) enum Selector {
    And(Vec<Selector>),
    Or(Vec<Selector>),
    Field(Box<Condition>),
}

pub(crate) struct Condition {
    path: Path,
    pub(crate) operator: String,
    pub(crate) argument: Json,
    /// Only where the operator has no opposite.
    is_negated: bool,
    test: Test,
}

enum Test {
    Exists(bool),
    Compare(fn(Ordering) -> bool),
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

/// Counts conditions.
struct Parser(usize);

impl Selector {
    pub(crate) fn parse(json: &Json) -> Result<Selector> {
        if !json.is_object() {
            return Err(Error::new(
                400,
                "invalid_selector_json",
                "Selector must be a JSON object",
            ));
        }
        match Parser(0).selector(json, &Path::default(), false)? {
            Selector::Field(condition) if condition.path.0.is_empty() => Err(Error::new(
                400,
                "invalid_selector",
                "One or more conditions is missing a field name.",
            )),
            selector => Ok(selector),
        }
    }

    pub(crate) fn matches(&self, value: &Json) -> bool {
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
    pub(crate) fn paths(&self) -> Vec<&Path> {
        match self {
            Selector::And(all) | Selector::Or(all) => {
                all.iter().flat_map(Selector::paths).collect()
            }
            Selector::Field(condition) => vec![&condition.path],
        }
    }

    /// Whether all documents that match have a field.
    pub(crate) fn requires(&self, path: &Path) -> bool {
        match self {
            Selector::And(all) => all.iter().any(|one| one.requires(path)),
            Selector::Or(all) => !all.is_empty() && all.iter().all(|one| one.requires(path)),
            Selector::Field(condition) => {
                condition.path == *path && !matches!(condition.test, Test::Exists(false))
            }
        }
    }

    /// The conditions that all documents that match meet, and that bound a field.
    pub(crate) fn bounds(&self, path: &Path) -> Vec<&Condition> {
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
    pub(crate) fn constant(&self, path: &Path) -> Option<&Json> {
        let equal = self
            .bounds(path)
            .into_iter()
            .find(|bound| bound.operator == "$eq");
        equal.map(|bound| &bound.argument)
    }

    /// In the form that CouchDB gives it.
    pub(crate) fn to_json(&self) -> Json {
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
        let order = |a: &Json, b: &Json| collation(&self.path, b).compare(a, b);
        match (&self.test, value) {
            (Test::Exists(is_wanted), _) => *is_wanted,
            (Test::Compare(holds), _) => holds(order(value, &self.argument)),
            (Test::In(list, is_wanted), _) => {
                let values = value
                    .as_array()
                    .map_or(std::slice::from_ref(value), Vec::as_slice);
                let is_listed = |one| {
                    list.binary_search_by(|listed| Collation::Unicode.compare(listed, one))
                        .is_ok()
                };
                values.iter().any(is_listed) == *is_wanted
            }
            (Test::All(list), Json::Array(all)) => {
                let has = |listed| all.iter().any(|one| order(listed, one).is_eq());
                !list.is_empty()
                    && (list.iter().all(has) || list[..] == *std::slice::from_ref(value))
            }
            (Test::Type, _) => self.argument == json::type_of(value),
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

/// Ids compare by code point, as in `_all_docs`.
fn collation(path: &Path, argument: &Json) -> Collation {
    if path.is_id() && argument.is_string() {
        Collation::Raw
    } else {
        Collation::Unicode
    }
}

impl Parser {
    fn selector(&mut self, json: &Json, path: &Path, is_negated: bool) -> Result<Selector> {
        self.spend(1)?;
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
            let below = Path([&path.0[..], &Path::parse(name)?.0].concat());
            self.selector(argument, &below, is_negated)
        };
        let mut all: Vec<_> = members.iter().map(member).collect::<Result<_>>()?;
        Ok(match all.len() {
            1 => all.remove(0),
            _ if is_negated => Selector::Or(all),
            _ => Selector::And(all),
        })
    }

    fn operator(
        &mut self,
        name: &str,
        argument: &Json,
        path: &Path,
        is_negated: bool,
    ) -> Result<Selector> {
        if let "$and" | "$or" | "$nor" = name {
            let (list, is_negated) = (
                argument.as_array().ok_or_else(|| takes(name, "an array"))?,
                is_negated != (name == "$nor"),
            );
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
        let opposite = OPPOSITES
            .iter()
            .find_map(|pair| Some(pair[1 - pair.iter().position(|one| *one == name)?]));
        let (operator, argument, is_negated) = match (opposite, argument) {
            (Some(opposite), _) if is_negated => (opposite, argument.clone(), false),
            (_, Json::Bool(exists)) if is_negated && name == "$exists" => {
                (name, (!exists).into(), false)
            }
            _ => (name, argument.clone(), is_negated),
        };
        Ok(Selector::Field(Box::new(Condition {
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
        let mut inner = || self.selector(object(name, argument)?, &Path::default(), false);
        Ok(match name {
            "$eq" => Test::Compare(Ordering::is_eq),
            "$ne" => Test::Compare(Ordering::is_ne),
            "$lt" => Test::Compare(Ordering::is_lt),
            "$lte" => Test::Compare(Ordering::is_le),
            "$gt" => Test::Compare(Ordering::is_gt),
            "$gte" => Test::Compare(Ordering::is_ge),
            "$in" | "$nin" => {
                let mut sorted = list()?;
                sorted.sort_by(|a, b| Collation::Unicode.compare(a, b));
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
            "$type" => text().map(|_| Test::Type)?,
            "$size" => Test::Size(argument.as_u64().ok_or_else(|| takes(name, "an integer"))?),
            "$mod" => match serde_json::from_value::<[i64; 2]>(argument.clone()) {
                Ok([divisor, rest]) if divisor != 0 => Test::Mod(divisor, rest),
                _ => return Err(takes(name, "[divisor, remainder]")),
            },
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
            _ => {
                return Err(Error::new(
                    400,
                    "invalid_operator",
                    format!("Invalid operator: {name:.100}"),
                ));
            }
        })
    }

    fn spend(&mut self, more: usize) -> Result<()> {
        self.0 += more;
        (self.0 <= CONDITIONS_MAX).then_some(()).ok_or_else(|| {
            Error::too_large(format!(
                "the selector exceeds the limit of {CONDITIONS_MAX} conditions; use $in"
            ))
        })
    }
}

fn object<'a>(operator: &str, argument: &'a Json) -> Result<&'a Json> {
    Some(argument)
        .filter(|argument| argument.is_object())
        .ok_or_else(|| takes(operator, "an object"))
}

fn takes(operator: &str, what: &str) -> Error {
    Error::new(
        400,
        "bad_arg",
        format!("Bad argument for operator {operator}: expected {what:.300}"),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<Selector> {
        Selector::parse(&text.parse().unwrap())
    }

    #[test]
    fn selectors_and_their_normal_forms_match_these_documents() {
        let documents = json!([
            {"_id": "a", "n": 1, "word": "Banana", "tags": ["x", "y"], "in": {"k": 1}},
            {"_id": "B", "n": 2.0, "word": "apple", "tags": [], "in": 7},
            {"_id": "c", "word": null, "tags": [{"k": 1}], "a.b": 1},
        ]);
        for (text, expected) in [
            ("{}", "aBc"),
            (r#"{"n": 2}"#, "B"),
            (r#"{"n": {"$ne": 2}}"#, "a"),
            (r#"{"$not": {"n": 2}}"#, "a"),
            (r#"{"$nor": [{"n": 2}, {"word": "x"}]}"#, "a"),
            (r#"{"$not": {"n": 2, "word": "apple"}}"#, "ac"),
            (r#"{"n": {"$not": {"$exists": true}}}"#, "c"),
            (r#"{"n": {"$not": {"$type": "string"}}}"#, "aB"),
            (r#"{"in.j": {"$exists": false}}"#, "ac"),
            (r#"{"word": {"$gte": "a", "$lt": "c"}}"#, "aB"),
            (r#"{"_id": {"$gte": "a"}}"#, "ac"),
            (r#"{"_id": {"$gt": null, "$lt": {}}}"#, "aBc"),
            (r#"{"tags": {"$in": ["y", 1]}}"#, "a"),
            (r#"{"tags": {"$nin": ["y"]}}"#, "Bc"),
            (r#"{"tags": {"$all": ["y", "x"], "$size": 2}}"#, "a"),
            (r#"{"tags": {"$elemMatch": {"k": 1}}}"#, "c"),
            (r#"{"tags": {"$allMatch": {"$type": "string"}}}"#, "a"),
            (
                r#"{"tags.0": "x", "in": {"$keyMapMatch": {"$eq": "k"}}}"#,
                "a",
            ),
            (
                r#"{"$or": [{"a\\.b": 1}, {"word": {"$regex": "^B"}}]}"#,
                "ac",
            ),
            (r#"{"n": {"$mod": [2, 1]}}"#, "a"),
        ] {
            let selector = parse(text).unwrap();
            for selector in [Selector::parse(&selector.to_json()).unwrap(), selector] {
                let found = documents
                    .as_array()
                    .unwrap()
                    .iter()
                    .filter(|one| selector.matches(one));
                assert_eq!(
                    String::from_iter(found.filter_map(|one| one["_id"].as_str())),
                    expected,
                    "{text}"
                );
            }
        }
    }

    #[test]
    fn what_is_no_selector_is_refused_by_name() {
        for (text, name) in [
            ("[]", "invalid_selector_json"),
            (r#"{"$gt": 1}"#, "invalid_selector"),
            (r#"{"a": {"$near": 1}}"#, "invalid_operator"),
            (r#"{"a..b": 1}"#, "invalid_field_name"),
            (r#"{"$or": {}}"#, "bad_arg"),
            (r#"{"a": {"$mod": [0, 1]}}"#, "bad_arg"),
            (r#"{"a": {"$regex": "("}}"#, "bad_arg"),
        ] {
            assert_eq!(
                parse(text).err().map(|error| error.name),
                Some(name),
                "{text}"
            );
        }
    }

    #[test]
    fn an_index_may_lack_only_documents_that_cannot_match() {
        let requires = |text| parse(text).unwrap().requires(&Path::parse("a").unwrap());
        assert!(
            requires(r#"{"a": {"$ne": 1}, "b": 1}"#)
                && requires(r#"{"$or": [{"a": 1}, {"a": 2}]}"#)
        );
        for text in [
            r#"{"$or": [{"a": 1}, {"b": 2}]}"#,
            r#"{"$or": []}"#,
            r#"{"$not": {"a": {"$exists": true}}}"#,
        ] {
            assert!(!requires(text), "{text}");
        }
    }
}
