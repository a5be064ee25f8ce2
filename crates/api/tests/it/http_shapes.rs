//! The shapes of HTTP v1 as they are on the wire, and the OpenAPI document that describes them.
#![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]

use std::collections::{BTreeMap, BTreeSet};

use atoll_api::http::*;
use atoll_api::manifest::{
    CollectionSettings, ConflictsSpec, DataType, LinkSpec, Policy, Role, TopologyKind,
    TopologySpec, UpdateDelete,
};
use atoll_api::openapi::{ROUTES, document};
use atoll_api::topology::Carries;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

const SETTINGS: &str = r#"{"backup":{"to":"s3://backups/shop","region":"eu"},"backupPolicy":{"anyRegion":true,"encrypted":true},"changes": "1h", "maxAge": "72h", "catchUpRate": "50Mi",
    "bandwidthLimit": "10Mi", "browserOrigins": ["https://app.example.org"]}"#;

fn text(word: &str) -> Option<String> {
    Some(word.to_owned())
}

fn raw(text: &str) -> RawJson {
    RawJson::from_text(text).unwrap()
}

fn vector() -> Vector {
    Vector::from([("eu".to_owned(), 7), ("us~2".to_owned(), 3)])
}

fn sibling() -> Sibling {
    Sibling {
        value: Some(raw("null")),
        value_base64: text("AA=="),
        media_type: text("image/png"),
        dot: "000000000000002a:7".into(),
        region: "eu".into(),
        time: "2026-01-02T03:04:05.678Z".into(),
        deleted: true,
        field: text("/title"),
        base: Some(raw("null")),
    }
}

fn conflict() -> Conflict {
    Conflict {
        id: "c0ffee".into(),
        kind: "write-write".into(),
        collection: "pages".into(),
        key: "a".into(),
        field: text("/title"),
        versions: vec![ConflictVersion {
            dot: "000000000000002a:7".into(),
            region: "eu".into(),
            time: "2026-01-02T03:04:05.678Z".into(),
            value: Some(raw("1")),
            value_base64: text("AA=="),
            media_type: text("image/png"),
            deleted: true,
            wins: Some(false),
            key: text("b"),
        }],
        policy: "LastWriterWins".into(),
        outcome: "latest-kept".into(),
        detected: "2026-01-02T03:04:05.678Z".into(),
        resolved: text("2026-01-02T03:04:06.000Z"),
        seen_here: text("2026-01-02T03:04:07.000Z"),
        base: Some(raw("0")),
        failure: text("x"),
        keys: Some(2),
        replaced: true,
    }
}

fn rules() -> RulesStatus {
    let definition = json!({
        "name": "users", "type": "Document", "deletes": "Soft", "expiresAfter": "30m",
        "conflicts": {
            "policy": "Custom", "origins": ["eu"], "updateDelete": "DeleteWins", "base": true,
            "merge": {"engine": "JavaScript", "source": "x", "otherwise": "OriginPriority"},
        },
        "writes": {"at": "Home", "whenAway": "Refuse", "home": {"by": "Field", "separator": "-", "field": "/a", "regions": ["eu"]}},
        "fields": [{"path": "/a", "unique": true, "references": "users", "enforce": false,
            "type": "String", "required": true, "each": true, "then": "/b"}],
        "deletionPolicy": "Delete", "deletedContent": "Keep", "databaseAdmins": "Administrators", "min": 0,
        "ids": {"type": "Range", "ranges": [{"region": "eu", "from": 1, "to": 9}]},
    });
    RulesStatus {
        definition: serde_json::from_value(definition).unwrap(),
        homes: vec!["eu".into()],
        pending: text("x"),
        constraints: vec![ConstraintStatus {
            field: "/a".into(),
            kind: "unique".into(),
            exact: true,
            broken: 1,
        }],
    }
}

fn link() -> LinkStatus {
    LinkStatus {
        name: "eu:us".into(),
        from: "eu".into(),
        to: "us".into(),
        state: LinkState::Streaming,
        lag_seconds: 0.25,
        lag_entries: 3,
        queue: 1,
        rtt_seconds: Some(0.08),
        carries: Some(Carries::OwnEntries),
        role: Some(LinkRole::StandsIn),
        role_seconds: Some(12.5),
        late_seconds: Some(3.5),
        fault: text(fault::WRONG_ENDPOINT),
        stands_in_for: vec!["ap:us".into()],
        silent_seconds: Some(3.5),
        detail: text("all is well"),
    }
}

fn joining() -> JoinProgress {
    JoinProgress {
        applied: 70,
        known: 100,
        seconds_left: Some(1.5),
        waiting_for: vec!["us".into()],
    }
}

fn draining() -> DrainProgress {
    DrainProgress {
        entries: 7,
        waiting_for: vec![DrainWait {
            region: "us".into(),
            missing: 2,
        }],
    }
}

fn member() -> MemberStatus {
    MemberStatus {
        let_go: true,
        name: "eu~2".into(),
        region: "eu".into(),
        replica: "000000000000002a".into(),
        state: MemberState::Draining,
        vector: vector(),
        lag_entries: 3,
        held: 7,
        announced: 9,
        heard_seconds_ago: Some(0.5),
        endpoints: vec!["http://eu-0:4400".into()],
        join: Some(joining()),
        drain: Some(draining()),
        last: Some(7),
    }
}

fn topology() -> TopologyDeclaration {
    let name = |name: &str| name.parse().unwrap();
    TopologyDeclaration {
        revision: Some(1),
        topology: TopologySpec {
            kind: TopologyKind::Star,
            order: Some(vec![name("eu")]),
            hub: Some(name("eu")),
            links: Some(vec![LinkSpec {
                from: name("eu"),
                to: name("us"),
            }]),
            failover_after: Some("5s".parse().unwrap()),
        },
        regions: vec![TopologyRegion {
            name: name("eu"),
            role: Role::ReadOnly,
            endpoints: vec!["http://eu-0:4400".into()],
        }],
    }
}

fn status() -> Status {
    let conflicts = ConflictsSpec {
        policy: Some(Policy::OriginPriority),
        origins: Some(vec!["eu".parse().unwrap()]),
        update_delete: Some(UpdateDelete::KeepBoth),
    };
    Status {
        browser_origins: Some(vec!["https://app.example.org".parse().unwrap()]),
        retention: Some(RegionSettings::default().retention()),
        recovery: Some(RecoveryStatus {
            damaged: Some("000042.sst".into()),
            missing: Some(0),
            phase: RecoveryPhase::Done,
            source: Some("us".into()),
            bytes: 4096,
            keys: 20,
            returned: 2,
            conflicts: 1,
        }),
        node: "eu-0".into(),
        store: "shop".into(),
        region: "eu".into(),
        replica: "000000000000002a".into(),
        state: Some(MemberState::Joining),
        join: Some(joining()),
        role: Role::Leader,
        leads: Some(true),
        leader: text("eu-0"),
        vector: vector(),
        stable: Some(vector()),
        peers: vec![PeerStatus {
            region: "us".into(),
            vector: vector(),
            heard_seconds_ago: Some(0.5),
        }],
        clock: ClockStatus {
            state: ClockState::Good,
            offset_seconds: BTreeMap::from([("us".to_owned(), -0.001)]),
            max_skew_seconds: 0.5,
        },
        collections: vec![CollectionStatus {
            indexing: true,
            name: "pages".into(),
            data_type: DataType::Register,
            conflicts: Some(conflicts),
            rules: Some(rules()),
        }],
        convergence: Convergence {
            converged: false,
            lag_seconds: 0.25,
            max_lag_seconds: Some(2.0),
            lag_entries: 3,
            open_conflicts: 1,
        },
        topology: Some(Connectivity {
            state: ConnectivityState::Partitioned,
            sides: vec![vec!["eu".into()], vec!["us".into()]],
        }),
        tls: Some(TlsStatus {
            name: "atoll://5bd1e995cafe0001/eu/eu-0".into(),
            certificate_expires: text("2026-01-02T03:04:05.000Z"),
            ca_expires: text("2027-01-02T03:04:05.000Z"),
            certificate_fingerprint: "5bd1".into(),
            ca_fingerprints: vec!["cafe".into()],
            refused: 2,
            last_refusal: text("somebody who connects: the other side shows no certificate"),
            problem: text("tls.key: does not fit tls.crt"),
            certificate_seconds_left: Some(3600.5),
            certificate_lifetime_seconds: Some(7200.0),
            ca_seconds_left: Some(90000.5),
        }),
        level: Some(LevelStatus {
            now: 1,
            next: Some(2),
            waiting_for: vec!["us".into()],
            seconds_left: Some(0.5),
            rollback_window: "1h".parse().unwrap(),
        }),
        drain: Some(draining()),
        writes_stopped: Some(writes_stopped()),
        disk: Some(DiskStatus {
            used_bytes: 10,
            free_bytes: 20,
            size_bytes: 100,
        }),
        log: Some(LogStatus {
            bytes: 10,
            entries: 3,
            blocked_by: text("ap"),
        }),
        ledger_seconds: Some(604800.0),
        recent: Some(recent()),
        leaderless_seconds: Some(4.5),
        emptied: vec!["eu-1".into()],
        uptime_seconds: Some(60.5),
        version: "0.1.0".into(),
        backup: Some(read(
            &json!({"settings": backup_settings(), "from": TIME, "until": TIME, "last": "a", "ageSeconds": 1.5, "problem": "x"}),
        )),
        compared: Some(read(
            &json!({"oldestSeconds": 1.5, "differences": 1, "repaired": 2}),
        )),
        restoring: text("x"),
    }
}

fn writes_stopped() -> WritesStopped {
    WritesStopped {
        reason: "DiskFull".into(),
        detail: "the disk is nearly full".into(),
        seconds: Some(2.5),
    }
}

fn recent() -> Recent {
    let rate = ConflictRate {
        per_second: 2.5,
        usual_per_second: 0.25,
    };
    Recent {
        conflicts: BTreeMap::from([("pages".to_owned(), rate)]),
        telemetry_dropped: 7,
    }
}

fn finding() -> Finding {
    Finding {
        name: "RegionSilent".into(),
        subject: "ap".into(),
        summary: "ap does not answer".into(),
        seconds: Some(240.5),
        evidence: vec!["no other region hears it".into()],
        explains: vec![explained()],
        remedies: vec!["atoll region remove ap --force".into()],
    }
}

fn pending() -> PendingPod {
    PendingPod {
        pod: "shop-eu-0".into(),
        region: "eu".into(),
        detail: "pod has unbound immediate PersistentVolumeClaims".into(),
    }
}

fn explained() -> Explained {
    Explained {
        name: "LinkDown".into(),
        subject: "ap:eu".into(),
        summary: "nothing comes from ap to eu".into(),
    }
}

fn region() -> RegionOverview {
    RegionOverview {
        region: "eu".into(),
        server: "http://eu-0:7400".into(),
        status: Some(status()),
        others: vec![status()],
        links: vec![link()],
        nodes: vec![node()],
        changing: Some(changing()),
        error: text("it did not answer within 2 s"),
        fault: text(fault::UNKNOWN_CA),
    }
}

fn problem() -> Problem {
    Problem {
        instance: text("/v1/batch"),
        missing: Some(vector()),
        retry_after: Some(1),
        seen_by: Some(vec!["eu".into()]),
        dot: text("000000000000002a:7"),
        operation: Some(2),
        limit: Some(1024),
        lost: Some(3),
        offset_seconds: Some(3600.5),
        leader: Some("http://10.0.1.6:7401".into()),
        ..Problem::new(Reason::SessionNotReached, "wait")
    }
}

fn batch_operation() -> BatchOperation {
    BatchOperation {
        collection: "pages".into(),
        key: "a".into(),
        put: Some(raw("null")),
        put_base64: text("AA=="),
        media_type: text("image/png"),
        patch: Some(raw("{}")),
        delete: true,
        ops: Some(raw("{}")),
        if_match: text("x"),
        if_none_match: text("*"),
        context: text("x"),
    }
}

const TIME: &str = "2026-01-02T03:04:05.000Z";

fn read<T: DeserializeOwned>(sample: &Value) -> T {
    serde_json::from_str(&sample.to_string()).unwrap()
}

fn batch_item() -> atoll_api::http::BatchItem {
    let mut item: atoll_api::http::BatchItem =
        serde_json::from_str(&serde_json::to_string(&batch_operation()).unwrap()).unwrap();
    (item.expires_after, item.expires_at) = ("30m".parse().ok(), TIME.parse().ok());
    (item.create, item.check, item.touch) = (Some(raw("{}")), true, true);
    item.condition = Some(raw("{}"));
    item
}

fn backup_settings() -> Value {
    json!({"to": "s3://backups/shop", "every": "1h", "keep": "48h", "region": "eu", "secret": "archive"})
}

fn of<T: Serialize + DeserializeOwned + PartialEq + std::fmt::Debug>(
    name: &'static str,
    sample: &Value,
) -> (&'static str, Value) {
    (name, check(name, &read::<T>(sample)))
}

fn of_access() -> [(&'static str, Value); 20] {
    use atoll_api::access;
    let permission = json!({"collections": ["pages"], "keys": "eu/", "verbs": ["Read"]});
    let identities = json!([{"serviceAccount": "a/b"}, {"issuer": "company", "claims": {"groups": "staff"}}, {"certificate": "a.example.org"}]);
    let spec = json!({"permissions": [permission], "roles": ["staff"], "administration": "Operate", "identities": identities, "limits": {"requestsPerSecond": 5}});
    let token = json!({"id": "1", "note": "ci", "expiresAt": TIME, "session": true});
    let mut user = json!({"name": "ann", "versions": [null], "changedBy": "root", "managedBy": "operator", "hasPassword": true, "passwordExpiresAt": TIME, "warnings": ["a"], "tokens": [token]});
    user.as_object_mut()
        .unwrap()
        .extend(spec.as_object().unwrap().clone());
    let issuer = json!({"url": "https://a", "audience": "b", "jwksUrl": "https://c", "jwks": {}, "ca": "d", "serviceAccounts": true, "audiences": ["e"], "clientIdAsAudience": true, "subjectPrefix": "f-", "sharedSubjects": true, "sso": {"clientId": "b", "clientSecretFile": "g", "scopes": ["groups"]}});
    let known = json!({"name": "company", "issuer": issuer, "keys": 1, "managedBy": "operator", "problem": "e"});
    let used = json!({"collection": "pages", "verb": "Read", "count": 1});
    // The released struct has no field for a supplied token.
    let mut token_request = json!(read::<access::TokenRequest>(
        &json!({"expiresIn": "1h", "note": "ci", "replaces": ["1"]})
    ));
    token_request["token"] = json!("a");
    [
        of::<access::AccessState>(
            "AccessState",
            &json!({"closed": true, "closedByConfig": true, "users": 1, "issuers": 1, "subjectOverlaps": ["a"], "withoutCredentials": [used], "refusals": [{"time": TIME, "who": "ann", "request": "GET /v1/status", "collection": "pages", "status": 403, "count": 1}]}),
        ),
        of::<access::AccessChange>("AccessChange", &json!({"closed": true})),
        of::<access::Permission>("Permission", &permission),
        of::<access::UserSpec>("UserSpec", &spec),
        of::<access::User>("User", &user),
        of::<access::UserList>("UserList", &json!({"users": [user], "next": "bob"})),
        of::<Value>("TokenRequest", &token_request),
        of::<Value>(
            "NewToken",
            &json!(read::<access::NewToken>(
                &json!({"id": "1", "token": "a", "expiresAt": TIME})
            )),
        ),
        of::<Value>(
            "NewPassword",
            &json!(read::<access::NewPassword>(
                &json!({"password": "a", "oldPassword": "b"})
            )),
        ),
        of::<Value>(
            "SignIn",
            &json!(read::<access::SignIn>(
                &json!({"user": "ann", "password": "a"})
            )),
        ),
        of::<access::Me>(
            "Me",
            &json!({"name": "ann", "by": "token", "users": ["ann"], "permissions": [permission], "administration": "Grant", "closed": true}),
        ),
        of::<Value>(
            "ExplainRequest",
            &json!(read::<access::ExplainRequest>(&json!({"jwt": "a"}))),
        ),
        of::<access::JwtExplanation>(
            "JwtExplanation",
            &json!({"problem": "a", "issuer": "b", "claims": {"sub": ["c"]}, "caller": access::Me::default(), "mismatches": {"d": ["e"]}}),
        ),
        of::<access::SsoIssuers>("SsoIssuers", &json!({"issuers": ["company"]})),
        of::<access::SsoRequest>(
            "SsoRequest",
            &json!({"issuer": "company", "redirectUri": "https://a"}),
        ),
        of::<access::SsoAttempt>(
            "SsoAttempt",
            &json!({"url": "https://a", "state": "b", "verifier": "c"}),
        ),
        of::<access::SsoCallback>(
            "SsoCallback",
            &json!({"issuer": "company", "redirectUri": "https://a", "verifier": "b", "code": "c", "iss": "https://d"}),
        ),
        of::<access::IssuerDefinition>("Issuer", &issuer),
        of::<access::StoredIssuer>("IssuerStatus", &known),
        of::<access::StoredIssuers>("IssuerList", &json!({"issuers": [known]})),
    ]
}

/// A value with every field that a schema describes.
fn instance(schema: &Value, document: &Value) -> Value {
    if let Some(target) = schema["$ref"].as_str() {
        return instance(document.pointer(&target[1..]).unwrap(), document);
    }
    match schema["type"].as_str() {
        Some("object") => {
            let fields = schema["properties"].as_object().unwrap().iter();
            Value::Object(
                fields
                    .map(|(name, field)| (name.clone(), instance(field, document)))
                    .collect(),
            )
        }
        Some("array") => json!([instance(&schema["items"], document)]),
        Some("string") => json!(TIME),
        Some("boolean") => json!(true),
        _ => json!(1),
    }
}

/// Checks a type against the schema of the same name, and returns that name.
fn matching_schema<T: Serialize + DeserializeOwned + PartialEq + std::fmt::Debug>() -> String {
    let (name, document) = (
        std::any::type_name::<T>().rsplit("::").next().unwrap(),
        document(),
    );
    of::<T>(
        name,
        &instance(&document["components"]["schemas"][name], &document),
    );
    name.to_owned()
}

fn of_inspection() -> Vec<String> {
    vec![
        matching_schema::<ConflictSearch>(),
        matching_schema::<ConflictDetail>(),
        matching_schema::<ConflictAction>(),
        matching_schema::<ConflictResolution>(),
        matching_schema::<InspectedValue>(),
        matching_schema::<InspectionFailure>(),
        matching_schema::<ResolutionPreview>(),
        matching_schema::<PlannedResolution>(),
        matching_schema::<CollectionTable>(),
        matching_schema::<CollectionSummary>(),
        matching_schema::<KeySummaries>(),
        matching_schema::<KeySummary>(),
        matching_schema::<RedisKey>(),
        matching_schema::<ElementPage>(),
        matching_schema::<Element>(),
        matching_schema::<ElementChange>(),
        matching_schema::<TextPair>(),
        matching_schema::<TextDiff>(),
        matching_schema::<KeyCopies>(),
        matching_schema::<KeyCopy>(),
        matching_schema::<NodeSummaries>(),
        matching_schema::<NodeSummary>(),
        matching_schema::<MemoryStatus>(),
        matching_schema::<PendingRemovals>(),
        matching_schema::<PendingRemoval>(),
        matching_schema::<Partitions>(),
    ]
}

fn of_settling() -> [(&'static str, Value); 5] {
    use atoll_api::http;
    let place = json!({"id": "1", "tag": "2", "key": "a", "field": "/b"});
    let asked = json!({"collection": "pages", "kind": "unique", "field": "/b", "since": "3", "limit": 1, "places": [place], "take": "eu", "value": 1, "delete": true, "dryRun": true, "validate": true});
    let remedy = json!({"name": "Set", "field": "/b", "prevents": 1, "exact": true, "summary": "c", "manifest": "d"});
    let hot = json!([{"name": "a", "conflicts": 1}]);
    let advice = json!({"collection": "pages", "conflicts": 1, "keys": hot, "prefixes": hot, "remedies": [remedy]});
    [
        of::<http::Question>(
            "Question",
            &json!({"conflict": conflict(), "tag": "2", "suggestion": 1, "bothChanged": ["/b"]}),
        ),
        of::<http::SettleRequest>("SettleRequest", &asked),
        of::<http::Place>("Place", &place),
        of::<http::Settled>(
            "Settled",
            &json!({"settled": 1, "places": [place], "skipped": [{"key": "a", "field": "/b", "reason": "c"}], "next": "3", "dot": "a:1", "session": "x"}),
        ),
        of::<atoll_api::advice::Advice>("Advice", &json!({"collections": [advice], "next": "3"})),
    ]
}

fn of_backups() -> [(&'static str, Value); 12] {
    use atoll_api::http;
    let url = "s3://backups/shop";
    let restored = json!({"collection": "pages", "broughtBack": 1, "reverted": 2, "deleted": 3, "kept": 4, "refused": 5, "examples": ["x"]});
    let job = json!({"name": "a", "state": "Failed", "reason": "NoLeader", "message": "x", "objects": 1, "bytes": 2, "collections": [restored]});
    let copy =
        json!({"nodes": ["eu-0"], "right": true, "damaged": true, "versions": [], "sum": "7"});
    let difference = json!({"collection": "pages", "key": "a", "field": "/b", "found": TIME, "repaired": true, "copies": [copy]});
    [
        of::<atoll_api::manifest::BackupSettings>("BackupSettings", &backup_settings()),
        of::<http::BackupStatus>("BackupStatus", &json!(status().backup)),
        of::<http::ComparedStatus>("ComparedStatus", &json!(status().compared)),
        of::<http::ArchiveContents>(
            "BackupList",
            &json!({"archive": url, "store": "shop", "encrypted": true, "from": TIME, "until": TIME, "backups": [{"name": "a", "time": TIME}],
                "partial": {"a": ["us"]}, "gaps": [{"region": "us", "from": TIME, "until": TIME}]}),
        ),
        of::<http::BackupRequest>(
            "BackupRequest",
            &json!({"name": "a", "archive": url, "since": TIME}),
        ),
        of::<http::RestoreRequest>(
            "RestoreRequest",
            &json!({"name": "a", "archive": url, "at": TIME, "backup": "b", "collections": ["pages"], "prefix": "x", "mode": "AsOf", "keepAfter": TIME, "plan": true}),
        ),
        of::<http::Job>("Job", &job),
        of::<http::JobList>("JobList", &json!({"jobs": [job]})),
        of::<http::Difference>("Difference", &difference),
        of::<http::DifferenceList>("DifferenceList", &json!({"differences": [difference]})),
        of::<http::ComparisonRequest>(
            "ComparisonRequest",
            &json!({"collection": "pages", "start": "x"}),
        ),
        of::<http::Comparison>(
            "Comparison",
            &json!({"nodes": ["eu-0"], "silent": ["us"], "slots": 1, "differences": [difference], "next": "x"}),
        ),
    ]
}

/// The same for a released type, whose answer has more fields by now. It is still read.
fn with_later_fields<T: Serialize + DeserializeOwned + PartialEq + std::fmt::Debug>(
    name: &str,
    sample: &T,
    later: Value,
) -> Value {
    let (Value::Object(mut whole), Value::Object(later)) = (json!(sample), later) else {
        panic!("{name} is no object");
    };
    whole.extend(later);
    let whole = Value::Object(whole);
    assert_eq!(json!(read::<T>(&whole)), json!(sample));
    check(name, &whole)
}

/// Reads and writes a full sample, compares it to the schema of its name, and shows it.
fn check<T: Serialize + DeserializeOwned + PartialEq + std::fmt::Debug>(
    name: &str,
    sample: &T,
) -> Value {
    let written = serde_json::to_string(sample).unwrap();
    assert_eq!(
        serde_json::from_str::<T>(&written).unwrap(),
        *sample,
        "{name} is not read as it was written"
    );
    let shown: Value = serde_json::from_str(&written).unwrap();
    let schema = &document()["components"]["schemas"][name];
    let fields = |value: &Value| {
        value
            .as_object()
            .unwrap()
            .keys()
            .cloned()
            .collect::<BTreeSet<_>>()
    };
    assert_eq!(
        fields(&schema["properties"]),
        fields(&shown),
        "the schema of {name} has other fields"
    );
    shown
}

#[test]
fn every_shape_is_on_the_wire_as_promised() {
    let value = || (Some(raw("1.50")), text("AA=="), text("image/png"));
    let (json, base64, media) = value();
    let item = KeyItem {
        key: "a".into(),
        value: json,
        value_base64: base64,
        media_type: media,
        siblings: Some(vec![sibling()]),
        field_types: [("visits".to_owned(), DataType::Counter)].into(),
        expires_at: TIME.parse().ok(),
    };
    let (json, base64, media) = value();
    let read_item = ReadItem {
        collection: "pages".into(),
        key: "a".into(),
        found: true,
        value: json,
        value_base64: base64,
        media_type: media,
        siblings: Some(vec![]),
        etag: text("x"),
        expires_at: TIME.parse().ok(),
    };
    let settings = CollectionSettings {
        name: "pages".parse().unwrap(),
        data_type: DataType::Map,
        conflicts: None,
    };
    let line = ChangeLine {
        cursor: "x".into(),
        collection: "pages".into(),
        key: "a".into(),
        dot: "000000000000002a:7".into(),
        region: "eu".into(),
        time: "2026-01-02T03:04:05.678Z".into(),
        deleted: false,
    };
    let mut with_value = json!(item);
    let members = json!(line).as_object().unwrap().clone();
    with_value.as_object_mut().unwrap().extend(members);
    with_value["event"] = json!("snapshotEnd");
    with_value["writes"] = json!([{"op": "set", "path": "/a", "value": null}]);
    let full_line: atoll_api::http::FeedLine =
        serde_json::from_str(&with_value.to_string()).unwrap();
    check("ChangeLine", &full_line);
    let mut whole = StatusWithChores::new(status(), vec![ChoreStatus::default()]);
    whole.access = Some(atoll_api::access::AccessStatus::default());
    whole.majority = Some(read(&json!({
        "available": false, "leader": "eu", "term": 1, "voters": ["ap", "eu", "us"],
        "missing": ["ap"], "stalled": ["eu"], "problem": "acknowledgements from eu are overdue",
    })));
    whole.restore = Some(read(
        &json!({"archive": "s3://b/shop", "pointInTime": TIME, "completedAt": TIME}),
    ));
    whole.slow_sync_seconds = Some(1.5);
    whole.slow_links = vec![read(&json!({
        "from": "us", "bytesPerSecond": 8000, "backlogEntries": 9, "catchUpSeconds": 40, "bandwidthLimit": 8192,
    }))];
    whole.escrow = Some(read(&json!({
        "verifiedSequence": 7,
        "stock": [{"collection": "tickets", "negative": 0, "stranded": 2, "unreachable": ["ap"]}],
    })));
    whole.memory = Some(MemoryStatus::default());
    check("Status", &whole);
    let key = KeyRef {
        collection: "pages".into(),
        key: "a".into(),
    };
    let seen_by = Some(vec!["eu".to_owned()]);
    let mut shown = json!({
        "Problem": check("Problem", &problem()),
        "Receipt": check("Receipt", &Receipt { dot: "a:1".into(), session: "x".into(), seen_by: seen_by.clone(), key: text("eu-1"), value: Some(3) }),
        "BatchRequest": check("BatchRequest", &BatchRequest { operations: vec![batch_operation()] }),
        "BatchOperation": check("BatchOperation", &batch_item()),
        "BatchAnswer": with_later_fields("BatchAnswer", &BatchAnswer { dot: "a:1".into(), session: "x".into(), operations: 1, seen_by }, json!({"key": "eu-1"})),
        "Siblings": check("Siblings", &Siblings { siblings: vec![sibling()] }),
        "Sibling": check("Sibling", &sibling()),
        "KeyPage": check("KeyPage", &read::<QueryPage>(&json!(with_later_fields("KeyPage", &FoundPage { items: vec![item.clone()], count: 1, next: text("b") }, json!({"deleted": ["a"], "scanned": 2, "index": "/a"}))))),
        "DeletedKeys": check("DeletedKeys", &read::<DeletedKeys>(&json!({"deleted": 1, "next": "b"}))),
        "KeyItem": check("KeyItem", &read::<QueryItem>(&with_later_fields("KeyItem", &item, json!({"etag": "x"})))),
        "KeyRef": check("KeyRef", &key),
        "ReadRequest": check("ReadRequest", &ReadRequest { keys: vec![key.clone()] }),
        "ReadAnswer": check("ReadAnswer", &ReadAnswer { items: vec![read_item.clone()] }),
        "ReadItem": check("ReadItem", &read_item),
        "ChangeLine": line,
        "ConflictList": check("ConflictList", &ConflictList { conflicts: vec![conflict()], next: text("x") }),
        "Conflict": check("Conflict", &conflict()),
        "ConflictVersion": check("ConflictVersion", &conflict().versions[0]),
        "Status": status(),
        "PeerStatus": check("PeerStatus", &status().peers[0]),
        "ClockStatus": check("ClockStatus", &status().clock),
        "CollectionStatus": check("CollectionStatus", &status().collections[0]),
        "Conflicts": check("Conflicts", &rules().definition.conflicts.unwrap()),
        "CollectionDefinition": check("CollectionDefinition", &rules().definition),
        "RulesStatus": check("RulesStatus", &rules()),
        "PreviewRequest": check("PreviewRequest", &PreviewRequest { start: text("b"), ..PreviewRequest::default() }),
        "PreviewPage": check("PreviewPage", &PreviewPage { items: vec![PreviewItem { key: "a".into(), before: Some(item.clone()), after: Some(item.clone()), failure: text("x") }], next: text("b") }),
        "Convergence": check("Convergence", &status().convergence),
        "CollectionList": check("CollectionList", &CollectionList { collections: vec![settings] }),
        "LinkList": check("LinkList", &LinkList { links: vec![link()] }),
        "LinkStatus": check("LinkStatus", &link()),
        "Connectivity": check("Connectivity", &status().topology.unwrap()),
        "TlsStatus": check("TlsStatus", &status().tls.unwrap()),
        "Overview": check("Overview", &Overview { findings: vec![finding()], regions: vec![region()], pending: vec![pending()] }),
        "PendingPod": check("PendingPod", &pending()),
        "RegionOverview": check("RegionOverview", &region()),
        "Finding": check("Finding", &finding()),
        "Explained": check("Explained", &explained()),
        "WritesStopped": check("WritesStopped", &writes_stopped()),
        "DiskStatus": check("DiskStatus", &status().disk.unwrap()),
        "LogStatus": check("LogStatus", &status().log.unwrap()),
        "RetentionStatus": check("RetentionStatus", &status().retention.unwrap()),
        "RecoveryStatus": check("RecoveryStatus", &status().recovery.unwrap()),
        "LevelStatus": check("LevelStatus", &status().level.unwrap()),
        "RegionSettings": check("RegionSettings", &serde_json::from_str::<RegionSettings>(SETTINGS).unwrap()),
        "Recent": check("Recent", &recent()),
        "ConflictRate": check("ConflictRate", &recent().conflicts["pages"]),
        "Health": check("Health", &Health { alive: true }),
        "NodeStatus": check("NodeStatus", &node()),
        "NodeList": check("NodeList", &NodeList { nodes: vec![node()], changing: Some(changing()) }),
        "NodesChanging": check("NodesChanging", &changing()),
        "NodeAddress": check("NodeAddress", &NodeAddress { address: "http://eu-1:7400".into() }),
        "Readiness": check("Readiness", &Readiness { ready: false, progress: Progress::Joining, join: Some(joining()), writes_stopped: Some(writes_stopped()) }),
        "MemberList": check("MemberList", &MemberList { store: "000000000000002a".into(), region: "eu".into(), replica: "000000000000002a".into(), revision: 1, leaderless_seconds: Some(4.5), members: vec![member()] }),
        "MemberStatus": check("MemberStatus", &member()),
        "JoinProgress": check("JoinProgress", &joining()),
        "DrainProgress": check("DrainProgress", &draining()),
        "DrainWait": check("DrainWait", &draining().waiting_for[0]),
        "Removed": check("Removed", &RemovalReport::from(Removed { region: "eu".into(), replica: "000000000000002a".into(), last: 7, lost: 2, unheard: vec!["us".into()] })),
        "TopologyDeclaration": check("TopologyDeclaration", &topology()),
        "TopologyRegion": check("TopologyRegion", &topology().regions[0]),
        "TopologyPlan": check("TopologyPlan", &TopologyPlan { revision: 2, steps: vec!["drop eu:us".into()] }),
        "TopologyStatus": check("TopologyStatus", &TopologyStatus { revision: 1, topology: Some(topology().topology), regions: topology().regions, unheard: vec!["us".into()] }),
    });
    shown.as_object_mut().unwrap().extend(
        of_backups()
            .into_iter()
            .chain(of_access())
            .chain(of_settling())
            .map(|(name, sample)| (name.to_owned(), sample)),
    );
    let described: BTreeSet<String> = document()["components"]["schemas"]
        .as_object()
        .unwrap()
        .keys()
        .cloned()
        .collect();
    let mut sampled: BTreeSet<String> = shown.as_object().unwrap().keys().cloned().collect();
    sampled.extend(of_inspection());
    let unsampled: Vec<_> = described.difference(&sampled).collect();
    assert_eq!(
        unsampled,
        ["Operations", "Vector"],
        "schemas without a sample"
    );
    insta::assert_snapshot!(serde_json::to_string_pretty(&shown).unwrap());
}

#[test]
fn reasons_have_fixed_words_statuses_and_titles() {
    let table: Vec<_> = Reason::ALL
        .iter()
        .map(|r| format!("{} {r}: {}", r.status(), r.title()))
        .collect();
    insta::assert_snapshot!(table.join("\n"));
    for reason in Reason::ALL {
        assert_eq!(reason.as_str().parse(), Ok(*reason));
        assert_eq!(Problem::new(*reason, "").reason(), Some(*reason));
    }
}

#[test]
fn a_problem_of_a_later_version_is_read_all_the_same() {
    let problem: Problem = serde_json::from_str(
        r#"{"type":"urn:x","title":"t","status":503,"detail":"d","reason":"New","more":1}"#,
    )
    .unwrap();
    assert_eq!((problem.reason(), problem.status), (None, 503));
    assert!(serde_json::from_str::<Problem>("{}").is_ok());
}

#[test]
fn routes_are_unique_and_their_references_resolve() {
    let mut seen = BTreeSet::new();
    let mut ids = BTreeSet::new();
    for route in ROUTES {
        assert!(
            seen.insert((route.path, route.method)),
            "{} {} twice",
            route.method.as_str(),
            route.path
        );
        assert!(ids.insert(route.id), "{} twice", route.id);
        assert!(!route.answers.is_empty(), "{} has no answer", route.id);
    }
    let document = document();
    let mut open = vec![&document];
    let mut references = 0;
    while let Some(value) = open.pop() {
        match value {
            Value::Object(fields) => {
                if let Some(reference) = fields.get("$ref").and_then(Value::as_str) {
                    let pointer = reference.trim_start_matches('#');
                    assert!(
                        document.pointer(pointer).is_some(),
                        "{reference} leads nowhere"
                    );
                    references += 1;
                }
                open.extend(fields.values());
            }
            Value::Array(items) => open.extend(items),
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
        }
    }
    assert!(references > 100, "{references}");
}

#[test]
fn the_document_covers_every_promised_route() {
    let document = document();
    assert_eq!(document["openapi"], "3.1.0");
    let mut routes = Vec::new();
    for (path, item) in document["paths"].as_object().unwrap() {
        for (method, operation) in item
            .as_object()
            .unwrap()
            .iter()
            .filter(|(name, _)| *name != "parameters")
        {
            let statuses: Vec<_> = operation["responses"]
                .as_object()
                .unwrap()
                .keys()
                .map(String::as_str)
                .collect();
            routes.push(format!(
                "{:6} {path} → {}",
                method.to_uppercase(),
                statuses.join(" ")
            ));
        }
    }
    insta::assert_snapshot!(routes.join("\n"));
}

fn changing() -> NodesChanging {
    NodesChanging {
        coming: vec!["4242".into()],
        leaving: vec!["2424".into()],
    }
}

fn node() -> NodeStatus {
    NodeStatus {
        name: "eu-0".into(),
        address: "http://eu-0:7400".into(),
        id: "4242".into(),
        role: NodeRole::Follower,
        commands_behind: Some(3),
        silent_seconds: Some(2.5),
    }
}
