//! `/v1/inspect` and simulated partitions. Servers before 0.4.0 respond with `NotFound`.

use atoll_api::http::{
    CollectionTable, ConflictDetail, ConflictSearch, ElementChange, ElementPage, KeyCopies,
    KeySummaries, LedgerQuery, NodeSummaries, Partitions, PendingRemovals, ReadRequest, Receipt,
    ResolutionPreview, TextDiff, TextPair, media_type,
};
use http::Method;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::client::Client;
use crate::data::to_json;
use crate::error::ClientError;
use crate::request::Request;

impl Client {
    /// A page of a search in the conflict ledger.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn search_conflicts(
        &self,
        query: &LedgerQuery,
    ) -> Result<ConflictSearch, ClientError> {
        self.inspect(&["conflicts"], json!(query)).await
    }

    /// A conflict with its resolution and the possible actions.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn inspect_conflict(&self, id: &str) -> Result<ConflictDetail, ClientError> {
        self.inspect(&["conflicts", id], Value::Null).await
    }

    /// What a resolution would do to a page of conflicts. Pass the places to [`Client::settle`].
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn preview_resolutions(
        &self,
        query: &LedgerQuery,
    ) -> Result<ResolutionPreview, ClientError> {
        self.inspect(&["resolutions"], json!(query)).await
    }

    /// The settings and sizes of one collection, or of all. Repeat the call while a row is `counting`.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn inspect_collections(
        &self,
        collection: Option<&str>,
    ) -> Result<CollectionTable, ClientError> {
        self.inspect(&["collections"], json!({ "collection": collection }))
            .await
    }

    /// A page of the elements of a Redis key.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn elements(
        &self,
        collection: &str,
        key: &str,
        start: Option<&str>,
    ) -> Result<ElementPage, ClientError> {
        let query = json!({ "collection": collection, "key": key, "start": start });
        self.inspect(&["elements"], query).await
    }

    /// Sets or removes one element of a Redis key.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn change_element(&self, change: &ElementChange) -> Result<Receipt, ClientError> {
        let request = Request::new(Method::POST, self.address(&["v1", "inspect", "elements"])?);
        self.exchange_json(request.body(media_type::JSON, to_json(change)))
            .await
    }

    /// The type and length of Redis keys, and the conflicts of CouchDB documents.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn inspect_keys(&self, keys: &ReadRequest) -> Result<KeySummaries, ClientError> {
        let request = Request::new(Method::POST, self.address(&["v1", "inspect", "keys"])?);
        self.exchange_json(request.body(media_type::JSON, to_json(keys)).safe())
            .await
    }

    /// Compares two texts by word.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn diff_texts(&self, texts: &TextPair) -> Result<TextDiff, ClientError> {
        let request = Request::new(Method::POST, self.address(&["v1", "inspect", "diff"])?);
        self.exchange_json(request.body(media_type::JSON, to_json(texts)).safe())
            .await
    }

    /// One key in every region.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn inspect_copies(
        &self,
        collection: &str,
        key: &str,
    ) -> Result<KeyCopies, ClientError> {
        self.inspect(&["copies"], json!({ "collection": collection, "key": key }))
            .await
    }

    /// The version, disk and memory of a region's nodes.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn inspect_nodes(&self, region: Option<&str>) -> Result<NodeSummaries, ClientError> {
        self.inspect(&["nodes"], json!({ "region": region })).await
    }

    /// The removals of users, tokens and issuers that some region has not confirmed.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn pending_removals(&self) -> Result<PendingRemovals, ClientError> {
        self.inspect(&["removals"], Value::Null).await
    }

    /// Starts or ends this region's part in a simulated partition of `region`.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn set_partitioned(
        &self,
        region: &str,
        is_partitioned: bool,
    ) -> Result<Partitions, ClientError> {
        let method = if is_partitioned {
            Method::PUT
        } else {
            Method::DELETE
        };
        let url = self.address(&["v1", "admin", "partitions", region])?;
        self.exchange_json(Request::new(method, url).safe()).await
    }

    async fn inspect<T: DeserializeOwned>(
        &self,
        path: &[&str],
        query: Value,
    ) -> Result<T, ClientError> {
        let url = self.address(&[&["v1", "inspect"][..], path].concat())?;
        let mut request = Request::new(Method::GET, url);
        for (name, value) in query.as_object().into_iter().flatten() {
            request = match value {
                Value::Null | Value::String(_) => request.query(name, value.as_str()),
                other => request.query(name, Some(other.to_string().as_str())),
            };
        }
        self.exchange_json(request).await
    }

    async fn exchange_json<T: DeserializeOwned>(&self, request: Request) -> Result<T, ClientError> {
        self.json(&self.ask(request).await?)
    }
}
