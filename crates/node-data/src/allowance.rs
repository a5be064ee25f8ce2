//! Finds the memory that a write needs in apply, by proposing it with growing [allowances](Allowance).

use std::sync::Arc;

use atoll_core::extent::REMOVALS_MEMORY_MAX;
use atoll_core::types::mixed::Batch;
use atoll_core::{Allowance, Level};
use atoll_node_host::memory::{
    MemoryBudget, MemoryError, Pool, Reservation, STANDARD_BYTES, shared_bytes, with_margin,
    without_margin,
};
use atoll_node_host::tasks::Tasks;
use atoll_store::Request;

/// Only a write that competes for memory needs more than four.
const RETRIES_MAX: usize = 8;
/// What apply counts for an element that a Redis command looks up and edits, with a margin.
const ARGUMENT_BYTES: usize = 640;

/// The attempts of one write.
#[derive(Default)]
pub(crate) struct Attempts {
    retries: usize,
    needed_bytes: usize,
    reserved_bytes: usize,
}

impl Attempts {
    /// Apply has rejected the last attempt without effect.
    pub(crate) fn exceeded(&mut self, needed_bytes: usize) {
        self.retries += 1;
        self.needed_bytes = needed_bytes;
    }

    /// Sets the allowance of the next attempt. An attempt with a reservation must use [`run_reserved`].
    ///
    /// The request itself has reserved `held_bytes` until it ends.
    pub(crate) async fn grant(
        &mut self,
        budget: &MemoryBudget,
        level: Level,
        request: &mut Request,
        held_bytes: usize,
    ) -> Result<Option<Reservation>, MemoryError> {
        let first: Option<usize> = budget.first_allowance_bytes();
        request.allowance = first.map(Allowance::covering).unwrap_or_default();
        let Some(first) = first else {
            return Ok(None);
        };
        let own: usize = held_bytes.saturating_sub(shared_bytes(request.size()));
        let most: usize = budget
            .measured_plan()
            .request_bytes_max()
            .saturating_sub(own);
        let largest: usize = first + without_margin(most);
        let available: usize = budget.available_bytes().saturating_sub(own);
        if self.retries == 0 {
            let Some(expected) = expected_above(first, request) else {
                return Ok(None);
            };
            // An estimate never makes a write too large.
            self.needed_bytes = expected.min(first + without_margin(available));
        }
        if self.retries > RETRIES_MAX {
            return Err(budget.reject(Pool::Apply, MemoryError::Busy));
        }
        // Without a least step, a write that competes for memory would use up its retries.
        let step: usize = available.min(self.reserved_bytes / 8 * 9);
        let mut bytes = with_margin(self.needed_bytes.saturating_sub(first)).max(step);
        // Only the write's own need can make it too large.
        if Allowance::covering(largest)
            .check(self.needed_bytes)
            .is_ok()
        {
            bytes = bytes.min(most);
        } else if level < Level::ALLOWANCES {
            // The count of removals stops at the allowance, so the error names a limit that suffices for any number of them.
            bytes = bytes.max(with_margin(REMOVALS_MEMORY_MAX.saturating_sub(first)));
        }
        let mut reservation = Box::pin(budget.admit_beside_own(bytes, request.size(), own))
            .await
            .map_err(with_sufficient_limit)?;
        if self.retries == 0 {
            // The estimate has its own margin, and a larger reservation would keep reads out.
            reservation.try_resize(bytes);
        }
        self.reserved_bytes = reservation.bytes();
        request.allowance = Allowance::covering(first + without_margin(self.reserved_bytes));
        Ok(Some(reservation))
    }
}

/// The need that follows from the request alone, if it exceeds `first_bytes`.
fn expected_above(first_bytes: usize, request: &Request) -> Option<usize> {
    let size: usize = request.size();
    // An argument takes at least two bytes, so short requests need no decoding.
    if size + size / 2 * ARGUMENT_BYTES <= first_bytes {
        return None;
    }
    let batch: Batch = Batch::of(&request.intents).ok()??;
    let arguments: usize = batch.calls.iter().map(|call| call.arguments.len()).sum();
    let bytes: usize = size + arguments * ARGUMENT_BYTES;
    (bytes > first_bytes).then_some(bytes)
}

/// Holds `memory` until `attempt` ends, even if the caller is cancelled: a proposed write is still applied. `None` if the node stops.
pub(crate) async fn run_reserved<T: Send + 'static>(
    tasks: &Tasks,
    memory: Arc<Reservation>,
    attempt: impl Future<Output = T> + Send + 'static,
) -> Option<T> {
    let (sender, receiver) = tokio::sync::oneshot::channel::<T>();
    tasks.spawn_until_stopped(async move {
        let result: T = attempt.await;
        drop(memory);
        let _ = sender.send(result);
    });
    receiver.await.ok()
}

/// Apply stops counting at the allowance, so the need is a lower bound. From level 10, the largest allowance of a standard node
/// exceeds the work limit of a Redis transaction and the largest entry together.
pub(crate) fn with_sufficient_limit(error: MemoryError) -> MemoryError {
    match error {
        MemoryError::NodeTooSmall {
            limit_bytes,
            needed_bytes,
        } => MemoryError::NodeTooSmall {
            limit_bytes,
            needed_bytes: needed_bytes.max(STANDARD_BYTES),
        },
        MemoryError::Busy => error,
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use atoll_core::types::mixed::{Call, Command, Protocol, Scope};
    use atoll_node_host::memory::Plan;
    use bytes::Bytes;
    use futures_util::FutureExt as _;

    use super::*;

    const MIB: usize = 1 << 20;

    /// Repeats a write of `write_mib` whose count stops just above each allowance, while reads hold `held_mib`.
    async fn attempt(limit_mib: usize, held_mib: usize, write_mib: u32) -> Result<(), MemoryError> {
        attempt_at(Level::NEWEST, limit_mib, held_mib, write_mib).await
    }

    async fn attempt_at(
        level: Level,
        limit_mib: usize,
        held_mib: usize,
        write_mib: u32,
    ) -> Result<(), MemoryError> {
        let budget = MemoryBudget::new(Plan::new(None, Some(limit_mib * MIB)));
        let _held = budget.charge(Pool::Reads, held_mib * MIB);
        repeat(&budget, level, 0, write_mib).await
    }

    /// The request itself holds `own_mib`.
    async fn repeat(
        budget: &MemoryBudget,
        level: Level,
        own_mib: usize,
        write_mib: u32,
    ) -> Result<(), MemoryError> {
        let own = budget.charge(Pool::Requests, own_mib * MIB);
        let (mut attempts, mut request) = (Attempts::default(), Request::new(Vec::new()));
        loop {
            let _memory = attempts
                .grant(budget, level, &mut request, own.bytes())
                .await?;
            if request.allowance.0 >= write_mib {
                return Ok(());
            }
            attempts.exceeded(request.allowance.0 as usize * MIB + 1);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn other_requests_do_not_make_a_write_too_large() {
        for held_mib in [0, 1, 20, 42] {
            assert_eq!(attempt(512, held_mib, 310).await, Ok(()));
            let larger = attempt(512, held_mib, 311).await;
            assert!(
                matches!(larger, Err(MemoryError::NodeTooSmall { .. })),
                "{larger:?}"
            );
        }
        for held_mib in [43, 100, 336] {
            assert_eq!(attempt(512, held_mib, 310).await, Err(MemoryError::Busy));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_write_on_an_idle_node_never_waits_for_its_own_reservation() {
        let node = |limit_bytes| {
            let budget = MemoryBudget::new(Plan::new(None, Some(limit_bytes)));
            // The connection holds the command too, and does not report that.
            std::mem::forget(budget.charge(Pool::Clients, 10 * MIB));
            budget
        };
        for own_mib in [10, 50, 130, 300] {
            for write_mib in (50..=310).step_by(20) {
                let mut limit_bytes = 512 * MIB;
                while let Err(error) =
                    repeat(&node(limit_bytes), Level::NEWEST, own_mib, write_mib).await
                {
                    let MemoryError::NodeTooSmall { needed_bytes, .. } = error else {
                        panic!("{own_mib} and {write_mib} MiB: {error}");
                    };
                    assert!(limit_bytes < needed_bytes && needed_bytes <= 1024 * MIB);
                    limit_bytes = needed_bytes;
                }
                let fits = with_margin((write_mib as usize - 48) * MIB) <= (336 - own_mib) * MIB;
                assert_eq!(
                    limit_bytes == 512 * MIB,
                    fits,
                    "{own_mib} and {write_mib} MiB"
                );
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_small_node_names_a_limit_that_suffices() {
        for limit_mib in [160, 256, 384] {
            let result = attempt(limit_mib, 0, 304).await;
            let Err(MemoryError::NodeTooSmall { needed_bytes, .. }) = result else {
                panic!("{result:?}");
            };
            assert_eq!(attempt(needed_bytes / MIB, 0, 304).await, Ok(()));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn below_level_ten_the_named_limit_suffices_for_the_largest_delete() {
        let write_mib = Allowance::covering(REMOVALS_MEMORY_MAX).0;
        for limit_mib in [160, 256, 512] {
            let result = attempt_at(Level::NINTH, limit_mib, 0, write_mib).await;
            let Err(MemoryError::NodeTooSmall { needed_bytes, .. }) = result else {
                panic!("{result:?}");
            };
            assert!(needed_bytes <= 1344 * MIB, "{needed_bytes}");
            let repeated = attempt_at(Level::NINTH, needed_bytes / MIB, 0, write_mib).await;
            assert_eq!(repeated, Ok(()));
        }
    }

    /// The first allowance of an `SADD` in MiB, while reads hold `held_mib`.
    async fn first_allowance(
        limit_mib: usize,
        held_mib: usize,
        members: usize,
    ) -> Result<u32, MemoryError> {
        let budget = MemoryBudget::new(Plan::new(None, Some(limit_mib * MIB)));
        let _held = budget.charge(Pool::Reads, held_mib * MIB);
        let batch = Batch {
            scope: Arc::new(Scope {
                database: "db".parse().unwrap(),
                prefixes: BTreeMap::new(),
            }),
            calls: vec![Call {
                command: Command::named(b"sadd").unwrap(),
                arguments: vec![Bytes::from("123456"); members],
                seed: 0,
            }],
            watched: Vec::new(),
            protocol: Protocol::Resp3,
        };
        let (mut attempts, mut request) = (Attempts::default(), Request::new(batch.intents()));
        let _memory = attempts
            .grant(&budget, Level::NEWEST, &mut request, 0)
            .await?;
        Ok(request.allowance.0)
    }

    #[tokio::test(start_paused = true)]
    async fn a_command_with_many_arguments_waits_for_memory_before_its_first_attempt() {
        assert_eq!(first_allowance(512, 0, 249_000).await, Ok(154));
        assert_eq!(
            first_allowance(512, 300, 249_000).await,
            Err(MemoryError::Busy)
        );
        assert_eq!(first_allowance(512, 336, 50_000).await, Ok(48));
        assert!(first_allowance(160, 0, 249_000).await.is_ok());
    }

    #[tokio::test]
    async fn a_cancelled_write_holds_its_memory_until_it_is_applied() {
        let (budget, tasks) = (MemoryBudget::default(), Tasks::default());
        let (apply, applied) = tokio::sync::oneshot::channel::<()>();
        let write = run_reserved(&tasks, Arc::new(budget.charge(Pool::Apply, MIB)), applied);
        assert!(write.now_or_never().is_none());
        tokio::task::yield_now().await;
        assert_eq!(budget.reserved_bytes(Pool::Apply), MIB);
        apply.send(()).unwrap();
        tasks.tracker.close();
        tasks.tracker.wait().await;
        assert_eq!(budget.reserved_bytes(Pool::Apply), 0);
    }
}
