//! Pins the commands, entries and state of feature level 9, which 0.3.0 released.
//!
//! Never update these snapshots. During a rolling upgrade, 0.3.0 and this version apply the same Raft log, so a difference
//! makes the nodes of a region diverge. Put the new behaviour behind a later level instead.

mod redis;

use atoll_core::agreement::Turn;
use atoll_core::collection::Rules;
use atoll_core::drops::Dropping;
use atoll_core::expiry::Expiry;
use atoll_core::field::{Field, FieldType};
use atoll_core::intent::{Action, Intent, Precondition};
use atoll_core::merge::{self, Merged};
use atoll_core::rights::Share;
use atoll_core::{CollectionSpec, DataType, Level, Path, Policy, UpdateDelete, Value, permission};
use atoll_store::{Command, Outcome, Request, Upkeep, query};

use super::commands::{at, configure, intent, key, name, ops, patch, provided, put, request, spec};
use super::engines::identity;
use super::recovery::{bytes, read};
use super::regions::Regions;

#[test]
fn a_drop_keeps_its_bytes() {
    let rules = Rules {
        is_dropped_with_object: true,
        ..Rules::default()
    };
    let mut regions = two_regions(&[
        collection("emptied", DataType::Document, rules),
        collection("removed", DataType::Counter, Rules::default()),
    ]);
    regions.change(0, 10, ("emptied", "before"), put(r#"{"a":1}"#));
    regions.change(0, 11, ("removed", "before"), ops(r#"{"increment":1}"#));
    regions.settle();
    for (dropped, stays_declared) in [("emptied", true), ("removed", false)] {
        let dropping = Dropping {
            collection: name(dropped),
            stays_declared,
            discarded: 0,
            request: None,
            seen: None,
        };
        regions.apply(
            0,
            Command::Upkeep(Upkeep::Drop {
                now: at(20),
                dropping,
            }),
        );
    }
    regions.change(1, 21, ("emptied", "concurrent"), put(r#"{"a":2}"#));
    regions.settle();
    regions.change(1, 30, ("emptied", "after"), put(r#"{"a":3}"#));
    regions.settle();
    for place in 0..2 {
        regions.upkeep(place, &Upkeep::ClearDropped);
    }
    let exists = |key| read(&regions, ("emptied", key)).is_some();
    assert_eq!(
        ["before", "concurrent", "after"].map(exists),
        [false, false, true]
    );
    insta::assert_snapshot!(pinned(&regions));
}

/// Apply does not interpret a user's record. The 0.3.0 fixtures of `atoll-node` cover the record's format.
#[test]
fn a_user_keeps_its_bytes() {
    let mut regions = two_regions(&[]);
    let user = |action| {
        [Intent {
            collection: permission::COLLECTION.name.clone(),
            ..intent("r", "user/ann", action)
        }]
    };
    regions
        .write(0, 10, &user(put(r#"{"version":1}"#)))
        .unwrap();
    regions.settle();
    regions.write(0, 20, &user(Action::Delete)).unwrap();
    regions
        .write(1, 21, &user(put(r#"{"version":2}"#)))
        .unwrap();
    regions.settle();
    insta::assert_snapshot!(pinned(&regions));
}

#[test]
fn votes_proposals_and_decisions_keep_their_bytes() {
    let rules = Rules {
        by_majority: true,
        ..Rules::default()
    };
    let mut regions = two_regions(&[collection("r", DataType::Register, rules)]);
    let (now, leader) = (at(10), identity(0).replica);
    let term = regions.seats[0]
        .region()
        .catalog()
        .agreement
        .term_of(leader);
    for place in 0..2 {
        regions.upkeep(place, &Upkeep::Vote { now, term });
        regions.settle();
    }
    let propose = |regions: &mut Regions, values: &[&str]| {
        let requests = values
            .iter()
            .map(|value| request(&[intent("r", "k", put(value))]))
            .collect();
        regions.apply(0, Command::Upkeep(Upkeep::Propose { now, requests }));
        regions.settle();
        let catalog = regions.seats[0].region().catalog();
        match catalog.agreement.turn(leader, &catalog.regions) {
            Turn::Await(proposal) => proposal.dot.seq,
            other => panic!("{other:?}"),
        }
    };
    // The first proposal opens the term, and the second takes over the collection.
    for values in [&[][..], &[], &["1", "2"]] {
        let proposal = propose(&mut regions, values);
        regions.upkeep(0, &Upkeep::Decide { now, proposal });
        // The decision alone makes the other region apply the proposed writes.
        regions.deliver(0, 1, 1);
        stabilize(&mut regions);
    }
    propose(&mut regions, &["3"]);
    assert_eq!(read(&regions, ("r", "k")).unwrap(), "2");
    insta::assert_snapshot!(pinned(&regions));
}

#[test]
fn an_escrow_transfer_keeps_its_bytes() {
    let rules = Rules {
        has_minimum: true,
        ..Rules::default()
    };
    let mut regions = two_regions(&[collection("c", DataType::Counter, rules)]);
    regions.change(0, 10, ("c", "k"), ops(r#"{"increment":11}"#));
    regions.settle();
    let sale = || request(&[intent("c", "k", ops(r#"{"increment":-9}"#))]);
    assert!(!is_accepted(&mut regions, 1, 20, sale()));
    let transfer = Share {
        with: identity(1).region,
        at_least: 4,
    };
    regions.change(0, 30, ("c", "k"), transfer.action());
    regions.settle();
    let retriable = Request {
        idempotency: "sale".parse().ok(),
        ..sale()
    };
    assert!(is_accepted(&mut regions, 1, 40, retriable));
    regions.settle();
    assert_eq!(read(&regions, ("c", "k")).unwrap(), "2");
    insta::assert_snapshot!(pinned(&regions));
}

#[test]
fn typed_fields_keep_their_bytes() {
    let field = |pointer, kind| Field {
        path: Path::from_pointer(pointer).unwrap(),
        kind: Some(kind),
        is_enforced: true,
        ..Field::default()
    };
    let fields = vec![
        Field {
            is_required: true,
            is_unique: true,
            ..field("/id", FieldType::Integer)
        },
        Field {
            then: Some(Path::from_pointer("/price").unwrap()),
            ..field("/open", FieldType::Boolean)
        },
        field("/price", FieldType::Number),
        Field {
            has_elements: true,
            ..field("/tags", FieldType::String)
        },
    ];
    let mut regions = two_regions(&[collection(
        "d",
        DataType::Document,
        Rules {
            fields,
            ..Rules::default()
        },
    )]);
    regions.change(
        0,
        10,
        ("d", "a"),
        put(r#"{"id":1,"open":true,"price":2.5,"tags":["x","y"]}"#),
    );
    regions.change(1, 11, ("d", "b"), put(r#"{"id":1,"open":false}"#));
    regions.change(0, 12, ("d", "a"), patch(r#"{"price":-3,"tags":["y","z"]}"#));
    for invalid in ["{}", r#"{"id":1.5}"#, r#"{"id":2,"tags":[1]}"#] {
        let write = request(&[intent("d", "c", put(invalid))]);
        assert!(!is_accepted(&mut regions, 1, 13, write), "{invalid}");
    }
    regions.settle();
    insta::assert_snapshot!(pinned(&regions));
}

#[test]
fn check_and_touch_keep_their_bytes() {
    let values = [
        ("r", put("1")),
        ("d", put(r#"{"a":1}"#)),
        ("c", ops(r#"{"increment":1}"#)),
        ("s", ops(r#"{"add":[1]}"#)),
        ("m", ops(r#"{"add":{"f":[1]}}"#)),
    ];
    let rules = Rules {
        expires_after_ms: Some(1000),
        ..Rules::default()
    };
    let types = values.iter().zip(DataType::OF_KEYS);
    let mut regions =
        two_regions(&Vec::from_iter(types.map(|((name, _), data_type)| {
            collection(name, data_type, rules.clone())
        })));
    for (name, action) in values {
        let checked = || {
            request(&[
                provided(Precondition::Absent, intent(name, "k", Action::Check)),
                intent("r", name, put("2")),
            ])
        };
        assert!(is_accepted(&mut regions, 1, 10, checked()));
        regions.change(0, 20, (name, "k"), action);
        regions.settle();
        assert!(!is_accepted(&mut regions, 1, 30, checked()));
        let touch = Intent {
            expiry: Some(Expiry::After(5000)),
            ..intent(name, "k", Action::Touch)
        };
        regions.write(1, 40, &[touch]).unwrap();
    }
    regions.settle();
    insta::assert_snapshot!(pinned(&regions));
}

#[test]
fn a_merged_base_keeps_its_bytes() {
    let rules = Rules {
        merge: Some("source".into()),
        ..Rules::default()
    };
    let mut regions = two_regions(&[collection("r", DataType::Register, rules)]);
    regions.change(0, 10, ("r", "k"), put("10"));
    regions.settle();
    regions.change(0, 20, ("r", "k"), put("11"));
    regions.change(1, 21, ("r", "k"), put("12"));
    regions.settle();
    for (place, value) in ["14", "15"].into_iter().enumerate() {
        let slots = query::slots(&**regions.seats[place].engine(), &name("r"), &key("k")).unwrap();
        let point = merge::seen(&slots[0].1, regions.applied(place))
            .unwrap()
            .point;
        let merged = vec![Merged {
            intent: 0,
            path: Path::root(),
            point,
            value: Value::json("13".to_owned()),
        }];
        let write = Request {
            merged,
            ..request(&[intent("r", "k", put(value))])
        };
        assert!(is_accepted(&mut regions, place, 30, write));
    }
    regions.settle();
    insta::assert_snapshot!(pinned(&regions));
}

fn collection(name: &str, data_type: DataType, rules: Rules) -> CollectionSpec {
    CollectionSpec {
        rules,
        ..spec(
            name,
            data_type,
            Policy::LastWriterWins,
            UpdateDelete::UpdateWins,
        )
    }
}

fn two_regions(collections: &[CollectionSpec]) -> Regions {
    let (mut regions, now) = (Regions::announced(2), at(2));
    regions.apply(
        0,
        Command::Level {
            now,
            level: Level::NINTH,
        },
    );
    regions.settle();
    for place in 0..2 {
        regions.apply(place, configure(collections.to_vec()));
        regions.upkeep(
            place,
            &Upkeep::Declare {
                now,
                is_read_only: false,
            },
        );
        regions.upkeep(place, &Upkeep::Index);
    }
    stabilize(&mut regions);
    regions
}

fn stabilize(regions: &mut Regions) {
    regions.settle();
    (0..2).for_each(|place| regions.tell_stable(place));
}

fn is_accepted(regions: &mut Regions, place: usize, ms: u64, request: Request) -> bool {
    let write = Command::Write {
        now: at(ms),
        requests: vec![request],
    };
    matches!(&regions.apply(place, write).outcomes[..], [Outcome::Written(results)] if results[0].is_ok())
}

/// Also checks that the pinned commands decode again, as a follower has to.
fn pinned(regions: &Regions) -> String {
    for encoded in regions.commands.iter().flatten().map(Command::encode) {
        assert_eq!(Command::decode(&encoded).unwrap().encode(), encoded);
    }
    bytes(regions, |command| {
        !matches!(command, Command::Remote { .. })
    })
}
