//! A batch with an old context does not read the values that it leaves in place again for each operation.

use std::sync::atomic::Ordering;

use bytes::Bytes;

use atoll_core::expiry::Expiry;
use atoll_core::intent::{Action, Intent};
use atoll_core::selector::WriteCondition;
use atoll_core::text::Change;
use atoll_core::{DataType, Level, Policy, SlotWrite, UpdateDelete, VersionVector, wire};
use atoll_store::Command;

use super::commands::{
    all_types, at, configure, having_seen, intent, ops, patch, put, request, spec,
};
use super::large::regions_with;
use super::regions::Regions;
use super::rereads::replayed;
use super::shown::shown;

const VALUE_BYTES: usize = 40_000;

#[test]
fn repeating_puts_and_deletes_reads_no_value_again() {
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
        let mut regions = declared();
        let old: VersionVector = regions.applied(0).clone();
        regions.write(0, 1, &[intent(collection, "k", newer)]);
        let round = [Action::Delete, change]
            .map(|action| having_seen(old.clone(), intent(collection, "k", action)));
        let [few, many] = [8_usize, 40].map(|rounds| {
            let (now, requests) = (at(2), vec![request(&repeated(&round, rounds))]);
            bytes_read(&regions, Command::Write { now, requests })
        });
        assert!(
            few > VALUE_BYTES && many < few + VALUE_BYTES,
            "{collection}: {few} {many}"
        );

        assert!(regions.write(0, 2, &repeated(&round, 40)).is_some());
        check_converges(&mut regions);
    }
}

#[test]
fn operations_that_need_stored_values_get_them_whole() {
    let document = large(r#"{"a":@,"b":@}"#);
    let conditional = Intent {
        condition: Some(Box::new(WriteCondition {
            selector: Bytes::from(r#"{"a": {"$gt": "v"}}"#),
            merged: Vec::new(),
        })),
        ..intent("d", "k", patch(r#"{"b":1}"#))
    };
    let append = intent("cache", "k", patch(r#"{"append":{"string":"x"}}"#));
    let same = intent("d", "k", put(&document));
    for (created, round) in [
        (put(&document), same),
        (put(&document), conditional),
        (put(&large("@")), touch("r")),
        (put(&large(r#"{"string":@}"#)), append),
    ] {
        // The context lacks only a write to another key, so it must change no slot write.
        let [abridged, whole] = [true, false].map(|has_context| {
            let mut regions = declared();
            regions.write(
                0,
                1,
                &[intent(round.collection.as_str(), "k", created.clone())],
            );
            let one = Intent {
                context: has_context.then(|| regions.applied(0).clone()),
                ..round.clone()
            };
            regions.write(0, 2, &[intent("r", "other", put("1"))]);
            assert!(regions.write(0, 3, &repeated(&[one], 10)).is_some());
            let writes: Vec<SlotWrite> = last_writes(&regions);
            check_converges(&mut regions);
            writes
        });
        assert!(abridged == whole, "{}", round.collection);
    }
}

#[test]
fn repeated_deletes_name_a_newer_list_element_once() {
    let mut regions = declared();
    let delete = having_seen(
        regions.applied(0).clone(),
        intent("cache", "k", Action::Delete),
    );
    regions.write(
        0,
        1,
        &[intent("cache", "k", put(&large(r#"{"list":[@,@]}"#)))],
    );
    let before = shown(&**regions.seats[0].engine()).slots;
    regions.write(0, 2, &repeated(&[delete], 20));
    let writes: Vec<SlotWrite> = last_writes(&regions);
    assert_eq!(
        writes
            .iter()
            .filter(|write| !write.path().is_root())
            .count(),
        2
    );
    assert!(shown(&**regions.seats[0].engine()).slots == before);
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

fn last_writes(regions: &Regions) -> Vec<SlotWrite> {
    let entry = wire::decode_entry(regions.written.last().unwrap()).unwrap();
    entry
        .operations
        .iter()
        .flat_map(|one| one.writes.iter().cloned())
        .collect()
}

/// The second region abridges nothing, so this also shows that the first has kept no digest.
fn check_converges(regions: &mut Regions) {
    regions.settle();
    let [origin, other] = [0_usize, 1].map(|place| shown(&**regions.seats[place].engine()));
    assert!(origin.slots == other.slots);
    assert_eq!(origin.ledger, other.ledger);
}
