//! What the Redis listener needs to put back the elements of undelivered pops. See docs/develop/messages.md.

use std::sync::Weak;
use std::time::Duration;

use atoll_core::idempotency::Derived;
pub use atoll_node_raft::observer::{AppliedGroup, ApplyObserver};
pub use atoll_store::Request;

use super::{Data, DataError};

/// The request hash of an entry that only pops or requeues. Otherwise, popping the last element looks like a delete.
pub const REQUEST_HASH: u128 = u128::from_be_bytes(*b"redis-pop-or-put");
const PUBLISHED_TIMEOUT: Duration = Duration::from_secs(5);

/// Gives a request the [`REQUEST_HASH`]. One request is applied for each id.
pub(crate) fn identify(request: &mut Request, id: u64) {
    request.idempotency = format!("redis-pop-{id:x}").parse().ok();
    request.derived = Some(Box::new(Derived {
        request: REQUEST_HASH,
        ..Derived::default()
    }));
}

impl Data {
    pub fn set_apply_observer(&self, observer: Weak<dyn ApplyObserver>) {
        self.node()
            .raft()
            .published
            .observer
            .get_or_init(|| observer);
    }

    /// On the leader, a handle with the node's permissions. The log does not name the user whose authorized pop is undone.
    pub fn for_requeue(&self) -> Option<Data> {
        self.node()
            .raft()
            .group
            .has_taken_over()
            .then(|| self.as_node())
    }

    /// Waits until the observer has seen every entry that a read may have seen.
    pub async fn wait_for_observer(&self) -> Result<(), DataError> {
        let ((), vector) = self.snapshot(|_| Ok(()))?;
        self.reach(&vector, PUBLISHED_TIMEOUT).await
    }
}
