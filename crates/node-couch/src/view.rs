//! Views. They are computed whenever they are asked for, so they are for small databases.

use std::cmp::Ordering;

use axum::body::Body;
use axum::response::Response;
use serde_json::value::RawValue;
use serde_json::{Value as Json, json};

use atoll_core::revisions::keys;
use atoll_functions::design::Role;

use super::all_docs::{self, Walk};
use super::call::{Call, Params};
use super::error::Error;
use super::json::collate;
use super::shown::{Extras, PAGE};
use super::{Result, design, out, server};
use atoll_node_data::{DataError, Database};

/// That a view, or a `_find` without index, looks at.
pub(super) const DOCUMENTS_MAX: u64 = 10_000;
/// Of the rows or documents that a query holds, as text.
pub(super) const HELD_BYTES_MAX: usize = 16 << 20;
const ROWS_MAX: usize = 100_000;

#[derive(serde::Serialize)]
struct Row {
    id: String,
    key: Json,
    value: Box<RawValue>,
}

pub(super) async fn query(mut call: Call, body: Body, name: String) -> Result<Response> {
    call.take_params(body).await?;
    let Call {
        database,
        params,
        http,
        ..
    } = call;
    let view = design::member(&database, "views", &name).await?;
    let (skip, limit) = (
        params.number("skip")?.unwrap_or(0),
        params.number("limit")?.unwrap_or(usize::MAX),
    );
    let share = http.body_share(HELD_BYTES_MAX / 4)?;
    let all = map(&database, &view).await?;
    out::streamed(out::JSON, |mut out| async move {
        let (_share, (offset, rows)) = (share, select(&all, &params)?);
        if view["reduce"].is_string() && params.flag("reduce", true)? {
            let level = params
                .number("group_level")?
                .unwrap_or(if params.flag("group", false)? {
                    usize::MAX
                } else {
                    0
                });
            let groups = Vec::from_iter(
                rows.chunk_by(|a, b| collate(&group(a, level), &group(b, level)).is_eq())
                    .skip(skip)
                    .take(limit),
            );
            out.text(r#"{"rows":["#);
            for groups in groups.chunks(PAGE) {
                for (rows, value) in groups.iter().zip(reduce(&database, &view, groups).await?) {
                    out.row(",\n").await;
                    out.text(json!({"key": group(rows[0], level), "value": value}));
                }
            }
        } else {
            let extras = Extras::if_included(&params)?;
            out.text(format!(
                r#"{{"total_rows":{},"offset":{},"rows":["#,
                all.len(),
                offset.saturating_add(skip).min(all.len())
            ));
            for row in rows.into_iter().skip(skip).take(limit) {
                let (mut json, mut shown) = (serde_json::to_value(row)?, None);
                if extras.is_some() {
                    shown = all_docs::by_id(
                        &database,
                        json["value"]["_id"].as_str().unwrap_or(&row.id),
                        extras.clone(),
                    )
                    .await?
                    .and_then(|found| found.1);
                    if shown.is_none() {
                        json["doc"] = Json::Null;
                    }
                }
                out.row(",\n").await;
                out.with_document(&database, &json, shown.as_ref()).await?;
            }
        }
        out.text("]}\n");
        Ok(out)
    })
    .await
}

/// All rows, in order.
async fn map(database: &Database, view: &Json) -> Result<Vec<Row>> {
    let counts = server::counts(database).await?;
    if counts.documents - counts.designs > DOCUMENTS_MAX {
        return Err(too_large());
    }
    let (source, mut rows, mut bytes) = (design::source(&view["map"])?, Vec::new(), 0);
    let mut walk = Walk {
        extras: Some(Extras::with_conflicts()),
        ..Walk::default()
    };
    while !walk.is_over {
        let page = walk
            .next(database, PAGE)
            .await?
            .into_iter()
            .filter(|listed| !listed.document.id().starts_with(keys::DESIGN));
        let (documents, calls): (Vec<_>, Vec<_>) = page
            .filter_map(|listed| Some((listed.document, listed.shown?.with_stubs())))
            .unzip();
        for (document, emitted) in documents.iter().zip(
            design::run::<Vec<[Box<RawValue>; 2]>>(database, Role::Map, &source, &calls, "")
                .await?,
        ) {
            for [key, value] in emitted {
                bytes += document.id().len() + key.get().len() + value.get().len();
                rows.push(Row {
                    id: document.id().into(),
                    key: serde_json::from_str(key.get())?,
                    value,
                });
                if rows.len() > ROWS_MAX || bytes > HELD_BYTES_MAX {
                    return Err(too_large());
                }
            }
        }
    }
    let sorted = database.data.work().run(move || {
        rows.sort_by(|a, b| collate(&a.key, &b.key));
        rows
    });
    Ok(sorted.await.map_err(|_| DataError::EndedEarly)?)
}

fn too_large() -> Error {
    Error::too_large(format!(
        "a view has at most {DOCUMENTS_MAX} documents, {ROWS_MAX} rows and {HELD_BYTES_MAX} bytes; use _find with a declared field"
    ))
}

/// The rows that are asked for, and how many come before them.
fn select<'a>(all: &'a [Row], params: &Params) -> Result<(usize, Vec<&'a Row>)> {
    let (is_descending, mut rows) = (params.flag("descending", false)?, Vec::from_iter(all));
    if is_descending {
        rows.reverse();
    }
    let place = |key: &Json, id: Option<&str>, passes: fn(Ordering) -> bool| {
        rows.partition_point(|row| {
            let order = collate(&row.key, key)
                .then(id.map_or(Ordering::Equal, |id| row.id.as_str().cmp(id)));
            passes(if is_descending {
                order.reverse()
            } else {
                order
            })
        })
    };
    if let Some(keys) = params.keys()? {
        let found = keys.iter().flat_map(|key| {
            &rows[place(key, None, Ordering::is_lt)..place(key, None, Ordering::is_le)]
        });
        let found = Vec::from_iter(found.copied().take(ROWS_MAX + 1));
        return if found.len() > ROWS_MAX {
            Err(too_large())
        } else {
            Ok((0, found))
        };
    }
    let ends = if params.flag("inclusive_end", true)? {
        Ordering::is_le
    } else {
        Ordering::is_lt
    };
    let from = params
        .json("key")?
        .or(params.bound("start")?)
        .map_or(0, |key| {
            place(&key, params.text("startkey_docid"), Ordering::is_lt)
        });
    let to = params
        .json("key")?
        .or(params.bound("end")?)
        .map_or(rows.len(), |key| {
            place(&key, params.text("endkey_docid"), ends)
        });
    Ok((from, rows[from..to.max(from)].to_vec()))
}

fn group(row: &Row, level: usize) -> Json {
    match &row.key {
        _ if level == 0 => Json::Null,
        Json::Array(parts) => parts.iter().take(level).cloned().collect(),
        key => key.clone(),
    }
}

async fn reduce(database: &Database, view: &Json, groups: &[&[&Row]]) -> Result<Vec<Json>> {
    let (source, mut calls) = (design::source(&view["reduce"])?, Vec::new());
    for rows in groups {
        // Built-in functions do not look at keys.
        let keys = Vec::from_iter(
            rows.iter()
                .filter(|_| !source.starts_with('_'))
                .map(|row| (&row.key, &row.id)),
        );
        calls.push(
            [
                serde_json::to_vec(&keys)?,
                serde_json::to_vec(&Vec::from_iter(rows.iter().map(|row| &row.value)))?,
            ]
            .join(&b','),
        );
    }
    design::run(database, Role::Reduce, &source, &calls, "false").await
}
