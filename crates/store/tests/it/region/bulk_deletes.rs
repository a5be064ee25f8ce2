//! Deleting and expiring keys in bulk gives the same values and ledger rows as doing so slot by slot.

use atoll_core::expiry::Expiry;
use atoll_core::intent::{Action, Intent};
use atoll_core::{Level, SlotWrite, Timestamp, UpdateDelete, wire};
use atoll_dice::Dice;
use atoll_store::{Command, Outcome};

use super::commands::{at, intent, ops, put, request};
use super::deferred_documents::draw_change;
use super::engines::{Kind, Seat, identity};
use super::large::{expire, regions_with, seeded_redis};
use super::regions::Regions;
use super::shown::shown;

const REGIONS: usize = 3;
const STEPS: u64 = 50;
/// Bulk thresholds.
const TINY: usize = 2;
const NEVER: usize = usize::MAX;

#[derive(Clone, Copy, PartialEq)]
enum Pace {
    /// Deliveries and garbage collection run to their end, so that each step means the same with any threshold.
    Complete,
    /// They stop early, so that writes fall between the parts of a removal.
    Interrupted,
}

#[test]
fn bulk_and_slot_by_slot_deletes_give_the_same_values_and_ledger_rows() {
    let (mut bulk_drops, mut parts, mut rows) = (0, 0, 0);
    for seed in 0..u64::from(atoll_dice::cases(180).max(60)) {
        let (bulk, observed) = play(seed, TINY, Pace::Complete);
        let (_, expected) = play(seed, NEVER, Pace::Complete);
        for (step, (observed, expected)) in observed.iter().zip(&expected).enumerate() {
            assert_eq!(observed, expected, "seed {seed}, step {step}");
        }
        for frame in &bulk.written {
            for operation in wire::decode_entry(frame).unwrap().operations {
                let is_bulk = |write: &SlotWrite| matches!(write, SlotWrite::DropElements { .. });
                bulk_drops += usize::from(operation.writes.iter().any(is_bulk));
                parts += usize::from(operation.is_partial_expiry());
            }
        }
        rows += shown(&**bulk.seats[0].engine()).ledger.len();
    }
    assert!(bulk_drops > 10 && parts > 10 && rows > 10);
}

#[test]
fn interrupted_bulk_deletes_converge_and_store_the_same_bytes_with_any_memory() {
    for seed in 0..u64::from(atoll_dice::cases(90)) {
        let (regions, _) = play(seed, TINY, Pace::Interrupted);
        let mut seat = Seat::new(Kind::Memory, &identity(0));
        seat.set_bulk_deletes_min(TINY);
        seat.set_memory(4 << 10);
        for group in regions.commands[0].chunk_by(|a, b| !a.stands_alone() && !b.stands_alone()) {
            seat.apply(group);
        }
        assert!(seat.state() == regions.seats[0].state(), "seed {seed}");
    }
}

/// Plays a history on one key, and checks that the regions converge. Also returns what was observed after each step.
fn play(seed: u64, threshold: usize, pace: Pace) -> (Regions, Vec<Vec<String>>) {
    let mut dice = Dice::new(seed);
    let mut regions = regions_with(REGIONS, Level::NEWEST, *dice.pick(&UpdateDelete::ALL));
    for seat in &mut regions.seats {
        seat.set_bulk_deletes_min(threshold);
    }
    let collection = *dice.pick(&["s", "d", "m", "m", "cache", "cache", "cache"]);
    let (mut contexts, mut observed) = (vec![regions.applied(0).clone()], Vec::new());
    for step in 1..=STEPS {
        let (place, ms) = (dice.index(REGIONS), 10 * step);
        let most = if pace == Pace::Complete {
            1000
        } else {
            1 + dice.index(3)
        };
        let mut facts = Vec::new();
        match dice.below(12) {
            0..3 => regions.deliver((place + 1 + dice.index(2)) % REGIONS, place, most),
            3 => regions.settle(),
            4 | 5 => {
                regions.tell_stable(place);
                let is_unfinished = (0..most).all(|_| expire(&mut regions, place, ms));
                assert!(!is_unfinished || pace == Pace::Interrupted, "seed {seed}");
            }
            _ => {
                let intents = if collection == "cache" && !dice.one_in(5) {
                    transaction(&mut dice)
                } else {
                    let context = dice.one_in(3).then(|| dice.pick(&contexts).clone());
                    Vec::from_iter((0..=dice.below(2)).map(|_| Intent {
                        context: context.clone(),
                        ..change(&mut dice, collection)
                    }))
                };
                let requests = vec![request(&intents)];
                let mut group = regions.apply(
                    place,
                    Command::Write {
                        now: at(ms),
                        requests,
                    },
                );
                let Outcome::Written(mut written) = group.outcomes.remove(0) else {
                    panic!("seed {seed}: not the outcome of a write");
                };
                facts.push(format!("{:?}", written.remove(0).map(|one| one.output)));
            }
        }
        contexts.push(regions.applied(place).clone());
        facts.extend(describe(&regions.seats[place]));
        observed.push(facts);
    }
    // A delivery can make its target write an objection.
    for _ in 0..REGIONS {
        regions.settle();
    }
    let first = shown(&**regions.seats[0].engine());
    for seat in &regions.seats {
        assert_eq!(
            shown(&**seat.engine()),
            first,
            "seed {seed}, threshold {threshold}"
        );
    }
    observed.push(describe(&regions.seats[0]));
    (regions, observed)
}

/// All versions, including tombstones, and all sums and ledger rows. Parts use up dots, so a write is named by its millisecond.
fn describe(seat: &Seat) -> Vec<String> {
    let (shown, mut facts) = (shown(&**seat.engine()), Vec::new());
    for (name, (versions, counter)) in shown.slots {
        for (dot, time, content, creates, partner) in versions {
            let partner = partner.map(|partner| partner.time.millis());
            let version = (dot.replica, time.millis(), content, creates, partner);
            facts.push(format!("{:?} has {version:?}", name.path));
        }
        if counter.is_live() {
            facts.push(format!("{:?} counts {}", name.path, counter.value()));
        }
    }
    for (id, row) in shown.ledger {
        let listed = shown.conflicts.iter().find(|conflict| conflict.id == id);
        let conflict = (
            [row.first, row.second].map(|side| side.time.millis()),
            (
                row.classes,
                row.creates,
                row.named_by_first,
                row.named_by_second,
            ),
            listed.map(|one| (&one.contents, one.resolved.map(Timestamp::millis))),
        );
        facts.push(format!("{:?} has the row {conflict:?}", row.at.path));
    }
    facts.sort_unstable();
    facts
}

/// Some distinct names out of a few, each in place of `#` in the pattern.
fn some(dice: &mut Dice, pattern: &str, separator: &str) -> String {
    let first = dice.below(4);
    let names = first..=first + dice.below(9);
    Vec::from_iter(names.map(|name| pattern.replace('#', &name.to_string()))).join(separator)
}

pub(super) fn change(dice: &mut Dice, collection: &str) -> Intent {
    if collection == "d" {
        return draw_change(dice);
    }
    if dice.one_in(4) {
        return intent(collection, "k", Action::Delete);
    }
    let value = format!(r#""r#": {}"#, dice.below(3));
    let (body, pattern) = match (collection, dice.below(6)) {
        ("s", 0) => (r#"{"remove": [*]}"#, "#"),
        ("s", _) => (r#"{"add": [*]}"#, "#"),
        ("m", 0) => (r#"{"remove": ["s"], "add": {"s": [*]}}"#, "#"),
        ("m", 1 | 2) => (r#"{"add": {"s": [*]}}"#, "#"),
        ("m", 3) => (r#"{"increment": {*}}"#, r#""c#": 1"#),
        ("m", _) => (r#"{"put": {*}}"#, value.as_str()),
        (_, 0..3) => (r#"{"set": [*]}"#, "#"),
        _ => (r#"{"hash": {*}}"#, value.as_str()),
    };
    let body = body.replace('*', &some(dice, pattern, ","));
    let action = if collection == "cache" {
        put(&body)
    } else {
        ops(&body)
    };
    Intent {
        expiry: dice.one_in(2).then(|| Expiry::After(dice.between(10, 90))),
        ..intent(collection, "k", action)
    }
}

/// Ends with reads, whose replies show the key's index.
pub(super) fn transaction(dice: &mut Dice) -> Vec<Intent> {
    let delete = if dice.one_in(2) { "del k;" } else { "" };
    let value = dice.below(3);
    let write = match dice.below(10) {
        0 => some(dice, "xadd k * f #", ";"),
        1 | 2 => format!("rpush k {}", some(dice, "#", " ")),
        3 => format!("sadd k {}", some(dice, "#", " ")),
        // A member with a long name is stored as a value.
        4 => format!("sadd k {value:01100} {}", some(dice, "#", " ")),
        5 => format!("hset k {}", some(dice, &format!("r# {value}"), " ")),
        6 => some(dice, "hincrby k r# 1", ";"),
        7 => format!("zadd k {}", some(dice, &format!("{value} #"), " ")),
        8 => format!("set k {value}"),
        _ => "lpop k".to_owned(),
    };
    let expiry = if dice.one_in(3) { "pexpire k 60;" } else { "" };
    let reads = "dbsize;llen k;lrange k 0 -1;scard k;smembers k;hgetall k;zcard k;xlen k";
    seeded_redis(&format!("{delete}{write};{expiry}{reads}"), dice.draw())
}
