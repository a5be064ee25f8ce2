//! Lets a browser's `EventSource` reconnect after a temporary error.
//!
//! Any status but 200 closes an `EventSource` permanently. It reconnects after a stream that ends, or a connection that closes.

use axum::body::Body;
use axum::response::Response;
use http::header::{ACCEPT, CONTENT_LENGTH, CONTENT_TYPE, RETRY_AFTER};
use http::{HeaderMap, HeaderValue, Method, Request, StatusCode};

pub const MEDIA_TYPE: &str = "text/event-stream";

/// Whether server-sent events are the first choice of the `Accept` header.
pub fn is_preferred(headers: &HeaderMap) -> bool {
    let accepted = headers.get(ACCEPT).and_then(|types| types.to_str().ok());
    let first = accepted.and_then(|types| types.split([',', ';']).next());
    first.is_some_and(|first| first.trim().eq_ignore_ascii_case(MEDIA_TYPE))
}

/// Whether a request subscribes to the events of a change feed.
pub(crate) fn subscribes<B>(request: &Request<B>) -> bool {
    let path = request.uri().path();
    (path == "/v1/changes" || path.ends_with("/_changes"))
        && request.method() == Method::GET
        && is_preferred(request.headers())
}

/// Replaces a temporary error with a stream that has no events.
pub(crate) fn invite_retry(response: &mut Response) {
    let status = response.status();
    if !matches!(status.as_u16(), 429 | 503 | 504) && !response.headers().contains_key(RETRY_AFTER)
    {
        return;
    }
    *response.status_mut() = StatusCode::OK;
    // No blank line follows, since that could reset the browser's last event ID.
    *response.body_mut() = Body::from(format!(": {status}\nretry: 1000\n"));
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(MEDIA_TYPE));
    headers.remove(CONTENT_LENGTH);
}
