//! Reads a checkpoint for a snapshot or a state copy, and loads its huge records in turn with other large work.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use atoll_node_host::memory::{MemoryBudget, Pool, Reservation};
use atoll_node_host::surroundings::Work;
use atoll_store::engine::{Gated, Read};

/// An idle node, with its caches and write buffers.
pub const IDLE_BYTES: usize = 96 << 20;
/// A record exists as loaded, as encoded, and as compressed or as the record that follows it.
const COPIES: usize = 3;
/// The holder of the turn can be a write that needs the receiver of this checkpoint for its quorum.
const TURN_WITHIN: Duration = Duration::from_secs(30);

/// Serves one read at a time. A live engine can stand in for the checkpoint if the records to read do not change.
pub struct CheckpointReader {
    gated: Arc<Gated>,
    memory: MemoryBudget,
    work: Work,
}

impl CheckpointReader {
    pub fn new(checkpoint: Arc<dyn Read>, memory: MemoryBudget, work: Work) -> CheckpointReader {
        CheckpointReader {
            gated: Arc::new(Gated::new(checkpoint)),
            memory,
            work,
        }
    }

    /// The checkpoint to use in [`CheckpointReader::run`]. Reads before the first run take no turn.
    pub fn checkpoint(&self) -> Arc<dyn Read> {
        Arc::clone(&self.gated) as Arc<dyn Read>
    }

    /// Runs `read` on a blocking thread. Whenever it fails at a huge record, repeats it in a turn with the given number of bytes.
    ///
    /// If `turn_of` returns `None` or takes too long, the bytes are charged without a turn.
    /// The turn ends with `read`, which must therefore charge a large result to the budget itself. Cancel-safe.
    ///
    /// # Errors
    /// If the node is too small for a record, or the thread ends early.
    pub async fn run<T: Send + 'static, Turn: Send + 'static, F: Future<Output = Option<Turn>>>(
        &mut self,
        turn_of: impl Fn(usize) -> F,
        read: impl Fn() -> T + Send + Sync + 'static,
    ) -> io::Result<T> {
        let read = Arc::new(read);
        let limit_bytes: Option<usize> = self.memory.plan().limit_bytes;
        self.gated.permit(limit_bytes.map_or(usize::MAX, |_| 0));
        let mut turn: Option<Result<Turn, Reservation>> = None;
        loop {
            let attempt = Arc::clone(&read);
            let attempting = self.work.run(move || {
                let _turn = turn;
                attempt()
            });
            let result: T = attempting.await?;
            let Some((record_bytes, limit_bytes)) = self.gated.wanted_bytes().zip(limit_bytes)
            else {
                return Ok(result);
            };
            let bytes: usize = COPIES * record_bytes;
            if IDLE_BYTES + bytes > limit_bytes {
                return Err(io::Error::other(format!(
                    "the node cannot load a record of {} MiB: raise its memory limit to at least {} MiB",
                    record_bytes >> 20,
                    (IDLE_BYTES + bytes).div_ceil(1 << 20),
                )));
            }
            let granted = tokio::time::timeout(TURN_WITHIN, Box::pin(turn_of(bytes))).await;
            let granted: Option<Turn> = granted.ok().flatten();
            turn = Some(granted.ok_or_else(|| self.memory.charge(Pool::Replication, bytes)));
            self.gated.permit(record_bytes);
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]

    use std::ops::{Bound, ControlFlow};

    use futures_util::FutureExt as _;

    use atoll_node_host::memory::Plan;
    use atoll_store::engine::{
        Batch, Engine as _, EngineError, Family, HUGE_VALUE_BYTES, RocksEngine, Settings,
    };

    use super::*;

    /// The memory that is reserved while each of the first `count` records is loaded.
    async fn reserved_at_loads(
        reader: &mut CheckpointReader,
        count: usize,
    ) -> io::Result<Vec<usize>> {
        let (checkpoint, memory) = (reader.checkpoint(), reader.memory.clone());
        let read = move || -> Result<Vec<usize>, EngineError> {
            let mut reserved = Vec::new();
            let mut visit = |_: &[u8], _: &[u8]| {
                reserved.push(
                    Pool::ALL
                        .map(|pool| memory.reserved_bytes(pool))
                        .iter()
                        .sum(),
                );
                if reserved.len() < count {
                    ControlFlow::Continue(())
                } else {
                    ControlFlow::Break(())
                }
            };
            let all = Bound::Unbounded;
            checkpoint.scan_uncached(Family::State, all, all, &mut visit)?;
            Ok(reserved)
        };
        let memory = reader.memory.clone();
        let turn_of = |bytes| memory.reserve_replicated(bytes).map(Some);
        Ok(reader.run(turn_of, read).await?.unwrap())
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_read_that_reaches_a_huge_record_waits_for_a_turn() {
        const BYTES: usize = HUGE_VALUE_BYTES + 1;
        let directory = tempfile::tempdir().unwrap();
        let engine = RocksEngine::open(directory.path(), &Settings::default()).unwrap();
        let mut batch = Batch::new();
        for (key, bytes) in [(b"a", 1), (b"b", BYTES), (b"c", 2 * BYTES)] {
            batch.put(Family::State, key, &vec![0; bytes]);
        }
        engine.commit(&batch).unwrap();
        let memory = MemoryBudget::new(Plan::new(None, Some(512 << 20)));
        let checkpoint = engine.checkpoint().unwrap();
        let mut reader = CheckpointReader::new(checkpoint, memory.clone(), Work::Threads);
        // The checkpoint keeps its own sizes.
        let mut batch = Batch::new();
        batch.delete(Family::State, b"b");
        engine.commit(&batch).unwrap();

        assert_eq!(
            reserved_at_loads(&mut reader, 3).await.unwrap(),
            [6 * BYTES; 3]
        );
        assert_eq!(
            reserved_at_loads(&mut reader, 2).await.unwrap(),
            [3 * BYTES; 2]
        );
        assert_eq!(reserved_at_loads(&mut reader, 1).await.unwrap(), [0]);

        let (checkpoint, budget) = (reader.checkpoint(), memory.clone());
        let load = move || {
            let loaded = checkpoint.get(Family::State, b"b");
            loaded.map(|_| budget.reserved_bytes(Pool::Replication))
        };
        let disk_is_full = |_| std::future::ready(None::<()>);
        let reserved = reader.run(disk_is_full, load).await.unwrap();
        assert_eq!(reserved.unwrap(), 3 * BYTES);

        let _stuck_write = memory.reserve_replicated(100 << 20).await;
        let began = tokio::time::Instant::now();
        let reserved = reserved_at_loads(&mut reader, 2).await.unwrap();
        assert_eq!(reserved, [(100 << 20) + 3 * BYTES; 2]);
        assert!(began.elapsed() >= TURN_WITHIN);

        let small = MemoryBudget::new(Plan::new(None, Some(160 << 20)));
        let mut reader = CheckpointReader::new(engine.checkpoint().unwrap(), small, Work::Threads);
        let error = reserved_at_loads(&mut reader, 2).await.unwrap_err();
        assert!(error.to_string().ends_with("at least 193 MiB"), "{error}");
    }
}
