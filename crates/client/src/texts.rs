//! Keys of type Text. [`Client::restore`] brings a deleted one back.

use atoll_api::http::{Receipt, TextQuery, media_type, oversized};
use bytes::Bytes;
use http::Method;

use crate::client::Client;
use crate::data::Read;
use crate::error::ClientError;
use crate::options::{ReadOptions, WriteOptions};
use crate::request::Request;

impl Client {
    /// Reads a root of a text, or its versions.
    ///
    /// # Errors
    /// [`ClientError`]; an absent key is none.
    pub async fn get_text(
        &self,
        collection: &str,
        key: &str,
        query: &TextQuery,
        options: &ReadOptions,
    ) -> Result<Read, ClientError> {
        let request = self
            .get_request(collection, key, options)?
            .query("text", query.text.as_deref())
            .query("map", query.map.as_deref())
            .query("array", query.array.as_deref())
            .query("xml", query.xml.as_deref())
            .query("at", query.at.as_deref())
            .query("versions", query.versions.then_some("true"));
        self.read_from(&self.ask(request).await?, false)
    }

    /// Adds an update of Yjs to a text.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn update_text(
        &self,
        collection: &str,
        key: &str,
        update: Bytes,
        options: &WriteOptions,
    ) -> Result<Receipt, ClientError> {
        let url = self.address(&["v1", "collections", collection, "keys", key, "ops"])?;
        self.write(
            Request::new(Method::POST, url).body(media_type::BYTES, update),
            options,
        )
        .await
    }

    /// Adds an update that may take a text beyond the ordinary size limit.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn import_text_part(
        &self,
        collection: &str,
        key: &str,
        part: Bytes,
    ) -> Result<Receipt, ClientError> {
        let url = self.address(&["v1", "collections", collection, "keys", key, "ops"])?;
        let request = Request::new(Method::POST, url).body(oversized::TEXT_PART, part);
        self.write(request, &WriteOptions::default()).await
    }
}
