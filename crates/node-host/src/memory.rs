//! The node's memory budget, from which everything that holds much memory reserves it first.
//!
//! - The budget is divided into [`Pool`]s, so apply and replication never wait for clients.
//! - A task waits for a pool only while it holds reservations of earlier pools, in the order of [`Pool::ALL`]. Growing a reservation
//!   never waits. Together, these rules exclude deadlock. A task may poll a pool of which it holds memory, until a deadline.
//! - Waiting is first come, first served. Part of each pool is kept for small reservations, which never queue behind large ones.
//! - A reservation that exceeds its pool excludes all other large ones, so a committed or replicated entry of any size makes progress.
//! - A request that cannot wait borrows from a shared overflow when its pool is full, so one slow client excludes nobody.
//! - Memory that a peer or a long job holds is [charged](MemoryBudget::charge). Nothing waits for it, but fewer large requests are admitted.
//! - Once the budget is exhausted, small reservations get only their part of each pool, and each [`Backlog`] shrinks to a minimum.
//! - Memory that nothing has reserved is [measured](MemoryBudget::measured_plan), and leaves less for large requests.
//! - The budget decides when work runs, and whether a request is accepted. Apply sees only the allowance that a request has in the log.

mod allowance;
mod backlog;
mod excess;
mod growing_list;
mod huge_records;
mod plan;
mod read_turn;
mod reclaiming;
#[cfg(test)]
mod tests;

use std::fmt;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio_util::sync::CancellationToken;

pub use self::allowance::{AwaitingVotes, Committed, shared_bytes, with_margin, without_margin};
pub use self::backlog::Backlog;
use self::excess::Excess;
pub use self::excess::Probe;
pub use self::growing_list::GrowingList;
pub use self::huge_records::{LoadTurn, RecordMemory};
pub use self::plan::{Plan, Pool, STANDARD_BYTES};
pub use self::read_turn::ReadTurn;
pub use self::reclaiming::Reclaimable;

/// How long a client's request waits for memory before it gets a retryable error.
pub const WAIT: Duration = Duration::from_secs(10);
/// The largest reservation that counts as small.
pub const SMALL_BYTES: usize = 2 << 20;
/// Copies of a write that exist at once: as received, as parsed, as a command, and in the write-ahead log.
pub const WRITE_COPIES: usize = 4;
/// The largest atomic write. Only bulk requests of independent writes are larger.
const COMMAND_BYTES_MAX: usize = 16 << 20;
/// What one semaphore permit stands for.
const UNIT_BYTES: usize = 1 << 10;

/// A handle to the memory budget of one node.
#[derive(Debug, Clone)]
pub struct MemoryBudget(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    plan: Plan,
    pools: [PoolState; Pool::ALL.len()],
    overflow: Lane,
    excess: Excess,
    /// Keeps large entries apart from each other while they overtake a write.
    entry_turn: Arc<Semaphore>,
    /// See [`ReadTurn`].
    read_turn: Arc<Semaphore>,
    /// See [`LoadTurn`].
    load_turn: Arc<Semaphore>,
    /// The reservations of [`Pool::Apply`] that no longer wait for other work to end.
    granted_bytes: AtomicUsize,
    /// See [`Committed`].
    committed_bytes: AtomicUsize,
    /// See [`AwaitingVotes`].
    awaiting_votes: AtomicUsize,
    backlog_bytes: [AtomicUsize; Backlog::ALL.len()],
    connections: Mutex<CancellationToken>,
}

#[derive(Debug)]
struct PoolState {
    small: Lane,
    large: Lane,
    reserved_bytes: AtomicUsize,
    rejections: AtomicU64,
}

#[derive(Debug)]
struct Lane {
    free: Arc<Semaphore>,
    units: u32,
}

/// Memory that returns to its pool on drop.
#[derive(Debug)]
#[must_use]
pub struct Reservation {
    budget: MemoryBudget,
    pool: Pool,
    bytes: usize,
    permit: Option<OwnedSemaphorePermit>,
    entry_turn: Option<Box<OwnedSemaphorePermit>>,
    /// Whether it counts towards `granted_bytes`.
    is_granted: bool,
    backlog: Option<Backlog>,
}

/// The state of one pool, for metrics.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct PoolUsage {
    pub capacity_bytes: u64,
    pub reserved_bytes: u64,
    pub rejections: u64,
}

/// Why a request got no memory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MemoryError {
    /// Other requests hold the memory. A retry can succeed.
    Busy,
    /// The request needs a node with a memory limit of `needed_bytes`.
    NodeTooSmall {
        limit_bytes: usize,
        needed_bytes: usize,
    },
}

/// The memory to reserve for a write request of this size.
///
/// A large command outgrows apply's pool and RocksDB's write buffers, which doubles its copies: it is read back from the Raft log,
/// becomes a log entry, and is committed both as that entry and as slots.
pub fn write_bytes(request_bytes: usize) -> usize {
    if request_bytes <= SMALL_BYTES {
        return WRITE_COPIES * request_bytes;
    }
    WRITE_COPIES * request_bytes.max(2 * request_bytes.min(COMMAND_BYTES_MAX))
}

impl MemoryBudget {
    pub fn new(plan: Plan) -> MemoryBudget {
        let pools = Pool::ALL.map(|pool| {
            let bytes = plan.pool_bytes(pool);
            PoolState {
                small: Lane::new(bytes / 8),
                large: Lane::new(bytes - bytes / 8),
                reserved_bytes: AtomicUsize::new(0),
                rejections: AtomicU64::new(0),
            }
        });
        let overflow = Lane::new(plan.overflow_bytes());
        MemoryBudget(Arc::new(Shared {
            plan,
            pools,
            overflow,
            excess: Excess::default(),
            entry_turn: Arc::new(Semaphore::new(1)),
            read_turn: Arc::new(Semaphore::new(1)),
            load_turn: Arc::new(Semaphore::new(1)),
            granted_bytes: AtomicUsize::new(0),
            committed_bytes: AtomicUsize::new(0),
            awaiting_votes: AtomicUsize::new(0),
            backlog_bytes: Default::default(),
            connections: Mutex::default(),
        }))
    }

    pub fn plan(&self) -> &Plan {
        &self.0.plan
    }

    /// The size of a pool in bytes, from which a component can derive the size of a window, group or cache.
    pub fn capacity(&self, pool: Pool) -> usize {
        self.0.plan.pool_bytes(pool)
    }

    pub fn reserved_bytes(&self, pool: Pool) -> usize {
        let bytes: usize = self.state(pool).reserved_bytes.load(Ordering::Relaxed);
        if pool == Pool::Apply {
            // Writes are applied one at a time, so they use the same memory.
            bytes.max(self.0.committed_bytes.load(Ordering::Relaxed))
        } else {
            bytes
        }
    }

    /// How many requests were rejected for lack of memory in this pool.
    pub fn rejections(&self, pool: Pool) -> u64 {
        self.state(pool).rejections.load(Ordering::Relaxed)
    }

    pub fn usage(&self) -> Vec<(Pool, PoolUsage)> {
        let usage = |pool| PoolUsage {
            capacity_bytes: self.capacity(pool) as u64,
            reserved_bytes: self.reserved_bytes(pool) as u64,
            rejections: self.rejections(pool),
        };
        Pool::ALL.map(|pool| (pool, usage(pool))).into()
    }

    /// A reservation of nothing, to be [resized](Reservation::try_resize).
    pub fn empty(&self, pool: Pool) -> Reservation {
        Reservation {
            budget: self.clone(),
            pool,
            bytes: 0,
            permit: None,
            entry_turn: None,
            is_granted: false,
            backlog: None,
        }
    }

    /// Counts memory whose holder must neither wait nor fail. The holder bounds it.
    pub fn charge(&self, pool: Pool, bytes: usize) -> Reservation {
        let mut reservation = self.empty(pool);
        reservation.record(bytes);
        reservation
    }

    /// Waits for memory without a deadline, for work that cannot be rejected. Cancel-safe.
    pub async fn reserve(&self, pool: Pool, bytes: usize) -> Reservation {
        let mut reservation = self.empty(pool);
        if !reservation.try_resize(bytes) {
            let lane = self.state(pool).lane_for(bytes);
            let acquiring = Arc::clone(&lane.free).acquire_many_owned(lane.units_for(bytes));
            // The semaphores are never closed.
            reservation.permit = acquiring.await.ok();
            reservation.record(bytes);
        }
        reservation
    }

    /// Waits up to [`WAIT`] for the memory of a client's request.
    ///
    /// # Errors
    /// If the node is too small for the request, or the memory stays in use.
    pub async fn admit(&self, pool: Pool, bytes: usize) -> Result<Reservation, MemoryError> {
        self.admit_replacing(pool, bytes, None).await
    }

    /// Like [`MemoryBudget::admit`], where `bytes` includes what an `earlier` reservation covers during the wait.
    ///
    /// # Errors
    /// If the node is too small for the request, or the memory stays in use.
    pub async fn admit_replacing(
        &self,
        pool: Pool,
        bytes: usize,
        earlier: Option<Reservation>,
    ) -> Result<Reservation, MemoryError> {
        self.check(pool, bytes)?;
        let reserved = tokio::time::timeout(WAIT, self.reserve(pool, bytes)).await;
        drop(earlier);
        let reserved = reserved.ok().filter(|_| !self.is_overdrawn(bytes, 0));
        reserved.ok_or_else(|| self.reject(pool, MemoryError::Busy))
    }

    /// Like [`MemoryBudget::admit`], without waiting.
    ///
    /// # Errors
    /// If the node is too small for the request, or the memory is in use.
    pub fn admit_now(&self, pool: Pool, bytes: usize) -> Result<Reservation, MemoryError> {
        let mut reservation = self.empty(pool);
        reservation.resize_or_reject(bytes)?;
        Ok(reservation)
    }

    /// Checks that a request of this size fits into the node when it runs alone.
    ///
    /// # Errors
    /// [`MemoryError::NodeTooSmall`].
    pub fn check(&self, pool: Pool, bytes: usize) -> Result<(), MemoryError> {
        let checked = self.measured_plan().check(bytes);
        checked.map_err(|error| self.reject(pool, error))
    }

    /// Whether a large request would, together with all other work, leave too little for apply.
    fn is_overdrawn(&self, bytes: usize, unrecorded_bytes: usize) -> bool {
        bytes > SMALL_BYTES && self.is_exhausted(unrecorded_bytes)
    }

    /// Whether all work together, with `more_bytes`, exceeds what large requests may use.
    pub fn is_exhausted(&self, more_bytes: usize) -> bool {
        self.used_bytes().saturating_add(more_bytes) > self.available_bytes()
    }

    fn used_bytes(&self) -> usize {
        let pools = Pool::ALL.into_iter().filter(|pool| *pool != Pool::Caches);
        pools.map(|pool| self.reserved_bytes(pool)).sum()
    }

    /// Counts a rejected request.
    pub fn reject(&self, pool: Pool, error: MemoryError) -> MemoryError {
        self.state(pool).rejections.fetch_add(1, Ordering::Relaxed);
        error
    }

    fn state(&self, pool: Pool) -> &PoolState {
        &self.0.pools[pool as usize]
    }
}

/// The budget of a node of the standard size without a hard limit.
impl Default for MemoryBudget {
    fn default() -> MemoryBudget {
        MemoryBudget::new(Plan::new(None, None))
    }
}

impl Reservation {
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Keeps the reservation until the last clone or slice of `bytes` is dropped.
    pub fn attach(self, bytes: Bytes) -> Bytes {
        Bytes::from_owner(Attached {
            bytes,
            _memory: self,
        })
    }

    /// Changes the size of a [charge](MemoryBudget::charge).
    pub fn recharge(&mut self, bytes: usize) {
        self.record(bytes);
    }

    /// Changes the size without waiting. Returns `false`, and changes nothing, if the memory is in use. Shrinking always succeeds.
    pub fn try_resize(&mut self, bytes: usize) -> bool {
        self.resize(bytes, false)
    }

    fn resize(&mut self, bytes: usize, may_borrow: bool) -> bool {
        if bytes == self.bytes {
            return true;
        }
        let (state, permit) = (self.budget.state(self.pool), &mut self.permit);
        // Admission does not check small reservations, so together they could otherwise fill the pool and the overflow.
        let may_spread = || -> bool {
            bytes < self.bytes
                || bytes > SMALL_BYTES
                || !self.budget.is_exhausted(bytes - self.bytes)
        };
        let is_resized = state.lane_for(bytes).try_hold(permit, bytes)
            || (may_spread()
                && (state.large.try_hold(permit, bytes)
                    || ((may_borrow || bytes < self.bytes)
                        && self.budget.0.overflow.try_hold(permit, bytes))));
        if is_resized {
            self.record(bytes);
        }
        is_resized
    }

    /// Like [`Reservation::try_resize`], for a client's request that fails without the memory.
    ///
    /// # Errors
    /// If the node is too small for the request, or the memory is in use.
    pub fn resize_or_reject(&mut self, bytes: usize) -> Result<(), MemoryError> {
        let resized = self.resize_within_limit(bytes, true);
        resized.map_err(|error| self.budget.reject(self.pool, error))
    }

    /// Like [`Reservation::resize_or_reject`], but counts no rejection. A caller that can queue instead does not borrow.
    ///
    /// # Errors
    /// If the node is too small for the request, or the memory is in use.
    pub fn resize_within_limit(
        &mut self,
        bytes: usize,
        may_borrow: bool,
    ) -> Result<(), MemoryError> {
        if bytes > self.bytes {
            self.budget.measured_plan().check(bytes)?;
            if self.budget.is_overdrawn(bytes, bytes - self.bytes) {
                return Err(MemoryError::Busy);
            }
        }
        self.resize(bytes, may_borrow)
            .then_some(())
            .ok_or(MemoryError::Busy)
    }

    fn record(&mut self, bytes: usize) {
        let before = std::mem::replace(&mut self.bytes, bytes);
        if before != bytes {
            let reserved = &self.budget.state(self.pool).reserved_bytes;
            let change: usize = bytes.wrapping_sub(before);
            reserved.fetch_add(change, Ordering::Relaxed);
            if let Some(backlog) = self.backlog {
                self.budget.0.backlog_bytes[backlog as usize].fetch_add(change, Ordering::Relaxed);
            }
            if self.is_granted {
                let granted = &self.budget.0.granted_bytes;
                granted.fetch_add(change, Ordering::Relaxed);
            }
        }
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.record(0);
        drop(self.entry_turn.take());
    }
}

struct Attached {
    bytes: Bytes,
    _memory: Reservation,
}

impl AsRef<[u8]> for Attached {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl PoolState {
    fn lane_for(&self, bytes: usize) -> &Lane {
        if bytes <= SMALL_BYTES.min(self.small.units as usize * UNIT_BYTES) {
            &self.small
        } else {
            &self.large
        }
    }
}

impl Lane {
    fn new(bytes: usize) -> Lane {
        let units = u32::try_from(bytes / UNIT_BYTES).unwrap_or(u32::MAX).max(1);
        Lane {
            free: Arc::new(Semaphore::new(units as usize)),
            units,
        }
    }

    fn units_for(&self, bytes: usize) -> u32 {
        let units = u32::try_from(bytes.div_ceil(UNIT_BYTES));
        units.unwrap_or(u32::MAX).min(self.units)
    }

    /// Makes `permit` cover `bytes` in this lane. A permit of another lane is released on success.
    fn try_hold(&self, permit: &mut Option<OwnedSemaphorePermit>, bytes: usize) -> bool {
        let wanted = self.units_for(bytes);
        let acquire = |units| Arc::clone(&self.free).try_acquire_many_owned(units);
        let is_here = |held: &&mut OwnedSemaphorePermit| Arc::ptr_eq(held.semaphore(), &self.free);
        let Some(held) = permit.as_mut().filter(is_here) else {
            return acquire(wanted).map(|new| *permit = Some(new)).is_ok();
        };
        let units = u32::try_from(held.num_permits()).unwrap_or(u32::MAX);
        if wanted > units {
            return acquire(wanted - units).map(|more| held.merge(more)).is_ok();
        }
        drop(held.split((units - wanted) as usize));
        true
    }
}

impl fmt::Display for MemoryError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            MemoryError::Busy => {
                f.write_str("other requests are using the node's memory budget; try again later")
            }
            MemoryError::NodeTooSmall {
                limit_bytes,
                needed_bytes,
            } => write!(
                f,
                "the request needs a node with at least {} MiB of memory, but this node has {} MiB; split the request, or raise the memory limit",
                needed_bytes.div_ceil(1 << 20),
                limit_bytes >> 20
            ),
        }
    }
}

impl std::error::Error for MemoryError {}
