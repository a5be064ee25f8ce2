//! Removes what no moment within `keep` needs.

use std::collections::BTreeSet;

use atoll_api::manifest::{Moment, TimeSpan};

use crate::error::ArchiveError;
use crate::layout::{self, CHUNKS, SEGMENTS, Whole};
use crate::write::Writer;

/// Nothing younger goes: a restore may be reading it, or a whole copy be about to name it.
const KEPT_MS_MIN: u64 = 86_400_000;

impl Writer {
    /// Removes old named backups, and then all before the whole copy that the oldest moment begins with. It may stop anywhere.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn prune(&mut self, keep: TimeSpan, now: Moment) -> Result<(), ArchiveError> {
        let Some(mut latest) = self.latest else {
            return Ok(());
        };
        let (archive, horizon) = (
            self.archive.clone(),
            now.as_millis()
                .saturating_sub(keep.as_millis().max(KEPT_MS_MIN)),
        );
        let (old, kept): (Vec<_>, Vec<_>) = archive
            .points()
            .await?
            .into_iter()
            .partition(|(_, point)| point.time_ms < horizon);
        for (name, _) in old {
            archive.bucket.delete(&layout::point_name(&name)).await?;
        }
        let needed = kept.iter().map(|(_, point)| point.whole);
        let first = needed.fold(archive.whole_at(horizon, latest).await?, Ord::min);
        let (gone, wholes): (Vec<_>, Vec<_>) = archive
            .wholes()
            .await?
            .into_iter()
            .partition(|id| id.segment < first.segment);
        if gone.is_empty() {
            return Ok(());
        }
        latest.first = first;
        self.latest = Some(latest);
        self.write_latest(0).await?;
        for object in archive.bucket.list(SEGMENTS).await? {
            if layout::segment_number(&object.name).is_some_and(|number| number < first.segment) {
                archive.bucket.delete(&object.name).await?;
            }
        }
        let mut named = BTreeSet::new();
        for id in wholes.into_iter().chain([first]) {
            named.extend(
                archive
                    .read::<Whole>(&id.name())
                    .await?
                    .chunks
                    .iter()
                    .map(|digest| layout::chunk_name(digest)),
            );
        }
        for object in archive.bucket.list(CHUNKS).await? {
            if !named.contains(&object.name) && object.changed_ms + KEPT_MS_MIN < now.as_millis() {
                archive.bucket.delete(&object.name).await?;
            }
        }
        for id in gone {
            archive.bucket.delete(&id.name()).await?;
        }
        Ok(())
    }
}
