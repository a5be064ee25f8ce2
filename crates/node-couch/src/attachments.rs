//! Attachments at their own addresses. They are streamed both ways, a chunk at a time.

use std::ops::Range;

use axum::body::Body;
use axum::response::Response;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use http::{HeaderValue, StatusCode, header};
use http_body::Body as _;
use md5::{Digest as _, Md5};

use atoll_core::revisions::{self, Attachment, CHUNK_BYTES, Edit, Rev, Upload, keys};

use super::call::Call;
use super::error::Error;
use super::gzip::{self, Frames};
use super::incoming::{self, Incoming, Source};
use super::out::{self, Out};
use super::{Result, memory, shown, write};
use atoll_node_data::Batch;
use atoll_node_data::Database;
use atoll_node_data::memory::Reservation;

const BYTES_MAX: u64 = 256 << 20;
const MISSING: &str = "Document is missing attachment";

pub(super) async fn get(call: Call, id: String, name: String) -> Result<Response> {
    let attachments: Vec<Attachment> = revision(&call.database, &id, call.rev()?)
        .await?
        .ok_or_else(Error::missing)?
        .attachments;
    let Attachment {
        content_type,
        digest,
        upload,
        ..
    } = attachments
        .into_iter()
        .find(|one| one.name == name)
        .ok_or_else(|| Error::not_found(MISSING))?;
    let tag = digest.trim_start_matches("md5-");
    let is_current = [&format!("\"{tag}\""), ""].contains(&call.header(header::IF_RANGE));
    let part = part(
        if is_current {
            call.header(header::RANGE)
        } else {
            ""
        },
        upload.length,
    )?;
    let (bytes, database) = (
        part.clone().unwrap_or(0..upload.length),
        call.database.clone(),
    );
    let length = bytes.end - bytes.start;
    let mut response = out::streamed(&content_type, |mut out| async move {
        out.attachment(&database, upload, bytes, false)
            .await
            .map(|()| out)
    })
    .await?;
    if let Some(Range { start, end }) = part {
        *response.status_mut() = StatusCode::PARTIAL_CONTENT;
        response = out::with_header(
            response,
            header::CONTENT_RANGE,
            &format!("bytes {start}-{}/{}", end - 1, upload.length),
        );
    }
    response.headers_mut().extend([
        (header::CONTENT_LENGTH, length.into()),
        (header::ACCEPT_RANGES, HeaderValue::from_static("bytes")),
        // A page among them must not act as the node's own.
        (
            header::CONTENT_SECURITY_POLICY,
            HeaderValue::from_static("sandbox"),
        ),
        (
            header::X_CONTENT_TYPE_OPTIONS,
            HeaderValue::from_static("nosniff"),
        ),
    ]);
    Ok(out::unless_known(
        out::tagged(response, tag),
        call.header(header::IF_NONE_MATCH),
    ))
}

/// The one stretch that a `Range` names. Any other header gets the whole, as HTTP allows.
fn part(header: &str, length: u64) -> Result<Option<Range<u64>>> {
    let ends = header
        .strip_prefix("bytes=")
        .and_then(|ends| ends.split_once('-'));
    let part =
        match ends.map(|(first, last)| (first, last, first.parse::<u64>(), last.parse::<u64>())) {
            Some(("", _, _, Ok(count))) => length.saturating_sub(count)..length,
            Some((_, "", Ok(first), _)) => first..length,
            Some((_, _, Ok(first), Ok(last))) => first..last.saturating_add(1).min(length),
            _ => return Ok(None),
        };
    if part.is_empty() {
        return Err(Error::new(
            416,
            "requested_range_not_satisfiable",
            "Requested range not satisfiable",
        ));
    }
    Ok(Some(part))
}

/// Puts an attachment, or without `data` deletes it.
pub(super) async fn change(
    call: Call,
    id: String,
    name: String,
    data: Option<Body>,
) -> Result<Response> {
    let (database, rev) = (&call.database, call.rev()?);
    let mut body = match (revision(database, &id, rev.clone()).await?, &rev) {
        (Some(body), Some(_)) => body,
        (None, _) if data.is_none() => return Err(Error::not_found(MISSING)),
        (None, None) => revisions::Body {
            json: "{}".into(),
            attachments: Vec::new(),
        },
        _ => return Err(Error::conflict()),
    };
    let _body: Reservation = hold(database, &body)?;
    let had = body
        .attachments
        .extract_if(.., |one| one.name == name)
        .count()
        > 0;
    let sources = vec![Source::Stored; body.attachments.len()];
    let (mut document, mut batch) = (
        Incoming {
            id,
            edit: Edit {
                history: Vec::from_iter(rev),
                body,
                ..Edit::default()
            },
            sources,
        },
        Batch::new(database),
    );
    let status = match data {
        None if had => 200,
        None => return Err(Error::not_found(MISSING)),
        Some(data) => {
            check_length(data.size_hint().lower())?;
            let _share = call.http.body_share(4 * CHUNK_BYTES)?;
            let mut attachment = incoming::attachment(
                &name,
                Some(call.header(header::CONTENT_TYPE)).filter(|media| !media.is_empty()),
            )?;
            receive(
                &mut batch,
                &document.id,
                &mut attachment,
                gzip::frames(data),
            )
            .await?;
            document.attach(attachment, Source::Stored).map(|()| 201)?
        }
    };
    write::store_one(&call, batch, document, Some(&name), status).await
}

/// That revision, or the live winner.
pub(super) async fn revision(
    database: &Database,
    id: &str,
    rev: Option<Rev>,
) -> Result<Option<revisions::Body>> {
    let (key, is_local) = (database.name.document(id), id.starts_with(keys::LOCAL));
    let read = database.read(move |reader| {
        if is_local {
            return Ok(reader.local(&key)?.map(|local| local.body));
        }
        let tree = reader.tree(&key)?;
        let stored = rev.as_ref().map_or(tree.live().next(), |rev| {
            tree.readable(&reader.totals.database)
                .find(|stored| stored.rev == *rev)
        });
        Ok(stored.map_or(Ok(None), |stored| reader.body(&key, stored))?)
    });
    Ok(read.await?)
}

/// Reserves a stored revision while the attachments of its successor are written.
pub(super) fn hold(database: &Database, body: &revisions::Body) -> Result<Reservation> {
    let bytes: usize = body.json.len() + shown::stub_bytes(&body.attachments);
    Ok(memory::hold(&database.data, bytes)?)
}

pub(super) fn chunks(database: &Database, upload: Upload) -> Frames<'_> {
    stream::iter(0..upload.chunks())
        .then(move |number| chunk(database, upload, number))
        .boxed()
}

async fn chunk(database: &Database, upload: Upload, number: u64) -> Result<Bytes> {
    let read = database.read(move |reader| Ok(reader.chunk(&reader.name.owner(&upload, number))?));
    read.await?.ok_or_else(|| Error::not_found(MISSING))
}

/// Stores the bytes of an attachment, and notes their length and digest. Chunks that no revision comes to name are dropped later.
pub(super) async fn receive(
    batch: &mut Batch<'_>,
    id: &str,
    attachment: &mut Attachment,
    mut data: Frames<'_>,
) -> Result<()> {
    let (upload, mut md5) = (&mut attachment.upload, Md5::new());
    let (mut unpacked, mut is_over) = (Vec::new(), false);
    while !is_over {
        match data.try_next().await? {
            Some(bytes) => unpacked.extend_from_slice(&bytes),
            None => is_over = true,
        }
        while unpacked.len() >= CHUNK_BYTES || (is_over && !unpacked.is_empty()) {
            let (number, chunk) = (
                upload.chunks(),
                Bytes::copy_from_slice(
                    unpacked.drain(..unpacked.len().min(CHUNK_BYTES)).as_slice(),
                ),
            );
            upload.length += chunk.len() as u64;
            check_length(upload.length)?;
            md5.update(&chunk);
            batch.chunk(id, upload, number, chunk).await?;
        }
    }
    attachment.digest = incoming::digest(md5);
    Ok(())
}

pub(super) fn check_length(length: u64) -> Result<()> {
    (length <= BYTES_MAX).then_some(()).ok_or_else(|| {
        Error::new(
            413,
            "attachment_too_large",
            format!("the attachment exceeds the limit of {BYTES_MAX} bytes; split it"),
        )
    })
}

impl Out {
    pub(super) async fn attachment(
        &mut self,
        database: &Database,
        upload: Upload,
        bytes: Range<u64>,
        as_base64: bool,
    ) -> Result<()> {
        let size = CHUNK_BYTES as u64;
        for number in bytes.start / size..bytes.end.div_ceil(size) {
            self.flush_if_full().await;
            let whole = chunk(database, upload, number).await?;
            let at = |place: u64| {
                usize::try_from(place.saturating_sub(number * size))
                    .map_or(whole.len(), |at| at.min(whole.len()))
            };
            let chunk = &whole[at(bytes.start)..at(bytes.end)];
            if as_base64 {
                self.text(STANDARD.encode(chunk));
            } else {
                self.buffer.extend_from_slice(chunk);
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_is_a_part_the_whole_or_refused() {
        for (header, expected) in [
            ("bytes=2-4", Ok(Some(2..5))),
            ("bytes=7-", Ok(Some(7..10))),
            ("bytes=7-99", Ok(Some(7..10))),
            ("bytes=-3", Ok(Some(7..10))),
            ("bytes=-30", Ok(Some(0..10))),
            ("bytes=0-1,4-5", Ok(None)),
            ("lines=1-2", Ok(None)),
            ("bytes=10-", Err(416)),
            ("bytes=3-1", Err(416)),
        ] {
            assert_eq!(
                part(header, 10).map_err(|error| error.status),
                expected,
                "{header}"
            );
        }
    }
}
