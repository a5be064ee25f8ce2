//! One request to a database: its parameters and its body.

use std::sync::Arc;

use axum::body::Body;
use bytes::Bytes;
use http::{HeaderMap, HeaderName, header};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use atoll_core::revisions::Rev;

use super::error::Error;
use super::index::Indexes;
use super::memory::PageMemory;
use super::params::Params;
use super::{Result, incoming, json};
use atoll_node_data::memory::Reservation;
use atoll_node_data::{DataError, Database};
use atoll_node_http::{self as v1, Http};

pub(super) const REQUEST_BYTES_MAX: usize = 64 << 20;
/// Of a body without documents.
pub(super) const QUERY_BYTES_MAX: usize = 4 << 20;
const QUERIES_MAX: usize = 1000;
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~');
/// A longer body is parsed on another thread.
const PARSED_AT_ONCE_BYTES: usize = 128 << 10;

pub(super) struct Call {
    pub(super) http: Http,
    pub(super) database: Database,
    pub(super) indexes: Arc<Indexes>,
    pub(super) params: Params,
    pub(super) headers: HeaderMap,
    /// The memory of the parsed query.
    pub(super) retained: v1::sending::Retained,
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
        match (self.params.text("rev"), matched) {
            (Some(rev), Some(tag)) if rev != tag => Err(Error::bad_request(
                "Document rev and etag have different values",
            )),
            (rev, tag) => rev.or(tag).map(incoming::rev).transpose(),
        }
    }

    /// Reads a JSON body. The first answer is its share of the node's memory.
    pub(super) async fn parse<T: Send + 'static>(
        &self,
        body: Body,
        bytes_max: usize,
        parse: impl FnOnce(&str) -> Result<T> + Send + 'static,
    ) -> Result<(v1::body::Held, T)> {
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
        // Depth is checked for each document: nothing before that recurses without a bound.
        let parse =
            move || parse(str::from_utf8(&v1::json::text(bytes, usize::MAX)?).unwrap_or_default());
        parsed(&self.http, is_short, parse).await
    }

    pub(super) async fn members(&self, body: Body) -> Result<Params> {
        let (members, memory) = members(&self.http, body).await?;
        self.retained.replace(Some(memory));
        Ok(members)
    }

    /// For a response that keeps `copies` of each page. Call it after the query is parsed.
    pub(super) fn page_memory(&self, copies: usize) -> PageMemory {
        let retained: Option<Reservation> = self.retained.replace(None);
        let query_bytes: usize = retained.as_ref().map_or(0, Reservation::bytes);
        self.retained.replace(retained);
        PageMemory::new(&self.database.data, copies, query_bytes)
    }

    /// The members of a body, if there is one, count as parameters.
    pub(super) async fn take_params(&mut self, body: Body) -> Result<()> {
        self.params = self
            .members(body)
            .await?
            .and(std::mem::take(&mut self.params));
        Ok(())
    }

    /// The parameters of its one query, or with `is_many` of each of its `queries`.
    pub(super) async fn take_queries(&mut self, body: Body, is_many: bool) -> Result<Vec<Params>> {
        let members = self.members(body).await?;
        match (members.text("queries"), is_many) {
            (None, false) => Ok(vec![members.and(std::mem::take(&mut self.params))]),
            (Some(_), false) => Err(Error::bad_request(
                "The `queries` parameter is no longer supported at this endpoint; append /queries to the URL",
            )),
            (list, true) => {
                let queries = json::elements(list.unwrap_or_default(), "`queries`")?;
                if queries.len() > QUERIES_MAX {
                    return Err(Error::too_large(format!(
                        "the request exceeds the limit of {QUERIES_MAX} queries"
                    )));
                }
                queries
                    .into_iter()
                    .map(|query| Ok(self.params.clone().and(Params::of_members(query)?)))
                    .collect()
            }
        }
    }

    /// The address of the database, or of what lies below it.
    pub(super) fn location(&self, below: &[&str]) -> String {
        let forwarded = |name, own| {
            Some(self.header(HeaderName::from_static(name)))
                .filter(|text| !text.is_empty())
                .unwrap_or(own)
        };
        let host = forwarded("x-forwarded-host", self.header(header::HOST));
        let scheme = forwarded(
            "x-forwarded-proto",
            if self.http.has_tls() { "https" } else { "http" },
        );
        let origin = if host.is_empty() {
            String::new()
        } else {
            format!("{scheme}://{host}")
        };
        let names = [
            self.database.collection.as_str(),
            self.database.name.as_str(),
        ];
        let path = names
            .iter()
            .chain(below)
            .map(|name| utf8_percent_encode(name, ESCAPED).to_string());
        format!("{origin}/couch/{}", Vec::from_iter(path).join("/"))
    }
}

/// Of a body that is empty or an object. A long body comes with the memory to parse the members' values.
pub(super) async fn members(http: &Http, body: Body) -> Result<(Params, Reservation)> {
    let held = v1::body::read(http, body, QUERY_BYTES_MAX).await?;
    let memory = http.tree_share(&held)?;
    let bytes = Bytes::clone(&held);
    let is_short = bytes.len() <= PARSED_AT_ONCE_BYTES;
    let parse = move || match str::from_utf8(&v1::json::text(bytes, json::DEPTH_MAX)?)
        .unwrap_or_default()
    {
        "" => Ok(Params::default()),
        text => Params::of_members(text),
    };
    Ok((parsed(http, is_short, parse).await?, memory))
}

async fn parsed<T: Send + 'static>(
    http: &Http,
    is_short: bool,
    parse: impl FnOnce() -> Result<T> + Send + 'static,
) -> Result<T> {
    match is_short {
        true => parse(),
        false => http
            .data()
            .work()
            .run(parse)
            .await
            .map_err(|_| DataError::EndedEarly)?,
    }
}
