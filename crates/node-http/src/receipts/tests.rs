//! A real client and the server's HTTP/2 settings, over an in-memory link of 32 kbit/s with large buffers. Time is virtual.

use std::convert::Infallible;

use http::{HeaderMap, Request, StatusCode};
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::io::{
    AsyncReadExt as _, AsyncWriteExt as _, DuplexStream, ReadHalf, WriteHalf, duplex, split,
};
use tokio::time::sleep;

use atoll_client::{ClientError, Dial, Dialer, Dialing, Duplex, Network, NodeClient, WideAreaPath};

use super::*;
use crate::activity::Watched;

const SECOND: Duration = Duration::from_secs(1);
const BYTES: usize = 200_000;

#[derive(Debug)]
struct SlowLink {
    /// From this time on, the link silently drops everything.
    dies_at: Instant,
}

impl WideAreaPath for SlowLink {
    fn sent(&self, _: u64) {}
    fn received(&self, _: u64) {}
    fn allowance(&self) -> Duration {
        Duration::ZERO
    }
}

impl Dial for SlowLink {
    fn dial(&self, _: &str) -> Dialing {
        let ((client, near), (far, stream)) = (duplex(1 << 20), duplex(1 << 20));
        let (near, far) = (split(near), split(far));
        tokio::spawn(carry(near.0, far.1, self.dies_at));
        tokio::spawn(carry(far.0, near.1, self.dies_at));
        let activity = Arc::new(Activity::new());
        let socket = TokioIo::new(Watched {
            stream,
            activity: Arc::clone(&activity),
        });
        let service = service_fn(move |request: Request<Incoming>| {
            let response = respond(handle(request.map(|body| reporting(body, &activity))));
            async move { Ok::<_, Infallible>(response.await) }
        });
        tokio::spawn(
            crate::server::builder()
                .serve_connection(socket, service)
                .into_owned(),
        );
        Box::pin(async move { Ok(Box::new(client) as Box<dyn Duplex>) })
    }
}

async fn carry(
    mut from: ReadHalf<DuplexStream>,
    mut to: WriteHalf<DuplexStream>,
    dies_at: Instant,
) {
    let mut segment = vec![0; 1400];
    while let Ok(length @ 1..) = from.read(&mut segment).await {
        sleep(Duration::from_micros(250 * length as u64)).await;
        if Instant::now() < dies_at && to.write_all(&segment[..length]).await.is_err() {
            return;
        }
    }
}

fn handle(request: Request<Body>) -> BoxFuture<'static, Response> {
    Box::pin(async move {
        let path = request.uri().path().to_owned();
        let body = axum::body::to_bytes(request.into_body(), BYTES).await;
        let (mut body, mut status) = (body.unwrap_or_default(), StatusCode::OK);
        match path.as_str() {
            "/internal/hang" => sleep(3600 * SECOND).await,
            "/internal/reject" => (body, status) = (Bytes::new(), StatusCode::CONFLICT),
            "/internal/relay" => body = call(&client(3600), "echo", body.len()).await.unwrap(),
            _ => {}
        }
        Response::builder()
            .status(status)
            .body(Body::from(body))
            .unwrap()
    })
}

fn client(lifetime_seconds: u32) -> NodeClient {
    let dies_at = Instant::now() + lifetime_seconds * SECOND;
    let dialer = Dialer::from(Network::Other(Arc::new(SlowLink { dies_at })));
    NodeClient::new(dialer.over(Arc::new(SlowLink { dies_at })), SECOND)
}

async fn call(client: &NodeClient, action: &str, bytes: usize) -> Result<Bytes, ClientError> {
    let (path, body) = (
        format!("/internal/{action}"),
        Bytes::from(vec![b'.'; bytes]),
    );
    client
        .call(
            "http://peer.invalid",
            &path,
            HeaderMap::new(),
            body,
            8 * SECOND,
        )
        .await
}

#[tokio::test(start_paused = true)]
async fn a_slow_transfer_outlasts_pings_and_enclosing_timeouts_also_through_a_relay() {
    for action in ["echo", "relay"] {
        let (client, began) = (client(3600), Instant::now());
        let echoed = progress::timeout(3 * SECOND, call(&client, action, BYTES)).await;
        assert!(echoed.unwrap().unwrap() == vec![b'.'; BYTES]);
        assert!(began.elapsed() >= 100 * SECOND);
    }
}

#[tokio::test(start_paused = true)]
async fn a_rejection_keeps_its_status_after_receipts() {
    let result = call(&client(3600), "reject", BYTES).await;
    assert!(
        matches!(result, Err(ClientError::Unexpected { status: 409, .. })),
        "{result:?}"
    );
}

#[tokio::test(start_paused = true)]
async fn a_link_that_dies_in_either_direction_of_a_transfer_is_detected_in_four_seconds() {
    for lifetime in [20, 70] {
        let began = Instant::now();
        let result = call(&client(lifetime), "echo", BYTES).await;
        assert!(
            matches!(result, Err(ClientError::Broken { .. })),
            "{result:?}"
        );
        assert!((lifetime * SECOND..(lifetime + 5) * SECOND).contains(&began.elapsed()));
    }
}

#[tokio::test(start_paused = true)]
async fn a_hung_handler_times_out_although_other_calls_keep_the_connection_busy() {
    let (client, began) = (client(3600), Instant::now());
    let others = async {
        for _ in 0..100 {
            call(&client, "echo", 500).await.unwrap();
        }
    };
    tokio::select! {
        biased;
        result = call(&client, "hang", 1) => assert!(matches!(result, Err(ClientError::Timeout { .. }))),
        () = others => panic!("the call is still waiting"),
    }
    assert!(began.elapsed() < 9 * SECOND);
}
