//! Tracks the sync of Raft's vote, during which Raft sends no heartbeats and publishes no metrics.
//!
//! An elected leader syncs its vote before the first heartbeat. If syncs outlast the election timeout, voters would replace every
//! leader during that silence. A node whose own sync was slow therefore delays its next campaign.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use atoll_node_host::disk_health::STALLED_AFTER;

/// The election timeout covers shorter syncs.
const NEGLIGIBLE: Duration = Duration::from_millis(200);

#[derive(Clone, Default)]
pub(super) struct VoteSync(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    is_running: bool,
    campaign_after: Option<Instant>,
}

impl VoteSync {
    pub(super) async fn track<T>(&self, sync: impl Future<Output = T>) -> T {
        let began = Instant::now();
        self.state().is_running = true;
        let result = sync.await;
        let took = began.elapsed().min(STALLED_AFTER);
        *self.state() = State {
            is_running: false,
            campaign_after: (took > NEGLIGIBLE).then(|| Instant::now() + 2 * took),
        };
        result
    }

    pub(super) fn is_running(&self) -> bool {
        self.state().is_running
    }

    pub(super) fn delays_campaign(&self) -> bool {
        self.state()
            .campaign_after
            .is_some_and(|at| Instant::now() < at)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_a_slow_sync_delays_the_next_campaign() {
        let (votes, slow) = (VoteSync::default(), Duration::from_secs(2));
        votes.track(sleep(NEGLIGIBLE / 2)).await;
        assert!(!votes.delays_campaign());
        votes.track(sleep(slow)).await;
        sleep(slow).await;
        assert!(votes.delays_campaign());
        sleep(2 * slow).await;
        assert!(!votes.delays_campaign());
    }
}
