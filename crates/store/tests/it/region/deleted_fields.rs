//! An update that keeps a deleted Document wins against the field values that the delete had seen.

use atoll_core::intent::Action;
use atoll_core::view::Answer;
use atoll_core::{DataType, Level, Policy, UpdateDelete, types};
use atoll_store::{Command, compare, query};

use super::commands::{at, configure, intent, key, name, patch, put, spec};
use super::regions::Regions;
use super::shown::conflicts;

const UPDATED: &str = r#"{"n":{"kept":0,"x":"updated"}}"#;
const DELETED: &str = r#"{"n":{"kept":0,"x":"deleted"}}"#;

/// Region 1 has an update that no other region has seen. Later writes have later timestamps.
fn with_pending_update(level: Level, policy: Policy) -> Regions {
    let mut regions = Regions::announced(3);
    regions.apply(0, Command::Level { now: at(0), level });
    regions.settle();
    let documents = spec("d", DataType::Document, policy, UpdateDelete::UpdateWins);
    for place in 0..3 {
        regions.apply(place, configure(vec![documents.clone()]));
    }
    write(&mut regions, 0, 10, put(r#"{"n":{"kept":0,"x":0}}"#));
    regions.settle();
    write(&mut regions, 1, 20, put(UPDATED));
    regions
}

fn write(regions: &mut Regions, place: usize, ms: u64, action: Action) {
    regions
        .write(place, ms, &[intent("d", "k", action)])
        .unwrap();
}

#[track_caller]
fn assert_converges_to(regions: &mut Regions, expected: &str) {
    regions.settle();
    let mut digests = Vec::new();
    for seat in &regions.seats {
        let (engine, collection) = (&**seat.engine(), name("d"));
        let slots = query::slots(engine, &collection, &key("k")).unwrap();
        let lens = seat.region().catalog().lens(&collection).unwrap();
        let Answer::One(value) = types::answer(&lens, &slots) else {
            panic!("expected one document: {slots:?}");
        };
        assert_eq!(value.data, expected);
        assert!(
            conflicts(engine, vec![lens.spec.clone()])
                .iter()
                .all(|row| row.resolved.is_some())
        );
        let records = compare::Records::read(engine, "".into(), compare::END).unwrap();
        digests.push(records.decode().unwrap().digest());
    }
    assert!(digests.iter().all(|digest| *digest == digests[0]));
}

#[test]
fn a_deleted_value_stays_hidden_through_later_updates_and_deletes() {
    for policy in [Policy::LastWriterWins, Policy::KeepSiblings] {
        for delete in [Action::Delete, patch(r#"{"n":null}"#)] {
            let mut regions = with_pending_update(Level::DELETED_FIELDS, policy.clone());
            write(&mut regions, 0, 30, put(DELETED));
            write(&mut regions, 0, 40, delete.clone());
            assert_converges_to(&mut regions, UPDATED);

            write(&mut regions, 2, 50, patch(r#"{"n":{}}"#));
            assert_converges_to(&mut regions, UPDATED);

            write(&mut regions, 0, 60, delete);
            write(&mut regions, 2, 70, patch(r#"{"n":{}}"#));
            assert_converges_to(&mut regions, UPDATED);
        }
    }
}

#[test]
fn a_delete_covers_earlier_writes_of_its_own_batch() {
    let mut regions = with_pending_update(Level::DELETED_FIELDS, Policy::LastWriterWins);
    let batch = [patch("{}"), put(DELETED), Action::Delete];
    regions.write(0, 30, &batch.map(|action| intent("d", "k", action)));
    assert_converges_to(&mut regions, UPDATED);
}

#[test]
fn a_level_nine_delete_keeps_its_result() {
    let mut regions = with_pending_update(Level::NINTH, Policy::LastWriterWins);
    write(&mut regions, 0, 30, put(DELETED));
    write(&mut regions, 0, 40, Action::Delete);
    assert_converges_to(&mut regions, DELETED);
}

#[test]
fn deleting_a_stable_document_rewrites_no_field() {
    let mut regions = with_pending_update(Level::DELETED_FIELDS, Policy::LastWriterWins);
    regions.settle();
    regions.tell_stable(0);
    let fields = |regions: &Regions| {
        query::slots(&**regions.seats[0].engine(), &name("d"), &key("k"))
            .unwrap()
            .split_off(1)
    };
    let before = fields(&regions);
    write(&mut regions, 0, 30, Action::Delete);
    assert_eq!(fields(&regions), before);
}
