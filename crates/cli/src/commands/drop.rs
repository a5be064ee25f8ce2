//! `atoll drop`: removes a collection with all its keys, in all regions.

use atoll_client::WriteOptions;
use clap::Args;

use super::conditions;
use crate::failure::Failure;
use crate::target::TargetArguments;

#[derive(Args, Debug)]
pub(crate) struct DropCommand {
    /// Collection name
    collection: String,
    /// Delete all keys, but keep the empty collection
    #[arg(long)]
    keep_declared: bool,
    /// Confirm the deletion. The keys can then only be recovered from a backup
    #[arg(long)]
    yes: bool,
    /// Idempotency key: a drop that is retried with the same key is applied only once
    #[arg(long, value_name = "KEY")]
    idempotency_key: Option<String>,
}

impl DropCommand {
    pub(crate) async fn run(self, target: &TargetArguments) -> Result<(), Failure> {
        if !self.yes {
            let what = format!(
                "confirmation required: this would delete all keys of {} in all regions",
                self.collection
            );
            return Err(Failure::usage(what).help("add --yes to confirm"));
        }
        let client = target.client().await?;
        let options = WriteOptions {
            idempotency_key: self.idempotency_key,
            ..WriteOptions::default()
        };
        let dropped = client.drop_collection_with(&self.collection, self.keep_declared, &options);
        conditions::show_receipt(target, &dropped.await?)
    }
}
