//! What the chunks of long attachments take of a node's memory.

use tokio::sync::watch;

use atoll_core::revisions::CHUNK_BYTES;

const LONG_ENTRY_WEIGHT: usize = 2 << 20;

/// Counts the full chunks that were applied and are not flushed yet.
#[derive(Default)]
pub struct BufferedChunks(watch::Sender<usize>);

impl BufferedChunks {
    pub(crate) fn add(&self, chunks: usize) {
        if chunks > 0 {
            self.0.send_modify(|buffered| *buffered += chunks);
        }
    }

    pub fn flushed(&self, chunks: usize) {
        self.0.send_modify(|buffered| *buffered -= chunks);
    }

    pub async fn until(&self, holds: impl Fn(usize) -> bool) -> usize {
        let mut buffered = self.0.subscribe();
        let chunks = buffered.wait_for(|chunks| holds(*chunks)).await;
        chunks.map_or(0, |chunks| *chunks)
    }
}

/// Whether an entry or command is long enough for a full chunk.
pub fn is_long(bytes: usize) -> bool {
    bytes >= CHUNK_BYTES
}

/// The bytes that one counts for among the recent ones in memory. Few long ones stay: they are read again at the speed of a copy.
pub(crate) fn weight(bytes: usize) -> usize {
    if is_long(bytes) {
        bytes.max(LONG_ENTRY_WEIGHT)
    } else {
        bytes
    }
}
