//! Concurrent read-modify-write commands add up, or leave a ledger row.

use atoll_core::Content;
use atoll_core::state::SlotName;
use atoll_core::types::mixed::Watched;

use super::commands::{key, name};
use super::engines::Kind;
use super::recovery::come_back;
use super::redis_clients::{Pair, batch};
use super::shown::conflicts;

fn concurrently(before: &str, first: &str, second: &str) -> Pair {
    let mut pair = Pair::new(None);
    pair.run(0, 10, before);
    pair.0.settle();
    pair.run(0, 20, first);
    pair.run(1, 30, second);
    pair
}

#[test]
fn equal_increments_add_up() {
    for (before, write, read, sum) in [
        ("set k 0.1", "incrbyfloat k 0.1", "get k", "0.3"),
        ("set k 1", "incrbyfloat k -0.75", "get k", "-0.5"),
        ("set k 7 px 5", "incrbyfloat k 0.25", "get k", "0.5"),
        (
            "set k 1",
            "incr k, incrbyfloat k 0.5, incrbyfloat k 0.5, incr k",
            "get k",
            "7",
        ),
        ("hset k a 1e2", "hincrbyfloat k a 1.25", "hget k a", "102.5"),
        ("zadd k 0.5 a", "zincrby k 1 a", "zscore k a", "2.5"),
        (
            "zadd k 1 a 1.4 b",
            "zadd k incr 0.25 a",
            "zrange k 0 -1",
            "b a",
        ),
        ("incr c:k", "incrbyfloat c:k 2", "get c:k", "5"),
    ] {
        let mut pair = concurrently(before, write, write);
        assert_eq!(pair.merged(40, read), sum, "{write}");
        assert_eq!(pair.ledger_rows(), 0, "{write}");
    }
}

#[test]
fn a_reset_takes_only_the_fractions_that_it_saw() {
    for (reset, left) in [("del k", "0.25"), ("set k 3", "3.25")] {
        let mut pair = concurrently("incrbyfloat k 9.5", "incrbyfloat k 0.25", reset);
        assert_eq!(pair.merged(40, "get k"), left);
    }
}

#[test]
fn scores_in_one_region_round_like_doubles() {
    let (mut pair, mut score) = (Pair::new(None), 0.0_f64);
    for delta in [
        0.1, 0.2, 1.0, -1.3, 1e-9, 1e17, 0.5, -1e17, 1e300, -1e300, 0.07,
    ] {
        score += delta;
        pair.run(0, 10, &format!("zincrby k {delta} a"));
        assert_eq!(pair.merged(20, "zscore k a"), score.to_string());
    }
}

#[test]
fn equal_results_conflict_unless_the_writes_were_blind() {
    for (write, rows) in [
        ("append k a", 1),
        ("setrange k 1 a", 1),
        ("bitfield k incrby u8 0 1", 1),
        ("getset k 1", 1),
        ("hsetnx k a 1", 1),
        ("incrbyfloat k 1e40", 1),
        ("zincrby k 1e-40 a", 1),
        ("incr r:k", 1),
        ("hincrbyfloat m:k a 0.5", 1),
        ("set k 1", 0),
        ("hset k a 1", 0),
    ] {
        let mut pair = concurrently("set other 1", write, write);
        assert_eq!(pair.merged(40, "exists k r:k m:k"), "1");
        assert_eq!(pair.ledger_rows(), rows, "{write}");
    }
}

/// A script commits in the same way.
#[test]
fn equal_writes_to_a_watched_key_conflict() {
    let (mut pair, mut write) = (Pair::new(None), batch("set k 1", 0));
    write.watched.push(Watched {
        root: SlotName::root(&name("db"), &key("k")),
        tag: 0,
    });
    for place in 0..2 {
        pair.0.write(place, 10, &write.intents());
    }
    assert_eq!(pair.merged(20, "get k"), "1");
    assert_eq!(pair.ledger_rows(), 1);
}

#[test]
fn increments_that_a_text_hides_lose_in_the_ledger() {
    for (text, increments, read, shown, lost) in [
        ("set k a", "incr k; incrby k 4", "get k", "a", "5"),
        ("append k a", "incrbyfloat k 0.5", "get k", "1a", "0.5"),
        ("hset h f a", "hincrby h f -2", "hget h f", "a", "-2"),
    ] {
        for is_evicted in [false, true] {
            let mut pair = concurrently("set k 1, hset h f 1", text, increments);
            if is_evicted {
                come_back(&mut pair.0);
            } else {
                assert_eq!(pair.merged(40, read), shown);
            }
            assert_eq!(pair.read(0, 40, read), shown);
            let region = pair.0.seats[0].region();
            let specs = region.catalog().collections.values().cloned().collect();
            let last = conflicts(&**region.engine(), specs).pop().unwrap();
            assert_eq!(last.verdict.winner, Some(last.row.first.dot));
            assert!(
                matches!(&last.contents[1], Some(Content::Value(value)) if value.data == lost),
                "{last:?}"
            );
            pair.0.check_follower(1, Kind::Memory);
        }
    }
}

#[test]
fn a_ledger_note_does_not_outlast_a_concurrent_delete() {
    let mut pair = concurrently("set k 1", "set k a", "incr k");
    pair.0.deliver(1, 0, usize::MAX);
    pair.run(0, 40, "del k");
    assert_eq!(pair.merged(50, "exists k"), "0");
    assert!(pair.ledger_rows() > 0);
}
