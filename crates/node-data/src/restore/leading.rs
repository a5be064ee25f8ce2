//! Ends a restore on a former leader, because a follower needs the restore's memory for writes that it cannot reject.

use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::sync::watch;

use atoll_api::http::Reason;
use atoll_node_region::backup::jobs::Failure;

/// Lets writes in flight finish. Shorter than the time that a committed write waits for memory.
const GRACE: Duration = Duration::from_secs(10);

/// Drops `work` once this node has not been the leader for [`GRACE`].
pub(super) async fn run(
    leadership: watch::Receiver<bool>,
    work: BoxFuture<'static, Result<String, Failure>>,
) -> Result<String, Failure> {
    tokio::select! {
        biased;
        result = work => result,
        () = deposed(leadership) => Err(not_leader()),
    }
}

pub(super) fn not_leader() -> Failure {
    Failure::new(
        Reason::NoLeader,
        "this node is no longer the region's leader; repeat the request to continue on the new leader",
    )
}

async fn deposed(mut leadership: watch::Receiver<bool>) {
    loop {
        let leads: bool = *leadership.borrow_and_update();
        tokio::select! {
            biased;
            changed = leadership.changed() => if changed.is_err() { return },
            () = tokio::time::sleep(GRACE), if !leads => return,
        }
    }
}

#[cfg(test)]
mod tests {
    use atoll_node_host::memory::{MemoryBudget, Plan, Pool};
    use futures_util::FutureExt as _;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_former_leader_frees_the_memory_of_a_restore_before_it_applies_a_write() {
        let budget = MemoryBudget::new(Plan::new(None, Some(512 << 20)));
        let page = budget.charge(Pool::Reads, 250 << 20);
        let work = async move {
            let _page = page;
            std::future::pending::<Result<String, Failure>>().await
        };
        let (leads, leadership) = watch::channel(false);
        let restore = tokio::spawn(run(leadership, work.boxed()));
        tokio::time::sleep(GRACE / 2).await;
        leads.send_replace(true);
        tokio::time::sleep(2 * GRACE).await;
        assert!(!restore.is_finished());

        leads.send_replace(false);
        let _committed = budget.reserve_committed(200 << 20, 10).await;
        assert_eq!(budget.reserved_bytes(Pool::Reads), 0);
        assert_eq!(restore.await.unwrap().unwrap_err().reason, Reason::NoLeader);
    }
}
