//! The faults. Each affects the region `eu`, which usually leads cross-region consensus.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;

use atoll_store::engine::MemoryEngine;
use serde_json::{Value, json};

use super::defects::Defect;
use super::host::{Host, Syncs};
use super::http::{Request, key_path};
use super::liveness::{self, Probes};
use super::network::Condition;
use super::plan::{AP, EU, SA, US};
use super::runtime::{now_ms, sleep_ms};
use super::world::{Checked, World, wait_until_none};
use super::{administrator, diagnosis, slow_links};

/// Long enough for requests to miss their bound, and for `doctor` to notice.
const OBSERVED_MS: u64 = liveness::BOUND_MS + 3000;
/// The end of a hang is fixed in advance, so a hang includes this time for the diagnosis.
const DIAGNOSIS_MS: u64 = 4000;
/// A leader with a hung disk commits through its followers until it detects the stall, so failures can begin this late.
const STALL_DETECTION_MS: u64 = 6000;

/// A fault of the `features` scenario.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Fault {
    /// Nodes crash, also in the middle of a write, and random links fail
    Crashes,
    /// A region is partitioned from all others
    Partition,
    /// Two regions cannot reach each other, but both reach the third
    PairPartition,
    /// Packets or connections between two regions fail in one direction
    OneWayPartition,
    /// A region's links are slow or congested in one direction
    SlowLink,
    /// A region loses two of three nodes
    QuorumLoss,
    /// Syncs hang on all nodes of a region
    HungDisk,
    /// Syncs hang on a region's Raft leader
    HungLeaderDisk,
    /// Syncs take seconds on all nodes of a region
    SlowSyncs,
    /// A region restarts with a configuration file that lacks the `Majority` collections
    OldConfiguration,
    /// All nodes are down
    TotalOutage,
    /// A region restarts with a clock that is wrong by an hour
    WrongClock,
    /// A follower restarts from a stale data directory
    StaleDisk,
    /// A region loses all disks, and joins again
    DiskLoss,
    /// A partitioned region keeps writing, is evicted, and rejoins
    Eviction,
    /// The region that writes the archive is down, is evicted, and rejoins
    BackupRegionLoss,
    /// A new region joins, and another region drains
    JoinAndDrain,
    /// A region is destroyed with unreplicated writes, and is force-removed
    ForcedRemoval,
}

impl Fault {
    fn observed_ms(self) -> u64 {
        if self == Fault::HungLeaderDisk {
            STALL_DETECTION_MS + OBSERVED_MS
        } else {
            OBSERVED_MS
        }
    }

    pub(super) fn needs_three_nodes(self) -> bool {
        matches!(
            self,
            Fault::Crashes | Fault::QuorumLoss | Fault::HungLeaderDisk | Fault::StaleDisk
        )
    }

    /// Whether the store is healthy again once it has handled the event.
    fn is_single_event(self) -> bool {
        matches!(
            self,
            Fault::StaleDisk | Fault::DiskLoss | Fault::JoinAndDrain | Fault::ForcedRemoval
        )
    }

    pub(super) fn evicts(self) -> bool {
        matches!(self, Fault::Eviction | Fault::BackupRegionLoss)
    }

    pub(super) fn destroys_data(self) -> bool {
        matches!(self, Fault::DiskLoss | Fault::ForcedRemoval)
    }

    /// Whether a member leaves without having replicated all its writes.
    pub(super) fn removes_region(self) -> bool {
        self.evicts() || self.destroys_data()
    }

    /// The regions that must keep serving requests.
    pub(super) fn healthy_regions(self) -> &'static [usize] {
        match self {
            Fault::Crashes | Fault::TotalOutage => &[],
            Fault::PairPartition
            | Fault::OneWayPartition
            | Fault::HungLeaderDisk
            | Fault::StaleDisk => &[EU, US, AP],
            Fault::Partition
            | Fault::SlowLink
            | Fault::QuorumLoss
            | Fault::HungDisk
            | Fault::SlowSyncs
            | Fault::OldConfiguration
            | Fault::WrongClock
            | Fault::DiskLoss
            | Fault::Eviction
            | Fault::BackupRegionLoss
            | Fault::JoinAndDrain
            | Fault::ForcedRemoval => &[US, AP],
        }
    }
}

fn observed_ms(world: &World) -> u64 {
    world.plan.fault.observed_ms() + world.plan.topology.rerouting_ms()
}

/// Injects the plan's fault, checks liveness and diagnosis, and ends the fault.
pub(super) async fn inject(world: &Rc<World>) -> Checked {
    let (fault, store) = (world.plan.fault, &world.store);
    world.log(&format!("FAULT {fault:?}"));
    let (began_ms, mut probes) = (now_ms(), Probes::start(world));
    begin(world).await?;
    if !matches!(fault, Fault::Crashes | Fault::TotalOutage) {
        let end_ms = began_ms + observed_ms(world);
        probes.finish_by(end_ms).await;
        if !fault.is_single_event() {
            sleep_ms(end_ms.saturating_sub(now_ms())).await;
        }
    }
    diagnosis::check_during_fault(world, &probes.failing()).await;
    probes.stop();
    world.record(liveness::check_orders_during_fault(world).await);
    if matches!(fault, Fault::HungDisk | Fault::HungLeaderDisk) {
        sleep_ms((began_ms + observed_ms(world) + DIAGNOSIS_MS).saturating_sub(now_ms())).await;
    }
    world.log("FAULT ends");
    store.network.heal();
    store
        .hosts
        .iter()
        .for_each(|host| host.syncs.set(Syncs::Fast));
    if matches!(fault, Fault::OldConfiguration | Fault::WrongClock) {
        store.restart(EU, &|_| {});
    }
    store.start_stopped_nodes();
    if world.one_in(4) {
        sleep_ms(world.between(0, 1500)).await;
        crash(world, world.pick(store.members())).await;
    }
    let mut report = world.report.borrow_mut();
    report.faults += 1;
    report.coverage.add_fault(fault);
    Ok(())
}

async fn begin(world: &Rc<World>) -> Checked {
    let (store, network) = (&world.store, &world.store.network);
    let hung = Syncs::Hung {
        until_ms: now_ms() + observed_ms(world) + DIAGNOSIS_MS,
    };
    let cut = world.pick([Condition::Blackhole, Condition::Rejecting]);
    match world.plan.fault {
        Fault::Crashes => crash_repeatedly(world, cut).await,
        Fault::Partition | Fault::Eviction => isolate(world, cut),
        Fault::PairPartition => {
            network.set((EU, US), cut);
            network.set((US, EU), cut);
        }
        Fault::OneWayPartition => network.set(world.pick([(EU, US), (US, EU)]), cut),
        Fault::SlowLink => slow_links::begin(world).await,
        Fault::QuorumLoss => {
            // A surviving leader keeps its links open, which is the harder case.
            let survivor = if world.one_in(4) {
                world.pick(store.hosts_in(EU))
            } else {
                store.leader(EU)
            };
            store
                .hosts_in(EU)
                .filter(|host| host.name != survivor.name)
                .for_each(Host::kill);
        }
        Fault::HungDisk => store.hosts_in(EU).for_each(|host| host.syncs.set(hung)),
        Fault::HungLeaderDisk => store.leader(EU).syncs.set(hung),
        Fault::SlowSyncs => store
            .hosts_in(EU)
            .for_each(|host| host.syncs.set(Syncs::Slow)),
        Fault::OldConfiguration => {
            let old = old_definitions(world);
            store.restart(EU, &|config| config["collections"] = json!(old));
        }
        Fault::TotalOutage => store.hosts.iter().for_each(Host::kill),
        Fault::WrongClock => {
            let shift_ms = world.pick([3_600_000, -3_600_000]);
            store.restart(EU, &|config| {
                config["testing"]["clockShiftMs"] = json!(shift_ms);
            });
        }
        Fault::StaleDisk => {
            let follower = world.pick(store.hosts_in(EU).filter(|host| !host.leads()));
            let stale = follower.disk.borrow().crash(usize::MAX);
            sleep_ms(2000).await;
            replace_disk(follower, stale);
            store.start_stopped_nodes();
        }
        Fault::DiskLoss => {
            destroy(world, EU);
            store.restart(EU, &|config| config["join"] = json!(true));
            world.record(liveness::check_joining(world, EU).await);
        }
        Fault::BackupRegionLoss => store.hosts_in(EU).for_each(Host::kill),
        Fault::JoinAndDrain => {
            administrator::set_regions(world, &[EU, US, AP, SA]).await?;
            store.restart(SA, &|config| config["join"] = json!(true));
            world.record(liveness::check_joining(world, SA).await);
            administrator::insist(
                world,
                US,
                &Request::post("/v1/regions/eu/drain", &json!({})),
            )
            .await?;
            wait_for_retirement(world).await?;
            administrator::set_regions(world, &[US, AP, SA]).await?;
            store.hosts_in(EU).for_each(Host::kill);
        }
        Fault::ForcedRemoval => {
            isolate(world, Condition::Rejecting);
            Request::put(&key_path("local", "unreplicated"), &json!(1))
                .require(world, EU)
                .await?;
            sleep_ms(1000).await;
            let written = store.applied_in(EU);
            destroy(world, EU);
            let response = administrator::force_removal(world).await?;
            world.record(diagnosis::check_reported_loss(world, &written, &response));
            administrator::set_regions(world, &[US, AP]).await?;
        }
    }
    if world.plan.fault.evicts() {
        wait_for_retirement(world).await?;
        sleep_ms(2000).await;
    }
    Ok(())
}

pub(super) fn isolate(world: &World, condition: Condition) {
    for route in [(EU, US), (US, EU), (EU, AP), (AP, EU)] {
        world.store.network.set(route, condition);
    }
}

pub(super) fn destroy(world: &World, region: usize) {
    world.history.borrow_mut().destroyed_ms = Some(now_ms());
    world
        .store
        .hosts_in(region)
        .for_each(|host| replace_disk(host, MemoryEngine::default()));
}

fn replace_disk(host: &Host, disk: MemoryEngine) {
    host.kill();
    host.disk.replace(Arc::new(disk));
    host.applied_before.take();
}

async fn crash(world: &World, host: &Host) {
    world.log(&format!("FAULT {} crashes", host.name));
    world.report.borrow_mut().kills += 1;
    host.kill_after_writes(world.between(0, 8));
    sleep_ms(world.between(100, 1500)).await;
    host.kill();
    world.store.start_stopped_nodes();
}

async fn crash_repeatedly(world: &Rc<World>, cut: Condition) {
    let mut links = BTreeSet::from([(EU, US), (EU, AP), (US, AP)]);
    for _ in 0..8 {
        let (one, other) = world.pick([(EU, US), (EU, AP), (US, AP)]);
        let condition = world.pick([cut, Condition::Healthy]);
        world.log(&format!(
            "FAULT the links between regions {one} and {other} are {condition:?}"
        ));
        world.store.network.set((one, other), condition);
        world.store.network.set((other, one), condition);
        if condition == Condition::Healthy {
            links.insert((one, other));
        } else {
            links.remove(&(one, other));
        }
        crash(world, world.pick(world.store.members())).await;
        sleep_ms(world.between(0, 1200)).await;
    }
    // Among three regions, all that have a working link reach each other.
    let connected = links.into_iter().flat_map(|(one, other)| [one, other]);
    liveness::check_after_crashes(world, &connected.collect()).await;
}

fn old_definitions(world: &World) -> Vec<Value> {
    let mut definitions = world.store.definitions.borrow().clone();
    if world.plan.provokes(Defect::OutdatedRules)
        || world.plan.allows(Defect::OutdatedRules) && world.one_in(2)
    {
        for definition in definitions.iter_mut().filter_map(Value::as_object_mut) {
            definition.remove("fields");
        }
    } else {
        definitions.retain(|definition| definition["writes"]["at"] != "Majority");
    }
    definitions
}

async fn wait_for_retirement(world: &World) -> Checked {
    let has_eu = |region| {
        let leader = world.store.leader(region);
        leader.inspect(|node| {
            node.catalog()
                .regions
                .present()
                .any(|member| member.region.as_str() == "eu")
        })
    };
    wait_until_none(&|| {
        ([US, AP].map(has_eu) != [Some(false); 2]).then(|| "eu is still a member".into())
    })
    .await
}
