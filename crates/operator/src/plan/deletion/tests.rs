//! Deletions in situations that the simulation does not model.

use serde_json::{Value, json};

use super::*;
use crate::observe::Answer;
use crate::plan::scenarios::{STORE, at_rest, declared, world};

/// The Collection `pages` is deleted with `Delete`. The regions `eu` and `us` have the collection.
struct Case {
    /// The first object is the deleted one.
    objects: Vec<CollectionObject>,
    declared: Declared,
    observed: Observed,
    progress: DropProgress,
    age: Duration,
}

/// A change of the situation, and the start of the expected step.
type Row = (fn(&mut Case), &'static str);

#[test]
fn a_drop_needs_the_readable_and_only_owner_of_the_data() {
    check(
        |_| {},
        &[
            (|_| {}, "drop in eu, us"),
            (
                |case| case.objects[0].deletes_data = false,
                "skip: deletionPolicy is Retain",
            ),
            (
                |case| case.objects[0].data_type = "Set".into(),
                "skip: the data belongs to",
            ),
            (
                |case| case.objects[0].parsed = Err("typo".into()),
                "blocked: this version",
            ),
            (
                |case| case.add("pages").meta.deletion_timestamp = None,
                "skip: Collection pages also",
            ),
            (|case| case.report("eu").level = 8, "blocked: drops require"),
            (|case| case.silence("eu"), "drop in us"),
        ],
    );
}

#[test]
fn a_foreign_key_blocks_the_drop_unless_its_collection_is_dropped_first() {
    check(
        |case| case.refer("links", "pages"),
        &[
            (|_| {}, "blocked: collection links has a foreign key"),
            (
                |case| _ = case.add("links"),
                "wait: collection links has a foreign key",
            ),
            (
                |case| {
                    case.add("links");
                    case.refer("pages", "links");
                },
                "blocked: ",
            ),
        ],
    );
    check(
        |case| case.refer("pages", "pages"),
        &[(|_| {}, "drop in eu")],
    );
}

#[test]
fn the_finalizer_stays_until_every_region_that_can_return_has_the_drop() {
    const WAITS: &str = "wait: waiting for these regions to confirm the drop: us";
    let committed = |case: &mut Case| {
        case.apply_drop("eu");
        case.progress
            .requests
            .insert("eu".parse().unwrap(), DropRequest::Committed(drop_vector()));
    };
    check(
        committed,
        &[
            (|_| {}, WAITS),
            (|case| case.apply_drop("us"), "done"),
            (|case| case.objects[0].deletes_data = false, WAITS),
            (|case| case.silence("us"), WAITS),
            (
                |case| {
                    case.silence("us");
                    case.report("eu").members[1].vector = drop_vector();
                },
                "done",
            ),
            (Case::evict_us, WAITS),
            (
                |case| {
                    case.evict_us();
                    case.declared.manifest.regions.pop();
                },
                "done",
            ),
        ],
    );
}

#[test]
fn another_cluster_waits_for_the_drop_but_never_sends_one() {
    let in_second_cluster = |case: &mut Case| {
        case.declared.cluster = Some("west".into());
        case.declared.manifest.regions[0].location = parse(json!({ "cluster": "east" }));
        case.age = FOREIGN_DROP_WAIT;
    };
    check(
        in_second_cluster,
        &[
            (|_| {}, "skip: collections are dropped by"),
            (|case| case.age = Duration::ZERO, "wait: "),
            (
                |case| case.report("us").sides = parse(json!([["eu"], ["us"]])),
                "wait: ",
            ),
            (|case| case.silence("us"), "wait: "),
            (
                |case| {
                    case.apply_drop("eu");
                    case.apply_drop("us");
                },
                "done",
            ),
        ],
    );
}

#[test]
fn the_first_cluster_drops_unless_another_cluster_retains() {
    fn allow(case: &mut Case) {
        case.report("us").collections[0].deletion_policy = Some(CollectionDeletionPolicy::Delete);
    }
    check(
        Case::move_us_to_another_cluster,
        &[
            (|_| {}, "blocked: region us retains"),
            (
                |case| {
                    let report = case.report("us").clone();
                    case.observed.relayed.insert("us".parse().unwrap(), report);
                    case.silence("us");
                },
                "blocked: region us retains",
            ),
            (allow, "drop in eu, us"),
            (
                |case| {
                    allow(case);
                    case.silence("eu");
                },
                "drop in us",
            ),
            (|case| case.silence("us"), "drop in eu"),
        ],
    );
}

#[test]
fn another_cluster_can_retain_until_a_drop_is_confirmed() {
    const BLOCKED: &str = "blocked: region us retains";
    fn record(case: &mut Case, region: &str, request: DropRequest) {
        case.progress
            .requests
            .insert(region.parse().unwrap(), request);
    }
    check(
        |case| {
            case.move_us_to_another_cluster();
            record(case, "eu", DropRequest::Unknown);
        },
        &[
            (|_| {}, BLOCKED),
            (|case| record(case, "us", DropRequest::Unknown), BLOCKED),
            (|case| case.silence("eu"), BLOCKED),
            // The policy was changed to Retain and back after the failed request.
            (
                |case| record(case, "eu", DropRequest::Bounded(Vector::new())),
                BLOCKED,
            ),
            (
                |case| case.objects[0].deletes_data = false,
                "skip: deletionPolicy is Retain",
            ),
            // The region was rebuilt after the failed request.
            (|case| case.report("eu").collections.clear(), BLOCKED),
            // Only the response was lost, and the drop has replicated.
            (
                |case| {
                    case.apply_drop("eu");
                    case.apply_drop("us");
                },
                "done",
            ),
            (
                |case| {
                    record(case, "eu", DropRequest::Committed(drop_vector()));
                    case.silence("eu");
                },
                "drop in us",
            ),
        ],
    );
}

#[test]
fn all_copies_of_a_drop_share_one_idempotency_key() {
    let key = |case: &Case, region: &str| {
        case.deletion()
            .idempotency_key(&region.parse().unwrap(), &case.progress)
    };
    let mut case = Case::new();
    case.objects[0].meta.uid = Some("1".into());
    assert_eq!(key(&case, "eu"), "drop-1");
    case.progress
        .requests
        .insert("eu".parse().unwrap(), DropRequest::Committed(drop_vector()));
    assert_eq!(key(&case, "us"), "drop-1");
    // The region has the collection again after the drop.
    case.report("us").vector = drop_vector();
    assert_eq!(key(&case, "us"), "drop-1-us");
    case.move_us_to_another_cluster();
    assert_eq!(key(&case, "us"), "drop-1");
}

fn check(setup: fn(&mut Case), rows: &[Row]) {
    for (row, (change, expected)) in rows.iter().enumerate() {
        let mut case = Case::new();
        setup(&mut case);
        change(&mut case);
        let step = match case.deletion().next(&mut case.progress.clone()) {
            DeletionStep::Drop(regions) => format!(
                "drop in {}",
                Vec::from_iter(regions.iter().map(RegionName::as_str)).join(", ")
            ),
            DeletionStep::Skip(why) => format!("skip: {why}"),
            DeletionStep::Wait(why) => format!("wait: {why}"),
            DeletionStep::Blocked(why) => format!("blocked: {why}"),
            DeletionStep::Done => "done".to_owned(),
        };
        assert!(step.starts_with(expected), "row {row}: {step}");
    }
}

impl Case {
    fn new() -> Self {
        let mut case = Case {
            objects: Vec::new(),
            declared: declared(STORE),
            observed: world(&at_rest()),
            progress: DropProgress::default(),
            age: Duration::ZERO,
        };
        case.add("pages");
        for region in ["eu", "us"] {
            case.report(region).level = DROPS_FROM_LEVEL;
            case.report(region).collections =
                parse(json!([{ "name": "pages", "type": "Document" }]));
        }
        case
    }

    fn deletion(&self) -> Deletion<'_> {
        Deletion {
            object: &self.objects[0],
            siblings: &self.objects,
            declared: &self.declared,
            observed: &self.observed,
            postponed: None,
            age: self.age,
        }
    }

    fn move_us_to_another_cluster(&mut self) {
        self.declared.cluster = Some("west".into());
        self.declared.manifest.regions[1].location = parse(json!({ "cluster": "east" }));
    }

    /// Adds a Collection that is deleted with `Delete`.
    fn add(&mut self, name: &str) -> &mut CollectionObject {
        self.objects.push(CollectionObject::of(parse(json!({
            "metadata": { "name": name, "deletionTimestamp": "2026-01-01T00:00:00Z", "finalizers": [crate::names::DROP_FINALIZER] },
            "spec": { "storeRef": { "name": "shop" }, "type": "Document", "deletionPolicy": "Delete" },
        }))));
        self.objects.last_mut().unwrap()
    }

    fn answer(&mut self, region: &str) -> &mut Answer {
        &mut self
            .observed
            .regions
            .entry(region.parse().unwrap())
            .or_default()
            .answer
    }

    fn report(&mut self, region: &str) -> &mut NodeReport {
        let Answer::NodeReport(report) = self.answer(region) else {
            panic!("{region} is unreachable");
        };
        report
    }

    fn silence(&mut self, region: &str) {
        *self.answer(region) = Answer::Silent("timeout".into());
    }

    fn evict_us(&mut self) {
        self.silence("us");
        self.report("eu").members[1].state = MemberState::Retired;
    }

    fn apply_drop(&mut self, region: &str) {
        self.report(region).collections.clear();
        self.report(region).vector = drop_vector();
    }

    fn refer(&mut self, from: &str, to: &str) {
        let collections = &mut self.report("eu").collections;
        collections.retain(|other| other.name.as_str() != from);
        collections.push(parse(json!({ "name": from, "type": "Document", "fields": [{ "path": "/id", "references": to }] })));
    }
}

fn drop_vector() -> Vector {
    [("eu".to_owned(), 7)].into()
}

fn parse<T: serde::de::DeserializeOwned>(value: Value) -> T {
    serde_json::from_value(value).unwrap()
}
