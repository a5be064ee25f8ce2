//! What is counted where it happens: counters and histograms, made once.

use std::borrow::Borrow;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use opentelemetry::KeyValue;
use opentelemetry::metrics::{BoundCounter, BoundHistogram, Counter, Histogram, Meter};

use super::names::{MadeOnce, made_once};

/// Bounds for what takes from a tenth of a millisecond to a minute.
const SECONDS: [f64; 18] = [
    0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5,
    5.0, 10.0, 30.0, 60.0,
];
/// Bounds for what people may have to do.
const MINUTES: [f64; 14] = [
    0.001, 0.01, 0.1, 0.5, 1.0, 5.0, 10.0, 30.0, 60.0, 300.0, 900.0, 3600.0, 21600.0, 86400.0,
];

pub(super) struct Instruments {
    pub(super) conflicts: Counter<u64>,
    pub(super) writes_sent: Counter<u64>,
    pub(super) requests_relayed: Counter<u64>,
    pub(super) rights_asked: Counter<u64>,
    pub(super) round: Histogram<f64>,
    pub(super) merge_failures: Counter<u64>,
    pub(super) expired: Counter<u64>,
    pub(super) resolution: Histogram<f64>,
    /// Indexed by `EntryResult`, and keyed by link.
    pub(super) entries: [Counters<String>; 4],
    pub(super) visibility: Series<String>,
    pub(super) causal_wait: Series<String>,
    pub(super) rtt: Histogram<f64>,
    pub(super) commit: Histogram<f64>,
    pub(super) tls_refused: Counter<u64>,
    pub(super) live_update: Histogram<f64>,
    pub(super) redis: Series<[&'static str; 2]>,
    pub(super) redis_errors: Counter<u64>,
    pub(super) ephemeral: Counter<u64>,
    pub(super) access: Counters<[&'static str; 2]>,
    pub(super) request_duration: Series<(u16, &'static str, &'static str)>,
}

/// A histogram that every request or entry feeds. Its series are bound once, and found by a key that is cheaper than
/// their attributes.
pub(super) struct Series<K> {
    histogram: Histogram<f64>,
    bound: MadeOnce<K, BoundHistogram<f64>>,
}

impl<K: Ord> Series<K> {
    fn of(histogram: Histogram<f64>) -> Self {
        let bound = MadeOnce::default();
        Series { histogram, bound }
    }

    pub(super) fn record<Q, const N: usize>(
        &self,
        key: &Q,
        attributes: impl FnOnce() -> [KeyValue; N],
        times: impl IntoIterator<Item = Duration>,
    ) where
        K: Borrow<Q>,
        Q: ToOwned<Owned = K> + Ord + ?Sized,
    {
        let series = made_once(&self.bound, key, || self.histogram.bind(&attributes()));
        for time in times {
            series.record(time.as_secs_f64());
        }
    }
}

/// Like [`Series`], for a counter.
pub(super) struct Counters<K> {
    counter: Counter<u64>,
    bound: MadeOnce<K, BoundCounter<u64>>,
}

impl<K: Ord> Counters<K> {
    fn of(counter: Counter<u64>) -> Self {
        let bound = MadeOnce::default();
        Counters { counter, bound }
    }

    pub(super) fn add<Q, const N: usize>(
        &self,
        key: &Q,
        attributes: impl FnOnce() -> [KeyValue; N],
        count: u64,
    ) where
        K: Borrow<Q>,
        Q: ToOwned<Owned = K> + Ord + ?Sized,
    {
        made_once(&self.bound, key, || self.counter.bind(&attributes())).add(count);
    }
}

impl Instruments {
    pub(super) fn new(meter: &Meter) -> Instruments {
        let entries = counter(
            meter,
            "atoll.replication.entries",
            "{entry}",
            "Entries received over the replication link, by result.",
        );
        Instruments {
            conflicts: counter(
                meter,
                "atoll.conflicts",
                "{conflict}",
                "Conflicts detected by this node.",
            ),
            writes_sent: counter(
                meter,
                "atoll.writes.sent",
                "{write}",
                "Attempts to forward a write to its home region.",
            ),
            requests_relayed: counter(
                meter,
                "atoll.requests.relayed",
                "{request}",
                "Requests sent to another region through a relay region.",
            ),
            rights_asked: counter(
                meter,
                "atoll.rights.asked",
                "{request}",
                "Requests to other regions for a share of an escrow counter.",
            ),
            round: wait(
                meter,
                "atoll.agreement.round",
                "Time from proposal to commit of a cross-region consensus round.",
                &SECONDS,
            ),
            merge_failures: counter(
                meter,
                "atoll.merge.failures",
                "{read}",
                "Reads on which a merge function failed.",
            ),
            expired: counter(
                meter,
                "atoll.keys.expired",
                "{key}",
                "Expired (TTL) keys that this region has garbage-collected.",
            ),
            resolution: wait(
                meter,
                "atoll.conflict.resolution",
                "Time from detecting a conflict to resolving it.",
                &MINUTES,
            ),
            entries: std::array::from_fn(|_| Counters::of(entries.clone())),
            visibility: Series::of(wait(
                meter,
                "atoll.replication.visibility",
                "Time from commit in the origin region to visibility in this region.",
                &SECONDS,
            )),
            causal_wait: Series::of(wait(
                meter,
                "atoll.replication.causal_wait",
                "Time that received entries waited for their causal dependencies.",
                &SECONDS,
            )),
            rtt: wait(
                meter,
                "atoll.replication.rtt",
                "Round-trip time of the replication link.",
                &SECONDS,
            ),
            commit: wait(
                meter,
                "atoll.raft.commit",
                "Time from proposing a command until it is durable on a quorum and applied.",
                &SECONDS,
            ),
            tls_refused: counter(
                meter,
                "atoll.tls.refused",
                "{connection}",
                "Connections and requests rejected because of a TLS certificate.",
            ),
            live_update: wait(
                meter,
                "atoll.live.update.duration",
                "Time from receiving an editor's update to committing it.",
                &SECONDS,
            ),
            redis: Series::of(wait(
                meter,
                "atoll.redis.command.duration",
                "Time from starting a Redis command to its reply.",
                &SECONDS,
            )),
            redis_errors: counter(
                meter,
                "atoll.redis.errors",
                "{command}",
                "Failed Redis commands, by error code.",
            ),
            access: Counters::of(counter(
                meter,
                "atoll.access.requests",
                "{request}",
                "Requests to a store that has users, by authentication method and outcome.",
            )),
            ephemeral: counter(
                meter,
                "atoll.ephemeral.messages",
                "{message}",
                "Editor cursor and Redis Pub/Sub messages between nodes, by result.",
            ),
            request_duration: Series::of(wait(
                meter,
                "atoll.http.server.request.duration",
                "Time from receiving the request headers to sending the response headers.",
                &SECONDS,
            )),
        }
    }
}

fn counter(
    meter: &Meter,
    name: &'static str,
    unit: &'static str,
    meaning: &'static str,
) -> Counter<u64> {
    meter
        .u64_counter(name)
        .with_unit(unit)
        .with_description(meaning)
        .build()
}

fn wait(
    meter: &Meter,
    name: &'static str,
    meaning: &'static str,
    bounds: &[f64],
) -> Histogram<f64> {
    meter
        .f64_histogram(name)
        .with_unit("s")
        .with_description(meaning)
        .with_boundaries(bounds.to_vec())
        .build()
}

pub(super) fn observe_active(meter: &Meter, active: &Arc<AtomicI64>) {
    let active = Arc::clone(active);
    meter
        .i64_observable_up_down_counter("atoll.http.server.active_requests")
        .with_unit("{request}")
        .with_description("HTTP requests in flight.")
        .with_callback(move |observer| observer.observe(active.load(Ordering::Relaxed), &[]))
        .build();
}
