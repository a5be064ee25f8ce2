//! Appends and their answers by turns in one HTTP/2 stream.
//!
//! The messages are those of the call `append`, without the cost of a request each. Whatever goes wrong ends the stream.
//! The leader then makes that call, which names the error, and which a follower of the first release understands.

use std::convert::Infallible;
use std::io;
use std::time::Duration;

use axum::body::{Body, BodyDataStream};
use bytes::Bytes;
use futures_util::{StreamExt as _, stream};
use http::{HeaderMap, StatusCode};
use tokio::sync::{OwnedMutexGuard, mpsc};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use atoll_client::{NodeAnswer, NodeClient};
use atoll_node_host::memory::Pool;

use super::Group;
use super::frames::{Frames, frame, frame_parts};
use super::network::MESSAGE_BYTES_MAX;
use super::oversized::{OVERSIZED_BYTES, Oversized};
use super::parts::Parts;
use super::serve::{self, Unanswered};

/// Not below the path of the calls: the first release would wait for the body's end there before it answers 404.
pub const PATH: &str = "/internal/v1/raft-appends";
/// A leader uses a stream for so long, so that new addresses and certificates take effect.
const USED_FOR: Duration = Duration::from_secs(2);
/// A follower ends a stream that is silent for so long.
const IDLE_AFTER: Duration = Duration::from_secs(3);
/// How long an oversized append waits unread. The leader waits longer, so its retries never fill the connection's window.
const TURN_WITHIN: Duration = Duration::from_secs(15);
/// How long a received append keeps the turn while Raft does not respond.
const APPENDED_WITHIN: Duration = Duration::from_secs(5);

/// The leader's end.
pub(super) struct AppendStream {
    messages: mpsc::Sender<Parts>,
    answers: NodeAnswer,
    frames: Frames,
    opened: Instant,
}

impl AppendStream {
    /// Opens a stream with its first message.
    pub(super) async fn open(
        client: &NodeClient,
        address: &str,
        envelope: HeaderMap,
        message: &Parts,
    ) -> Option<Self> {
        let (messages, mut queued) = mpsc::channel::<Parts>(1);
        let (frames, opened) = (Frames::new(MESSAGE_BYTES_MAX), Instant::now());
        messages.try_send(frame_parts(message)).ok()?;
        let body = stream::poll_fn(move |cx| queued.poll_recv(cx))
            .flat_map(|parts: Parts| stream::iter(parts.into_chunks()))
            .map(Ok::<_, Infallible>);
        let answers = client
            .stream(address, PATH, envelope, body, USED_FOR)
            .await
            .ok()?;
        (answers.status == StatusCode::OK).then_some(AppendStream {
            messages,
            answers,
            frames,
            opened,
        })
    }

    pub(super) fn is_usable(&self) -> bool {
        self.opened.elapsed() < USED_FOR
    }

    /// Sends the next message, once the last one was answered.
    pub(super) fn send(self, message: &Parts) -> Option<Self> {
        self.messages.try_send(frame_parts(message)).ok()?;
        Some(self)
    }

    /// Takes the stream along: if the wait is given up, the answer cannot be taken for that of a later message.
    pub(super) async fn answer(mut self) -> Option<(Bytes, Self)> {
        loop {
            self.frames.push(&self.answers.next().await?.ok()?);
            if let Some(answer) = self.frames.pop().ok()? {
                return Some((answer, self));
            }
        }
    }
}

/// The follower's end: the answers to `messages`.
pub fn answer(
    group: Group,
    full_disk: impl Fn() -> Option<String> + Send + Sync + 'static,
    messages: Body,
    stopping: CancellationToken,
) -> Body {
    let held = group.streams.hold();
    let state = (
        group,
        full_disk,
        messages.into_data_stream(),
        Frames::new(MESSAGE_BYTES_MAX),
        held,
    );
    let answers = stream::unfold(
        state,
        |(group, full_disk, mut messages, mut frames, held)| async move {
            let answer = loop {
                frames.push(&next_chunk(&mut messages).await.ok()?);
                if frames
                    .next_bytes()
                    .is_some_and(|bytes| bytes > OVERSIZED_BYTES)
                {
                    break Box::pin(append_oversized(
                        &group,
                        full_disk(),
                        &mut frames,
                        &mut messages,
                    ))
                    .await;
                }
                if let Some(message) = frames.pop().ok()? {
                    break serve::append(&group, full_disk(), message).await;
                }
            };
            Some((
                frame(&answer.ok()?),
                (group, full_disk, messages, frames, held),
            ))
        },
    );
    Body::from_stream(
        answers
            .take_until(stopping.cancelled_owned())
            .map(Ok::<_, Infallible>),
    )
}

/// The length of a call's body, if an append of that length needs [`answer_oversized`].
pub fn oversized_bytes(headers: &HeaderMap) -> Option<u32> {
    let text: &str = headers.get(http::header::CONTENT_LENGTH)?.to_str().ok()?;
    let bytes: u32 = text.parse().ok()?;
    (bytes as usize > OVERSIZED_BYTES).then_some(bytes)
}

/// Responds to the call `append`, within the same memory as in a stream.
pub async fn answer_oversized(
    group: &Group,
    full: Option<String>,
    bytes: u32,
    body: Body,
) -> Result<Bytes, Unanswered> {
    let (mut frames, mut chunks) = (Frames::new(MESSAGE_BYTES_MAX), body.into_data_stream());
    frames.announce(bytes);
    Box::pin(append_oversized(group, full, &mut frames, &mut chunks)).await
}

/// Leaves no copy of the append in memory.
async fn append_oversized(
    group: &Group,
    full: Option<String>,
    frames: &mut Frames,
    chunks: &mut BodyDataStream,
) -> Result<Bytes, Unanswered> {
    let (message, turn) = receive_in_turn(&group.oversized, frames, chunks).await?;
    let _memory = group
        .network
        .memory
        .charge(Pool::Replication, message.len());
    let (appended, _turn) = await_raft(turn, Box::pin(serve::append(group, full, message))).await;
    let appended: Bytes = appended?;
    group.oversized.flush().await;
    Ok(appended)
}

/// Releases the turn if Raft is slow. Raft can be waiting for apply or for a reader of the log, which can be waiting for the turn.
async fn await_raft<T>(
    turn: OwnedMutexGuard<()>,
    mut response: impl Future<Output = T> + Unpin,
) -> (T, Option<OwnedMutexGuard<()>>) {
    if let Ok(output) = tokio::time::timeout(APPENDED_WITHIN, &mut response).await {
        return (output, Some(turn));
    }
    drop(turn);
    (response.await, None)
}

/// Flow control keeps the message at the leader during the wait. Heartbeats have their own stream.
async fn receive_in_turn(
    oversized: &Oversized,
    frames: &mut Frames,
    chunks: &mut BodyDataStream,
) -> Result<(Bytes, OwnedMutexGuard<()>), Unanswered> {
    let turn = tokio::time::timeout(TURN_WITHIN, oversized.turn()).await;
    let turn =
        turn.map_err(|_| Unanswered::refused("this node is still applying a large write"))?;
    loop {
        if let Some(message) = frames.pop()? {
            return Ok((message, turn));
        }
        frames.push(&next_chunk(chunks).await?);
    }
}

async fn next_chunk(chunks: &mut BodyDataStream) -> io::Result<Bytes> {
    match tokio::time::timeout(IDLE_AFTER, chunks.next()).await {
        Ok(Some(chunk)) => chunk.map_err(io::Error::other),
        Ok(None) => Err(io::ErrorKind::UnexpectedEof.into()),
        Err(_) => Err(io::ErrorKind::TimedOut.into()),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use futures_util::FutureExt as _;

    use atoll_node_host::surroundings::Work;
    use atoll_store::engine::MemoryEngine;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_append_releases_the_turn_only_if_raft_is_blocked() {
        let oversized = Oversized::new(Arc::new(MemoryEngine::new()), Work::Threads);
        let ((), kept) = await_raft(oversized.turn().await, std::future::ready(())).await;
        let blocked = await_raft(kept.unwrap(), Box::pin(oversized.turn()));
        let (_applying, kept) = tokio::time::timeout(TURN_WITHIN, blocked).await.unwrap();
        assert!(kept.is_none());
    }

    #[tokio::test(start_paused = true)]
    async fn an_append_stays_unread_while_apply_has_the_turn() {
        let oversized = Oversized::new(Arc::new(MemoryEngine::new()), Work::Threads);
        let (mut frames, mut chunks) = (
            Frames::new(9),
            Body::from(frame(b"entry")).into_data_stream(),
        );
        let applying = oversized.turn().await;
        let early = receive_in_turn(&oversized, &mut frames, &mut chunks).await;
        assert!(matches!(early, Err(Unanswered::Refused(_))));
        assert_eq!(frames.next_bytes(), None);
        drop(applying);
        let (message, _turn) = receive_in_turn(&oversized, &mut frames, &mut chunks)
            .await
            .unwrap();
        assert_eq!(message, Bytes::from_static(b"entry"));
        assert!(oversized.turn().now_or_never().is_none());
    }
}
