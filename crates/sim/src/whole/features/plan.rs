//! What a seed selects, and which guarantees the selection has according to the manual.

use clap::ValueEnum;

use super::Options;
use super::audits::Audit;
use super::collection::{Change, Collection, Placement};
use super::defects::{Defect, FIXED};
use super::faults::Fault;
use crate::dice::Dice;
pub(super) use crate::whole::store::REGIONS;

/// The region that the fault affects.
pub(super) const EU: usize = 0;
pub(super) const US: usize = 1;
pub(super) const AP: usize = 2;
/// Exists only if a region joins.
pub(super) const SA: usize = 3;

pub(super) const FAILOVER_AFTER_MS: u64 = 3000;
pub(super) const KEYS: usize = 3;
const COLLECTIONS: usize = 4;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Topology {
    AllToAll,
    Ring,
    /// The hub is the region that fails.
    Star,
}

impl Topology {
    /// In every other cycle through the faults, a region that cannot commit or has slow links is also a relay.
    fn of(seed: u64, fault: Fault) -> Topology {
        let cycle = seed / Fault::value_variants().len() as u64;
        match (fault, cycle % 4) {
            (Fault::HungDisk | Fault::SlowLink, 1) | (Fault::QuorumLoss, 3) => Topology::Star,
            (Fault::HungDisk | Fault::SlowLink, 3) | (Fault::QuorumLoss, 1) => Topology::Ring,
            _ => Topology::AllToAll,
        }
    }

    /// How much longer the fault is observed, because the diagnosis also depends on the links around a failed relay.
    pub(super) fn rerouting_ms(self) -> u64 {
        match self {
            Topology::AllToAll => 0,
            Topology::Ring | Topology::Star => FAILOVER_AFTER_MS,
        }
    }
}

#[derive(Debug)]
pub(super) struct Plan {
    pub(super) fault: Fault,
    pub(super) topology: Topology,
    defect: Option<Defect>,
    /// Starts first, and therefore leads consensus.
    pub(super) first_region: usize,
    /// The other regions have one node.
    pub(super) nodes_in_eu: usize,
    pub(super) requires_authentication: bool,
    pub(super) truncates_logs: bool,
    pub(super) audit: Audit,
    pub(super) collections: Vec<Collection>,
}

impl Plan {
    pub(super) fn draw(seed: u64, Options { fault, defect }: Options, dice: &mut Dice) -> Plan {
        let reproduction = defect.map(Defect::reproduction);
        let requested = fault.or(reproduction.map(|(_, fault, _)| fault));
        let fault = requested.unwrap_or(in_turn(seed));
        let mut plan = Plan {
            fault,
            topology: Topology::of(seed, fault),
            defect,
            first_region: if dice.one_in(4) && requested.is_none() {
                US
            } else {
                EU
            },
            nodes_in_eu: if dice.one_in(10) || fault.needs_three_nodes() {
                3
            } else {
                1
            },
            requires_authentication: dice.one_in(3),
            truncates_logs: dice.one_in(3) || fault.evicts(),
            audit: in_turn(seed),
            collections: Vec::new(),
        };
        if fault == Fault::SlowLink && !plan.allows(Defect::SlowLeader)
            || plan.provokes(Defect::RetriedStockReset)
        {
            plan.first_region = US;
        }
        for number in 0..COLLECTIONS {
            let collection = match reproduction {
                Some((_, _, collection)) => Collection {
                    number,
                    ..collection
                },
                None => plan.without_defects(Collection::draw(number, dice)),
            };
            plan.collections.push(collection);
        }
        plan
    }

    pub(super) fn allows(&self, defect: Defect) -> bool {
        self.provokes(defect) || FIXED.contains(&defect)
    }

    pub(super) fn provokes(&self, defect: Defect) -> bool {
        self.defect == Some(defect)
    }

    fn without_defects(&self, mut collection: Collection) -> Collection {
        if self.fault == Fault::WrongClock && !self.allows(Defect::ExpiryWithWrongClock) {
            collection.ttl_ms = None;
        }
        if collection.placement == Placement::Majority
            && collection.is_dropped()
            && !self.allows(Defect::MajorityDrop)
        {
            collection.change = None;
        }
        collection
    }

    /// Whether all writes to one key are ordered in one place.
    pub(super) fn is_ordered(&self, collection: &Collection) -> bool {
        match collection.fixed_placement() {
            Some(Placement::Majority) => true,
            Some(Placement::Home) => !self.fault.removes_region(),
            Some(Placement::Anywhere | Placement::HomeByField | Placement::HomeOrHere) | None => {
                false
            }
        }
    }

    /// Whether `unique` is enforced across regions. A home region enforces only the constraints that it declares.
    pub(super) fn is_exact(&self, collection: &Collection) -> bool {
        self.is_ordered(collection)
            || collection.fixed_placement() == Some(Placement::HomeByField)
                && !self.fault.removes_region()
                && self.fault != Fault::OldConfiguration
    }

    /// Whether clients take a write that may have been applied to another region.
    pub(super) fn retries_elsewhere(&self, collection: &Collection) -> bool {
        let removes = collection.has_deletes
            || collection.ttl_ms.is_some()
            || collection.kind.is_single_valued()
            || collection.change == Some(Change::Restore);
        self.is_ordered(collection)
            || (!removes || self.allows(Defect::RetryThenDelete))
                && (!collection.is_dropped() || self.allows(Defect::RetryAcrossDrop))
    }

    pub(super) fn has_archive(&self) -> bool {
        self.fault == Fault::BackupRegionLoss
            || matches!(
                self.audit,
                Audit::PointInTimeRestore | Audit::DisasterRecovery
            )
            || self
                .collections
                .iter()
                .any(|one| one.change == Some(Change::Restore))
    }

    pub(super) fn backup_region(&self) -> usize {
        if self.fault == Fault::BackupRegionLoss {
            EU
        } else {
            US
        }
    }
}

/// Consecutive seeds cycle through all variants.
fn in_turn<T: ValueEnum>(seed: u64) -> T {
    let all = T::value_variants();
    all[usize::try_from(seed % all.len() as u64).unwrap_or_default()].clone()
}
