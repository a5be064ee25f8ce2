//! A schedule in which the log is kept for seconds. Regions are cut off for longer than `maxAge`, lose all disks, or start from
//! an old copy. Nodes are killed while they come back, and nobody lends a hand.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use atoll_api::http::RegionSettings;
use atoll_api::manifest::{ByteSize, TimeSpan};
use atoll_client::Network;
use atoll_core::MemberState;
use atoll_node::Node;
use atoll_store::engine::MemoryEngine;

use super::departures::place_of;
use super::invariants::{equal, returned};
use super::network::Card;
use super::power::Power;
use super::store::{REGIONS, address};
use super::torment::{CLIENTS, SETTLED_WITHIN, Torment};
use super::writers::{Tally, Writer};
use crate::Violation;
use crate::dice::Dice;

const MAX_AGE: TimeSpan = TimeSpan::from_secs(10);
/// Time to let two regions go, one after the other, and to sweep.
const CUT: Duration = Duration::from_secs(24);
/// Time for a tombstone, and then its sweep, to leave the log.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(10);

impl Torment<'_> {
    pub(super) fn play_absence(&mut self) -> Result<(), Violation> {
        let mut settings = RegionSettings::default();
        settings.changes = Some(TimeSpan::from_secs(1));
        settings.max_age = Some(MAX_AGE);
        // A copy takes seconds, so that kills meet it.
        settings.catch_up_rate = Some(ByteSize::from_bytes(16 << 10));
        for machine in &self.machines {
            machine.settings.replace(Some(settings.clone()));
        }
        self.form()?;
        let tally = self.start_writers()?;
        self.go_on(Duration::from_secs(4))?;
        match self.dice.below(6) {
            0 => self.replace_disks(&tally, false)?,
            1 => self.replace_disks(&tally, true)?,
            _ => self.cut_for_long()?,
        }
        for _ in 0..self.dice.below(5) {
            let pause = self.dice.ms(500, 4000);
            self.go_on(pause)?;
            self.kill_someone();
        }
        self.go_on(Duration::from_secs(4))?;
        self.come_to_rest(&tally)?;
        self.go_on(FORGOTTEN_AFTER)?;
        for region in 0..self.plan.regions {
            let recovery = self.node_of(region)?.status().recovery;
            self.report.recovered += u64::from(recovery.is_some());
            self.report.returned += recovery.map_or(0, |recovery| recovery.returned);
        }
        self.report.acknowledged = tally.batches.borrow().len() as u64;
        self.report.operations = self.report.acknowledged;
        let ends = self.ends()?;
        ends.iter()
            .try_for_each(|end| returned::check(&tally, end))?;
        equal::check(&ends)
    }

    fn start_writers(&mut self) -> Result<Rc<Tally>, Violation> {
        let (tally, store) = (Rc::<Tally>::default(), self.node_of(0)?.identity().store);
        let writers = (0..self.plan.regions).map(|region| Writer {
            region: REGIONS[region],
            servers: self
                .machines
                .iter()
                .filter(|m| m.region == region)
                .map(|m| address(&m.name))
                .collect(),
            store,
            network: Network::Other(Arc::new(Card(Power::on()))),
            dice: Dice::new(self.dice.draw()),
            tally: Rc::clone(&tally),
        });
        let writers: RefCell<Vec<_>> = RefCell::new(writers.collect());
        self.sim.host(CLIENTS, move || {
            let writers = writers.take();
            async move {
                for writer in writers {
                    tokio::task::spawn_local(writer.run());
                }
                std::future::pending().await
            }
        });
        Ok(tally)
    }

    /// Cuts the store in two halves, or in one region and two. Exactly one side must let the other go.
    fn cut_for_long(&mut self) -> Result<(), Violation> {
        let mut regions: Vec<usize> = (0..self.plan.regions).collect();
        self.dice.shuffle(&mut regions);
        let (mut away, mut stays) = regions.split_at(regions.len() / 2);
        let first = self
            .node_of(0)?
            .catalog()
            .regions
            .members()
            .next()
            .and_then(place_of);
        if away.len() == stays.len() && first.is_some_and(|first| away.contains(&first)) {
            std::mem::swap(&mut away, &mut stays);
        }
        let of = |side: &[usize]| -> Vec<String> {
            self.machines
                .iter()
                .filter(|m| side.contains(&m.region))
                .map(|m| m.name.clone())
                .collect()
        };
        let sides = (of(away), of(stays));
        self.say(&format!("cut: {sides:?}"));
        let ways = || {
            sides
                .0
                .iter()
                .flat_map(|a| sides.1.iter().map(move |b| (a.as_str(), b.as_str())))
        };
        ways().for_each(|(a, b)| self.sim.partition(a, b));
        self.go_on(CUT)?;
        for &region in &regions {
            let catalog = self.node_of(region)?.catalog();
            let gone: BTreeSet<_> = catalog
                .regions
                .members()
                .filter(|m| m.is_retired())
                .filter_map(place_of)
                .collect();
            if gone
                != away
                    .iter()
                    .copied()
                    .filter(|_| stays.contains(&region))
                    .collect()
            {
                let what = format!(
                    "{} has let {gone:?} go, in the cut {sides:?}",
                    REGIONS[region]
                );
                return Err(Violation::new("one-side-lets-go", what));
            }
        }
        self.report.long_cuts += 1;
        self.report.even_cuts += u64::from(away.len() == stays.len());
        self.say("the cut heals");
        ways().for_each(|(a, b)| self.sim.repair(a, b));
        Ok(())
    }

    /// All nodes of a region get empty disks, or older copies, at a moment when others have all that it wrote.
    fn replace_disks(&mut self, tally: &Tally, with_copies: bool) -> Result<(), Violation> {
        let region = self.dice.index(self.plan.regions);
        let places =
            (0..self.machines.len()).filter(|&place| self.machines[place].region == region);
        let disk = |place: usize| {
            if with_copies {
                self.machines[place].durable()
            } else {
                MemoryEngine::default()
            }
        };
        let disks: Vec<_> = places.map(|place| (place, disk(place))).collect();
        self.go_on(Duration::from_secs(5))?;
        self.come_to_rest(tally)?;
        self.say(&format!(
            "{} gets other disks; old copies: {with_copies}",
            REGIONS[region]
        ));
        for (place, disk) in disks {
            self.kill(place);
            self.machines[place].replace_disk(disk);
        }
        // A region that reaches nobody when it starts cannot know what it has lost, and its writer would not find its keys.
        self.go_on(Duration::from_secs(7))?;
        tally.is_paused.set(false);
        Ok(())
    }

    fn come_to_rest(&mut self, tally: &Tally) -> Result<(), Violation> {
        tally.is_paused.set(true);
        let until = self.sim.elapsed() + SETTLED_WITHIN;
        let is_active = |node: Node| {
            node.catalog()
                .regions
                .present()
                .all(|m| m.state == MemberState::Active)
        };
        while tally.under_way.get() > 0
            || !self.is_quiet()
            || !self
                .machines
                .iter()
                .all(|m| m.node().is_some_and(is_active))
        {
            self.go_on(Duration::from_millis(100))?;
            if self.sim.elapsed() > until {
                return Err(Violation::new("comes-to-rest", self.restless()));
            }
        }
        self.say("at rest");
        Ok(())
    }

    fn node_of(&self, region: usize) -> Result<Node, Violation> {
        let mut its = self
            .machines
            .iter()
            .filter(|machine| machine.region == region);
        its.find_map(|machine| machine.node())
            .ok_or_else(|| Violation::broken("a region has no node"))
    }
}
