//! What watches over the operator: `/healthz`, `/readyz`, `/metrics`.

use std::convert::Infallible;

use atoll_api::http::media_type;
use bytes::Bytes;
use http::header::{CACHE_CONTROL, CONTENT_TYPE};
use http::{HeaderValue, Method, Request, Response, StatusCode};
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::metrics::Metrics;

/// Connections at once.
const CONNECTIONS_MAX: usize = 64;
/// What is said of anything but metrics.
const TEXT: &str = "text/plain; charset=utf-8";
/// How long the head of a request may take.
const HEAD_WITHIN: std::time::Duration = std::time::Duration::from_secs(5);

/// Answers until the `end`. From the `stop` on, this operator is not ready any more: another one takes over.
pub(crate) async fn serve(
    listener: TcpListener,
    metrics: Metrics,
    stop: CancellationToken,
    end: CancellationToken,
) {
    let tasks = TaskTracker::new();
    let room = std::sync::Arc::new(tokio::sync::Semaphore::new(CONNECTIONS_MAX));
    loop {
        let accepted = tokio::select! {
            () = end.cancelled() => return,
            accepted = listener.accept() => accepted,
        };
        let Ok((stream, _)) = accepted else {
            continue;
        };
        let Ok(permit) = std::sync::Arc::clone(&room).try_acquire_owned() else {
            continue;
        };
        let (metrics, stop, end) = (metrics.clone(), stop.clone(), end.clone());
        tasks.spawn(async move {
            let answer = service_fn(move |request: Request<Incoming>| {
                let is_stopping = stop.is_cancelled();
                let answer = answer(
                    request.method(),
                    request.uri().path(),
                    &metrics,
                    is_stopping,
                );
                std::future::ready(Ok::<_, Infallible>(answer))
            });
            let mut http = hyper::server::conn::http1::Builder::new();
            http.timer(TokioTimer::new())
                .header_read_timeout(HEAD_WITHIN);
            let connection = http.serve_connection(TokioIo::new(stream), answer);
            tokio::select! {
                () = end.cancelled() => {}
                // Whoever went away while being answered is nobody's trouble.
                _ = connection => {}
            }
            drop(permit);
        });
    }
}

/// An operator that waits for the lease is ready, too: it stands by.
fn answer(
    method: &Method,
    path: &str,
    metrics: &Metrics,
    is_stopping: bool,
) -> Response<Full<Bytes>> {
    let (status, text) = match (method, path) {
        (&Method::GET, "/readyz") if is_stopping => {
            (StatusCode::SERVICE_UNAVAILABLE, "stops\n".to_owned())
        }
        (&Method::GET, "/healthz" | "/readyz") => {
            let part = if metrics.leading() {
                "leads"
            } else {
                "stands by"
            };
            (StatusCode::OK, format!("{part}\n"))
        }
        (&Method::GET, "/metrics") => (StatusCode::OK, metrics.render()),
        _ => (
            StatusCode::NOT_FOUND,
            "not found: use /healthz, /readyz or /metrics\n".to_owned(),
        ),
    };
    let mut response = Response::new(Full::new(Bytes::from(text)));
    *response.status_mut() = status;
    // Since its third version Prometheus refuses metrics that do not say what they are.
    let media = if path == "/metrics" {
        media_type::METRICS
    } else {
        TEXT
    };
    let headers = response.headers_mut();
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(media));
    response
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpStream;

    use super::*;

    #[test]
    fn it_says_how_it_is() {
        let metrics = Metrics::new().unwrap();
        metrics.passed("ok", 0.1);
        let status = |path| {
            let answer = answer(&Method::GET, path, &metrics, false);
            assert_eq!(answer.headers()[CACHE_CONTROL], "no-store");
            answer.status()
        };
        assert_eq!(status("/healthz"), 200);
        assert_eq!(status("/readyz"), 200);
        assert_eq!(status("/"), 404);
        let text = metrics.render();
        assert!(text.contains("atoll_operator_passes_total{outcome=\"ok\"} 1"));
    }

    /// Caught: metrics without a type, which Prometheus 3 refuses. The request is the one that it sends.
    #[tokio::test]
    async fn prometheus_3_is_told_what_metrics_are() {
        const REQUEST: &str = "GET /metrics HTTP/1.1\r\nHost: shop:8080\r\nUser-Agent: Prometheus/3.5.0\r\n\
            Accept: application/openmetrics-text;version=1.0.0;escaping=allow-utf-8;q=0.6,\
            application/openmetrics-text;version=0.0.1;q=0.5,text/plain;version=1.0.0;escaping=allow-utf-8;q=0.4,\
            text/plain;version=0.0.4;q=0.3,*/*;q=0.2\r\nAccept-Encoding: gzip\r\n\
            X-Prometheus-Scrape-Timeout-Seconds: 10\r\nConnection: close\r\n\r\n";
        let listener = atoll_client::listen("127.0.0.1:0".parse().unwrap()).unwrap();
        let address = listener.local_addr().unwrap();
        let (stop, end) = (CancellationToken::new(), CancellationToken::new());
        let serving = tokio::spawn(serve(listener, Metrics::new().unwrap(), stop, end.clone()));
        let mut stream = TcpStream::connect(address).await.unwrap();
        stream.write_all(REQUEST.as_bytes()).await.unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await.unwrap();
        let (head, metrics) = answer.split_once("\r\n\r\n").unwrap();
        assert!(head.starts_with("HTTP/1.1 200 OK"), "{head}");
        let media = "\r\ncontent-type: text/plain; version=0.0.4\r\n";
        assert!(head.contains(media), "{head}");
        assert!(
            metrics.contains("# TYPE atoll_operator_leads gauge"),
            "{metrics}"
        );
        end.cancel();
        serving.await.unwrap();
    }

    /// Caught: a server on IPv4 alone, and one that refused connections from the first signal on.
    #[tokio::test]
    async fn it_answers_on_ipv6_alone_and_while_the_operator_stops() {
        let Ok(listener) = atoll_client::listen("[::1]:0".parse().unwrap()) else {
            return; // a machine without IPv6
        };
        let server = format!("http://{}", listener.local_addr().unwrap());
        let (stop, end) = (CancellationToken::new(), CancellationToken::new());
        let metrics = Metrics::new().unwrap();
        let serving = tokio::spawn(serve(listener, metrics, stop.clone(), end.clone()));
        let ask = async |path: &str| {
            let client = atoll_client::Client::new(&server).unwrap();
            client.text(path).await
        };
        assert_eq!(ask("/readyz").await.unwrap(), "stands by\n");
        stop.cancel();
        assert_eq!(ask("/healthz").await.unwrap(), "stands by\n");
        assert!(ask("/metrics").await.unwrap().contains("atoll_operator_"));
        let refused = ask("/readyz").await.unwrap_err().to_string();
        assert!(
            refused.contains("503") && refused.contains("stops"),
            "{refused}"
        );
        end.cancel();
        serving.await.unwrap();
    }

    #[test]
    fn a_store_waits_once_however_often_it_changes() {
        let metrics = Metrics::new().unwrap();
        for name in ["shop", "shop", "wiki"] {
            metrics.waits("default", name);
        }
        assert!(metrics.render().contains("atoll_operator_queue_depth 2"));
        metrics.waited("default", "shop");
        assert!(metrics.render().contains("atoll_operator_queue_depth 1"));
    }

    /// docs/metrics.md has every metric with its labels, and no other. Caught: a gauge added without a line.
    #[test]
    fn docs_list_what_is_served() {
        use crate::cache::Counts;
        use crate::kinds::Kind;
        let metrics = Metrics::new().unwrap();
        metrics.passed("ok", 0.1);
        metrics.wrote("GeoStore");
        metrics.acted("Forming");
        metrics.count(|| Counts {
            stores: vec![crate::metrics::StoreState {
                id: ("team".into(), "shop".into()),
                stalled_reason: Some("NameTaken".into()),
            }],
            pending_watches: 0,
            regions: vec![["team", "shop", "eu"].map(String::from)],
            objects: [(Kind::Service, 2)].into(),
        });
        let text = metrics.render();
        let page = "../../docs/metrics.md";
        let page = std::fs::read_to_string(page).unwrap();
        let (_, page) = page.split_once("## Operator").unwrap();
        let cells = |line: &str| line.split('|').map(|c| c.trim().replace('`', "")).collect();
        let rows = page
            .lines()
            .filter(|line| line.starts_with("| `"))
            .map(cells);
        let documented: std::collections::BTreeMap<String, String> = rows
            .map(|row: Vec<String>| (row[1].clone(), row[4].clone()))
            .collect();
        let mut served = std::collections::BTreeMap::new();
        for line in text.lines().filter(|line| !line.starts_with('#')) {
            let (series, _) = line.rsplit_once(' ').unwrap();
            let (name, labels) = series.split_once('{').unwrap_or((series, ""));
            let is_of = |known: &&String| {
                name == *known
                    || ["_bucket", "_sum", "_count"]
                        .iter()
                        .any(|end| name.strip_suffix(end) == Some(known.as_str()))
            };
            let known = documented.keys().find(is_of).cloned();
            let labels: Vec<&str> = labels
                .split("\",")
                .filter_map(|label| label.split_once('=').map(|(name, _)| name))
                .filter(|label| *label != "le")
                .collect();
            served.insert(
                known.unwrap_or_else(|| panic!("{name} is not listed")),
                labels.join(", "),
            );
        }
        assert_eq!(served, documented);
    }
}
