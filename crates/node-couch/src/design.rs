//! The functions of design documents. They run on the node that answers, never in apply.

use std::sync::Arc;

use serde::de::DeserializeOwned;
use serde_json::{Value as Json, json};

use atoll_core::revisions::keys;
use atoll_functions::design::{self, Role};
use atoll_store::revisions::Span;

use super::error::Error;
use super::incoming::Incoming;
use super::shown::{Extras, PAGE, PAGE_BYTES, Shown};
use super::write::Outcome;
use super::{Result, all_docs};
use atoll_node_data::Database;

/// Who asks. There are no users.
pub(super) fn user(database: &Database) -> Json {
    json!({"db": database.name.as_str(), "name": null, "roles": ["_admin"]})
}

/// One of the `views` or `filters`, named as `design/name`.
pub(super) async fn member(database: &Database, kind: &str, named: &str) -> Result<Json> {
    let (design, name) = named
        .split_once('/')
        .filter(|(_, name)| !name.is_empty())
        .ok_or_else(|| {
            Error::bad_request("write `designname/filtername`, or `designname/viewname`")
        })?;
    let text = winner(database, &format!("{}{design}", keys::DESIGN))
        .await?
        .ok_or_else(Error::missing)?;
    serde_json::from_slice::<Json>(&text)?[kind]
        .get(name)
        .cloned()
        .ok_or_else(|| Error::not_found(format!("missing json key: {name}")))
}

pub(super) fn source(member: &Json) -> Result<Arc<str>> {
    Ok(member
        .as_str()
        .ok_or_else(|| {
            Error::not_found(
                "the design document has no function there; write it as a string of JavaScript",
            )
        })?
        .into())
}

/// Calls a function once for each of `calls`, which are its first arguments as JSON. `last` are the others.
pub(super) async fn run<T: DeserializeOwned>(
    database: &Database,
    role: Role,
    source: &Arc<str>,
    calls: &[Vec<u8>],
    last: &str,
) -> Result<Vec<T>> {
    if calls.is_empty() {
        return Ok(Vec::new());
    }
    let (source, arguments) = (
        Arc::clone(source),
        format!(
            "[[{last}],[{}]]",
            String::from_utf8_lossy(&calls.join(&b"],["[..]))
        ),
    );
    let results = database
        .data
        .in_engine(move || design::run(role, &source, &arguments))
        .await?;
    let results = results.map_err(|(is_compiled, why)| {
        Error::new(
            500,
            if is_compiled {
                "function_error"
            } else {
                "compilation_error"
            },
            format!("correct the design document's {role} function: {why}"),
        )
    })?;
    serde_json::from_str(&results)
        .ok()
        .filter(|results: &Vec<T>| results.len() == calls.len())
        .ok_or_else(|| {
            Error::new(
                500,
                "function_error",
                format!("correct the design document's {role} function: its result cannot be read"),
            )
        })
}

/// The source of each `validate_doc_update`.
pub(super) async fn validators(database: &Database) -> Result<Vec<Arc<str>>> {
    #[derive(serde::Deserialize)]
    struct Design {
        validate_doc_update: String,
    }
    let read = database.read(|reader| {
        let (mut sources, limit) = (
            Vec::new(),
            if reader.totals.counts.designs == 0 {
                0
            } else {
                usize::MAX
            },
        );
        for document in reader
            .list(None, &Span::of_prefix(keys::DESIGN.as_bytes()), limit)?
            .into_iter()
            .filter_map(|row| row.1)
        {
            let json = reader
                .body(&document.key, &document.winner)?
                .unwrap_or_default()
                .json;
            sources.extend(
                serde_json::from_slice(&json)
                    .map(|design: Design| design.validate_doc_update.into()),
            );
        }
        Ok(sources)
    });
    Ok(read.await?)
}

/// Notes which documents a function refuses. Design documents and local ones are not put to it.
pub(super) async fn validate(
    database: &Database,
    source: &Arc<str>,
    documents: &[Incoming],
    outcomes: &mut [Outcome],
) -> Result<()> {
    let open = Vec::from_iter(
        (0..documents.len())
            .filter(|&n| outcomes[n].is_none() && !documents[n].id.starts_with('_')),
    );
    let (mut rest, last) = (&open[..], format!("{},{{}}", user(database)));
    while !rest.is_empty() {
        let mut calls = Vec::<Vec<u8>>::new();
        while calls.len() < PAGE.min(rest.len())
            && calls.iter().map(Vec::len).sum::<usize>() < PAGE_BYTES
        {
            let Incoming { id, edit, .. } = &documents[rest[calls.len()]];
            let new = Shown::new(
                id,
                edit.history.first().cloned().unwrap_or_default(),
                edit.is_deleted,
                edit.body.clone(),
            );
            calls.push(
                [
                    new.with_stubs(),
                    winner(database, id)
                        .await?
                        .unwrap_or_else(|| b"null".into()),
                ]
                .join(&b','),
            );
        }
        for (&n, thrown) in rest.iter().zip(
            run::<Option<(u16, String)>>(database, Role::Validate, source, &calls, &last).await?,
        ) {
            outcomes[n] = thrown.map(|(status, reason)| {
                Err(match status {
                    401 => Error::new(401, "unauthorized", reason),
                    403 => Error::new(403, "forbidden", reason),
                    _ => Error::new(500, "error", reason),
                })
            });
        }
        rest = &rest[calls.len()..];
    }
    Ok(())
}

async fn winner(database: &Database, id: &str) -> Result<Option<Vec<u8>>> {
    Ok(all_docs::by_id(database, id, Some(Extras::default()))
        .await?
        .and_then(|(_, shown)| Some(shown?.with_stubs())))
}
