//! Folds a text: reads its pieces, merges them away from the threads that serve requests, and writes the result.

use std::time::Duration;

use bytes::Bytes;

use atoll_api::http::Reason;
use atoll_core::extent::ENTRY_BYTES_MAX;
use atoll_core::intent::{Intent, Precondition, Rejection};
use atoll_core::text::{Fold, Text as StoredText};
use atoll_core::{ReplicaId, Timestamp, view};

use super::{footprint, updates};
use crate::{DataError, Text};

/// A purge waits so often, and so long each time, until all regions have the delete.
const PURGE_TRIES: u32 = 50;
const PURGE_PAUSE: Duration = Duration::from_millis(200);

/// Makes the fold that is `wanted`, or else the one that is due. Answers with the bytes of the text afterwards.
///
/// A fold that fails changes nothing, and the next one does its work.
pub async fn fold(text: &Text, wanted: Option<Fold>) -> Result<u64, DataError> {
    let _turn = text.data.0.folds.acquire().await;
    let log = |error: &DataError| log_failure(text, error);
    text.data.catch_up().await.inspect_err(log)?;
    let chosen = attempt(text, move |stored, me| wanted.or(stored.due(me)));
    let folded = Box::pin(chosen).await.inspect_err(log);
    if !folded.as_ref().is_ok_and(|folded| folded.is_written) {
        // Without bundles, a text that is too large for a whole would keep every update as a separate part.
        if let Err(error) = Box::pin(attempt(text, StoredText::due_bundle)).await {
            log(&error);
        }
    }
    folded.map(|folded| folded.text_bytes)
}

struct Folded {
    is_written: bool,
    text_bytes: u64,
}

fn log_failure(text: &Text, error: &DataError) {
    if matches!(error, DataError::NotMerged | DataError::Storage(_)) {
        tracing::warn!(%error, collection = %text.collection, "text compaction failed");
    } else {
        tracing::debug!(%error, collection = %text.collection, "text compaction failed");
    }
}

/// What to tell a client whose update did not fit, if a later [`fold`] can succeed where this one failed.
///
/// The fold's own error would mislead: even if its outcome is unknown, the client's update was not written.
pub fn retry_advice(error: &DataError) -> Option<String> {
    let reason = error.reason();
    let is_temporary = matches!(
        reason,
        Reason::Overloaded
            | Reason::TooManyRequests
            | Reason::NoLeader
            | Reason::OutcomeUnknown
            | Reason::Draining
            | Reason::Joining
            | Reason::RolledBack
            | Reason::ClockSkew
            | Reason::DiskFull
            | Reason::StorageFailed
    );
    is_temporary.then(|| format!("the update was not written, because the full text could not be compacted ({reason:?}); try again"))
}

async fn attempt(
    text: &Text,
    choose: impl FnOnce(&StoredText, ReplicaId) -> Option<Fold> + Send + 'static,
) -> Result<Folded, DataError> {
    let node = text.data.node();
    let (me, key) = (node.replica(), text.key.clone());
    let kept_from = Timestamp::from_millis(
        node.time()
            .trusted_time()
            .millis()
            .saturating_sub(node.config().conflict_retention.max_age.as_millis()),
    );
    let keeps_deleted = (node.catalog().collections.get(&text.collection))
        .is_some_and(|spec| spec.rules.keeps_deleted_content);
    let ((changes, text_bytes), _) = text
        .read(move |reader| {
            let stored = &reader.text;
            let Some(fold) = choose(stored, me)
                .filter(|fold| !stored.folded_by(*fold).is_empty() && !stored.is_deleted())
            else {
                return Ok((Vec::new(), stored.bytes()));
            };
            let parts = reader.updates(stored.folded_by(fold))?;
            let update = if fold == Fold::Whole {
                footprint::reserve(reader, &parts, footprint::COMPACTION)?;
                updates::whole(&parts, keeps_deleted)
            } else {
                footprint::reserve(reader, &parts, footprint::MERGE)?;
                updates::bundle(&parts)
            }?;
            // The text stays in its pieces until enough of it is deleted.
            if update.len() > ENTRY_BYTES_MAX {
                return Ok((Vec::new(), stored.bytes()));
            }
            let bytes = (stored.bytes() + update.len() as u64)
                .saturating_sub(parts.iter().map(|part| part.len() as u64).sum());
            Ok(match fold {
                Fold::Whole => (stored.whole(&key, update, rand::random(), kept_from), bytes),
                Fold::Bundle(me) => (vec![(key, stored.bundle(me, update))], bytes),
            })
        })
        .await?;
    let is_written: bool = !changes.is_empty();
    if is_written {
        text.write(changes, None).await?;
    }
    Ok(Folded {
        is_written,
        text_bytes,
    })
}

/// The write that removes a deleted text's content and versions. It holds only while the text stays as it is.
pub async fn purge(text: &Text) -> Result<Vec<Intent>, DataError> {
    let refusal = |why: &str| DataError::from(Rejection::PreconditionFailed(why.into()));
    for _ in 0..PURGE_TRIES {
        text.data.catch_up().await?;
        let (collection, key) = text.name();
        let read = text.read(move |reader| {
            if !reader.text.is_deleted() {
                return Err(refusal(
                    "cannot purge a text that is not deleted; delete it first",
                ));
            }
            if !reader.is_deleted_for_all()? {
                return Ok(None);
            }
            let empty = Bytes::from_static(updates::EMPTY);
            let changes = reader.text.purge(&key, empty, rand::random()).into_iter();
            let mut intents =
                Vec::from_iter(changes.map(|(key, change)| change.intent(collection.clone(), key)));
            intents[0].precondition = Some(Precondition::Matches(view::fingerprint(&reader.slots)));
            Ok(Some(intents))
        });
        if let (Some(intents), _) = read.await? {
            return Ok(intents);
        }
        tokio::time::sleep(PURGE_PAUSE).await;
    }
    Err(refusal(
        "cannot purge the text: a region has not confirmed the delete and may still write to the text; try again when all regions are reachable",
    ))
}
