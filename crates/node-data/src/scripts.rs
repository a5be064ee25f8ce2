//! Sends Redis scripts to the node that orders the writes to their keys, and commits their results.
//!
//! Scripts travel as a [`Write`] whose intents only select the destination. That write never enters a log.

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use tokio::sync::OwnedRwLockReadGuard;
use tokio::time::Instant;

use atoll_api::http::{Reason, RequestTimeout};
use atoll_core::intent::Intent;
use atoll_core::state::SlotName;
use atoll_core::types::mixed::Batch;
use atoll_core::{CollectionName, Key, Level};
use atoll_store::Request;
pub use atoll_store::{Output, Written};

use crate::key_locks::KeyLocks;
pub use crate::key_locks::LockedKeys;
use crate::{Data, DataError, Receipt, Write, message};

/// Scripts with more input or output run on the client's node.
pub const FORWARDED_BYTES_MAX: usize = 4 << 20;
/// The longest that a write waits for scripts.
const WRITE_DELAY_MAX: Duration = Duration::from_secs(3);

/// Keys that a home region or consensus decides. `None` stands for all keys of a collection.
pub type DecidedKeys = BTreeSet<(CollectionName, Option<Key>)>;

/// The relation of a write to scripts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ScriptStep {
    /// Runs this encoded [`Batch`] instead of committing the intents.
    Run(Bytes),
    /// Commits the writes of scripts that have locked their keys on this node.
    Commit,
}

/// Runs the scripts that arrive at this node.
pub trait ScriptRunner: Send + Sync {
    /// A result without output means that nothing was written, and that the sender should run the scripts.
    fn run_forwarded(
        self: Arc<Self>,
        data: Data,
        batch: Batch,
        start_by: Instant,
    ) -> BoxFuture<'static, Result<Written, DataError>>;
}

#[derive(Default)]
pub(crate) struct State {
    runner: OnceLock<Weak<dyn ScriptRunner>>,
    pub(crate) locks: KeyLocks,
}

impl Data {
    pub fn set_script_runner(&self, runner: Weak<dyn ScriptRunner>) {
        self.0.scripts.runner.get_or_init(|| runner);
    }

    /// Runs a batch on the leader that decides its declared keys. `None` if the caller should run the batch instead.
    pub async fn forward_scripts(&self, batch: &Batch) -> Result<Option<Written>, DataError> {
        let bytes: usize = batch
            .calls
            .iter()
            .flat_map(|call| &call.arguments)
            .map(Bytes::len)
            .sum();
        if self.catalog().level < Level::FORWARDED_SCRIPTS || bytes > FORWARDED_BYTES_MAX {
            return Ok(None);
        }
        let mut decided = batch.declared_keys();
        decided.retain(|root| self.is_decided(&root.collection));
        if !decided.is_empty() {
            let intents = decided.iter().map(Batch::routing_intent).collect();
            match Box::pin(self.send_scripts(batch, intents)).await {
                Err(error) if only_prevents_writing(&error) => {}
                result => return result,
            }
        }
        if self.node().raft().group.has_taken_over() {
            return Ok(None);
        }
        Box::pin(self.send_scripts(batch, Vec::new())).await
    }

    async fn send_scripts(
        &self,
        batch: &Batch,
        intents: Vec<Intent>,
    ) -> Result<Option<Written>, DataError> {
        let mut write = Write::of(intents);
        write.script = Some(ScriptStep::Run(batch.to_bytes()));
        if !write.request.intents.is_empty() && !batch.scope.prefixes.is_empty() {
            // The scripts can also read keys that any region writes, and must see at least this region's values.
            Box::pin(self.catch_up()).await?;
            write.seen.push((*self.applied()).clone());
        }
        let result = self.write(write).await.result;
        let written = result.map_err(|error| self.qualify(error))?.written;
        Ok((!written.output.replies().is_empty()).then_some(written))
    }

    pub(crate) async fn serve_scripts(
        &self,
        batch: Bytes,
        within: Duration,
    ) -> Result<Receipt, DataError> {
        let runner = self.0.scripts.runner.get().and_then(Weak::upgrade);
        let written = match runner.zip(Batch::decode(batch).ok()) {
            Some((runner, batch)) => {
                runner
                    .run_forwarded(self.clone(), batch, Instant::now() + within)
                    .await?
            }
            None => Written::default(),
        };
        Ok(Receipt {
            written,
            seen_by: None,
            home: None,
        })
    }

    /// Delays this node's other scripts and writes on these keys.
    pub async fn lock_keys(&self, keys: &BTreeSet<SlotName>) -> LockedKeys<'_> {
        self.0.scripts.locks.exclusive(keys).await
    }

    /// Delays the entries of other regions.
    pub async fn hold_replication(&self) -> OwnedRwLockReadGuard<()> {
        self.node().host().replication_gate.hold().await
    }

    /// Waits for the scripts that have locked keys of a request, and deducts the time from the request's timeout.
    pub(crate) async fn wait_for_scripts(
        &self,
        request: &Request,
        within: &mut Duration,
    ) -> Option<LockedKeys<'_>> {
        let keys = BTreeSet::from_iter(
            request
                .intents
                .iter()
                .map(|one| SlotName::root(&one.collection, &one.key)),
        );
        let (began, delay_max) = (Instant::now(), WRITE_DELAY_MAX.min(*within / 2));
        let locked = tokio::time::timeout(delay_max, self.0.scripts.locks.shared(&keys)).await;
        *within = within.saturating_sub(began.elapsed());
        locked.ok()
    }

    /// Waits until this node has every acknowledged write to these keys.
    pub async fn reach_deciders(&self, keys: &DecidedKeys) -> Result<(), DataError> {
        let catalog = self.catalog();
        let (optional, required): (Vec<_>, Vec<_>) = keys.iter().cloned().partition(|(name, _)| {
            catalog
                .collections
                .get(name)
                .is_some_and(|spec| spec.rules.writes_when_away)
        });
        let within = RequestTimeout::default().as_duration();
        // These collections fall back to the local copy.
        let _ = Box::pin(self.reach_homes(&optional, within)).await;
        Box::pin(self.reach_homes(&required, within)).await
    }

    /// Whether the current request is sampled for tracing.
    pub fn is_traced() -> bool {
        atoll_client::otlp::current().is_some()
    }
}

impl DataError {
    /// The error of a shared write, for one more of its callers.
    pub fn duplicate(&self) -> DataError {
        message::round_trip(self).unwrap_or(DataError::Unanswered)
    }
}

/// Whether nothing was written, and a script that does not write all of its declared keys could still succeed.
fn only_prevents_writing(error: &DataError) -> bool {
    use Reason::{ClockSkew, DiskFull, Forbidden, SeveralHomes, Unauthorized, WrongState};
    matches!(
        error.reason(),
        ClockSkew | DiskFull | Forbidden | SeveralHomes | Unauthorized | WrongState
    )
}
