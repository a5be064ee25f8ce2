//! The progress of one request to a server that sends no receipts, such as a bucket.
//!
//! Only whole pieces count, so a server that trickles single bytes still times out.

use std::convert::Infallible;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use http_body::{Body, Frame, SizeHint};
use tokio::sync::watch;

/// The limit for hyper's buffers, which hide an upload's progress.
pub(super) const BUFFER_BYTES: usize = 64 << 10;
const PIECE_BYTES: usize = 16 << 10;

#[derive(Clone, Default)]
pub(super) struct Progress(watch::Sender<Transferred>);

#[derive(Default)]
struct Transferred {
    sent_bytes: usize,
    received_pieces: usize,
}

impl Progress {
    /// Records the length of the response so far.
    pub(super) fn received(&self, total_bytes: usize) {
        let pieces = total_bytes / PIECE_BYTES;
        self.0
            .send_if_modified(|done| std::mem::replace(&mut done.received_pieces, pieces) < pieces);
    }

    /// Ends once nothing has moved for `timeout`, and returns how long that was. A large upload gets twice the time, because its end
    /// drains from the buffers unobserved.
    pub(super) async fn stalled(&self, timeout: Duration) -> Duration {
        let mut changes = self.0.subscribe();
        loop {
            let is_large = changes.borrow_and_update().sent_bytes > BUFFER_BYTES;
            let limit = timeout.saturating_mul(if is_large { 2 } else { 1 });
            if tokio::time::timeout(limit, changes.changed())
                .await
                .is_err()
            {
                return limit;
            }
        }
    }
}

/// A request body that makes progress whenever the connection has room for another piece.
pub(super) struct Upload {
    rest: Bytes,
    progress: Progress,
}

impl Upload {
    pub(super) fn new(body: Bytes, progress: &Progress) -> Upload {
        Upload {
            rest: body,
            progress: progress.clone(),
        }
    }
}

impl Body for Upload {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        let length = self.rest.len().min(PIECE_BYTES);
        self.progress
            .0
            .send_modify(|done| done.sent_bytes += length);
        let piece = self.rest.split_to(length);
        Poll::Ready((length > 0).then(|| Ok(Frame::data(piece))))
    }

    fn is_end_stream(&self) -> bool {
        self.rest.is_empty()
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.rest.len() as u64)
    }
}

#[cfg(test)]
mod tests {
    use std::io;
    use std::sync::Arc;

    use tokio::io::{
        AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader, DuplexStream,
        duplex,
    };
    use tokio::time::sleep;

    use super::*;
    use crate::network::{Dial, Dialing, Duplex, Network};
    use crate::web::{Web, WebError, pool};

    const SECOND: Duration = Duration::from_secs(1);
    const BYTES: usize = 1_000_000;

    /// An in-memory server that reads at 32 kbit/s, and echoes this many bytes per second.
    struct SlowEcho(usize);

    impl Dial for SlowEcho {
        fn dial(&self, _: &str) -> Dialing {
            let (client, server) = duplex(256 << 10);
            tokio::spawn(echo(BufReader::new(server), self.0));
            Box::pin(async move { Ok(Box::new(client) as Box<dyn Duplex>) })
        }
    }

    async fn echo(mut stream: BufReader<DuplexStream>, rate: usize) -> io::Result<()> {
        let (mut head, mut body) = (String::new(), vec![0_u8; BYTES]);
        while stream.read_line(&mut head).await? > 2 {}
        for part in body.chunks_mut(4000) {
            sleep(SECOND).await;
            stream.read_exact(part).await?;
        }
        let head = format!("HTTP/1.1 200 OK\r\ncontent-length: {BYTES}\r\n\r\n");
        stream.write_all(head.as_bytes()).await?;
        for part in body.chunks(rate) {
            sleep(SECOND).await;
            stream.write_all(part).await?;
        }
        Ok(())
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_transfer_finishes_unless_it_trickles_or_has_a_total_deadline() {
        let body: Bytes = (0..=250_u8).cycle().take(BYTES).collect();
        for (extends_on_progress, rate, expected) in [
            (true, 4000, Ok(true)),
            (true, 1, Err(WebError::Late(120 * SECOND))),
            (false, 4000, Err(WebError::Late(60 * SECOND))),
        ] {
            let web = Web {
                plain: pool(Network::Other(Arc::new(SlowEcho(rate))).into()),
                extends_on_progress,
                ..Web::new(60 * SECOND, BYTES)
            };
            let request = http::Request::put("http://127.0.0.1/object").body(body.clone());
            let response = web.send(request.unwrap()).await;
            assert_eq!(response.map(|echoed| *echoed.body() == body), expected);
        }
    }
}
