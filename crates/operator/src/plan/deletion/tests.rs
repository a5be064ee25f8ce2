//! Deletions in situations that the simulation does not model.

use serde_json::{Value, json};

use super::clusters::{CONSENT_FROM_LEVEL, CONSENT_WAIT};
use super::*;
use crate::observe::Answer;
use crate::plan::scenarios::{STORE, at_rest, declared, declared_in, settings, world};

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
fn any_cluster_drops_but_only_with_the_consent_of_all() {
    check(
        Case::delete_in_both_clusters,
        &[
            (|_| {}, "drop in us"),
            (|case| case.consent("us", false), "consent true in us"),
            (
                |case| case.objects[0].deletes_data = false,
                "consent false in us",
            ),
            (
                |case| case.consent("eu", false),
                "skip: other clusters still",
            ),
            (
                |case| {
                    case.consent("eu", false);
                    case.age = Duration::ZERO;
                },
                "wait: other clusters still",
            ),
            (
                |case| case.report("eu").newest_level = 9,
                "blocked: cannot tell",
            ),
            (
                |case| case.silence("eu"),
                "wait: waiting for these regions to report",
            ),
            (
                |case| {
                    let report = case.report("eu").clone();
                    case.observed.relayed.insert("eu".parse().unwrap(), report);
                    case.silence("eu");
                },
                "drop in us",
            ),
        ],
    );
}

#[test]
fn the_drop_of_another_cluster_is_awaited_and_not_repeated() {
    const WAITS: &str = "wait: waiting for these regions to confirm the drop: us";
    check(
        |case| {
            case.delete_in_both_clusters();
            case.apply_drop("eu");
        },
        &[
            (|_| {}, WAITS),
            (|case| case.apply_drop("us"), "done"),
            // The other cluster has recreated the collection.
            (
                |case| case.consent("eu", false),
                "skip: other clusters still",
            ),
            // Both clusters have dropped, and only this cluster's drop has replicated.
            (
                |case| {
                    let own = Vector::from([("us".to_owned(), 3)]);
                    case.report("eu").vector.extend(own.clone());
                    case.report("us").vector.extend(own.clone());
                    case.report("us").collections.clear();
                    case.progress
                        .requests
                        .insert("us".parse().unwrap(), DropRequest::Committed(own));
                },
                WAITS,
            ),
        ],
    );
}

#[test]
fn an_existing_object_gives_no_consent() {
    let text = STORE
        .replace("{ name: us }", "{ name: us, location: { cluster: west } }")
        .replace("replicas: 3", "replicas: 3, location: { cluster: east }")
        + "---\napiVersion: atoll.dev/v1alpha1\nkind: Collection\nmetadata: { name: pages }\n\
           spec: { storeRef: { name: shop }, type: Set, deletionPolicy: Delete }\n";
    let mut settings = settings();
    settings.cluster = Some("east".to_owned());
    assert!(!clusters::shows_consent(
        &declared_in(&text, &settings).collections[0]
    ));
}

fn check(setup: fn(&mut Case), rows: &[Row]) {
    for (row, (change, expected)) in rows.iter().enumerate() {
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
        setup(&mut case);
        change(&mut case);
        let deletion = Deletion {
            object: &case.objects[0],
            siblings: &case.objects,
            declared: &case.declared,
            observed: &case.observed,
            postponed: None,
            age: case.age,
        };
        let step = match deletion.next(&mut case.progress) {
            DeletionStep::Drop(regions) => format!(
                "drop in {}",
                Vec::from_iter(regions.iter().map(RegionName::as_str)).join(", ")
            ),
            DeletionStep::Consent(regions, consents) => {
                format!("consent {consents} in {}", regions[0])
            }
            DeletionStep::Skip(why) => format!("skip: {why}"),
            DeletionStep::Wait(why) => format!("wait: {why}"),
            DeletionStep::Blocked(why) => format!("blocked: {why}"),
            DeletionStep::Done => "done".to_owned(),
        };
        assert!(step.starts_with(expected), "row {row}: {step}");
    }
}

impl Case {
    /// Adds a Collection that is deleted with `Delete`.
    fn add(&mut self, name: &str) -> &mut CollectionObject {
        self.objects.push(CollectionObject::of(parse(json!({
            "metadata": { "name": name, "deletionTimestamp": "2026-01-01T00:00:00Z", "finalizers": [crate::names::DROP_FINALIZER] },
            "spec": { "storeRef": { "name": "shop" }, "type": "Document", "deletionPolicy": "Delete" },
        }))));
        self.objects.last_mut().unwrap()
    }

    /// This cluster runs `us`, and another cluster runs the first region.
    fn delete_in_both_clusters(&mut self) {
        self.declared.cluster = Some("west".into());
        self.declared.manifest.regions[0].location = parse(json!({ "cluster": "east" }));
        self.age = CONSENT_WAIT;
        for region in ["eu", "us"] {
            self.report(region).newest_level = CONSENT_FROM_LEVEL;
            self.consent(region, true);
        }
    }

    fn consent(&mut self, region: &str, consents: bool) {
        let policy = consents.then_some("Delete");
        self.report(region).collections =
            parse(json!([{ "name": "pages", "type": "Document", "deletionPolicy": policy }]));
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
