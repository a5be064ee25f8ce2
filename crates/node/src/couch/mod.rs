//! CouchDB's protocol at `/couch/{collection}`, over [`crate::data`].
//!
//! | files | do |
//! |---|---|
//! | [`route`], [`call`], [`cors`], [`error`], [`out`], [`json`] | requests and answers |
//! | [`server`] | the server and its databases |
//! | [`incoming`], [`mod@write`] | check and store documents |
//! | [`shown`], [`read`], [`all_docs`] | read them |
//! | [`attachments`], [`multipart`] | stream files |
//! | [`changes`], [`filter`] | `_changes` |
//! | [`design`], [`view`], [`find`], [`selector`] | functions and queries |

mod all_docs;
mod attachments;
mod call;
mod changes;
mod cors;
mod design;
mod error;
mod filter;
mod find;
mod incoming;
mod json;
mod multipart;
mod out;
mod read;
mod route;
mod selector;
mod server;
mod shown;
mod view;
mod write;

use axum::extract::{Request, State};
use axum::response::{IntoResponse as _, Response};
use http::Method;

pub(crate) use self::route::{CHANGES, template};
use crate::http::{Http, Refused, other_site};

/// As the router matches it.
pub(crate) const PATH: &str = "/couch/{*rest}";

type Result<T, E = error::Error> = std::result::Result<T, E>;

pub(crate) async fn serve(State(http): State<Http>, request: Request) -> Response {
    let origin = other_site::allowed_origin(&http, request.headers());
    let answer = match *request.method() {
        Method::OPTIONS => cors::preflight(origin.is_some(), request.headers()),
        _ => route::answer(http, request).await,
    };
    cors::allow(answer.into_response(), origin)
}

/// What was refused before it came here, in CouchDB's words.
pub(crate) fn refusal(refused: Refused) -> Response {
    error::Error::from(refused).into_response()
}
