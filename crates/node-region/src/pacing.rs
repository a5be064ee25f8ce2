//! Bounds what a long attachment takes of a node's memory. Its chunks are flushed early, and whoever brings more waits for that.
//! Other clients do not wait. Entries of other regions do if they are behind a long one.

use std::sync::Arc;

use atoll_core::revisions::CHUNK_BYTES;
use atoll_node_host::sizing;

use crate::node::LocalRegion;

/// A chunk is in Raft's log, in the log of entries and in its slot.
const COPIES: usize = 3;
/// Chunks are flushed once they take a fifth of the write buffers: of the declared ones, or else of the least.
const SHARE_OF_BUFFERS: usize = 5;

impl LocalRegion {
    /// Waits while a flush is due.
    pub async fn room_for_chunks(&self) {
        self.raft
            .published
            .chunks
            .until(|chunks| chunks < self.chunks_max())
            .await;
    }

    fn chunks_max(&self) -> usize {
        self.host
            .config
            .memory
            .buffer_bytes
            .unwrap_or(sizing::LEAST_BYTES.min(self.host.memory.plan().buffer_bytes))
            .div_ceil(SHARE_OF_BUFFERS * COPIES * CHUNK_BYTES)
            .max(1)
    }
}

/// Runs on every node.
pub(crate) async fn flush_chunks(inner: Arc<LocalRegion>) {
    let buffered = &inner.raft.published.chunks;
    loop {
        let chunks = buffered.until(|chunks| chunks >= inner.chunks_max()).await;
        let engine = Arc::clone(&inner.raft.engine);
        if let Ok(Err(error)) = inner
            .host
            .surroundings
            .work
            .run(move || engine.flush())
            .await
        {
            tracing::warn!(%error, "the chunks of an attachment were not flushed");
        }
        buffered.flushed(chunks);
    }
}
