//! The origin rejects a value whose siblings from all regions would not fit into its memory.

use atoll_core::intent::{Intent, Rejection};
use atoll_core::{Level, SiblingLimit, UpdateDelete};
use atoll_store::engine::Family;
use atoll_store::records::slot;
use atoll_store::{Command, Outcome, Request};

use super::commands::{at, intent, ops, put, request};
use super::engines::Kind;
use super::large::{check_replay, redis, regions_with};
use super::regions::Regions;

const VALUE_BYTES: usize = 4 << 20;

fn document(filler: &str) -> Vec<Intent> {
    let json = format!(r#"{{"a": "{}"}}"#, filler.repeat(VALUE_BYTES));
    vec![intent("d", "k", put(&json))]
}

fn write(regions: &mut Regions, limit_mib: u32, intents: &[Intent]) -> Result<(), Rejection> {
    let requests = vec![Request {
        sibling_limit: SiblingLimit(limit_mib),
        ..request(intents)
    }];
    let now = at(3);
    let logged = Command::Write { now, requests }.encode();
    let mut group = regions.apply(0, Command::decode(&logged).unwrap());
    let Outcome::Written(mut results) = group.outcomes.remove(0) else {
        panic!("not the outcome of a write");
    };
    results.remove(0).map(drop)
}

#[test]
fn the_named_limit_grows_with_the_regions_and_suffices() {
    let field = format!(r#"{{"put": {{"a": "{}"}}}}"#, "x".repeat(VALUE_BYTES));
    let writes = [
        document("x"),
        vec![intent("m", "k", ops(&field))],
        redis(&format!("setrange k {VALUE_BYTES} x")),
    ];
    for (count, needed_mib) in [(2, 40), (3, 60)] {
        let mut regions = regions_with(count, Level::NEWEST, UpdateDelete::UpdateWins);
        for intents in &writes {
            let before = regions.seats[0].state();
            let Err(Rejection::TooLarge(error)) = write(&mut regions, needed_mib - 1, intents)
            else {
                panic!("{count} regions, {}", intents[0].collection);
            };
            assert!(
                error.contains(&format!("least {needed_mib} MiB")),
                "{error}"
            );
            assert!(regions.seats[0].state() == before);
            assert_eq!(write(&mut regions, needed_mib, intents), Ok(()));
        }
    }
}

#[test]
fn many_small_values_and_earlier_levels_are_not_limited() {
    let json = format!(r#"{{"a": "{}"}}"#, "x".repeat(VALUE_BYTES / 8));
    let batch = Vec::from_iter((0..8).map(|key| intent("d", &key.to_string(), put(&json))));
    for (level, intents) in [(Level::NEWEST, batch), (Level::NINTH, document("x"))] {
        let mut regions = regions_with(2, level, UpdateDelete::UpdateWins);
        assert_eq!(write(&mut regions, 8, &intents), Ok(()));
    }
}

#[test]
fn large_siblings_store_the_same_bytes_with_any_memory() {
    let mut regions = regions_with(2, Level::NEWEST, UpdateDelete::UpdateWins);
    for (place, filler) in ["x", "y"].into_iter().enumerate() {
        regions.write(place, 1, &document(filler));
    }
    regions.settle();
    check_replay(&regions, Kind::Rocks, 1 << 20);
    let records = regions.seats[0].everything().into_iter();
    let slots = records.filter(|(family, ..)| *family == Family::State);
    let largest = slots
        .map(|(.., record)| record)
        .max_by_key(bytes::Bytes::len);
    let slot = slot::decode(largest.unwrap()).unwrap();
    let sizes = Vec::from_iter(slot.siblings.iter().map(|one| one.content.value_bytes()));
    assert_eq!(sizes, [VALUE_BYTES + 2; 2]);
}
