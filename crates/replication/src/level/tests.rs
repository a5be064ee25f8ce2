//! The decision by table and by property; which rows count; who is asked.
#![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]

use atoll_core::member::Regions;
use atoll_core::{ReplicaId, Timestamp, VersionVector};
use proptest::prelude::*;

use super::*;
use crate::knowledge::Knowledge;

fn s(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

fn upgraded(uptime: u64, window: u64) -> Offer {
    Offer {
        level: Level::SECOND,
        uptime: s(uptime),
        window: s(window),
        is_new: false,
    }
}

fn name(name: &str) -> RegionName {
    name.parse().unwrap()
}

fn row(region: &str, beat: u64, offer: Option<Offer>) -> Row {
    Row {
        region: name(region),
        beat,
        hears: Vec::new(),
        silent: Vec::new(),
        offer,
    }
}

#[test]
fn the_level_rises_when_all_have_known_it_for_the_longest_window() {
    let new = Offer {
        is_new: true,
        ..upgraded(0, 60)
    };
    let newer = Offer {
        level: Level(3),
        ..upgraded(60, 60)
    };
    let (raise, wait) = (|| Next::Raise(Level::SECOND), || Next::WaitFor(vec!["us"]));
    for (case, eu, us, expected) in [
        ("a new store", new, new, raise()),
        ("one is not heard", new, Offer::UNHEARD, wait()),
        ("one is old", new, Offer::FIRST_RELEASE, wait()),
        ("one was old", new, upgraded(0, 60), Next::Window(s(60))),
        (
            "the last start",
            upgraded(99, 60),
            upgraded(59, 60),
            Next::Window(s(1)),
        ),
        (
            "the longest window",
            upgraded(10, 0),
            upgraded(99, 60),
            Next::Window(s(50)),
        ),
        (
            "the window ends",
            upgraded(60, 60),
            upgraded(99, 60),
            raise(),
        ),
        ("no window", upgraded(0, 0), upgraded(0, 0), raise()),
        ("the least level", newer, upgraded(60, 60), raise()),
    ] {
        assert_eq!(
            next(Level::FIRST, &[("eu", eu), ("us", us)]),
            expected,
            "{case}"
        );
    }
}

proptest! {
    #[test]
    fn no_level_is_raised_that_a_node_lacks_or_may_still_go_back_from(
        now in 1..3_u8,
        nodes in prop::collection::vec((1..4_u8, 0..4_u64, 0..3_u64, any::<bool>()), 1..4),
    ) {
        let offer = |(level, uptime, window, is_new)| Offer { level: Level(level), is_new, ..upgraded(uptime, window) };
        let nodes: Vec<Offer> = nodes.into_iter().map(offer).collect();
        let has_waited = nodes.iter().all(|a| nodes.iter().all(|b| a.uptime >= b.window));
        let is_time = has_waited || nodes.iter().all(|node| node.is_new);
        let all_know = |level| nodes.iter().all(|node| node.level >= level);
        let offers: Vec<_> = nodes.iter().copied().enumerate().collect();
        match next(Level(now), &offers) {
            Next::Raise(level) => prop_assert!(level > Level(now) && all_know(level) && is_time),
            Next::Window(left) => prop_assert!(all_know(Level(now + 1)) && !is_time && !left.is_zero()),
            Next::WaitFor(who) => prop_assert!(!who.is_empty() && who.iter().all(|i| nodes[*i].level <= Level(now))),
        }
    }
}

#[test]
fn a_row_counts_only_while_its_beat_grows() {
    let (mut offers, ready) = (RegionOffers::default(), upgraded(99, 60));
    let mut after = |at, beat, offer| {
        offers.note(&[row("us", beat, offer)], s(at));
        offers.of(&name("us"), s(at))
    };
    assert_eq!(after(0, 7, Some(ready)), Offer::UNHEARD, "may be its last");
    assert_eq!(after(1, 8, Some(ready)), ready);
    assert_eq!(after(7, 8, Some(ready)), Offer::UNHEARD, "silent");
    assert_eq!(after(60, 9, Some(ready)), Offer::UNHEARD, "passed on late");
    assert_eq!(after(61, 10, None), Offer::FIRST_RELEASE, "rolled back");
}

#[test]
fn a_row_that_an_old_region_passed_on_gives_way_to_the_whole_one() {
    let (whole, cut) = (row("us", 7, Some(upgraded(0, 0))), row("us", 7, None));
    let mut knowledge = Knowledge::new(ReplicaId(1));
    knowledge.learn_hearing([&cut, &whole, &cut]);
    assert_eq!(knowledge.hearing(), [whole]);
}

#[test]
fn members_and_regions_to_come_are_asked_and_the_first_active_one_proposes() {
    let mut members = Regions::default();
    for (id, region) in (1..).zip(["sa", "eu", "us"]) {
        members.admit(ReplicaId(id), name(region), Timestamp::from_millis(id));
    }
    let retired = members.change(ReplicaId(1), MemberState::Retired, 1);
    members.merge(&retired.unwrap());
    let eu = Standing {
        me: ReplicaId(2),
        level: Level::FIRST,
        configured: &["sa", "us", "ap"].map(name),
        declared_topology: None,
        members: &members,
        applied: &VersionVector::new(),
        knowledge: &Knowledge::new(ReplicaId(2)),
    };
    let asked = eu.offers(&RegionOffers::default(), s(0)).into_keys();
    assert_eq!(asked.collect::<Vec<_>>(), ["ap", "us"].map(name));
    let us = Standing {
        me: ReplicaId(3),
        ..eu
    };
    assert!(eu.raises_the_level() && !us.raises_the_level());
}
