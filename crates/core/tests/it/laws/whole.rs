//! Documents stay whole from level 2 on: against another PUT, a delete, or another creation.

use atoll_core::intent::{Action, Precondition};
use atoll_core::view::verdict;
use atoll_core::{Content, DataType, Level, Policy, UpdateDelete, types};
use proptest::prelude::*;
use serde_json::{Value as Json, json};

use super::document::{any_json, any_object, patch, put, shown, write};
use crate::support::history::{World, any_policy, key, spec};
use crate::support::law;
use crate::support::model::{merge_patch, parse};

fn world(policy: Policy, update_delete: UpdateDelete) -> World {
    World::new(spec(DataType::Document, policy, update_delete), &[0, 7]).raised()
}

fn any_update() -> impl Strategy<Value = Action> {
    (any_object(), any::<bool>())
        .prop_map(|(fields, is_put)| if is_put { put(&fields) } else { patch(&fields) })
}

fn updates(least: usize) -> impl Strategy<Value = Vec<Action>> {
    prop::collection::vec(any_update(), least..3)
}

fn write_all(world: &mut World, by: usize, actions: Vec<Action>) {
    for action in actions {
        write(world, by, action).unwrap();
    }
}

/// The merged document, also where a policy keeps siblings beside it.
fn merged(world: &World, by: usize) -> Option<Json> {
    let slots = world.replicas[by].slots(&world.spec.name, &key("k"));
    let first = types::siblings(&world.lens(), &slots).into_iter().next()?;
    Some(parse(&first.value?.data))
}

/// Whatever lies hidden in a key, of whichever level: a write that has seen it all shows none of it.
#[test]
fn after_any_history_a_write_does_what_it_does_on_one_machine() {
    let given = [
        json!({}),
        json!({"a": {"x": {}}, "b": 10_000}),
        json!({"a": {"x": 10_000, "y": null}, "b": {}}),
        json!({"a": 10_010}),
    ];
    law::holds(DataType::Document, None, |history| {
        let mut world = World::settled(history);
        world.replicas[0].level = Level::SECOND;
        for choice in history.order[..3].iter().copied().map(usize::from) {
            let fields = &given[choice % 4];
            let (action, expected) = match choice / 4 % 5 {
                0 => (Action::Delete, None),
                1 | 2 => (put(fields), Some(fields.clone())),
                _ => (patch(fields), Some(merge_patch(merged(&world, 0), fields))),
            };
            // A PUT leaves no siblings.
            let read = if matches!(action, Action::Put(_)) {
                shown
            } else {
                merged
            };
            write(&mut world, 0, action).unwrap();
            prop_assert_eq!(read(&world, 0), expected);
        }
        Ok(())
    });
}

/// Caught: a PUT that writes every field.
#[test]
fn two_puts_that_change_different_fields_both_stand_without_a_row() {
    let change = || prop::option::of(any_json());
    let cases = (any_policy(), any_object(), change(), change());
    law::check(&cases, |(policy, base, a, b)| {
        let with = |document: &Json, name: &str, value: &Option<Json>| {
            let mut fields = document.as_object().unwrap().clone();
            fields.remove(name);
            fields.extend(value.clone().map(|value| (name.to_owned(), value)));
            Json::Object(fields)
        };
        let mut world = world(policy, UpdateDelete::UpdateWins);
        write(&mut world, 0, put(&base)).unwrap();
        world.sync();
        write(&mut world, 0, put(&with(&base, "a", &a))).unwrap();
        write(&mut world, 1, put(&with(&base, "b", &b))).unwrap();
        world.sync();
        for by in [0, 1] {
            prop_assert_eq!(
                shown(&world, by),
                Some(with(&with(&base, "a", &a), "b", &b))
            );
            prop_assert!(world.replicas[by].state.ledger.is_empty());
        }
        Ok(())
    });
}

#[test]
fn a_put_with_the_context_of_its_read_leaves_what_others_changed_since() {
    let mut world = world(Policy::LastWriterWins, UpdateDelete::UpdateWins);
    write(&mut world, 0, put(&json!({"a": 1, "b": 1, "c": 1, "d": 1}))).unwrap();
    let read = Some(world.replicas[0].applied.clone());
    write(&mut world, 0, put(&json!({"a": 2, "b": 1, "d": 2, "e": 2}))).unwrap();
    let late = put(&json!({"a": 1, "b": 3, "c": 1, "d": 3}));
    world.write(0, &[(key("k"), late)], read).unwrap();
    assert_eq!(
        shown(&world, 0),
        Some(json!({"a": 2, "b": 3, "d": 3, "e": 2}))
    );
    let rows = world.replicas[0].state.ledger.values();
    assert_eq!(
        rows.map(|row| row.at.path.pointer()).collect::<Vec<_>>(),
        ["/d"]
    );
}

/// The update comes from another region, or from the same one with the context of a read before the delete. The document
/// may be of level 1.
///
/// Caught: a delete that clears the fields.
#[test]
fn a_delete_against_an_update_leaves_all_or_nothing() {
    let cases = (
        any_policy(),
        0..3_usize,
        any_object(),
        any_update(),
        0..2_usize,
        1..3_u8,
    );
    law::check(&cases, |(policy, nth, base, update, by, level)| {
        let update_delete = UpdateDelete::ALL[nth];
        let [mut world, mut alone] = [(); 2].map(|()| world(policy.clone(), update_delete));
        write_all(&mut alone, 0, vec![put(&base), update.clone()]);
        let expected = shown(&alone, 0).filter(|_| update_delete != UpdateDelete::DeleteWins);

        world.replicas[0].level = Level(level);
        write(&mut world, 0, put(&base)).unwrap();
        world = world.raised();
        world.sync();
        let read = Some(world.replicas[0].applied.clone());
        write(&mut world, 0, Action::Delete).unwrap();
        world.write(by, &[(key("k"), update)], read).unwrap();
        world.sync();
        for by in [0, 1] {
            prop_assert_eq!(&merged(&world, by), &expected);
            prop_assert_eq!(world.replicas[by].state.ledger.len(), 1);
        }
        Ok(())
    });
}

#[test]
fn an_inner_object_stays_whole_against_its_removal_too() {
    let mut world = world(Policy::LastWriterWins, UpdateDelete::UpdateWins);
    write(&mut world, 0, put(&json!({"a": {"x": 1, "y": 1}}))).unwrap();
    world.sync();
    write(&mut world, 0, patch(&json!({"a": null}))).unwrap();
    write(&mut world, 1, patch(&json!({"a": {"y": 2}}))).unwrap();
    world.sync();
    assert_eq!(shown(&world, 0), Some(json!({"a": {"x": 1, "y": 2}})));
    world.spec.update_delete = UpdateDelete::DeleteWins;
    assert_eq!(shown(&world, 0), Some(json!({})));
}

/// Caught: fields that belong to any object above them.
#[test]
fn nothing_of_a_deleted_document_shows_in_another_one_under_its_key() {
    let cases = (any_policy(), updates(0), updates(1), updates(1));
    law::check(&cases, |(policy, shared, deleted, other)| {
        let mut world = world(policy, UpdateDelete::UpdateWins);
        write_all(&mut world, 0, shared);
        world.sync();
        write_all(&mut world, 0, deleted);
        for by in [0, 1] {
            write(&mut world, by, Action::Delete).unwrap();
        }
        write_all(&mut world, 1, other);
        let expected = shown(&world, 1);
        world.sync();
        prop_assert_eq!(&shown(&world, 0), &expected);
        write(&mut world, 0, patch(&json!({}))).unwrap();
        prop_assert_eq!(shown(&world, 0), expected);
        Ok(())
    });
}

/// Each side goes on writing to what it has created.
///
/// Caught: creations that are not told apart.
#[test]
fn of_two_exclusive_creations_one_stands_whole_and_the_other_is_in_the_ledger() {
    let side = || (any_object(), updates(0));
    law::check(&(any_policy(), [side(), side()]), |(policy, sides)| {
        // r0 has the priority, r1 the later clock.
        let winner = usize::from(!matches!(policy, Policy::OriginPriority(_)));
        let mut world = world(policy, UpdateDelete::UpdateWins);
        for (by, (first, later)) in sides.iter().enumerate() {
            let create = [(key("k"), put(first))];
            world
                .write_if(by, &create, None, Some(Precondition::Absent))
                .unwrap();
            write_all(&mut world, by, later.clone());
        }
        let (expected, lost) = (
            shown(&world, winner),
            world.replicas[1 - winner].log.clone(),
        );
        world.sync();
        for (by, replica) in world.replicas.iter().enumerate() {
            prop_assert_eq!(&shown(&world, by), &expected);
            let rows = || replica.state.ledger.values();
            for row in rows() {
                let kept = verdict(&world.lens(), row).winner.map(|dot| dot.replica);
                prop_assert_eq!(kept, Some(world.replicas[winner].id));
            }
            for entry in &lost {
                let row = rows().find(|row| {
                    row.at.path.is_root() && [row.first.dot, row.second.dot].contains(&entry.dot)
                });
                let Some(Content::Value(said)) = row.and_then(|row| entry.said(&row.at)) else {
                    return Err(TestCaseError::fail(format!("{} has no row", entry.dot)));
                };
                prop_assert!(entry.dot.seq > 1 || parse(&said.data) == sides[1 - winner].0);
            }
        }
        Ok(())
    });
}

#[test]
fn writes_without_a_condition_that_make_one_document_still_merge() {
    let mut world = world(Policy::LastWriterWins, UpdateDelete::UpdateWins);
    write(&mut world, 0, put(&json!({"a": {"x": 1}}))).unwrap();
    write(&mut world, 1, patch(&json!({"a": {"y": 2}}))).unwrap();
    world.sync();
    write(&mut world, 0, patch(&json!({"a": {"z": 3}}))).unwrap();
    assert_eq!(
        shown(&world, 0),
        Some(json!({"a": {"x": 1, "y": 2, "z": 3}}))
    );
    assert!(world.replicas[0].state.ledger.is_empty());
}
