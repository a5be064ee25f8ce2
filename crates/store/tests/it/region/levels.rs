//! The level rises by an entry, and what is stored at level 2 keeps its bytes.

use std::fmt::Write;
use std::ops::ControlFlow;

use atoll_core::collection::Rules;
use atoll_core::intent::{Action, Precondition};
use atoll_core::{CollectionSpec, DataType, Level, Policy, UpdateDelete, wire};
use atoll_store::engine::{Direction, Family};
use atoll_store::{Command, Region};

use super::commands::{at, intent, patch, provided, put};
use super::regions::Regions;
use super::shown::conflicts;

fn documents() -> Vec<CollectionSpec> {
    vec![CollectionSpec {
        name: "d".parse().unwrap(),
        data_type: DataType::Document,
        policy: Policy::KeepSiblings,
        update_delete: UpdateDelete::UpdateWins,
        rules: Rules::default(),
    }]
}

fn raise() -> Command {
    Command::Level {
        now: at(1),
        level: Level::SECOND,
    }
}

fn raised() -> Regions {
    let mut all = Regions::of(2, &documents());
    for place in 0..2 {
        all.apply(place, Command::Announce { now: at(0) });
    }
    all.apply(0, raise());
    all.settle();
    all
}

#[test]
fn one_entry_raises_every_region_for_good() {
    let mut all = raised();
    for place in 0..2 {
        assert!(all.apply(place, raise()).arrivals.is_empty());
        let opened = Region::open(all.seats[place].engine().clone())
            .unwrap()
            .unwrap();
        assert_eq!(opened.catalog().level, Level::SECOND);
    }
    all.write(1, 2, &[intent("d", "k", put("{}"))]);
    let levels: Vec<u8> = all
        .frames(1)
        .iter()
        .map(|frame| wire::frame_level(frame).0)
        .collect();
    assert_eq!(levels, [1, 1, 2, 2]);
}

#[test]
fn a_delete_resolves_the_conflicts_of_its_fields_unless_an_update_keeps_them() {
    let mut all = raised();
    all.write(0, 10, &[intent("d", "k", put(r#"{"a": 1}"#))]);
    all.write(1, 11, &[intent("d", "k", put(r#"{"a": 2}"#))]);
    all.settle();
    let resolved = |all: &Regions| conflicts(&**all.seats[0].engine(), documents())[0].resolved;
    assert_eq!(resolved(&all), None);
    all.write(0, 20, &[intent("d", "k", Action::Delete)]);
    assert_eq!(resolved(&all), Some(at(20)));
    all.write(1, 21, &[intent("d", "k", patch(r#"{"b": 1}"#))]);
    all.settle();
    assert_eq!(resolved(&all), None);
    all.write(0, 30, &[intent("d", "k", put(r#"{"a": 2}"#))]);
    assert_eq!(resolved(&all), Some(at(30)));
}

/// Two creations, a clock that is behind, and a run of equal values: every field that level 2 adds.
#[test]
fn the_bytes_of_level_two_are_pinned() {
    let mut all = raised();
    for (place, patches) in [(0, 2), (1, 0)] {
        all.write(
            place,
            50,
            &[provided(
                Precondition::Absent,
                intent("d", "k", put(r#"{"a": 1}"#)),
            )],
        );
        for _ in 0..patches {
            all.write(place, 10, &[intent("d", "k", patch(r#"{"a": 1}"#))]);
        }
    }
    all.settle();
    let mut text = String::new();
    for family in [
        Family::Arrival,
        Family::State,
        Family::History,
        Family::Ledger,
    ] {
        let mut visit = |key: &[u8], value: &[u8]| {
            write!(text, "{family:?}").unwrap();
            for bytes in [key, value] {
                text.push(' ');
                text.extend(bytes.iter().map(|byte| format!("{byte:02x}")));
            }
            text.push('\n');
            ControlFlow::Continue(())
        };
        all.seats[0]
            .engine()
            .scan_prefix(family, &[], Direction::Forward, &mut visit)
            .unwrap();
    }
    insta::assert_snapshot!(text);
}
