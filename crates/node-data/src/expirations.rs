//! Reads the expiry index. Nothing here checks permissions, so callers filter what they reveal.

use std::ops::Range;
use std::sync::atomic::Ordering;

use atoll_core::state::SlotName;
use atoll_store::records::expiry;

use super::{Data, DataError};

impl Data {
    /// Keys that expire at or before this time are absent.
    pub fn expiry_time_ms(&self) -> u64 {
        self.node().time().expiry_time()
    }

    /// The next page of keys that expire within `times_ms`, with their times. Empty at the end. `cursor` starts empty.
    pub async fn expiring_keys(
        &self,
        times_ms: Range<u64>,
        cursor: &mut Vec<u8>,
    ) -> Result<Vec<(u64, SlotName)>, DataError> {
        let mut next = cursor.clone();
        let reading = self.run(move |data| {
            let (keys, _) = data.snapshot(|read| expiry::page(read, &times_ms, &mut next))?;
            Ok((keys, next))
        });
        let (keys, next) = reading.await?;
        *cursor = next;
        Ok(keys)
    }

    /// Keeps those of [`Data::expiring_keys`] that expire completely.
    pub async fn fully_expired(
        &self,
        keys: Vec<(u64, SlotName)>,
    ) -> Result<Vec<(u64, SlotName)>, DataError> {
        self.run(move |data| {
            let mut expired = Vec::new();
            data.snapshot(|read| {
                for (at_ms, root) in keys {
                    if expiry::ends_key(read, &root, at_ms)? {
                        expired.push((at_ms, root));
                    }
                }
                Ok(())
            })?;
            Ok(expired)
        })
        .await
    }

    /// How many expired keys this region has garbage-collected since the node started.
    pub fn collected_keys(&self) -> u64 {
        self.node().raft().published.expired.load(Ordering::Relaxed)
    }
}
