//! Reads a moment out of an archive: a whole copy, and the entries up to then.

use std::collections::VecDeque;
use std::ops::RangeInclusive;

use bytes::Bytes;
use futures_util::stream::{self, BoxStream};
use futures_util::{StreamExt as _, TryStreamExt as _};

use atoll_api::manifest::{BackupName, Moment};
use atoll_core::{Entry, VersionVector, wire};
use atoll_store::copy::Head;
use atoll_store::restore::{Chunk, Step};

use crate::archive::{AT_ONCE, Archive, vector};
use crate::cut::{Archived, Cut, Rest, unreadable};
use crate::error::{ArchiveError, unless_damaged};
use crate::layout::{self, LATEST, Latest, Point, Segment, Whole, WholeId};

/// Bytes of entries in one step; the last one may go beyond.
const STEP_BYTES: usize = 512 << 10;

/// Which moment.
#[derive(Clone, Debug)]
pub enum Wanted {
    /// All that the archive has.
    All,
    /// The entries up to a time.
    At(Moment),
    /// A named backup.
    Backup(BackupName),
}

/// The steps that make a moment's state, without the first and the last.
pub struct Replay {
    archive: Archive,
    plan: Plan,
    /// The digests of the chunks that are still to come.
    digests: VecDeque<Bytes>,
    chunks: BoxStream<'static, Result<Chunk, ArchiveError>>,
    head: Option<Head>,
    segments: BoxStream<'static, Result<Rest, ArchiveError>>,
    rest: Rest,
    /// The entries of the steps so far.
    taken: VersionVector,
    /// The writes that those have decided. They come right after their decision.
    decided: VersionVector,
    /// Known from the first entry on that is too late.
    cut: Option<Cut>,
    /// The segments so far have all that their region had until then.
    complete_ms: u64,
    collections: Bytes,
    has_failed: bool,
}

/// What a moment is read from.
struct Plan {
    whole: WholeId,
    last_segment: u64,
    until_ms: u64,
    point_in_time_ms: u64,
    lacks: Vec<String>,
}

impl Wanted {
    /// A backup's name counts more than a time.
    #[must_use]
    pub fn of(at: Option<Moment>, backup: Option<BackupName>) -> Wanted {
        backup
            .map(Wanted::Backup)
            .or(at.map(Wanted::At))
            .unwrap_or(Wanted::All)
    }
}

impl Archive {
    /// Begins to read a moment.
    ///
    /// # Errors
    /// [`ArchiveError`]; for a moment that it does not have, with those that it has.
    pub async fn replay(&self, wanted: &Wanted) -> Result<Replay, ArchiveError> {
        let plan = match wanted {
            Wanted::Backup(name) => self.plan_backup(name).await?,
            Wanted::At(at) => self.plan_moment(*at).await?,
            Wanted::All => {
                let latest = self.latest().await?;
                Plan {
                    whole: self.whole_at(u64::MAX, &latest).await?,
                    last_segment: self.last_segment().await?.max(latest.last_segment),
                    until_ms: u64::MAX,
                    point_in_time_ms: latest.complete_ms(),
                    lacks: Vec::new(),
                }
            }
        };
        let name = plan.whole.name();
        let whole: Whole = self.read(&name).await?;
        Ok(Replay {
            archive: self.clone(),
            taken: vector(&name, &whole.vector)?,
            decided: VersionVector::new(),
            chunks: self.chunks(whole.chunks.clone()),
            digests: whole.chunks.into(),
            head: Some(whole.head),
            segments: self.segments(plan.whole.segment..=plan.last_segment),
            rest: Rest::default(),
            cut: None,
            complete_ms: plan.whole.time_ms,
            collections: Bytes::new(),
            has_failed: false,
            plan,
        })
    }

    async fn plan_backup(&self, name: &BackupName) -> Result<Plan, ArchiveError> {
        let Some(point) = self.find::<Point>(&layout::point_name(name)).await? else {
            let points = self.points().await?.into_iter().rev().take(10);
            let names = Vec::from_iter(points.map(|(name, _)| name.to_string()));
            return Err(ArchiveError::Unusable(format!(
                "the archive has no backup {name}; the latest backups are [{}]",
                names.join(", ")
            )));
        };
        let latest = unless_damaged(self.find::<Latest>(LATEST).await)?;
        Ok(Plan {
            whole: point.whole,
            last_segment: point.last_segment,
            until_ms: u64::MAX,
            point_in_time_ms: point.time_ms,
            lacks: latest.unwrap_or_default().lacks(&point),
        })
    }

    async fn plan_moment(&self, at: Moment) -> Result<Plan, ArchiveError> {
        let (latest, at_ms) = (self.latest().await?, at.as_millis());
        if !(latest.first.time_ms..=latest.until_ms).contains(&at_ms) {
            return Err(ArchiveError::Unusable(format!(
                "the archive does not cover {at}; choose a point in time from {} to {}",
                Moment::from_millis(latest.first.time_ms),
                Moment::from_millis(latest.complete_ms())
            )));
        }
        Ok(Plan {
            whole: self.whole_at(at_ms, &latest).await?,
            last_segment: latest.last_segment,
            until_ms: at_ms,
            point_in_time_ms: at_ms,
            lacks: latest.coverage.lacks(at_ms),
        })
    }

    pub(crate) async fn latest(&self) -> Result<Latest, ArchiveError> {
        match self.find(LATEST).await? {
            Some(latest) => Ok(latest),
            None if self.last_segment().await? == 0 => Err(ArchiveError::Unusable(
                "the archive has no full backup yet".into(),
            )),
            None => Err(ArchiveError::of(LATEST, "is missing")),
        }
    }

    fn chunks(&self, digests: Vec<Bytes>) -> BoxStream<'static, Result<Chunk, ArchiveError>> {
        let names = digests
            .into_iter()
            .map(|digest| layout::chunk_name(&digest));
        self.read_ahead(names, AT_ONCE)
    }

    pub(crate) fn segments(
        &self,
        numbers: RangeInclusive<u64>,
    ) -> BoxStream<'static, Result<Rest, ArchiveError>> {
        self.read_ahead(numbers.clone().map(layout::segment_name), AT_ONCE)
            .zip(stream::iter(numbers))
            .map(|(segment, number)| {
                let segment: Segment = Segment::detached(segment?);
                Ok(Rest { number, segment })
            })
            .boxed()
    }
}

impl Replay {
    /// The next step; `None` at the end.
    ///
    /// # Errors
    /// [`ArchiveError`]. After [`ArchiveError::Unreachable`], the next call goes on where this one was.
    pub async fn next(&mut self) -> Result<Option<Step>, ArchiveError> {
        if std::mem::take(&mut self.has_failed) {
            // Its credentials may have been replaced.
            self.archive =
                (self.archive.clone()).with_patience(&self.archive.variables.reread())?;
            let next = self.plan.whole.segment.max(self.rest.number + 1);
            self.chunks = self.archive.chunks(self.digests.clone().into());
            self.segments = self.archive.segments(next..=self.plan.last_segment);
        }
        let step = self.step().await;
        self.has_failed = step.is_err();
        step
    }

    /// Whether the archive has got entries since this began.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn is_outdated(&mut self) -> Result<bool, ArchiveError> {
        Ok(self.archive.last_segment().await? > self.plan.last_segment)
    }

    async fn step(&mut self) -> Result<Option<Step>, ArchiveError> {
        if self.head.is_some() {
            let chunk = self.chunks.try_next().await?;
            self.digests.pop_front();
            return Ok(chunk
                .map(Step::Chunk)
                .or_else(|| self.head.take().map(|head| Step::Head(Box::new(head)))));
        }
        loop {
            let frames = self.next_frames().await?;
            if !frames.is_empty() {
                return Ok(Some(Step::Entries(frames)));
            }
            if !self.next_segment().await? {
                return Ok(None);
            }
        }
    }

    /// The collections as they were declared at the moment, once all steps are read.
    #[must_use]
    pub fn collections(&self) -> Bytes {
        self.collections.clone()
    }

    /// The recovery point: the replay has every write up to this time, except from the regions in [`Replay::lacks`].
    #[must_use]
    pub fn point_in_time(&self) -> Moment {
        Moment::from_millis(self.plan.point_in_time_ms)
    }

    /// The regions of which the moment may lack writes. It is partial if there are any.
    #[must_use]
    pub fn lacks(&self) -> &[String] {
        &self.plan.lacks
    }

    /// Whether there is one that may hold entries of the moment.
    async fn next_segment(&mut self) -> Result<bool, ArchiveError> {
        if (self.cut.as_ref()).is_some_and(|cut| self.rest.number >= cut.last_segment) {
            return Ok(false);
        }
        let Some(next) = self.segments.try_next().await? else {
            return Ok(false);
        };
        let is_first = next.number == self.plan.whole.segment;
        if self.cut.is_none() && !is_first && !next.goes_on(&self.taken, self.plan.until_ms)? {
            return Ok(false);
        }
        if self.complete_ms <= self.plan.until_ms {
            self.collections.clone_from(&next.segment.collections);
        }
        self.complete_ms = self.complete_ms.max(next.segment.until_ms);
        self.rest = next;
        Ok(true)
    }

    /// A large entry is a step of its own, which saves copying it.
    async fn next_frames(&mut self) -> Result<Bytes, ArchiveError> {
        let (mut frames, at_ms) = (Vec::new(), self.plan.until_ms);
        while frames.len() < STEP_BYTES {
            let before = self.rest.segment.frames.clone();
            let Some(entry) = self.rest.next_entry()? else {
                break;
            };
            if self.taken.covers(entry.dot) {
                continue;
            }
            if !frames.is_empty() && entry.frame.len() >= STEP_BYTES {
                self.rest.segment.frames = before;
                break;
            }
            if self.cut.is_none() && !self.rest.is_in_time(&entry, at_ms, &self.decided) {
                self.rest.segment.frames = before;
                // Finding the cut may fail, so those before it are a step of their own.
                if !frames.is_empty() {
                    break;
                }
                let rest = self.rest.clone();
                let cut = (self.archive).cut(
                    rest,
                    &self.taken,
                    &self.decided,
                    at_ms,
                    self.plan.last_segment,
                );
                self.cut = Some(cut.await?);
                continue;
            }
            if (self.cut.as_ref()).is_none_or(|cut| cut.vector.covers(entry.dot)) {
                let frame: Bytes = self.once(&entry)?;
                entry.raise(&mut self.taken);
                entry.raise_decided(&mut self.decided);
                if frames.is_empty() && frame.len() >= STEP_BYTES {
                    return Ok(frame);
                }
                frames.extend_from_slice(&frame);
            }
        }
        Ok(frames.into())
    }

    /// An entry that the archive's region wrote while it was away is there twice: as it was, and as it returned.
    fn once(&self, entry: &Archived) -> Result<Bytes, ArchiveError> {
        if !(entry.times.returns).is_some_and(|returned| self.taken.covers(returned)) {
            return Ok(entry.frame.clone());
        }
        let carrier =
            wire::decode_entry(&entry.frame).map_err(|e| unreadable(self.rest.number, &e))?;
        Ok(wire::encode_entry(&Entry {
            operations: Vec::new(),
            quotes: Vec::new(),
            returns: None,
            idempotency: None,
            generated: None,
            ..carrier
        }))
    }
}
