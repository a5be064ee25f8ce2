//! An opened archive: whose it is, and its objects as messages.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use object_store::PutMode;
use prost::Message;

use atoll_api::http::{Backup, BackupList};
use atoll_api::manifest::{ArchiveUrl, BackupName, Moment};
use atoll_core::wire::pb;
use atoll_core::{Level, ReplicaId, StoreId, VersionVector};

use crate::bucket::Bucket;
use crate::error::{ArchiveError, aside};
use crate::layout::{
    self, LABEL, LATEST, Label, Latest, POINTS, Point, SEGMENTS, Segment, WHOLES, WholeId,
};
use crate::seal::{FORMAT, Seal};
use crate::variables::Variables;

/// Objects that are on their way at once.
pub(crate) const AT_ONCE: usize = 4;

/// An archive whose label fits the key.
#[derive(Clone)]
pub struct Archive {
    pub(crate) bucket: Arc<Bucket>,
    pub(crate) seal: Arc<Seal>,
    url: ArchiveUrl,
    label: Label,
    traffic: Arc<Traffic>,
}

/// The store that wants to write an archive.
#[derive(Clone, Debug)]
pub struct Owner {
    /// Its name.
    pub name: String,
    /// Its id.
    pub id: StoreId,
    /// The region that writes.
    pub replica: ReplicaId,
    /// All that were ever its members.
    pub members: Vec<ReplicaId>,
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

impl Archive {
    /// Opens an archive that is there.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn open(url: &ArchiveUrl, variables: &Variables) -> Result<Archive, ArchiveError> {
        Archive::open_or_begin(url, variables, None).await
    }

    /// Opens a store's own archive, or begins it. Nothing is written to that of another store.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn claim(
        url: &ArchiveUrl,
        variables: &Variables,
        owner: &Owner,
    ) -> Result<Archive, ArchiveError> {
        let archive = Archive::open_or_begin(url, variables, Some(owner)).await?;
        let Label {
            store,
            store_id,
            founder,
            ..
        } = &archive.label;
        if !archive.is_of(owner.id) {
            return Err(ArchiveError::Unusable(format!(
                "{url} is the archive of another store, {store} with the id {store_id}: write to another path"
            )));
        }
        if owner
            .members
            .iter()
            .all(|member| member.to_string() != *founder)
        {
            return Err(ArchiveError::Unusable(format!(
                "{url} is the archive of another store of the same id, or of an earlier one of this name: write to another path"
            )));
        }
        Ok(archive)
    }

    async fn open_or_begin(
        url: &ArchiveUrl,
        variables: &Variables,
        owner: Option<&Owner>,
    ) -> Result<Archive, ArchiveError> {
        let (bucket, seal) = (Bucket::open(url, variables)?, Seal::new(variables.key())?);
        let label = match (bucket.get(LABEL).await?, owner) {
            (Some(text), _) => serde_json::from_slice(&text)
                .map_err(|error| ArchiveError::of(LABEL, format!("is cut or changed: {error}")))?,
            (None, _) if !bucket.is_empty(WHOLES).await? => {
                return Err(ArchiveError::of(LABEL, "is missing"));
            }
            (None, None) => {
                return Err(ArchiveError::Unusable(format!(
                    "there is no archive at {url}"
                )));
            }
            (None, Some(owner)) => {
                let label = Label {
                    format: FORMAT,
                    store: owner.name.clone(),
                    store_id: owner.id.to_string(),
                    founder: owner.replica.to_string(),
                    key_check: seal.key_check(),
                };
                bucket
                    .put(
                        LABEL,
                        serde_json::json!(label).to_string().into(),
                        PutMode::Create,
                    )
                    .await?;
                label
            }
        };
        let problem = match (&label.key_check, seal.key_check()) {
            _ if label.format > FORMAT => {
                "says a format that is too new for this version: upgrade it"
            }
            (Some(_), None) => "says that the archive is encrypted: give its encryption key",
            (None, Some(_)) => {
                "says that the archive is not encrypted: give no encryption key, or use another path"
            }
            (Some(theirs), Some(ours)) if *theirs != ours => {
                "is under another key: give the encryption key that the archive was begun with"
            }
            _ => {
                return Ok(Archive {
                    bucket: Arc::new(bucket),
                    seal: Arc::new(seal),
                    url: url.clone(),
                    label,
                    traffic: Arc::default(),
                });
            }
        };
        Err(ArchiveError::of(LABEL, problem))
    }

    /// Whether it is that of a store with this id.
    #[must_use]
    pub fn is_of(&self, store: StoreId) -> bool {
        self.label.store_id == store.to_string()
    }

    /// Has it count there from now on.
    pub fn count_in(&mut self, traffic: Arc<Traffic>) {
        self.traffic = traffic;
    }

    /// What it holds.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn list(&self) -> Result<BackupList, ArchiveError> {
        let latest = self.find::<Latest>(LATEST).await?;
        let points = self.points().await?.into_iter();
        Ok(BackupList {
            archive: self.url.clone(),
            store: self.label.store.clone(),
            encrypted: self.label.key_check.is_some(),
            from: latest.map(|latest| Moment::from_millis(latest.first.time_ms)),
            until: latest.map(|latest| Moment::from_millis(latest.until_ms)),
            backups: points
                .map(|(name, point)| Backup {
                    name,
                    time: Moment::from_millis(point.time_ms),
                })
                .collect(),
        })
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
        latest: Latest,
    ) -> Result<WholeId, ArchiveError> {
        for id in self.wholes().await?.into_iter().rev() {
            if id > latest.first
                && id.segment <= latest.last_segment
                && id.time_ms <= time_ms
                && self.segment(id.segment).await?.whole == id
            {
                return Ok(id);
            }
        }
        Ok(latest.first)
    }

    pub(crate) async fn segment(&self, number: u64) -> Result<Segment, ArchiveError> {
        self.read(&layout::segment_name(number)).await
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
        let Some((content, bytes)) = self.content(name).await? else {
            return Ok(None);
        };
        self.traffic.add(bytes);
        M::decode(content)
            .map(Some)
            .map_err(|error| ArchiveError::of(name, format!("cannot be read: {error}")))
    }

    /// With the length of its object.
    pub(crate) async fn content(&self, name: &str) -> Result<Option<(Bytes, usize)>, ArchiveError> {
        let Some(object) = self.bucket.get(name).await? else {
            return Ok(None);
        };
        let (seal, name) = (Arc::clone(&self.seal), name.to_owned());
        aside(move || Ok(Some((seal.open(&name, &object)?, object.len())))).await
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
        self.bucket.put(name, object.clone(), mode).await?;
        if self.bucket.get(name).await?.as_ref() != Some(&object) {
            return Err(ArchiveError::of(
                name,
                "came back other than it was written",
            ));
        }
        self.traffic.add(object.len());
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
