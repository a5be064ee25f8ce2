//! Answers: bodies and the headers that go with them.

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
use atoll_node_http::problem::Refused;
use atoll_node_http::serializing;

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

/// A shape as JSON.
pub(crate) fn json(status: StatusCode, shape: &impl Serialize) -> Answer {
    serialized(status, serializing::to_json(shape))
}

/// The same for a caller that has already left the worker, unless the shape is short.
pub(crate) fn json_here(status: StatusCode, shape: &impl Serialize) -> Answer {
    serialized(status, serde_json::to_vec(shape))
}

fn serialized(status: StatusCode, text: serde_json::Result<Vec<u8>>) -> Answer {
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
        Some(media) => HeaderValue::from_bytes(media.as_bytes()),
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
