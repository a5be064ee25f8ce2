//! Keys of type Text: `GET` shows one as text, JSON, XML or an update, now or as it was; `POST …/ops` adds an update,
//! restores it or purges it.

use axum::body::Body;
use axum::response::IntoResponse as _;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_PAD_INDIFFERENT;
use bytes::Bytes;
use http::{StatusCode, Uri};
use serde::Deserialize;

use atoll_api::http::{
    Reason, RootKind, TextQuery, TextVersion, TextVersions, media_type, oversized,
};
use atoll_core::intent::Rejection;
use atoll_core::text::{self, Change};
use atoll_core::{Timestamp, Value};
use atoll_store::texts::Reader;

use super::head::Head;
use super::{Answer, V1, condition, query, reply};
use atoll_node_data::memory::Reservation;
use atoll_node_data::yjs::updates::{self, Checked};
use atoll_node_data::yjs::{self, TEXT_BYTES_MAX, folding, footprint};
use atoll_node_data::{self as data, DataError, Text};
use atoll_node_http::bounds::JSON_DEPTH_MAX;
use atoll_node_http::media::Media;
use atoll_node_http::problem::Refused;
use atoll_node_http::{body, json};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Operations {
    update: Option<String>,
    #[serde(default)]
    restore: bool,
    #[serde(default)]
    purge: bool,
}

/// What a request to `ops` asks for.
pub(super) enum Asked {
    Change(Change),
    Purge,
}

/// What a read takes from its snapshot. An update is rendered after the snapshot is released.
enum Found {
    Response(Box<axum::response::Response>),
    Update(Bytes),
}

pub(super) async fn get(http: &V1, head: Head, uri: &Uri, text: Text) -> Answer {
    let asked: TextQuery = query::read(uri)?;
    let mut roots = asked.roots().map(|(kind, name)| (kind, name.to_owned()));
    let root = roots.next();
    if roots.next().is_some() || asked.versions && (root.is_some() || asked.at.is_some()) {
        return Err(query::invalid(
            "specify only one of text, map, array, xml and versions",
        ));
    }
    let at = asked.at.as_deref().map(end_of_millisecond).transpose()?;
    let (catalog, collection, wants_versions) = (
        http.node().catalog(),
        text.collection.clone(),
        asked.versions,
    );
    let _turn = match root {
        Some(_) => Some(text.data.turn_to_render().await?),
        None => None,
    };
    let read = text.read(move |reader| {
        if !reader.text.is_present() {
            return Ok(Err(absent(if reader.text.is_deleted() {
                text::Text::DELETED
            } else {
                "the key does not exist"
            })));
        }
        let tag = condition::tag(&data::lens(&catalog, &collection)?, &reader.slots);
        let found = match head
            .if_none_match
            .as_deref()
            .map(|known| condition::is_known(tag, known))
        {
            Some(Err(refused)) => Err(refused),
            Some(Ok(true)) => Ok(Found::Response(Box::new(
                StatusCode::NOT_MODIFIED.into_response(),
            ))),
            _ if wants_versions => reply::json(StatusCode::OK, &versions(reader)?)
                .map(Box::new)
                .map(Found::Response),
            _ => content(reader, at)?.map(Found::Update),
        };
        Ok(found.map(|found| (found, tag)))
    });
    let (found, vector) = read.await?;
    let answer: Answer = match found {
        Ok((found, tag)) => {
            let mut response = match found {
                Found::Response(response) => *response,
                Found::Update(update) => render(&text, update, root).await?,
            };
            reply::tag(&mut response, tag);
            Ok(response)
        }
        Err(refused) => Err(refused),
    };
    let mut response = answer.into_response();
    reply::saw(http, &mut response, &vector);
    Ok(response)
}

/// The body is JSON, or the update itself. The caller holds the reservation until the write is committed.
pub(super) async fn asked(
    http: &V1,
    head: &Head,
    body: Body,
    text: &Text,
) -> Result<(Asked, Option<Reservation>), Refused> {
    let body = body::read(http, body, TEXT_BYTES_MAX).await?;
    let is_part = matches!(&head.media, Media::Other(media) if **media == *oversized::TEXT_PART);
    let update: Bytes = if is_part
        || matches!(&head.media, Media::Other(media) if **media == *media_type::BYTES)
    {
        body.clone()
    } else {
        head.media.json_only()?;
        match json::shape(&body::as_json(&head.media, body.clone(), JSON_DEPTH_MAX)?)? {
            Operations {
                update: None,
                restore: true,
                purge: false,
            } => return Ok((Asked::Change(Change::Restore(())), None)),
            Operations {
                update: None,
                restore: false,
                purge: true,
            } => return Ok((Asked::Purge, None)),
            Operations {
                update: Some(update),
                restore: false,
                purge: false,
            } => STANDARD_PAD_INDIFFERENT
                .decode(update)
                .map_err(|error| query::invalid(format!("update is not base64: {error}")))?
                .into(),
            Operations { .. } => {
                return Err(query::invalid(
                    r#"a Text accepts {"update": "BASE64"}, {"restore": true} or {"purge": true}"#,
                ));
            }
        }
    };
    let mut memory = body.into_share();
    let node = http.node();
    let update = Checked::of(update, http.data())
        .await?
        .map_err(Rejection::from)?;
    if is_part {
        let upload = keep_only_upload(http, memory, update.bytes.len())?;
        let part = Box::pin(yjs::parts::admit(text, update.bytes)).await?;
        memory = http.data().admit_write(part.len(), upload).await?;
        return Ok((Asked::Change(Change::Update(part)), memory));
    }
    let me = node.replica();
    let ((mut bytes, due), _) = text
        .read(move |reader| Ok((reader.text.bytes(), reader.text.due(me))))
        .await?;
    // What was deleted counts until there is a whole.
    let is_full = yjs::check_size(bytes, &update).is_err();
    if is_full || due.is_some() {
        let upload = keep_only_upload(http, memory, update.bytes.len())?;
        // A concurrent request may have done what was due.
        match folding::fold(text, is_full.then_some(text::Fold::Whole)).await {
            Ok(folded_bytes) => bytes = folded_bytes,
            Err(error) => {
                if is_full && let Some(advice) = folding::retry_advice(&error) {
                    return Err(Refused::new(Reason::Overloaded, advice));
                }
            }
        }
        memory = http.data().admit_write(update.bytes.len(), upload).await?;
    }
    yjs::check_size(bytes, &update)?;
    Ok((Asked::Change(Change::Update(update.bytes)), memory))
}

/// Exchanges a request's reservation for that of an upload, because a compaction waits for the pool that the request holds.
fn keep_only_upload(
    http: &V1,
    memory: Option<Reservation>,
    bytes: usize,
) -> Result<Option<Reservation>, Refused> {
    memory.map(|_| http.body_share(bytes)).transpose()
}

fn content(
    reader: &Reader<'_>,
    at: Option<Timestamp>,
) -> Result<Result<Bytes, Refused>, DataError> {
    let parts = at.map_or_else(
        || reader.updates(reader.text.parts()),
        |at| reader.updates_at(at),
    )?;
    if parts.is_empty() && at.is_some() {
        return Ok(Err(absent(
            "the text has no version at or before that time; ?versions=true lists the versions",
        )));
    }
    footprint::reserve(reader, &parts, footprint::MERGE)?;
    updates::for_editors(&parts).map(Ok)
}

async fn render(text: &Text, update: Bytes, root: Option<(RootKind, String)>) -> Answer {
    let (media, data) = match root {
        None => (media_type::BYTES, update),
        Some((kind, name)) => (
            kind.media_type(),
            text.data.render_text(update, kind, name).await?,
        ),
    };
    Ok(reply::value(Value {
        media: Some(media.into()),
        data,
    }))
}

fn versions(reader: &Reader<'_>) -> Result<TextVersions, DataError> {
    let mut versions = Vec::new();
    for version in reader.text.versions() {
        if reader.version(&version)?.is_some() {
            versions.push(TextVersion {
                time: version.time().to_string(),
                bytes: version.bytes,
            });
        }
    }
    Ok(TextVersions {
        bytes: reader.text.bytes(),
        pieces: reader.text.parts().len() as u64,
        versions,
    })
}

fn end_of_millisecond(text: &str) -> Result<Timestamp, Refused> {
    let ms = query::time_ms(text).ok_or_else(|| {
        query::invalid("at must be a time with a time zone, such as 2026-01-02T03:04:05Z")
    })?;
    Ok(Timestamp(
        Timestamp::from_millis(ms).0 | u64::from(u16::MAX),
    ))
}

fn absent(why: &str) -> Refused {
    Refused::new(Reason::NotFound, why)
}
