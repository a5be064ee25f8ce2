//! Ends a request whose connection has closed without a word to it.
//!
//! hyper hands a request to its connection through a queue. One that is put there in the instant in which the
//! connection ends stays in it, and would wait for its whole timeout.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll};
use std::time::Duration;

use hyper_util::client::legacy::connect::{CaptureConnection, Connected, Connection};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::error::ClientError;
use crate::network::Stream;
use crate::tls::Ended;

const LOOKED_AT_EVERY: Duration = Duration::from_millis(500);

/// A connection of a pool, whose requests can see that it is gone.
pub(crate) struct Pooled {
    stream: Stream,
    open: Arc<()>,
}

#[derive(Clone)]
struct Open(Weak<()>);

/// Answers once the request's connection has been gone for so long that hyper would have said so.
pub(crate) async fn stranded(connection: &CaptureConnection, server: &str) -> ClientError {
    let mut was_gone = false;
    loop {
        tokio::time::sleep(LOOKED_AT_EVERY).await;
        let mut known = http::Extensions::new();
        if let Some(connected) = &*connection.connection_metadata() {
            connected.get_extras(&mut known);
        }
        let is_gone = known.get().is_some_and(|Open(it)| it.strong_count() == 0);
        if was_gone && is_gone {
            let fault = known.get().and_then(Ended::fault);
            let cause = "connection closed".to_owned();
            return ClientError::connection_lost(server.to_owned(), fault, cause);
        }
        was_gone = is_gone;
    }
}

impl From<Stream> for Pooled {
    fn from(stream: Stream) -> Self {
        let open = Arc::default();
        Pooled { stream, open }
    }
}

impl Connection for Pooled {
    fn connected(&self) -> Connected {
        let open = Open(Arc::downgrade(&self.open));
        self.stream.connected().extra(open)
    }
}

impl AsyncRead for Pooled {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl AsyncWrite for Pooled {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(context, slices)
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

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use bytes::Bytes;
    use http_body_util::Empty;
    use hyper_util::client::legacy::Client;
    use hyper_util::client::legacy::connect::capture_connection;
    use hyper_util::rt::TokioExecutor;
    use tokio::net::TcpListener;
    use tokio::time::timeout;

    use super::*;
    use crate::dialer::{Connector, Dialer};
    use crate::tls::Protocols;

    /// The instant cannot be met on purpose. So the request hears nothing here because it is no longer polled.
    #[tokio::test]
    async fn a_request_ends_with_its_connection_and_not_before() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let server = format!("http://{}", listener.local_addr().unwrap());
        let pool = Client::builder(TokioExecutor::new()).build(Connector {
            dialer: Dialer::default(),
            protocols: Protocols::Http1,
            connect_timeout: Duration::from_secs(60),
        });
        let request = http::Request::get(&server).body(Empty::<Bytes>::new());
        let mut request = request.unwrap();
        let mut connection = capture_connection(&mut request);
        let mut sent = pool.request(request);
        tokio::select! {
            answer = &mut sent => panic!("{answer:?}"),
            _ = connection.wait_for_connection_metadata() => {}
        }

        let waited = timeout(3 * LOOKED_AT_EVERY, stranded(&connection, &server)).await;
        assert!(waited.is_err(), "the server is only slow");
        drop(listener);
        let ended = timeout(Duration::from_secs(60), stranded(&connection, &server)).await;
        assert!(matches!(ended, Ok(ClientError::Broken { .. })), "{ended:?}");
    }
}
