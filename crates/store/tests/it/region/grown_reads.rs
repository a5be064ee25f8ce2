//! Readers of a whole key reserve its decoded and rendered size.

use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;

use atoll_core::intent::Action;
use atoll_core::slot::Version;
use atoll_core::{Level, Slot, UpdateDelete};
use atoll_store::engine::{Direction, EngineError, Family, Read, Visit};
use atoll_store::query::{PageBounds, Slots};
use atoll_store::scan::Scan;
use atoll_store::{StoreError, kinds, query};

use super::commands::{intent, key, name, ops, patch, put};
use super::large::regions_with;

const DECODED_BYTES: usize = size_of::<Slot>() + size_of::<Version>();

#[test]
fn short_elements_count_as_decoded() {
    let elements = format!("{:?}", Vec::from_iter(0..500_u32));
    let set = ops(&format!(r#"{{"add": {elements}}}"#));
    check_needs("s", &[set], 500 * DECODED_BYTES);
    let map = ops(&format!(r#"{{"add": {{"f": {elements}}}}}"#));
    check_needs("m", &[map], 500 * DECODED_BYTES);
}

#[test]
fn deleted_fields_count_as_decoded() {
    let fields = Vec::from_iter((0..500_u32).map(|n| format!(r#""f{n}": 1"#))).join(",");
    let writes = [put(&format!("{{{fields}}}")), put("{}")];
    check_needs("d", &writes, 500 * DECODED_BYTES);
}

#[test]
fn a_deleted_key_needs_no_memory_for_rendering() {
    let fields = Vec::from_iter((0..500_u32).map(|n| format!(r#""f{n}": 1"#))).join(",");
    let [present, deleted] = bytes_per_field([put(&format!("{{{fields}}}")), Action::Delete]);
    assert!(deleted + 100 <= present, "{deleted} and {present}");
}

#[test]
fn a_document_of_270_000_fields_fits_into_a_standard_node() {
    let fields = Vec::from_iter((0..500_u32).map(|n| format!(r#""f{n}": 1"#))).join(",");
    let wide = put(&format!("{{{fields}}}"));
    let [flat, nested] = bytes_per_field([wide, patch(r#"{"z": {"a": 1}}"#)]);
    assert!(
        270_000 * flat.max(nested) < 300 << 20,
        "{flat} and {nested}"
    );
}

#[test]
fn each_nested_object_counts_its_tree_node() {
    let document = |value: &str| {
        let fields = Vec::from_iter((0..500_u32).map(|n| format!(r#""f{n}": {value}"#))).join(",");
        put(&format!("{{{fields}}}"))
    };
    let [flat, nested] = bytes_per_field([document("1"), document(r#"{"a": 1}"#)]);
    assert!(2 * flat + 400 <= nested, "{flat} and {nested}");
}

#[test]
fn loaded_fields_share_their_lineage() {
    let mut regions = regions_with(1, Level::NEWEST, UpdateDelete::UpdateWins);
    regions.write(0, 1, &[intent("d", "k", put(r#"{"a": 1, "b": 2}"#))]);
    let slots = query::slots(&**regions.seats[0].engine(), &name("d"), &key("k")).unwrap();
    let lineage = |n: usize| slots[n].1.siblings[0].provenance.lineage.clone().unwrap();
    assert!(Arc::ptr_eq(&lineage(1), &lineage(2)));
}

#[test]
fn a_rejected_read_counts_all_that_it_needs() {
    let mut regions = regions_with(1, Level::NEWEST, UpdateDelete::UpdateWins);
    for (id, count) in [("a", 100_u32), ("k", 500)] {
        let fields = Vec::from_iter((0..count).map(|n| format!(r#""f{n}": 1"#))).join(",");
        regions.write(0, 1, &[intent("d", id, put(&format!("{{{fields}}}")))]);
    }
    let (seat, collection) = (&regions.seats[0], name("d"));
    let lens = seat.region().catalog().lens(&collection).unwrap();
    for (is_page, reverse) in [(false, false), (true, false), (true, true)] {
        let bounds = PageBounds {
            reverse,
            ..bounds(false)
        };
        let attempt = |limit_bytes: usize| {
            let read = Limited::new(&**seat.engine(), limit_bytes);
            let fits: bool = if is_page {
                is_served(kinds::page(&read, &lens, &bounds))
            } else {
                is_served(query::slots(&read, &collection, &key("k")))
            };
            (fits, read.most_bytes.into_inner())
        };
        let (fits, needed_bytes) = attempt(10_000);
        assert!(!fits);
        assert!(attempt(needed_bytes).0);
        // Counting backward assumes hidden versions, although loading does not.
        let quarters: usize = if reverse { 2 } else { 3 };
        assert!(!attempt(needed_bytes / 4 * quarters).0);
    }
}

#[test]
fn a_key_needs_the_same_memory_in_every_read_and_when_measured() {
    let mut regions = regions_with(1, Level::NEWEST, UpdateDelete::UpdateWins);
    let fields = Vec::from_iter((0..500_u32).map(|n| format!(r#""f{n}": 1"#))).join(",");
    regions.write(0, 1, &[intent("d", "k", put(&format!("{{{fields}}}")))]);
    let (seat, collection) = (&regions.seats[0], name("d"));
    let lens = seat.region().catalog().lens(&collection).unwrap();
    let limited = |bytes: usize| Limited::new(&**seat.engine(), bytes);
    let (large, small) = (limited(usize::MAX), limited(10_000));
    assert!(is_served(query::slots(&large, &collection, &key("k"))));
    assert!(!is_served(query::slots(&small, &collection, &key("k"))));
    let needed_bytes: usize = large.most_bytes.into_inner();
    assert_eq!(small.measured_bytes.into_inner(), needed_bytes);
    for reverse in [false, true] {
        let bounds = PageBounds {
            reverse,
            ..bounds(false)
        };
        let (exact, small) = (limited(needed_bytes), limited(10_000));
        assert!(is_served(kinds::page(&exact, &lens, &bounds)));
        assert!(!is_served(kinds::page(&small, &lens, &bounds)));
        assert_eq!(small.measured_bytes.into_inner(), needed_bytes);
    }
}

#[test]
fn long_elements_count_although_their_records_are_short() {
    let elements = Vec::from_iter((0..100_u32).map(|n| format!("{n:01000}")));
    check_needs("s", &[ops(&format!(r#"{{"add": {elements:?}}}"#))], 300_000);
}

#[test]
fn binary_values_count_as_escaped() {
    let zeros = r"\u0000".repeat(10_000);
    check_needs(
        "cache",
        &[put(&format!(r#"{{"list": ["{zeros}"]}}"#))],
        120_000,
    );
}

#[test]
fn a_page_counts_only_the_keys_that_match() {
    let mut regions = regions_with(1, Level::NEWEST, UpdateDelete::UpdateWins);
    let intents = Vec::from_iter((0..100_u32).map(|n| intent("d", &n.to_string(), put("{}"))));
    regions.write(0, 1, &intents);
    let (seat, collection) = (&regions.seats[0], name("d"));
    let lens = seat.region().catalog().lens(&collection).unwrap();
    let read = Limited::new(&**seat.engine(), 20 * DECODED_BYTES);
    for is_match in [false, true] {
        let predicate = |_: &Slots| is_match;
        let page = Scan::new(&predicate, usize::MAX).page(&read, &lens, &bounds(false));
        assert_eq!(is_served(page), !is_match);
    }
}

/// What listing a Document of 500 fields needs after each write, rounded up to 100 bytes.
fn bytes_per_field(writes: [Action; 2]) -> [usize; 2] {
    let mut regions = regions_with(2, Level::NEWEST, UpdateDelete::UpdateWins);
    writes.map(|action| {
        regions.write(0, 1, &[intent("d", "k", action)]);
        let (seat, collection) = (&regions.seats[0], name("d"));
        let lens = seat.region().catalog().lens(&collection).unwrap();
        let fits = |field_bytes: &usize| {
            let read = Limited::new(&**seat.engine(), 500 * field_bytes);
            is_served(kinds::page(&read, &lens, &bounds(false)))
        };
        (0..5000_usize).step_by(100).find(fits).unwrap()
    })
}

/// Reading the key needs more than `bytes`, and less than ten times as much. Listing its name needs less.
fn check_needs(collection: &str, writes: &[Action], bytes: usize) {
    // The second region receives nothing, so no tombstone is stable.
    let mut regions = regions_with(2, Level::NEWEST, UpdateDelete::UpdateWins);
    for action in writes {
        regions.write(0, 1, &[intent(collection, "k", action.clone())]);
    }
    let (seat, collection) = (&regions.seats[0], name(collection));
    let lens = seat.region().catalog().lens(&collection).unwrap();
    for (limit, fits) in [(bytes, false), (10 * bytes, true)] {
        let read = Limited::new(&**seat.engine(), limit);
        let slots = kinds::of(lens.spec.data_type).slots(&read, &lens, &key("k"), usize::MAX);
        assert_eq!(is_served(slots), fits);
        assert_eq!(is_served(kinds::page(&read, &lens, &bounds(false))), fits);
        assert!(is_served(kinds::page(&read, &lens, &bounds(true))));
    }
}

fn bounds(names_only: bool) -> PageBounds {
    PageBounds {
        limit: 1000,
        bytes_max: usize::MAX,
        names_only,
        ..PageBounds::default()
    }
}

fn is_served<T>(result: Result<T, StoreError>) -> bool {
    match result.err() {
        None => true,
        Some(StoreError::Engine(EngineError::OverBudget)) => false,
        Some(error) => panic!("{error}"),
    }
}

/// Grants at most `limit_bytes`, and records the largest reservation that was requested.
struct Limited<'a> {
    read: &'a dyn Read,
    limit_bytes: usize,
    most_bytes: AtomicUsize,
    measured_bytes: AtomicUsize,
}

impl<'a> Limited<'a> {
    fn new(read: &'a dyn Read, limit_bytes: usize) -> Self {
        Limited {
            read,
            limit_bytes,
            most_bytes: AtomicUsize::new(0),
            measured_bytes: AtomicUsize::new(0),
        }
    }
}

impl Read for Limited<'_> {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        self.read.get(family, key)
    }

    fn reserve_memory(&self, bytes: usize) -> Result<(), EngineError> {
        self.most_bytes.fetch_max(bytes, Ordering::Relaxed);
        if bytes > self.limit_bytes {
            return Err(EngineError::OverBudget);
        }
        Ok(())
    }

    fn reject_if_oversized(&self, measure: &dyn Fn(&dyn Read, usize) -> usize) {
        self.measured_bytes
            .store(measure(self.read, usize::MAX), Ordering::Relaxed);
    }

    fn count_rejected(&self, count: &mut dyn FnMut(&dyn Read)) {
        let counting = Limited::new(self.read, usize::MAX);
        count(&counting);
        self.most_bytes
            .fetch_max(counting.most_bytes.into_inner(), Ordering::Relaxed);
    }

    fn scan(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        direction: Direction,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        self.read.scan(family, from, to, direction, visit)
    }
}
