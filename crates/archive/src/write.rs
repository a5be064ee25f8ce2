//! Adds a region's entries to its archive.
//!
//! Segments are numbered, and written only if their number is free. So two leaders cannot both go on, and whatever one leaves
//! half done is part of no backup.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use object_store::PutMode;
use prost::Message as _;
use tokio::time::Instant;

use atoll_api::manifest::{ArchiveService, BackupName, Moment};
use atoll_core::{Level, RegionName, ReplicaId, VersionVector, wire};
use atoll_store::engine::{Engine, HUGE_VALUE_BYTES, Read};
use atoll_store::{StoreError, log, query, restore};

use crate::archive::{Archive, Progress, vector};
use crate::coverage::{HEARD_WITHIN_MS, Round};
use crate::error::{ArchiveError, aside, unless_damaged};
use crate::layout::{self, LATEST, Latest, Point, Segment};
use crate::turn::{Turn, Turns, hold_briefly};
use crate::whole::Copying;

/// Bytes of entries in a segment; the last one may go beyond.
const SEGMENT_BYTES: usize = 4 << 20;
/// Google Cloud Storage and R2 take one write of a name in a second.
const LATEST_EVERY: Duration = Duration::from_millis(1100);

/// Writes one archive. After an error it has to be made anew.
pub struct Writer {
    /// Where it writes.
    pub archive: Archive,
    /// Called before each segment is read from the log.
    pub turns: Option<Turns>,
    pub(crate) engine: Arc<dyn Engine>,
    pub(crate) region: RegionName,
    /// The number of the last segment.
    pub(crate) number: u64,
    /// That segment without its entries; `None` when there is none to go on from.
    pub(crate) last: Option<Segment>,
    /// As it will be written next. Its first whole copy is the default while there is none.
    pub(crate) latest: Latest,
    /// As it was last read or written.
    in_bucket: Option<Latest>,
    latest_written: Option<Instant>,
    pub(crate) archived: VersionVector,
    /// Whether its last whole copy was found to be damaged.
    pub(crate) is_whole_due: bool,
    pub(crate) copying: Option<Copying>,
}

/// A named backup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackedUp {
    /// It has all writes up to this time.
    pub time: Moment,
    /// But for those of these regions.
    pub lacks: Vec<String>,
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
        let in_bucket = unless_damaged(archive.find::<Latest>(LATEST).await)?;
        let mut latest = in_bucket.clone().unwrap_or_default();
        let number = archive.last_segment().await?.max(latest.last_segment);
        let name = layout::segment_name(number);
        let last = unless_damaged(archive.find::<Segment>(&name).await)?.map(|last| Segment {
            frames: Bytes::new(),
            ..last.detached()
        });
        if in_bucket.is_none() {
            let mut wholes = archive.wholes().await?.into_iter();
            latest.first = wholes.find(|id| id.segment <= number).unwrap_or_default();
        }
        if let Some(last) = last.as_ref().filter(|_| number > latest.last_segment) {
            latest.coverage.clone_from(&last.coverage);
            latest.until_ms = latest.until_ms.max(last.until_ms);
        }
        let archived = last.as_ref().map(|last| vector(&name, &last.to));
        Ok(Writer {
            archive,
            turns: None,
            engine,
            region,
            number,
            latest,
            in_bucket,
            latest_written: None,
            archived: archived.transpose()?.unwrap_or_default(),
            last,
            is_whole_due: false,
            copying: None,
        })
    }

    /// The entries that it has.
    #[must_use]
    pub fn archived(&self) -> &VersionVector {
        &self.archived
    }

    /// `None` until its first copy is whole.
    #[must_use]
    pub fn progress(&self) -> Option<Progress> {
        self.in_bucket.as_ref().map(Progress::from)
    }

    /// The latest named backup, unless one is damaged.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn last_backup(&self) -> Result<Option<(BackupName, Moment)>, ArchiveError> {
        let last = unless_damaged(self.archive.points().await.map(|mut points| points.pop()))?;
        Ok(last.map(|(name, point)| (name, Moment::from_millis(point.time_ms))))
    }

    /// Archives all that the region has applied.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn catch_up(&mut self, round: &Round) -> Result<(), ArchiveError> {
        match unless_damaged(self.archive.find::<Latest>(LATEST).await)? {
            None => self.audit(round.now).await?,
            found if found != self.in_bucket => return Err(ArchiveError::Overtaken),
            Some(_) => {}
        }
        let wanted = query::applied(&*self.engine)?.vector;
        if self.goes_on(round, &wanted)? && self.append_entries(round, &wanted).await? {
            self.tend_wholes(round).await?;
        } else {
            self.begin_anew(round).await?;
        }
        self.latest.until_ms = self.latest.until_ms.max(round.now.as_millis());
        self.write_latest().await
    }

    /// Archives all that the region has applied, as the backup of a time before the round. It counts once the bucket lists all
    /// that it needs. A name that is taken stays what it is.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn back_up(
        &mut self,
        name: &BackupName,
        time: Moment,
        round: &Round,
    ) -> Result<BackedUp, ArchiveError> {
        self.try_back_up(name, time, round, true).await
    }

    /// Like [`Writer::back_up`]. Unless `may_be_partial` is set, a partial backup is returned but not recorded, so its
    /// name stays available.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn try_back_up(
        &mut self,
        name: &BackupName,
        time: Moment,
        round: &Round,
        may_be_partial: bool,
    ) -> Result<BackedUp, ArchiveError> {
        let name = layout::point_name(name);
        self.audit(round.now).await?;
        self.catch_up(round).await?;
        let found = self.archive.find::<Point>(&name).await?;
        let mode = found
            .as_ref()
            .map_or(PutMode::Create, |_| PutMode::Overwrite);
        let point = match found.filter(|point| self.latest.has(point)) {
            Some(point) => point,
            None => {
                let point = Point {
                    time_ms: time.as_millis(),
                    whole: self.last.as_ref().map_or(self.latest.first, |l| l.whole),
                    last_segment: self.number,
                    lacks: round.lacks(time),
                };
                if may_be_partial || self.latest.lacks(&point).is_empty() {
                    let content = point.encode_to_vec().into();
                    self.archive
                        .write(&name, Level::FIRST, content, mode)
                        .await?;
                }
                point
            }
        };
        Ok(BackedUp {
            time: Moment::from_millis(point.time_ms),
            lacks: self.latest.lacks(&point),
        })
    }

    /// Whether this region's entries continue those of the archive. What a retired member has archived may have returned since
    /// under other dots, or never.
    fn goes_on(&self, round: &Round, applied: &VersionVector) -> Result<bool, ArchiveError> {
        let Some(last) = &self.last else {
            return Ok(false);
        };
        let writer = last.writer.map(ReplicaId);
        if writer.is_some_and(|writer| round.members.is_retired(writer)) {
            return Ok(false);
        }
        if applied.covers_all(&self.archived) {
            return Ok(true);
        }
        let lately = Moment::from_millis(round.now.as_millis().saturating_sub(HEARD_WITHIN_MS));
        match writer {
            Some(writer) if round.members.member(writer).is_none() => Err(ArchiveError::Unusable(
                "the archive is being written by a region that this store does not know, possibly in a store restored \
                 from this archive. Shut down this store, or change its backup.to".into(),
            )),
            Some(writer) if !round.lacks(lately).contains(&round.region_of(writer)) => {
                Err(ArchiveError::Unreachable(
                    "the archive has log entries that this region has not received; archiving resumes when they have replicated".into(),
                ))
            }
            Some(_) | None => Ok(false),
        }
    }

    /// `false` when the log no longer reaches back to the last segment.
    async fn append_entries(
        &mut self,
        round: &Round,
        wanted: &VersionVector,
    ) -> Result<bool, ArchiveError> {
        while let Some(last) = self.last.clone() {
            let turn: Option<Turn> = match &self.turns {
                Some(turns) => Some(turns(self.archived.clone()).await),
                None => None,
            };
            let (engine, from) = (Arc::clone(&self.engine), self.archived.clone());
            let (declared, now) = (last.collections.clone(), round.clone());
            let last = Segment {
                coverage: self.latest.coverage.clone(),
                ..last
            };
            let next = move || Ok(engine.snapshot(|read| next_segment(read, &from, last, &now))?);
            let (mut segment, level) = match aside(next).await {
                Err(ArchiveError::Store(StoreError::Truncated)) => break,
                next => next?,
            };
            let is_at_end = vector(LATEST, &segment.to)?.covers_all(wanted);
            if is_at_end {
                segment.coverage.advance(round, self.latest.until_ms);
            }
            self.latest.coverage.clone_from(&segment.coverage);
            if !segment.frames.is_empty() || segment.collections != declared {
                let is_huge: bool = segment.frames.len() > HUGE_VALUE_BYTES;
                let turn: Option<Turn> = turn.filter(|_| is_huge);
                hold_briefly(turn, Box::pin(self.append(segment, level))).await?;
            }
            if is_at_end {
                return Ok(true);
            }
        }
        Ok(false)
    }

    pub(crate) async fn append(
        &mut self,
        mut segment: Segment,
        level: Level,
    ) -> Result<(), ArchiveError> {
        let name = layout::segment_name(self.number + 1);
        let content = segment.encode_to_vec().into();
        segment.frames = Bytes::new();
        self.archive
            .write(&name, level, content, PutMode::Create)
            .await?;
        self.archived = vector(&name, &segment.to)?;
        self.last = Some(segment);
        self.number += 1;
        Ok(())
    }

    pub(crate) async fn write_latest(&mut self) -> Result<(), ArchiveError> {
        let is_on_a_server = self.archive.url.service != ArchiveService::Folder;
        if let Some(written) = self.latest_written.filter(|_| is_on_a_server) {
            tokio::time::sleep_until(written + LATEST_EVERY).await;
        }
        let latest = &mut self.latest;
        (latest.last_segment, latest.region) = (self.number, self.region.to_string());
        let first_ms = latest.first.time_ms;
        latest.coverage.gaps.retain(|gap| gap.until_ms >= first_ms);
        if latest.verified_ms == 0 {
            latest.verified_ms = latest.until_ms;
        }
        let content = latest.encode_to_vec().into();
        self.archive
            .write(LATEST, Level::FIRST, content, PutMode::Overwrite)
            .await?;
        (self.in_bucket, self.latest_written) = (Some(latest.clone()), Some(Instant::now()));
        Ok(())
    }
}

/// The entries that follow `from`, and the level that it takes to read them.
fn next_segment(
    read: &dyn Read,
    from: &VersionVector,
    mut last: Segment,
    round: &Round,
) -> Result<(Segment, Level), StoreError> {
    let (mut frames, mut to, mut level) = (Vec::new(), from.clone(), Level::FIRST);
    let (applied, mut failed) = (query::applied(read)?, None);
    let written_ms = round.all_written_ms(applied.time);
    log::read(read, log::start_for(read, from)?, &mut |arrival| {
        if from.covers(arrival.dot) {
            return true;
        }
        match wire::decode_times(&arrival.frame) {
            Ok(times) => {
                to.raise(arrival.dot);
                // No moment between its writing and its return can have it: it now depends on all that came between.
                if let Some(returned) = times.returns {
                    to.raise(returned);
                    last.coverage.add_gap(
                        &round.region_of(arrival.dot.replica),
                        times.written.millis().saturating_sub(1),
                        times.time.millis().min(written_ms).saturating_sub(1),
                    );
                }
            }
            Err(error) => failed = Some(error),
        }
        level = level.max(wire::frame_level(&arrival.frame));
        frames.extend_from_slice(&arrival.frame);
        failed.is_none() && frames.len() < SEGMENT_BYTES
    })?;
    let is_all = to.covers_all(&applied.vector);
    match failed {
        Some(error) => return Err(error.into()),
        None if !is_all && frames.len() < SEGMENT_BYTES => return Err(StoreError::Truncated),
        None => {}
    }
    let stable = if is_all {
        applied.stable
    } else {
        VersionVector::new()
    };
    let segment = Segment {
        from: from.into(),
        to: (&to).into(),
        bytes_since: last.bytes_since + frames.len() as u64,
        until_ms: if is_all { round.now.as_millis() } else { 0 },
        stable: (&stable).into(),
        collections: restore::declared(read)?,
        frames: frames.into(),
        writer: Some(round.me.0),
        written_ms: Some(written_ms.max(round.now.as_millis())),
        begins_anew: false,
        ..last
    };
    Ok((segment, level))
}
