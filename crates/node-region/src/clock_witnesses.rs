//! Feeds other clocks into this node's [floor](atoll_replication::clock_floor), and saves the floor.
//!
//! The nodes of a region often share a time source, so they confirm each other only in a single-region store.

use std::sync::Arc;
use std::time::Duration;

use atoll_node_host::chores;
use atoll_replication::clock_floor::Estimate;

use crate::node::LocalRegion;

const REFRESH_EVERY: Duration = Duration::from_millis(250);
const SAVE_EVERY: Duration = Duration::from_secs(1);

/// Updates the floor from the latest samples. Followers get their floor from the leader instead.
pub(crate) fn refresh(region: &LocalRegion) -> Estimate {
    let clock = &region.clock;
    // Accepts a jump that has been confirmed or has lasted.
    region.clock_jump(clock.now());
    // Before that, the catalog may lack members.
    let leads = region.group.has_taken_over();
    let is_only_region = region.catalog().regions.present().count() <= 1;
    let expects_peers = !region.config.peers.is_empty();
    let now = clock.now();
    let offsets = region.peers.offsets(now).into_iter();
    let mut others_ms: Vec<_> = offsets
        .map(|(_, ms)| now.wall_ms.saturating_add_signed(ms))
        .collect();
    if leads && is_only_region && !expects_peers {
        others_ms.extend(region.group.levels().clocks.follower_times_ms());
    }
    if leads && is_only_region && others_ms.is_empty() && region.group.can_commit() {
        clock.with_floor(|floor, now| floor.observe_alone(expects_peers, now));
    } else {
        clock.with_floor(|floor, now| floor.observe(&others_ms, now));
    }
    clock.estimate()
}

/// In a single-region store, how far this node's wall clock is ahead of the other nodes, if they disagree.
pub(crate) fn error_ms(region: &LocalRegion) -> Option<i64> {
    if region.catalog().regions.present().count() > 1 || !region.config.peers.is_empty() {
        return None;
    }
    let others_ms = region.group.levels().clocks.follower_times_ms();
    region
        .clock
        .with_floor(|floor, now| floor.error_ms(&others_ms, now))
}

pub(crate) async fn watch(region: Arc<LocalRegion>) {
    let mut was_corrected = false;
    loop {
        chores::rest(REFRESH_EVERY).await;
        if refresh(&region).is_confirmed || !region.group.leads() {
            region.clock_guard.reset();
        }
        let error_ms = region
            .clock
            .with_floor(|floor, now| floor.estimate(now).now_ms.abs_diff(now.wall_ms));
        if error_ms > 0 && !was_corrected {
            tracing::warn!(
                error_ms,
                "the system clock differs from the confirmed time; check time synchronization"
            );
        }
        was_corrected = error_ms > 0;
    }
}

/// A separate task, because the disk can hang.
pub(crate) async fn save(region: Arc<LocalRegion>) {
    loop {
        let group = region.group.clone();
        let write = move || group.levels().clocks.save_floor();
        if region.full_disk().is_none()
            && let Ok(Err(error)) = region.surroundings.work.run(write).await
        {
            chores::failed(error);
        }
        chores::rest(SAVE_EVERY).await;
    }
}
