//! One request to a database: its parameters and its body.

use std::collections::BTreeMap;

use axum::body::Body;
use axum::extract::Query;
use bytes::Bytes;
use http::{HeaderMap, HeaderName, Uri, header};
use serde::de::DeserializeOwned;
use serde_json::Value as Json;

use atoll_core::revisions::Rev;

use super::error::Error;
use super::{Result, incoming, json};
use atoll_node_data::{DataError, Database};
use atoll_node_http::{self as v1, Http};

pub(super) const REQUEST_BYTES_MAX: usize = 64 << 20;
/// Of a body without documents.
pub(super) const QUERY_BYTES_MAX: usize = 4 << 20;
/// A longer body is parsed on another thread.
const PARSED_AT_ONCE_BYTES: usize = 128 << 10;

pub(super) struct Call {
    pub(super) http: Http,
    pub(super) database: Database,
    pub(super) params: Params,
    pub(super) headers: HeaderMap,
}

/// Unknown ones are allowed: filters get them.
#[derive(serde::Serialize)]
pub(super) struct Params(BTreeMap<String, String>);

impl Params {
    pub(super) fn of(uri: &Uri) -> Result<Params> {
        Ok(Params(
            Query::try_from_uri(uri)
                .map_err(|error| Error::bad_query(error.body_text()))?
                .0,
        ))
    }

    pub(super) fn text(&self, name: &str) -> Option<&str> {
        self.0
            .get(name)
            .map(String::as_str)
            .filter(|text| !text.is_empty())
    }

    pub(super) fn json<T: DeserializeOwned>(&self, name: &str) -> Result<Option<T>> {
        self.text(name)
            .map(serde_json::from_str)
            .transpose()
            .map_err(|error| {
                Error::bad_query(format!(
                    "`{name}` is written as JSON: {:.200}",
                    error.to_string()
                ))
            })
    }

    pub(super) fn flag(&self, name: &str, default: bool) -> Result<bool> {
        self.text(name)
            .map_or(Ok(default), |text| text.to_ascii_lowercase().parse())
            .map_err(|_| Error::bad_query(format!("`{name}` is true or false")))
    }

    pub(super) fn number(&self, name: &str) -> Result<Option<usize>> {
        self.text(name)
            .map(str::parse)
            .transpose()
            .map_err(|_| Error::bad_query(format!("`{name}` is a whole number, 0 or more")))
    }

    /// `startkey` or `start_key`, and likewise the end.
    pub(super) fn bound(&self, side: &str) -> Result<Option<Json>> {
        Ok(self
            .json(&format!("{side}key"))?
            .or(self.json(&format!("{side}_key"))?))
    }

    pub(super) fn keys(&self) -> Result<Option<Vec<Json>>> {
        match self.json("keys")? {
            None | Some(Json::Null) => Ok(None),
            Some(Json::Array(keys))
                if self.bound("start")?.or(self.bound("end")?).is_none()
                    && self.text("key").is_none() =>
            {
                Ok(Some(keys))
            }
            Some(Json::Array(_)) => Err(Error::bad_query(
                "`keys` is incompatible with `key`, `start_key` and `end_key`",
            )),
            Some(_) => Err(Error::bad_request("`keys` body member must be an array.")),
        }
    }
}

impl Call {
    pub(super) fn header(&self, name: HeaderName) -> &str {
        self.headers
            .get(name)
            .and_then(|value| value.to_str().ok())
            .unwrap_or_default()
    }

    /// The revision that the address or `If-Match` names.
    pub(super) fn rev(&self) -> Result<Option<Rev>> {
        let matched =
            Some(self.header(header::IF_MATCH).trim_matches('"')).filter(|tag| !tag.is_empty());
        self.params
            .text("rev")
            .or(matched)
            .map(incoming::rev)
            .transpose()
    }

    /// Reads a JSON body. The first answer is its share of the node's memory.
    pub(super) async fn parse<T: Send + 'static>(
        &self,
        body: Body,
        bytes_max: usize,
        parse: impl FnOnce(&str) -> Result<T> + Send + 'static,
    ) -> Result<(v1::body::Held, T)> {
        if !matches!(self.header(header::CONTENT_ENCODING), "" | "identity") {
            return Err(Error::new(
                415,
                "bad_content_type",
                "send JSON without Content-Encoding",
            ));
        }
        let held = v1::body::read(&self.http, body, bytes_max).await?;
        let parsed = self.parse_bytes(Bytes::clone(&held), parse).await?;
        Ok((held, parsed))
    }

    pub(super) async fn parse_bytes<T: Send + 'static>(
        &self,
        bytes: Bytes,
        parse: impl FnOnce(&str) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let is_short = bytes.len() <= PARSED_AT_ONCE_BYTES;
        let parse = move || {
            parse(str::from_utf8(&v1::json::text(bytes, json::DEPTH_MAX)?).unwrap_or_default())
        };
        if is_short {
            parse()
        } else {
            self.http
                .data()
                .work()
                .run(parse)
                .await
                .map_err(|_| DataError::EndedEarly)?
        }
    }

    /// The members of a body, if there is one, count as parameters.
    pub(super) async fn take_params(&mut self, body: Body) -> Result<()> {
        let parse = |text: &str| {
            let mut params = Vec::new();
            if !text.is_empty() {
                json::members(text, "Request body", |name, value| {
                    params.push((name.to_owned(), value.to_owned()));
                    Ok(())
                })?;
            }
            Ok(params)
        };
        let (_, params) = self.parse(body, QUERY_BYTES_MAX, parse).await?;
        self.params.0.extend(params);
        Ok(())
    }
}
