//! Reads the slots of a key that may not fit into memory.

use std::ops::Bound;

use bytes::Bytes;

use atoll_core::state::{ReadState as _, SlotName, SlotPage};
use atoll_core::{Path, Slot};

use super::{ITEM_BYTES, Transaction};
use crate::engine::{Direction, Family, Read as _, flow};
use crate::error::StoreError;
use crate::records::index::end_of;
use crate::records::{slot, slot_key};

/// Of the decoded slots of a page. The last one may go beyond.
pub(crate) const PAGE_BYTES: usize = 1 << 20;

impl Transaction<'_> {
    /// The page ends at the same slot on all nodes only if no slot has changed since the last spill.
    pub(crate) fn read_below(
        &self,
        at: &SlotName,
        after: Option<&Path>,
        bytes_max: usize,
    ) -> Result<SlotPage, StoreError> {
        let prefix = slot_key::encode(at);
        let start = after.map(|path| slot_key::encode(&at.at(path.clone())));
        let from: Bound<&[u8]> = match &start {
            Some(start) => Bound::Excluded(&start[..]),
            // A large record is not loaded twice. Any other is included, since the record cache keeps only complete scans.
            None if self.slots.borrow().holds_large(&prefix) => Bound::Excluded(&prefix[..]),
            None => Bound::Included(&prefix[..]),
        };
        let (mut keys, mut records, mut bytes) = (Vec::<u8>::new(), Vec::new(), 0);
        self.base.scan(
            Family::State,
            from,
            Bound::Excluded(&end_of(&prefix)),
            Direction::Forward,
            &mut |key, value| {
                records.push((
                    keys.len()..keys.len() + key.len(),
                    Bytes::copy_from_slice(value),
                ));
                keys.extend_from_slice(key);
                bytes += ITEM_BYTES + key.len() + value.len();
                flow(bytes < bytes_max)
            },
        )?;
        let last: Option<&[u8]> = records
            .last()
            .filter(|_| bytes >= bytes_max)
            .map(|(key, _)| &keys[key.start..key.end]);

        let may_cache = !self.is_large();
        let mut cached = self.slots.borrow_mut();
        let mut slots = Vec::with_capacity(records.len());
        let mut stored = records
            .into_iter()
            .map(|(key, record)| (&keys[key.start..key.end], record))
            .peekable();
        if let Some((_, record)) = stored.next_if(|(key, _)| *key == prefix.as_slice())
            && may_cache
        {
            cached.keep_scanned(at, record);
        }
        let (cached, damage) = cached.below(&prefix, start.as_deref().unwrap_or(&prefix));
        let mut cached = cached
            .take_while(|(key, _)| last.is_none_or(|last| *key <= last))
            .peekable();

        let path_from = prefix.len() - at.path.as_bytes().len();
        let mut add = |key: &[u8], slot: Slot| -> Result<(), StoreError> {
            damage.check(key, &slot)?;
            if !slot.is_empty() {
                slots.push((slot_key::decode_path(&key[path_from..])?, slot));
            }
            Ok(())
        };
        for (key, record) in stored {
            let mut is_cached = false;
            while let Some((other, slot)) = cached.next_if(|(other, _)| *other <= key) {
                is_cached = other == key;
                add(other, slot.clone())?;
            }
            if !is_cached {
                add(key, slot::decode_or_mark(record)?)?;
            }
        }
        for (key, slot) in cached {
            add(key, slot.clone())?;
        }
        let next = last
            .map(|key| slot_key::decode_path(&key[path_from..]))
            .transpose()?;
        if self.may_have_deferred {
            self.preview.apply_to_all(&self.base, at, &mut slots)?;
        }
        Ok(SlotPage { slots, next })
    }

    /// Tests the slots below `at` in path order, and returns `true` at the first match. The slots met do not depend on which are cached.
    pub(super) fn read_until(
        &self,
        at: &SlotName,
        test: &mut dyn FnMut(&Slot) -> bool,
    ) -> Result<bool, StoreError> {
        if self.deferred()?.of(at).is_some() {
            return self.read_pages_until(at, test);
        }
        let prefix = slot_key::encode(at);
        let mut cached = self.slots.borrow_mut();
        let (cached, damage) = cached.below(&prefix, &prefix);
        let mut cached = cached.peekable();
        let mut is_match = |key: &[u8], slot: &Slot| -> Result<bool, StoreError> {
            damage.check(key, slot)?;
            Ok(!slot.is_empty() && test(slot))
        };
        let mut search_through = |key: &[u8], record: &[u8]| -> Result<bool, StoreError> {
            while let Some((other, slot)) = cached.next_if(|(other, _)| *other <= key) {
                let found: bool = is_match(other, slot)?;
                if found || other == key {
                    return Ok(found);
                }
            }
            is_match(key, &slot::decode_or_mark(Bytes::copy_from_slice(record))?)
        };
        let mut found: Result<bool, StoreError> = Ok(false);
        self.base.scan(
            Family::State,
            Bound::Excluded(&prefix[..]),
            Bound::Excluded(&end_of(&prefix)),
            Direction::Forward,
            &mut |key, record| {
                found = search_through(key, record);
                flow(matches!(found, Ok(false)))
            },
        )?;
        let mut found: bool = found?;
        while !found && let Some((key, slot)) = cached.next() {
            found = is_match(key, slot)?;
        }
        Ok(found)
    }

    /// The same for a key with slices, which cannot be loaded during a scan. Pages grow, because most searches end early.
    fn read_pages_until(
        &self,
        at: &SlotName,
        test: &mut dyn FnMut(&Slot) -> bool,
    ) -> Result<bool, StoreError> {
        let (mut next, mut bytes) = (Some(at.path.clone()), 1_usize);
        while let Some(after) = next {
            let page: SlotPage = self.read_below(at, Some(&after), bytes)?;
            bytes = (2 * bytes + ITEM_BYTES).min(PAGE_BYTES);
            if page.slots.iter().any(|(_, slot)| test(slot)) {
                return Ok(true);
            }
            next = page.next;
        }
        Ok(false)
    }

    /// Runs `work` on each page of the slots below `at`, and spills between pages.
    pub(super) fn with_pages_below(
        &mut self,
        at: &SlotName,
        mut work: impl FnMut(&mut Self, Vec<(Path, Slot)>) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let mut page = self.page_below(at, None)?;
        loop {
            work(self, page.slots)?;
            let Some(after) = page.next else {
                return Ok(());
            };
            self.spill_if_large()?;
            page = self.page_below(at, Some(&after))?;
        }
    }
}
