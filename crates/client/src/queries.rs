//! Listings, lookups and selector conditions.

use atoll_api::http::{
    Consistency, FindQuery, FoundPage, ListPage, ListQuery, QueryPage, RawJson, header,
};
use http::{HeaderValue, Method};
use serde::Serialize;
use serde_json::{Value, json};
use std::sync::Arc;

use crate::client::Client;
use crate::error::ClientError;
use crate::options::ReadOptions;
use crate::request::Request;

impl Client {
    /// A page of keys in order, or their number.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn list(
        &self,
        collection: &str,
        query: &ListQuery,
        options: &ReadOptions,
    ) -> Result<ListPage, ClientError> {
        let request = self.keys_request(collection, query, options)?;
        self.json(&self.ask(request).await?)
    }

    /// [`Client::list`], with the requested ETags and the statistics of a filter.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn list_items(
        &self,
        collection: &str,
        query: &ListQuery,
        options: &ReadOptions,
    ) -> Result<QueryPage, ClientError> {
        let request = self.keys_request(collection, query, options)?;
        self.json(&self.ask(request).await?)
    }

    /// A page of keys, in order of an indexed field.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn find(
        &self,
        collection: &str,
        query: &FindQuery,
        options: &ReadOptions,
    ) -> Result<FoundPage, ClientError> {
        let request = self.keys_request(collection, query, options)?;
        self.json(&self.ask(request).await?)
    }

    /// [`Client::find`], with the requested ETags and the statistics of a filter.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn find_items(
        &self,
        collection: &str,
        query: &FindQuery,
        options: &ReadOptions,
    ) -> Result<QueryPage, ClientError> {
        let request = self.keys_request(collection, query, options)?;
        self.json(&self.ask(request).await?)
    }

    /// The same client, which writes only if the Document exists and matches `selector`.
    /// The server rejects its writes of several keys: in a batch, set each item's `condition` instead.
    #[must_use]
    pub fn only_if(&self, selector: &RawJson) -> Client {
        let mut client = self.clone();
        client.condition = Some(Arc::new(selector.clone()));
        client
    }

    /// The same client, which reads at this consistency level.
    #[must_use]
    pub fn with_consistency(&self, consistency: Consistency) -> Client {
        let mut client = self.clone();
        Arc::make_mut(&mut client.headers).insert(
            header::CONSISTENCY,
            HeaderValue::from_static(consistency.as_str()),
        );
        client
    }

    /// Sends every field of `query` that is set, and no other: older servers reject unknown parameters.
    fn keys_request(
        &self,
        collection: &str,
        query: &impl Serialize,
        options: &ReadOptions,
    ) -> Result<Request, ClientError> {
        let url = self.address(&["v1", "collections", collection, "keys"])?;
        let mut request = Request::new(Method::GET, url)
            .headers(options.headers()?)
            .patience(options.timeout);
        let parameters = json!(query);
        for (name, value) in parameters.as_object().into_iter().flatten() {
            request = match value {
                Value::Null | Value::Bool(false) => request,
                Value::String(text) => request.query(name, Some(text)),
                other => request.query(name, Some(&other.to_string())),
            };
        }
        Ok(request)
    }
}
