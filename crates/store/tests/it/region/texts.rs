//! What the type Text stores, and what becomes of it when a region copies the state. The simulator has the invariants.

use bytes::Bytes;

use atoll_core::intent::{Action, Intent, Precondition};
use atoll_core::text::Change;
use atoll_core::{DataType, Key, Level, Policy, Timestamp, UpdateDelete};
use atoll_store::Command;
use atoll_store::texts::Reader;

use super::commands::{at, configure, name, provided, spec};
use super::engines::Kind;
use super::recovery::{bytes, come_back};
use super::regions::Regions;

const HOUR_MS: u64 = 3_600_000;

fn home() -> Key {
    Key::new("home".into()).unwrap()
}

fn with_texts() -> Regions {
    let mut regions = Regions::at_level_three(2);
    for place in 0..2 {
        regions.apply(
            place,
            configure(vec![spec(
                "p",
                DataType::Text,
                Policy::LastWriterWins,
                UpdateDelete::UpdateWins,
            )]),
        );
    }
    regions
}

fn typing(update: &'static str) -> Intent {
    Change::Update(update.into()).intent(name("p"), home())
}

fn read<T>(regions: &Regions, place: usize, read: impl FnOnce(Reader<'_>) -> T) -> T {
    read(Reader::open(&**regions.seats[place].engine(), &name("p"), &home()).unwrap())
}

fn fold(regions: &mut Regions, ms: u64, whole: &'static str) {
    let changes = read(regions, 0, |reader| {
        reader
            .text
            .whole(&home(), whole.into(), ms.into(), Timestamp(0))
    });
    let intents = Vec::from_iter(
        changes
            .into_iter()
            .map(|(key, change)| change.intent(name("p"), key)),
    );
    regions.write(0, ms, &intents).unwrap();
}

#[test]
fn what_a_region_typed_while_it_was_away_comes_back_and_keeps_a_deleted_text_alive() {
    let mut regions = with_texts();
    regions.write(0, 10, &[typing("a")]).unwrap();
    regions.settle();
    regions.write(1, 11, &[typing("b")]).unwrap();
    fold(&mut regions, 12, "A");
    regions
        .write(
            0,
            13,
            &[Intent {
                action: Action::Delete,
                ..typing("")
            }],
        )
        .unwrap();
    come_back(&mut regions);
    for place in 0..2 {
        let found = read(&regions, place, |reader| {
            (
                reader.text.is_present(),
                reader.updates(reader.text.parts()).unwrap(),
            )
        });
        assert_eq!(found, (true, vec![Bytes::from("A"), Bytes::from("b")]));
    }
    regions.check_follower(1, Kind::Rocks);
}

#[test]
fn a_text_is_read_as_its_last_version_had_it() {
    let mut regions = with_texts();
    for (hour, update, whole) in [(1, "a", "A"), (2, "b", "AB"), (3, "c", "ABC")] {
        regions.write(0, hour * HOUR_MS, &[typing(update)]).unwrap();
        fold(&mut regions, hour * HOUR_MS + 1, whole);
    }
    regions.write(0, 4 * HOUR_MS, &[typing("d")]).unwrap();
    let was = |hour| {
        read(&regions, 0, |reader| {
            reader
                .updates_at(at(hour * HOUR_MS + 60_000))
                .unwrap()
                .concat()
        })
    };
    assert_eq!(
        [0, 1, 2, 3, 4].map(was),
        ["", "A", "AB", "ABC", "ABCd"].map(str::as_bytes)
    );
}

#[test]
fn a_text_of_many_pages_is_compacted_deleted_and_restored() {
    let mut regions = with_texts();
    regions.apply(
        0,
        Command::Level {
            now: at(1),
            level: Level::NEWEST,
        },
    );
    regions.settle();
    regions.seats[0].set_memory(4 << 10);
    for ms in 10..90 {
        regions.write(0, ms, &[typing("a")]).unwrap();
        regions.write(1, ms, &[typing("b")]).unwrap();
        if ms == 50 {
            regions.settle();
            fold(&mut regions, ms, "AB");
        }
    }
    regions.settle();
    let delete = [provided(
        Precondition::Present,
        Intent {
            action: Action::Delete,
            ..typing("")
        },
    )];
    regions.write(0, 100, &delete).unwrap();
    assert!(read(&regions, 0, |reader| reader.text.is_deleted()));
    assert!(regions.seats[0].write(101, &delete).is_err());
    assert!(regions.seats[0].write(101, &[typing("c")]).is_err());
    regions
        .write(0, 102, &[Change::Restore(()).intent(name("p"), home())])
        .unwrap();
    assert!(read(&regions, 0, |reader| reader.text.is_present()));
}

#[test]
fn format_six_keeps_its_bytes() {
    let mut regions = with_texts();
    for (ms, whole) in [(10, "A"), (HOUR_MS, "AA"), (HOUR_MS + 10, "AAA")] {
        regions.write(0, ms, &[typing("a")]).unwrap();
        fold(&mut regions, ms + 1, whole);
    }
    regions.write(1, HOUR_MS, &[typing("b")]).unwrap();
    let bundle = read(&regions, 1, |reader| {
        reader
            .text
            .bundle(regions.seats[1].region().replica(), "B".into())
    });
    let delete = Intent {
        action: Action::Delete,
        ..typing("")
    };
    for intent in [
        bundle.intent(name("p"), home()),
        delete.clone(),
        Change::Restore(()).intent(name("p"), home()),
        delete,
    ] {
        regions.write(1, HOUR_MS + 20, &[intent]).unwrap();
    }
    regions.settle();
    insta::assert_snapshot!(bytes(&regions, |command| !matches!(
        command,
        Command::Remote { .. }
    )));
}
