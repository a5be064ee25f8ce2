//! Equal values are one: concurrent versions of a slot, and spellings of a number in a set.

use atoll_core::intent::Action;
use atoll_core::view::Answer;
use atoll_core::{DataType, Level, Policy, UpdateDelete, types};
use proptest::prelude::*;
use serde_json::{Value as Json, json};

use super::document::{put, shown, write};
use crate::support::history::{Variety, World, key, spec};
use crate::support::law;

fn world(data_type: DataType) -> World {
    World::new(
        spec(data_type, Policy::KeepSiblings, UpdateDelete::KeepBoth),
        &[0, 7, -3],
    )
}

/// That they have no row, in any order of arrival, is part of `ledger`.
///
/// Caught: values that are never compared.
#[test]
fn no_reader_gets_one_value_twice() {
    for data_type in [DataType::Register, DataType::Map] {
        law::holds_among(Variety::ALL.at(Level::SECOND), data_type, None, |history| {
            let world = World::settled(history);
            let slots = world.replicas[0].slots(&world.spec.name, &key("k"));
            let all = types::siblings(&world.lens(), &slots);
            for (i, one) in all.iter().enumerate().filter(|(_, s)| s.value.is_some()) {
                prop_assert!(
                    all[..i]
                        .iter()
                        .all(|s| (&s.field, &s.value) != (&one.field, &one.value))
                );
            }
            Ok(())
        });
    }
}

#[test]
fn programs_that_settle_a_conflict_by_one_rule_are_done_after_one_write_each() {
    for data_type in [DataType::Register, DataType::Document] {
        let mut world = world(data_type).raised();
        write(&mut world, 0, put(&json!({"v": "a"}))).unwrap();
        write(&mut world, 1, put(&json!({"v": "b"}))).unwrap();
        world.sync();
        let settled = json!({"v": "a + b"});
        for by in 0..3 {
            write(&mut world, by, put(&settled)).unwrap();
        }
        world.sync();
        for by in 0..3 {
            assert_eq!(shown(&world, by), Some(settled.clone()));
            assert_eq!(world.replicas[by].state.ledger.len(), 1);
        }
    }
}

#[test]
fn a_version_of_level_one_conflicts_with_an_equal_one_as_it_always_did() {
    let mut world = world(DataType::Register);
    world.replicas[1].level = Level::SECOND;
    for by in 0..2 {
        write(&mut world, by, put(&json!(1))).unwrap();
    }
    world.sync();
    for replica in &world.replicas {
        assert!(matches!(
            replica.answer(world.lens(), &key("k")),
            Answer::Several(_)
        ));
        assert_eq!(replica.state.ledger.len(), 1);
    }
}

/// Whichever level added them, in a Set and in a Map's set.
///
/// Caught: numbers stored as they are spelled.
#[test]
fn spellings_of_a_number_are_one_element_and_any_of_them_removes_it() {
    let numbers = prop_oneof![
        -2..3_i64,
        any::<i32>().prop_map(i64::from),
        Just(1_234_567_890_123_456_800)
    ];
    let cases = (
        numbers,
        [0..3_usize, 0..3, 0..3],
        0..3_usize,
        0..3_usize,
        any::<bool>(),
    );
    law::check(&cases, |(n, spellings, shape, old_adds, in_map)| {
        let mut world = world(if in_map { DataType::Map } else { DataType::Set });
        let ops = |name: &str, spelling: usize| {
            let number: Json = format!("{n}{}", ["", ".0", "e0"][spelling])
                .parse()
                .unwrap();
            let shapes = [
                json!(number),
                json!([number, 1.5, 2]),
                json!({"id": number}),
            ];
            let elements = json!([shapes[shape]]);
            let argument = if in_map {
                json!({"f": elements})
            } else {
                elements
            };
            Action::Ops(json!({name: argument}).to_string().into())
        };
        for (by, &spelling) in spellings[..2].iter().enumerate() {
            if by >= old_adds {
                world.replicas[by].level = Level::SECOND;
            }
            write(&mut world, by, ops("add", spelling)).unwrap();
        }
        world = world.raised();
        world.sync();
        let all = shown(&world, 2).unwrap();
        prop_assert_eq!(all.get("f").unwrap_or(&all).as_array().unwrap().len(), 1);
        write(&mut world, 2, ops("remove", spellings[2])).unwrap();
        prop_assert_eq!(shown(&world, 2), None);
        Ok(())
    });
}

#[test]
fn different_numbers_stay_different_elements() {
    let mut world = world(DataType::Set).raised();
    let all = json!([
        1,
        1.5,
        9_007_199_254_740_992_u64,
        9_007_199_254_740_993_u64,
        1e300,
        "1.0"
    ]);
    write(
        &mut world,
        0,
        Action::Ops(json!({"add": all}).to_string().into()),
    )
    .unwrap();
    assert_eq!(shown(&world, 0), Some(all));
}
