//! Two regions and a collector in this process: one write is one tree of spans, told by both regions.
#![allow(clippy::unwrap_used, reason = "a test may fail by panicking")]

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use atoll_node::{Node, NodeConfig, Running};
use axum::Router;
use axum::extract::State;
use axum::http::HeaderMap;
use axum::routing::post;
use bytes::Bytes;
use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use opentelemetry_proto::tonic::common::v1::any_value::Value;
use opentelemetry_proto::tonic::trace::v1::Span;
use prost::Message as _;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

const TRACE: &str = "0af7651916cd43dd8448eb211c80319c";
/// Spans wait five seconds for others.
const PATIENCE: Duration = Duration::from_secs(60);

/// Region and span.
type Told = Arc<Mutex<Vec<(String, Span)>>>;

async fn listener() -> (TcpListener, SocketAddr) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    (listener, address)
}

/// A collector that remembers.
async fn collector() -> (SocketAddr, Told) {
    async fn take(State(told): State<Told>, headers: HeaderMap, body: Bytes) {
        assert_eq!(headers["content-type"], "application/x-protobuf");
        let said = ExportTraceServiceRequest::decode(body).unwrap();
        for of_region in said.resource_spans {
            let attributes = of_region.resource.unwrap().attributes;
            let region = attributes.iter().find(|a| a.key == "atoll.region");
            let region = region.and_then(|a| a.value.clone()?.value).unwrap();
            let Value::StringValue(region) = region else {
                panic!("{region:?}")
            };
            let spans = of_region.scope_spans.into_iter().flat_map(|s| s.spans);
            let spans = spans.map(|span| (region.clone(), span));
            told.lock().unwrap().extend(spans);
        }
    }
    let (listener, address) = listener().await;
    let told = Told::default();
    let routes = Router::new()
        .route("/v1/traces", post(take))
        .with_state(Arc::clone(&told));
    tokio::spawn(async move { axum::serve(listener, routes).await });
    (address, told)
}

async fn start(
    region: &str,
    other: &str,
    listener: TcpListener,
    addresses: [SocketAddr; 3],
    data: &Path,
) -> Running {
    let [mine, others, collector] = addresses;
    let text = format!(
        "store: {{name: shop, id: 00000000000000aa}}\nregion: {region}\nlisten: {mine}\ndata: {}\n\
         peers: [{{region: {other}, endpoint: 'http://{others}'}}]\nlinks: [{{from: {other}, carries: OwnEntries}}]\n\
         collections: [{{name: pages, type: Register}}]\n\
         telemetry: {{otlp: {{endpoint: 'http://{collector}'}}, traceRatio: 0}}\n",
        data.join(region).display(),
    );
    let config = NodeConfig::from_yaml("node.yaml", &text).unwrap();
    Node::start_on(config, listener).await.unwrap()
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// `region: name < parent's name`, each once; of the trace alone.
fn tree(told: &Told) -> BTreeSet<String> {
    let told = told.lock().unwrap();
    let spans = told.iter().filter(|(_, span)| hex(&span.trace_id) == TRACE);
    let line = |(region, span): &(String, Span)| {
        let parent = told
            .iter()
            .find(|(_, parent)| parent.span_id == span.parent_span_id);
        let parent = parent.map_or("client", |(_, parent)| &parent.name);
        format!("{region}: {} < {parent}", span.name)
    };
    spans.map(line).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_write_is_one_tree_of_spans_in_all_regions() {
    let data = tempfile::tempdir().unwrap();
    let (collector, told) = collector().await;
    let (eu, eu_at) = listener().await;
    let (us, us_at) = listener().await;
    let (eu, us) = tokio::join!(
        start("eu", "us", eu, [eu_at, us_at, collector], data.path()),
        start("us", "eu", us, [us_at, eu_at, collector], data.path())
    );

    let put = reqwest::Client::new()
        .put(format!("http://{eu_at}/v1/collections/pages/keys/k"))
        .header("traceparent", format!("00-{TRACE}-b7ad6b7169203331-01"))
        .header("content-type", "application/json")
        .body("1");
    assert!(put.send().await.unwrap().status().is_success());

    let request = "PUT /v1/collections/{collection}/keys/{key}";
    let whole = BTreeSet::from([
        format!("eu: {request} < client"),
        format!("eu: propose < {request}"),
        format!("eu: sync < {request}"),
        format!("eu: apply < {request}"),
        format!("eu: ship < {request}"),
        format!("us: replicate < {request}"),
        "us: sync < replicate".to_owned(),
        "us: apply < replicate".to_owned(),
    ]);
    let told_all = async {
        while !tree(&told).is_superset(&whole) {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    let is_told = tokio::time::timeout(PATIENCE, told_all).await;
    let mut tree = tree(&told);
    assert!(is_told.is_ok(), "{tree:#?}");
    // Shown only when it takes long enough.
    tree.remove("us: wait < replicate");
    assert_eq!(tree, whole);
    eu.stop().await;
    us.stop().await;
}

/// One node that samples every trace.
async fn start_sampling(data: &Path) -> (Running, SocketAddr, Told) {
    let (collector, told) = collector().await;
    let (listener, address) = listener().await;
    let text = format!(
        "store: {{name: shop, id: 00000000000000aa}}\nregion: eu\nlisten: {address}\ndata: {}\n\
         collections: [{{name: cache, type: Mixed}}]\nredis: {{listen: '127.0.0.1:0', databases: [cache]}}\n\
         telemetry: {{otlp: {{endpoint: 'http://{collector}'}}, traceRatio: 1}}\n",
        data.join("eu").display(),
    );
    let config = NodeConfig::from_yaml("node.yaml", &text).unwrap();
    (
        Node::start_on(config, listener).await.unwrap(),
        address,
        told,
    )
}

/// Waits for the span named `last`, and checks that no span contains the word "secret".
async fn spans_until(told: &Told, last: &str) -> Vec<Span> {
    let exported = async {
        while !told
            .lock()
            .unwrap()
            .iter()
            .any(|(_, span)| span.name == last)
        {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::time::timeout(PATIENCE, exported).await.unwrap();
    let spans = Vec::from_iter(told.lock().unwrap().iter().map(|(_, span)| span.clone()));
    let text = format!("{spans:?}").to_lowercase();
    assert!(!text.contains("secret"), "{text}");
    spans
}

/// Empty if the span lacks the attribute.
fn attribute(span: &Span, key: &str) -> String {
    let found = span.attributes.iter().find(|found| found.key == key);
    match found.and_then(|found| found.value.clone()?.value) {
        Some(Value::StringValue(text)) => text,
        Some(Value::IntValue(number)) => number.to_string(),
        Some(other) => panic!("{other:?}"),
        None => String::new(),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn http_spans_of_every_protocol_have_a_path_without_client_data() {
    let data = tempfile::tempdir().unwrap();
    let (node, address, told) = start_sampling(data.path()).await;
    let paths = [
        ("/v1/collections/secret/keys/secret", "/v1/collections/{"),
        ("/couch/cache/userdb-secret/secret/secret", "/couch/{"),
        ("/live/secret/secret", "/live/{"),
        ("/secret", "/REDACTED"),
        ("/v1/status", "/v1/status"),
    ];
    for (path, _) in paths {
        reqwest::get(format!("http://{address}{path}?token=secret"))
            .await
            .unwrap();
    }
    let spans = spans_until(&told, "GET /v1/status").await;
    assert_eq!(spans.len(), paths.len());
    for (span, (_, prefix)) in spans.iter().zip(paths) {
        assert!(attribute(span, "url.path").starts_with(prefix), "{span:?}");
        assert_eq!(attribute(span, "url.scheme"), "http");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn redis_commands_have_spans_without_arguments_and_with_their_writes() {
    let data = tempfile::tempdir().unwrap();
    let (node, address, told) = start_sampling(data.path()).await;
    // One small write, so that the node reads the commands together.
    let commands = [
        "SET secret secret",
        "SECRET",
        "SET secret1 1",
        "SET secret2 2",
        "MULTI",
        "INCR secret1",
        "INCR secret2",
        "EXEC",
        "LLEN secret",
        "GET secret",
        "EVAL \"return redis.call('incr', KEYS[1])\" 1 secret1",
        "EVAL \"return {err='SECRET secret'}\" 0",
        "QUIT\r\n",
    ];
    let mut stream = TcpStream::connect(node.redis_address().unwrap())
        .await
        .unwrap();
    stream
        .write_all(commands.join("\r\n").as_bytes())
        .await
        .unwrap();
    let mut replies = String::new();
    stream.read_to_string(&mut replies).await.unwrap();

    let spans = spans_until(&told, "QUIT").await;
    let roots = spans.iter().filter(|span| span.parent_span_id.is_empty());
    let summaries = Vec::from_iter(roots.map(|span| {
        assert_eq!(attribute(span, "db.system.name"), "redis");
        assert_eq!(attribute(span, "db.namespace"), "0");
        assert_eq!(attribute(span, "db.operation.name"), span.name);
        let error = attribute(span, "error.type");
        assert_eq!(attribute(span, "db.response.status_code"), error);
        assert_eq!(span.status.is_none(), error.is_empty());
        let children = spans
            .iter()
            .filter(|child| child.parent_span_id == span.span_id);
        let children = Vec::from_iter(children.map(|child| &*child.name)).join(" ");
        let size = attribute(span, "db.operation.batch.size");
        format!("{}|{size}|{error}|{children}", span.name)
    }));
    let expected = [
        "SET|||propose sync apply",
        "UNKNOWN||ERR|",
        "PIPELINE SET|2||propose sync apply",
        "MULTI|||",
        "EXEC|2||propose sync apply",
        "PIPELINE|2|WRONGTYPE|",
        "PIPELINE EVAL|2|_OTHER|propose sync apply",
        "QUIT|||",
    ];
    assert_eq!(summaries, expected, "{replies}");
    let metrics = reqwest::get(format!("http://{address}/metrics"))
        .await
        .unwrap();
    let metrics = metrics.text().await.unwrap();
    assert!(metrics.contains(r#"atoll_redis_errors_total{code="WRONGTYPE""#));
    node.stop().await;
}
