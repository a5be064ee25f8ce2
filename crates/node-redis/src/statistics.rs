//! The counters behind `INFO`. They count since the node started, or since `CONFIG RESETSTAT`.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use atoll_core::CollectionName;
use atoll_core::types::mixed::COMMANDS;
use atoll_node_data::{Data, DataError};

/// Clients send `INFO` when they connect, so it waits only briefly for a scan of the expiry index.
const SCAN_WAIT: Duration = Duration::from_millis(500);
/// A scan's result is reused for one second per so many keys.
const SCANNED_PER_SECOND: u64 = 10_000;

#[derive(Default)]
pub(crate) struct Counter(AtomicU64);

#[derive(Default)]
pub(crate) struct Traffic {
    pub(crate) input_bytes: Counter,
    pub(crate) output_bytes: Counter,
}

#[derive(Default)]
pub(crate) struct Statistics {
    pub(crate) accepted: Counter,
    pub(crate) rejected: Counter,
    pub(crate) errors: Counter,
    pub(crate) hits: Counter,
    pub(crate) misses: Counter,
    pub(crate) traffic: Arc<Traffic>,
    commands: BTreeMap<&'static str, Calls>,
    scan: watch::Sender<Scan>,
}

#[derive(Default)]
struct Calls {
    count: Counter,
    failed: Counter,
    microseconds: Counter,
}

/// The keys of a collection that have a TTL.
#[derive(Clone, Copy, Default)]
pub(crate) struct Expiring {
    pub(crate) count: u64,
    pub(crate) total_ttl_ms: u128,
}

#[derive(Default)]
struct Scan {
    is_running: bool,
    valid_until: Option<Instant>,
    found: BTreeMap<CollectionName, Expiring>,
}

impl Counter {
    pub(crate) fn add(&self, amount: u64) {
        self.0.fetch_add(amount, Ordering::Relaxed);
    }

    pub(crate) fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

impl Statistics {
    pub(crate) fn new() -> Statistics {
        let commands = COMMANDS
            .iter()
            .map(|command| (command.name, Calls::default()));
        Statistics {
            commands: commands.collect(),
            ..Statistics::default()
        }
    }

    pub(crate) fn record(&self, command: &str, took: Duration, reply: &[u8]) {
        if let Some(calls) = self.commands.get(command) {
            calls.count.add(1);
            calls.failed.add(reply.starts_with(b"-").into());
            calls
                .microseconds
                .add(took.as_micros().try_into().unwrap_or(0));
        }
        match (command, reply) {
            (_, [b'-', ..]) => self.errors.add(1),
            (
                "get" | "getdel" | "getex" | "hgetall",
                [b'_', ..] | [b'$', b'-', ..] | [b'*' | b'%', b'0', ..],
            ) => self.misses.add(1),
            ("get" | "getdel" | "getex" | "hgetall", [b'$' | b'*' | b'%', ..]) => self.hits.add(1),
            _ => {}
        }
    }

    pub(crate) fn reset(&self) {
        let Statistics {
            accepted,
            rejected,
            errors,
            hits,
            misses,
            traffic,
            commands,
            scan: _,
        } = self;
        let totals = [
            accepted,
            rejected,
            errors,
            hits,
            misses,
            &traffic.input_bytes,
            &traffic.output_bytes,
        ];
        let of_commands = commands
            .values()
            .flat_map(|calls| [&calls.count, &calls.failed, &calls.microseconds]);
        for counter in of_commands.chain(totals) {
            counter.0.store(0, Ordering::Relaxed);
        }
    }

    pub(crate) fn command_count(&self) -> u64 {
        self.commands.values().map(|calls| calls.count.get()).sum()
    }

    /// The section `Commandstats`.
    pub(crate) fn command_lines(&self) -> String {
        let mut lines = String::new();
        for (name, calls) in &self.commands {
            let [count, failed, usec] =
                [&calls.count, &calls.failed, &calls.microseconds].map(Counter::get);
            if count > 0 {
                let mean = usec as f64 / count as f64;
                let _ = writeln!(
                    lines,
                    "cmdstat_{name}:calls={count},usec={usec},usec_per_call={mean:.2},rejected_calls=0,failed_calls={failed}"
                );
            }
        }
        lines
    }

    /// The result of the latest complete scan. At most one scan runs at a time.
    pub(crate) async fn expiring(&self, data: &Data) -> BTreeMap<CollectionName, Expiring> {
        let starts = self.scan.send_if_modified(|scan| {
            scan.valid_until.is_none_or(|until| until <= Instant::now())
                && !std::mem::replace(&mut scan.is_running, true)
        });
        if starts {
            let (reader, scan) = (data.clone(), self.scan.clone());
            data.spawn(async move {
                match count_expiring(&reader).await {
                    Ok(result) => scan.send_modify(|scan| *scan = result),
                    Err(_) => scan.send_modify(|scan| scan.is_running = false),
                }
            });
        }
        let mut scan = self.scan.subscribe();
        let _ = timeout(SCAN_WAIT, scan.wait_for(|scan| !scan.is_running)).await;
        self.scan.borrow().found.clone()
    }
}

async fn count_expiring(data: &Data) -> Result<Scan, DataError> {
    let (now_ms, mut cursor) = (data.expiry_time_ms(), Vec::new());
    let (mut scan, mut count) = (Scan::default(), 0);
    loop {
        let page = data
            .expiring_keys(now_ms + 1..u64::MAX, &mut cursor)
            .await?;
        if page.is_empty() {
            scan.valid_until =
                Some(Instant::now() + Duration::from_secs(count / SCANNED_PER_SECOND));
            return Ok(scan);
        }
        count += page.len() as u64;
        for (at_ms, root) in page {
            let expiring = scan.found.entry(root.collection).or_default();
            expiring.count += 1;
            expiring.total_ttl_ms += u128::from(at_ms - now_ms);
        }
    }
}
