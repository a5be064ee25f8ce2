//! A Document whose old fields are cleared in slices looks like one that is cleared at once, at every moment.

use atoll_core::expiry::Expiry;
use atoll_core::field::Field;
use atoll_core::intent::{Action, Intent};
use atoll_core::view::{self, Answer};
use atoll_core::{DataType, Path, Policy, UpdateDelete, Value, types};
use atoll_dice::Dice;
use atoll_store::{Command, Outcome, Upkeep, query};

use super::commands::{configure, having_seen, intent, key, name, patch, put, spec};
use super::deferred_deletes::{
    THRESHOLD, check_replay, deferring, has_slices, narrow, observe, slots, write,
};
use super::deferred_steps::object;
use super::engines::Seat;
use super::large::{elements_left, expire, stabilize};
use super::regions::Regions;
use super::shown::shown;

#[test]
fn deferred_and_immediate_clearing_look_the_same_after_every_step() {
    let mut steps_with_slices = 0_usize;
    for seed in 0..u64::from(atoll_dice::cases(60).max(40)) {
        let mut dice = Dice::new(seed);
        let policy = *dice.pick(&UpdateDelete::ALL);
        let [mut lazy, mut eager] = [2, usize::MAX].map(|threshold| {
            let mut regions = deferring(2, policy, threshold);
            declare_index(&mut regions, "/f1");
            regions
        });
        for step in 1..=60_u64 {
            let (place, choice) = (dice.index(2), dice.draw());
            let [observed, expected] = [&mut lazy, &mut eager].map(|regions| {
                let result = play_step(regions, place, 10 * step, choice);
                let seat = &regions.seats[place];
                (result, observe(seat, "d", 10 * step), read(seat))
            });
            assert_eq!(observed, expected, "seed {seed}, step {step}");
            steps_with_slices += usize::from(has_slices(&lazy.seats[place]));
        }
        for place in 0..2 {
            lazy.upkeep(place, &Upkeep::ContinueDeletes);
            assert_eq!(
                shown(&**lazy.seats[place].engine()),
                shown(&**eager.seats[place].engine()),
                "seed {seed}"
            );
        }
        check_replay(&lazy, 2);
    }
    assert!(steps_with_slices > 200, "{steps_with_slices}");
}

#[test]
fn garbage_collection_clears_few_fields_in_each_command_and_leaves_no_record() {
    for expires in [false, true] {
        let mut regions = with_document(&fields(200, 1), expires);
        if expires {
            assert!(!expire(&mut regions, 0, 1000));
        } else {
            regions.write(0, 2, &[change(Action::Delete)]);
            stabilize(&mut regions);
            regions.truncate(0);
        }
        regions.settle();
        for place in 0..2 {
            for left in (1..=20_usize).rev() {
                let seat = &regions.seats[place];
                assert_eq!(elements_left(seat), 10 * left);
                assert_eq!(read(seat), (Answer::Absent, view::fingerprint(&[])));
                regions.apply(place, Command::Upkeep(Upkeep::ContinueDeletes));
            }
        }
        regions.rest(&[0, 1]);
        for seat in &regions.seats {
            assert!(!has_slices(seat) && slots(seat).is_empty());
        }
        check_replay(&regions, THRESHOLD);
    }
}

#[test]
fn collecting_a_nested_object_leaves_the_other_fields_visible() {
    let mut regions = with_document(&format!(r#"{{"a":1,"n":{},"z":2}}"#, fields(200, 1)), false);
    regions.write(0, 2, &[change(patch(r#"{"n":null}"#))]);
    regions.rest(&[0, 1]);
    for place in 0..2 {
        assert!(has_slices(&regions.seats[place]));
        let before = read(&regions.seats[place]);
        assert_eq!(before.0, Answer::One(Value::json(r#"{"a":1,"z":2}"#)));
        assert_eq!(regions.upkeep(place, &Upkeep::ContinueDeletes), 20);
        assert_eq!(read(&regions.seats[place]), before);
        assert_eq!(elements_left(&regions.seats[place]), 2);
    }
}

#[test]
fn a_put_replaces_a_deleted_or_expired_document_without_waiting_and_returns_the_final_etag() {
    for expires in [false, true] {
        let mut regions = with_document(&fields(200, 1), expires);
        if !expires {
            regions.write(0, 2, &[change(Action::Delete)]);
        }
        let (before, new) = (slots(&regions.seats[0]), r#"{"f7":2}"#);
        let (0, Outcome::Written(mut written)) = write(&mut regions, 0, 1000, &[change(put(new))])
        else {
            panic!("the write has waited");
        };
        assert_eq!(slots(&regions.seats[0]).difference(&before).count(), 2);
        let expected = (
            Answer::One(Value::json(new)),
            written.remove(0).unwrap().tag.unwrap(),
        );
        regions.settle();
        for place in 0..2 {
            assert_eq!(read(&regions.seats[place]), expected);
            assert_eq!(regions.upkeep(place, &Upkeep::ContinueDeletes), 20);
            assert_eq!(read(&regions.seats[place]), expected);
        }
        check_replay(&regions, THRESHOLD);
    }
}

#[test]
fn an_index_that_is_built_during_the_slices_has_no_old_field() {
    let [during, after] = [false, true].map(|finishes| {
        let mut regions = with_document(&fields(200, 1), true);
        regions.write(0, 1000, &[change(put("{}"))]);
        if finishes {
            regions.upkeep(0, &Upkeep::ContinueDeletes);
        }
        declare_index(&mut regions, "/f99");
        assert_eq!(has_slices(&regions.seats[0]), !finishes);
        observe(&regions.seats[0], "d", 1000)
    });
    assert_eq!(during, after);
}

#[test]
fn a_late_count_keeps_the_history_that_tells_an_old_put_its_unchanged_fields() {
    for threshold in [THRESHOLD, usize::MAX] {
        let mut regions = deferring(2, UpdateDelete::UpdateWins, threshold);
        regions.write(0, 1, &[change(put(&fields(200, 1)))]);
        let old = regions.applied(0).clone();
        regions.write(0, 2, &[change(patch(r#"{"f7":2}"#))]);
        regions.write(0, 3, &[change(Action::Delete)]);
        stabilize(&mut regions);
        regions.upkeep(0, &Upkeep::ContinueDeletes);
        regions.write(0, 4, &[having_seen(old, change(put(&fields(200, 1))))]);
        let Answer::One(value) = read(&regions.seats[0]).0 else {
            panic!("the update has not won");
        };
        let document = String::from_utf8_lossy(&value.data);
        assert!(document.contains(r#""f7":2,"#), "{threshold}");
    }
}

#[test]
fn a_late_count_keeps_the_version_that_concurrent_writes_have_replaced() {
    let [late, immediate] = [THRESHOLD, usize::MAX].map(|threshold| {
        let mut regions = deferring(2, UpdateDelete::UpdateWins, threshold);
        regions.write(0, 1, &[change(put(&fields(200, 1)))]);
        regions.settle();
        regions.write(0, 2, &[change(patch(r#"{"f7":2}"#))]);
        regions.write(1, 3, &[change(patch(r#"{"f7":3}"#))]);
        regions.settle();
        let old = regions.applied(0).clone();
        regions.write(0, 4, &[change(Action::Delete)]);
        assert_eq!(has_slices(&regions.seats[0]), threshold == THRESHOLD);
        stabilize(&mut regions);
        regions.upkeep(0, &Upkeep::ContinueDeletes);
        regions.write(0, 5, &[having_seen(old, change(patch(r#"{"f8":2}"#)))]);
        let slots = query::slots(&**regions.seats[0].engine(), &name("d"), &key("k")).unwrap();
        let field = Path::from_pointer("/f7").unwrap();
        let (_, slot) = slots.into_iter().find(|(path, _)| *path == field).unwrap();
        (slot.siblings.len(), slot.history)
    });
    assert_eq!((immediate.0, immediate.1.len()), (2, 1));
    assert_eq!(late, immediate);
}

/// Two regions with the stable Document `k`.
fn with_document(json: &str, expires: bool) -> Regions {
    let mut regions = deferring(2, UpdateDelete::UpdateWins, THRESHOLD);
    regions.write(
        0,
        1,
        &[Intent {
            expiry: expires.then_some(Expiry::After(500)),
            ..change(put(json))
        }],
    );
    stabilize(&mut regions);
    regions
}

fn declare_index(regions: &mut Regions, pointer: &str) {
    let policy = regions.seats[0].region().catalog().collections[&name("d")].update_delete;
    let mut specs = [("d", DataType::Document), ("cache", DataType::Mixed)]
        .map(|(collection, data_type)| spec(collection, data_type, Policy::LastWriterWins, policy));
    specs[0].rules.fields.push(Field {
        path: Path::from_pointer(pointer).unwrap(),
        ..Field::default()
    });
    for place in 0..2 {
        regions.apply(place, configure(specs.to_vec()));
        regions.upkeep(place, &Upkeep::Index);
    }
}

/// Garbage collection ignores the barrier here, so renewals also arrive late.
fn play_step(regions: &mut Regions, place: usize, ms: u64, seed: u64) -> Option<Outcome> {
    let (mut dice, mut intents) = (Dice::new(seed), Vec::<Intent>::new());
    match dice.below(12) {
        0 => regions.deliver(1 - place, place, 1 + dice.index(3)),
        1..3 => stabilize(regions),
        3 => assert!((0..1000).any(|_| !expire(regions, place, ms))),
        4 => drop(regions.apply(place, Command::Upkeep(Upkeep::ContinueDeletes))),
        _ => intents.extend((0..=dice.below(3)).map(|_| draw_change(&mut dice))),
    }
    narrow(&mut dice, regions, &mut intents);
    (!intents.is_empty()).then(|| write(regions, place, ms, &intents).1)
}

pub(super) fn draw_change(dice: &mut Dice) -> Intent {
    let value = *dice.pick(&["0", "1", r#"{"a":1}"#]);
    let object = object(value, dice.index(8));
    let action = match dice.below(8) {
        0..2 => return change(Action::Delete),
        2..4 => put(&object),
        4 => patch(&object),
        5 => patch(r#"{"n":null}"#),
        _ => patch(&format!(r#"{{"n":{object}}}"#)),
    };
    Intent {
        expiry: dice.one_in(3).then_some(Expiry::After(25)),
        ..change(action)
    }
}

fn change(action: Action) -> Intent {
    intent("d", "k", action)
}

fn fields(count: usize, value: usize) -> String {
    object(&value.to_string(), count)
}

/// The Document and its fingerprint.
fn read(seat: &Seat) -> (Answer, u128) {
    let collection = name("d");
    let lens = seat.region().catalog().lens(&collection).unwrap();
    let visible = query::slots(&**seat.engine(), &collection, &key("k")).unwrap();
    (types::answer(&lens, &visible), view::fingerprint(&visible))
}
