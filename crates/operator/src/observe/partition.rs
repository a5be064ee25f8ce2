//! Which regions can reach each other, and which region is therefore the best one to send a change to.

use std::cmp::Reverse;

use atoll_api::http::{ClockState, MemberState};
use atoll_api::manifest::{RegionName, Role};

use super::Observed;
use crate::validate::Declared;

impl Observed {
    /// The regions on the same side of a network partition as `region`: all regions without a partition, and none if `region` is
    /// unreachable.
    pub(crate) fn side(&self, region: &RegionName) -> Vec<&RegionName> {
        let Some(report) = self.said(region) else {
            return Vec::new();
        };
        let contains =
            |side: &[String], region: &RegionName| side.iter().any(|name| name == region.as_str());
        let side = report.sides.iter().find(|side| contains(side, region));
        self.regions
            .keys()
            .filter(|other| side.is_none_or(|side| contains(side, other)))
            .collect()
    }

    /// The declared regions that accept writes. Healthy regions on the largest side come first, then those of this cluster.
    pub(crate) fn writers<'a>(&self, declared: &'a Declared) -> Vec<&'a RegionName> {
        let lag_seconds_max = declared
            .manifest
            .objectives
            .max_lag
            .as_duration()
            .as_secs_f64();
        let writers = declared
            .manifest
            .regions
            .iter()
            .filter(|region| region.role == Role::Leader);
        let mut ranked = Vec::from_iter(writers.filter_map(|region| {
            let seen = self
                .regions
                .get(&region.name)
                .filter(|seen| seen.is_active())?;
            let report = seen
                .said()
                .filter(|report| report.leader.is_some() && report.restoring.is_none())?;
            let rank = (
                report.clock == Some(ClockState::Skewed),
                Reverse(self.side(&region.name).len()),
                !report.is_in_step(lag_seconds_max),
                !declared.is_here(region),
            );
            Some((rank, &region.name))
        }));
        ranked.sort_by_key(|(rank, _)| *rank);
        ranked.into_iter().map(|(_, name)| name).collect()
    }

    /// Whether a reachable region is connected to `region`, to which the operator itself may have no route.
    pub(crate) fn is_connected(&self, region: &RegionName) -> bool {
        self.answering().any(|(name, report)| {
            report.connectivity.is_some() && self.side(name).contains(&region)
        }) && self
            .member(region)
            .is_some_and(|member| member.state == MemberState::Active)
    }

    /// Whether applications may be able to reach a region of this cluster, even if the operator cannot.
    pub(crate) fn may_serve(&self, region: &RegionName) -> bool {
        let objects = self
            .regions
            .get(region)
            .and_then(|seen| seen.objects.as_ref());
        objects.is_some_and(|objects| objects.pods.iter().any(|pod| pod.is_ready))
    }
}
