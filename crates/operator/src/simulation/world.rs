//! The state of one run outside the operator's process.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use atoll_dice::Dice;
use tokio::time::Instant;

use super::cluster::Cluster;
use super::faults::{self, Faults};
use super::regions::Regions;
use super::{edits, retention, revocation};

pub(super) struct World {
    pub(super) dice: Dice,
    pub(super) cluster: Cluster,
    pub(super) regions: Regions,
    pub(super) faults: Faults,
    pub(super) retention: retention::History,
    pub(super) revocation: revocation::History,
    pub(super) log: Log,
    /// The subject of random edits. `None` while no edits or faults are drawn.
    pub(super) focus: Option<edits::Focus>,
    /// When the operator last sent a write to the API server or to a region.
    pub(super) last_write: Instant,
}

#[derive(Clone)]
pub(super) struct Shared(Arc<Mutex<World>>);

/// The result of a run.
#[derive(Clone)]
pub(super) struct Log {
    start: Instant,
    pub(super) lines: Vec<String>,
    pub(super) outcomes: BTreeSet<String>,
    /// The first violated invariant.
    pub(super) violation: Option<String>,
}

impl Shared {
    pub(super) fn new(seed: u64) -> Self {
        Shared(Arc::new(Mutex::new(World {
            dice: Dice::new(seed),
            cluster: Cluster::new(),
            regions: Regions::default(),
            faults: Faults::default(),
            retention: retention::History::default(),
            revocation: revocation::History::default(),
            log: Log {
                start: Instant::now(),
                lines: Vec::new(),
                outcomes: BTreeSet::new(),
                violation: None,
            },
            focus: None,
            last_write: Instant::now(),
        })))
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, World> {
        self.0.lock().unwrap()
    }

    /// Delays a request. An edit or a crash may happen meanwhile, and so falls between two requests of one reconcile.
    pub(super) async fn transit(&self, path: &str) {
        tokio::time::sleep(Duration::from_millis(10)).await;
        let world = &mut *self.lock();
        if world.focus.is_none() {
            return;
        }
        // Drops are rare among requests, so they attract their own faults.
        if path.starts_with("admin/collections/") {
            faults::disturb_drop(world);
        }
        match world.dice.below(200) {
            0 => {
                world.log.reach("crash during a reconcile");
                faults::crash(world);
            }
            1 | 2 => edits::draw(world),
            3..=10 => edits::race(world, path),
            11..=30 => world.regions.replicate(&world.faults, &mut world.dice),
            _ => {}
        }
    }
}

impl Log {
    pub(super) fn note(&mut self, line: impl Display) {
        self.lines
            .push(format!("{:7.2} {line}", self.start.elapsed().as_secs_f64()));
    }

    pub(super) fn reach(&mut self, outcome: &str) {
        self.outcomes.insert(outcome.to_owned());
    }

    pub(super) fn fail(&mut self, violation: String) {
        self.note(format_args!("VIOLATION: {violation}"));
        self.violation.get_or_insert(violation);
    }
}
