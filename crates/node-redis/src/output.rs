//! A connection's unsent bytes. Large pub/sub payloads are shared with other connections instead of being copied.

use std::collections::VecDeque;

use bytes::{Buf, Bytes, BytesMut};

#[derive(Default)]
pub(crate) struct Output {
    /// Each is non-empty, and says whether it is shared.
    segments: VecDeque<(Bytes, bool)>,
    segment_bytes: usize,
    shared_bytes: usize,
    /// Follows the segments.
    pub(crate) tail: BytesMut,
}

impl Output {
    /// The memory that only this connection holds.
    pub(crate) fn private_bytes(&self) -> usize {
        self.remaining() - self.shared_bytes
    }

    /// Appends a bulk string whose memory is counted elsewhere.
    pub(crate) fn push_shared_bulk(&mut self, payload: Bytes) {
        self.tail
            .extend_from_slice(format!("${}\r\n", payload.len()).as_bytes());
        self.segment_bytes += self.tail.len() + payload.len();
        self.shared_bytes += payload.len();
        self.segments.push_back((self.tail.split().freeze(), false));
        self.segments
            .extend((!payload.is_empty()).then_some((payload, true)));
        self.tail.extend_from_slice(b"\r\n");
    }
}

impl Buf for Output {
    fn remaining(&self) -> usize {
        self.segment_bytes + self.tail.len()
    }

    fn chunk(&self) -> &[u8] {
        self.segments
            .front()
            .map_or(&self.tail[..], |(first, _)| &first[..])
    }

    fn advance(&mut self, mut count: usize) {
        while count > 0
            && let Some((first, is_shared)) = self.segments.front_mut()
        {
            let step = count.min(first.len());
            first.advance(step);
            count -= step;
            self.segment_bytes -= step;
            if *is_shared {
                self.shared_bytes -= step;
            }
            if first.is_empty() {
                self.segments.pop_front();
            }
        }
        self.tail.advance(count);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shared_payloads_keep_their_place_after_any_partial_write() {
        let expected = "+a\r\n$3\r\ntea\r\n$0\r\n\r\n";
        for sent in 0..=expected.len() {
            let mut output = Output::default();
            output.tail.extend_from_slice(b"+a\r\n");
            output.push_shared_bulk("tea".into());
            output.push_shared_bulk(Bytes::new());
            assert_eq!(output.private_bytes(), expected.len() - 3);
            output.advance(sent);
            assert_eq!(output.copy_to_bytes(output.remaining()), expected[sent..]);
            assert_eq!(output.private_bytes(), 0);
        }
    }
}
