//! Selectors with CouchDB's collation and error names.

use std::cmp::Ordering;

use serde_json::Value as Json;

use atoll_core::selector::{Dialect, SelectorError};

use super::{Path, Selector};
use crate::Result;
use crate::collation::Collation;
use crate::error::Error;

pub(crate) fn parse_selector(json: &Json) -> Result<Selector> {
    Ok(Selector::parse(json, Dialect::CouchDb(compare))?)
}

/// Ids compare by code point, as in `_all_docs`.
fn compare(path: &Path, value: &Json, argument: &Json) -> Ordering {
    if path.is_id() && argument.is_string() {
        Collation::Raw.compare(value, argument)
    } else {
        Collation::Unicode.compare(value, argument)
    }
}

impl From<SelectorError> for Error {
    fn from(error: SelectorError) -> Error {
        let name = match error {
            SelectorError::NotAnObject => "invalid_selector_json",
            SelectorError::MissingField => "invalid_selector",
            SelectorError::FieldName(_) => "invalid_field_name",
            SelectorError::Operator(_) | SelectorError::RegexInCondition => "invalid_operator",
            SelectorError::Argument(..) => "bad_arg",
            SelectorError::TooLarge(_) => return Error::too_large(error.to_string()),
        };
        Error::new(400, name, error.to_string())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn parse(text: &str) -> Result<Selector> {
        parse_selector(&text.parse().unwrap())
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
            for selector in [parse_selector(&selector.to_json()).unwrap(), selector] {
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
