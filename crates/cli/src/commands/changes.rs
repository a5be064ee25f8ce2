//! `atoll changes`: what a region applied, in order of arrival.

use atoll_api::http::{FeedLine, FeedQuery, LIMIT_MAX};
use clap::Args;

use crate::delivery::{self, DeliveryArguments};
use crate::failure::Failure;
use crate::listing::{Json, Listing};
use crate::output::{self, Format};
use crate::target::TargetArguments;

#[derive(Args, Debug)]
pub(crate) struct ChangesCommand {
    /// Show only changes to this collection
    #[arg(long, value_name = "NAME")]
    collection: Option<String>,
    /// Start after this cursor, which may come from any region. Default: the oldest retained change
    #[arg(long, value_name = "CURSOR")]
    since: Option<String>,
    /// Stream new changes until you press Ctrl-C
    #[arg(long)]
    follow: bool,
    /// Maximum number of changes. Default: no limit
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u64).range(1..))]
    limit: Option<u64>,
    /// Show only changes to keys with this prefix
    #[arg(long, value_name = "TEXT")]
    prefix: Option<String>,
    /// Include each key's current value
    #[arg(long)]
    values: bool,
    /// Include what each change wrote
    #[arg(long)]
    writes: bool,
    #[command(flatten)]
    delivery: DeliveryArguments,
}

impl ChangesCommand {
    pub(crate) async fn run(self, target: &TargetArguments) -> Result<(), Failure> {
        let limit = self.limit.unwrap_or(u64::MAX);
        let mut query = FeedQuery::default();
        (query.since, query.collection) = (self.since, self.collection);
        query.prefix = self.prefix.unwrap_or_default();
        query.limit = usize::try_from(limit)
            .ok()
            .filter(|limit| *limit <= LIMIT_MAX);
        (query.follow, query.values, query.writes) = (self.follow, self.values, self.writes);
        if let Some(url) = &self.delivery.to {
            return Box::pin(delivery::run(url, &self.delivery, query, target)).await;
        }
        if (self.values || self.writes) && target.format() == Format::Table {
            return Err(
                Failure::usage("a table cannot show --values or --writes").help("add -o json")
            );
        }
        let heads = ["TIME", "REGION", "COLLECTION", "KEY", "CHANGE"];
        let mut listing = Listing::new(target.format(), Json::Lines, heads, [24, 6, 10, 20, 7]);
        let mut changes = target.client().await?.feed(&query).await?;
        let mut cursor = None;
        while listing.count() < limit
            && let Some(change) = changes.next().await
        {
            let change = change.map_err(|error| {
                let failure = Failure::from(error);
                match &cursor {
                    Some(cursor) => failure.more_help(format!("continue with --since {cursor}")),
                    None => failure,
                }
            })?;
            listing.show(std::slice::from_ref(&change), row)?;
            cursor = Some(change.cursor);
        }
        listing.end(None)?;
        match cursor {
            _ if target.format() != Format::Table => {}
            Some(cursor) => output::note(&format!("Continue with --since {cursor}")),
            None => output::note("No changes."),
        }
        Ok(())
    }
}

fn row(change: &FeedLine) -> [String; 5] {
    [
        change.time.clone(),
        change.region.clone(),
        change.collection.clone(),
        change.key.clone(),
        if change.deleted { "deleted" } else { "written" }.to_owned(),
    ]
}
