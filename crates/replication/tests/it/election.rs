//! Three regions run the failure detector and the consensus steps in simulated time. Region 0 leads at first.
#![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]

use std::collections::BTreeSet;
use std::time::Duration;

use atoll_core::agreement::{Agreement, Failover, Situation, Statement, Step, Vote};
use atoll_core::home::{Claims, Declaration};
use atoll_core::member::Regions;
use atoll_core::{Dot, ReplicaId, Timestamp, VersionVector};
use atoll_dice::Dice;
use atoll_replication::election::{Action, Detector, Observation, RequestEvents};
use atoll_replication::hearing::Row;
use atoll_replication::knowledge::Knowledge;

const FAILOVER_AFTER: Duration = Duration::from_secs(5);
const TICK: Duration = Duration::from_millis(50);
const NEVER: Duration = Duration::from_secs(100_000);
const IDS: [ReplicaId; 3] = [ReplicaId(1), ReplicaId(2), ReplicaId(3)];

struct Region {
    applied: VersionVector,
    agreement: Agreement,
    knowledge: Knowledge,
    detector: Detector,
    /// Reported at every tick.
    requests: RequestEvents,
    accepts_writes: bool,
    /// It decides as 0.3.0 does.
    is_old: bool,
}

#[derive(Clone)]
struct Entry {
    dot: Dot,
    written: Duration,
    seen: VersionVector,
    statement: Statement,
}

/// Only entries are delayed. Vectors arrive at once, as they do over the fastest path.
struct Store {
    now: Duration,
    members: Regions,
    claims: Claims,
    reachable: BTreeSet<ReplicaId>,
    regions: [Region; 3],
    logs: [Vec<Entry>; 3],
    /// By origin and target.
    delays: [[Duration; 3]; 3],
}

impl Region {
    fn apply(&mut self, entry: &Entry) {
        self.applied.raise(entry.dot);
        self.agreement
            .note(entry.dot, &entry.seen, &entry.statement);
    }
}

impl Store {
    fn new(seed: u64) -> Store {
        let mut dice = Dice::new(seed);
        let mut store = Store {
            now: Duration::ZERO,
            members: Regions::default(),
            claims: Claims::default(),
            reachable: IDS.into(),
            regions: IDS.map(|id| Region {
                applied: VersionVector::new(),
                agreement: Agreement::default(),
                knowledge: Knowledge::new(id),
                detector: Detector::new(FAILOVER_AFTER),
                requests: RequestEvents::default(),
                accepts_writes: true,
                is_old: false,
            }),
            logs: Default::default(),
            delays: IDS.map(|_| IDS.map(|_| dice.ms(1, 150))),
        };
        for (place, id) in IDS.into_iter().enumerate() {
            store
                .members
                .admit(id, format!("r{place}").parse().unwrap(), Timestamp(id.0));
            let declaration = Declaration {
                majority: BTreeSet::from(["accounts".parse().unwrap()]),
                ..Declaration::default()
            };
            store.claims.0.insert(id, vec![(1, declaration)]);
        }
        store.run(1);
        assert_eq!(store.decided(1), (1, 0));
        store
    }

    /// Runs for a multiple of `failoverAfter`.
    fn run(&mut self, periods: u32) {
        self.run_for(FAILOVER_AFTER * periods);
    }

    fn run_for(&mut self, length: Duration) {
        let end = self.now + length;
        while self.now < end {
            self.now += TICK;
            for place in 0..3 {
                self.receive(place);
                self.act(place);
            }
        }
    }

    fn receive(&mut self, place: usize) {
        for (origin, id) in IDS.into_iter().enumerate() {
            let vector = self.regions[origin].applied.clone();
            let region = &mut self.regions[place];
            let next = usize::try_from(region.applied.get(id)).unwrap();
            for entry in &self.logs[origin][next..] {
                if self.now < entry.written + self.delays[origin][place]
                    || !region.applied.covers_all(&entry.seen)
                {
                    break;
                }
                region.apply(entry);
            }
            region.knowledge.learn(id, &vector);
            region.knowledge.learn(IDS[place], &region.applied);
        }
    }

    fn act(&mut self, place: usize) {
        let (region, me) = (&mut self.regions[place], IDS[place]);
        let (agreement, members, claims) = (&region.agreement, &self.members, &self.claims);
        let dot = Dot::new(me, region.applied.get(me) + 1);
        let action = match region.is_old {
            true => Action::Continue(Failover::IfUnreachable),
            false => region.detector.observe(&Observation {
                now: self.now,
                agreement,
                members,
                claims,
                knowledge: &region.knowledge,
                reachable: &self.reachable,
                accepts_writes: region.accepts_writes,
                requests: region.requests,
            }),
        };
        let step = match action {
            Action::Probe(term) => {
                region.detector.probe_committed(dot, self.now);
                Step::Vote(term)
            }
            Action::Continue(failover) => agreement.next_step(&Situation {
                me,
                members,
                claims,
                accepts_writes: region.accepts_writes,
                failover,
                is_reachable: &|other| self.reachable.contains(&other),
                has_safely: &|voter, dot| region.knowledge.has_safely(voter, dot),
            }),
        };
        let statement = match step {
            Step::Follow
            | Step::Wait
            | Step::Propose {
                changes_scope: false,
            } => return,
            Step::Vote(term) => Statement::Vote(Vote { term, retired: 0 }),
            Step::Decide(_) => agreement.decision(agreement.tip().unwrap()),
            Step::Open
            | Step::Propose {
                changes_scope: true,
            } => Statement::Proposed {
                round: agreement.next_round(me, members, claims).unwrap(),
                frames: Vec::new(),
            },
        };
        let entry = Entry {
            dot,
            written: self.now,
            seen: region.applied.clone(),
            statement,
        };
        region.apply(&entry);
        self.logs[place].push(entry);
    }

    fn slow_down(&mut self, place: usize, delay: Duration) {
        self.delays[place] = [delay; 3];
        for targets in &mut self.delays {
            targets[place] = delay;
        }
    }

    fn block_calls(&mut self, caller: usize, called: usize) {
        let row = Row {
            region: format!("r{caller}").parse().unwrap(),
            beat: 1,
            hears: Vec::new(),
            silent: vec![format!("r{called}").parse().unwrap()],
            offer: None,
        };
        for region in &mut self.regions {
            region.knowledge.learn_hearing([&row]);
        }
    }

    fn delay_requests(&mut self, places: &[usize]) {
        for (place, region) in self.regions.iter_mut().enumerate() {
            region.requests.delayed = places.contains(&place);
        }
    }

    /// The term and the leader of the last decision that a region knows.
    fn decided(&self, place: usize) -> (u64, usize) {
        let proposal = self.regions[place].agreement.decided.as_ref().unwrap();
        let leader = IDS.iter().position(|id| *id == proposal.dot.replica);
        (proposal.round.term, leader.unwrap())
    }

    fn assert_falls_silent(&mut self) {
        self.delay_requests(&[]);
        self.run(3);
        let before = self.logs.each_ref().map(Vec::len);
        self.run(10);
        assert_eq!(self.logs.each_ref().map(Vec::len), before);
    }
}

#[test]
fn a_slow_or_hung_leader_is_replaced_once_and_in_time() {
    for seed in 0..40 {
        let (mut store, mut dice) = (Store::new(seed), Dice::new(seed));
        let delay = if dice.one_in(2) {
            NEVER
        } else {
            dice.ms(2_000, 20_000)
        };
        store.slow_down(0, delay);
        store.regions[0].is_old = dice.one_in(2);
        store.regions[2].is_old = dice.one_in(2);
        store.delay_requests(&[1, dice.index(3)]);
        store.run(2);
        let (term, leader) = store.decided(1);
        assert!(term == 2 && leader != 0, "seed {seed}: {term}, {leader}");
        store.delay_requests(&[0]);
        store.run(12);
        assert_eq!(store.decided(1), (term, leader), "seed {seed}");
    }
}

#[test]
fn a_slow_follower_or_a_uniformly_slow_store_keeps_its_leader() {
    for seed in 0..20 {
        let (mut store, mut dice) = (Store::new(seed), Dice::new(seed));
        let delay = dice.ms(1_000, 9_000);
        store.slow_down(1, delay);
        if seed % 2 == 0 {
            store.slow_down(0, delay);
        }
        store.delay_requests(&[0, 1, 2]);
        store.run(20);
        let term = store.regions[2].agreement.term().unwrap();
        assert_eq!(term.number, 1, "seed {seed}");
    }
}

#[test]
fn a_follower_that_lacks_the_leaders_entries_does_not_depose_it() {
    let mut store = Store::new(0);
    store.delays[0][1] = NEVER;
    store.delay_requests(&[0, 1]);
    store.regions[1].requests.rejected = true;
    store.run(10);
    assert_eq!(store.regions[2].agreement.term().unwrap().number, 1);
}

#[test]
fn without_a_route_for_requests_the_region_in_the_middle_leads() {
    for cuts in [&[(1, 0)][..], &[(1, 0), (0, 1)]] {
        let mut store = Store::new(0);
        for &(caller, called) in cuts {
            store.block_calls(caller, called);
            store.regions[caller].requests.unroutable = true;
        }
        store.regions[2].is_old = true;
        store.delay_requests(&[0, 1]);
        for periods in [3, 20] {
            store.run(periods);
            assert_eq!(store.decided(1), (2, 2));
        }
    }
}

#[test]
fn requests_that_wait_behind_a_working_relay_move_the_leader_only_if_they_time_out() {
    let mut store = Store::new(0);
    store.block_calls(1, 0);
    store.delay_requests(&[1]);
    // The route expires while a request waits, so each retry searches again.
    for _ in 0..5 {
        store.regions[1].requests.unroutable = true;
        store.run_for(Duration::from_millis(500));
        store.regions[1].requests.unroutable = false;
        store.regions[1].requests.routed = true;
        store.run_for(TICK);
        store.regions[1].requests.routed = false;
        store.run(4);
    }
    assert_eq!(store.decided(1), (1, 0));
    store.regions[1].requests.routed = true;
    store.regions[1].requests.failed = true;
    store.regions[1].requests.answered = true;
    store.run(5);
    assert_eq!(store.decided(1), (1, 0));
    store.regions[1].requests.answered = false;
    store.run(3);
    assert_eq!(store.decided(1), (2, 2));
}

#[test]
fn a_leader_without_the_collection_is_replaced() {
    let mut store = Store::new(0);
    store.claims.0.remove(&IDS[0]);
    store.regions[0].is_old = true;
    store.delay_requests(&[1]);
    store.run(2);
    assert_eq!(store.decided(1), (2, 2));
    store.assert_falls_silent();
}

#[test]
fn an_unreachable_leader_is_replaced_without_requests() {
    let mut store = Store::new(0);
    store.slow_down(0, NEVER);
    store.regions[0].is_old = true;
    store.reachable.remove(&IDS[0]);
    store.run(1);
    assert_eq!(store.decided(1).0, 2);
    store.assert_falls_silent();
}

#[test]
fn a_leader_that_rejects_writes_resigns_to_a_responsive_region() {
    let mut store = Store::new(0);
    store.regions[0].accepts_writes = false;
    store.slow_down(1, NEVER);
    store.run(2);
    assert_eq!(store.decided(2), (2, 2));
    let health = store.regions[2].detector.health(store.now);
    assert_eq!(health.stalled, BTreeSet::from([IDS[1]]));
    store.assert_falls_silent();
}

#[test]
fn elections_that_do_not_help_become_rare() {
    let mut store = Store::new(0);
    for region in &mut store.regions {
        region.requests.rejected = true;
    }
    store.run(30);
    let (term, _) = store.decided(1);
    assert!((3..=7).contains(&term), "{term}");
}

#[test]
fn failing_requests_are_reported_until_one_is_served() {
    let mut store = Store::new(0);
    store.regions[1].requests.failed = true;
    store.run(2);
    assert!(store.regions[1].detector.health(store.now).requests_fail);
    store.regions[1].requests.served = true;
    store.run(1);
    assert!(!store.regions[1].detector.health(store.now).requests_fail);
    assert_eq!(store.decided(1), (1, 0));
}

#[test]
fn failing_requests_stay_reported_across_elections() {
    let mut store = Store::new(0);
    store.regions[1].requests.failed = true;
    store.run(2);
    store.regions[0].accepts_writes = false;
    for _ in 0..200 {
        store.run_for(TICK);
        assert!(store.regions[1].detector.health(store.now).requests_fail);
    }
    assert_eq!(store.decided(1).0, 2);
    store.regions[1].requests.failed = false;
    store.run(3);
    assert!(!store.regions[1].detector.health(store.now).requests_fail);
}

#[test]
fn a_slow_quorum_adds_little_to_the_detection_of_a_stopped_leader() {
    for millis in (600..=2_400).step_by(200) {
        for is_partitioned in [false, true] {
            let (mut store, delay) = (Store::new(0), Duration::from_millis(millis));
            store.slow_down(1, delay);
            store.slow_down(0, NEVER);
            store.regions[0].is_old = true;
            store.delay_requests(&[1]);
            store.run(1);
            if is_partitioned {
                store.reachable.remove(&IDS[0]);
                store.run_for(delay + Duration::from_secs(1));
            } else {
                store.run_for(delay * 2 + TICK * 2);
            }
            let term = store.regions[1].agreement.term().unwrap();
            assert_eq!(term.number, 2, "{delay:?}, partitioned: {is_partitioned}");
        }
    }
}

#[test]
fn a_leader_that_held_up_the_probe_as_a_relay_gets_only_one_more_period() {
    let (mut store, period) = (Store::new(0), Duration::from_secs(3));
    store.regions[1].detector = Detector::new(period);
    store.delays = [[NEVER; 3]; 3];
    store.delay_requests(&[1]);
    store.run_for(period * 3 / 2);
    (store.delays[1][2], store.delays[2][1]) = (TICK, TICK);
    store.run_for(period * 3 / 2);
    assert_eq!(store.decided(1), (2, 2));
}

#[test]
fn one_long_stall_of_an_overloaded_leader_causes_no_election() {
    let mut store = Store::new(0);
    store.slow_down(1, Duration::from_secs(3));
    store.slow_down(0, NEVER);
    store.delay_requests(&[1]);
    store.run(2);
    store.slow_down(0, Duration::from_secs(3));
    store.run(10);
    assert_eq!(store.regions[1].agreement.term().unwrap().number, 1);
}

#[test]
fn a_moderately_slow_leader_is_replaced_only_if_requests_time_out() {
    let mut store = Store::new(0);
    store.delays = [[TICK; 3]; 3];
    store.delays[1][0] = Duration::from_millis(800);
    store.delay_requests(&[1]);
    store.run(4);
    assert_eq!(store.decided(1), (1, 0));
    // Clients with longer timeouts are still served.
    store.regions[1].requests.served = true;
    store.regions[1].requests.failed = true;
    for periods in [2, 10] {
        store.run(periods);
        assert_eq!(store.decided(1), (2, 2));
    }
}

#[test]
fn a_slow_quorum_gives_no_more_time_to_a_leader_that_delivers_nothing() {
    let mut store = Store::new(0);
    store.delays = [[NEVER; 3], [TICK; 3], [TICK; 3]];
    store.delay_requests(&[0, 1]);
    store.run_for(Duration::from_millis(3_500));
    assert_eq!(store.regions[1].agreement.term().unwrap().number, 1);
    store.delays[1][2] = Duration::from_secs(2);
    store.run_for(Duration::from_secs(4));
    assert_eq!(store.regions[1].agreement.term().unwrap().number, 2);
}
