//! Detects that a collection was dropped during an import or export, using the conflict ledger.

use atoll_api::http::ConflictQuery;
use atoll_client::{Client, ClientError};

use crate::failure::Failure;

/// The IDs of the collection's drops. `None` if the server does not list them, which must not prevent an export from a failing region.
pub(super) async fn list(
    client: &Client,
    collection: &str,
) -> Result<Option<Vec<String>>, ClientError> {
    let query = ConflictQuery {
        collection: Some(collection.to_owned()),
        kind: Some("drop".to_owned()),
        ..ConflictQuery::default()
    };
    match Box::pin(client.conflicts(&query)).await {
        Ok(list) => Ok(Some(list.conflicts.into_iter().map(|row| row.id).collect())),
        Err(error) if error.problem().is_some() => Ok(None),
        Err(error) => Err(error),
    }
}

/// Fails if the collection has a drop that is not among those listed `before`.
pub(super) async fn check_none_since(
    client: &Client,
    collection: &str,
    before: Option<&[String]>,
) -> Result<(), Failure> {
    let (Some(before), Some(now)) = (before, list(client, collection).await?) else {
        crate::output::note(
            "Could not check whether the collection was dropped while the command was running.",
        );
        return Ok(());
    };
    if now.iter().all(|id| before.contains(id)) {
        return Ok(());
    }
    Err(Failure::new(format!(
        "collection {collection} was dropped while the command was running"
    ))
    .help("run the command again"))
}
