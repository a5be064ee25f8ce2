//! The last batch that a link compressed: links that are caught up send the same one, and share the work.

use std::sync::{Mutex, PoisonError};

use bytes::Bytes;

use atoll_node_host::memory::MemoryBudget;
use atoll_replication::frame::{COMPRESS_FROM_BYTES, Encoder};
use atoll_replication::message::Downstream;

use super::large_frames::LargeFrames;

/// A larger batch is kept only while a link is sending it.
const BYTES_MAX: usize = 1 << 20;

/// Its entries, and its frame.
#[derive(Default)]
pub(crate) struct LastBatch(Mutex<(Bytes, Bytes)>, LargeFrames);

impl LastBatch {
    /// The frame of a message. A batch's frame depends on its entries alone.
    pub(crate) fn encode(
        &self,
        memory: &MemoryBudget,
        encoder: &mut Encoder,
        message: &Downstream,
    ) -> Bytes {
        let shared = COMPRESS_FROM_BYTES..=BYTES_MAX;
        let entries = match message {
            Downstream::Batch(batch) if shared.contains(&batch.entries.len()) => &batch.entries,
            Downstream::Batch(batch) if batch.entries.len() > BYTES_MAX => {
                return self
                    .1
                    .get_or_encode(memory, &batch.entries, || encoder.encode(message));
            }
            _ => return encoder.encode(message),
        };
        let last = || self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let (known, frame) = last().clone();
        if known == entries {
            return frame;
        }
        let frame = encoder.encode(message);
        *last() = (entries.clone(), frame.clone());
        frame
    }
}

#[cfg(test)]
mod tests {
    use atoll_replication::message::Batch;

    use super::*;

    #[test]
    fn only_equal_batches_share_a_frame() {
        let (last, mut encoder) = (LastBatch::default(), Encoder::new());
        let [first, same, _other] = [1, 1, 2].map(|byte| {
            let entries = vec![byte; COMPRESS_FROM_BYTES].into();
            let batch = Downstream::Batch(Batch {
                min_reader: 1,
                count: 1,
                entries,
            });
            let frame = last.encode(&MemoryBudget::default(), &mut encoder, &batch);
            assert_eq!(frame, encoder.encode(&batch));
            frame
        });
        assert_eq!(first.as_ptr(), same.as_ptr());
    }
}
