//! Monitors how well each configured region replicates. A region's feed alone looks healthy during a network partition.
//!
//! A move repeats changes and can show older values, so the sender stays unless another region is clearly better.

use std::cmp::Reverse;
use std::convert::Infallible;
use std::time::Duration;

use atoll_api::http::{ConnectivityState, Status};
use atoll_client::Client;
use futures_util::future::join_all;
use tokio::sync::watch;

const POLL_INTERVAL: Duration = Duration::from_secs(3);
const POLL_TIMEOUT: Duration = Duration::from_secs(10);
const TOLERATED_LAG: Duration = Duration::from_secs(30);
const ALL_REGIONS: usize = usize::MAX;

/// The replication state of a region that has responded.
pub(super) struct RegionHealth {
    pub(super) server: String,
    /// The number of regions on its side of a partition. `None` if the region does not know.
    reachable: Option<usize>,
    lag: Duration,
    /// By the sender's clock.
    observed_ms: i64,
}

impl RegionHealth {
    fn new(server: &str, status: &Status) -> RegionHealth {
        let reachable = status.topology.as_ref().map(|topology| {
            if topology.state == ConnectivityState::Partitioned {
                topology.sides.first().map_or(1, Vec::len)
            } else {
                ALL_REGIONS
            }
        });
        let mut seconds = status.convergence.lag_seconds;
        if reachable.is_none() {
            let contacts = status
                .peers
                .iter()
                .filter_map(|peer| peer.heard_seconds_ago);
            seconds = seconds.max(contacts.reduce(f64::min).unwrap_or(0.0));
        }
        RegionHealth {
            server: server.to_owned(),
            reachable,
            lag: Duration::try_from_secs_f64(seconds).unwrap_or_default(),
            observed_ms: super::metrics::now_ms(),
        }
    }

    /// The time up to which the region has the changes of all regions. Unknown during a partition.
    pub(super) fn replicated_ms(&self) -> Option<i64> {
        let lag_ms = i64::try_from(self.lag.as_millis()).ok()?;
        matches!(self.reachable, None | Some(ALL_REGIONS)).then_some(self.observed_ms - lag_ms)
    }

    /// The first region on the largest side of a partition, or one with much less lag.
    pub(super) fn better<'a>(&self, regions: &'a [RegionHealth]) -> Option<&'a RegionHealth> {
        let reachable = Some(self.reachable?);
        let candidates = regions.iter().filter(|other| {
            other.reachable > reachable
                || (other.reachable == reachable
                    && other.lag < self.lag.saturating_sub(TOLERATED_LAG) / 2)
        });
        candidates.min_by_key(|other| Reverse(other.reachable))
    }
}

/// Publishes the health of the regions, in the order of `clients`.
pub(super) async fn monitor(
    clients: &[Client],
    health: &watch::Sender<Vec<RegionHealth>>,
) -> Infallible {
    loop {
        let polled = join_all(clients.iter().map(poll)).await;
        health.send_replace(polled.into_iter().flatten().collect());
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

async fn poll(client: &Client) -> Option<RegionHealth> {
    let status = tokio::time::timeout(POLL_TIMEOUT, Box::pin(client.status())).await;
    Some(RegionHealth::new(client.server(), &status.ok()?.ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn region(reachable: Option<usize>, lag_seconds: u64) -> RegionHealth {
        RegionHealth {
            server: String::new(),
            reachable,
            lag: Duration::from_secs(lag_seconds),
            observed_ms: 9000,
        }
    }

    #[test]
    fn the_sender_moves_only_to_a_clearly_better_region() {
        let all = Some(ALL_REGIONS);
        for (current, other, moves) in [
            (region(Some(1), 0), region(Some(2), 0), true),
            (region(Some(1), 0), region(Some(1), 0), false),
            (region(Some(2), 90), region(Some(1), 0), false),
            (region(Some(1), 0), region(None, 0), false),
            (region(None, 0), region(Some(1), 0), false),
            (region(all, 90), region(all, 1), true),
            (region(all, 90), region(all, 60), false),
        ] {
            assert_eq!(current.better(&[other]).is_some(), moves);
        }
    }

    #[test]
    fn a_partitioned_region_is_never_up_to_date() {
        assert_eq!(region(Some(ALL_REGIONS), 2).replicated_ms(), Some(7000));
        assert_eq!(region(Some(2), 0).replicated_ms(), None);
    }
}
