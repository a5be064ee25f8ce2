//! Schemas of the OpenAPI document. A test serialises a full sample of every shape and compares.
//!
//! Prefer [`super::derived`] for a new schema. A schema is hand-written if its released form differs from the Rust type
//! (in fields, their order, required fields or enum values), or if it refers to such a schema.

use serde_json::{Value, json};

use super::reference as of;
use super::schema::{
    Field, Shape, any, by_name, choice, flag, integer, list, number, object, text, time, value,
};
use crate::http::Reason;

/// All schemas by name.
pub(crate) fn all() -> Value {
    let mut all = super::derived::all();
    for (name, required, optional) in [
        problem(),
        receipt(),
        operations(),
        batch_operation(),
        batch_request(),
        batch_answer(),
        key_item(),
        key_page(),
        change_line(),
        conflict(),
        conflict_list(),
        status(),
        collection(),
        collection_list(),
        conflicts(),
        link(),
        link_list(),
    ]
    .into_iter()
    .chain(super::members::all())
    .chain(super::overview::all())
    .chain(super::rules::all())
    .chain(super::backups::all())
    .chain(super::access::all())
    .chain(super::settling::all())
    .chain(super::inspection::all())
    {
        all.insert(name.to_owned(), object(required, optional));
    }
    all.insert(
        "Vector".to_owned(),
        json!({ "type": "object", "additionalProperties": { "type": "integer" } }),
    );
    Value::Object(all)
}

fn problem() -> Shape {
    let reasons: Vec<&str> = Reason::ALL.iter().map(|reason| reason.as_str()).collect();
    let required = vec![
        ("type", text()),
        ("title", text()),
        ("status", integer()),
        ("detail", text()),
        ("reason", json!({ "type": "string", "examples": reasons })),
    ];
    let optional = vec![
        ("instance", text()),
        ("missing", of("Vector")),
        ("retryAfter", integer()),
        ("seenBy", list(&text())),
        ("dot", text()),
        ("operation", integer()),
        ("limit", integer()),
        ("lost", integer()),
        ("offsetSeconds", number()),
        ("leader", text()),
    ];
    ("Problem", required, optional)
}

/// Of a write.
fn entry() -> Value {
    let mut schema = text();
    schema["description"] = json!("ID of the log entry. Empty if the request changed nothing.");
    schema
}

fn receipt() -> Shape {
    (
        "Receipt",
        vec![("dot", entry()), ("session", text())],
        vec![
            ("seenBy", list(&text())),
            ("key", text()),
            ("value", integer()),
        ],
    )
}

fn operations() -> Shape {
    let fields = vec![
        ("reset", flag()),
        (
            "increment",
            json!({ "oneOf": [integer(), by_name(&integer())] }),
        ),
        ("decrement", integer()),
        (
            "add",
            json!({ "oneOf": [list(&any()), by_name(&list(&any()))] }),
        ),
        (
            "remove",
            json!({ "oneOf": [list(&any()), by_name(&list(&any()))] }),
        ),
        ("put", by_name(&any())),
        ("merge", by_name(&any())),
        ("oversized", flag()),
        ("restore", flag()),
        ("purge", flag()),
        ("touch", flag()),
        (
            "update",
            json!({ "type": "string", "contentEncoding": "base64" }),
        ),
    ];
    ("Operations", vec![], fields)
}

fn batch_operation() -> Shape {
    let optional = vec![
        ("put", any()),
        ("putBase64", text()),
        ("mediaType", text()),
        ("patch", json!({ "type": "object" })),
        ("delete", flag()),
        ("ops", of("Operations")),
        ("ifMatch", text()),
        ("ifNoneMatch", json!({ "type": "string", "enum": ["*"] })),
        ("context", text()),
        ("expiresAfter", text()),
        ("expiresAt", time()),
    ];
    let later = [
        ("key", text()),
        ("create", any()),
        ("check", flag()),
        ("touch", flag()),
        ("if", json!({ "type": "object" })),
    ];
    let optional = optional.into_iter().chain(later).collect();
    ("BatchOperation", vec![("collection", text())], optional)
}

fn batch_request() -> Shape {
    (
        "BatchRequest",
        vec![("operations", list(&of("BatchOperation")))],
        vec![],
    )
}

fn batch_answer() -> Shape {
    let required = vec![
        ("dot", entry()),
        ("session", text()),
        ("operations", integer()),
    ];
    (
        "BatchAnswer",
        required,
        vec![("seenBy", list(&text())), ("key", text())],
    )
}

fn key_item() -> Shape {
    let mut optional = value();
    optional.push(("siblings", list(&of("Sibling"))));
    optional.push(("fieldTypes", by_name(&choice(&["Counter", "Set"]))));
    optional.push(("expiresAt", time()));
    optional.push(("etag", text()));
    ("KeyItem", vec![("key", text())], optional)
}

fn key_page() -> Shape {
    (
        "KeyPage",
        vec![("items", list(&of("KeyItem")))],
        vec![
            ("next", text()),
            ("count", integer()),
            ("deleted", list(&text())),
            ("scanned", integer()),
            ("index", text()),
        ],
    )
}

fn change_line() -> Shape {
    let ops = [
        "set",
        "remove",
        "addElement",
        "removeElement",
        "increment",
        "update",
        "retract",
    ];
    let op = json!({ "type": "string", "examples": ops });
    let names = ["cursor", "collection", "key", "dot", "region"];
    let mut required: Vec<Field> = names.map(|name| (name, text())).to_vec();
    required.extend([("time", time()), ("deleted", flag())]);
    let mut optional = value();
    optional.extend([
        ("siblings", list(&of("Sibling"))),
        ("fieldTypes", json!({ "type": "object" })),
        ("expiresAt", time()),
        ("event", json!({
            "type": "string",
            "examples": ["reset", "change", "snapshotEnd", "progress", "caughtUp"],
            "description": "Present with `snapshot=true`. `reset`: discard all keys. `change`: remove the key if `deleted`, otherwise \
                replace it. `snapshotEnd`: all keys have been sent since the last `reset`. `caughtUp`: the end of the region's log, \
                also sent as a heartbeat. For `progress` and unknown events, only store the cursor. \
                `key`, `dot` and `region` are empty unless the event is `change`."
        })),
        ("writes", list(&object(vec![("op", op), ("path", text())], value()))),
    ]);
    ("ChangeLine", required, optional)
}

fn conflict() -> Shape {
    let names = ["id", "kind", "collection", "key", "policy", "outcome"];
    let mut required: Vec<Field> = names.map(|name| (name, text())).to_vec();
    required.extend([
        ("versions", list(&of("ConflictVersion"))),
        ("detected", time()),
    ]);
    (
        "Conflict",
        required,
        vec![
            ("field", text()),
            ("resolved", time()),
            ("seenHere", time()),
            ("base", any()),
            ("failure", text()),
            ("keys", integer()),
            ("replaced", flag()),
        ],
    )
}

fn conflict_list() -> Shape {
    (
        "ConflictList",
        vec![("conflicts", list(&of("Conflict")))],
        vec![("next", text())],
    )
}

fn status() -> Shape {
    let required = vec![
        ("store", text()),
        ("region", text()),
        ("replica", text()),
        ("role", choice(&["Leader", "ReadOnly"])),
        ("node", text()),
        ("vector", of("Vector")),
        ("peers", list(&of("PeerStatus"))),
        ("clock", of("ClockStatus")),
        ("collections", list(&of("CollectionStatus"))),
        ("convergence", of("Convergence")),
        ("version", text()),
    ];
    (
        "Status",
        required,
        vec![
            ("state", super::members::state()),
            ("join", of("JoinProgress")),
            ("leads", flag()),
            ("leader", text()),
            ("stable", of("Vector")),
            ("topology", of("Connectivity")),
            ("tls", of("TlsStatus")),
            ("drain", of("DrainProgress")),
            ("writesStopped", of("WritesStopped")),
            ("disk", of("DiskStatus")),
            ("log", of("LogStatus")),
            ("ledgerSeconds", number()),
            ("recent", of("Recent")),
            ("leaderlessSeconds", number()),
            ("emptied", list(&text())),
            ("uptimeSeconds", number()),
            ("level", of("LevelStatus")),
            ("retention", of("RetentionStatus")),
            ("browserOrigins", list(&text())),
            ("recovery", of("RecoveryStatus")),
            ("compared", of("ComparedStatus")),
            ("backup", of("BackupStatus")),
            ("restoring", text()),
            (
                "access",
                object(
                    vec![("closed", flag()), ("contested", integer())],
                    vec![("closedByConfig", flag()), ("subjectOverlaps", integer())],
                ),
            ),
            (
                "restore",
                object(
                    vec![
                        ("archive", text()),
                        ("pointInTime", text()),
                        ("completedAt", text()),
                    ],
                    vec![("incompleteRegions", list(&text()))],
                ),
            ),
            (
                "majority",
                object(
                    vec![
                        ("available", flag()),
                        ("term", integer()),
                        ("voters", list(&text())),
                    ],
                    vec![
                        ("leader", text()),
                        ("missing", list(&text())),
                        ("stalled", list(&text())),
                        ("problem", text()),
                    ],
                ),
            ),
            (
                "chores",
                list(&object(
                    vec![("name", text())],
                    vec![
                        ("lastRoundSeconds", number()),
                        ("lastError", text()),
                        ("failingSeconds", number()),
                    ],
                )),
            ),
            ("slowSyncSeconds", number()),
            ("memory", of("MemoryStatus")),
            (
                "slowLinks",
                list(&object(
                    vec![
                        ("from", text()),
                        ("bytesPerSecond", integer()),
                        ("backlogEntries", integer()),
                    ],
                    vec![("catchUpSeconds", integer()), ("bandwidthLimit", integer())],
                )),
            ),
            (
                "escrow",
                object(
                    vec![(
                        "stock",
                        list(&object(
                            vec![
                                ("collection", text()),
                                ("negative", integer()),
                                ("stranded", integer()),
                                ("unreachable", list(&text())),
                            ],
                            vec![],
                        )),
                    )],
                    vec![("verifiedSequence", integer())],
                ),
            ),
        ],
    )
}

fn collection() -> Shape {
    (
        "CollectionStatus",
        vec![("name", text()), ("type", data_type())],
        vec![
            ("conflicts", of("Conflicts")),
            ("rules", of("RulesStatus")),
            ("indexing", flag()),
        ],
    )
}

fn collection_list() -> Shape {
    (
        "CollectionList",
        vec![("collections", list(&of("CollectionDefinition")))],
        vec![],
    )
}

pub(super) fn data_type() -> Value {
    choice(&[
        "Register",
        "Document",
        "Counter",
        "Set",
        "Map",
        "Revisions",
        "Text",
        "Mixed",
    ])
}

fn conflicts() -> Shape {
    let optional = vec![
        (
            "policy",
            choice(&["LastWriterWins", "OriginPriority", "KeepSiblings", "Custom"]),
        ),
        ("origins", list(&text())),
        ("merge", super::rules::merge()),
        ("base", flag()),
        (
            "updateDelete",
            choice(&["UpdateWins", "DeleteWins", "KeepBoth"]),
        ),
    ];
    ("Conflicts", vec![], optional)
}

fn link() -> Shape {
    let states = [
        "Connecting",
        "CatchingUp",
        "Streaming",
        "BackingOff",
        "Standby",
        "Paused",
        "Stopped",
    ];
    let required = vec![
        ("name", text()),
        ("from", text()),
        ("to", text()),
        ("state", choice(&states)),
        ("lagSeconds", number()),
        ("lagEntries", integer()),
        ("queue", integer()),
    ];
    let optional = vec![
        ("rttSeconds", number()),
        ("carries", choice(&["OwnEntries", "Everything"])),
        ("role", choice(&["Declared", "StandsIn", "Tried", "Kept"])),
        ("roleSeconds", number()),
        ("standsInFor", list(&text())),
        ("silentSeconds", number()),
        ("lateSeconds", number()),
        ("fault", text()),
        ("detail", text()),
    ];
    ("LinkStatus", required, optional)
}

fn link_list() -> Shape {
    ("LinkList", vec![("links", list(&of("LinkStatus")))], vec![])
}
