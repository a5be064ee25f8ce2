//! Encodes a line of the feed in the JSON format of CloudEvents 1.0, with the `sequence` and `partitionkey` extensions.

use std::io;

use atoll_api::http::{FeedEvent, FeedLine, RawJson, media_type};
use serde::Serialize;

#[derive(Serialize)]
struct CloudEvent<'a> {
    specversion: &'a str,
    id: String,
    source: String,
    r#type: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    subject: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    partitionkey: Option<&'a str>,
    time: &'a str,
    /// Padded, because the extension compares strings.
    sequence: String,
    datacontenttype: &'a str,
    data: &'a FeedLine,
}

/// `None` for a line that only advances the cursor.
pub(super) fn encode(line: &FeedLine, stream: &str, sequence: u64) -> io::Result<Option<RawJson>> {
    let kind = match line.event {
        Some(FeedEvent::Reset) => "dev.atoll.snapshot.started",
        Some(FeedEvent::SnapshotEnd) => "dev.atoll.snapshot.completed",
        Some(FeedEvent::Change) if line.deleted => "dev.atoll.key.deleted",
        Some(FeedEvent::Change) => "dev.atoll.key.written",
        _ => return Ok(None),
    };
    // Attributes must not contain control characters. `data.key` is exact.
    let key = line.key.replace(char::is_control, "\u{FFFD}");
    let subject = Some(key.as_str()).filter(|key| !key.is_empty());
    let event = CloudEvent {
        specversion: "1.0",
        id: format!("{stream}-{sequence}"),
        source: format!("/atoll/collections/{}/streams/{stream}", line.collection),
        r#type: kind,
        subject,
        partitionkey: subject,
        time: &line.time,
        sequence: format!("{sequence:020}"),
        datacontenttype: media_type::JSON,
        data: line,
    };
    Ok(Some(RawJson::from_string(serde_json::to_string(&event)?)?))
}
