//! Writes documents. All that refuses a whole request is found before its first document is written.

use std::collections::{BTreeMap, HashMap};

use axum::body::Body;
use axum::response::Response;
use serde::Serialize;
use serde_json::json;

use atoll_core::revisions::{Attachment, CHUNK_BYTES, Rev, keys};

use super::call::{Call, REQUEST_BYTES_MAX};
use super::error::{Error, outcome};
use super::incoming::{Incoming, Source};
use super::{Result, design, json, multipart, out};
use atoll_node_data::Batch;
use atoll_node_data::{DataError, Database};

/// What became of a document; `None` while that is open.
pub(super) type Outcome = Option<Result<Rev>>;

#[derive(Serialize)]
#[serde(untagged)]
enum Row {
    Written {
        ok: bool,
        id: String,
        rev: String,
    },
    Refused {
        id: String,
        #[serde(skip_serializing_if = "Option::is_none")]
        rev: Option<String>,
        error: &'static str,
        reason: String,
    },
}

pub(super) async fn one(call: Call, body: Body, id: Option<String>) -> Result<Response> {
    let (named, is_replicated) = (call.rev()?, !call.params.flag("new_edits", true)?);
    let parse = move |text: &str| Incoming::parse(text, id, named, is_replicated);
    let mut batch = Batch::new(&call.database);
    let (_share, document) = match multipart::boundary(&call)? {
        Some(boundary) => (
            None,
            Box::pin(multipart::receive(
                &call, body, &boundary, parse, &mut batch,
            ))
            .await?,
        ),
        None => call
            .parse(body, REQUEST_BYTES_MAX, parse)
            .await
            .map(|(share, document)| (Some(share), document))?,
    };
    store_one(&call.database, batch, document, 201).await
}

pub(super) async fn delete(call: Call, id: String) -> Result<Response> {
    let (named, key) = (call.rev()?, call.database.name.document(&id));
    if !id.starts_with(keys::LOCAL) {
        call.database
            .read(move |reader| Ok(reader.document(key.clone())?))
            .await?
            .ok_or_else(Error::missing)?;
        named.as_ref().ok_or_else(Error::conflict)?;
    }
    store_one(
        &call.database,
        Batch::new(&call.database),
        Incoming::parse(r#"{"_deleted":true}"#, Some(id), named, false)?,
        200,
    )
    .await
}

pub(super) async fn bulk(call: Call, body: Body) -> Result<Response> {
    let mut is_replicated = !call.params.flag("new_edits", true)?;
    let parse = move |text: &str| {
        let mut documents = "";
        json::members(text, "Request body", |name, value| {
            match name {
                "docs" => documents = value,
                "new_edits" => is_replicated = !serde_json::from_str::<bool>(value)?,
                _ => {}
            }
            Ok(())
        })?;
        json::elements(documents, "`docs` parameter")?
            .into_iter()
            .map(|text| Incoming::parse(text, None, None, is_replicated))
            .collect::<Result<Vec<_>>>()
    };
    let (_share, documents) = call.parse(body, REQUEST_BYTES_MAX, parse).await?;
    let named = Vec::from_iter(documents.iter().map(|Incoming { id, edit, .. }| {
        (
            id.clone(),
            edit.history
                .first()
                .filter(|_| edit.is_replicated)
                .map(Rev::to_string),
        )
    }));
    let outcomes = store(&call.database, Batch::new(&call.database), documents).await?;
    // Of replicated revisions only failures are told.
    let rows = named
        .into_iter()
        .zip(outcomes)
        .filter_map(|((id, replicated), outcome)| match outcome {
            Ok(rev) => replicated.is_none().then(|| Row::Written {
                ok: true,
                id,
                rev: rev.to_string(),
            }),
            Err(error) => Some(Row::Refused {
                id,
                rev: replicated,
                error: error.name,
                reason: error.reason,
            }),
        });
    Ok(out::whole(
        201,
        out::JSON,
        serde_json::to_vec(&Vec::from_iter(rows))?,
    ))
}

pub(super) async fn store_one(
    database: &Database,
    batch: Batch<'_>,
    document: Incoming,
    status: u16,
) -> Result<Response> {
    let id = document.id.clone();
    let rev = store(database, batch, vec![document])
        .await?
        .remove(0)?
        .to_string();
    Ok(out::tagged(
        out::json(status, &json!({"ok": true, "id": id, "rev": rev})),
        rev,
    ))
}

async fn store(
    database: &Database,
    mut batch: Batch<'_>,
    mut documents: Vec<Incoming>,
) -> Result<Vec<Result<Rev>>> {
    let (mut outcomes, mut earlier) = (vec![None; documents.len()], HashMap::new());
    for (document, outcome) in documents.iter_mut().zip(&mut outcomes) {
        if !document.sources.is_empty() {
            *outcome = Box::pin(find_attachments(
                database,
                document,
                earlier.entry(document.id.clone()).or_default(),
            ))
            .await?;
        }
    }
    for source in design::validators(database).await? {
        Box::pin(design::validate(
            database,
            &source,
            &documents,
            &mut outcomes,
        ))
        .await?;
    }
    for (number, Incoming { id, edit, sources }) in documents.into_iter().enumerate() {
        if outcomes[number].is_some() {
            continue;
        }
        for (attachment, source) in edit.body.attachments.iter().zip(sources) {
            let Source::Inline(data) = source else {
                continue;
            };
            for (number, chunk) in (0..).zip(data.chunks(CHUNK_BYTES)) {
                let chunk = data.slice_ref(chunk);
                batch.chunk(&id, &attachment.upload, number, chunk).await?;
            }
        }
        batch.edit(number, id, edit).await?;
    }
    for (number, answer) in batch.finish().await? {
        outcomes[number] = Some(outcome(answer));
    }
    Ok(outcomes
        .into_iter()
        .collect::<Option<_>>()
        .ok_or(DataError::Unanswered)?)
}

/// Gives stubs their attachments, and spares storing one again that the parent has. `earlier` are those of the document's
/// last revision in this request.
async fn find_attachments(
    database: &Database,
    Incoming { id, edit, sources }: &mut Incoming,
    earlier: &mut Vec<Attachment>,
) -> Result<Outcome> {
    let (key, history) = (database.name.document(id), edit.history.clone());
    let nearest = database.read(move |reader| {
        let tree = reader.tree(&key)?;
        let stored = BTreeMap::from_iter(
            tree.readable(&reader.totals.database)
                .map(|stored| (&stored.rev, stored)),
        );
        let Some(nearest) = history
            .iter()
            .find_map(|rev| stored.get(rev).copied())
            .or(tree.leaves().next())
        else {
            return Ok(None);
        };
        Ok(reader
            .body(&key, nearest)?
            .map(|body| (nearest.rev.clone(), body.attachments)))
    });
    let (nearest, known) = nearest.await?.unwrap_or_default();
    match edit.history.first() {
        Some(rev) if edit.is_replicated && *rev == nearest => return Ok(Some(Ok(nearest))),
        Some(rev) if !edit.is_replicated && *rev != nearest => {
            return Ok(Some(Err(Error::conflict())));
        }
        _ => {}
    }
    for (attachment, source) in edit.body.attachments.iter_mut().zip(sources) {
        let is_same = |other: &&Attachment| other.digest == attachment.digest;
        match source {
            Source::Stub => {
                let by_digest = known
                    .iter()
                    .chain(&*earlier)
                    .find(is_same)
                    .filter(|_| edit.is_replicated);
                // CouchDB's digest of a compressed attachment is not that of its bytes.
                let by_name = known.iter().find(|other| {
                    other.name == attachment.name
                        && edit.history.contains(&nearest)
                        && other.revpos >= attachment.revpos
                });
                let found = by_name.filter(is_same).or(by_digest).or(by_name);
                let found = found.ok_or_else(|| {
                    Error::new(
                        412,
                        "missing_stub",
                        format!(
                            "Invalid attachment stub in '{id}' for '{}'; send its data",
                            attachment.name
                        ),
                    )
                })?;
                *attachment = Attachment {
                    name: attachment.name.clone(),
                    ..found.clone()
                };
            }
            Source::Inline(_) => {
                if let Some(same) = known.iter().find(is_same) {
                    (attachment.upload, *source) = (same.upload, Source::Stored);
                }
            }
            Source::Follows { .. } => {
                return Err(Error::bad_request(
                    "an attachment that `follows` needs multipart/related",
                ));
            }
            Source::Stored => {}
        }
    }
    earlier.clone_from(&edit.body.attachments);
    Ok(None)
}
