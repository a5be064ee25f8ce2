//! The node's worker processes: how many jobs run at once, and their share of the memory budget.

use std::sync::{Arc, Once};
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit};
use tokio_util::sync::CancellationToken;

use atoll_isolation::{Callback, IDLE_BYTES_MAX, Limits, Program, Stopped};
use atoll_node_host::memory::{self, MemoryBudget, MemoryError, Pool, Reservation};

use crate::{Data, DataError};

/// Reserved for every job, in addition to the copies of its input.
const JOB_BYTES: usize = 6 << 20;
/// The memory of one worker on a node without a memory limit.
const UNLIMITED_NODE_BYTES_MAX: usize = 2 << 30;
/// Covers the executable's pages, the kernel's memory, and a worker's growth between two checks.
const HEADROOM_BYTES: usize = 64 << 20;
/// How long a job may run on a node that is stopping.
const SHUTDOWN_GRACE: Duration = Duration::from_millis(250);
const RENDERS_MAX: usize = 2;
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);

/// Each queue has its own slots, so that one kind of job cannot take all workers.
#[derive(Debug, Clone, Copy)]
pub enum Queue {
    Scripts,
    Merges,
    DesignFunctions,
    Texts,
}

pub(crate) struct Workers {
    processes: Arc<atoll_isolation::Pool>,
    /// Indexed by [`Queue`].
    slots: [Arc<Semaphore>; 4],
    renders: Semaphore,
    trimming: Once,
}

/// A slot, and the memory to run a job.
pub struct Worker {
    processes: Arc<atoll_isolation::Pool>,
    budget: MemoryBudget,
    reservation: Reservation,
    closing: CancellationToken,
    _slot: OwnedSemaphorePermit,
}

impl Default for Workers {
    fn default() -> Workers {
        Workers {
            processes: Arc::default(),
            slots: [4, 2, 2, 2].map(|slots| Arc::new(Semaphore::new(slots))),
            renders: Semaphore::new(RENDERS_MAX),
            trimming: Once::new(),
        }
    }
}

impl Data {
    /// Waits for a slot and for memory. A worker for `usize::MAX` bytes runs alone.
    pub async fn worker(&self, queue: Queue, input_bytes: usize) -> Result<Worker, DataError> {
        let (workers, host) = (&self.0.workers, self.node().host());
        if atoll_isolation::is_enabled() {
            workers
                .trimming
                .call_once(|| self.spawn(trim(Arc::clone(&workers.processes))));
        }
        let bytes = input_bytes.saturating_mul(3).saturating_add(JOB_BYTES);
        let bytes = bytes.min(host.memory.capacity(Pool::Scripts));
        let acquiring = async {
            let slot = Arc::clone(&workers.slots[queue as usize])
                .acquire_owned()
                .await
                .ok()?;
            let reservation = host.memory.reserve_beside_apply(Pool::Scripts, bytes).await;
            Some(Worker {
                processes: Arc::clone(&workers.processes),
                budget: host.memory.clone(),
                reservation,
                closing: host.closing.clone(),
                _slot: slot,
            })
        };
        let worker = tokio::select! {
            biased;
            worker = acquiring => worker,
            () = host.closing.cancelled() => None,
            () = tokio::time::sleep(memory::WAIT) => None,
        };
        worker.ok_or(DataError::FunctionsBusy)
    }

    /// Returns a blocking function that ends all idle workers, and does not keep the node alive.
    pub fn worker_trimmer(&self) -> Box<dyn Fn() + Send> {
        let processes = Arc::downgrade(&self.0.workers.processes);
        Box::new(move || {
            if let Some(processes) = processes.upgrade() {
                processes.trim(Duration::ZERO);
            }
        })
    }

    /// Precedes the read of a text for [`Data::render_text`], so that waiting requests hold no texts in memory.
    pub async fn turn_to_render(&self) -> Result<SemaphorePermit<'_>, DataError> {
        let turn = tokio::time::timeout(memory::WAIT, self.0.workers.renders.acquire()).await;
        turn.ok()
            .and_then(Result::ok)
            .ok_or(DataError::FunctionsBusy)
    }

    /// Runs a job that makes no callbacks. A job that outgrows the free memory runs again, alone.
    pub async fn run_isolated(
        &self,
        queue: Queue,
        program: Program,
        input: Vec<u8>,
    ) -> Result<Result<Vec<u8>, Stopped>, DataError> {
        let input = Arc::new(input);
        for input_bytes in [input.len(), usize::MAX] {
            let worker = Box::pin(self.worker(queue, input_bytes)).await?;
            let input = Arc::clone(&input);
            let running = self
                .work()
                .run(move || worker.run(&program, &input, &mut |_| None));
            let output = running.await.map_err(|_| DataError::EndedEarly)?;
            if output != Err(Stopped::MemoryInUse) {
                return Ok(output);
            }
        }
        Err(DataError::FunctionsBusy)
    }
}

impl Worker {
    /// Blocks until the job ends.
    pub fn run(
        mut self,
        program: &Program,
        input: &[u8],
        callback: &mut Callback<'_>,
    ) -> Result<Vec<u8>, Stopped> {
        let processes = Arc::clone(&self.processes);
        let output = processes.run(program, input, &mut self, callback);
        if let Err(error @ (Stopped::Memory | Stopped::Crashed | Stopped::Unavailable(_))) = &output
        {
            tracing::warn!(%error, program = program.name, "a worker process failed");
        }
        output
    }
}

impl Limits for Worker {
    fn check(&mut self, elapsed: Duration, resident_bytes: usize) -> Result<(), Stopped> {
        if elapsed > SHUTDOWN_GRACE && self.closing.is_cancelled() {
            return Err(Stopped::Aborted);
        }
        let mut node_bytes = 0;
        if resident_bytes > IDLE_BYTES_MAX {
            self.processes.trim(Duration::ZERO);
            node_bytes = atoll_isolation::own_resident_bytes().unwrap_or(0);
        }
        grow(
            &self.budget,
            &mut self.reservation,
            resident_bytes,
            node_bytes,
        )
    }

    fn idle_bytes_max(&self) -> usize {
        let available = self.budget.capacity(Pool::Scripts) + self.reservation.bytes();
        available.saturating_sub(self.budget.reserved_bytes(Pool::Scripts))
    }
}

/// Extends a job's reservation to its worker's memory. `node_bytes` is the measured memory of the node's own process.
///
/// Kubernetes kills all processes of a container that exceeds its limit, whatever their `oom_score_adj`. A job can therefore exceed
/// its pool only with memory that is really free.
fn grow(
    budget: &MemoryBudget,
    reservation: &mut Reservation,
    worker_bytes: usize,
    node_bytes: usize,
) -> Result<(), Stopped> {
    let limit_bytes = budget.plan().limit_bytes;
    if worker_bytes > limit_bytes.map_or(UNLIMITED_NODE_BYTES_MAX, |bytes| bytes / 2) {
        return Err(Stopped::Memory);
    }
    match reservation.resize_within_limit(worker_bytes.max(reservation.bytes()), false) {
        Ok(()) => {}
        Err(MemoryError::Busy) => return Err(Stopped::MemoryInUse),
        Err(MemoryError::NodeTooSmall { .. }) => return Err(Stopped::Memory),
    }
    let is_full =
        limit_bytes.is_some_and(|limit| node_bytes + worker_bytes + HEADROOM_BYTES > limit);
    if is_full && worker_bytes > budget.capacity(Pool::Scripts) {
        return Err(Stopped::MemoryInUse);
    }
    Ok(())
}

/// Runs a job before the node has started. The program must limit its own memory.
pub(crate) fn run_at_startup(program: &Program, input: &[u8]) -> Result<Vec<u8>, Stopped> {
    struct TimeOnly;

    impl Limits for TimeOnly {
        fn check(&mut self, _: Duration, _: usize) -> Result<(), Stopped> {
            Ok(())
        }

        fn idle_bytes_max(&self) -> usize {
            0
        }
    }

    atoll_isolation::Pool::default().run(program, input, &mut TimeOnly, &mut |_| None)
}

async fn trim(processes: Arc<atoll_isolation::Pool>) {
    loop {
        tokio::time::sleep(IDLE_TIMEOUT).await;
        processes.trim(IDLE_TIMEOUT);
    }
}

#[cfg(test)]
mod tests {
    use atoll_node_host::memory::Plan;

    use super::*;

    #[test]
    fn a_worker_is_stopped_before_its_container_is_full() {
        let budget = MemoryBudget::new(Plan::new(None, Some(512 << 20)));
        let check = |worker_mib: usize, node_mib: usize| {
            let mut reservation = budget.empty(Pool::Scripts);
            grow(&budget, &mut reservation, worker_mib << 20, node_mib << 20)
        };
        assert_eq!(check(150, 100), Ok(()));
        assert_eq!(check(150, 320), Err(Stopped::MemoryInUse));
        assert_eq!(check(10, 450), Ok(()));
        assert_eq!(check(300, 100), Err(Stopped::Memory));
    }
}
