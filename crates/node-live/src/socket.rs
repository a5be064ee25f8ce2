//! One WebSocket: its frames, how long it may be silent, how much it may hold, and its end.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use futures_util::{SinkExt as _, StreamExt as _};
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt as _, ReadBuf};
use tokio::time::{Instant, interval_at, timeout};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::protocol::frame::Frame;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{Data, OpCode};
use tokio_tungstenite::tungstenite::protocol::{Role, WebSocketConfig};
use tokio_tungstenite::tungstenite::{Error, Message};

use super::close::{Close, Code};
use super::conversation::Conversation;
use atoll_node_data::memory::{Pool, Reservation};
use atoll_node_data::yjs::TEXT_BYTES_MAX;
use atoll_node_http::{Http, UNCOUNTED_BYTES};

/// With the name of its text.
const MESSAGE_BYTES_MAX: usize = TEXT_BYTES_MAX + (4 << 10);
/// Buffers never shrink, so a long message goes in fragments.
const BUFFER_BYTES: usize = 4 << 10;
const FRAGMENT_BYTES: usize = 8 << 10;
/// With the mask that clients send.
const PING_HEADER_BYTES: usize = 6;
const TICK: Duration = Duration::from_secs(4);
/// Clients give up after 30 s of silence.
const SPEAKS_AFTER: Duration = Duration::from_secs(16);
/// To say the first word, and to take one fragment.
const PATIENCE: Duration = Duration::from_secs(20);
/// Then it has not answered two pings, or sends a message without an end.
const SILENCE_MAX: Duration = Duration::from_secs(60);
const CLOSED_WITHIN: Duration = Duration::from_secs(1);

pub(super) struct Socket {
    stream: WebSocketStream<Counted>,
}

/// How a connection ends; `None` when the client has ended it.
type End = Option<Close>;

impl Socket {
    pub(super) async fn new(http: Http, upgraded: Upgraded) -> Socket {
        let config = WebSocketConfig::default()
            .read_buffer_size(BUFFER_BYTES)
            .write_buffer_size(BUFFER_BYTES)
            .max_message_size(Some(MESSAGE_BYTES_MAX))
            .max_frame_size(Some(MESSAGE_BYTES_MAX));
        let counted = Counted {
            io: TokioIo::new(upgraded),
            http,
            is_known: false,
            unfinished: 0,
            share: None,
            heard_at: Instant::now(),
        };
        Socket {
            stream: WebSocketStream::from_raw_socket(counted, Role::Server, Some(config)).await,
        }
    }

    /// Carries a conversation until it ends.
    pub(super) async fn converse(&mut self, mut conversation: Conversation) -> Result<(), End> {
        let mut spoke_at = Instant::now();
        let (mut ticks, mut used_at) = (interval_at(spoke_at + TICK, TICK), spoke_at);
        loop {
            if !conversation.replies.is_empty() {
                self.send(&mut conversation).await?;
                spoke_at = Instant::now();
            }
            self.stream.get_mut().is_known = conversation.is_known();
            tokio::select! {
                Ok(()) = conversation.user_changes.changed() => conversation.check_rights()?,
                Some((session, told)) = conversation.waiting.next() => conversation.tell(session, told)?,
                // A client that does not read is not read either.
                message = self.stream.next(), if conversation.waiting.is_empty() => {
                    if let Some(Ok(Message::Ping(payload) | Message::Pong(payload))) = &message {
                        self.stream.get_mut().hear_ping(payload.len());
                    }
                    let Some(message) = binary(message)? else {
                        continue;
                    };
                    conversation.upload = self.stream.get_mut().finish_message();
                    conversation.hear(&message).await?;
                    conversation.upload = None;
                }
                now = ticks.tick() => {
                    if self.stream.get_ref().http.data().is_detached() {
                        return Err(Some(Code::Restart.because("this node has a stalled disk or no Raft quorum")));
                    }
                    // Tokens expire.
                    conversation.check_rights()?;
                    if conversation.has_texts() && conversation.has_spoken {
                        used_at = now;
                    } else if let Some(refusal) = conversation.refusal.take() {
                        return Err(Some(refusal));
                    }
                    let silence = now.duration_since(self.stream.get_ref().heard_at);
                    if now.duration_since(used_at) >= PATIENCE || silence >= SILENCE_MAX {
                        return Err(Some(Code::Silent.because("idle timeout: the client sent no message for any text")));
                    }
                    if silence >= SPEAKS_AFTER {
                        in_time(self.stream.send(Message::Ping(Bytes::new()))).await?;
                    }
                    if now.duration_since(spoke_at) >= SPEAKS_AFTER {
                        conversation.say_nothing();
                    }
                }
            }
        }
    }

    async fn send(&mut self, conversation: &mut Conversation) -> Result<(), End> {
        for mut reply in conversation.replies.drain(..) {
            let share = (reply.len() > UNCOUNTED_BYTES)
                .then(|| self.stream.get_ref().http.body_share(reply.len()));
            let (_share, mut kind) = (share.transpose().map_err(Close::from)?, Data::Binary);
            while !reply.is_empty() {
                let fragment = reply.split_to(reply.len().min(FRAGMENT_BYTES));
                let frame = Frame::message(fragment, OpCode::Data(kind), reply.is_empty());
                in_time(self.stream.feed(Message::Frame(frame))).await?;
                kind = Data::Continue;
            }
        }
        in_time(self.stream.flush()).await
    }

    /// Says why, and reads what still comes: otherwise the system would take the reason back.
    pub(super) async fn close(mut self, end: End) {
        let closing = async {
            match end {
                Some(close) => {
                    tracing::debug!(
                        code = close.code as u16,
                        reason = close.reason,
                        "WebSocket closed"
                    );
                    self.stream
                        .send(Message::Close(Some(close.frame())))
                        .await
                        .ok()?;
                }
                None => drop(self.stream.flush().await),
            }
            let io = &mut self.stream.get_mut().io;
            io.shutdown().await.ok()?;
            tokio::io::copy(io, &mut tokio::io::sink()).await.ok()
        };
        let _ = timeout(CLOSED_WITHIN, closing).await;
    }
}

/// `None` for a frame that says nothing.
fn binary(message: Option<Result<Message, Error>>) -> Result<Option<Bytes>, End> {
    Err(match message {
        Some(Ok(Message::Binary(message))) => return Ok(Some(message)),
        Some(Ok(Message::Ping(_) | Message::Pong(_) | Message::Frame(_))) => return Ok(None),
        Some(Ok(Message::Text(_)) | Err(Error::Utf8(_))) => {
            Some(Code::NotBinary.because("Yjs messages must be binary"))
        }
        Some(Err(Error::Capacity(_))) => {
            Some(Code::TooLarge.because("the message exceeds the 16 MiB limit"))
        }
        Some(Err(Error::Protocol(error))) => Some(Code::NoWebSocket.because(error.to_string())),
        Some(Err(Error::Io(error))) if error.kind() == io::ErrorKind::OutOfMemory => Some(
            Code::Busy.because("the node's memory limit for large messages is reached; reconnect"),
        ),
        Some(Err(Error::Io(error))) if error.kind() == io::ErrorKind::PermissionDenied => Some(
            Code::Unauthorized.because("authenticate with a token before sending a large message"),
        ),
        Some(Ok(Message::Close(_)) | Err(_)) | None => None,
    })
}

async fn in_time(sending: impl Future<Output = Result<(), Error>>) -> Result<(), End> {
    match timeout(PATIENCE, sending).await {
        Ok(sent) => sent.map_err(|_| None),
        Err(_) => Err(Some(
            Code::Busy.because("the client is not reading its messages"),
        )),
    }
}

/// A connection whose unfinished message is counted against the node's memory.
struct Counted {
    io: TokioIo<Upgraded>,
    http: Http,
    /// Whether its client has signed in, or need not.
    is_known: bool,
    unfinished: usize,
    share: Option<Reservation>,
    /// When a message or a pong last came, or [`UNCOUNTED_BYTES`] of a long message.
    heard_at: Instant,
}

impl Counted {
    /// It may come between the fragments of a message, which stays counted, and has to go on.
    fn hear_ping(&mut self, payload: usize) {
        self.unfinished = self.unfinished.saturating_sub(PING_HEADER_BYTES + payload);
        if self.share.is_none() {
            self.heard_at = Instant::now();
        }
    }

    fn finish_message(&mut self) -> Option<Reservation> {
        (self.unfinished, self.heard_at) = (0, Instant::now());
        self.share.take()
    }
}

impl AsyncRead for Counted {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buf.filled().len();
        ready!(Pin::new(&mut self.io).poll_read(cx, buf))?;
        self.unfinished += buf.filled().len() - before;
        if self.unfinished > UNCOUNTED_BYTES {
            if !self.is_known {
                return Poll::Ready(Err(io::ErrorKind::PermissionDenied.into()));
            }
            let share = self.share.take();
            let mut share = share.unwrap_or_else(|| self.http.data().memory().empty(Pool::Clients));
            share
                .resize_or_reject(share.bytes() + self.unfinished)
                .map_err(|_| io::ErrorKind::OutOfMemory)?;
            self.share = Some(share);
            (self.unfinished, self.heard_at) = (0, Instant::now());
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Counted {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(cx)
    }
}
