//! `GET /v1/status` and `/v1/links`: what the node knows; `/v1/overview`: what all say.

use axum::extract::{Request, State};
use http::StatusCode;

use atoll_api::http::LinkList;

use super::{Answer, V1, query, reply};

pub(crate) async fn status(State(http): State<V1>, request: Request) -> Answer {
    query::none(request.uri())?;
    reply::json(StatusCode::OK, &http.node().status_with_chores())
}

pub(crate) async fn overview(State(http): State<V1>, request: Request) -> Answer {
    query::none(request.uri())?;
    reply::json(StatusCode::OK, &*http.node().overview().await)
}

pub(crate) async fn list_links(State(http): State<V1>, request: Request) -> Answer {
    query::none(request.uri())?;
    let links = http.node().links();
    reply::json(StatusCode::OK, &LinkList { links })
}
