//! A leader that is killed and back before its followers miss it, or soon after: its state is as old as its last flush
//! until its log is applied again.

use std::time::Duration;

use atoll_client::{Network, PeerClient};
use bytes::Bytes;
use http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode};
use serde_json::json;

use super::collections;
use crate::support::nodes::Nodes;
use crate::support::{number, until};

const WITHIN: Duration = Duration::from_secs(30);

/// A request to a node, by method, path, body, and how current a read has to be.
type Asked = (Method, &'static str, &'static str, &'static str);

const KEY: &str = "/v1/collections/pages/keys/a";
const READ: &str = r#"{"keys": [{"collection": "pages", "key": "a"}]}"#;
const BATCH: &str = r#"{"operations": [{"collection": "pages", "key": "b", "put": 1}]}"#;

fn requests() -> Vec<Asked> {
    let mut requests = vec![
        (Method::PUT, KEY, "1", "leader"),
        (Method::POST, "/v1/batch", BATCH, "leader"),
    ];
    for consistency in ["leader", "session", "any"] {
        requests.extend([
            (Method::GET, KEY, "", consistency),
            (Method::GET, "/v1/collections/pages/keys", "", consistency),
            (
                Method::GET,
                "/v1/conflicts?collection=pages",
                "",
                consistency,
            ),
            (Method::GET, "/v1/changes?collection=pages", "", consistency),
            (Method::POST, "/v1/read", READ, consistency),
        ]);
    }
    requests
}

/// Sends it; answers with the status, if there was an answer.
async fn ask(peers: &PeerClient, server: &str, asked: &Asked) -> Option<StatusCode> {
    let (method, path, body, consistency) = asked;
    let headers = [
        ("atoll-consistency", *consistency),
        ("content-type", "application/json"),
    ];
    let headers = headers.map(|(name, value)| {
        let name = HeaderName::from_static(name);
        (name, HeaderValue::from_static(value))
    });
    let headers = HeaderMap::from_iter(headers);
    let body = Bytes::from_static(body.as_bytes());
    let answer = peers.hand_on(method.clone(), server, path, headers, body, WITHIN);
    answer.await.ok().map(|answer| answer.status)
}

async fn ask_all(peers: &PeerClient, servers: &[String], asked: &Asked) -> Vec<Option<StatusCode>> {
    let answers = servers.iter().map(|server| ask(peers, server, asked));
    futures_util::future::join_all(answers).await
}

fn is_answered(answers: &[Option<StatusCode>]) -> Option<()> {
    let mut answers = answers.iter();
    answers
        .all(|answer| *answer == Some(StatusCode::OK))
        .then_some(())
}

async fn answered_by_all(peers: &PeerClient, servers: &[String], asked: &Asked) {
    until("every node answers", async || {
        is_answered(&ask_all(peers, servers, asked).await)
    })
    .await;
}

/// Caught: for a tenth of a second writes were answered with 404 `UnknownCollection`, through the followers, too.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_is_back_at_once_calls_nothing_absent() {
    let mut nodes = Nodes::start(3, collections(), json!({})).await;
    let peers = PeerClient::new(Network::Tcp, WITHIN);
    let servers = nodes.addresses();
    let requests = requests();
    answered_by_all(&peers, &servers, &requests[0]).await;
    answered_by_all(&peers, &servers, &(Method::GET, KEY, "", "any")).await;
    for _ in 0..number("ATOLL_LEADER_KILLS", 4) {
        let leader = nodes.leader().await;
        nodes.nodes[leader].kill();
        nodes.nodes[leader].start();
        let asked = requests.iter().map(async |asked| {
            until("every node answers", async || {
                let answers = ask_all(&peers, &servers, asked).await;
                let absent = Some(StatusCode::NOT_FOUND);
                assert!(!answers.contains(&absent), "{asked:?}: {answers:?}");
                is_answered(&answers)
            })
            .await;
        });
        futures_util::future::join_all(asked).await;
        nodes.nodes[leader].ready().await;
    }
}
