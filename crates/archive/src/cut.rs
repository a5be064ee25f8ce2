//! Where a moment ends: it has the entries that were written up to its time, and all that those depend on.
//!
//! A hybrid time cannot tell: after one write by a wrong clock, all later ones are ahead.

use bytes::Bytes;
use futures_util::TryStreamExt as _;

use atoll_api::manifest::Moment;
use atoll_core::wire::{self, Times};
use atoll_core::{Dot, VersionVector};

use crate::archive::{Archive, vector};
use crate::error::ArchiveError;
use crate::layout::{self, Segment};

/// An entry of a segment.
pub(crate) struct Archived {
    pub(crate) frame: Bytes,
    pub(crate) dot: Dot,
    pub(crate) times: Times,
    dependencies: VersionVector,
}

/// The entries of a moment, and the last segment that has one of them.
pub(crate) struct Cut {
    pub(crate) vector: VersionVector,
    pub(crate) last_segment: u64,
}

/// A segment, or what is left of it.
#[derive(Clone, Default)]
pub(crate) struct Rest {
    pub(crate) number: u64,
    pub(crate) segment: Segment,
}

impl Rest {
    pub(crate) fn next_entry(&mut self) -> Result<Option<Archived>, ArchiveError> {
        if self.segment.frames.is_empty() {
            return Ok(None);
        }
        let number = self.number;
        let unreadable = |error| unreadable(number, &error);
        let frame = wire::split_frame(&mut self.segment.frames).map_err(unreadable)?;
        let (dot, _, dependencies) = wire::decode_header(&frame).map_err(unreadable)?;
        Ok(Some(Archived {
            times: wire::decode_times(&frame).map_err(unreadable)?,
            frame,
            dot,
            dependencies,
        }))
    }

    /// Whether one of its entries belongs to a moment by itself. One that was returned belongs to the time of its return, and
    /// one of the majority to that of its decision: `decided` covers those that are in time.
    pub(crate) fn is_in_time(&self, entry: &Archived, at_ms: u64, decided: &VersionVector) -> bool {
        if entry.dot.replica.is_majority() {
            return decided.covers(entry.dot);
        }
        let Times { time, written, .. } = entry.times;
        let own = entry.times.returns.map_or(written, |_| time).millis();
        own.min(self.segment.written_ms.unwrap_or(u64::MAX)) <= at_ms
    }

    /// Whether it continues these entries.
    pub(crate) fn follows(&self, from: &VersionVector) -> Result<bool, ArchiveError> {
        let needed = vector(&layout::segment_name(self.number), &self.segment.from)?;
        Ok(!self.segment.begins_anew && from.covers_all(&needed))
    }

    /// The same; a moment that needs it is refused if it does not.
    pub(crate) fn goes_on(&self, from: &VersionVector, at_ms: u64) -> Result<bool, ArchiveError> {
        let segment = &self.segment;
        if self.follows(from)? {
            return Ok(true);
        }
        if segment.until_ms >= at_ms {
            return Ok(false);
        }
        Err(ArchiveError::Unusable(format!(
            "the archive has a gap between {} and {}, when it could not be written; choose one of those two times, or a time outside the gap",
            Moment::from_millis(segment.until_ms),
            Moment::from_millis(segment.whole.time_ms)
        )))
    }
}

impl Archived {
    pub(crate) fn raise_decided(&self, vector: &mut VersionVector) {
        if let Some(last) = self.times.decides {
            vector.raise(last);
        }
    }

    pub(crate) fn raise(&self, vector: &mut VersionVector) {
        vector.raise(self.dot);
        if let Some(returned) = self.times.returns {
            vector.raise(returned);
        }
    }
}

impl Archive {
    /// Reads on from the first entry that is too late, until no later one can be in time. `taken` covers those before it.
    pub(crate) async fn cut(
        &self,
        mut rest: Rest,
        taken: &VersionVector,
        decided: &VersionVector,
        at_ms: u64,
        last_segment: u64,
    ) -> Result<Cut, ArchiveError> {
        let mut cut = Cut {
            vector: taken.clone(),
            last_segment: rest.number,
        };
        cut.vector.merge(decided);
        let (mut reached, mut first_late) = (taken.clone(), None);
        let mut segments = self.segments(rest.number + 1..=last_segment);
        loop {
            while let Some(entry) = rest.next_entry()? {
                entry.raise(&mut reached);
                if rest.is_in_time(&entry, at_ms, &cut.vector) {
                    cut.vector.merge(&entry.dependencies);
                    cut.vector.raise(entry.dot);
                    entry.raise_decided(&mut cut.vector);
                    cut.last_segment = rest.number;
                } else {
                    first_late.get_or_insert(entry.dot);
                }
            }
            let segment = &rest.segment;
            let stable = vector(&layout::segment_name(rest.number), &segment.stable)?;
            // Version 0.2.0 did not note who was heard. What comes after a stable entry has seen it.
            let is_over = segment.coverage.all_until_ms().map_or_else(
                || segment.until_ms >= at_ms && first_late.is_some_and(|dot| stable.covers(dot)),
                |until_ms| until_ms >= at_ms,
            );
            if is_over {
                return Ok(cut);
            }
            drop(rest);
            match segments.try_next().await? {
                Some(next) if next.goes_on(&reached, at_ms)? => rest = next,
                Some(_) | None => return Ok(cut),
            }
        }
    }
}

pub(crate) fn unreadable(segment: u64, error: &wire::BadFrame) -> ArchiveError {
    ArchiveError::of(&layout::segment_name(segment), format!("contains {error}"))
}
