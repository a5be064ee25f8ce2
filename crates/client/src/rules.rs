//! What the rules of collections add: declaring them, lookups, generated keys, soft deletes, reads at home, previews.

use atoll_api::compat::Document;
use atoll_api::http::{
    Consistency, DefinitionList, DeletedKeys, PreviewPage, PreviewRequest, Receipt, header,
    media_type,
};
use bytes::Bytes;
use http::{HeaderValue, Method};

use crate::client::Client;
use crate::data::{Read, to_json};
use crate::error::ClientError;
use crate::options::{ReadOptions, WriteOptions};
use crate::request::Request;

impl Client {
    /// Declares the store's collections with their rules: all of them.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn define_collections(
        &self,
        collections: &DefinitionList,
    ) -> Result<(), ClientError> {
        let request = Request::new(Method::PUT, self.address(&["v1", "admin", "collections"])?);
        self.replace(request, Document::Collections, "", collections)
            .await
            .map(drop)
    }

    /// Drops a collection with all its keys, in all regions. It `stays_declared` and empty, or its name is free.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn drop_collection(
        &self,
        collection: &str,
        stays_declared: bool,
    ) -> Result<Receipt, ClientError> {
        self.drop_collection_with(collection, stays_declared, &WriteOptions::default())
            .await
    }

    /// [`Client::drop_collection`] with options. With an idempotency key, the request is retried after a lost response.
    /// No key is generated, because stores below feature level 10 ignore it.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn drop_collection_with(
        &self,
        collection: &str,
        stays_declared: bool,
        options: &WriteOptions,
    ) -> Result<Receipt, ClientError> {
        let url = self.address(&["v1", "admin", "collections", collection])?;
        let request = Request::new(Method::DELETE, url)
            .headers(options.headers()?)
            .patience(options.timeout);
        let request = request.query("keepDeclared", stays_declared.then_some("true"));
        let answer = self.ask(request).await?;
        if !stays_declared {
            // Otherwise the next list would declare a dropped collection of an unknown type again.
            self.forget(Document::Collections, "");
        }
        self.json(&answer)
    }

    /// Deletes a page of the keys that begin with `prefix`, from `start` on.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn delete_keys(
        &self,
        collection: &str,
        prefix: &str,
        start: Option<&str>,
    ) -> Result<DeletedKeys, ClientError> {
        self.delete_keys_with(collection, prefix, start, &WriteOptions::default())
            .await
    }

    /// [`Client::delete_keys`] with options. An idempotency key works as in [`Client::drop_collection_with`], and one
    /// key serves all pages.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn delete_keys_with(
        &self,
        collection: &str,
        prefix: &str,
        start: Option<&str>,
        options: &WriteOptions,
    ) -> Result<DeletedKeys, ClientError> {
        let url = self.address(&["v1", "collections", collection, "keys"])?;
        let request = Request::new(Method::DELETE, url)
            .headers(options.headers()?)
            .patience(options.timeout)
            .query("prefix", Some(prefix));
        self.json(&self.ask(request.query("start", start)).await?)
    }

    /// Gives a key that is there the expiry of [`Client::expiring`], or its collection's.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn touch(
        &self,
        collection: &str,
        key: &str,
        options: &WriteOptions,
    ) -> Result<Receipt, ClientError> {
        self.post_operations(collection, key, r#"{"touch":true}"#.into(), options)
            .await
    }

    /// Writes a Register or Document under a key that the store chooses: [`Receipt::key`].
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn create(
        &self,
        collection: &str,
        media_type: &str,
        value: impl Into<Bytes>,
        options: &WriteOptions,
    ) -> Result<Receipt, ClientError> {
        let request = Request::new(
            Method::POST,
            self.address(&["v1", "collections", collection, "keys"])?,
        );
        self.write(request.body(media_type, value.into()), options)
            .await
    }

    /// Reads a key with all that its home has acknowledged.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn get_at_home(
        &self,
        collection: &str,
        key: &str,
        options: &ReadOptions,
    ) -> Result<Read, ClientError> {
        let mut request = self.get_request(collection, key, options)?;
        request.headers.insert(
            header::CONSISTENCY,
            HeaderValue::from_static(Consistency::Home.as_str()),
        );
        self.read_from(&self.ask(request).await?, options.siblings)
    }

    /// Reads a Document, also if it is soft-deleted.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn get_deleted(
        &self,
        collection: &str,
        key: &str,
        options: &ReadOptions,
    ) -> Result<Read, ClientError> {
        let request = self
            .get_request(collection, key, options)?
            .query("deleted", Some("true"));
        self.read_from(&self.ask(request).await?, options.siblings)
    }

    /// Brings a soft-deleted Document back.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn restore(
        &self,
        collection: &str,
        key: &str,
        options: &WriteOptions,
    ) -> Result<Receipt, ClientError> {
        self.post_operations(collection, key, r#"{"restore":true}"#.into(), options)
            .await
    }

    /// Deletes a Document for good.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn purge(
        &self,
        collection: &str,
        key: &str,
        options: &WriteOptions,
    ) -> Result<Receipt, ClientError> {
        self.post_operations(collection, key, r#"{"purge":true}"#.into(), options)
            .await
    }

    /// Some of the keys that another conflict policy would show differently.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn preview(
        &self,
        collection: &str,
        preview: &PreviewRequest,
    ) -> Result<PreviewPage, ClientError> {
        let request = Request::new(
            Method::POST,
            self.address(&["v1", "collections", collection, "preview"])?,
        );
        self.json(
            &self
                .ask(request.safe().body(media_type::JSON, to_json(preview)))
                .await?,
        )
    }
}
