//! What a command answers, and its bytes in RESP2 and RESP3.

use std::borrow::Cow;
use std::fmt::Write as _;

use bytes::{BufMut as _, Bytes, BytesMut};

use super::numbers;

/// The version of RESP that a client has chosen.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Protocol {
    /// It has only arrays, texts and whole numbers.
    #[default]
    Resp2,
    /// After `HELLO 3`.
    Resp3,
}

/// One answer.
#[derive(Debug, Clone, PartialEq)]
pub enum Reply {
    /// No value.
    Nil,
    /// No array, which RESP2 tells from no value.
    NilArray,
    /// A word such as `OK`.
    Status(Cow<'static, str>),
    /// A code, and why.
    Error(Cow<'static, str>),
    /// A whole number.
    Integer(i64),
    /// Only scripts have them.
    Boolean(bool),
    /// A score.
    Double(f64),
    /// Any bytes.
    Bulk(Bytes),
    /// In order.
    Array(Vec<Reply>),
    /// In no order.
    Set(Vec<Reply>),
    /// Names and values by turns.
    Map(Vec<Reply>),
    /// The same where names may repeat or are in order. RESP3 has an array for each pair.
    Pairs(Vec<Reply>),
    /// A map for which RESP2 has an array for each pair.
    Keyed(Vec<Reply>),
    /// What a subscriber gets.
    Push(Vec<Reply>),
}

impl Reply {
    /// It is done.
    pub const OK: Reply = Reply::Status(Cow::Borrowed("OK"));

    /// An array of these.
    pub fn array<T: Into<Reply>>(items: impl IntoIterator<Item = T>) -> Reply {
        Reply::Array(items.into_iter().map(Into::into).collect())
    }

    /// Its bytes.
    #[must_use]
    pub fn encoded(&self, protocol: Protocol) -> Bytes {
        let mut out = BytesMut::new();
        self.encode(protocol, &mut out);
        out.freeze()
    }

    /// Appends them.
    pub fn encode(&self, protocol: Protocol, out: &mut BytesMut) {
        let items = |out: &mut BytesMut, sign, count, items: &[Reply]| {
            line(out, sign, count);
            items.iter().for_each(|item| item.encode(protocol, out));
        };
        match (self, protocol) {
            (Reply::Nil | Reply::NilArray, Protocol::Resp3) => out.put_slice(b"_\r\n"),
            (Reply::Nil, Protocol::Resp2) => out.put_slice(b"$-1\r\n"),
            (Reply::NilArray, Protocol::Resp2) => out.put_slice(b"*-1\r\n"),
            (Reply::Status(text), _) => one_line(out, b'+', text),
            (Reply::Error(text), _) => one_line(out, b'-', text),
            (Reply::Integer(number), _) => line(out, b':', number),
            (Reply::Boolean(is), Protocol::Resp2) => line(out, b':', u8::from(*is)),
            (Reply::Boolean(is), Protocol::Resp3) => line(out, b'#', if *is { 't' } else { 'f' }),
            (Reply::Double(score), Protocol::Resp2) => {
                bulk(out, numbers::score_text(*score).as_bytes());
            }
            (Reply::Double(score), Protocol::Resp3) => line(out, b',', numbers::score_text(*score)),
            (Reply::Bulk(bytes), _) => bulk(out, bytes),
            (Reply::Set(all), Protocol::Resp3) => items(out, b'~', all.len(), all),
            (Reply::Map(all) | Reply::Keyed(all), Protocol::Resp3) => {
                items(out, b'%', all.len() / 2, all);
            }
            (Reply::Push(all), Protocol::Resp3) => items(out, b'>', all.len(), all),
            (Reply::Pairs(all), Protocol::Resp3) | (Reply::Keyed(all), Protocol::Resp2) => {
                line(out, b'*', all.len() / 2);
                all.chunks(2).for_each(|pair| items(out, b'*', 2, pair));
            }
            (
                Reply::Array(all)
                | Reply::Set(all)
                | Reply::Map(all)
                | Reply::Pairs(all)
                | Reply::Push(all),
                _,
            ) => items(out, b'*', all.len(), all),
        }
    }
}

fn line(out: &mut BytesMut, sign: u8, text: impl std::fmt::Display) {
    out.put_u8(sign);
    write!(out, "{text}\r\n").expect("the buffer grows");
}

/// A line end in a client's own words would begin another answer.
fn one_line(out: &mut BytesMut, sign: u8, text: &str) {
    out.put_u8(sign);
    out.extend(text.bytes().map(|byte| byte.max(b' ')));
    out.put_slice(b"\r\n");
}

fn bulk(out: &mut BytesMut, bytes: &[u8]) {
    out.reserve(bytes.len() + 16);
    line(out, b'$', bytes.len());
    out.put_slice(bytes);
    out.put_slice(b"\r\n");
}

impl From<Bytes> for Reply {
    fn from(bytes: Bytes) -> Reply {
        Reply::Bulk(bytes)
    }
}

impl From<&'static str> for Reply {
    fn from(text: &'static str) -> Reply {
        Reply::Bulk(text.into())
    }
}

impl From<String> for Reply {
    fn from(text: String) -> Reply {
        Reply::Bulk(text.into())
    }
}

impl From<usize> for Reply {
    fn from(count: usize) -> Reply {
        Reply::Integer(count.try_into().unwrap_or(i64::MAX))
    }
}

impl From<bool> for Reply {
    fn from(is: bool) -> Reply {
        Reply::Integer(is.into())
    }
}

impl<T: Into<Reply>> From<Option<T>> for Reply {
    fn from(found: Option<T>) -> Reply {
        found.map_or(Reply::Nil, Into::into)
    }
}
