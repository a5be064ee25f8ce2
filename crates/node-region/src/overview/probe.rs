//! Tells an unresponsive region from one that is restarting, slow or unreachable.
//!
//! Status requests use the same addresses as this region's link. While that link is up, the network is not the reason for a
//! missing response. A region that restarts closes its link.

use std::time::Duration;

use tokio::time::Instant;

use atoll_api::http::{LinkState, LinkStatus};
use atoll_core::RegionName;

use super::STATUS_WITHIN;

/// Released CLIs wait five seconds for the whole overview.
const UNRESPONSIVE_AFTER: Duration = Duration::from_secs(3);
const PAUSE: Duration = Duration::from_millis(200);

/// Calls `ask` with a timeout until a node responds or the link is down. Returns the last responses by address, and whether the
/// region is unresponsive.
pub(super) async fn probe<T, E, F>(
    ask: impl Fn(Duration) -> F,
    is_link_up: impl Fn() -> bool,
) -> (F::Output, bool)
where
    F: Future<Output = Vec<(String, Result<T, E>)>>,
{
    let deadline = Instant::now() + UNRESPONSIVE_AFTER;
    let mut timeout = STATUS_WITHIN;
    loop {
        let responses = ask(timeout).await;
        if responses.iter().any(|(_, response)| response.is_ok()) || !is_link_up() {
            return (responses, false);
        }
        timeout = deadline.saturating_duration_since(Instant::now() + PAUSE);
        if timeout < PAUSE {
            return (responses, true);
        }
        tokio::time::sleep(PAUSE).await;
    }
}

pub(super) fn is_up_from(link: &LinkStatus, region: &RegionName) -> bool {
    link.from == region.as_str()
        && matches!(link.state, LinkState::CatchingUp | LinkState::Streaming)
        && link.silent_seconds.is_none()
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
            let is_link_up = || began.elapsed() < Duration::from_millis(link_ms);
            assert_eq!(
                probe(ask, is_link_up).await.1,
                expected,
                "{response_ms} {link_ms}"
            );
            assert!(began.elapsed() < UNRESPONSIVE_AFTER + PAUSE);
        }
    }
}
