//! Messages between a node and its Lua worker. Both run the same executable, so the format can change freely.

use bytes::{Buf as _, BufMut as _, Bytes};
use prost::Message;

use atoll_core::types::mixed::Reply;

/// A job without runs only compiles its sources.
#[derive(Message)]
pub(crate) struct JobPb {
    #[prost(bytes = "bytes", repeated, tag = "1")]
    pub(crate) sources: Vec<Bytes>,
    #[prost(message, repeated, tag = "2")]
    pub(crate) runs: Vec<RunPb>,
    #[prost(bool, tag = "3")]
    pub(crate) is_resp3: bool,
}

#[derive(Message)]
pub(crate) struct RunPb {
    /// The index of the `EVAL` in its batch.
    #[prost(uint32, tag = "1")]
    pub(crate) position: u32,
    /// An index into the job's sources.
    #[prost(uint32, tag = "2")]
    pub(crate) source: u32,
    #[prost(bytes = "bytes", repeated, tag = "3")]
    pub(crate) keys: Vec<Bytes>,
    #[prost(bytes = "bytes", repeated, tag = "4")]
    pub(crate) values: Vec<Bytes>,
    #[prost(fixed64, tag = "5")]
    pub(crate) seed: u64,
}

/// One `redis.call` of the run at `position`.
#[derive(Message)]
pub(crate) struct CallPb {
    #[prost(uint32, tag = "1")]
    pub(crate) position: u32,
    #[prost(bytes = "bytes", repeated, tag = "2")]
    pub(crate) words: Vec<Bytes>,
}

#[derive(Message)]
pub(crate) struct OutputPb {
    /// One RESP reply for each run.
    #[prost(bytes = "bytes", repeated, tag = "1")]
    pub(crate) replies: Vec<Bytes>,
    #[prost(string, optional, tag = "2")]
    pub(crate) failure: Option<String>,
}

/// Appends a tag, a number, and any content whose length that number is. Unlike RESP, this preserves every variant.
pub(crate) fn encode_reply(reply: &Reply, out: &mut Vec<u8>) {
    fn head(out: &mut Vec<u8>, tag: u8, number: u64) {
        out.put_u8(tag);
        out.put_u64(number);
    }
    fn text(out: &mut Vec<u8>, tag: u8, bytes: &[u8]) {
        head(out, tag, bytes.len() as u64);
        out.put_slice(bytes);
    }
    fn items(out: &mut Vec<u8>, tag: u8, all: &[Reply]) {
        head(out, tag, all.len() as u64);
        all.iter().for_each(|item| encode_reply(item, out));
    }
    match reply {
        Reply::Nil => head(out, b'_', 0),
        Reply::NilArray => head(out, b'0', 0),
        Reply::Integer(number) => head(out, b':', number.cast_unsigned()),
        Reply::Boolean(is) => head(out, b'#', u64::from(*is)),
        Reply::Double(score) => head(out, b',', score.to_bits()),
        Reply::Status(status) => text(out, b'+', status.as_bytes()),
        Reply::Error(error) => text(out, b'-', error.as_bytes()),
        Reply::Bulk(bytes) => text(out, b'$', bytes),
        Reply::Array(all) => items(out, b'*', all),
        Reply::Set(all) => items(out, b'~', all),
        Reply::Map(all) => items(out, b'%', all),
        Reply::Pairs(all) => items(out, b'2', all),
        Reply::Keyed(all) => items(out, b'k', all),
        Reply::Push(all) => items(out, b'>', all),
    }
}

pub(crate) fn decode_reply(input: &mut Bytes) -> Option<Reply> {
    let (tag, number) = (input.try_get_u8().ok()?, input.try_get_u64().ok()?);
    let length = usize::try_from(number)
        .ok()
        .filter(|length| *length <= input.len());
    let text = |input: &mut Bytes| String::from_utf8(input.split_to(length?).into()).ok();
    let items = |input: &mut Bytes| {
        (0..number)
            .map(|_| decode_reply(input))
            .collect::<Option<Vec<_>>>()
    };
    Some(match tag {
        b'_' => Reply::Nil,
        b'0' => Reply::NilArray,
        b':' => Reply::Integer(number.cast_signed()),
        b'#' => Reply::Boolean(number != 0),
        b',' => Reply::Double(f64::from_bits(number)),
        b'+' => Reply::Status(text(input)?.into()),
        b'-' => Reply::Error(text(input)?.into()),
        b'$' => Reply::Bulk(input.split_to(length?)),
        b'*' => Reply::Array(items(input)?),
        b'~' => Reply::Set(items(input)?),
        b'%' => Reply::Map(items(input)?),
        b'2' => Reply::Pairs(items(input)?),
        b'k' => Reply::Keyed(items(input)?),
        b'>' => Reply::Push(items(input)?),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_kind_of_reply_is_preserved() {
        let reply = Reply::Array(vec![
            Reply::Set(vec![Reply::Nil, Reply::NilArray]),
            Reply::Map(vec![Reply::OK, Reply::Error("ERR no".into())]),
            Reply::Pairs(vec!["a\r\n".into(), Reply::Double(-0.5)]),
            Reply::Keyed(vec!["a".into(), Reply::Nil]),
            Reply::Push(vec![Reply::Integer(-1), Reply::Boolean(true)]),
        ]);
        let mut bytes = Vec::new();
        encode_reply(&reply, &mut bytes);
        assert_eq!(decode_reply(&mut Bytes::from(bytes)), Some(reply));
    }
}
