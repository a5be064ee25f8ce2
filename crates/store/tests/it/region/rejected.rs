//! A write that is refused leaves no trace, and neither does one that has nothing to do.

use atoll_core::extent::VERSIONS_MAX;
use atoll_core::intent::{Action, PARTS_MAX, Precondition, Rejection};
use atoll_core::{Level, Policy, UpdateDelete, VersionVector};
use atoll_store::{Command, Outcome, Request, Written};
use proptest::prelude::*;

use super::commands::{all_types, at, configure, having_seen, intent, ops, provided, put, request};
use super::engines::{Kind, Seat, check, identity};
use super::history::{History, Mix, REGIONS, holds, play};
use super::large::{numbers, redis, regions_with};
use super::regions::Regions;

/// Caught: no roll-back of a refused request; one that leaves the ledger, or the history.
fn what_is_refused_leaves_no_trace(history: &History) -> Result<(), TestCaseError> {
    let regions = play(history);
    for (place, commands) in regions.commands[..REGIONS].iter().enumerate() {
        let mut seats = [0, 1].map(|_| Seat::new(Kind::Memory, &identity(place)));
        for command in commands {
            let outcomes = seats[0].apply(std::slice::from_ref(command)).outcomes;
            let accepted = accepted(command, &outcomes[0]);
            let again = seats[1].apply(std::slice::from_ref(&accepted)).outcomes;
            if let (Outcome::Written(first), Outcome::Written(again)) = (&outcomes[0], &again[0]) {
                let written = |w: &&Result<_, _>| is_written(w);
                prop_assert!(first.iter().filter(written).eq(again));
            }
        }
        prop_assert_eq!(seats[0].everything(), seats[1].everything(), "r{}", place);
    }
    Ok(())
}

fn is_written(outcome: &Result<Written, Rejection>) -> bool {
    outcome.as_ref().is_ok_and(|w| w.entry.is_some())
}

/// A command without the requests that came to nothing.
fn accepted(command: &Command, outcome: &Outcome) -> Command {
    let (Command::Write { now, requests }, Outcome::Written(written)) = (command, outcome) else {
        return command.clone();
    };
    let requests = requests.iter().zip(written).filter(|(_, w)| is_written(w));
    Command::Write {
        now: *now,
        requests: requests.map(|(request, _)| request.clone()).collect(),
    }
}

#[test]
fn commands_have_the_same_effect_without_their_refused_requests() {
    holds(1_000, Mix::Everything, what_is_refused_leaves_no_trace);
}

/// A request that changes slots of all types, takes siblings and makes conflicts before it is refused,
/// between two that are accepted.
#[test]
fn a_refused_request_of_a_batch_changes_nothing() {
    let mut others = Regions::of(2, &all_types(&Policy::KeepSiblings, UpdateDelete::KeepBoth));
    others.write(
        1,
        0,
        &[
            intent("r", "k", put("1")),
            intent("d", "k", put(r#"{"a": 1}"#)),
        ],
    );
    let frames = others.frames(1);
    let good = |key: &str| {
        request(&[
            intent("r", key, put("2")),
            intent("d", key, put(r#"{"a": 2}"#)),
        ])
    };
    let saw_nothing = || having_seen(VersionVector::new(), intent("r", "k", put("3")));
    let refused = request(&[
        saw_nothing(),
        intent("d", "k", put(r#"{"a": 3}"#)),
        intent("c", "k", ops(r#"{"increment": 1}"#)),
        intent("s", "k", ops(r#"{"add": ["p"]}"#)),
        intent("m", "k", ops(r#"{"put": {"f": 1}}"#)),
        provided(Precondition::Present, intent("r", "nothing", put("3"))),
    ]);
    check(|mut seat| {
        let mut twin = Seat::new(Kind::Memory, &identity(0));
        let batch = |requests: &[&Request]| Command::Write {
            now: at(9),
            requests: requests.iter().map(|r| (*r).clone()).collect(),
        };
        let (one, two) = (good("k"), good("l"));
        let commands = |second: Command| {
            let sender = identity(1).replica;
            let frames = frames.clone();
            [
                configure(all_types(&Policy::KeepSiblings, UpdateDelete::KeepBoth)),
                batch(&[&one]),
                Command::Remote {
                    now: at(5),
                    sender,
                    frames: frames.into_iter().map(Into::into).collect(),
                },
                second,
            ]
        };
        let mut outcomes = seat
            .apply(&commands(batch(&[&two, &refused, &two])))
            .outcomes;
        twin.apply(&commands(batch(&[&two, &two])));
        let Some(Outcome::Written(written)) = outcomes.pop() else {
            panic!("{outcomes:?}");
        };
        let rejected = written[1].clone().unwrap_err();
        assert!(
            matches!(rejected.cause(), Rejection::PreconditionFailed(_)),
            "{rejected}"
        );
        assert_eq!(rejected.operation(), Some(5));
        assert_eq!(seat.region().applied().ledger_rows, 2);
        assert_eq!(seat.everything(), twin.everything());
    });
}

/// Of 400 kB each comes an entry of 26 MB, which links take; of both together one that would end every link.
/// Caught: each operation counted by itself.
#[test]
fn a_request_that_comes_to_more_than_links_take_is_refused() {
    let fields: Vec<String> = (0..6_500)
        .map(|i| format!(r#""{i}":"{}""#, "v".repeat(55)))
        .collect();
    let document = format!(r#"{{"{}":{{{}}}}}"#, "n".repeat(4_000), fields.join(","));
    let write = |key: &str| intent("d", key, put(&document));
    let mut seat = Seat::new(Kind::Memory, &identity(0));
    let policy = Policy::LastWriterWins;
    seat.apply(&[configure(all_types(&policy, UpdateDelete::UpdateWins))]);
    let before = seat.state();
    let refused = seat.write(0, &[write("k"), write("l")]);
    assert!(matches!(refused, Err(Rejection::TooLarge(_))));
    assert_eq!(seat.state(), before);
    assert!(seat.write(0, &[write("k")]).is_ok());
}

/// Caught: each kind refused since the other one was there, until somebody removed the field.
#[test]
fn a_field_that_two_regions_made_two_kinds_is_written_as_what_readers_see() {
    let policy = Policy::LastWriterWins;
    let mut regions = Regions::of(2, &all_types(&policy, UpdateDelete::UpdateWins));
    let write = |text: &str| [intent("m", "k", ops(text))];
    regions.write(0, 1, &write(r#"{"put": {"f": 1}}"#));
    regions.write(1, 1, &write(r#"{"increment": {"f": 7}}"#));
    regions.settle();
    let seat = &mut regions.seats[0];
    seat.write(2, &write(r#"{"put": {"f": 2}}"#)).unwrap();
    let refused = seat.write(3, &write(r#"{"increment": {"f": 1}}"#));
    assert!(
        matches!(refused, Err(Rejection::TypeMismatch(_))),
        "{refused:?}"
    );
}

/// Caught: no limit, and one that a batch gets round: what it writes without a context has seen all versions, until
/// its operations share one.
#[test]
fn a_context_that_is_repeated_for_ever_is_refused() {
    let mut seat = Seat::new(Kind::Memory, &identity(0));
    let policy = Policy::KeepSiblings;
    seat.apply(&[configure(all_types(&policy, UpdateDelete::UpdateWins))]);
    let write = || intent("r", "k", put("1"));
    let saw_nothing = || having_seen(VersionVector::new(), write());
    for _ in 0..VERSIONS_MAX {
        assert!(seat.write(0, &[saw_nothing()]).is_ok());
    }
    let before = seat.state();
    for request in [vec![saw_nothing()], vec![write(), saw_nothing()]] {
        let refused = seat.write(0, &request);
        assert!(
            matches!(refused, Err(Rejection::PreconditionFailed(_))),
            "{refused:?}"
        );
        assert_eq!(seat.state(), before);
    }
    assert!(seat.write(0, &[write()]).is_ok());
    assert!(seat.write(0, &[saw_nothing()]).is_ok());
}

#[test]
fn a_large_delete_with_a_repeated_context_is_rejected_at_the_version_limit() {
    let mut regions = regions_with(1, Level::NEWEST, UpdateDelete::UpdateWins);
    let old = regions.applied(0).clone();
    let seat = &mut regions.seats[0];
    let field = having_seen(
        old.clone(),
        intent("cache", "k", put(r#"{"hash":{"a":"1"}}"#)),
    );
    for _ in 0..VERSIONS_MAX {
        assert!(seat.write(1, std::slice::from_ref(&field)).is_ok());
    }
    let fill = format!("hset k {}", numbers(2 * PARTS_MAX, 1));
    assert!(seat.write(2, &redis(&fill)).is_ok());
    let delete = || intent("cache", "k", Action::Delete);
    let rejected = seat.write(3, &[having_seen(old, delete())]);
    assert!(
        matches!(rejected, Err(Rejection::PreconditionFailed(_))),
        "{rejected:?}"
    );
    assert!(seat.write(3, &[delete()]).is_ok());
}
