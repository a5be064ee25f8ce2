//! A batch that is drafted on digests has the same result as one that is drafted on whole values.

use bytes::Bytes;

use atoll_core::expiry::Expiry;
use atoll_core::intent::{Action, Intent};
use atoll_core::{DataType, Level, Policy, UpdateDelete, VersionVector};
use atoll_dice::Dice;
use atoll_store::Command;

use super::commands::{all_types, at, configure, intent, ops, patch, put, request, spec};
use super::engines::everything;
use super::large::regions_with;
use super::regions::Regions;
use super::rereads::replayed;
use super::shown::shown;

const DIGEST_MEDIA: &[u8] = b"\0abridged";

#[test]
fn digests_change_no_entry_and_are_never_stored() {
    let mut accepted: usize = 0;
    for seed in 0..300_u64 {
        let mut dice = Dice::new(seed);
        let collection: &str = ["r", "d", "m", "cache"][dice.index(4)];
        let mut regions: Regions = declared(&mut dice);
        let mut contexts: Vec<VersionVector> = vec![regions.applied(0).clone()];
        for ms in 1..6_u64 {
            let one: Intent = change(&mut dice, collection);
            regions.apply(dice.index(2), write(ms, &[one]));
            if dice.one_in(2) {
                regions.settle();
            }
            contexts.push(regions.applied(0).clone());
        }
        regions.settle();
        // This makes all contexts old. Twice in the batch, it makes both paths rewrite the entry.
        let other: Intent = intent("r", "other", put("1"));
        regions.write(0, 6, std::slice::from_ref(&other));
        let mut batch: Vec<Intent> = vec![other; 2];
        for _ in 0..12 {
            batch.push(Intent {
                context: Some(dice.pick(contexts.as_slice()).clone()),
                ..change(&mut dice, collection)
            });
        }
        let [abridged, whole] = [0, usize::MAX].map(|operations: usize| {
            let (engine, mut region) = replayed(&regions);
            region.set_abridged_batch_min(operations);
            let group = region.apply(&[write(7, &batch)], Bytes::new()).unwrap();
            for (_, key, record) in everything(&*engine) {
                let has_digest: bool = record
                    .windows(DIGEST_MEDIA.len())
                    .any(|part| part == DIGEST_MEDIA);
                assert!(
                    !has_digest && !key.starts_with(b"apply/whole/"),
                    "seed {seed}"
                );
            }
            let frames: Vec<Bytes> = group.arrivals.iter().map(|one| one.frame.clone()).collect();
            (frames, format!("{:?}", group.outcomes), shown(&*engine))
        });
        assert_eq!(abridged.1, whole.1, "seed {seed}");
        assert!(abridged == whole, "seed {seed}: {collection}");
        accepted += usize::from(!whole.0.is_empty());
    }
    assert!(accepted > 100, "{accepted}");
}

fn declared(dice: &mut Dice) -> Regions {
    let update_delete = UpdateDelete::UpdateWins;
    let mut regions: Regions = regions_with(2, Level::NEWEST, update_delete);
    let mut specs = all_types(&Policy::LastWriterWins, update_delete);
    for one in &mut specs[..2] {
        one.rules.keeps_base = dice.one_in(2);
        if dice.one_in(3) {
            one.policy = Policy::KeepSiblings;
        } else if dice.one_in(2) {
            one.rules.merge = Some("source".into());
        }
    }
    specs.push(spec(
        "cache",
        DataType::Mixed,
        Policy::LastWriterWins,
        update_delete,
    ));
    for place in 0..2 {
        regions.apply(place, configure(specs.clone()));
    }
    regions.settle();
    regions
}

/// There are only three values, so that versions are often equal.
fn change(dice: &mut Dice, collection: &str) -> Intent {
    let value: String = format!("{:?}", "v".repeat([1_usize, 2000, 17_000][dice.index(3)]));
    let json = |shape: &str| shape.replace('@', &value);
    let action: Action = match (collection, dice.below(12)) {
        (_, 0) => Action::Touch,
        (_, 1 | 2) => Action::Delete,
        ("r", _) => put(&value),
        ("d", 3..6) => patch(&json(r#"{"b":@}"#)),
        ("d", _) => put(&json(r#"{"a":@,"b":{"c":@}}"#)),
        ("m", _) => ops(&json(r#"{"put":{"a":@}}"#)),
        (_, 3) => put(&json(r#"{"hash":{"a":@}}"#)),
        (_, 4..7) => patch(&json(r#"{"append":{"string":@}}"#)),
        _ => put(&json(r#"{"string":@}"#)),
    };
    let expires: bool = action == Action::Touch || (action != Action::Delete && dice.one_in(4));
    Intent {
        expiry: expires.then_some(Expiry::After(60_000)),
        ..intent(collection, "k", action)
    }
}

fn write(ms: u64, intents: &[Intent]) -> Command {
    Command::Write {
        now: at(ms),
        requests: vec![request(intents)],
    }
}
