//! Some collections as they were at a moment, in a folder of the data directory for as long as a restore needs them.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;

use atoll_api::http::Reason;
use atoll_archive::Replay;
use atoll_core::{CollectionName, ReplicaId};
use atoll_store::engine::{Engine, Memory, RocksEngine, Settings};
use atoll_store::restore::Step;
use atoll_store::{Command, Identity, Outcome, Region, StoreError, Upkeep};

use atoll_node_host::memory::{Pool, Reservation};
use atoll_node_raft::reading_turn::ReadingTurn;
use atoll_node_region::backup::jobs::Failure;
use atoll_node_region::node::LocalRegion;

use crate::DataError;

const FOLDER: &str = "scratch";
/// The cache, the write buffers and apply share the memory equally.
const MEMORY_PARTS: usize = 3;
const MEMORY_BYTES_MAX: usize = 48 << 20;
/// The largest step for which that memory suffices.
const SMALL_STEP_BYTES: usize = 4 << 20;
/// A step exists as it was loaded, in a write to storage, and in a write buffer.
const STEP_COPIES: usize = 3;

/// The folder goes with it.
pub(super) struct Scratch {
    region: Region,
    _folder: Folder,
    memory: Reservation,
}

struct Folder(PathBuf);

impl Drop for Folder {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

/// Removes what a restore has left when its node died.
pub fn clear(data: &Path) {
    drop(Folder(data.join(FOLDER)));
}

impl Scratch {
    pub(super) async fn empty(inner: &LocalRegion) -> Result<Scratch, Failure> {
        let (work, path) = (
            inner.host().surroundings.work,
            inner.config().data.join(FOLDER),
        );
        let identity = Identity {
            replica: ReplicaId(0),
            ..inner.raft().identity.clone()
        };
        let budget = &inner.host().memory;
        let bytes = MEMORY_BYTES_MAX.min(budget.capacity(Pool::Requests));
        let memory = budget.charge(Pool::Requests, bytes);
        work.run(move || Scratch::open(Folder(path), &identity, memory))
            .await
            .map_err(failed)?
    }

    /// Reads all of a moment. So nothing is restored from an archive that fails half-way.
    pub(super) async fn fill(
        self,
        inner: &LocalRegion,
        replay: &mut Replay,
        collections: &[CollectionName],
    ) -> Result<Scratch, Failure> {
        let (mut scratch, work) = (self, inner.host().surroundings.work);
        let mut next = Some(Step::Begin(()));
        while let Some(mut step) = next {
            if let Step::Chunk(chunk) = &mut step {
                chunk.keep_only(collections);
            }
            let turn: Option<ReadingTurn> = scratch.turn_for(inner, &step).await?;
            scratch = work
                .run(move || {
                    let _turn = turn;
                    scratch.apply(step)
                })
                .await
                .map_err(failed)??;
            next = replay.next().await?;
        }
        Ok(scratch)
    }

    pub(super) fn region(&self) -> &Region {
        &self.region
    }

    /// Waits for the memory to apply a large step, in turn with the large entries of other regions.
    async fn turn_for(
        &self,
        inner: &LocalRegion,
        step: &Step,
    ) -> Result<Option<ReadingTurn>, Failure> {
        let (budget, bytes) = (&inner.host().memory, step.encoded_len());
        if bytes <= SMALL_STEP_BYTES || budget.plan().limit_bytes.is_none() {
            return Ok(None);
        }
        let fits = budget.check(Pool::Apply, STEP_COPIES * bytes + self.memory.bytes());
        fits.map_err(DataError::from)?;
        let turn: Option<ReadingTurn> = inner.raft().group.turn_of(STEP_COPIES * bytes).await;
        // Failing deletes the folder, whose space the waiting write may need.
        let detail = "a write is waiting for disk space; free some space, and repeat the restore";
        turn.map(Some)
            .ok_or_else(|| Failure::new(Reason::DiskFull, detail))
    }

    fn open(folder: Folder, identity: &Identity, memory: Reservation) -> Result<Scratch, Failure> {
        let part_bytes = memory.bytes() / MEMORY_PARTS;
        let settings = Settings {
            memory: Memory::new(part_bytes, part_bytes),
            ..Settings::default()
        };
        let engine: Arc<dyn Engine> =
            Arc::new(RocksEngine::open(&folder.0, &settings).map_err(failed)?);
        Region::form(&*engine, identity)?;
        let mut region = Region::open(engine)?.ok_or(StoreError::BeingReplaced)?;
        region.set_memory(part_bytes);
        Ok(Scratch {
            region,
            _folder: folder,
            memory,
        })
    }

    fn apply(mut self, step: Step) -> Result<Scratch, Failure> {
        // The store needs the room that is left more than the restore does.
        self.region
            .engine()
            .writable()
            .map_err(|full| Failure::new(Reason::DiskFull, full.to_string()))?;
        let group = self.region.apply(
            &[Command::Upkeep(Upkeep::Restore { attempt: 0, step })],
            Bytes::new(),
        )?;
        match group.outcomes[..] {
            [Outcome::Unfinished] => Ok(self),
            _ => Err(Failure::new(
                Reason::BackupUnusable,
                "the archive is missing a log entry that another entry depends on",
            )),
        }
    }
}

#[allow(
    clippy::needless_pass_by_value,
    reason = "the shape that map_err needs"
)]
fn failed(error: impl ToString) -> Failure {
    Failure::new(Reason::StorageFailed, error.to_string())
}
