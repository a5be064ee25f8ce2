//! Rounds that confirm a leader, one at a time. Readers that arrive during one share the next.

use std::sync::atomic::{AtomicU64, Ordering};

use tokio::sync::Mutex;

pub struct Rounds<T> {
    begun: AtomicU64,
    /// The last round that ended: how many had begun before it, and its answer.
    last: Mutex<Option<(u64, T)>>,
}

impl<T> Default for Rounds<T> {
    fn default() -> Self {
        Rounds {
            begun: AtomicU64::new(0),
            last: Mutex::new(None),
        }
    }
}

impl<T: Copy> Rounds<T> {
    /// The answer of a round that begins from now on. An earlier one could miss a write that was acknowledged since.
    pub async fn share(&self, round: impl Future<Output = T>) -> T {
        let first_usable = self.begun.load(Ordering::SeqCst);
        let mut last = self.last.lock().await;
        if let Some((number, answer)) = *last
            && number >= first_usable
        {
            return answer;
        }
        // Readers whose requests are ready join this round.
        tokio::task::yield_now().await;
        let number = self.begun.fetch_add(1, Ordering::SeqCst);
        let answer = round.await;
        *last = Some((number, answer));
        answer
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use futures_util::future::{join_all, pending};
    use tokio::time::{sleep, timeout};

    use super::*;

    const ROUND: Duration = Duration::from_millis(10);

    /// What a reader gets that arrives after `ms`. A round that it begins answers with that time.
    async fn read(rounds: &Rounds<u64>, ms: u64) -> u64 {
        sleep(Duration::from_millis(ms)).await;
        rounds
            .share(async {
                sleep(ROUND).await;
                ms
            })
            .await
    }

    #[tokio::test(start_paused = true)]
    async fn readers_share_a_round_only_if_it_began_after_they_arrived() {
        let rounds = Rounds::default();
        let readers = [1, 3, 5, 7, 50].map(|ms| read(&rounds, ms));
        assert_eq!(join_all(readers).await, [1, 3, 3, 3, 50]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_round_that_is_given_up_leaves_no_old_answer_to_the_next_reader() {
        let rounds = Rounds::default();
        assert_eq!(read(&rounds, 1).await, 1);
        assert!(timeout(ROUND, rounds.share(pending())).await.is_err());
        assert_eq!(read(&rounds, 3).await, 3);
    }
}
