//! What each type takes, and what it refuses.

use bytes::Bytes;
use serde_json::json;

use super::counter::CounterOps;
use super::map::MapOps;
use super::set::SetOps;
use super::*;
use crate::content::Value;
use crate::intent::PARTS_MAX;

fn action(ops: &str) -> Action {
    Action::Ops(ops.to_owned().into())
}

fn map(ops: &str) -> MapOps {
    map::Map::parse(&action(ops)).unwrap()
}

#[test]
fn counter_and_set_operations_are_read() {
    let counter = |reset, increment| CounterOps {
        reset,
        increment,
        is_oversized: false,
    };
    let table = [
        (r#"{"increment": 3}"#, counter(false, 3)),
        (r#"{"increment": -3}"#, counter(false, -3)),
        (r#"{"decrement": 3}"#, counter(false, -3)),
        (r#"{"reset": true}"#, counter(true, 0)),
        (r#"{"increment": 1, "reset": true}"#, counter(true, 1)),
    ];
    for (ops, expected) in table {
        assert_eq!(
            counter::Counter::parse(&action(ops)).unwrap(),
            expected,
            "{ops}"
        );
    }
    let set = |add, remove| SetOps { add, remove };
    let table = [
        (
            r#"{"add": ["a", 1]}"#,
            set(vec![json!("a"), json!(1)], vec![]),
        ),
        (
            r#"{"remove": [{"a": 1}]}"#,
            set(vec![], vec![json!({"a": 1})]),
        ),
        (
            r#"{"add": [], "remove": ["x"]}"#,
            set(vec![], vec![json!("x")]),
        ),
    ];
    for (ops, expected) in table {
        assert_eq!(set::Set::parse(&action(ops)).unwrap(), expected, "{ops}");
    }
}

#[test]
fn map_operations_are_read_by_field() {
    assert_eq!(
        map(
            r#"{"put": {"name": "x"}, "increment": {"n": -2}, "add": {"tags": [1]}, "remove": {"old": ["y"]}}"#
        ),
        MapOps {
            remove: vec![],
            put: vec![("name".into(), json!("x"))],
            increment: vec![("n".into(), -2)],
            add: vec![("tags".into(), vec![json!(1)])],
            remove_from: vec![("old".into(), vec![json!("y")])],
            is_oversized: false,
        }
    );
    assert_eq!(map(r#"{"remove": ["a", "b"]}"#).remove, ["a", "b"]);
}

/// Each with a word that the refusal says.
#[test]
fn operations_that_make_no_sense_are_refused_by_name() {
    use DataType::{Counter, Document, Map, Register, Set};
    let table = [
        (Counter, "", "not JSON"),
        (Counter, "{\"increment\": 1", "not JSON"),
        (Counter, "[1]", "object"),
        (Counter, "{}", "no operation"),
        (Counter, r#"{"oversized": true}"#, "no operation"),
        (Counter, r#"{"increment": 1.5}"#, "64-bit integer"),
        (Counter, r#"{"increment": "1"}"#, "64-bit integer"),
        (
            Counter,
            r#"{"increment": 9223372036854775808}"#,
            "64-bit integer",
        ),
        (
            Counter,
            r#"{"decrement": -9223372036854775808}"#,
            "out of range",
        ),
        (Counter, r#"{"reset": false}"#, "reset must be true"),
        (Counter, r#"{"increment": 1, "decrement": 1}"#, "not both"),
        (Counter, r#"{"add": ["a"]}"#, "no operation \"add\""),
        (Set, r#"{"add": "a"}"#, "array of elements"),
        (
            Set,
            r#"{"add": ["a"], "remove": ["b", "a"]}"#,
            "both added and removed",
        ),
        (
            Set,
            r#"{"add": [{"a": 1, "b": 2}], "remove": [{"b": 2, "a": 1}]}"#,
            "both added and removed",
        ),
        (Set, r#"{"increment": 1}"#, "no operation \"increment\""),
        (Map, r#"{"put": ["a"]}"#, "object keyed by field"),
        (Map, r#"{"remove": "a"}"#, "object keyed by field"),
        (Map, r#"{"remove": [1]}"#, "field names"),
        (Map, r#"{"increment": {"a": "1"}}"#, "64-bit integer"),
        (Map, r#"{"add": {"a": 1}}"#, "array of elements"),
        (Map, r#"{"replace": {}}"#, "no operation \"replace\""),
        (
            Map,
            r#"{"put": {"f": 1}, "increment": {"f": 1}}"#,
            "one kind",
        ),
        (
            Map,
            r#"{"increment": {"f": 1}, "add": {"f": [1]}}"#,
            "one kind",
        ),
        (
            Map,
            r#"{"add": {"f": [1]}, "remove": {"f": [1]}}"#,
            "both added and removed",
        ),
        (
            Register,
            r#"{"increment": 1}"#,
            "does not support POST …/ops",
        ),
        (
            Document,
            r#"{"increment": 1}"#,
            "does not support POST …/ops",
        ),
    ];
    for (data_type, ops, says) in table {
        let refused = action(ops).check(data_type).unwrap_err().to_string();
        assert!(
            refused.contains(says),
            "{} {ops}: {refused}",
            data_type.name()
        );
    }
    let many = format!("{{\"add\": [{}0]}}", "0,".repeat(PARTS_MAX));
    let refused = action(&many).check(Set);
    assert!(
        matches!(refused, Err(Rejection::TooLarge(_))),
        "{refused:?}"
    );
}

#[test]
fn each_type_takes_its_own_actions() {
    let json = |text: &'static str| Action::Put(Value::json(text));
    let picture = Action::Put(Value {
        media: Some("image/png".into()),
        data: Bytes::from_static(b"\x89"),
    });
    let table = [
        (json("1"), "Register"),
        (picture, "Register"),
        (json("{}"), "Register Document"),
        (Action::Patch("{}".into()), "Document"),
        (Action::Ops(r#"{"increment": 1}"#.into()), "Counter"),
        (Action::Ops(r#"{"add": [1]}"#.into()), "Set"),
        (Action::Ops(r#"{"add": {"f": [1]}}"#.into()), "Map"),
        (Action::Delete, "Register Document Counter Set Map"),
        (json("{"), ""),
    ];
    for (action, taken_by) in table {
        for data_type in DataType::OF_KEYS {
            let is_taken = taken_by.split(' ').any(|name| name == data_type.name());
            let name = data_type.name();
            assert_eq!(
                action.check(data_type).is_ok(),
                is_taken,
                "{action:?} on a {name}"
            );
        }
    }
}
