//! Resolving a conflict changes nothing but the value, and leaves a record.

use serde_json::json;

use crate::support::played::{Store, column, manifest};

#[tokio::test]
async fn a_resolved_key_ends_when_it_would_have_or_stays() {
    let logins = "type: Register, expiresAfter: 30d, conflicts: {policy: KeepSiblings}";
    let store = Store::start(&manifest(&[("logins", logins)])).await;
    let script = "cut us
        eu,atoll-expires-after=1h PUT logins/keys/ends 1
        us,atoll-expires-after=2d PUT logins/keys/ends 2
        eu,atoll-expires-after=never PUT logins/keys/stays 1
        us,atoll-expires-after=never PUT logins/keys/stays 2
        heal";
    store.play(script).await;
    let listed = async || store.ok("eu GET logins/keys?values=true").await["items"].take();
    let before = listed().await;
    assert!(before[0]["expiresAt"].is_string() && before[1]["expiresAt"].is_null());
    for row in store.rows("logins").await {
        let id = row["id"].as_str().unwrap();
        store.atoll(&format!("conflicts resolve {id} --take eu --region eu"));
    }
    let after = listed().await;
    for key in 0..2 {
        assert_eq!(after[key]["value"], 1);
        assert_eq!(after[key]["expiresAt"], before[key]["expiresAt"]);
    }
}

#[tokio::test]
async fn revision_resolutions_apply_special_members_leave_records_and_honour_the_write_concern() {
    let store = Store::start(&manifest(&[("notes", "type: Revisions")])).await;
    store.ok("eu PUT /couch/notes/db").await;
    let diverge = async |name: &str| {
        for rev in ["1-a", "1-b"] {
            let body = json!({"_rev": rev, "_attachments": {"old": {"data": "b2xk"}}});
            let request = format!("eu PUT /couch/notes/db/{name}?new_edits=false {body}");
            store.ok(&request).await;
        }
        column(&store.all("eu GET /v1/conflicts").await, "id")[0].to_owned()
    };
    let attached = r#"{"a":2,"_attachments":{"new":{"data":"bmV3"}}}"#;
    for (name, value, result) in [
        ("plain", r#"{"a":1}"#, r#""value":{"a":1}"#),
        ("attached", attached, r#""value":{"a":2}"#),
        ("deleted", r#"{"_deleted":true}"#, r#""deleted":true"#),
    ] {
        let id = diverge(name).await;
        let script = format!(
            "atoll conflicts resolve {id} --value {value} --region eu
            settle
            us GET /v1/inspect/conflicts/{id} => 200 resolution {result}"
        );
        store.play(&script).await;
    }
    diverge("partitioned").await;
    let script = r#"us GET /couch/notes/db/plain/old => 200 old
        us GET /couch/notes/db/attached/new => 200 new
        us GET /couch/notes/db/attached/old => 404
        us GET /couch/notes/db/deleted => 404
        cut us
        eu,atoll-write-concern=all,atoll-timeout=2s POST /v1/conflicts/settle {"collection":"notes","take":"1-a"} => 504 WriteConcernTimeout"#;
    store.play(script).await;
}

#[tokio::test]
async fn keeping_a_value_removes_it_from_more_keys_than_a_row_lists() {
    let people = "type: Document, fields: [{path: /email, unique: true}]";
    let store = Store::start(&manifest(&[("people", "type: Document")])).await;
    let documents = (100..205).map(|n: u32| (n.to_string(), json!({"email": "same"})));
    store.fill("eu", "people", documents).await;
    store.play("settle").await;
    store
        .reload(&manifest(&[("people", people)]), "/email")
        .await;
    let rows = store.rows("people").await;
    let (id, kept) = (column(&rows, "id")[0], column(&rows, "key")[0]);
    let script = format!(
        "eu GET /v1/conflicts/{id} => 200 \"keys\":105
        atoll conflicts resolve {id} --keep {kept} --region eu
        settle
        us GET /v1/conflicts/{id} => 404
        us GET people/keys/{kept} => 200 same
        us GET /v1/inspect/conflicts/{id} => 200 version-kept"
    );
    store.play(&script).await;
}
