//! `atoll op`: typed operations on a Counter, a Set or a Map; restoring and purging a Document.

use atoll_api::http::{Add, Increment, Operations, Remove};
use clap::Args;
use serde_json::Value;

use super::conditions::{self, ExpiryArguments, WriteArguments};
use crate::failure::Failure;
use crate::input;
use crate::target::TargetArguments;

const TYPED: [&str; 6] = [
    "operations",
    "increment",
    "decrement",
    "reset",
    "add",
    "remove",
];

#[derive(Args, Debug)]
pub(crate) struct OpCommand {
    /// Collection name
    collection: String,
    /// Key to update
    key: String,
    /// Operations as JSON, such as '{"put": {"name": "Ann"}, "increment": {"visits": 1}}'
    #[arg(conflicts_with_all = ["increment", "decrement", "reset", "add", "remove"])]
    operations: Option<String>,
    /// Add to a counter
    #[arg(long, value_name = "NUMBER", allow_negative_numbers = true)]
    increment: Option<i64>,
    /// Subtract from a counter
    #[arg(long, value_name = "NUMBER", allow_negative_numbers = true)]
    decrement: Option<i64>,
    /// Reset a counter to zero
    #[arg(long)]
    reset: bool,
    /// Add elements to a set. Each is parsed as JSON if valid and as text otherwise
    #[arg(long, value_name = "ELEMENT", num_args = 1..)]
    add: Vec<String>,
    /// Remove elements from a set, or fields from a map
    #[arg(long, value_name = "ELEMENT", num_args = 1..)]
    remove: Vec<String>,
    /// Restore a soft-deleted Document
    #[arg(long, conflicts_with_all = TYPED)]
    restore: bool,
    /// Delete a Document permanently
    #[arg(long, conflicts_with_all = TYPED, conflicts_with = "restore")]
    purge: bool,
    /// Change only the key's expiry (TTL), to --expires-after or the collection's default
    #[arg(long, conflicts_with_all = TYPED, conflicts_with_all = ["restore", "purge"])]
    touch: bool,
    #[command(flatten)]
    write: WriteArguments,
    #[command(flatten)]
    expiry: ExpiryArguments,
}

impl OpCommand {
    pub(crate) async fn run(self, target: &TargetArguments) -> Result<(), Failure> {
        let operations = (!self.restore && !self.purge && !self.touch)
            .then(|| self.operations())
            .transpose()?;
        let client = self.write.conditional(self.expiry.client(target).await?);
        let options = self.write.options();
        let (collection, key) = (&self.collection, &self.key);
        let receipt = match operations {
            Some(operations) => {
                client
                    .operate(collection, key, &operations, &options)
                    .await?
            }
            None if self.touch => client.touch(collection, key, &options).await?,
            None if self.restore => client.restore(collection, key, &options).await?,
            None => client.purge(collection, key, &options).await?,
        };
        conditions::show_receipt(target, &receipt)
    }

    fn operations(&self) -> Result<Operations, Failure> {
        if let Some(text) = &self.operations {
            return serde_json::from_str(input::unmarked(text)).map_err(|error| {
                Failure::usage(format!("invalid operations: {error}")).help(
                    "valid operations: increment, decrement and reset for a Counter; add and remove for a Set; put, \
                     remove, increment and add for a Map",
                )
            });
        }
        let operations = Operations {
            reset: self.reset,
            increment: self.increment.map(Increment::Whole),
            decrement: self.decrement,
            add: elements(&self.add).map(Add::Elements),
            remove: elements(&self.remove).map(Remove::Listed),
            put: None,
        };
        if operations == Operations::default() {
            return Err(Failure::usage("no operation specified").help(
                "add an operation, such as --increment 1, --add apples, or '{\"increment\": 1}'",
            ));
        }
        Ok(operations)
    }
}

fn elements(texts: &[String]) -> Option<Vec<Value>> {
    let element = |text: &String| {
        serde_json::from_str(input::unmarked(text)).unwrap_or_else(|_| Value::String(text.clone()))
    };
    (!texts.is_empty()).then(|| texts.iter().map(element).collect())
}
