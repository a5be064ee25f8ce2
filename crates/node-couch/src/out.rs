//! Answers. A long one is made while the client takes it; if it fails after its first bytes, it breaks off.
//!
//! - Large data is [written](Out::write) in pieces, from a page that the caller has [reserved](super::memory::PageMemory).
//! - A response waits for its client only in [`Out::flush`], so a slow client never suspends a read or holds the read's memory.

use std::fmt::Display;
use std::io::Write as _;

use axum::body::Body;
use axum::response::Response;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{StreamExt as _, stream};
use http::header::{CACHE_CONTROL, CONTENT_LENGTH, CONTENT_TYPE, ETAG};
use http::{HeaderName, HeaderValue, StatusCode};
use serde_json::Value as Json;
use tokio::sync::mpsc;

use atoll_node_http::sending::FirstFrame;
use atoll_node_http::serializing;

use super::Result;

pub(super) const JSON: &str = "application/json";
pub(super) const BYTES: &str = "application/octet-stream";
const SENT_AT_BYTES: usize = 64 << 10;

pub(super) struct Out {
    pub(super) buffer: Vec<u8>,
    sender: mpsc::Sender<Vec<u8>>,
    /// Of the list that is being written.
    pub(super) rows: usize,
}

struct Making {
    work: BoxFuture<'static, Result<Out>>,
    receiver: mpsc::Receiver<Vec<u8>>,
}

pub(super) fn json(status: u16, value: &Json) -> Response {
    let mut text: Vec<u8> = serializing::to_json(value).expect("a Value is JSON");
    text.push(b'\n');
    whole(status, JSON, text)
}

pub(super) fn whole(status: u16, media_type: &str, body: impl Into<Body>) -> Response {
    let mut response = Response::new(body.into());
    *response.status_mut() = StatusCode::from_u16(status).unwrap_or_default();
    response.headers_mut().insert(
        CONTENT_TYPE,
        HeaderValue::from_bytes(media_type.as_bytes()).unwrap_or(HeaderValue::from_static(BYTES)),
    );
    response
}

pub(super) fn tagged(response: Response, tag: impl Display) -> Response {
    with_header(response, ETAG, &format!("\"{tag}\""))
}

/// 304 instead, if the client has what the answer's tag names.
pub(super) fn unless_known(mut response: Response, if_none_match: &str) -> Response {
    let tag = response
        .headers()
        .get(ETAG)
        .and_then(|tag| tag.to_str().ok());
    let mut known = if_none_match
        .split(',')
        .map(|one| one.trim().trim_start_matches("W/"));
    if known.any(|one| Some(one) == tag) {
        (*response.status_mut(), *response.body_mut()) = (StatusCode::NOT_MODIFIED, Body::empty());
        response.headers_mut().remove(CONTENT_LENGTH);
    }
    with_header(response, CACHE_CONTROL, "must-revalidate")
}

pub(super) fn with_header(mut response: Response, name: HeaderName, value: &str) -> Response {
    let value = HeaderValue::try_from(value);
    response
        .headers_mut()
        .extend(value.map(|value| (name, value)));
    response
}

pub(super) async fn streamed<F: Future<Output = Result<Out>> + Send + 'static>(
    media_type: &str,
    make: impl FnOnce(Out) -> F,
) -> Result<Response> {
    let (sender, receiver) = mpsc::channel(1);
    let (first, rest) = Making {
        work: Box::pin(make(Out {
            buffer: Vec::new(),
            sender,
            rows: 0,
        })),
        receiver,
    }
    .next()
    .await?;
    if rest.is_none() {
        return Ok(whole(200, media_type, first));
    }
    let rest = stream::try_unfold(rest, |making| async {
        match making {
            Some(making) => making.next().await.map(Some),
            None => Ok(None),
        }
    });
    let first_frame = FirstFrame(first.len());
    let mut response = whole(
        200,
        media_type,
        Body::from_stream(stream::iter([Ok(first)]).chain(rest)),
    );
    response.extensions_mut().insert(first_frame);
    // nginx would keep heartbeats back.
    response
        .headers_mut()
        .insert("x-accel-buffering", HeaderValue::from_static("no"));
    Ok(response)
}

impl Making {
    async fn next(mut self) -> Result<(Bytes, Option<Making>)> {
        tokio::select! {
            biased;
            Some(bytes) = self.receiver.recv() => Ok((bytes.into(), Some(self))),
            out = &mut self.work => Ok((out?.buffer.into(), None)),
        }
    }
}

impl Out {
    pub(super) fn text(&mut self, text: impl Display) {
        write!(self.buffer, "{text}").expect("a Vec grows");
    }

    /// Sends data of any size without copying all of it into the buffer.
    pub(super) async fn write(&mut self, bytes: &[u8]) {
        for piece in bytes.chunks(SENT_AT_BYTES) {
            self.flush_if_full().await;
            self.buffer.extend_from_slice(piece);
        }
    }

    /// Writes the members of a view's row.
    pub(super) async fn key_and_value(&mut self, key: &str, value: &str) {
        self.text(r#""key":"#);
        self.write(key.as_bytes()).await;
        self.text(r#","value":"#);
        self.write(value.as_bytes()).await;
    }

    /// Begins the next element of the list.
    pub(super) async fn row(&mut self, separator: &str) {
        self.flush_if_full().await;
        self.text(if self.rows == 0 { "" } else { separator });
        self.rows += 1;
    }

    /// Opens the object of one query's result.
    pub(super) fn begin_result(&mut self, number: usize, is_many: bool) {
        self.rows = 0;
        self.text(match number {
            0 if is_many => "{\"results\":[\n{",
            0 => "{",
            _ => ",\n{",
        });
    }

    pub(super) fn end_results(&mut self, count: usize, is_many: bool) {
        self.text(match count {
            0 => "{\"results\":[]}\n",
            _ if is_many => "\n]}\n",
            _ => "\n",
        });
    }

    pub(super) async fn flush_if_full(&mut self) {
        if self.buffer.len() >= SENT_AT_BYTES {
            self.flush().await;
        }
    }

    /// Returns when the connection asks for the next frame.
    pub(super) async fn flush(&mut self) {
        // The receiver is dropped only with the work that sends.
        let _ = self.sender.send(std::mem::take(&mut self.buffer)).await;
        let _ = self.sender.reserve().await;
    }
}
