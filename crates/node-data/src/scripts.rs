//! Sends Redis scripts to the node that orders the writes to their keys, and commits their results.
//!
//! Scripts travel as a [`Write`] whose intents only select the destination. That write never enters a log.

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use tokio::sync::{OwnedRwLockReadGuard, RwLock};
use tokio::time::Instant;

use atoll_api::http::{Reason, RequestTimeout};
use atoll_core::intent::Intent;
use atoll_core::state::SlotName;
use atoll_core::types::mixed::{Batch, Command, Effect};
use atoll_core::{CollectionName, Key, Level};
use atoll_store::Request;
pub use atoll_store::{Output, Written};

use crate::key_locks::KeyLocks;
pub use crate::key_locks::LockedKeys;
use crate::leader::pause_before_retry;
use crate::{Data, DataError, Receipt, Write, WriteError, message};

/// Scripts with more input or output run on the client's node.
pub const FORWARDED_BYTES_MAX: usize = Batch::REPLIES_BYTES_MAX;
/// How long forwarded scripts wait for their turn.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(30);
/// These keys only select a destination. The commit checks all keys.
const ROUTING_KEYS_MAX: usize = 256;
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
    /// Scripts that were routed by their keys (`is_routed`) must not be forwarded again.
    fn run_forwarded(
        self: Arc<Self>,
        data: Data,
        batch: Batch,
        start_by: Instant,
        is_routed: bool,
    ) -> BoxFuture<'static, Result<Written, DataError>>;
}

#[derive(Default)]
pub(crate) struct State {
    runner: OnceLock<Weak<dyn ScriptRunner>>,
    pub(crate) locks: KeyLocks,
    /// See [`Data::delay_cancellations`].
    pub(crate) requeuing: RwLock<()>,
}

impl Data {
    pub fn set_script_runner(&self, runner: Weak<dyn ScriptRunner>) {
        self.0.scripts.runner.get_or_init(|| runner);
    }

    pub fn can_forward_scripts(&self) -> bool {
        self.catalog().level >= Level::FORWARDED_SCRIPTS
    }

    /// Runs a batch on the leader that decides `keys`, or else on this region's leader. `None` if the caller should run the batch.
    /// Requires [`Data::can_forward_scripts`].
    pub async fn forward_scripts(
        &self,
        batch: &Batch,
        keys: &BTreeSet<SlotName>,
    ) -> Result<Option<Written>, DataError> {
        let intents: Vec<Intent> = keys
            .iter()
            .filter(|root| self.is_decided(&root.collection) && self.may_write_key(root))
            .take(ROUTING_KEYS_MAX)
            .map(Batch::routing_intent)
            .collect();
        if !intents.is_empty() {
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
        let encoded = encode(batch);
        if encoded.len() > FORWARDED_BYTES_MAX {
            return Ok(None);
        }
        let mut write = Write::of(intents);
        write.script = Some(ScriptStep::Run(encoded));
        if !write.request.intents.is_empty() && !batch.scope.prefixes.is_empty() {
            // The scripts can also read keys that any region writes, and must see at least this region's values.
            Box::pin(self.catch_up()).await?;
            write.seen.push((*self.applied()).clone());
        }
        let until = Instant::now() + QUEUE_TIMEOUT;
        let written = loop {
            let error = match self.write(write.clone()).await.result {
                Ok(receipt) => break receipt.written,
                Err(error) => error,
            };
            // Nothing was written, and most Redis clients would not retry.
            let is_busy = matches!(error, DataError::Write(WriteError::Overloaded));
            if !is_busy || !pause_before_retry(until).await {
                return Err(self.qualify(error));
            }
        };
        Ok((!written.output.replies().is_empty()).then_some(written))
    }

    pub(crate) async fn serve_scripts(
        &self,
        batch: Bytes,
        routing: &Request,
        within: Duration,
    ) -> Result<Receipt, DataError> {
        // The sender of a consensus write gives up after `within`, so the commit needs the other half.
        let wait = if self.catalog().is_held(routing) {
            within / 2
        } else {
            QUEUE_TIMEOUT
        };
        let is_routed = !routing.intents.is_empty();
        let runner = self.0.scripts.runner.get().and_then(Weak::upgrade);
        let written = match runner.zip(decode(batch)) {
            Some((runner, batch)) => {
                runner
                    .run_forwarded(self.clone(), batch, Instant::now() + wait, is_routed)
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

    /// Like [`Data::lock_keys`], without waiting. The error is a key that is in use.
    pub fn try_lock_keys(
        &self,
        keys: &BTreeSet<SlotName>,
    ) -> Result<LockedKeys<'_>, Box<SlotName>> {
        self.0.scripts.locks.try_exclusive(keys)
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

/// All scripts have their sources by now, so `EVALSHA` is free to mean "the script of the previous call".
fn encode(batch: &Batch) -> Bytes {
    let mut compact = batch.clone();
    for (call, previous) in compact.calls.iter_mut().skip(1).zip(&batch.calls) {
        if call.command.effect == Effect::Script
            && call.command.name == previous.command.name
            && call.arguments[0] == previous.arguments[0]
        {
            call.command = Command::named(b"evalsha").expect("the command table has it");
            call.arguments[0] = Bytes::new();
        }
    }
    compact.to_bytes()
}

fn decode(bytes: Bytes) -> Option<Batch> {
    let mut batch = Batch::decode(bytes).ok()?;
    let mut previous: Option<(&'static Command, Bytes)> = None;
    for call in &mut batch.calls {
        if call.command.name == "evalsha" {
            (call.command, call.arguments[0]) = previous.clone()?;
        } else if call.command.effect == Effect::Script {
            previous = Some((call.command, call.arguments[0].clone()));
        }
    }
    Some(batch)
}

/// Whether nothing was written, and a script that does not write all of its declared keys could still succeed.
fn only_prevents_writing(error: &DataError) -> bool {
    use Reason::{ClockSkew, DiskFull, Forbidden, SeveralHomes, Unauthorized, WrongState};
    matches!(
        error.reason(),
        ClockSkew | DiskFull | Forbidden | SeveralHomes | Unauthorized | WrongState
    )
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use atoll_core::types::mixed::{Call, Protocol, Scope};

    use super::*;

    #[test]
    fn a_repeated_source_is_sent_once() {
        let call = |(name, source): (&str, &str)| Call {
            command: Command::named(name.as_bytes()).unwrap(),
            arguments: vec![source.repeat(1000).into(), "0".into()],
            seed: 1,
        };
        let calls = [
            ("eval", "a"),
            ("eval", "a"),
            ("eval", "a"),
            ("eval_ro", "a"),
            ("eval_ro", "b"),
        ];
        let batch = Batch {
            scope: Arc::new(Scope {
                database: "cache".parse().unwrap(),
                prefixes: BTreeMap::new(),
            }),
            calls: calls.map(call).into(),
            watched: Vec::new(),
            protocol: Protocol::Resp2,
        };
        let encoded = encode(&batch);
        assert_eq!(encoded.len() / 1000, 3);
        assert_eq!(decode(encoded).unwrap().to_bytes(), batch.to_bytes());
    }
}
