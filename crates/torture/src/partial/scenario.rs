//! The partial failures, their order in a run, and what must keep working during each. Pure.

use std::time::Duration;

use atoll_dice::Dice;

use super::liveness::{Probe, Service};
use crate::selection::{Selection, name};
use crate::shape::{Shape, region_name};

/// The time that is planned for a scenario, including recovery.
const SLOT: Duration = Duration::from_secs(55);

/// A fault that runs alone, and long enough to check liveness and diagnosis.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum)]
pub(crate) enum Scenario {
    HungSyncs,
    HungLeaderSyncs,
    SlowSyncs,
    QuorumLoss,
    RegionPartition,
    PairPartition,
    OneWayPartition,
    SlowLink,
    WrongClock,
    OldConfig,
    StaleDisk,
    CpuOverload,
}

/// A scenario and its target.
#[derive(Clone, Copy, Debug)]
pub(super) struct Incident {
    pub(super) scenario: Scenario,
    pub(super) region: usize,
    /// Another region: the far end of a failing link. In a one-way partition, it receives nothing from `region`.
    pub(super) peer: usize,
}

/// Draws without replacement. The count does not depend on the machine's speed, so a slow run skips nothing.
pub(crate) fn plan(seed: u64, selection: &Selection, length: Duration) -> Vec<Scenario> {
    let slots = usize::try_from((length + SLOT / 2).as_secs() / SLOT.as_secs()).unwrap_or(0);
    let count = if selection.is_explicit {
        slots.max(selection.partial.len())
    } else {
        slots
    };
    let mut dice = Dice::new(seed);
    let shuffled = |_| {
        let mut scenarios = selection.partial.clone();
        dice.shuffle(&mut scenarios);
        scenarios
    };
    (0..count).flat_map(shuffled).take(count).collect()
}

impl Scenario {
    pub(crate) fn fits(self, shape: Shape) -> bool {
        let needs_replicas = matches!(
            self,
            Scenario::HungLeaderSyncs | Scenario::QuorumLoss | Scenario::StaleDisk
        );
        let needs_third_region = self.is_between_two() || self == Scenario::WrongClock;
        (!needs_replicas || shape.nodes > 1) && (!needs_third_region || shape.regions > 2)
    }

    pub(super) fn is_between_two(self) -> bool {
        matches!(self, Scenario::PairPartition | Scenario::OneWayPartition)
    }

    pub(super) fn hangs_syncs(self) -> bool {
        matches!(self, Scenario::HungSyncs | Scenario::HungLeaderSyncs)
    }

    /// Whether the affected region has reason to log at level `ERROR`.
    pub(super) fn explains_errors(self) -> bool {
        self.hangs_syncs()
            || matches!(
                self,
                Scenario::SlowSyncs | Scenario::WrongClock | Scenario::StaleDisk
            )
    }
}

impl Incident {
    /// Whether the healthy regions suffice for the probe.
    pub(super) fn requires(self, probe: Probe, shape: Shape) -> bool {
        let is_local = probe.service == Service::Local;
        let avoids_region = probe.region != self.region
            && match probe.service {
                Service::Local => true,
                Service::Majority => shape.regions > 2,
                Service::Home(home) => home != self.region,
                Service::Escrow => false,
            };
        match self.scenario {
            Scenario::HungSyncs
            | Scenario::SlowSyncs
            | Scenario::QuorumLoss
            | Scenario::WrongClock
            | Scenario::OldConfig => avoids_region,
            Scenario::RegionPartition => avoids_region || is_local,
            // Known issue: a saturated link delays coordination between the other regions too.
            Scenario::SlowLink => is_local,
            Scenario::HungLeaderSyncs
            | Scenario::PairPartition
            | Scenario::OneWayPartition
            | Scenario::StaleDisk => true,
            // A transfer takes several commits in sequence, which can exceed the timeout of a probe.
            Scenario::CpuOverload => probe.service != Service::Escrow,
        }
    }
}

impl std::fmt::Display for Incident {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (fault, region) = (name(&self.scenario), region_name(self.region));
        if self.scenario == Scenario::CpuOverload {
            f.write_str(&fault)
        } else if self.scenario.is_between_two() {
            write!(f, "{fault} from {region} to {}", region_name(self.peer))
        } else {
            write!(f, "{fault} in {region}")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_is_required_if_the_healthy_regions_suffice() {
        let requires = |scenario, regions, region, service| {
            Incident {
                scenario,
                region: 0,
                peer: 1,
            }
            .requires(Probe { region, service }, Shape { regions, nodes: 3 })
        };
        assert!(requires(Scenario::QuorumLoss, 3, 1, Service::Majority));
        assert!(!requires(Scenario::QuorumLoss, 2, 1, Service::Majority));
        assert!(!requires(Scenario::QuorumLoss, 3, 1, Service::Home(0)));
        assert!(!requires(Scenario::QuorumLoss, 3, 0, Service::Local));
        assert!(requires(Scenario::RegionPartition, 3, 0, Service::Local));
        assert!(requires(Scenario::PairPartition, 3, 1, Service::Home(0)));
    }
}
