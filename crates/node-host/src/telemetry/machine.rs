//! Gauges of one node: its part in the region's Raft group, its disk, RocksDB, and telemetry itself.

use opentelemetry::KeyValue;
use opentelemetry::metrics::Meter;

use atoll_client::otlp::Counts;
use atoll_store::engine::{Family, Figures};

use super::gauges::{Gauges, Register, Sampled};
use crate::memory::{Pool, PoolUsage};

/// How a node is.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct MachineGauge {
    /// Its part in its region.
    pub raft: RaftGauge,
    /// The disk under its data; `None` when it cannot be asked.
    pub disk: Option<DiskGauge>,
    /// Whether the disk has stopped completing syncs.
    pub is_disk_stalled: bool,
    /// Whether syncs complete, but slowly enough for writes to time out.
    pub is_disk_slow: bool,
    /// What the storage tells of itself.
    pub storage: Figures,
    /// The pools of the memory budget.
    pub memory: Vec<(Pool, PoolUsage)>,
}

/// A node's part in its region's Raft group.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RaftGauge {
    /// It leads.
    pub leads: bool,
    /// It knows who leads.
    pub has_leader: bool,
    /// Nodes of the region, as it knows them.
    pub nodes: u64,
    /// The term.
    pub term: u64,
    /// Commands logged here and not applied yet.
    pub unapplied: u64,
}

/// The disk under a node's data, in bytes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DiskGauge {
    /// Taken by the node.
    pub used: u64,
    /// Left.
    pub free: u64,
    /// All of it.
    pub size: u64,
}

pub(super) fn register(meter: &Meter, sampled: &Sampled) {
    let gauges = Register { meter, sampled };
    gauges.counts(
        "atoll.raft.leads",
        "{state}",
        "1 if this node is the region's Raft leader and reaches a quorum.",
        |gauges, tell| tell(gauges.machine.raft.leads.into(), &[]),
    );
    gauges.counts(
        "atoll.raft.has_leader",
        "{state}",
        "1 if this node knows the region's Raft leader.",
        |gauges, tell| tell(gauges.machine.raft.has_leader.into(), &[]),
    );
    gauges.counts(
        "atoll.raft.nodes",
        "{node}",
        "Number of nodes in the region's Raft group, as seen by this node.",
        |gauges, tell| tell(gauges.machine.raft.nodes, &[]),
    );
    gauges.counts(
        "atoll.raft.term",
        "{term}",
        "Current Raft term; increases with each election.",
        |gauges, tell| tell(gauges.machine.raft.term, &[]),
    );
    gauges.counts(
        "atoll.raft.unapplied",
        "{command}",
        "Commands in this node's Raft log that are not yet applied.",
        |gauges, tell| tell(gauges.machine.raft.unapplied, &[]),
    );
    gauges.counts(
        "atoll.disk.used",
        "By",
        "Disk space used by this node.",
        |gauges, tell| each_disk(gauges, |disk| tell(disk.used, &[])),
    );
    gauges.counts(
        "atoll.disk.free",
        "By",
        "Free space on the node's disk.",
        |gauges, tell| each_disk(gauges, |disk| tell(disk.free, &[])),
    );
    gauges.counts(
        "atoll.disk.size",
        "By",
        "Total size of the node's disk.",
        |gauges, tell| each_disk(gauges, |disk| tell(disk.size, &[])),
    );
    gauges.counts(
        "atoll.disk.stalled",
        "{state}",
        "1 while the node's disk does not complete I/O within 5 seconds.",
        |gauges, tell| tell(gauges.machine.is_disk_stalled.into(), &[]),
    );
    gauges.counts(
        "atoll.disk.slow",
        "{state}",
        "1 while the node's disk syncs persistently take a second or more.",
        |gauges, tell| tell(gauges.machine.is_disk_slow.into(), &[]),
    );
    register_storage(&gauges);
    register_memory(&gauges);
}

fn register_memory(gauges: &Register<'_>) {
    gauges.counts(
        "atoll.memory.budget",
        "By",
        "Size of each pool of the node's memory budget.",
        |gauges, tell| each_pool(gauges, |usage, pool| tell(usage.capacity_bytes, pool)),
    );
    gauges.counts(
        "atoll.memory.reserved",
        "By",
        "Memory reserved in each pool.",
        |gauges, tell| each_pool(gauges, |usage, pool| tell(usage.reserved_bytes, pool)),
    );
    let sampled = gauges.sampled.clone();
    gauges
        .meter
        .u64_observable_counter("atoll.memory.rejections")
        .with_unit("{request}")
        .with_description("Requests rejected for lack of memory.")
        .with_callback(move |observer| {
            each_pool(&sampled.values(), |usage, pool| {
                observer.observe(usage.rejections, pool);
            });
        })
        .build();
}

fn each_pool(gauges: &Gauges, mut tell: impl FnMut(&PoolUsage, &[KeyValue])) {
    for (pool, usage) in &gauges.machine.memory {
        tell(usage, &[KeyValue::new("pool", pool.name())]);
    }
}

fn register_storage(gauges: &Register<'_>) {
    gauges.counts(
        "atoll.rocksdb.memory",
        "By",
        "RocksDB memory usage: write buffers, read caches and table indexes.",
        |gauges, tell| {
            let storage = &gauges.machine.storage;
            let kinds = [
                ("buffers", storage.buffered_bytes),
                ("cache", storage.cache_bytes),
                ("indexes", storage.index_bytes),
            ];
            for (kind, bytes) in kinds {
                tell(bytes, &[KeyValue::new("kind", kind)]);
            }
        },
    );
    gauges.counts(
        "atoll.rocksdb.data",
        "By",
        "RocksDB data size by column family.",
        |gauges, tell| {
            for family in Family::ALL {
                let named = [KeyValue::new("family", family.name())];
                tell(gauges.machine.storage.of(family), &named);
            }
        },
    );
    gauges.counts(
        "atoll.rocksdb.compaction.pending",
        "By",
        "Bytes waiting for RocksDB compaction.",
        |gauges, tell| tell(gauges.machine.storage.compaction_bytes, &[]),
    );
    gauges.counts(
        "atoll.rocksdb.compactions",
        "{compaction}",
        "Running RocksDB compactions.",
        |gauges, tell| tell(gauges.machine.storage.compactions, &[]),
    );
    gauges.counts(
        "atoll.rocksdb.wal_truncations",
        "{file}",
        "Write-ahead log files that lost non-zero bytes to truncation when the node started.",
        |gauges, tell| tell(gauges.machine.storage.wal_truncations, &[]),
    );
    gauges.counts(
        "atoll.rocksdb.writes_stopped",
        "{state}",
        "1 while RocksDB stalls writes so that compaction can catch up.",
        |gauges, tell| tell(gauges.machine.storage.writes_stopped.into(), &[]),
    );
}

fn each_disk(gauges: &Gauges, tell: impl FnMut(&DiskGauge)) {
    gauges.machine.disk.iter().for_each(tell);
}

/// What became of telemetry that a collector was to get.
pub(super) fn register_counts(meter: &Meter, counts: Counts) {
    meter
        .u64_observable_counter("atoll.telemetry.items")
        .with_unit("{item}")
        .with_description(
            "Spans, log records and metric batches that were sent to the collector or dropped.",
        )
        .with_callback(move |observer| {
            let signals = [
                ("spans", counts.spans()),
                ("logs", counts.logs()),
                ("metrics", counts.collections()),
            ];
            for (signal, counted) in signals {
                for (result, count) in [("sent", counted.sent), ("dropped", counted.dropped)] {
                    let attributes = [
                        KeyValue::new("signal", signal),
                        KeyValue::new("result", result),
                    ];
                    observer.observe(count, &attributes);
                }
            }
        })
        .build();
}
