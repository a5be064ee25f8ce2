//! Checks the history of the feature workloads against the documented guarantees. Pure.

mod linearizable;
mod models;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use serde_json::Value;

use super::{Operation, Request, Workload};
use crate::call::Reply;
use crate::check::Fault;
use crate::history::Answer;

/// The history of one key.
#[derive(Default)]
struct Key {
    writes: Vec<Operation>,
    /// Successful reads, followed by the key's part of the final state.
    reads: Vec<(Operation, Value)>,
}

pub(crate) fn check(history: &[Operation]) -> Vec<Fault> {
    let mut violations = Vec::new();
    for workload in Workload::ALL {
        let operations = Vec::from_iter(
            history
                .iter()
                .filter(|operation| operation.workload == workload),
        );
        let found = [
            responses(workload, &operations),
            equal(workload, &operations),
            guarantees(workload, &operations),
        ];
        violations.extend(found.into_iter().flatten().map(|what| Fault {
            check: workload.collection(),
            what,
        }));
    }
    violations
}

fn guarantees(workload: Workload, operations: &[&Operation]) -> Vec<String> {
    let keys = by_key(operations);
    let each = |check: &dyn Fn(&Key) -> Vec<String>| Vec::from_iter(keys.values().flat_map(check));
    match workload {
        Workload::Majority | Workload::Home => each(&linearizable::check),
        Workload::Unique => [each(&linearizable::check), models::unique(keys.values())].concat(),
        Workload::Stock | Workload::Retries => each(&models::counter),
        Workload::Expiry => each(&models::expiry),
        Workload::Drops => {
            let drops = Vec::from_iter(
                operations
                    .iter()
                    .copied()
                    .filter(|operation| operation.request == Request::Drop),
            );
            each(&|key| models::dropped(key, &drops))
        }
        Workload::Access => each(&models::denied),
        Workload::Redis => each(
            &|key| match key.writes.first().map(|write| &write.request) {
                Some(Request::Add(_)) => models::counter(key),
                _ => linearizable::check(key),
            },
        ),
    }
}

fn by_key<'a>(operations: &[&'a Operation]) -> BTreeMap<&'a str, Key> {
    let mut keys: BTreeMap<&str, Key> = BTreeMap::new();
    for &operation in operations {
        match (&operation.request, operation.result()) {
            (Request::Put(_) | Request::Add(_), _) => keys
                .entry(&operation.key)
                .or_default()
                .writes
                .push(operation.clone()),
            (Request::Get, Some(value)) => keys
                .entry(&operation.key)
                .or_default()
                .reads
                .push((operation.clone(), value.clone())),
            (Request::Get | Request::Drop | Request::FinalState, _) => {}
        }
    }
    if let Some((listing, state)) = final_states(operations).first() {
        for (name, key) in &mut keys {
            let value = state[name].clone();
            let reply = Reply {
                node: listing.attempts[0].node.clone(),
                status: None,
                answer: Answer::Ok(value.clone()),
            };
            let read = Operation {
                key: (*name).to_owned(),
                request: Request::FinalState,
                attempts: vec![reply],
                ..**listing
            };
            key.reads.push((read, value));
        }
    }
    keys
}

fn final_states<'a>(operations: &[&'a Operation]) -> Vec<(&'a Operation, &'a Value)> {
    let listings = operations
        .iter()
        .filter(|operation| operation.is_final_state());
    listings
        .filter_map(|listing| Some((*listing, listing.result()?)))
        .collect()
}

/// All nodes end with the same data.
fn equal(workload: Workload, operations: &[&Operation]) -> Vec<String> {
    let states = final_states(operations);
    let Some((first, expected)) = states.first().filter(|_| workload.is_stable()) else {
        return Vec::new();
    };
    let difference = |(other, found): &(&Operation, &Value)| {
        let mut keys = expected
            .as_object()?
            .keys()
            .chain(found.as_object()?.keys());
        let key = keys.find(|key| expected[key] != found[key])?;
        let (first, other) = (&first.attempts[0].node, &other.attempts[0].node);
        Some(format!(
            "{key} ends as {} at {first}, and as {} at {other}",
            expected[key], found[key]
        ))
    };
    states.iter().filter_map(difference).collect()
}

/// No fault explains a response such as 400 or 500, and a workload whose writes never got through has checked nothing.
fn responses(workload: Workload, operations: &[&Operation]) -> Vec<String> {
    let expects_denial = workload == Workload::Access;
    let has_status = |operation: &Operation, statuses: &[u16]| {
        operation
            .attempts
            .iter()
            .filter_map(|attempt| attempt.status)
            .any(|status| statuses.contains(&status))
    };
    let is_denied = |operation: &Operation| has_status(operation, &[401, 403]);
    let unexpected = operations.iter().filter(|operation| {
        has_status(operation, &[400, 422, 500]) || (is_denied(operation) && !expects_denial)
    });
    let mut violations =
        Vec::from_iter(unexpected.map(|operation| format!("unexpected response: {operation}")));
    let mut writes = operations
        .iter()
        .filter(|operation| matches!(operation.request, Request::Put(_) | Request::Add(_)));
    // A short run has only a few writes, which can all meet a fault.
    if let Some(example) = writes.clone().nth(20)
        && !writes.any(|write| write.result().is_some() || is_denied(write))
    {
        violations.push(format!("every write failed, for example {example}"));
    }
    violations
}
