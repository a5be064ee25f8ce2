//! `/v1/access/me` and `/v1/access/session`.

use axum::extract::Request;
use axum::response::IntoResponse as _;
use http::header::SET_COOKIE;
use http::{HeaderValue, StatusCode};

use atoll_api::access::{SsoIssuers, SsoRequest};
use atoll_node_data::Data;
use atoll_node_http::{body, cookie, json, session};

use super::{Answer, V1, query, reply};

/// These routes need no credentials in the headers.
pub(super) const PATHS: [&str; 3] = [
    "/v1/access/session",
    "/v1/access/session/sso",
    "/v1/access/session/sso/callback",
];

pub(super) async fn me(http: V1, request: Request) -> Answer {
    query::none(request.uri())?;
    shown(http.data())
}

pub(super) async fn sign_in(http: V1, request: Request) -> Answer {
    query::none(request.uri())?;
    let (data, cookie) = Box::pin(session::begin(&http, request, &cookie::name(&http))).await?;
    logged_in(&data, cookie)
}

pub(super) async fn list_sso_issuers(http: V1, request: Request) -> Answer {
    query::none(request.uri())?;
    let mut list = SsoIssuers::default();
    list.issuers = http.data().access().sso_issuers();
    reply::json(StatusCode::OK, &list)
}

pub(super) async fn start_sso(http: V1, request: Request) -> Answer {
    query::none(request.uri())?;
    let body = body::read(&http, request.into_body(), session::BODY_BYTES_MAX).await?;
    let login: SsoRequest = json::shape(&body)?;
    let attempt = Box::pin(http.data().access().start_sso(&login)).await?;
    reply::json(StatusCode::OK, &attempt)
}

pub(super) async fn complete_sso(http: V1, request: Request) -> Answer {
    query::none(request.uri())?;
    let (data, cookie) =
        Box::pin(session::complete_sso(&http, request, &cookie::name(&http))).await?;
    logged_in(&data, cookie)
}

fn logged_in(data: &Data, cookie: Option<HeaderValue>) -> Answer {
    let mut response = shown(data)?;
    response
        .headers_mut()
        .extend(cookie.map(|cookie| (SET_COOKIE, cookie)));
    Ok(response)
}

pub(super) async fn sign_out(http: V1, request: Request) -> Answer {
    query::none(request.uri())?;
    let (outcome, cookie) = session::end(&http, request, &cookie::name(&http)).await;
    let mut response = outcome.map(|()| StatusCode::NO_CONTENT).into_response();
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
