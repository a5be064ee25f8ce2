//! CouchDB's protocol at `/couch/{collection}`, over `data`.
//!
//! | files | do |
//! |---|---|
//! | [`route`], [`call`], [`params`], [`gzip`], [`error`], [`out`], [`json`] | requests and answers |
//! | [`server`], [`databases`], [`session`] | the server, its databases, and signing in |
//! | [`incoming`], [`mod@validate`], [`mod@write`], [`resolving`] | check and store documents |
//! | [`shown`], [`read`], [`walk`], [`all_docs`] | read them |
//! | [`attachments`], [`multipart`] | stream files |
//! | [`changes`], [`filter`] | `_changes` |
//! | [`design`], [`index`] | design documents, and the rows that a node derives by them |
//! | [`view`], [`range`], [`reduce`], [`builtin`], [`mango`], [`collation`] | queries |
#![allow(
    missing_docs,
    reason = "what is public here is for the other crates of a node"
)]

mod all_docs;
mod attachments;
mod builtin;
mod call;
mod changes;
mod collation;
mod databases;
mod design;
mod error;
mod filter;
mod gzip;
mod id_set;
mod incoming;
mod index;
mod json;
mod mango;
mod memory;
mod multipart;
mod out;
mod params;
mod range;
mod read;
mod reduce;
mod resolving;
mod route;
mod server;
mod session;
mod shown;
mod validate;
mod view;
mod walk;
mod write;

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::response::{IntoResponse as _, Response};
use axum::{Router, routing};
use http::Method;

use atoll_api::openapi::Matter;

pub use self::resolving::{validate_edits, write_document};
use atoll_node_http::sending::Retained;
use atoll_node_http::{Http, Mounted, Protocol, Refused, mount};

type Result<T, E = error::Error> = std::result::Result<T, E>;

#[derive(Clone)]
pub struct Couch {
    http: Http,
    indexes: Arc<index::Indexes>,
}

impl Couch {
    #[must_use]
    pub fn new(http: Http) -> Couch {
        Couch {
            http,
            indexes: Arc::default(),
        }
    }

    pub fn mount(&self) -> Mounted {
        let routes = Router::new().route("/couch/{*rest}", routing::any(serve));
        mount(self.clone(), routes, ())
    }
}

async fn serve(State(couch): State<Couch>, request: Request) -> Response {
    let (mut parts, body) = request.into_parts();
    let http = couch.http.for_caller(&mut parts);
    let request = Request::from_parts(parts, body);
    match session::is_at(request.uri().path()) {
        true => Box::pin(session::answer(&http, request))
            .await
            .into_response(),
        false => {
            let retained = Retained::default();
            let answer = route::answer(Couch { http, ..couch }, retained.clone(), request);
            let mut response = answer.await.into_response();
            response.extensions_mut().insert(retained);
            response
        }
    }
}

impl Protocol for Couch {
    fn http(&self) -> &Http {
        &self.http
    }

    fn route(_: &str, path: &str) -> Option<&'static str> {
        Some(route::template(path))
    }

    fn matter(_: &str, _: &Method) -> Option<Matter> {
        Some(Matter::Data)
    }

    fn takes_strangers(_: &str, path: &str) -> bool {
        session::is_at(path)
    }

    fn is_bounded(_: &str) -> bool {
        true
    }

    fn waits(route: &str) -> bool {
        route == route::CHANGES || route == route::UPDATES
    }

    fn word(response: &mut Response, refused: Refused, _: &str) {
        let said = std::mem::replace(response, error::Error::from(refused).into_response());
        for name in [http::header::RETRY_AFTER, http::header::WWW_AUTHENTICATE] {
            response
                .headers_mut()
                .extend(said.headers().get(&name).map(|value| (name, value.clone())));
        }
    }
}
