//! The keys that clients wrote after a time. The store cannot tell: it sweeps deletes, and its sums have no times.

use std::collections::{BTreeMap, BTreeSet};

use atoll_api::manifest::Moment;
use atoll_core::{CollectionName, Key, rights, wire};

use crate::archive::{Archive, vector};
use crate::cut::{Rest, unreadable};
use crate::error::ArchiveError;
use crate::layout;

/// Keys by collection.
#[derive(Debug, Default)]
pub struct KeysWritten {
    keys: BTreeMap<CollectionName, BTreeSet<Key>>,
    /// They are all that were written up to this time; `None` where the archive lacks some of the entries.
    pub until: Option<Moment>,
}

impl KeysWritten {
    /// Whether a key is among them.
    #[must_use]
    pub fn contains(&self, collection: &CollectionName, key: &Key) -> bool {
        (self.keys.get(collection)).is_some_and(|keys| keys.contains(key))
    }
}

impl Archive {
    /// Reads the segments back to a time.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn written_after(
        &self,
        after: Moment,
        collections: &[CollectionName],
    ) -> Result<KeysWritten, ArchiveError> {
        let (latest, after_ms) = (self.latest().await?, after.as_millis());
        let mut written = KeysWritten {
            keys: BTreeMap::new(),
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
            let mut rest = Rest { number, segment };
            while let Some(entry) = rest.next_entry()? {
                if entry.times.written.millis() <= after_ms {
                    continue;
                }
                let entry = wire::decode_entry(&entry.frame).map_err(|e| unreadable(number, &e))?;
                let is_of_client = entry.changes_data();
                for operation in entry.operations {
                    let first = operation.writes.first();
                    let is_escrow_transfer =
                        first.is_some_and(|write| rights::is_gift(write.path()));
                    if is_of_client
                        && !is_escrow_transfer
                        && collections.contains(&operation.collection)
                    {
                        let keys = written.keys.entry(operation.collection).or_default();
                        keys.insert(operation.key);
                    }
                }
            }
            following = Some(rest);
        }
        Ok(written)
    }
}
