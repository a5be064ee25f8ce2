//! Between concurrent versions the clocks of their own regions decide, and no other clock.

use atoll_core::intent::Action;
use atoll_core::view::{choose, verdict};
use atoll_core::{DataType, Dot, Level, Policy, UpdateDelete, Value};
use proptest::prelude::*;
use serde_json::json;

use super::document::{shown, write};
use crate::support::history::{Variety, World, spec};
use crate::support::law;

/// Caught: entries that do not keep their region's clock.
#[test]
fn the_last_writer_is_the_one_whose_clock_showed_the_latest_time() {
    let variety = Variety::ALL.at(Level::SECOND);
    law::holds_among(
        variety,
        DataType::Register,
        Some(Policy::LastWriterWins),
        |history| {
            let world = World::settled(history);
            let clock = |dot: Dot| {
                let asked = world
                    .asked
                    .iter()
                    .find(|a| a.entry.as_ref().is_some_and(|e| e.dot == dot));
                asked.map(|asked| asked.clock_ms)
            };
            let state = &world.replicas[0].state;
            for slot in state.slots.values() {
                if let Some(winner) = choose(&world.lens(), slot).winner {
                    let mut live = slot.siblings.iter().filter(|v| v.content.is_live());
                    prop_assert!(live.all(|v| clock(v.dot) <= clock(winner.dot)));
                }
            }
            for row in state
                .ledger
                .values()
                .filter(|row| row.classes.0 == row.classes.1)
            {
                let winner = verdict(&world.lens(), row).winner.unwrap();
                prop_assert_eq!(
                    clock(winner),
                    clock(row.first.dot).max(clock(row.second.dot))
                );
            }
            Ok(())
        },
    );
}

#[test]
fn a_clock_that_was_an_hour_ahead_once_makes_no_later_write_lose() {
    let spec = spec(
        DataType::Register,
        Policy::LastWriterWins,
        UpdateDelete::UpdateWins,
    );
    let mut world = World::new(spec, &[0, 0, 3_600_000]).raised();
    let put = |n: u8| Action::Put(Value::json(n.to_string()));
    write(&mut world, 2, put(0)).unwrap();
    world.sync();
    for n in 1..4 {
        write(&mut world, 0, put(n)).unwrap();
    }
    world.pass(5000);
    write(&mut world, 1, put(9)).unwrap();
    world.sync();
    assert_eq!(
        [0, 1, 2].map(|by| shown(&world, by)),
        [9; 3].map(|n| Some(json!(n)))
    );
}
