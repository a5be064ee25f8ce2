//! `GET /v1/inspect/resolutions`: what one resolution would do to the conflicts that a search finds.
//!
//! A preview never offers to overwrite a write that has seen the conflict.

use std::collections::BTreeSet;

use axum::extract::Request;
use http::StatusCode;

use atoll_api::http::{
    ConflictVersion, LedgerQuery, Place, PlannedResolution, ResolutionPreview, SettleRequest,
    Skipped,
};
use atoll_core::Value;
use atoll_node_http::{Refused, path};

use super::question::{Scope, Standing};
use super::writes::{self, Choice, Chosen};
use crate::query::invalid;
use crate::{Answer, V1, conflicts, inspect, ledger_row, reply};

const ROWS_MAX: usize = 1000;
const EXCERPT_CHARS: usize = 200;
const DELETED: &str = "(deleted)";

pub(crate) async fn get(http: V1, request: Request) -> Answer {
    let query: LedgerQuery = inspect::begin(&http, request).await?;
    let collection = query
        .collection
        .as_deref()
        .ok_or_else(|| invalid("collection is required"))?;
    http.data()
        .check_collection(&path::collection_name(collection)?)?;
    let (mut asked, mut preview) = (SettleRequest::default(), ResolutionPreview::default());
    (asked.take, asked.delete) = (query.take.clone(), query.delete == Some(true));
    let choice = super::choice(&asked)?;
    preview.restricted = inspect::is_restricted(&http, Some(collection))?;
    let mut known = BTreeSet::new();
    let ids = selected(&http, &query, &mut preview.next).await?;
    for id in ids {
        // Small reads complete without waiting.
        tokio::task::yield_now().await;
        let standing = match Standing::read(&http, &id, Scope::Current).await {
            Err(refused) if refused.0.status == 404 => {
                preview.superseded += 1;
                continue;
            }
            read => read?,
        };
        if standing.shown.collection != collection {
            return Err(invalid(format!(
                "conflict {id} belongs to another collection"
            )));
        }
        let Some(tag) = standing.tag() else {
            preview.superseded += 1;
            continue;
        };
        let (key, field) = (standing.shown.key.clone(), standing.shown.field.clone());
        if !known.insert((key.clone(), field.clone(), tag.clone())) {
            continue;
        }
        let outcome = if standing
            .contest
            .as_ref()
            .is_some_and(|it| it.slot.has_increments)
        {
            Err(invalid(
                "the value has increments that would be lost; resolve it individually",
            ))
        } else {
            Box::pin(writes::plan(&http, &standing, &choice)).await
        };
        match outcome {
            Ok(_) => preview.items.push(planned(
                &standing,
                &choice,
                Place {
                    id,
                    tag,
                    key,
                    field,
                },
            )?),
            Err(refused) if refused.0.status >= 500 => return Err(refused),
            Err(refused) => preview.skipped.push(Skipped {
                key,
                field,
                reason: refused.0.detail,
            }),
        }
    }
    reply::json(StatusCode::OK, &preview)
}

/// The ids of one page of rows.
async fn selected(
    http: &V1,
    query: &LedgerQuery,
    next: &mut Option<String>,
) -> Result<Vec<String>, Refused> {
    if let Some(ids) = &query.ids {
        let ids = Vec::from_iter(ids.split(',').map(str::to_owned));
        if ids.len() > ROWS_MAX {
            return Err(invalid(format!(
                "ids can name at most {ROWS_MAX} conflicts"
            )));
        }
        return Ok(ids);
    }
    let mut filter = conflicts::searched(query)?;
    filter.limit = filter.limit.min(ROWS_MAX);
    let (mut page, _) = http
        .data()
        .conflicts(filter, ledger_row::without_values)
        .await?;
    *next = page
        .next
        .map(|(detected, id)| conflicts::cursor(detected, id));
    if let Some(field) = &query.field {
        page.rows
            .retain(|row| field == row.field.as_deref().unwrap_or_default());
    }
    Ok(page.rows.into_iter().map(|row| row.id).collect())
}

fn planned(
    standing: &Standing,
    choice: &Choice,
    place: Place,
) -> Result<PlannedResolution, Refused> {
    let (versions, mut item) = (&standing.shown.versions, PlannedResolution::default());
    item.place = place;
    item.current = match (&standing.contest, standing.shown.keys) {
        (Some(contest), _) => of_value(contest.slot.current.as_ref()),
        (None, Some(keys)) => format!("(keys with this value: {keys})"),
        (None, None) => versions.first().map(of_version).unwrap_or_default(),
    };
    item.result = match writes::choose(standing, choice)? {
        Chosen::Version(at) => of_version(&versions[at]),
        Chosen::Value(value) => of_value(Some(&value)),
        Chosen::Nothing => of_value(None),
    };
    Ok(item)
}

fn of_version(version: &ConflictVersion) -> String {
    match (&version.key, &version.value) {
        _ if version.deleted => DELETED.to_owned(),
        (Some(key), _) => format!("(kept in {})", excerpt(key)),
        (None, Some(json)) => excerpt(json.get()),
        (None, None) => format!("({})", version.media_type.as_deref().unwrap_or("object")),
    }
}

fn of_value(value: Option<&Value>) -> String {
    match value {
        None => DELETED.to_owned(),
        Some(value) if value.media.is_some() => format!("({})", value.media_type()),
        Some(value) => excerpt(&String::from_utf8_lossy(&value.data)),
    }
}

fn excerpt(text: &str) -> String {
    match text.char_indices().nth(EXCERPT_CHARS) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}
