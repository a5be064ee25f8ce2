//! The ledger: conflicts, listed, shown and settled.

use atoll_api::advice::Advice;
use atoll_api::http::{Conflict, ConflictList, ConflictQuery, SettleRequest, Settled, media_type};
use http::Method;

use crate::client::Client;
use crate::data::{Changes, to_json};
use crate::error::ClientError;
use crate::request::Request;

impl Client {
    /// A page of the ledger, in the order of detection.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn conflicts(&self, query: &ConflictQuery) -> Result<ConflictList, ClientError> {
        self.json(&self.ask(self.conflicts_request(query)?).await?)
    }

    /// All open rows, and then each new one. When it ends, rows may have been missed: follow again.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn follow_conflicts(
        &self,
        query: &ConflictQuery,
    ) -> Result<Changes<Conflict>, ClientError> {
        self.lines(self.conflicts_request(query)?.query("follow", Some("true")))
            .await
    }

    fn conflicts_request(&self, query: &ConflictQuery) -> Result<Request, ClientError> {
        let ConflictQuery {
            collection,
            kind,
            state,
            since,
            limit,
        } = query;
        let request = Request::new(Method::GET, self.address(&["v1", "conflicts"])?)
            .query("collection", collection.as_deref())
            .query("kind", kind.as_deref())
            .query("state", state.as_deref())
            .query("since", since.as_deref())
            .query("limit", limit.map(|limit| limit.to_string()).as_deref());
        Ok(request)
    }

    /// One conflict.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn conflict(&self, id: &str) -> Result<Conflict, ClientError> {
        let request = Request::new(Method::GET, self.address(&["v1", "conflicts", id])?);
        self.json(&self.ask(request).await?)
    }

    /// Gives one answer to a page of conflicts.
    ///
    /// # Errors
    /// [`ClientError`]. Some may be settled then; asking again is safe.
    pub async fn settle(&self, asked: &SettleRequest) -> Result<Settled, ClientError> {
        let request = Request::new(Method::POST, self.address(&["v1", "conflicts", "settle"])?);
        self.json(
            &self
                .ask(request.body(media_type::JSON, to_json(asked)))
                .await?,
        )
    }

    /// Which declarations would have prevented the ledger's conflicts.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn advice(
        &self,
        collection: Option<&str>,
        since: Option<&str>,
    ) -> Result<Advice, ClientError> {
        let request = Request::new(Method::GET, self.address(&["v1", "advice"])?);
        self.json(
            &self
                .ask(
                    request
                        .query("collection", collection)
                        .query("since", since),
                )
                .await?,
        )
    }
}
