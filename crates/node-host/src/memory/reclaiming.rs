//! Takes memory back from clients, by failing their connections.
//!
//! Every protocol already frees what it holds for a client that has left, so none needs another way to cancel its work.

use std::io;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, MutexGuard, PoisonError};
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_util::sync::{CancellationToken, WaitForCancellationFutureOwned};

use super::MemoryBudget;
use crate::when_woken::{WhenWoken, when_woken};

/// An accepted connection. After [`MemoryBudget::disconnect_clients`], it fails from its next wait on.
pub struct Reclaimable<S> {
    stream: S,
    /// `None` once it has fired.
    signal: Option<WhenWoken<WaitForCancellationFutureOwned>>,
    is_exempt: Option<Arc<AtomicBool>>,
}

impl MemoryBudget {
    /// Wraps a connection, which only one task at a time may use.
    pub fn reclaimable<S>(&self, stream: S) -> Reclaimable<S> {
        let token: CancellationToken = self.connections().child_token();
        Reclaimable {
            stream,
            signal: Some(when_woken(token.cancelled_owned())),
            is_exempt: None,
        }
    }

    /// Fails the connections that exist now, unless they are exempt.
    pub fn disconnect_clients(&self) {
        let token: CancellationToken = std::mem::take(&mut *self.connections());
        token.cancel();
    }

    fn connections(&self) -> MutexGuard<'_, CancellationToken> {
        let locked = self.0.connections.lock();
        locked.unwrap_or_else(PoisonError::into_inner)
    }
}

impl<S: Unpin> Reclaimable<S> {
    /// Exempts the connection once the flag is set.
    #[must_use]
    pub fn unless(mut self, is_exempt: Arc<AtomicBool>) -> Self {
        self.is_exempt = Some(is_exempt);
        self
    }

    /// After one failure nothing is sent, or a client would be told that its interrupted upload is invalid.
    fn poll_stream<T>(
        &mut self,
        context: &mut Context<'_>,
        poll: impl FnOnce(Pin<&mut S>, &mut Context<'_>) -> Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        if let Some(signal) = &mut self.signal {
            let polled = poll(Pin::new(&mut self.stream), context);
            let is_exempt: Option<&AtomicBool> = self.is_exempt.as_deref();
            if polled.is_ready() || is_exempt.is_some_and(|flag| flag.load(Ordering::Relaxed)) {
                return polled;
            }
            ready!(Pin::new(signal).poll(context));
        }
        self.signal = None;
        Poll::Ready(Err(io::ErrorKind::ConnectionAborted.into()))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Reclaimable<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.poll_stream(context, |stream, context| stream.poll_read(context, buffer))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Reclaimable<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_stream(context, |stream, context| {
            stream.poll_write(context, buffer)
        })
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffers: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.poll_stream(context, |stream, context| {
            stream.poll_write_vectored(context, buffers)
        })
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll_stream(context, S::poll_flush)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll_stream(context, S::poll_shutdown)
    }
}
