//! Measures how long each kind of write is unavailable in each region.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use anyhow::bail;
use serde_json::json;
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep_until};

use crate::call::Call;
use crate::clients::Floor;
use crate::cluster::FAILOVER_AFTER;
use crate::collections::PROBES;
use crate::features::Workload;
use crate::journal::Journal;
use crate::shape::{Shape, region_name};

/// Three failover periods, plus time to send the next probe and to answer it.
pub(super) const BOUND: Duration = Duration::from_secs(3 * FAILOVER_AFTER.as_secs() + 3);
const PROBE_EVERY: Duration = Duration::from_secs(1);
const RECOVER_WITHIN: Duration = Duration::from_secs(90);

/// A kind of write, and the region to which it is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Probe {
    pub(super) region: usize,
    pub(super) service: Service,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Service {
    Local,
    Majority,
    Home(usize),
    /// A decrement that needs the shares of all regions.
    Escrow,
}

/// The responses to one probe in their order, timed from the start of the fault.
#[derive(Debug, Default)]
pub(super) struct Timeline(Vec<(Duration, Result<(), String>)>);

/// Probes are sent at a fixed rate, so that one request that hangs does not lengthen the measured outage.
pub(super) async fn watch(floor: &Floor, length: Duration) -> BTreeMap<Probe, Timeline> {
    let probes = Probe::all(floor.cluster.shape);
    let mut timelines =
        BTreeMap::from_iter(probes.iter().map(|probe| (*probe, Timeline::default())));
    let (started, mut running, mut round) = (Instant::now(), JoinSet::new(), 0);
    let mut ticks = interval(PROBE_EVERY);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
    loop {
        tokio::select! {
            () = sleep_until(started + length) => return timelines,
            _ = ticks.tick() => {
                round += 1;
                for probe in &probes {
                    running.spawn(probe.send(floor.clone(), round));
                }
            }
            Some(Ok((probe, result))) = running.join_next() => {
                timelines.entry(probe).or_default().0.push((started.elapsed(), result));
            }
        }
    }
}

/// Waits until every kind of write has succeeded on every node.
pub(super) async fn available(floor: &Floor, journal: &Journal) -> anyhow::Result<()> {
    let (shape, started) = (floor.cluster.shape, Instant::now());
    let on_node = |place| {
        Probe::all(shape)
            .into_iter()
            .map(move |probe| (probe, place))
    };
    let mut pending = Vec::from_iter((0..shape.nodes).flat_map(on_node));
    loop {
        let running = JoinSet::from_iter(pending.into_iter().map(|(probe, place)| {
            let sending = probe.send(floor.clone(), place);
            async move {
                let error = sending.await.1.err()?;
                // A round is reported when its slowest probe ends, which can be long after this error.
                Some((
                    (probe, place),
                    format!("{error} (at +{:.1?})", started.elapsed()),
                ))
            }
        }));
        let (failed, errors): (Vec<_>, Vec<_>) =
            running.join_all().await.into_iter().flatten().unzip();
        let Some(example) = errors.first() else {
            return Ok(());
        };
        if started.elapsed() > RECOVER_WITHIN {
            bail!("writes still fail after {RECOVER_WITHIN:?} without a fault: {errors:#?}");
        }
        journal.note(&format!(
            "waiting for {} probes, such as {example}",
            errors.len()
        ));
        pending = failed;
        tokio::time::sleep(2 * PROBE_EVERY).await;
    }
}

impl Probe {
    fn all(shape: Shape) -> Vec<Probe> {
        let of_region = |region| {
            let homes = (0..shape.regions).map(Service::Home);
            let services = [Service::Local, Service::Majority, Service::Escrow]
                .into_iter()
                .chain(homes);
            services.map(move |service| Probe { region, service })
        };
        (0..shape.regions).flat_map(of_region).collect()
    }

    async fn send(self, floor: Floor, round: usize) -> (Probe, Result<(), String>) {
        let shape = floor.cluster.shape;
        let node = &floor.cluster.nodes_of(self.region)[round % shape.nodes];
        let (key, now) = (
            format!("probe-{}", region_name(self.region)),
            json!(floor.now_ms()),
        );
        let calls = match self.service {
            Service::Local => vec![Call::put(PROBES, &key, &now)],
            Service::Majority => vec![Call::put(Workload::Majority.collection(), &key, &now)],
            Service::Home(home) => vec![Call::put(
                Workload::Home.collection(),
                &format!("{}-{key}", region_name(home)),
                &now,
            )],
            Service::Escrow => {
                let add = |amount| {
                    Call::add(
                        Workload::Stock.collection(),
                        &format!("{key}-{round}-{now}"),
                        amount,
                    )
                };
                let one_each = i64::try_from(shape.regions).unwrap_or(1);
                vec![
                    add(one_each).header("atoll-write-concern", "all"),
                    add(-one_each),
                ]
            }
        };
        for call in calls {
            if let Err(error) = call.fetch(node).await {
                return (self, Err(error.to_string()));
            }
        }
        (self, Ok(()))
    }
}

impl fmt::Display for Probe {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let region = region_name(self.region);
        match self.service {
            Service::Local => write!(f, "local writes in {region}"),
            Service::Majority => write!(f, "Majority writes in {region}"),
            Service::Home(home) => write!(f, "writes in {region} with home {}", region_name(home)),
            Service::Escrow => write!(f, "escrow transfers to {region}"),
        }
    }
}

impl Timeline {
    /// The start and length of the longest time without a success.
    pub(super) fn longest_outage(&self, watched: Duration) -> (Duration, Duration) {
        let starts = [Duration::ZERO].into_iter().chain(self.successes());
        let outages = starts
            .zip(self.successes().chain([watched]))
            .map(|(start, end)| (start, end.saturating_sub(start)));
        outages
            .max_by_key(|(_, length)| *length)
            .unwrap_or_default()
    }

    pub(super) fn keeps_failing(&self, watched: Duration) -> bool {
        self.successes().all(|at| at + BOUND < watched)
    }

    /// Describes an outage beyond the bound, with a sample of its errors.
    pub(super) fn violation(&self, watched: Duration) -> Option<String> {
        let (start, length) = self.longest_outage(watched);
        let during = self
            .0
            .iter()
            .filter(|(at, _)| (start..=start + length).contains(at));
        let errors = during.filter_map(|(at, result)| {
            Some(format!("\n      +{at:.1?} {}", result.as_ref().err()?))
        });
        let errors = String::from_iter(errors.step_by(7));
        (length > BOUND).then(|| {
            format!("no success for {length:.1?} from +{start:.1?} (bound {BOUND:?}){errors}")
        })
    }

    fn successes(&self) -> impl Iterator<Item = Duration> {
        self.0
            .iter()
            .filter(|(_, result)| result.is_ok())
            .map(|(at, _)| *at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WATCHED: Duration = Duration::from_secs(40);

    fn failing(seconds: std::ops::Range<u64>) -> Timeline {
        let result = |at| {
            if seconds.contains(&at) {
                Err("HomeAway".into())
            } else {
                Ok(())
            }
        };
        Timeline(
            (0..40)
                .map(|at| (Duration::from_secs(at), result(at)))
                .collect(),
        )
    }

    #[test]
    fn a_long_outage_is_a_violation_at_any_time_during_the_fault() {
        assert_eq!(failing(0..15).violation(WATCHED), None);
        for outage in [0..20, 10..30, 20..40] {
            assert!(
                failing(outage)
                    .violation(WATCHED)
                    .unwrap()
                    .contains("HomeAway")
            );
        }
        assert!(Timeline::default().violation(WATCHED).is_some());
    }

    #[test]
    fn only_a_long_outage_that_continues_needs_a_diagnosis() {
        assert!(failing(10..40).keeps_failing(WATCHED));
        assert!(!failing(0..30).keeps_failing(WATCHED));
        assert!(!failing(35..40).keeps_failing(WATCHED));
    }
}
