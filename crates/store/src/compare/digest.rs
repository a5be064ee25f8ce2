//! Hashes slots without building their records, which can be tens of MiB.

use twox_hash::xxhash3_128::{DEFAULT_SECRET_LENGTH, RawHasher, SecretBuffer};

use atoll_core::Slot;

use super::compared_part;
use crate::records::slot;

/// Incremental XXH3 hash of keys and [canonical](super::canonical) records. Different versions exchange it, so the hashed bytes must not change.
pub(super) struct Digest(RawHasher<&'static [u8; DEFAULT_SECRET_LENGTH]>);

impl Digest {
    pub(super) fn new() -> Digest {
        Digest(RawHasher::new(SecretBuffer::default()))
    }

    pub(super) fn add_key(&mut self, key: &[u8]) {
        self.0.write(key);
    }

    pub(super) fn add_slot(&mut self, slot: &Slot) {
        slot::write_checked(&compared_part(slot), |part| self.0.write(part));
    }

    pub(super) fn finish(&self) -> u128 {
        self.0.finish_128()
    }
}

/// Equal for slots with the same [canonical](super::canonical) record.
#[must_use]
pub fn slot_digest(slot: &Slot) -> u128 {
    let mut digest = Digest::new();
    digest.add_slot(slot);
    digest.finish()
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use proptest::prelude::*;
    use twox_hash::XxHash3_128;

    use super::*;
    use crate::compare::{END, Records, Span, canonical};
    use crate::engine::{Batch, Engine as _, Family, MemoryEngine};
    use crate::records::checks::{self, holds};

    #[test]
    fn a_slots_digest_is_the_hash_of_its_whole_record() {
        holds(&(checks::slots(), any::<bool>()), |(slot, is_damaged)| {
            let slot = Slot { is_damaged, ..slot };
            prop_assert_eq!(slot_digest(&slot), XxHash3_128::oneshot(&canonical(&slot)));
            Ok(())
        });
    }

    #[test]
    fn excerpts_and_spans_hash_the_same_bytes_as_in_earlier_versions() {
        let slots = checks::slots().prop_filter("compared", |slot| !slot.siblings.is_empty());
        holds(&prop::collection::vec(slots, 0..4), |slots| {
            let (engine, mut batch) = (MemoryEngine::default(), Batch::new());
            let (mut excerpt_bytes, mut span_digest) = (Vec::new(), 0);
            for (key, slot) in (b'a'..).map(|letter| [letter]).zip(&slots) {
                batch.put(Family::State, &key, &slot::encode_checked(slot));
                excerpt_bytes.extend([&key[..], &canonical(slot)].concat());
                span_digest ^= XxHash3_128::oneshot(&[&canonical(slot)[..], &key].concat());
            }
            engine.commit(&batch).unwrap();
            let records = Records::read(&engine, Bytes::new(), END).unwrap();
            let excerpt_digest = records.decode().unwrap().digest();
            prop_assert_eq!(excerpt_digest, XxHash3_128::oneshot(&excerpt_bytes));
            let span = Span::read(&engine, &Bytes::new(), &END, 1).unwrap();
            prop_assert_eq!(span.digest, Some(span_digest));
            Ok(())
        });
    }
}
