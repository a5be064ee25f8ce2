//! Calls to other nodes, over HTTP/2 connections that are kept and reopened as needed.
//!
//! A node of another region gets a second connection for large requests, so that probes and small writes never queue behind them.

mod transfer;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use futures_util::{TryStream, TryStreamExt};
use http::header::{HeaderValue, USER_AGENT};
use http::{HeaderMap, Method, Request, StatusCode, Uri};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Full, StreamBody};
use hyper::body::{Frame, Incoming};
use hyper_util::client::legacy::Client;
use hyper_util::rt::{TokioExecutor, TokioTimer};

pub use self::transfer::Transfer;
use crate::body;
use crate::dialer::{Connector, Dialer};
use crate::error::{ClientError, too_slow};
use crate::progress;
use crate::resend::Resends;
use crate::tls::{Material, Protocols};
use crate::wide_area::{self, Liveness, PingTimer};

/// Pings notice a node that is gone while calls are under way.
const PING_INTERVAL: Duration = Duration::from_secs(2);
const PING_TIMEOUT: Duration = Duration::from_secs(2);
/// What comes of one answer before it is read, and of all that a connection takes at once: one that nobody reads holds
/// up no other.
const ANSWER_WINDOW_BYTES: u32 = 512 << 10;
const WINDOW_BYTES: u32 = 512 * ANSWER_WINDOW_BYTES;
/// Most that is taken of an answer that is read whole: nodes say little to each other, but for the replies to Redis' writes.
const ANSWER_BYTES_MAX: usize = atoll_core::types::mixed::Batch::REPLIES_BYTES_MAX + (1 << 20);
/// Longer requests to another region use the second connection.
const SMALL_REQUEST_BYTES: usize = 16 << 10;

type BoxError = Box<dyn std::error::Error + Send + Sync>;
type Body = UnsyncBoxBody<Bytes, BoxError>;

/// Calls other nodes. Clones share connections.
#[derive(Clone, Debug)]
pub struct NodeClient {
    connector: Connector,
    window_bytes: u32,
    /// Connections are kept as long as the credentials that they were made with.
    pool: Arc<Mutex<Pool>>,
}

#[derive(Debug, Default)]
struct Pool {
    made_with: Option<Arc<Material>>,
    /// By address, and by whether requests are large. Within a region, one channel serves all.
    channels: BTreeMap<Option<(String, bool)>, Channel>,
}

#[derive(Clone, Debug)]
struct Channel {
    http: Arc<Client<Connector, Body>>,
    liveness: Option<Arc<Liveness>>,
}

/// What another node answered: its body is still to come.
#[derive(Debug)]
pub struct NodeAnswer {
    /// The status.
    pub status: StatusCode,
    /// The headers.
    pub headers: HeaderMap,
    body: Incoming,
    address: String,
}

/// What is sent: what is whole can be sent again.
enum Outgoing {
    Whole(Bytes),
    Made(Body),
}

impl Outgoing {
    /// The body to send now, and what is left for a second time.
    fn take(self) -> (Body, Option<Outgoing>) {
        match self {
            Outgoing::Whole(bytes) => {
                let body = Full::new(bytes.clone()).map_err(|never| match never {});
                (body.boxed_unsync(), Some(Outgoing::Whole(bytes)))
            }
            Outgoing::Made(body) => (body, None),
        }
    }
}

impl NodeClient {
    /// Calls over `dialer` that give up connecting after `connect_timeout`.
    #[must_use]
    pub fn new(dialer: impl Into<Dialer>, connect_timeout: Duration) -> NodeClient {
        let connector = Connector {
            dialer: dialer.into(),
            protocols: Protocols::Http2,
            connect_timeout,
        };
        NodeClient {
            connector,
            window_bytes: ANSWER_WINDOW_BYTES,
            pool: Arc::default(),
        }
    }

    /// A client with separate connections, on which this much of a response may be in flight or unread.
    #[doc(hidden)]
    #[must_use]
    pub fn with_window(self, window_bytes: u32) -> NodeClient {
        NodeClient {
            connector: self.connector,
            window_bytes: window_bytes.min(WINDOW_BYTES),
            pool: Arc::default(),
        }
    }

    /// The pool to call by. Once there are other credentials it is a new one; calls under way end on the old.
    fn channel(&self, address: &str, request_bytes: usize) -> Channel {
        let mut pool = self.pool.lock().unwrap_or_else(PoisonError::into_inner);
        let now = self.connector.dialer.material();
        let is_same = match (&pool.made_with, &now) {
            (Some(then), Some(now)) => Arc::ptr_eq(then, now),
            (None, None) => true,
            _ => false,
        };
        if !is_same {
            *pool = Pool {
                made_with: now,
                channels: BTreeMap::new(),
            };
        }
        let is_wide_area = self.connector.dialer.liveness.is_some();
        let key = is_wide_area.then(|| (address.to_owned(), request_bytes > SMALL_REQUEST_BYTES));
        let open = || Channel::new(self.connector.clone(), self.window_bytes);
        pool.channels.entry(key).or_insert_with(open).clone()
    }

    /// Posts `body` to `path` of the node at `address` (`http://host:port`, or `https`), and reads the whole answer.
    /// `timeout` limits the time without progress.
    ///
    /// # Errors
    /// [`ClientError`]; a status other than 200 is [`ClientError::Refused`] or [`ClientError::Unexpected`].
    pub async fn call(
        &self,
        address: &str,
        path: &str,
        headers: HeaderMap,
        body: Bytes,
        timeout: Duration,
    ) -> Result<Bytes, ClientError> {
        self.exchange(Method::POST, address, path, headers, body, timeout)
            .await
    }

    /// Reads what `path` of the node at `address` answers.
    ///
    /// # Errors
    /// As [`NodeClient::call`].
    pub async fn fetch(
        &self,
        address: &str,
        path: &str,
        timeout: Duration,
    ) -> Result<Bytes, ClientError> {
        let headers =
            HeaderMap::from_iter([(USER_AGENT, HeaderValue::from_static(crate::NODE_AGENT))]);
        self.exchange(Method::GET, address, path, headers, Bytes::new(), timeout)
            .await
    }

    async fn exchange(
        &self,
        method: Method,
        address: &str,
        path: &str,
        headers: HeaderMap,
        body: Bytes,
        timeout: Duration,
    ) -> Result<Bytes, ClientError> {
        let whole = progress::timeout(timeout, async {
            let mut transfer = self.transfer(method, address, path, headers, body).await?;
            let body = transfer.read_to_end(ANSWER_BYTES_MAX).await?;
            successful(transfer.status(), body, address)
        });
        whole.await.map_err(|_| too_slow(address, timeout))?
    }

    /// Posts a body that is made while it is sent; the answer comes within `timeout`.
    ///
    /// # Errors
    /// As [`NodeClient::call`].
    pub async fn upload<S>(
        &self,
        address: &str,
        path: &str,
        headers: HeaderMap,
        body: S,
        timeout: Duration,
    ) -> Result<Bytes, ClientError>
    where
        S: TryStream<Ok = Bytes> + Send + 'static,
        S::Error: Into<BoxError>,
    {
        self.stream(address, path, headers, body, timeout)
            .await?
            .good()
            .await
    }

    /// Posts a body that goes on while the answer is read. Any status is an answer, whose head comes within `timeout`.
    ///
    /// # Errors
    /// [`ClientError`] when there is no answer.
    pub async fn stream<S>(
        &self,
        address: &str,
        path: &str,
        headers: HeaderMap,
        body: S,
        timeout: Duration,
    ) -> Result<NodeAnswer, ClientError>
    where
        S: TryStream<Ok = Bytes> + Send + 'static,
        S::Error: Into<BoxError>,
    {
        let frames = body.map_ok(Frame::data).map_err(Into::into);
        let body = Outgoing::Made(StreamBody::new(frames).boxed_unsync());
        self.send(Method::POST, address, path, headers, body, timeout)
            .await
    }

    /// Hands a request on as it is; any status is an answer, whose head comes within `timeout`.
    ///
    /// # Errors
    /// [`ClientError`] when there is no answer. [`ClientError::is_unsent`] tells whether it may have had an
    /// effect.
    pub async fn hand_on(
        &self,
        method: Method,
        address: &str,
        path_and_query: &str,
        mut headers: HeaderMap,
        body: Bytes,
        timeout: Duration,
    ) -> Result<NodeAnswer, ClientError> {
        // The leader reads the caller's release from this header, and must not see this node's release there.
        headers
            .entry(USER_AGENT)
            .or_insert(HeaderValue::from_static("unknown"));
        self.send(
            method,
            address,
            path_and_query,
            headers,
            Outgoing::Whole(body),
            timeout,
        )
        .await
    }

    async fn send(
        &self,
        method: Method,
        address: &str,
        path: &str,
        headers: HeaderMap,
        body: Outgoing,
        timeout: Duration,
    ) -> Result<NodeAnswer, ClientError> {
        let (uri, channel) = (self.uri(address, path)?, self.channel(address, 0));
        let sent = tokio::time::timeout(timeout, channel.send(method, address, uri, headers, body));
        sent.await.map_err(|_| too_slow(address, timeout))?
    }

    fn uri(&self, address: &str, path: &str) -> Result<Uri, ClientError> {
        let uri = place(address, path).ok_or_else(|| ClientError::InvalidServer {
            server: address.to_owned(),
        })?;
        let checked = self.connector.dialer.check(uri.scheme_str());
        checked.map_err(|wrong| ClientError::wrong_scheme(address, wrong))?;
        Ok(uri)
    }
}

impl Channel {
    fn new(mut connector: Connector, window_bytes: u32) -> Channel {
        let mut builder = Client::builder(TokioExecutor::new());
        builder
            .timer(TokioTimer::new())
            .pool_timer(TokioTimer::new())
            .http2_only(true)
            .http2_initial_stream_window_size(window_bytes)
            .http2_initial_connection_window_size(WINDOW_BYTES)
            .http2_keep_alive_interval(PING_INTERVAL)
            .http2_keep_alive_timeout(PING_TIMEOUT);
        if let Some(liveness) = &mut connector.dialer.liveness {
            // Bytes on another connection say nothing about this one.
            *liveness = Liveness::new(Arc::clone(&liveness.path));
            builder
                .timer(PingTimer(Arc::clone(liveness)))
                .http2_keep_alive_interval(wide_area::PING_INTERVAL);
        }
        Channel {
            liveness: connector.dialer.liveness.clone(),
            http: Arc::new(builder.build(connector)),
        }
    }

    async fn send(
        &self,
        method: Method,
        address: &str,
        uri: Uri,
        headers: HeaderMap,
        mut body: Outgoing,
    ) -> Result<NodeAnswer, ClientError> {
        let mut resends = Resends::default();
        let sent = loop {
            let (now, later) = body.take();
            let mut request = Request::new(now);
            *request.method_mut() = method.clone();
            *request.uri_mut() = uri.clone();
            *request.headers_mut() = headers.clone();
            let us = HeaderValue::from_static(crate::USER_AGENT);
            request.headers_mut().entry(USER_AGENT).or_insert(us);
            match (self.http.request(request).await, later) {
                (Err(error), Some(later)) if resends.allow(&error) => body = later,
                (sent, _) => break sent,
            }
        };
        let response = sent.map_err(|error| ClientError::from_call(&error, address))?;
        let (head, body) = response.into_parts();
        Ok(NodeAnswer {
            status: head.status,
            headers: head.headers,
            body,
            address: address.to_owned(),
        })
    }
}

/// `path_and_query` of the node at `address`.
fn place(address: &str, path_and_query: &str) -> Option<Uri> {
    let address: Uri = address.parse().ok()?;
    Uri::builder()
        .scheme(address.scheme_str()?)
        .authority(address.authority()?.clone())
        .path_and_query(path_and_query)
        .build()
        .ok()
}

impl NodeAnswer {
    /// The body as it comes.
    ///
    /// # Errors
    /// [`ClientError::Broken`] or the like when it ends too early.
    pub async fn next(&mut self) -> Option<Result<Bytes, ClientError>> {
        loop {
            match self.body.frame().await? {
                Ok(frame) => {
                    if let Ok(bytes) = frame.into_data() {
                        return Some(Ok(bytes));
                    }
                }
                Err(error) => return Some(Err(ClientError::from_body(&error, &self.address))),
            }
        }
    }

    async fn good(self) -> Result<Bytes, ClientError> {
        let NodeAnswer {
            status,
            headers: _,
            body,
            address,
        } = self;
        let body = body::whole(body, ANSWER_BYTES_MAX, &address).await?;
        successful(status, body, &address)
    }
}

fn successful(status: StatusCode, body: Bytes, address: &str) -> Result<Bytes, ClientError> {
    if status == StatusCode::OK {
        return Ok(body);
    }
    Err(
        match serde_json::from_slice::<atoll_api::http::Problem>(&body) {
            Ok(problem) => ClientError::Refused(Box::new(problem)),
            Err(_) => ClientError::Unexpected {
                server: address.to_owned(),
                status: status.as_u16(),
                detail: String::from_utf8_lossy(&body).chars().take(200).collect(),
            },
        },
    )
}
