//! Connections between regions: counts their bytes below TLS, and tells a slow connection from a dead one.
//!
//! A ping waits behind all data in the socket buffers. So a connection is dead only if a ping is overdue *and* no bytes arrive.

use std::fmt::Debug;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use hyper::rt::{Sleep, Timer};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, sleep_until};

use crate::network::Stream;

/// Shorter than any ping timeout, which is how [`PingTimer`] tells the two apart.
pub(crate) const PING_INTERVAL: Duration = Duration::from_millis(1_500);
const SILENCE_MAX: Duration = Duration::from_secs(4);

/// What a node knows and records about the network path to another region.
pub trait WideAreaPath: Debug + Send + Sync {
    /// Bytes were written to a socket.
    fn sent(&self, bytes: u64);
    /// Bytes were read from a socket.
    fn received(&self, bytes: u64);
    /// How much longer than usual a response may take because of queues on the path.
    fn allowance(&self) -> Duration;
}

/// The signs of life of one connection and its replacements.
#[derive(Debug)]
pub(crate) struct Liveness {
    pub(crate) path: Arc<dyn WideAreaPath>,
    signs: Mutex<Signs>,
}

#[derive(Debug, Default)]
pub(crate) struct Signs {
    read_at: Option<Instant>,
    pub(crate) received_bytes: u64,
    /// Calls are numbered from 1.
    pub(crate) last_started: u64,
    pub(crate) last_responded: u64,
}

impl Liveness {
    pub(crate) fn new(path: Arc<dyn WideAreaPath>) -> Arc<Liveness> {
        let signs = Mutex::default();
        Arc::new(Liveness { path, signs })
    }

    pub(crate) fn signs(&self) -> MutexGuard<'_, Signs> {
        self.signs.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Ends once `deadline` has passed and nothing has arrived for `silence`.
    pub(crate) async fn expired(self: Arc<Self>, deadline: Instant, silence: Duration) {
        loop {
            let read_at = self.signs().read_at;
            let until = read_at.map_or(deadline, |at| deadline.max(at + silence));
            let until = until + self.path.allowance();
            if until <= Instant::now() {
                return;
            }
            sleep_until(until).await;
        }
    }
}

/// hyper's keep-alive timer, with a ping timeout that waits while bytes arrive.
pub(crate) struct PingTimer(pub(crate) Arc<Liveness>);

impl Timer for PingTimer {
    fn sleep(&self, duration: Duration) -> Pin<Box<dyn Sleep>> {
        self.sleep_until(self.now() + duration)
    }

    fn sleep_until(&self, deadline: std::time::Instant) -> Pin<Box<dyn Sleep>> {
        let deadline = Instant::from_std(deadline);
        if deadline <= Instant::now() + PING_INTERVAL {
            return Box::pin(PingSleep(Box::pin(sleep_until(deadline))));
        }
        let expired = Arc::clone(&self.0).expired(deadline, SILENCE_MAX);
        Box::pin(PingSleep(Box::pin(expired)))
    }

    fn now(&self) -> std::time::Instant {
        Instant::now().into_std()
    }
}

struct PingSleep<F>(Pin<Box<F>>);

impl<F: Future<Output = ()> + Send + Sync> Sleep for PingSleep<F> {}

impl<F: Future<Output = ()>> Future for PingSleep<F> {
    type Output = ();

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        self.get_mut().0.as_mut().poll(context)
    }
}

/// A socket whose bytes are counted.
pub(crate) struct Metered {
    pub(crate) stream: Stream,
    pub(crate) liveness: Arc<Liveness>,
}

impl AsyncRead for Metered {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        ready!(Pin::new(&mut self.stream).poll_read(context, buffer))?;
        let bytes = (buffer.filled().len() - before) as u64;
        if bytes > 0 {
            self.liveness.path.received(bytes);
            let mut signs = self.liveness.signs();
            signs.read_at = Some(Instant::now());
            signs.received_bytes += bytes;
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Metered {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = ready!(Pin::new(&mut self.stream).poll_write(context, bytes))?;
        self.liveness.path.sent(written as u64);
        Poll::Ready(Ok(written))
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = ready!(Pin::new(&mut self.stream).poll_write_vectored(context, slices))?;
        self.liveness.path.sent(written as u64);
        Poll::Ready(Ok(written))
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}
