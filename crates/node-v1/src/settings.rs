//! `/v1/admin/settings`.

use axum::extract::Request;
use http::HeaderMap;
use serde_json::{Map, Value};

use atoll_api::access::Administration;
use atoll_api::compat::Document;
use atoll_api::http::{REQUEST_BYTES_MAX, RegionSettings};

use super::compat::{self, Program};
use super::head::Head;
use super::query::invalid;
use super::{Answer, V1, admin, query};
use atoll_node_http::bounds::JSON_DEPTH_MAX;
use atoll_node_http::{body, json};
use atoll_node_raft::levels::Dropping;
use atoll_node_raft::write_error::WriteError;

pub(super) async fn get(http: V1, request: Request) -> Answer {
    query::none(request.uri())?;
    reader(request.headers()).respond(&http.node().raft().group.levels().settings())
}

pub(super) async fn put(http: V1, request: Request) -> Answer {
    let (program, body) = admin::document_of(&http, Document::Settings, request).await?;
    let given = json::shape(&body)?;
    let settings = program.complete(&body, || Ok(http.node().raft().group.levels().settings()))?;
    set(&http, &program, &given, settings).await
}

pub(super) async fn patch(http: V1, request: Request) -> Answer {
    let (parts, body) = request.into_parts();
    let head = Head::read(http.node().identity().store, &parts.headers)?;
    query::none(&parts.uri)?;
    head.media.patch_only()?;
    let mut body =
        body::read_json(&http, &head.media, body, REQUEST_BYTES_MAX, JSON_DEPTH_MAX).await?;
    body.reserve_tree(&http)?;
    let given = json::shape(&body)?;
    let mut settings = serde_json::json!(http.node().raft().group.levels().settings());
    if let Some(name) = unknown_null(&given) {
        return Err(invalid(format!("unknown setting {name:?}")));
    }
    merge(&mut settings, &given);
    let settings = json::shape(&settings.to_string().into())?;
    set(&http, &reader(&parts.headers), &given, settings).await
}

fn reader(headers: &HeaderMap) -> Program {
    Program::new(Document::Settings, compat::release(headers), &Value::Null)
}

async fn set(
    http: &V1,
    program: &Program,
    given: &Map<String, Value>,
    settings: RegionSettings,
) -> Answer {
    settings.check().map_err(invalid)?;
    let dropping = match given.contains_key("backup") {
        true => Dropping::Meant,
        false => Dropping::Unsaid,
    };
    let levels = http.node().raft().group.levels();
    // An archive holds all data, and the users.
    let before = levels.settings();
    if settings.backup != before.backup || settings.backup_policy != before.backup_policy {
        http.data().check_administers(Administration::Grant)?;
    }
    (levels.set(&settings, dropping)).map_err(WriteError::Failed)?;
    http.node().forget_overview().await;
    program.respond(&settings)
}

/// A misspelt name that is set to `null` would be passed over.
fn unknown_null(patch: &Map<String, Value>) -> Option<&String> {
    let nulls = patch.iter().filter(|(_, value)| value.is_null());
    nulls.map(|(name, _)| name).find(|name| {
        let alone = serde_json::from_value::<RegionSettings>(serde_json::json!({ *name: null }));
        alone.is_err_and(|error| error.to_string().starts_with("unknown field"))
    })
}

/// RFC 7396.
fn merge(target: &mut Value, patch: &Map<String, Value>) {
    let mut fields = target.as_object().cloned().unwrap_or_default();
    for (name, value) in patch {
        match value {
            Value::Null => drop(fields.remove(name)),
            Value::Object(inner) => merge(fields.entry(name).or_insert(Value::Null), inner),
            other => drop(fields.insert(name.clone(), other.clone())),
        }
    }
    *target = Value::Object(fields);
}
