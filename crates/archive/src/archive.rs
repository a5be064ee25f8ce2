//! An opened archive: whose it is, and its objects as messages.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use object_store::PutMode;
use prost::Message;

use atoll_api::http::{ArchiveContents, ArchiveGap, Backup, BackupList};
use atoll_api::manifest::{ArchiveUrl, BackupName, Moment};
use atoll_core::wire::pb;
use atoll_core::{Level, StoreId, VersionVector};
use atoll_store::engine::HUGE_VALUE_BYTES;

use crate::bucket::Bucket;
use crate::coverage::{Gap, HEARD_WITHIN_MS};
use crate::error::{ArchiveError, aside, unless_damaged};
use crate::layout::{
    self, LATEST, Label, Latest, POINTS, Point, RESTORES, SEGMENTS, Segment, WHOLES, Whole, WholeId,
};
use crate::seal::{OBJECT_BYTES_MAX, Seal, hex};
use crate::turn::{ObjectTurns, Turn, hold_briefly};
use crate::variables::Variables;

/// Objects that are on their way at once.
pub(crate) const AT_ONCE: usize = 4;

/// An archive whose label fits the key.
#[derive(Clone)]
pub struct Archive {
    pub(crate) bucket: Arc<Bucket>,
    pub(crate) seal: Arc<Seal>,
    pub(crate) url: ArchiveUrl,
    pub(crate) variables: Arc<Variables>,
    pub(crate) label: Label,
    pub(crate) traffic: Arc<Traffic>,
    /// What was found wrong when it was claimed, and does not keep it from being written.
    pub(crate) warning: Option<String>,
    pub(crate) turns: Option<ObjectTurns>,
}

/// Who has last written an archive, and how far it is.
#[derive(Clone, Debug)]
pub struct Progress {
    /// The region that has written it; empty if version 0.2.0 has.
    pub region: String,
    /// When.
    pub written: Moment,
    /// The earliest moment.
    pub from: Moment,
    /// The latest one that has the writes of all regions.
    pub until: Moment,
    /// Up to when it has the writes of each region.
    pub regions: BTreeMap<String, u64>,
}

/// Counts the objects that are written, or else read.
#[derive(Debug, Default)]
pub struct Traffic {
    objects: AtomicU64,
    bytes: AtomicU64,
}

impl Traffic {
    /// Objects and bytes so far.
    #[must_use]
    pub fn totals(&self) -> (u64, u64) {
        (
            self.objects.load(Ordering::Relaxed),
            self.bytes.load(Ordering::Relaxed),
        )
    }

    fn add(&self, bytes: usize) {
        self.objects.fetch_add(1, Ordering::Relaxed);
        self.bytes.fetch_add(bytes as u64, Ordering::Relaxed);
    }
}

impl From<&Latest> for Progress {
    fn from(latest: &Latest) -> Progress {
        Progress {
            region: latest.region.clone(),
            written: Moment::from_millis(latest.until_ms),
            from: Moment::from_millis(latest.first.time_ms),
            until: Moment::from_millis(latest.complete_ms()),
            regions: latest.coverage.until.clone(),
        }
    }
}

impl Archive {
    /// Whether it is that of a store with this id.
    #[must_use]
    pub fn is_of(&self, store: StoreId) -> bool {
        self.label.store_id == store.to_string()
    }

    /// Where it is.
    #[must_use]
    pub fn url(&self) -> &ArchiveUrl {
        &self.url
    }

    /// The name of its store.
    #[must_use]
    pub fn store(&self) -> &str {
        &self.label.store
    }

    /// The id of its store.
    #[must_use]
    pub fn store_id(&self) -> &str {
        &self.label.store_id
    }

    /// Whether it has a key.
    #[must_use]
    pub fn is_encrypted(&self) -> bool {
        self.label.key_check.is_some()
    }

    /// Whether it is the one at that address, opened with those very variables.
    #[must_use]
    pub fn is_opened_with(&self, url: &ArchiveUrl, variables: &Variables) -> bool {
        self.url == *url && *self.variables == *variables
    }

    /// Has it count there from now on.
    pub fn count_in(&mut self, traffic: Arc<Traffic>) {
        self.traffic = traffic;
    }

    /// Makes each transfer of a large object wait for a turn.
    pub fn take_turns(&mut self, turns: ObjectTurns) {
        self.turns = Some(turns);
    }

    pub(crate) async fn turn(&self) -> Option<Turn> {
        Some(self.turns.as_ref()?().await)
    }

    /// What it holds.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn list(&self) -> Result<ArchiveContents, ArchiveError> {
        let found = self.find::<Latest>(LATEST).await?;
        let latest = found.clone().unwrap_or_default();
        let mut points = self.points().await?;
        points.retain(|(_, point)| latest.has(point));
        let partial = points.iter().filter_map(|(name, point)| {
            let lacks = latest.lacks(point);
            (!lacks.is_empty()).then(|| (name.to_string(), lacks))
        });
        let mut coverage = latest.coverage.clone();
        for (region, until_ms) in &latest.coverage.until {
            if until_ms + HEARD_WITHIN_MS < latest.until_ms {
                coverage.add_gap(region, *until_ms, latest.until_ms);
            }
        }
        let gaps = coverage.gaps.into_iter();
        let gaps = gaps.filter(|gap| gap.until_ms >= latest.first.time_ms);
        let shown = |gap: Gap| {
            let from = Moment::from_millis(latest.first.time_ms.max(gap.after_ms + 1));
            ArchiveGap::new(gap.region, from, Moment::from_millis(gap.until_ms))
        };
        let progress = found.as_ref().map(Progress::from);
        let backups = points.iter().map(|(name, point)| Backup {
            name: name.clone(),
            time: Moment::from_millis(point.time_ms),
        });
        let list = BackupList {
            archive: self.url.clone(),
            store: self.label.store.clone(),
            encrypted: self.is_encrypted(),
            from: progress.as_ref().map(|progress| progress.from),
            until: progress.map(|progress| progress.until),
            backups: backups.collect(),
        };
        let gaps = gaps.map(shown).collect();
        Ok(ArchiveContents::new(list, partial.collect(), gaps))
    }

    /// `None` until its first copy is whole.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn progress(&self) -> Result<Option<Progress>, ArchiveError> {
        let latest = self.find::<Latest>(LATEST).await?;
        Ok(latest.as_ref().map(Progress::from))
    }

    /// What its bucket's clock shows, if it was claimed.
    #[must_use]
    pub fn clock(&self) -> Option<Moment> {
        self.bucket.now_ms().map(Moment::from_millis)
    }

    /// What was noted when the restore of that name had ended.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn restore_note(&self, name: &str) -> Result<Option<String>, ArchiveError> {
        self.find(&self.note_name(name)).await
    }

    /// Remembers that the restore of that name has ended.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn note_restore(&self, name: &str, note: String) -> Result<(), ArchiveError> {
        let (name, content) = (self.note_name(name), note.encode_to_vec().into());
        self.write(&name, Level::FIRST, content, PutMode::Overwrite)
            .await
    }

    fn note_name(&self, name: &str) -> String {
        format!("{RESTORES}/{}", hex(&self.seal.digest(name.as_bytes())))
    }

    /// Oldest first.
    pub(crate) async fn points(&self) -> Result<Vec<(BackupName, Point)>, ArchiveError> {
        let names = self.point_names().await?;
        let read = |name: BackupName| async move {
            Ok::<_, ArchiveError>(
                self.find(&layout::point_name(&name))
                    .await?
                    .map(|point| (name, point)),
            )
        };
        let points: Vec<Option<(BackupName, Point)>> = stream::iter(names)
            .map(read)
            .buffered(AT_ONCE)
            .boxed()
            .try_collect()
            .await?;
        let mut points: Vec<_> = points.into_iter().flatten().collect();
        points.sort_by_key(|(_, point)| (point.time_ms, point.last_segment));
        Ok(points)
    }

    pub(crate) async fn point_names(&self) -> Result<Vec<BackupName>, ArchiveError> {
        Ok(self
            .bucket
            .list(POINTS)
            .await?
            .iter()
            .filter_map(|object| layout::below(POINTS, &object.name)?.parse().ok())
            .collect())
    }

    /// The greatest number of a segment that is there, or 0.
    pub(crate) async fn last_segment(&self) -> Result<u64, ArchiveError> {
        Ok(self
            .bucket
            .list(SEGMENTS)
            .await?
            .iter()
            .filter_map(|object| layout::segment_number(&object.name))
            .max()
            .unwrap_or(0))
    }

    /// Also those that a writer has left behind before they counted; oldest first.
    pub(crate) async fn wholes(&self) -> Result<Vec<WholeId>, ArchiveError> {
        Ok(self
            .bucket
            .list(WHOLES)
            .await?
            .iter()
            .filter_map(|object| WholeId::of_name(&object.name))
            .collect())
    }

    /// The last whole copy that counts, and has no entry after a time.
    pub(crate) async fn whole_at(
        &self,
        time_ms: u64,
        latest: &Latest,
    ) -> Result<WholeId, ArchiveError> {
        for id in self.wholes().await?.into_iter().rev() {
            if id > latest.first && id.time_ms <= time_ms && self.counts(id, latest).await? {
                return Ok(id);
            }
        }
        Ok(latest.first)
    }

    /// Whether a segment names a whole copy.
    pub(crate) async fn counts(&self, id: WholeId, latest: &Latest) -> Result<bool, ArchiveError> {
        let whole = unless_damaged(self.find::<Whole>(&id.name()).await)?;
        let number = whole.and_then(|whole| whole.named_in).unwrap_or(id.segment);
        Ok(number <= latest.last_segment && self.segment(number).await?.whole == id)
    }

    pub(crate) async fn segment(&self, number: u64) -> Result<Segment, ArchiveError> {
        let segment: Segment = self.read(&layout::segment_name(number)).await?;
        Ok(segment.detached())
    }

    pub(crate) async fn read<M: Message + Default>(&self, name: &str) -> Result<M, ArchiveError> {
        self.find(name)
            .await?
            .ok_or_else(|| ArchiveError::of(name, "is missing"))
    }

    pub(crate) async fn find<M: Message + Default>(
        &self,
        name: &str,
    ) -> Result<Option<M>, ArchiveError> {
        if self.turns.is_some() {
            match self.find_within(name, HUGE_VALUE_BYTES).await {
                // The second read tells a huge object from a corrupt one.
                Err(ArchiveError::Object { .. }) => {}
                found => return found,
            }
        }
        let turn: Option<Turn> = self.turn().await;
        hold_briefly(turn, Box::pin(self.find_within(name, OBJECT_BYTES_MAX))).await
    }

    /// An object over `bytes_max`, stored or decompressed, is an [`ArchiveError::Object`].
    pub(crate) async fn find_within<M: Message + Default>(
        &self,
        name: &str,
        bytes_max: usize,
    ) -> Result<Option<M>, ArchiveError> {
        let Some((content, bytes)) = self.content(name, bytes_max).await? else {
            return Ok(None);
        };
        self.traffic.add(bytes);
        M::decode(content)
            .map(Some)
            .map_err(|error| ArchiveError::of(name, format!("cannot be read: {error}")))
    }

    /// With the length of its object.
    pub(crate) async fn content(
        &self,
        name: &str,
        bytes_max: usize,
    ) -> Result<Option<(Bytes, usize)>, ArchiveError> {
        let Some(object) = self.bucket.get_within(name, bytes_max).await? else {
            return Ok(None);
        };
        let (seal, name, bytes) = (Arc::clone(&self.seal), name.to_owned(), object.len());
        aside(move || Ok(Some((seal.open(&name, object.into(), bytes_max)?, bytes)))).await
    }

    /// Writes an object, and reads it back.
    pub(crate) async fn write(
        &self,
        name: &str,
        level: Level,
        content: Bytes,
        mode: PutMode,
    ) -> Result<(), ArchiveError> {
        let (seal, named) = (Arc::clone(&self.seal), name.to_owned());
        let object = aside(move || seal.close(&named, level, &content)).await?;
        let bytes = object.len();
        self.bucket.put(name, object, mode).await?;
        self.traffic.add(bytes);
        Ok(())
    }
}

/// A vector in the object of that name.
pub(crate) fn vector(name: &str, vector: &pb::Vector) -> Result<VersionVector, ArchiveError> {
    vector
        .clone()
        .try_into()
        .map_err(|error| ArchiveError::of(name, format!("cannot be read: {error}")))
}
