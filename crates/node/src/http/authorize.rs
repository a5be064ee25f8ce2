//! Refuses what the caller of a request may not have.

use axum::extract::{MatchedPath, Request, State};
use axum::middleware::Next;
use axum::response::Response;
use http::Method;

use atoll_api::openapi::{self, Matter};

use super::problem::Refused;
use super::router::LINK_PATH;
use super::{Answer, Http};
use crate::access::{Caller, Denied};

/// The middleware.
pub(crate) async fn check(State(http): State<Http>, request: Request, next: Next) -> Answer {
    let path = request
        .extensions()
        .get::<MatchedPath>()
        .map(MatchedPath::as_str);
    let matter = matter_of(path, request.method());
    // Whoever came past the door without a name is nobody.
    let caller = request.extensions().get().unwrap_or(&Caller::Nobody);
    if let (Some(matter), Some(tls)) = (matter, &http.node().tls) {
        caller.may(matter, &tls.belonging()).map_err(|denied| {
            denied.note(caller, tls);
            Refused::from(denied)
        })?;
    }
    Ok::<Response, Refused>(next.run(request).await)
}

/// What a request is about; `None` where there is nothing.
pub(super) fn matter_of(path: Option<&str>, method: &Method) -> Option<Matter> {
    let path = path?;
    if [
        LINK_PATH,
        crate::recovery::message::PATH,
        crate::data::home_call::PATH,
    ]
    .contains(&path)
    {
        return Some(Matter::Link);
    }
    // Browsers show no certificate when they ask whether a page may call.
    if path == crate::couch::PATH {
        return Some(if method == Method::OPTIONS {
            Matter::Probe
        } else {
            Matter::Data
        });
    }
    if path == crate::live::PATH {
        return Some(Matter::Data);
    }
    if path.starts_with("/internal/") {
        return Some(Matter::Region);
    }
    openapi::route(method.as_str(), path).map(|route| route.matter)
}

impl From<Denied> for Refused {
    fn from(denied: Denied) -> Refused {
        Refused::new(denied.reason, denied.detail)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_method_of_a_key_is_about_data() {
        let key = Some("/v1/collections/{collection}/keys/{key}");
        for method in [Method::GET, Method::HEAD, Method::PUT] {
            assert_eq!(matter_of(key, &method), Some(Matter::Data), "{method}");
        }
    }
}
