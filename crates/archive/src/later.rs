//! The keys that clients wrote after a time. The store cannot tell: it sweeps deletes, and its sums have no times.

use std::sync::Arc;

use atoll_api::manifest::Moment;
use atoll_core::{CollectionName, Key, rights, wire};
use atoll_store::engine::{Batch, Engine, Family};
use atoll_store::records::slot_key;

use crate::archive::{Archive, vector};
use crate::cut::{Rest, unreadable};
use crate::error::{ArchiveError, aside};
use crate::layout;

/// A scratch engine has no Raft log, and apply never touches this family.
const FAMILY: Family = Family::Raft;

/// A set of keys. It is on disk, because it can be as large as the store.
#[derive(Default)]
pub struct KeysWritten {
    scratch: Option<Arc<dyn Engine>>,
    /// They are all that were written up to this time; `None` where the archive lacks some of the entries.
    pub until: Option<Moment>,
}

impl KeysWritten {
    /// Whether a key is among them.
    ///
    /// # Errors
    /// When the scratch engine cannot be read.
    pub fn contains(&self, collection: &CollectionName, key: &Key) -> Result<bool, ArchiveError> {
        let Some(scratch) = &self.scratch else {
            return Ok(false);
        };
        Ok(scratch
            .get(FAMILY, &slot_key::key_prefix(collection, key))?
            .is_some())
    }
}

impl Archive {
    /// Reads the segments back to a time, and records their keys in `scratch`, which must not be a node's engine.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn written_after(
        &self,
        after: Moment,
        collections: &[CollectionName],
        scratch: &Arc<dyn Engine>,
    ) -> Result<KeysWritten, ArchiveError> {
        let (latest, after_ms) = (self.latest().await?, after.as_millis());
        let mut written = KeysWritten {
            scratch: Some(Arc::clone(scratch)),
            until: Some(Moment::from_millis(latest.until_ms)),
        };
        let mut following: Option<Rest> = None;
        for number in (latest.first.segment..=latest.last_segment).rev() {
            let segment = self.segment(number).await?;
            if let Some(next) = following.filter(|next| next.segment.whole.time_ms > after_ms)
                && !next.follows(&vector(&layout::segment_name(number), &segment.to)?)?
            {
                written.until = None;
            }
            let all_written_ms = segment.written_ms.unwrap_or(segment.until_ms);
            if (1..=after_ms).contains(&all_written_ms) {
                break;
            }
            let (scratch, collections) = (Arc::clone(scratch), collections.to_vec());
            let mut rest = Rest { number, segment };
            let rest: Rest = aside(move || {
                let batch: Batch = keys_after(&mut rest, after_ms, &collections)?;
                scratch.writable()?;
                scratch.append(&batch, false)?;
                Ok(rest)
            })
            .await?;
            following = Some(rest);
        }
        Ok(written)
    }
}

/// Consumes the entries of a segment.
fn keys_after(
    rest: &mut Rest,
    after_ms: u64,
    collections: &[CollectionName],
) -> Result<Batch, ArchiveError> {
    let mut batch = Batch::new();
    while let Some(entry) = rest.next_entry()? {
        if entry.times.written.millis() <= after_ms {
            continue;
        }
        let entry = wire::decode_entry(&entry.frame).map_err(|e| unreadable(rest.number, &e))?;
        let is_of_client = entry.changes_data();
        for operation in entry.operations {
            let first = operation.writes.first();
            let is_escrow_transfer = first.is_some_and(|write| rights::is_gift(write.path()));
            if is_of_client && !is_escrow_transfer && collections.contains(&operation.collection) {
                let key = slot_key::key_prefix(&operation.collection, &operation.key);
                batch.put(FAMILY, &key, &[]);
            }
        }
    }
    Ok(batch)
}
