//! Messages in a stream, each behind its length (4 bytes, big-endian).

use std::io;

use bytes::{BufMut as _, Bytes, BytesMut};
use tokio_util::codec::{Decoder as _, LengthDelimitedCodec};

/// Appends the message that `parts` make together.
pub(super) fn put(stream: &mut BytesMut, parts: &[&[u8]]) {
    let bytes: usize = parts.iter().map(|part| part.len()).sum();
    stream.reserve(size_of::<u32>() + bytes);
    stream.put_u32(u32::try_from(bytes).expect("messages are bounded far below 4 GiB"));
    parts.iter().for_each(|part| stream.put_slice(part));
}

/// One message alone.
pub(super) fn frame(message: &[u8]) -> Bytes {
    let mut frame = BytesMut::new();
    put(&mut frame, &[message]);
    frame.freeze()
}

/// The receiving end.
pub(super) struct Frames {
    codec: LengthDelimitedCodec,
    received: BytesMut,
}

impl Frames {
    pub(super) fn new(message_bytes_max: usize) -> Self {
        let mut codec = LengthDelimitedCodec::new();
        codec.set_max_frame_length(message_bytes_max);
        Frames {
            codec,
            received: BytesMut::new(),
        }
    }

    pub(super) fn push(&mut self, chunk: &[u8]) {
        self.received.extend_from_slice(chunk);
    }

    /// The next message, once it is whole.
    pub(super) fn pop(&mut self) -> io::Result<Option<Bytes>> {
        let message = self.codec.decode(&mut self.received)?;
        if message.is_some() && self.received.is_empty() {
            // A node keeps recent entries, and with them all of the buffer that they lie in.
            self.received = BytesMut::new();
        }
        Ok(message.map(BytesMut::freeze))
    }
}
