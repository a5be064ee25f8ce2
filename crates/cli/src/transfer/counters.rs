//! Imports counters that concurrent increments have taken beyond 64 bits, as several increments in one batch.
//!
//! Until then, such a sum travels in `increment` as a string, because a JSON number would be rounded.

use atoll_api::http::{BatchItem, RawJson, oversized};
use serde_json::{Value, json};

/// The argument of `increment` for a sum. `None` if no counter can have this value.
pub(super) fn amount(digits: &str) -> Option<Value> {
    if let Ok(number) = serde_json::from_str::<i64>(digits) {
        return Some(Value::from(number));
    }
    wide(digits).map(|_| Value::from(digits))
}

/// Reduces the increments of `write` to 64 bits, and returns the writes that add the rest.
pub(super) fn take_excess(write: &mut BatchItem) -> Option<Vec<BatchItem>> {
    let text = write
        .ops
        .as_ref()
        .filter(|ops| ops.get().contains("\"increment\""))?;
    let mut operations: Value = text.value().ok()?;
    let mut increments: Vec<Value> = Vec::new();
    match operations.get_mut("increment")? {
        Value::Object(fields) => {
            for (name, sum) in fields {
                for step in take_steps(sum) {
                    increments.push(Value::from_iter([(name.clone(), step)]));
                }
            }
        }
        sum => increments.extend(take_steps(sum)),
    }
    if increments.is_empty() {
        return None;
    }
    let mut excess = Vec::new();
    for increment in increments {
        let mut step = write.clone();
        step.ops =
            Some(RawJson::try_from(&json!({"increment": increment, "oversized": true})).ok()?);
        excess.push(step);
    }
    write.ops = Some(RawJson::try_from(&operations).ok()?);
    Some(excess)
}

/// Leaves one whole step in `amount`, and returns the other terms of its sum.
fn take_steps(amount: &mut Value) -> Vec<Value> {
    let Some(mut terms) = amount.as_str().and_then(wide) else {
        return Vec::new();
    };
    *amount = Value::from(terms.remove(0));
    terms.into_iter().map(Value::from).collect()
}

/// The terms of a sum beyond 64 bits.
fn wide(digits: &str) -> Option<Vec<i64>> {
    oversized::counter_terms(digits.parse().ok()?).filter(|terms| terms.len() > 1)
}
