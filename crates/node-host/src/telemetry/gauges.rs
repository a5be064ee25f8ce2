//! Gauges: what somebody who looks is told about this very moment.

use std::sync::{Arc, PoisonError, RwLock};
use std::time::{Duration, Instant};

use atoll_api::http::ComparedStatus;
use opentelemetry::KeyValue;
use opentelemetry::metrics::Meter;

use super::machine::MachineGauge;

/// Values older than this are asked for anew.
const FRESH: Duration = Duration::from_secs(1);

/// The values of all gauges at one moment.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Gauges {
    /// The links that end here.
    pub links: Vec<LinkGauge>,
    /// Bytes between regions.
    pub traffic: Vec<crate::traffic::Total>,
    /// Peer → how far this clock is ahead of its, in seconds.
    pub clock_offsets: Vec<(String, f64)>,
    /// The log kept.
    pub log: LogGauge,
    /// Own entries that others hold and this region does not: its data was put back to an older state.
    pub own_missing: u64,
    /// Origin → how many of its entries are applied.
    pub applied: Vec<(String, u64)>,
    /// The store's level.
    pub level: u8,
    /// The highest feature level that this node supports.
    pub level_supported: u8,
    /// Nodes and regions that block the next feature level. Only a leader knows them.
    pub level_blockers: u64,
    /// Bytes of state received in the region's last recovery.
    pub copied_bytes: u64,
    /// Entries that it returned then.
    pub returned: u64,
    /// Whether a table file is known to be damaged.
    pub damaged: bool,
    /// Regions that were let go, and are expected back.
    pub let_go: u64,
    /// At a leader, in a store that leaves something to the majority.
    pub majority: Option<MajorityGauge>,
    /// Collection with rules → the rows of its broken constraints, and whether some rule is not in force yet.
    pub rules: Vec<(String, u64, bool)>,
    /// On a leader, the collections of escrow counters.
    pub stock: Vec<atoll_api::http::StockStatus>,
    /// Collection of type Revisions → whether its documents are being indexed.
    pub indexing: Vec<(String, bool)>,
    /// Answers to `_changes` that are under way.
    pub couch_feeds: u64,
    /// WebSockets of editors.
    pub live_connections: u64,
    pub redis_connections: u64,
    /// Whether only what was granted may be done.
    pub is_closed: bool,
    /// Texts that they have open.
    pub live_texts: u64,
    /// How far the node has compared its data.
    pub compared: Option<ComparedStatus>,
    /// At the node that writes the archive: its age in seconds, and whether the last attempt has failed.
    pub backup: Option<(f64, bool)>,
    /// Peer → seconds since equality with it was last proved.
    pub converged_ages: Vec<(String, f64)>,
    /// Whether there is a way between all regions; `None` while that is not known.
    pub topology: Option<TopologyGauge>,
    /// The certificates; `None` without TLS.
    pub tls: Option<TlsGauge>,
    /// What is aimed at.
    pub objectives: ObjectivesGauge,
    /// Ledger rows that nobody has resolved.
    pub open_conflicts: u64,
    /// How the node itself is.
    pub machine: MachineGauge,
}

/// What is aimed at: alerts compare with it.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ObjectivesGauge {
    /// Seconds that a link may be behind.
    pub lag_seconds: f64,
    /// Seconds that clocks may differ by.
    pub clock_skew_seconds: f64,
    /// Bytes of log that are kept for a silent region.
    pub log_bytes: u64,
}

/// The certificates.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct TlsGauge {
    /// For how many seconds this node's is valid in all.
    pub certificate_lifetime_seconds: f64,
    /// Seconds until it is over; below zero afterwards.
    pub certificate_seconds: f64,
    /// Seconds until the first of the trusted CAs is over.
    pub ca_seconds: f64,
}

/// The agreement among regions.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct MajorityGauge {
    /// The greatest term.
    pub term: u64,
    /// Whether most voters are heard.
    pub is_available: bool,
}

/// Whether there is a way between all regions.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct TopologyGauge {
    /// There is.
    pub connected: bool,
    /// And would be with any one link lost.
    pub redundant: bool,
    /// Groups of regions that hear of each other.
    pub sides: u64,
}

/// One link.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct LinkGauge {
    /// The region that serves.
    pub from: String,
    /// The region that pulls.
    pub to: String,
    /// How far behind, by origin.
    pub origins: Vec<OriginLag>,
    /// Entries received and not applied yet.
    pub queue_entries: u64,
    /// Their bytes.
    pub queue_bytes: u64,
    /// It is not declared, and stands in for one that is.
    pub stands_in: bool,
    /// For how long nothing is heard; 0 while something is.
    pub silent_seconds: f64,
    /// It carries entries: not when it is connecting, paused or stopped.
    pub is_up: bool,
    /// The link lags for lack of bandwidth.
    pub is_slow: bool,
}

/// How far a link is behind with the entries of one origin.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct OriginLag {
    /// The region that wrote them.
    pub origin: String,
    /// Age of the oldest entry that is missing, in seconds.
    pub seconds: f64,
    /// How many are missing.
    pub entries: u64,
}

/// The log kept.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct LogGauge {
    /// Entries in it.
    pub entries: u64,
    /// Their bytes.
    pub bytes: u64,
    /// The region because of which nothing more can be dropped.
    pub blocked_by: Option<String>,
}

/// Fills in the gauges that it knows.
pub type Observer = Arc<dyn Fn(&mut Gauges) + Send + Sync>;

/// The values last asked for; shared by all instruments, so that one look shows one moment.
#[derive(Clone, Default)]
pub(crate) struct Sampled(Arc<RwLock<State>>);

#[derive(Default)]
struct State {
    observers: Vec<Observer>,
    values: Arc<Gauges>,
    asked: Option<Instant>,
}

impl Sampled {
    pub(crate) fn add_observer(&self, observer: Observer) {
        let mut state = self.0.write().unwrap_or_else(PoisonError::into_inner);
        state.observers.push(observer);
    }

    /// Asks the observers, in their order.
    pub(crate) fn refresh(&self) {
        let state = self.0.read().unwrap_or_else(PoisonError::into_inner);
        let (observers, mut values) = (state.observers.clone(), Gauges::default());
        drop(state);
        observers.iter().for_each(|observer| observer(&mut values));
        let mut state = self.0.write().unwrap_or_else(PoisonError::into_inner);
        (state.values, state.asked) = (Arc::new(values), Some(Instant::now()));
    }

    /// As they are, or were a moment ago: a collector's reader does not say when it begins to look.
    pub(super) fn values(&self) -> Arc<Gauges> {
        let state = self.0.read().unwrap_or_else(PoisonError::into_inner);
        let is_fresh = state.asked.is_some_and(|asked| asked.elapsed() < FRESH);
        if is_fresh || state.observers.is_empty() {
            return Arc::clone(&state.values);
        }
        drop(state);
        self.refresh();
        let state = self.0.read().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(&state.values)
    }
}

/// Whom a gauge tells its values to.
pub(super) type Tell<'a, T> = dyn FnMut(T, &[KeyValue]) + 'a;

/// Makes gauges that show what was sampled.
pub(super) struct Register<'a> {
    pub(super) meter: &'a Meter,
    pub(super) sampled: &'a Sampled,
}

impl Register<'_> {
    pub(super) fn seconds(
        &self,
        name: &'static str,
        meaning: &'static str,
        read: fn(&Gauges, &mut Tell<'_, f64>),
    ) {
        let sampled = self.sampled.clone();
        self.meter
            .f64_observable_gauge(name)
            .with_unit("s")
            .with_description(meaning)
            .with_callback(move |observer| {
                read(&sampled.values(), &mut |value, attributes| {
                    observer.observe(value, attributes);
                });
            })
            .build();
    }

    pub(super) fn counts(
        &self,
        name: &'static str,
        unit: &'static str,
        meaning: &'static str,
        read: fn(&Gauges, &mut Tell<'_, u64>),
    ) {
        let sampled = self.sampled.clone();
        self.meter
            .u64_observable_gauge(name)
            .with_unit(unit)
            .with_description(meaning)
            .with_callback(move |observer| {
                read(&sampled.values(), &mut |value, attributes| {
                    observer.observe(value, attributes);
                });
            })
            .build();
    }
}

/// Makes the gauges of regions and what is between them.
pub(crate) fn register(meter: &Meter, sampled: &Sampled) {
    let gauges = Register { meter, sampled };
    gauges.seconds(
        "atoll.replication.lag",
        "Replication lag: age of the oldest entry that the link has not delivered.",
        |gauges, tell| each_origin(gauges, |lag, attributes| tell(lag.seconds, attributes)),
    );
    gauges.counts(
        "atoll.replication.lag.entries",
        "{entry}",
        "Entries that the link has not delivered yet.",
        |gauges, tell| each_origin(gauges, |lag, attributes| tell(lag.entries, attributes)),
    );
    gauges.counts(
        "atoll.replication.queue",
        "{entry}",
        "Entries received but not yet applied.",
        |gauges, tell| each_link(gauges, |link, ends| tell(link.queue_entries, ends)),
    );
    gauges.counts(
        "atoll.replication.queue",
        "By",
        "Bytes received but not yet applied.",
        |gauges, tell| each_link(gauges, |link, ends| tell(link.queue_bytes, ends)),
    );
    gauges.seconds(
        "atoll.replication.link.silent",
        "Time without any message on the link; 0 while messages arrive.",
        |gauges, tell| each_link(gauges, |link, ends| tell(link.silent_seconds, ends)),
    );
    gauges.counts(
        "atoll.replication.link.up",
        "{state}",
        "1 if the link is replicating, 0 if it is connecting, paused or stopped.",
        |gauges, tell| each_link(gauges, |link, ends| tell(u64::from(link.is_up), ends)),
    );
    gauges.counts(
        "atoll.replication.link.stands_in",
        "{state}",
        "1 if this is a failover link that replaces a failed declared link.",
        |gauges, tell| each_link(gauges, |link, ends| tell(u64::from(link.stands_in), ends)),
    );
    gauges.counts(
        "atoll.topology.connected",
        "{state}",
        "1 if all regions are connected, 0 during a network partition.",
        |gauges, tell| each_topology(gauges, |topology| tell(topology.connected.into(), &[])),
    );
    gauges.counts(
        "atoll.topology.redundant",
        "{state}",
        "1 if all regions would stay connected after any single link failure.",
        |gauges, tell| each_topology(gauges, |topology| tell(topology.redundant.into(), &[])),
    );
    gauges.counts(
        "atoll.topology.sides",
        "{side}",
        "Number of connected groups of regions; above 1 during a network partition.",
        |gauges, tell| each_topology(gauges, |topology| tell(topology.sides, &[])),
    );
    gauges.seconds(
        "atoll.tls.certificate.expiry",
        "Time until this node's certificate expires; negative after expiry.",
        |gauges, tell| each_tls(gauges, |tls| tell(tls.certificate_seconds, &[])),
    );
    gauges.seconds(
        "atoll.tls.certificate.lifetime",
        "Total validity period of this node's certificate.",
        |gauges, tell| {
            each_tls(gauges, |tls| tell(tls.certificate_lifetime_seconds, &[]));
        },
    );
    gauges.seconds(
        "atoll.tls.ca.expiry",
        "Time until the next trusted CA expires; negative if all have expired.",
        |gauges, tell| each_tls(gauges, |tls| tell(tls.ca_seconds, &[])),
    );
    gauges.seconds(
        "atoll.clock.offset",
        "Clock offset from the peer; positive if the local clock is ahead.",
        |gauges, tell| {
            each_peer(&gauges.clock_offsets, tell);
        },
    );
    gauges.counts(
        "atoll.log.retained",
        "By",
        "Size of the retained replication log.",
        |gauges, tell| {
            tell(gauges.log.bytes, &blocked_by(gauges));
        },
    );
    gauges.counts(
        "atoll.log.retained",
        "{entry}",
        "Entries retained in the replication log.",
        |gauges, tell| {
            tell(gauges.log.entries, &blocked_by(gauges));
        },
    );
    gauges.counts(
        "atoll.recovery.copied",
        "By",
        "State copied from other regions during the last recovery.",
        |gauges, tell| tell(gauges.copied_bytes, &[]),
    );
    gauges.counts(
        "atoll.recovery.returned",
        "{entry}",
        "Unreplicated entries that this region sent to others when it last rejoined.",
        |gauges, tell| tell(gauges.returned, &[]),
    );
    gauges.counts(
        "atoll.rocksdb.damaged",
        "{file}",
        "1 if a RocksDB table file is corrupt.",
        |gauges, tell| tell(gauges.damaged.into(), &[]),
    );
    gauges.counts(
        "atoll.regions.let_go",
        "{region}",
        "Evicted regions that are expected to rejoin.",
        |gauges, tell| tell(gauges.let_go, &[]),
    );
    gauges.counts(
        "atoll.agreement.term",
        "{term}",
        "Highest term of cross-region consensus; increases with each election.",
        |gauges, tell| gauges.majority.iter().for_each(|it| tell(it.term, &[])),
    );
    gauges.counts(
        "atoll.agreement.available",
        "{state}",
        "1 if this region can commit through cross-region consensus.",
        |gauges, tell| {
            if let Some(majority) = gauges.majority {
                tell(majority.is_available.into(), &[]);
            }
        },
    );
    gauges.counts(
        "atoll.level",
        "{level}",
        "The store's feature level, which determines the features and formats in use.",
        |gauges, tell| tell(gauges.level.into(), &[]),
    );
    gauges.counts(
        "atoll.level.supported",
        "{level}",
        "The highest feature level that this node supports.",
        |gauges, tell| tell(gauges.level_supported.into(), &[]),
    );
    gauges.counts(
        "atoll.level.blockers",
        "{member}",
        "Nodes of this region, and other regions, that block the next feature level.",
        |gauges, tell| tell(gauges.level_blockers, &[]),
    );
    gauges.counts(
        "atoll.log.applied",
        "{entry}",
        "Entries from the origin region that this node has applied.",
        |gauges, tell| {
            for (origin, count) in &gauges.applied {
                tell(*count, &[KeyValue::new("origin", origin.clone())]);
            }
        },
    );
    gauges.counts(
        "atoll.log.own_missing",
        "{entry}",
        "Entries written by this region that are missing from its stale data directory.",
        |gauges, tell| {
            tell(gauges.own_missing, &[]);
        },
    );
    gauges.seconds(
        "atoll.converged.age",
        "Time since this region and the peer were last known to have converged.",
        |gauges, tell| {
            each_peer(&gauges.converged_ages, tell);
        },
    );
    gauges.counts(
        "atoll.constraints.broken",
        "{value}",
        "Values that violate a unique or foreign key constraint.",
        |gauges, tell| {
            for (name, broken, _) in &gauges.rules {
                tell(*broken, &[KeyValue::new("collection", name.clone())]);
            }
        },
    );
    gauges.counts(
        "atoll.stock.keys",
        "{key}",
        "Escrow counters that are negative, or that have stranded stock.",
        |gauges, tell| {
            for stock in &gauges.stock {
                for (state, keys) in [("negative", stock.negative), ("stranded", stock.stranded)] {
                    let collection = KeyValue::new("collection", stock.collection.clone());
                    tell(keys, &[collection, KeyValue::new("state", state)]);
                }
            }
        },
    );
    gauges.counts(
        "atoll.rules.pending",
        "{collection}",
        "1 while the collection's home regions are not agreed or an index is being built.",
        |gauges, tell| {
            for (name, _, pending) in &gauges.rules {
                tell(
                    (*pending).into(),
                    &[KeyValue::new("collection", name.clone())],
                );
            }
        },
    );
    gauges.counts(
        "atoll.index.pending",
        "{collection}",
        "1 while the documents of a Revisions collection are being indexed.",
        |gauges, tell| {
            for (name, is_indexing) in &gauges.indexing {
                tell(
                    (*is_indexing).into(),
                    &[KeyValue::new("collection", name.clone())],
                );
            }
        },
    );
    gauges.counts(
        "atoll.couch.feeds",
        "{feed}",
        "Open CouchDB change feeds.",
        |gauges, tell| tell(gauges.couch_feeds, &[]),
    );
    gauges.counts(
        "atoll.access.closed",
        "{state}",
        "1 if authentication is required.",
        |gauges, tell| tell(gauges.is_closed.into(), &[]),
    );
    gauges.counts(
        "atoll.live.connections",
        "{connection}",
        "Open WebSocket connections of collaborative editors.",
        |gauges, tell| tell(gauges.live_connections, &[]),
    );
    gauges.counts(
        "atoll.redis.connections",
        "{connection}",
        "Open Redis client connections.",
        |gauges, tell| tell(gauges.redis_connections, &[]),
    );
    gauges.counts(
        "atoll.live.texts",
        "{text}",
        "Texts that editors have open on this node.",
        |gauges, tell| tell(gauges.live_texts, &[]),
    );
    gauges.seconds(
        "atoll.compared.age",
        "Time since anti-entropy repair last checked all of this node's data.",
        |gauges, tell| {
            if let Some(compared) = gauges.compared {
                tell(compared.oldest_seconds, &[]);
            }
        },
    );
    gauges.counts(
        "atoll.differences",
        "{slot}",
        "Records that differ between nodes (open) or were repaired in the last day.",
        |gauges, tell| {
            if let Some(compared) = gauges.compared {
                tell(compared.differences, &[KeyValue::new("state", "open")]);
                tell(compared.repaired, &[KeyValue::new("state", "repaired")]);
            }
        },
    );
    gauges.seconds(
        "atoll.backup.age",
        "Time since the backup archive was last up to date with this region.",
        |gauges, tell| {
            if let Some((seconds, _)) = gauges.backup {
                tell(seconds, &[]);
            }
        },
    );
    gauges.counts(
        "atoll.backup.failing",
        "{archive}",
        "1 if the backup archive cannot be written or pruned, or has lost objects.",
        |gauges, tell| {
            if let Some((_, is_failing)) = gauges.backup {
                tell(is_failing.into(), &[]);
            }
        },
    );
    gauges.counts(
        "atoll.conflicts.open",
        "{conflict}",
        "Unresolved conflicts.",
        |gauges, tell| tell(gauges.open_conflicts, &[]),
    );
    gauges.seconds(
        "atoll.objective.lag",
        "Configured replication lag objective (objectives.maxLag).",
        |gauges, tell| tell(gauges.objectives.lag_seconds, &[]),
    );
    gauges.seconds(
        "atoll.objective.clock_skew",
        "Configured clock skew limit (objectives.maxClockSkew).",
        |gauges, tell| tell(gauges.objectives.clock_skew_seconds, &[]),
    );
    gauges.counts(
        "atoll.objective.log",
        "By",
        "Replication log size limit (retention.maxSize, at most half of the disk).",
        |gauges, tell| tell(gauges.objectives.log_bytes, &[]),
    );
}

fn ends(link: &LinkGauge) -> [KeyValue; 2] {
    [
        KeyValue::new("link.from", link.from.clone()),
        KeyValue::new("link.to", link.to.clone()),
    ]
}

pub(super) fn each_link(gauges: &Gauges, mut tell: impl FnMut(&LinkGauge, &[KeyValue])) {
    for link in &gauges.links {
        tell(link, &ends(link));
    }
}

fn each_origin(gauges: &Gauges, mut tell: impl FnMut(&OriginLag, &[KeyValue])) {
    each_link(gauges, |link, ends| {
        for lag in &link.origins {
            let origin = KeyValue::new("origin", lag.origin.clone());
            tell(lag, &[ends[0].clone(), ends[1].clone(), origin]);
        }
    });
}

fn each_topology(gauges: &Gauges, tell: impl FnMut(&TopologyGauge)) {
    gauges.topology.iter().for_each(tell);
}

fn each_tls(gauges: &Gauges, tell: impl FnMut(&TlsGauge)) {
    gauges.tls.iter().for_each(tell);
}

fn each_peer(by_peer: &[(String, f64)], tell: &mut Tell<'_, f64>) {
    for (peer, value) in by_peer {
        tell(*value, &[KeyValue::new("peer", peer.clone())]);
    }
}

/// An empty name says that nothing holds the log back.
fn blocked_by(gauges: &Gauges) -> [KeyValue; 1] {
    let region = gauges.log.blocked_by.clone().unwrap_or_default();
    [KeyValue::new("blocked_by", region)]
}
