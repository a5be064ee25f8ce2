//! Runs untrusted computations in worker processes that can be killed. See docs/develop/isolation.md.
//!
//! - A worker is another process of the running executable, and runs one job at a time.
//! - The parent enforces the limits, so they need no cooperation from the job.
//! - A worker exits when its parent is gone.
//! - An executable that does not call [`init`], such as a test or the simulator, runs jobs on the calling thread without these limits.

mod frame;
mod process;
mod supervision;
mod worker;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use self::process::Process;
pub use self::process::{own_resident_bytes, workers_resident_bytes};

/// A worker that holds more memory after a job is not reused.
pub const IDLE_BYTES_MAX: usize = 32 << 20;

static PROGRAMS: OnceLock<&[Program]> = OnceLock::new();

/// Responds to a request of a running job. `None` aborts the job.
pub type Callback<'a> = dyn FnMut(Vec<u8>) -> Option<Vec<u8>> + 'a;

/// One kind of job.
#[derive(Clone, Copy)]
pub struct Program {
    /// Unique among the programs of an executable.
    pub name: &'static str,
    /// The CPU time of one job, including the time of its callbacks.
    pub time_max: Duration,
    /// Computes the output from the input. `None` counts as a crash.
    pub run: fn(&[u8], &mut Callback<'_>) -> Option<Vec<u8>>,
}

/// The caller's limits on a job.
pub trait Limits {
    /// Called periodically while the job runs, with the worker's private memory.
    ///
    /// # Errors
    /// To kill the worker.
    fn check(&mut self, elapsed: Duration, resident_bytes: usize) -> Result<(), Stopped>;

    /// How much memory all idle workers may hold.
    fn idle_bytes_max(&self) -> usize;
}

/// Why a job has no output.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Stopped {
    /// The job exceeded [`Program::time_max`].
    #[error("the time limit was exceeded")]
    Time,
    /// The job needs more memory than it can ever get.
    #[error("the memory limit was exceeded")]
    Memory,
    /// The job needs memory that other jobs hold.
    #[error("other workers hold the memory")]
    MemoryInUse,
    /// The caller ended the job.
    #[error("the job was aborted")]
    Aborted,
    /// The job panicked, or its process died.
    #[error("the worker process crashed")]
    Crashed,
    /// A failure of the machine, which says nothing about the job.
    #[error("cannot run a worker process: {0}")]
    Unavailable(String),
}

/// Enables worker processes. Must be the first call in `main`, and never returns in a worker.
pub fn init(programs: &'static [Program]) {
    PROGRAMS.get_or_init(|| programs);
    worker::serve_if_requested(programs);
    process::remember_executable();
}

/// Whether jobs run in worker processes.
#[must_use]
pub fn is_enabled() -> bool {
    PROGRAMS.get().is_some()
}

/// Idle workers. The caller limits how many jobs run at once.
#[derive(Default)]
pub struct Pool(Mutex<Vec<Idle>>);

struct Idle {
    process: Process,
    since: Instant,
    bytes: usize,
}

impl Pool {
    /// Runs one job, and blocks until it ends.
    ///
    /// # Errors
    /// [`Stopped`]. The worker has exited by then.
    pub fn run(
        &self,
        program: &Program,
        input: &[u8],
        limits: &mut dyn Limits,
        callback: &mut Callback<'_>,
    ) -> Result<Vec<u8>, Stopped> {
        let Some(programs) = PROGRAMS.get() else {
            let output = catch_unwind(AssertUnwindSafe(|| (program.run)(input, callback)));
            return output.ok().flatten().ok_or(Stopped::Crashed);
        };
        let (number, _) = (0..=u8::MAX)
            .zip(programs.iter())
            .find(|(_, known)| known.name == program.name)
            .ok_or_else(|| Stopped::Unavailable(format!("unknown program {}", program.name)))?;
        let process = self.take()?;
        let output = supervision::run(&process, number, program.time_max, input, limits, callback)?;
        self.keep(process, limits.idle_bytes_max());
        Ok(output)
    }

    /// Ends the workers that have been idle for at least `age`.
    pub fn trim(&self, age: Duration) {
        let expired = Vec::from_iter(
            self.idle()
                .extract_if(.., |idle| idle.since.elapsed() >= age),
        );
        // Waits for the processes, so the lock must be released.
        drop(expired);
    }

    fn take(&self) -> Result<Process, Stopped> {
        loop {
            let Some(mut idle) = self.idle().pop() else {
                return Process::spawn().map_err(|error| Stopped::Unavailable(error.to_string()));
            };
            if idle.process.is_alive() {
                return Ok(idle.process);
            }
        }
    }

    fn keep(&self, process: Process, total_bytes_max: usize) {
        let bytes = process.resident_bytes().unwrap_or(0);
        let mut all = self.idle();
        let total_bytes = bytes + all.iter().map(|idle| idle.bytes).sum::<usize>();
        if bytes <= IDLE_BYTES_MAX && (all.is_empty() || total_bytes <= total_bytes_max) {
            all.push(Idle {
                process,
                since: Instant::now(),
                bytes,
            });
        }
    }

    fn idle(&self) -> MutexGuard<'_, Vec<Idle>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
