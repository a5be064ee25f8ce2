//! A follower's writes and their outcomes in one HTTP/2 stream, each behind a number. What is ready together travels together.
//!
//! The messages are those of the call `write`. A write that finds no open stream makes that call, which names errors, and
//! which older leaders understand. Outcomes come in any order, so a write that waits holds up no other.
//! Only the follower ends a stream, and the leader answers all that came before: an orderly stop loses no outcome.

use std::collections::HashMap;
use std::convert::Infallible;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use axum::body::Body;
use bytes::{Buf as _, Bytes, BytesMut};
use futures_util::{Stream, StreamExt as _, stream};
use http::StatusCode;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::time::Instant;

use atoll_client::NodeClient;
use atoll_store::Identity;

use super::frames::{self, Frames};
use super::group::Leader;
use super::network::{self, MESSAGE_BYTES_MAX};
use super::proposer;

/// Not below the path of the calls, for the reason of [`super::append_stream::PATH`].
pub const PATH: &str = "/internal/v1/raft-writes";
/// A stream takes writes for so long. A leader that stops waits for that.
const USED_FOR: Duration = Duration::from_secs(1);
/// Longer writes are calls, which count against the leader's memory for bodies.
const WRITE_BYTES_MAX: usize = 16 << 10;
/// Of one follower, in all its streams.
const UNDER_WAY_MAX: usize = 1024;
/// In place of an outcome, which is never empty.
const NOT_ATTEMPTED: Bytes = Bytes::new();

/// What became of a write that a stream took.
#[derive(Debug, PartialEq, Eq)]
pub enum Fate {
    Answered(Bytes),
    /// It had no effect, and may be sent again.
    NotAttempted,
    /// It may have been made.
    Unknown,
}

impl Fate {
    async fn of(outcome: oneshot::Receiver<Bytes>) -> Fate {
        match outcome.await {
            Ok(outcome) if outcome == NOT_ATTEMPTED => Fate::NotAttempted,
            Ok(outcome) => Fate::Answered(outcome),
            Err(_) => Fate::Unknown,
        }
    }
}

/// The follower's end.
pub struct WriteStreams {
    client: NodeClient,
    identity: Identity,
    room: Arc<Semaphore>,
    latest: Mutex<Option<Latest>>,
}

struct Latest {
    leader: Leader,
    until: Instant,
    /// Set once the leader has accepted the stream.
    queue: Arc<OnceLock<mpsc::Sender<Queued>>>,
}

struct Queued {
    message: Bytes,
    outcome: oneshot::Sender<Bytes>,
    _room: OwnedSemaphorePermit,
}

impl WriteStreams {
    pub fn new(client: NodeClient, identity: Identity) -> Self {
        WriteStreams {
            client,
            identity,
            room: Arc::new(Semaphore::new(UNDER_WAY_MAX)),
            latest: Mutex::default(),
        }
    }

    /// `None` if no stream takes it.
    pub fn send(
        &self,
        leader: &Leader,
        message: &Bytes,
    ) -> Option<impl Future<Output = Fate> + use<>> {
        if message.len() > WRITE_BYTES_MAX {
            return None;
        }
        let mut latest = self.latest.lock().unwrap_or_else(PoisonError::into_inner);
        latest.take_if(|latest| latest.leader != *leader || latest.until <= Instant::now());
        let queue = latest
            .get_or_insert_with(|| self.open(leader))
            .queue
            .get()?;
        let (outcome, awaited) = oneshot::channel();
        let queued = Queued {
            message: message.clone(),
            outcome,
            _room: Arc::clone(&self.room).try_acquire_owned().ok()?,
        };
        queue.try_send(queued).ok().map(|()| Fate::of(awaited))
    }

    fn open(&self, leader: &Leader) -> Latest {
        let (client, address) = (self.client.clone(), leader.node.address.clone());
        let envelope = network::envelope(&self.identity, leader.id);
        let (queue, until) = (Arc::<OnceLock<_>>::default(), Instant::now() + USED_FOR);
        let accepted = Arc::clone(&queue);
        // Ends with its last outcome, or with the connection, which is pinged.
        tokio::spawn(async move {
            let (chunks, mut to_send) = mpsc::channel(UNDER_WAY_MAX);
            let body = stream::poll_fn(move |cx| to_send.poll_recv(cx)).map(Ok::<_, Infallible>);
            let answer = client
                .stream(&address, PATH, envelope, body, USED_FOR)
                .await;
            let answer = answer
                .ok()
                .filter(|answer| answer.status == StatusCode::OK)?;
            let outcomes = stream::unfold(answer, async |mut answer| {
                Some((answer.next().await?.ok()?, answer))
            });
            let (queue, queued) = mpsc::channel(UNDER_WAY_MAX);
            accepted.set(queue).ok()?;
            carry(queued, until, chunks, outcomes).await;
            Some(())
        });
        Latest {
            leader: leader.clone(),
            until,
            queue,
        }
    }
}

/// Sends what is queued `until` then, and hands out the outcomes.
async fn carry(
    mut queue: mpsc::Receiver<Queued>,
    until: Instant,
    chunks: mpsc::Sender<Bytes>,
    outcomes: impl Stream<Item = Bytes>,
) {
    let (outcomes, end) = (
        numbered(outcomes, MESSAGE_BYTES_MAX),
        tokio::time::sleep_until(until),
    );
    tokio::pin!(outcomes, end);
    let (mut sent, mut numbers) = (HashMap::<u64, Queued>::new(), 0_u64..);
    let mut chunks = Some(chunks);
    loop {
        tokio::select! {
            biased;
            outcome = outcomes.next() => {
                let Some(Numbered { number, message }) = outcome else { break };
                let Some(write) = sent.remove(&number) else { break };
                // Its client may have gone away.
                let _ = write.outcome.send(message);
            }
            () = &mut end, if !queue.is_closed() => queue.close(),
            first = queue.recv(), if chunks.is_some() => {
                let Some(first) = first else {
                    chunks = None;
                    continue;
                };
                proposer::gather(&queue).await;
                let mut chunk = BytesMut::with_capacity((1 + queue.len()) * 256);
                let ready = std::iter::successors(Some(first), |_| queue.try_recv().ok());
                for (queued, number) in ready.zip(&mut numbers) {
                    frames::put(&mut chunk, &[&number.to_be_bytes(), &queued.message]);
                    sent.insert(number, queued);
                }
                if chunks.as_ref().is_none_or(|chunks| chunks.try_send(chunk.freeze()).is_err()) {
                    break;
                }
            }
        }
    }
    queue.close();
    while let Some(unsent) = queue.recv().await {
        let _ = unsent.outcome.send(NOT_ATTEMPTED);
    }
}

/// The leader's end: what `serve` makes of each of the `writes`, or `None` if it has not attempted one.
pub fn answer<F>(writes: Body, serve: impl Fn(Bytes) -> F + Send + 'static) -> Body
where
    F: Future<Output = Option<Bytes>> + Send + 'static,
{
    let chunks = stream::unfold(writes.into_data_stream(), async |mut body| {
        Some((body.next().await?.ok()?, body))
    });
    let outcomes = numbered(chunks, WRITE_BYTES_MAX).map(move |Numbered { number, message }| {
        let outcome = serve(message);
        async move {
            Numbered {
                number,
                message: outcome.await.unwrap_or(NOT_ATTEMPTED),
            }
        }
    });
    let ready = outcomes
        .buffer_unordered(UNDER_WAY_MAX)
        .ready_chunks(UNDER_WAY_MAX);
    Body::from_stream(ready.map(|outcomes| {
        let mut chunk = BytesMut::with_capacity(outcomes.len() * 128);
        for Numbered { number, message } in outcomes {
            frames::put(&mut chunk, &[&number.to_be_bytes(), &message]);
        }
        Ok::<_, Infallible>(chunk.freeze())
    }))
}

struct Numbered {
    number: u64,
    message: Bytes,
}

/// Ends at one that cannot be read.
fn numbered(chunks: impl Stream<Item = Bytes>, bytes_max: usize) -> impl Stream<Item = Numbered> {
    let state = (Box::pin(chunks), Frames::new(size_of::<u64>() + bytes_max));
    stream::unfold(state, |(mut chunks, mut frames)| async move {
        loop {
            if let Some(mut message) = frames.pop().ok()? {
                let number = message.try_get_u64().ok()?;
                return Some((Numbered { number, message }, (chunks, frames)));
            }
            frames.push(&chunks.next().await?);
        }
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use super::*;

    /// Each write is the seconds that it takes. Answers with the second in which its outcome came.
    async fn outcomes(writes: &[u8], breaks_after: u64) -> Vec<Option<u64>> {
        let (began, room) = (Instant::now(), Arc::new(Semaphore::new(writes.len())));
        let ((queue, queued), (chunks, mut sent)) = (mpsc::channel(8), mpsc::channel::<Bytes>(8));
        let byte_by_byte = stream::poll_fn(move |cx| sent.poll_recv(cx)).flat_map(stream::iter);
        let body = Body::from_stream(byte_by_byte.map(|byte| Ok::<_, Infallible>(vec![byte])));
        let answers = answer(body, |write| async move {
            tokio::time::sleep(Duration::from_secs(write[0].into())).await;
            Some(write)
        });
        let answers = answers.into_data_stream().map(Result::unwrap);
        let answers = answers.take_until(tokio::time::sleep(Duration::from_secs(breaks_after)));
        let write = async |seconds: &u8| {
            let ((outcome, awaited), message) = (oneshot::channel(), vec![*seconds].into());
            let _room = Arc::clone(&room).try_acquire_owned().unwrap();
            queue
                .try_send(Queued {
                    message,
                    outcome,
                    _room,
                })
                .unwrap();
            assert_eq!(awaited.await.ok()?[..], [*seconds]);
            Some(began.elapsed().as_secs())
        };
        let all = futures_util::future::join_all(writes.iter().map(&write));
        let (outcomes, ()) = tokio::join!(all, carry(queued, began + USED_FOR, chunks, answers));
        assert!(
            began.elapsed().as_secs() <= (*writes.iter().max().unwrap()).into(),
            "the stream has ended"
        );
        assert_eq!(room.available_permits(), writes.len());
        outcomes
    }

    #[tokio::test(start_paused = true)]
    async fn a_write_that_waits_holds_up_no_other_and_is_answered_after_the_streams_time() {
        assert_eq!(outcomes(&[9, 0, 3], 60).await, [Some(9), Some(0), Some(3)]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_stream_that_breaks_leaves_the_open_writes_without_an_outcome() {
        assert_eq!(outcomes(&[9, 0, 3], 5).await, [None, Some(0), Some(3)]);
    }

    #[tokio::test]
    async fn a_write_that_is_still_queued_when_its_stream_breaks_may_be_sent_again() {
        let ((queue, queued), (chunks, mut sent)) = (mpsc::channel(1), mpsc::channel(1));
        let (outcome, awaited) = oneshot::channel();
        let write = Queued {
            message: "write".into(),
            outcome,
            _room: Arc::new(Semaphore::new(1)).try_acquire_owned().unwrap(),
        };
        queue.try_send(write).unwrap();
        carry(queued, Instant::now() + USED_FOR, chunks, stream::empty()).await;
        assert_eq!(Fate::of(awaited).await, Fate::NotAttempted);
        assert_eq!(sent.recv().await, None);
    }
}
