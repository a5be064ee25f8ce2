//! Indexed values that apply needs until the end of an entry. A short batch can replace gigabytes of them, so they can move to disk.

use std::borrow::Cow;

use bytes::Bytes;

use atoll_core::field::Held;
use atoll_core::scalar::Scalar;

use super::Transaction;
use crate::error::StoreError;
use crate::records::{self, BadRecord, damaged};

const KIND: &str = "parked values";
/// The values of one list may use the overlay's memory divided by this.
const MEMORY_DIVISOR: usize = 4;

pub(crate) enum Parked<T> {
    InMemory(T),
    OnDisk(u64),
}

/// What can wait on disk.
pub(crate) trait Parkable: Clone {
    /// About its memory.
    fn size_bytes(&self) -> usize;
    fn to_record(&self) -> Vec<u8>;
    fn from_record(record: Bytes) -> Result<Self, BadRecord>;
}

impl Transaction<'_> {
    /// `used_bytes` counts the memory of all values that the caller has parked.
    pub(crate) fn park<T: Parkable>(
        &mut self,
        value: T,
        used_bytes: &mut usize,
    ) -> Result<Parked<T>, StoreError> {
        let bytes: usize = value.size_bytes();
        if *used_bytes + bytes <= self.base.memory_bytes / MEMORY_DIVISOR {
            *used_bytes += bytes;
            return Ok(Parked::InMemory(value));
        }
        let record: Vec<u8> = value.to_record();
        drop(value);
        Ok(Parked::OnDisk(self.scratch.put(&record, &self.base)?))
    }

    pub(crate) fn parked<'p, T: Parkable>(
        &self,
        parked: &'p Parked<T>,
    ) -> Result<Cow<'p, T>, StoreError> {
        let record: Bytes = match parked {
            Parked::InMemory(value) => return Ok(Cow::Borrowed(value)),
            Parked::OnDisk(number) => self
                .scratch
                .get(*number)?
                .ok_or_else(|| damaged(KIND, "missing record"))?,
        };
        Ok(Cow::Owned(T::from_record(record)?))
    }
}

impl Parkable for Held {
    fn size_bytes(&self) -> usize {
        self.memory_bytes()
    }

    fn to_record(&self) -> Vec<u8> {
        records::encode(self)
    }

    fn from_record(record: Bytes) -> Result<Held, BadRecord> {
        records::decode(KIND, record)
    }
}

impl Parkable for Scalar {
    fn size_bytes(&self) -> usize {
        size_of::<Scalar>() + self.as_bytes().len() + self.json().as_str().map_or(0, str::len)
    }

    fn to_record(&self) -> Vec<u8> {
        self.to_string().into_bytes()
    }

    fn from_record(record: Bytes) -> Result<Scalar, BadRecord> {
        Scalar::parse(&record).ok_or_else(|| damaged(KIND, "not a scalar"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::MemoryEngine;
    use crate::transaction::Limits;

    #[test]
    fn values_beyond_the_limit_move_to_disk_and_return_unchanged() {
        let engine = MemoryEngine::default();
        let mut tx = Transaction::new(&engine, 0);
        tx.limit(Limits::of(64 << 10), Some(&engine));
        let long = Scalar::parse(format!("{:?}", "x".repeat(5000)).as_bytes()).unwrap();
        let mut used_bytes = 0;
        for is_on_disk in [false, true, true] {
            let parked = tx.park(long.clone(), &mut used_bytes).unwrap();
            assert_eq!(matches!(parked, Parked::OnDisk(_)), is_on_disk);
            let found = tx.parked(&parked).unwrap().into_owned();
            assert_eq!((&found, found.json()), (&long, long.json()));
        }
    }
}
