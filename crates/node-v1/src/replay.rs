//! Sends an HTTP request to the region's leader as it came, and brings its answer back. [`super::forward`] says when.

use std::time::Duration;

use axum::body::Body;
use axum::extract::MatchedPath;
use axum::response::Response;
use bytes::{Bytes, BytesMut};
use futures_util::stream;
use http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header};

use atoll_api::http::{Problem, Reason, RequestTimeout};
use atoll_client::{NodeAnswer, otlp};

use super::{V1, head};
use atoll_node_data::leader::{ANSWER_WITHIN, WAITS};
use atoll_node_host::telemetry::TRACEPARENT;
use atoll_node_raft::member::RegionNode;
use atoll_node_region::nodes::{JOIN_PATH, JOIN_WITHIN};

/// Marks a request that another node handed on.
pub(crate) const FORWARDED: HeaderName =
    HeaderName::from_static(atoll_api::http::header::FORWARDED);
const PROBLEM_BYTES_MAX: usize = 1 << 20;

/// Adding a node, which is answered once it has caught up.
const NODES_PATH: &str = "/v1/nodes";

/// Why a request was not answered by the leader.
pub(super) enum Lost {
    /// It changed nothing: it was not sent, or refused because that node leads no more.
    Unsent,
    /// It may have had an effect.
    Sent,
}

pub(super) async fn replay(
    http: &V1,
    leader: &RegionNode,
    parts: &http::request::Parts,
    body: Bytes,
) -> Result<Response, Lost> {
    let mut headers = parts.headers.clone();
    drop_hop_headers(&mut headers);
    // Among nodes nobody has signed in, and what is handed on is the node's own.
    let caller = parts
        .extensions
        .get()
        .map(atoll_node_http::authorize::vouching_for);
    // A large JWT and its proof together could exceed the header limit. With TLS, the leader needs only the proof.
    let is_large =
        |proof: &HeaderValue| proof.len() > atoll_node_http::bounds::HEADERS_BYTES_MAX / 4;
    if http.node().host().tls.is_some() && caller.as_ref().is_some_and(is_large) {
        headers.remove(http::header::AUTHORIZATION);
    }
    headers.insert(FORWARDED, caller.unwrap_or(HeaderValue::from_static("1")));
    let route = parts
        .extensions
        .get()
        .map_or("/REDACTED", MatchedPath::as_str);
    let method = atoll_node_http::method_name(&parts.method);
    let traces = http.data().metrics().traces();
    let mut span = traces.http_client(method, &leader.address, route);
    // Its span there is below the one here.
    if let Some(here) = span.context().or_else(otlp::current)
        && let Ok(here) = HeaderValue::from_bytes(&here.traceparent())
    {
        headers.insert(TRACEPARENT, here);
    }
    let path = parts.uri.path_and_query().map_or("/", |path| path.as_str());
    let answer = http
        .node()
        .raft()
        .region_nodes
        .hand_on(
            parts.method.clone(),
            &leader.address,
            path,
            headers,
            body,
            patience(parts),
        )
        .await;
    let answer = answer.map_err(|error| {
        tracing::debug!(%error, leader = %leader.name, "the leader did not respond to a forwarded request");
        if error.is_unsent() {
            span.set_error("not_delivered");
            Lost::Unsent
        } else {
            span.set_error("no_response");
            Lost::Sent
        }
    })?;
    span.set_http_status(answer.status.as_u16());
    if answer.status == StatusCode::SERVICE_UNAVAILABLE {
        return refusal(answer).await;
    }
    Ok(respond(answer))
}

/// How long the leader may take.
fn patience(parts: &http::request::Parts) -> Duration {
    let path = parts.extensions.get::<MatchedPath>();
    let adds_node = path.is_some_and(|path| [JOIN_PATH, NODES_PATH].contains(&path.as_str()));
    if adds_node && parts.method == Method::POST {
        return ANSWER_WITHIN + JOIN_WITHIN;
    }
    ANSWER_WITHIN + waited(&parts.headers) * WAITS
}

/// What `Atoll-Timeout` says.
fn waited(headers: &HeaderMap) -> Duration {
    let timeout = headers.get(atoll_api::http::header::TIMEOUT);
    let timeout = timeout.and_then(|text| text.to_str().ok()?.parse::<RequestTimeout>().ok());
    timeout.unwrap_or_default().as_duration()
}

/// A refusal of the leader's is passed on, unless it says that it leads no more.
async fn refusal(mut answer: NodeAnswer) -> Result<Response, Lost> {
    let (status, mut headers) = (answer.status, answer.headers.clone());
    drop_hop_headers(&mut headers);
    let mut body = BytesMut::new();
    while let Some(chunk) = answer.next().await {
        let chunk = chunk.map_err(|_| Lost::Sent)?;
        body.extend_from_slice(&chunk);
        if body.len() > PROBLEM_BYTES_MAX {
            return Err(Lost::Sent);
        }
    }
    let problem = serde_json::from_slice::<Problem>(&body).ok();
    if problem.and_then(|problem| problem.reason()) == Some(Reason::NoLeader) {
        return Err(Lost::Unsent);
    }
    let mut response = Response::new(Body::from(body.freeze()));
    *response.status_mut() = status;
    *response.headers_mut() = headers;
    Ok(response)
}

fn respond(answer: NodeAnswer) -> Response {
    let (status, mut headers) = (answer.status, answer.headers.clone());
    drop_hop_headers(&mut headers);
    let chunks = stream::unfold(answer, |mut answer| async {
        let chunk = answer.next().await?;
        Some((chunk, answer))
    });
    let mut response = Response::new(Body::from_stream(chunks));
    *response.status_mut() = status;
    *response.headers_mut() = headers;
    response
}

/// RFC 9110 §7.6.1: what concerns one connection stays on it, also what `Connection` names. What a node reads itself goes
/// on all the same: the leader would heed it, and a condition that is lost on the way is a write that nobody wanted.
fn drop_hop_headers(headers: &mut HeaderMap) {
    let options = headers.get_all(header::CONNECTION).iter();
    let options = options.filter_map(|value| value.to_str().ok());
    let named: Vec<HeaderName> = options
        .flat_map(|value| value.split(','))
        .filter_map(|name| name.trim().parse().ok())
        .filter(|name| !head::is_read(name))
        .collect();
    for name in named.into_iter().chain(HOP_HEADERS) {
        headers.remove(name);
    }
}

/// `Origin` among them: the node that a page asked has judged it by its own address.
const HOP_HEADERS: [HeaderName; 11] = [
    header::CONNECTION,
    header::HOST,
    header::TE,
    header::TRANSFER_ENCODING,
    header::UPGRADE,
    header::TRAILER,
    header::EXPECT,
    header::ORIGIN,
    header::PROXY_AUTHORIZATION,
    HeaderName::from_static("keep-alive"),
    HeaderName::from_static("proxy-connection"),
];

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use std::sync::Arc;

    use atoll_client::{Network, NodeClient};
    use axum::body::Body;
    use futures_util::stream;
    use http::Version;
    use tokio::net::TcpListener;

    use super::*;
    use atoll_node_http::{activity::Activity, sending};

    /// Caught: a write that was to wait for five minutes, given up after 90 seconds.
    #[test]
    fn the_leader_may_take_as_long_as_the_request_waits() {
        let mut request = http::Request::new(());
        assert!(patience(&request.clone().into_parts().0) > ANSWER_WITHIN);
        let timeout = HeaderValue::from_static("5m");
        request.headers_mut().insert("atoll-timeout", timeout);
        assert!(patience(&request.into_parts().0) >= ANSWER_WITHIN + Duration::from_secs(300));
    }

    /// Caught: a client's notes to its proxy, handed on to the leader.
    #[test]
    fn what_concerns_one_connection_stays_on_it() {
        let mut headers = HeaderMap::new();
        for (name, value) in [
            ("connection", "close, X-Note"),
            ("connection", "if-match"),
            ("x-note", "1"),
            ("if-match", "*"),
            ("x-other", "1"),
            ("keep-alive", "timeout=5"),
        ] {
            headers.append(name, HeaderValue::from_static(value));
        }
        drop_hop_headers(&mut headers);
        let mut left: Vec<&str> = headers.keys().map(HeaderName::as_str).collect();
        left.sort_unstable();
        assert_eq!(left, ["if-match", "x-other"]);
    }

    /// Caught: changes that were followed through another node, cut off when nothing changed for 75 seconds.
    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn an_answer_that_is_handed_on_is_under_way_until_its_end() {
        // A leader at which nothing changes: it answers, and then says nothing.
        let quiet = async || Body::from_stream(stream::pending::<std::io::Result<Bytes>>());
        let leader = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = format!("http://{}", leader.local_addr().unwrap());
        let routes = axum::Router::new().fallback(quiet);
        tokio::spawn(axum::serve(leader, routes).into_future());
        let within = Duration::from_secs(20);
        let (path, headers) = ("/v1/changes?follow=true", HeaderMap::new());
        let peers = NodeClient::new(Network::Tcp, within);
        let answer = peers.hand_on(Method::GET, &address, path, headers, Bytes::new(), within);
        let answer = answer.await.unwrap();

        let activity = Arc::new(Activity::new());
        let under_way = Some(activity.begin(Version::HTTP_11));
        let response = sending::send(respond(answer), under_way, ());
        assert!(!activity.is_overdue(Duration::ZERO, Duration::ZERO));
        drop(response);
        assert!(activity.is_overdue(Duration::ZERO, Duration::ZERO));
    }
}
