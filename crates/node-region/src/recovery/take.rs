//! Copies another region's state through this region's Raft log, so that every node gets it and any leader can go on.
//!
//! The source streams chunks ahead while earlier ones are committed. After any failure, the copy resumes at the last committed chunk.

use std::ops::Bound;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::future::{OptionFuture, join};
use futures_util::stream::FuturesOrdered;
use prost::Message as _;

use atoll_core::{Level, RegionName};
use atoll_node_host::host::Host;
use atoll_node_raft::checkpoint_reader::CheckpointReader;
use atoll_store::Upkeep;
use atoll_store::copy::{Chunk, Head, Position, Questions};
use atoll_store::engine::{Bounds, Direction, Family, HUGE_VALUE_BYTES, Read};

use super::Recovery;
use crate::raft_node::RaftNode;
use crate::state_rpc::chunks::Chunks;
use crate::state_rpc::{Peer, Wants};

/// How often a source is asked for one chunk before another one is tried, which compares all keys again.
const ATTEMPTS: u32 = 3;
const ASKED_AGAIN_AFTER: Duration = Duration::from_millis(500);
/// Of the questions in one request.
const REQUEST_BYTES_MAX: usize = 2 << 20;
/// One chunk is appended and replicated while the previous one is applied.
const COMMITS_AT_ONCE: usize = 2;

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
        // An unreachable source probably still has its checkpoint, which a request for a head would replace.
        let mut unreachable = None;
        if let Some(source) = &source {
            let mut peer = Peer::source(&self.host, &self.members, source.clone());
            if Box::pin(self.take_chunks(&mut peer)).await? {
                return Ok(());
            }
            unreachable = (!peer.has_responded).then_some(source);
        }
        // In turn, beginning behind the one that has failed.
        let (mut regions, heard) = (self.regions_to_doubt_with(), self.heard_regions());
        regions.retain(|region| Some(region) != unreachable);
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
                    self.raft.check_nodes_know(level_of(&head)?)?;
                    tracing::info!(source = head.source, "copying the state of another region");
                    return self.raft.step(Upkeep::Copy(Box::new(head))).await.map(drop);
                }
                Err(problem) => problems.push(problem),
            }
        }
        Err(problems.join("; "))
    }

    /// Answers whether the copy is whole; `false` when the source has failed.
    async fn take_chunks(&self, source: &mut Peer) -> Result<bool, String> {
        let (mut failures, mut budget_bytes) = (0, Questions::BYTES_MIN);
        let mut prepared: Option<Questions> = None;
        loop {
            let recovery = self.raft.published.recovery();
            let (Some(at), Some(head)) = (&recovery.copying, &recovery.head) else {
                return Ok(true);
            };
            let level = level_of(head)?;
            let questions = |at: Position, budget_bytes: usize| {
                read_questions(&self.host, &self.raft, at, level, budget_bytes)
            };
            let Questions { first, more, next } = match prepared.take() {
                Some(questions) if questions.first.at == *at => questions,
                Some(_) | None => Box::pin(questions(at.clone(), budget_bytes)).await?,
            };
            let problem = match source.chunks(&self.raft, &self.board, first, more).await {
                Ok(chunks) if chunks.is_stream() => {
                    budget_bytes =
                        (2 * budget_bytes).clamp(Questions::BYTES_MIN, REQUEST_BYTES_MAX);
                    // Preparing questions loads this region's own records while chunks are being committed.
                    let next: Option<Position> = next.filter(|_| !self.has_huge_record());
                    let preparing =
                        OptionFuture::from(next.map(|at| Box::pin(questions(at, budget_bytes))));
                    let (ended, ahead) =
                        join(self.commit_all(chunks, &source.region), preparing).await;
                    prepared = ahead.transpose()?;
                    ended?
                }
                Ok(chunks) => {
                    budget_bytes = 0;
                    self.commit_all(chunks, &source.region).await?
                }
                Err(why) => Some(why),
            };
            if problem.is_some() {
                budget_bytes = 0;
            }
            if self.has_passed(at) {
                failures = 0;
                continue;
            }
            failures += 1;
            if failures == ATTEMPTS {
                tracing::warn!(source = %source.region, why = problem, "continuing the state copy from another source");
                return Ok(false);
            }
            tokio::time::sleep(ASKED_AGAIN_AFTER).await;
        }
    }

    /// Returns the source's failure, if any. An error is this region's own.
    async fn commit_all(
        &self,
        mut chunks: Chunks,
        source: &RegionName,
    ) -> Result<Option<String>, String> {
        let (mut commits, mut is_open, mut problem) = (FuturesOrdered::new(), true, None);
        // The source learns of a pause only from a new request.
        let was_paused = self.board.is_paused(source);
        let mut is_last_huge: bool = false;
        loop {
            // A node has the memory to commit a huge chunk, but not to receive another one meanwhile.
            let has_room = commits.len() < if is_last_huge { 1 } else { COMMITS_AT_ONCE };
            tokio::select! {
                biased;
                Some(committed) = commits.next() => {
                    let at: Result<Position, String> = committed;
                    // Apply ignores a chunk that is out of order, and thus all later ones.
                    is_open &= self.has_passed(&at?) && self.board.is_paused(source) == was_paused;
                }
                chunk = chunks.next(self.host.surroundings.work), if is_open && has_room => match chunk {
                    Ok(Some(chunk)) => {
                        is_last_huge = chunk.encoded_len() > HUGE_VALUE_BYTES;
                        commits.push_back(self.commit(chunk));
                    }
                    Ok(None) => is_open = false,
                    Err(error) => (is_open, problem) = (false, Some(error.to_string())),
                },
                else => return Ok(problem),
            }
        }
    }

    async fn commit(&self, chunk: Chunk) -> Result<Position, String> {
        let at = chunk.position().clone();
        self.raft.step(Upkeep::Take(chunk)).await?;
        Ok(at)
    }

    fn has_huge_record(&self) -> bool {
        let all: Bounds<'_> = (Bound::Unbounded, Bound::Unbounded);
        let first = |family: Family| self.raft.engine.first_huge(family, all, Direction::Forward);
        Family::ALL.into_iter().find_map(first).is_some()
    }

    fn has_passed(&self, at: &Position) -> bool {
        let recovery = self.raft.published.recovery();
        recovery.copying.as_ref().is_none_or(|now| now.is_after(at))
    }
}

/// Reads this region's own records from `at`, which no committed chunk has reached yet.
async fn read_questions(
    host: &Host,
    raft: &RaftNode,
    at: Position,
    level: Level,
    budget_bytes: usize,
) -> Result<Questions, String> {
    let engine = Arc::clone(&raft.engine) as Arc<dyn Read>;
    let mut reader = CheckpointReader::new(engine, host.memory.clone(), host.surroundings.work);
    let records: Arc<dyn Read> = reader.checkpoint();
    let read = move || Questions::read(&*records, at.clone(), level, budget_bytes);
    let questions = reader.run(|bytes| raft.group.turn_of(bytes), read).await;
    (questions.map_err(|error| error.to_string())?).map_err(|error| error.to_string())
}

fn level_of(head: &Head) -> Result<Level, &'static str> {
    Level::known(head.level).ok_or("the store's feature level is too new; upgrade this region")
}

#[cfg(test)]
mod tests {
    use atoll_store::engine::Batch;

    use super::*;
    use crate::fixture::Fixture;

    #[tokio::test]
    async fn a_joining_region_loads_its_own_huge_record_in_a_turn_or_names_the_memory() {
        for limit_mib in [256, 128] {
            let directory = tempfile::tempdir().unwrap();
            let eu = Fixture::on_disk(directory.path(), limit_mib << 20).await;
            let mut batch = Batch::new();
            batch.put(Family::State, b"huge", &vec![0; HUGE_VALUE_BYTES + 1]);
            eu.raft.engine.commit(&batch).unwrap();
            let (at, level) = (Position::default(), Level::NEWEST);
            let expected = Questions::read(&*eu.raft.engine, at.clone(), level, 0).unwrap();
            let reading = Box::pin(read_questions(&eu.host, &eu.raft, at, level, 0));
            if limit_mib == 256 {
                let questions = eu.expect_reading_turn(reading).await.unwrap();
                assert_eq!(questions.first, expected.first);
            } else {
                let error = reading.await.err().unwrap();
                assert!(error.ends_with("to at least 145 MiB"), "{error}");
            }
        }
    }
}
