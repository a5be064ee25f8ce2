//! Entries and keys that exceed apply's memory.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;

use atoll_core::expiry::{Expires, Expiry};
use atoll_core::intent::{Action, Intent, PARTS_MAX, Precondition, Rejection};
use atoll_core::types::mixed::{self, Batch, Call, Protocol, Scope};
use atoll_core::{DataType, Level, Policy, UpdateDelete};
use atoll_store::engine::{self, Family};
use atoll_store::records::expiry;
use atoll_store::{Command, Outcome, Region, Request, Upkeep};

use super::commands::{at, configure, intent, name, ops, provided, put, request, spec};
use super::engines::{Kind, Seat, count, identity};
use super::regions::Regions;
use super::shown::shown;

fn two_regions(level: Level) -> Regions {
    regions_with(2, level, UpdateDelete::UpdateWins)
}

pub(super) fn regions_with(count: usize, level: Level, update_delete: UpdateDelete) -> Regions {
    let mut regions = Regions::at_level_three(count);
    regions.apply(0, Command::Level { now: at(0), level });
    regions.settle();
    let specs = [
        ("cache", DataType::Mixed),
        ("d", DataType::Document),
        ("s", DataType::Set),
        ("m", DataType::Map),
    ]
    .map(|(name, data_type)| spec(name, data_type, Policy::LastWriterWins, update_delete));
    for place in 0..count {
        regions.apply(place, configure(specs.to_vec()));
    }
    regions
}

/// Semicolons separate the commands of a transaction.
pub(super) fn redis(lines: &str) -> Vec<Intent> {
    seeded_redis(lines, 1)
}

pub(super) fn seeded_redis(lines: &str, seed: u64) -> Vec<Intent> {
    let call = |line: &str| {
        let mut words = line.split(' ').map(|word| Bytes::from(word.to_owned()));
        Call {
            command: mixed::Command::named(&words.next().unwrap()).unwrap(),
            arguments: words.collect(),
            seed,
        }
    };
    let batch = Batch {
        scope: Arc::new(Scope {
            database: name("cache"),
            prefixes: BTreeMap::new(),
        }),
        calls: lines.split(';').map(call).collect(),
        watched: Vec::new(),
        protocol: Protocol::Resp2,
    };
    batch.intents()
}

pub(super) fn numbers(count: usize, width: usize) -> String {
    Vec::from_iter((0..count).map(|n| format!("{n:0width$}"))).join(" ")
}

fn document(key: &str, fields: usize, value: usize) -> Intent {
    let fields = Vec::from_iter((0..fields).map(|n| format!(r#""f{n}": {value}"#)));
    intent("d", key, put(&format!("{{{}}}", fields.join(","))))
}

pub(super) fn map_fields(operation: &str, fields: usize) -> Intent {
    let fields = Vec::from_iter((0..fields).map(|n| format!(r#""{n:01000}": 1"#)));
    intent(
        "m",
        "k",
        ops(&format!(r#"{{"{operation}": {{{}}}}}"#, fields.join(","))),
    )
}

fn set_elements(count: usize) -> Intent {
    let elements = numbers(count, 1).replace(' ', ",");
    intent("s", "k", ops(&format!(r#"{{"add": [{elements}]}}"#)))
}

pub(super) fn stabilize(regions: &mut Regions) {
    regions.settle();
    for place in 0..2 {
        regions.tell_stable(place);
    }
}

/// Runs one command of garbage collection on all keys whose expiry this region has set. Returns whether work remains.
pub(super) fn expire(regions: &mut Regions, place: usize, ms: u64) -> bool {
    let until = Expires {
        at: u64::MAX,
        origin: identity(place).replica,
    };
    let due = expiry::due(&**regions.seats[place].engine(), until, b"").unwrap();
    let group = regions.apply(place, Command::Upkeep(Upkeep::Expire { now: at(ms), due }));
    matches!(group.outcomes[0], Outcome::Unfinished)
}

/// The number of slots below a root that have a version or a live counter.
pub(super) fn elements_left(seat: &Seat) -> usize {
    let slots = shown(&**seat.engine()).slots.into_iter();
    slots
        .filter(|(name, (versions, counter))| {
            !name.path.is_root() && (!versions.is_empty() || counter.is_live())
        })
        .count()
}

/// Replays each region's commands with little memory, and compares all bytes.
pub(super) fn check_replay(regions: &Regions, kind: Kind, memory_bytes: usize) {
    for (place, commands) in regions.commands.iter().enumerate() {
        let mut seat = Seat::new(kind, &identity(place));
        seat.set_memory(memory_bytes);
        for group in commands.chunk_by(|a, b| !a.stands_alone() && !b.stands_alone()) {
            seat.apply(group);
        }
        assert!(
            seat.state() == regions.seats[place].state(),
            "r{place} on {kind:?}"
        );
    }
}

#[test]
fn large_entries_store_the_same_bytes_with_any_memory() {
    for (level, kind) in [(Level::NINTH, Kind::Memory), (Level::NEWEST, Kind::Rocks)] {
        let mut regions = two_regions(level);
        for place in 0..2 {
            regions.write(
                place,
                1,
                &[document("a", 600, place), document("b", 600, place)],
            );
        }
        regions.write(0, 2, &redis(&format!("hset h {}", numbers(1200, 300))));
        regions.settle();
        let rejected = [
            document("a", 900, 7),
            provided(Precondition::Absent, document("b", 1, 7)),
        ];
        let repeated = [document("a", 600, 8), document("a", 300, 9)];
        let requests = vec![
            request(&redis("del h")),
            request(&rejected),
            request(&repeated),
        ];
        let outcome = regions
            .apply(
                0,
                Command::Write {
                    now: at(3),
                    requests,
                },
            )
            .outcomes
            .remove(0);
        assert!(
            matches!(outcome, Outcome::Written(all) if matches!(all[..], [Ok(_), Err(_), Ok(_)]))
        );
        regions.settle();
        check_replay(&regions, kind, 128 << 10);
    }
}

#[test]
fn deleting_a_large_list_or_set_is_a_small_entry_that_spares_concurrent_writes() {
    for (add, length, elements) in [
        ("rpush", "llen", numbers(1500, 2000)),
        ("sadd", "scard", numbers(12_000, 1)),
    ] {
        let mut regions = two_regions(Level::BULK_DELETES);
        regions.write(0, 1, &redis(&format!("{add} k {elements}")));
        regions.settle();
        regions.write(1, 2, &redis(&format!("{add} k concurrent")));
        regions.write(0, 3, &redis("del k"));
        assert!(regions.written.last().unwrap().len() < 200);
        regions.settle();
        check_replay(&regions, Kind::Memory, 256 << 10);
        for seat in &mut regions.seats {
            assert_eq!(elements_left(seat), 1);
            assert!(
                count(&**seat.engine(), Family::Meta) < 50,
                "the index rows are gone"
            );
            let written = seat.write(4, &redis(&format!("{length} k"))).unwrap();
            assert_eq!(written.output.replies()[0], ":1\r\n");
        }
    }
}

#[test]
fn a_document_can_have_exactly_the_most_fields() {
    let is_accepted = |level, fields| {
        two_regions(level).seats[0]
            .write(1, &[document("k", fields, 0)])
            .is_ok()
    };
    assert!(is_accepted(Level::EXACT_LIMITS, PARTS_MAX));
    assert!(!is_accepted(Level::EXACT_LIMITS, PARTS_MAX + 1));
    assert!(!is_accepted(Level::NINTH, PARTS_MAX));
}

#[test]
fn inserting_in_bulk_stores_the_same_bytes_among_existing_slots() {
    let mut regions = two_regions(Level::NEWEST);
    regions.write(1, 1, &redis("sadd k 5 50 500;zadd z 9 501"));
    regions.write(0, 1, &redis("sadd k 7 70 700;zadd z 9 701"));
    for command in ["sadd k", "zadd z", "rpush l"] {
        regions.write(0, 2, &redis(&format!("{command} {}", numbers(1500, 1))));
    }
    regions.write(0, 3, &[set_elements(300), set_elements(900)]);
    regions.settle();
    // With the default memory, none of these writes spills, so none is inserted in bulk.
    check_replay(&regions, Kind::Memory, 4 << 10);
}

#[test]
fn deleting_a_large_list_does_not_read_its_elements() {
    let mut regions = two_regions(Level::BULK_DELETES);
    regions.write(0, 1, &redis(&format!("rpush k {}", numbers(1500, 1))));
    regions.settle();
    regions.write(1, 2, &redis("rpush k concurrent"));
    for seat in &regions.seats {
        let mut slots = seat.everything();
        slots.retain(|(family, ..)| *family == Family::State);
        let mut unreadable = engine::Batch::new();
        unreadable.put(Family::State, &slots[1200].1, b"not a slot");
        seat.engine().commit(&unreadable).unwrap();
    }
    regions.write(0, 3, &redis("del k"));
    regions.settle();
    assert!(regions.seats.iter().all(|seat| elements_left(seat) == 1));
}

#[test]
fn a_bulk_delete_spares_survivors_between_more_runs_than_it_has_ranges() {
    let mut regions = two_regions(Level::BULK_DELETES);
    for seat in &mut regions.seats {
        seat.set_bulk_deletes_min(2);
    }
    regions.write(0, 1, &redis(&format!("sadd k {}", numbers(500, 3))));
    regions.settle();
    let again = Vec::from_iter((0..100).map(|n| format!("{:03}", 5 * n))).join(" ");
    regions.write(1, 2, &redis(&format!("srem k {again};sadd k {again}")));
    regions.write(0, 2, &redis("del k"));
    regions.settle();
    assert!(regions.seats.iter().all(|seat| elements_left(seat) == 100));
}

#[test]
fn an_update_that_races_the_delete_of_a_large_hash_gets_its_ledger_row() {
    let mut regions = two_regions(Level::BULK_DELETES);
    regions.write(0, 1, &redis(&format!("hset k {}", numbers(1000, 1000))));
    stabilize(&mut regions);
    regions.write(1, 2, &redis(&format!("hset k {:01000} x", 6)));
    regions.write(0, 2, &redis("del k"));
    regions.settle();
    let [first, second] = [0, 1].map(|place: usize| shown(&**regions.seats[place].engine()));
    assert_eq!(first.ledger.len(), 1);
    assert!(first == second);
    let written = regions.seats[1].write(3, &redis("hlen k")).unwrap();
    assert_eq!(written.output.replies()[0], ":1\r\n");
}

#[test]
fn a_bulk_delete_removes_every_copy_of_a_retried_addition() {
    let mut regions = two_regions(Level::NEWEST);
    regions.seats[0].set_bulk_deletes_min(2);
    for place in 0..2 {
        let requests = vec![Request {
            idempotency: "a".parse().ok(),
            ..request(&[set_elements(5)])
        }];
        regions.apply(
            place,
            Command::Write {
                now: at(1),
                requests,
            },
        );
    }
    regions.write(0, 2, &[intent("s", "k", Action::Delete)]);
    // In this direction the delete arrives after both copies.
    regions.deliver(0, 1, usize::MAX);
    assert_eq!(elements_left(&regions.seats[1]), 0);
}

#[test]
fn an_expired_key_of_many_counters_or_values_is_removed_with_small_entries() {
    for (operation, is_rewritten) in [("increment", false), ("increment", true), ("put", false)] {
        let mut regions = two_regions(Level::BULK_DELETES);
        let fill = Intent {
            expiry: Some(Expiry::After(500)),
            ..map_fields(operation, 2000)
        };
        regions.write(0, 1, &[fill]);
        stabilize(&mut regions);
        regions.written.clear();
        if is_rewritten {
            let write = map_fields(operation, 1);
            let failing = provided(Precondition::Present, document("absent", 1, 0));
            let requests = vec![request(&[write.clone(), failing])];
            regions.apply(
                0,
                Command::Write {
                    now: at(20_000),
                    requests,
                },
            );
            assert_eq!(
                elements_left(&regions.seats[0]),
                2000,
                "a rejected write removes nothing"
            );
            regions.write(0, 20_000, &[write]);
        } else {
            let unfinished = (0..10).take_while(|_| expire(&mut regions, 0, 20_000));
            assert_eq!(unfinished.count(), 2);
        }
        assert!(regions.written.iter().all(|frame| frame.len() < 1 << 20));
        regions.settle();
        for place in 0..2 {
            regions.upkeep(place, &Upkeep::ContinueDeletes);
            assert_eq!(
                elements_left(&regions.seats[place]),
                usize::from(is_rewritten)
            );
        }
        check_replay(&regions, Kind::Memory, 1 << 20);
    }
}

#[test]
fn a_redis_write_stops_once_its_values_cannot_fit_into_an_entry() {
    let mut regions = two_regions(Level::EXACT_LIMITS);
    let bitmaps = Vec::from_iter((0..7).map(|key| format!("setbit {key} 60000000 1"))).join(";");
    let written = regions.seats[0].write(1, &redis(&format!("{bitmaps};del 0 1 2 3 4 5 6")));
    assert!(matches!(written, Err(Rejection::TooLarge(_))));
}

#[test]
fn large_replies_end_a_command_and_split_a_group() {
    for (level, expected) in [(Level::NINTH, 4_usize), (Level::BOUNDED_COMMANDS, 1)] {
        let mut regions = two_regions(level);
        let seat = &mut regions.seats[0];
        seat.write(1, &redis("setrange long 6000000 x")).unwrap();
        let command = Command::Write {
            now: at(2),
            requests: vec![request(&redis("get long;incr runs")); 4],
        };
        let mut region = Region::open(Arc::clone(seat.engine())).unwrap().unwrap();
        let group = [&command; 4];
        assert!(
            region
                .apply_if_replies_fit(&group, Bytes::new())
                .unwrap()
                .is_none()
        );

        let alone = region.apply_if_replies_fit(&[&command], Bytes::new());
        let mut outcomes = alone.unwrap().unwrap().outcomes;
        outcomes.extend(region.apply(&group[..2], Bytes::new()).unwrap().outcomes);
        for (index, outcome) in outcomes.into_iter().enumerate() {
            let Outcome::Written(mut written) = outcome else {
                panic!("the command is a write");
            };
            assert_eq!(written.len(), expected);
            let replies = written.pop().unwrap().unwrap().output.into_replies();
            assert_eq!(replies[1], format!(":{}\r\n", (index + 1) * expected));
        }
    }
}

#[test]
fn a_backlog_of_counted_deletes_stores_the_same_bytes_with_little_memory() {
    let mut regions = two_regions(Level::DELETED_FIELDS);
    for key in ["a", "b", "c", "d"] {
        regions.write(0, 1, &[document(key, 600, 0)]);
        regions.write(0, 2, &[intent("d", key, Action::Delete)]);
    }
    regions.settle();
    let last = atoll_core::wire::decode_entry(regions.written.last().unwrap()).unwrap();
    assert!(last.operations[0].merging.counts_deletes);
    check_replay(&regions, Kind::Memory, 64 << 10);
}

/// The numbers belong to the level: nodes of two versions must end a command at the same request.
#[test]
fn short_requests_on_large_keys_end_a_command_alike_with_any_memory() {
    let rejected = vec![provided(Precondition::Absent, document("a", 1, 0))];
    for (intents, expected) in [
        (redis("setbit bits 7 1"), 3_usize),
        (rejected, 131),
        (redis("incr small"), 200),
    ] {
        let mut regions = two_regions(Level::BOUNDED_COMMANDS);
        regions.write(0, 1, &redis("setrange bits 900000 x"));
        regions.write(0, 1, &[document("a", 1000, 0)]);
        for _ in 0..2 {
            let requests = vec![request(&intents); 200];
            let group = regions.apply(
                0,
                Command::Write {
                    now: at(2),
                    requests,
                },
            );
            let Outcome::Written(written) = &group.outcomes[0] else {
                panic!("the command is a write");
            };
            assert_eq!(written.len(), expected);
        }
        check_replay(&regions, Kind::Memory, 64 << 10);
    }
}

#[test]
fn many_conflicts_are_counted_once_with_any_memory() {
    let mut regions = two_regions(Level::NEWEST);
    let siblings = spec(
        "d",
        DataType::Document,
        Policy::KeepSiblings,
        UpdateDelete::UpdateWins,
    );
    for place in 0..2 {
        regions.apply(place, configure(vec![siblings.clone()]));
        regions.write(place, 1, &[document("a", 1500, place)]);
    }
    regions.settle();
    regions.write(0, 2, &[document("a", 1500, 7)]);
    for memory_bytes in [64 << 10, 64 << 20] {
        let mut seat = Seat::new(Kind::Memory, &identity(0));
        seat.set_memory(memory_bytes);
        let (mut created, mut resolved) = (0, 0);
        for group in regions.commands[0].chunks(1) {
            let conflicts = seat.apply(group).conflicts;
            created += conflicts.ids().unwrap().len();
            resolved += conflicts.resolved.values().sum::<u64>();
        }
        assert_eq!((created, resolved), (1500, 1500));
        assert!(seat.state() == regions.seats[0].state());
    }
}

#[test]
fn a_delete_retracts_a_large_retried_write_alike_with_any_memory() {
    for write in [set_elements(2500), map_fields("increment", 100)] {
        let mut regions = two_regions(Level::NEWEST);
        for place in 0..2 {
            let requests = vec![Request {
                idempotency: "a".parse().ok(),
                ..request(std::slice::from_ref(&write))
            }];
            regions.apply(
                place,
                Command::Write {
                    now: at(1),
                    requests,
                },
            );
        }
        regions.write(
            0,
            2,
            &[intent(write.collection.as_str(), "k", Action::Delete)],
        );
        regions.settle();
        assert!(regions.seats.iter().all(|seat| elements_left(seat) == 0));
        check_replay(&regions, Kind::Memory, 64 << 10);
    }
}

#[test]
fn deleting_many_values_or_counters_in_one_pass_stores_what_single_writes_store() {
    let (pairs, map_delete) = (numbers(2400, 1), vec![intent("m", "k", Action::Delete)]);
    let of_map = |operation: &str| {
        [
            vec![map_fields(operation, 1200)],
            vec![map_fields(operation, 1)],
            map_delete.clone(),
        ]
    };
    for [fill, concurrent, delete] in [
        [
            format!("hset k {pairs};hincrby k 8 1").as_str(),
            "hset k 6 x",
            "del k",
        ]
        .map(redis),
        [format!("zadd k {pairs}").as_str(), "zincrby k 1 7", "del k"].map(redis),
        of_map("put"),
        of_map("increment"),
    ] {
        let mut regions = two_regions(Level::BULK_DELETES);
        // This region writes each slot separately, and its replay does not.
        regions.seats[1].set_bulk_deletes_min(usize::MAX);
        regions.write(0, 1, &fill);
        stabilize(&mut regions);
        regions.write(1, 2, &concurrent);
        regions.write(0, 3, &delete);
        regions.settle();
        assert!(shown(&**regions.seats[0].engine()) == shown(&**regions.seats[1].engine()));
        check_replay(&regions, Kind::Memory, 256 << 10);
    }
}

#[test]
fn a_rejected_batch_undoes_its_delete_of_many_values() {
    let mut regions = two_regions(Level::BULK_DELETES);
    regions.write(0, 1, &[map_fields("put", 1200)]);
    let before = regions.seats[0].state();
    let batch = [
        intent("m", "k", Action::Delete),
        provided(Precondition::Present, document("absent", 1, 0)),
    ];
    assert!(regions.seats[0].write(2, &batch).is_err());
    assert!(regions.seats[0].state() == before);
}

#[test]
fn a_delete_finds_all_fields_among_many_deleted_ones() {
    let mut regions = two_regions(Level::BULK_DELETES);
    let pairs = Vec::from_iter((0..5500).map(|n| format!("{n:04} v"))).join(" ");
    let deleted = (0..5500)
        .filter(|n| n % 50 >= 10)
        .map(|n| format!("{n:04}"));
    regions.write(0, 1, &redis(&format!("hset k {pairs}")));
    regions.write(
        0,
        2,
        &redis(&format!("hdel k {}", Vec::from_iter(deleted).join(" "))),
    );
    regions.write(0, 3, &redis("del k"));
    let delete = atoll_core::wire::decode_entry(regions.written.last().unwrap()).unwrap();
    let writes = delete.operations[0].writes.iter();
    assert_eq!(writes.filter(|write| !write.path().is_root()).count(), 1100);
    regions.settle();
    check_replay(&regions, Kind::Memory, 256 << 10);
    for seat in &mut regions.seats {
        let written = seat.write(4, &redis("hlen k")).unwrap();
        assert_eq!(written.output.replies()[0], ":0\r\n");
    }
}

#[test]
fn a_backlog_of_short_entries_on_large_keys_ends_a_command_alike_with_any_memory() {
    for (level, expected) in [(Level::NINTH, 0_usize), (Level::BOUNDED_COMMANDS, 2)] {
        let mut regions = two_regions(level);
        for key in ["a", "b", "c"] {
            regions.write(0, 1, &redis(&format!("setrange {key} 6000000 x")));
        }
        regions.settle();
        for line in ["del a", "del b", "del c", "incr small", "incr small"] {
            regions.write(0, 2, &redis(line));
        }
        let frames = Vec::from_iter(regions.lacking(0, 1).into_iter().map(|one| one.frame));
        assert_eq!(regions.send(0, 1, frames.clone()).skipped, expected);
        assert_eq!(regions.lacking(0, 1).len(), expected);
        check_replay(&regions, Kind::Memory, 64 << 10);

        assert_eq!(regions.send(0, 1, frames).applied, expected);
        assert!(regions.lacking(0, 1).is_empty());
    }
}
