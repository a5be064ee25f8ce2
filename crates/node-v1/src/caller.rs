//! Gives a handler the data of its request's caller.

use std::sync::Arc;

use axum::extract::{FromRequestParts, MatchedPath};
use http::request::Parts;

use atoll_api::openapi::Matter;
use atoll_node_data::{Data, DataError};
use atoll_node_http::{Protocol as _, Refused, authorize, path};

use super::V1;

impl FromRequestParts<V1> for V1 {
    type Rejection = Refused;

    async fn from_request_parts(request: &mut Parts, all: &V1) -> Result<V1, Refused> {
        let http = V1(Arc::clone(&all.0), all.for_caller(request));
        if http.data().access().is_closed() && check(http.data(), request).is_err() {
            Box::pin(http.data().check_current(|data| check(data, request))).await?;
        }
        Ok(http)
    }
}

/// A new leader knows more by now than when the request came. And no handler is to tell of a collection that is not the caller's.
fn check(data: &Data, request: &Parts) -> Result<(), DataError> {
    let matched = request
        .extensions
        .get::<MatchedPath>()
        .map_or("", MatchedPath::as_str);
    match V1::matter(matched, &request.method) {
        Some(matter @ Matter::Administration) => authorize::check_matter(data, matter),
        Some(Matter::Data) if matched.starts_with("/v1/collections/") => {
            let name = request.uri.path().split('/').nth(3).unwrap_or_default();
            let check = |name| data.check_concerned(authorize::verb_of(&request.method), &name);
            path::collection_name(name).map_or(Ok(()), check)
        }
        _ => Ok(()),
    }
}
