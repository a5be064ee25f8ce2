//! What holds for a node by whichever listener, and by whichever route, a client comes.
#![allow(clippy::unwrap_used, reason = "a test may fail by panicking")]

use atoll_testkit::Port;

use crate::support::{alone, until};

async fn status(url: String) -> u16 {
    reqwest::get(url)
        .await
        .map_or(0, |answer| answer.status().as_u16())
}

#[tokio::test]
async fn the_limit_of_connections_is_the_nodes_and_its_region_still_reaches_it() {
    let port = Port::take();
    let nodes = port.address;
    let file = format!(
        "limits: {{connections: 2}}\nnode: {{name: eu-0, address: 'http://{nodes}', listen: '{nodes}'}}"
    );
    let running = alone(&file).await;
    let key = || format!("http://{nodes}/v1/collections/pages/keys/a");
    // One that comes while the question has a place is turned away, so there are more each time.
    let held = std::sync::Mutex::new(Vec::new());
    until("it is full", async || {
        let connection = std::net::TcpStream::connect(running.address()).unwrap();
        held.lock().unwrap().push(connection);
        status(key()).await == 503
    })
    .await;
    for path in ["/healthz", "/v1/status", "/internal/v1/formation"] {
        assert_eq!(status(format!("http://{nodes}{path}")).await, 200, "{path}");
    }
    drop(held);
    until("it has room", async || status(key()).await == 404).await;
}

#[tokio::test]
async fn a_time_may_have_an_offset_in_every_query() {
    let running = alone("").await;
    for (path, taken) in [
        ("conflicts?since", 200),
        ("collections/pads/keys/a?at", 404),
    ] {
        for (zone, expected) in [
            ("Z", taken),
            ("%2B01:00", taken),
            ("+01:00", taken),
            ("-05:00", taken),
            ("", 400),
        ] {
            let url = format!(
                "http://{}/v1/{path}=2026-01-02T03:04:05{zone}",
                running.address()
            );
            assert_eq!(status(url).await, expected, "{path} {zone}");
        }
    }
}
