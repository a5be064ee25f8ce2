//! The change feed with all options, and subscriptions: a snapshot and then its changes, across reconnections and regions.

use std::sync::Arc;
use std::time::Duration;

use atoll_api::http::{FeedEvent, FeedLine, FeedQuery};
use http::Method;

use crate::client::Client;
use crate::data::Changes;
use crate::error::ClientError;
use crate::request::Request;

/// Four missed heartbeats.
const STALLED_AFTER: Duration = Duration::from_secs(20);
const RECONNECT_PAUSE: Duration = Duration::from_millis(100);

/// A feed that resumes after its last line when a connection fails. See [`Client::subscribe`].
#[derive(Debug)]
pub struct Subscription {
    /// The one in use comes first.
    clients: Vec<Client>,
    /// `since` is the cursor of the last line.
    query: FeedQuery,
    lines: Option<Changes<FeedLine>>,
    is_complete: bool,
}

impl Client {
    /// One response of the change feed.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn feed(&self, query: &FeedQuery) -> Result<Changes<FeedLine>, ClientError> {
        let request = Request::new(Method::GET, self.address(&["v1", "changes"])?)
            .query("since", query.since.as_deref())
            .query("collection", query.collection.as_deref())
            .query(
                "prefix",
                Some(query.prefix.as_str()).filter(|prefix| !prefix.is_empty()),
            )
            .query(
                "limit",
                query.limit.map(|limit| limit.to_string()).as_deref(),
            )
            .query("follow", query.follow.then_some("true"))
            .query("values", query.values.then_some("true"))
            .query("writes", query.writes.then_some("true"))
            .query("snapshot", query.snapshot.then_some("true"));
        self.lines(request).await
    }

    /// A snapshot of `query.collection` and then its changes, without a gap.
    ///
    /// A consumer that applies each [`FeedEvent`] converges to the collection. To resume in a later process, store each line's cursor
    /// atomically with its effect, and pass the cursor as `since`. `limit` applies to each request.
    #[must_use]
    pub fn subscribe(&self, mut query: FeedQuery) -> Subscription {
        query.snapshot = true;
        Subscription {
            clients: vec![self.clone()],
            query,
            lines: None,
            is_complete: false,
        }
    }
}

impl Subscription {
    /// Adds a client to fail over to.
    #[must_use]
    pub fn with_fallback(mut self, client: Client) -> Subscription {
        self.clients.push(client);
        self
    }

    /// The server in use.
    #[must_use]
    pub fn server(&self) -> &str {
        self.clients[0].server()
    }

    /// Continues at the fallback with this [`Client::server`], if there is one.
    pub fn move_to(&mut self, server: &str) {
        if let Some(index) = self
            .clients
            .iter()
            .position(|client| client.server() == server)
        {
            self.disconnect();
            self.clients.rotate_left(index);
        }
    }

    /// The next line. Without `follow`, `None` comes after [`FeedEvent::CaughtUp`]. Cancel-safe.
    ///
    /// # Errors
    /// When every server has failed. The error is a temporary one if any server had such an error. Another call tries again.
    pub async fn next(&mut self) -> Option<Result<FeedLine, ClientError>> {
        if self.is_complete {
            return None;
        }
        let servers: usize = self.clients.iter().map(|client| client.servers.len()).sum();
        let mut failure: Option<ClientError> = None;
        for _ in 0..=servers {
            let was_connected = self.lines.is_some();
            let error = match self.receive().await {
                Ok(line) => {
                    self.query.since = Some(line.cursor.clone());
                    self.is_complete =
                        !self.query.follow && line.event == Some(FeedEvent::CaughtUp);
                    return Some(Ok(line));
                }
                Err(error) => error,
            };
            self.disconnect();
            // Healthy servers and proxies also close connections, so a closed one gets a second chance.
            if !was_connected || matches!(error, ClientError::Timeout { .. }) {
                let servers = &self.clients[0].servers;
                servers.leave(servers.preferred());
                self.clients.rotate_left(1);
            }
            if !was_connected {
                failure = failure.filter(ClientError::is_passing).or(Some(error));
            }
            tokio::time::sleep(RECONNECT_PAUSE).await;
        }
        failure.map(Err)
    }

    fn disconnect(&mut self) {
        if self.lines.take().is_some() {
            // The cursor replaces the session, which would wait for the writes of a failed region.
            for client in &mut self.clients {
                client.sessions = Arc::default();
            }
        }
    }

    async fn receive(&mut self) -> Result<FeedLine, ClientError> {
        let client = &self.clients[0];
        if self.lines.is_none() {
            let opened =
                tokio::time::timeout(STALLED_AFTER, Box::pin(client.feed(&self.query))).await;
            let mut lines = opened.map_err(|_| ClientError::Timeout {
                server: client.server().to_owned(),
                timeout: STALLED_AFTER,
            })??;
            lines.stalled_after = Some(STALLED_AFTER);
            // Pins `now`, in case the connection fails before the first line.
            if let Some(start) = lines.start_cursor() {
                self.query.since = Some(start);
            }
            self.lines = Some(lines);
        }
        if let Some(lines) = &mut self.lines
            && let Some(line) = lines.next().await
        {
            return line;
        }
        Err(ClientError::Broken {
            server: client.server().to_owned(),
            cause: "the server ended the change feed".to_owned(),
        })
    }
}
