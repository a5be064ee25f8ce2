//! The log ends and tombstones go, and no region shows anything else than one that keeps everything.

use std::ops::Bound;
use std::sync::Mutex;

use atoll_core::content::Class;
use atoll_core::intent::{Action, Rejection};
use atoll_core::{Dot, VersionVector};
use atoll_store::engine::{Direction, EngineError, Family, Read, Visit};
use atoll_store::records::{arrival, due};
use atoll_store::{Command, StoreError, Upkeep, listing, log, query};
use bytes::Bytes;
use proptest::prelude::*;

use super::commands::{at, having_seen, intent, name, ops, patch, put, request};
use super::engines::{Kind, Seat, count};
use super::history::{History, Mix, REGIONS, Step, holds, play_step};
use super::regions::Regions;
use super::shown::{Shown, shown};

/// Without the resolution of conflicts that are only hidden: where an entry has left the log, its time tells that.
fn lasting(seat: &Seat) -> Shown {
    let mut shown = shown(&**seat.engine());
    for conflict in &mut shown.conflicts {
        let at = &conflict.row.at;
        let mut above = shown.slots.iter().filter(|(name, _)| {
            name.collection == at.collection
                && name.key == at.key
                && at.path.above().contains(&name.path)
        });
        if above.any(|(_, (versions, _))| versions.iter().any(|v| v.2.class() != Class::Object)) {
            conflict.resolved = None;
        }
    }
    shown
}

fn nothing_is_missed(history: &History) -> Result<(), TestCaseError> {
    let (mut regions, mut now_ms) = (Regions::announced(REGIONS), 0);
    let raised_at = [0, 0, 3, history.steps.len() / 2][history.steps.len() % 4];
    for (n, step) in history.steps.iter().enumerate() {
        if n == raised_at {
            regions.raise();
        }
        if !matches!(step, Step::Trim { .. }) {
            play_step(&mut regions, step, &mut now_ms);
        }
        let places = match step {
            Step::Stable { who } => who.clone(),
            Step::Sync if n % 2 == 0 => 0..REGIONS,
            _ => 0..0,
        };
        for place in places {
            regions.tell_stable(place);
            regions.truncate(place);
            let gone = &regions.seats[place].region().retained().gone;
            prop_assert_eq!(
                gone.total() + regions.log(place).len() as u64,
                regions.applied(place).total()
            );
        }
    }
    regions.settle();
    for _ in 0..2 {
        let whole = lasting(&regions.witness());
        for seat in &regions.seats {
            prop_assert_eq!(&lasting(seat), &whole);
        }
        prop_assert!(
            whole
                .conflicts
                .iter()
                .flat_map(|c| &c.contents)
                .all(Option::is_some)
        );
        regions.rest(&[0, 1, 2]);
    }
    for seat in &regions.seats {
        let engine = &**seat.engine();
        prop_assert_eq!(
            (
                count(engine, Family::Arrival),
                count(engine, Family::Log),
                seat.region().applied().log_bytes
            ),
            (0, 0, 0)
        );
        for (versions, _) in shown(engine).slots.values() {
            prop_assert!(versions.is_empty() || versions.iter().any(|v| v.2.is_live()));
        }
    }
    regions.check_follower(1, Kind::Memory);
    Ok(())
}

#[test]
fn ledgers_and_values_are_the_same_whatever_was_dropped_when() {
    holds(3000, Mix::Pruning, nothing_is_missed);
    holds(500, Mix::Everything, nothing_is_missed);
}

fn due_slots(seat: &Seat) -> usize {
    let all = seat.everything().into_iter();
    all.filter(|(family, key, _)| *family == Family::Meta && key.starts_with(due::PREFIX))
        .count()
}

#[test]
fn deleted_keys_and_fields_leave_nothing_also_from_level_one() {
    for mut regions in [Regions::announced(2), Regions::at_level_three(2)] {
        for (action, field) in [(put("1"), "1"), (Action::Delete, "null")] {
            for part in 0..5 {
                let names = || (0..500).map(|n| format!("{part}-{n}"));
                let intents: Vec<_> = names()
                    .map(|key| intent("r", &key, action.clone()))
                    .collect();
                regions.write(0, 1, &intents);
                let fields: Vec<_> = names()
                    .map(|name| format!(r#""{name}": {field}"#))
                    .collect();
                regions.change(
                    1,
                    1,
                    ("d", "k"),
                    patch(&format!("{{{}}}", fields.join(","))),
                );
            }
        }
        regions.raise();
        regions.rest(&[0, 1]);
        for seat in &regions.seats {
            let records = [Family::State, Family::History, Family::Arrival]
                .map(|family| count(&**seat.engine(), family));
            assert_eq!(
                (records, due_slots(seat)),
                ([1, 0, 0], 0),
                "the document's root is left"
            );
        }
        regions.check_follower(0, Kind::Rocks);
    }
}

#[test]
fn a_plain_overwrite_is_never_due_and_a_hot_key_once() {
    let mut regions = Regions::at_level_three(1);
    for n in 0..20 {
        regions.change(0, n, ("r", "plain"), put("1"));
        regions.change(0, n, ("r", "hot"), put("1"));
        regions.change(0, n, ("r", "hot"), put("2"));
        regions.tell_stable(0);
    }
    assert_eq!(due_slots(&regions.seats[0]), 1);
}

#[test]
fn a_long_history_is_looked_at_by_several_commands() {
    let mut regions = Regions::at_level_three(2);
    for place in 0..2 {
        let requests = (0..3000)
            .map(|n| request(&[intent("r", "k", put(&format!("[{place},{n}]")))]))
            .collect();
        regions.apply(
            place,
            Command::Write {
                now: at(1),
                requests,
            },
        );
    }
    regions.rest(&[0, 1]);
    assert_eq!(
        count(&**regions.seats[0].engine(), Family::Arrival),
        0,
        "open conflicts hold no log"
    );
    regions.change(0, 2, ("r", "k"), put("0"));
    regions.rest(&[0, 1]);
    assert_eq!(count(&**regions.seats[0].engine(), Family::History), 0);
    assert!(
        lasting(&regions.seats[0])
            .conflicts
            .iter()
            .all(|conflict| conflict.resolved.is_some())
    );
}

#[test]
fn young_entries_leave_only_for_the_size_and_unstable_ones_never() {
    let mut regions = Regions::at_level_three(1);
    for n in 0..10 {
        regions.change(0, n, ("r", "k"), put(&format!("{:1000}", 1)));
        if n < 8 {
            regions.tell_stable(0);
        }
    }
    let left = [u64::MAX, 6000, 0].map(|bytes_max| {
        regions.upkeep(
            0,
            &Upkeep::Truncate {
                now: at(0),
                old: VersionVector::new(),
                bytes_max,
            },
        );
        regions.log(0).len()
    });
    assert_eq!(left, [12, 5, 2]);
    let start = |seq| {
        log::start_for(
            &**regions.seats[0].engine(),
            &[(regions.seats[0].region().replica(), seq)]
                .into_iter()
                .collect(),
        )
    };
    assert_eq!((start(9), start(10)), (Err(StoreError::Truncated), Ok(11)));
}

#[test]
fn a_context_from_before_a_swept_delete_brings_nothing_back() {
    let mut regions = Regions::at_level_three(1);
    for at in [("r", "gone"), ("r", "stays"), ("d", "less"), ("d", "stays")] {
        regions.change(0, 1, at, put(r#"{"a": 1}"#));
    }
    let before = regions.applied(0).clone();
    regions.change(0, 2, ("r", "gone"), Action::Delete);
    regions.change(0, 2, ("d", "less"), put("{}"));
    let after = regions.applied(0).clone();
    regions.rest(&[0]);
    let mut is_refused = |context: &VersionVector, collection, key| {
        let write = having_seen(
            context.clone(),
            intent(collection, key, put(r#"{"a": 2, "b": 2}"#)),
        );
        matches!(
            regions.seats[0].write(3, &[write]),
            Err(Rejection::PreconditionFailed(_))
        )
    };
    assert!(is_refused(&before, "r", "gone") && is_refused(&before, "d", "less"));
    assert!(!is_refused(&before, "r", "stays") && !is_refused(&before, "d", "stays"));
    assert!(!is_refused(&after, "r", "gone") && !is_refused(&after, "d", "less"));
}

/// Region 2 replaces the tombstone itself before it hears of the sweep. Only the trace tells it that region 1 no longer had it.
#[test]
fn a_swept_tombstone_is_in_conflict_with_nothing_wherever_the_sweep_came_late() {
    let mut regions = Regions::at_level_three(3);
    regions.change(0, 1, ("r", "k"), put("1"));
    let before = regions.applied(0).clone();
    regions.change(0, 2, ("r", "k"), Action::Delete);
    regions.settle();
    regions.tell_stable(0);
    regions.truncate(0);
    let late = |value| [having_seen(before.clone(), intent("r", "k", put(value)))];
    regions.write(1, 3, &late("2"));
    regions.change(2, 4, ("r", "k"), put("3"));
    regions.deliver(0, 1, usize::MAX);
    regions.write(1, 5, &late("4"));
    regions.settle();
    let rows = |seat| {
        Vec::from_iter(
            lasting(seat)
                .conflicts
                .into_iter()
                .map(|conflict| conflict.id),
        )
    };
    assert!(!rows(&regions.seats[1]).is_empty());
    assert_eq!(rows(&regions.seats[2]), rows(&regions.seats[1]));
}

/// Notes where scans begin.
struct Watched<'a>(&'a dyn Read, Mutex<Vec<Bound<Vec<u8>>>>);

impl Read for Watched<'_> {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        self.0.get(family, key)
    }

    fn scan(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        direction: Direction,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        self.1.lock().unwrap().push(from.map(Vec::from));
        self.0.scan(family, from, to, direction, visit)
    }
}

/// RocksDB passes over deleted ranges one by one, so such a read would get slower with every truncation.
#[test]
fn a_read_of_the_log_begins_behind_what_has_left_it() {
    let mut regions = Regions::at_level_three(1);
    regions.change(0, 1, ("r", "k"), put("1"));
    regions.rest(&[0]);
    let region = regions.seats[0].region();
    let watched = Watched(&**region.engine(), Mutex::default());
    log::read(&watched, 0, &mut |_| true).unwrap();
    let next = arrival::key(region.applied().arrival + 1);
    assert_eq!(
        watched.1.into_inner().unwrap(),
        [Bound::Included(next.to_vec())]
    );
}

#[test]
fn a_listing_knows_in_which_collection_it_would_miss_a_delete() {
    let mut regions = Regions::at_level_three(1);
    regions.change(0, 1, ("r", "k"), put("1"));
    regions.change(0, 1, ("s", "k"), ops(r#"{"add": [1]}"#));
    let mut since = regions.applied(0).clone();
    regions.change(0, 2, ("r", "k"), Action::Delete);
    regions.change(0, 2, ("s", "k"), Action::Delete);
    regions.rest(&[0]);
    let region = regions.seats[0].region();
    let misses = |since: &_| {
        ["r", "s", "d"].map(|only| {
            listing::misses_deletes(
                &**region.engine(),
                region.catalog(),
                Some(&name(only)),
                since,
            )
            .unwrap()
        })
    };
    assert_eq!(misses(&since), [true, true, false]);
    since.raise(Dot::new(region.replica(), since.total() + 1));
    assert_eq!(misses(&since), [false, true, false]);
    assert_eq!(
        misses(&query::applied(&**region.engine()).unwrap().vector),
        [false; 3]
    );
}
