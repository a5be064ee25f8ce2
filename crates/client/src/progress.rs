//! Timeouts that measure lack of progress, and the protocol that carries progress between nodes.
//!
//! - A slow transfer calls [`report`] while it is polled. That restarts every [`timeout`] around the transfer in the same task.
//! - Only evidence from the network is progress. Pings, retries and completed calls are not, so a hung peer still times out.
//! - A node whose handler makes progress sends *receipts* to a caller that accepts them. Progress thus travels back through relays and
//!   Raft leaders. The response then has the status [`DEFERRED`], and its body consists of [`RECEIPT`] bytes, the real status as three
//!   ASCII digits, and the real body. Version 0.3.0 neither requests nor sends receipts.

use std::cell::Cell;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use http::StatusCode;
use tokio::time::{Instant, Sleep, sleep};

/// The request header for [`ACCEPTS_RECEIPTS`] and [`STILL_READING`].
pub const HEADER: &str = "atoll-progress";
/// The caller understands a [`DEFERRED`] response.
pub const ACCEPTS_RECEIPTS: &str = "receipts";
/// The request only says that an earlier response on this connection is still arriving.
pub const STILL_READING: &str = "reading";
/// The status of a response that starts with receipts.
pub const DEFERRED: StatusCode = StatusCode::ACCEPTED;
/// One receipt.
pub const RECEIPT: u8 = b'.';

const SAMPLE_INTERVAL: Duration = Duration::from_millis(250);
/// More than pings amount to in one sample, and less than any full TCP segment.
pub(crate) const PROGRESS_BYTES: u64 = 256;

thread_local! {
    static REPORTS: Cell<u64> = const { Cell::new(0) };
}

/// Reports that the future which is being polled has made progress.
pub fn report() {
    REPORTS.set(REPORTS.get().wrapping_add(1));
}

/// Returns the result of `poll`, and whether it has reported progress.
pub fn observe<T>(poll: impl FnOnce() -> T) -> (T, bool) {
    let before = REPORTS.get();
    let polled = poll();
    (polled, REPORTS.get() != before)
}

/// Fails once `future` has reported no progress for `limit`.
pub fn timeout<F: Future>(limit: Duration, future: F) -> Timeout<F> {
    Timeout {
        future: Box::pin(future),
        limit,
        timer: None,
    }
}

/// The future of [`timeout`].
#[must_use]
pub struct Timeout<F> {
    future: Pin<Box<F>>,
    limit: Duration,
    timer: Option<Pin<Box<Sleep>>>,
}

/// The error of [`timeout`].
#[derive(Debug, Default, PartialEq, Eq, thiserror::Error)]
#[error("timed out waiting for a response")]
#[non_exhaustive]
pub struct Stalled;

impl<F: Future> Future for Timeout<F> {
    type Output = Result<F::Output, Stalled>;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let this = self.get_mut();
        match observe(|| this.future.as_mut().poll(context)) {
            (Poll::Ready(output), _) => return Poll::Ready(Ok(output)),
            (Poll::Pending, true) => this.timer = None,
            (Poll::Pending, false) => {}
        }
        let limit = this.limit;
        let timer = this.timer.get_or_insert_with(|| Box::pin(sleep(limit)));
        timer.as_mut().poll(context).map(|()| Err(Stalled))
    }
}

/// Samples a connection's count of received bytes. HTTP/2 frames are too coarse: one takes four seconds at 32 kbit/s.
#[derive(Debug)]
pub struct Sampler {
    timer: Pin<Box<Sleep>>,
    received_bytes: u64,
}

impl Sampler {
    /// Starts at the connection's current count.
    #[must_use]
    pub fn new(received_bytes: u64) -> Sampler {
        Sampler {
            timer: Box::pin(sleep(SAMPLE_INTERVAL)),
            received_bytes,
        }
    }

    /// Whether a sample has just ended in which data arrived. Always schedules a wake-up for the next sample.
    pub fn has_advanced(&mut self, context: &mut Context<'_>, received_bytes: u64) -> bool {
        let before = self.received_bytes;
        while self.timer.as_mut().poll(context).is_ready() {
            self.received_bytes = received_bytes;
            self.timer.as_mut().reset(Instant::now() + SAMPLE_INTERVAL);
        }
        self.received_bytes >= before + PROGRESS_BYTES
    }
}
