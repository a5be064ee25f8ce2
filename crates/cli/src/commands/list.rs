//! `atoll list`: the keys of a collection, in order.

use atoll_api::http::ListQuery;
use clap::Args;

use super::paging::{PageArguments, Query};
use crate::failure::Failure;
use crate::target::TargetArguments;

#[derive(Args, Debug)]
pub(crate) struct ListCommand {
    /// Collection name
    collection: String,
    /// List only keys with this prefix
    #[arg(long)]
    prefix: Option<String>,
    /// Stop before this key (exclusive)
    #[arg(long, value_name = "KEY")]
    end: Option<String>,
    /// Include values
    #[arg(long, conflicts_with = "count")]
    values: bool,
    /// Include soft-deleted Documents
    #[arg(long)]
    deleted: bool,
    #[command(flatten)]
    pages: PageArguments,
}

impl ListCommand {
    pub(crate) async fn run(self, target: &TargetArguments) -> Result<(), Failure> {
        let mut query = ListQuery::default();
        (query.prefix, query.end) = (self.prefix, self.end);
        (query.values, query.deleted) = (self.values, self.deleted);
        self.pages
            .run(target, &self.collection, Query::List(query))
            .await
    }
}
