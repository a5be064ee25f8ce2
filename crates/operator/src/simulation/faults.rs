//! Faults of the network, the API server and the operator's process. Each fault ends after a random time.

use std::time::Duration;

use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::cluster::{CLAIMS, COLLECTIONS, PODS, SECRETS, SETS, STORES, USERS};
use super::regions::NAMES;
use super::world::World;

pub(super) const STALE_SECONDS_MAX: u64 = 20;
/// How long regions take to report a partition.
const DETECTION: Duration = Duration::from_secs(6);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    /// A region receives no entries.
    InboundCut,
    /// A region's entries reach no other region.
    OutboundCut,
    /// The operator cannot reach a region, but applications can.
    Unreachable,
    RejectsWrites,
    /// A region commits writes, and closes the connection instead of responding.
    LosesResponses,
    /// The watch of one kind delivers nothing.
    StaleWatch,
    /// Some requests to the API server fail, before or after they take effect.
    ApiErrors,
    OperatorDown,
}

#[derive(Default)]
pub(super) struct Faults {
    active: Vec<Active>,
    /// Cancelled to crash the operator.
    pub(super) process: CancellationToken,
}

struct Active {
    fault: Fault,
    /// A region, a kind, or the empty string.
    target: &'static str,
    since: Instant,
    duration: Duration,
}

impl Faults {
    pub(super) fn has(&self, fault: Fault, target: &str) -> bool {
        self.active
            .iter()
            .any(|one| one.fault == fault && one.target == target)
    }

    pub(super) fn has_lasted(&self, fault: Fault, target: &str, period: Duration) -> bool {
        self.active
            .iter()
            .any(|one| one.fault == fault && one.target == target && one.since.elapsed() >= period)
    }

    pub(super) fn is_reported_isolated(&self, region: &str) -> bool {
        self.active.iter().any(|one| {
            matches!(one.fault, Fault::InboundCut | Fault::OutboundCut)
                && one.target == region
                && one.since.elapsed() > DETECTION
        })
    }

    pub(super) fn expire(&mut self) {
        self.active.retain(|one| one.since.elapsed() < one.duration);
    }

    pub(super) fn heal(&mut self) {
        self.active.clear();
    }
}

pub(super) fn draw(world: &mut World) {
    use Fault::{
        ApiErrors, InboundCut, LosesResponses, OutboundCut, RejectsWrites, StaleWatch, Unreachable,
    };
    let region = *world.dice.pick(&NAMES);
    let kind = *world.dice.pick(&[
        STORES,
        STORES,
        COLLECTIONS,
        COLLECTIONS,
        USERS,
        USERS,
        SECRETS,
        SETS,
        PODS,
        CLAIMS,
    ]);
    match world.dice.below(14) {
        0 | 1 => inject(world, &[InboundCut, OutboundCut], region, 45),
        2 => inject(world, &[InboundCut, OutboundCut, Unreachable], region, 45),
        3 => inject(world, &[InboundCut], region, 30),
        4 => inject(world, &[OutboundCut], region, 30),
        5 => inject(world, &[Unreachable], region, 20),
        6 => inject(world, &[RejectsWrites, InboundCut], region, 30),
        7 | 8 => inject(world, &[LosesResponses], region, 30),
        9 => inject(world, &[ApiErrors], "", 10),
        _ => inject(world, &[StaleWatch], kind, STALE_SECONDS_MAX),
    }
}

pub(super) fn disturb_drop(world: &mut World) {
    let region = *world.dice.pick(&NAMES);
    match world.dice.below(8) {
        0 => crash(world),
        1 => inject(world, &[Fault::InboundCut], region, 20),
        2 => inject(world, &[Fault::StaleWatch], COLLECTIONS, 10),
        3 | 4 => inject(
            world,
            &[Fault::LosesResponses, Fault::OutboundCut],
            NAMES[0],
            15,
        ),
        _ => {}
    }
}

pub(super) fn crash(world: &mut World) {
    world.faults.process.cancel();
    inject(world, &[Fault::OperatorDown], "", 6);
}

pub(super) fn inject(world: &mut World, faults: &[Fault], target: &'static str, seconds_max: u64) {
    let duration = Duration::from_secs(world.dice.between(seconds_max / 3, seconds_max));
    for &fault in faults {
        if !world.faults.has(fault, target) {
            world
                .log
                .note(format_args!("fault {fault:?} {target} for {duration:?}"));
            world.faults.active.push(Active {
                fault,
                target,
                since: Instant::now(),
                duration,
            });
        }
    }
}
