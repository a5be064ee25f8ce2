//! Lets the pages of `browserOrigins` read and write data, with credentials.

use axum::extract::{MatchedPath, Request};
use axum::response::{IntoResponse as _, Response};
use http::{HeaderValue, Method, StatusCode, header};

use atoll_api::http::Reason;
use atoll_api::openapi::Matter;

use super::other_site::{NOT_ALLOWED, allowed_origin};
use super::{Protocol, Refused};

const EXPOSED: &str = "etag, location, retry-after, idempotent-replayed, atoll-session, atoll-context, atoll-cursor, \
                       atoll-dot, atoll-home, atoll-follower, atoll-expires-at, atoll-merge-failed";

/// A page's request for data, or its question whether it may send one.
pub(super) struct Page {
    /// `None` when it is not among `browserOrigins`.
    allowed: Option<HeaderValue>,
}

impl Page {
    pub(super) fn of<P: Protocol>(protocol: &P, request: &Request) -> Option<Page> {
        let headers = request.headers();
        headers.get(header::ORIGIN)?;
        let method = match headers.get(header::ACCESS_CONTROL_REQUEST_METHOD) {
            Some(asked) if request.method() == Method::OPTIONS => {
                Method::from_bytes(asked.as_bytes()).ok()?
            }
            _ => request.method().clone(),
        };
        let matched = request.extensions().get::<MatchedPath>()?;
        (P::matter(matched.as_str(), &method) == Some(Matter::Data)).then(|| Page {
            allowed: allowed_origin(protocol.http(), headers),
        })
    }

    /// The answer, if the request is that question. Browsers show no certificate with it.
    pub(super) fn preflight(&self, request: &Request) -> Option<Response> {
        let asked = request.headers();
        let method = asked.get(header::ACCESS_CONTROL_REQUEST_METHOD);
        let method = method.filter(|_| request.method() == Method::OPTIONS)?;
        if self.allowed.is_none() {
            return Some(Refused::new(Reason::Forbidden, NOT_ALLOWED).into_response());
        }
        let kept_for = [(header::ACCESS_CONTROL_MAX_AGE, "600")];
        let mut response = (StatusCode::NO_CONTENT, kept_for).into_response();
        let headers = response.headers_mut();
        headers.insert(header::ACCESS_CONTROL_ALLOW_METHODS, method.clone());
        if let Some(names) = asked.get(header::ACCESS_CONTROL_REQUEST_HEADERS) {
            headers.insert(header::ACCESS_CONTROL_ALLOW_HEADERS, names.clone());
        }
        Some(response)
    }

    /// Lets the page see an answer.
    pub(super) fn show(self, response: &mut Response) {
        if let Some(origin) = self.allowed {
            let text = HeaderValue::from_static;
            response.headers_mut().extend([
                (header::ACCESS_CONTROL_ALLOW_ORIGIN, origin),
                (header::ACCESS_CONTROL_ALLOW_CREDENTIALS, text("true")),
                (header::ACCESS_CONTROL_EXPOSE_HEADERS, text(EXPOSED)),
                (header::VARY, text("origin")),
            ]);
        }
    }
}
