//! A delete that is applied in slices looks like one that is applied at once, at every moment.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;

use atoll_core::expiry::Expiry;
use atoll_core::intent::{Action, Intent, Precondition};
use atoll_core::state::SlotName;
use atoll_core::types::mixed::{Batch, Keyspace as _};
use atoll_core::{Level, MemberState, UpdateDelete, types, view, wire};
use atoll_dice::Dice;
use atoll_store::engine::Family;
use atoll_store::mixed::Space;
use atoll_store::query::{self, PageBounds};
use atoll_store::records::deferred;
use atoll_store::{Command, Outcome, Region, Upkeep, compare, kinds};

use super::bulk_deletes::{change, transaction};
use super::commands::{at, intent, key, name, ops, provided, put, request};
use super::counting::Counting;
use super::engines::{Kind, Seat, identity};
use super::large::{expire, map_fields, numbers, redis, regions_with, stabilize};
use super::recovery::ALL;
use super::regions::Regions;
use super::shown::shown;

const REGIONS: usize = 3;
/// Gives slices of 10 fields.
pub(super) const THRESHOLD: usize = 40;

#[test]
fn deferred_and_immediate_deletes_look_the_same_after_every_step() {
    let mut steps_with_slices = 0;
    for seed in 0..u64::from(atoll_dice::cases(120).max(60)) {
        let mut dice = Dice::new(seed);
        let policy = *dice.pick(&UpdateDelete::ALL);
        let collection = *dice.pick(&["m", "cache"]);
        let [mut lazy, mut eager] =
            [2, usize::MAX].map(|threshold| deferring(REGIONS, policy, threshold));
        for step in 1..=60_u64 {
            let (place, choice) = (dice.index(REGIONS), dice.draw());
            let [observed, expected] = [&mut lazy, &mut eager].map(|regions| {
                let result = play_step(regions, place, collection, 10 * step, choice);
                (
                    result,
                    observe(&regions.seats[place], collection, 10 * step),
                )
            });
            assert_eq!(observed, expected, "seed {seed}, step {step}");
            steps_with_slices += usize::from(has_slices(&lazy.seats[place]));
        }
        for place in 0..REGIONS {
            lazy.upkeep(place, &Upkeep::ContinueDeletes);
            assert_eq!(
                shown(&**lazy.seats[place].engine()),
                shown(&**eager.seats[place].engine()),
                "seed {seed}"
            );
        }
        check_replay(&lazy, 2);
    }
    assert!(steps_with_slices > 50, "{steps_with_slices}");
}

#[test]
fn each_command_changes_few_slots_and_concurrent_writes_survive() {
    let mut regions = with_hash();
    regions.write(1, 2, &redis("hset k 6 x new y"));
    regions.write(0, 3, &redis("del k"));
    let mut before = slots(&regions.seats[1]);
    regions.deliver(0, 1, ALL);

    let mut follower = Seat::new(Kind::Memory, &identity(1));
    follower.install(&regions.seats[1], 64 << 10);
    // The contested field is not deferred.
    for slice in 0..=20 {
        follower.restart();
        follower.set_deferred_deletes_min(THRESHOLD);
        let after = slots(&follower);
        let changed = after.difference(&before).count();
        assert!((1..=10).contains(&changed), "{changed} in step {slice}");
        before = after;
        assert_eq!(
            read(&follower, "hlen k;hget k 6;hexists k 98", 4),
            [":2\r\n", "$1\r\nx\r\n", ":0\r\n"]
        );
        assert_eq!(shown(&**follower.engine()).ledger.len(), 1);
        assert_eq!(has_slices(&follower), slice < 20);
        follower.apply(&[Command::Upkeep(Upkeep::ContinueDeletes)]);
    }
}

#[test]
fn only_a_write_to_the_deleted_key_waits_for_its_slices() {
    let mut regions = with_hash();
    regions.write(0, 2, &redis("del k"));
    assert_eq!(write(&mut regions, 0, 3, &redis("set other 1")).0, 0);
    assert_eq!(write(&mut regions, 0, 3, &redis("hset k 98 z")).0, 19);
    regions.settle();
    for seat in &regions.seats {
        assert_eq!(read(seat, "hlen k;hget k 98", 4), [":1\r\n", "$1\r\nz\r\n"]);
    }
}

#[test]
fn a_delete_that_drops_elements_overtakes_an_older_delete_without_starving_it() {
    // The older delete needs 20 steps.
    for (fields, steps, expected) in [(60, 20, [true, false]), (2000, 80, [false, true])] {
        let mut regions = with_hash();
        let sets = super::deferred_steps::object("[1]", fields);
        let add = ops(&format!(r#"{{"add":{sets}}}"#));
        regions.write(0, 2, &[intent("m", "k", add)]);
        regions.write(0, 3, &redis("del k"));
        regions.write(0, 4, &[intent("m", "k", Action::Delete)]);
        let engine = regions.seats[0].engine().clone();
        let unfinished =
            || ["cache", "m"].map(|it| deferred::exist_in(&*engine, &name(it)).unwrap());
        assert_eq!(unfinished(), [true, true]);
        for _ in 0..steps {
            regions.apply(0, Command::Upkeep(Upkeep::ContinueDeletes));
        }
        assert_eq!(unfinished(), expected, "{fields} fields");
    }
}

#[test]
fn a_fingerprint_that_was_read_during_the_slices_stays_valid() {
    let mut regions = with_hash();
    regions.write(0, 2, &redis("del k"));
    let engine = regions.seats[0].engine().clone();
    assert!(deferred::exist_in(&*engine, &name("cache")).unwrap());
    assert!(!deferred::exist_in(&*engine, &name("cach")).unwrap());
    let slots = query::slots(&*engine, &name("cache"), &key("k")).unwrap();

    regions.upkeep(0, &Upkeep::ContinueDeletes);
    assert!(!deferred::exist_in(&*engine, &name("cache")).unwrap());
    let restore = provided(
        Precondition::Matches(view::fingerprint(&slots)),
        intent("cache", "k", put(r#"{"hash": {"a": "b"}}"#)),
    );
    assert!(regions.write(0, 3, &[restore]).is_some());
}

#[test]
fn a_redis_write_replaces_an_expired_hash_without_waiting() {
    let mut regions = with_hash();
    regions.write(0, 2, &redis("pexpire k 10"));
    assert_eq!(write(&mut regions, 0, 500, &redis("hset k new 1")).0, 0);
    assert!(has_slices(&regions.seats[0]));
    assert_eq!(
        read(&regions.seats[0], "hlen k;hexists k 98", 500),
        [":1\r\n", ":0\r\n"]
    );
}

#[test]
fn a_write_to_an_expired_map_removes_one_part_in_each_command() {
    let mut regions = deferring(2, UpdateDelete::UpdateWins, THRESHOLD);
    regions.write(
        0,
        1,
        &[Intent {
            expiry: Some(Expiry::After(500)),
            ..map_fields("put", 2000)
        }],
    );
    // This proves that no renewal is on its way.
    regions.write(1, 1000, &redis("set other 1"));
    stabilize(&mut regions);
    assert_eq!(write(&mut regions, 0, 2000, &[map_fields("put", 1)]).0, 2);
    regions.settle();
    for seat in &regions.seats {
        let slots = query::slots(&**seat.engine(), &name("m"), &key("k")).unwrap();
        assert_eq!(
            slots
                .iter()
                .filter(|(path, slot)| !path.is_root() && slot.has_live_sibling())
                .count(),
            1
        );
    }
    check_replay(&regions, THRESHOLD);
}

#[test]
fn an_http_write_to_an_expired_hash_removes_one_part_in_each_command() {
    let mut regions = with_hash();
    regions.seats[0].set_bulk_deletes_min(4);
    regions.write(0, 2, &redis("pexpire k 10"));
    // This proves that no renewal is on its way.
    regions.write(1, 1000, &redis("set other 1"));
    stabilize(&mut regions);
    let replace = intent("cache", "k", put(r#"{"hash": {"a": "b"}}"#));
    assert!(write(&mut regions, 0, 2000, &[replace]).0 > 10);
    regions.settle();
    for seat in &regions.seats {
        assert_eq!(
            read(seat, "hlen k;hget k a", 2000),
            [":1\r\n", "$1\r\nb\r\n"]
        );
    }
}

#[test]
fn the_log_keeps_a_deferred_delete_and_its_tombstones_are_collected_afterwards() {
    let mut regions = with_hash();
    let dot = regions.write(0, 2, &redis("del k")).unwrap();
    regions.rest(&[0, 1]);
    for place in 0..2 {
        assert!(!regions.seats[place].region().retained().gone.covers(dot));
        regions.upkeep(place, &Upkeep::ContinueDeletes);
    }
    regions.rest(&[0, 1]);
    assert!(shown(&**regions.seats[0].engine()).slots.is_empty());
}

#[test]
fn a_state_copy_includes_the_slices() {
    let mut regions = with_hash();
    regions.set_state(0, 1, MemberState::Retired);
    regions.write(0, 2, &redis("del k"));
    regions.anew(1);
    regions.copy(0, 1, ALL, ALL);
    regions.upkeep(1, &Upkeep::Index);
    for place in 0..2 {
        assert!(has_slices(&regions.seats[place]));
        assert_eq!(read(&regions.seats[place], "dbsize", 3), [":0\r\n"]);
        regions.upkeep(place, &Upkeep::ContinueDeletes);
        assert!(!has_slices(&regions.seats[place]));
    }
    assert_eq!(
        shown(&**regions.seats[0].engine()),
        shown(&**regions.seats[1].engine())
    );
}

#[test]
fn a_page_of_a_deleted_key_has_only_its_survivors() {
    let mut regions = with_hash();
    regions.write(1, 2, &redis("hset k new y"));
    regions.write(0, 3, &redis("del k"));
    regions.deliver(0, 1, ALL);
    let (seat, root) = (&regions.seats[1], SlotName::root(&name("cache"), &key("k")));
    assert!(has_slices(seat));
    let space = Space::stored(&**seat.engine(), seat.region().catalog());
    let page = space.page_below(&root, &root.path).unwrap();
    assert_eq!(
        page.slots
            .iter()
            .filter(|(_, slot)| slot.has_live_sibling())
            .count(),
        1
    );
}

#[test]
fn a_copy_from_level_nine_removes_the_slices_of_an_interrupted_copy() {
    let mut regions = regions_with(2, Level::NINTH, UpdateDelete::UpdateWins);
    regions.set_state(0, 1, MemberState::Retired);
    regions.anew(1);
    let (mut deleting, mut orphans) = (with_hash(), atoll_store::engine::Batch::new());
    deleting.write(0, 2, &redis("del k"));
    for (family, key, value) in deleting.seats[0].everything() {
        if key.starts_with(b"deferred/") {
            orphans.put(family, &key, &value);
        }
    }
    regions.seats[1].engine().commit(&orphans).unwrap();
    assert!(has_slices(&regions.seats[1]));
    regions.copy(0, 1, ALL, ALL);
    assert!(
        !regions.seats[1]
            .everything()
            .iter()
            .any(|(_, key, _)| key.starts_with(b"deferred/"))
    );
}

#[test]
fn a_drop_discards_the_slices() {
    let mut regions = with_hash();
    regions.write(0, 2, &redis("del k"));
    assert!(has_slices(&regions.seats[0]));
    regions.write(
        0,
        3,
        &[intent(
            "cache",
            "k",
            Action::Drop {
                stays_declared: true,
            },
        )],
    );
    regions.settle();
    for seat in &regions.seats {
        assert!(
            !seat
                .everything()
                .iter()
                .any(|(_, key, _)| key.starts_with(b"deferred/"))
        );
    }
}

#[test]
fn the_first_write_after_a_restart_does_not_look_for_slices() {
    let engine = Arc::new(Counting::default());
    Region::form(&*engine, &identity(0)).unwrap();
    let mut region = Region::open(engine.clone()).unwrap().unwrap();
    for command in &with_hash().commands[0] {
        region
            .apply(std::slice::from_ref(command), Bytes::new())
            .unwrap();
    }
    region.reload().unwrap();
    let [first, second] = ["set a 1", "set b 1"].map(|line| {
        let (now, requests) = (at(2), vec![request(&redis(line))]);
        engine.reads.store(0, Ordering::Relaxed);
        region
            .apply(&[Command::Write { now, requests }], Bytes::new())
            .unwrap();
        engine.reads.load(Ordering::Relaxed)
    });
    assert_eq!(first, second);
}

pub(super) fn deferring(count: usize, policy: UpdateDelete, threshold: usize) -> Regions {
    let mut regions = regions_with(count, Level::NEWEST, policy);
    for seat in &mut regions.seats {
        seat.set_deferred_deletes_min(threshold);
    }
    regions
}

/// Two regions with the hash `k`, whose 200 fields are even numbers.
fn with_hash() -> Regions {
    let mut regions = deferring(2, UpdateDelete::UpdateWins, THRESHOLD);
    regions.write(0, 1, &redis(&format!("hset k {}", numbers(400, 1))));
    stabilize(&mut regions);
    regions
}

/// Returns the outcome of the step's write, if it has one.
fn play_step(
    regions: &mut Regions,
    place: usize,
    collection: &str,
    ms: u64,
    seed: u64,
) -> Option<Outcome> {
    let (mut dice, mut intents) = (Dice::new(seed), Vec::<Intent>::new());
    match dice.below(16) {
        0..3 => regions.deliver(
            (place + 1 + dice.index(2)) % REGIONS,
            place,
            1 + dice.index(3),
        ),
        3 => regions.settle(),
        4 => {
            regions.tell_stable(place);
            assert!((0..1000).any(|_| !expire(regions, place, ms)));
        }
        5 | 6 => drop(regions.apply(place, Command::Upkeep(Upkeep::ContinueDeletes))),
        7 | 8 => intents.push(intent(collection, "k", Action::Delete)),
        9..13 if collection == "cache" => intents = transaction(&mut dice),
        _ => intents.extend((0..=dice.below(2)).map(|_| change(&mut dice, collection))),
    }
    narrow(&mut dice, regions, &mut intents);
    (!intents.is_empty()).then(|| write(regions, place, ms, &intents).1)
}

/// Sometimes gives HTTP writes the context of a recent read.
pub(super) fn narrow(dice: &mut Dice, regions: &Regions, intents: &mut [Intent]) {
    let recent = dice.pick(&regions.written[regions.written.len().saturating_sub(4)..]);
    let context = wire::decode_entry(recent).unwrap().dependencies;
    if dice.one_in(3) && matches!(Batch::of(intents), Ok(None)) {
        for intent in intents {
            intent.context = Some(context.clone());
        }
    }
}

/// Proposes a request until it runs. Also returns how often it was skipped.
pub(super) fn write(
    regions: &mut Regions,
    place: usize,
    ms: u64,
    intents: &[Intent],
) -> (usize, Outcome) {
    let command = Command::Write {
        now: at(ms),
        requests: vec![request(intents)],
    };
    (0..1000_usize)
        .map(|skips| {
            (
                skips,
                regions.apply(place, command.clone()).outcomes.remove(0),
            )
        })
        .find(|(_, outcome)| *outcome != Outcome::Written(Vec::new()))
        .unwrap()
}

/// What clients and anti-entropy see, and the index of Mixed keys.
pub(super) fn observe(seat: &Seat, collection: &str, ms: u64) -> Vec<String> {
    let (engine, collection) = (&**seat.engine(), name(collection));
    let lens = seat.region().catalog().lens(&collection).unwrap();
    let slots = query::slots(engine, &collection, &key("k")).unwrap();
    let compared = compare::Records::read(engine, Bytes::new(), compare::END).unwrap();
    let mut index = seat.everything();
    index.retain(|(_, key, _)| key.starts_with(b"field/"));
    let mut facts = vec![
        format!("{:?}", types::answer(&lens, &slots)),
        view::fingerprint(&slots).to_string(),
        format!(
            "{:?}",
            read(seat, "dbsize;type k;hgetall k;hmget k r2 r5;zscore k 4", ms)
        ),
        format!("{:?}", shown(engine).conflicts),
        format!("{index:?}"),
        compared.decode().unwrap().digest().to_string(),
    ];
    for reverse in [false, true] {
        let bounds = PageBounds {
            limit: 10,
            bytes_max: usize::MAX,
            reverse,
            ..PageBounds::default()
        };
        for (_, slots) in kinds::page(engine, &lens, &bounds).unwrap().0 {
            facts.push(format!("{:?}", types::answer(&lens, &slots)));
        }
    }
    facts
}

/// Runs Redis commands outside apply.
fn read(seat: &Seat, lines: &str, ms: u64) -> Vec<Bytes> {
    let intents = redis(lines);
    let batch = Batch::of(&intents).unwrap().unwrap();
    let space = Space::stored(&**seat.engine(), seat.region().catalog());
    space
        .draft(&batch.scope, at(ms).millis(), |mut draft| {
            batch.run(&mut draft)
        })
        .unwrap()
}

pub(super) fn has_slices(seat: &Seat) -> bool {
    deferred::exist(&**seat.engine()).unwrap()
}

pub(super) fn slots(seat: &Seat) -> BTreeSet<(Family, Bytes, Bytes)> {
    seat.everything()
        .into_iter()
        .filter(|(family, ..)| *family == Family::State)
        .collect()
}

/// A follower with larger groups and little memory stores the same bytes.
pub(super) fn check_replay(regions: &Regions, threshold: usize) {
    let mut seat = Seat::new(Kind::Memory, &identity(0));
    seat.set_deferred_deletes_min(threshold);
    seat.set_memory(4 << 10);
    for group in regions.commands[0].chunk_by(|a, b| !a.stands_alone() && !b.stands_alone()) {
        seat.apply(group);
    }
    assert!(seat.state() == regions.seats[0].state());
}
