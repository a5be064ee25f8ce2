//! A request that several regions accept is one write.

mod carriers;
mod discounts;
mod expiries;
mod merges;
mod restores;
mod texts;

use atoll_core::drops::Dropping;
use atoll_core::expiry::Expiry;
use atoll_core::intent::{Action, Intent, Precondition};
use atoll_core::rights::Rights;
use atoll_core::view::Answer;
use atoll_core::{DataType, Level, MemberState, Policy, UpdateDelete, text, types};
use atoll_store::engine::Family;
use atoll_store::{Command, Outcome, Request, Upkeep, compare, query};
use proptest::prelude::*;
use proptest::test_runner::{RngAlgorithm, TestRng, TestRunner};

use super::commands::{
    all_types, at, configure, having_seen, intent, key, name, ops, patch, provided, put, request,
    spec,
};
use super::engines::{Kind, everything, identity};
use super::recovery::{ALL, come_back};
use super::regions::Regions;
use super::shown::shown;

const ABSENT: &str = "absent";

/// Keeps siblings, so that no clock can hide a surviving copy.
fn store(count: usize) -> Regions {
    let mut regions = Regions::announced(count);
    regions.apply(
        0,
        Command::Level {
            now: at(0),
            level: Level::RETRIES,
        },
    );
    regions.settle();
    let plain = |name, data_type| {
        spec(
            name,
            data_type,
            Policy::LastWriterWins,
            UpdateDelete::UpdateWins,
        )
    };
    let mut stock = plain("stock", DataType::Counter);
    stock.rules.has_minimum = true;
    let mut specs = all_types(&Policy::KeepSiblings, UpdateDelete::UpdateWins);
    let mut soft = plain("soft", DataType::Document);
    soft.rules.has_soft_deletes = true;
    let mut sum = plain("sum", DataType::Register);
    sum.rules.merge = Some("adds differences".into());
    specs.extend([
        sum,
        soft,
        stock,
        plain("x", DataType::Mixed),
        plain("t", DataType::Text),
    ]);
    for place in 0..count {
        regions.apply(place, configure(specs.clone()));
    }
    regions
}

fn on(collection: &str, action: Action) -> [Intent; 1] {
    [intent(collection, "k", action)]
}

/// Returns whether the region accepted the request.
fn send(regions: &mut Regions, place: usize, ms: u64, id: &str, intents: &[Intent]) -> bool {
    let requests = vec![Request {
        idempotency: id.parse().ok(),
        ..request(intents)
    }];
    let group = regions.apply(
        place,
        Command::Write {
            now: at(ms),
            requests,
        },
    );
    matches!(&group.outcomes[0], Outcome::Written(results) if results[0].is_ok())
}

fn read(regions: &Regions, place: usize, collection: &str) -> String {
    let (region, collection) = (regions.seats[place].region(), name(collection));
    let slots = query::slots(&**region.engine(), &collection, &key("k")).unwrap();
    match types::answer(&region.catalog().lens(&collection).unwrap(), &slots) {
        Answer::Absent => ABSENT.into(),
        Answer::One(value) => String::from_utf8(value.data.to_vec()).unwrap(),
        Answer::Several(siblings) => format!("{} siblings", siblings.len()),
    }
}

fn forget(regions: &mut Regions, place: usize) {
    regions.apply(
        place,
        Command::Forget {
            before: at(1 << 30),
            keys_max: 0,
        },
    );
}

/// Replicates everything, including retractions, and compares slots and ledgers.
fn converge(regions: &mut Regions) {
    (0..3).for_each(|_| regions.settle());
    let mut states = regions.seats.iter().map(|seat| {
        let records = compare::Records::read(&**seat.engine(), "".into(), compare::END).unwrap();
        (shown(&**seat.engine()), records.decode().unwrap().digest())
    });
    let first = states.next().unwrap();
    states.for_each(|other| assert_eq!(first, other));
}

fn assert_forgets_everything(regions: &mut Regions) {
    for place in 0..regions.seats.len() {
        let vector = regions.applied(place).clone();
        regions.apply(place, Command::Stable { vector });
        let retired = regions.seats[place].region().catalog().regions.retired();
        regions.upkeep(place, &Upkeep::StopAwaiting { retired });
        forget(regions, place);
        let mut left = everything(&**regions.seats[place].engine());
        left.retain(|(family, key, _)| {
            *family == Family::Meta && key.starts_with(b"once/") && key != "once/v"
        });
        // The generation of a restore is permanent.
        left.retain(|(_, key, _)| key != "once/k/restore");
        assert_eq!(left, []);
        assert_eq!(regions.seats[place].region().applied().idempotency_keys, 0);
    }
}

/// A request, a later change, and the result.
fn changes() -> Vec<([Intent; 1], Action, &'static str)> {
    let document = || on("d", put(r#"{"a":1,"n":{"b":1}}"#));
    let creation = || document().map(|one| provided(Precondition::Absent, one));
    let list = || on("x", put(r#"{"list":["a","b"]}"#));
    let five = || on("c", ops(r#"{"increment":5}"#));
    vec![
        (on("r", put("1")), put("2"), "2"),
        (on("r", put("1")), Action::Delete, ABSENT),
        (document(), Action::Delete, ABSENT),
        (document(), patch(r#"{"a":2,"n":null}"#), r#"{"a":2}"#),
        (creation(), Action::Delete, ABSENT),
        (creation(), patch(r#"{"a":2}"#), r#"{"a":2,"n":{"b":1}}"#),
        (
            on("s", ops(r#"{"add":[1,2]}"#)),
            ops(r#"{"remove":[1]}"#),
            "[2]",
        ),
        (five(), Action::Delete, ABSENT),
        (five(), ops(r#"{"increment":1}"#), "6"),
        (five(), ops(r#"{"reset":true,"increment":1}"#), "1"),
        (
            on(
                "m",
                ops(r#"{"put":{"a":1},"increment":{"b":1},"add":{"c":[1]}}"#),
            ),
            Action::Delete,
            ABSENT,
        ),
        (list(), Action::Delete, ABSENT),
        (list(), put(r#"{"string":"a"}"#), r#"{"string":"a"}"#),
        (
            on("x", put(r#"{"string":"a"}"#)),
            put(r#"{"string":"b"}"#),
            r#"{"string":"b"}"#,
        ),
        (
            on("t", text::Change::Update("a".into()).action()),
            Action::Delete,
            ABSENT,
        ),
    ]
}

#[test]
fn a_change_replaces_both_copies_without_waiting_for_another_region() {
    for (first, change, expected) in changes() {
        for changer in 0..2 {
            let (mut regions, collection) = (store(2), first[0].collection.as_str());
            assert!(
                send(&mut regions, 0, 10, "a", &first) && send(&mut regions, 1, 900, "a", &first)
            );
            regions.write(changer, 20, &on(collection, change.clone()));
            for (place, lacking) in [regions.lacking(1, 0), regions.lacking(0, 1)]
                .into_iter()
                .enumerate()
            {
                forget(&mut regions, place);
                regions.send(
                    1 - place,
                    place,
                    lacking.into_iter().map(|one| one.frame).collect(),
                );
                assert_eq!(
                    read(&regions, place, collection),
                    expected,
                    "{first:?} {changer} {place}"
                );
            }
            converge(&mut regions);
            let conflicts = shown(&**regions.seats[0].engine()).conflicts;
            assert!(
                conflicts.iter().all(|one| one.resolved.is_some()),
                "{conflicts:?}"
            );
            regions.rest(&[0, 1]);
            assert_eq!(read(&regions, 0, collection), expected);
        }
    }
}

#[test]
fn a_change_replaces_both_copies_after_eviction_and_garbage_collection() {
    for (first, change, expected) in changes() {
        for (changer, evicts_first) in [(0, false), (1, false), (0, true), (1, true)] {
            let (mut regions, collection) = (store(2), first[0].collection.as_str());
            let evict = |regions: &mut Regions| {
                regions.set_state(0, 1, MemberState::Retired);
                regions.rest(&[0]);
                forget(regions, 0);
            };
            if evicts_first {
                evict(&mut regions);
            }
            assert!(
                send(&mut regions, 0, 10, "a", &first) && send(&mut regions, 1, 900, "a", &first)
            );
            regions.write(changer, 20, &on(collection, change.clone()));
            match evicts_first {
                true => regions.rest(&[0]),
                false => evict(&mut regions),
            }
            regions.anew(1);
            regions.copy(0, 1, ALL, ALL);
            regions.return_entries(1);
            regions.set_state(1, 1, MemberState::Active);
            converge(&mut regions);
            assert_eq!(
                read(&regions, 0, collection),
                expected,
                "{first:?} {changer} {evicts_first}"
            );
            assert_forgets_everything(&mut regions);
        }
    }
}

#[test]
fn the_last_change_after_a_retraction_says_whether_the_key_exists() {
    for (first, change, expected) in changes() {
        let (mut regions, collection) = (store(2), &first[0].collection);
        (0..2).for_each(|place| assert!(send(&mut regions, place, 10, "a", &first)));
        regions.write(0, 20, &on(collection.as_str(), change));
        converge(&mut regions);
        let region = regions.seats[0].region();
        let catalog = region.catalog();
        let kind = catalog.kind(collection);
        let last = regions
            .log(0)
            .into_iter()
            .flat_map(|one| {
                atoll_core::wire::decode_entry(&one.frame)
                    .unwrap()
                    .operations
            })
            .rfind(|one| one.collection == *collection && kind.is_change(one))
            .unwrap();
        let is_deleted = kind.deletes_key(&**region.engine(), catalog.lens(collection), &last);
        assert_eq!(is_deleted.unwrap(), expected == ABSENT, "{last:?}");
    }
}

#[test]
fn a_context_that_covers_one_copy_covers_both() {
    let mut regions = store(2);
    (0..2).for_each(|place| assert!(send(&mut regions, place, 10, "a", &on("r", put("1")))));
    let seen = regions.applied(1).clone();
    regions.settle();
    regions.write(0, 20, &[having_seen(seen, intent("r", "k", put("2")))]);
    assert_eq!(read(&regions, 0, "r"), "2");
}

#[test]
fn a_write_after_the_expiry_of_one_copy_starts_from_nothing() {
    let mut regions = store(2);
    let expiring = [Intent {
        expiry: Some(Expiry::After(100)),
        ..intent("s", "k", ops(r#"{"add":[1]}"#))
    }];
    (0..2).for_each(|place| assert!(send(&mut regions, place, 10, "a", &expiring)));
    regions.write(1, 500, &on("s", ops(r#"{"add":[2]}"#)));
    converge(&mut regions);
    assert_eq!(read(&regions, 0, "s"), "[2]");
}

#[test]
fn a_copy_does_not_cancel_a_later_expiry() {
    let mut regions = store(2);
    for place in 0..2 {
        assert!(send(
            &mut regions,
            place,
            10,
            "a",
            &on("s", ops(r#"{"add":[1]}"#))
        ));
    }
    let touch = Intent {
        expiry: Some(Expiry::After(100)),
        ..intent("s", "k", Action::Touch)
    };
    regions.write(1, 20, &[touch]);
    converge(&mut regions);
    regions.write(0, 500, &on("s", ops(r#"{"add":[2]}"#)));
    assert_eq!(read(&regions, 0, "s"), "[2]");
}

#[test]
fn a_retry_that_changes_nothing_is_a_copy_too() {
    let mut regions = store(2);
    regions.write(0, 10, &on("soft", put(r#"{"a":1}"#)));
    regions.settle();
    regions.write(0, 20, &on("soft", Action::Delete));
    for place in 0..2 {
        assert!(send(
            &mut regions,
            place,
            30,
            "a",
            &on("soft", ops(r#"{"restore":true}"#))
        ));
    }
    regions.write(1, 40, &on("soft", Action::Delete));
    converge(&mut regions);
    assert_eq!(read(&regions, 0, "soft"), ABSENT);
}

#[test]
fn retracting_a_copy_keeps_the_fields_of_other_requests() {
    let mut regions = store(2);
    regions.write(0, 10, &on("d", put(r#"{"other":1}"#)));
    (0..2).for_each(|place| {
        assert!(send(
            &mut regions,
            place,
            20,
            "a",
            &on("d", patch(r#"{"a":1}"#))
        ));
    });
    regions.write(1, 30, &on("d", patch(r#"{"a":2}"#)));
    converge(&mut regions);
    assert_eq!(read(&regions, 0, "d"), r#"{"a":2,"other":1}"#);
}

#[test]
fn two_requests_that_replace_each_other_do_not_both_vanish() {
    let set = |to: u8| ops(&format!(r#"{{"reset":true,"increment":{to}}}"#));
    for (collection, actions, expected) in [
        ("r", [put("1"), put("2")], "2 siblings"),
        ("s", [ops(r#"{"add":[1]}"#), ops(r#"{"add":[1]}"#)], "[1]"),
        (
            "c",
            [set(1), set(2)],
            if identity(0).replica < identity(1).replica {
                "2"
            } else {
                "1"
            },
        ),
    ] {
        let mut regions = store(2);
        for (ms, (place, which)) in (10..).zip([(0, 0), (1, 1), (1, 0), (0, 1)]) {
            send(
                &mut regions,
                place,
                ms,
                ["a", "b"][which],
                &on(collection, actions[which].clone()),
            );
        }
        converge(&mut regions);
        assert_eq!(read(&regions, 0, collection), expected);
    }
}

#[test]
fn the_copy_that_adds_most_to_a_stock_counts() {
    for times in [[20, 30], [30, 20]] {
        let mut regions = store(2);
        regions.write(0, 10, &on("stock", ops(r#"{"increment":80}"#)));
        regions.settle();
        regions.write(0, 11, &on("stock", ops(r#"{"decrement":25}"#)));
        for (place, ms) in times.into_iter().enumerate() {
            assert!(send(
                &mut regions,
                place,
                ms,
                "a",
                &on("stock", ops(r#"{"reset":true,"increment":90}"#))
            ));
        }
        converge(&mut regions);
        assert_eq!(read(&regions, 0, "stock"), "90");
    }
}

#[test]
fn only_a_drop_that_has_seen_a_batch_suppresses_its_retry() {
    let batch = [
        on("c", ops(r#"{"increment":3}"#)),
        on("m", ops(r#"{"increment":{"n":4}}"#)),
    ]
    .concat();
    for (arrival, expected) in [
        ("before the drop", ABSENT),
        ("before the retry", "3"),
        ("last", "3"),
    ] {
        for truncates in [false, true] {
            let mut regions = store(2);
            drop_collection(&mut regions, 0, 5, "m");
            regions.settle();
            send(&mut regions, 1, 10, "a", &batch);
            if arrival == "before the drop" {
                regions.settle();
            }
            drop_collection(&mut regions, 0, 20, "c");
            if arrival == "before the retry" {
                regions.settle();
            }
            if truncates && arrival != "last" {
                regions.settle();
                regions.rest(&[0, 1]);
            }
            assert!(
                send(&mut regions, 0, 30, "a", &batch) && send(&mut regions, 0, 40, "a", &batch)
            );
            converge(&mut regions);
            assert_eq!(
                [read(&regions, 1, "c"), read(&regions, 1, "m")],
                [expected, r#"{"n":4}"#],
                "{arrival} {truncates}"
            );
        }
    }
}

#[test]
fn a_retry_after_a_drop_returns_the_key_that_the_first_copy_generated() {
    for (place, truncates) in [(0, false), (0, true), (1, false), (1, true)] {
        let attempt = |regions: &mut Regions, place: usize, ms: u64, uuid: &str| {
            let requests = vec![Request {
                idempotency: "a".parse().ok(),
                generates_key: true,
                ..request(&[
                    intent("d", uuid, put(r#"{"a":1}"#)),
                    intent("c", "k", ops(r#"{"increment":3}"#)),
                ])
            }];
            let mut group = regions.apply(
                place,
                Command::Write {
                    now: at(ms),
                    requests,
                },
            );
            let Outcome::Written(mut results) = group.outcomes.remove(0) else {
                panic!("a write has a result");
            };
            let written = results.remove(0).unwrap();
            assert_eq!(written.key, Some(key("first")));
            written
        };
        let mut regions = store(2);
        let (dot, _) = attempt(&mut regions, 1, 10, "first").entry.unwrap();
        drop_collection(&mut regions, 0, 20, "c");
        regions.settle();
        if truncates {
            regions.rest(&[0, 1]);
        }
        let logged = query::arrival_of(&**regions.seats[place].engine(), dot).unwrap();
        assert_eq!(logged.is_none(), truncates);
        assert!(!attempt(&mut regions, place, 30, "k").repeats);
        converge(&mut regions);
        assert!(attempt(&mut regions, 1 - place, 40, "k").repeats);
        assert_eq!(
            [read(&regions, 0, "c"), read(&regions, 0, "d")],
            ["3", ABSENT]
        );
    }
}

#[test]
fn the_copy_that_adds_most_to_a_stock_counts_after_eviction_and_truncation() {
    for (seller, target) in [(0, 90), (1, 90), (0, 70), (1, 70), (1, 50)] {
        let mut regions = store(2);
        regions.write(0, 10, &on("stock", ops(r#"{"increment":80}"#)));
        regions.settle();
        regions.write(seller, 11, &on("stock", ops(r#"{"decrement":25}"#)));
        let set = on(
            "stock",
            ops(&format!(r#"{{"reset":true,"increment":{target}}}"#)),
        );
        (0..2).for_each(|place| assert!(send(&mut regions, place, 20, "a", &set)));
        regions.set_state(0, 1, MemberState::Retired);
        regions.rest(&[0]);
        forget(&mut regions, 0);
        regions.anew(1);
        regions.copy(0, 1, ALL, ALL);
        regions.return_entries(1);
        regions.set_state(1, 1, MemberState::Active);
        converge(&mut regions);
        assert_eq!(read(&regions, 0, "stock"), target.to_string(), "{seller}");
        // Only the copy that counts has added to the pool.
        let region = regions.seats[0].region();
        let slots = query::slots(&**region.engine(), &name("stock"), &key("k")).unwrap();
        let rights = Rights::of(&slots, &region.catalog().regions);
        assert_eq!(
            rights.own(&identity(0).region) + rights.own(&identity(1).region),
            i128::min(target, 55)
        );
    }
}

#[test]
fn a_truncated_copy_that_missed_one_drop_still_counts_in_other_collections() {
    let batch = [
        on("c", ops(r#"{"increment":3}"#)),
        on("m", ops(r#"{"increment":{"n":4}}"#)),
    ]
    .concat();
    let mut regions = store(3);
    drop_collection(&mut regions, 0, 5, "m");
    regions.settle();
    (1..3).for_each(|place| assert!(send(&mut regions, place, 10, "a", &batch)));
    drop_collection(&mut regions, 0, 20, "c");
    regions.set_state(0, 2, MemberState::Retired);
    regions.rest(&[0, 1]);
    regions.anew(2);
    regions.copy(0, 2, ALL, ALL);
    regions.return_entries(2);
    assert_eq!(
        [read(&regions, 2, "c"), read(&regions, 2, "m")],
        [ABSENT, r#"{"n":4}"#]
    );
}

#[test]
fn a_drop_from_an_evicted_region_suppresses_only_the_retries_that_it_had_seen() {
    let seen = on("c", ops(r#"{"increment":1}"#));
    let unseen = on("c", ops(r#"{"increment":20}"#));
    for (place, truncates) in [(0, false), (0, true), (1, false), (1, true)] {
        let mut regions = store(2);
        assert!(send(&mut regions, 0, 10, "a", &seen));
        regions.settle();
        drop_collection(&mut regions, 1, 20, "c");
        assert!(send(&mut regions, 0, 30, "b", &unseen));
        come_back(&mut regions);
        if truncates {
            regions.rest(&[0, 1]);
        }
        assert_eq!(read(&regions, place, "c"), ABSENT);
        for (id, intents) in [("a", &seen), ("b", &unseen), ("b", &unseen)] {
            assert!(send(&mut regions, place, 40, id, intents));
        }
        converge(&mut regions);
        assert_eq!(read(&regions, 0, "c"), "20", "{place} {truncates}");
    }
}

#[test]
fn editors_are_notified_when_a_retraction_leaves_their_text_deleted() {
    let mut regions = store(2);
    let update = on("t", text::Change::Update("a".into()).action());
    (0..2).for_each(|place| assert!(send(&mut regions, place, 10, "a", &update)));
    regions.write(0, 20, &on("t", Action::Delete));
    let lacking = regions.lacking(1, 0);
    let command = Command::Remote {
        now: at(30),
        sender: regions.seats[1].region().replica(),
        frames: lacking.into_iter().map(|one| one.frame.into()).collect(),
    };
    let notices = regions.apply(0, command).texts;
    assert_eq!(notices.last().unwrap().1, text::Notice::Delete);
    assert_eq!(read(&regions, 0, "t"), ABSENT);
}

#[test]
fn a_draining_region_shows_no_replaced_copy() {
    let mut regions = store(2);
    (0..2).for_each(|place| assert!(send(&mut regions, place, 10, "a", &on("r", put("1")))));
    regions.write(1, 20, &on("r", Action::Delete));
    regions.set_state(1, 1, MemberState::Draining);
    regions.deliver(0, 1, ALL);
    assert_eq!(read(&regions, 1, "r"), ABSENT);
    converge(&mut regions);
}

fn drop_collection(regions: &mut Regions, place: usize, ms: u64, collection: &str) {
    let dropping = Dropping {
        collection: name(collection),
        stays_declared: true,
        discarded: 0,
        request: None,
        seen: None,
    };
    regions.apply(
        place,
        Command::Upkeep(Upkeep::Drop {
            now: at(ms),
            dropping,
        }),
    );
}

/// A batch that writes every type.
fn batch(choice: usize) -> Vec<Intent> {
    let n = choice / 4 % 3;
    let actions = match choice % 4 {
        0 => [const { Action::Delete }; 5],
        1 => [
            put("0"),
            put(&format!(r#"{{"a":{n}}}"#)),
            ops(r#"{"reset":true,"increment":100}"#),
            ops(&format!(r#"{{"remove":[{n}]}}"#)),
            ops(&format!(r#"{{"put":{{"a":{n}}}}}"#)),
        ],
        _ => [
            put(&n.to_string()),
            put(&format!(r#"{{"a":0,"b":{{"c":{n}}}}}"#)),
            ops(r#"{"increment":1}"#),
            ops(&format!(r#"{{"add":[{n}]}}"#)),
            ops(r#"{"increment":{"b":1}}"#),
        ],
    };
    TYPES
        .into_iter()
        .zip(actions)
        .flat_map(|(collection, action)| on(collection, action))
        .collect()
}

const TYPES: [&str; 5] = ["r", "d", "c", "s", "m"];

/// Runs seeded histories of three regions with skewed clocks. Between writes, entries arrive in any causal order, and
/// regions forget keys and truncate logs. `write` gets the region, the time and two random numbers.
fn histories<T>(
    new: fn() -> T,
    write: fn(&mut T, &mut Regions, usize, u64, [usize; 2]),
    end: fn(&T, &Regions),
) {
    let config = ProptestConfig {
        failure_persistence: None,
        ..ProptestConfig::with_cases(atoll_dice::cases(600))
    };
    let mut runner =
        TestRunner::new_with_rng(config, TestRng::deterministic_rng(RngAlgorithm::ChaCha));
    let outcome = runner.run(&prop::collection::vec(any::<[u8; 4]>(), 2..=20), |steps| {
        let (mut regions, mut state) = (store(3), new());
        for (n, step) in (10..).zip(steps) {
            let [kind, who, first, second] = step.map(usize::from);
            let place = who % 3;
            match kind % 8 {
                0..4 => write(
                    &mut state,
                    &mut regions,
                    place,
                    n + [0, 100, 200][place],
                    [first, second],
                ),
                4..7 => regions.deliver((place + 1 + first % 2) % 3, place, 1 + second % 4),
                _ => {
                    regions.tell_stable(place);
                    forget(&mut regions, place);
                    regions.truncate(place);
                }
            }
        }
        converge(&mut regions);
        end(&state, &regions);
        assert_forgets_everything(&mut regions);
        regions.check_follower(0, Kind::Memory);
        Ok(())
    });
    outcome.unwrap();
}

#[test]
fn copies_of_concurrent_requests_converge_in_any_order() {
    histories(
        || (),
        |(), regions, place, ms, [choice, condition]| {
            let mut intents = batch(choice % 7);
            intents[1].precondition = (condition % 4 == 0).then_some(Precondition::Absent);
            send(regions, place, ms, &(choice % 7).to_string(), &intents);
        },
        |(), regions| {
            for collection in TYPES {
                assert_eq!(read(regions, 1, collection), read(regions, 2, collection));
            }
        },
    );
}

/// The model is a single region that gets each request once.
#[test]
fn a_session_with_retries_ends_like_a_session_without() {
    histories(
        || (store(1), 0),
        |(model, last), regions, place, ms, [choice, copies]| {
            let (id, intents) = (ms.to_string(), batch(choice));
            regions.deliver(std::mem::replace(last, place), place, ALL);
            model.write(0, ms, &intents);
            for other in (0..3).filter(|other| *other == place || (copies >> other) & 1 == 1) {
                assert!(send(regions, other, ms, &id, &intents));
            }
        },
        |(model, _), regions| {
            for collection in TYPES {
                assert_eq!(
                    read(regions, 0, collection),
                    read(model, 0, collection),
                    "{collection}"
                );
            }
        },
    );
}

#[test]
fn a_delete_retracts_more_twins_than_one_page_holds() {
    let mut regions = store(2);
    let increment = on("c", ops(r#"{"increment": 1}"#));
    for n in 0..300 {
        for place in 0..2 {
            assert!(send(&mut regions, place, 1, &format!("id{n}"), &increment));
        }
    }
    regions.write(0, 2, &on("c", Action::Delete));
    regions.deliver(0, 1, ALL);
    assert_eq!(read(&regions, 1, "c"), ABSENT);
    converge(&mut regions);
}
