//! Removes a large expired key with several entries of bounded size. See docs/develop/large-keys.md.
//!
//! Garbage collection writes one part in each command, so other writes run in between. So does a write to a Map or Mixed key that cannot
//! be renewed any more. Other writes log all parts at once, and defer the removals.

use std::sync::Arc;

use atoll_core::apply::EntryWrite;
use atoll_core::expand::Failure;
use atoll_core::expiry::parts::{ExpiredKey, Values};
use atoll_core::extent::{ENTRY_BYTES_MAX, WRITE_WORK};
use atoll_core::intent::{Action, Rejection};
use atoll_core::lifetime::Outlived;
use atoll_core::state::{ReadState as _, SlotName, SlotPage};
use atoll_core::{DataType, Entry, Level, Operation, Path, Timestamp};

use super::Work;
use crate::command::Request;
use crate::error::StoreError;
use crate::records::{expiry, slot_key};

/// The bytes of decoded slots in a part, for each element of the bulk threshold.
const PART_BYTES_PER_ELEMENT: usize = 1024;
/// Of the resets in the entry that precedes a write. Further keys get entries of their own.
const RESET_BYTES_MAX: usize = 8 << 20;

/// What garbage collection does next with an expired key.
pub(super) enum Step {
    /// At most one part is left, so an ordinary sweep follows.
    Sweep,
    /// The key has to stay for now.
    Keep,
    /// The next command continues with this key.
    Repeat,
}

/// The expired keys of one write that are removed in parts.
#[derive(Default)]
pub(super) struct LargeKeys {
    pub(super) keys: Vec<ExpiredKey>,
    /// Of all its expired keys.
    reset_bytes: usize,
}

impl Work<'_> {
    /// Removes the next part of a key, if it `is_first` in the command. The key's expiry `record` keeps the position.
    pub(super) fn expire_part(
        &mut self,
        now: Timestamp,
        record: &[u8],
        root: &SlotName,
        outlived: Option<&Outlived>,
        is_first: bool,
    ) -> Result<Step, StoreError> {
        let Some(key) = self.divisible(root, outlived)? else {
            return Ok(Step::Sweep);
        };
        let damage_met = self.tx.damage().times;
        let after = slot_key::decode_path(&self.tx.record(record)?.unwrap_or_default())?;
        let SlotPage { slots, next } = self.read_part(root, &after)?;
        let Some(last) = next else {
            return Ok(Step::Sweep);
        };
        // A single large value also fills a page.
        if self.tx.read_below(root, Some(&last), 1)?.slots.is_empty() {
            return Ok(Step::Sweep);
        }
        // A region that is evicted after the first part already knows that the key has expired.
        if !self.is_expiry_stable(root)?
            || (after.is_root() && self.keeps_expired(root)?)
            || self.tx.damage().times > damage_met
        {
            return Ok(Step::Keep);
        }
        if is_first {
            if let Some(part) = key.part(&slots, Values::Sweep) {
                self.write_part(now, part)?;
            }
            self.tx
                .set_record(record.to_vec(), Some(last.as_bytes().to_vec()));
        }
        Ok(Step::Repeat)
    }

    /// Removes one part of a large expired Map or Mixed key that the request writes, and returns whether it did. The request may still be
    /// rejected, so no renewal must be able to arrive.
    pub(super) fn expire_part_for(
        &mut self,
        now: Timestamp,
        request: &Request,
    ) -> Result<bool, StoreError> {
        if self.catalog.level < Level::BULK_DELETES
            || request.deletes_expired
            || self.recovery.is_under_way()
        {
            return Ok(false);
        }
        for intent in &request.intents {
            let spec = self.catalog.collections.get(&intent.collection);
            // A Redis command deletes an expired Mixed key itself, which is deferred.
            let has_parts = spec.is_some_and(|spec| {
                spec.data_type == DataType::Map
                    || (spec.data_type == DataType::Mixed
                        && !spec.data_type.is_drafted(&intent.action))
            });
            if !has_parts
                || matches!(
                    intent.action,
                    Action::Check | Action::Delete | Action::Touch
                )
            {
                continue;
            }
            let root = SlotName::root(&intent.collection, &intent.key);
            let (None, Some(expires)) = self.tx.expiries(&root, u64::MAX)? else {
                continue;
            };
            if expires.at > now.millis()
                || self.may_write(now).is_err()
                || self.catalog.needs_majority(request)
                || !self.has_many_slots(&root)?
                || self.may_lack_renewal(expires.at)?
            {
                continue;
            }
            let record = expiry::key(expires, &slot_key::encode(&root));
            self.tx.spill()?;
            if matches!(
                self.expire_part(now, &record, &root, None, true)?,
                Step::Repeat
            ) {
                // Otherwise the position would outlast a later write of this group that removes the record.
                self.tx.spill()?;
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn has_many_slots(&self, root: &SlotName) -> Result<bool, StoreError> {
        let (mut missing, mut next) = (self.tx.deferred_deletes_min, Some(Path::root()));
        while let Some(after) = next.take_if(|_| missing > 0) {
            let page = self.tx.page_below(root, Some(&after))?;
            missing = missing.saturating_sub(page.slots.len());
            next = page.next;
        }
        Ok(missing == 0)
    }

    /// If an expired key is too large for the entry that precedes a write, adds it to `large` and returns its final sweep.
    pub(super) fn split_removal(
        &self,
        root: &SlotName,
        outlived: Option<&Outlived>,
        large: &mut LargeKeys,
    ) -> Result<Option<Operation>, Failure<StoreError>> {
        let Some(key) = self.divisible(root, outlived).map_err(Failure::State)? else {
            return Ok(None);
        };
        let size = key.size(&self.tx).map_err(Failure::State)?;
        self.spend(size.slots * WRITE_WORK);
        large.reset_bytes += size.reset_bytes;
        // A consensus proposal carries all parts in one entry.
        if self.drafts_as.is_some() && large.reset_bytes > ENTRY_BYTES_MAX {
            let problem = format!(
                "key {:?} has expired, and has too many counters to remove in one majority write; try again after garbage collection",
                root.key.as_str()
            );
            return Err(Rejection::TooLarge(problem).into());
        }
        let fits = size.reset_bytes == 0 || large.reset_bytes <= RESET_BYTES_MAX;
        if fits && size.slots < self.tx.bulk_deletes_min {
            return Ok(None);
        }
        let last_part = key.last_part(&self.tx.slot(root).map_err(Failure::State)?);
        large.keys.push(key);
        Ok(Some(last_part))
    }

    /// Logs all parts of these keys, except for their final sweeps.
    pub(super) fn write_parts(
        &mut self,
        now: Timestamp,
        keys: &[ExpiredKey],
    ) -> Result<(), StoreError> {
        self.each_part(keys, |work, part| {
            work.write_part(now, part)?;
            work.tx.begin();
            work.spill_entries()
        })
    }

    /// Applies the same parts and then `entry`, so that one rollback undoes them all.
    pub(super) fn try_removal(
        &mut self,
        entry: &Entry,
        keys: &[ExpiredKey],
    ) -> Result<(), StoreError> {
        self.tx.begin();
        self.tx.catalog = Some(Arc::clone(&self.catalog));
        self.tx.applied = None;
        self.each_part(keys, |work, part| {
            let write = EntryWrite {
                entry,
                operation: &part,
            };
            write.apply(&mut work.tx, &mut 0).map(drop)
        })?;
        self.apply_operations(entry).map(drop)
    }

    fn each_part(
        &mut self,
        keys: &[ExpiredKey],
        mut apply: impl FnMut(&mut Self, Operation) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        for key in keys {
            let (mut next, mut created) = (Some(Path::root()), key.created);
            while let Some(after) = next {
                self.tx.spill()?;
                let page = self.read_part(&key.root, &after)?;
                if let Some(mut part) = key.part(&page.slots, Values::Leave) {
                    part.merging.clears_expired = created.take();
                    apply(self, part)?;
                }
                next = page.next;
            }
        }
        Ok(())
    }

    fn divisible(
        &self,
        root: &SlotName,
        outlived: Option<&Outlived>,
    ) -> Result<Option<ExpiredKey>, StoreError> {
        if self.catalog.level < Level::BULK_DELETES {
            return Ok(None);
        }
        Ok(ExpiredKey::of(root, &self.tx.slot(root)?, outlived))
    }

    /// No slot may have changed since the last spill, or the nodes of a region would write different parts.
    fn read_part(&self, root: &SlotName, after: &Path) -> Result<SlotPage, StoreError> {
        let bytes = self
            .tx
            .bulk_deletes_min
            .saturating_mul(PART_BYTES_PER_ELEMENT);
        self.tx.read_below(root, Some(after), bytes)
    }

    fn write_part(&mut self, now: Timestamp, mut part: Operation) -> Result<(), StoreError> {
        part.writes.pack();
        let entry = Entry {
            operations: vec![part],
            ..self.next_entry(now)
        };
        self.originate_whole(entry).map(drop)
    }
}
