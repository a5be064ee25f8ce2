//! Lets a query of `/couch` have bare quotes, as in `?key="a"`. CouchDB's manual writes them so, and hyper refuses them.
//!
//! They are escaped in the stream, which needs to know where each request of HTTP/1 begins. At anything but plain heads and bodies of
//! a stated length it gives up, and leaves the rest of the connection as it is.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{Buf as _, Bytes};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// Of each line. It is enough to tell a header's name, a length, and the beginning of a path.
const KEPT_BYTES: usize = 40;

pub(crate) struct Escaping<S> {
    stream: S,
    requests: Requests,
    /// Read and escaped, and not handed on yet.
    pending: Bytes,
}

#[derive(Default)]
struct Requests {
    place: Place,
    line: Vec<u8>,
    length: Option<u64>,
}

#[derive(Default, Clone, Copy, PartialEq, Eq)]
enum Place {
    #[default]
    FirstLine,
    Header,
    /// So many bytes of it are left.
    Body(u64),
    Unknown,
}

impl<S> Escaping<S> {
    pub(crate) fn new(stream: S) -> Self {
        Escaping {
            stream,
            requests: Requests::default(),
            pending: Bytes::new(),
        }
    }
}

impl Requests {
    /// Follows the next bytes. Answers with what replaces them, if they have quotes to escape.
    fn pass(&mut self, bytes: &[u8]) -> Option<Vec<u8>> {
        let (mut at, mut copied, mut escaped) = (0, 0, Vec::new());
        while at < bytes.len() && self.place != Place::Unknown {
            let rest = &bytes[at..];
            if let Place::Body(left) = self.place {
                let taken = usize::try_from(left).map_or(rest.len(), |left| left.min(rest.len()));
                self.place = body(left - taken as u64);
                at += taken;
                continue;
            }
            let end = rest.iter().position(|byte| *byte == b'\n');
            let part = &rest[..end.unwrap_or(rest.len())];
            let room = KEPT_BYTES - self.line.len();
            self.line.extend_from_slice(&part[..part.len().min(room)]);
            if self.place == Place::FirstLine && part.contains(&b'"') && self.is_for_couch() {
                for quote in (at..at + part.len()).filter(|n| bytes[*n] == b'"') {
                    escaped.extend_from_slice(&bytes[copied..quote]);
                    escaped.extend_from_slice(b"%22");
                    copied = quote + 1;
                }
            }
            at += part.len() + 1;
            if end.is_some() {
                self.place = self.after_line();
                self.line.clear();
            }
        }
        (copied > 0).then(|| [&escaped, &bytes[copied..]].concat())
    }

    fn is_for_couch(&self) -> bool {
        let path = self.line.split(|byte| *byte == b' ').nth(1);
        path.is_some_and(|path| path.starts_with(b"/couch/"))
    }

    fn after_line(&mut self) -> Place {
        let line = &self.line[..];
        let begins = |name: &[u8]| {
            line.get(..name.len())
                .is_some_and(|start| start.eq_ignore_ascii_case(name))
        };
        const LENGTH: &[u8] = b"content-length:";
        match self.place {
            Place::FirstLine if matches!(line, b"" | b"\r") => Place::FirstLine,
            Place::FirstLine if begins(b"PRI ") || begins(b"CONNECT ") => Place::Unknown,
            Place::FirstLine => Place::Header,
            _ if matches!(line, b"" | b"\r") => body(self.length.take().unwrap_or(0)),
            _ if begins(b"transfer-encoding") || begins(b"upgrade:") => Place::Unknown,
            _ if begins(LENGTH) => {
                let is_clear = self.length.is_none() && line.len() < KEPT_BYTES;
                let digits = str::from_utf8(&line[LENGTH.len()..]).ok();
                self.length = digits.and_then(|digits| digits.trim().parse().ok());
                match is_clear && self.length.is_some() {
                    true => Place::Header,
                    false => Place::Unknown,
                }
            }
            _ => Place::Header,
        }
    }
}

fn body(left: u64) -> Place {
    match left {
        0 => Place::FirstLine,
        left => Place::Body(left),
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Escaping<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.pending.is_empty() {
            let before = buf.filled().len();
            ready!(Pin::new(&mut self.stream).poll_read(cx, buf))?;
            let Some(escaped) = self.requests.pass(&buf.filled()[before..]) else {
                return Poll::Ready(Ok(()));
            };
            self.pending = escaped.into();
            buf.set_filled(before);
        }
        let taken = self.pending.len().min(buf.remaining());
        buf.put_slice(&self.pending[..taken]);
        self.pending.advance(taken);
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Escaping<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, buf)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, bufs)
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

    const BARE: &str = "GET /couch/c/d?key=\"a\" HTTP/1.1\r\nIf-Match: \"1\"\r\n\r\n";
    const ESCAPED: &str = "GET /couch/c/d?key=%22a%22 HTTP/1.1\r\nIf-Match: \"1\"\r\n\r\n";

    fn check(sent: &str, expected: &str) {
        for size in 1..=sent.len() {
            let mut requests = Requests::default();
            let passed = |part: &[u8]| requests.pass(part).unwrap_or(part.into());
            let all = Vec::from_iter(sent.as_bytes().chunks(size).flat_map(passed));
            assert_eq!(String::from_utf8(all).unwrap(), expected, "by {size}");
        }
    }

    #[test]
    fn a_body_that_looks_like_a_request_stays_as_it_is() {
        let put = format!(
            "PUT /v1/\"k HTTP/1.1\r\nContent-LENGTH: {}\r\n\r\n{BARE}",
            BARE.len()
        );
        check(
            &format!("{BARE}{put}\r\n{BARE}"),
            &format!("{ESCAPED}{put}\r\n{ESCAPED}"),
        );
    }

    #[test]
    fn nothing_is_changed_behind_a_body_of_unknown_length() {
        let padded = format!("Content-Length: {:040}", BARE.len());
        for header in ["Transfer-Encoding: chunked", "Upgrade: websocket", &padded] {
            let sent = format!("PUT /couch/c/d HTTP/1.1\r\n{header}\r\n\r\n{BARE}{BARE}");
            check(&sent, &sent);
        }
    }
}
