//! A batch cannot read the values that it leaves in place without limit.

use std::sync::atomic::Ordering;

use bytes::Bytes;

use atoll_core::expiry::Expiry;
use atoll_core::field::Field;
use atoll_core::intent::{Action, Intent, Rejection};
use atoll_core::text::Change;
use atoll_core::{DataType, Level, Path, Policy, UpdateDelete, VersionVector};
use atoll_store::{Command, Outcome};

use super::commands::{
    all_types, at, configure, having_seen, intent, ops, patch, put, request, spec,
};
use super::large::regions_with;
use super::regions::Regions;
use super::rereads::replayed;
use super::shown::shown;

const VALUE_BYTES: usize = 500_000;
/// Reading one value in each round exceeds the limit.
const ROUNDS: usize = 2500;

#[test]
fn repeated_puts_and_deletes_are_limited() {
    let update = Change::Update(Bytes::from(vec![1_u8; VALUE_BYTES]));
    let cases: [(&str, Action, Action); 7] = [
        ("r", put(&large("@")), put("1")),
        (
            "d",
            put(&large(r#"{"a":@,"b":{"c":@}}"#)),
            put(r#"{"a":1}"#),
        ),
        (
            "m",
            ops(&large(r#"{"put":{"a":@,"b":@}}"#)),
            ops(r#"{"put":{"a":1}}"#),
        ),
        (
            "cache",
            put(&large(r#"{"string":@}"#)),
            put(r#"{"string":"1"}"#),
        ),
        (
            "cache",
            put(&large(r#"{"hash":{"a":@,"b":@}}"#)),
            put(r#"{"hash":{"a":"1"}}"#),
        ),
        (
            "cache",
            put(&large(r#"{"list":[@,@]}"#)),
            put(r#"{"list":["1"]}"#),
        ),
        ("p", update.action(), Action::Delete),
    ];
    for (collection, newer, change) in cases {
        check_is_limited(
            newer,
            &[Action::Delete, change].map(|action| intent(collection, "k", action)),
        );
    }
}

#[test]
fn repeated_touches_appends_and_patches_are_limited() {
    check_is_limited(put(&large("@")), &[intent("r", "k", put("1")), touch("r")]);
    check_is_limited(
        put(&large(r#"{"string":@}"#)),
        &[
            put(r#"{"string":"1"}"#),
            patch(r#"{"append":{"string":"x"}}"#),
        ]
        .map(|action| intent("cache", "k", action)),
    );
    check_is_limited(
        put(&large(r#"{"a":{"b":@,"c":@}}"#)),
        &[r#"{"a":1}"#, r#"{"a":{}}"#].map(|text| intent("d", "k", patch(text))),
    );
}

#[test]
fn repeated_checks_of_a_large_required_field_are_limited() {
    check_is_limited(
        put(&large(r#"{"a":@}"#)),
        &[intent("required", "k", patch(r#"{"n":1}"#))],
    );
}

#[test]
fn operations_that_skip_the_large_values_are_not_limited() {
    let mut regions = declared();
    regions.write(
        0,
        1,
        &[intent("m", "k", ops(&large(r#"{"put":{"a":@,"b":@}}"#)))],
    );
    let round = [
        touch("m"),
        intent("m", "k", ops(r#"{"increment":{"n":1}}"#)),
    ];
    assert!(regions.write(0, 2, &repeated(&round, ROUNDS)).is_some());
}

#[test]
fn level_nine_has_no_limit() {
    let mut regions = regions_with(1, Level::NINTH, UpdateDelete::UpdateWins);
    let specs = all_types(&Policy::LastWriterWins, UpdateDelete::UpdateWins);
    regions.apply(0, configure(specs));
    let delete = having_seen(regions.applied(0).clone(), intent("r", "k", Action::Delete));
    regions.write(0, 1, &[intent("r", "k", put(&large("@")))]);
    assert_eq!(regions.write(0, 2, &repeated(&[delete], ROUNDS)), None);
}

#[test]
fn another_region_does_not_read_a_key_again_for_each_touch() {
    let [few, many] = [2_usize, 40].map(|touches| {
        let mut regions = declared();
        regions.write(1, 1, &[intent("m", "k", ops(&large(r#"{"put":{"a":@}}"#)))]);
        regions.settle();
        regions.write(1, 2, &repeated(&[touch("m")], touches));
        let command = Command::Remote {
            now: at(3),
            sender: regions.seats[1].region().replica(),
            frames: regions
                .lacking(1, 0)
                .into_iter()
                .map(|one| one.frame.into())
                .collect(),
        };
        bytes_read(&regions, command)
    });
    assert!(
        few > VALUE_BYTES && many < few + VALUE_BYTES,
        "{few} {many}"
    );
}

/// Two regions. Registers and Documents keep their ancestors.
fn declared() -> Regions {
    let mut regions = regions_with(2, Level::NEWEST, UpdateDelete::UpdateWins);
    let mut specs = all_types(&Policy::LastWriterWins, UpdateDelete::UpdateWins);
    for one in &mut specs[..2] {
        one.rules.keeps_base = true;
    }
    for (collection, data_type) in [("cache", DataType::Mixed), ("p", DataType::Text)] {
        specs.push(spec(
            collection,
            data_type,
            Policy::LastWriterWins,
            UpdateDelete::UpdateWins,
        ));
    }
    let mut required = spec(
        "required",
        DataType::Document,
        Policy::LastWriterWins,
        UpdateDelete::UpdateWins,
    );
    required.rules.fields.push(Field {
        path: Path::from_pointer("/a").unwrap(),
        is_required: true,
        is_enforced: true,
        ..Field::default()
    });
    specs.push(required);
    for place in 0..2 {
        regions.apply(place, configure(specs.clone()));
    }
    regions.settle();
    regions
}

/// Replaces each `@` with a large string.
fn large(json: &str) -> String {
    json.replace('@', &format!("\"{}\"", "v".repeat(VALUE_BYTES)))
}

fn touch(collection: &str) -> Intent {
    Intent {
        expiry: Some(Expiry::After(60_000)),
        ..intent(collection, "k", Action::Touch)
    }
}

fn repeated(round: &[Intent], rounds: usize) -> Vec<Intent> {
    Vec::from_iter(round.iter().cycle().take(rounds * round.len()).cloned())
}

/// By a copy of the first region.
fn bytes_read(regions: &Regions, command: Command) -> usize {
    let (engine, mut region) = replayed(regions);
    engine.slot_bytes_read.store(0, Ordering::Relaxed);
    region.apply(&[command], Bytes::new()).unwrap();
    engine.slot_bytes_read.load(Ordering::Relaxed)
}

/// Repeats a `round` that has not seen the `newer` write. Many rounds are rejected without a trace, and a few succeed.
fn check_is_limited(newer: Action, round: &[Intent]) {
    let mut regions = declared();
    let collection: &str = round[0].collection.as_str();
    let old: VersionVector = regions.applied(0).clone();
    let stale = Vec::from_iter(
        round
            .iter()
            .map(|one| having_seen(old.clone(), one.clone())),
    );
    regions.write(0, 1, &[intent(collection, "k", newer)]);
    let before = shown(&**regions.seats[0].engine()).slots;

    let (now, requests) = (at(2), vec![request(&repeated(&stale, ROUNDS))]);
    let outcome: Outcome = regions
        .apply(0, Command::Write { now, requests })
        .outcomes
        .remove(0);
    let Outcome::Written(written) = &outcome else {
        panic!("{outcome:?}");
    };
    assert!(
        matches!(&written[0], Err(Rejection::TooLarge(problem)) if problem.contains("repeated operations")),
        "{collection}: {outcome:?}"
    );
    assert!(shown(&**regions.seats[0].engine()).slots == before);

    assert!(regions.write(0, 3, &repeated(&stale, 20)).is_some());
    check_converges(&mut regions);
}

fn check_converges(regions: &mut Regions) {
    regions.settle();
    let [origin, other] = [0_usize, 1].map(|place| shown(&**regions.seats[place].engine()));
    assert!(origin.slots == other.slots);
    assert_eq!(origin.ledger, other.ledger);
}
