//! What a node answers before it has a region: whether it lives, and to the region's other nodes who it is. Everything
//! else it cannot know yet, and says so: what is absent here may be there.

use std::pin::pin;
use std::time::Duration;

use axum::extract::State;
use axum::response::Response;
use axum::routing::get;
use axum::{Extension, Json, Router};
use futures_util::future::{self, BoxFuture, Either};
use http::{StatusCode, Uri};
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto::Builder;
use tokio::task::JoinSet;
use tokio_util::task::AbortOnDropHandle;

use atoll_api::http::{Health, Problem, Progress, Readiness, Reason};

use atoll_api::openapi::Matter;
use atoll_node_access::{Caller, Door};
use atoll_node_host::surroundings::Listener;
use atoll_node_host::tls::NodeTls;
use atoll_node_http::{Refused, answer_while_starting};
use atoll_node_region::introduction::{Introduction, PATH};

const ADMIT_WITHIN: Duration = Duration::from_secs(2);
/// During a shorter replay, clients wait instead of being rejected.
const QUIET_REPLAY: Duration = Duration::from_secs(1);
/// Pause after the system refused to give a connection.
const ACCEPT_PAUSE: Duration = Duration::from_millis(200);

/// Where a node can be asked before it has a region.
pub(crate) struct Entrances<'a> {
    /// Where only clients come, if there is such a listener: they are told that the node is not ready.
    pub(crate) clients: Option<(&'a Listener, &'a Door)>,
    /// Where nodes come: they are told who this one is.
    pub(crate) nodes: (&'a Listener, &'a Door),
}

impl Entrances<'_> {
    /// Tells other nodes who this one is, for as long as the future lives.
    pub(super) async fn introduce(&self, introduction: Introduction) {
        self.answer(introducing(introduction)).await;
    }

    /// Answers on connections that end when the future is dropped: the node proper takes over.
    async fn answer(&self, among_nodes: Router) {
        self.answer_with(among_nodes, without_region()).await;
    }

    /// Rejects all requests but probes with `detail`, for as long as the future lives.
    pub(crate) async fn report(&self, detail: String) {
        let reject = move |uri: Uri| {
            std::future::ready(Refused::new(Reason::NoLeader, detail.clone()).whole(uri.path()))
        };
        let router = without_region().fallback(reject);
        self.answer_with(router.clone(), router).await;
    }

    async fn answer_with(&self, among_nodes: Router, for_clients: Router) {
        let (listener, door) = self.nodes;
        let nodes = answer(listener, door, among_nodes);
        match self.clients {
            Some((listener, door)) => {
                tokio::join!(nodes, answer(listener, door, for_clients));
            }
            None => nodes.await,
        }
    }

    /// Answers probes while the log is replayed. That needs a task of its own, because apply blocks the task that calls it.
    pub(crate) async fn answer_during<T: Send + 'static>(
        &self,
        replay: BoxFuture<'static, Result<T, String>>,
    ) -> Result<T, String> {
        let mut task = AbortOnDropHandle::new(tokio::spawn(replay));
        let early = tokio::time::timeout(QUIET_REPLAY, &mut task).await;
        let joined = match early {
            Ok(joined) => joined,
            Err(_) => self.turn_away_until(task).await,
        };
        joined.map_err(|error| error.to_string())?
    }

    /// Waits for something before this node serves, and tells who asks meanwhile that it is not ready: other regions
    /// that start at the same time may wait for its answer.
    pub(crate) async fn turn_away_until<T>(&self, done: impl Future<Output = T>) -> T {
        match future::select(pin!(done), pin!(self.answer(without_region()))).await {
            Either::Left((done, _)) => done,
            Either::Right(((), done)) => done.await,
        }
    }
}

/// What other nodes of the region are told.
fn introducing(introduction: Introduction) -> Router {
    without_region().route(PATH, get(introduce_to).with_state(introduction))
}

fn without_region() -> Router {
    Router::new()
        .route("/healthz", get(async || Json(Health { alive: true })))
        .route("/readyz", get(not_ready))
        .route(
            &atoll_node_region::founding::starting_path(),
            get(async || ()),
        )
        .fallback(not_known_yet)
}

/// Not a 404: that would say that a key is absent.
async fn not_known_yet(uri: Uri) -> Response {
    let detail = "this node is starting and has not found its region's data yet; try again, or use another node";
    Refused::new(Reason::NoLeader, detail).whole(uri.path())
}

/// A certificate of another region or store is told nothing.
async fn introduce_to(
    State(me): State<Introduction>,
    caller: Option<Extension<Caller>>,
    belonging: Option<Extension<NodeTls>>,
) -> Result<Json<Introduction>, (StatusCode, Json<Box<Problem>>)> {
    if let (Some(Extension(caller)), Some(Extension(tls))) = (caller, belonging) {
        let may = caller.may(Matter::Region, &tls.belonging());
        may.map_err(|denied| {
            denied.note(&caller, &tls);
            (StatusCode::FORBIDDEN, Json(Refused::from(denied).0))
        })?;
    }
    Ok(Json(me))
}

async fn answer(listener: &Listener, door: &Door, router: Router) {
    let mut connections = JoinSet::new();
    loop {
        let Ok(stream) = listener.accept().await else {
            tokio::time::sleep(ACCEPT_PAUSE).await;
            continue;
        };
        while connections.try_join_next().is_some() {}
        let (door, router) = (door.clone(), router.clone());
        connections.spawn(async move {
            let admitted = tokio::time::timeout(ADMIT_WITHIN, door.admit(stream)).await;
            let Ok(Some(guest)) = admitted else {
                return;
            };
            let mut router = router;
            if let (Some(caller), Some(tls)) = (guest.caller, door.tls()) {
                router = router
                    .layer(Extension(caller))
                    .layer(Extension(tls.clone()));
            }
            let builder = Builder::new(TokioExecutor::new());
            let service = service_fn(move |request| answer_while_starting(router.clone(), request));
            let _ = builder
                .serve_connection(TokioIo::new(guest.stream), service)
                .await;
        });
    }
}

async fn not_ready() -> (StatusCode, Json<Readiness>) {
    let readiness = Readiness {
        ready: false,
        progress: Progress::Starting,
        join: None,
        writes_stopped: None,
    };
    (StatusCode::SERVICE_UNAVAILABLE, Json(readiness))
}

#[cfg(test)]
mod tests {
    use std::io::{Read as _, Write as _};
    use std::net::TcpStream;

    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn a_node_is_alive_and_not_ready_while_its_replay_blocks() {
        let socket = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = socket.local_addr().unwrap();
        let (listener, door) = (
            Listener::Tcp(socket),
            Door::Open {
                takes_region_nodes: true,
            },
        );
        let entrances = Entrances {
            clients: None,
            nodes: (&listener, &door),
        };
        let probe = move |(path, headers): (&str, &str)| -> String {
            let (mut stream, mut status) = (TcpStream::connect(address).unwrap(), String::new());
            stream
                .set_read_timeout(Some(Duration::from_secs(60)))
                .unwrap();
            let request = format!("GET {path} HTTP/1.1\r\nhost: {address}\r\n{headers}\r\n");
            stream.write_all(request.as_bytes()).unwrap();
            stream.take(12).read_to_string(&mut status).unwrap();
            status
        };
        let replay: BoxFuture<'static, Result<[String; 4], String>> = Box::pin(async move {
            let requests = [
                ("/healthz", ""),
                ("/readyz", ""),
                ("/v1/changes", "accept: text/event-stream\r\n"),
                (
                    "/v1/changes",
                    "accept: text/event-stream\r\norigin: http://page.test\r\n",
                ),
            ];
            Ok(tokio::task::block_in_place(|| requests.map(probe)))
        });
        let statuses = Box::pin(entrances.answer_during(replay)).await.unwrap();
        // The last two let an `EventSource` reconnect.
        assert_eq!(
            statuses,
            ["HTTP/1.1 200", "HTTP/1.1 503", "HTTP/1.1 200", ""]
        );
    }
}
