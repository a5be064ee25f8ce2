//! What a connection is doing, so that one that does nothing, or pretends to, can be closed.
//!
//! Two clocks: the *head* clock runs from a request's first byte to the end of its headers; the *idle* clock runs
//! while no request is under way and no byte moves, and while an answer lies there that the client does not take.
//! Bytes of HTTP/2 say nothing: its pings go on where nobody asks for anything.

use std::io;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};
use std::time::Duration;

use http::Version;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::Instant;

/// No head is being read.
const NO_HEAD: u64 = u64::MAX;

/// What one connection is doing.
#[derive(Debug)]
pub struct Activity {
    epoch: Instant,
    under_way: AtomicUsize,
    /// When a byte last moved or a request ended, in milliseconds since `epoch`.
    last_ms: AtomicU64,
    /// When the head at hand began to arrive.
    head_ms: AtomicU64,
    /// When another node last said that it is still receiving a response.
    reading_ms: AtomicU64,
    is_http2: AtomicBool,
    /// Set once another node has used the connection.
    pub(crate) is_from_node: Arc<AtomicBool>,
    received_bytes: AtomicU64,
    /// Since when there is something to take of each answer that its client has not taken.
    offered_ms: Mutex<Vec<u64>>,
}

/// A request under way, until its answer is sent.
#[derive(Debug)]
pub struct UnderWay {
    activity: Arc<Activity>,
    offered_ms: Option<u64>,
}

impl Activity {
    #[allow(clippy::new_without_default, reason = "it reads the clock")]
    pub fn new() -> Activity {
        Activity {
            epoch: Instant::now(),
            under_way: AtomicUsize::new(0),
            last_ms: AtomicU64::new(0),
            head_ms: AtomicU64::new(NO_HEAD),
            reading_ms: AtomicU64::new(0),
            is_http2: AtomicBool::new(false),
            is_from_node: Arc::default(),
            received_bytes: AtomicU64::new(0),
            offered_ms: Mutex::default(),
        }
    }

    /// A request's headers are complete.
    pub fn begin(self: &Arc<Self>, version: Version) -> UnderWay {
        self.under_way.fetch_add(1, Ordering::Relaxed);
        self.head_ms.store(NO_HEAD, Ordering::Relaxed);
        if version == Version::HTTP_2 {
            self.is_http2.store(true, Ordering::Relaxed);
        }
        UnderWay {
            activity: Arc::clone(self),
            offered_ms: None,
        }
    }

    /// Whether the connection has outstayed.
    pub fn is_overdue(&self, header_timeout: Duration, idle_timeout: Duration) -> bool {
        let now = self.now_ms();
        let exceeds = |since: u64, timeout: Duration| {
            Duration::from_millis(now.saturating_sub(since)) >= timeout
        };
        let oldest = self.offered().iter().min().copied();
        let reading = self.reading_ms.load(Ordering::Relaxed);
        if oldest.is_some_and(|since| exceeds(since.max(reading), idle_timeout)) {
            return true;
        }
        if self.under_way.load(Ordering::Relaxed) > 0 {
            return false;
        }
        let head = self.head_ms.load(Ordering::Relaxed);
        let is_slow = head != NO_HEAD && !self.is_http2.load(Ordering::Relaxed);
        is_slow && exceeds(head, header_timeout)
            || exceeds(self.last_ms.load(Ordering::Relaxed), idle_timeout)
    }

    pub(crate) fn received_bytes(&self) -> u64 {
        self.received_bytes.load(Ordering::Relaxed)
    }

    fn moved(&self) {
        if !self.is_http2.load(Ordering::Relaxed) {
            self.last_ms.store(self.now_ms(), Ordering::Relaxed);
        }
    }

    fn offered(&self) -> MutexGuard<'_, Vec<u64>> {
        let offered = self.offered_ms.lock();
        offered.unwrap_or_else(PoisonError::into_inner)
    }

    fn received(&self) {
        self.moved();
        if self.under_way.load(Ordering::Relaxed) == 0 {
            let now = self.last_ms.load(Ordering::Relaxed);
            let keep_earlier = (Ordering::Relaxed, Ordering::Relaxed);
            let _ = self
                .head_ms
                .compare_exchange(NO_HEAD, now, keep_earlier.0, keep_earlier.1);
        }
    }

    fn now_ms(&self) -> u64 {
        u64::try_from(self.epoch.elapsed().as_millis()).unwrap_or(NO_HEAD - 1)
    }
}

impl UnderWay {
    /// The client is a node, so its connection is never closed to free memory. A long transfer might otherwise never finish.
    pub(crate) fn mark_as_node(&self) {
        self.activity.is_from_node.store(true, Ordering::Relaxed);
    }

    /// The client is still receiving an earlier response.
    pub(crate) fn still_reading(&self) {
        let now = self.activity.now_ms();
        self.activity.reading_ms.store(now, Ordering::Relaxed);
    }

    /// There is something for the client to take.
    pub(crate) fn offered(&mut self) {
        let now = self.activity.now_ms();
        self.activity.offered().push(now);
        self.offered_ms = Some(now);
    }

    /// It was taken.
    pub(crate) fn taken(&mut self) {
        let Some(since) = self.offered_ms.take() else {
            return;
        };
        let mut offered = self.activity.offered();
        if let Some(at) = offered.iter().position(|other| *other == since) {
            offered.swap_remove(at);
        }
    }
}

impl Clone for UnderWay {
    fn clone(&self) -> UnderWay {
        self.activity.under_way.fetch_add(1, Ordering::Relaxed);
        UnderWay {
            activity: Arc::clone(&self.activity),
            offered_ms: None,
        }
    }
}

impl Drop for UnderWay {
    fn drop(&mut self) {
        self.taken();
        let now = self.activity.now_ms();
        self.activity.last_ms.store(now, Ordering::Relaxed);
        self.activity.under_way.fetch_sub(1, Ordering::Relaxed);
    }
}

/// A stream whose movements are noted.
pub(crate) struct Watched<S> {
    pub(crate) stream: S,
    pub(crate) activity: Arc<Activity>,
}

impl<S: AsyncRead + Unpin> AsyncRead for Watched<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buf.filled().len();
        let polled = Pin::new(&mut self.stream).poll_read(cx, buf);
        if buf.filled().len() > before {
            self.activity.received();
            let bytes = (buf.filled().len() - before) as u64;
            self.activity
                .received_bytes
                .fetch_add(bytes, Ordering::Relaxed);
        }
        polled
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Watched<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        let polled = Pin::new(&mut self.stream).poll_write(cx, buf);
        if polled.is_ready() {
            self.activity.moved();
        }
        polled
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let polled = Pin::new(&mut self.stream).poll_write_vectored(cx, bufs);
        if polled.is_ready() {
            self.activity.moved();
        }
        polled
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOON: Duration = Duration::ZERO;
    const LATE: Duration = Duration::from_secs(60);

    #[test]
    fn only_a_connection_without_requests_is_overdue() {
        let activity = Arc::new(Activity::new());
        assert!(!activity.is_overdue(SOON, LATE), "kept for later");
        activity.received();
        assert!(activity.is_overdue(SOON, LATE), "a head that never ends");
        let request = activity.begin(Version::HTTP_11);
        let stream = request.clone();
        drop(request);
        assert!(!activity.is_overdue(SOON, SOON), "an answer without an end");
        drop(stream);
        assert!(!activity.is_overdue(SOON, LATE), "between two requests");
        assert!(activity.is_overdue(SOON, SOON), "idle");
        activity.received();
        assert!(
            activity.is_overdue(SOON, LATE),
            "the next head began to come"
        );
    }

    /// Caught: an answer that nobody reads kept its connection for ever.
    #[test]
    fn a_client_that_does_not_take_its_answer_is_overdue() {
        let activity = Arc::new(Activity::new());
        let mut slow = activity.begin(Version::HTTP_2);
        let other = activity.begin(Version::HTTP_2);
        slow.offered();
        assert!(!activity.is_overdue(SOON, LATE));
        assert!(activity.is_overdue(SOON, SOON), "whatever others do");
        slow.taken();
        assert!(!activity.is_overdue(SOON, SOON), "the next piece is made");
        slow.offered();
        drop(slow);
        assert!(!activity.is_overdue(SOON, SOON), "sent");
        drop(other);
    }

    #[test]
    fn http2_frames_between_requests_are_no_heads() {
        let activity = Arc::new(Activity::new());
        drop(activity.begin(Version::HTTP_2));
        activity.received();
        assert!(!activity.is_overdue(SOON, LATE));
    }
}
