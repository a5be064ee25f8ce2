//! Answers: bodies and the headers that go with them.

use std::io;

use axum::body::Body;
use axum::response::Response;
use bytes::Bytes;
use http::header::{
    CONTENT_SECURITY_POLICY, CONTENT_TYPE, ETAG, HeaderName, X_CONTENT_TYPE_OPTIONS,
};
use http::{HeaderValue, StatusCode};
use serde::Serialize;

use atoll_api::http::{Reason, header, media_type};
use atoll_core::VersionVector;

use super::{Answer, V1, condition, session};
use atoll_node_host::surroundings::Work;
use atoll_node_http::problem::Refused;

pub(crate) const SESSION: HeaderName = HeaderName::from_static(header::SESSION);
pub(crate) const CONTEXT: HeaderName = HeaderName::from_static(header::CONTEXT);
pub(crate) const HOME: HeaderName = HeaderName::from_static(header::HOME);
pub(crate) const FOLLOWER: HeaderName = HeaderName::from_static(header::FOLLOWER);
pub(crate) const DOT: HeaderName = HeaderName::from_static(header::DOT);
pub(crate) const REPLAYED: HeaderName = HeaderName::from_static(header::REPLAYED);

/// A page that is shown, and does nothing: no scripts, no forms, no origin, nothing loaded.
const SANDBOX: HeaderValue = HeaderValue::from_static("sandbox; default-src 'none'");
/// Room for all headers of a read, taken once.
const HEADERS_OF_VALUES: usize = 12;

/// A body that is JSON already.
pub(crate) fn json_text(status: StatusCode, text: impl Into<Bytes>) -> Response {
    with_type(status, HeaderValue::from_static(media_type::JSON), text)
}

/// A body of this media type.
pub(crate) fn with_type(
    status: StatusCode,
    media: HeaderValue,
    body: impl Into<Bytes>,
) -> Response {
    let mut response = Response::new(Body::from(body.into()));
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, media);
    response
}

/// A buffer that fails once writing to it takes long enough to delay other requests.
struct ShortText(Vec<u8>);

impl ShortText {
    const BYTES_MAX: usize = 1 << 20;
}

impl io::Write for ShortText {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.0.len() + bytes.len() > ShortText::BYTES_MAX {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        self.0.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// A shape as JSON.
pub(crate) fn json(status: StatusCode, shape: &impl Serialize) -> Answer {
    let mut short = ShortText(Vec::with_capacity(128));
    let text: serde_json::Result<Vec<u8>> = serde_json::to_writer(&mut short, shape)
        .map(|()| short.0)
        .or_else(|_| Work::Threads.run_here(|| serde_json::to_vec(shape)));
    match text {
        Ok(text) => Ok(json_text(status, text)),
        Err(error) => {
            tracing::error!(%error, "cannot serialize a response");
            Err(Refused::new(
                Reason::Internal,
                "cannot serialize the response",
            ))
        }
    }
}

/// A stored value of its own media type. Whoever wrote it, a browser must not take it for another type, nor run it as if
/// the node had.
pub(crate) fn value(value: atoll_core::Value) -> Response {
    let media = match &value.media {
        None => Ok(HeaderValue::from_static(media_type::JSON)),
        Some(media) => HeaderValue::try_from(&**media),
    };
    let mut response = Response::new(Body::from(value.data));
    let headers = response.headers_mut();
    headers.reserve(HEADERS_OF_VALUES);
    let media = media.unwrap_or(HeaderValue::from_static(media_type::BYTES));
    headers.insert(CONTENT_TYPE, media);
    headers.insert(CONTENT_SECURITY_POLICY, SANDBOX);
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    response
}

/// Says what a read saw: everything up to `vector`.
pub(crate) fn saw(http: &V1, response: &mut Response, vector: &VersionVector) {
    let [session, context] = session::of_read(http, vector);
    let headers = response.headers_mut();
    headers.insert(SESSION, session);
    headers.insert(CONTEXT, context);
}

/// Names what a read of one key saw.
pub(crate) fn tag(response: &mut Response, tag: u128) {
    if let Some(tag) = condition::tag_header(tag) {
        response.headers_mut().insert(ETAG, tag);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn other_tasks_run_while_a_long_response_is_serialized() {
        /// Can be serialized only while another task runs.
        struct Awaited;
        impl Serialize for Awaited {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                let (send, sent) = std::sync::mpsc::sync_channel(1);
                tokio::spawn(async move { send.send(7) });
                let number = sent.recv_timeout(std::time::Duration::from_secs(30));
                serializer.serialize_u8(number.unwrap())
            }
        }
        let long = "x".repeat(ShortText::BYTES_MAX);
        let expected = format!("[\"{long}\",7]");
        let responding = tokio::spawn(async { json(StatusCode::OK, &(long, Awaited)).ok() });
        let body = responding.await.unwrap().unwrap().into_body();
        let body = axum::body::to_bytes(body, usize::MAX).await.unwrap();
        assert!(body == expected);
    }
}
