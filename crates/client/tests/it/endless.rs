//! Answers that do not end: nobody's memory is filled by who answers.
#![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]

use std::convert::Infallible;
use std::time::Duration;

use atoll_client::{Client, ClientError, Network, PeerClient, Settings};
use bytes::Bytes;
use futures_util::stream;
use http::{HeaderMap, Method, Request, Response, StatusCode};
use http_body_util::StreamBody;
use hyper::body::{Frame, Incoming};
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto;
use tokio::net::TcpListener;

/// A server that answers so, and goes on for ever; it ends with the test's runtime.
async fn endless(status: StatusCode) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((tcp, _)) = listener.accept().await {
            let service = service_fn(move |_: Request<Incoming>| async move {
                let spaces = || Ok::<_, Infallible>(Frame::data(Bytes::from_static(&[b' '; 4096])));
                let mut answer = Response::new(StreamBody::new(stream::repeat_with(spaces)));
                *answer.status_mut() = status;
                Ok::<_, Infallible>(answer)
            });
            tokio::spawn(async move {
                let server = auto::Builder::new(TokioExecutor::new());
                let _ = server.serve_connection(TokioIo::new(tcp), service).await;
            });
        }
    });
    format!("http://{address}")
}

/// Caught: bodies read to their end. One pod of a hostile image stopped the operator for all namespaces.
#[tokio::test]
async fn an_answer_without_an_end_is_given_up() {
    for status in [StatusCode::OK, StatusCode::INTERNAL_SERVER_ERROR] {
        let server = endless(status).await;
        let settings = Settings {
            answer_bytes_max: 64 << 10,
            ..Settings::default()
        };
        let client = Client::with_settings(&server, settings).unwrap();
        let error = client.status().await.unwrap_err();
        assert!(matches!(error, ClientError::TooLong { .. }), "{error}");

        let peers = PeerClient::new(Network::Tcp, Duration::from_secs(5));
        let asked = peers.call(
            &server,
            "/",
            HeaderMap::new(),
            Bytes::new(),
            Duration::from_secs(30),
        );
        let error = asked.await.unwrap_err();
        assert!(matches!(error, ClientError::TooLong { .. }), "{error}");
    }
}

/// Caught: one window for all answers. A client that did not read a page held up whatever else its node asked the leader.
#[tokio::test]
async fn an_answer_that_nobody_reads_holds_up_no_other() {
    let server = endless(StatusCode::OK).await;
    let within = Duration::from_secs(30);
    let peers = PeerClient::new(Network::Tcp, within);
    let ask = async || {
        let nothing = (HeaderMap::new(), Bytes::new());
        let asked = peers.hand_on(Method::GET, &server, "/", nothing.0, nothing.1, within);
        asked.await.unwrap()
    };
    let _unread = ask().await;
    let (mut read, mut bytes) = (ask().await, 0);
    while bytes < 32 << 20 {
        let next = tokio::time::timeout(within, read.next()).await;
        bytes += next.expect("held up").unwrap().unwrap().len();
    }
}
