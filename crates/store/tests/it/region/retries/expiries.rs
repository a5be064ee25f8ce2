//! Retracting a copy leaves the expiry of its region's earlier writes intact, and extends it to no other write.

use atoll_core::expiry::{self, Expiry};
use atoll_core::intent::{Action, Intent};
use atoll_core::types;
use atoll_core::view::Answer;
use atoll_store::query;

use super::super::commands::{at, intent, key, name, ops, put};
use super::super::recovery::ALL;
use super::super::redis_clients::Pair;
use super::super::regions::Regions;
use super::{converge, on, send, store};

/// A Counter, Set or Map. The items are powers of two, so their sum identifies them.
struct Case {
    regions: Regions,
    collection: &'static str,
    first_receiver: usize,
}

impl Case {
    fn all() -> impl Iterator<Item = Case> {
        Case::among(2)
    }

    fn among(count: usize) -> impl Iterator<Item = Case> {
        [("c", 0), ("c", 1), ("s", 0), ("s", 1), ("m", 0), ("m", 1)]
            .into_iter()
            .map(move |(collection, first_receiver)| Case {
                regions: store(count),
                collection,
                first_receiver,
            })
    }

    /// Region 0 has added 1, and then both regions have added 2, which expires at 120 ms.
    fn with_earlier_write(ttl_ms: Option<u64>) -> impl Iterator<Item = Case> {
        Case::all().map(move |mut case| {
            case.add(0, 10, 1, ttl_ms);
            case.add_in_both(20, 2);
            case
        })
    }

    fn adding(&self, item: u64, ttl_ms: Option<u64>) -> [Intent; 1] {
        let body = match self.collection {
            "c" => format!(r#"{{"increment":{item}}}"#),
            "m" => format!(r#"{{"put":{{"f{item}":true}}}}"#),
            _ => format!(r#"{{"add":[{item}]}}"#),
        };
        [Intent {
            expiry: ttl_ms.map(Expiry::After),
            ..intent(self.collection, "k", ops(&body))
        }]
    }

    fn add(&mut self, place: usize, ms: u64, item: u64, ttl_ms: Option<u64>) {
        let write = self.adding(item, ttl_ms);
        self.regions.write(place, ms, &write);
    }

    fn add_in_both(&mut self, ms: u64, item: u64) {
        let (write, id) = (self.adding(item, Some(100)), format!("add{item}"));
        for place in 0..2 {
            assert!(send(&mut self.regions, place, ms, &id, &write));
        }
    }

    fn delete(&mut self, ms: u64) {
        self.regions
            .write(1, ms, &on(self.collection, Action::Delete));
    }

    fn sum(&self, place: usize, ms: u64) -> Option<u64> {
        let (region, collection) = (self.regions.seats[place].region(), name(self.collection));
        let mut slots = query::slots(&**region.engine(), &collection, &key("k")).unwrap();
        expiry::hide(&mut slots, || at(ms).millis());
        let text = match types::answer(&region.catalog().lens(&collection).unwrap(), &slots) {
            Answer::Absent => return None,
            Answer::One(value) => String::from_utf8(value.data.to_vec()).unwrap(),
            Answer::Several(_) => panic!("{slots:?}"),
        };
        let items = text
            .split(|c: char| !c.is_ascii_digit() && c != '-')
            .filter(|item| !item.is_empty());
        Some(items.map(|item| item.parse::<u64>().unwrap()).sum())
    }

    /// Checks the first receiver before it has the other region's retractions, and again afterwards.
    #[track_caller]
    fn assert_sum(&mut self, ms: u64, expected: Option<u64>) {
        let (place, collection) = (self.first_receiver, self.collection);
        self.regions.deliver(1 - place, place, ALL);
        assert_eq!(self.sum(place, ms), expected, "{collection} {place} alone");
        converge(&mut self.regions);
        assert_eq!(self.sum(place, ms), expected, "{collection} {place}");
    }
}

#[test]
fn earlier_writes_stay_out_of_a_later_lifetime() {
    for (renews, deletes) in [(false, false), (true, false), (false, true)] {
        for mut case in Case::with_earlier_write(Some(100)) {
            if renews {
                case.add(1, 30, 16, Some(100));
            }
            if deletes {
                case.delete(40);
            }
            case.add(1, 500, 4, Some(100));
            case.assert_sum(505, Some(4));
            case.add(1, 510, 8, Some(100));
            case.assert_sum(520, Some(12));
        }
    }
}

#[test]
fn earlier_writes_keep_their_ttl_after_a_delete() {
    for mut case in Case::with_earlier_write(Some(100)) {
        case.delete(30);
        case.assert_sum(100, Some(1));
        case.assert_sum(500, None);
    }
}

#[test]
fn a_recreation_does_not_shorten_the_ttl_of_earlier_writes() {
    for mut case in Case::with_earlier_write(Some(100)) {
        case.delete(30);
        case.add(1, 40, 4, Some(10));
        case.assert_sum(100, Some(5));
        case.assert_sum(500, None);
    }
}

#[test]
fn a_timely_renewal_of_one_copy_keeps_all_writes() {
    for mut case in Case::with_earlier_write(Some(100)) {
        case.add(1, 30, 4, Some(1000));
        case.add(1, 500, 8, Some(1000));
        case.assert_sum(520, Some(15));
    }
}

#[test]
fn a_renewal_is_timely_even_if_hybrid_time_is_ahead() {
    for mut case in Case::all() {
        case.regions.write(1, 400, &on("r", put("1")));
        case.add(0, 10, 1, Some(100));
        case.add_in_both(20, 2);
        case.add(1, 30, 4, Some(1000));
        case.add(1, 500, 8, Some(1000));
        case.assert_sum(520, Some(15));
    }
}

#[test]
fn a_write_without_a_ttl_after_a_delete_does_not_expire() {
    for earlier_ttl_ms in [None, Some(100)] {
        for mut case in Case::with_earlier_write(earlier_ttl_ms) {
            case.delete(30);
            case.add(1, 40, 4, None);
            case.assert_sum(500, Some(5));
        }
    }
}

#[test]
fn a_delete_of_all_writes_leaves_no_ttl() {
    for mut case in Case::all() {
        case.add_in_both(10, 1);
        case.add_in_both(20, 2);
        case.delete(30);
        case.assert_sum(35, None);
        case.add(0, 40, 4, None);
        case.assert_sum(500, Some(4));
    }
}

#[test]
fn a_recreation_that_shortens_its_own_ttl_leaves_that_of_earlier_writes() {
    for mut case in Case::with_earlier_write(Some(100)) {
        case.delete(30);
        case.add(1, 40, 4, Some(1000));
        case.add(1, 50, 8, Some(10));
        case.assert_sum(100, Some(13));
        case.assert_sum(500, None);
    }
}

#[test]
fn a_third_region_keeps_the_ttl_in_either_order_of_arrival() {
    for mut case in Case::among(3) {
        case.add(0, 10, 1, Some(100));
        case.add_in_both(20, 2);
        case.delete(30);
        for from in [case.first_receiver, 1 - case.first_receiver] {
            case.regions.deliver(from, 2, ALL);
        }
        assert_eq!([100, 500].map(|ms| case.sum(2, ms)), [Some(1), None]);
        case.assert_sum(100, Some(1));
        case.assert_sum(500, None);
    }
}

#[test]
fn a_renewal_in_a_third_region_overrides_a_mark_that_was_kept_without_it() {
    for mut case in Case::among(3) {
        case.add(0, 10, 1, Some(100));
        case.add_in_both(20, 2);
        case.regions.deliver(1, 2, ALL);
        case.add(2, 30, 4, Some(1000));
        case.add(2, 500, 8, Some(1000));
        case.delete(40);
        case.regions.deliver(1, 0, ALL);
        case.regions.deliver(0, 2, ALL);
        assert_eq!(case.sum(2, 520), Some(13), "{}", case.collection);
        converge(&mut case.regions);
        case.assert_sum(520, Some(13));
    }
}

/// Both regions have made a Mixed key expire at 120 ms. Region 1 has then deleted the key, without having seen item 1.
fn deleted_mixed_key() -> Pair {
    let mut pair = Pair::new(None);
    pair.run(0, 5, "sadd k 2");
    pair.0.settle();
    pair.run(0, 10, "sadd k 1");
    let touch = [Intent {
        expiry: Some(Expiry::After(100)),
        ..intent("db", "k", Action::Touch)
    }];
    for place in 0..2 {
        assert!(send(&mut pair.0, place, 20, "touch", &touch));
    }
    pair.run(1, 30, "del k");
    pair
}

#[test]
fn earlier_writes_to_a_mixed_key_keep_their_ttl() {
    let mut pair = deleted_mixed_key();
    assert_eq!(pair.merged(100, "smembers k"), "1");
    assert_eq!(pair.merged(500, "exists k"), "0");
}

#[test]
fn earlier_writes_stay_out_of_a_later_mixed_key() {
    let mut pair = deleted_mixed_key();
    pair.run(1, 500, "sadd k 4");
    assert_eq!(pair.merged(510, "smembers k"), "4");
}

#[test]
fn a_redis_write_does_not_expire_with_a_mark_that_was_kept_without_it() {
    let mut pair = deleted_mixed_key();
    pair.0.deliver(1, 0, ALL);
    pair.run(1, 40, "sadd k 4");
    pair.0.deliver(0, 1, ALL);
    pair.run(1, 500, "sadd k 8");
    assert_eq!(pair.merged(510, "smismember k 2 4 8"), "0 1 1");
}
