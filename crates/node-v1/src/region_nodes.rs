//! What the nodes of one region ask of each other, and what administrators ask about them.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Path, Request};
use axum::response::Response;
use axum::routing::{self, MethodRouter};
use axum::{Json, Router};
use bytes::Bytes;
use http::{HeaderMap, StatusCode};
use http_body_util::{BodyExt, Limited};

use atoll_api::http::{NodeAddress, REQUEST_BYTES_MAX, Reason};

use super::head::Head;
use super::{Answer, V1, query, reply};
use atoll_node_data::leader::{READ_INDEX_PATH, WRITE_PATH};
use atoll_node_http::bounds::JSON_DEPTH_MAX;
use atoll_node_http::problem::Refused;
use atoll_node_http::{body, json};
use atoll_node_raft::network::{self, MESSAGE_BYTES_MAX};
use atoll_node_raft::serve::{self, Unanswered};
use atoll_node_raft::{append_stream, write_stream};
use atoll_node_region::ephemeral;
use atoll_node_region::introduction::{self, Introduction};
use atoll_node_region::nodes::{Applicant, JOIN_PATH, NotChanged};

/// The routes among the nodes of a region; no part of what is promised to people.
pub(crate) fn routes() -> Router<V1> {
    Router::new()
        .route(introduction::PATH, routing::get(introduce))
        .route(JOIN_PATH, routing::post(join))
        .route(append_stream::PATH, routing::post(appends))
        .route(WRITE_PATH, routing::post(write))
        .route(write_stream::PATH, routing::post(writes))
        .route(READ_INDEX_PATH, routing::post(read_index))
        .route(ephemeral::PATH, routing::post(exchange))
        .route(&format!("{}{{what}}", network::PATH), message())
}

fn message() -> MethodRouter<V1> {
    routing::post(raft)
}

async fn introduce(http: V1) -> Json<Introduction> {
    Json(http.node().introduction())
}

async fn raft(http: V1, Path(what): Path<String>, request: Request) -> Answer {
    let inner = Arc::clone(http.node());
    let (parts, body) = request.into_parts();
    check_envelope(&http, &parts.headers)?;
    let answered = if what == "snapshot" {
        let (engine, work) = (
            Arc::clone(&inner.raft().engine),
            inner.host().surroundings.work,
        );
        serve::take_snapshot(
            &inner.raft().group,
            engine,
            work,
            &inner.config().data,
            body,
        )
        .await
    } else if what == "append"
        && let Some(bytes) = append_stream::oversized_bytes(&parts.headers)
    {
        append_stream::answer_oversized(&inner.raft().group, inner.raft().full_disk(), bytes, body)
            .await
    } else {
        let body = whole(body).await?;
        serve::answer(&inner.raft().group, inner.raft().full_disk(), &what, body).await
    };
    let bytes = answered.map_err(|error| match error {
        Unanswered::Unknown => Refused::new(Reason::NotFound, error.to_string()),
        Unanswered::Unreadable(_) => Refused::new(Reason::InvalidValue, error.to_string()),
        Unanswered::NoRoom(_) => Refused::new(Reason::DiskFull, error.to_string()),
        Unanswered::Refused(_) => Refused::new(Reason::NoLeader, error.to_string()),
        Unanswered::Stopped(_) => Refused::new(Reason::StorageFailed, error.to_string()),
    })?;
    Ok(Response::new(Body::from(bytes)))
}

async fn appends(http: V1, request: Request) -> Answer {
    check_envelope(&http, request.headers())?;
    let (node, stopping) = (http.node().clone(), http.stopping().child_token());
    Ok(Response::new(append_stream::answer(
        node.raft().group.clone(),
        move || node.raft().full_disk(),
        request.into_body(),
        stopping,
    )))
}

/// A follower's write. A problem means that it was not attempted: the outcome of an attempt comes with status 200.
async fn write(http: V1, request: Request) -> Answer {
    check_envelope(&http, request.headers())?;
    let message = body::receive(&http, request.into_body(), MESSAGE_BYTES_MAX).await?;
    let outcome = http.data().serve_write(message.clone()).await;
    let unreadable = || Refused::new(Reason::InvalidValue, "cannot decode the forwarded write");
    Ok(Response::new(outcome.ok_or_else(unreadable)?.into()))
}

/// The same for many.
async fn writes(http: V1, request: Request) -> Answer {
    check_envelope(&http, request.headers())?;
    Ok(Response::new(write_stream::answer(
        request.into_body(),
        move |message| {
            let data = http.data().clone();
            async move { data.serve_write(message).await }
        },
    )))
}

async fn read_index(http: V1, request: Request) -> Answer {
    check_envelope(&http, request.headers())?;
    Ok(Response::new(http.data().serve_read_index().await?.into()))
}

async fn exchange(http: V1, request: Request) -> Answer {
    check_envelope(&http, request.headers())?;
    let answer = http
        .node()
        .ephemeral()
        .serve_exchange(whole(request.into_body()).await?)
        .await;
    let unreadable = || Refused::new(Reason::InvalidValue, "cannot decode the messages");
    Ok(Response::new(answer.ok_or_else(unreadable)?.into()))
}

/// A message for another node, store or life of the region changes nothing here.
fn check_envelope(http: &V1, headers: &HeaderMap) -> Result<(), Refused> {
    let node = http.node();
    let expected = network::envelope(&node.raft().identity, node.raft().group.me);
    let wrong = expected
        .iter()
        .find(|(name, value)| headers.get(*name) != Some(*value));
    wrong.map_or(Ok(()), |(name, value)| {
        let detail = format!("{name} must be {value:?}: the message is for another node");
        Err(Refused::new(Reason::InvalidHeader, detail))
    })
}

async fn whole(body: Body) -> Result<Bytes, Refused> {
    let collected = Limited::new(body, MESSAGE_BYTES_MAX).collect().await;
    let unreadable = |error| {
        Refused::new(
            Reason::InvalidValue,
            format!("the message is truncated: {error}"),
        )
    };
    Ok(collected.map_err(unreadable)?.to_bytes())
}

async fn join(http: V1, request: Request) -> Answer {
    let body = whole(request.into_body()).await?;
    let applicant: Applicant = serde_json::from_slice(&body)
        .map_err(|error| Refused::new(Reason::InvalidValue, error.to_string()))?;
    http.node().admit(applicant).await.map_err(refusal)?;
    Ok(Response::new(Body::empty()))
}

pub(crate) async fn list_nodes(http: V1, request: Request) -> Answer {
    query::none(request.uri())?;
    list(&http)
}

pub(crate) async fn add_node(http: V1, request: Request) -> Answer {
    let (parts, body) = request.into_parts();
    let head = Head::read(http.node().identity().store, &parts.headers)?;
    query::none(&parts.uri)?;
    head.media.json_only()?;
    let body = body::read_json(&http, &head.media, body, REQUEST_BYTES_MAX, JSON_DEPTH_MAX).await?;
    let NodeAddress { address } = json::shape(&body)?;
    http.node().add_node(&address).await.map_err(refusal)?;
    list(&http)
}

pub(crate) async fn remove_node(http: V1, Path(name): Path<String>, request: Request) -> Answer {
    query::none(request.uri())?;
    http.node().remove_node(&name).await.map_err(refusal)?;
    list(&http)
}

fn list(http: &V1) -> Answer {
    reply::json(StatusCode::OK, &http.node().node_list())
}

fn refusal(not_changed: NotChanged) -> Refused {
    let reason = match not_changed {
        NotChanged::UnderWay => Reason::ChangeUnderWay,
        NotChanged::Invalid(_) => Reason::InvalidValue,
        NotChanged::Unknown(_) => Reason::NotFound,
        NotChanged::Removed => Reason::WrongState,
        NotChanged::Refused(refusal) => return refusal.into(),
    };
    Refused::new(reason, not_changed.to_string())
}
