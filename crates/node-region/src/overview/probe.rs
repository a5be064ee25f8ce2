//! Tells an unresponsive region from one that is restarting, slow or unreachable.
//!
//! Status requests use the same addresses as this region's link. While that link is up and fast, the network is not the reason
//! for a missing response. A region that restarts closes its link.

use std::time::Duration;

use tokio::time::Instant;

use atoll_api::http::{LinkList, LinkState};
use atoll_core::RegionName;

use super::{REST_WITHIN, STATUS_WITHIN};
use crate::node::LocalRegion;
use crate::remote::fetch;

/// Released CLIs wait five seconds for the whole overview.
const UNRESPONSIVE_AFTER: Duration = Duration::from_secs(3);
/// A new connection takes several round trips, so a slower link explains a timeout.
const SLOW_RTT_SECONDS: f64 = 0.5;
const PAUSE: Duration = Duration::from_millis(200);

/// Calls `ask` with a timeout until a node responds or the link is down. Returns the last responses by address, and whether the
/// region is unresponsive.
pub(super) async fn probe<T, E, F, L>(
    ask: impl Fn(Duration) -> F,
    is_link_up: impl Fn() -> L,
) -> (F::Output, bool)
where
    F: Future<Output = Vec<(String, Result<T, E>)>>,
    L: Future<Output = bool>,
{
    let deadline = Instant::now() + UNRESPONSIVE_AFTER;
    let mut timeout = STATUS_WITHIN;
    loop {
        let responses = ask(timeout).await;
        let has_responded = responses.iter().any(|(_, response)| response.is_ok());
        if has_responded || !is_link_up().await {
            return (responses, false);
        }
        timeout = deadline.saturating_duration_since(Instant::now() + PAUSE);
        if timeout < PAUSE {
            return (responses, true);
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// A slow link does not count. Links run on the leader, so a follower asks its leader.
pub(super) async fn is_link_up(node: &LocalRegion, from: &RegionName) -> bool {
    if *from == node.raft.identity.region {
        return false;
    }
    let links = match node.raft.group.leader() {
        Some((_, leader)) => fetch::<LinkList>(
            &node.raft.region_nodes,
            &leader.address,
            "/v1/links",
            REST_WITHIN,
        )
        .await
        .map(|list| list.links)
        .unwrap_or_default(),
        None => node.links(),
    };
    links.iter().any(|link| {
        link.from == from.as_str()
            && matches!(link.state, LinkState::CatchingUp | LinkState::Streaming)
            && link.silent_seconds.is_none()
            && link.rtt_seconds.is_none_or(|rtt| rtt < SLOW_RTT_SECONDS)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_region_is_unresponsive_only_if_its_link_outlasts_the_requests() {
        for (response_ms, link_ms, expected) in [
            (10, 60_000, false),
            (1_500, 60_000, false),
            (60_000, 0, false),
            (60_000, 2_000, false),
            (60_000, 60_000, true),
        ] {
            let began = Instant::now();
            let ask = |timeout| async move {
                let response = tokio::time::sleep(Duration::from_millis(response_ms));
                vec![(String::new(), tokio::time::timeout(timeout, response).await)]
            };
            let is_link_up =
                || std::future::ready(began.elapsed() < Duration::from_millis(link_ms));
            assert_eq!(
                probe(ask, is_link_up).await.1,
                expected,
                "{response_ms} {link_ms}"
            );
            assert!(began.elapsed() < UNRESPONSIVE_AFTER + PAUSE);
        }
    }
}
