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
    /// Collection
    collection: String,
    /// Key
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
    /// Set a counter back to zero
    #[arg(long)]
    reset: bool,
    /// Add elements to a set: JSON when they can be read as JSON, otherwise text
    #[arg(long, value_name = "ELEMENT", num_args = 1..)]
    add: Vec<String>,
    /// Remove elements from a set, or fields from a map
    #[arg(long, value_name = "ELEMENT", num_args = 1..)]
    remove: Vec<String>,
    /// Bring a soft-deleted Document back
    #[arg(long, conflicts_with_all = TYPED)]
    restore: bool,
    /// Delete a Document for good
    #[arg(long, conflicts_with_all = TYPED, conflicts_with = "restore")]
    purge: bool,
    /// Change only the expiry of a key, to --expires-after or its collection's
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
        let client = self.expiry.client(target).await?;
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
                    "a Counter takes increment, decrement and reset; a Set add and remove; a Map put, remove, increment and add",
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
            return Err(Failure::usage("no operation is given")
                .help("such as --increment 1, --add apples, or '{\"increment\": 1}'"));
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
