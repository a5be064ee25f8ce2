//! Idempotency keys: which entries carried them, what repeats another one, and forgetting the oldest.

use std::collections::HashMap;
use std::ops::ControlFlow;

use atoll_core::awaited::Awaited;
use atoll_core::idempotency::{Application, Applications};
use atoll_core::{Dot, Entry, IdempotencyKey, Level, MemberState, Timestamp, VersionVector, apply};

use super::{ITEM_BYTES, Transaction};
use crate::catalog::Catalog;
use crate::engine::{Batch, Direction, Family, Read};
use crate::error::StoreError;
use crate::records::retained::Retained;
use crate::records::{damaged, idempotency, twins};

/// Most keys that one call forgets.
pub(crate) const KEYS_A_CALL: usize = 4096;

/// The keys that a group looked at.
#[derive(Default)]
pub(super) struct Keys {
    cached: HashMap<IdempotencyKey, CachedKey>,
    /// The memory of the additions that restores and escrow writes have recorded. The rest of a record is small.
    bytes: usize,
    /// By how much the released keys have grown the number of remembered entries.
    released_growth: i64,
}

struct CachedKey {
    stored: Applications,
    now: Applications,
}

/// Which expired entries stay remembered, because a twin may still arrive.
#[derive(Clone, Copy)]
pub(crate) enum Retention<'a> {
    /// Those that add to counters and are not stable. Below level 10.
    UnstableCounts,
    /// All that are not stable.
    Unstable,
    /// Also those from before an eviction. They are pinned, and do not count towards the limit.
    Awaited(Awaited<'a>),
}

impl<'a> Retention<'a> {
    /// The rule that applies in this state of the store.
    pub(crate) fn of(catalog: &'a Catalog, retained: &'a Retained, stable: &VersionVector) -> Self {
        let members = &catalog.regions;
        let awaited = Awaited {
            known: &retained.known_to_removed,
            members,
        };
        if catalog.level < Level::RETRIES {
            Retention::UnstableCounts
        } else if awaited.is_anybody()
            || !catalog.is_every_removal_stable(stable)
            || members
                .present()
                .any(|one| one.state == MemberState::Joining)
        {
            Retention::Awaited(awaited)
        } else {
            Retention::Unstable
        }
    }
}

/// A remembered entry: in order of age.
type Remembered = (Timestamp, Dot, IdempotencyKey);

impl Transaction<'_> {
    /// The entries that carried a key, as far as they are remembered.
    pub(crate) fn applications(
        &mut self,
        key: &IdempotencyKey,
    ) -> Result<&mut Applications, StoreError> {
        if !self.keys.cached.contains_key(key) {
            let stored = self.stored_applications(key)?;
            for application in &stored.0 {
                self.keys.count_memory(application);
            }
            let now = stored.clone();
            self.keys
                .cached
                .insert(key.clone(), CachedKey { stored, now });
        }
        let cached = self.keys.cached.get_mut(key);
        Ok(&mut cached.expect("it is there by now").now)
    }

    /// Moves the keys into the overlay if they are large, as the end of a group would store them. Only between two entries.
    pub(crate) fn release_keys(&mut self) -> Result<(), StoreError> {
        if self.keys.bytes <= self.decoded_bytes_max / 2 {
            return Ok(());
        }
        let (growth, mut batch) = (self.key_growth(), Batch::new());
        std::mem::take(&mut self.keys).into_batch(&mut batch);
        self.keys.released_growth = growth;
        self.write_encoded(batch)
    }

    /// A copy of [`Transaction::applications`].
    pub(super) fn read_applications(
        &self,
        key: &IdempotencyKey,
    ) -> Result<Applications, StoreError> {
        match self.keys.cached.get(key) {
            Some(cached) => Ok(cached.now.clone()),
            None => self.stored_applications(key),
        }
    }

    fn stored_applications(&self, key: &IdempotencyKey) -> Result<Applications, StoreError> {
        let bytes = self.base.get(Family::Meta, &idempotency::key(key))?;
        Ok(bytes
            .map(idempotency::decode)
            .transpose()?
            .unwrap_or_default())
    }

    /// Remembers an applied entry under its key, and takes out of counters what a repeat added.
    pub(crate) fn remember_key(&mut self, entry: &Entry) -> Result<(), StoreError> {
        let Some(idempotency) = &entry.idempotency else {
            return Ok(());
        };
        let applications = self.applications(&idempotency.key)?;
        for dot in applications.admit(entry, idempotency.request) {
            if dot == entry.version_dot() {
                apply::discount(self, entry)?;
                continue;
            }
            let missing = || {
                damaged(
                    "log",
                    format!("{dot} has an idempotency record but is missing from the log"),
                )
            };
            let twin = self.with_entry(dot, Entry::clone)?.ok_or_else(missing)?;
            apply::discount(self, &twin)?;
        }
        Ok(())
    }

    /// Forgets entries older than `before`, and the oldest beyond `keys_max`, as far as one call goes; `kept`
    /// is how many there were before this group.
    pub(crate) fn forget_keys(
        &mut self,
        before: Timestamp,
        keys_max: u64,
        kept: u64,
        stable: &VersionVector,
        retention: Retention<'_>,
    ) -> Result<(), StoreError> {
        let before = match retention {
            Retention::UnstableCounts => before,
            Retention::Unstable => {
                self.forget_pinned_keys()?;
                before
            }
            // Clients may still reach the evicted region, so only the limit applies.
            Retention::Awaited(_) => Timestamp(0),
        };
        let kept = kept.saturating_add_signed(self.key_growth());
        let surplus = usize::try_from(kept.saturating_sub(keys_max)).unwrap_or(usize::MAX);
        let stays = |n: usize, time: Timestamp| n >= surplus && time >= before;
        for (n, (time, dot, key)) in self.oldest_keys(&stays)?.into_iter().enumerate() {
            if stays(n, time) {
                break;
            }
            match retention {
                Retention::UnstableCounts if !stable.covers(dot) => {
                    self.applications(&key)?
                        .0
                        .retain(|a| a.dot != dot || a.counts);
                }
                _ if !stable.covers(dot) => {}
                Retention::Awaited(awaited) if awaited.may_have(dot) => {
                    for one in &mut self.applications(&key)?.0 {
                        one.is_pinned |= one.dot == dot;
                    }
                    self.set_record(
                        idempotency::pinned_key(time, dot),
                        Some(idempotency::encode_named(&key)),
                    );
                }
                _ => self.forget_key(&key, dot)?,
            }
            self.release_keys()?;
        }
        Ok(())
    }

    fn forget_pinned_keys(&mut self) -> Result<(), StoreError> {
        for (rest, named) in self.first_records(idempotency::PINNED, KEYS_A_CALL)? {
            let record = [idempotency::PINNED, &rest].concat();
            let (_, dot) = idempotency::decode_time_key(&record)?;
            self.forget_key(&idempotency::decode_named(&named)?, dot)?;
            self.set_record(record, None);
            self.release_keys()?;
        }
        Ok(())
    }

    fn forget_key(&mut self, key: &IdempotencyKey, dot: Dot) -> Result<(), StoreError> {
        let known = self.applications(key)?;
        let has_twins = known.0.iter().any(|a| a.dot == dot && a.has_twins);
        let removed = known.0.extract_if(.., |a| a.dot == dot).last();
        if let Some(removed) = removed {
            known.keep_generation(removed);
        }
        if has_twins {
            self.set_record(twins::key(dot), None);
        }
        Ok(())
    }

    /// Remembered entries in order of age up to one that stays, at most [`KEYS_A_CALL`].
    fn oldest_keys(
        &self,
        stays: &dyn Fn(usize, Timestamp) -> bool,
    ) -> Result<Vec<Remembered>, StoreError> {
        let mut oldest: Vec<Remembered> = Vec::new();
        for (key, cached) in &self.keys.cached {
            let fresh = unpinned(&cached.now).filter(|a| !holds(&cached.stored, a.dot));
            oldest.extend(fresh.map(|a| (a.time, a.dot, key.clone())));
        }
        let (mut stored, mut failed) = (0, None);
        let mut look = |place: &[u8], value: &[u8]| {
            let (time, dot) = idempotency::decode_time_key(place)?;
            if stays(stored, time) || stored == KEYS_A_CALL {
                return Ok(ControlFlow::Break(()));
            }
            let key = idempotency::decode_named(value)?;
            let cached = self.keys.cached.get(&key);
            if cached.is_none_or(|cached| holds(&cached.now, dot)) {
                oldest.push((time, dot, key));
                stored += 1;
            }
            Ok::<_, StoreError>(ControlFlow::Continue(()))
        };
        self.base.scan_prefix(
            Family::Meta,
            idempotency::time_prefix(),
            Direction::Forward,
            &mut |place, value| {
                look(place, value).unwrap_or_else(|error| {
                    failed = Some(error);
                    ControlFlow::Break(())
                })
            },
        )?;
        if let Some(error) = failed {
            return Err(error);
        }
        oldest.sort_unstable();
        oldest.truncate(KEYS_A_CALL);
        Ok(oldest)
    }

    /// By how much the number of remembered entries grew.
    pub(crate) fn key_growth(&self) -> i64 {
        let length = |all: &Applications| i64::try_from(unpinned(all).count()).unwrap_or(i64::MAX);
        let keys = self.keys.cached.values();
        keys.map(|cached| length(&cached.now) - length(&cached.stored))
            .sum::<i64>()
            + self.keys.released_growth
    }
}

impl Keys {
    pub(super) fn count_memory(&mut self, application: &Application) {
        for (at, _) in &application.stock {
            self.bytes += ITEM_BYTES + at.key.as_bytes().len() + at.path.as_bytes().len();
        }
    }

    /// Writes what changed into `batch`.
    pub(super) fn into_batch(self, batch: &mut Batch) {
        let mut changed: Vec<_> = self.cached.into_iter().collect();
        changed.retain(|(_, cached)| cached.now != cached.stored);
        for (key, CachedKey { stored, now }) in changed {
            let place = idempotency::key(&key);
            if now.0.is_empty() {
                batch.delete(Family::Meta, &place);
            } else {
                batch.put(Family::Meta, &place, &idempotency::encode(&now));
            }
            for gone in unpinned(&stored).filter(|a| !holds(&now, a.dot)) {
                batch.delete(Family::Meta, &idempotency::time_key(gone.time, gone.dot));
            }
            for new in unpinned(&now).filter(|a| !holds(&stored, a.dot)) {
                let by_time = idempotency::time_key(new.time, new.dot);
                batch.put(Family::Meta, &by_time, &idempotency::encode_named(&key));
            }
        }
    }
}

fn holds(applications: &Applications, dot: Dot) -> bool {
    unpinned(applications).any(|a| a.dot == dot)
}

/// The entries that are listed by age.
fn unpinned(applications: &Applications) -> impl Iterator<Item = &Application> {
    applications.0.iter().filter(|a| !a.is_pinned)
}

#[cfg(test)]
mod tests {
    use atoll_core::retries::Generation;
    use atoll_core::state::SlotName;
    use atoll_core::{Idempotency, Path, ReplicaId, SlotWrite};

    use super::*;
    use crate::engine::MemoryEngine;
    use crate::transaction::Limits;

    #[test]
    fn the_records_of_many_restores_are_written_and_forgotten_in_bounded_memory() {
        let (engine, mut vector) = (MemoryEngine::default(), VersionVector::new());
        let mut tx = Transaction::new(&engine, 0);
        tx.limit(Limits::of(64 << 10), Some(&engine));
        let root = SlotName::root(&"c".parse().unwrap(), &"k".parse().unwrap());
        let name = |n: u64| IdempotencyKey::new(bytes::Bytes::from(format!("restore{n}"))).unwrap();
        let add = |field: u8| SlotWrite::Add {
            path: Path::root().child(&[field]),
            delta: 1,
            fraction: Default::default(),
        };
        for n in 1..=30_u64 {
            let mut entry = Entry::next(
                ReplicaId(1),
                &vector,
                Timestamp(0),
                Timestamp::from_millis(n),
                Level::NEWEST,
            );
            entry
                .operations
                .push(root.operation((0..10_u8).map(add).collect()));
            entry.idempotency = Some(Idempotency {
                key: name(n),
                request: Generation::first(false).request(),
                count: None,
                next: None,
            });
            tx.admit(&entry, true, |_| false).unwrap();
            tx.release_keys().unwrap();
            vector.raise(entry.dot);
            assert!(tx.keys.cached.len() <= 2);
        }
        assert_eq!(tx.key_growth(), 30);

        tx.forget_keys(Timestamp(0), 5, 0, &vector, Retention::Unstable)
            .unwrap();
        assert!(tx.keys.cached.len() <= 2);
        assert_eq!(tx.key_growth(), 5);
        let additions = [25, 26].map(|n| tx.read_applications(&name(n)).unwrap().0[0].stock.len());
        assert_eq!(additions, [0, 10]);
    }
}
