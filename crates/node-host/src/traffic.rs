//! A node's traffic with other regions: counts it, limits it, and knows how congested each path is.
//!
//! - The node that opens a connection counts both directions, so the metrics of all nodes count each byte once.
//! - The sender enforces the bandwidth limit, and only bulk data waits for it. Nothing queues in front of a heartbeat.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use futures_util::{Stream, StreamExt as _, stream};
use tokio::time::{Instant, sleep_until};

use atoll_client::WideAreaPath;
use atoll_core::RegionName;

/// Fixed timeouts already allow for a round trip of this length.
const USUAL_RTT: Duration = Duration::from_millis(500);
const ALLOWANCE_MAX: Duration = Duration::from_secs(15);
const RTT_VALID_FOR: Duration = Duration::from_secs(30);
/// Unused bandwidth accumulates for at most this long.
const BURST: Duration = Duration::from_millis(100);
/// The slowest supported link. Less data would look like a stall, or like heartbeats.
const RATE_MIN: u64 = 4 << 10;

/// What a connection to another region is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    Replication,
    StateCopy,
    /// Home, consensus and escrow requests, including relayed ones.
    Requests,
    AntiEntropy,
    /// Status and membership queries.
    Status,
}

impl Purpose {
    pub(crate) const ALL: [Purpose; 5] = [
        Purpose::Replication,
        Purpose::StateCopy,
        Purpose::Requests,
        Purpose::AntiEntropy,
        Purpose::Status,
    ];

    /// The value of the metric's `purpose` label.
    fn name(self) -> &'static str {
        match self {
            Purpose::Replication => "replication",
            Purpose::StateCopy => "state_copy",
            Purpose::Requests => "requests",
            Purpose::AntiEntropy => "anti_entropy",
            Purpose::Status => "status",
        }
    }
}

/// The traffic of one node.
pub struct Traffic {
    pub limit: BandwidthLimit,
    paths: Mutex<BTreeMap<RegionName, Arc<Path>>>,
}

/// The bytes per second that a node may send to each other region. Clones share the value, so a change reaches running transfers.
#[derive(Debug, Clone, Default)]
pub struct BandwidthLimit(Arc<AtomicU64>);

impl BandwidthLimit {
    pub fn get(&self) -> Option<u64> {
        Some(self.0.load(Ordering::Relaxed)).filter(|rate| *rate > 0)
    }

    pub fn set(&self, rate: Option<u64>) {
        self.0
            .store(rate.map_or(0, |rate| rate.max(RATE_MIN)), Ordering::Relaxed);
    }
}

/// The bytes that have crossed one direction of a path for one purpose.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Total {
    pub from: String,
    pub to: String,
    pub purpose: &'static str,
    pub bytes: u64,
}

impl Traffic {
    pub fn new(rate: Option<u64>) -> Traffic {
        let limit = BandwidthLimit::default();
        limit.set(rate);
        Traffic {
            limit,
            paths: Mutex::default(),
        }
    }

    pub fn path(&self, region: &RegionName) -> Arc<Path> {
        let mut paths = self.paths.lock().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(paths.entry(region.clone()).or_insert_with(|| {
            Arc::new(Path {
                limit: self.limit.clone(),
                ..Path::default()
            })
        }))
    }

    /// All totals above zero. `own` is this node's region.
    pub fn totals(&self, own: &str) -> Vec<Total> {
        let paths = self.paths.lock().unwrap_or_else(PoisonError::into_inner);
        let mut totals = Vec::new();
        for (region, path) in &*paths {
            let other = region.as_str();
            for (from, to, counts) in [(own, other, &path.sent), (other, own, &path.received)] {
                totals.extend(Purpose::ALL.map(|purpose| Total {
                    from: from.to_owned(),
                    to: to.to_owned(),
                    purpose: purpose.name(),
                    bytes: counts[purpose as usize].load(Ordering::Relaxed),
                }));
            }
        }
        totals.retain(|total| total.bytes > 0);
        totals
    }
}

/// The network path between this node and one region. The default has no limit.
#[derive(Debug, Default)]
pub struct Path {
    limit: BandwidthLimit,
    /// When the bytes that have been sent so far are paid for.
    free_at: Mutex<Option<Instant>>,
    sent: [AtomicU64; Purpose::ALL.len()],
    received: [AtomicU64; Purpose::ALL.len()],
    /// The last two round-trip times, and when the later one was measured.
    rtts: Mutex<Option<([Duration; 2], Instant)>>,
}

impl Path {
    /// The bandwidth limit in bytes per second.
    pub fn limit(&self) -> Option<u64> {
        self.limit.get()
    }

    pub fn received_bytes(&self, purpose: Purpose) -> u64 {
        self.received[purpose as usize].load(Ordering::Relaxed)
    }

    pub fn record_rtt(&self, rtt: Duration) {
        let mut rtts = self.rtts.lock().unwrap_or_else(PoisonError::into_inner);
        let previous = rtts.map_or(Duration::ZERO, |([_, last], _)| last);
        *rtts = Some(([previous, rtt], Instant::now()));
    }

    /// How much longer than usual a call may take because of queues on the path.
    /// TCP, TLS and the request each take a round trip. A single long sample is a pause, and not a queue.
    pub fn allowance(&self) -> Duration {
        let rtts = *self.rtts.lock().unwrap_or_else(PoisonError::into_inner);
        let recent = rtts.filter(|(_, at)| at.elapsed() < RTT_VALID_FOR);
        let rtt = recent.map_or(Duration::ZERO, |([previous, last], _)| previous.min(last));
        rtt.saturating_sub(USUAL_RTT)
            .saturating_mul(3)
            .min(ALLOWANCE_MAX)
    }

    /// How much bulk data may be sent at once.
    pub fn piece_bytes(&self) -> usize {
        let bytes = self
            .limit()
            .and_then(|rate| usize::try_from(rate / 16).ok());
        bytes.unwrap_or(usize::MAX).max(512)
    }

    /// Charges bulk data to the limit, and returns when that sender may send more. `None` without a limit.
    pub fn charge(&self, bytes: usize) -> Option<Instant> {
        let cost = Duration::from_secs_f64(bytes as f64 / self.limit()? as f64);
        let now = Instant::now();
        let earliest = now.checked_sub(BURST).unwrap_or(now);
        let mut free_at = self.free_at.lock().unwrap_or_else(PoisonError::into_inner);
        *free_at = Some(free_at.map_or(earliest, |at| at.max(earliest)) + cost);
        *free_at
    }

    /// Yields `data` in pieces, as fast as the limit allows.
    pub fn pace(self: Arc<Self>, mut data: Bytes) -> impl Stream<Item = Bytes> + Send {
        let path = Arc::clone(&self);
        let pieces = std::iter::from_fn(move || {
            let length = data.len().min(path.piece_bytes());
            (length > 0).then(|| data.split_to(length))
        });
        stream::iter(pieces).then(move |piece| {
            let due = self.charge(piece.len());
            async move {
                if let Some(due) = due {
                    sleep_until(due).await;
                }
                piece
            }
        })
    }
}

/// The connections on a path that have one purpose.
#[derive(Debug)]
pub(crate) struct Flow(pub(crate) Arc<Path>, pub(crate) Purpose);

impl WideAreaPath for Flow {
    fn sent(&self, bytes: u64) {
        self.0.sent[self.1 as usize].fetch_add(bytes, Ordering::Relaxed);
    }

    fn received(&self, bytes: u64) {
        self.0.received[self.1 as usize].fetch_add(bytes, Ordering::Relaxed);
    }

    fn allowance(&self) -> Duration {
        self.0.allowance()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn transfers_share_the_limit_of_their_own_path() {
        let (traffic, began) = (Traffic::new(Some(10_000)), Instant::now());
        let send = |region: &str| {
            let path = traffic.path(&region.parse().unwrap());
            async move {
                let pieces: Vec<Bytes> = path.pace(vec![1; 105_000].into()).collect().await;
                assert_eq!(pieces.concat().len(), 105_000);
                began.elapsed().as_secs()
            }
        };
        assert_eq!(
            tokio::join!(send("us"), send("us"), send("ap")),
            (20, 20, 10)
        );
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_lasting_and_recent_queue_extends_timeouts() {
        let flow = Flow(Arc::default(), Purpose::Requests);
        for (rtt_ms, allowance_ms) in [(300, 0), (300, 0), (9_000, 0), (1_500, 3_000)] {
            flow.0.record_rtt(Duration::from_millis(rtt_ms));
            assert_eq!(flow.allowance().as_millis(), allowance_ms);
        }
        tokio::time::advance(RTT_VALID_FOR).await;
        assert_eq!(flow.allowance(), Duration::ZERO);
    }

    #[tokio::test(start_paused = true)]
    async fn a_running_transfer_follows_a_new_limit() {
        for (rate, seconds) in [(None, 5), (Some(5_000), 15)] {
            let (traffic, began) = (Traffic::new(Some(10_000)), Instant::now());
            let pieces = traffic
                .path(&"us".parse().unwrap())
                .pace(vec![1; 105_000].into());
            let change = async {
                tokio::time::sleep(Duration::from_secs(5)).await;
                traffic.limit.set(rate);
            };
            let (pieces, ()) = tokio::join!(pieces.collect::<Vec<Bytes>>(), change);
            assert_eq!(
                (pieces.concat().len(), began.elapsed().as_secs()),
                (105_000, seconds)
            );
        }
    }
}
