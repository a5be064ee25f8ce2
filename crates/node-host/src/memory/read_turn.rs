//! Lets large reads take turns with enlarged writes and large entries, which could otherwise keep the budget exhausted.
//!
//! A read with the turn waits for [`Pool::Reads`], against the order of the pools. That wait and the turn both have a deadline.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};

use super::{MemoryBudget, Pool, SMALL_BYTES, WAIT};
use crate::tasks::Tasks;

/// The time in which the response of a finished read reserves its own memory.
const RESPONSE_PAUSE: Duration = Duration::from_millis(250);

/// Holds back enlarged writes and large entries until shortly after it is dropped, or after [`WAIT`].
#[must_use]
pub struct ReadTurn {
    _ended: oneshot::Sender<()>,
}

impl MemoryBudget {
    /// Waits up to [`WAIT`] for the earlier writes, if they leave less than `bytes`. `None` if waiting does not help.
    ///
    /// Only one read queues at a time, so reads cannot starve writes either.
    pub async fn read_turn(&self, bytes: usize, tasks: &Tasks) -> Option<ReadTurn> {
        let lane = &self.state(Pool::Apply).large;
        let is_free: bool = lane.free.available_permits() == lane.units as usize;
        let others: usize = self
            .used_bytes()
            .saturating_sub(self.reserved_bytes(Pool::Apply));
        let helps: bool = self.is_exhausted(bytes) && others + bytes <= self.available_bytes();
        if is_free || bytes <= SMALL_BYTES || !helps {
            return None;
        }
        let place = Arc::clone(&self.0.read_turn).try_acquire_owned().ok()?;
        let acquiring = Arc::clone(&lane.free).acquire_many_owned(lane.units);
        let turn = timeout(WAIT, acquiring).await.ok()?.ok()?;
        let (sender, ended) = oneshot::channel::<()>();
        tasks.spawn_until_stopped(async move {
            let _ = timeout(WAIT, ended).await;
            sleep(RESPONSE_PAUSE).await;
            drop((place, turn));
        });
        Some(ReadTurn { _ended: sender })
    }

    /// Whether a read has its turn, or waits for it.
    pub fn has_read_turn(&self) -> bool {
        self.0.read_turn.available_permits() == 0
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;
    use crate::memory::Plan;

    const MIB: usize = 1 << 20;

    #[tokio::test(start_paused = true)]
    async fn one_read_goes_before_the_next_write_for_a_limited_time() {
        let budget = MemoryBudget::new(Plan::new(None, Some(512 * MIB)));
        let tasks = Tasks::default();
        let queue = |mib: usize| Box::pin(budget.read_turn(mib * MIB, &tasks));
        for is_stuck in [false, true] {
            let first = budget.admit_to_apply(100 * MIB, 0).await.unwrap();
            assert!(matches!(queue(100).now_or_never(), Some(None)));
            assert!(matches!(queue(337).now_or_never(), Some(None)));
            let mut read = queue(200);
            assert!(read.as_mut().now_or_never().is_none());
            assert!(matches!(queue(200).now_or_never(), Some(None)));
            let mut second = Box::pin(budget.admit_to_apply(100 * MIB, 0));
            assert!(second.as_mut().now_or_never().is_none());

            drop(first);
            let _turn = is_stuck.then_some(read.await.unwrap());
            let held: Duration = if is_stuck { WAIT } else { RESPONSE_PAUSE / 2 };
            assert!(timeout(held, &mut second).await.is_err());
            assert!(budget.admit_now(Pool::Reads, 200 * MIB).is_ok());
            assert!(timeout(2 * RESPONSE_PAUSE, second).await.unwrap().is_ok());
        }
    }
}
