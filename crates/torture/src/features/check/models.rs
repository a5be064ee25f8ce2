//! What reads may return for counters, unique values, expiry, drops and unauthorized writes.

use std::collections::BTreeMap;

use serde_json::Value;

use super::Key;
use crate::features::{DROPPING_REGION, Operation, Request, TTL_MS};

/// Allows for rounding, and for drift between the wall clock and the run's monotonic clock.
const CLOCK_TOLERANCE_MS: u64 = 250;
/// A drop without a response is assumed to take effect within this time or never. No fault lasts as long.
const IN_FLIGHT_MS: u64 = 180_000;

/// A counter is never negative, and ends as the acknowledged amounts plus some with unknown outcome, each once.
pub(super) fn counter(key: &Key) -> Vec<String> {
    let (mut low, mut high) = (0, 0);
    for write in key.writes.iter().filter(|write| !write.is_rejected()) {
        if let Request::Add(amount) = write.request {
            let certain = if write.result().is_some() { amount } else { 0 };
            low += amount.min(certain);
            high += amount.max(certain);
        }
    }
    let violation = |(read, value): &(Operation, Value)| {
        let number = match value {
            Value::Null => Some(0),
            Value::String(text) => text.parse().ok(),
            other => other.as_i64(),
        };
        match number {
            None | Some(..0) => Some(format!("{read} is negative or not a number")),
            Some(number) if read.is_final_state() && !(low..=high).contains(&number) => Some(
                format!("{read}, but the responses add up to between {low} and {high}"),
            ),
            Some(_) => None,
        }
    };
    key.reads.iter().filter_map(violation).collect()
}

/// No two keys hold the same value. Keys are never deleted, so the final state shows every duplicate.
pub(super) fn unique<'a>(keys: impl Iterator<Item = &'a Key>) -> Vec<String> {
    let mut holders = BTreeMap::new();
    let mut violations = Vec::new();
    for key in keys {
        if let (Some(write), Some((_, value))) = (key.writes.first(), key.reads.last())
            && !value.is_null()
            && let Some(other) = holders.insert(value.to_string(), write)
        {
            violations.push(format!("two keys hold {value}: {other} and {write}"));
        }
    }
    violations
}

/// A key is visible until its time to live ends, and never afterwards.
pub(super) fn expiry(key: &Key) -> Vec<String> {
    written_once(
        key,
        |write, read| read.answered_ms + CLOCK_TOLERANCE_MS < write.sent_ms + TTL_MS,
        |write, read| {
            (read.sent_ms > write.answered_ms + TTL_MS + CLOCK_TOLERANCE_MS)
                .then(|| "its expiry".to_owned())
        },
    )
}

/// A drop removes the earlier writes of all regions, and no later write of its own region.
pub(super) fn dropped(key: &Key, drops: &[&Operation]) -> Vec<String> {
    let must_exist = |write: &Operation, read: &Operation| {
        drops.iter().all(|drop| {
            let is_earlier =
                drop.precedes(write) || drop.answered_ms + IN_FLIGHT_MS < write.sent_ms;
            drop.is_rejected()
                || read.precedes(drop)
                || (is_earlier && write.region == DROPPING_REGION)
        })
    };
    written_once(key, must_exist, |write, read| {
        let has_all_drops = read.region == DROPPING_REGION || read.is_final_state();
        let drop = drops
            .iter()
            .find(|drop| has_all_drops && write.precedes(drop) && drop.precedes(read));
        drop.map(ToString::to_string)
    })
}

/// A write without permission is neither acknowledged nor stored.
pub(super) fn denied(key: &Key) -> Vec<String> {
    let is_stored = key.reads.iter().any(|(_, value)| !value.is_null());
    let accepted = key
        .writes
        .iter()
        .filter(|write| is_stored || write.result().is_some());
    accepted
        .map(|write| format!("accepted without permission: {write}"))
        .collect()
}

/// Checks a key that has one write, and is read in the writer's region or after convergence. Both functions take
/// the acknowledged write and a later read.
fn written_once(
    key: &Key,
    must_exist: impl Fn(&Operation, &Operation) -> bool,
    removed_by: impl Fn(&Operation, &Operation) -> Option<String>,
) -> Vec<String> {
    let violation = |(read, value): &(Operation, Value)| {
        let write = key.writes.first()?;
        if value.is_null() {
            return (write.precedes(read) && must_exist(write, read))
                .then(|| format!("{read} lost {write}"));
        }
        if write.is_rejected() || write.request != Request::Put(value.clone()) {
            return Some(format!("{read} is not explained by {write}"));
        }
        let cause = removed_by(write, read).filter(|_| write.precedes(read))?;
        Some(format!("{read} returned {write} after {cause}"))
    };
    key.reads.iter().filter_map(violation).collect()
}
