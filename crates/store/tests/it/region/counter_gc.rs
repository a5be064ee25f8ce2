//! Deleted counters leave nothing, and collecting them changes no value.

use atoll_core::intent::Action;
use atoll_core::{Level, MemberState};
use atoll_dice::Dice;
use atoll_store::engine::Family;
use atoll_store::{Command, Request, listing};

use super::commands::{at, intent, ops, request};
use super::engines::{Kind, count};
use super::recovery::{ALL, come_back, read};
use super::redis_clients::Pair;
use super::regions::Regions;
use super::shown::shown;

const COUNTER: (&str, &str) = ("c", "k");

#[test]
fn deleted_counters_leave_nothing_even_from_before_the_upgrade() {
    for level in [Level::NINTH, Level::COUNTER_GC] {
        let mut regions = regions_at(2, level);
        for place in 0..2 {
            add(&mut regions, place, 5);
            regions.change(place, 1, ("m", "k"), ops(r#"{"increment":{"n":1}}"#));
        }
        regions.settle();
        let before = regions.applied(0).clone();
        delete(&mut regions, 0);
        regions.change(1, 2, ("m", "k"), Action::Delete);
        regions.rest(&[0, 1]);
        if level < Level::COUNTER_GC {
            assert_eq!(slots(&regions, 0), 2);
            regions.apply(
                0,
                Command::Level {
                    now: at(3),
                    level: Level::COUNTER_GC,
                },
            );
            regions.rest(&[0, 1]);
        }
        assert_eq!([0, 1].map(|place| slots(&regions, place)), [0, 0]);
        let region = regions.seats[0].region();
        assert!(
            listing::misses_deletes(&**region.engine(), region.catalog(), None, &before).unwrap()
        );
        regions.check_follower(0, Kind::Memory);
    }
}

#[test]
fn regions_that_collect_show_the_same_values_as_regions_that_do_not() {
    let mut has_collected = false;
    for seed in 0..40 {
        let [kept, collected] = [Level::NINTH, Level::COUNTER_GC].map(|level| {
            let (mut regions, mut dice, mut values) =
                (regions_at(3, level), Dice::new(seed), Vec::new());
            for amount in 1..60 {
                let place = dice.index(3);
                match dice.below(8) {
                    0 => add(&mut regions, place, amount),
                    1 | 2 => delete(&mut regions, place),
                    3 => regions.deliver(place, (place + 1) % 3, ALL),
                    4 => regions.settle(),
                    _ => {
                        let before = slots(&regions, place);
                        regions.tell_stable(place);
                        regions.truncate(place);
                        has_collected |= slots(&regions, place) < before;
                    }
                }
                values.push(read(&regions, COUNTER));
            }
            regions.settle();
            let expected = shown(&**regions.witness().engine());
            for seat in &regions.seats {
                assert_eq!(shown(&**seat.engine()), expected, "seed {seed}");
            }
            values
        });
        assert_eq!(kept, collected, "seed {seed}");
    }
    assert!(has_collected);
}

#[test]
fn a_region_that_collected_in_isolation_rejoins_with_the_right_value() {
    let mut regions = regions_at(2, Level::COUNTER_GC);
    add(&mut regions, 1, 100);
    delete(&mut regions, 1);
    regions.settle();
    regions.tell_stable(1);
    regions.truncate(1);
    assert_eq!(slots(&regions, 1), 0);
    add(&mut regions, 1, 20);
    delete(&mut regions, 1);
    add(&mut regions, 1, 3);
    come_back(&mut regions);
    assert_eq!(read(&regions, COUNTER).as_deref(), Some("3"));
}

#[test]
fn an_evicted_regions_copy_of_a_deleted_increment_does_not_return() {
    let mut regions = with_deleted_twin();
    come_back(&mut regions);
    assert_eq!(read(&regions, COUNTER), None);
}

#[test]
fn a_copy_of_a_collected_increment_does_not_return() {
    let mut regions = with_deleted_twin();
    undeclare(&mut regions);
    assert_eq!(slots(&regions, 0), 1, "only the other key is left");
    rejoin(&mut regions);
    assert_eq!(read(&regions, COUNTER), None);
}

#[test]
fn a_removed_regions_sum_stays_until_the_region_rejoins() {
    let mut regions = regions_at(2, Level::COUNTER_GC);
    add(&mut regions, 1, 100);
    regions.settle();
    delete(&mut regions, 0);
    add(&mut regions, 1, 3);
    undeclare(&mut regions);
    assert_eq!(slots(&regions, 0), 2);
    rejoin(&mut regions);
    assert_eq!(read(&regions, COUNTER).as_deref(), Some("3"));
    delete(&mut regions, 0);
    regions.rest(&[0, 1]);
    assert_eq!(slots(&regions, 0), 1, "only the other key is left");
}

#[test]
fn expired_counters_leave_nothing_even_if_removed_in_parts() {
    for threshold in [2, 1024] {
        for (key, write) in [
            ("k", "incrbyfloat k 0.#5"),
            ("k", "hincrby k # 1"),
            ("c:k", "incrby c:k #"),
            ("m:k", "hincrby m:k # 1"),
        ] {
            let mut pair = Pair::new(None);
            pair.0.seats[0].set_bulk_deletes_min(threshold);
            for n in 1..20_usize {
                pair.run(n % 2, 10, &write.replace('#', &n.to_string()));
            }
            pair.0.settle();
            pair.run(0, 20, &format!("pexpire {key} 50"));
            pair.0.rest(&[0, 1]);
            assert!((0..100).any(|_| !super::large::expire(&mut pair.0, 0, 200)));
            pair.0.rest(&[0, 1]);
            assert_eq!([0, 1].map(|place| slots(&pair.0, place)), [0, 0], "{write}");
        }
    }
}

/// Region 0 removes region 1, stops expecting it, and collects what it can.
fn undeclare(regions: &mut Regions) {
    regions.set_state(0, 1, MemberState::Retired);
    regions.rest(&[0]);
    regions.upkeep(0, &atoll_store::Upkeep::StopAwaiting { retired: 1 });
    regions.change(0, 2, ("c", "other"), ops(r#"{"increment":1}"#));
    regions.rest(&[0]);
}

fn rejoin(regions: &mut Regions) {
    regions.anew(1);
    regions.copy(0, 1, ALL, ALL);
    regions.return_entries(1);
    regions.set_state(1, 1, MemberState::Active);
    regions.settle();
    assert_eq!(
        shown(&**regions.seats[0].engine()),
        shown(&**regions.seats[1].engine())
    );
}

/// Both regions have accepted one increment, and region 0 has deleted its copy.
fn with_deleted_twin() -> Regions {
    let mut regions = regions_at(2, Level::COUNTER_GC);
    for place in 0..2 {
        let copy = Request {
            idempotency: "once".parse().ok(),
            ..request(&[intent("c", "k", ops(r#"{"increment":5}"#))])
        };
        regions.apply(
            place,
            Command::Write {
                now: at(1),
                requests: vec![copy],
            },
        );
    }
    delete(&mut regions, 0);
    regions
}

#[test]
fn a_late_reset_of_a_collected_sum_has_no_effect() {
    let mut regions = regions_at(2, Level::COUNTER_GC);
    add(&mut regions, 0, 100);
    regions.settle();
    (0..2).for_each(|place| delete(&mut regions, place));
    regions.set_state(0, 1, MemberState::Retired);
    regions.rest(&[0]);
    assert_eq!(slots(&regions, 0), 1);
    regions.upkeep(0, &atoll_store::Upkeep::StopAwaiting { retired: 1 });
    regions.change(0, 2, ("c", "other"), ops(r#"{"increment":1}"#));
    regions.rest(&[0]);
    assert_eq!(slots(&regions, 0), 1, "only the other key is left");
    add(&mut regions, 0, 7);
    regions.anew(1);
    regions.copy(0, 1, ALL, ALL);
    regions.return_entries(1);
    regions.settle();
    assert_eq!(read(&regions, COUNTER).as_deref(), Some("7"));
}

fn regions_at(members: usize, level: Level) -> Regions {
    let mut regions = Regions::announced(members);
    regions.apply(0, Command::Level { now: at(0), level });
    regions.settle();
    regions
}

fn add(regions: &mut Regions, place: usize, amount: i64) {
    regions.change(
        place,
        1,
        COUNTER,
        ops(&format!(r#"{{"increment":{amount}}}"#)),
    );
}

fn delete(regions: &mut Regions, place: usize) {
    regions.write(place, 1, &[intent("c", "k", Action::Delete)]);
}

fn slots(regions: &Regions, place: usize) -> usize {
    count(&**regions.seats[place].engine(), Family::State)
}
