//! Returns the entries that only a damaged directory has, through the Raft log of the region's new incarnation.

use std::error::Error;
use std::path::Path;
use std::sync::Arc;

use atoll_core::{MemberState, VersionVector};
use atoll_store::engine::{Engine, RocksEngine, Settings};
use atoll_store::records::recovery::Damage;
use atoll_store::salvage::Salvage;
use atoll_store::{Upkeep, damage};

use super::{LOOKED_AT_EVERY, Recovery};
use atoll_node_raft::replay::replay;

type Failure = Box<dyn Error + Send + Sync>;

struct Opened {
    engine: Arc<dyn Engine>,
    place: Salvage,
    missing: Option<u64>,
}

impl Recovery {
    /// Answers whether the store now has all that the folder had. After a crash it may be done again.
    pub(super) async fn salvage(&self, folder: &Path) -> bool {
        let file = damage::noted(folder).unwrap_or_default();
        if let Err(error) = self.return_from(folder, &file).await {
            tracing::error!(%error, folder = %folder.display(), "cannot salvage the corrupt files; keeping them");
            // That only fails where the region is admitted already.
            let _ = self
                .offer(
                    Damage {
                        file,
                        missing: None,
                    },
                    Vec::new(),
                )
                .await;
            return false;
        }
        let recovery = self.raft.published.recovery();
        let missing = recovery.damage.as_ref().and_then(|damage| damage.missing);
        tracing::warn!(
            file,
            returned = recovery.returned,
            missing,
            "salvaged the corrupt files"
        );
        missing == Some(0)
    }

    async fn return_from(&self, folder: &Path, file: &str) -> Result<(), Failure> {
        self.turn_to_return().await?;
        let (folder, applied, work) = (
            folder.to_owned(),
            self.raft.vector(),
            self.host.surroundings.work,
        );
        let Opened {
            engine,
            mut place,
            missing,
        } = work.run(move || open(&folder, &applied)).await??;
        loop {
            let engine = Arc::clone(&engine);
            let read = move || place.next_part(&*engine).map(|part| (part, place));
            let (part, next) = work.run(read).await??;
            let frames: Vec<_> = part.into_iter().map(|arrival| arrival.frame).collect();
            let is_last = frames.is_empty();
            self.offer(
                Damage {
                    file: file.to_owned(),
                    missing,
                },
                frames,
            )
            .await?;
            if is_last {
                return Ok(());
            }
            place = next;
        }
    }

    /// Proposes entries until they are taken.
    async fn offer(&self, damage: Damage, frames: Vec<bytes::Bytes>) -> Result<(), Failure> {
        loop {
            let retired = self.turn_to_return().await?;
            let upkeep = Upkeep::Salvage {
                now: self.time.trusted_time(),
                retired,
                damage: damage.clone(),
                frames: frames.clone(),
            };
            if self.raft.step(upkeep).await == Ok(false) {
                return Ok(());
            }
            tokio::time::sleep(LOOKED_AT_EVERY).await;
        }
    }

    async fn turn_to_return(&self) -> Result<u64, Failure> {
        while self.raft.catalog().regions.state(self.raft.replica()) != Some(MemberState::Active) {
            if !self.raft.published.recovery().is_under_way()
                && let Some(retired) = self.may_return()
            {
                return Ok(retired);
            }
            tokio::time::sleep(LOOKED_AT_EVERY).await;
        }
        Err("the region was admitted before the salvaged entries could be resubmitted".into())
    }
}

/// Opens the files, and counts what is missing before anything returns: afterwards the vector hides the gaps.
fn open(folder: &Path, applied: &VersionVector) -> Result<Opened, Failure> {
    let settings = Settings {
        salvages: true,
        ..Settings::default()
    };
    let engine: Arc<dyn Engine> = Arc::new(RocksEngine::open(folder, &settings)?);
    let had = replay(&engine).inspect_err(
        |error| tracing::warn!(%error, "cannot count the log entries in the corrupt files"),
    );
    let place = Salvage::begin(&*engine, applied);
    let missing = had
        .ok()
        .map(|had| place.clone().missing(&*engine, &had, applied))
        .transpose()?;
    Ok(Opened {
        engine,
        place,
        missing,
    })
}
