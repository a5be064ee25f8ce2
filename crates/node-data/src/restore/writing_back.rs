//! Writes the keys of a restore. Those that a constraint refuses wait until the end, when they are tried together: what they
//! refer to may come later, or refer to them.

use std::collections::BTreeMap;

use futures_util::{FutureExt as _, StreamExt as _, TryStreamExt as _, stream};

use atoll_api::http::Restored;
use atoll_core::idempotency::{Derived, IdempotencyKey, request_hash};
use atoll_core::intent::{Intent, PARTS_MAX, Refusal, Rejection};
use atoll_core::retries::Generation;
use atoll_core::{CollectionName, Key, Level, VersionVector};

use super::large_keys;
use super::recheck::{self, Observed, Verdict};
use super::retry::{Retry, is_rejection};
use super::reverting::Change;
use crate::{Data, DataError, Write};
use atoll_node_host::memory::{Pool, Reservation};
use atoll_node_raft::write_error::WriteError;
use atoll_node_region::backup::jobs::Failure;

/// Keys that are named for each kind of change.
const EXAMPLES_MAX: u64 = 5;
/// Of the keys that wait; and of those that are tried in one write.
const WAITING_BYTES_MAX: usize = 64 << 20;
pub(super) const TOGETHER_BYTES_MAX: usize = 8 << 20;
/// What a key costs beside its values.
pub(super) const KEY_BYTES: usize = 256;
const PASSES_MAX: usize = 32;
/// Writes of one key each that are on their way at once.
const AT_ONCE: usize = 64;

/// What makes one key as it was.
pub(super) struct KeyWrite {
    pub(super) collection: CollectionName,
    pub(super) key: Key,
    pub(super) change: Change,
    pub(super) intents: Vec<Intent>,
    /// See [`large_keys::is_large`].
    pub(super) is_large: bool,
    /// What the precondition in `intents` requires.
    pub(super) observed: Observed,
}

pub(super) struct WritingBack {
    data: Data,
    /// Writes whose precondition has failed. Empty outside [`WritingBack::write`].
    stale: Vec<KeyWrite>,
    waiting: Vec<(KeyWrite, Rejection)>,
    waiting_memory: Reservation,
    pub(super) retry: Retry,
    pub(super) restored: BTreeMap<CollectionName, Restored>,
}

impl WritingBack {
    pub(super) fn new(data: Data, collections: &[CollectionName]) -> WritingBack {
        let restored = collections.iter().map(|name| {
            let restored = Restored {
                collection: name.to_string(),
                ..Restored::default()
            };
            (name.clone(), restored)
        });
        WritingBack {
            waiting_memory: data.memory().empty(Pool::Requests),
            data,
            stale: Vec::new(),
            waiting: Vec::new(),
            retry: Retry::default(),
            restored: restored.collect(),
        }
    }

    /// Writes keys, and retries those that only maintenance has changed since they were read.
    pub(super) async fn write(
        &mut self,
        mut writes: Vec<KeyWrite>,
        has_sums: bool,
    ) -> Result<(), Failure> {
        let mut attempts = 0_u32;
        // `recheck` limits the attempts.
        while !writes.is_empty() {
            attempts += 1;
            if has_sums {
                self.write_sums(writes).boxed().await?;
            } else {
                self.write_all(writes, attempts == 1).boxed().await?;
            }
            writes = self.recheck_stale(attempts).boxed().await?;
        }
        Ok(())
    }

    /// Returns the writes to retry, and counts the others.
    async fn recheck_stale(&mut self, attempts: u32) -> Result<Vec<KeyWrite>, Failure> {
        let mut collections = BTreeMap::<CollectionName, Vec<KeyWrite>>::new();
        for write in std::mem::take(&mut self.stale) {
            let name = write.collection.clone();
            collections.entry(name).or_default().push(write);
        }
        let mut retries = Vec::new();
        for (collection, writes) in collections {
            let keys: Vec<(Key, Observed)> = writes
                .iter()
                .map(|write| (write.key.clone(), write.observed.clone()))
                .collect();
            let verdicts = recheck::many(&self.data, &collection, keys, attempts).await?;
            for (mut write, verdict) in writes.into_iter().zip(verdicts) {
                match verdict {
                    Verdict::Retry(observed) => {
                        observed.guard(&mut write.intents);
                        retries.push(KeyWrite { observed, ..write });
                    }
                    Verdict::ClientWrite => self.count(&collection, &write.key, Ok(Change::Keep)),
                    Verdict::GiveUp(why) => {
                        self.count(&collection, &write.key, Err(why.to_owned()));
                    }
                }
            }
        }
        Ok(retries)
    }

    /// At once; else those of each home at once; else one by one.
    async fn write_all(&mut self, writes: Vec<KeyWrite>, is_first: bool) -> Result<(), Failure> {
        let mut homes = BTreeMap::<_, Vec<KeyWrite>>::new();
        for write in self.write_together(writes, is_first).await? {
            let home = self
                .data
                .home_of(&Write::of(write.intents.clone()).request, true);
            homes.entry(home.ok().flatten()).or_default().push(write);
        }
        let has_several = homes.len() > 1;
        for mut writes in homes.into_values() {
            if has_several {
                writes = self.write_together(writes, is_first).await?;
            }
            for write in writes {
                let (write, sent) = send_key(self.data.clone(), self.retry.clone(), write).await?;
                self.note(write, sent);
            }
        }
        Ok(())
    }

    /// Returns false, and counts nothing, if the key has changed since it was read.
    /// The intents in `rest` follow one at a time, so they must commute with the writes of clients.
    pub(super) async fn write_if_unchanged(
        &mut self,
        write: KeyWrite,
        rest: Vec<Intent>,
    ) -> Result<bool, Failure> {
        let mut sent = send(&self.data, &self.retry, Write::of(write.intents.clone())).await?;
        if matches!(sent, Sent::Refused(Rejection::PreconditionFailed(_))) {
            return Ok(false);
        }
        for intent in rest {
            if !matches!(sent, Sent::Done(_)) {
                break;
            }
            sent = match send(&self.data, &Retry::default(), Write::of(vec![intent])).await {
                Ok(Sent::Refused(why)) => Sent::Incomplete(why.to_string()),
                Ok(next) => next,
                Err(failure) => Sent::Incomplete(failure.detail),
            };
        }
        self.note(write, sent);
        Ok(true)
    }

    /// Gives them back if they are refused, or too many. A first attempt with a failed precondition is rechecked as a whole, because
    /// keys may refer to each other. Later attempts are not, so that busy keys cannot use up the attempts of the others.
    async fn write_together(
        &mut self,
        writes: Vec<KeyWrite>,
        is_first: bool,
    ) -> Result<Vec<KeyWrite>, Failure> {
        let fits = writes.iter().map(|one| one.intents.len()).sum::<usize>() <= PARTS_MAX
            && writes.iter().map(KeyWrite::bytes).sum::<usize>() <= TOGETHER_BYTES_MAX;
        if writes.len() < 2 || !fits {
            return Ok(writes);
        }
        let together = writes.iter().flat_map(|one| one.intents.clone()).collect();
        let sent = send(&self.data, &self.retry, Write::of(together)).await?;
        if is_first && matches!(sent, Sent::Refused(Rejection::PreconditionFailed(_))) {
            self.stale.extend(writes);
            return Ok(Vec::new());
        }
        if !matches!(sent, Sent::Done(_)) {
            return Ok(writes);
        }
        for write in writes {
            self.count(&write.collection, &write.key, Ok(write.change));
        }
        Ok(Vec::new())
    }

    /// Each under an idempotency key, so that sums count once when two regions restore them while they are cut off.
    async fn write_sums(&mut self, writes: Vec<KeyWrite>) -> Result<(), Failure> {
        let (data, retry) = (self.data.clone(), self.retry.clone());
        let sending =
            stream::iter(writes).map(move |write| send_key(data.clone(), retry.clone(), write));
        let mut sent = sending.buffered(AT_ONCE).boxed();
        while let Some((write, sent)) = sent.try_next().await? {
            self.note(write, sent);
        }
        Ok(())
    }

    /// Tries the keys that wait, in both directions, for as long as that helps.
    pub(super) async fn finish(&mut self) -> Result<(), Failure> {
        for _ in 0..PASSES_MAX {
            let waiting = std::mem::take(&mut self.waiting);
            let before = waiting.len();
            let none = self.data.memory().empty(Pool::Requests);
            let _retried = std::mem::replace(&mut self.waiting_memory, none);
            let writes = waiting.into_iter().rev().map(|(write, _)| write);
            self.write(writes.collect(), false).await?;
            if self.waiting.len() == before {
                break;
            }
        }
        for (write, why) in std::mem::take(&mut self.waiting) {
            self.count(&write.collection, &write.key, Err(why.to_string()));
        }
        Ok(())
    }

    pub(super) fn count(
        &mut self,
        collection: &CollectionName,
        key: &Key,
        outcome: Result<Change, String>,
    ) {
        let Some(restored) = self.restored.get_mut(collection) else {
            return;
        };
        let (number, what) = match outcome {
            Ok(Change::BringBack) => (&mut restored.brought_back, "brought back".to_owned()),
            Ok(Change::Revert) => (&mut restored.reverted, "reverted".to_owned()),
            Ok(Change::Delete) => (&mut restored.deleted, "deleted".to_owned()),
            Ok(Change::Keep) => (&mut restored.kept, "kept".to_owned()),
            Err(why) => (&mut restored.refused, format!("refused: {why}")),
        };
        *number += 1;
        if *number <= EXAMPLES_MAX {
            restored.examples.push(format!("{:?} {what}", key.as_str()));
        }
    }

    fn note(&mut self, write: KeyWrite, sent: Sent) {
        let outcome = match sent {
            Sent::Done(_) | Sent::Repeated => Ok(write.change),
            Sent::Refused(Rejection::PreconditionFailed(_)) => return self.stale.push(write),
            Sent::Refused(why)
                if may_wait(&why) && self.waiting_memory.bytes() < WAITING_BYTES_MAX =>
            {
                let bytes = self.waiting_memory.bytes() + write.bytes();
                self.waiting_memory = self.data.memory().charge(Pool::Requests, bytes);
                return self.waiting.push((write, why));
            }
            Sent::Refused(why) => Err(why.to_string()),
            Sent::Incomplete(why) => Err(format!(
                "the key is only partly restored ({why}); restore it again with --mode AsOf"
            )),
        };
        self.count(&write.collection, &write.key, outcome);
    }
}

impl KeyWrite {
    pub(super) fn texts(&self) -> impl Iterator<Item = &[u8]> {
        self.intents.iter().map(|intent| intent.action.payload())
    }

    fn bytes(&self) -> usize {
        self.texts().map(|text| KEY_BYTES + text.len()).sum()
    }
}

pub(super) enum Sent {
    /// With all that the deciding region had applied directly afterwards.
    Done(VersionVector),
    /// Its idempotency key was known: nothing was written.
    Repeated,
    Refused(Rejection),
    /// Why only some parts of a large key were written.
    Incomplete(String),
}

fn may_wait(why: &Rejection) -> bool {
    matches!(
        why,
        Rejection::Rule {
            refusal: Refusal::NotUnique | Refusal::MissingReference | Refusal::StillReferenced,
            ..
        }
    )
}

pub(super) async fn send(data: &Data, retry: &Retry, write: Write) -> Result<Sent, Failure> {
    let sent = retry.run(is_rejection, || {
        data.write(write.clone())
            .map(|outcome| outcome.result)
            .boxed()
    });
    match sent.await {
        Ok(receipt) if receipt.written.repeats => Ok(Sent::Repeated),
        Ok(receipt) => Ok(Sent::Done(receipt.written.session)),
        Err(DataError::Write(WriteError::Rejected(rejection)))
            if data.node().admission().may_originate().is_ok() =>
        {
            Ok(Sent::Refused(rejection.cause().clone()))
        }
        Err(error) => Err(error.into()),
    }
}

async fn send_key(
    data: Data,
    retry: Retry,
    mut write: KeyWrite,
) -> Result<(KeyWrite, Sent), Failure> {
    let sent = large_keys::send(&data, &retry, &mut write).boxed().await?;
    Ok((write, sent))
}

/// Writes the first `count` intents of a key atomically.
pub(super) async fn send_first(
    data: &Data,
    retry: &Retry,
    write: &KeyWrite,
    count: usize,
) -> Result<Sent, Failure> {
    let catalog = data.node().catalog();
    let data_type = crate::lens(&catalog, &write.collection)?.spec.data_type;
    if data_type.has_sums() {
        let sent = send(data, retry, with_idempotency_key(data, write, count)).await?;
        // Below level 10, an earlier restore may have used the idempotency key. The write's condition prevents a repeat.
        if !matches!(
            sent,
            Sent::Repeated | Sent::Refused(Rejection::IdempotencyKeyReused(_))
        ) {
            return Ok(sent);
        }
    }
    send(data, retry, Write::of(write.intents[..count].to_vec())).await
}

/// From level 10 on, the idempotency key depends on neither the current nor the restored value, which differ between regions.
fn with_idempotency_key(data: &Data, write: &KeyWrite, count: usize) -> Write {
    let catalog = data.node().catalog();
    let place = format!("{} {:?}", write.collection, write.key);
    let mut named = Write::of(write.intents[..count].to_vec());
    let hash = if catalog.level < Level::RETRIES {
        let condition = write.intents.first().map(|intent| intent.precondition);
        let place = format!("{place} {condition:?}");
        request_hash([place.as_bytes()].into_iter().chain(write.texts()))
    } else {
        let is_stock = catalog.has_minimum(&write.collection);
        named.request.derived = Some(Box::new(Derived {
            request: Generation::first(is_stock).request(),
            ..Derived::default()
        }));
        request_hash([place.as_bytes()])
    };
    named.request.idempotency = IdempotencyKey::new(format!("restore-{hash:x}").into()).ok();
    named
}
