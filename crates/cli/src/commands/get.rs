//! `atoll get`: reads a key.

use atoll_api::http::{KeyItem, RawJson, Sibling, TextQuery, media_type};
use atoll_api::manifest::TimeSpan;
use atoll_client::{Content, Read, ReadOptions};
use clap::Args;
use serde::Serialize;

use crate::failure::Failure;
use crate::output::{self, Format};
use crate::target::TargetArguments;
use crate::wording;

#[derive(Args, Debug)]
pub(crate) struct GetCommand {
    /// Collection name
    collection: String,
    /// Key to read
    key: String,
    /// List all versions (siblings), even if there is only one
    #[arg(long)]
    siblings: bool,
    /// Show the Document even if it is soft-deleted
    #[arg(long, conflicts_with = "home")]
    deleted: bool,
    /// Include every write that the key's home region has acknowledged
    #[arg(long)]
    home: bool,
    #[command(flatten)]
    of_text: TextArguments,
    /// Wait until the region has caught up with this session token (read-your-writes)
    #[arg(long, value_name = "TOKEN")]
    session: Option<String>,
    /// How long the server waits for the session, and how long to retry temporary errors
    #[arg(long, value_name = "TIME")]
    timeout: Option<TimeSpan>,
}

#[derive(Args, Debug)]
#[group(conflicts_with_all = ["siblings", "deleted", "home"])]
struct TextArguments {
    /// For a Text: print the Y.Text with this name as plain text
    #[arg(long, value_name = "NAME")]
    text: Option<String>,
    /// For a Text: print the Y.Map with this name as JSON
    #[arg(long, value_name = "NAME")]
    map: Option<String>,
    /// For a Text: print the Y.Array with this name as JSON
    #[arg(long, value_name = "NAME")]
    array: Option<String>,
    /// For a Text: print the Y.XmlFragment with this name as XML
    #[arg(long, value_name = "NAME")]
    xml: Option<String>,
    /// For a Text: read the content as of this time, such as 2026-01-02T03:04:05Z
    #[arg(long, value_name = "TIME")]
    at: Option<jiff::Timestamp>,
    /// For a Text: print the size and the timestamps of the stored versions
    #[arg(long)]
    versions: bool,
}

impl TextArguments {
    fn query(&self) -> TextQuery {
        TextQuery {
            text: self.text.clone(),
            map: self.map.clone(),
            array: self.array.clone(),
            xml: self.xml.clone(),
            at: self.at.map(|at| format!("{at:.3}")),
            versions: self.versions,
        }
    }
}

/// A key with what a later write may want to know of it.
#[derive(Serialize)]
struct Found {
    #[serde(flatten)]
    item: KeyItem,
    #[serde(skip_serializing_if = "Option::is_none")]
    etag: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    context: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    session: Option<String>,
}

impl GetCommand {
    pub(crate) async fn run(self, target: &TargetArguments) -> Result<(), Failure> {
        let options = ReadOptions {
            siblings: self.siblings,
            session: self.session.clone(),
            timeout: self.timeout.map(TimeSpan::as_duration),
        };
        let client = target.client().await?;
        let of_text = self.of_text.query();
        let read = if of_text != TextQuery::default() {
            client
                .get_text(&self.collection, &self.key, &of_text, &options)
                .await?
        } else if self.deleted {
            client
                .get_deleted(&self.collection, &self.key, &options)
                .await?
        } else if self.home {
            client
                .get_at_home(&self.collection, &self.key, &options)
                .await?
        } else {
            client.get(&self.collection, &self.key, &options).await?
        };
        if read.content == Content::Absent {
            return Err(Failure::new(format!(
                "key not found: collection {} holds nothing under {}",
                self.collection, self.key
            )));
        }
        match (target.format(), &read.content) {
            (Format::Table, Content::Value { media_type, bytes }) => {
                show_value(media_type, bytes);
                Ok(())
            }
            _ => output::show(target.format(), &self.found(read), |found| {
                siblings_table(found.item.siblings.as_deref().unwrap_or_default())
            }),
        }
    }

    fn found(self, read: Read) -> Found {
        let Read {
            content,
            etag,
            context,
            session,
        } = read;
        let mut item = KeyItem {
            key: self.key,
            ..KeyItem::default()
        };
        match content {
            Content::Absent => {}
            Content::Siblings(siblings) => item.siblings = Some(siblings),
            Content::Value { media_type, bytes } => match json(&media_type, &bytes) {
                Some(value) => item.value = Some(value),
                None => {
                    use base64::Engine as _;
                    let engine = base64::engine::general_purpose::STANDARD;
                    item.value_base64 = Some(engine.encode(&bytes));
                    item.media_type = Some(media_type);
                }
            },
        }
        Found {
            item,
            etag,
            context,
            session,
        }
    }
}

fn json(media_type: &str, bytes: &[u8]) -> Option<RawJson> {
    let is_json = media_type.split(';').next()?.trim() == media_type::JSON;
    let text = is_json.then(|| std::str::from_utf8(bytes).ok()).flatten()?;
    RawJson::from_text(text).ok()
}

/// The value itself; text gets the line end that it lacks when a person looks on.
fn show_value(media_type: &str, bytes: &[u8]) {
    output::bytes(bytes);
    let is_text = media_type.starts_with("text/") || media_type.starts_with(media_type::JSON);
    if !bytes.ends_with(b"\n") && (is_text || output::is_watched()) {
        output::bytes(b"\n");
    }
}

/// All versions of a key, one a row.
pub(crate) fn siblings_table(siblings: &[Sibling]) -> String {
    let rows: Vec<_> = siblings
        .iter()
        .map(|sibling| {
            [
                sibling.region.clone(),
                sibling.time.clone(),
                sibling.dot.clone(),
                sibling.field.clone().unwrap_or_default(),
                shown_sibling(sibling),
            ]
        })
        .collect();
    output::table(["REGION", "TIME", "DOT", "FIELD", "VALUE"], &rows)
}

pub(crate) fn shown_sibling(sibling: &Sibling) -> String {
    if sibling.deleted {
        return "(deleted)".to_owned();
    }
    shown(&sibling.value, &sibling.value_base64, &sibling.media_type)
}

/// A value in a table.
pub(crate) fn shown(
    value: &Option<RawJson>,
    base64: &Option<String>,
    media_type: &Option<String>,
) -> String {
    match (value, base64) {
        (Some(value), _) => wording::short(value.get(), 60),
        (None, Some(base64)) => {
            let bytes = base64.trim_end_matches('=').len() as u64 * 3 / 4;
            let media_type = media_type.as_deref().unwrap_or(media_type::BYTES);
            format!("({}, {media_type})", wording::bytes(bytes))
        }
        (None, None) => String::new(),
    }
}
