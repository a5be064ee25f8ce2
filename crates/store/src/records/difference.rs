//! Slots that were repaired, with the copies that differed. Family `meta`, key: `difference/` · number (8) · time (8).

use std::ops::ControlFlow;

use bytes::Bytes;
use prost::Message;

use atoll_core::{Level, Slot};

use crate::engine::{Batch, Direction, Family, Read};
use crate::error::StoreError;
use crate::part::{Part, Size};

const KIND: &str = "difference";
const PREFIX: &[u8] = b"difference/";
const END: &[u8] = b"difference0";

/// How many are kept.
pub const KEPT_MAX: usize = 100;
const KEPT_BYTES_MAX: usize = 16 << 20;
/// Records with a last copy have this limit, and their own allowance of bytes.
const LAST_COPIES_MAX: usize = 10_000;

/// A slot that nodes had differently.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Difference {
    /// Its key.
    #[prost(bytes = "bytes", tag = "1")]
    pub slot: Bytes,
    /// When it was found, in milliseconds since 1970.
    #[prost(uint64, tag = "2")]
    pub found_ms: u64,
    /// Each copy that differs from the others. If one is right, it comes first.
    #[prost(message, repeated, tag = "3")]
    pub copies: Vec<SlotCopy>,
}

/// What some nodes had in a slot.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct SlotCopy {
    /// Their names.
    #[prost(string, repeated, tag = "1")]
    pub nodes: Vec<String>,
    /// As [`super::slot::encode_checked`].
    #[prost(bytes = "bytes", tag = "2")]
    pub record: Bytes,
    /// Whether the rule takes it for the right one.
    #[prost(bool, tag = "3")]
    pub is_right: bool,
}

impl Difference {
    /// Whether a wrong copy had a valid checksum, so that reads could return it.
    pub(crate) fn was_readable(&self) -> bool {
        self.copies
            .iter()
            .any(|copy| !copy.is_right && super::slot::decode(copy.record.clone()).is_ok())
    }

    /// Whether an intact copy lost with a value or a counter sum that the winning copy lacks.
    fn has_last_copy(&self) -> bool {
        let intact = |is_right: bool| {
            let copies = self
                .copies
                .iter()
                .filter(move |copy| copy.is_right == is_right);
            copies.filter_map(|copy| super::slot::decode(copy.record.clone()).ok())
        };
        let right: Slot = intact(true).next().unwrap_or_default();
        intact(false).any(|lost| {
            let mut values = lost.siblings.iter().filter(|one| one.content.is_live());
            values.any(|one| {
                right
                    .siblings
                    .iter()
                    .all(|kept| kept.content != one.content)
            }) || (lost.counter.is_live()
                && (lost.counter.value(), lost.counter.fraction())
                    != (right.counter.value(), right.counter.fraction()))
        })
    }
}

/// Those that are kept, oldest first.
///
/// # Errors
/// When they cannot be read.
pub fn read(read: &dyn Read) -> Result<Vec<Difference>, StoreError> {
    stored(read)?
        .pairs
        .into_iter()
        .map(|(_, value)| Ok(super::decode(KIND, value)?))
        .collect()
}

/// When each of them was found.
///
/// # Errors
/// When they cannot be read.
pub fn times(read: &dyn Read) -> Result<Vec<u64>, StoreError> {
    let mut times = Vec::new();
    read.scan_prefix(Family::Meta, PREFIX, Direction::Forward, &mut |key, _| {
        times.push(super::number(KIND, key, PREFIX.len() + 8));
        ControlFlow::Continue(())
    })?;
    Ok(times.into_iter().collect::<Result<_, _>>()?)
}

/// Keeps new ones in place of the oldest. The last one is kept whatever its size.
pub(crate) fn keep(
    read: &dyn Read,
    new: &[Difference],
    level: Level,
    batch: &mut Batch,
) -> Result<(), StoreError> {
    let old = stored(read)?.pairs;
    let last = old
        .last()
        .map_or(Ok(0), |(key, _)| super::number(KIND, key, PREFIX.len()))?;
    let is_last_copy = |one: &Difference| level >= Level::LAST_COPIES && one.has_last_copy();
    let mut sizes: Vec<_> = old
        .into_iter()
        .map(|(key, value)| {
            (
                key.to_vec(),
                value.len(),
                super::decode(KIND, value).is_ok_and(|one| is_last_copy(&one)),
            )
        })
        .collect();
    for (number, difference) in (last + 1..).zip(new) {
        let (key, value) = (
            [
                PREFIX,
                &number.to_be_bytes(),
                &difference.found_ms.to_be_bytes(),
            ]
            .concat(),
            super::encode(difference),
        );
        batch.put(Family::Meta, &key, &value);
        sizes.push((key, value.len(), is_last_copy(difference)));
    }
    for (of_last_copies, records_max) in [(false, KEPT_MAX), (true, LAST_COPIES_MAX)] {
        let records = sizes
            .iter()
            .filter(|(.., is_last)| *is_last == of_last_copies);
        let mut bytes = 0;
        for (newer, (key, size, _)) in records.rev().enumerate() {
            bytes += size;
            if newer >= records_max || (newer > 0 && bytes > KEPT_BYTES_MAX) {
                batch.delete(Family::Meta, key);
            }
        }
    }
    Ok(())
}

fn stored(read: &dyn Read) -> Result<Part, StoreError> {
    Ok(Part::read(
        read,
        Family::Meta,
        PREFIX,
        END,
        Size {
            records: KEPT_MAX + LAST_COPIES_MAX,
            bytes: usize::MAX,
        },
    )?)
}
