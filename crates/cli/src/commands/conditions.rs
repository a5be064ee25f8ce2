//! Flags that all writes share, and what they print.

use atoll_api::http::{ExpiresAfter, RawJson, Receipt, WriteConcern};
use atoll_api::manifest::TimeSpan;
use atoll_client::{Client, WriteOptions};
use clap::Args;

use crate::failure::Failure;
use crate::output;
use crate::target::TargetArguments;

/// What must hold for a write, and who must have it.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct WriteArguments {
    /// Write only if the key still has this ETag; * requires that the key exists
    #[arg(long, value_name = "ETAG", conflicts_with = "if_absent")]
    if_match: Option<String>,
    /// Write only if the key does not exist
    #[arg(long)]
    if_absent: bool,
    /// Write only if the Document matches this selector, such as '{"state": "held"}'
    #[arg(long = "if", value_name = "SELECTOR", value_parser = RawJson::from_text, conflicts_with = "if_absent")]
    pub(super) condition: Option<RawJson>,
    /// Causal context from an earlier read. Siblings that the context does not cover are kept
    #[arg(long, value_name = "TOKEN")]
    context: Option<String>,
    /// Regions that must have the write before it is acknowledged: region, regions=N, majority or all
    #[arg(long, value_name = "CONCERN", default_value = "region")]
    write_concern: WriteConcern,
    /// Wait until the region has caught up with this session token (read-your-writes)
    #[arg(long, value_name = "TOKEN")]
    session: Option<String>,
    /// Idempotency key: a write that is retried with the same key is applied only once
    #[arg(long, value_name = "KEY")]
    idempotency_key: Option<String>,
    /// How long the server waits for a session, a context or a write concern, and how long to retry temporary errors
    #[arg(long, value_name = "TIME")]
    timeout: Option<TimeSpan>,
}

/// How long a key lives.
#[derive(Args, Clone, Debug)]
pub(crate) struct ExpiryArguments {
    /// Time to live (TTL), such as 30m, or `never` for no expiry
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    expires_after: Option<ExpiresAfter>,
}

impl ExpiryArguments {
    /// A client whose writes say it.
    pub(crate) async fn client(&self, target: &TargetArguments) -> Result<Client, Failure> {
        let client = target.client().await?;
        Ok(self
            .expires_after
            .map(|after| client.expiring(after))
            .unwrap_or(client))
    }
}

impl WriteArguments {
    /// Adds the condition of `--if`, which [`WriteOptions`] cannot hold.
    pub(crate) fn conditional(&self, client: Client) -> Client {
        match &self.condition {
            Some(selector) => client.only_if(selector),
            None => client,
        }
    }

    pub(crate) fn options(&self) -> WriteOptions {
        WriteOptions {
            context: self.context.clone(),
            if_match: self.if_match.clone(),
            if_absent: self.if_absent,
            write_concern: self.write_concern,
            timeout: self.timeout.map(TimeSpan::as_duration),
            session: self.session.clone(),
            traceparent: None,
            idempotency_key: self.idempotency_key.clone(),
        }
    }
}

/// Says that a write stands.
pub(crate) fn show_receipt(target: &TargetArguments, receipt: &Receipt) -> Result<(), Failure> {
    output::show(target.format(), receipt, told)
}

fn told(receipt: &Receipt) -> String {
    match &receipt.seen_by {
        _ if receipt.dot.is_empty() => "nothing to change".to_owned(),
        Some(regions) => format!("written · confirmed by {}", regions.join(", ")),
        None => "written".to_owned(),
    }
}
