//! The pool protocol under arbitrary interleavings, and the choice of regions to ask.

use std::collections::BTreeSet;

use atoll_dice::Dice;

use super::*;
use crate::counter::Position;
use crate::ids::ReplicaId;
use crate::intent::Action;

const NAMES: [&str; 5] = ["eu", "us", "ap", "sa", "af"];

fn region(name: &str) -> RegionName {
    name.parse().unwrap()
}

fn first(count: usize) -> Holders {
    let all = Vec::from_iter(NAMES[..count].iter().copied().map(region));
    Holders {
        voters: all.clone(),
        all,
    }
}

/// The state after these writes. An addition to the root goes to the pool.
fn after<'a>(writes: impl IntoIterator<Item = &'a SlotWrite>) -> Rights {
    let mut slots = BTreeMap::<Path, Slot>::new();
    for write in writes {
        let SlotWrite::Add { path, delta, .. } = write else {
            panic!("{write:?}")
        };
        slots.entry(path.clone()).or_default().counter.add(
            ReplicaId(1),
            Position::default(),
            *delta,
        );
    }
    Rights::of(&Vec::from_iter(slots), &Regions::default())
}

/// Regions that each know a subset of the writes.
struct Model {
    holders: Holders,
    writes: Vec<SlotWrite>,
    known: Vec<BTreeSet<usize>>,
}

impl Model {
    fn rights(&self, place: usize) -> Rights {
        after(self.known[place].iter().map(|index| &self.writes[*index]))
    }

    fn apply(&mut self, place: usize, step: &PoolStep) {
        let logged = Action::from_logged_ops(step.action().logged_ops().unwrap().clone());
        assert_eq!(logged, step.action());
        for write in step.writes(&self.rights(place), &region(NAMES[place]), &self.holders) {
            self.known[place].insert(self.writes.len());
            self.writes.push(write);
        }
    }

    fn deliver(&mut self, from: usize, to: usize) {
        let known = self.known[from].clone();
        self.known[to].extend(known);
    }

    /// Without `reads`, regions skip the second phase.
    fn run(seed: u64, reads: bool) -> Model {
        let mut dice = Dice::new(seed);
        let count = 2 + dice.index(4);
        let increment = |delta| SlotWrite::Add {
            path: Path::root(),
            delta,
            fraction: Default::default(),
        };
        let mut model = Model {
            holders: first(count),
            writes: [1, 5, 9].map(increment).into(),
            known: vec![BTreeSet::new(); count],
        };
        let mut running = vec![(0, [Vec::new(), Vec::new()]); count];
        for _ in 0..150 {
            let (place, other) = (dice.index(count), dice.index(count));
            let (me, peer) = (NAMES[place].to_owned(), NAMES[other].to_owned());
            let (up_to, quorums) = &mut running[place];
            if quorums[0].is_empty() || dice.one_in(6) {
                // A retried increment reaches several regions independently.
                model.known[place].insert(dice.index(3));
                model.apply(
                    place,
                    &PoolStep::Reserve {
                        among: vec![me.clone(), peer],
                    },
                );
                *up_to = model.rights(place).ever_reserved(&region(&me));
                *quorums = [vec![me.clone()], vec![me]];
            } else if !model.holders.is_quorum(&quorums[0]) {
                model.deliver(place, other);
                quorums[0].push(peer);
            } else {
                if reads {
                    model.deliver(other, place);
                }
                quorums[1].push(peer);
            }
            // Premature and repeated settlements must be harmless.
            model.apply(
                place,
                &PoolStep::Settle {
                    up_to: *up_to,
                    quorums: quorums.clone(),
                },
            );
        }
        model
    }
}

#[test]
fn the_pool_is_never_overdrawn_and_is_eventually_distributed() {
    for seed in 0..300 {
        let mut model = Model::run(seed, true);
        assert!(after(&model.writes).pool() >= 0, "seed {seed}");
        let count = model.known.len();
        let all = Vec::from_iter(NAMES[..count].iter().copied().map(str::to_owned));
        for place in (0..3 * count).map(|turn| turn % count) {
            model.known[place] = (0..model.writes.len()).collect();
            model.apply(place, &PoolStep::Reserve { among: all.clone() });
            model.apply(
                place,
                &PoolStep::Settle {
                    up_to: i128::MAX,
                    quorums: [all.clone(), all.clone()],
                },
            );
        }
        let rights = after(&model.writes);
        assert_eq!((rights.pool(), rights.value()), (0, 15), "seed {seed}");
    }
}

#[test]
fn the_model_overdraws_the_pool_without_the_read_phase() {
    assert!((0..300).any(|seed| after(&Model::run(seed, false).writes).pool() < 0));
}

#[test]
fn the_first_region_breaks_ties() {
    assert!(first(2).is_quorum(&["eu"]));
    assert!(!first(2).is_quorum(&["us", "us", "unknown"]));
    assert!(!first(3).is_quorum(&["eu"]));
    assert!(first(3).is_quorum(&["us", "ap"]));
}

fn supply(unreachable: &[&str], level: Level) -> Supply {
    Supply {
        me: region("us"),
        holders: first(3),
        unreachable: unreachable.iter().copied().map(region).collect(),
        level,
    }
}

fn owning(accounts: &[(&str, i128)]) -> Rights {
    let mut rights = Rights::default();
    for (name, amount) in accounts {
        rights.add(name, *amount);
    }
    rights
}

#[test]
fn stock_is_stranded_with_the_regions_that_control_it() {
    let rights = owning(&[("eu", 1), ("us", 2), ("ap", 4), ("departed", 8), (POOL, 16)]);
    let stranded = |unreachable: &[&str], level| supply(unreachable, level).stranded(&rights);
    assert_eq!(stranded(&[], Level::ESCROW_QUORUM), 0);
    assert_eq!(stranded(&["eu"], Level::ESCROW_QUORUM), 1 + 8);
    assert_eq!(
        stranded(&["eu", "ap"], Level::ESCROW_QUORUM),
        1 + 4 + 8 + 16
    );
    assert_eq!(stranded(&["eu"], Level::NINTH), 1 + 8 + 16);
}

#[test]
fn a_sale_asks_as_few_regions_as_it_can_rely_on() {
    let asked = |accounts: &[(&str, i128)], wanted, doubtful: &[&str]| {
        let doubtful = doubtful.iter().copied().map(region).collect();
        let requests =
            supply(&[], Level::ESCROW_QUORUM).requests(&owning(accounts), wanted, &doubtful);
        Vec::from_iter(
            requests
                .iter()
                .map(|(region, amount)| format!("{region} {amount}")),
        )
    };
    let shares = [("eu", 3), ("us", 1), ("ap", 5)];
    assert_eq!(asked(&shares, 3, &[]), ["ap 2"]);
    assert_eq!(asked(&shares, 3, &["ap"]), ["ap 2", "eu 2"]);
    assert_eq!(asked(&shares, 7, &[]), ["ap 6", "eu 1"]);
    assert_eq!(asked(&[(POOL, 9), ("eu", 3)], 2, &[]), ["us 2"]);
    assert_eq!(asked(&[("eu", -2), ("us", 9)], 1, &[]), ["us 3"]);
}
