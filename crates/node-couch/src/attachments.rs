//! Attachments at their own addresses. They are streamed both ways, a chunk at a time.

use std::io::Write as _;

use axum::body::Body;
use axum::response::Response;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use flate2::write::GzDecoder;
use futures_util::{Stream, TryStreamExt as _, stream};
use http::{HeaderValue, header};
use http_body::Body as _;
use md5::{Digest as _, Md5};

use atoll_core::revisions::{self, Attachment, CHUNK_BYTES, Edit, Rev, Upload};

use super::call::Call;
use super::error::Error;
use super::incoming::{self, Incoming, Source};
use super::out::{self, Out};
use super::{Result, write};
use atoll_node_data::Batch;
use atoll_node_data::Database;
use atoll_node_http::BODY_TIMEOUT;

const BYTES_MAX: u64 = 256 << 20;
/// So much is unpacked at once: it can grow a thousandfold.
const PACKED_BYTES: usize = 512;
const MISSING: &str = "Document is missing attachment";

pub(super) async fn get(call: Call, id: String, name: String) -> Result<Response> {
    let body = revision(&call.database, &id, call.rev()?)
        .await?
        .ok_or_else(Error::missing)?;
    let Attachment {
        content_type,
        digest,
        upload,
        ..
    } = body
        .attachments
        .into_iter()
        .find(|one| one.name == name)
        .ok_or_else(|| Error::not_found(MISSING))?;
    let mut response = out::streamed(&content_type, |mut out| async move {
        out.attachment(&call.database, upload, false)
            .await
            .map(|()| out)
    })
    .await?;
    response.headers_mut().extend([
        (header::CONTENT_LENGTH, upload.length.into()),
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
    Ok(out::tagged(response, digest.trim_start_matches("md5-")))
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
            let is_gzip = match call.header(header::CONTENT_ENCODING) {
                "" | "identity" => false,
                "gzip" => true,
                _ => {
                    return Err(Error::new(
                        415,
                        "bad_content_type",
                        "send an attachment as it is, or with gzip",
                    ));
                }
            };
            let _share = call.http.body_share(4 * CHUNK_BYTES)?;
            let mut attachment = incoming::attachment(
                &name,
                Some(call.header(header::CONTENT_TYPE)).filter(|media| !media.is_empty()),
            )?;
            receive(
                &mut batch,
                &document.id,
                &mut attachment,
                is_gzip,
                frames(data),
            )
            .await?;
            document.attach(attachment, Source::Stored).map(|()| 201)?
        }
    };
    write::store_one(database, batch, document, status).await
}

/// That revision, or the live winner.
async fn revision(
    database: &Database,
    id: &str,
    rev: Option<Rev>,
) -> Result<Option<revisions::Body>> {
    let key = database.name.document(id);
    let read = database.read(move |reader| {
        let tree = reader.tree(&key)?;
        let stored = rev.as_ref().map_or(tree.live().next(), |rev| {
            tree.readable(&reader.totals.database)
                .find(|stored| stored.rev == *rev)
        });
        Ok(stored.map_or(Ok(None), |stored| reader.body(&key, stored))?)
    });
    Ok(read.await?)
}

/// A body that may take long, as long as it moves.
pub(super) fn frames(body: Body) -> impl Stream<Item = Result<Bytes>> + Send {
    stream::try_unfold(body.into_data_stream(), |mut frames| async {
        let next = tokio::time::timeout(BODY_TIMEOUT, frames.try_next())
            .await
            .map_err(|_| {
                Error::new(408, "timeout", "the body has stopped coming; send it again")
            })?;
        Ok(next
            .map_err(|_| Error::bad_request("the body broke off; send it again"))?
            .map(|bytes| (bytes, frames)))
    })
}

/// Stores the bytes of an attachment, and notes their length and digest. Chunks that no revision comes to name are dropped later.
pub(super) async fn receive(
    batch: &mut Batch<'_>,
    id: &str,
    attachment: &mut Attachment,
    is_gzip: bool,
    data: impl Stream<Item = Result<Bytes>>,
) -> Result<()> {
    let no_gzip = |_| Error::bad_request("an attachment is not gzip, as it says; send it unpacked");
    let (mut data, mut md5, mut gzip) = (
        std::pin::pin!(data),
        Md5::new(),
        is_gzip.then(|| GzDecoder::new(Vec::new())),
    );
    let (upload, mut received, mut unpacked, mut is_over) =
        (&mut attachment.upload, Bytes::new(), Vec::new(), false);
    while !is_over {
        if received.is_empty() {
            (is_over, received) = data
                .try_next()
                .await?
                .map_or((true, Bytes::new()), |bytes| (false, bytes));
        }
        match &mut gzip {
            Some(gzip) => {
                if is_over {
                    gzip.try_finish()
                } else {
                    gzip.write_all(&received.split_to(received.len().min(PACKED_BYTES)))
                }
                .map_err(no_gzip)?;
                unpacked.append(gzip.get_mut());
            }
            None => unpacked.extend_from_slice(&std::mem::take(&mut received)),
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
            format!("an attachment has at most {BYTES_MAX} bytes; split it"),
        )
    })
}

impl Out {
    pub(super) async fn attachment(
        &mut self,
        database: &Database,
        upload: Upload,
        as_base64: bool,
    ) -> Result<()> {
        for number in 0..upload.chunks() {
            self.flush_if_full().await;
            let chunk = database
                .read(move |reader| Ok(reader.chunk(&reader.name.owner(&upload, number))?))
                .await?
                .ok_or_else(|| Error::not_found(MISSING))?;
            if as_base64 {
                self.text(STANDARD.encode(chunk));
            } else {
                self.buffer.extend_from_slice(&chunk);
            }
        }
        Ok(())
    }
}
