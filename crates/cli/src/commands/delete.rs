//! `atoll delete`: deletes what the caller has seen.

use crate::{output, wording};
use atoll_api::http::DeletedKeys;
use atoll_client::WriteOptions;
use clap::Args;

use super::conditions::{self, WriteArguments};
use crate::failure::Failure;
use crate::target::TargetArguments;

#[derive(Args, Debug)]
pub(crate) struct DeleteCommand {
    /// Collection name
    collection: String,
    /// Key to delete
    #[arg(required_unless_present = "prefix")]
    key: Option<String>,
    /// Delete all keys with this prefix, in batches of 1,000
    #[arg(long, conflicts_with = "key")]
    prefix: Option<String>,
    #[command(flatten)]
    write: WriteArguments,
}

impl DeleteCommand {
    pub(crate) async fn run(self, target: &TargetArguments) -> Result<(), Failure> {
        let client = self.write.conditional(target.client().await?);
        let options = self.write.options();
        let Some(prefix) = &self.prefix else {
            let key = self.key.unwrap_or_default();
            let receipt = client.delete(&self.collection, &key, &options).await?;
            return conditions::show_receipt(target, &receipt);
        };
        let allowed = WriteOptions {
            timeout: options.timeout,
            idempotency_key: options.idempotency_key.clone(),
            ..WriteOptions::default()
        };
        if options != allowed || self.write.condition.is_some() {
            return Err(Failure::usage(
                "--prefix cannot be combined with write options, such as conditions, a context or a write concern",
            ));
        }
        let mut all = DeletedKeys::default();
        loop {
            let so_far = format!(
                "{} deleted",
                wording::counted(all.deleted as u64, "key", "keys")
            );
            let page =
                client.delete_keys_with(&self.collection, prefix, all.next.as_deref(), &options);
            let page = page
                .await
                .map_err(|error| Failure::from(error).more_help(so_far))?;
            (all.deleted, all.next) = (all.deleted + page.deleted, page.next);
            if all.next.is_none() {
                let told = wording::counted(all.deleted as u64, "key", "keys");
                return output::show(target.format(), &all, |_| format!("{told} deleted"));
            }
        }
    }
}
