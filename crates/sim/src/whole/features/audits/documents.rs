//! A point-in-time restore undoes edits, deletions and additions of CouchDB documents and texts.

use serde_json::{Value, json};

use super::super::http::{Request, key_path};
use super::super::plan::US;
use super::super::requests::text_update;
use super::super::world::{Checked, World, ensure};
use super::texts::TYPING;
use super::{expect, expect_all};

pub(super) const NAMES: [&str; 2] = ["devices", "pads"];

pub(super) fn collections() -> Vec<Value> {
    vec![
        json!({"name": "devices", "type": "Revisions"}),
        json!({"name": "pads", "type": "Text"}),
    ]
}

pub(super) async fn create(world: &World) -> Checked {
    let push = |database: &str, documents: Value| {
        let body = json!({"new_edits": false, "docs": documents});
        Request::post(&couch_path(&format!("{database}/_bulk_docs")), &body)
    };
    let documents =
        ["same", "edited", "deleted"].map(|id| json!({"_id": id, "_rev": "1-a", "state": "old"}));
    let attachments = json!({"file": {"content_type": "text/plain", "data": "aGVsbG8="}});
    let requests = vec![
        Request::put(&couch_path("kept"), &json!({})),
        Request::put(&couch_path("dropped"), &json!({})),
        push("kept", json!(documents)),
        push(
            "dropped",
            json!([{"_id": "photo", "_rev": "1-a", "_attachments": attachments}]),
        ),
        update_text("edited", TYPING[0]),
        update_text("deleted", TYPING[0]),
    ];
    write_all(world, requests).await
}

pub(super) async fn change(world: &World) -> Checked {
    let requests = vec![
        Request::put(&couch_path("kept/edited?rev=1-a"), &json!({"state": "new"})),
        Request::delete(&couch_path("kept/deleted?rev=1-a")),
        Request::put(&couch_path("kept/added"), &json!({})),
        Request::delete(&couch_path("dropped")),
        update_text("edited", TYPING[1]),
        Request::delete(&key_path("pads", "deleted")),
        update_text("added", TYPING[0]),
    ];
    write_all(world, requests).await
}

pub(super) async fn check_restored(world: &World) -> Checked {
    let document = |path: &str| Request::get(&couch_path(path));
    let text = |key: &str| Request::get(&format!("{}?text=t", key_path("pads", key)));
    let steps = vec![
        (document("kept/same"), 200, r#""_rev":"1-a""#),
        (document("kept/edited"), 200, r#""_rev":"3-"#),
        (document("kept/edited"), 200, r#""state":"old""#),
        (document("kept/deleted"), 200, r#""state":"old""#),
        (document("kept/added"), 404, "deleted"),
        // Devices that still have the database must see no conflict.
        (document("dropped/photo"), 200, r#""_rev":"1-a""#),
        (text("added"), 404, "deleted"),
    ];
    expect_all(world, steps).await?;
    for request in [
        document("dropped/photo/file"),
        text("edited"),
        text("deleted"),
    ] {
        let response = expect(world, request.clone(), 200, "").await?;
        ensure(response.body == "hello", "restore-is-exact", || {
            format!("{request} -> {response}, instead of hello")
        })?;
    }
    Ok(())
}

/// Uses one region, so that no request has to wait for replication.
async fn write_all(world: &World, requests: Vec<Request>) -> Checked {
    for request in requests {
        request.require(world, US).await?;
    }
    Ok(())
}

fn couch_path(path: &str) -> String {
    format!("/couch/devices/{path}")
}

fn update_text(key: &str, update: &[u8]) -> Request {
    text_update(&key_path("pads", key), update.to_vec())
}
