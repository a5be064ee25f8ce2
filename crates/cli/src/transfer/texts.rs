//! The lines of a collection of type Text: each has all of a text as one update, in `valueBase64`.

use atoll_api::http::{BatchItem, KeyItem, REQUEST_BYTES_MAX, Reason, oversized};
use atoll_client::{Client, Content, ReadOptions, WriteOptions};
use atoll_node::text_parts::{PART_BYTES, has_too_many_changes, split};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;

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
    let (update, options) = (Bytes::from(update), WriteOptions::default());
    if update.len() <= REQUEST_BYTES_MAX {
        match client
            .update_text(&line.collection, &line.key, update.clone(), &options)
            .await
        {
            Ok(_) => return Ok(()),
            // The ordinary limit counts an update even if the text already contains it.
            Err(error) if error.reason() == Some(Reason::TooLarge) => {}
            Err(_) if has_too_many_changes(&update) => {}
            Err(error) => return Err(error.into()),
        }
    }
    for part in parts(&update).map_err(Failure::new)? {
        Box::pin(client.import_text_part(&line.collection, &line.key, part.into())).await?;
    }
    Ok(())
}

fn parts(update: &[u8]) -> Result<Vec<Vec<u8>>, String> {
    let parts =
        split(update, PART_BYTES).map_err(|error| format!("invalid Yjs update: {error}"))?;
    if parts.iter().map(Vec::len).sum::<usize>() > oversized::TEXT_BYTES_MAX {
        return Err("the text exceeds 272 MiB".to_owned());
    }
    Ok(parts)
}
