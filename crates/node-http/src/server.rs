//! The server: accepts connections, speaks HTTP/1.1 and HTTP/2 on one port, and stops in good order.
//!
//! One task a connection, at most so many at once. A connection ends by itself, when it outstays
//! ([`super::activity`]), or when the node stops: then it may finish what is under way, for a while.

use std::convert::Infallible;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::routing::future::RouteFuture;
use hyper::body::Incoming;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto::Builder;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tower::Service;

use atoll_client::Stream;
use atoll_client::tls::Material;

use super::activity::{Activity, Watched};
use super::bounds::{
    BODY_TIMEOUT, Bounds, DRAIN_TIMEOUT, HEAD_BUFFER_BYTES, HEADERS_BYTES_MAX, HEADERS_MAX,
    STREAMS_MAX,
};
use super::observe::INTERNAL;
use super::{Http, Mounted, Upgrade, unread};
use atoll_node_access::{Caller, Door, Guest, Pass};
use atoll_node_host::memory::MemoryBudget;
use atoll_node_host::surroundings::Listener;
use atoll_node_host::tls::{self, NodeTls};
use atoll_node_host::when_woken::when_woken;

/// How many clients at once are told that there are too many; others are cut off.
const TURNED_AWAY_MAX: usize = 64;
const SPARE_MAX: usize = 256;
/// Pause after the system refused to give a connection, such as for want of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// A listener, and what is served there.
pub struct Entrance {
    pub listener: Listener,
    pub door: Door,
    pub protocols: Vec<Mounted>,
    /// Whether only nodes are meant to come here. It has [spare](Spare) connections then.
    pub is_for_nodes: bool,
}

/// On the requests of a connection beyond the node's limit, which keeps it in its region while clients hold all others. It gets no data.
#[derive(Clone, Copy)]
pub(super) struct Spare;

/// Serves those who come until `shutdown` is done, then lets what is under way end, for at most [`DRAIN_TIMEOUT`].
pub async fn serve(http: Http, entrance: Entrance, shutdown: CancellationToken) {
    let Entrance {
        listener,
        door,
        protocols,
        is_for_nodes,
    } = entrance;
    let (stopping, protocols) = (http.stopping(), protocols.into_iter());
    let server = Server {
        builder: builder(),
        router: protocols.fold(Router::new(), |all, Mounted(routes)| all.merge(routes)),
        door,
        free: Arc::clone(&http.0.connections),
        spare: Arc::new(Semaphore::new(if is_for_nodes { SPARE_MAX } else { 0 })),
        bounds: http.bounds().clone(),
        memory: http.data().memory().clone(),
        turned_away: Arc::new(Semaphore::new(TURNED_AWAY_MAX)),
        stopping: stopping.clone(),
        killed: CancellationToken::new(),
        tasks: TaskTracker::new(),
    };
    tokio::select! {
        () = server.accept(listener) => {}
        () = shutdown.cancelled() => {}
    }
    stopping.cancel();
    server.tasks.close();
    if tokio::time::timeout(DRAIN_TIMEOUT, server.tasks.wait())
        .await
        .is_err()
    {
        tracing::warn!(
            connections = server.tasks.len(),
            "closing the remaining connections"
        );
        server.killed.cancel();
        server.tasks.wait().await;
    }
}

struct Server {
    builder: Builder<TokioExecutor>,
    router: Router,
    door: Door,
    bounds: Bounds,
    memory: MemoryBudget,
    free: Arc<Semaphore>,
    spare: Arc<Semaphore>,
    turned_away: Arc<Semaphore>,
    stopping: CancellationToken,
    killed: CancellationToken,
    tasks: TaskTracker,
}

pub(super) fn builder() -> Builder<TokioExecutor> {
    let mut builder = Builder::new(TokioExecutor::new());
    builder
        .http1()
        .timer(TokioTimer::new())
        .header_read_timeout(None) // ours sees the first bytes, too, and does not count idle time
        .max_headers(HEADERS_MAX)
        // No pipeline_flush: it would keep back the answer to a head that cannot be read.
        .max_buf_size(HEAD_BUFFER_BYTES);
    builder
        .http2()
        .timer(TokioTimer::new())
        .max_concurrent_streams(STREAMS_MAX)
        .max_header_list_size(u32::try_from(HEADERS_BYTES_MAX).unwrap_or(u32::MAX))
        .initial_stream_window_size(1 << 20)
        .initial_connection_window_size(8 << 20)
        .keep_alive_interval(Duration::from_secs(20))
        .keep_alive_timeout(Duration::from_secs(20));
    builder
}

impl Server {
    async fn accept(&self, listener: Listener) {
        loop {
            match listener.accept().await {
                Ok(stream) => self.take(stream),
                Err(error) => {
                    tracing::debug!(%error, "cannot accept a connection");
                    if !is_of_the_client(&error) {
                        tokio::time::sleep(ACCEPT_PAUSE).await;
                    }
                }
            }
        }
    }

    fn take(&self, stream: Stream) {
        if let Ok(place) = Arc::clone(&self.free).try_acquire_owned() {
            self.connect(stream, place, None);
        } else if let Ok(place) = Arc::clone(&self.spare).try_acquire_owned() {
            self.connect(stream, place, Some(Spare));
        } else if self.door.is_plain()
            && let Ok(place) = Arc::clone(&self.turned_away).try_acquire_owned()
        {
            self.tasks.spawn(async move {
                let _ = tokio::time::timeout(Duration::from_secs(1), turn_away(stream)).await;
                drop(place);
            });
        }
    }

    fn connect(&self, stream: Stream, place: OwnedSemaphorePermit, spare: Option<Spare>) {
        let serving = Serving {
            spare,
            builder: self.builder.clone(),
            router: self.router.clone(),
            bounds: self.bounds.clone(),
            memory: self.memory.clone(),
            stopping: self.stopping.child_token(),
            killed: self.killed.child_token(),
            renewed: self.door.tls().map(NodeTls::changes),
        };
        if self.door.is_plain() {
            let guest = self.door.guest(stream);
            self.tasks.spawn(async move {
                serving.serve(guest).await;
                drop(place);
            });
            return;
        }
        let door = self.door.clone();
        self.tasks.spawn(async move {
            let stopping = serving.stopping.clone();
            let admitting = tokio::time::timeout(serving.bounds.header_timeout, door.admit(stream));
            let admitted = tokio::select! {
                admitted = admitting => admitted,
                () = stopping.cancelled() => return,
            };
            if let Ok(Some(guest)) = admitted {
                serving.serve(guest).await;
            }
            drop(place);
        });
    }
}

/// What one connection needs to be served.
struct Serving {
    spare: Option<Spare>,
    builder: Builder<TokioExecutor>,
    router: Router,
    bounds: Bounds,
    memory: MemoryBudget,
    stopping: CancellationToken,
    killed: CancellationToken,
    renewed: Option<watch::Receiver<Arc<Material>>>,
}

impl Serving {
    async fn serve(mut self, guest: Guest) {
        let (upgrade, killed) = (Upgrade::new(self.stopping.clone()), self.killed.clone());
        let (renewed, not_after) = (self.renewed.take(), guest.not_after);
        Box::pin(self.serve_http(guest, upgrade.clone())).await;
        killed
            .run_until_cancelled(upgrade.run(tls::ended(renewed, not_after)))
            .await;
    }

    async fn serve_http(self, guest: Guest, upgrade: Upgrade) {
        let Guest {
            stream,
            caller,
            arrival,
            pass,
            not_after: _,
        } = guest;
        let activity = Arc::new(Activity::new());
        let watched = Watched {
            stream: self
                .memory
                .reclaimable(stream)
                .unless(Arc::clone(&activity.is_from_node)),
            activity: Arc::clone(&activity),
        };
        let service = Requests {
            router: self.router,
            spare: self.spare,
            activity: Arc::clone(&activity),
            caller,
            arrival: Arc::new(arrival),
            upgrade,
            body_timeout: self.bounds.body_timeout,
        };
        let connection = self
            .builder
            .serve_connection_with_upgrades(
                TokioIo::new(super::quotes::Escaping::new(watched)),
                service,
            )
            .into_owned();
        tokio::pin!(connection);
        let bounds = self.bounds;
        let mut tick = tokio::time::interval(bounds.tick());
        let mut renewed = pass.as_ref().map(|pass| pass.tls().changes());
        let mut killed = when_woken(self.killed.cancelled());
        let mut stopping = when_woken(self.stopping.cancelled());
        let mut is_ending = false;
        loop {
            tokio::select! {
                biased;
                result = connection.as_mut() => {
                    if let Err(error) = result {
                        tracing::debug!(error, "connection was interrupted");
                    }
                    return;
                }
                () = &mut killed => return,
                () = &mut stopping, if !is_ending => {
                    is_ending = true;
                    connection.as_mut().graceful_shutdown();
                }
                () = changed(&mut renewed) => {
                    // What is under way ends here; what comes next comes by our new certificate.
                    is_ending = true;
                    connection.as_mut().graceful_shutdown();
                    if pass.as_ref().is_some_and(|pass| !pass.is_good()) {
                        return;
                    }
                }
                _ = when_woken(tick.tick()) => {
                    if pass.as_ref().is_some_and(Pass::is_over) {
                        return;
                    }
                    if activity.is_overdue(bounds.header_timeout, bounds.idle_timeout) {
                        if is_ending {
                            return;
                        }
                        is_ending = true;
                        connection.as_mut().graceful_shutdown();
                    }
                }
            }
        }
    }
}

/// Ends when there are other certificates; never without any.
async fn changed(renewed: &mut Option<watch::Receiver<Arc<Material>>>) {
    let changed = match renewed {
        Some(renewed) => renewed.changed().await,
        None => std::future::pending().await,
    };
    if changed.is_err() {
        std::future::pending::<()>().await;
    }
}

/// The requests of one connection, on their way to the router.
struct Requests {
    spare: Option<Spare>,
    router: Router,
    activity: Arc<Activity>,
    caller: Option<Caller>,
    arrival: Arc<atoll_node_access::Arrival>,
    upgrade: Upgrade,
    body_timeout: Duration,
}

impl hyper::service::Service<http::Request<Incoming>> for Requests {
    type Response = axum::response::Response;
    type Error = Infallible;
    type Future = RouteFuture<Infallible>;

    fn call(&self, request: http::Request<Incoming>) -> Self::Future {
        let under_way = self.activity.begin(request.version());
        // Nodes speak by streams that end when either side has enough.
        let mut request = if request.uri().path().starts_with(INTERNAL) {
            request.map(|body| super::receipts::reporting(body, &self.activity))
        } else {
            unread::read_to_end(request, Some(&under_way), self.body_timeout)
        };
        request.extensions_mut().insert(under_way);
        if request.headers().contains_key(http::header::UPGRADE) {
            request.extensions_mut().insert(self.upgrade.clone());
        }
        if let Some(spare) = self.spare {
            request.extensions_mut().insert(spare);
        }
        request.extensions_mut().insert(Arc::clone(&self.arrival));
        if let Some(caller) = &self.caller {
            request.extensions_mut().insert(caller.clone());
        }
        self.router.clone().call(request)
    }
}

/// One request to a node that is still starting. As later on, its body is read to the end and no cache keeps the answer.
///
/// # Errors
/// For an `EventSource` of another origin. It reconnects after a broken request, but not after a response without CORS headers.
pub async fn answer_while_starting(
    mut router: Router,
    request: http::Request<Incoming>,
) -> io::Result<axum::response::Response> {
    let is_event_source = crate::event_source::subscribes(&request);
    if is_event_source && request.headers().contains_key(http::header::ORIGIN) {
        return Err(io::ErrorKind::ConnectionAborted.into());
    }
    let Ok(mut response) = router
        .call(unread::read_to_end(request, None, BODY_TIMEOUT))
        .await;
    if is_event_source {
        crate::event_source::invite_retry(&mut response);
    }
    Ok(super::sending::send(response, None, ()))
}

fn is_of_the_client(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::ConnectionRefused
            | io::ErrorKind::ConnectionAborted
            | io::ErrorKind::ConnectionReset
    )
}

/// Tells a client that there are too many. An `EventSource` gets no response, so that it reconnects.
async fn turn_away(mut stream: Stream) -> io::Result<()> {
    const BODY: &str = r#"{"type":"urn:atoll:problem:Overloaded","title":"The node is busy","status":503,"detail":"the node has reached its connection limit; try again later","reason":"Overloaded","retryAfter":1}"#;
    let answer = format!(
        "HTTP/1.1 503 Service Unavailable\r\ncontent-type: application/problem+json\r\nretry-after: 1\r\n\
         cache-control: no-store\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{BODY}",
        BODY.len()
    );
    let mut head = [0; 4096];
    let read = tokio::time::timeout(Duration::from_millis(500), stream.read(&mut head)).await;
    let length = read.unwrap_or(Ok(0))?;
    if !String::from_utf8_lossy(&head[..length]).contains(crate::event_source::MEDIA_TYPE) {
        stream.write_all(answer.as_bytes()).await?;
    }
    stream.shutdown().await?;
    // What it sends is read, or the system would take the answer back.
    while stream.read(&mut head).await? > 0 {}
    Ok(())
}
