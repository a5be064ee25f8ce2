//! `GET /v1/inspect/conflicts/{id}`: a conflict, how it was resolved, and what the caller can do about it.
//!
//! Actions are checked by planning their writes, so no client has to know the rules of types and permissions.

use axum::extract::{Path, Request};
use http::StatusCode;
use serde::Deserialize;

use atoll_api::http::{
    ConflictAction, ConflictDetail, ConflictResolution, InspectedValue, InspectionFailure,
    Question, RawJson,
};
use atoll_core::types::mixed::{Kind, names};
use atoll_core::{Content, Value};
use atoll_node_data::memory::Pool;
use atoll_node_data::{Resolved, Row, Versions, redis_text};
use atoll_node_http::Refused;

use super::question::{Scope, Standing};
use super::writes::{self, Choice};
use crate::shown::Shown;
use crate::{Answer, V1, conflicts, inspect, reply};

/// Planning one version looks at all the others, so further versions get the result of the last planned one.
const PLANNED_VERSIONS_MAX: usize = 8;
/// The node must have room for this many copies of a conflict's values, because it reads them twice.
const COPIES: usize = 6;
/// A value is held as rendered, in the detail, and in the response.
const TEXT_COPIES: usize = 3;

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct NoQuery {}

pub(crate) async fn get(http: V1, Path(id): Path<String>, request: Request) -> Answer {
    inspect::begin::<NoQuery>(&http, request).await?;
    if let Some(id) = conflicts::id(&id)
        && let Some(Row::Resolved(row)) = http.data().resolved_conflict(id).await?
    {
        return reply::json(StatusCode::OK, &of_record(&http, *row));
    }
    // Read first, so that its tag never covers a write that the question has not seen.
    let mut recorded = Standing::read(&http, &id, Scope::Recorded).await?;
    http.data()
        .memory()
        .check(Pool::Reads, COPIES * recorded.bytes())?;
    let standing = recorded.reread(&http, &id, TEXT_COPIES).await?;
    let mut detail = ConflictDetail::from(standing.question());
    if let Row::Versions(row) = &standing.row {
        detail.resolution = resolution(&http, row, &mut recorded).await?;
        detail.replace_tag = recorded.tag();
        detail.current = recorded
            .contest
            .as_ref()
            .map(|contest| inspected(contest.slot.current.as_ref()));
    }
    if detail.question.tag.is_some() {
        detail.actions = actions(&http, &standing).await;
    } else if detail.replace_tag.is_some() {
        detail.actions = actions(&http, &recorded).await;
    }
    reply::json(StatusCode::OK, &detail)
}

fn of_record(http: &V1, row: Resolved) -> ConflictDetail {
    let mut resolution = ConflictResolution::default();
    (resolution.by, resolution.time) = (
        "write".to_owned(),
        row.conflict.resolved.clone().unwrap_or_default(),
    );
    resolution.region = Some(http.node().catalog().regions.shown(row.replica));
    resolution.user = (!row.user.is_empty()).then_some(row.user);
    resolution.result = row.result;
    let mut detail = ConflictDetail::from(Question {
        conflict: row.conflict,
        tag: None,
        suggestion: None,
        both_changed: Vec::new(),
    });
    detail.resolution = Some(resolution);
    detail
}

async fn actions(http: &V1, standing: &Standing) -> Vec<ConflictAction> {
    let (versions, mut actions) = (&standing.shown.versions, Vec::new());
    let mut last: Option<InspectionFailure> = None;
    for (at, version) in versions.iter().enumerate() {
        // A dot is preferred, because a key can be named like a region, or `latest`.
        let take = match (&standing.row, &version.key) {
            (Row::Branches(row), _) => row.leaves[at].0.rev.to_string(),
            (_, Some(key)) if versions.iter().filter(|one| one.dot == version.dot).count() > 1 => {
                key.clone()
            }
            _ => version.dot.clone(),
        };
        if at < PLANNED_VERSIONS_MAX {
            last = rejection(http, standing, &Choice::Version(take.clone())).await;
        }
        actions.push(action("take", Some(take), last.clone()));
    }
    // The new value is not known yet, so an existing one takes its place.
    let example = versions
        .iter()
        .filter_map(|version| version.value.as_ref().map(RawJson::get))
        .find(|json| standing.shown.keys.is_none() && *json != "null");
    let example = Value::json(example.unwrap_or("{}").to_owned());
    for (name, take, choice) in [
        ("merge", Some("merge".to_owned()), Choice::Merge),
        ("value", None, Choice::Value(example)),
        ("delete", None, Choice::Delete),
    ] {
        actions.push(action(name, take, rejection(http, standing, &choice).await));
    }
    actions
}

fn action(
    name: &str,
    take: Option<String>,
    rejection: Option<InspectionFailure>,
) -> ConflictAction {
    let mut action = ConflictAction::default();
    (action.action, action.take, action.rejection) = (name.to_owned(), take, rejection);
    action
}

async fn rejection(http: &V1, standing: &Standing, choice: &Choice) -> Option<InspectionFailure> {
    Box::pin(writes::plan(http, standing, choice))
        .await
        .err()
        .map(inspect::failure)
}

/// `recorded` reserves the memory for the result, which can be much larger than the row.
async fn resolution(
    http: &V1,
    row: &Versions,
    recorded: &mut Standing,
) -> Result<Option<ConflictResolution>, Refused> {
    let (conflict, mut resolution) = (&row.conflict, ConflictResolution::default());
    let Some(mut time) = conflict.resolved else {
        return Ok(None);
    };
    let (by, content) = match (
        http.data().resolution(row).await?,
        &row.merged,
        conflict.verdict.winner,
    ) {
        (Some(found), _, _) => {
            time = found.time;
            if let Some(write) = &found.write {
                resolution.region = Some(http.node().catalog().regions.shown(write.dot.replica));
                resolution.user = (!write.user.is_empty()).then(|| write.user.clone());
            }
            ("write", found.write.and_then(|write| write.content))
        }
        (None, Some(Ok(Some(merged))), _) => ("function", Some(Content::Value(merged.clone()))),
        (None, _, Some(winner)) => (
            "policy",
            conflict.contents[usize::from(winner == conflict.row.second.dot)].clone(),
        ),
        (None, _, None) => ("write", None),
    };
    (resolution.by, resolution.time) = (by.to_owned(), time.to_string());
    resolution.result = match content {
        Some(Content::Value(stored)) => {
            let (path, bytes, work) =
                (&conflict.row.at.path, stored.data.len(), http.data().work());
            recorded.reserve(TEXT_COPIES * bytes)?;
            if Kind::of(path).is_some() {
                let text_bytes: usize = work.run_sized(bytes, || names::json_bytes(&stored.data));
                recorded.reserve(TEXT_COPIES * (text_bytes - bytes))?;
            }
            work.run_sized(bytes, || {
                let text: Option<String> = redis_text::version_json(path, &stored);
                Some(inspected(Some(&text.map_or(stored, Value::json))))
            })
        }
        Some(Content::Tombstone) => Some(inspected(None)),
        Some(Content::Object) | None => None,
    };
    Ok(Some(resolution))
}

pub(super) fn inspected(value: Option<&Value>) -> InspectedValue {
    let (shown, mut result) = (
        value.map(Shown::of).unwrap_or_default(),
        InspectedValue::default(),
    );
    (result.deleted, result.value) = (value.is_none(), shown.value);
    (result.value_base64, result.media_type) = (shown.value_base64, shown.media_type);
    result
}
