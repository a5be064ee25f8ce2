//! Constructed histories that the model must accept or reject.

use atoll_core::ReplicaId;

use super::Action::{AdjustStock, Create, Delete, Drop, ReadStock, Remove, Restore, Write};
use super::*;

fn read(items: &[u64]) -> Action {
    Action::Read(items.iter().copied().collect())
}

/// One action a second. Each has seen all earlier ones, except for the `concurrent` pair.
fn history(actions: &[Action], concurrent: Option<(u64, u64)>) -> History {
    let operation = |(place, action): (u64, &Action)| {
        let vector = |end: u64| {
            (0..end)
                .filter(|other| concurrent != Some((*other, place)))
                .map(|other| (ReplicaId(other + 1), 1))
                .collect()
        };
        let began_ms = (place + 1) * 1000;
        Operation {
            collection: 0,
            key: Some(0),
            action: action.clone(),
            began_ms,
            seen: vector(place),
            is_ordered: false,
            may_have_copies: false,
            completion: Some(Completion {
                at_ms: began_ms + 10,
                vector: vector(place + 1),
                dot: Some(Dot::new(ReplicaId(place + 1), 1)),
            }),
        }
    };
    History {
        operations: (0..).zip(actions).map(operation).collect(),
        ..History::default()
    }
}

fn verdict(kind: Kind, ttl_ms: Option<u64>, history: &History) -> &'static str {
    let checked = history.check(
        &Collection {
            kind,
            ttl_ms,
            ..Collection::default()
        },
        0,
    );
    checked.map_or_else(|violation| violation.invariant, |()| "ok")
}

#[test]
fn sequential_operations_have_one_result() {
    for (kind, actions, expected) in [
        (Kind::Set, [Write(1), Write(2), read(&[1, 2])], "ok"),
        (Kind::Set, [Write(1), Write(2), read(&[2])], "no-loss"),
        (
            Kind::Set,
            [Write(1), Remove(1), read(&[1])],
            "no-resurrection",
        ),
        (Kind::Set, [Write(1), read(&[1, 2]), Write(2)], "no-phantom"),
        (Kind::Set, [Drop, Write(1), read(&[])], "no-loss"),
        (
            Kind::Register,
            [Write(1), Write(2), read(&[1])],
            "no-resurrection",
        ),
        (Kind::Register, [Write(1), Delete, Create(2)], "ok"),
        (Kind::Register, [Delete, Write(1), Create(2)], "no-loss"),
        (
            Kind::Stock,
            [AdjustStock(5), AdjustStock(-2), ReadStock(3)],
            "ok",
        ),
        (
            Kind::Stock,
            [AdjustStock(5), AdjustStock(-2), ReadStock(1)],
            "stock-adds-up",
        ),
        (
            Kind::Stock,
            [AdjustStock(5), AdjustStock(-6), ReadStock(-1)],
            "never-below-zero",
        ),
    ] {
        assert_eq!(
            verdict(kind, None, &history(&actions, None)),
            expected,
            "{actions:?}"
        );
    }
}

#[test]
fn a_write_survives_a_concurrent_delete_but_not_a_concurrent_drop() {
    for (actions, expected) in [
        ([Write(1), Delete, read(&[1])], "ok"),
        ([Write(1), Delete, read(&[])], "no-loss"),
        ([Drop, Write(1), read(&[])], "ok"),
        ([Drop, Write(1), read(&[1])], "no-resurrection"),
    ] {
        assert_eq!(
            verdict(Kind::Set, None, &history(&actions, Some((0, 1)))),
            expected,
            "{actions:?}"
        );
    }
}

#[test]
fn a_delete_that_a_drop_voids_spares_only_a_retried_write() {
    for (may_have_copies, concurrent, expected) in [
        (true, Some((0, 3)), "ok"),
        (false, Some((0, 3)), "no-resurrection"),
        (true, None, "no-resurrection"),
    ] {
        let mut history = history(
            &[Drop, Write(1), read(&[1]), Delete, read(&[1])],
            concurrent,
        );
        // The first copy and its reader have missed the drop.
        history.operations[1].may_have_copies = may_have_copies;
        history.operations[1].seen = VersionVector::new();
        history.operations[2].seen = VersionVector::new();
        if let Some(end) = &mut history.operations[2].completion {
            end.vector = VersionVector::new();
        }
        assert_eq!(verdict(Kind::Set, None, &history), expected);
    }
}

#[test]
fn a_write_is_visible_before_its_dot_only_if_it_was_retried_across_a_drop() {
    for (may_have_copies, last, expected) in [
        (true, Drop, "ok"),
        (false, Drop, "no-loss"),
        (true, Delete, "no-loss"),
    ] {
        let mut history = history(&[Write(1), Write(2), read(&[2]), last], None);
        history.operations[1].may_have_copies = may_have_copies;
        if let Some(end) = &mut history.operations[1].completion {
            (end.at_ms, end.dot) = (5000, Some(Dot::new(ReplicaId(2), 2)));
        }
        assert_eq!(verdict(Kind::Document, None, &history), expected);
    }
}

#[test]
fn a_reply_in_flight_from_a_destroyed_region_proves_no_durability() {
    for (destroyed_ms, expected) in [(999, "no-loss"), (1010, "ok"), (1011, "no-loss")] {
        let mut history = history(&[Write(1), read(&[])], None);
        if let Some(end) = &mut history.operations[0].completion {
            end.dot = None;
        }
        history.destroyed_ms = Some(destroyed_ms);
        history.lose_from(Dot::new(ReplicaId(9), 1));
        assert_eq!(verdict(Kind::Set, None, &history), expected);
    }
}

#[test]
fn an_earlier_write_may_win_only_if_writes_are_not_ordered() {
    let mut history = history(&[Write(1), Write(2), read(&[1])], Some((0, 1)));
    assert_eq!(verdict(Kind::Register, None, &history), "ok");
    assert_eq!(
        history.unreplaced(&Collection::default(), 0),
        Items::from([1, 2])
    );
    history
        .operations
        .iter_mut()
        .for_each(|one| one.is_ordered = true);
    assert_eq!(verdict(Kind::Register, None, &history), "no-resurrection");
}

#[test]
fn an_unacknowledged_write_may_appear_late_but_must_then_stay() {
    for (actions, expected) in [
        ([Write(1), read(&[]), read(&[1])], "ok"),
        ([Write(1), read(&[1]), read(&[])], "no-loss"),
    ] {
        let mut history = history(&actions, None);
        history.operations[0].completion = None;
        assert_eq!(verdict(Kind::Set, None, &history), expected);
    }
}

#[test]
fn a_key_lives_until_its_last_renewal_expires() {
    for (actions, expected) in [
        ([Write(1), read(&[1]), read(&[])], "ok"),
        ([Write(1), read(&[]), read(&[])], "no-loss"),
        ([Write(1), read(&[1]), read(&[1])], "expiry"),
        ([Write(1), Write(2), read(&[1, 2])], "ok"),
        ([Write(1), Write(2), read(&[2])], "no-loss"),
    ] {
        assert_eq!(
            verdict(Kind::Set, Some(1500), &history(&actions, None)),
            expected,
            "{actions:?}"
        );
    }
}

#[test]
fn a_later_lifetime_does_not_renew_an_expired_one() {
    for kind in [Kind::Set, Kind::Counter, Kind::RedisSet] {
        let actions = [Write(1), read(&[1]), Write(2), read(&[1, 2])];
        assert_eq!(
            verdict(kind, Some(1500), &history(&actions, Some((0, 2)))),
            "expiry"
        );
    }
}

#[test]
fn only_an_update_of_a_replaced_document_expires_early() {
    for (first, expected) in [(Write(1), "ok"), (read(&[]), "no-loss")] {
        let actions = [first, Write(2), read(&[2]), Write(3), read(&[])];
        assert_eq!(
            verdict(Kind::Document, Some(1500), &history(&actions, Some((1, 3)))),
            expected
        );
    }
}

#[test]
fn a_delete_may_have_no_effect_only_on_an_expired_key() {
    let mut history = history(&[Write(1), Write(2), Delete, read(&[1, 2])], Some((1, 2)));
    assert_eq!(verdict(Kind::Set, Some(2000), &history), "no-resurrection");
    if let Some(end) = &mut history.operations[2].completion {
        end.dot = None;
    }
    assert_eq!(verdict(Kind::Set, Some(2000), &history), "ok");
    assert_eq!(verdict(Kind::Set, Some(9000), &history), "no-resurrection");
}

#[test]
fn a_restore_recreates_only_what_the_backup_has() {
    for (backup_ms, expected) in [(1500, "ok"), (500, "no-resurrection")] {
        let history = history(&[Write(1), Delete, Restore { backup_ms }, read(&[1])], None);
        assert_eq!(verdict(Kind::Register, None, &history), expected);
    }
}
