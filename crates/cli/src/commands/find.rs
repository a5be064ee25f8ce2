//! `atoll find`: Documents by an indexed field or a filter.

use atoll_api::http::{FindQuery, ListQuery};
use clap::Args;

use super::paging::{PageArguments, Query};
use crate::failure::Failure;
use crate::target::TargetArguments;

#[derive(Args, Debug)]
pub(crate) struct FindCommand {
    /// Collection name
    collection: String,
    /// Indexed field, such as /email. With --filter, the default is the best index
    #[arg(required_unless_present = "filter")]
    field: Option<String>,
    /// Value to match, parsed as JSON if valid and as text otherwise. Default: any value
    #[arg(allow_negative_numbers = true)]
    value: Option<String>,
    /// Lower bound of the range. With a value, it applies to the index's second field
    #[arg(
        long,
        value_name = "VALUE",
        requires = "field",
        allow_negative_numbers = true
    )]
    from: Option<String>,
    /// Upper bound of the range. With a value, it applies to the index's second field
    #[arg(
        long,
        value_name = "VALUE",
        requires = "field",
        allow_negative_numbers = true
    )]
    to: Option<String>,
    /// Omit values
    #[arg(long, conflicts_with = "fields")]
    keys_only: bool,
    #[command(flatten)]
    pages: PageArguments,
}

impl FindCommand {
    pub(crate) async fn run(self, target: &TargetArguments) -> Result<(), Failure> {
        let values = !self.keys_only && !self.pages.count;
        let query = if let Some(field) = &self.field {
            let mut query = FindQuery::by(format!("/{}", field.strip_prefix('/').unwrap_or(field)));
            (query.equals, query.from, query.to) = (self.value, self.from, self.to);
            query.values = values;
            Query::Find(query)
        } else {
            let mut query = ListQuery::default();
            query.values = values;
            Query::List(query)
        };
        self.pages.run(target, &self.collection, query).await
    }
}
