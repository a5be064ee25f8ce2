//! Concurrent restores of a counter do not add up.

use atoll_core::idempotency::Derived;
use atoll_core::intent::Action;
use atoll_core::retries::Generation;
use atoll_store::{Command, Outcome, Request};

use super::super::commands::{at, ops, request};
use super::super::engines::everything;
use super::super::recovery::come_back;
use super::super::regions::Regions;
use super::super::shown::shown;
use super::{converge, forget, histories, on, read, store};

fn restore(regions: &mut Regions, place: usize, collection: &str, value: usize) {
    let set = format!(r#"{{"reset":true,"increment":{value}}}"#);
    let requests = vec![Request {
        idempotency: "restore".parse().ok(),
        derived: Some(Box::new(Derived {
            request: Generation::first(collection == "stock").request(),
            ..Derived::default()
        })),
        ..request(&on(collection, ops(&set)))
    }];
    let now = at(10);
    let group = regions.apply(place, Command::Write { now, requests });
    assert!(matches!(&group.outcomes[0], Outcome::Written(results) if results[0].is_ok()));
    assert_eq!(read(regions, place, collection), value.to_string());
}

/// Expires all idempotency keys in the first region only.
fn expire(regions: &mut Regions) {
    let vector = regions.applied(0).clone();
    regions.apply(0, Command::Stable { vector });
    forget(regions, 0);
    assert_eq!(regions.seats[0].region().applied().idempotency_keys, 0);
}

#[test]
fn earlier_restores_do_not_matter_whether_remembered_or_expired() {
    for collection in ["c", "stock"] {
        for (earlier, has_expired) in [(1, true), (20, false), (20, true)] {
            let mut regions = store(2);
            (1..=earlier).for_each(|value| restore(&mut regions, 0, collection, value));
            converge(&mut regions);
            if has_expired {
                expire(&mut regions);
            }
            restore(&mut regions, 0, collection, 100);
            restore(&mut regions, 1, collection, 70);
            converge(&mut regions);
            assert_eq!(
                read(&regions, 0, collection),
                "100",
                "{collection} {earlier} {has_expired}"
            );
        }
    }
}

#[test]
fn the_side_with_more_restores_wins_even_after_an_eviction() {
    for (busy, evicts) in [(0, false), (1, false), (0, true), (1, true)] {
        let mut regions = store(2);
        restore(&mut regions, busy, "c", 10);
        restore(&mut regions, busy, "c", 7);
        restore(&mut regions, 1 - busy, "c", 100);
        if evicts {
            come_back(&mut regions);
        }
        converge(&mut regions);
        assert_eq!(read(&regions, 0, "c"), "7", "{busy} {evicts}");
    }
}

#[test]
fn exactly_one_restore_counts_in_any_order() {
    histories(
        || false,
        |is_restored, regions, place, _, [amount, _]| {
            restore(regions, place, "c", 1000 + amount % 100);
            *is_restored = true;
        },
        |is_restored, regions| {
            if *is_restored {
                let value: i64 = read(regions, 0, "c").parse().unwrap();
                assert!((1000..1100).contains(&value), "{value}");
            }
        },
    );
}

#[test]
fn expired_restores_leave_one_record_that_does_not_grow() {
    let mut regions = store(2);
    let sizes = [1, 2, 3].map(|value| {
        restore(&mut regions, 0, "c", value);
        converge(&mut regions);
        expire(&mut regions);
        let mut left = everything(&**regions.seats[0].engine());
        left.retain(|(_, key, _)| key.starts_with(b"once/"));
        assert_eq!(left.len(), 1);
        left[0].2.len()
    });
    assert_eq!(sizes, [sizes[0]; 3]);
}

#[test]
fn concurrent_restores_count_once_while_the_counter_is_collected() {
    let mut regions = store(2);
    restore(&mut regions, 0, "c", 500);
    regions.write(0, 10, &on("c", Action::Delete));
    converge(&mut regions);
    regions.tell_stable(0);
    regions.truncate(0);
    assert!(shown(&**regions.seats[0].engine()).slots.is_empty());
    restore(&mut regions, 0, "c", 70);
    restore(&mut regions, 1, "c", 100);
    converge(&mut regions);
    assert_eq!(read(&regions, 0, "c"), "100");
}
