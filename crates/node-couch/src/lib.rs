//! CouchDB's protocol at `/couch/{collection}`, over `data`.
//!
//! | files | do |
//! |---|---|
//! | [`route`], [`call`], [`error`], [`out`], [`json`] | requests and answers |
//! | [`server`] | the server and its databases |
//! | [`incoming`], [`mod@write`] | check and store documents |
//! | [`shown`], [`read`], [`all_docs`] | read them |
//! | [`attachments`], [`multipart`] | stream files |
//! | [`changes`], [`filter`] | `_changes` |
//! | [`design`], [`view`], [`find`], [`selector`] | functions and queries |
#![allow(
    missing_docs,
    reason = "what is public here is for the other crates of a node"
)]

mod all_docs;
mod attachments;
mod call;
mod changes;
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
use axum::{Router, routing};
use http::Method;

use atoll_api::openapi::Matter;

use atoll_node_access::Door;
use atoll_node_http::{Http, Mounted, Protocol, Refused, mount};

type Result<T, E = error::Error> = std::result::Result<T, E>;

#[derive(Clone)]
pub struct Couch(pub Http);

impl Couch {
    pub fn mount(&self, door: &Door) -> Mounted {
        let routes = Router::new().route("/couch/{*rest}", routing::any(serve));
        mount(self.clone(), routes, door, ())
    }
}

async fn serve(State(Couch(http)): State<Couch>, request: Request) -> Response {
    route::answer(http, request).await.into_response()
}

impl Protocol for Couch {
    fn http(&self) -> &Http {
        &self.0
    }

    fn route(_: &str, path: &str) -> Option<&'static str> {
        Some(route::template(path))
    }

    fn matter(_: &str, _: &Method) -> Option<Matter> {
        Some(Matter::Data)
    }

    fn is_bounded(_: &str) -> bool {
        true
    }

    fn waits(route: &str) -> bool {
        route == route::CHANGES
    }

    fn word(response: &mut Response, refused: Refused, _: &str) {
        *response = error::Error::from(refused).into_response();
    }
}
