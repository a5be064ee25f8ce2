//! Checks and writes the revisions of a conflict resolution that arrives by another protocol, as if the caller had sent them to `/couch`.

use atoll_api::http::Reason;
use atoll_core::revisions::Edit;
use atoll_node_data::{Batch, Database};
use atoll_node_http::Refused;

use super::error::Error;
use super::incoming::{Incoming, Source};
use super::memory::Growing;
use super::validate::validate;
use super::write::{Outcome, store};
use super::{Result, json};

/// Runs the validators on edits of one document.
pub async fn validate_edits(
    database: Database,
    id: String,
    edits: Vec<Edit>,
) -> Result<(), Refused> {
    let documents = Vec::from_iter(edits.into_iter().map(|edit| Incoming {
        id: id.clone(),
        edit,
        sources: Vec::new(),
    }));
    let mut outcomes: Vec<Outcome> = vec![None; documents.len()];
    let mut held = Growing::new(&database.data, 0);
    let failure = Box::pin(validate(&database, &documents, &mut outcomes, &mut held))
        .await
        .err();
    failure
        .or_else(|| outcomes.into_iter().find_map(|outcome| outcome?.err()))
        .map_or(Ok(()), |error| Err(rejection(error, Reason::Overloaded)))
}

/// Validates and writes an edit whose JSON may have special members. `_attachments` replaces the edit's attachments.
pub async fn write_document(database: Database, id: String, edit: Edit) -> Result<(), Refused> {
    let rejected = |error: Error| rejection(error, Reason::OutcomeUnknown);
    let document = incoming(id, edit).map_err(rejected)?;
    let mut held = Growing::new(&database.data, 0);
    let outcomes = Box::pin(store(
        &database,
        Batch::new(&database),
        vec![document],
        &mut held,
    ))
    .await;
    for outcome in outcomes.map_err(rejected)? {
        outcome.map_err(rejected)?;
    }
    Ok(())
}

fn incoming(id: String, edit: Edit) -> Result<Incoming> {
    let (text, mut has_attachments) = (String::from_utf8_lossy(&edit.body.json), false);
    json::members(&text, "Document", |name, _| {
        has_attachments |= name == "_attachments";
        Ok(())
    })?;
    let mut document = Incoming::parse(&text, Some(id), None, false)?;
    document.edit.history = edit.history;
    if !has_attachments {
        for attachment in edit.body.attachments {
            document.attach(attachment, Source::Stored)?;
        }
    }
    Ok(document)
}

fn rejection(error: Error, if_unavailable: Reason) -> Refused {
    let reason = match error.status {
        401 | 403 => Reason::Forbidden,
        409 => Reason::PreconditionFailed,
        503 => if_unavailable,
        _ => Reason::InvalidValue,
    };
    Refused::new(reason, error.reason)
}
