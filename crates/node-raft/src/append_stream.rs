//! Appends and their answers by turns in one HTTP/2 stream.
//!
//! The messages are those of the call `append`, without the cost of a request each. Whatever goes wrong ends the stream.
//! The leader then makes that call, which names the error, and which a follower of the first release understands.

use std::convert::Infallible;
use std::time::Duration;

use axum::body::Body;
use bytes::Bytes;
use futures_util::{StreamExt as _, stream};
use http::{HeaderMap, StatusCode};
use tokio::sync::mpsc;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use atoll_client::{NodeAnswer, NodeClient};

use super::Group;
use super::frames::{Frames, frame};
use super::network::MESSAGE_BYTES_MAX;
use super::serve;

/// Not below the path of the calls: the first release would wait for the body's end there before it answers 404.
pub const PATH: &str = "/internal/v1/raft-appends";
/// A leader uses a stream for so long, so that new addresses and certificates take effect.
const USED_FOR: Duration = Duration::from_secs(2);
/// A follower ends a stream that is silent for so long.
const IDLE_AFTER: Duration = Duration::from_secs(3);

/// The leader's end.
pub(super) struct AppendStream {
    messages: mpsc::Sender<Bytes>,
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
        message: Bytes,
    ) -> Option<Self> {
        let (messages, mut queued) = mpsc::channel(1);
        let (frames, opened) = (Frames::new(MESSAGE_BYTES_MAX), Instant::now());
        messages.try_send(frame(&message)).ok()?;
        let body = stream::poll_fn(move |cx| queued.poll_recv(cx)).map(Ok::<_, Infallible>);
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
    pub(super) fn send(self, message: &[u8]) -> Option<Self> {
        self.messages.try_send(frame(message)).ok()?;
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
            let message = loop {
                let chunk = tokio::time::timeout(IDLE_AFTER, messages.next()).await;
                frames.push(&chunk.ok()??.ok()?);
                if let Some(message) = frames.pop().ok()? {
                    break message;
                }
            };
            let answer = serve::append(&group, full_disk(), message).await;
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
