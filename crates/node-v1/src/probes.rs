//! What watches over a node: `/healthz`, `/readyz`, `/metrics`, and the OpenAPI document.

use std::sync::LazyLock;

use axum::response::Response;
use bytes::Bytes;
use http::{HeaderValue, StatusCode};

use atoll_api::http::{Health, Reason, media_type};
use atoll_api::openapi;

use super::{Answer, V1, reply};
use atoll_node_http::problem::Refused;

pub(crate) async fn health() -> Answer {
    reply::json(StatusCode::OK, &Health { alive: true })
}

pub(crate) async fn ready(http: V1) -> Answer {
    let readiness = http.node().readiness();
    let status = if readiness.ready {
        StatusCode::OK
    } else {
        StatusCode::SERVICE_UNAVAILABLE
    };
    reply::json(status, &readiness)
}

pub(crate) async fn metrics(http: V1) -> Answer {
    let media = HeaderValue::from_static(media_type::METRICS);
    let _turn = http.node().report_turn().await;
    let text = http.node().report(|| http.node().metrics().render());
    let text = text.ok_or_else(|| {
        let detail = "metrics are disabled, because the node was started with OTEL_SDK_DISABLED=true; restart the node without that variable";
        Refused::new(Reason::NotFound, detail)
    })?;
    Ok(reply::with_type(StatusCode::OK, media, text))
}

pub(crate) async fn openapi() -> Response {
    static DOCUMENT: LazyLock<Bytes> =
        LazyLock::new(|| openapi::document().to_string().into_bytes().into());
    reply::json_text(StatusCode::OK, DOCUMENT.clone())
}
