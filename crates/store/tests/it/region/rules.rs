//! What level 4 stores, and what becomes of it when a region copies the state. The simulator has the invariants.

use std::sync::atomic::Ordering;

use atoll_core::collection::Rules;
use atoll_core::field::Field;
use atoll_core::generated::Ids;
use atoll_core::home::{HomeBy, Homes};
use atoll_core::intent::{Action, Intent};
use atoll_core::{Level, Path, Policy, UpdateDelete};
use atoll_store::placement::Placement;
use atoll_store::{Command, Outcome, Request, Upkeep, violations};

use super::commands::{all_types, at, configure, intent, ops, patch, put, request};
use super::engines::Kind;
use super::recovery::{bytes, come_back};
use super::regions::Regions;
use super::rereads::replayed;

fn with_rules() -> Regions {
    let (mut regions, mut collections) = (
        Regions::at_level_three(2),
        all_types(&Policy::LastWriterWins, UpdateDelete::UpdateWins),
    );
    let field = Field {
        path: Path::from_pointer("/a").unwrap(),
        is_unique: true,
        references: None,
        is_enforced: true,
        ..Field::default()
    };
    collections[0].rules.merge = Some("source".into());
    collections[1].rules = Rules {
        fields: vec![field],
        has_soft_deletes: true,
        ids: Ids::Region,
        ..Rules::default()
    };
    collections[2].rules = Rules {
        homes: Some(Homes {
            by: HomeBy::Prefix("-".into()),
            regions: Vec::new(),
        }),
        writes_when_away: true,
        ..Rules::default()
    };
    for place in 0..2 {
        regions.apply(
            place,
            Command::Level {
                now: at(1),
                level: Level::FOURTH,
            },
        );
        regions.apply(place, configure(collections.clone()));
        regions.apply(
            place,
            Command::Upkeep(Upkeep::Declare {
                now: at(2),
                is_read_only: false,
            }),
        );
    }
    regions.rest(&[0, 1]);
    regions
}

/// Answers with the generated key.
fn create(regions: &mut Regions, place: usize, value: u8) -> String {
    let request = Request {
        generates_key: true,
        idempotency: format!("{place}-{value}").parse().ok(),
        ..request(&[intent("d", "drawn", put(&format!(r#"{{"a": {value}}}"#)))])
    };
    match regions
        .apply(
            place,
            Command::Write {
                now: at(10),
                requests: vec![request],
            },
        )
        .outcomes
        .remove(0)
    {
        Outcome::Written(mut all) => all.remove(0).unwrap().key.unwrap().to_string(),
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_region_that_comes_back_goes_on_counting_and_has_the_same_rows() {
    let mut regions = with_rules();
    create(&mut regions, 1, 1);
    regions.settle();
    create(&mut regions, 0, 2);
    create(&mut regions, 1, 2);
    let third = create(&mut regions, 1, 3);
    regions.change(1, 11, ("d", &third), ops(r#"{"purge": true}"#));
    come_back(&mut regions);
    regions.upkeep(1, &Upkeep::Index);
    assert!(create(&mut regions, 1, 4).ends_with("-4"));
    let [first, second] = [0, 1].map(|place| {
        let (region, mut rows) = (regions.seats[place].region(), Vec::new());
        violations::of_index(
            &**region.engine(),
            region.catalog(),
            &region.catalog().indexes[0],
            Default::default(),
            &mut |row| {
                rows.push((row.id, row.detected));
                true
            },
        )
        .unwrap();
        (rows, region.catalog().claims.clone())
    });
    assert_eq!((first.0.len(), &first), (1, &second));
    regions.check_follower(1, Kind::Rocks);
}

#[test]
fn level_four_keeps_its_bytes() {
    let mut regions = with_rules();
    let key = create(&mut regions, 0, 1);
    create(&mut regions, 1, 1);
    regions.change(0, 11, ("d", &key), Action::Delete);
    regions.change(0, 12, ("r", "k"), put("1"));
    regions.change(0, 13, ("r", "k"), put("2"));
    let away = Request {
        is_away: true,
        idempotency: "once".parse().ok(),
        ..request(&[intent("c", "k", ops(r#"{"increment": 1}"#))])
    };
    regions.apply(
        1,
        Command::Write {
            now: at(14),
            requests: vec![away],
        },
    );
    regions.upkeep(1, &Upkeep::Index);
    regions.settle();
    insta::assert_snapshot!(bytes(&regions, |command| !matches!(
        command,
        Command::Remote { .. }
    )));
}

#[test]
fn apply_rejects_a_selector_condition_below_its_level() {
    for (level, is_accepted) in [(Level::NINTH, false), (Level::SELECTORS, true)] {
        let mut regions = Regions::announced(1);
        let collections = all_types(&Policy::LastWriterWins, UpdateDelete::UpdateWins);
        let mut delete = intent("d", "k", Action::Delete);
        delete.condition =
            Some(atoll_core::selector::WriteCondition::new("{}", &collections[1]).unwrap());
        regions.apply(0, configure(collections));
        regions.apply(0, Command::Level { now: at(1), level });
        regions.write(0, 2, &[intent("d", "k", put("{}"))]);
        let group = regions.apply(
            0,
            Command::Write {
                now: at(3),
                requests: vec![request(&[delete])],
            },
        );
        assert!(
            matches!(&group.outcomes[..], [Outcome::Written(results)] if results[0].is_ok() == is_accepted)
        );
    }
}

#[test]
fn a_batch_reads_the_home_field_of_a_key_once() {
    let mut regions = Regions::at_level_three(1);
    let (now, level) = (at(1), Level::FOURTH);
    regions.apply(0, Command::Level { now, level });
    // These fields exceed the transaction's cache, so each lookup of the last one reaches the engine.
    let keys: Vec<String> = (0..20).map(|n: u8| n.to_string()).collect();
    let document: String = format!(r#"{{"home": "{}"}}"#, "x".repeat(1_000_000));
    for key in &keys {
        regions
            .write(0, 2, &[intent("d", key, put(&document))])
            .unwrap();
    }
    let mut collections = all_types(&Policy::LastWriterWins, UpdateDelete::UpdateWins);
    collections[1].rules.homes = Some(Homes {
        by: HomeBy::Field(Path::from_pointer("/home").unwrap()),
        regions: Vec::new(),
    });
    regions.apply(0, configure(collections));
    let (now, is_read_only) = (at(3), false);
    regions.apply(0, Command::Upkeep(Upkeep::Declare { now, is_read_only }));

    let (engine, region) = replayed(&regions);
    let placement = Placement {
        catalog: region.catalog(),
        me: region.replica(),
        stable: regions.applied(0),
    };
    let [once, repeated] = [1, 3].map(|rounds: usize| -> usize {
        let patched = keys.iter().cycle().take(rounds * keys.len());
        let intents: Vec<Intent> = patched.map(|key| intent("d", key, patch("{}"))).collect();
        engine.reads.store(0, Ordering::Relaxed);
        let home = placement.of(&*engine, &request(&intents)).unwrap().unwrap();
        assert_eq!(home.as_ref(), Some(&region.identity().region));
        engine.reads.load(Ordering::Relaxed)
    });
    assert_eq!(repeated, once);
}
