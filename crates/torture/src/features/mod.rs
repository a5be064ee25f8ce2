//! Workloads for homes, consensus, constraints, expiry, drops, retries, authentication and Redis, and their history.

pub(crate) mod check;
pub(crate) mod client;
mod redis;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::call::Reply;
use crate::history::Answer;

/// The time to live of the keys of [`Workload::Expiry`].
const TTL_MS: u64 = 4000;
/// Only this region drops, so that its own writes are ordered with all drops.
const DROPPING_REGION: usize = 1;

/// Each workload has a collection, and a client in every region.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Workload {
    Majority,
    Home,
    Unique,
    Stock,
    Retries,
    Expiry,
    Drops,
    Access,
    Redis,
}

/// A request with all of its attempts. Times count from the start of the run.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Operation {
    pub(crate) workload: Workload,
    /// The region of the first attempt.
    region: usize,
    key: String,
    request: Request,
    sent_ms: u64,
    answered_ms: u64,
    attempts: Vec<Reply>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Request {
    Put(Value),
    Add(i64),
    Get,
    Drop,
    /// One node's keys and values after convergence, as an object.
    FinalState,
}

impl Workload {
    pub(crate) const ALL: [Workload; 9] = [
        Workload::Majority,
        Workload::Home,
        Workload::Unique,
        Workload::Stock,
        Workload::Retries,
        Workload::Expiry,
        Workload::Drops,
        Workload::Access,
        Workload::Redis,
    ];

    pub(crate) fn collection(self) -> &'static str {
        match self {
            Workload::Majority => "majority",
            Workload::Home => "home",
            Workload::Unique => "unique",
            Workload::Stock => "stock",
            Workload::Retries => "retries",
            Workload::Expiry => "expiry",
            Workload::Drops => "drops",
            Workload::Access => "access",
            Workload::Redis => "redis",
        }
    }

    pub(crate) fn declared(self) -> Value {
        let mut spec = match self {
            Workload::Majority => json!({"type": "Register", "writes": {"at": "Majority"}}),
            Workload::Home => {
                json!({"type": "Register", "writes": {"at": "Home", "home": {"by": "Prefix"}}})
            }
            Workload::Unique => json!({
                "type": "Document",
                "writes": {"at": "Majority"},
                "fields": [{"path": "/seat", "unique": true}],
            }),
            Workload::Stock => json!({"type": "Counter", "min": 0}),
            Workload::Retries => json!({"type": "Counter"}),
            Workload::Expiry => json!({"type": "Register", "expiresAfter": format!("{TTL_MS}ms")}),
            Workload::Drops | Workload::Access => json!({"type": "Register"}),
            Workload::Redis => json!({"type": "Mixed"}),
        };
        spec["name"] = self.collection().into();
        spec
    }

    /// Whether the collection stays the same once the clients have stopped.
    pub(crate) fn is_stable(self) -> bool {
        self != Workload::Expiry
    }
}

impl Operation {
    /// The first successful response.
    pub(crate) fn result(&self) -> Option<&Value> {
        self.attempts
            .iter()
            .find_map(|attempt| match &attempt.answer {
                Answer::Ok(value) => Some(value),
                Answer::Refused(_) | Answer::Unknown(_) => None,
            })
    }

    pub(crate) fn is_final_state(&self) -> bool {
        self.request == Request::FinalState
    }

    /// A rejected retry says nothing about an earlier attempt.
    fn is_rejected(&self) -> bool {
        self.attempts
            .iter()
            .all(|attempt| matches!(attempt.answer, Answer::Refused(_)))
    }

    /// Whether it succeeded before the other operation was sent.
    fn precedes(&self, other: &Operation) -> bool {
        self.result().is_some() && self.answered_ms < other.sent_ms
    }
}

impl std::fmt::Display for Operation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (request, attempts) = (json!(self.request), json!(self.attempts));
        let Operation {
            key,
            sent_ms,
            answered_ms,
            ..
        } = self;
        write!(
            f,
            "{request} on {}/{key} at {sent_ms}..{answered_ms} ms {attempts}",
            self.workload.collection()
        )
    }
}
