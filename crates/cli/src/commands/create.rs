//! `atoll create`: writes a Register or Document under a key that the store chooses.

use clap::Args;

use super::conditions::{ExpiryArguments, WriteArguments};
use super::put::ValueArguments;
use crate::failure::Failure;
use crate::output;
use crate::target::TargetArguments;

#[derive(Args, Debug)]
pub(crate) struct CreateCommand {
    /// Collection name
    collection: String,
    #[command(flatten)]
    value: ValueArguments,
    #[command(flatten)]
    write: WriteArguments,
    #[command(flatten)]
    expiry: ExpiryArguments,
}

impl CreateCommand {
    pub(crate) async fn run(self, target: &TargetArguments) -> Result<(), Failure> {
        if self.write.condition.is_some() {
            return Err(Failure::usage(
                "--if requires an existing key; use `atoll put` or `atoll patch`",
            ));
        }
        let (media_type, bytes) = self.value.read()?;
        let receipt = self
            .expiry
            .client(target)
            .await?
            .create(&self.collection, &media_type, bytes, &self.write.options())
            .await?;
        output::show(target.format(), &receipt, |receipt| {
            receipt.key.clone().unwrap_or_default()
        })
    }
}
