//! Divides a node's memory among the process itself, RocksDB and the pools.

use super::{MemoryError, with_margin};

/// The documented pod size, which accepts every request within the documented limits.
pub const STANDARD_BYTES: usize = 512 << 20;
/// Code, stacks, connections, small requests, the minimum of each backlog, and the allocator's overhead.
const BASE_BYTES: usize = 64 << 20;
/// A flush of the write buffers, and the compaction that follows, must fit into the reserve of a full disk.
const BUFFER_BYTES_MAX: usize = 64 << 20;

/// Version 0.3.0 let the clients of any node buffer this much.
const OVERFLOW_BYTES_MAX: usize = 512 << 20;
/// A few short commands can fill apply's pool without being admitted to it, and encoding briefly doubles its contents.
const APPLY_BYTES_MAX: usize = 128 << 20;

/// A part of the memory budget.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Pool {
    /// Request bodies and unread responses. Only this pool is held for as long as a client chooses.
    Clients,
    /// Parsed requests, until their writes are applied.
    Requests,
    /// The engines that run users' code.
    Scripts,
    /// Data that a read has loaded, until the response is built.
    Reads,
    /// Entries in transit between regions or nodes.
    Replication,
    /// The effects of committed commands, and the stored data that one write holds.
    Apply,
    /// Data that can be discarded. Nothing waits for this pool.
    Caches,
}

impl Pool {
    /// In the order in which a task may wait for them.
    pub const ALL: [Pool; 7] = [
        Pool::Clients,
        Pool::Requests,
        Pool::Scripts,
        Pool::Reads,
        Pool::Replication,
        Pool::Apply,
        Pool::Caches,
    ];

    /// The value of the metrics' `pool` label.
    pub fn name(self) -> &'static str {
        match self {
            Pool::Clients => "clients",
            Pool::Requests => "requests",
            Pool::Scripts => "scripts",
            Pool::Reads => "reads",
            Pool::Replication => "replication",
            Pool::Apply => "apply",
            Pool::Caches => "caches",
        }
    }

    fn twenty_fourths(self) -> usize {
        match self {
            Pool::Clients | Pool::Requests | Pool::Reads | Pool::Scripts | Pool::Apply => 4,
            Pool::Replication => 3,
            Pool::Caches => 1,
        }
    }
}

/// The sizes that follow from a node's memory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Plan {
    /// The whole budget.
    pub total_bytes: usize,
    /// The size at which the process is killed, if there is one.
    pub limit_bytes: Option<usize>,
    /// The record cache and RocksDB's block cache together.
    pub cache_bytes: usize,
    /// RocksDB's write buffers.
    pub buffer_bytes: usize,
    /// What the process holds beyond its own share, RocksDB's and all reservations. Zero unless measured.
    pub excess_bytes: usize,
}

impl Plan {
    /// `granted_bytes` is what the node may use permanently, such as a pod's request, and sizes RocksDB. The pools are used only in
    /// bursts, so they may extend to twice that size if a limit permits it.
    pub fn new(granted_bytes: Option<usize>, limit_bytes: Option<usize>) -> Plan {
        let steady = granted_bytes.into_iter().chain(limit_bytes).min();
        let steady = steady.unwrap_or_default();
        let total_bytes = match limit_bytes {
            Some(limit) => limit.min(steady.saturating_mul(2).max(STANDARD_BYTES)),
            None => steady.max(STANDARD_BYTES),
        };
        let least = total_bytes.min(STANDARD_BYTES) / 16;
        let spare = steady.saturating_sub(STANDARD_BYTES);
        Plan {
            total_bytes,
            limit_bytes,
            cache_bytes: least + spare / 3,
            buffer_bytes: BUFFER_BYTES_MAX.min(least + spare / 16),
            excess_bytes: 0,
        }
    }

    /// The record cache's part of `cache_bytes`. The block cache keeps most, because every miss needs its indexes and filters.
    pub fn record_cache_bytes(&self) -> usize {
        self.cache_bytes / 3
    }

    pub fn pool_bytes(&self, pool: Pool) -> usize {
        let pooled = self.total_bytes.saturating_sub(self.fixed_bytes());
        let share = pooled.max(self.total_bytes / 4) / 24 * pool.twenty_fourths();
        if pool == Pool::Apply {
            share.min(APPLY_BYTES_MAX)
        } else {
            share
        }
    }

    /// The most that large requests may use, alone or together: seven eighths of what the limit leaves.
    ///
    /// The largest allowance shrinks by the whole excess. An eighth always remains, for the requests that remove its cause.
    pub fn request_bytes_max(&self) -> usize {
        self.limit_bytes.map_or(usize::MAX, |limit| {
            let planned: usize = limit.saturating_sub(self.fixed_bytes()).max(limit / 4) / 8 * 7;
            planned
                .saturating_sub(with_margin(self.excess_bytes))
                .max(planned / 8)
        })
    }

    /// What requests that cannot wait may borrow when their own pool is full.
    pub(super) fn overflow_bytes(&self) -> usize {
        OVERFLOW_BYTES_MAX.min(self.request_bytes_max() / 4)
    }

    pub(super) fn check(&self, bytes: usize) -> Result<(), MemoryError> {
        let is_exceeded = |_: &usize| bytes > self.request_bytes_max();
        let Some(limit_bytes) = self.limit_bytes.filter(is_exceeded) else {
            return Ok(());
        };
        // `bytes` can be a lower bound, so the named limit also admits all that the standard size does without an excess.
        let bytes: usize = match self.excess_bytes {
            0 => bytes,
            _ => bytes.max(Plan::new(None, Some(STANDARD_BYTES)).request_bytes_max()),
        };
        // RocksDB grows with the limit, unless it is configured to be larger already.
        let suffices = |limit: &usize| {
            let mut larger = Plan::new(None, Some(*limit));
            larger.cache_bytes = larger.cache_bytes.max(self.cache_bytes);
            larger.buffer_bytes = larger.buffer_bytes.max(self.buffer_bytes);
            larger.excess_bytes = self.excess_bytes;
            *limit > limit_bytes && bytes <= larger.request_bytes_max()
        };
        let mut limits = (1..=1_usize << 14).map(|step| step * (64 << 20));
        Err(MemoryError::NodeTooSmall {
            limit_bytes,
            needed_bytes: limits.find(suffices).unwrap_or(bytes),
        })
    }

    pub(super) fn fixed_bytes(&self) -> usize {
        let storage = self.cache_bytes.saturating_add(self.buffer_bytes);
        storage.saturating_add(BASE_BYTES)
    }
}
