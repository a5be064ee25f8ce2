//! A call that reports its [`progress`], from the request's first byte to the response's last.

use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::Context;
use std::time::Duration;

use bytes::{Buf as _, Bytes, BytesMut};
use http::{HeaderMap, HeaderValue, Method, Request, StatusCode, Uri};
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::{Channel, NodeAnswer, NodeClient, Outgoing};
use crate::error::ClientError;
use crate::progress::{self, Sampler};
use crate::wide_area::Liveness;

/// Shorter than the server's ping interval, because a ping would wait behind the response.
const STILL_READING_INTERVAL: Duration = Duration::from_secs(10);

/// A response whose body is still to come. Nothing here has a deadline: use [`progress::timeout`].
#[derive(Debug)]
pub struct Transfer {
    response: NodeAnswer,
    /// The part of the body that has been read ahead.
    unread: Bytes,
    watch: Option<Watch>,
}

impl NodeClient {
    /// Sends a request, and waits for the status of the response.
    ///
    /// # Errors
    /// [`ClientError`] when there is no response.
    #[doc(hidden)]
    pub async fn transfer(
        &self,
        method: Method,
        address: &str,
        path: &str,
        mut headers: HeaderMap,
        body: Bytes,
    ) -> Result<Transfer, ClientError> {
        let uri = self.uri(address, path)?;
        if path.starts_with("/internal/") {
            let receipts = HeaderValue::from_static(progress::ACCEPTS_RECEIPTS);
            headers.insert(progress::HEADER, receipts);
        }
        let channel = self.channel(address, body.len());
        let mut watch = Watch::start(&channel, &uri);
        let sent = pin!(channel.send(method, address, uri, headers, Outgoing::Whole(body)));
        let response = watched(&mut watch, sent).await?;
        if let Some(watch) = &watch {
            let mut signs = watch.liveness.signs();
            signs.last_responded = signs.last_responded.max(watch.number);
        }
        let mut transfer = Transfer {
            response,
            unread: Bytes::new(),
            watch,
        };
        if transfer.status() == progress::DEFERRED {
            transfer.response.status = transfer.deferred_status().await?;
        }
        if let Some(watch) = &mut transfer.watch {
            watch.reading_since = Some(Instant::now());
        }
        Ok(transfer)
    }
}

impl Transfer {
    /// The status of the response.
    #[must_use]
    pub fn status(&self) -> StatusCode {
        self.response.status
    }

    /// The next part of the body. Cancel-safe.
    pub async fn next(&mut self) -> Option<Result<Bytes, ClientError>> {
        if !self.unread.is_empty() {
            return Some(Ok(std::mem::take(&mut self.unread)));
        }
        let next = pin!(self.response.next());
        watched(&mut self.watch, next).await
    }

    /// The rest of the body.
    ///
    /// # Errors
    /// [`ClientError`] when the body is truncated, or longer than `bytes_max`.
    pub async fn read_to_end(&mut self, bytes_max: usize) -> Result<Bytes, ClientError> {
        let mut body = BytesMut::new();
        while let Some(part) = self.next().await {
            body.extend_from_slice(&part?);
            if body.len() > bytes_max {
                let server = self.response.address.clone();
                return Err(ClientError::TooLong { server, bytes_max });
            }
        }
        Ok(body.freeze())
    }

    async fn deferred_status(&mut self) -> Result<StatusCode, ClientError> {
        let mut digits = Vec::new();
        while digits.len() < 3 {
            let Some(part) = self.next().await else { break };
            self.unread = part?;
            match self.unread.try_get_u8() {
                Ok(progress::RECEIPT) => {
                    progress::report();
                    // Later calls may be queued behind this request.
                    if let Some(watch) = &self.watch {
                        watch.liveness.signs().received_bytes += progress::PROGRESS_BYTES;
                    }
                }
                Ok(digit) => digits.push(digit),
                Err(_) => {}
            }
        }
        StatusCode::from_bytes(&digits).map_err(|_| ClientError::Broken {
            server: self.response.address.clone(),
            cause: "the response has no status".to_owned(),
        })
    }
}

/// Derives one call's progress from the bytes that arrive on its connection.
#[derive(Debug)]
struct Watch {
    liveness: Arc<Liveness>,
    number: u64,
    sampler: Sampler,
    /// The call cannot be late before this time.
    queued_until: Instant,
    /// When the body started, or the server was last told that it is still arriving.
    reading_since: Option<Instant>,
    channel: Channel,
    uri: Uri,
    notices: JoinSet<()>,
}

impl Watch {
    /// `None` within a region.
    fn start(channel: &Channel, uri: &Uri) -> Option<Watch> {
        let liveness = channel.liveness.as_ref()?;
        let queued_until = Instant::now() + liveness.path.allowance();
        let mut signs = liveness.signs();
        signs.last_started += 1;
        Some(Watch {
            liveness: Arc::clone(liveness),
            number: signs.last_started,
            sampler: Sampler::new(signs.received_bytes),
            queued_until,
            reading_since: None,
            channel: channel.clone(),
            uri: uri.clone(),
            notices: JoinSet::new(),
        })
    }

    fn sample(&mut self, context: &mut Context<'_>) {
        let signs = self.liveness.signs();
        // If a later call has its response, this call waits for the server and not for the network.
        let is_overtaken = self.reading_since.is_none() && signs.last_responded > self.number;
        let is_moving = self.sampler.has_advanced(context, signs.received_bytes);
        drop(signs);
        if !is_overtaken && (is_moving || Instant::now() < self.queued_until) {
            progress::report();
        }
        let is_due = |since: Instant| since.elapsed() >= STILL_READING_INTERVAL;
        if is_moving && self.reading_since.is_some_and(is_due) {
            self.notify_server();
        }
    }

    /// The server cannot see its socket buffer drain, and would close the connection as dead or idle.
    fn notify_server(&mut self) {
        self.reading_since = Some(Instant::now());
        let mut request = Request::new(Outgoing::Whole(Bytes::new()).take().0);
        *request.method_mut() = Method::HEAD;
        request.uri_mut().clone_from(&self.uri);
        let reading = HeaderValue::from_static(progress::STILL_READING);
        request.headers_mut().insert(progress::HEADER, reading);
        let response = self.channel.http.request(request);
        while self.notices.try_join_next().is_some() {}
        self.notices.spawn(async move { drop(response.await) });
    }
}

async fn watched<F: Future>(watch: &mut Option<Watch>, mut future: Pin<&mut F>) -> F::Output {
    poll_fn(|context| {
        if let Some(watch) = watch.as_mut() {
            watch.sample(context);
        }
        future.as_mut().poll(context)
    })
    .await
}
