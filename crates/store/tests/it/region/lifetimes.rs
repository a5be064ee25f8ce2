//! An expiry applies to one lifetime of a key, in every data type.

use atoll_core::expiry::{self, Expires, Expiry};
use atoll_core::intent::{Action, Intent, Precondition};
use atoll_core::view::Answer;
use atoll_core::{Content, Level, Policy, Timestamp, UpdateDelete, Value, types};
use atoll_store::{Command, Upkeep, kinds, query, records};

use super::commands::{all_types, at, configure, intent, key, name, patch, put};
use super::recovery::come_back;
use super::redis_clients::Pair;
use super::regions::Regions;
use super::shown::{conflicts, shown};

/// A key, a write of the item `#`, and a read that lists or sums the items.
const TYPES: [(&str, &str, &str); 9] = [
    ("k", "hset k # x", "hkeys k"),
    ("k", "sadd k #", "smembers k"),
    ("k", "zincrby k 0.5 #", "zrange k 0 -1"),
    ("k", "rpush k #", "lrange k 0 -1"),
    ("k", "incrby k #", "get k"),
    ("c:k", "incrby c:k #", "get c:k"),
    ("s:k", "sadd s:k #", "smembers s:k"),
    ("m:k", "hset m:k # x", "hkeys m:k"),
    ("m:k", "hincrby m:k n #", "hget m:k n"),
];

/// The items 1 and 2 expire at 100. Region 1 has not seen item 2, and creates the key again with item 4.
fn recreated(key: &str, write: &str) -> Pair {
    let mut pair = Pair::new(None);
    pair.run(
        0,
        10,
        &format!("{}; pexpire {key} 90", write.replace('#', "1")),
    );
    pair.0.settle();
    pair.run(0, 20, &write.replace('#', "2"));
    pair.run(1, 200, &write.replace('#', "4"));
    pair
}

fn sum(items: &str) -> u64 {
    items
        .split(' ')
        .map(|item| item.parse::<u64>().unwrap())
        .sum()
}

/// What the row of the first write in [`recreated`] shows after a renewal: item 1, or all that was incremented.
fn renewed_item(write: &str) -> &'static str {
    if write.starts_with("zincrby") {
        "12"
    } else if write.contains("incrby") {
        "3"
    } else {
        "1"
    }
}

fn collect_garbage(pair: &mut Pair, ms: u64) {
    pair.0.tell_stable(0);
    let region = pair.0.seats[0].region();
    let before = Expires {
        at: at(ms).millis(),
        origin: region.replica(),
    };
    let due = records::expiry::due(&**region.engine(), before, b"").unwrap();
    let group = pair
        .0
        .apply(0, Command::Upkeep(Upkeep::Expire { now: at(ms), due }));
    assert_eq!(group.expired, 1);
}

/// The keys of region 0's ledger rows of expiries.
fn expired_keys(pair: &Pair) -> Vec<String> {
    let region = pair.0.seats[0].region();
    let collections = region.catalog().collections.values().cloned().collect();
    conflicts(&**region.engine(), collections)
        .iter()
        .filter(|conflict| conflict.verdict.policy == "Expiry")
        .map(|conflict| conflict.row.at.key.to_string())
        .collect()
}

/// The sorted values in the ledger rows of expiries, on which both regions agree.
fn discarded(pair: &mut Pair) -> Vec<String> {
    pair.0.settle();
    pair.0.settle();
    let [first, second] = [0, 1].map(|place: usize| {
        let (region, mut values) = (pair.0.seats[place].region(), Vec::<String>::new());
        query::conflicts(
            &**region.engine(),
            region.catalog(),
            Timestamp(0),
            None,
            None,
            &mut |conflict| {
                if conflict.verdict.policy == "Expiry" {
                    let [Some(Content::Value(value)), Some(Content::Tombstone)] =
                        &conflict.contents
                    else {
                        panic!("{conflict:?}");
                    };
                    values.push(String::from_utf8_lossy(&value.data).into_owned());
                }
                true
            },
        )
        .unwrap();
        values.sort();
        values
    });
    assert_eq!(first, second);
    first
}

/// [`replaced_in_partition`] after the partition has healed.
fn replaced(updated_ms: u64) -> Pair {
    let mut pair = replaced_in_partition(updated_ms);
    pair.0.settle();
    pair
}

/// Region 0 replaces a Document with one that expires at 80, and region 2 updates the original. Nothing has replicated yet.
fn replaced_in_partition(updated_ms: u64) -> Pair {
    let mut pair = Pair::among(3, None);
    pair.0.change(0, 10, ("d", "k"), put(r#"{"old":1}"#));
    pair.0.settle();
    pair.0.change(0, 20, ("d", "k"), Action::Delete);
    let replacement = Intent {
        expiry: Some(Expiry::After(50)),
        ..intent("d", "k", put(r#"{"secret":1}"#))
    };
    pair.0.write(0, 30, &[replacement]);
    pair.0
        .change(2, updated_ms, ("d", "k"), patch(r#"{"seen":1}"#));
    pair
}

/// The same, and region 1 also replaces the original, at 110.
fn replaced_twice(updated_ms: u64) -> Pair {
    let mut pair = replaced_in_partition(updated_ms);
    pair.0.change(1, 100, ("d", "k"), Action::Delete);
    pair.0.change(1, 110, ("d", "k"), put(r#"{"new":1}"#));
    pair
}

fn document(pair: &Pair, ms: u64) -> Answer {
    let seat = &pair.0.seats[1];
    let mut slots = query::slots(&**seat.engine(), &name("d"), &key("k")).unwrap();
    expiry::hide(&mut slots, || at(ms).millis());
    let lens = seat.region().catalog().lens(&name("d")).unwrap();
    types::answer(&lens, &slots)
}

#[test]
fn expired_items_never_join_a_later_key() {
    for (key, write, read) in TYPES {
        for ttl in [format!("pexpire {key} 900"), format!("persist {key}")] {
            let mut pair = recreated(key, write);
            pair.run(1, 200, &ttl);
            pair.0.deliver(0, 1, usize::MAX);
            assert_eq!(pair.read(1, 300, read), "4", "{write}");
            assert_eq!(pair.merged(300, read), "4", "{write}");
            pair.run(0, 400, &write.replace('#', "8"));
            assert_eq!(sum(&pair.merged(500, read)), 12, "{write}");
        }
    }
}

#[test]
fn garbage_collection_removes_only_the_outlived_part() {
    for (key, write, read) in TYPES {
        let mut pair = recreated(key, write);
        // A reader hides nothing before the expiry, even if a writer's clock is ahead.
        assert_eq!(sum(&pair.merged(50, read)), 6, "{write}");
        collect_garbage(&mut pair, 300);
        assert_eq!(pair.merged(50, read), "4", "{write}");
    }
}

#[test]
fn a_renewal_that_arrives_late_restores_hidden_items() {
    for (key, write, read) in TYPES {
        let mut pair = recreated(key, write);
        pair.run(0, 90, &format!("pexpire {key} 900"));
        pair.0.deliver(0, 1, 1);
        assert_eq!(pair.read(1, 300, read), "4", "{write}");
        assert_eq!(sum(&pair.merged(300, read)), 6, "{write}");
    }
}

#[test]
fn a_concurrent_expiry_takes_only_earlier_writes() {
    for &(_, write, read) in &TYPES[..5] {
        for before in ["exists k", "del k"] {
            for (written_ms, ttl) in [(50, "-2"), (200, "-1")] {
                let mut pair = Pair::new(None);
                pair.run(0, 10, &write.replace('#', "1"));
                pair.0.settle();
                pair.run(
                    0,
                    20,
                    &format!("{before}, {}; pexpire k 80", write.replace('#', "2")),
                );
                pair.run(1, written_ms, &write.replace('#', "4"));
                assert_eq!(pair.merged(300, "ttl k"), ttl, "{write}");
                assert_eq!(pair.merged(300, read) == "4", ttl == "-1", "{write}");
            }
        }
    }
}

#[test]
fn a_write_after_persist_still_overrides_a_concurrent_expiry() {
    let mut pair = Pair::new(None);
    pair.run(0, 10, "incr k, pexpire k 50");
    pair.0.settle();
    pair.run(0, 20, "pexpire k 80");
    pair.run(1, 30, "persist k; incr k");
    assert_eq!(pair.merged(300, "get k"), "2");
}

#[test]
fn expired_fields_and_siblings_stay_hidden() {
    const NEW: &str = r#"{"new":1}"#;
    for (collection, update) in [("d", patch(r#"{"secret":1}"#)), ("r", put("2"))] {
        let write = |action, ms| {
            [Intent {
                expiry: Some(Expiry::At(at(ms).millis())),
                ..intent(collection, "k", action)
            }]
        };
        let check = |pair: &mut Pair, ms| {
            pair.0.settle();
            for seat in &pair.0.seats {
                let mut slots =
                    query::slots(&**seat.engine(), &name(collection), &key("k")).unwrap();
                expiry::hide(&mut slots, || at(ms).millis());
                let lens = seat.region().catalog().lens(&name(collection)).unwrap();
                assert_eq!(types::answer(&lens, &slots), Answer::One(Value::json(NEW)));
            }
        };
        let mut pair = Pair::new(None);
        pair.0.write(0, 10, &write(put(r#"{"old":1}"#), 100));
        pair.0.settle();
        pair.0.write(0, 20, &write(update, 100));
        pair.0.write(1, 200, &write(put(NEW), 900));
        check(&mut pair, 300);
        collect_garbage(&mut pair, 300);
        check(&mut pair, 50);
    }
}

#[test]
fn a_redis_write_restarts_the_default_expiry() {
    for &(key, write, _) in &TYPES[5..] {
        let mut pair = Pair::new(Some(100));
        pair.run(0, 10, &write.replace('#', "1"));
        pair.run(0, 60, &write.replace('#', "2"));
        assert_eq!(pair.merged(60, &format!("pttl {key}")), "100");
        pair.run(
            0,
            70,
            &format!("{}, pexpire {key} 5", write.replace('#', "4")),
        );
        assert_eq!(pair.merged(70, &format!("pttl {key}")), "5");
    }
}

#[test]
fn a_write_during_catch_up_leaves_items_for_their_renewal() {
    for (key, write, read) in TYPES {
        for ttl in [format!("pexpire {key} 900"), format!("persist {key}")] {
            let mut pair = recreated(key, write);
            pair.run(0, 90, &format!("pexpire {key} 900"));
            pair.0.deliver(0, 1, 1);
            pair.run(1, 250, &format!("{ttl}; {}", write.replace('#', "8")));
            assert_eq!(sum(&pair.read(1, 300, read)), 12, "{write}");
            assert_eq!(sum(&pair.merged(300, read)), 14, "{write}");
            // Only the first write has removed an item.
            assert_eq!(discarded(&mut pair).len(), 1, "{write}");
        }
    }
}

#[test]
fn a_delete_during_catch_up_is_final() {
    for (key, write, _) in TYPES {
        let mut pair = recreated(key, write);
        pair.run(0, 90, &format!("pexpire {key} 900"));
        pair.0.deliver(0, 1, 1);
        pair.run(1, 250, &format!("del {key}"));
        assert_eq!(pair.merged(300, &format!("exists {key}")), "0", "{write}");
    }
}

#[test]
fn a_write_removes_outlived_items_once_no_renewal_can_arrive() {
    for (key, write, read) in TYPES {
        let mut pair = recreated(key, write);
        pair.run(1, 20_000, "set other 1");
        pair.0.settle();
        pair.0.tell_stable(1);
        pair.run(1, 20_001, &write.replace('#', "8"));
        // A reader at this time would see items that are only hidden.
        assert_eq!(sum(&pair.merged(50, read)), 12, "{write}");
    }
}

#[test]
fn an_outlived_field_does_not_decide_the_type_of_a_new_one() {
    let mut pair = recreated("m:k", "hset m:k # x");
    pair.0.settle();
    pair.run(1, 250, "hincrby m:k 2 7");
    assert_eq!(pair.merged(300, "hget m:k 2"), "7");
}

#[test]
fn removal_in_parts_leaves_the_later_lifetime() {
    for write in ["sadd k #", "rpush k #", "hset k # x", "hincrby k # 1"] {
        let mut pair = recreated("k", write);
        pair.0.seats[0].set_bulk_deletes_min(2);
        for item in 10..40 {
            pair.run(0, 30, &write.replace('#', &item.to_string()));
        }
        let length = match &write[..1] {
            "s" => "scard k",
            "r" => "llen k",
            _ => "hlen k",
        };
        assert_eq!(pair.merged(50, length), "32");
        pair.0.tell_stable(0);
        let parts = (0..100)
            .take_while(|_| super::large::expire(&mut pair.0, 0, 300))
            .count();
        assert!((1..100).contains(&parts), "{write}");
        assert_eq!(pair.merged(50, length), "1", "{write}");
    }
}

#[test]
fn an_update_of_a_replaced_document_does_not_revive_an_expired_creation() {
    let mut pair = Pair::new(None);
    pair.0.change(0, 10, ("d", "k"), put(r#"{"old":1}"#));
    pair.0.settle();
    pair.0.change(1, 20, ("d", "k"), Action::Delete);
    let creation = Intent {
        expiry: Some(Expiry::After(50)),
        precondition: Some(Precondition::Absent),
        ..intent("d", "k", put(r#"{"secret":1}"#))
    };
    pair.0.write(1, 30, &[creation]);
    pair.0.change(0, 200, ("d", "k"), patch(r#"{"seen":1}"#));
    pair.0.settle();
    let mut slots = query::slots(&**pair.0.seats[0].engine(), &name("d"), &key("k")).unwrap();
    expiry::hide(&mut slots, || at(300).millis());
    assert!(slots.is_empty());
    assert!(pair.ledger_rows() > 0);
}

#[test]
fn a_late_update_expires_with_the_replacement_and_gets_a_row() {
    let mut pair = replaced(200);
    assert_eq!(document(&pair, 300), Answer::Absent);
    collect_garbage(&mut pair, 300);
    assert_eq!(discarded(&mut pair), [r#"{"seen":1}"#]);

    let mut pair = replaced(200);
    pair.0.change(1, 300, ("d", "k"), patch(r#"{"new":1}"#));
    assert_eq!(discarded(&mut pair), [r#"{"seen":1}"#]);
    assert_eq!(
        document(&pair, 300),
        Answer::One(Value::json(r#"{"new":1}"#))
    );
}

#[test]
fn an_update_in_time_renews_the_replacement() {
    assert_eq!(
        document(&replaced(50), 300),
        Answer::One(Value::json(r#"{"secret":1,"seen":1}"#))
    );
}

#[test]
fn a_write_that_cannot_spare_items_records_them() {
    for (key, write, catch_up, expected) in [
        ("k", "sadd k #", "srem k 4", r#"{"set":["2"]}"#),
        ("k", "hset k # x", "del k", r#"{"hash":{"2":"x"}}"#),
        ("k", "incrby k #", "del k", r#"{"string":"2"}"#),
        ("c:k", "incrby c:k #", "del c:k", "2"),
    ] {
        let mut pair = recreated(key, write);
        pair.run(0, 90, &format!("pexpire {key} 900"));
        pair.0.deliver(0, 1, 1);
        pair.run(1, 250, catch_up);
        let mut all = [
            expected.replace('2', renewed_item(write)),
            expected.to_owned(),
        ];
        all.sort();
        assert_eq!(discarded(&mut pair), all);
    }
}

#[test]
fn a_set_spares_an_increment_that_awaits_a_renewal() {
    let mut pair = recreated("k", "incrby k #");
    pair.run(0, 90, "pexpire k 900");
    pair.0.deliver(0, 1, 1);
    pair.run(1, 250, "set k 9");
    assert_eq!(sum(&pair.merged(300, "get k")), 11);
    assert_eq!(discarded(&mut pair), [r#"{"string":"3"}"#]);
}

#[test]
fn a_write_to_a_large_key_records_the_items_that_await_a_renewal() {
    let mut pair = recreated("k", "sadd k #");
    let items = Vec::from_iter((0..5000).map(|item| format!("old{item}")));
    pair.run(0, 30, &format!("sadd k {}", items.join(" ")));
    pair.run(0, 90, "pexpire k 900");
    pair.0.deliver(0, 1, 2);
    pair.run(1, 250, "sadd k 8");
    assert_eq!(sum(&pair.merged(300, "smembers k")), 12);
    assert_eq!(discarded(&mut pair).concat().matches("old").count(), 5000);
}

#[test]
fn items_that_no_region_can_have_renewed_get_no_row() {
    for (key, write, _) in TYPES {
        let mut pair = recreated(key, write);
        pair.0.settle();
        pair.run(0, 250, &format!("del {key}"));
        assert!(discarded(&mut pair).is_empty(), "{write}");
    }
}

#[test]
fn a_listing_of_names_looks_beyond_outlived_items() {
    let mut pair = recreated("k", "sadd k #");
    pair.run(0, 30, "sadd k 9");
    pair.0.settle();
    let region = pair.0.seats[0].region();
    let lens = region.catalog().lens(&name("db")).unwrap();
    for reverse in [false, true] {
        let bounds = query::PageBounds {
            limit: 10,
            bytes_max: usize::MAX,
            now_ms: at(300).millis(),
            names_only: true,
            reverse,
            ..query::PageBounds::default()
        };
        let (page, _) = kinds::page(&**region.engine(), &lens, &bounds).unwrap();
        assert_eq!(page.len(), 1);
        assert!(types::is_present(&lens, &page[0].1));
    }
}

#[test]
fn an_outlived_creation_of_level_nine_hides_no_field() {
    let mut pair = Pair(Regions::announced(2));
    let raise = |ms: u64, level: Level| Command::Level { now: at(ms), level };
    pair.0.apply(0, raise(1, Level::NINTH));
    pair.0.settle();
    for place in 0..2 {
        pair.0.apply(
            place,
            configure(all_types(&Policy::LastWriterWins, UpdateDelete::UpdateWins)),
        );
    }
    let creation = Intent {
        expiry: Some(Expiry::After(50)),
        precondition: Some(Precondition::Absent),
        ..intent("d", "k", put(r#"{"a":1,"b":1}"#))
    };
    pair.0.write(0, 10, &[creation]);
    pair.0.change(1, 100, ("d", "k"), put(r#"{"a":2}"#));
    pair.0.apply(1, raise(150, Level::TENTH));
    pair.0.change(1, 200, ("d", "k"), patch(r#"{"b":2}"#));
    pair.0.settle();
    assert_eq!(
        document(&pair, 300),
        Answer::One(Value::json(r#"{"a":2,"b":2}"#))
    );
}

#[test]
fn a_late_update_reveals_no_field_of_a_removed_replacement() {
    let mut pair = replaced_twice(200);
    pair.0.deliver(1, 0, usize::MAX);
    pair.0.change(0, 210, ("d", "k"), patch(r#"{"new":1}"#));
    pair.0.change(0, 220, ("d", "k"), patch(r#"{"new":1}"#));
    let expected = Answer::One(Value::json(r#"{"new":1}"#));
    pair.0.deliver(0, 1, 2);
    pair.0.deliver(2, 1, usize::MAX);
    for _ in pair.0.lacking(0, 1) {
        pair.0.deliver(0, 1, 1);
        assert_eq!(document(&pair, 300), expected);
    }
    pair.0.change(1, 300, ("d", "k"), patch(r#"{"new":1}"#));
    assert_eq!(discarded(&mut pair), [r#"{"seen":1}"#]);
    assert_eq!(document(&pair, 300), expected);
}

#[test]
fn an_update_in_time_renews_a_removed_replacement() {
    let mut pair = replaced_twice(50);
    pair.0.deliver(1, 0, usize::MAX);
    pair.0.change(0, 210, ("d", "k"), patch(r#"{"new":2}"#));
    pair.0.settle();
    assert_eq!(
        document(&pair, 300),
        Answer::One(Value::json(r#"{"new":2,"secret":1,"seen":1}"#))
    );
}

#[test]
fn a_late_update_that_joined_another_replacement_reveals_no_field() {
    let mut pair = replaced_twice(200);
    pair.0.deliver(1, 2, usize::MAX);
    pair.0.change(2, 210, ("d", "k"), patch(r#"{"seen":2}"#));
    pair.0.change(1, 220, ("d", "k"), patch(r#"{"new":2}"#));
    pair.0.settle();
    assert_eq!(
        document(&pair, 300),
        Answer::One(Value::json(r#"{"new":2,"seen":2}"#))
    );
}

#[test]
fn the_delete_that_precedes_a_write_reveals_no_expired_field() {
    let mut pair = replaced_in_partition(200);
    pair.0.change(0, 210, ("d", "k"), put(r#"{"new":1}"#));
    pair.0.deliver(2, 1, usize::MAX);
    pair.0.deliver(0, 1, 3);
    assert_eq!(document(&pair, 300), Answer::Absent);
    pair.0.settle();
    assert_eq!(
        document(&pair, 300),
        Answer::One(Value::json(r#"{"new":1,"seen":1}"#))
    );
}

#[test]
fn a_write_to_a_key_that_was_renewed_elsewhere_records_the_removed_items() {
    for (key, write, read) in TYPES {
        for renewal in [format!("pexpire {key} 900"), format!("persist {key}")] {
            let mut pair = recreated(key, write);
            pair.run(0, 90, &renewal);
            assert_eq!(sum(&pair.merged(300, read)), 6, "{write}");
            let mut items = discarded(&mut pair).concat();
            items.retain(|digit| "1234".contains(digit));
            assert_eq!(items, renewed_item(write), "{write}");
        }
    }
}

#[test]
fn an_ordinary_expiry_gets_no_row() {
    for (key, write, _) in TYPES {
        for (ms, line) in [
            (90, format!("pexpire {key} 50")),
            (150, write.replace('#', "8")),
            (250, write.replace('#', "8")),
        ] {
            let mut pair = recreated(key, write);
            pair.run(0, ms, &line);
            assert!(discarded(&mut pair).is_empty(), "{write}; {line}");
        }
    }
}

#[test]
fn the_renewal_of_an_evicted_region_gets_a_row_if_its_items_are_gone() {
    for key in ["k", "s:k"] {
        for (written_ms, count) in [(50, 0_usize), (200, 1)] {
            let mut pair = Pair::new(None);
            pair.run(0, 10, &format!("sadd {key} 1; pexpire {key} 90"));
            pair.0.settle();
            pair.run(1, 90, &format!("pexpire {key} 900; persist {key}"));
            pair.run(0, written_ms, &format!("sadd {key} 4"));
            come_back(&mut pair.0);
            assert_eq!(expired_keys(&pair), vec!["k"; count], "{key}");
        }
    }
}

#[test]
fn a_lost_renewal_gets_its_row_without_the_renewing_or_the_removing_region() {
    for (key, write, _) in TYPES {
        for order in [[1_usize, 2], [2, 1]] {
            let mut pair = Pair::among(3, None);
            pair.run(0, 10, &write.replace('#', "1"));
            pair.run(0, 10, &format!("pexpire {key} 90"));
            pair.0.settle();
            pair.run(1, 90, &format!("pexpire {key} 900"));
            pair.run(2, 200, &write.replace('#', "4"));
            for from in order {
                pair.0.deliver(from, 0, usize::MAX);
            }
            assert_eq!(expired_keys(&pair), ["k"], "{write}");
            // The renewing region adds the value to the same row.
            assert_eq!(discarded(&mut pair).len(), 1, "{write}");
        }
    }
}

#[test]
fn two_writes_that_remove_each_others_renewed_items_get_a_row_each() {
    let mut pair = Pair::among(3, None);
    for place in 0..2 {
        pair.run(place, 10, &format!("sadd k {place}; pexpire k 90"));
        pair.run(place, 200, "sadd k new");
    }
    pair.run(2, 20, "sadd k 2; pexpire k 900");
    for (from, to) in [(2, 0), (2, 1), (0, 1), (1, 0)] {
        pair.0.deliver(from, to, usize::MAX);
    }
    pair.0.settle();
    let [first, second] = [0, 1].map(|place| shown(&**pair.0.seats[place].engine()).ledger);
    assert_eq!(first, second);
    let dots = Vec::from_iter(first.values().map(|row| (row.first.dot, row.second.dot)));
    assert!(dots.iter().any(|&(a, b)| dots.contains(&(b, a))));
}

#[test]
fn a_region_writes_no_barrier_before_its_announcement() {
    let (mut regions, now, level) = (Regions::new(2), at(0), Level::TENTH);
    regions.apply(0, Command::Announce { now });
    regions.apply(0, Command::Level { now, level });
    regions.settle();
    let barrier = Command::Upkeep(Upkeep::Expire {
        now,
        due: Vec::new(),
    });
    assert!(regions.apply(1, barrier).arrivals.is_empty());
    assert_eq!(regions.apply(1, Command::Join { now }).arrivals.len(), 1);
}
