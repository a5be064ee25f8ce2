//! Removes what no moment within `keep` needs. An object is old when the node's clock and the bucket's both say so.

use std::collections::{BTreeMap, BTreeSet};

use atoll_api::manifest::{Moment, TimeSpan};

use crate::error::ArchiveError;
use crate::layout::{self, CHUNKS, POINTS, SEGMENTS, WHOLES, Whole, WholeId};
use crate::write::Writer;

/// Nothing younger goes: a restore may be reading it, or a whole copy be about to name it.
const KEPT_MS_MIN: u64 = 86_400_000;
/// So many whole copies with their entries, and so many named backups, stay at any age.
const ALWAYS_KEPT: usize = 2;

impl Writer {
    /// Removes old named backups, and then all before the whole copy that the oldest moment begins with. It may stop anywhere.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn prune(&mut self, keep: TimeSpan, now: Moment) -> Result<(), ArchiveError> {
        let archive = self.archive.clone();
        // A copy under way may count on chunks that no manifest names.
        let is_ready = self.copying.is_none() && self.latest.first != WholeId::default();
        let Some(now_ms) = archive.clock().filter(|_| is_ready).map(|c| c.min(now)) else {
            return Ok(());
        };
        let now_ms = now_ms.as_millis();
        let horizon = now_ms.saturating_sub(keep.as_millis().max(KEPT_MS_MIN));
        let mut written = BTreeMap::new();
        for folder in [POINTS, WHOLES] {
            let objects = archive.bucket.list(folder).await?.into_iter();
            written.extend(objects.map(|object| (object.name, object.changed_ms)));
        }
        let is_old = |name: &String, time_ms: u64| {
            (written.get(name)).is_some_and(|changed_ms| time_ms.max(*changed_ms) < horizon)
        };
        let (mut old, mut first) = (Vec::new(), self.oldest_needed(is_old).await?);
        for (younger, (name, point)) in archive.points().await?.into_iter().rev().enumerate() {
            let name = layout::point_name(&name);
            if younger >= ALWAYS_KEPT && is_old(&name, point.time_ms) {
                old.push(name);
            } else if self.latest.has(&point) {
                first = first.min(point.whole);
            }
        }
        archive.bucket.delete(old).await?;
        let wholes = archive.wholes().await?.into_iter();
        let (gone, wholes): (Vec<_>, Vec<_>) = wholes.partition(|id| id.segment < first.segment);
        if gone.is_empty() {
            return Ok(());
        }
        self.latest.first = first;
        self.write_latest().await?;
        let mut named = BTreeSet::new();
        for id in wholes.into_iter().chain([first]) {
            let chunks = archive.read::<Whole>(&id.name()).await?.chunks;
            named.extend(chunks.iter().map(|digest| layout::chunk_name(digest)));
        }
        let mut unneeded = archive.bucket.list(SEGMENTS).await?;
        unneeded.retain(|one| layout::segment_number(&one.name).is_some_and(|n| n < first.segment));
        let chunks = archive.bucket.list(CHUNKS).await?.into_iter();
        unneeded.extend(chunks.filter(|chunk| {
            !named.contains(&chunk.name) && chunk.changed_ms + KEPT_MS_MIN < now_ms
        }));
        let names = unneeded.into_iter().map(|object| object.name);
        archive.bucket.delete(names.collect()).await?;
        let names = gone.into_iter().map(WholeId::name);
        archive.bucket.delete(names.collect()).await
    }

    /// The whole copy that the oldest moment within `keep` begins with.
    async fn oldest_needed(
        &self,
        is_old: impl Fn(&String, u64) -> bool,
    ) -> Result<WholeId, ArchiveError> {
        let mut counted = 0;
        for id in self.archive.wholes().await?.into_iter().rev() {
            if id > self.latest.first && self.archive.counts(id, &self.latest).await? {
                counted += 1;
                if counted >= ALWAYS_KEPT && is_old(&id.name(), id.time_ms) {
                    return Ok(id);
                }
            }
        }
        Ok(self.latest.first)
    }
}
