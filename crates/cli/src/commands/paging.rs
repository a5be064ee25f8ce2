//! The flags and the output that `atoll list` and `atoll find` share.

use atoll_api::http::{Consistency, FindQuery, ListQuery, QueryItem, QueryPage, RequestTimeout};
use atoll_api::manifest::TimeSpan;
use atoll_client::{Client, ReadOptions};
use clap::Args;
use serde_json::json;

use super::get;
use crate::failure::Failure;
use crate::listing::{Json, Listing};
use crate::output::{self, Format};
use crate::target::TargetArguments;
use crate::wording;

/// Keys that are requested at once.
const PAGE_KEYS: u64 = 1000;

#[derive(Args, Debug)]
pub(super) struct PageArguments {
    /// Show only Documents that match this selector, such as '{"state": "open"}'
    #[arg(long, value_name = "SELECTOR")]
    filter: Option<String>,
    /// Show only these fields of each Document, such as name,address.city
    #[arg(long, value_name = "NAMES")]
    fields: Option<String>,
    /// Include ETags, for --if-match
    #[arg(long)]
    etags: bool,
    /// Sort in descending order
    #[arg(long)]
    reverse: bool,
    /// Print only the number of matching keys
    #[arg(long, conflicts_with_all = ["limit", "fields", "etags"])]
    pub(super) count: bool,
    /// Maximum number of keys. Default: no limit
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u64).range(1..))]
    limit: Option<u64>,
    /// Continue at this page token. A listing also accepts its first key (inclusive)
    #[arg(long, value_name = "START")]
    start: Option<String>,
    /// Read consistency: leader, session, any or home
    #[arg(long, value_name = "LEVEL")]
    consistency: Option<Consistency>,
    /// Wait until the region has caught up with this session token (read-your-writes)
    #[arg(long, value_name = "TOKEN")]
    session: Option<String>,
    /// How long the server waits for a session or a home region, and how long to retry temporary errors
    #[arg(long, value_name = "TIME")]
    timeout: Option<TimeSpan>,
}

/// A query, without the flags of [`PageArguments`].
pub(super) enum Query {
    List(ListQuery),
    Find(FindQuery),
}

struct Pages<'a> {
    arguments: &'a PageArguments,
    client: Client,
    collection: &'a str,
    query: Query,
    format: Format,
    next: Option<String>,
}

impl PageArguments {
    /// Prints all pages up to the limit, or their count.
    pub(super) async fn run(
        &self,
        target: &TargetArguments,
        collection: &str,
        query: Query,
    ) -> Result<(), Failure> {
        let mut client = target.client().await?;
        if let Some(consistency) = self.consistency {
            client = client.with_consistency(consistency);
        }
        let has_values = match &query {
            Query::List(query) => query.values,
            Query::Find(query) => query.values,
        };
        let mut pages = Pages {
            arguments: self,
            client,
            collection,
            query,
            format: target.format(),
            next: self.start.clone(),
        };
        if self.count {
            return pages.count().await;
        }
        match (self.etags, has_values || self.fields.is_some()) {
            (false, false) => pages.show(["KEY"], [key]).await,
            (false, true) => pages.show(["KEY", "VALUE"], [key, value]).await,
            (true, false) => pages.show(["KEY", "ETAG"], [key, etag]).await,
            (true, true) => {
                pages
                    .show(["KEY", "ETAG", "VALUE"], [key, etag, value])
                    .await
            }
        }
    }
}

impl Pages<'_> {
    async fn fetch(&mut self, limit: Option<usize>) -> Result<QueryPage, Failure> {
        let flags = self.arguments;
        let options = ReadOptions {
            session: flags.session.clone(),
            timeout: flags
                .timeout
                .map(|timeout| timeout.as_duration().min(RequestTimeout::MAX.as_duration())),
            ..ReadOptions::default()
        };
        let texts = (self.next.take(), flags.filter.clone(), flags.fields.clone());
        let rest = (limit, flags.etags, flags.reverse, flags.count);
        let mut page = match &mut self.query {
            Query::List(query) => {
                (query.start, query.filter, query.fields) = texts;
                (query.limit, query.etags, query.reverse, query.count) = rest;
                self.client
                    .list_items(self.collection, query, &options)
                    .await?
            }
            Query::Find(query) => {
                (query.start, query.filter, query.fields) = texts;
                (query.limit, query.etags, query.reverse, query.count) = rest;
                self.client
                    .find_items(self.collection, query, &options)
                    .await?
            }
        };
        self.next = page.next.take();
        Ok(page)
    }

    async fn count(&mut self) -> Result<(), Failure> {
        let mut count = 0_usize;
        loop {
            count += Box::pin(self.fetch(None)).await?.count.unwrap_or_default();
            if self.next.is_none() {
                return output::show(self.format, &json!({ "count": count }), |_| {
                    count.to_string()
                });
            }
        }
    }

    async fn show<const N: usize>(
        &mut self,
        heads: [&'static str; N],
        columns: [fn(&QueryItem) -> String; N],
    ) -> Result<(), Failure> {
        let mut listing = Listing::new(self.format, Json::Whole, heads, [0; N]);
        let (limit, mut scanned) = (self.arguments.limit.unwrap_or(u64::MAX), 0_u64);
        let index = loop {
            let size = usize::try_from(PAGE_KEYS.min(limit - listing.count())).ok();
            let page = Box::pin(self.fetch(size)).await?;
            listing.show(&page.items, |item| columns.map(|column| column(item)))?;
            scanned += page.scanned.unwrap_or_default() as u64;
            if self.next.is_none() || listing.count() >= limit {
                break page.index;
            }
        };
        listing.end(self.next.as_deref())?;
        if self.format != Format::Table {
            return Ok(());
        }
        match &self.next {
            Some(next) => output::note(&format!(
                "More results are available: continue with --start '{next}'"
            )),
            None if listing.count() == 0 => output::note("No keys."),
            None => {}
        }
        if self.arguments.filter.is_some() {
            let how = index.map_or_else(
                || "without an index".to_owned(),
                |field| format!("with the index of {field}"),
            );
            output::note(&format!(
                "Scanned {} {how}.",
                wording::counted(scanned, "key", "keys")
            ));
        }
        Ok(())
    }
}

fn key(item: &QueryItem) -> String {
    item.key.clone()
}

fn etag(item: &QueryItem) -> String {
    item.etag.clone().unwrap_or_default()
}

pub(super) fn value(item: &QueryItem) -> String {
    match &item.siblings {
        Some(siblings) if item.value.is_none() => format!("({} siblings)", siblings.len()),
        _ => get::shown(&item.value, &item.value_base64, &item.media_type),
    }
}
