//! Each check accepts a legal history, and rejects a similar one that breaks the guarantee.

use serde_json::json;

use super::*;
use crate::features::DROPPING_REGION;

/// Takes 10 ms, on the key `k`.
fn operation(sent_ms: u64, request: Request, result: Value) -> Operation {
    Operation {
        workload: Workload::Majority,
        region: DROPPING_REGION,
        key: "k".into(),
        request,
        sent_ms,
        answered_ms: sent_ms + 10,
        attempts: vec![Reply {
            node: "us-0".into(),
            status: None,
            answer: Answer::Ok(result),
        }],
    }
}

fn put(at: u64, value: &str) -> Operation {
    operation(at, Request::Put(value.into()), Value::Null)
}

fn add(amount: i64) -> Operation {
    operation(0, Request::Add(amount), Value::Null)
}

fn get(at: u64, value: impl Into<Value>) -> Operation {
    operation(at, Request::Get, value.into())
}

fn end(value: impl Into<Value>) -> Operation {
    operation(60_000, Request::FinalState, json!({"k": value.into()}))
}

fn unknown(mut operation: Operation) -> Operation {
    operation.attempts[0].answer = Answer::Unknown("timeout".into());
    operation
}

fn rejected(mut operation: Operation) -> Operation {
    operation.attempts[0].answer = Answer::Refused("NoLeader".into());
    operation
}

fn is_legal(workload: Workload, history: &[Operation]) -> bool {
    check(&Vec::from_iter(history.iter().map(|operation| Operation {
        workload,
        ..operation.clone()
    })))
    .is_empty()
}

#[test]
fn stale_lost_and_invented_values_are_not_linearizable() {
    for workload in [Workload::Majority, Workload::Home, Workload::Redis] {
        let legal = |history: &[Operation]| is_legal(workload, history);
        assert!(legal(&[
            put(0, "a"),
            put(5, "b"),
            get(8, ()),
            get(40, "a"),
            end("a")
        ]));
        assert!(!legal(&[put(0, "a"), put(5, "b"), get(40, "a"), end("b")]));
        assert!(!legal(&[put(0, "a"), put(20, "b"), get(40, "a")]));
        assert!(!legal(&[put(0, "a"), end(())]));
        assert!(!legal(&[get(0, "a"), put(20, "a")]));
        assert!(!legal(&[get(0, "a")]));
        assert!(!legal(&[rejected(put(0, "a")), end("a")]));
    }
}

#[test]
fn a_write_with_unknown_outcome_applies_at_any_later_time_but_once() {
    let legal = |history: &[Operation]| is_legal(Workload::Majority, history);
    let mut write = unknown(put(0, "a"));
    write.attempts.extend(rejected(put(0, "a")).attempts);
    assert!(legal(&[write.clone(), end(())]));
    assert!(legal(&[write.clone(), put(40, "b"), end("a")]));
    assert!(!legal(&[write, get(20, "a"), put(40, "b"), end("a")]));
}

#[test]
fn counters_count_each_write_once_and_are_never_negative() {
    for total in 0..8 {
        let history = [
            add(5),
            unknown(add(-1)),
            unknown(add(1)),
            rejected(add(-3)),
            end(total),
        ];
        assert_eq!(
            is_legal(Workload::Stock, &history),
            (4..=6).contains(&total)
        );
    }
    assert!(!is_legal(Workload::Stock, &[add(1), add(-2), end(-1)]));
    assert!(!is_legal(Workload::Stock, &[add(1), get(20, -1), end(1)]));
    assert!(!is_legal(Workload::Retries, &[add(1), end(2)]));
    assert!(is_legal(Workload::Redis, &[add(1), end("1")]));
    assert!(!is_legal(Workload::Redis, &[add(1), end(())]));
}

#[test]
fn a_unique_value_has_one_holder() {
    let second = Operation {
        key: "l".into(),
        ..put(0, "a")
    };
    let both = operation(100, Request::FinalState, json!({"k": "a", "l": "a"}));
    assert!(is_legal(
        Workload::Unique,
        &[put(0, "a"), unknown(second.clone()), end("a")]
    ));
    assert!(!is_legal(
        Workload::Unique,
        &[put(0, "a"), unknown(second.clone()), both]
    ));
    assert!(!is_legal(
        Workload::Unique,
        &[put(0, "a"), second, end("a")]
    ));
}

#[test]
fn keys_expire_neither_early_nor_late() {
    let legal = |read| is_legal(Workload::Expiry, &[put(0, "a"), read]);
    assert!(
        [get(3000, "a"), get(4000, "a"), get(4000, ()), end(())]
            .into_iter()
            .all(legal)
    );
    assert!(
        ![get(3000, ()), get(3000, "b"), get(5000, "a"), end("a")]
            .into_iter()
            .any(legal)
    );
}

#[test]
fn a_drop_removes_earlier_and_concurrent_writes_only() {
    let drop = || operation(100, Request::Drop, Value::Null);
    let remote = |operation| Operation {
        region: 0,
        ..operation
    };
    let legal = |history: &[Operation]| is_legal(Workload::Drops, history);
    assert!(legal(&[
        remote(put(0, "a")),
        drop(),
        remote(get(200, "a")),
        end(())
    ]));
    assert!(legal(&[drop(), remote(put(200, "a")), end(())]));
    assert!(legal(&[unknown(drop()), put(200, "a"), end(())]));
    assert!(!legal(&[remote(put(0, "a")), drop(), remote(end("a"))]));
    assert!(!legal(&[drop(), put(200, "a"), end(())]));
    assert!(!legal(&[put(0, "a"), rejected(drop()), end(())]));
}

#[test]
fn only_unauthorized_writes_are_denied() {
    let mut denied = [rejected(put(0, "a")), end(())];
    denied[0].attempts[0].status = Some(401);
    assert!(is_legal(Workload::Access, &denied));
    assert!(!is_legal(Workload::Home, &denied));
    assert!(!is_legal(Workload::Access, &[put(0, "a")]));
    assert!(!is_legal(
        Workload::Access,
        &[unknown(put(0, "a")), end("a")]
    ));
}

#[test]
fn nodes_must_end_equal() {
    assert!(!is_legal(
        Workload::Retries,
        &[unknown(add(1)), end(1), end(())]
    ));
}

#[test]
fn a_workload_that_never_succeeds_is_a_violation() {
    assert!(!is_legal(Workload::Retries, &vec![rejected(add(1)); 30]));
}
