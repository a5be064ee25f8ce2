//! The lines of a collection of type Text: each has all of a text as one update, in `valueBase64`.

use atoll_api::http::{BatchItem, KeyItem, Reason};
use atoll_client::{Client, Content, ReadOptions, WriteOptions};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use crate::failure::Failure;

/// `None` for a text that was deleted since it was listed.
pub(super) async fn read(
    client: &Client,
    collection: &str,
    key: String,
) -> Result<Option<KeyItem>, Failure> {
    let Content::Value { media_type, bytes } = client
        .get(collection, &key, &ReadOptions::default())
        .await?
        .content
    else {
        return Ok(None);
    };
    Ok(Some(KeyItem {
        key,
        value_base64: Some(STANDARD.encode(bytes)),
        media_type: Some(media_type),
        ..KeyItem::default()
    }))
}

/// Merges a line into its text. Doing so twice changes nothing.
pub(super) async fn write(client: &Client, line: &BatchItem) -> Result<(), Failure> {
    let update = STANDARD.decode(line.put_base64.as_deref().unwrap_or_default());
    let update =
        update.map_err(|error| Failure::new(format!("valueBase64 is not base64: {error}")))?;
    let written = client
        .update_text(
            &line.collection,
            &line.key,
            update.into(),
            &WriteOptions::default(),
        )
        .await;
    let Err(error) = written else {
        return Ok(());
    };
    // The size limit counts an update even if the text already contains it.
    if error.reason() == Some(Reason::TooLarge) {
        let stored = Box::pin(read(client, &line.collection, line.key.clone())).await;
        if matches!(stored, Ok(Some(item)) if item.value_base64 == line.put_base64) {
            return Ok(());
        }
    }
    Err(error.into())
}
