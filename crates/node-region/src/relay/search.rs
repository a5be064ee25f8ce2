//! Finds a working route by probing outwards from this region.
//!
//! A region becomes a relay only after it has served a probe, which requires a Raft quorum. Each region is expanded once, so the number
//! of probes is at most quadratic in the number of regions. Gossip cannot replace probes: followers receive none, and it covers only the
//! pairs of regions that have a link.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _};
use tokio::time::timeout;

use atoll_core::RegionName;

use super::Route;

/// The time for which the direct route, and then the previous route, are tried before the others.
const HEAD_START: Duration = Duration::from_millis(500);

/// The first route along which `target` serves a probe.
pub(super) async fn find<F: Future<Output = bool>>(
    target: &RegionName,
    relays: &[RegionName],
    previous: &Route,
    probe: impl Fn(&RegionName, &Route) -> F,
) -> Option<Route> {
    let start = |region: RegionName, route: Route| {
        probe(&region, &route).map(move |is_served| is_served.then_some((region, route)))
    };
    let mut probes = FuturesUnordered::new();
    for route in BTreeSet::from([Route::new(), previous.clone()]) {
        probes.push(start(target.clone(), route));
        if let Ok(Some(Some((_, route)))) = timeout(HEAD_START, probes.next()).await {
            return Some(route);
        }
    }
    let mut unreached = BTreeSet::from_iter(relays);
    for &relay in &unreached {
        probes.push(start(relay.clone(), Route::new()));
    }
    while let Some(served) = probes.next().await {
        let Some((region, mut route)) = served else {
            continue;
        };
        if region == *target {
            return Some(route);
        }
        if unreached.remove(&region) {
            route.push(region);
            for next in [target].into_iter().chain(unreached.iter().copied()) {
                probes.push(start(next.clone(), route.clone()));
            }
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use tokio::time::{Instant, sleep};

    use super::*;
    use crate::relay::PROBE_TIMEOUT;

    fn names(letters: &str) -> Route {
        letters
            .chars()
            .map(|letter| letter.to_string().parse().unwrap())
            .collect()
    }

    /// Searches from `a` to `z`, and counts the probes. Connections other than `open` are black holes, and so are probes of `stalled`.
    async fn search(open: &str, stalled: &str, previous: &str) -> (Option<Route>, usize) {
        let probes = Cell::new(0);
        let probe = |region: &RegionName, route: &Route| {
            probes.set(probes.get() + 1);
            let path = format!(
                "a{}{region}",
                String::from_iter(route.iter().map(RegionName::as_str))
            );
            let is_served = region.as_str() != stalled
                && (1..path.len()).all(|end| open.contains(&path[end - 1..=end]));
            async move {
                sleep(if is_served {
                    Duration::from_millis(80)
                } else {
                    PROBE_TIMEOUT
                })
                .await;
                is_served
            }
        };
        let found = find(&names("z")[0], &names("bcd"), &names(previous), probe).await;
        (found, probes.get())
    }

    #[tokio::test(start_paused = true)]
    async fn the_direct_route_is_preferred_and_then_the_previous_route() {
        assert_eq!(search("az ab bz", "", "b").await, (Some(names("")), 1));
        assert_eq!(search("ab bz ac cz", "", "c").await, (Some(names("c")), 2));
    }

    #[tokio::test(start_paused = true)]
    async fn a_one_way_ring_is_crossed_without_waiting_for_black_holes() {
        let began = Instant::now();
        assert_eq!(search("ad dc cb bz za", "", "").await.0, Some(names("dcb")));
        assert!(began.elapsed() < 2 * HEAD_START);
    }

    #[tokio::test(start_paused = true)]
    async fn a_stalled_relay_is_skipped() {
        assert_eq!(search("ab bz ac cd dz", "b", "").await.0, Some(names("cd")));
    }

    #[tokio::test(start_paused = true)]
    async fn a_search_for_an_isolated_region_expands_each_relay_once() {
        assert_eq!(
            search("ab ac ad bc cb bd db cd dc", "", "").await,
            (None, 4 + 3 + 2 + 1)
        );
    }
}
