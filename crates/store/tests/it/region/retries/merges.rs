//! A merge function that adds differences counts a retried request once.

use atoll_core::intent::Intent;
use atoll_core::merge::{self, Merged, Plan};
use atoll_core::provenance::Keeps;
use atoll_core::{Path, Value};
use atoll_store::{Command, Outcome, Request, query};

use super::super::commands::{at, having_seen, intent, key, name, put, request};
use super::super::recovery::{ALL, come_back};
use super::super::regions::Regions;
use super::{converge, histories, read, store};

fn slots(regions: &Regions, place: usize) -> query::Slots {
    query::slots(&**regions.seats[place].engine(), &name("sum"), &key("k")).unwrap()
}

/// The result of the function.
fn sum(plan: &Plan) -> i64 {
    let number = |value: &Value| str::from_utf8(&value.data).unwrap().parse::<i64>().unwrap();
    let mut total: i64 = plan.versions.iter().map(|one| number(&one.value)).sum();
    for base in &plan.bases {
        total -= base.value.as_ref().map_or(0, number);
        for revert in &base.reverts {
            total += number(&revert.to) - number(&revert.from);
        }
    }
    total
}

fn total(regions: &Regions, place: usize) -> i64 {
    let collection = name("sum");
    let catalog = regions.seats[place].region().catalog();
    let lens = catalog.lens(&collection).unwrap();
    match merge::contests(&lens, &slots(regions, place)).pop() {
        Some(contest) => sum(&contest.plan.expect("the base is known")),
        None => read(regions, place, "sum").parse().unwrap(),
    }
}

/// Reads the value, and prepares a write with the context of that read.
fn adding(regions: &Regions, place: usize, amount: i64) -> Intent {
    let value = (total(regions, place) + amount).to_string();
    having_seen(
        regions.applied(place).clone(),
        intent("sum", "k", put(&value)),
    )
}

/// Writes as a leader does, with the merged value that the client has seen. An empty `id` sends no idempotency key.
fn submit(regions: &mut Regions, place: usize, ms: u64, id: &str, write: &Intent) {
    let context = write.context.as_ref().unwrap_or(regions.applied(place));
    let seen = slots(regions, place)
        .first()
        .and_then(|(_, slot)| merge::seen(slot, context));
    let merged = seen.map(|seen| Merged {
        intent: 0,
        path: Path::root(),
        value: Value::json(sum(&seen.plan.expect("the base is known")).to_string()),
        point: seen.point,
    });
    let requests = vec![Request {
        idempotency: id.parse().ok(),
        merged: Vec::from_iter(merged),
        ..request(std::slice::from_ref(write))
    }];
    let group = regions.apply(
        place,
        Command::Write {
            now: at(ms),
            requests,
        },
    );
    assert!(matches!(&group.outcomes[0], Outcome::Written(results) if results[0].is_ok()));
}

fn add(regions: &mut Regions, place: usize, ms: u64, amount: i64) {
    let write = adding(regions, place, amount);
    submit(regions, place, ms, "", &write);
}

fn create(regions: &mut Regions) {
    submit(regions, 0, 1, "", &intent("sum", "k", put("0")));
    regions.settle();
}

/// Every region has accepted a copy of a request that adds 1000.
fn with_copies(count: usize) -> Regions {
    let mut regions = store(count);
    create(&mut regions);
    let write = adding(&regions, 0, 1000);
    (0..count).for_each(|place| submit(&mut regions, place, 10, "a", &write));
    regions
}

#[test]
fn a_request_counts_once_however_many_writes_follow_its_copies() {
    for (count, writes, evicts) in [(2, 1, false), (3, 1, false), (3, 60, false), (2, 60, true)] {
        let (mut regions, mut expected) = (with_copies(count), 1000);
        for place in (0..count).cycle().take(count * writes) {
            add(&mut regions, place, 20, 1);
            expected += 1;
        }
        if evicts {
            come_back(&mut regions);
        }
        converge(&mut regions);
        assert_eq!(total(&regions, 0), expected, "{count} {writes} {evicts}");
        (0..2).for_each(|place| add(&mut regions, place, 30, 1));
        converge(&mut regions);
        assert_eq!(total(&regions, 0), expected + 2);
    }
}

#[test]
fn a_retried_creation_is_the_base_of_later_writes() {
    let mut regions = store(2);
    for place in 0..2 {
        submit(
            &mut regions,
            place,
            10,
            "a",
            &intent("sum", "k", put("1000")),
        );
        add(&mut regions, place, 20, 1);
    }
    converge(&mut regions);
    assert_eq!(total(&regions, 0), 1002);
}

#[test]
fn a_retried_overwrite_is_the_base_of_separately_created_values() {
    let mut regions = store(2);
    let set = |value: &str| intent("sum", "k", put(value));
    for (place, first) in [(0, "100"), (1, "200")] {
        submit(&mut regions, place, 5, "", &set(first));
        submit(&mut regions, place, 10, "a", &set("1000"));
        add(&mut regions, place, 20, 1);
    }
    converge(&mut regions);
    assert_eq!(total(&regions, 0), 1002);
}

#[test]
fn a_write_can_continue_a_copy_that_was_retracted_after_the_read() {
    let mut regions = with_copies(2);
    let late = adding(&regions, 0, 20);
    add(&mut regions, 1, 20, 1);
    converge(&mut regions);
    submit(&mut regions, 0, 30, "", &late);
    assert_eq!(total(&regions, 0), 1021);
}

#[test]
fn versions_forget_old_stable_copies() {
    let mut regions = with_copies(2);
    converge(&mut regions);
    regions.tell_stable(0);
    for (ms, is_forgotten) in [(20, false), (7_200_000, true)] {
        add(&mut regions, 0, ms, 1);
        let stored = slots(&regions, 0);
        let Keeps::Changes(changes) = &stored[0].1.siblings[0].provenance.keeps else {
            panic!("{stored:?}");
        };
        assert_eq!(
            changes.copies == merge::copies::Copies::default(),
            is_forgotten
        );
    }
}

#[test]
fn retried_additions_sum_like_a_counter_in_any_order() {
    histories(
        || 0_i64,
        |expected, regions, place, ms, [amount, copies]| {
            if *expected == 0 {
                create(regions);
            }
            let amount = 1 + i64::try_from(amount).unwrap();
            let write = adding(regions, place, amount);
            for other in (0..3).filter(|other| *other != place && (copies >> other) & 1 == 1) {
                regions.deliver(place, other, ALL);
                submit(regions, other, ms, &ms.to_string(), &write);
            }
            submit(regions, place, ms, &ms.to_string(), &write);
            *expected += amount;
        },
        |expected, regions| {
            if *expected > 0 {
                assert_eq!(total(regions, 0), *expected);
            }
        },
    );
}
