//! Reads a moment out of an archive: a whole copy, and the entries up to then.
//!
//! Hybrid times extend causality, so the entries up to a time never lack one that they depend on.

use std::ops::RangeInclusive;

use bytes::Bytes;
use futures_util::stream::{self, BoxStream};
use futures_util::{StreamExt as _, TryStreamExt as _};

use atoll_api::manifest::{BackupName, Moment};
use atoll_core::{Dot, VersionVector, wire};
use atoll_store::copy::Head;
use atoll_store::restore::{Chunk, Step};

use crate::archive::{AT_ONCE, Archive, vector};
use crate::error::ArchiveError;
use crate::layout::{self, LATEST, Latest, Point, Segment, Whole};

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
    chunks: BoxStream<'static, Result<Chunk, ArchiveError>>,
    head: Option<Head>,
    segments: BoxStream<'static, Result<(u64, Segment), ArchiveError>>,
    /// The name of the segment at hand, and what is left of its entries.
    frames: (String, Bytes),
    /// The entries that were looked at.
    reached: VersionVector,
    until_ms: u64,
    /// The segments so far have all that their region had until then.
    complete_ms: u64,
    /// The first entry of each origin that is too late. Once one of them is stable, all that follow are too late.
    too_late: Vec<Dot>,
    stable: VersionVector,
    collections: Bytes,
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
        let (id, last, until_ms) = match wanted {
            Wanted::Backup(name) => {
                let Some(point) = self.find::<Point>(&layout::point_name(name)).await? else {
                    let names: Vec<_> = self
                        .points()
                        .await?
                        .iter()
                        .rev()
                        .take(10)
                        .map(|(name, _)| name.to_string())
                        .collect();
                    return Err(ArchiveError::Unusable(format!(
                        "the archive has no backup {name}; its latest are [{}]",
                        names.join(", ")
                    )));
                };
                (point.whole, point.last_segment, u64::MAX)
            }
            Wanted::All => {
                let latest = self.latest().await?;
                (
                    self.whole_at(u64::MAX, latest).await?,
                    self.last_segment().await?.max(latest.last_segment),
                    u64::MAX,
                )
            }
            Wanted::At(at) => {
                let latest = self.latest().await?;
                let (from, until) = (
                    Moment::from_millis(latest.first.time_ms),
                    Moment::from_millis(latest.until_ms),
                );
                if !(from..=until).contains(at) {
                    return Err(ArchiveError::Unusable(format!(
                        "the archive does not have {at}; it has the moments from {from} to {until}"
                    )));
                }
                (
                    self.whole_at(at.as_millis(), latest).await?,
                    latest.last_segment,
                    at.as_millis(),
                )
            }
        };
        let whole: Whole = self.read(&id.name()).await?;
        Ok(Replay {
            reached: vector(&id.name(), &whole.vector)?,
            chunks: self.chunks(whole.chunks),
            head: Some(whole.head),
            segments: self.segments(id.segment..=last),
            frames: Default::default(),
            until_ms,
            complete_ms: id.time_ms,
            too_late: Vec::new(),
            stable: VersionVector::new(),
            collections: Bytes::new(),
        })
    }

    pub(crate) async fn latest(&self) -> Result<Latest, ArchiveError> {
        match self.find(LATEST).await? {
            Some(latest) => Ok(latest),
            None if self.last_segment().await? == 0 => Err(ArchiveError::Unusable(
                "the archive has no whole copy yet".into(),
            )),
            None => Err(ArchiveError::of(LATEST, "is missing")),
        }
    }

    fn chunks(&self, digests: Vec<Bytes>) -> BoxStream<'static, Result<Chunk, ArchiveError>> {
        let archive = self.clone();
        read_ahead(digests, move |digest| {
            let archive = archive.clone();
            async move { archive.read(&layout::chunk_name(&digest)).await }
        })
    }

    fn segments(
        &self,
        numbers: RangeInclusive<u64>,
    ) -> BoxStream<'static, Result<(u64, Segment), ArchiveError>> {
        let archive = self.clone();
        read_ahead(numbers, move |number| {
            let archive = archive.clone();
            async move { Ok((number, archive.segment(number).await?)) }
        })
    }
}

/// As tasks, so that they go on while the reader applies what it has.
fn read_ahead<I, T, F>(
    items: I,
    read: impl Fn(I::Item) -> F + Send + 'static,
) -> BoxStream<'static, Result<T, ArchiveError>>
where
    I: IntoIterator<IntoIter: Send + 'static>,
    F: Future<Output = Result<T, ArchiveError>> + Send + 'static,
    T: Send + 'static,
{
    let tasks = stream::iter(items)
        .map(move |item| tokio::spawn(read(item)))
        .buffered(AT_ONCE);
    tasks
        .map(|done| done.unwrap_or_else(|error| Err(ArchiveError::Unreachable(error.to_string()))))
        .boxed()
}

impl Replay {
    /// The next step; `None` at the end.
    ///
    /// # Errors
    /// [`ArchiveError`]. The steps so far are of no use then.
    pub async fn next(&mut self) -> Result<Option<Step>, ArchiveError> {
        if self.head.is_some() {
            let chunk = self.chunks.try_next().await?;
            return Ok(chunk
                .map(Step::Chunk)
                .or_else(|| self.head.take().map(|head| Step::Head(Box::new(head)))));
        }
        loop {
            let frames = self.next_frames()?;
            if !frames.is_empty() {
                return Ok(Some(Step::Entries(frames.into())));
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

    /// Whether there is one that may hold entries of the moment.
    async fn next_segment(&mut self) -> Result<bool, ArchiveError> {
        if self.too_late.iter().any(|dot| self.stable.covers(*dot)) {
            return Ok(false);
        }
        let Some((number, segment)) = self.segments.try_next().await? else {
            return Ok(false);
        };
        let name = layout::segment_name(number);
        if !self.reached.covers_all(&vector(&name, &segment.from)?) {
            self.complete_ms = self.complete_ms.max(segment.until_ms);
            if self.complete_ms >= self.until_ms {
                return Ok(false);
            }
            let (from, to) = (
                Moment::from_millis(self.complete_ms),
                Moment::from_millis(segment.whole.time_ms),
            );
            return Err(ArchiveError::Unusable(format!(
                "the archive lacks the moments between {from} and {to}, when it could not be written; it has those two"
            )));
        }
        if self.complete_ms <= self.until_ms {
            self.collections = segment.collections;
        }
        self.complete_ms = self.complete_ms.max(segment.until_ms);
        self.stable = vector(&name, &segment.stable)?;
        self.frames = (name, segment.frames);
        Ok(true)
    }

    fn next_frames(&mut self) -> Result<Vec<u8>, ArchiveError> {
        let ((name, rest), mut frames) = (&mut self.frames, Vec::new());
        while !rest.is_empty() && frames.len() < STEP_BYTES {
            let unreadable = |error| ArchiveError::of(name, format!("holds {error}"));
            let frame = wire::split_frame(rest).map_err(unreadable)?;
            let (dot, time, _) = wire::decode_header(&frame).map_err(unreadable)?;
            if self.reached.covers(dot) {
                continue;
            }
            let (_, returned) = wire::decode_stamp(&frame).map_err(unreadable)?;
            [dot]
                .into_iter()
                .chain(returned)
                .for_each(|dot| self.reached.raise(dot));
            if time.millis() <= self.until_ms {
                frames.extend_from_slice(&frame);
            } else if self
                .too_late
                .iter()
                .all(|first| first.replica != dot.replica)
            {
                self.too_late.push(dot);
            }
        }
        Ok(frames)
    }
}
