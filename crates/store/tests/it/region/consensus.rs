//! What consensus covers besides writes: drops, rules, generated keys and expired unique values.

use atoll_core::agreement::Turn;
use atoll_core::collection::Rules;
use atoll_core::expiry::Expiry;
use atoll_core::field::Field;
use atoll_core::generated::{IdRange, Ids};
use atoll_core::intent::{Action, Intent, Refusal, Rejection};
use atoll_core::{CollectionSpec, DataType, Level, Path, Policy, UpdateDelete};
use atoll_dice::Dice;
use atoll_store::{Command, Outcome, Request, Upkeep, Written};

use super::bulk_deletes::change;
use super::commands::{at, configure, intent, key, ops, put, request, spec};
use super::deferred_deletes::{THRESHOLD, check_replay, has_slices, narrow, observe};
use super::deferred_steps::{most_changed, object};
use super::engines::{Kind, identity};
use super::recovery::read;
use super::regions::Regions;
use super::shown::shown;

#[test]
fn a_drop_needs_a_round_even_where_the_configuration_says_anywhere() {
    let mut store = Store::new(&[seats()]);
    let mut anywhere = seats();
    anywhere.rules = Rules::default();
    store.declare(&[2], &[anywhere]);
    for place in 0..3 {
        let write = Command::Write {
            now: at(5),
            requests: vec![drop_request(true)],
        };
        let Outcome::Written(written) = store.regions.apply(place, write).outcomes.remove(0) else {
            panic!("a write has results")
        };
        assert_eq!(refusal(&written[0]), Some(Refusal::NotInForce));
    }
    let written = store.round(vec![
        reserve("before"),
        drop_request(true),
        reserve("after"),
        drop_request(true),
    ]);
    assert_eq!(
        Vec::from_iter(written.into_iter().map(|one| one.unwrap().repeats)),
        [false, false, false, true]
    );
    assert_eq!(["before", "after"].map(|key| store.has(key)), [false, true]);
    (0..3).for_each(|place| store.regions.check_follower(place, Kind::Memory));
}

#[test]
fn a_leader_enforces_the_rules_of_most_regions() {
    let stock = collection(
        "stock",
        DataType::Counter,
        Rules {
            has_minimum: true,
            ..Rules::default()
        },
    );
    let outdated = [
        collection("seats", DataType::Document, Rules::default()),
        collection("stock", DataType::Counter, Rules::default()),
    ];
    let mut store = Store::new(&[seats(), stock]);
    assert_eq!(store.send(reserve("ann")), None);
    let violate = |store: &mut Store| {
        [
            reserve("bob"),
            request(&[intent("stock", "k", ops(r#"{"decrement":1}"#))]),
        ]
        .map(|one| store.send(one))
    };
    for configured in [&[][..], &outdated] {
        store.declare(&[0], configured);
        assert_eq!(
            violate(&mut store),
            [Some(Refusal::NotUnique), Some(Refusal::BoundReached)]
        );
    }
    store.declare(&[1], &outdated);
    assert_eq!(violate(&mut store), [None, None]);
    assert!(
        store.regions.seats[2]
            .region()
            .catalog()
            .is_overruled(&seats())
    );
}

#[test]
fn a_leader_builds_the_index_for_a_constraint_that_only_the_others_declare() {
    let mut store = Store::new(&[collection("seats", DataType::Document, Rules::default())]);
    assert_eq!(store.send(reserve("ann")), None);
    store.declare(&[1, 2], &[seats()]);
    assert_eq!(store.send(reserve("bob")), Some(Refusal::IndexBuilding));
    store.regions.upkeep(0, &Upkeep::Index);
    assert_eq!(store.send(reserve("bob")), Some(Refusal::NotUnique));
}

#[test]
fn the_rules_of_a_dropped_collection_neither_recreate_it_nor_bind_its_successor() {
    let mut store = Store::new(&[seats()]);
    store.connected = vec![0, 1];
    assert_eq!(store.send(drop_request(false)), None);
    assert!(matches!(
        store.round(vec![reserve("ann")])[0],
        Err(Rejection::UnknownCollection(_))
    ));
    store.declare(
        &[0],
        &[collection("seats", DataType::Document, Rules::default())],
    );
    assert_eq!(
        ["ann", "bob"].map(|key| store.send(reserve(key))),
        [None, None]
    );
}

#[test]
fn a_new_leader_continues_the_id_range_of_the_old_one() {
    let ids = Ids::Ranges(vec![IdRange {
        region: identity(0).region,
        from: 1,
        to: 2,
    }]);
    let mut store = Store::new(&[collection(
        "seats",
        DataType::Document,
        Rules {
            ids,
            ..Rules::default()
        },
    )]);
    let create = || Request {
        generates_key: true,
        ..reserve("uuid")
    };
    assert_eq!(
        store.round(vec![create()]).remove(0).unwrap().key,
        Some(key("1"))
    );
    store.connected = vec![1, 2];
    store.elect();
    assert_eq!(
        store.round(vec![create()]).remove(0).unwrap().key,
        Some(key("2"))
    );
    assert_eq!(store.send(create()), Some(Refusal::RangeUsedUp));
}

#[test]
fn only_an_accepted_write_takes_the_unique_value_of_an_expired_key() {
    let mut store = Store::new(&[seats()]);
    store.connected = vec![0, 1];
    assert_eq!(store.send(expiring(reserve("ann"))), None);
    assert_eq!(store.send(reserve("bob")), Some(Refusal::NotUnique));
    store.now_ms += 2000;
    let both = request(&[reserve("bob").intents, reserve("cy").intents].concat());
    assert_eq!(store.send(both), Some(Refusal::NotUnique));
    assert!(store.has("ann"));
    assert!(
        store
            .round(vec![reserve("bob")])
            .remove(0)
            .unwrap()
            .tag
            .is_some()
    );
    assert_eq!(["ann", "bob"].map(|key| store.has(key)), [false, true]);
    assert_eq!(store.send(reserve("ann")), Some(Refusal::NotUnique));
}

#[test]
fn an_expired_key_does_not_protect_the_key_that_it_references() {
    let shows = collection("shows", DataType::Document, Rules::default());
    let mut seats = seats();
    seats.rules.fields[0].references = Some(shows.name.clone());
    let mut store = Store::new(&[seats, shows]);
    let show = |action| request(&[intent("shows", "a", action)]);
    assert_eq!(
        [show(put("{}")), expiring(reserve("ann"))].map(|one| store.send(one)),
        [None, None]
    );
    assert_eq!(
        store.send(show(Action::Delete)),
        Some(Refusal::StillReferenced)
    );
    store.now_ms += 2000;
    assert_eq!(store.send(show(Action::Delete)), None);
}

#[test]
fn consensus_can_add_to_a_counter_that_an_isolated_region_collects() {
    let mut store = Store::new(&[collection("hits", DataType::Counter, Rules::default())]);
    let change = |action| request(&[intent("hits", "k", action)]);
    assert_eq!(store.send(change(ops(r#"{"increment":100}"#))), None);
    assert_eq!(store.send(change(Action::Delete)), None);
    let sums = |store: &Store, place: usize| shown(&**store.regions.seats[place].engine()).slots;
    store.regions.tell_stable(0);
    store.regions.truncate(0);
    assert!(sums(&store, 0).is_empty());
    store.connected = vec![1, 2];
    store.elect();
    assert_eq!(store.send(change(ops(r#"{"increment":3}"#))), None);
    store.connected = vec![1, 2, 0];
    store.replicate();
    assert_eq!(sums(&store, 0), sums(&store, 1));
    assert_eq!(read(&store.regions, ("hits", "k")).as_deref(), Some("3"));
}

/// A majority write does not wait for the slices of its key, so it reads and changes slots that still lack theirs.
#[test]
fn majority_writes_give_the_same_results_with_deferred_deletes() {
    let mut steps_with_slices = 0_usize;
    for seed in 0..u64::from(atoll_dice::cases(90).max(30)) {
        let mut dice = Dice::new(seed);
        let name = *dice.pick(&["d", "m", "cache"]);
        let [mut lazy, mut eager] = [2, usize::MAX].map(Store::deferring);
        for step in 0..40 {
            let mut intents = Vec::from_iter((0..=dice.below(2)).map(|_| change(&mut dice, name)));
            narrow(&mut dice, &lazy.regions, &mut intents);
            let (place, continues) = (dice.index(3), dice.one_in(2));
            let [observed, expected] = [&mut lazy, &mut eager].map(|store| {
                store.now_ms += 10;
                let written = store.round(vec![request(&intents)]);
                if continues {
                    let step = Command::Upkeep(Upkeep::ContinueDeletes);
                    store.regions.apply(place, step);
                }
                let seat = &store.regions.seats[place];
                (written, observe(seat, name, store.now_ms))
            });
            assert_eq!(observed, expected, "seed {seed}, step {step}");
            steps_with_slices += usize::from(has_slices(&lazy.regions.seats[place]));
        }
        check_replay(&lazy.regions, 2);
    }
    assert!(steps_with_slices > 100, "{steps_with_slices}");
}

#[test]
fn a_majority_write_to_an_expired_map_of_counters_changes_few_slots_in_each_command() {
    let mut store = Store::deferring(THRESHOLD);
    let increment = |count: usize| {
        let body = format!(r#"{{"increment":{}}}"#, object("1", count));
        request(&[intent("m", "k", ops(&body))])
    };
    assert_eq!(store.send(expiring(increment(5000))), None);
    store.now_ms += 5000;
    let start = store.regions.commands[1].len();
    assert_eq!(store.send(increment(1)), None);
    assert!(most_changed(&store.regions, 1, start) <= 10);
}

#[test]
fn a_majority_delete_and_the_next_write_change_few_slots_in_each_command() {
    let fields = object("#", 600);
    for (name, create, small) in [
        ("d", put(&fields), put(r#"{"f7":1}"#)),
        (
            "m",
            ops(&format!(r#"{{"put":{fields}}}"#)),
            ops(r#"{"put":{"f7":1}}"#),
        ),
        (
            "m",
            ops(&format!(r#"{{"put":{fields},"add":{{"s":[1]}}}}"#)),
            ops(r#"{"put":{"f7":1}}"#),
        ),
    ] {
        let mut store = Store::deferring(THRESHOLD);
        assert_eq!(store.send(request(&[intent(name, "k", create)])), None);
        let starts = [0, 1].map(|place| store.regions.commands[place].len());
        for action in [Action::Delete, small] {
            assert_eq!(store.send(request(&[intent(name, "k", action)])), None);
        }
        for (place, start) in starts.into_iter().enumerate() {
            assert!(most_changed(&store.regions, place, start) <= 3);
        }
    }
}

/// The leader's node keeps such a write in its queue, unless the drops are deferred after that check.
#[test]
fn a_majority_write_is_correct_on_a_key_with_deferred_drops() {
    let [lazy, eager] = [THRESHOLD, usize::MAX].map(|threshold| {
        let mut store = Store::deferring(threshold);
        let sets = ops(&format!(r#"{{"add":{}}}"#, object("[1]", 600)));
        for action in [sets, Action::Delete, ops(r#"{"add":{"f7":[1]}}"#)] {
            assert_eq!(store.send(request(&[intent("m", "k", action)])), None);
        }
        assert_eq!(has_slices(&store.regions.seats[0]), threshold == THRESHOLD);
        check_replay(&store.regions, threshold);
        [0, 1].map(|place| observe(&store.regions.seats[place], "m", 10))
    });
    assert_eq!(lazy, eager);
}

/// Three regions. The first connected one leads.
struct Store {
    regions: Regions,
    connected: Vec<usize>,
    now_ms: u64,
}

impl Store {
    fn new(collections: &[CollectionSpec]) -> Store {
        let mut regions = Regions::announced(3);
        regions.apply(
            0,
            Command::Level {
                now: at(3),
                level: Level::TENTH,
            },
        );
        regions.settle();
        let mut store = Store {
            regions,
            connected: vec![0, 1, 2],
            now_ms: 10,
        };
        store.declare(&[0, 1, 2], collections);
        store.elect();
        store.round(Vec::new());
        store
    }

    fn deferring(threshold: usize) -> Store {
        let collections = [
            ("d", DataType::Document),
            ("m", DataType::Map),
            ("cache", DataType::Mixed),
        ];
        let mut store = Store::new(
            &collections.map(|(name, data_type)| collection(name, data_type, Rules::default())),
        );
        for seat in &mut store.regions.seats {
            seat.set_deferred_deletes_min(threshold);
        }
        store
    }

    fn declare(&mut self, places: &[usize], collections: &[CollectionSpec]) {
        for &place in places {
            self.regions.apply(place, configure(collections.to_vec()));
            self.regions.upkeep(place, &Upkeep::Index);
            self.regions.upkeep(
                place,
                &Upkeep::Declare {
                    now: at(self.now_ms),
                    is_read_only: false,
                },
            );
        }
        self.replicate();
    }

    fn elect(&mut self) {
        let leader = self.regions.seats[self.connected[0]].region();
        let term = leader.catalog().agreement.term_of(leader.replica());
        for &place in &self.connected {
            self.regions.upkeep(
                place,
                &Upkeep::Vote {
                    now: at(self.now_ms),
                    term,
                },
            );
        }
        self.replicate();
        self.round(Vec::new());
    }

    fn round(&mut self, requests: Vec<Request>) -> Vec<Result<Written, Rejection>> {
        let (leader, now) = (self.connected[0], at(self.now_ms));
        let mut group = self
            .regions
            .apply(leader, Command::Upkeep(Upkeep::Propose { now, requests }));
        let Outcome::Proposed(proposed) = group.outcomes.remove(0) else {
            panic!("the region does not lead")
        };
        self.replicate();
        self.regions.upkeep(
            leader,
            &Upkeep::Decide {
                now,
                proposal: proposed.dot.seq,
            },
        );
        let catalog = self.regions.seats[leader].region().catalog();
        assert_eq!(
            catalog
                .agreement
                .turn(proposed.dot.replica, &catalog.regions),
            Turn::Propose
        );
        self.replicate();
        proposed.written
    }

    fn send(&mut self, request: Request) -> Option<Refusal> {
        refusal(&self.round(vec![request])[0])
    }

    /// Decided writes arrive with their decision, so some entries are duplicates.
    fn replicate(&mut self) {
        for &from in &self.connected {
            for &to in &self.connected {
                let is_delivered = (0..1000).any(|_| {
                    let lacking = self.regions.lacking(from, to).into_iter();
                    let frames = lacking.map(|one| one.frame).collect();
                    let merged = self.regions.send(from, to, frames);
                    assert_eq!(merged.early, 0);
                    merged.skipped == 0
                });
                assert!(is_delivered);
            }
        }
    }

    /// Also true for a key that has expired, but is still stored.
    fn has(&self, key: &str) -> bool {
        read(&self.regions, ("seats", key)).is_some()
    }
}

fn refusal(result: &Result<Written, Rejection>) -> Option<Refusal> {
    match result.as_ref().err()?.cause() {
        Rejection::Rule { refusal, .. } => Some(*refusal),
        other => panic!("{other:?}"),
    }
}

fn collection(name: &str, data_type: DataType, rules: Rules) -> CollectionSpec {
    CollectionSpec {
        rules: Rules {
            by_majority: true,
            ..rules
        },
        ..spec(
            name,
            data_type,
            Policy::LastWriterWins,
            UpdateDelete::UpdateWins,
        )
    }
}

fn seats() -> CollectionSpec {
    let seat = Field {
        path: Path::from_pointer("/seat").unwrap(),
        is_unique: true,
        is_enforced: true,
        ..Field::default()
    };
    collection(
        "seats",
        DataType::Document,
        Rules {
            fields: vec![seat],
            ..Rules::default()
        },
    )
}

fn reserve(key: &str) -> Request {
    request(&[intent("seats", key, put(r#"{"seat":"a"}"#))])
}

fn expiring(mut request: Request) -> Request {
    request.intents[0].expiry = Some(Expiry::After(1000));
    request
}

fn drop_request(stays_declared: bool) -> Request {
    Request {
        idempotency: "drop".parse().ok(),
        ..request(&[Intent::for_collection(
            seats().name,
            Action::Drop { stays_declared },
        )])
    }
}
