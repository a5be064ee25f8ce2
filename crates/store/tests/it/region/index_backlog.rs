//! Index rows that move in the background, and lookups over long arrays.

use std::ops::Bound;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;

use atoll_core::intent::{Action, Intent, Precondition};
use atoll_core::scalar::Scalar;
use atoll_core::selector::{IndexRanges, Projection};
use atoll_core::{Key, Level, UpdateDelete};
use atoll_dice::Dice;
use atoll_store::engine::{Budgeted, Direction, EngineError, Family, Read, Visit};
use atoll_store::lookup::{Lookup, Matches, Repeats};
use atoll_store::query::{self, Slots};
use atoll_store::records::backlog;
use atoll_store::scan::Scan;
use atoll_store::{Command, Upkeep};

use super::commands::{at, configure, having_seen, intent, name, patch, provided, put, request};
use super::engines::{Kind, Seat, identity};
use super::index_rows::{add_index, document, rows};
use super::large::{check_replay, regions_with};
use super::regions::Regions;

fn indexed(count: usize, level: Level) -> Regions {
    let mut regions = regions_with(count, level, UpdateDelete::UpdateWins);
    (0..count).for_each(|place| add_index(&mut regions, place));
    regions
}

fn each_key(count: usize, action: &Action) -> Vec<Intent> {
    Vec::from_iter((0..count).map(|n| intent("d", &format!("k{n:03}"), action.clone())))
}

fn has_backlog(seat: &Seat) -> bool {
    backlog::exists(&**seat.engine()).unwrap()
}

/// The keys of each page. With `filtered`, a page fetches rows several times.
fn pages(seat: &Seat, read: &dyn Read, mut lookup: Lookup, filtered: bool) -> Vec<Vec<Key>> {
    let catalog = seat.region().catalog();
    let lens = catalog.lens(&name("d")).unwrap();
    let index = catalog.indexes.iter().find(|it| it.collection == name("d"));
    let (index, mut pages) = (index.unwrap(), Vec::new());
    for _ in 0..10_000 {
        let has_n = |slots: &Slots| slots.len() > 2;
        let page = if filtered {
            lookup.scan(read, &lens, index, &Scan::new(&has_n, 7))
        } else {
            lookup.read(read, &lens, index)
        };
        let page = page.unwrap();
        pages.push(Vec::from_iter(page.keys.into_iter().map(|(key, _)| key)));
        lookup.start = page.next;
        if lookup.start.is_none() {
            return pages;
        }
    }
    panic!("the lookup does not end");
}

/// The first page of all rows, and the bytes of slots that it scanned.
fn first_page(seat: &Seat, repeats: Repeats, bytes_max: usize, is_match: bool) -> (Matches, usize) {
    let catalog = seat.region().catalog();
    let lens = catalog.lens(&name("d")).unwrap();
    let index = catalog.indexes.iter().find(|it| it.collection == name("d"));
    let lookup = Lookup {
        limit: 10_000,
        bytes_max: Some(bytes_max),
        repeats,
        ..Lookup::default()
    };
    let (read, predicate) = (Counting::new(&**seat.engine()), |_: &Slots| is_match);
    let page = lookup.scan(&read, &lens, index.unwrap(), &Scan::new(&predicate, 10_000));
    (page.unwrap(), read.scanned_slot_bytes.into_inner())
}

fn tag(number: usize) -> IndexRanges {
    IndexRanges::equal(&Scalar::new(number.into()).unwrap())
}

#[test]
fn no_command_moves_many_rows_of_a_batch() {
    let mut regions = indexed(1, Level::INDEX_BACKLOG);
    regions.write(0, 1, &each_key(120, &put(&document(0..1000, 0))));
    regions.upkeep(0, &Upkeep::ContinueBacklog);
    let before = rows(&regions.seats[0]);
    assert_eq!(before.len(), 120_000);

    regions.write(0, 2, &each_key(120, &patch(r#"{"n": 1}"#)));
    let seat = &regions.seats[0];
    let mut unchanged = rows(seat);
    unchanged.retain(|row| before.binary_search_by_key(&&row.1, |it| &it.1).is_ok());
    assert!(unchanged.len() > 60_000);
    assert!(backlog::exists_in(&**seat.engine(), &name("d")).unwrap());
    assert!(!backlog::exists_in(&**seat.engine(), &name("m")).unwrap());
    // No outdated row shortens a page.
    let lookup = Lookup {
        ranges: tag(999),
        limit: 120,
        ..Lookup::default()
    };
    let found = pages(seat, &**seat.engine(), lookup, false);
    assert_eq!(Vec::from_iter(found.iter().map(Vec::len)), [120]);
    let all = Lookup {
        limit: 50_000,
        ..Lookup::default()
    };
    assert_eq!(
        pages(seat, &**seat.engine(), all, false).concat().len(),
        120_000
    );

    assert!(regions.upkeep(0, &Upkeep::ContinueBacklog) >= 4);
    assert!(!has_backlog(&regions.seats[0]));
    assert_eq!(rows(&regions.seats[0]).len(), 120_000);
    check_replay(&regions, Kind::Memory, 4 << 20);
}

#[test]
fn very_many_outdated_rows_only_shorten_a_page() {
    let mut regions = indexed(1, Level::INDEX_BACKLOG);
    regions.write(0, 1, &each_key(301, &put(&document(0..1000, 0))));
    regions.upkeep(0, &Upkeep::ContinueBacklog);
    regions.seats[0].set_immediate_index_work_max(0);
    let mut intents = each_key(300, &Action::Delete);
    intents.push(intent("d", "k300", patch(r#"{"tags": [0, 840, 5000]}"#)));
    regions.write(0, 2, &intents);
    let seat = &regions.seats[0];
    let lookup = Lookup {
        limit: 10_000,
        bytes_max: Some(usize::MAX),
        ..Lookup::default()
    };
    let found = pages(seat, &**seat.engine(), lookup, false);
    assert_eq!((found.len(), found.concat().len()), (2, 3));
}

#[test]
fn patches_of_one_very_long_array_share_a_record() {
    let mut regions = indexed(1, Level::INDEX_BACKLOG);
    regions.write(0, 1, &each_key(1, &put(&document(0..140_000, 0))));
    for n in 1..20 {
        regions.write(0, 2, &each_key(1, &patch(&format!(r#"{{"n": {n}}}"#))));
    }
    assert_eq!(rows(&regions.seats[0]).len(), 1);
    regions.upkeep(0, &Upkeep::ContinueBacklog);
    assert_eq!(rows(&regions.seats[0]).len(), 140_000);
}

#[test]
fn no_step_moves_many_rows_of_concurrent_versions() {
    let mut regions = indexed(2, Level::INDEX_BACKLOG);
    regions.write(0, 1, &each_key(1, &put(&document(0..1, 0))));
    regions.settle();
    let old = regions.applied(0).clone();
    regions.write(0, 2, &each_key(1, &patch(&document(0..10_000, 0))));
    for n in 1..20 {
        let change = intent("d", "k000", patch(&format!(r#"{{"n": {n}}}"#)));
        regions.write(1, 3, &[having_seen(old.clone(), change)]);
    }
    regions.settle();
    for place in 0..2 {
        let mut count = rows(&regions.seats[place]).len();
        assert!(count < 130_000);
        while has_backlog(&regions.seats[place]) {
            regions.apply(place, Command::Upkeep(Upkeep::ContinueBacklog));
            let before = std::mem::replace(&mut count, rows(&regions.seats[place]).len());
            assert!((1..70_000).contains(&(count - before)));
        }
        // Null is a further value of `n`.
        assert_eq!(count, 21 * 10_000);
    }
}

#[test]
fn a_build_takes_a_step_for_each_few_long_arrays() {
    for (level, steps) in [(Level::NINTH, 1..=1), (Level::INDEX_BACKLOG, 3..=9)] {
        let mut regions = regions_with(1, level, UpdateDelete::UpdateWins);
        regions.write(0, 1, &each_key(100, &put(&document(0..1000, 0))));
        let before = regions.commands[0].len();
        add_index(&mut regions, 0);
        assert!(steps.contains(&(regions.commands[0].len() - before - 1)));
        assert_eq!(rows(&regions.seats[0]).len(), 100_000);
    }
}

#[test]
fn a_backlog_starts_at_level_ten_and_has_a_fixed_format() {
    for level in [Level::NINTH, Level::INDEX_BACKLOG] {
        let mut regions = indexed(1, level);
        regions.write(0, 1, &each_key(2, &put(&document(7..8, 0))));
        regions.seats[0].set_immediate_index_work_max(0);
        regions.write(0, 2, &each_key(2, &Action::Delete));
        let mut records = regions.seats[0].everything();
        records.retain(|(_, key, _)| key.starts_with(b"backlog/") || key.ends_with(b"bk000"));
        let text = |bytes: &Bytes| bytes.escape_ascii().to_string();
        let records = Vec::from_iter(records.iter().map(|it| [text(&it.1), text(&it.2)]));
        let index = r"field/d\x00tags\x00\xff\x01\x00\xff\x00\xffn\x00\xff\x01\x00\x01";
        let pending = concat!(
            r"\x01\n\'\n\x0e\t\x00\x00\x01ps1\x8f\x01\x1a\x03[7]\x12\x15\x04\x80",
            r"\x00\xff\x00\xff\x00\xff\x00\xff\x00\xff\x00\xff\x00\xff\x80\x00\xff\x00\x01",
        );
        let mut expected = vec![
            [format!("backlog/{index}"), String::new()],
            [format!("{index}bk000"), pending.to_owned()],
        ];
        expected.retain(|_| level == Level::INDEX_BACKLOG);
        assert_eq!(records, expected);
    }
}

/// The second region gets the same entries, and never has a backlog.
#[test]
fn a_backlog_changes_no_lookup_and_leaves_the_same_rows() {
    let mut compared = 0;
    for seed in 0..150 {
        let mut dice = Dice::new(seed);
        let mut regions = indexed(2, Level::INDEX_BACKLOG);
        let work_max = [0, 2500, 6000][dice.index(3)];
        regions.seats[0].set_immediate_index_work_max(work_max);
        let old = regions.applied(0).clone();
        for ms in 1..25 {
            let mut intents = Vec::from_iter((0..=dice.index(6)).map(|_| change(&mut dice)));
            match dice.index(12) {
                0 => intents[0] = having_seen(old.clone(), intents[0].clone()),
                1 => {
                    let missing = intent("d", "missing", Action::Delete);
                    intents.push(provided(Precondition::Present, missing));
                }
                2 => rebuild(&mut regions, &mut dice),
                3..8 => drop(regions.apply(0, Command::Upkeep(Upkeep::ContinueBacklog))),
                _ => {}
            }
            let (now, requests) = (at(ms), vec![request(&intents)]);
            regions.apply(dice.index(2), Command::Write { now, requests });
            if dice.index(2) == 0 && !regions.seats[0].region().catalog().needs_indexing() {
                regions.settle();
                compared += usize::from(has_backlog(&regions.seats[0]));
                compare_lookups(&regions, &mut dice, seed);
            }
        }
        regions.settle();
        let mut replica = Seat::new(Kind::Memory, &identity(0));
        replica.set_memory(4 << 10);
        replica.set_immediate_index_work_max(work_max);
        for group in regions.commands[0].chunk_by(|a, b| !a.stands_alone() && !b.stands_alone()) {
            replica.apply(group);
        }
        assert!(replica.state() == regions.seats[0].state(), "seed {seed}");
        assert!(rows(&replica) == rows(&regions.seats[0]), "seed {seed}");
        regions.upkeep(0, &Upkeep::Index);
        regions.upkeep(0, &Upkeep::ContinueBacklog);
        assert!(!has_backlog(&regions.seats[0]), "seed {seed}");
        assert!(
            rows(&regions.seats[0]) == rows(&regions.seats[1]),
            "seed {seed}"
        );
    }
    assert!(compared > 500);
}

fn change(dice: &mut Dice) -> Intent {
    let key = format!("{}{}", ["a", "b"][dice.index(2)], dice.index(4));
    let (first, n) = (dice.index(4), dice.index(3));
    let tags = first..first + dice.index(4);
    let action = match dice.index(5) {
        0 => Action::Delete,
        1 => patch(&format!(r#"{{"n": {n}}}"#)),
        2 => put(&format!(r#"{{"tags": {:?}}}"#, Vec::from_iter(tags))),
        _ => put(&document(tags, n)),
    };
    intent("d", &key, action)
}

/// Removes the first region's index, and starts to build it again.
fn rebuild(regions: &mut Regions, dice: &mut Dice) {
    let indexed = regions.seats[0].region().catalog().collections[&name("d")].clone();
    let mut plain = indexed.clone();
    plain.rules.fields.clear();
    regions.apply(0, configure(vec![plain]));
    if dice.index(2) == 0 {
        regions.upkeep(0, &Upkeep::Index);
        regions.upkeep(0, &Upkeep::ContinueBacklog);
        assert!(!has_backlog(&regions.seats[0]));
    }
    regions.apply(0, configure(vec![indexed]));
}

fn compare_lookups(regions: &Regions, dice: &mut Dice, seed: u64) {
    let filtered = dice.index(3) == 0;
    let lookup = Lookup {
        ranges: [IndexRanges::default(), tag(dice.index(6))][dice.index(2)].clone(),
        reverse: dice.index(2) == 0,
        limit: 1 + dice.index(9),
        bytes_max: (filtered || dice.index(2) == 0).then_some(1 << 20),
        under: (dice.index(3) == 0).then(|| vec!["b".to_owned()]),
        ..Lookup::default()
    };
    let [with, without] = [&regions.seats[0], &regions.seats[1]]
        .map(|seat| pages(seat, &**seat.engine(), lookup.clone(), filtered).concat());
    assert_eq!(with, without, "seed {seed}: {lookup:?}");
}

#[test]
fn a_build_completes_the_rows_of_keys_that_are_in_the_backlog() {
    let mut regions = regions_with(2, Level::INDEX_BACKLOG, UpdateDelete::UpdateWins);
    // The first step of the build does not get past this key.
    let fields = Vec::from_iter((0..5000).map(|n| format!(r#""f{n}": 1"#))).join(",");
    regions.write(0, 1, &[intent("d", "a", put(&format!("{{{fields}}}")))]);
    let old = regions.applied(0).clone();
    regions.write(0, 1, &each_key(9, &put(&document(0..4, 0))));
    regions.settle();
    add_index(&mut regions, 1);
    let indexed = regions.seats[1].region().catalog().collections[&name("d")].clone();
    regions.apply(0, configure(vec![indexed]));
    assert!(regions.seats[0].region().catalog().needs_indexing());
    // Siblings, so that the rows from before the index stay.
    let add_tags = |count: usize, text: &str| {
        let intents = each_key(count, &patch(&format!(r#"{{"tags": {text}}}"#)));
        Vec::from_iter(intents.into_iter().map(|one| having_seen(old.clone(), one)))
    };
    regions.write(0, 2, &add_tags(9, "[1, 2, 5]"));
    regions.seats[0].set_immediate_index_work_max(0);
    regions.write(0, 3, &add_tags(6, "[2, 6]"));
    regions.apply(0, Command::Upkeep(Upkeep::ContinueBacklog));
    regions.upkeep(0, &Upkeep::Index);
    regions.write(
        0,
        4,
        &[
            intent("d", "k001", Action::Delete),
            intent("d", "k008", Action::Delete),
        ],
    );
    regions.settle();
    regions.upkeep(0, &Upkeep::ContinueBacklog);
    assert!(rows(&regions.seats[0]) == rows(&regions.seats[1]));
}

#[test]
fn a_page_reads_a_long_array_once() {
    let mut regions = indexed(1, Level::NEWEST);
    regions.write(0, 1, &each_key(2, &put(&document(0..5000, 0))));
    let seat = &regions.seats[0];
    let read = Counting::new(&**seat.engine());
    let lookup = Lookup {
        limit: 10_000,
        ..Lookup::default()
    };
    let found = pages(seat, &read, lookup, false).concat();
    let names = Vec::from_iter(found.iter().map(Key::as_str));
    assert!(names == ["k000", "k001"].repeat(5000));
    assert!(read.gets.into_inner() < 20);
}

#[test]
fn a_page_with_fields_or_a_filter_reads_interleaved_arrays_once() {
    let mut regions = indexed(1, Level::NEWEST);
    let text: String = document(0..3000, 0);
    regions.write(0, 1, &each_key(3, &put(&text)));
    let seat = &regions.seats[0];
    let fields = Repeats::Fields(Projection::parse("n").unwrap());
    // Each Document has three slots: the root, `n` and `tags`.
    for (repeats, repeated_slots) in [(fields, 2_usize), (Repeats::KeyOnly, 0)] {
        let (page, scanned_bytes) = first_page(seat, repeats, 8 << 20, true);
        assert!(scanned_bytes < 6 * text.len(), "{scanned_bytes}");
        let names = Vec::from_iter(page.keys.iter().map(|(key, _)| key.as_str()));
        assert!(names == ["k000", "k001", "k002"].repeat(3000));
        let slots = Vec::from_iter(page.keys.iter().map(|(_, slots)| slots.len()));
        assert_eq!(slots[..3], [3, 3, 3]);
        assert!(slots[3..].iter().all(|count| *count == repeated_slots));
    }
    let (rejected, scanned_bytes) = first_page(seat, Repeats::Whole, 8 << 20, false);
    assert!(rejected.keys.is_empty() && rejected.next.is_none());
    assert!(scanned_bytes < 6 * text.len(), "{scanned_bytes}");
}

#[test]
fn a_page_limits_the_bytes_that_it_reads_and_those_that_it_repeats() {
    let mut regions = indexed(1, Level::NEWEST);
    regions.write(0, 1, &each_key(1, &put(&document(0..3000, 0))));
    let (page, _) = first_page(&regions.seats[0], Repeats::Whole, 100_000, true);
    let item_bytes: usize = query::size_of(&page.keys[0].1);
    assert_eq!(page.keys.len(), 100_000 / item_bytes + 1);
    assert!(page.keys.iter().all(|(_, slots)| slots.len() == 3));
    // A Document above the limit still decides all of its rows, but no other one is read.
    let (page, _) = first_page(&regions.seats[0], Repeats::KeyOnly, 100, true);
    assert_eq!(page.keys.len(), 3000);
    regions.write(0, 2, &[intent("d", "z", put(&document(9..10, 0)))]);
    let (page, _) = first_page(&regions.seats[0], Repeats::KeyOnly, 100, true);
    assert!(page.keys.len() == 10 && page.next.is_some());
}

#[test]
fn a_page_reserves_each_repeated_value_and_a_rejected_page_counts_each_key_once() {
    let mut regions = indexed(1, Level::NEWEST);
    regions.write(0, 1, &each_key(3, &put(&document(0..3000, 0))));
    let (seat, catalog) = (&regions.seats[0], regions.seats[0].region().catalog());
    let lens = catalog.lens(&name("d")).unwrap();
    let index = catalog.indexes.iter().find(|it| it.collection == name("d"));
    let lookup = Lookup {
        limit: 120,
        bytes_max: Some(8 << 20),
        ..Lookup::default()
    };
    let mut read = Counting::new(&**seat.engine());
    let page = lookup.read(&read, &lens, index.unwrap()).unwrap();
    let repeated_bytes: usize = page.keys[3..].iter().map(|it| query::size_of(&it.1)).sum();
    assert!(read.kept_bytes.load(Ordering::Relaxed) > 4 * repeated_bytes);
    let is_short = |lookup: &Lookup| {
        let work = |read: &dyn Read| lookup.read(read, &lens, index.unwrap()).is_ok();
        Budgeted::attempt(&**seat.engine(), None, work).is_some()
    };
    let keys_only = Lookup {
        repeats: Repeats::KeyOnly,
        ..lookup.clone()
    };
    assert!(is_short(&keys_only) && !is_short(&lookup));

    read.rejects_slots = true;
    assert!(lookup.read(&read, &lens, index.unwrap()).is_err());
    assert_eq!(read.recounts.into_inner(), 3);
}

#[test]
fn a_page_ends_early_if_many_siblings_repeat_a_long_name() {
    let mut regions = indexed(1, Level::NEWEST);
    regions.write(0, 1, &each_key(1, &put(&document(0..3000, 0))));
    let (old, long) = (regions.applied(0).clone(), "f".repeat(2000));
    for value in 2..18 {
        let action = patch(&format!(r#"{{"{long}": {value}}}"#));
        let sibling = having_seen(old.clone(), intent("d", "k000", action));
        regions.write(0, value, &[sibling]);
    }
    let fields = Repeats::Fields(Projection::parse(&long).unwrap());
    let (page, _) = first_page(&regions.seats[0], fields, 8 << 20, true);
    assert!(page.keys.len() < 1000 && page.next.is_some());
}

#[test]
fn the_first_item_of_a_key_has_all_slots_after_rows_of_a_losing_sibling() {
    let mut regions = indexed(1, Level::NEWEST);
    regions.write(0, 1, &each_key(1, &put(&document(0..1, 0))));
    let old = regions.applied(0).clone();
    for (ms, text) in [(2, r#"{"tags": [1, 2]}"#), (3, r#"{"tags": [3, 4]}"#)] {
        let sibling = having_seen(old.clone(), intent("d", "k000", patch(text)));
        regions.write(0, ms, &[sibling]);
    }
    let (page, _) = first_page(&regions.seats[0], Repeats::KeyOnly, 8 << 20, true);
    let slots = Vec::from_iter(page.keys.iter().map(|(_, slots)| slots.len()));
    assert_eq!(slots, [3, 0]);
}

#[test]
fn a_page_reserves_memory_for_each_row_as_it_grows() {
    for work_max in [0, usize::MAX / 2] {
        let mut regions = indexed(1, Level::INDEX_BACKLOG);
        regions.seats[0].set_immediate_index_work_max(work_max);
        let long = intent("d", &"k".repeat(1024), put(&document(0..1000, 0)));
        regions.write(0, 1, &[long]);
        let seat = &regions.seats[0];
        let read = Counting::new(&**seat.engine());
        let lookup = Lookup {
            limit: 1000,
            ..Lookup::default()
        };
        assert_eq!(pages(seat, &read, lookup, false).concat().len(), 1000);
        let copies = 1 + usize::from(has_backlog(seat));
        assert!(read.kept_bytes.into_inner() > copies * 1000 * 1280);
        assert!(read.largest_bytes.into_inner() < 2000);
    }
}

#[test]
fn a_page_of_very_many_long_rows_ends_early() {
    let mut regions = indexed(1, Level::INDEX_BACKLOG);
    let long = ["a", "b"].map(|letter| letter.repeat(1024));
    let write = |key: &str| [intent("d", key, put(&document(0..30_000, 0)))];
    regions.write(0, 1, &write(&long[0]));
    regions.upkeep(0, &Upkeep::ContinueBacklog);
    regions.seats[0].set_immediate_index_work_max(0);
    regions.write(0, 2, &write(&long[1]));
    let seat = &regions.seats[0];
    assert!(has_backlog(seat));
    for (reverse, [first, second]) in [(false, [0, 1]), (true, [1, 0])] {
        let lookup = Lookup {
            limit: 100_000,
            reverse,
            ..Lookup::default()
        };
        let read = Counting::new(&**seat.engine());
        let found = pages(seat, &read, lookup, false);
        assert_eq!(found.len(), 3);
        assert!(read.kept_bytes.into_inner() < 3 * (65 << 20));
        let expected = [&long[first], &long[second]].repeat(30_000);
        assert!(found.iter().flatten().map(Key::as_str).eq(expected));
    }
}

/// Counts point reads, scanned slots and reservations.
struct Counting<'a> {
    read: &'a dyn Read,
    gets: AtomicUsize,
    scanned_slot_bytes: AtomicUsize,
    kept_bytes: AtomicUsize,
    largest_bytes: AtomicUsize,
    rejects_slots: bool,
    recounts: AtomicUsize,
}

impl<'a> Counting<'a> {
    fn new(read: &'a dyn Read) -> Self {
        let [gets, scanned_slot_bytes, kept_bytes, largest_bytes] = [0; 4].map(AtomicUsize::new);
        Counting {
            read,
            gets,
            scanned_slot_bytes,
            kept_bytes,
            largest_bytes,
            rejects_slots: false,
            recounts: AtomicUsize::new(0),
        }
    }
}

impl Read for Counting<'_> {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        self.gets.fetch_add(1, Ordering::Relaxed);
        self.read.get(family, key)
    }

    fn count_rejected(&self, _: &mut dyn FnMut(&dyn Read)) {
        self.recounts.fetch_add(1, Ordering::Relaxed);
    }

    fn keep_memory(&self, bytes: usize) -> Result<(), EngineError> {
        self.kept_bytes.fetch_add(bytes, Ordering::Relaxed);
        self.largest_bytes.fetch_max(bytes, Ordering::Relaxed);
        Ok(())
    }

    fn scan(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        direction: Direction,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        if self.rejects_slots && family == Family::State {
            return Err(EngineError::OverBudget);
        }
        let mut count = |key: &[u8], value: &[u8]| {
            if family == Family::State {
                self.scanned_slot_bytes
                    .fetch_add(value.len(), Ordering::Relaxed);
            }
            visit(key, value)
        };
        self.read.scan(family, from, to, direction, &mut count)
    }
}
