//! The CLI against a server that rejects requests for a while.
#![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use atoll_api::http::{Problem, Reason};
use http::StatusCode;
use tokio::net::TcpListener;
use tokio::process::Command;

use crate::support::dev::program;

/// The server responds with `rejections` in order, and then with a receipt. Returns the exit code, the number of requests and stderr.
async fn atoll(arguments: &str, rejections: Vec<Reason>) -> (i32, usize, String) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let server = format!("http://{}", listener.local_addr().unwrap());
    let requests = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&requests);
    let respond = move |_body: String| {
        std::future::ready(
            match rejections.get(counter.fetch_add(1, Ordering::Relaxed)) {
                Some(&reason) => (
                    StatusCode::from_u16(reason.status()).unwrap(),
                    serde_json::to_string(&Problem::new(reason, "not yet")).unwrap(),
                ),
                None => (
                    StatusCode::OK,
                    r#"{"dot":"00000000000000a1:1","session":"s"}"#.to_owned(),
                ),
            },
        )
    };
    let serving =
        tokio::spawn(axum::serve(listener, axum::Router::new().fallback(respond)).into_future());
    let output = Command::new(program())
        .args(arguments.split(' '))
        .args(["--server", &server])
        .output()
        .await
        .unwrap();
    serving.abort();
    (
        output.status.code().unwrap(),
        requests.load(Ordering::Relaxed),
        String::from_utf8(output.stderr).unwrap(),
    )
}

#[tokio::test]
async fn commands_wait_for_a_temporary_error_and_name_it() {
    for command in ["put pages a 1", "drop pages --yes", "user remove ann"] {
        let (code, _, stderr) = atoll(command, vec![Reason::IndexBuilding; 3]).await;
        assert_eq!(code, 0, "{command}: {stderr}");
        assert!(
            stderr.contains("Waiting up to") && stderr.contains("IndexBuilding"),
            "{command}: {stderr}"
        );
    }
}

#[tokio::test]
async fn a_drop_with_an_unknown_outcome_is_not_repeated() {
    let (code, requests, _) = atoll("drop pages --yes", vec![Reason::OutcomeUnknown]).await;
    assert_eq!((code, requests), (1, 1));
}

#[tokio::test]
async fn a_write_that_times_out_still_reports_its_unknown_outcome() {
    let rejections = [vec![Reason::OutcomeUnknown], vec![Reason::HomeAway; 100]].concat();
    let (code, _, stderr) = atoll("put pages a 1 --timeout 1s", rejections).await;
    assert_eq!(code, 1, "{stderr}");
    let mut failure = stderr.lines().filter(|line| !line.starts_with("Waiting"));
    assert!(
        failure.any(|line| line.contains("OutcomeUnknown")),
        "{stderr}"
    );
}
