//! Reads a counter's discounts in pages, for the repair of another node.
//!
//! Discounts are final until a reset covers them, so the pages may come from different snapshots and nodes.

use std::ops::ControlFlow;

use bytes::Bytes;

use atoll_core::counter::Discounts;
use atoll_core::state::SlotName;

use super::{CHUNK, END, Records};
use crate::engine::{Direction, Family, Read};
use crate::error::StoreError;
use crate::part::Part;
use crate::query;
use crate::records::index::end_of;
use crate::records::{damaged, discounts, slot, slot_key};

impl Records {
    /// Reads a page of the discounts of the slot with the key `of`. `from` is empty, or the previous page's `to`. The last page ends at [`END`].
    ///
    /// # Errors
    /// If the slot or a record is corrupt, or records are missing.
    pub fn read_discounts(read: &dyn Read, of: &[u8], from: Bytes) -> Result<Records, StoreError> {
        let at: SlotName = slot_key::decode(of)?;
        let stored = read.get(Family::State, of)?.map(slot::decode).transpose()?;
        let held: Discounts = stored.unwrap_or_default().counter.discounts;
        let prefix: Vec<u8> = discounts::slot_prefix(&at);
        if from.is_empty() {
            let mut count: u64 = 0;
            read.scan_prefix(Family::Meta, &prefix, Direction::Forward, &mut |_, _| {
                count += 1;
                ControlFlow::Continue(())
            })?;
            if count != held.external.iter().map(|total| total.count).sum::<u64>() {
                return Err(damaged("slot", "its discount records do not match its totals").into());
            }
        }
        let first: &[u8] = std::cmp::max(&prefix[..], &from[..]);
        let mut part: Part =
            Part::read_uncached(read, Family::Meta, first, &end_of(&prefix), CHUNK)?;
        for (_, record) in &part.pairs {
            discounts::decode(record)?;
        }
        // A reset since the previous page may have moved the rest into the slot.
        for one in held.iter() {
            let key = Bytes::from(discounts::key(&at, one.replica, one.position));
            if part.pairs.len() >= CHUNK.records {
                part.next = Some(key);
                break;
            }
            if key >= from {
                part.pairs.push((key, Bytes::from(discounts::encode(one))));
            }
        }
        let (keys, values): (Vec<Bytes>, Vec<Bytes>) = part.pairs.into_iter().unzip();
        Ok(Records {
            from,
            to: part.next.unwrap_or(END),
            vector: (&query::applied(read)?.vector).into(),
            keys,
            values,
        })
    }
}
