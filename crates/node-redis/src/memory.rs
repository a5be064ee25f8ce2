//! Bounds what all connections hold together: commands that have not run, and answers that were not taken.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;

const ALL_BYTES_MAX: usize = 512 << 20;
/// So much is every connection's own: large ones never keep small ones out.
const UNCOUNTED_BYTES: usize = 64 << 10;
/// Of a command, or a transaction.
pub(crate) const REQUEST_BYTES_MAX: usize = 16 << 20;
/// What an argument takes beside its bytes.
pub(crate) const WORD_BYTES: usize = size_of::<Bytes>();

#[derive(Default)]
pub(crate) struct Memory(Arc<AtomicUsize>);

/// What one connection holds.
pub(crate) struct Share {
    all: Arc<AtomicUsize>,
    counted: usize,
}

impl Memory {
    pub(crate) fn share(&self) -> Share {
        Share {
            all: Arc::clone(&self.0),
            counted: 0,
        }
    }
}

impl Share {
    /// Answers `false` if it has grown, and all hold too much.
    pub(crate) fn holds(&mut self, bytes: usize) -> bool {
        let before = std::mem::replace(&mut self.counted, bytes.saturating_sub(UNCOUNTED_BYTES));
        if self.counted < before {
            self.all.fetch_sub(before - self.counted, Ordering::Relaxed);
        }
        let more = self.counted.saturating_sub(before);
        more == 0 || self.all.fetch_add(more, Ordering::Relaxed) + more <= ALL_BYTES_MAX
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        self.holds(0);
    }
}

pub(crate) fn bytes_of(words: &[Bytes]) -> usize {
    words.iter().map(|word| WORD_BYTES + word.len()).sum()
}
