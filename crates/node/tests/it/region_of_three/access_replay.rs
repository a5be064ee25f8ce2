//! A node that restarts after a crash never serves a caller that it had rejected.

use std::sync::Arc;

use atoll_api::http::header;
use atoll_node::Running;
use atoll_store::engine::Engine as _;
use atoll_store::raft_log::RaftLog;
use reqwest::Method;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;

use super::{Region, Slow};
use crate::support::until;

const PAGE: &str = "/v1/collections/pages/keys/k";
const TOKENS: &str = "/v1/access/users/root/tokens";

/// An open store with one key and an administrator. All requests go to node 0.
struct Store {
    region: Region,
    nodes: Vec<Running>,
    client: reqwest::Client,
    token: String,
}

impl Store {
    async fn start() -> Store {
        let mut region = Region::new();
        region.extra_config = "redis: {listen: \"127.0.0.1:0\", databases: [cache]}\n";
        // Only the test flushes the state.
        region.commands_kept = 100_000;
        let mut store = Store {
            nodes: Box::pin(region.ready()).await.map(|(_, node)| node).into(),
            region,
            client: reqwest::Client::builder()
                .pool_max_idle_per_host(0)
                .build()
                .unwrap(),
            token: String::new(),
        };
        let user = json!({"administration": "Grant", "permissions": [{"collections": ["*"], "verbs": ["Read", "Write"]}]});
        store.write(Method::PUT, PAGE, json!(1)).await;
        store
            .write(Method::PUT, "/v1/access/users/root", user)
            .await;
        let created = store.write(Method::POST, TOKENS, json!({})).await;
        store.token = created["token"].as_str().unwrap().into();
        store
    }

    fn request(&self, method: Method, path: &str, token: &str) -> reqwest::RequestBuilder {
        let url = format!("http://{}{path}", self.region.ports[0].address);
        match token {
            "" => self.client.request(method, url),
            _ => self.client.request(method, url).bearer_auth(token),
        }
    }

    /// Returns the response once node 0 has applied the write.
    async fn write(&self, method: Method, path: &str, body: Value) -> Value {
        let mut written = Value::Null;
        until(path, async || {
            let request = self.request(method.clone(), path, &self.token).json(&body);
            written = request.send().await.unwrap().json().await.unwrap();
            written["session"].is_string()
        })
        .await;
        until("the write is applied", async || {
            let read = self.request(Method::GET, PAGE, &self.token);
            let read = read.header(header::SESSION, written["session"].as_str().unwrap());
            read.send().await.unwrap().status() == 200
        })
        .await;
        written
    }

    async fn close(&self) {
        self.write(Method::PUT, "/v1/access", json!({"closed": true}))
            .await;
    }

    async fn stale_read(&self, path: &str, token: &str) -> u16 {
        let read = self
            .request(Method::GET, path, token)
            .header(header::CONSISTENCY, "any");
        read.send().await.unwrap().status().as_u16()
    }

    fn flush(&self) {
        self.region.disks[0].flush().unwrap();
    }

    fn log(&self) -> RaftLog {
        RaftLog::open(Arc::<Slow>::clone(&self.region.disks[0])).unwrap()
    }

    /// Restarts only node 0, which loses its unflushed state.
    async fn crash(&mut self, loses_commit_mark: bool) {
        self.log().sync().unwrap();
        let inner = self.region.disks[0].inner.crash(0);
        self.stop().await;
        self.region.disks[0] = Arc::new(Slow {
            inner,
            ..Slow::default()
        });
        if loses_commit_mark {
            self.log().save_committed(b"").unwrap();
        }
        self.nodes.push(self.region.start(0).await);
    }

    async fn stop(&mut self) {
        while let Some(node) = self.nodes.pop() {
            node.stop().await;
        }
    }

    async fn assert_rejected_across_crash(&mut self, token: &str) {
        assert_eq!(self.stale_read(PAGE, token).await, 401);
        self.crash(true).await;
        for path in [
            PAGE,
            "/v1/access/me",
            "/v1/access/users",
            "/couch/notes/ann",
            "/live/pads/a",
        ] {
            assert_eq!(self.stale_read(path, token).await, 503, "{path}");
        }
        for path in ["/healthz", "/v1/status"] {
            assert_eq!(self.stale_read(path, &self.token).await, 200, "{path}");
        }
        let address = self.nodes[0].redis_address().unwrap();
        let mut redis = BufReader::new(TcpStream::connect(address).await.unwrap());
        for command in [
            format!("AUTH root {token}\r\n"),
            "SUBSCRIBE news\r\n".into(),
        ] {
            redis.write_all(command.as_bytes()).await.unwrap();
            let mut reply = String::new();
            redis.read_line(&mut reply).await.unwrap();
            assert!(reply.starts_with("-LOADING"), "{command}{reply}");
        }
        self.nodes.push(self.region.start(1).await);
        until("the log is replayed", async || {
            let status = self.stale_read(PAGE, token).await;
            assert!(matches!(status, 401 | 503), "{status}");
            status == 401 && self.stale_read(PAGE, &self.token).await == 200
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_crash_does_not_reopen_a_closed_store() {
    let mut store = Store::start().await;
    store.flush();
    store.close().await;
    store.assert_rejected_across_crash("").await;
    store.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_crash_does_not_restore_a_revoked_token() {
    let mut store = Store::start().await;
    store.close().await;
    let created = store.write(Method::POST, TOKENS, json!({})).await;
    let [id, token] = ["id", "token"].map(|member| created[member].as_str().unwrap());
    store.flush();
    store
        .write(Method::DELETE, &format!("{TOKENS}/{id}"), json!({}))
        .await;
    store.assert_rejected_across_crash(token).await;
    store.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_with_only_data_to_replay_serves_stale_reads_without_a_quorum() {
    let mut store = Store::start().await;
    store.close().await;
    store.flush();
    store.write(Method::PUT, PAGE, json!(2)).await;
    store.crash(false).await;
    assert_eq!(store.stale_read(PAGE, &store.token).await, 200);
    store.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_crashed_node_enforces_its_last_changes_and_logs_users_in_without_a_quorum() {
    let mut store = Store::start().await;
    store.flush();
    store.close().await;
    let created = store.write(Method::POST, TOKENS, json!({})).await;
    store.crash(false).await;
    assert_eq!(store.stale_read(PAGE, "").await, 401);
    let login = store.request(
        Method::POST,
        "/v1/access/session",
        created["token"].as_str().unwrap(),
    );
    assert_eq!(login.send().await.unwrap().status(), 200);
    store.stop().await;
}
