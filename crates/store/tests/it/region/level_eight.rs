//! What level 8 adds to returning. The simulator has the invariants.

use atoll_core::expiry::Expiry;
use atoll_core::generated::Ids;
use atoll_core::intent::{Action, Intent};
use atoll_core::{DataType, Level, MemberState, Policy, ReplicaId, UpdateDelete};
use atoll_store::{Command, Request, Upkeep, query};

use super::commands::{at, configure, intent, key, name, patch, put, request, spec};
use super::engines::{Kind, Seat, identity};
use super::recovery::{ALL, bytes, come_back, read, rows};
use super::regions::Regions;

fn two_regions() -> Regions {
    let (mut regions, level) = (Regions::announced(2), Level::EIGHTH);
    regions.apply(0, Command::Level { now: at(0), level });
    regions.settle();
    regions
}

fn is_stored(regions: &Regions, at: &str) -> bool {
    let slots = query::slots(&**regions.seats[0].engine(), &name("d"), &key(at)).unwrap();
    slots.iter().any(|(_, slot)| !slot.siblings.is_empty())
}

fn copy_of_the_second(regions: &Regions) -> Seat {
    let mut copy = Seat::new(Kind::Memory, &identity(1));
    copy.install(&regions.seats[1], 1 << 20);
    copy
}

#[test]
fn a_document_that_is_deleted_while_a_region_is_away_stays_whole_for_its_update() {
    let mut regions = two_regions();
    regions.change(0, 10, ("d", "k"), put(r#"{"a": 1, "b": 1}"#));
    regions.settle();
    regions.change(0, 20, ("d", "k"), Action::Delete);
    regions.change(1, 30, ("d", "k"), patch(r#"{"b": 2}"#));
    come_back(&mut regions);
    assert_eq!(read(&regions, ("d", "k")).unwrap(), r#"{"a":1,"b":2}"#);
    assert_eq!(rows(&regions), ["k update-delete"]);
}

#[test]
fn only_what_it_may_know_is_kept_for_a_region_and_only_while_it_is_expected() {
    let mut regions = two_regions();
    regions.change(0, 10, ("d", "known"), put("{}"));
    regions.set_state(0, 1, MemberState::Retired);
    regions.rest(&[0]);
    regions.change(0, 20, ("d", "later"), put("{}"));
    for at in ["known", "later"] {
        regions.change(0, 30, ("d", at), Action::Delete);
    }
    regions.rest(&[0]);
    assert_eq!(
        ["known", "later"].map(|at| is_stored(&regions, at)),
        [true, false]
    );
    regions.upkeep(0, &Upkeep::StopAwaiting { retired: 1 });
    regions.change(0, 40, ("r", "k"), put("1"));
    regions.rest(&[0]);
    assert!(!is_stored(&regions, "known"));
}

#[test]
fn two_documents_under_one_generated_key_are_not_mixed() {
    let mut regions = two_regions();
    let mut orders = spec(
        "d",
        DataType::Document,
        Policy::LastWriterWins,
        UpdateDelete::UpdateWins,
    );
    orders.rules.ids = Ids::Region;
    (0..2).for_each(|place| drop(regions.apply(place, configure(vec![orders.clone()]))));
    let create = |regions: &mut Regions, ms, order| {
        let requests = vec![Request {
            generates_key: true,
            ..request(&[intent("d", "drawn", put(order))])
        }];
        regions.apply(
            1,
            Command::Write {
                now: at(ms),
                requests,
            },
        );
    };
    let copy = copy_of_the_second(&regions);
    create(&mut regions, 10, r#"{"gift": true}"#);
    regions.settle();
    regions.seats[1] = copy;
    create(&mut regions, 20, r#"{"total": 5}"#);
    come_back(&mut regions);
    let given = format!("{}-1", identity(1).region);
    assert_eq!(read(&regions, ("d", &given)).unwrap(), r#"{"total":5}"#);
    assert_eq!(rows(&regions), [format!("{given} create-create")]);
}

#[test]
fn a_fork_that_begins_with_an_empty_entry_overwrites_nothing_unseen() {
    let mut regions = two_regions();
    let copy = copy_of_the_second(&regions);
    regions.change(1, 10, ("r", "k"), put("1"));
    regions.settle();
    regions.seats[1] = copy;
    regions.upkeep(
        1,
        &Upkeep::Expire {
            now: at(20),
            due: Vec::new(),
        },
    );
    regions.change(1, 30, ("r", "k"), put("2"));
    come_back(&mut regions);
    assert_eq!(rows(&regions), ["k create-create"]);
}

/// Each region has removed the other, and region 1 has taken its own write for stable.
fn two_stores() -> Regions {
    let mut regions = two_regions();
    regions.change(1, 10, ("r", "k"), put("1"));
    regions.set_state(0, 1, MemberState::Retired);
    regions.set_state(1, 0, MemberState::Retired);
    let vector = regions.applied(1).clone();
    regions.apply(1, Command::Stable { vector });
    regions
}

fn join_the_first(regions: &mut Regions) {
    let former = regions.seats[1].region().replica();
    let anew = Upkeep::Anew {
        now: at(86_400_000),
        former,
        replica: ReplicaId(former.0 + 1),
        shared: Some(regions.applied(0).clone()),
    };
    regions.upkeep(1, &anew);
}

/// With every command and record that the level adds: a difference in the snapshot is a break of the format.
#[test]
fn a_side_that_was_a_store_of_its_own_returns_what_was_stable_there() {
    let mut regions = two_stores();
    regions.rest(&[0]);
    join_the_first(&mut regions);
    regions.deliver(1, 0, ALL);
    regions.copy(0, 1, ALL, ALL);
    regions.return_entries(1);
    regions.settle();
    assert_eq!(read(&regions, ("r", "k")).unwrap(), "1");
    regions.upkeep(0, &Upkeep::StopAwaiting { retired: 1 });
    let is_new = |command: &Command| {
        matches!(
            command,
            Command::Upkeep(Upkeep::Anew { .. } | Upkeep::StopAwaiting { .. })
        )
    };
    insta::assert_snapshot!(bytes(&regions, is_new));
}

#[test]
fn a_side_that_has_dropped_its_own_writes_from_the_log_keeps_its_state() {
    let mut regions = two_stores();
    regions.truncate(1);
    join_the_first(&mut regions);
    assert!(!regions.seats[1].region().recovery().is_under_way());
}

#[test]
fn a_key_that_expires_in_a_region_that_is_away_and_is_written_anew_comes_back_as_the_new_one() {
    let mut regions = two_regions();
    let add = |regions: &mut Regions, ms, element: &str, expiry| {
        let action = Action::Ops(format!(r#"{{"add": ["{element}"]}}"#).into());
        let requests = vec![request(&[Intent {
            expiry,
            ..intent("s", "k", action)
        }])];
        regions.apply(
            1,
            Command::Write {
                now: at(ms),
                requests,
            },
        );
    };
    add(&mut regions, 10, "old", Some(Expiry::After(5)));
    regions.settle();
    add(&mut regions, 20, "new", Some(Expiry::Never));
    come_back(&mut regions);
    assert_eq!(read(&regions, ("s", "k")).unwrap(), r#"["new"]"#);
}
