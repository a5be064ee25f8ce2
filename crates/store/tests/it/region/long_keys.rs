//! Pages of very many long keys end early, and lose no key.

use std::collections::BTreeSet;

use atoll_core::intent::Rejection;
use atoll_core::{Allowance, Level, UpdateDelete};
use atoll_store::query::PageBounds;
use atoll_store::{Command, Outcome, dry_run, kinds};

use super::commands::{at, intent, name, put, request};
use super::large::{redis, regions_with};
use super::redis_clients::Pair;

#[test]
fn a_count_of_long_keys_takes_several_pages() {
    let mut regions = regions_with(1, Level::NEWEST, UpdateDelete::UpdateWins);
    let keys = Vec::from_iter((0..35_000).map(|n| format!("{n:01024}")));
    for part in keys.chunks(5000) {
        let writes = Vec::from_iter(part.iter().map(|key| intent("d", key, put("{}"))));
        regions.write(0, 1, &writes).unwrap();
    }
    let seat = &regions.seats[0];
    let lens = seat.region().catalog().lens(&name("d")).unwrap();
    let mut bounds = PageBounds {
        limit: 100_000,
        bytes_max: usize::MAX,
        names_only: true,
        ..PageBounds::default()
    };
    let (first, next) = kinds::page(&**seat.engine(), &lens, &bounds).unwrap();
    bounds.start = next.unwrap().as_bytes().to_vec().into();
    let (second, next) = kinds::page(&**seat.engine(), &lens, &bounds).unwrap();
    assert_eq!(next, None);
    let listed = first.iter().chain(&second).map(|(key, _)| key.as_str());
    assert!(listed.eq(&keys));
}

#[test]
fn a_scan_ends_its_page_early_only_if_the_keys_are_long() {
    for (length, expected_pages) in [(8, 1), (1000, 2)] {
        let mut pair = Pair::among(1, None);
        let keys = Vec::from_iter((0..12_000).map(|n| format!("{n:0length$}")));
        for part in keys.chunks(2000) {
            pair.run(0, 1, &format!("MSET {} v", part.join(" v ")));
        }
        let (mut cursor, mut found) = ("0".to_owned(), BTreeSet::new());
        for page in 1..=expected_pages {
            let reply = pair.read(0, 2, &format!("SCAN {cursor} COUNT 100000"));
            let mut words = reply.split(' ').map(str::to_owned);
            cursor = words.next().unwrap();
            assert!(words.all(|key| found.insert(key)));
            assert_eq!(cursor == "0", page == expected_pages);
        }
        assert!(found.iter().eq(&keys));
    }
}

#[test]
fn a_scan_in_a_level_nine_transaction_keeps_its_whole_page_and_counts_the_memory() {
    for (level, is_whole) in [(Level::NINTH, true), (Level::NEWEST, false)] {
        let mut regions = regions_with(1, level, UpdateDelete::UpdateWins);
        let keys = Vec::from_iter((0..12_000).map(|n| format!("{n:01000}")));
        for part in keys.chunks(2000) {
            let line = format!("mset {} v", part.join(" v "));
            regions.write(0, 1, &redis(&line)).unwrap();
        }
        let filtered = redis("set a 1;scan 0 match x count 100000");
        let region = regions.seats[0].region();
        let check = |mib| {
            let (read, now_ms) = (&**region.engine(), at(2).millis());
            dry_run::check(read, region.catalog(), &filtered, now_ms, Allowance(mib))
        };
        assert_eq!(matches!(check(4), Err(Rejection::NeedsMemory(_))), is_whole);
        assert_eq!(check(16), Ok(()));

        let command = Command::Write {
            now: at(2),
            requests: vec![request(&redis("set a 1;scan 0 count 100000"))],
        };
        let Outcome::Written(mut written) = regions.apply(0, command).outcomes.remove(0) else {
            panic!("not a write");
        };
        let replies = written.remove(0).unwrap().output.into_replies();
        let reply = str::from_utf8(&replies[1]).unwrap();
        let is_last_page = reply.starts_with("*2\r\n$1\r\n0\r\n*12001\r\n");
        assert_eq!(is_last_page, is_whole, "{}", &reply[..40]);
    }
}
