//! Whole copies of the state: the first one, one where the entries do not go on, and one for as many entries as it is large.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::{FutureExt as _, StreamExt as _, TryStreamExt as _, future, stream};
use object_store::PutMode;
use prost::Message as _;
use ring::rand::{self, SystemRandom};
use tokio::task::JoinHandle;

use atoll_core::Level;
use atoll_store::engine::Read;
use atoll_store::records::recovery;
use atoll_store::restore::{self, Chunks};
use atoll_store::{copy, query};

use crate::archive::{AT_ONCE, Archive};
use crate::coverage::Round;
use crate::error::{ArchiveError, aside, unless_damaged};
use crate::layout::{self, Segment, Whole, WholeId};
use crate::seal::OBJECT_BYTES_MAX;
use crate::turn::hold_briefly;
use crate::write::Writer;

/// Fewer entries than this are never worth a whole copy.
const WORTH_A_WHOLE_BYTES: u64 = 16 << 20;
/// The largest chunk that is written beside others. Only a single large slot exceeds it.
const PARALLEL_BYTES_MAX: usize = 4 << 20;

/// A whole copy that is written while entries are archived. It ends with this value.
pub(crate) struct Copying(JoinHandle<Result<Copied, ArchiveError>>);

/// A checkpoint whose chunks are in the bucket.
struct Copied {
    id: WholeId,
    whole: Whole,
    bytes: u64,
    collections: Bytes,
    /// The bytes of entries since the copy before it, at its checkpoint.
    bytes_before: u64,
}

impl Drop for Copying {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl Writer {
    /// Has the next [`Writer::catch_up`] write a whole copy, which replaces the damaged chunks among its own.
    pub fn renew(&mut self) {
        self.is_whole_due = true;
    }

    /// The archive has all entries. Only a copy that replaces a damaged one is waited for.
    pub(crate) async fn tend_wholes(&mut self, round: &Round) -> Result<(), ArchiveError> {
        let is_worth_it = self
            .last
            .as_ref()
            .is_some_and(|last| last.bytes_since > last.whole_bytes.max(WORTH_A_WHOLE_BYTES));
        if self.is_whole_due || (is_worth_it && self.copying.is_none()) {
            self.copying = Some(self.begin_copy(round).await?);
        }
        let is_due = self.is_whole_due;
        let Some(copying) = (self.copying).take_if(|copying| is_due || copying.0.is_finished())
        else {
            return Ok(());
        };
        let (copied, last) = (copying.end().await?, self.last.clone().unwrap_or_default());
        let segment = Segment {
            from: last.to.clone(),
            bytes_since: last.bytes_since.saturating_sub(copied.bytes_before),
            coverage: self.latest.coverage.clone(),
            begins_anew: false,
            ..last
        };
        self.name(copied, segment, round).await
    }

    /// The moments between the last segment and this copy are in no segment.
    pub(crate) async fn begin_anew(&mut self, round: &Round) -> Result<(), ArchiveError> {
        self.copying = None;
        let mut copied = self.begin_copy(round).await?.end().await?;
        let until_ms = self.latest.until_ms;
        // Earlier moments were offered with entries that it may lack.
        copied.id.time_ms = copied.id.time_ms.max(until_ms + 1);
        let in_copy = crate::archive::vector(layout::LATEST, &copied.whole.vector)?;
        let further = (in_copy.iter()).filter(|(replica, seq)| *seq > self.archived.get(*replica));
        let have_written = Vec::from_iter(further.map(|(replica, _)| round.region_of(replica)));
        (self.latest.coverage).begin_anew(round, until_ms, copied.id.time_ms, &have_written);
        self.latest.until_ms = copied.id.time_ms;
        let segment = Segment {
            from: copied.whole.vector.clone(),
            to: copied.whole.vector.clone(),
            until_ms,
            collections: copied.collections.clone(),
            coverage: self.latest.coverage.clone(),
            begins_anew: true,
            ..Segment::default()
        };
        self.name(copied, segment, round).await
    }

    /// Writes a copy's manifest, and the segment that makes it count.
    async fn name(
        &mut self,
        mut copied: Copied,
        segment: Segment,
        round: &Round,
    ) -> Result<(), ArchiveError> {
        let (id, level) = (copied.id, level_of(&copied.whole));
        copied.whole.named_in = Some(self.number + 1);
        let content = copied.whole.encode_to_vec().into();
        self.archive
            .write(&id.name(), level, content, PutMode::Create)
            .await?;
        let segment = Segment {
            whole: id,
            whole_bytes: copied.bytes,
            writer: Some(round.me.0),
            ..segment
        };
        self.append(segment, level).await?;
        self.is_whole_due = false;
        if self.latest.first == WholeId::default() {
            self.latest.first = id;
            self.latest.until_ms = self.latest.until_ms.max(id.time_ms);
        }
        Ok(())
    }

    async fn begin_copy(&self, round: &Round) -> Result<Copying, ArchiveError> {
        let (engine, region) = (Arc::clone(&self.engine), self.region.clone());
        let number = rand::generate(&SystemRandom::new())
            .map(|bytes| u64::from_le_bytes(bytes.expose()))
            .unwrap_or_default();
        let bytes_before = self.last.as_ref().map_or(0, |last| last.bytes_since);
        let (segment, round) = (self.number + 1, round.clone());
        let (checkpoint, copied) = aside(move || {
            let checkpoint = engine.checkpoint()?;
            let read = &*checkpoint;
            if recovery::read(read)?.is_under_way() {
                return Err(ArchiveError::Unusable(
                    "the region has started recovery, and its data is incomplete".into(),
                ));
            }
            let applied = query::applied(read)?;
            let copied = Copied {
                id: WholeId {
                    segment,
                    time_ms: round.all_written_ms(applied.time),
                    checkpoint: number,
                },
                whole: Whole {
                    head: copy::head(read, number, &region)?,
                    vector: (&applied.vector).into(),
                    ..Whole::default()
                },
                bytes: 0,
                collections: restore::declared(read)?,
                bytes_before,
            };
            Ok((checkpoint, copied))
        })
        .await?;
        let chunks = write_chunks(self.archive.clone(), checkpoint, copied);
        Ok(Copying(tokio::spawn(chunks)))
    }
}

impl Copying {
    async fn end(mut self) -> Result<Copied, ArchiveError> {
        let ended = (&mut self.0).await;
        ended.unwrap_or_else(|error| Err(ArchiveError::Unreachable(error.to_string())))
    }
}

fn level_of(whole: &Whole) -> Level {
    Level::known(whole.head.level).unwrap_or(Level::NEWEST)
}

/// One that is there and sound is not written again.
async fn write_chunks(
    archive: Archive,
    checkpoint: Arc<dyn Read>,
    mut copied: Copied,
) -> Result<Copied, ArchiveError> {
    let (archive, level) = (&archive, level_of(&copied.whole));
    let cut = stream::try_unfold(Chunks::default(), |mut chunks| {
        let (checkpoint, seal) = (Arc::clone(&checkpoint), Arc::clone(&archive.seal));
        aside(move || {
            let content = chunks
                .next(&*checkpoint)?
                .map(|chunk| Bytes::from(chunk.encode_to_vec()));
            Ok(content.map(|content| ((seal.digest(&content), content), chunks)))
        })
    });
    let write = move |digest: Bytes, content: Bytes| async move {
        let (name, bytes) = (layout::chunk_name(&digest), content.len() as u64);
        if unless_damaged(archive.content(&name, OBJECT_BYTES_MAX).await)?.is_none() {
            archive
                .write(&name, level, content, PutMode::Overwrite)
                .await?;
        }
        Ok((digest, bytes))
    };
    // A large chunk is written before the next one is cut.
    let written = cut.and_then(|(digest, content)| async move {
        let is_large: bool = content.len() > PARALLEL_BYTES_MAX;
        let writing = write(digest, content).boxed();
        if !is_large {
            return Ok(writing);
        }
        Ok(future::ready(hold_briefly(archive.turn().await, writing).await).boxed())
    });
    let (digests, sizes): (Vec<Bytes>, Vec<u64>) =
        written.try_buffered(AT_ONCE).boxed().try_collect().await?;
    (copied.whole.chunks, copied.bytes) = (digests, sizes.iter().sum());
    Ok(copied)
}
