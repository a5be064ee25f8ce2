//! Remembers which keys were looked up recently, with one bit each (the doorkeeper of TinyLFU).
//!
//! A wrong answer affects only the hit rate, so threads need no ordering. The hash has no seed, so simulations are reproducible.

use std::sync::atomic::{AtomicU8, AtomicUsize, Ordering};

use twox_hash::XxHash3_128;

/// About the memory of a small cached item.
const ITEM_BYTES: usize = 256;
const KEYS_MAX: usize = 256 << 10;

pub(super) struct Doorkeeper {
    /// One byte for each key, so at most one new key in eight is mistaken for a known one.
    bits: Vec<AtomicU8>,
    keys: AtomicUsize,
}

impl Doorkeeper {
    /// Remembers about as many keys as a cache of this size holds, and then starts over.
    pub(super) fn new(cache_bytes: usize) -> Doorkeeper {
        let keys_max = (cache_bytes / ITEM_BYTES).clamp(1, KEYS_MAX);
        Doorkeeper {
            bits: (0..keys_max).map(|_| AtomicU8::new(0)).collect(),
            keys: AtomicUsize::new(0),
        }
    }

    /// Notes a key, and returns whether it was already known.
    pub(super) fn admits(&self, key: &[u8]) -> bool {
        let [a, b, c, d, bit, ..] = XxHash3_128::oneshot(key).to_le_bytes();
        let position = u32::from_le_bytes([a, b, c, d]) as usize % self.bits.len();
        let mask = 1_u8 << (bit % 8);
        if (self.bits[position].load(Ordering::Relaxed) & mask) != 0 {
            return true;
        }
        if self.keys.fetch_add(1, Ordering::Relaxed) >= self.bits.len() {
            self.keys.store(1, Ordering::Relaxed);
            for byte in &self.bits {
                byte.store(0, Ordering::Relaxed);
            }
        }
        self.bits[position].fetch_or(mask, Ordering::Relaxed);
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_repeated_key_and_few_new_keys_are_admitted() {
        let (doorkeeper, mut mistaken) = (Doorkeeper::new(100 * ITEM_BYTES), 0_u32);
        for key in (0..8000_u32).map(u32::to_be_bytes) {
            mistaken += u32::from(doorkeeper.admits(&key));
            assert!(doorkeeper.admits(&key));
        }
        assert!(mistaken < 1000, "{mistaken}");
    }
}
