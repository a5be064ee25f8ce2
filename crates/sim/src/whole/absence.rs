//! A schedule in which the log is kept for seconds, and [a region is away](super::mishaps). Nodes are killed while it comes back,
//! and nobody lends a hand.

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use atoll_api::http::RegionSettings;
use atoll_api::manifest::{ByteSize, TimeSpan};
use atoll_client::Network;
use atoll_core::MemberState;
use atoll_node::Node;

use super::invariants::{equal, returned};
use super::network::Card;
use super::power::Power;
use super::store::{REGIONS, address};
use super::torment::{CLIENTS, SETTLED_WITHIN, Torment};
use super::writers::{Tally, Writer};
use crate::Violation;
use crate::dice::Dice;

const MAX_AGE: TimeSpan = TimeSpan::from_secs(10);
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
        self.keep_a_region_away(&tally)?;
        self.desk.done.take();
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
        let administrator = RefCell::new(Some(self.administrator()));
        self.sim.host(CLIENTS, move || {
            let (writers, administrator) = (writers.take(), administrator.take());
            async move {
                if let Some(administrator) = administrator {
                    tokio::task::spawn_local(administrator.run());
                }
                for writer in writers {
                    tokio::task::spawn_local(writer.run());
                }
                std::future::pending().await
            }
        });
        Ok(tally)
    }

    pub(super) fn come_to_rest(&mut self, tally: &Tally) -> Result<(), Violation> {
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

    pub(super) fn node_of(&self, region: usize) -> Result<Node, Violation> {
        let mut its = self
            .machines
            .iter()
            .filter(|machine| machine.region == region);
        its.find_map(|machine| machine.node())
            .ok_or_else(|| Violation::broken("a region has no node"))
    }
}
