//! The client of one workload in one region. It sends one request at a time, and records every attempt.

use std::sync::atomic::Ordering;

use atoll_dice::Dice;
use http::Method;
use serde_json::{Map, json};

use super::{DROPPING_REGION, Operation, Request, Workload, redis};
use crate::call::{Call, Reply};
use crate::clients::Floor;
use crate::cluster::Node;
use crate::history::Answer;
use crate::shape::region_name;
use crate::{settle, users};

/// Feature clients are many and their requests are costly, so they pause this many times longer than the others.
const PAUSE_FACTOR: u32 = 20;
/// Clients move to new keys this often, so that a few unknown outcomes cannot explain every later result.
const KEY_PERIOD_MS: u64 = 20_000;

pub(crate) struct FeatureClient {
    floor: Floor,
    workload: Workload,
    region: usize,
    dice: Dice,
    /// Makes values, new keys and idempotency keys unique.
    writes: u64,
}

impl FeatureClient {
    pub(crate) fn new(floor: Floor, workload: Workload, region: usize, seed: u64) -> FeatureClient {
        FeatureClient {
            floor,
            workload,
            region,
            dice: Dice::new(seed),
            writes: 0,
        }
    }

    pub(crate) async fn run(mut self) {
        while !self.floor.stop.load(Ordering::Relaxed) {
            let (key, request) = self.draw();
            let (sent_ms, was_checkable) = (self.floor.now_ms(), self.is_checkable());
            let attempts = self.send(&key, &request).await;
            if was_checkable && self.is_checkable() {
                self.floor.operations.record(Operation {
                    workload: self.workload,
                    region: self.region,
                    key,
                    request,
                    sent_ms,
                    answered_ms: self.floor.now_ms(),
                    attempts,
                });
            }
            tokio::time::sleep(self.floor.pause * PAUSE_FACTOR).await;
        }
    }

    /// Expiry follows the nodes' clocks, so it cannot be checked against ours while one of them is wrong.
    fn is_checkable(&self) -> bool {
        self.workload != Workload::Expiry
            || self.floor.now_ms() >= self.floor.clocks_wrong_until_ms.load(Ordering::Relaxed)
    }

    fn id(&self, write: u64) -> String {
        format!("{}-{write}", region_name(self.region))
    }

    fn draw(&mut self) -> (String, Request) {
        let period = self.floor.now_ms() / KEY_PERIOD_MS;
        let reads = self.dice.one_in(2);
        let write_only = matches!(
            self.workload,
            Workload::Unique | Workload::Retries | Workload::Access
        );
        self.writes += u64::from(!reads || write_only);
        let id = self.id(self.writes);
        let or_read = |write| if reads { Request::Get } else { write };
        let put = Request::Put(json!(id));
        match self.workload {
            Workload::Majority => (format!("k{period}"), or_read(put)),
            Workload::Home => {
                let home = region_name(self.dice.index(self.floor.cluster.shape.regions));
                (format!("{home}-{period}"), or_read(put))
            }
            // All regions compete for the seat of the current second.
            Workload::Unique => (
                id,
                Request::Put(json!({"seat": self.floor.now_ms() / 1000})),
            ),
            // Demand exceeds supply, so the counter stays near its minimum.
            Workload::Stock => (
                format!("k{period}"),
                or_read(Request::Add(*self.dice.pick(&[6, -1, -2, -3, -4]))),
            ),
            Workload::Retries => (format!("k{period}"), Request::Add(1)),
            Workload::Drops if self.region == DROPPING_REGION && self.dice.one_in(16) => {
                (String::new(), Request::Drop)
            }
            Workload::Expiry | Workload::Drops if reads => {
                let recent = self.writes.saturating_sub(self.dice.below(10));
                (self.id(recent), Request::Get)
            }
            Workload::Expiry | Workload::Drops | Workload::Access => (id, put),
            Workload::Redis if self.dice.one_in(3) => (format!("count-{period}"), Request::Add(1)),
            // Only this region uses the key, so it is linearizable.
            Workload::Redis => (self.id(period), or_read(put)),
        }
    }

    async fn send(&mut self, key: &str, request: &Request) -> Vec<Reply> {
        let cluster = &self.floor.cluster;
        let node = self.dice.pick(cluster.nodes_of(self.region));
        let collection = self.workload.collection();
        let call = match request {
            Request::Put(value) => Call::put(collection, key, value),
            Request::Add(amount) => Call::add(collection, key, *amount),
            Request::Get | Request::FinalState => Call::get(collection, key),
            Request::Drop => Call::new(
                Method::DELETE,
                format!("/v1/admin/collections/{collection}?keepDeclared=true"),
            ),
        };
        let reply = match self.workload {
            Workload::Majority | Workload::Home if *request == Request::Get => {
                call.header("atoll-consistency", "home").send(node).await
            }
            Workload::Majority | Workload::Home | Workload::Unique | Workload::Retries => {
                let call = call.header(
                    "idempotency-key",
                    &format!("{collection}-{}", self.id(self.writes)),
                );
                let first = call.send(node).await;
                // Some successful writes are retried too, as if the response had been lost.
                if matches!(first.answer, Answer::Ok(_)) && !self.dice.one_in(3) {
                    return vec![first];
                }
                let regions = cluster.shape.regions;
                let other = (self.region + 1 + self.dice.index(regions - 1)) % regions;
                return vec![
                    first,
                    call.send(self.dice.pick(cluster.nodes_of(other))).await,
                ];
            }
            Workload::Stock | Workload::Expiry | Workload::Drops => call.send(node).await,
            Workload::Access => {
                call.by(*self
                    .dice
                    .pick(&[None, Some(users::READER), Some(users::REMOVED)]))
                    .send(node)
                    .await
            }
            Workload::Redis => redis::send(node, &redis_command(key, request)).await,
        };
        vec![reply]
    }
}

fn redis_command(key: &str, request: &Request) -> String {
    match request {
        Request::Put(value) => format!("SET {key} {}", value.as_str().unwrap_or_default()),
        Request::Add(amount) => format!("INCRBY {key} {amount}"),
        Request::Get | Request::FinalState => format!("GET {key}"),
        Request::Drop => "FLUSHDB".to_owned(),
    }
}

/// Records what a node holds for each workload. The store must have converged.
pub(crate) async fn record_final_state(floor: &Floor, node: &Node) -> anyhow::Result<()> {
    for workload in Workload::ALL {
        let sent_ms = floor.now_ms();
        let mut state = Map::new();
        for mut held in settle::keys(&node.reader, &[workload.collection()]).await? {
            let value = held.values.pop().unwrap_or_default();
            // HTTP shows a Redis string as {"string": …}.
            state.insert(held.name.key, value.get("string").cloned().unwrap_or(value));
        }
        floor.operations.record(Operation {
            workload,
            region: node.id.region,
            key: String::new(),
            request: Request::FinalState,
            sent_ms,
            answered_ms: floor.now_ms(),
            attempts: vec![Reply {
                node: node.id.name(),
                status: Some(200),
                answer: Answer::Ok(state.into()),
            }],
        });
    }
    Ok(())
}
