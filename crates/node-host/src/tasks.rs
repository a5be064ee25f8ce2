//! The node's tasks: each has an owner, and ends when the node stops.

use std::future::Future;

use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::chores::Chores;
use crate::when_woken::when_woken;

/// The node's tasks: each ends when the token is cancelled.
#[derive(Clone, Default)]
pub struct Tasks {
    pub tracker: TaskTracker,
    pub token: CancellationToken,
    pub chores: Chores,
}

impl Tasks {
    pub(crate) fn token(&self) -> CancellationToken {
        self.token.clone()
    }

    pub fn spawn<F>(&self, task: F)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        self.tracker.spawn(task);
    }

    /// Spawns a task that is dropped when the node stops.
    pub fn spawn_until_stopped<F>(&self, task: F)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let stopping = self.token();
        self.spawn(async move {
            tokio::select! { () = task => {}, () = when_woken(stopping.cancelled()) => {} }
        });
    }
}
