//! Nothing is lost: what was written stands, or was replaced by a write that had seen it, and what stands
//! without being shown has a ledger row.

use std::collections::BTreeMap;

use atoll_core::DataType;
use atoll_core::intent::Action;
use atoll_core::state::{LedgerRow, SlotName};
use atoll_core::view::{choose, shows_object};
use atoll_core::{Content, Dot, Level, Policy, Slot, UpdateDelete, types};
use proptest::prelude::*;
use proptest::test_runner::TestCaseResult;
use serde_json::json;

use super::document::{patch, put, shown, write};
use crate::support::history::{History, Variety, World, key, spec};
use crate::support::law;
use crate::support::oracle::{Oracle, Written};
use crate::support::replica::Replica;

/// The siblings of every slot are exactly the versions that no other write had seen.
///
/// Caught: a tombstone that takes every sibling of its slot, seen or not.
fn what_no_write_had_seen_stands(history: &History) -> TestCaseResult {
    let world = World::settled(history);
    let oracle = Oracle::of(&world.entries());
    let expected = oracle.standing();
    for replica in &world.replicas {
        let mut stored = BTreeMap::new();
        for (at, slot) in &replica.state.slots {
            stored.extend(slot.siblings.iter().map(|v| ((at.clone(), v.dot), v)));
        }
        prop_assert_eq!(
            stored.keys().collect::<Vec<_>>(),
            expected.keys().collect::<Vec<_>>()
        );
        for (name, version) in stored {
            let written = expected[&name];
            prop_assert_eq!(&version.content, &written.content);
            prop_assert_eq!(
                (version.time, version.creates),
                (written.time, written.creates)
            );
        }
    }
    Ok(())
}

/// A value that the policies do not show is in the ledger, or below something that is.
fn what_is_hidden_has_a_row(history: &History) -> TestCaseResult {
    let world = World::settled(history);
    let replica = &world.replicas[0];
    for key in ["k", "k2"].map(key) {
        for (path, slot) in replica.slots(&world.spec.name, &key) {
            let at = SlotName {
                collection: world.spec.name.clone(),
                key: key.clone(),
                path,
            };
            has_rows_where_hidden(&world, replica, &at, &slot)?;
        }
    }
    Ok(())
}

fn has_rows_where_hidden(
    world: &World,
    replica: &Replica,
    at: &SlotName,
    slot: &Slot,
) -> TestCaseResult {
    let values = slot
        .siblings
        .iter()
        .filter(|v| matches!(v.content, Content::Value(_)));
    for value in values {
        let shown = choose(&world.lens(), slot).shown;
        let shown = shown
            .iter()
            .any(|v| v.dot == value.dot || v.has_value_of(value));
        prop_assert!(
            shown || in_ledger(replica, at, value.dot),
            "{} at {:?}",
            value.dot,
            at
        );
        if world.spec.data_type != DataType::Document {
            continue;
        }
        for path in at.path.above() {
            let above = SlotName { path, ..at.clone() };
            let slot = replica.state.slots.get(&above).cloned().unwrap_or_default();
            let mark = slot.siblings.iter().find(|v| v.content == Content::Object);
            prop_assert!(mark.is_some(), "a field stands below an object");
            let mark = mark.unwrap().dot;
            let shown = shows_object(&world.lens(), &slot);
            prop_assert!(
                shown || in_ledger(replica, &above, mark),
                "{} below {:?}",
                value.dot,
                above
            );
        }
    }
    Ok(())
}

fn in_ledger(replica: &Replica, at: &SlotName, dot: Dot) -> bool {
    let names = |row: &LedgerRow| row.at == *at && [row.first.dot, row.second.dot].contains(&dot);
    replica.state.ledger.values().any(names)
}

#[test]
fn what_no_write_of_a_register_had_seen_stands() {
    law::holds(DataType::Register, None, what_no_write_had_seen_stands);
}

#[test]
fn what_no_write_of_a_document_had_seen_stands() {
    law::holds(DataType::Document, None, what_no_write_had_seen_stands);
}

#[test]
fn what_no_write_of_a_set_had_seen_stands() {
    law::holds(DataType::Set, None, what_no_write_had_seen_stands);
}

#[test]
fn what_no_write_of_a_map_had_seen_stands() {
    law::holds(DataType::Map, None, what_no_write_had_seen_stands);
}

#[test]
fn what_a_register_hides_has_a_row() {
    law::holds(DataType::Register, None, what_is_hidden_has_a_row);
}

#[test]
fn what_a_document_of_level_one_hides_has_a_row() {
    law::holds_among(
        Variety::ALL.at(Level::FIRST),
        DataType::Document,
        None,
        what_is_hidden_has_a_row,
    );
}

#[test]
fn what_a_map_hides_has_a_row() {
    law::holds(DataType::Map, None, what_is_hidden_has_a_row);
}

/// At every level, by what readers get: a value is shown, or a write that had seen it took or hid it, or the ledger has
/// a row of it, or of a write that had seen it in an object above.
fn what_is_not_shown_was_seen_or_has_a_row(history: &History) -> TestCaseResult {
    let world = World::settled(history);
    let (replica, oracle) = (&world.replicas[0], Oracle::of(&world.entries()));
    for version in oracle.standing().into_values() {
        let Content::Value(value) = &version.content else {
            continue;
        };
        let slots = replica.slots(&world.spec.name, &version.at.key);
        let mut shown = types::siblings(&world.lens(), &slots)
            .into_iter()
            .filter_map(|s| s.value);
        let is_shown = shown.any(|all| {
            all.data
                .windows(value.data.len())
                .any(|part| part == value.data)
        });
        let above = version.at.path.above();
        let has_row_above = oracle.versions.iter().any(|mark| {
            mark.at.key == version.at.key
                && above.contains(&mark.at.path)
                && (mark.dot == version.dot || mark.context.covers(version.dot))
                && in_ledger(replica, &mark.at, mark.dot)
        });
        prop_assert!(
            is_shown
                || has_row_above
                || in_ledger(replica, &version.at, version.dot)
                || oracle.hiders_of(version).next().is_some()
                || is_overwritten_delete_of(&world, version),
            "{version:?}"
        );
    }
    Ok(())
}

#[test]
fn what_a_document_does_not_show_was_seen_or_has_a_row() {
    let law = what_is_not_shown_was_seen_or_has_a_row;
    law::holds_among(Variety::UNIQUE_VALUES, DataType::Document, None, law);
}

#[test]
fn what_a_document_of_level_ten_does_not_show_was_seen_or_has_a_row() {
    let law = what_is_not_shown_was_seen_or_has_a_row;
    law::holds_among(
        Variety::UNIQUE_VALUES.at(Level::TENTH),
        DataType::Document,
        None,
        law,
    );
}

/// Whether a batch with an old context that had seen the version wrote its key twice. Below level 10, the second operation can
/// overwrite the removal of the first without clearing the fields, so the entry does not show that removal.
fn is_overwritten_delete_of(world: &World, version: &Written) -> bool {
    version.level < Level::DELETED_FIELDS
        && world.asked.windows(2).any(|pair| {
            let dots = [0, 1].map(|at| pair[at].entry.as_ref().map(|entry| entry.dot));
            dots[0].is_some()
                && dots[0] == dots[1]
                && pair.iter().all(|asked| asked.intent.key == version.at.key)
                && pair[0].intent.context.is_some()
                && pair[0].context.covers(version.dot)
        })
}

#[test]
fn a_batch_that_removes_and_recreates_an_object_clears_the_fields_that_it_had_seen() {
    let removals = [
        Action::Delete,
        patch(&json!({"a": null})),
        patch(&json!({"a": 0})),
    ];
    for update_delete in UpdateDelete::ALL {
        for removal in &removals {
            let spec = spec(DataType::Document, Policy::LastWriterWins, update_delete);
            let mut world = World::new(spec, &[0, 60_000]);
            for replica in &mut world.replicas {
                replica.level = Level::DELETED_FIELDS;
            }
            write(&mut world, 0, put(&json!({"a": {"seen": 1}}))).unwrap();
            world.sync();
            let context = world.replicas[0].applied.clone();
            write(&mut world, 1, patch(&json!({"a": {"unseen": 2}}))).unwrap();
            world.sync();
            let batch = [removal.clone(), patch(&json!({"a": {"new": 3}}))];
            let batch = batch.map(|action| (key("k"), action));
            world.write(0, &batch, Some(context)).unwrap();
            world.sync();
            for replica in 0..2 {
                assert_eq!(
                    shown(&world, replica),
                    Some(json!({"a": {"unseen": 2, "new": 3}})),
                    "{update_delete:?}, {removal:?}"
                );
            }
        }
    }
}
