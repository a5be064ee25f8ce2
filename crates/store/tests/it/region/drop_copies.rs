//! A drop that is retried under its idempotency key is one drop.

use atoll_core::Level;
use atoll_core::intent::{Action, Intent};
use atoll_store::{Command, Request, query};

use super::commands::{at, key, name, put, request};
use super::engines::Kind;
use super::regions::Regions;

#[test]
fn writes_after_any_copy_survive_in_both_orders_of_arrival() {
    for first in 0..2 {
        let mut regions = three_regions();
        for place in 0..2 {
            regions.change(place, 10, ("r", "before"), put("1"));
            truncate(&mut regions, place, 20);
            regions.change(place, 30, ("r", &format!("after-{place}")), put("1"));
        }
        regions.change(2, 30, ("r", "unaware"), put("1"));
        regions.deliver(first, 2, usize::MAX);
        regions.settle();
        for place in 0..3 {
            assert_eq!(
                ["before", "unaware", "after-0", "after-1"].map(|key| has(&regions, place, key)),
                [false, false, true, true]
            );
            let drops = &regions.seats[place].region().catalog().dropped.drops;
            assert_eq!(
                Vec::from_iter(drops.0[&name("r")].all.iter().map(|one| one.discarded)),
                [2, 2]
            );
            regions.check_follower(place, Kind::Memory);
        }
    }
}

#[test]
fn a_key_drops_again_only_after_it_has_expired() {
    let mut regions = three_regions();
    truncate(&mut regions, 0, 10);
    regions.change(0, 20, ("r", "k"), put("1"));
    regions.settle();
    truncate(&mut regions, 1, 30);
    assert!(has(&regions, 1, "k"));
    regions.tell_stable(1);
    regions.apply(
        1,
        Command::Forget {
            before: at(40),
            keys_max: 0,
        },
    );
    truncate(&mut regions, 1, 50);
    regions.settle();
    assert!((0..3).all(|place| !has(&regions, place, "k")));
}

fn three_regions() -> Regions {
    let mut regions = Regions::announced(3);
    regions.apply(
        0,
        Command::Level {
            now: at(3),
            level: Level::DROP_REQUESTS,
        },
    );
    regions.settle();
    regions
}

fn truncate(regions: &mut Regions, place: usize, ms: u64) {
    let intent = Intent::for_collection(
        name("r"),
        Action::Drop {
            stays_declared: true,
        },
    );
    let requests = vec![Request {
        idempotency: "once".parse().ok(),
        ..request(&[intent])
    }];
    regions.apply(
        place,
        Command::Write {
            now: at(ms),
            requests,
        },
    );
}

fn has(regions: &Regions, place: usize, at: &str) -> bool {
    let slots = query::slots(&**regions.seats[place].engine(), &name("r"), &key(at)).unwrap();
    slots.iter().any(|(_, slot)| !slot.siblings.is_empty())
}
