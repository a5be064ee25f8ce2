//! `/v1/access/me` and `/v1/access/session`.

use axum::extract::Request;
use axum::response::IntoResponse as _;
use http::StatusCode;
use http::header::SET_COOKIE;

use atoll_node_data::Data;
use atoll_node_http::{cookie, session};

use super::{Answer, V1, query, reply};

pub(super) const SESSION_PATH: &str = "/v1/access/session";

pub(super) async fn me(http: V1, request: Request) -> Answer {
    query::none(request.uri())?;
    shown(http.data())
}

pub(super) async fn sign_in(http: V1, request: Request) -> Answer {
    query::none(request.uri())?;
    let (data, cookie) = Box::pin(session::begin(&http, request, &cookie::name(&http))).await?;
    let mut response = shown(&data)?;
    response
        .headers_mut()
        .extend(cookie.map(|cookie| (SET_COOKIE, cookie)));
    Ok(response)
}

pub(super) async fn sign_out(http: V1, request: Request) -> Answer {
    query::none(request.uri())?;
    let cookie = session::end(&http, request, &cookie::name(&http)).await?;
    let mut response = StatusCode::NO_CONTENT.into_response();
    response
        .headers_mut()
        .extend(cookie.map(|cookie| (SET_COOKIE, cookie)));
    Ok(response)
}

fn shown(data: &Data) -> Answer {
    reply::json(
        StatusCode::OK,
        &data.standing()?.shown(data.access().is_closed()),
    )
}
