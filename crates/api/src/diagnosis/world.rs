//! An overview, and what follows from all of it together.

use crate::http::{LinkStatus, MemberState, Overview, PendingPod, RegionOverview, Status};

use super::PATIENCE_SECONDS;

/// A region that nobody ever heard of may still be about to start for the first time.
const FIRST_START_SECONDS: f64 = 30.0;

pub(super) struct World<'a> {
    overview: &'a Overview,
}

impl<'a> World<'a> {
    pub(super) fn new(overview: &'a Overview) -> Self {
        World { overview }
    }

    /// Those that are members, or are to be.
    pub(super) fn regions(&self) -> impl Iterator<Item = &'a RegionOverview> {
        let is_retired = |region: &&RegionOverview| {
            let status = region.status.as_ref();
            status.is_some_and(|status| status.state == Some(MemberState::Retired))
        };
        let regions = self.overview.regions.iter();
        regions.filter(move |region| !is_retired(region) && !super::is_unidentified(region))
    }

    pub(super) fn pending(&self) -> impl Iterator<Item = &'a PendingPod> {
        self.overview.pending.iter()
    }

    /// What regions say of themselves, by their leaders where there are some.
    pub(super) fn statuses(&self) -> impl Iterator<Item = &'a Status> {
        self.regions().filter_map(|region| region.status.as_ref())
    }

    /// What every node that was asked says of itself.
    pub(super) fn nodes(&self) -> impl Iterator<Item = &'a Status> {
        self.regions()
            .flat_map(|region| region.status.iter().chain(&region.others))
    }

    pub(super) fn links(&self) -> impl Iterator<Item = &'a LinkStatus> {
        self.regions().flat_map(|region| &region.links)
    }

    pub(super) fn answers(&self, region: &str) -> bool {
        self.statuses().any(|status| status.region == region)
    }

    /// For how long nobody has heard of a region that does not answer here either; `None` while somebody does, and while
    /// it may be about to start.
    pub(super) fn silent_seconds(&self, region: &str) -> Option<f64> {
        if self.answers(region) {
            return None;
        }
        let others = self.statuses();
        let heard = others.flat_map(|status| {
            let peers = status.peers.iter();
            let lives = peers.filter(|peer| life_of(&peer.region) == region);
            lives.filter_map(|peer| peer.heard_seconds_ago)
        });
        if let Some(seconds) = heard.reduce(f64::min) {
            return (seconds >= PATIENCE_SECONDS).then_some(seconds);
        }
        let waited = self.statuses().filter_map(|status| status.uptime_seconds);
        let waited = waited.fold(0.0, f64::max);
        (waited >= FIRST_START_SECONDS).then_some(waited)
    }
}

/// The region of a name as people see it: `eu` of `eu~2`.
pub(super) fn life_of(shown: &str) -> &str {
    shown.split('~').next().unwrap_or(shown)
}
