//! Five regions agree under cuts, while voters come and go. Each trap is put back once, and must lead to two histories.
#![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]

use std::collections::{BTreeMap, BTreeSet};

use atoll_core::agreement::{Agreement, Statement, Turn, Vote};
use atoll_core::home::Claims;
use atoll_core::member::Regions;
use atoll_core::{Dot, MemberState, ReplicaId, Timestamp, VersionVector};
use atoll_dice::Dice;

const REGIONS: usize = 5;
const STEPS: usize = 1500;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Trap {
    /// A leader counts an announcement although it lacks entries that the voter had written before.
    NewestAnnouncement,
    /// A new leader follows its own last proposal, and not the greatest.
    OwnProposal,
    /// Several voters change at once.
    ManyVoters,
}

#[derive(Default)]
struct Region {
    applied: VersionVector,
    agreement: Agreement,
    /// The proposals that it has applied as decided.
    history: Vec<Dot>,
    last_proposed: Option<Dot>,
    /// What it has last heard that others have.
    heard: BTreeMap<ReplicaId, VersionVector>,
}

struct Logged {
    dot: Dot,
    seen: VersionVector,
    statement: Statement,
}

struct World {
    dice: Dice,
    trap: Option<Trap>,
    regions: [Region; REGIONS],
    /// Those that are not to vote drain.
    members: Regions,
    log: Vec<Logged>,
    cut: BTreeSet<[usize; 2]>,
}

fn replica(place: usize) -> ReplicaId {
    ReplicaId(place as u64 + 1)
}

impl Region {
    fn apply(&mut self, entry: &Logged) {
        self.applied.raise(entry.dot);
        let decided = self
            .agreement
            .note(entry.dot, &entry.seen, &entry.statement);
        self.history.extend(decided);
    }
}

impl World {
    fn new(seed: u64, trap: Option<Trap>) -> World {
        let mut members = Regions::default();
        for place in 0..REGIONS {
            let name = format!("r{place}").parse().unwrap();
            members.admit(replica(place), name, Timestamp(place as u64));
        }
        World {
            dice: Dice::new(seed),
            trap,
            regions: Default::default(),
            members,
            log: Vec::new(),
            cut: BTreeSet::new(),
        }
    }

    fn say(&mut self, place: usize, statement: Statement) {
        let region = &mut self.regions[place];
        let entry = Logged {
            dot: Dot::new(replica(place), region.applied.get(replica(place)) + 1),
            seen: region.applied.clone(),
            statement,
        };
        if matches!(entry.statement, Statement::Proposed { .. }) {
            region.last_proposed = Some(entry.dot);
        }
        region.apply(&entry);
        self.log.push(entry);
    }

    /// Entries and announcements go their own ways.
    fn hear(&mut self, place: usize, other: usize) {
        let theirs = self.regions[other].applied.clone();
        let region = &mut self.regions[place];
        if !self.dice.one_in(3) {
            for entry in self.log.iter().filter(|entry| theirs.covers(entry.dot)) {
                if !region.applied.covers(entry.dot) {
                    region.apply(entry);
                }
            }
        }
        region.heard.insert(replica(other), theirs);
    }

    fn act(&mut self, place: usize) -> Option<Statement> {
        let (region, me) = (&self.regions[place], replica(place));
        let agreement = &region.agreement;
        let vote = |term| Statement::Vote(Vote { term, retired: 0 });
        if self.dice.one_in(60) {
            return Some(vote(agreement.term_of(me)));
        }
        let term = agreement.term()?;
        if agreement.votes.get(&me).is_none_or(|own| own.term < term) {
            return Some(vote(term));
        }
        let turn = agreement.turn(me, &self.members);
        if let Turn::Await(own) = turn {
            let has = |voter| {
                region.heard.get(&voter).is_some_and(|theirs| {
                    let is_safe = theirs.get(voter) <= region.applied.get(voter);
                    theirs.covers(own.dot)
                        && (is_safe || self.trap == Some(Trap::NewestAnnouncement))
                })
            };
            return own.is_accepted(has).then(|| agreement.decision(own));
        }
        let mut round = agreement.next_round(me, &self.members, &Claims::default())?;
        match (self.trap, turn) {
            (Some(Trap::OwnProposal), Turn::Open) => round.after = region.last_proposed,
            (Some(Trap::ManyVoters), Turn::Propose) => {
                round.scope.voters = BTreeSet::from([me, replica(self.dice.index(REGIONS))]);
            }
            _ => {}
        }
        let frames = Vec::new();
        Some(Statement::Proposed { round, frames })
    }

    fn step(&mut self) {
        let (place, other) = (self.dice.index(REGIONS), self.dice.index(REGIONS));
        if self.dice.one_in(50) {
            let tenths = *self.dice.pick(&[0, 3, 6]);
            let pairs = (0..REGIONS * REGIONS).map(|n| [n / REGIONS, n % REGIONS]);
            self.cut = pairs.filter(|_| self.dice.below(10) < tenths).collect();
        }
        if self.dice.one_in(20) && place > 0 {
            let state = *self
                .dice
                .pick(&[MemberState::Active, MemberState::Draining]);
            if let Ok(change) = self.members.change(replica(place), state, 0) {
                self.members.merge(&change);
            }
        }
        if !self.cut.contains(&[place, other]) {
            self.hear(place, other);
        }
        if let Some(statement) = self.act(place) {
            self.say(place, statement);
        }
    }

    /// How many rounds were decided; `None` if two regions have different histories.
    fn play(mut self) -> Option<usize> {
        (0..STEPS).for_each(|_| self.step());
        let histories = self.regions.iter().map(|region| &region.history);
        let longest = histories.clone().max_by_key(|history| history.len())?;
        let mut histories = histories;
        histories
            .all(|history| longest.starts_with(history))
            .then_some(longest.len())
    }
}

#[test]
fn all_regions_have_one_history() {
    let play = |seed| {
        World::new(seed, None)
            .play()
            .unwrap_or_else(|| panic!("seed {seed}"))
    };
    let decided: usize = (0..500).map(play).sum();
    assert!(decided > 5000, "{decided}");
}

#[test]
fn each_trap_leads_to_two_histories() {
    for trap in [
        Trap::NewestAnnouncement,
        Trap::OwnProposal,
        Trap::ManyVoters,
    ] {
        let is_caught = (0..5000).any(|seed| World::new(seed, Some(trap)).play().is_none());
        assert!(is_caught, "{trap:?}");
    }
}
