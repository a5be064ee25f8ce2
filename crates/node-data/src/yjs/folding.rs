//! Folds a text: reads its pieces, merges them away from the threads that serve requests, and writes the result.

use atoll_core::Timestamp;
use atoll_core::text::Fold;

use super::updates;
use crate::{DataError, Text};

/// Makes the fold that is `wanted`, or else the one that is due. Answers with the bytes of the text afterwards.
///
/// A fold that fails changes nothing, and the next one does its work.
pub async fn fold(text: &Text, wanted: Option<Fold>) -> Option<u64> {
    let folded = Box::pin(attempt(text, wanted)).await;
    match &folded {
        Err(error @ (DataError::NotMerged | DataError::Storage(_))) => {
            tracing::warn!(%error, collection = %text.collection, "a text was not folded");
        }
        Err(error) => {
            tracing::debug!(%error, collection = %text.collection, "a text was not folded");
        }
        Ok(_) => {}
    }
    folded.ok()
}

async fn attempt(text: &Text, wanted: Option<Fold>) -> Result<u64, DataError> {
    let node = text.data.node();
    let _turn = text.data.0.folds.acquire().await;
    text.data.catch_up().await?;
    let (me, key) = (node.replica(), text.key.clone());
    let kept_from = Timestamp::from_millis(
        node.trusted_time()
            .millis()
            .saturating_sub(node.config.conflict_retention.max_age.as_millis()),
    );
    let ((changes, bytes), _) = text
        .read(move |reader| {
            let stored = &reader.text;
            let Some(fold) = wanted
                .or(stored.due(me))
                .filter(|fold| !stored.folded_by(*fold).is_empty())
            else {
                return Ok((Vec::new(), stored.bytes()));
            };
            let parts = reader.updates(stored.folded_by(fold))?;
            let update = if fold == Fold::Whole {
                updates::whole(&parts)
            } else {
                updates::bundle(&parts)
            }?;
            let bytes = (stored.bytes() + update.len() as u64)
                .saturating_sub(parts.iter().map(|part| part.len() as u64).sum());
            Ok(match fold {
                Fold::Whole => (stored.whole(&key, update, rand::random(), kept_from), bytes),
                Fold::Bundle(me) => (vec![(key, stored.bundle(me, update))], bytes),
            })
        })
        .await?;
    if !changes.is_empty() {
        text.write(changes).await?;
    }
    Ok(bytes)
}
