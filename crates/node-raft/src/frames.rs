//! Messages in a stream, each behind its length (4 bytes, big-endian).

use std::io;

use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};

use super::codec::invalid;
use super::parts::{COPIED_BYTES_MAX, Parts};

const LENGTH_BYTES: usize = size_of::<u32>();

fn length(bytes: usize) -> [u8; LENGTH_BYTES] {
    u32::try_from(bytes)
        .expect("messages are bounded far below 4 GiB")
        .to_be_bytes()
}

/// Appends the message that `parts` make together.
pub(super) fn put(stream: &mut BytesMut, parts: &[&[u8]]) {
    let bytes: usize = parts.iter().map(|part| part.len()).sum();
    stream.reserve(LENGTH_BYTES + bytes);
    stream.put_slice(&length(bytes));
    parts.iter().for_each(|part| stream.put_slice(part));
}

/// One message alone.
pub(super) fn frame(message: &[u8]) -> Bytes {
    let mut frame = BytesMut::new();
    put(&mut frame, &[message]);
    frame.freeze()
}

/// Like [`frame`], without copying long parts.
pub(super) fn frame_parts(message: &Parts) -> Parts {
    message.prefixed(&length(message.size()))
}

/// The receiving end.
pub(super) struct Frames {
    message_bytes_max: usize,
    received: BytesMut,
}

impl Frames {
    pub(super) fn new(message_bytes_max: usize) -> Self {
        Frames {
            message_bytes_max,
            received: BytesMut::new(),
        }
    }

    pub(super) fn push(&mut self, chunk: &[u8]) {
        self.received.extend_from_slice(chunk);
    }

    /// The size of the next message, once its length has arrived.
    pub(super) fn next_bytes(&self) -> Option<usize> {
        let prefix: &[u8; LENGTH_BYTES] = self.received.first_chunk()?;
        Some(u32::from_be_bytes(*prefix) as usize)
    }

    /// Starts a message whose length is not in the stream.
    pub(super) fn announce(&mut self, bytes: u32) {
        self.received.put_u32(bytes);
    }

    /// The next message, once it is whole.
    pub(super) fn pop(&mut self) -> io::Result<Option<Bytes>> {
        let Some(bytes) = self.next_bytes() else {
            return Ok(None);
        };
        if bytes > self.message_bytes_max {
            return Err(invalid(format!("a message of {bytes} bytes is too large")));
        }
        let missing: usize = (LENGTH_BYTES + bytes).saturating_sub(self.received.len());
        if missing > 0 {
            self.received.reserve(missing);
            return Ok(None);
        }
        self.received.advance(LENGTH_BYTES);
        let message: Bytes = self.received.split_to(bytes).freeze();
        if self.received.is_empty() || bytes > COPIED_BYTES_MAX {
            // Both the message and the rest would keep the whole buffer in memory.
            self.received = BytesMut::from(&self.received[..]);
        }
        Ok(Some(message))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stream_does_not_keep_the_buffer_of_a_large_message() {
        let (large, small) = (vec![1_u8; COPIED_BYTES_MAX + 1], frame(b"next"));
        let mut frames = Frames::new(large.len());
        frames.push(&frame(&large));
        frames.push(&small[..2]);
        let message: Bytes = frames.pop().unwrap().unwrap();
        assert!(message == large && message.is_unique());
        for byte in small[2..].chunks(1) {
            assert!(frames.pop().unwrap().is_none());
            frames.push(byte);
        }
        assert_eq!(frames.pop().unwrap(), Some(Bytes::from_static(b"next")));
        frames.announce(u32::MAX);
        assert!(frames.pop().is_err());
    }
}
