//! The response to a request for chunks.
//!
//! A source that knows pipelining responds with [`STREAM`]: sealed chunks in order, each compressed and preceded by its length.
//! The stream may end after any chunk. Version 0.3.0 responds with 200 and one sealed chunk.

use std::io::{self, Read as _};

use bytes::{Bytes, BytesMut};
use http::StatusCode;
use tokio_util::codec::{Decoder as _, Encoder as _, LengthDelimitedCodec};

use atoll_client::{Transfer, progress};
use atoll_node_host::surroundings::Work;
use atoll_node_raft::network::MESSAGE_BYTES_MAX;
use atoll_store::copy::{self, Chunk};
use atoll_store::engine::HUGE_VALUE_BYTES;

use super::ANSWER_WITHIN;

pub(crate) const STREAM: StatusCode = StatusCode::PARTIAL_CONTENT;
const ZSTD_LEVEL: i32 = 1;

/// Reads the chunks of one response.
pub(crate) struct Chunks {
    transfer: Transfer,
    codec: LengthDelimitedCodec,
    received: BytesMut,
    has_ended: bool,
}

impl Chunks {
    pub(super) fn new(transfer: Transfer) -> Chunks {
        Chunks {
            transfer,
            codec: codec(),
            received: BytesMut::new(),
            has_ended: false,
        }
    }

    pub(crate) fn is_stream(&self) -> bool {
        self.transfer.status() == STREAM
    }

    /// Cancel-safe. Even a short frame can expand to many megabytes, so every chunk is decoded through `work`.
    pub(crate) async fn next(&mut self, work: Work) -> io::Result<Option<Chunk>> {
        while !self.has_ended {
            if self.is_stream()
                && let Some(frame) = self.codec.decode(&mut self.received)?
            {
                if frame.len() > HUGE_VALUE_BYTES {
                    // The rest would keep the frame's buffer.
                    self.received = BytesMut::from(&self.received[..]);
                }
                return work
                    .run_here(|| unseal(&decompress(&frame).map_err(corrupt)?))
                    .map(Some);
            }
            if self.received.len() > MESSAGE_BYTES_MAX {
                return Err(io::Error::other("the response is too long"));
            }
            let part = progress::timeout(ANSWER_WITHIN, self.transfer.next()).await;
            match part.map_err(io::Error::other)? {
                Some(part) => self
                    .received
                    .extend_from_slice(&part.map_err(io::Error::other)?),
                None => self.has_ended = true,
            }
        }
        if self.is_stream() || self.received.is_empty() {
            return Ok(None);
        }
        let sealed = self.received.split().freeze();
        work.run_here(|| unseal(&sealed)).map(Some)
    }
}

/// A sealed chunk as part of a stream.
pub(crate) fn frame(sealed: &[u8]) -> io::Result<Bytes> {
    let compressed = Bytes::from(zstd::bulk::compress(sealed, ZSTD_LEVEL)?);
    let mut frame = BytesMut::new();
    codec().encode(compressed, &mut frame)?;
    Ok(frame.freeze())
}

fn codec() -> LengthDelimitedCodec {
    let mut codec = LengthDelimitedCodec::new();
    codec.set_max_frame_length(MESSAGE_BYTES_MAX);
    codec
}

fn decompress(frame: &[u8]) -> io::Result<Bytes> {
    let mut sealed = Vec::with_capacity(frame.len());
    let decoder = zstd::Decoder::with_buffer(frame)?;
    decoder
        .take(MESSAGE_BYTES_MAX as u64)
        .read_to_end(&mut sealed)?;
    Ok(sealed.into())
}

fn unseal(sealed: &Bytes) -> io::Result<Chunk> {
    copy::unseal(sealed).ok_or_else(|| corrupt("it does not match its digest"))
}

fn corrupt(cause: impl std::fmt::Display) -> io::Error {
    io::Error::other(format!("a chunk is corrupt: {cause}"))
}
