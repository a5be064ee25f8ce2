//! What keeps a region away in a schedule of [absence](super::absence).

use std::collections::BTreeSet;
use std::time::Duration;

use atoll_api::http;
use atoll_core::MemberState;
use atoll_store::engine::MemoryEngine;

use super::administrator::Order;
use super::departures::place_of;
use super::store::{REGIONS, address};
use super::torment::Torment;
use super::writers::Tally;
use crate::Violation;

/// Time to let two regions go, one after the other, and to sweep.
const CUT: Duration = Duration::from_secs(24);
/// Shorter than `maxAge`, and long enough for links to open.
const A_WHILE: Duration = Duration::from_secs(8);

/// What is put in place of a region's disks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Disks {
    Empty,
    Copies,
    /// And the region takes writes on them before it reaches another.
    CopiesAlone,
}

/// How a long cut ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Ending {
    Heals,
    /// A person has removed the larger side on the smaller one.
    BothRemoved,
    /// One of those that stayed is away when it heals.
    AnotherIsAway,
}

impl Torment<'_> {
    pub(super) fn keep_a_region_away(&mut self, tally: &Tally) -> Result<(), Violation> {
        match self.dice.below(8) {
            0 => self.replace_disks(tally, Disks::Empty),
            1 => self.replace_disks(tally, Disks::Copies),
            2 => self.replace_disks(tally, Disks::CopiesAlone),
            3 => self.fill_disks(),
            4 => self.cut_for_long(Ending::BothRemoved),
            5 => self.cut_for_long(Ending::AnotherIsAway),
            _ => self.cut_for_long(Ending::Heals),
        }
    }

    /// Cuts the store in two halves, or in one region and two. Exactly one side must let the other go.
    fn cut_for_long(&mut self, ending: Ending) -> Result<(), Violation> {
        let mut regions: Vec<usize> = (0..self.plan.regions).collect();
        self.dice.shuffle(&mut regions);
        let (mut away, mut stays) = regions.split_at(regions.len() / 2);
        let first = self.first_region()?;
        if away.len() == stays.len() && away.contains(&first) {
            std::mem::swap(&mut away, &mut stays);
        }
        self.say(&format!("cut: {away:?} from {stays:?}, {ending:?}"));
        self.set_cut(away, stays, true);
        self.go_on(CUT)?;
        for &region in &regions {
            let expected = if stays.contains(&region) { away } else { &[] };
            self.check_has_let_go(region, expected)?;
        }
        self.report.long_cuts += 1;
        self.report.even_cuts += u64::from(away.len() == stays.len());
        match (ending, stays) {
            (Ending::BothRemoved, _) => self.remove_by_force(away[0], stays)?,
            (Ending::AnotherIsAway, &[silent, other]) => self.meet_only(away, other, silent)?,
            _ => {}
        }
        self.say("the cut heals");
        self.set_cut(away, stays, false);
        Ok(())
    }

    fn remove_by_force(&mut self, by: usize, removed: &[usize]) -> Result<(), Violation> {
        let servers = Vec::from_iter(self.nodes_of(&[by]).iter().map(|name| address(name)));
        for &region in removed {
            let name = REGIONS[region].to_owned();
            self.desk
                .order(Order::RemoveRegion { name }, servers.clone());
        }
        self.go_on(2 * A_WHILE)?;
        self.check_has_let_go(by, removed)
    }

    /// Regions that were let go reach one member, which cannot give them a state without the other. They go on serving.
    fn meet_only(&mut self, away: &[usize], other: usize, silent: usize) -> Result<(), Violation> {
        self.set_cut(&[other], &[silent], true);
        self.set_cut(away, &[other], false);
        self.go_on(A_WHILE)?;
        for &region in away {
            let state = self.node_of(region)?.status().state;
            if state != Some(http::MemberState::Active) {
                let what = format!("{} is {state:?}", REGIONS[region]);
                return Err(Violation::new("stopped-by-nobody", what));
            }
        }
        self.set_cut(&[other], &[silent], false);
        Ok(())
    }

    /// A region answers and takes nothing. The others must let it go, so that their logs end.
    fn fill_disks(&mut self) -> Result<(), Violation> {
        let first = self.first_region()?;
        let full = (first + 1) % self.plan.regions;
        self.say(&format!("the disks of {} are full", REGIONS[full]));
        let its = self
            .machines
            .iter()
            .filter(|machine| machine.region == full);
        let its = Vec::from_iter(its.cloned());
        its.iter().for_each(|machine| machine.set_free_bytes(0));
        self.go_on(CUT)?;
        self.check_has_let_go(first, &[full])?;
        its.iter()
            .for_each(|machine| machine.set_free_bytes(u64::MAX));
        Ok(())
    }

    /// All nodes of a region get other disks, at a moment when others have all that it wrote.
    fn replace_disks(&mut self, tally: &Tally, kind: Disks) -> Result<(), Violation> {
        let region = self.dice.index(self.plan.regions);
        let others = Vec::from_iter((0..self.plan.regions).filter(|other| *other != region));
        let places =
            (0..self.machines.len()).filter(|&place| self.machines[place].region == region);
        let disk = |place: usize| match kind {
            Disks::Empty => MemoryEngine::default(),
            Disks::Copies | Disks::CopiesAlone => self.machines[place].durable(),
        };
        let disks: Vec<_> = places.map(|place| (place, disk(place))).collect();
        self.go_on(Duration::from_secs(5))?;
        self.come_to_rest(tally)?;
        self.say(&format!("{} gets other disks: {kind:?}", REGIONS[region]));
        for (place, disk) in disks {
            self.kill(place);
            self.machines[place].replace_disk(disk);
        }
        if kind != Disks::CopiesAlone {
            // Its writer goes on when the region knows what it has lost.
            self.go_on(Duration::from_secs(7))?;
            tally.is_paused.set(false);
            return Ok(());
        }
        self.set_cut(&[region], &others, true);
        tally.on_a_copy.set(Some(REGIONS[region]));
        tally.is_paused.set(false);
        // It writes fewer entries than the copy lacks, or more.
        let alone = self.dice.ms(5000, 16_000);
        self.go_on(alone)?;
        self.set_cut(&[region], &others, false);
        Ok(())
    }

    fn check_has_let_go(&self, region: usize, expected: &[usize]) -> Result<(), Violation> {
        let catalog = self.node_of(region)?.catalog();
        let retired = catalog
            .regions
            .members()
            .filter(|member| member.is_retired());
        let gone: BTreeSet<_> = retired.filter_map(place_of).collect();
        if gone == expected.iter().copied().collect() {
            return Ok(());
        }
        let what = format!(
            "{} has let {gone:?} go, and not {expected:?}",
            REGIONS[region]
        );
        Err(Violation::new("one-side-lets-go", what))
    }

    /// The one that was admitted first.
    fn first_region(&self) -> Result<usize, Violation> {
        let catalog = self.node_of(0)?.catalog();
        let mut members = catalog.regions.members();
        let first = members.find(|member| member.state == MemberState::Active);
        first
            .and_then(place_of)
            .ok_or_else(|| Violation::broken("no member is active"))
    }

    fn set_cut(&mut self, side: &[usize], other_side: &[usize], is_cut: bool) {
        for a in self.nodes_of(side) {
            for b in self.nodes_of(other_side) {
                if is_cut {
                    self.sim.partition(a.as_str(), b.as_str());
                } else {
                    self.sim.repair(a.as_str(), b.as_str());
                }
            }
        }
    }

    fn nodes_of(&self, regions: &[usize]) -> Vec<String> {
        let theirs = self.machines.iter().filter(|m| regions.contains(&m.region));
        theirs.map(|machine| machine.name.clone()).collect()
    }
}
