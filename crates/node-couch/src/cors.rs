//! Lets the pages of `browserOrigins` call `/couch`, with credentials.

use axum::response::{IntoResponse as _, Response};
use http::{HeaderMap, HeaderValue, StatusCode, header};

use super::Result;
use super::error::Error;
use atoll_node_http::other_site::NOT_ALLOWED;

pub(super) fn preflight(is_allowed: bool, asked: &HeaderMap) -> Result<Response> {
    if !is_allowed {
        return Err(Error::new(403, "forbidden", NOT_ALLOWED));
    }
    let mut response = (
        StatusCode::NO_CONTENT,
        [
            (
                header::ACCESS_CONTROL_ALLOW_METHODS,
                "GET, HEAD, PUT, POST, DELETE",
            ),
            (header::ACCESS_CONTROL_MAX_AGE, "600"),
        ],
    )
        .into_response();
    if let Some(names) = asked.get(header::ACCESS_CONTROL_REQUEST_HEADERS) {
        response
            .headers_mut()
            .insert(header::ACCESS_CONTROL_ALLOW_HEADERS, names.clone());
    }
    Ok(response)
}

pub(super) fn allow(mut response: Response, origin: Option<HeaderValue>) -> Response {
    if let Some(origin) = origin {
        response.headers_mut().extend([
            (header::ACCESS_CONTROL_ALLOW_ORIGIN, origin),
            (
                header::ACCESS_CONTROL_ALLOW_CREDENTIALS,
                HeaderValue::from_static("true"),
            ),
            (
                header::ACCESS_CONTROL_EXPOSE_HEADERS,
                HeaderValue::from_static("etag, retry-after"),
            ),
            (header::VARY, HeaderValue::from_static("origin")),
        ]);
    }
    response
}
