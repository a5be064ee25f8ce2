//! The large frames that outgoing links are sending. Links share equal frames, and each frame counts towards the memory budget.
//!
//! A link holds one large frame at a time. It never waits for memory, because a slow region would then delay the others.

use std::hash::{BuildHasher as _, RandomState};
use std::sync::{Arc, Mutex, PoisonError, Weak};

use bytes::Bytes;

use atoll_node_host::memory::{MemoryBudget, Pool};

#[derive(Default)]
pub(super) struct LargeFrames {
    /// Has a secret key, so that clients cannot construct a collision.
    hasher: RandomState,
    by_hash: Mutex<Vec<(u64, Weak<Bytes>)>>,
}

struct Shared(Arc<Bytes>);

impl LargeFrames {
    /// The frame of `entries`. Encoding needs several copies, so only one link encodes at a time.
    pub(super) fn get_or_encode(
        &self,
        memory: &MemoryBudget,
        entries: &[u8],
        encode: impl FnOnce() -> Bytes,
    ) -> Bytes {
        let hash = self.hasher.hash_one(entries);
        let mut frames = self.by_hash.lock().unwrap_or_else(PoisonError::into_inner);
        frames.retain(|(_, frame)| frame.strong_count() > 0);
        let known = frames.iter().find(|(other, _)| *other == hash);
        let known = known.and_then(|(_, frame)| frame.upgrade());
        let frame = known.unwrap_or_else(|| {
            let frame = encode();
            let frame = Arc::new(memory.charge(Pool::Replication, frame.len()).attach(frame));
            frames.push((hash, Arc::downgrade(&frame)));
            frame
        });
        Bytes::from_owner(Shared(frame))
    }
}

impl AsRef<[u8]> for Shared {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_frame_counts_once_until_the_last_link_has_sent_it() {
        let (frames, memory) = (LargeFrames::default(), MemoryBudget::default());
        let [first, other, same] = ["one", "two", "one"].map(|entries| {
            frames.get_or_encode(&memory, entries.as_bytes(), || Bytes::from(entries))
        });
        assert_eq!(other, "two");
        assert_eq!(memory.reserved_bytes(Pool::Replication), 6);
        drop((first, other));
        assert_eq!(memory.reserved_bytes(Pool::Replication), 3);
        drop(same);
        assert_eq!(memory.reserved_bytes(Pool::Replication), 0);
    }
}
