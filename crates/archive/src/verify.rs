//! Reads every object that some moment of an archive needs.

use std::collections::BTreeSet;

use futures_util::StreamExt as _;

use atoll_store::restore::Chunk;

use crate::archive::{AT_ONCE, Archive};
use crate::error::ArchiveError;
use crate::layout::{self, LATEST, Latest, Point, Segment, Whole};

/// Objects that are named; more are counted.
const NAMED_MAX: usize = 20;

#[derive(Default)]
struct Faults(Vec<String>);

impl Faults {
    /// Only a fault of one object lets the check go on.
    fn note<T>(&mut self, read: Result<T, ArchiveError>) -> Result<Option<T>, ArchiveError> {
        match read {
            Err(ArchiveError::Object { object, problem }) => {
                self.0.push(format!("{object} {problem}"));
                Ok(None)
            }
            read => read.map(Some),
        }
    }
}

impl Archive {
    /// Checks that every object is there and as it was written.
    ///
    /// # Errors
    /// [`ArchiveError::Unusable`] names those that are not.
    pub async fn verify(&self) -> Result<(), ArchiveError> {
        self.verify_by(AT_ONCE).await
    }

    /// The same, one object after the other.
    ///
    /// # Errors
    /// As [`Archive::verify`].
    pub async fn verify_slowly(&self) -> Result<(), ArchiveError> {
        self.verify_by(1).await
    }

    async fn verify_by(&self, at_once: usize) -> Result<(), ArchiveError> {
        let mut faults = Faults::default();
        let latest: Option<Latest> = faults.note(self.latest().await)?;
        let first =
            match &latest {
                Some(latest) => latest.first,
                None => self.wholes().await?.first().copied().ok_or_else(|| {
                    ArchiveError::of(LATEST, "is missing, as are all full backups")
                })?,
            };
        let last = self
            .last_segment()
            .await?
            .max(latest.as_ref().map_or(0, |latest| latest.last_segment));
        let mut wholes = BTreeSet::from([first]);
        let mut segments =
            self.read_ahead::<Segment>((first.segment..=last).map(layout::segment_name), at_once);
        while let Some(segment) = segments.next().await {
            wholes.extend(faults.note(segment)?.map(|segment| segment.whole));
        }
        // The first segments may name a copy that is gone: they were written while the next one was.
        wholes.retain(|id| *id >= first);
        for name in self.point_names().await? {
            let point = faults.note(self.find::<Point>(&layout::point_name(&name)).await)?;
            // One whose copy the archive has given up is not offered.
            let whole = point.flatten().map(|point| point.whole);
            wholes.extend(whole.filter(|whole| whole.segment >= first.segment));
        }
        let mut names = BTreeSet::new();
        for id in wholes {
            let chunks = faults
                .note(self.read::<Whole>(&id.name()).await)?
                .map(|whole| whole.chunks)
                .unwrap_or_default();
            names.extend(chunks.iter().map(|digest| layout::chunk_name(digest)));
        }
        let mut chunks = self.read_ahead::<Chunk>(names.into_iter(), at_once);
        while let Some(chunk) = chunks.next().await {
            faults.note(chunk)?;
        }
        match faults.0.len() {
            0 => Ok(()),
            count => Err(ArchiveError::Unusable(format!(
                "unusable objects in the archive: {count}; {}",
                faults.0[..count.min(NAMED_MAX)].join("; ")
            ))),
        }
    }
}
