use serde_json::{Value as Json, json};

use super::{Dialect, Filter, Projection, Selector};
use crate::field::Field;
use crate::path::Path;
use crate::scalar::Scalar;

fn filter(json: &Json) -> Filter {
    let (selector, conditions) = Selector::parse_counting(json, Dialect::Filter).unwrap();
    Filter {
        fields: Projection::of(selector.paths()),
        selector,
        conditions,
    }
}

#[test]
fn documents_compare_by_type_and_code_point() {
    for (test, value, expected) in [
        (json!({"$lt": 5}), json!(null), false),
        (json!({"$gt": 5}), json!("6"), false),
        (json!({"$not": {"$gt": 5}}), json!("6"), true),
        (json!({"$gte": 5}), json!(5.0), true),
        (json!({"$lt": "a"}), json!("B"), true),
        (json!("\u{e9}"), json!("e\u{301}"), false),
        (
            json!({"$eq": {"x": 1, "y": [2]}}),
            json!({"y": [2.0], "x": 1}),
            true,
        ),
        (json!({"$in": ["x", null, 3, true]}), json!([3]), true),
    ] {
        let matches = filter(&json!({"a": test}))
            .selector
            .matches(&json!({"a": value}));
        assert_eq!(matches, expected, "{test} on {value}");
    }
}

#[test]
fn misleading_expensive_and_version_dependent_conditions_are_rejected() {
    for json in [
        json!({"$or": []}),
        json!({"/a": 1}),
        json!({("a.".repeat(4000) + "a"): {"$or": [1, 2, 3]}}),
        json!({"$not": {}}),
        json!({"a": {"$type": "int"}}),
        json!({"a": {"$elemMatch": {"$regex": "x"}}}),
    ] {
        assert!(
            Selector::parse(&json, Dialect::Condition).is_err(),
            "{json}"
        );
    }
}

#[test]
fn index_ranges_contain_each_match_once() {
    let long = |length: usize, end: &str| "x".repeat(length) + end;
    let values = json!([
        null,
        false,
        true,
        -1,
        0.5,
        "",
        "x",
        "x\0",
        long(255, ""),
        long(256, ""),
        long(256, "a"),
        long(256, "b"),
        "y"
    ]);
    let values = values.as_array().unwrap();
    let field = Field {
        path: Path::root().child(b"a"),
        then: Some(Path::root().child(b"b")),
        ..Field::default()
    };
    let mut tests = Vec::new();
    for value in values {
        tests
            .extend(["$eq", "$lt", "$lte", "$gt", "$gte"].map(|operator| json!({operator: value})));
        tests.extend(value.as_str().map(|text| json!({"$beginsWith": text})));
    }
    let mut rows = Vec::new();
    for (a, b) in values
        .iter()
        .flat_map(|a| values.iter().map(move |b| (a, b)))
    {
        let [first, second] = [a, b].map(|value| Scalar::new(value.clone()).unwrap());
        rows.push((
            json!({"a": a, "b": b}),
            [first.as_bytes(), second.as_bytes(), b"key"].concat(),
        ));
    }
    for (place, one) in tests.iter().enumerate() {
        for other in tests.iter().skip(place % 7).step_by(7) {
            for json in [
                json!({"a": one, "b": other}),
                json!({"a": {"$or": [one, other]}}),
                json!({"a": {"$and": [one, other]}, "b": one}),
            ] {
                let filter = filter(&json);
                let ranges = filter.ranges(&field).unwrap();
                for (document, row) in rows
                    .iter()
                    .filter(|(document, _)| filter.selector.matches(document))
                {
                    let found = ranges
                        .as_slice()
                        .iter()
                        .filter(|range| (&range.from..&range.to).contains(&row));
                    assert_eq!(found.count(), 1, "{json} on {document}");
                }
            }
        }
    }
    for json in [
        json!({"b": 1}),
        json!({"a": {"$ne": 1}}),
        json!({"a": [1]}),
        json!({"a": {"$not": {"$gt": 1}}}),
        json!({"$or": [{"a": 1}, {"b": 1}]}),
    ] {
        assert!(filter(&json).ranges(&field).is_none(), "{json}");
    }
}
