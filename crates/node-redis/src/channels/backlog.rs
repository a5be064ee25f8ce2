//! Counts the shared payloads that an inbox or a socket still holds.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;

#[derive(Clone, Default)]
pub(super) struct Backlog(Arc<AtomicUsize>);

struct Tracked(Bytes, Backlog);

impl Backlog {
    pub(super) fn bytes(&self) -> usize {
        self.0.load(Ordering::Relaxed)
    }

    /// Counts a payload until the last clone of the result is dropped.
    pub(super) fn track(&self, payload: Bytes) -> Bytes {
        self.0.fetch_add(payload.len(), Ordering::Relaxed);
        Bytes::from_owner(Tracked(payload, self.clone()))
    }
}

impl AsRef<[u8]> for Tracked {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl Drop for Tracked {
    fn drop(&mut self) {
        let Tracked(payload, Backlog(bytes)) = self;
        bytes.fetch_sub(payload.len(), Ordering::Relaxed);
    }
}
