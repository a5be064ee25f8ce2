//! Indexed values that apply needs until the end of an entry. A short batch can replace gigabytes of them, so they can move to disk.

use std::borrow::Cow;

use prost::Message;

use atoll_core::Timestamp;
use atoll_core::field::Held;
use atoll_core::scalar::Scalar;

use super::Transaction;
use crate::error::StoreError;
use crate::records::{self, damaged};

const KIND: &str = "parked values";
/// The values of one list may use the overlay's memory divided by this.
const MEMORY_DIVISOR: usize = 4;

pub(crate) enum Parked {
    InMemory(Vec<Held>),
    OnDisk(u64),
}

#[derive(Message)]
struct ParkedPb {
    #[prost(message, repeated, tag = "1")]
    values: Vec<HeldPb>,
}

#[derive(Message)]
struct HeldPb {
    #[prost(string, tag = "1")]
    json: String,
    #[prost(bytes = "vec", tag = "2")]
    order: Vec<u8>,
    #[prost(fixed64, tag = "3")]
    time: u64,
}

impl Transaction<'_> {
    /// `used_bytes` counts the memory of all values that the caller has parked.
    pub(crate) fn park(
        &mut self,
        mut values: Vec<Held>,
        used_bytes: &mut usize,
    ) -> Result<Parked, StoreError> {
        let bytes: usize = values
            .iter()
            .map(|(value, _)| {
                size_of::<Held>()
                    + value.as_bytes().len()
                    + value.json().as_str().map_or(0, str::len)
            })
            .sum();
        if *used_bytes + bytes <= self.base.memory_bytes / MEMORY_DIVISOR {
            *used_bytes += bytes;
            values.shrink_to_fit();
            return Ok(Parked::InMemory(values));
        }
        let values = Vec::from_iter(values.into_iter().map(|(value, time)| HeldPb {
            json: value.to_string(),
            order: value.as_bytes().to_vec(),
            time: time.0,
        }));
        let record = records::encode(&ParkedPb { values });
        Ok(Parked::OnDisk(self.scratch.put(&record, &self.base)?))
    }

    pub(crate) fn parked<'p>(&self, parked: &'p Parked) -> Result<Cow<'p, [Held]>, StoreError> {
        let record = match parked {
            Parked::InMemory(values) => return Ok(Cow::Borrowed(values.as_slice())),
            Parked::OnDisk(number) => self
                .scratch
                .get(*number)?
                .ok_or_else(|| damaged(KIND, "missing record"))?,
        };
        let mut values = Vec::<Held>::new();
        for HeldPb { json, order, time } in records::decode::<ParkedPb>(KIND, record)?.values {
            let value =
                Scalar::parse(json.as_bytes()).ok_or_else(|| damaged(KIND, "not a scalar"))?;
            values.push((value.with_bytes(order), Timestamp(time)));
        }
        Ok(Cow::Owned(values))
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
        let values = vec![(long.then(&Scalar::parse(b"1.5").unwrap()), Timestamp(7))];
        let mut used_bytes = 0;
        for is_on_disk in [false, true, true] {
            let parked = tx.park(values.clone(), &mut used_bytes).unwrap();
            assert_eq!(matches!(parked, Parked::OnDisk(_)), is_on_disk);
            let found = tx.parked(&parked).unwrap().into_owned();
            assert_eq!((&found, found[0].0.json()), (&values, long.json()));
        }
    }
}
