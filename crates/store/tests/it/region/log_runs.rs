//! The log's index finds every entry of a run, whatever was spilled or truncated.

use atoll_core::{Level, VersionVector};
use atoll_store::engine::Family;
use atoll_store::log::LogReader;
use atoll_store::{Command, Upkeep};

use super::commands::{at, intent, put, request};
use super::engines::{Kind, Seat, count, identity};
use super::regions::Regions;

const ENTRIES: usize = 300;

/// Two regions whose logs hold the entries of one command.
fn after_one_command(level: Level) -> Regions {
    let mut regions = Regions::announced(2);
    regions.apply(0, Command::Level { now: at(1), level });
    regions.rest(&[0, 1]);
    let requests = (0..ENTRIES)
        .map(|number| request(&[intent("r", &number.to_string(), put("1"))]))
        .collect();
    regions.apply(
        0,
        Command::Write {
            now: at(2),
            requests,
        },
    );
    regions.settle();
    regions
}

#[test]
fn a_record_covers_up_to_256_local_or_replicated_entries() {
    for (level, records) in [(Level::NINTH, ENTRIES), (Level::LOG_RUNS, 2)] {
        let regions = after_one_command(level);
        for (place, seat) in regions.seats.iter().enumerate() {
            assert_eq!(count(&**seat.engine(), Family::Log), records);
            let mut small = Seat::new(Kind::Memory, &identity(place));
            small.spill_from(4);
            for command in regions.commands[place].chunks(1) {
                small.apply(command);
            }
            assert!(small.everything() == seat.everything());
        }
    }
}

#[test]
fn truncation_within_a_run_keeps_the_later_entries() {
    let mut regions = after_one_command(Level::LOG_RUNS);
    regions.tell_stable(0);
    let (arrivals, mut on_disk) = (regions.log(0), Seat::new(Kind::Rocks, &identity(0)));
    for dropped in [1_usize, 255, 256, 257, ENTRIES] {
        let mut old = VersionVector::new();
        old.raise(arrivals[dropped - 1].dot);
        regions.upkeep(
            0,
            &Upkeep::Truncate {
                now: at(3),
                old,
                bytes_max: u64::MAX,
            },
        );
        on_disk.install(&regions.seats[0], 1 << 20);
        for seat in [&regions.seats[0], &on_disk] {
            let log = LogReader::new(seat.engine().clone());
            let mut seen = seat.region().retained().gone.clone();
            for arrival in &arrivals[..dropped] {
                assert_eq!(log.entry(arrival.dot), Ok(None));
            }
            for arrival in &arrivals[dropped..] {
                assert_eq!(log.entry(arrival.dot), Ok(Some(arrival.clone())));
                assert_eq!(log.start_for(&seen), Ok(arrival.index));
                seen.raise(arrival.dot);
            }
        }
    }
    assert_eq!(count(&**on_disk.engine(), Family::Log), 0);
}
