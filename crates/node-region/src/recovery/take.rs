//! Copies another region's state through this region's Raft log, so that every node gets it and any leader can go on.

use std::time::Duration;

use atoll_core::{Level, RegionName};
use atoll_store::Upkeep;
use atoll_store::copy::{self, Head};

use super::Recovery;
use crate::state_rpc::{Peer, Wants};

/// How often a source is asked for one chunk before another one is tried, which compares all keys again.
const ATTEMPTS: u32 = 3;
const ASKED_AGAIN_AFTER: Duration = Duration::from_millis(500);

impl Recovery {
    /// Goes on with the copy for as long as its source gives, and then finds another one.
    pub(super) async fn copy_state(&self) -> Result<(), String> {
        let source: Option<RegionName> = self
            .raft
            .published
            .recovery()
            .head
            .as_ref()
            .and_then(|head| head.source.parse().ok());
        if let Some(source) = &source
            && self
                .take_chunks(Peer::new(&self.host, &self.members, source.clone()))
                .await?
        {
            return Ok(());
        }
        // In turn, beginning behind the one that has failed.
        let (mut regions, heard) = (self.regions_to_doubt_with(), self.heard_regions());
        regions.sort_by_key(|region| {
            (
                !heard.contains(region),
                Some(region) <= source.as_ref(),
                region.clone(),
            )
        });
        let mut problems = vec!["no region can provide a state copy".to_owned()];
        for region in regions {
            match Peer::new(&self.host, &self.members, region)
                .ask::<Head>(&self.raft, &self.board, Wants::Head(()))
                .await
            {
                Ok(head) => {
                    self.raft
                        .check_nodes_know(Level::known(head.level).ok_or(
                            "the store's feature level is too new; upgrade this region",
                        )?)?;
                    tracing::info!(source = head.source, "copying the state of another region");
                    return self.raft.step(Upkeep::Copy(Box::new(head))).await.map(drop);
                }
                Err(problem) => problems.push(problem),
            }
        }
        Err(problems.join("; "))
    }

    /// Answers whether the copy is whole; `false` when the source has failed.
    async fn take_chunks(&self, mut source: Peer) -> Result<bool, String> {
        let mut failures = 0;
        while let Some(at) = self.raft.published.recovery().copying.clone() {
            let question = self
                .raft
                .read_aside(move |engine| copy::ask(engine, at))
                .await?;
            match source
                .ask(&self.raft, &self.board, Wants::Chunk(question))
                .await
            {
                Ok(chunk) => {
                    failures = 0;
                    self.raft.step(Upkeep::Take(chunk)).await?;
                }
                Err(why) => {
                    failures += 1;
                    if failures == ATTEMPTS {
                        tracing::warn!(source = %source.region, why, "continuing the state copy from another source");
                        return Ok(false);
                    }
                    tokio::time::sleep(ASKED_AGAIN_AFTER).await;
                }
            }
        }
        Ok(true)
    }
}
