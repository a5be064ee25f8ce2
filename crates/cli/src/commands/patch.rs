//! `atoll patch`: changes the named fields of a Document.

use atoll_api::http::RawJson;
use clap::Args;

use super::conditions::{self, ExpiryArguments, WriteArguments};
use crate::failure::Failure;
use crate::input;
use crate::target::TargetArguments;

#[derive(Args, Debug)]
pub(crate) struct PatchCommand {
    /// Collection name
    collection: String,
    /// Key to update
    key: String,
    /// JSON Merge Patch (RFC 7396), such as '{"title": "Home", "draft": null}'
    patch: String,
    #[command(flatten)]
    write: WriteArguments,
    #[command(flatten)]
    expiry: ExpiryArguments,
}

impl PatchCommand {
    pub(crate) async fn run(self, target: &TargetArguments) -> Result<(), Failure> {
        let patch = RawJson::from_text(input::unmarked(&self.patch))
            .map_err(|error| Failure::usage(format!("the patch is not JSON: {error}")))?;
        let client = self.write.conditional(self.expiry.client(target).await?);
        let options = self.write.options();
        let receipt = client
            .patch(&self.collection, &self.key, &patch, &options)
            .await?;
        conditions::show_receipt(target, &receipt)
    }
}
