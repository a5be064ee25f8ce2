//! What stands between clients and nodes: caches, proxies that collect, compress or give up, and browsers.

use atoll_api::http::{Problem, REQUEST_BYTES_MAX};
use atoll_api::openapi::ROUTES;
use reqwest::{Method, StatusCode};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufStream};
use tokio::net::TcpStream;

use super::support::{Store, header, refusal};

const PAGE: &str = "/v1/collections/pages/keys/a";
const USER: &str = "/v1/collections/users/keys/a";
const HITS: &str = "/v1/collections/hits/keys/a";
/// What `curl -d` says of a body when it is not told what it is.
const FORM: &str = "application/x-www-form-urlencoded";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_cache_keeps_an_answer() {
    let store = Store::start().await;
    let put = store.done(Method::PUT, PAGE, &json!(1)).await;
    assert_eq!(header(&put, "cache-control"), "no-store");
    for path in [
        PAGE,
        "/v1/collections/pages/keys/gone",
        "/v1/collections/pages/keys?values=true",
        "/v1/changes",
        "/v1/status",
        "/v1/nowhere",
        "/metrics",
        "/readyz",
    ] {
        let answer = store.get(path).await;
        assert_eq!(header(&answer, "cache-control"), "no-store", "{path}");
    }
    store.running.stop().await;
}

/// A connection of a client that reads nothing before it has sent all, as most proxies do.
struct Dutiful(BufStream<TcpStream>);

impl Dutiful {
    async fn ask(&mut self, head: &str, body: &[u8]) -> (u16, String) {
        let length = body.len();
        let head = format!("{head}host: a\r\ncontent-length: {length}\r\n\r\n");
        self.0.write_all(head.as_bytes()).await.unwrap();
        self.0.write_all(body).await.unwrap();
        self.0.flush().await.unwrap();
        let (mut status, mut length) = (0, 0);
        loop {
            let mut line = String::new();
            assert!(self.0.read_line(&mut line).await.unwrap() > 0, "closed");
            let line = line.trim_end().to_ascii_lowercase();
            if let Some(rest) = line.strip_prefix("http/1.1 ") {
                status = rest[..3].parse().unwrap();
            } else if let Some(bytes) = line.strip_prefix("content-length: ") {
                length = bytes.parse().unwrap();
            } else if line.is_empty() {
                break;
            }
        }
        let mut body = vec![0; length];
        self.0.read_exact(&mut body).await.unwrap();
        let problem: Option<Value> = serde_json::from_slice(&body).ok();
        let reason = problem.and_then(|problem| Some(problem["reason"].as_str()?.to_owned()));
        (status, reason.unwrap_or_default())
    }
}

/// Caught: connections that broke under the body of a request that was refused at its head. The proxy made 502 of it.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_refusal_arrives_whatever_body_comes_behind_its_request() {
    let store = Store::start().await;
    let stream = TcpStream::connect(store.address()).await.unwrap();
    let mut client = Dutiful(BufStream::new(stream));
    let body = vec![b' '; REQUEST_BYTES_MAX];
    for (head, expected) in [
        (
            "PUT /v1/collections/nope/keys/a HTTP/1.1\r\n",
            (404, "UnknownCollection"),
        ),
        ("POST /v1/nowhere HTTP/1.1\r\n", (404, "NotFound")),
        (
            "POST /v1/collections/pages/keys/a HTTP/1.1\r\n",
            (405, "MethodNotAllowed"),
        ),
        (
            "PUT /v1/collections/pages/keys/a HTTP/1.1\r\n",
            (413, "TooLarge"),
        ),
        (
            "PUT /v1/collections/pages/keys/a HTTP/1.1\r\ncontent-encoding: gzip\r\n",
            (415, "UnsupportedMediaType"),
        ),
        (
            "POST /v1/batch HTTP/1.1\r\natoll-timeout: soon\r\n",
            (400, "InvalidHeader"),
        ),
    ] {
        let (status, reason) = client.ask(head, &body).await;
        assert_eq!((status, reason.as_str()), expected, "{head}");
    }
    // Every route, also those that take no body at all; and the connection is still good.
    let body = &body[..2 << 20];
    for route in ROUTES
        .iter()
        .filter(|route| !route.path.contains("changes"))
    {
        let path = route.path.replace("{name}", "us:eu").replace("{id}", "0");
        let path = path.replace("{collection}", "nope").replace("{key}", "a");
        let path = path.replace("{node}", "n");
        let head = format!(
            "{} {path} HTTP/1.1\r\natoll-wish: 1\r\n",
            route.method.as_str()
        );
        let (status, _) = client.ask(&head, body).await;
        assert!((200..=503).contains(&status), "{head}: {status}");
    }
    assert_eq!(client.ask("GET /healthz HTTP/1.1\r\n", b"").await.0, 200);
    store.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_etag_counts_whatever_a_compressing_proxy_makes_of_it() {
    let store = Store::start().await;
    store.done(Method::PUT, PAGE, &json!(1)).await;
    let tag = header(&store.get(PAGE).await, "etag");
    let compressed = format!("{}-gzip\"", tag.trim_end_matches('"'));
    let known = store.ask(Method::GET, PAGE);
    let known = known.header("if-none-match", &compressed).send().await;
    assert_eq!(known.unwrap().status(), StatusCode::NOT_MODIFIED);
    let put = async || {
        let put = store.ask(Method::PUT, PAGE).json(&2);
        put.header("if-match", &compressed).send().await.unwrap()
    };
    assert_eq!(put().await.status(), StatusCode::OK);
    assert_eq!(
        refusal(put().await).await,
        (412, "PreconditionFailed".into())
    );
    store.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn proxies_are_told_to_pass_changes_on_as_they_come() {
    let store = Store::start().await;
    let followed = store.get("/v1/changes?follow=true").await;
    assert_eq!(header(&followed, "x-accel-buffering"), "no");
    drop(followed);
    store.running.stop().await;
}

/// Caught: any page that somebody looked at could pause the links of a store on the same machine.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_page_of_another_site_administers_a_node() {
    let store = Store::start().await;
    let administration = ROUTES.iter().filter(|route| {
        let of_data = [
            "/v1/collections",
            "/v1/batch",
            "/v1/read",
            "/v1/conflicts/settle",
            "/v1/inspect",
            "/v1/access/session",
            "/v1/topology/plan",
        ];
        let is_of_data = of_data.iter().any(|path| route.path.starts_with(path));
        route.method.as_str() != "GET" && !is_of_data
    });
    let mut count = 0;
    for route in administration {
        let path = route.path.replace("{name}", "us:eu").replace("{node}", "n");
        let method: Method = route.method.as_str().parse().unwrap();
        for (name, value) in [
            ("sec-fetch-site", "cross-site"),
            ("sec-fetch-site", "same-site"),
            ("origin", "https://evil.example"),
            ("origin", "null"),
        ] {
            let asked = store.ask(method.clone(), &path).header(name, value);
            let refused = refusal(asked.send().await.unwrap()).await;
            assert_eq!(
                refused,
                (403, "Forbidden".into()),
                "{method} {path} {value}"
            );
        }
        count += 1;
    }
    assert!(count >= 9, "{count}");
    let own = format!("http://{}", store.address());
    for (name, value) in [
        ("x-note", "a program"),
        ("sec-fetch-site", "none"),
        ("origin", &own),
    ] {
        let asked = store.ask(Method::POST, "/v1/links/us%3Aeu/pause");
        let answered = asked.header(name, value).send().await.unwrap();
        assert_eq!(refusal(answered).await, (404, "NotFound".into()), "{value}");
    }
    store.running.stop().await;
}

/// A page may send these without asking for leave, so nobody was asked.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_page_of_another_site_writes_without_leave() {
    let store = Store::start().await;
    let operate = async |media: Option<&str>| {
        let asked = store.ask(Method::POST, &format!("{HITS}/ops"));
        let asked = asked.header("sec-fetch-site", "cross-site");
        let asked = match media {
            Some(media) => asked.header("content-type", media),
            None => asked,
        };
        let answered = asked.body(r#"{"increment": 1}"#).send().await.unwrap();
        answered.status()
    };
    for media in [None, Some(FORM), Some("text/plain")] {
        assert_eq!(operate(media).await, StatusCode::FORBIDDEN, "{media:?}");
    }
    assert_eq!(operate(Some("application/json")).await, StatusCode::OK);
    assert_eq!(store.json(HITS).await, json!(1));
    store.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stored_page_is_shown_and_runs_nothing() {
    let store = Store::start().await;
    for media in ["text/html", "image/svg+xml", "application/json"] {
        let put = store.ask(Method::PUT, PAGE).header("content-type", media);
        let put = put.body("\"<script>alert(1)</script>\"").send().await;
        assert_eq!(put.unwrap().status(), StatusCode::OK);
        let read = store.get(PAGE).await;
        assert_eq!(header(&read, "content-type"), media);
        let policy = header(&read, "content-security-policy");
        assert_eq!(policy, "sandbox; default-src 'none'", "{media}");
        assert_eq!(header(&read, "x-content-type-options"), "nosniff");
    }
    store.running.stop().await;
}

/// Caught: JSON from `curl -d`, stored as a form that no reader took for JSON.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn json_that_curl_calls_a_form_is_json_and_a_form_stays_one() {
    let store = Store::start().await;
    let send = async |method: Method, path: &str, body: &'static str| {
        let asked = store.ask(method, path).header("content-type", FORM);
        asked.body(body).send().await.unwrap()
    };
    for (method, path, body) in [
        (Method::PUT, PAGE, r#""Welcome""#),
        (Method::PUT, USER, r#"{"name": "Ann"}"#),
        (Method::PATCH, USER, r#"{"age": 41}"#),
        (Method::POST, &format!("{HITS}/ops"), r#"{"increment": 3}"#),
    ] {
        let done = send(method, path, body).await;
        assert_eq!(done.status(), StatusCode::OK, "{path}");
    }
    let page = store.get(PAGE).await;
    assert_eq!(header(&page, "content-type"), "application/json");
    assert_eq!(page.text().await.unwrap(), r#""Welcome""#);
    assert_eq!(store.json(USER).await, json!({"name": "Ann", "age": 41}));
    assert_eq!(store.json(HITS).await, json!(3));

    for form in ["a=1&b=%7B%7D", "Welcome home"] {
        let done = send(Method::PUT, PAGE, form).await;
        assert_eq!(done.status(), StatusCode::OK);
        let page = store.get(PAGE).await;
        assert_eq!(header(&page, "content-type"), FORM);
        assert_eq!(page.text().await.unwrap(), form);
    }
    let refused = refusal(send(Method::PUT, USER, "a=1").await).await;
    assert_eq!(refused, (415, "UnsupportedMediaType".into()));
    store.running.stop().await;
}

/// As editors and shells on Windows write files.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn json_may_begin_with_a_byte_order_mark_and_other_encodings_are_named() {
    let store = Store::start().await;
    let operations = format!("{HITS}/ops");
    let batch = r#"{"operations": [{"collection": "pages", "key": "b", "put": 1}]}"#;
    let collections = r#"{"collections": [{"name": "pages", "type": "Register"}]}"#;
    for (method, path, text) in [
        (Method::PUT, PAGE, r#"{"n": 1}"#),
        (Method::PUT, USER, r#"{"name": "Ann"}"#),
        (Method::PATCH, USER, r#"{"age": 41}"#),
        (Method::POST, &operations, r#"{"increment": 1}"#),
        (Method::POST, "/v1/batch", batch),
        (Method::POST, "/v1/read", r#"{"keys": []}"#),
        (Method::PUT, "/v1/admin/collections", collections),
    ] {
        let send = async |body: Vec<u8>| {
            let asked = store.ask(method.clone(), path);
            let asked = asked.header("content-type", "application/json");
            asked.body(body).send().await.unwrap()
        };
        let marked = format!("\u{feff}{text}");
        let wide = marked.encode_utf16().flat_map(u16::to_le_bytes);
        let refused = send(wide.collect()).await;
        assert_eq!(refused.status(), StatusCode::BAD_REQUEST, "{path}");
        let problem: Problem = refused.json().await.unwrap();
        assert!(problem.detail.contains("UTF-16"), "{path}: {problem:?}");
        let done = send(marked.into_bytes()).await;
        let status = done.status();
        assert_eq!(
            status,
            StatusCode::OK,
            "{path}: {}",
            done.text().await.unwrap()
        );
    }
    assert_eq!(store.get(PAGE).await.text().await.unwrap(), r#"{"n": 1}"#);
    store.running.stop().await;
}
