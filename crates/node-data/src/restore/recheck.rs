//! Decides whether a restore may retry a write whose precondition has failed.
//!
//! Garbage collection and expiry change a key's fingerprint, as a client does. The state cannot tell them apart, because a
//! client's delete may leave no trace there, so the replication log decides.
//!
//! Invariants: a key is kept only with evidence of a client's write, and gets a new precondition only with proof that there was none.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;

use atoll_core::intent::{Action, Intent, Precondition};
use atoll_core::view::{self, Lens};
use atoll_core::{
    CollectionName, DataType, Key, Level, Operation, SlotWrite, VersionVector, expiry, rights, wire,
};
use atoll_node_region::backup::jobs::Failure;
use atoll_store::engine::Read;
use atoll_store::query::{self, Slots};
use atoll_store::records::retained;
use atoll_store::{Arrival, StoreError, log};

use super::live_state;
use super::reverting::Newer;
use crate::Data;
use crate::log_gates::LogGates;
use crate::metered::Retains;

pub(super) const ATTEMPTS_MAX: u32 = 8;
/// Each further attempt waits this much longer, because the key's home region may lag behind this one.
const BACKOFF_STEP: Duration = Duration::from_millis(100);
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(5);
/// Other readers of the log get a turn after this much.
const LOG_PAGE_BYTES: usize = 1 << 20;
/// Truncated writes may have grown a key far beyond the size that the restore has charged, so at most this much is loaded.
const UNCHARGED_KEY_BYTES: usize = 256 << 10;
pub(super) const EXHAUSTED: &str = "the key changed during every attempt; repeat the restore";
const TRUNCATED: &str = "the key changed, and the log no longer shows whether a client changed it; run `atoll backup create`, then repeat the restore with --keep-after";

/// A key as the restore has read it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Observed {
    pub(super) fingerprint: u128,
    /// Entries that the read had seen.
    pub(super) applied: Arc<VersionVector>,
    /// See [`hide_expired`].
    pub(super) needs_check: bool,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Retry(Observed),
    ClientWrite,
    /// The key must be reported as refused, for this reason.
    GiveUp(&'static str),
}

/// One verdict for each key, in order, after `attempts` failed writes. The keys must be distinct.
pub(super) async fn many(
    data: &Data,
    collection: &CollectionName,
    keys: Vec<(Key, Observed)>,
    attempts: u32,
) -> Result<Vec<Verdict>, Failure> {
    if attempts > 1 {
        tokio::time::sleep(BACKOFF_STEP * (attempts - 1)).await;
    }
    let mut names: Vec<(CollectionName, Option<Key>)> = Vec::new();
    let mut seen_by_all = VersionVector::clone(&data.node().vector());
    for (key, observed) in &keys {
        seen_by_all = seen_by_all.meet(&observed.applied);
        names.push((collection.clone(), Some(key.clone())));
    }
    // If this region still lacks the change, the next attempt fails like the last.
    let _ = data.reach_homes(&names, CATCH_UP_TIMEOUT).boxed().await;
    let (reader, name) = (data.clone(), collection.clone());
    // After a truncation, the search can begin anywhere.
    let log_from: u64 = data.node().raft().log.start_for(&seen_by_all).unwrap_or(0);
    // Not metered: it holds one key at a time, and the caller's page is still charged.
    let read = live_state::read_with_log(
        data,
        Retains::Response,
        log_from,
        move |live: &dyn Read, _| {
            let (catalog, now_ms) = (reader.node().catalog(), reader.expiry_time_ms());
            match catalog.lens(&name) {
                Some(lens) => {
                    decide(live, &reader.0.log_gates, &lens, &keys, attempts, now_ms).map(Some)
                }
                None => Ok(None),
            }
        },
    );
    let verdicts: Option<Vec<Verdict>> = read.boxed().await?;
    verdicts.ok_or_else(|| Failure::from(crate::DataError::UnknownCollection(collection.clone())))
}

pub(super) async fn one(
    data: &Data,
    collection: &CollectionName,
    key: &Key,
    observed: Observed,
    attempts: u32,
) -> Result<Verdict, Failure> {
    let keys = vec![(key.clone(), observed)];
    let mut verdicts = many(data, collection, keys, attempts).boxed().await?;
    Ok(verdicts.pop().unwrap_or(Verdict::GiveUp(EXHAUSTED)))
}

impl Observed {
    /// Makes the intents of one key conditional on this observation, in place of an earlier one.
    pub(super) fn guard(&self, intents: &mut Vec<Intent>) {
        let Some(first) = intents.first_mut() else {
            return;
        };
        if self.needs_check && first.action != Action::Check {
            first.precondition = None;
            let check = Intent::new(first.collection.clone(), first.key.clone(), Action::Check);
            intents.insert(0, check);
        }
        intents[0].precondition = Some(Precondition::Matches(self.fingerprint));
    }
}

/// Returns whether the precondition needs a separate intent. A put first removes an expired key, which leaves a Document's
/// tombstone or a Mixed key's counter totals. Those would fail the put's own precondition.
pub(super) fn hide_expired(lens: &Lens<'_>, slots: &mut Slots, now_ms: u64) -> bool {
    let was_stored = !slots.is_empty();
    expiry::hide(slots, || now_ms);
    was_stored
        && slots.is_empty()
        && matches!(lens.spec.data_type, DataType::Document | DataType::Mixed)
        && lens.level >= Level::CHECKS
}

/// `live` must be one snapshot, so that no write falls between the log and the new fingerprint.
fn decide(
    live: &dyn Read,
    gates: &LogGates,
    lens: &Lens<'_>,
    keys: &[(Key, Observed)],
    attempts: u32,
    now_ms: u64,
) -> Result<Vec<Verdict>, StoreError> {
    let truncated: VersionVector = retained::read(live)?.gone;
    let applied = Arc::new(query::applied(live)?.vector);
    let written = written_by_clients(live, gates, &lens.spec.name, keys)?;
    let mut verdicts = Vec::new();
    for (key, before) in keys {
        if written.contains(key) {
            verdicts.push(Verdict::ClientWrite);
            continue;
        }
        let is_logged = before.applied.covers_all(&truncated);
        let bytes_max = if is_logged {
            usize::MAX
        } else {
            UNCHARGED_KEY_BYTES
        };
        let Some(mut slots) = query::slots_within(live, &lens.spec.name, key, bytes_max)? else {
            verdicts.push(Verdict::GiveUp(TRUNCATED));
            continue;
        };
        let newer = Newer {
            than: VersionVector::clone(&before.applied),
            after_ms: u64::MAX,
        };
        let has_newer_version = newer.is_in(&slots);
        let needs_check = hide_expired(lens, &mut slots, now_ms);
        let fingerprint = view::fingerprint(&slots);
        verdicts.push(if !is_logged && has_newer_version {
            Verdict::ClientWrite
        } else if !is_logged && fingerprint != before.fingerprint {
            Verdict::GiveUp(TRUNCATED)
        } else if attempts >= ATTEMPTS_MAX {
            Verdict::GiveUp(EXHAUSTED)
        } else {
            Verdict::Retry(Observed {
                fingerprint,
                applied: Arc::clone(&applied),
                needs_check,
            })
        });
    }
    Ok(verdicts)
}

/// The keys that a client has written since they were observed, according to the retained log.
fn written_by_clients(
    live: &dyn Read,
    gates: &LogGates,
    collection: &CollectionName,
    keys: &[(Key, Observed)],
) -> Result<BTreeSet<Key>, StoreError> {
    let mut seen_by_all: VersionVector = query::applied(live)?.vector;
    let mut seen = BTreeMap::<Key, Arc<VersionVector>>::new();
    for (key, observed) in keys {
        seen_by_all = seen_by_all.meet(&observed.applied);
        seen.insert(key.clone(), Arc::clone(&observed.applied));
    }
    seen_by_all.merge(&retained::read(live)?.gone);
    let mut written = BTreeSet::<Key>::new();
    let mut inspect = |arrival: &Arrival| -> Result<(), StoreError> {
        let entry = wire::decode_entry(&arrival.frame)?;
        let is_unseen = |key: &Key| seen.get(key).is_some_and(|it| !it.covers(arrival.dot));
        if let Some(dropping) = &entry.drops
            && dropping.collection == *collection
        {
            written.extend(seen.keys().filter(|&key| is_unseen(key)).cloned());
        }
        for operation in &entry.operations {
            if operation.collection == *collection
                && is_unseen(&operation.key)
                && !is_maintenance(operation)
                && let Some((key, _)) = seen.get_key_value(&operation.key)
            {
                // The operation's own key would keep the whole frame in memory.
                written.insert(key.clone());
            }
        }
        Ok(())
    };
    let mut next: Option<u64> = Some(log::start_for(live, &seen_by_all)?);
    while let Some(from) = next.take() {
        let mut result: Result<(), StoreError> = Ok(());
        let mut bytes = 0_usize;
        gates.scan(live, from, &mut |arrival: Arrival| {
            result = inspect(&arrival);
            bytes += arrival.frame.len();
            next = (bytes >= LOG_PAGE_BYTES).then_some(arrival.index + 1);
            result.is_ok() && next.is_none()
        })?;
        result?;
    }
    Ok(written)
}

/// Looks at every write, because a client's operation can include maintenance.
fn is_maintenance(operation: &Operation) -> bool {
    let is_expiry = operation.is_expiry();
    operation.merging.ledger_note.is_some()
        || operation.writes.stream().all(|write| match &*write {
            SlotWrite::Sweep { .. } | SlotWrite::Collect { .. } | SlotWrite::Retract { .. } => true,
            SlotWrite::Reset { .. } | SlotWrite::Drop { .. } | SlotWrite::DropElements { .. } => {
                is_expiry
            }
            SlotWrite::Add { path, .. } => rights::is_gift(path),
            SlotWrite::Assign { .. } | SlotWrite::Mark { .. } => false,
        })
}

#[cfg(test)]
mod tests;
