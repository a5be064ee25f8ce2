//! A connection's bytes. It reads while answers wait: many clients send a whole pipeline before they read any.

use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::{Buf as _, BytesMut};
use futures_util::task::AtomicWaker;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt as _};
use tokio::time::timeout;
use tokio_util::io::poll_read_buf;

use crate::memory::UNCOUNTED_BYTES;
use crate::output::Output;
use crate::statistics::{Counter, Traffic};

/// A buffer that has grown beyond this is given back once it is empty.
pub(crate) const KEPT_BYTES: usize = 8 << 10;
/// Beyond so many bytes of answers, no further command runs.
const UNSENT_BYTES_MAX: usize = 32 << 20;
/// A client that takes none of those for so long is cut off.
const STALLED_AFTER: Duration = Duration::from_secs(30);
/// What a client still sends is read for so long, or the system would take the last answers back.
const LINGER: Duration = Duration::from_secs(1);
/// The same for a client that reads no reply until it has sent a large request.
const UPLOAD_LINGER: Duration = Duration::from_secs(10);

pub(crate) trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send> Stream for T {}

pub(crate) struct Socket {
    stream: Box<dyn Stream>,
    traffic: Arc<Traffic>,
    linger: Duration,
    pub(crate) input: BytesMut,
    pub(crate) output: Output,
    pub(crate) unsent: Arc<Unsent>,
    /// Whether output was discarded. Nothing may follow the gap.
    pub(crate) has_gap: bool,
}

/// Lets other tasks measure and evict the output that a client has not accepted.
#[derive(Default)]
pub(crate) struct Unsent {
    bytes: AtomicUsize,
    is_evicted: AtomicBool,
    sender: AtomicWaker,
}

impl Unsent {
    /// What was left after the last attempt to send.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes.load(Ordering::Relaxed)
    }

    /// From now on, the socket discards its output and fails instead of waiting for the client to read.
    pub(crate) fn evict(&self) {
        self.is_evicted.store(true, Ordering::Release);
        self.sender.wake();
    }

    pub(crate) fn is_evicted(&self) -> bool {
        self.is_evicted.load(Ordering::Acquire)
    }
}

impl Socket {
    pub(crate) fn new(stream: impl Stream + 'static, traffic: Arc<Traffic>) -> Socket {
        Socket {
            stream: Box::new(stream),
            traffic,
            linger: LINGER,
            input: BytesMut::new(),
            output: Output::default(),
            unsent: Arc::default(),
            has_gap: false,
        }
    }

    pub(crate) fn is_full(&self) -> bool {
        self.output.remaining() > UNSENT_BYTES_MAX
    }

    /// Frees a buffer that is mostly consumed, because the memory budget counts only its remaining bytes.
    pub(crate) fn release_consumed(&mut self) {
        for buffer in [&mut self.input, &mut self.output.tail] {
            // A growing buffer doubles, so it never has this much room.
            if buffer.try_reclaim(2 * (buffer.len() + UNCOUNTED_BYTES)) {
                *buffer = BytesMut::from(&buffer[..]);
            }
        }
    }

    /// Sends and reads, until bytes have come or a long answer has gone. It can be cancelled.
    pub(crate) async fn exchange(&mut self) -> io::Result<()> {
        let is_long = self.output.remaining() > KEPT_BYTES;
        shrink(&mut self.input);
        self.input.reserve(KEPT_BYTES / 2);
        poll_fn(|context| {
            if self.poll_send(context)?.is_ready() && is_long {
                return Poll::Ready(Ok(()));
            }
            poll_read_buf(Pin::new(&mut self.stream), context, &mut self.input)
                .map(|read| some_bytes(&self.traffic.input_bytes, read))
        })
        .await
    }

    /// Waits until no more than so many bytes are left to send.
    async fn send_down_to(&mut self, left: usize) -> io::Result<()> {
        while self.output.remaining() > left {
            timeout(STALLED_AFTER, poll_fn(|context| self.poll_write(context))).await??;
        }
        Ok(())
    }

    /// Sends what can go at once, and waits only while it is full.
    pub(crate) async fn send(&mut self) -> io::Result<()> {
        let _is_sent = poll_fn(|context| Poll::Ready(self.poll_send(context))).await?;
        self.send_down_to(UNSENT_BYTES_MAX).await
    }

    /// Makes [`Socket::close`] wait longer for the client to stop sending.
    pub(crate) fn expect_upload(&mut self) {
        self.linger = UPLOAD_LINGER;
    }

    pub(crate) async fn close(&mut self) {
        if self.send_down_to(0).await.is_ok() {
            self.unsent.bytes.store(0, Ordering::Relaxed);
            let lingering = async {
                self.stream.shutdown().await?;
                tokio::io::copy(&mut self.stream, &mut tokio::io::sink()).await
            };
            let _ = timeout(self.linger, lingering).await;
        }
    }

    fn poll_send(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        while self.output.has_remaining() || self.has_gap {
            ready!(self.poll_write(context))?;
        }
        self.unsent.bytes.store(0, Ordering::Relaxed);
        shrink(&mut self.output.tail);
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_write(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        if !self.has_gap {
            // For one buffer, `send` is cheaper than `writev`, which passes through the kernel's file layer.
            let stream = Pin::new(&mut self.stream);
            if let Poll::Ready(sent) = stream.poll_write(context, self.output.chunk())? {
                self.output.advance(sent);
                return Poll::Ready(some_bytes(&self.traffic.output_bytes, Ok(sent)));
            }
            self.unsent
                .bytes
                .store(self.output.remaining(), Ordering::Relaxed);
            self.unsent.sender.register(context.waker());
            if !self.unsent.is_evicted() {
                return Poll::Pending;
            }
        }
        (self.output, self.has_gap) = (Output::default(), true);
        Poll::Ready(Err(io::ErrorKind::ConnectionAborted.into()))
    }
}

fn some_bytes(counter: &Counter, passed: io::Result<usize>) -> io::Result<()> {
    let bytes = passed?;
    counter.add(bytes as u64);
    (bytes > 0)
        .then_some(())
        .ok_or_else(|| io::ErrorKind::UnexpectedEof.into())
}

fn shrink(buffer: &mut BytesMut) {
    if buffer.is_empty() && buffer.try_reclaim(KEPT_BYTES + 1) {
        *buffer = BytesMut::new();
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncReadExt as _;

    use super::*;

    #[tokio::test]
    async fn an_evicted_socket_frees_its_output_and_sends_nothing_after_the_gap() {
        let (stream, mut client) = tokio::io::duplex(1);
        let mut socket = Socket::new(stream, Arc::default());
        socket.output.tail.extend_from_slice(b"ab");
        socket.unsent.evict();
        assert!(socket.send().await.is_err());
        assert_eq!(socket.output.remaining(), 0);
        assert_eq!(client.read_u8().await.unwrap(), b'a');
        socket.output.tail.extend_from_slice(b"c");
        assert!(socket.send().await.is_err());
    }

    #[test]
    fn the_start_of_the_next_command_does_not_keep_a_large_buffer() {
        let mut socket = Socket::new(tokio::io::empty(), Arc::default());
        socket.input.resize(1 << 20, b'v');
        socket.input.extend_from_slice(b"*1");
        socket.input.advance(1 << 20);
        socket.release_consumed();
        assert_eq!(&socket.input[..], b"*1");
        assert!(!socket.input.try_reclaim(KEPT_BYTES));
    }
}
