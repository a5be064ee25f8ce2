//! While commands follow each other closely, the commit index travels with the next entries.
//!
//! Raft announces every commit to each follower in a message of its own, which costs as much as the one with the entries.
//! In a quiet region it goes at once, since a session may be waiting for it at the follower.

use std::time::Duration;

use futures_util::{Stream, StreamExt as _, stream};
use tokio::time::{Instant, timeout};

/// How long an announcement waits for entries.
const WAIT: Duration = Duration::from_millis(2);
/// It waits once so many messages in a row have come within that time.
const BUSY_AFTER: u32 = 8;

/// Leaves out an announcement that the next message follows in time. That one says all that it does.
pub(super) fn merge<T>(
    messages: impl Stream<Item = T> + Unpin,
    is_announcement: fn(&T) -> bool,
) -> impl Stream<Item = T> {
    stream::unfold(
        (messages.fuse(), 0_u32),
        move |(mut messages, mut in_a_row)| async move {
            let asked = Instant::now();
            let mut message = messages.next().await?;
            if !is_announcement(&message) {
                in_a_row = if asked.elapsed() < WAIT {
                    in_a_row.saturating_add(1)
                } else {
                    0
                };
            } else if in_a_row >= BUSY_AFTER {
                match timeout(WAIT, messages.next()).await {
                    Ok(Some(next)) => message = next,
                    Ok(None) | Err(_) => in_a_row = 0,
                }
            }
            Some((message, (messages, in_a_row)))
        },
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What is sent of 12 commands (`e`) with their announcements (`c`).
    async fn sent(apart: Duration) -> String {
        let commands = stream::iter(0..12).then(|_| tokio::time::sleep(apart));
        let messages = commands
            .flat_map(|()| stream::iter(['e', 'c']))
            .chain(stream::pending());
        let sent = merge(Box::pin(messages), |message| *message == 'c');
        sent.take_until(tokio::time::sleep(Duration::from_secs(1)))
            .collect()
            .await
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_busy_region_leaves_announcements_out_and_never_the_last() {
        assert_eq!(sent(5 * WAIT).await, "ec".repeat(12));
        assert_eq!(sent(WAIT / 2).await, "ec".repeat(7) + "eeeeec");
    }
}
