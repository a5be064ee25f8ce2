//! A state is on its way for as long as it moves.
//!
//! Once the last piece is taken, the receiver installs them and says nothing. Pings end that wait if it dies.

use std::time::Duration;

use futures_util::{Stream, stream};
use tokio::sync::{mpsc, watch};

/// A receiver that takes no piece for so long is sent another state.
pub(super) const STALLED_AFTER: Duration = Duration::from_secs(600);

/// Changes with every piece that is taken, and is closed after the last.
pub(super) struct Progress(watch::Receiver<()>);

impl Progress {
    pub(super) fn of<T>(pieces: mpsc::Receiver<T>) -> (impl Stream<Item = T>, Progress) {
        let (taken, progress) = watch::channel(());
        let pieces = stream::unfold((pieces, taken), |(mut pieces, taken)| async move {
            taken.send_replace(());
            Some((pieces.recv().await?, (pieces, taken)))
        });
        (pieces, Progress(progress))
    }

    /// Ends if it stalls. Until then it calls `moves` now and then.
    pub(super) async fn stalled(mut self, moves: impl Fn()) {
        while let Ok(taken) = tokio::time::timeout(STALLED_AFTER, self.0.changed()).await {
            moves();
            if taken.is_err() {
                tokio::time::sleep(STALLED_AFTER).await;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::StreamExt as _;
    use tokio::time::sleep;

    use super::*;

    /// Whether 100 pieces arrive, and are installed in another day.
    async fn arrives(apart: Duration) -> bool {
        let (made, pieces) = mpsc::channel(100);
        (0..100).for_each(move |piece| assert!(made.try_send(piece).is_ok()));
        let (pieces, progress) = Progress::of(pieces);
        let receiving = async {
            pieces.for_each(|_| sleep(apart)).await;
            sleep(Duration::from_hours(24)).await;
        };
        tokio::select! {
            () = receiving => true,
            () = progress.stalled(|| ()) => false,
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_state_may_take_any_time_while_it_moves() {
        assert!(arrives(STALLED_AFTER / 2).await);
        assert!(!arrives(STALLED_AFTER * 2).await);
    }
}
