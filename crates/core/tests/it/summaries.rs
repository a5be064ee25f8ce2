//! What a batch remembers of a large key changes no result, and no count of work.
#![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]

use atoll_core::apply::EntryWrite;
use atoll_core::collection::{Regions, Rules};
use atoll_core::expand::{Failure, expand};
use atoll_core::expiry::Expiry;
use atoll_core::extent::Extent;
use atoll_core::intent::{Action, Intent, Precondition};
use atoll_core::selector::WriteCondition;
use atoll_core::view::{self, Lens};
use atoll_core::{
    CollectionSpec, DataType, Entry, Key, Level, Policy, Timestamp, UpdateDelete, Value,
};
use atoll_dice::Dice;

use crate::support::replica::Replica;

#[test]
fn conditions_on_a_remembered_map_equal_those_that_read_it() {
    let large = format!(r#"{{"put": {{"z": "{}"}}}}"#, "v".repeat(20_000));
    let changes = [
        large.as_str(),
        r#"{"put": {"a": 1}, "increment": {"n": 1}}"#,
        r#"{"add": {"s": [1, 2]}}"#,
        r#"{"remove": {"s": [1, 3]}}"#,
        r#"{"remove": ["a", "n", "s"]}"#,
        r#"{"remove": ["z"]}"#,
    ]
    .map(|text| Action::Ops(text.to_owned().into()));
    for seed in 1..=20 {
        compare(DataType::Map, &changes, seed);
    }
}

#[test]
fn conditions_on_a_remembered_document_equal_those_that_read_it() {
    let large = format!(r#"{{"a": {{"b": 1}}, "z": "{}"}}"#, "v".repeat(20_000));
    let changes = [
        large.as_str(),
        r#"{"a": 1}"#,
        r#"{"a": {"b": 1}}"#,
        r#"{"a": {"b": {"c": 2}, "d": 3}}"#,
        r#"{"a": null}"#,
    ]
    .map(|text| {
        [
            Action::Patch(text.to_owned().into()),
            Action::Put(Value::json(text.to_owned())),
        ]
    })
    .concat();
    for seed in 1..=20 {
        compare(DataType::Document, &changes, seed);
    }
}

/// Expands each intent of a random batch with the batch's extent, and with a new one. The first change creates the key.
fn compare(data_type: DataType, changes: &[Action], seed: u64) {
    let spec = CollectionSpec {
        name: "c".parse().unwrap(),
        data_type,
        policy: Policy::LastWriterWins,
        update_delete: UpdateDelete::UpdateWins,
        rules: Rules::default(),
    };
    let (regions, level, now) = (
        Regions::default(),
        Level::NEWEST,
        Timestamp::from_millis(1000),
    );
    let lens = Lens {
        spec: &spec,
        regions: &regions,
        level,
    };
    let key: Key = "k".parse().unwrap();
    let plain = |action: Action| Intent::new(spec.name.clone(), key.clone(), action);
    let mut replica = Replica {
        level,
        ..Replica::new(1)
    };
    replica
        .write(lens, &[plain(changes[0].clone())], now)
        .unwrap();

    let mut entry = Entry::next(replica.id, &replica.applied, replica.last, now, level);
    let (mut dice, mut index, shared) = (Dice::new(seed), 0_u32, Extent::default());
    for step in 0..100 {
        let mut intent: Intent = match dice.below(12) {
            0 => plain(Action::Delete),
            1 | 2 => plain(Action::Check),
            3 => Intent {
                expiry: Some(Expiry::After(60_000)),
                ..plain(Action::Touch)
            },
            _ => plain(dice.pick(changes).clone()),
        };
        let tag: u128 = view::fingerprint(&replica.slots(&spec.name, &key));
        match dice.below(6) {
            0 => intent.precondition = Some(Precondition::Absent),
            1 => intent.precondition = Some(Precondition::Present),
            2 => intent.precondition = Some(Precondition::Matches(tag)),
            3 | 4 if data_type == DataType::Document => {
                intent.condition = Some(WriteCondition::new(r#"{"a.b": 1}"#, &spec).unwrap());
            }
            _ => {}
        }
        let run = |extent: &Extent| {
            let result = expand(&replica.state, lens, &intent, &entry, extent).map_err(|failure| {
                match failure {
                    Failure::Rejected(rejection) => rejection.to_string(),
                    Failure::State(never) => match never {},
                }
            });
            (result, extent.take_work())
        };
        let (remembered, read) = (run(&shared), run(&Extent::default()));
        assert_eq!(remembered, read, "seed {seed}, step {step}");
        if let Ok(operation) = read.0
            && !operation.writes.is_empty()
        {
            let write = EntryWrite {
                entry: &entry,
                operation: &operation,
            };
            write.apply(&mut replica.state, &mut index).unwrap();
            entry.operations.push(operation);
        }
    }
    assert!(entry.operations.len() > 5, "seed {seed}");
}
