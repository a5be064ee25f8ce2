//! A request that exceeds its memory allowance has no effect, and succeeds with a larger one.

use atoll_core::intent::{Action, Intent, Rejection};
use atoll_core::{Allowance, Level, UpdateDelete};
use atoll_store::{Command, Outcome, Request};

use super::commands::{at, intent, ops, request};
use super::engines::Kind;
use super::large::{check_replay, map_fields, redis, regions_with};
use super::redis_clients::{Pair, batch};
use super::regions::Regions;

#[test]
fn replies_and_copies_count() {
    for line in [
        "incr runs, get a, get a, get a",
        "copy a b, copy a c, copy a d",
    ] {
        let mut pair = Pair::new(None);
        pair.run(0, 2, "setrange a 300000 x");
        check_needs_more(&mut pair.0, &batch(line, 0).intents());
    }
}

#[test]
fn what_a_command_has_read_is_free_for_the_next() {
    let mut pair = Pair::new(None);
    pair.run(0, 2, "setrange a 100000 x");
    let line = ["append a b"; 40].join(", ");
    assert_eq!(write(&mut pair.0, 1, &batch(&line, 0).intents()), Ok(()));
}

#[test]
fn the_names_of_a_map_count_but_not_its_values() {
    let (mut pair, long) = (Pair::new(None), "v".repeat(500_000));
    for field in 0..4 {
        pair.run(0, 2, &format!("hset m:k {field} {long}"));
    }
    let change = batch("hset m:k f v", 0).intents();
    assert_eq!(write(&mut pair.0, 1, &change), Ok(()));
    pair.0.write(0, 3, &[map_fields("put", 1100)]);
    check_needs_more(&mut pair.0, &change);
}

#[test]
fn removals_count_if_a_batch_repeats_their_key() {
    let mut regions = regions_with(1, Level::NEWEST, UpdateDelete::UpdateWins);
    for half in 0..2 {
        let fields = Vec::from_iter((0..5100).map(|n| format!(r#""{half}-{n}": 1"#))).join(",");
        regions.write(
            0,
            1,
            &[intent(
                "m",
                "k",
                ops(&format!(r#"{{"put": {{{fields}}}}}"#)),
            )],
        );
    }
    check_needs_more(
        &mut regions,
        &[intent("m", "k", Action::Delete), map_fields("put", 1)],
    );
}

#[test]
fn level_nine_ignores_the_allowance() {
    let mut regions = regions_with(1, Level::NINTH, UpdateDelete::UpdateWins);
    assert_eq!(
        write(&mut regions, 1, &redis("setrange a 2000000 x;get a")),
        Ok(())
    );
}

/// Also checks that a follower with other groups and little memory decides alike.
fn check_needs_more(regions: &mut Regions, intents: &[Intent]) {
    let before = regions.seats[0].state();
    let result = write(regions, 1, intents);
    assert!(
        matches!(result, Err(Rejection::NeedsMemory(bytes)) if bytes > (1 << 20)),
        "{result:?}"
    );
    assert!(regions.seats[0].state() == before);
    assert_eq!(write(regions, 8, intents), Ok(()));
    check_replay(regions, Kind::Memory, 1 << 20);
}

fn write(regions: &mut Regions, allowance_mib: u32, intents: &[Intent]) -> Result<(), Rejection> {
    let requests = vec![Request {
        allowance: Allowance(allowance_mib),
        ..request(intents)
    }];
    let logged = Command::Write {
        now: at(3),
        requests,
    }
    .encode();
    let outcome = regions
        .apply(0, Command::decode(&logged).unwrap())
        .outcomes
        .remove(0);
    let Outcome::Written(mut results) = outcome else {
        panic!("{outcome:?}");
    };
    results.remove(0).map(drop)
}
