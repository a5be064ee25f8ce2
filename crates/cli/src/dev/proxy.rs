//! A TCP proxy that passes everything on a while later, in order and optionally at a limited rate.
//!
//! Each direction of a connection is a queue of chunks with the time at which they are due. The queue is
//! bounded: a reader that is slower than the writer slows the writer down, as the network would.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::mpsc;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::{Instant, sleep_until};

use super::rate::Throttle;

const CHUNK_BYTES: usize = 64 << 10;
/// Chunks on their way in one direction: 64 MiB when they are full.
const CHUNKS_MAX: usize = 1024;
const BACKLOG: u32 = 1024;
/// Connections that share a throttle take turns of this length.
const TURN: Duration = Duration::from_millis(20);
/// The traffic that a throttled socket buffers. Loopback's default buffers hold minutes of a slow link.
const BUFFERED: Duration = Duration::from_millis(100);

/// The rate limits towards the server and towards the client.
#[derive(Clone, Debug, Default)]
pub(crate) struct Throttles {
    pub(crate) requests: Option<Arc<Throttle>>,
    pub(crate) responses: Option<Arc<Throttle>>,
}

/// A running proxy; it ends, with all its connections, when it is dropped.
#[derive(Debug)]
pub(crate) struct Proxy {
    address: SocketAddr,
    accepting: JoinHandle<()>,
}

impl Proxy {
    /// Listens at `listen` and passes connections on to `to`, `delay` later each way.
    pub(crate) fn start(listen: SocketAddr, to: SocketAddr, delay: Duration) -> io::Result<Self> {
        Self::throttled(listen, to, delay, Throttles::default())
    }

    /// Like [`Self::start`], with rate limits.
    pub(crate) fn throttled(
        listen: SocketAddr,
        to: SocketAddr,
        delay: Duration,
        throttles: Throttles,
    ) -> io::Result<Self> {
        let socket = socket(listen, throttles.requests.as_deref())?;
        socket.set_reuseaddr(true)?;
        socket.bind(listen)?;
        let listener = socket.listen(BACKLOG)?;
        let address = listener.local_addr()?;
        let accepting = tokio::spawn(accept(listener, to, delay, throttles));
        Ok(Proxy { address, accepting })
    }

    /// Where it listens.
    pub(crate) fn address(&self) -> SocketAddr {
        self.address
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.accepting.abort();
    }
}

/// `incoming` limits the bytes that are read from the socket.
fn socket(address: SocketAddr, incoming: Option<&Throttle>) -> io::Result<TcpSocket> {
    let socket = match address {
        SocketAddr::V4(_) => TcpSocket::new_v4()?,
        SocketAddr::V6(_) => TcpSocket::new_v6()?,
    };
    if let Some(throttle) = incoming {
        socket.set_recv_buffer_size(throttle.bytes_in(BUFFERED).clamp(4 << 10, 1 << 20))?;
    }
    Ok(socket)
}

/// Owns the connections: they end with this task.
async fn accept(listener: TcpListener, to: SocketAddr, delay: Duration, throttles: Throttles) {
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            accepted = listener.accept() => match accepted {
                Ok((near, _)) => {
                    connections.spawn(connect(near, to, delay, throttles.clone()));
                }
                // Out of file descriptors, most likely: others may end meanwhile.
                Err(_) => tokio::time::sleep(Duration::from_millis(50)).await,
            },
            Some(_) = connections.join_next() => {}
        }
    }
}

async fn connect(
    near: TcpStream,
    to: SocketAddr,
    delay: Duration,
    throttles: Throttles,
) -> io::Result<()> {
    let far = socket(to, throttles.responses.as_deref())?
        .connect(to)
        .await?;
    near.set_nodelay(true)?;
    far.set_nodelay(true)?;
    let (near_read, near_write) = near.into_split();
    let (far_read, far_write) = far.into_split();
    tokio::try_join!(
        pass(near_read, far_write, delay, throttles.requests.as_deref()),
        pass(far_read, near_write, delay, throttles.responses.as_deref())
    )?;
    Ok(())
}

async fn pass(
    from: OwnedReadHalf,
    to: OwnedWriteHalf,
    delay: Duration,
    throttle: Option<&Throttle>,
) -> io::Result<()> {
    let (sender, receiver) = mpsc::channel(CHUNKS_MAX);
    tokio::try_join!(take(from, sender, delay, throttle), give(to, receiver))?;
    Ok(())
}

async fn take(
    mut from: OwnedReadHalf,
    chunks: mpsc::Sender<(Instant, Bytes)>,
    delay: Duration,
    throttle: Option<&Throttle>,
) -> io::Result<()> {
    let turn_bytes = throttle.map_or(u32::MAX, |throttle| throttle.bytes_in(TURN));
    let mut buffer = BytesMut::new();
    loop {
        buffer.reserve(CHUNK_BYTES);
        let mut turn = (&mut from).take(u64::from(turn_bytes));
        if turn.read_buf(&mut buffer).await? == 0 {
            return Ok(());
        }
        let now = Instant::now();
        let sent = throttle.map_or(now, |throttle| throttle.reserve(now, buffer.len()));
        let chunk = (sent + delay, buffer.split().freeze());
        if chunks.send(chunk).await.is_err() {
            return Ok(());
        }
        // Reading one turn ahead keeps the link busy although timers fire late.
        if sent > now + TURN {
            sleep_until(sent - TURN).await;
        }
    }
}

/// Ends the direction when the last chunk is through: a half-closed connection stays half-closed.
async fn give(
    mut to: OwnedWriteHalf,
    mut chunks: mpsc::Receiver<(Instant, Bytes)>,
) -> io::Result<()> {
    while let Some((due, chunk)) = chunks.recv().await {
        sleep_until(due).await;
        to.write_all(&chunk).await?;
    }
    to.shutdown().await
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use std::net::Ipv4Addr;

    use super::*;

    const ANY: (Ipv4Addr, u16) = (Ipv4Addr::LOCALHOST, 0);

    /// A server that sends back all it gets, once the sender has finished.
    async fn echo_at_the_end() -> SocketAddr {
        let listener = TcpListener::bind(ANY).await.unwrap();
        let address = listener.local_addr().unwrap();
        tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut bytes = Vec::new();
            stream.read_to_end(&mut bytes).await.unwrap();
            stream.write_all(&bytes).await.unwrap();
        });
        address
    }

    #[tokio::test]
    async fn bytes_arrive_in_order_and_late_but_not_slowly() {
        let delay = Duration::from_millis(100);
        let to = echo_at_the_end().await;
        let proxy = Proxy::start(ANY.into(), to, delay).unwrap();
        let sent: Vec<u8> = (0..8_u32 << 20).map(|i| (i / 7 % 251) as u8).collect();
        let started = Instant::now();
        let (mut read, mut write) = TcpStream::connect(proxy.address())
            .await
            .unwrap()
            .into_split();
        let writing = async {
            write.write_all(&sent).await.unwrap();
            write.shutdown().await.unwrap();
        };
        let mut received = Vec::new();
        let reading = read.read_to_end(&mut received);
        let ((), read) = tokio::join!(writing, reading);
        read.unwrap();
        assert!(received == sent);
        let taken = started.elapsed();
        assert!(taken >= 2 * delay, "{taken:?}");
        assert!(taken < Duration::from_secs(20), "{taken:?}");
    }

    #[tokio::test]
    async fn both_directions_wait_for_their_throttles() {
        let rate = std::num::NonZeroU64::new(500_000).unwrap();
        let throttles = Throttles {
            requests: Some(Arc::new(Throttle::new(rate))),
            responses: Some(Arc::new(Throttle::new(rate))),
        };
        let to = echo_at_the_end().await;
        let proxy = Proxy::throttled(ANY.into(), to, Duration::ZERO, throttles).unwrap();
        let sent: Vec<u8> = (0..=250_u8).cycle().take(51_000).collect();
        let started = Instant::now();
        let mut stream = TcpStream::connect(proxy.address()).await.unwrap();
        stream.write_all(&sent).await.unwrap();
        stream.shutdown().await.unwrap();
        let mut received = Vec::new();
        stream.read_to_end(&mut received).await.unwrap();
        assert!(received == sent);
        // A lower bound, which a slow machine cannot break.
        assert!(started.elapsed() >= Duration::from_millis(200));
    }

    #[tokio::test]
    async fn connections_end_with_the_proxy() {
        let listener = TcpListener::bind(ANY).await.unwrap();
        let to = listener.local_addr().unwrap();
        let proxy = Proxy::start(ANY.into(), to, Duration::ZERO).unwrap();
        let mut near = TcpStream::connect(proxy.address()).await.unwrap();
        let (_far, _) = listener.accept().await.unwrap();
        drop(proxy);
        let mut byte = [0];
        let ended = near.read(&mut byte).await;
        assert!(matches!(ended, Ok(0) | Err(_)), "{ended:?}");
    }
}
