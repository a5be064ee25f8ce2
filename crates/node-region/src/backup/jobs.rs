//! Backups, verifications and restores that were asked of this node, by name.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use atoll_api::http::{Job, JobState, Reason, Restored};
use atoll_api::manifest::BackupName;
use atoll_archive::{ArchiveError, Traffic};
use atoll_store::StoreError;

use super::Backups;
use atoll_node_raft::write_error::WriteError;

/// The oldest that have ended are forgotten.
const KEPT_MAX: usize = 100;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Backup,
    Verification,
    Restore,
}

/// Why a job is refused, or has ended early.
#[derive(Clone, Debug)]
pub struct Failure {
    pub reason: Reason,
    pub detail: String,
}

#[derive(Default)]
pub struct Jobs(Mutex<Vec<Arc<Progress>>>);

/// One job, as its task and those who ask share it.
pub struct Progress {
    kind: Kind,
    name: BackupName,
    /// All that was asked for.
    request: String,
    pub traffic: Arc<Traffic>,
    restored: Mutex<Vec<Restored>>,
    end: Mutex<Option<Result<String, Failure>>>,
}

impl Jobs {
    pub fn all(&self, kind: Kind) -> Vec<Job> {
        lock(&self.0)
            .iter()
            .filter(|job| job.kind == kind)
            .map(|job| job.shown())
            .collect()
    }
}

impl Backups {
    /// The job of that name. Unless it is known, `run` begins it; it answers with what it has done. A failure is told once, and
    /// the next request tries again.
    pub fn job<F>(
        &self,
        kind: Kind,
        name: BackupName,
        request: String,
        run: impl FnOnce(Arc<Progress>) -> Result<F, Failure>,
    ) -> Result<Job, Failure>
    where
        F: Future<Output = Result<String, Failure>> + Send + 'static,
    {
        let mut jobs = lock(&self.jobs.0);
        if let Some(place) = jobs
            .iter()
            .position(|job| job.kind == kind && job.name == name)
        {
            if jobs[place].request != request {
                return Err(Failure::new(
                    Reason::InvalidValue,
                    format!(
                        "the name {name} is already used by another request; choose another name"
                    ),
                ));
            }
            let job = jobs[place].shown();
            if job.state == JobState::Failed {
                jobs.remove(place);
            }
            return Ok(job);
        }
        if let Some(other) = jobs
            .iter()
            .find(|job| job.kind == kind && lock(&job.end).is_none())
        {
            return Err(Failure::new(
                Reason::ChangeUnderWay,
                format!(
                    "{} is in progress; try again when it has finished",
                    other.name
                ),
            ));
        }
        let job = Arc::new(Progress {
            kind,
            name,
            request,
            traffic: Arc::default(),
            restored: Mutex::default(),
            end: Mutex::default(),
        });
        let work = Box::pin(run(Arc::clone(&job))?);
        if let Some(oldest) = jobs
            .iter()
            .position(|job| lock(&job.end).is_some())
            .filter(|_| jobs.len() >= KEPT_MAX)
        {
            jobs.remove(oldest);
        }
        jobs.push(Arc::clone(&job));
        let shown = job.shown();
        self.host.tasks.spawn_until_stopped(async move {
            let end = work.await;
            match &end {
                Ok(done) => tracing::info!(?kind, name = %job.name, done, "job completed"),
                Err(failure) => {
                    tracing::warn!(?kind, name = %job.name, why = failure.detail, "job failed");
                }
            }
            *lock(&job.end) = Some(end);
        });
        Ok(shown)
    }
}

impl Progress {
    /// Notes how far the restore of a collection is.
    pub fn note(&self, restored: &Restored) {
        let mut all = lock(&self.restored);
        all.retain(|other| other.collection != restored.collection);
        all.push(restored.clone());
    }

    fn shown(&self) -> Job {
        let (state, reason, message) = match lock(&self.end).clone() {
            None => (JobState::Running, None, String::new()),
            Some(Ok(done)) => (JobState::Complete, None, done),
            Some(Err(Failure { reason, detail })) => {
                (JobState::Failed, Some(reason.to_string()), detail)
            }
        };
        let (objects, bytes) = self.traffic.totals();
        Job {
            name: self.name.clone(),
            state,
            reason,
            message,
            objects,
            bytes,
            collections: lock(&self.restored).clone(),
        }
    }
}

impl Failure {
    pub fn new(reason: Reason, detail: impl Into<String>) -> Failure {
        Failure {
            reason,
            detail: detail.into(),
        }
    }
}

impl From<ArchiveError> for Failure {
    fn from(error: ArchiveError) -> Failure {
        Failure::new(error.reason(), error.to_string())
    }
}

impl From<StoreError> for Failure {
    fn from(error: StoreError) -> Failure {
        Failure::new(Reason::StorageFailed, error.to_string())
    }
}

impl From<WriteError> for Failure {
    fn from(error: WriteError) -> Failure {
        Failure::new(error.reason(), error.to_string())
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
