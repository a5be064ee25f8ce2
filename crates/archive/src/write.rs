//! Adds a region's entries to its archive, and whole copies of its state where those are needed.
//!
//! Segments are numbered, and written only if their number is free. So two leaders cannot both go on, and whatever one leaves
//! half done is part of no backup.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use object_store::PutMode;
use prost::Message as _;
use ring::rand::{self, SystemRandom};

use atoll_api::manifest::{BackupName, Moment};
use atoll_core::{Level, RegionName, VersionVector, wire};
use atoll_store::engine::{Engine, Read};
use atoll_store::records::recovery;
use atoll_store::restore::{self, Chunks};
use atoll_store::{StoreError, copy, log, query};

use crate::archive::{AT_ONCE, Archive, vector};
use crate::error::{ArchiveError, aside};
use crate::layout::{self, LATEST, Latest, Point, Segment, Whole, WholeId};

/// Bytes of entries in a segment; the last one may go beyond.
const SEGMENT_BYTES: usize = 4 << 20;
/// Fewer entries than this are never worth a whole copy.
const WORTH_A_WHOLE_BYTES: u64 = 16 << 20;

/// Writes one archive. After an error it has to be made anew.
pub struct Writer {
    /// Where it writes.
    pub archive: Archive,
    engine: Arc<dyn Engine>,
    region: RegionName,
    /// The number of the last segment.
    number: u64,
    /// That segment without its entries; `None` when there is none to go on from.
    last: Option<Segment>,
    pub(crate) latest: Option<Latest>,
    archived: VersionVector,
    /// Whether its last whole copy was found to be damaged.
    is_whole_due: bool,
}

impl Writer {
    /// Finds where the archive ends.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn resume(
        archive: Archive,
        engine: Arc<dyn Engine>,
        region: RegionName,
    ) -> Result<Writer, ArchiveError> {
        let mut latest = unless_damaged(archive.find::<Latest>(LATEST).await)?;
        let number = archive
            .last_segment()
            .await?
            .max(latest.map_or(0, |latest| latest.last_segment));
        let name = layout::segment_name(number);
        let last = unless_damaged(archive.find::<Segment>(&name).await)?.map(|last| Segment {
            frames: Bytes::new(),
            ..last
        });
        if latest.is_none() {
            let first = archive
                .wholes()
                .await?
                .into_iter()
                .find(|id| id.segment <= number);
            latest = first.map(|first| Latest {
                first,
                last_segment: number,
                until_ms: 0,
            });
        }
        let archived = last
            .as_ref()
            .map(|last| vector(&name, &last.to))
            .transpose()?
            .unwrap_or_default();
        Ok(Writer {
            archive,
            engine,
            region,
            number,
            last,
            latest,
            archived,
            is_whole_due: false,
        })
    }

    /// The entries that it has.
    #[must_use]
    pub fn archived(&self) -> &VersionVector {
        &self.archived
    }

    /// The earliest and the latest moment that it has.
    #[must_use]
    pub fn moments(&self) -> Option<(Moment, Moment)> {
        self.latest.map(|latest| {
            (
                Moment::from_millis(latest.first.time_ms),
                Moment::from_millis(latest.until_ms),
            )
        })
    }

    /// The latest named backup, unless one is damaged.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn last_backup(&self) -> Result<Option<(BackupName, Moment)>, ArchiveError> {
        let last = unless_damaged(self.archive.points().await.map(|mut points| points.pop()))?;
        Ok(last.map(|(name, point)| (name, Moment::from_millis(point.time_ms))))
    }

    /// Has the next [`Writer::catch_up`] write a whole copy, which replaces the damaged chunks among its own.
    pub fn renew(&mut self) {
        self.is_whole_due = true;
    }

    /// Archives all that the region has applied. The caller read its clock before.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn catch_up(&mut self, now: Moment) -> Result<(), ArchiveError> {
        let wanted = query::applied(&*self.engine)?.vector;
        let mut is_at_end = false;
        while !is_at_end {
            let Some(last) = self.last.clone() else {
                return self.write_whole(now, false).await;
            };
            let (engine, from, declared) = (
                Arc::clone(&self.engine),
                self.archived.clone(),
                last.collections.clone(),
            );
            let (segment, level) = match aside(move || {
                Ok(engine.snapshot(|read| next_segment(read, &from, &last, now))?)
            })
            .await
            {
                Err(ArchiveError::Store(StoreError::Truncated)) => {
                    return self.write_whole(now, false).await;
                }
                next => next?,
            };
            is_at_end = segment.until_ms > 0;
            if !segment.frames.is_empty() || segment.collections != declared {
                self.append(segment, level).await?;
            }
            is_at_end |= self.archived.covers_all(&wanted);
        }
        self.write_latest(now.as_millis()).await?;
        if self.is_whole_due
            || self
                .last
                .as_ref()
                .is_some_and(|last| last.bytes_since > last.whole_bytes.max(WORTH_A_WHOLE_BYTES))
        {
            self.write_whole(now, true).await?;
        }
        Ok(())
    }

    /// Archives all that the region has applied, under a name. A name that is taken stays what it is. Answers with its time.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn back_up(
        &mut self,
        name: &BackupName,
        now: Moment,
    ) -> Result<Moment, ArchiveError> {
        let name = layout::point_name(name);
        if let Some(point) = self.archive.find::<Point>(&name).await? {
            return Ok(Moment::from_millis(point.time_ms));
        }
        self.catch_up(now).await?;
        let whole = self
            .last
            .as_ref()
            .map(|last| last.whole)
            .unwrap_or_default();
        let point = Point {
            time_ms: now.as_millis(),
            whole,
            last_segment: self.number,
        };
        self.archive
            .write(
                &name,
                Level::FIRST,
                point.encode_to_vec().into(),
                PutMode::Create,
            )
            .await?;
        Ok(now)
    }

    /// `goes_on` says that the log reaches back to the last segment. Otherwise the moments in between are in no segment.
    async fn write_whole(&mut self, now: Moment, goes_on: bool) -> Result<(), ArchiveError> {
        let (engine, region) = (Arc::clone(&self.engine), self.region.clone());
        let number = rand::generate(&SystemRandom::new())
            .map(|bytes| u64::from_le_bytes(bytes.expose()))
            .unwrap_or_default();
        let (checkpoint, head, applied, collections) = aside(move || {
            let checkpoint = engine.checkpoint()?;
            let read = &*checkpoint;
            if recovery::read(read)?.is_under_way() {
                return Err(ArchiveError::Unusable(
                    "the region has begun to recover, and lacks data".into(),
                ));
            }
            let (head, applied, collections) = (
                copy::head(read, number, &region)?,
                query::applied(read)?,
                restore::declared(read)?,
            );
            Ok((checkpoint, head, applied, collections))
        })
        .await?;
        let level = Level::known(head.level).unwrap_or(Level::NEWEST);
        let (chunks, whole_bytes) = self.write_chunks(checkpoint, level).await?;
        let id = WholeId {
            segment: self.number + 1,
            time_ms: applied.time.millis(),
            checkpoint: number,
        };
        let whole = Whole {
            head,
            vector: (&applied.vector).into(),
            chunks,
        };
        self.archive
            .write(
                &id.name(),
                level,
                whole.encode_to_vec().into(),
                PutMode::Create,
            )
            .await?;
        let at = if goes_on && applied.vector.covers_all(&self.archived) {
            &self.archived
        } else {
            &applied.vector
        };
        let until_ms = self.latest.map_or(0, |latest| latest.until_ms);
        let segment = Segment {
            from: at.into(),
            to: at.into(),
            whole: id,
            whole_bytes,
            until_ms,
            collections,
            ..Segment::default()
        };
        self.append(segment, level).await?;
        self.is_whole_due = false;
        self.latest.get_or_insert(Latest {
            first: id,
            ..Latest::default()
        });
        self.write_latest(now.as_millis().max(id.time_ms)).await
    }

    /// Their digests, and the bytes of their records. One that is there and sound is not written again.
    async fn write_chunks(
        &self,
        checkpoint: Arc<dyn Read>,
        level: Level,
    ) -> Result<(Vec<Bytes>, u64), ArchiveError> {
        let cut = stream::try_unfold(Chunks::default(), |mut chunks| {
            let (checkpoint, seal) = (Arc::clone(&checkpoint), Arc::clone(&self.archive.seal));
            aside(move || {
                let content = chunks
                    .next(&*checkpoint)?
                    .map(|chunk| Bytes::from(chunk.encode_to_vec()));
                Ok(content.map(|content| ((seal.digest(&content), content), chunks)))
            })
        });
        let written = cut.map_ok(|(digest, content)| async move {
            let (name, bytes) = (layout::chunk_name(&digest), content.len() as u64);
            if unless_damaged(self.archive.content(&name).await)?.is_none() {
                self.archive
                    .write(&name, level, content, PutMode::Overwrite)
                    .await?;
            }
            Ok((digest, bytes))
        });
        let (digests, sizes): (Vec<Bytes>, Vec<u64>) =
            written.try_buffered(AT_ONCE).boxed().try_collect().await?;
        Ok((digests, sizes.iter().sum()))
    }

    async fn append(&mut self, segment: Segment, level: Level) -> Result<(), ArchiveError> {
        let name = layout::segment_name(self.number + 1);
        self.archive
            .write(
                &name,
                level,
                segment.encode_to_vec().into(),
                PutMode::Create,
            )
            .await?;
        self.archived = vector(&name, &segment.to)?;
        self.last = Some(Segment {
            frames: Bytes::new(),
            ..segment
        });
        self.number += 1;
        Ok(())
    }

    pub(crate) async fn write_latest(&mut self, until_ms: u64) -> Result<(), ArchiveError> {
        let Some(before) = self.latest else {
            return Ok(());
        };
        let latest = Latest {
            last_segment: self.number,
            until_ms: until_ms.max(before.until_ms),
            ..before
        };
        self.archive
            .write(
                LATEST,
                Level::FIRST,
                latest.encode_to_vec().into(),
                PutMode::Overwrite,
            )
            .await?;
        self.latest = Some(latest);
        Ok(())
    }
}

/// The entries that follow `from`, and the level that it takes to read them.
fn next_segment(
    read: &dyn Read,
    from: &VersionVector,
    last: &Segment,
    now: Moment,
) -> Result<(Segment, Level), StoreError> {
    let (mut frames, mut to, mut level, applied) = (
        Vec::new(),
        from.clone(),
        Level::FIRST,
        query::applied(read)?,
    );
    let mut failed = None;
    log::read(read, log::start_for(read, from)?, &mut |arrival| {
        if !from.covers(arrival.dot) {
            match wire::decode_stamp(&arrival.frame) {
                Ok((_, returned)) => [arrival.dot]
                    .into_iter()
                    .chain(returned)
                    .for_each(|dot| to.raise(dot)),
                Err(error) => failed = Some(error),
            }
            level = level.max(wire::frame_level(&arrival.frame));
            frames.extend_from_slice(&arrival.frame);
        }
        failed.is_none() && frames.len() < SEGMENT_BYTES
    })?;
    let is_all = to.covers_all(&applied.vector);
    match failed {
        Some(error) => return Err(error.into()),
        None if !is_all && frames.len() < SEGMENT_BYTES => return Err(StoreError::Truncated),
        None => {}
    }
    let segment = Segment {
        from: from.into(),
        to: (&to).into(),
        bytes_since: last.bytes_since + frames.len() as u64,
        until_ms: if is_all { now.as_millis() } else { 0 },
        stable: (&if is_all {
            applied.stable
        } else {
            VersionVector::new()
        })
            .into(),
        collections: restore::declared(read)?,
        frames: frames.into(),
        ..last.clone()
    };
    Ok((segment, level))
}

/// A writer goes on past a damaged object as past a missing one; `verify` names both.
pub(crate) fn unless_damaged<T>(
    found: Result<Option<T>, ArchiveError>,
) -> Result<Option<T>, ArchiveError> {
    match found {
        Err(ArchiveError::Object { .. }) => Ok(None),
        found => found,
    }
}
