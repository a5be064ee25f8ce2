//! A request that exceeds its memory allowance has no effect, and succeeds with a larger one.

use std::sync::Arc;

use atoll_core::expiry::Expiry;
use atoll_core::extent::{REMOVALS_MEMORY_MAX, SLOTS_READ_MAX};
use atoll_core::intent::{Action, Intent, Precondition, Rejection};
use atoll_core::{Allowance, Level, UpdateDelete, Value};
use atoll_store::{Command, Outcome, Request, dry_run};

use super::commands::{at, intent, ops, request};
use super::engines::Kind;
use super::large::{
    check_replay, elements_left, expire, map_fields, numbers, redis, regions_with, stabilize,
};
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
fn a_condition_does_not_parse_too_many_arrays() {
    let mut regions = regions_with(1, Level::NEWEST, UpdateDelete::UpdateWins);
    for field in ["a", "b"] {
        let json = format!(r#"{{"{field}": {:?}}}"#, vec![[0]; 150_000]);
        regions.write(0, 1, &[intent("d", "k", Action::Patch(json.into()))]);
    }
    let mut delete_if = |selector: &'static str| {
        let mut delete = intent("d", "k", Action::Delete);
        let (selector, merged) = (selector.into(), Vec::new());
        delete.condition = Some(Box::new(atoll_core::selector::WriteCondition {
            selector,
            merged,
        }));
        write(&mut regions, 0, &[delete])
    };
    assert!(matches!(
        delete_if(r#"{"a": 1}"#),
        Err(Rejection::PreconditionFailed(_))
    ));
    assert!(matches!(
        delete_if(r#"{"a": 1, "b": 1}"#),
        Err(Rejection::TooLarge(_))
    ));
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
fn the_escapes_of_a_typed_value_count_with_their_copies() {
    let mut pair = Pair::new(None);
    let set = |letter: &str| batch(&format!("hset m:k f {}", letter.repeat(100_000)), 0).intents();
    assert_eq!(write(&mut pair.0, 1, &set("v")), Ok(()));
    // The value and its JSON alone would fit.
    check_needs_more(&mut pair.0, &set("\u{1}"));
}

#[test]
fn a_typed_value_whose_json_exceeds_the_largest_value_needs_a_larger_node() {
    let mut pair = Pair::new(None);
    let mut set = |allowance_mib: u32, bytes: usize| {
        let line: String = format!("hset m:k f {}", "\u{1}".repeat(bytes));
        write(&mut pair.0, allowance_mib, &batch(&line, 0).intents())
    };
    assert_eq!(set(310, 2_500_000), Ok(()));
    assert!(matches!(
        set(310, 3_000_000),
        Err(Rejection::NeedsMemory(_))
    ));
    assert_eq!(set(620, 3_000_000), Ok(()));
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

#[test]
fn a_dry_run_counts_what_level_nine_loads_or_removes() {
    let mut regions = regions_with(1, Level::NINTH, UpdateDelete::UpdateWins);
    let elements = numbers(6000, 1).replace(' ', ",");
    let one = |collection, action| vec![intent(collection, "k", action)];
    let typed = |line| {
        let mut batch = batch(line, 0);
        Arc::make_mut(&mut batch.scope).database = "cache".parse().unwrap();
        batch.intents()
    };
    for setup in [
        one("s", ops(&format!(r#"{{"add": [{elements}]}}"#))),
        one("m", ops(&format!(r#"{{"add": {{"f": [{elements}]}}}}"#))),
        one("m", ops(&format!(r#"{{"put": {}}}"#, fields(0)))),
        one("d", Action::Patch(fields(0).into())),
        one("d", Action::Patch(fields(1).into())),
        redis(&format!("sadd k {}", numbers(6000, 1))),
    ] {
        assert_eq!(write(&mut regions, 0, &setup), Ok(()));
    }
    let mut conditional = one("s", Action::Delete);
    conditional[0].precondition = Some(Precondition::Absent);
    let region = regions.seats[0].region();
    let fits = |intents: &[Intent], mib| {
        let (read, catalog) = (&**region.engine(), region.catalog());
        !dry_run::is_needed(catalog, intents)
            || dry_run::check(read, catalog, intents, at(3).millis(), Allowance(mib)).is_ok()
    };
    for large in [
        conditional,
        vec![intent("d", "new", Action::Patch(fields(0).into())); 2],
        one("m", Action::Delete),
        one("m", ops(r#"{"remove": ["f"]}"#)),
        one("d", Action::Put(Value::json("{}".to_owned()))),
        one("cache", Action::Delete),
        redis("del k"),
        redis("sunionstore copy k"),
        redis("setrange a 600000 x;setrange b 600000 x"),
        typed("sadd s:k a"),
        typed("hset m:k a 1"),
    ] {
        assert!(!fits(&large, 1) && fits(&large, 32), "{large:?}");
    }
    for small in [
        one("s", ops(r#"{"remove": [1]}"#)),
        one("m", ops(r#"{"remove": ["0-1"]}"#)),
        one("d", Action::Delete),
        redis("sadd k a"),
    ] {
        assert!(fits(&small, 1), "{small:?}");
    }
}

#[test]
fn a_dry_run_counts_only_the_fields_of_patches_to_an_expired_document() {
    let mut regions = regions_with(1, Level::NINTH, UpdateDelete::UpdateWins);
    let patch = |json: String| intent("d", "k", Action::Patch(json.into()));
    let mut expiring = patch(r#"{"a": 1}"#.to_owned());
    expiring.expiry = Some(Expiry::After(10));
    assert_eq!(write(&mut regions, 0, &[expiring]), Ok(()));
    let region = regions.seats[0].region();
    let fits = |json: String| {
        let (read, now_ms) = (&**region.engine(), at(1000).millis());
        let intents = vec![patch(json); 2];
        dry_run::check(read, region.catalog(), &intents, now_ms, Allowance(1)).is_ok()
    };
    let list = numbers(9000, 1).replace(' ', ",");
    assert!(fits(format!(r#"{{"text": "{list}", "array": [{list}]}}"#)));
    assert!(!fits(fields(0)));
}

#[test]
fn a_dry_run_counts_each_removed_slot_of_a_repeated_key_once() {
    let mut regions = regions_with(1, Level::NINTH, UpdateDelete::UpdateWins);
    let change = |verb: &str, field: &str, part: usize| {
        let elements = Vec::from_iter((0..3000).map(|n| (part * 3000 + n).to_string())).join(",");
        let json = format!(r#"{{"{verb}": {{"{field}": [{elements}]}}}}"#);
        intent("m", "k", ops(&json))
    };
    for part in 0..2 {
        assert_eq!(write(&mut regions, 0, &[change("add", "f", part)]), Ok(()));
    }
    assert_eq!(write(&mut regions, 0, &[change("add", "g", 0)]), Ok(()));
    // Only the long value keeps these paths within their limit.
    let with_long_paths = |verb: &str| {
        let (field, value) = ("n".repeat(500), "v".repeat(30_000));
        let elements = numbers(3000, 1).replace(' ', ",");
        let json =
            format!(r#"{{"{verb}": {{"{field}": [{elements}]}}, "put": {{"p": "{value}"}}}}"#);
        intent("m", "k", ops(&json))
    };
    assert_eq!(write(&mut regions, 0, &[with_long_paths("add")]), Ok(()));
    let region = regions.seats[0].region();
    let fits = |intents: &[Intent]| {
        let (read, now_ms) = (&**region.engine(), at(3).millis());
        dry_run::check(read, region.catalog(), intents, now_ms, Allowance(1)).is_ok()
    };
    assert!(fits(&[change("remove", "f", 0), change("remove", "f", 0)]));
    assert!(!fits(&[change("remove", "f", 0), change("remove", "f", 1)]));

    // These repeats exceed the work after which operations are only estimated.
    let remove_field =
        |field: &str| intent("m", "k", ops(&format!(r#"{{"remove": ["{field}"]}}"#)));
    let fits_after_repeats =
        |last: Intent| fits(&[vec![remove_field("g"); 800], vec![last]].concat());
    assert!(fits_after_repeats(change("remove", "g", 0)));
    assert!(fits_after_repeats(change("remove", "absent", 0)));
    assert!(!fits_after_repeats(change("remove", "f", 0)));
    assert!(!fits_after_repeats(remove_field("f")));
    assert!(!fits_after_repeats(with_long_paths("remove")));
}

#[test]
fn a_dry_run_checks_each_operation_or_needs_the_memory_of_the_largest() {
    // Each key has about 1.5 MB of paths, and 40 keys exceed an entry.
    let (field, padding) = ("n".repeat(500), "v".repeat(30_000));
    let mut regions = regions_with(1, Level::NINTH, UpdateDelete::UpdateWins);
    let mut add = |key: &str, field: &str| {
        let elements = numbers(3000, 1).replace(' ', ",");
        let json =
            format!(r#"{{"add": {{"{field}": [{elements}]}}, "put": {{"p": "{padding}"}}}}"#);
        assert_eq!(
            write(&mut regions, 0, &[intent("m", key, ops(&json))]),
            Ok(())
        );
    };
    for key in 0..40 {
        add(&key.to_string(), &field);
    }
    for part in 0..3 {
        add("large", &format!("{field}{part}"));
    }
    let region = regions.seats[0].region();
    let check = |intents: &[Intent], allowance| {
        let (read, now_ms) = (&**region.engine(), at(3).millis());
        dry_run::check(read, region.catalog(), intents, now_ms, allowance)
    };
    let (small, largest) = (Allowance(8), Allowance::covering(REMOVALS_MEMORY_MAX));
    let remove = |field: &str| ops(&format!(r#"{{"remove": ["{field}"]}}"#));

    let mut twice = for_each_key(20, &[remove(&field), Action::Delete]);
    assert_eq!(check(&twice, small), Ok(()));
    twice.push(intent("m", "large", Action::Delete));
    // The second field exceeds the allowance together with the first, and is not drafted to its end.
    assert!(
        matches!(check(&twice, Allowance(5)), Err(Rejection::NeedsMemory(bytes)) if bytes < 6 << 20)
    );
    assert!(check(&twice, small).is_err());

    // These repeats exceed the work after which operations are only estimated.
    let repeats = for_each_key(1, &vec![remove(&field); 150]);
    for (first, actions) in [
        (vec![], vec![Action::Delete]),
        (vec![], vec![remove("absent"), Action::Delete]),
        (repeats, vec![remove("absent"), remove(&field)]),
    ] {
        let batch = |keys| [first.clone(), for_each_key(keys, &actions)].concat();
        assert_eq!(check(&batch(20), small), Ok(()));
        let needed = Rejection::NeedsMemory(REMOVALS_MEMORY_MAX);
        assert_eq!(check(&batch(40), small), Err(needed));
        assert_eq!(check(&batch(40), largest), Ok(()));
    }

    let elements = numbers(3000, 1).replace(' ', ",");
    let same = format!(r#"{{"remove": {{"{field}": [{elements}]}}, "put": {{"p": "{padding}"}}}}"#);
    let repeats = for_each_key(1, &vec![ops(&same); 220]);
    assert_eq!(check(&repeats, small), Ok(()));
}

#[test]
#[ignore = "stores millions of elements; `make nightly-large-keys` runs it"]
fn a_dry_run_needs_memory_for_a_delete_that_reads_too_many_slots() {
    let mut regions = regions_with(1, Level::NINTH, UpdateDelete::UpdateWins);
    for part in 0..=SLOTS_READ_MAX / 9000 {
        let elements = Vec::from_iter((0..9000).map(|n| (part * 9000 + n).to_string())).join(",");
        let add = ops(&format!(r#"{{"add": [{elements}]}}"#));
        assert_eq!(write(&mut regions, 0, &[intent("s", "k", add)]), Ok(()));
    }
    let (region, delete) = (regions.seats[0].region(), intent("s", "k", Action::Delete));
    let (read, now_ms) = (&**region.engine(), at(3).millis());
    let result = dry_run::check(read, region.catalog(), &[delete], now_ms, Allowance(8));
    assert_eq!(result, Err(Rejection::NeedsMemory(REMOVALS_MEMORY_MAX)));
}

#[test]
fn a_dry_run_counts_its_own_memory_for_all_repeated_keys() {
    let mut regions = regions_with(1, Level::NINTH, UpdateDelete::UpdateWins);
    let elements = numbers(3000, 1).replace(' ', ",");
    let add = ops(&format!(r#"{{"add": {{"f": [{elements}]}}}}"#));
    for setup in for_each_key(12, &[add]) {
        assert_eq!(write(&mut regions, 0, &[setup]), Ok(()));
    }
    let region = regions.seats[0].region();
    let fits = |keys| {
        let (read, now_ms) = (&**region.engine(), at(3).millis());
        let intents = for_each_key(keys, &[ops(r#"{"remove": ["f"]}"#), Action::Delete]);
        dry_run::check(read, region.catalog(), &intents, now_ms, Allowance(1)).is_ok()
    };
    // The hashes of 12 keys fit into the allowance, but not beside a draft.
    assert!(fits(3) && !fits(12));
}

#[test]
fn a_dry_run_adds_up_the_removals_of_all_fields() {
    let mut regions = regions_with(1, Level::NINTH, UpdateDelete::UpdateWins);
    let elements = numbers(3000, 1).replace(' ', ",");
    let add = format!(r#"{{"add": {{"f": [{elements}], "g": [{elements}]}}}}"#);
    assert_eq!(
        write(&mut regions, 0, &[intent("m", "k", ops(&add))]),
        Ok(())
    );
    let region = regions.seats[0].region();
    let fits = |json: &str| {
        let (read, now_ms) = (&**region.engine(), at(3).millis());
        let intents = [intent("m", "k", ops(json))];
        dry_run::check(read, region.catalog(), &intents, now_ms, Allowance(1)).is_ok()
    };
    assert!(fits(r#"{"remove": ["f"]}"#));
    assert!(!fits(r#"{"remove": ["f", "g"]}"#));
}

#[test]
fn level_nine_expires_many_counters_in_path_order() {
    let mut regions = regions_with(2, Level::NINTH, UpdateDelete::UpdateWins);
    for part in 0..2 {
        let mut counters = intent(
            "m",
            "k",
            ops(&format!(r#"{{"increment": {}}}"#, fields(part))),
        );
        counters.expiry = Some(Expiry::After(10));
        assert_eq!(write(&mut regions, 0, &[counters]), Ok(()));
    }
    let (region, later) = (regions.seats[0].region(), [map_fields("put", 1)]);
    let check = |ms| {
        dry_run::check(
            &**region.engine(),
            region.catalog(),
            &later,
            at(ms).millis(),
            Allowance(1),
        )
    };
    assert!(check(3).is_ok() && check(1000).is_err());
    stabilize(&mut regions);
    expire(&mut regions, 0, 1000);
    let entry = atoll_core::wire::decode_entry(regions.frames(0).last().unwrap()).unwrap();
    let writes = &entry.operations[0].writes;
    assert_eq!(writes.len(), 18_001);
    assert!(writes.is_sorted_by_key(|write| write.path().clone()));
    assert_eq!(elements_left(&regions.seats[0]), 0);
}

/// All `actions` for each of the Maps `0`, `1` and so on.
fn for_each_key(keys: usize, actions: &[Action]) -> Vec<Intent> {
    let for_key = |key: usize| {
        let actions = actions.iter().cloned();
        actions.map(move |action| intent("m", &key.to_string(), action))
    };
    (0..keys).flat_map(for_key).collect()
}

/// A JSON object with 9,000 fields.
fn fields(part: usize) -> String {
    let fields = Vec::from_iter((0..9000).map(|n| format!(r#""{part}-{n}": 1"#)));
    format!("{{{}}}", fields.join(","))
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
