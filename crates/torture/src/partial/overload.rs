//! Overloads the CPUs, and counts the leader changes that follow.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use std::{io, thread};

use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::cluster::Cluster;
use crate::shape::region_name;

const THREADS_PER_CORE: usize = 4;
const SAMPLE_EVERY: Duration = Duration::from_secs(1);
const CONSENSUS: &str = "cross-region consensus";

/// Threads that spin until this is dropped.
pub(super) struct Overload(Arc<AtomicBool>);

impl Overload {
    pub(super) fn start() -> io::Result<Overload> {
        let overload = Overload(Arc::default());
        for _ in 0..thread::available_parallelism()?.get() * THREADS_PER_CORE {
            let stop = Arc::clone(&overload.0);
            thread::Builder::new()
                .name("overload".into())
                .spawn(move || {
                    while !stop.load(Ordering::Relaxed) {
                        std::hint::spin_loop();
                    }
                })?;
        }
        Ok(overload)
    }
}

impl Drop for Overload {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// The terms that Raft leaders reported, for each region and for cross-region consensus. A Raft election that nobody
/// wins is no change of leader.
#[derive(Debug)]
pub(super) struct Terms(BTreeMap<&'static str, BTreeSet<u64>>);

impl Terms {
    fn new(regions: usize) -> Terms {
        let groups = (0..regions).map(region_name).chain([CONSENSUS]);
        Terms(groups.map(|group| (group, BTreeSet::new())).collect())
    }

    pub(super) async fn watch(cluster: &Cluster, length: Duration) -> Terms {
        let (mut terms, end) = (Terms::new(cluster.shape.regions), Instant::now() + length);
        while Instant::now() < end {
            let scrapes = JoinSet::from_iter(cluster.nodes.iter().map(|node| {
                let (region, client) = (node.id.region, node.client.clone());
                async move { (region, client.metrics().await.unwrap_or_default()) }
            }));
            for (region, metrics) in scrapes.join_all().await {
                terms.observe(region, &metrics);
            }
            sleep(SAMPLE_EVERY).await;
        }
        terms
    }

    fn observe(&mut self, region: usize, metrics: &str) {
        if gauge(metrics, "atoll_raft_leads") == Some(1) {
            for (group, name) in [
                (region_name(region), "atoll_raft_term"),
                (CONSENSUS, "atoll_agreement_term"),
            ] {
                self.0
                    .entry(group)
                    .or_default()
                    .extend(gauge(metrics, name));
            }
        }
    }

    pub(super) fn summary(&self) -> String {
        let changes = self.0.iter().map(|(group, terms)| match terms.len() {
            0 => format!("{group} unknown"),
            count => format!("{group} {}", count - 1),
        });
        format!("leader changes: {}", Vec::from_iter(changes).join(", "))
    }

    /// One change of leader is tolerated in each group.
    pub(super) fn violations(&self) -> Vec<String> {
        let violations = self
            .0
            .iter()
            .filter_map(|(group, terms)| match terms.len() {
                0 => Some(format!("no leader of {group} was observed")),
                1 | 2 => None,
                count => Some(format!(
                    "the leader of {group} changed {} times, with terms {terms:?}",
                    count - 1
                )),
            });
        violations.collect()
    }
}

fn gauge(metrics: &str, name: &str) -> Option<u64> {
    let line = metrics
        .lines()
        .find(|line| line.split(['{', ' ']).next() == Some(name))?;
    line.rsplit(' ').next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn violations(samples: &[(u8, u64, u64)]) -> usize {
        let mut terms = Terms::new(1);
        for (leads, raft, consensus) in samples {
            terms.observe(0, &format!("atoll_raft_leads {leads}\natoll_raft_term{{region=\"eu\"}} {raft}\natoll_agreement_term {consensus}"));
        }
        terms.violations().len()
    }

    #[test]
    fn repeated_leader_changes_and_missing_leaders_are_violations() {
        assert_eq!(violations(&[(1, 1, 1), (0, 2, 0), (1, 3, 2)]), 0);
        assert_eq!(violations(&[(1, 1, 1), (1, 2, 1), (1, 3, 1)]), 1);
        assert_eq!(violations(&[(1, 1, 1), (1, 1, 2), (1, 1, 3)]), 1);
        assert_eq!(violations(&[(0, 1, 1)]), 2);
    }
}
