//! Writes documents. All that refuses a whole request is found before its first document is written.

use std::collections::{BTreeMap, HashMap};

use axum::body::Body;
use axum::response::Response;
use http::HeaderName;
use http::header::LOCATION;
use percent_encoding::percent_decode_str;
use serde::Serialize;
use serde_json::json;

use atoll_core::revisions::{Attachment, CHUNK_BYTES, Edit, Rev, keys};

use super::call::{Call, REQUEST_BYTES_MAX};
use super::error::{Error, outcome};
use super::incoming::{self, Incoming, Source};
use super::memory::Growing;
use super::validate::validate;
use super::{Result, attachments, json, multipart, out};
use atoll_node_data::Batch;
use atoll_node_data::memory::{GrowingList, Reservation};
use atoll_node_data::{DataError, Database};

/// What a document of a bulk request takes beside its JSON, until its row of the response is written.
const DOCUMENT_BYTES: usize = 640;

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

impl Row {
    /// A revision that cannot be taken must not keep the others back. One without a name is the request's fault.
    fn of_unread(text: &str, error: Error) -> Result<Row> {
        #[derive(serde::Deserialize)]
        struct Named {
            #[serde(rename = "_id")]
            id: String,
            #[serde(rename = "_rev")]
            rev: String,
        }
        match serde_json::from_str(text) {
            Ok(Named { id, rev })
                if text.starts_with('{')
                    && (error.name != "illegal_docid" || !id.starts_with('_')) =>
            {
                let Error { name, reason, .. } = error.for_replicators();
                Ok(Row::Refused {
                    id,
                    rev: Some(rev),
                    error: name,
                    reason,
                })
            }
            _ => Err(error),
        }
    }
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
    store_one(&call, batch, document, None, 201).await
}

/// `COPY`: the new document gets attachments of its own.
pub(super) async fn copy(call: Call, source: String) -> Result<Response> {
    let destination = call.header(HeaderName::from_static("destination"));
    let (id, query) = destination.split_once('?').unwrap_or((destination, ""));
    if id.is_empty() || id.starts_with("http://") || id.starts_with("https://") {
        return Err(Error::bad_request(
            "Destination header is mandatory for COPY, and must name a document in this database.",
        ));
    }
    let id = percent_decode_str(id).decode_utf8_lossy().into_owned();
    incoming::check_id(&id)?;
    let history = query
        .strip_prefix("rev=")
        .map(incoming::rev)
        .into_iter()
        .collect::<Result<_>>()?;
    let body = attachments::revision(&call.database, &source, call.rev()?).await?;
    let (mut body, mut batch) = (body.ok_or_else(Error::missing)?, Batch::new(&call.database));
    let _body: Reservation = attachments::hold(&call.database, &body)?;
    body.attachments.retain(|_| !id.starts_with(keys::LOCAL));
    let _share = call.http.body_share(4 * CHUNK_BYTES)?;
    for attachment in &mut body.attachments {
        let data = attachments::chunks(&call.database, attachment.upload);
        *attachment = incoming::attachment(&attachment.name, Some(&attachment.content_type))?;
        attachments::receive(&mut batch, &id, attachment, data).await?;
    }
    let sources = vec![Source::Stored; body.attachments.len()];
    let edit = Edit {
        history,
        body,
        ..Edit::default()
    };
    store_one(&call, batch, Incoming { id, edit, sources }, None, 201).await
}

pub(super) async fn delete(call: Call, id: String) -> Result<Response> {
    let (named, key) = (call.rev()?, call.database.name.document(&id));
    if !id.starts_with(keys::LOCAL) {
        let document = call
            .database
            .read(move |reader| Ok(reader.document(key.clone())?))
            .await?
            .ok_or_else(Error::missing)?;
        match named {
            None if document.winner.is_deleted => return Err(Error::not_found("deleted")),
            None => return Err(Error::conflict()),
            Some(_) => {}
        }
    }
    store_one(
        &call,
        Batch::new(&call.database),
        Incoming::parse(r#"{"_deleted":true}"#, Some(id), named, false)?,
        None,
        200,
    )
    .await
}

pub(super) async fn bulk(call: Call, body: Body) -> Result<Response> {
    let mut is_replicated = !call.params.flag("new_edits", true)?;
    let body = atoll_node_http::body::read(&call.http, body, REQUEST_BYTES_MAX).await?;
    let (body, share) = (bytes::Bytes::clone(&body), body.into_share());
    let mut held = Growing::new(
        &call.database.data,
        share.as_ref().map_or(0, Reservation::bytes),
    );
    let parse = move |text: &str| {
        let mut documents = "";
        json::members(text, "Request body", |name, value| {
            match name {
                "docs" => documents = value,
                "new_edits" => is_replicated = !serde_json::from_str::<bool>(value)?,
                "all_or_nothing" if value == "true" => {
                    return Err(Error::new(
                        417,
                        "not_implemented",
                        "all_or_nothing is not supported",
                    ));
                }
                _ => {}
            }
            Ok(())
        })?;
        let mut items: GrowingList<'_, Result<Incoming, Row>> = held.list();
        // The reservation of the body covers this much.
        let mut covered_bytes = 2 * text.len();
        for text in json::elements(documents, "`docs` parameter")? {
            let mut bytes: usize = DOCUMENT_BYTES;
            let item = match Incoming::parse(text, None, None, is_replicated) {
                Ok(document) => {
                    bytes += document.metadata_bytes();
                    Ok(document)
                }
                Err(error) if is_replicated => Err(Row::of_unread(text, error)?),
                Err(error) => return Err(error),
            };
            let pushed = items.push(item, bytes.saturating_sub(covered_bytes));
            pushed.map_err(DataError::from)?;
            covered_bytes = covered_bytes.saturating_sub(bytes);
        }
        let (items, mut refused) = (items.finish().map_err(DataError::from)?, Vec::new());
        let parsed: Vec<Incoming> = (items.into_iter())
            .filter_map(|item| item.map_err(|row| refused.push(row)).ok())
            .collect();
        Ok((parsed, refused, held))
    };
    let (documents, refused, mut held) = call.parse_bytes(body, parse).await?;
    let named = Vec::from_iter(documents.iter().map(|Incoming { id, edit, .. }| {
        (
            id.clone(),
            edit.history
                .first()
                .filter(|_| edit.is_replicated)
                .map(Rev::to_string),
        )
    }));
    let outcomes = store(
        &call.database,
        Batch::new(&call.database),
        documents,
        &mut held,
    )
    .await?;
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
        atoll_node_http::serializing::to_json(&Vec::from_iter(rows.chain(refused)))?,
    ))
}

/// `batch=ok` changes only the answer: that still waits for the write, and tells of its failure.
pub(super) async fn store_one(
    call: &Call,
    batch: Batch<'_>,
    document: Incoming,
    attachment: Option<&str>,
    status: u16,
) -> Result<Response> {
    let (id, is_batched) = (
        document.id.clone(),
        call.params.choice("batch", &["false", "ok"])? == "ok",
    );
    let mut held = Growing::new(&call.database.data, 0);
    let rev = store(&call.database, batch, vec![document], &mut held)
        .await?
        .remove(0)?
        .to_string();
    if is_batched {
        return Ok(out::json(202, &json!({"ok": true, "id": id})));
    }
    let mut response = out::json(status, &json!({"ok": true, "id": id, "rev": rev}));
    if status == 201 {
        let below = Vec::from_iter([id.as_str()].into_iter().chain(attachment));
        response = out::with_header(response, LOCATION, &call.location(&below));
    }
    Ok(out::tagged(response, rev))
}

pub(super) async fn store(
    database: &Database,
    mut batch: Batch<'_>,
    mut documents: Vec<Incoming>,
    held: &mut Growing,
) -> Result<Vec<Result<Rev>>> {
    let (mut outcomes, mut earlier) = (vec![None; documents.len()], HashMap::new());
    for (document, outcome) in documents.iter_mut().zip(&mut outcomes) {
        if !document.sources.is_empty() {
            let before = document.metadata_bytes();
            *outcome = Box::pin(find_attachments(
                database,
                document,
                earlier.entry(document.id.clone()).or_default(),
            ))
            .await?;
            // A stub gets the stored content type and digest, and `earlier` keeps a copy.
            held.add(2 * document.metadata_bytes().saturating_sub(before))?;
        }
    }
    validate(database, &documents, &mut outcomes, held).await?;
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
                    "an attachment with `follows` requires multipart/related",
                ));
            }
            Source::Stored => {}
        }
    }
    earlier.clone_from(&edit.body.attachments);
    Ok(None)
}
