//! `multipart/related`: a document, and then its attachments as they are. CouchDB's replicator sends and expects it.
//!
//! The document says how long each attachment is, so only it is searched for a boundary. Parsers of forms do not fit: they
//! buffer without bound before the first boundary, and some servers send parts without headers.

use axum::body::Body;
use bytes::{Buf as _, Bytes, BytesMut};
use futures_util::stream::{self, BoxStream};
use futures_util::{StreamExt as _, TryStreamExt as _};
use http::header::CONTENT_TYPE;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

use super::call::Call;
use super::error::Error;
use super::incoming::{DOCUMENT_BYTES_MAX, Incoming, Source};
use super::out::Out;
use super::shown::Shown;
use super::{Result, attachments, gzip, server};
use atoll_node_data::Batch;
use atoll_node_data::Database;

const HEADERS_BYTES_MAX: usize = 8 << 10;
/// With its history and the names of its attachments.
const FIRST_PART_BYTES_MAX: usize = DOCUMENT_BYTES_MAX + (1 << 20);

struct Parts {
    frames: BoxStream<'static, Result<Bytes>>,
    buffer: BytesMut,
}

pub(super) fn boundary(call: &Call) -> Result<Option<String>> {
    let mut words = call.header(CONTENT_TYPE).split(';').map(str::trim);
    if !words
        .next()
        .is_some_and(|media| media.eq_ignore_ascii_case("multipart/related"))
    {
        return Ok(None);
    }
    let named = words
        .filter_map(|word| word.split_once('='))
        .find(|(name, _)| name.eq_ignore_ascii_case("boundary"));
    let boundary = named
        .map(|(_, boundary)| boundary.trim_matches('"'))
        .filter(|boundary| (1..=70).contains(&boundary.len()));
    Ok(Some(
        boundary
            .ok_or_else(|| {
                Error::bad_request("multipart/related needs a boundary of 1 to 70 characters")
            })?
            .to_owned(),
    ))
}

pub(super) async fn receive(
    call: &Call,
    body: Body,
    boundary: &str,
    parse: impl FnOnce(&str) -> Result<Incoming> + Send + 'static,
    batch: &mut Batch<'_>,
) -> Result<Incoming> {
    let expected = http_body::Body::size_hint(&body)
        .upper()
        .and_then(|bytes| usize::try_from(bytes).ok());
    let _share = call
        .http
        .body_share(expected.unwrap_or(usize::MAX).min(FIRST_PART_BYTES_MAX))?;
    server::totals(&call.database).await?;
    let (mut parts, delimiter) = (
        Parts {
            frames: gzip::frames(body),
            buffer: BytesMut::new(),
        },
        format!("\r\n--{boundary}"),
    );
    parts.until(&delimiter[2..], HEADERS_BYTES_MAX).await?;
    parts.until("\r\n\r\n", HEADERS_BYTES_MAX).await?;
    let mut document = call
        .parse_bytes(parts.until(&delimiter, FIRST_PART_BYTES_MAX).await?, parse)
        .await?;
    for (attachment, source) in document
        .edit
        .body
        .attachments
        .iter_mut()
        .zip(&mut document.sources)
    {
        let Source::Follows { length, is_gzip } = *source else {
            continue;
        };
        attachments::check_length(length)?;
        parts.until("\r\n\r\n", HEADERS_BYTES_MAX).await?;
        let data = parts.take(length);
        let data = if is_gzip { gzip::unpacked(data) } else { data };
        attachments::receive(batch, &document.id, attachment, data).await?;
        parts.until(&delimiter, 0).await?;
        *source = Source::Stored;
    }
    parts.until("--", 0).await.map(|_| document)
}

impl Parts {
    /// Takes what comes before a mark, and the mark.
    async fn until(&mut self, mark: &str, bytes_max: usize) -> Result<Bytes> {
        for at in 0..=bytes_max {
            while self.buffer.len() < at + mark.len() {
                self.fill().await?;
            }
            if self.buffer[at] == mark.as_bytes()[0]
                && self.buffer[at..].starts_with(mark.as_bytes())
            {
                let before = self.buffer.split_to(at);
                self.buffer.advance(mark.len());
                return Ok(before.freeze());
            }
        }
        Err(malformed())
    }

    fn take(&mut self, length: u64) -> BoxStream<'_, Result<Bytes>> {
        stream::try_unfold(
            (self, usize::try_from(length).unwrap_or(usize::MAX)),
            |(parts, left)| async move {
                if parts.buffer.is_empty() {
                    parts.fill().await?;
                }
                let taken = left.min(parts.buffer.len());
                Ok((left > 0)
                    .then(|| (parts.buffer.split_to(taken).freeze(), (parts, left - taken))))
            },
        )
        .boxed()
    }

    async fn fill(&mut self) -> Result<()> {
        self.buffer
            .extend_from_slice(&self.frames.try_next().await?.ok_or_else(malformed)?);
        Ok(())
    }
}

fn malformed() -> Error {
    Error::bad_request(
        "a part does not match its declared length; send the document, then each attachment marked `follows` with exactly its `length`, and end lines with CRLF",
    )
}

impl Out {
    pub(super) async fn related(
        &mut self,
        database: &Database,
        shown: &Shown,
        boundary: &str,
    ) -> Result<()> {
        self.text(format!(
            "--{boundary}\r\nContent-Type: application/json\r\n\r\n"
        ));
        self.without_data(shown).await;
        for attachment in &shown.attachments {
            if shown.has_data(attachment) {
                let (name, length) = (
                    utf8_percent_encode(&attachment.name, NON_ALPHANUMERIC),
                    attachment.upload.length,
                );
                self.text(format!("\r\n--{boundary}\r\nContent-Disposition: attachment; filename*=UTF-8''{name}\r\nContent-Length: {length}\r\n\r\n"));
                self.attachment(database, attachment.upload, 0..length, false)
                    .await?;
                self.flush_if_full().await;
            }
        }
        self.text(format!("\r\n--{boundary}--"));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A document and an attachment that has the boundary in it, in frames of any size.
    async fn read(body: &'static str, frame_bytes: usize, length: u64) -> Result<[Vec<u8>; 2]> {
        let frames = body
            .as_bytes()
            .chunks(frame_bytes)
            .map(Bytes::from_static)
            .map(Ok);
        let mut parts = Parts {
            frames: stream::iter(frames).boxed(),
            buffer: BytesMut::new(),
        };
        parts.until("\r\n\r\n", 40).await?;
        let document = parts.until("\r\n--b", 40).await?;
        parts.until("\r\n\r\n", 40).await?;
        let data: Vec<Bytes> = parts.take(length).try_collect().await?;
        parts.until("\r\n--b--", 0).await?;
        Ok([document.into(), data.concat()])
    }

    #[tokio::test]
    async fn parts_are_found_by_their_lengths_however_they_arrive() {
        let body = "--b\r\nA: 1\r\n\r\n{}\r\n--b\r\n\r\nx\r\n--b\r\n--b--";
        for frame_bytes in 1..body.len() {
            assert_eq!(
                read(body, frame_bytes, 6).await.unwrap(),
                [&b"{}"[..], b"x\r\n--b"]
            );
            for wrong in [5, 7, 99] {
                assert!(read(body, frame_bytes, wrong).await.is_err());
            }
        }
        assert!(read("--b\nA: 1\n\n{}\n--b--", 4, 0).await.is_err());
    }
}
