//! An object can contain a huge entry or slot, so its writer and readers take turns with the node's other large work.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;

use atoll_core::VersionVector;

/// A slow bucket delays the node's other work by at most this much for each object.
const HOLD_MAX: Duration = Duration::from_secs(3);

/// Releases its memory when dropped.
pub struct Turn(pub Box<dyn Send>);

/// Waits for the memory to load the entries after a vector.
pub type Turns = Box<dyn Fn(VersionVector) -> BoxFuture<'static, Turn> + Send + Sync>;

/// Waits for the memory to transfer one large object.
pub type ObjectTurns = Arc<dyn Fn() -> BoxFuture<'static, Turn> + Send + Sync>;

/// Runs a `transfer` to or from a bucket, and releases `turn` early if the transfer is slow.
pub async fn hold_briefly<G, F: Future + Unpin>(turn: Option<G>, mut transfer: F) -> F::Output {
    if turn.is_some()
        && let Ok(output) = tokio::time::timeout(HOLD_MAX, &mut transfer).await
    {
        return output;
    }
    drop(turn);
    transfer.await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_a_stalled_transfer_loses_its_turn() {
        let turns = tokio::sync::Mutex::new(7_u8);
        let quick = Box::pin(async { turns.try_lock().is_err() });
        assert!(hold_briefly(turns.try_lock().ok(), quick).await);
        let stalled = Box::pin(async { *turns.lock().await });
        assert_eq!(hold_briefly(turns.try_lock().ok(), stalled).await, 7);
    }
}
