//! A seeded simulation of the operator. The controller loops, caches and clients are the production code. Only the clock, the API
//! server and the regions are replaced.
//!
//! - `cluster`, `api_server`, `controllers`: Kubernetes objects, their HTTP API, and the built-in controllers
//! - `regions`, `admin_api`: the store, and its HTTP API
//! - `edits`, `faults`: the random inputs; `schedule`: the phases of one run; `scripted`: runs with fixed inputs
//! - `retention`, `revocation`, `readiness`: the invariants
//!
//! `ATOLL_OPERATOR_SEEDS=7` runs one seed and prints its trace. `ATOLL_OPERATOR_SEEDS=0..500` runs a range.

mod admin_api;
mod api_server;
mod cluster;
mod controllers;
mod edits;
mod faults;
mod readiness;
mod regions;
mod retention;
mod revocation;
mod schedule;
mod scripted;
mod world;

use std::collections::BTreeSet;

const SEEDS: u32 = 16;

/// The default seeds must reach each of these, or an invariant would hold only because nothing tests it.
const OUTCOMES: [&str; 17] = [
    "event Dropped",
    "event DropSkipped",
    "drop during a partition",
    "drop with a lost response",
    "recreated Collection is Ready",
    "crash during a reconcile",
    "version conflict",
    "concurrent user versions",
    "revocation in a stalled store",
    "status names a region",
    "token rotated",
    "supplied token published",
    "region added again",
    "deletion guard",
    "volumes retained",
    "volumes deleted",
    "namespace deleted",
];

#[test]
fn retained_data_survives_revocations_arrive_and_ready_is_never_early() {
    let seeds = match std::env::var("ATOLL_OPERATOR_SEEDS") {
        Err(_) => 0..atoll_dice::cases(SEEDS),
        Ok(text) => {
            let number = |text: &str| {
                text.parse::<u32>()
                    .expect("ATOLL_OPERATOR_SEEDS must be N or N..M")
            };
            match text.split_once("..") {
                Some((first, end)) => number(first)..number(end),
                None => number(&text)..number(&text) + 1,
            }
        }
    };
    let (mut reached, mut failures) = (BTreeSet::new(), Vec::new());
    for seed in seeds.clone() {
        let log = schedule::run(seed.into());
        if seeds.len() == 1 {
            println!("{}", log.lines.join("\n"));
        }
        println!("seed {seed} reached {:?}", log.outcomes);
        reached.extend(log.outcomes);
        failures.extend(
            log.violation
                .map(|violation| format!("ATOLL_OPERATOR_SEEDS={seed}: {violation}")),
        );
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    if seeds.start == 0 && seeds.end >= SEEDS {
        let missed = Vec::from_iter(
            OUTCOMES
                .iter()
                .filter(|outcome| !reached.contains(**outcome)),
        );
        assert!(missed.is_empty(), "no seed reached {missed:?}");
    }
}
