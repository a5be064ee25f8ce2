//! A rejoining region recovers its copy of a request.

use std::sync::Arc;

use atoll_core::intent::Action;
use atoll_core::retries::Retraction;
use atoll_core::types::{self, WriteEffect};
use atoll_core::{DataType, Dot, Level, MemberState, SlotWrite, wire};
use atoll_store::{Command, query};

use super::super::commands::{at, ops, put};
use super::super::engines::identity;
use super::super::recovery::{ALL, come_back};
use super::super::regions::Regions;
use super::{ABSENT, converge, on, read, send, store};

#[test]
fn a_recovered_copy_of_many_increments_counts_once_and_keeps_its_size() {
    // The long names keep the writes packed.
    let fields = Vec::from_iter((0..300).map(|n| format!(r#""{n:01000}":1"#))).join(",");
    let increments = on("m", ops(&format!(r#"{{"increment":{{{fields}}}}}"#)));
    let mut regions = store(2);
    (0..2).for_each(|place| assert!(send(&mut regions, place, 10, "a", &increments)));
    let (once, original_bytes) = (read(&regions, 0, "m"), regions.written.pop().unwrap().len());
    regions.written.clear();
    come_back(&mut regions);
    assert!(read(&regions, 0, "m") == once);

    let largest = regions
        .written
        .iter()
        .max_by_key(|frame| frame.len())
        .unwrap();
    assert!(largest.len() < original_bytes + 1000);
    let carrier = wire::decode_entry(largest).unwrap();
    let operation = Arc::new(carrier.operations[0].clone());
    let steps = types::describe(DataType::Map, &operation, carrier.version_dot());
    let retractions = steps.filter(|step| step.effect == WriteEffect::Retract);
    assert_eq!(retractions.count(), 300);
}

#[test]
fn a_level_one_object_that_has_left_the_log_is_not_retracted_like_a_set_member() {
    let (mut regions, document) = (Regions::announced(2), on("d", put(r#"{"n":{"b":1}}"#)));
    (0..2).for_each(|place| assert!(send(&mut regions, place, 10, "a", &document)));
    let origin = identity(0).replica;
    let survivor = Dot::new(origin, regions.applied(0).get(origin));
    regions.write(1, 20, &on("d", Action::Delete));
    regions.apply(
        0,
        Command::Level {
            now: at(30),
            level: Level::RETRIES,
        },
    );
    regions.set_state(0, 1, MemberState::Retired);
    regions.rest(&[0]);
    regions.anew(1);
    regions.copy(0, 1, ALL, ALL);
    assert!(
        query::arrival_of(&**regions.seats[1].engine(), survivor)
            .unwrap()
            .is_none()
    );
    regions.return_entries(1);

    let expected = Retraction::LevelOneObject(survivor);
    let is_expected = |write: &SlotWrite| matches!(write, SlotWrite::Retract { retraction, .. } if *retraction == expected);
    let frames = regions.written.iter();
    let has_retracted = frames
        .flat_map(|frame| wire::decode_entry(frame).unwrap().operations)
        .any(|operation| operation.writes.iter().any(is_expected));
    assert!(has_retracted);
    regions.set_state(1, 1, MemberState::Active);
    converge(&mut regions);
    assert_eq!(read(&regions, 0, "d"), ABSENT);
}
