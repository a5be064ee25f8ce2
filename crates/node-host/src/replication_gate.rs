//! Lets an optimistic local write briefly delay replicated entries, which could otherwise invalidate every attempt.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{OwnedRwLockReadGuard, RwLock};

/// A holder may itself be waiting for a replicated entry.
const DELAY_MAX: Duration = Duration::from_secs(3);

/// Holders and replication take turns, in order of arrival.
#[derive(Default)]
pub struct ReplicationGate(Arc<RwLock<()>>);

impl ReplicationGate {
    /// Delays new proposals of replicated entries until the guard is dropped.
    pub async fn hold(&self) -> OwnedRwLockReadGuard<()> {
        Arc::clone(&self.0).read_owned().await
    }

    /// Waits for the current holders.
    pub fn pass(&self) -> impl Future<Output = ()> + Send + use<> {
        let lock = Arc::clone(&self.0);
        async move {
            drop(tokio::time::timeout(DELAY_MAX, lock.write_owned()).await);
        }
    }
}
