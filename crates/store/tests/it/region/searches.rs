//! A write that only asks whether a key or field has data reads no more than the first element, and a batch does
//! not pass the same deleted data for each operation.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use bytes::Bytes;

use atoll_core::expiry::Expiry;
use atoll_core::intent::{Action, Intent};
use atoll_core::{Level, UpdateDelete, VersionVector};
use atoll_dice::Dice;
use atoll_store::{Command, Outcome, query};

use super::commands::{at, having_seen, intent, key, name, ops, patch, put, request};
use super::engines::Kind;
use super::large::{check_replay, regions_with};
use super::regions::Regions;
use super::rereads::replayed;
use super::shown::shown;

const ELEMENTS: usize = 2000;

#[test]
fn adding_to_a_set_field_does_not_read_the_field() {
    let reads = reads_of(&filled(Level::NEWEST), &[map(r#"{"add": {"f": ["new"]}}"#)]);
    assert!(reads < 50, "{reads}");
}

#[test]
fn level_nine_still_reads_the_field() {
    let reads = reads_of(&filled(Level::NINTH), &[map(r#"{"add": {"f": ["new"]}}"#)]);
    assert!(reads >= ELEMENTS, "{reads}");
}

#[test]
fn a_write_with_the_first_ttl_of_a_key_does_not_read_the_key() {
    let mut expiring = map(r#"{"put": {"g": 1}}"#);
    expiring.expiry = Some(Expiry::After(60_000));
    let reads = reads_of(&filled(Level::NEWEST), &[expiring]);
    assert!(reads < 50, "{reads}");
}

#[test]
fn a_field_that_is_named_repeatedly_is_read_once() {
    let regions = filled(Level::NEWEST);
    assert_eq!(
        reads_of(&regions, &[map(r#"{"remove": ["f", "f", "f"]}"#)]),
        reads_of(&regions, &[map(r#"{"remove": ["f"]}"#)])
    );
}

#[test]
fn a_field_is_a_set_while_it_has_a_stored_or_uncommitted_element() {
    for seed in 0..20 {
        let mut regions = regions_with(1, Level::NEWEST, UpdateDelete::UpdateWins);
        let (mut dice, mut stored) = (Dice::new(seed), BTreeSet::new());
        for ms in 1..30 {
            let mut changes = Vec::new();
            for _ in 0..dice.below(5) {
                let element = dice.below(3);
                let verb = if stored.remove(&element) {
                    "remove"
                } else {
                    stored.insert(element);
                    "add"
                };
                changes.push(map(&format!(r#"{{"{verb}": {{"f": [{element}]}}}}"#)));
            }
            let as_counter = [r#"{"increment": {"f": 1}}"#, r#"{"remove": ["f"]}"#].map(map);
            let mut requests = Vec::from_iter(changes.chunks(1).map(request));
            requests.push(request(&as_counter));
            let now = at(ms);
            let applied = regions.apply(0, Command::Write { now, requests });
            assert_eq!(
                last_succeeded(&applied.outcomes[0]),
                stored.is_empty(),
                "seed {seed}"
            );
        }
        check_replay(&regions, Kind::Memory, 1 << 10);
    }
}

#[test]
fn a_batch_stops_passing_the_elements_that_it_has_removed() {
    let (regions, elements) = (filled(Level::NEWEST), Vec::from_iter(1..ELEMENTS));
    let removals = Vec::from_iter(
        (elements.chunks(10)).map(|part| map(&format!(r#"{{"remove": {{"f": {part:?}}}}}"#))),
    );
    let [few, many] = [100, 400].map(|count| {
        let deletes = vec![map(r#"{"remove": ["f"]}"#); count];
        reads_of(&regions, &[removals.clone(), deletes].concat())
    });
    assert!(many < few + ELEMENTS, "{few} {many}");
}

#[test]
fn a_batch_with_an_old_context_reads_history_a_fixed_number_of_times() {
    let mut regions = regions_with(2, Level::NEWEST, UpdateDelete::UpdateWins);
    for ms in 1..300 {
        regions.write(0, ms, &[intent("d", "k", patch(r#"{"a": 1}"#))]);
    }
    let stale = having_seen(VersionVector::new(), intent("d", "k", patch(r#"{"a": 2}"#)));
    let [few, many] = [2, 50].map(|count| reads_of(&regions, &vec![stale.clone(); count]));
    assert!(few > 300 && many < few + 300, "{few} {many}");
}

#[test]
fn recreating_a_document_repeatedly_does_not_count_its_old_fields_each_time() {
    let mut regions = regions_with(1, Level::NEWEST, UpdateDelete::UpdateWins);
    let fields = Vec::from_iter((0..ELEMENTS).map(|n| format!(r#""f{n}": 1"#))).join(",");
    regions.write(0, 1, &[intent("d", "k", put(&format!("{{{fields}}}")))]);
    let round = [Action::Delete, patch(r#"{"a": 1}"#)].map(|action| intent("d", "k", action));
    let batch = Vec::from_iter(round.iter().cycle().take(200).cloned());
    // After 16 scans of the fields, the command would skip its second request.
    let (now, requests) = (at(2), vec![request(&batch), request(&round)]);
    let applied = regions.apply(0, Command::Write { now, requests });
    assert!(
        matches!(&applied.outcomes[0], Outcome::Written(results) if matches!(results[..], [Ok(_), Ok(_)]))
    );
}

#[test]
fn a_batch_that_recreates_objects_leaves_the_value_of_single_writes() {
    for seed in 0..100 {
        let mut regions = regions_with(1, Level::NEWEST, UpdateDelete::UpdateWins);
        let mut dice = Dice::new(seed);
        let chosen = [(); 30].map(|()| recreation(&mut dice));
        for action in &chosen {
            regions.write(0, 1, &[intent("d", "single", action.clone())]);
        }
        for part in chosen.map(|action| intent("d", "batch", action)).chunks(15) {
            regions.write(0, 2, part);
        }
        let seat = &regions.seats[0];
        let lens = seat.region().catalog().lens(&name("d")).unwrap();
        let [single, batch] = ["single", "batch"].map(|id| {
            let slots = query::slots(&**seat.engine(), &name("d"), &key(id)).unwrap();
            atoll_core::types::answer(&lens, &slots)
        });
        assert_eq!(single, batch, "seed {seed}");
    }
}

#[test]
fn regions_agree_on_batches_that_recreate_objects_with_old_contexts() {
    for seed in 0..60 {
        let mut regions = regions_with(2, Level::NEWEST, UpdateDelete::UpdateWins);
        let (mut dice, mut contexts) = (Dice::new(seed), Vec::new());
        for ms in 1..12 {
            let place = dice.index(2);
            contexts.push(
                query::applied(&**regions.seats[place].engine())
                    .unwrap()
                    .vector,
            );
            let batch = Vec::from_iter((0..=dice.below(16)).map(|_| {
                let id = if dice.one_in(5) { "rare" } else { "k" };
                let write = intent("d", id, recreation(&mut dice));
                having_seen(contexts[dice.index(contexts.len())].clone(), write)
            }));
            regions.write(place, ms, &batch);
            if dice.one_in(3) {
                regions.settle();
            }
        }
        regions.settle();
        let [one, other] = [0, 1].map(|place| shown(&**regions.seats[place].engine()));
        assert_eq!(one, other, "seed {seed}");
        check_replay(&regions, Kind::Memory, 1 << 10);
    }
}

fn recreation(dice: &mut Dice) -> Action {
    let actions = [
        Action::Delete,
        patch(r#"{"a": null}"#),
        patch(r#"{"a": 1}"#),
        patch(r#"{"a": {"x": 1}}"#),
        patch(r#"{"a": {"y": {"z": 1}}}"#),
        patch(r#"{"a": {"y": {}}, "b": 1}"#),
        put(r#"{"a": {"x": 1}, "b": 1}"#),
    ];
    actions[dice.index(actions.len())].clone()
}

fn map(json: &str) -> Intent {
    intent("m", "k", ops(json))
}

fn filled(level: Level) -> Regions {
    let mut regions = regions_with(1, level, UpdateDelete::UpdateWins);
    let elements = Vec::from_iter(0..ELEMENTS);
    let add = map(&format!(r#"{{"add": {{"f": {elements:?}}}}}"#));
    assert!(regions.write(0, 1, &[add]).is_some());
    regions
}

fn reads_of(regions: &Regions, intents: &[Intent]) -> usize {
    let (engine, mut region) = replayed(regions);
    let (now, requests) = (at(2), vec![request(intents)]);
    let applied = region
        .apply(&[Command::Write { now, requests }], Bytes::new())
        .unwrap();
    assert!(last_succeeded(&applied.outcomes[0]));
    engine.reads.load(Ordering::Relaxed)
}

fn last_succeeded(outcome: &Outcome) -> bool {
    matches!(outcome, Outcome::Written(results) if results.last().unwrap().is_ok())
}
