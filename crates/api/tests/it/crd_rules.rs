//! Every rule of the custom resource definitions refuses what it is for, and nothing that is right.
//!
//! Caught: a rule taken out of the table, and `>=` turned into `<=` in the one about volumes.
#![cfg(feature = "k8s")]
#![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]

use std::collections::BTreeMap;
use std::sync::LazyLock;

use kube_cel::{CompiledSchema, ValidationErrors, Validator, compile_schema};
use serde_json::{Value, json};

use atoll_api::manifest::{GeoStoreSpec, crds, declare_store};

fn schema(kind: &str) -> Value {
    let crd = crds()
        .into_iter()
        .find(|crd| crd.spec.names.kind == kind)
        .unwrap();
    let version = crd.spec.versions.into_iter().next().unwrap();
    serde_json::to_value(version.schema.unwrap().open_api_v3_schema.unwrap()).unwrap()
}

fn compiled(kind: &str) -> &'static CompiledSchema {
    static ALL: LazyLock<BTreeMap<String, CompiledSchema>> = LazyLock::new(|| {
        let kinds = crds().into_iter().map(|crd| crd.spec.names.kind);
        kinds
            .map(|kind| (kind.clone(), compile_schema(&schema(&kind))))
            .collect()
    });
    &ALL[kind]
}

/// What the rules say to an object that replaces `old`.
fn said(kind: &str, object: &Value, old: Option<&Value>) -> Vec<String> {
    let told = Validator::new().validate_compiled(compiled(kind), object, old);
    let errors = told.err().map(ValidationErrors::into_vec);
    let messages = errors.into_iter().flatten().map(|error| error.message);
    messages.collect()
}

fn store() -> Value {
    json!({
        "apiVersion": "atoll.dev/v1alpha1", "kind": "GeoStore", "metadata": { "name": "shop" },
        "spec": {
            "topology": { "type": "AllToAll" },
            "regions": [{ "name": "eu" }, { "name": "us" }, { "name": "ap" }],
        },
    })
}

fn collection() -> Value {
    json!({
        "apiVersion": "atoll.dev/v1alpha1", "kind": "Collection", "metadata": { "name": "pages" },
        "spec": { "storeRef": { "name": "shop" }, "type": "Register" },
    })
}

/// An object with a value put at a place, such as `/spec/topology`.
fn with(mut object: Value, changes: &[(&str, Value)]) -> Value {
    for (pointer, value) in changes {
        let (parent, name) = pointer.rsplit_once('/').unwrap();
        object.pointer_mut(parent).unwrap()[name] = value.clone();
    }
    object
}

/// One rule: what it says, to what, and after what.
struct Case {
    says: &'static str,
    object: Value,
    old: Option<Value>,
}

fn case(says: &'static str, object: Value) -> Case {
    let old = None;
    Case { says, object, old }
}

fn after(says: &'static str, old: Value, object: Value) -> Case {
    let old = Some(old);
    Case { says, object, old }
}

fn store_cases() -> Vec<Case> {
    let topology = |value: Value| with(store(), &[("/spec/topology", value)]);
    let storage = |value: Value| with(store(), &[("/spec/template", json!({ "storage": value }))]);
    let storage_there = |value: Value| {
        let regions = json!([{ "name": "eu", "template": { "storage": value } }]);
        with(store(), &[("/spec/regions", regions)])
    };
    let labels = json!({ "podLabels": { "atoll.dev/store": "mine" } });
    let tls = |value: Value| with(store(), &[("/spec/tls", value)]);
    let small = "a volume cannot shrink";
    let class = "the storage class of a volume is immutable";
    let ours = "the label prefixes atoll.dev/";
    let url = "s3://backups/shop";
    vec![
        case(
            "access.closed requires",
            with(
                tls(json!({ "mode": "Plain" })),
                &[("/spec/access", json!({ "closed": true }))],
            ),
        ),
        case(
            "backup.region is not",
            with(
                store(),
                &[("/spec/backup", json!({ "to": url, "region": "sa" }))],
            ),
        ),
        case(
            "backup.to is the same archive",
            with(
                store(),
                &[
                    ("/spec/backup", json!({ "to": url })),
                    ("/spec/restoreFrom", json!({ "url": url })),
                ],
            ),
        ),
        case(
            "restoreFrom has both",
            with(
                store(),
                &[(
                    "/spec/restoreFrom",
                    json!({ "url": url, "at": "2026-01-02T03:04:05Z", "backup": "a" }),
                )],
            ),
        ),
        case(
            "invalid store name",
            with(store(), &[("/metadata/name", json!("9shop"))]),
        ),
        case(
            "the store name and a region name together exceed",
            with(
                store(),
                &[
                    ("/metadata/name", json!("s".repeat(40))),
                    ("/spec/regions/0/name", json!("europe")),
                ],
            ),
        ),
        case(
            "every region is ReadOnly",
            with(
                store(),
                &[(
                    "/spec/regions",
                    json!([{ "name": "eu", "role": "ReadOnly" }]),
                )],
            ),
        ),
        case(
            "topology.order contains an unknown region",
            topology(json!({ "type": "Ring", "order": ["eu", "us", "ap", "sa"] })),
        ),
        case(
            "topology.order omits a region",
            topology(json!({ "type": "Ring", "order": ["eu", "us"] })),
        ),
        case(
            "topology.hub is not in regions",
            topology(json!({ "type": "Star", "hub": "sa" })),
        ),
        case(
            "topology.links contains an unknown region",
            topology(json!({ "type": "Custom", "links": [
                { "from": "eu", "to": "us" }, { "from": "us", "to": "ap" }, { "from": "ap", "to": "eu" }, { "from": "ap", "to": "sa" },
            ] })),
        ),
        case(
            "a Ring needs at least 3",
            with(
                store(),
                &[
                    ("/spec/topology/type", json!("Ring")),
                    ("/spec/regions/2/role", json!("ReadOnly")),
                ],
            ),
        ),
        case(
            "a Custom topology requires links",
            topology(json!({ "type": "Custom" })),
        ),
        case(
            "topology.links leaves a region disconnected",
            topology(
                json!({ "type": "Custom", "links": [{ "from": "eu", "to": "us" }, { "from": "us", "to": "eu" }] }),
            ),
        ),
        case(
            "updateStrategy.canary is not in regions",
            with(
                store(),
                &[("/spec/updateStrategy", json!({ "canary": "sa" }))],
            ),
        ),
        after(
            "storeId is immutable",
            store(),
            with(store(), &[("/spec/storeId", json!("00000000000000ff"))]),
        ),
        after(
            "tls.mode is immutable",
            store(),
            with(store(), &[("/spec/tls", json!({ "mode": "Plain" }))]),
        ),
        case(
            "location.endpoint or endpoints has the wrong scheme",
            with(
                store(),
                &[(
                    "/spec/regions/0/location",
                    json!({ "cluster": "west", "endpoint": "http://eu:7400" }),
                )],
            ),
        ),
        case(
            "location.endpoint or endpoints has the wrong scheme",
            with(
                store(),
                &[
                    ("/spec/tls", json!({ "mode": "Plain" })),
                    (
                        "/spec/regions/0/location",
                        json!({ "cluster": "west", "endpoints": ["http://eu:7400", "https://eu:7401"] }),
                    ),
                ],
            ),
        ),
        case(
            "tls.mode Plain uses no certificates",
            tls(json!({ "mode": "Plain", "caRevision": 1 })),
        ),
        case(
            "plain HTTP clients cannot present a certificate",
            tls(json!({ "clients": "Plain", "clientCaSecretRef": { "name": "people" } })),
        ),
        case(
            "caRevision only rotates a CA that the operator generated",
            tls(json!({ "caRevision": 1, "caSecretRef": { "name": "mine" } })),
        ),
        case(
            "certificateLifetime is too short for renewal",
            tls(json!({ "certificateLifetime": "59m" })),
        ),
        case("a Star needs a hub", topology(json!({ "type": "Star" }))),
        case(
            "failoverAfter below 1s",
            topology(json!({ "type": "AllToAll", "failoverAfter": "999ms" })),
        ),
        case(
            "a region is linked to itself",
            topology(json!({ "type": "Custom", "links": [
                { "from": "eu", "to": "eu" }, { "from": "eu", "to": "us" }, { "from": "us", "to": "ap" }, { "from": "ap", "to": "eu" },
            ] })),
        ),
        after(
            "a region cannot move to another cluster",
            with(
                store(),
                &[("/spec/regions/0/location", json!({ "cluster": "west" }))],
            ),
            with(
                store(),
                &[("/spec/regions/0/location", json!({ "cluster": "east" }))],
            ),
        ),
        after(
            small,
            storage(json!({ "size": "2Gi" })),
            storage(json!({ "size": "2000Mi" })),
        ),
        after(
            small,
            storage_there(json!({ "size": "2Gi" })),
            storage_there(json!({})),
        ),
        after(
            class,
            storage(json!({ "storageClassName": "fast" })),
            storage(json!({})),
        ),
        after(
            class,
            storage_there(json!({ "storageClassName": "fast" })),
            storage_there(json!({ "storageClassName": "slow" })),
        ),
        case(ours, with(store(), &[("/spec/template", labels.clone())])),
        case(ours, with(store(), &[("/spec/regions/0/template", labels)])),
        case(
            "maxLag must be greater than zero",
            with(store(), &[("/spec/objectives", json!({ "maxLag": "0s" }))]),
        ),
        case(
            "maxClockSkew must be greater than zero",
            with(
                store(),
                &[("/spec/objectives", json!({ "maxClockSkew": "0ms" }))],
            ),
        ),
        case(
            "maxAge must be greater than zero",
            with(store(), &[("/spec/retention", json!({ "maxAge": "0h0s" }))]),
        ),
        case(
            "catchUpRate must be greater than zero",
            with(
                store(),
                &[("/spec/objectives", json!({ "catchUpRate": "0" }))],
            ),
        ),
        case(
            "bandwidthLimit must be greater than zero",
            with(
                store(),
                &[("/spec/objectives", json!({ "bandwidthLimit": "0" }))],
            ),
        ),
        case(
            "changes must be greater than zero",
            with(store(), &[("/spec/retention", json!({ "changes": "0s" }))]),
        ),
        case(
            "changes is longer than maxAge",
            with(
                store(),
                &[(
                    "/spec/retention",
                    json!({ "changes": "2h", "maxAge": "90m" }),
                )],
            ),
        ),
        case(
            "maxSize must be greater than zero",
            with(store(), &[("/spec/retention", json!({ "maxSize": "0Gi" }))]),
        ),
        case(
            "maxAge must be greater than zero",
            with(
                store(),
                &[(
                    "/spec/retention",
                    json!({ "conflicts": { "maxAge": "0s" } }),
                )],
            ),
        ),
    ]
}

fn collection_cases() -> Vec<Case> {
    let conflicts = |value: Value| with(collection(), &[("/spec/conflicts", value)]);
    vec![
        case(
            "min requires a Counter without expiresAfter",
            with(collection(), &[("/spec/min", json!(0))]),
        ),
        case(
            "databaseAdmins requires type Revisions",
            with(collection(), &[("/spec/databaseAdmins", json!("Writers"))]),
        ),
        case(
            "deletedContent requires type Text",
            with(collection(), &[("/spec/deletedContent", json!("Keep"))]),
        ),
        case(
            "a collection name must have at most",
            with(collection(), &[("/metadata/name", json!("p".repeat(64)))]),
        ),
        after(
            "the name of a collection is immutable",
            with(collection(), &[("/spec/name", json!("tags"))]),
            collection(),
        ),
        after(
            "the type of a collection is immutable",
            collection(),
            with(collection(), &[("/spec/type", json!("Map"))]),
        ),
        after(
            "a collection cannot move to another store",
            collection(),
            with(collection(), &[("/spec/storeRef/name", json!("other"))]),
        ),
        case(
            "a Counter or a Set merges automatically",
            with(
                conflicts(json!({ "updateDelete": "KeepBoth" })),
                &[("/spec/type", json!("Set"))],
            ),
        ),
        case(
            "OriginPriority requires a list of regions",
            conflicts(json!({ "policy": "OriginPriority" })),
        ),
        case(
            "origins requires policy OriginPriority",
            conflicts(json!({ "origins": ["eu"] })),
        ),
        case(
            "policy Custom and merge",
            conflicts(json!({ "policy": "Custom" })),
        ),
        case(
            "fields and soft deletes",
            with(collection(), &[("/spec/deletes", json!("Soft"))]),
        ),
        case(
            "type Revisions keeps all branches",
            with(
                collection(),
                &[
                    ("/spec/type", json!("Revisions")),
                    ("/spec/fields", json!([{ "path": "/a", "unique": true }])),
                ],
            ),
        ),
        case(
            "type Text merges all edits",
            with(
                collection(),
                &[
                    ("/spec/type", json!("Text")),
                    (
                        "/spec/writes",
                        json!({ "at": "Home", "home": { "region": "eu" } }),
                    ),
                ],
            ),
        ),
        case(
            "Mixed keys merge automatically",
            with(
                collection(),
                &[
                    ("/spec/type", json!("Mixed")),
                    ("/spec/expiresAfter", json!("1h")),
                ],
            ),
        ),
        case(
            "home and whenAway",
            with(
                collection(),
                &[("/spec/writes", json!({ "whenAway": "Refuse" }))],
            ),
        ),
        case(
            "home.by Field and home.field",
            with(
                collection(),
                &[(
                    "/spec/writes",
                    json!({ "at": "Home", "home": { "by": "Field" } }),
                )],
            ),
        ),
        case(
            "type Range and ranges",
            with(collection(), &[("/spec/ids", json!({ "type": "Range" }))]),
        ),
        case(
            "ranges overlap",
            with(
                collection(),
                &[(
                    "/spec/ids",
                    json!({ "type": "Range", "ranges": [
            { "region": "eu", "from": 1, "to": 5 }, { "region": "us", "from": 5, "to": 9 },
        ] }),
                )],
            ),
        ),
    ]
}

fn link_cases() -> Vec<Case> {
    let link = |to: &str| {
        json!({
            "apiVersion": "atoll.dev/v1alpha1", "kind": "ReplicationLink", "metadata": { "name": "shop.eu.us" },
            "spec": { "storeRef": { "name": "shop" }, "from": "eu", "to": to },
        })
    };
    vec![after(
        "links are managed by the operator",
        link("us"),
        link("ap"),
    )]
}

fn check(kind: &str, cases: &[Case]) {
    for Case { says, object, old } in cases {
        let said = said(kind, object, old.as_ref());
        assert!(
            said.len() == 1 && said[0].starts_with(says),
            "{says}: {said:?}\n{object:#}"
        );
    }
    let rules = count(&schema(kind));
    assert_eq!(rules, cases.len(), "{kind}: every rule has its case");
}

/// Rules below a schema.
fn count(schema: &Value) -> usize {
    match schema {
        Value::Object(fields) => {
            let here = fields
                .get("x-kubernetes-validations")
                .and_then(Value::as_array);
            here.map_or(0, Vec::len) + fields.values().map(count).sum::<usize>()
        }
        Value::Array(values) => values.iter().map(count).sum(),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => 0,
    }
}

#[test]
fn what_a_store_may_not_be_is_refused_with_what_to_do() {
    check("GeoStore", &store_cases());
}

#[test]
fn what_a_collection_may_not_be_is_refused_with_what_to_do() {
    check("Collection", &collection_cases());
}

#[test]
fn what_a_link_may_not_be_is_refused_with_what_to_do() {
    check("ReplicationLink", &link_cases());
}

#[test]
fn what_a_backup_or_a_restore_may_not_be_is_refused_with_what_to_do() {
    let job = |name: &str, store: &str| json!({ "metadata": { "name": name }, "spec": { "storeRef": { "name": store } } });
    check(
        "StoreBackup",
        &[
            case("a backup name", job(&"a".repeat(64), "shop")),
            after(
                "a StoreBackup is immutable",
                job("a", "shop"),
                job("a", "crm"),
            ),
        ],
    );
    let restore = |backup: &str| with(job("a", "shop"), &[("/spec/backup", json!(backup))]);
    check(
        "StoreRestore",
        &[
            case(
                "a restore requires exactly one point in time",
                job("a", "shop"),
            ),
            after("a StoreRestore is immutable", restore("a"), restore("b")),
        ],
    );
}

#[test]
fn what_a_user_may_not_be_is_refused_with_what_to_do() {
    let user = |name: &str, store: &str, pattern: &str| {
        let permissions = json!([{ "collections": [pattern], "verbs": ["Read"] }]);
        json!({ "metadata": { "name": name }, "spec": { "storeRef": { "name": store }, "permissions": permissions } })
    };
    check(
        "StoreUser",
        &[
            case("a user name", user("a.b", "shop", "*")),
            case("collections must be names", user("a", "shop", "*.carts")),
            after(
                "a user cannot move",
                user("a", "shop", "a.*"),
                user("a", "crm", "a.*"),
            ),
        ],
    );
}

#[test]
fn every_rule_can_be_read() {
    for crd in crds() {
        let kind = crd.spec.names.kind;
        let compiled = compiled(&kind);
        assert!(
            !compiled.has_errors(),
            "{kind}: {:?}",
            compiled.compilation_errors()
        );
    }
}

#[test]
fn what_is_right_is_not_refused() {
    let right = [
        with(
            store(),
            &[(
                "/spec/topology",
                json!({ "type": "Ring", "order": ["ap", "us", "eu"], "failoverAfter": "10s" }),
            )],
        ),
        with(
            store(),
            &[("/spec/topology", json!({ "type": "Star", "hub": "us" }))],
        ),
        with(
            store(),
            &[(
                "/spec/topology",
                json!({ "type": "Custom", "links": [
            { "from": "eu", "to": "us" }, { "from": "us", "to": "ap" }, { "from": "ap", "to": "eu" },
        ] }),
            )],
        ),
        with(
            store(),
            &[
                ("/spec/topology", json!({ "type": "Custom" })),
                ("/spec/regions", json!([{ "name": "eu" }])),
            ],
        ),
        with(
            store(),
            &[
                (
                    "/spec/tls",
                    json!({
                        "mode": "Mutual", "clients": "Tls", "clientCaSecretRef": { "name": "people" },
                        "trustedCaSecretRefs": [{ "name": "west" }], "caRevision": 2, "certificateLifetime": "1h",
                    }),
                ),
                (
                    "/spec/regions/0/location",
                    json!({ "cluster": "west", "endpoint": "https://eu:7401" }),
                ),
            ],
        ),
        with(
            store(),
            &[
                ("/spec/tls", json!({ "mode": "Plain" })),
                (
                    "/spec/regions/0/location",
                    json!({ "cluster": "west", "endpoints": ["http://eu:7400"] }),
                ),
            ],
        ),
        with(
            store(),
            &[
                ("/spec/regions/0/role", json!("ReadOnly")),
                ("/spec/template", json!({ "podLabels": { "team": "a" } })),
            ],
        ),
    ];
    for object in right {
        assert_eq!(said("GeoStore", &object, None), [""; 0], "{object:#}");
        assert_eq!(
            said("GeoStore", &object, Some(&object)),
            [""; 0],
            "{object:#}"
        );
    }
    let grown = |size: &str| {
        with(
            store(),
            &[("/spec/template", json!({ "storage": { "size": size } }))],
        )
    };
    assert_eq!(
        said("GeoStore", &grown("10G"), Some(&grown("1Gi"))),
        [""; 0]
    );
    let ordered = json!({ "policy": "OriginPriority", "origins": ["eu", "us"] });
    let ordered = with(collection(), &[("/spec/conflicts", ordered)]);
    assert_eq!(said("Collection", &ordered, Some(&collection())), [""; 0]);
}

/// The same manifest is right for `kubectl apply` and for `atoll dev`, or for neither.
///
/// Caught: a parser that counted regions that take no writes.
#[test]
fn a_ring_has_as_many_leaders_for_everybody() {
    for (leaders, readers) in (1..5).flat_map(|leaders| [0, 1, 2].map(|more| (leaders, more))) {
        let region = |at: usize| {
            let role = if at < leaders { "Leader" } else { "ReadOnly" };
            json!({ "name": format!("r{at}"), "role": role })
        };
        let regions: Vec<Value> = (0..leaders + readers).map(region).collect();
        let changes = [
            ("/spec/regions", json!(regions)),
            ("/spec/topology/type", json!("Ring")),
        ];
        let store = with(store(), &changes);
        let spec: GeoStoreSpec = serde_json::from_value(store["spec"].clone()).unwrap();
        let declared = declare_store("shop".parse().unwrap(), None, &spec);
        assert_eq!(
            said("GeoStore", &store, None).is_empty(),
            declared.is_ok(),
            "{leaders} leaders and {readers} others: {declared:?}"
        );
    }
}

#[test]
fn every_list_text_and_map_has_a_limit() {
    for kind in ["GeoStore", "Collection", "ReplicationLink"] {
        for part in ["spec", "status"] {
            check_limits(&format!("{kind}.{part}"), &schema(kind)["properties"][part]);
        }
    }
}

fn check_limits(path: &str, schema: &Value) {
    let has = |name: &str| schema.get(name).is_some();
    let is_limited = match schema["type"].as_str() {
        Some("array") => has("maxItems"),
        Some("string") => has("maxLength") || has("enum") || has("format"),
        Some("object") => has("maxProperties") || !has("additionalProperties"),
        _ => true,
    };
    assert!(is_limited, "{path} has no limit");
    for (name, property) in schema["properties"].as_object().into_iter().flatten() {
        check_limits(&format!("{path}.{name}"), property);
    }
    for below in ["items", "additionalProperties"] {
        if schema[below].is_object() {
            check_limits(&format!("{path}[]"), &schema[below]);
        }
    }
}

#[test]
fn the_definitions_fit_where_kubectl_apply_keeps_them() {
    const ANNOTATIONS_MAX: usize = 262_144;
    for crd in crds() {
        let size = serde_json::to_string(&crd).unwrap().len();
        assert!(
            size < ANNOTATIONS_MAX / 2,
            "{}: {size} bytes",
            crd.spec.names.kind
        );
    }
}

#[test]
fn a_size_that_volumes_have_not_reached_can_be_taken_back() {
    let sized = |size: &str| {
        with(
            store(),
            &[("/spec/template", json!({ "storage": { "size": size } }))],
        )
    };
    for (reason, is_taken) in [("CannotGrow", true), ("VolumesBound", false)] {
        let mut old = sized("2Gi");
        old["status"] = json!({ "conditions": [{ "reason": reason }] });
        assert_eq!(
            said("GeoStore", &sized("1Gi"), Some(&old)).is_empty(),
            is_taken
        );
    }
}
