//! Multiplexes control frames and batches on one direction of a link. See docs/develop/links.md.
//!
//! A stream starts as plain [frames](crate::frame). After a switch frame, it consists of records: type (1 byte), length (2 bytes,
//! little-endian) and payload. A source switches only if the Hello allows it, and a target only after the source.
//!
//! - Every frame arrives unchanged. Batches keep their order, and so do control frames, which overtake batches.
//! - The control stream is stateful, so every chunk must be sent, in order.

mod compression;
mod delta;
mod tradeoff;
mod window;

use std::collections::VecDeque;
use std::time::Duration;

use bytes::{Buf, BufMut, Bytes, BytesMut};

use self::compression::{Compressor, Decompressor};
use self::delta::{History, PLAIN_BYTES_MAX};
use self::tradeoff::Tradeoff;
use self::window::Window;
use crate::frame::{self, BadLinkFrame, COMPRESS_FROM_BYTES, Decoder, LinkMessage, Part};

/// The frame type that ends the plain frames, in either direction.
const SWITCH: u8 = 128;

const CONTROL: u8 = 1;
const FRAGMENT: u8 = 2;
const MARK: u8 = 3;
const ECHO: u8 = 4;
const PADDING_REQUEST: u8 = 5;
/// An empty one ends the padding.
const PADDING: u8 = 6;
const RECORD_HEADER_BYTES: usize = 3;

/// The largest speed test.
pub(crate) const PADDING_BYTES_MAX: u64 = 8 << 20;

/// Older versions see progress only in whole HTTP/2 frames. This size takes 2 s at 32 kbit/s.
const PLAIN_CHUNK_BYTES: usize = 8 << 10;
/// Small batches that follow each other faster are not compressed, which bounds the CPU cost.
const COMPRESS_EVERY: Duration = Duration::from_millis(3);
/// Smaller batches compress badly.
const BATCH_BYTES_MIN: usize = 16 << 10;
/// Under a bandwidth limit, a batch has about this many fragments.
const LIMITED_BATCH_FRAGMENTS: usize = 8;

/// Turns frames into chunks for the connection.
#[derive(Default)]
pub struct Sender {
    /// Present after the switch.
    compressor: Option<Compressor>,
    history: History,
    /// The start of the next chunk.
    encoded: BytesMut,
    /// Frames for the control stream.
    control: Vec<u8>,
    /// Batches that wait for the window. Before the switch, all frames.
    queue: VecDeque<Bytes>,
    window: Window,
    tradeoff: Tradeoff,
    compresses_from: Duration,
    /// Absent or `usize::MAX` without a bandwidth limit.
    fragment_bytes_max: Option<usize>,
    sent_batch_bytes: usize,
    /// What remains of a speed test.
    padding_bytes: usize,
}

/// Turns chunks of any size into messages and signals.
pub struct Receiver<M> {
    /// Present after the switch.
    decompressor: Option<Decompressor>,
    history: History,
    records: BytesMut,
    control: Decoder<M>,
    /// Before the switch, this decodes all frames.
    batches: Decoder<M>,
}

/// What a [`Receiver`] has read.
#[derive(Debug, PartialEq, Eq)]
pub enum Input<M> {
    /// For the replication protocol.
    Message(M),
    /// For [`Sender::on_signal`] at the same end of the link.
    Signal(Signal),
    /// Only after [`Receiver::split_batches_above`].
    Part(Part),
}

/// A message between the two multiplexers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Signal {
    /// The peer has switched to records, so it also reads them.
    Switch,
    /// The peer requests an echo.
    Mark,
    /// The peer has received everything up to the oldest outstanding mark.
    Echo,
    /// The peer requests so many bytes of padding, to measure the path.
    PaddingRequest(u64),
    /// All requested padding has arrived.
    PaddingEnd,
}

impl Sender {
    /// Switches to records, unless that has happened. The peer must support them.
    pub fn switch(&mut self) {
        if self.compressor.is_none() {
            self.queue.push_back(frame::wrap(SWITCH, &[]));
            for frame in self.queue.drain(..) {
                self.encoded.put_slice(&frame);
            }
            self.compressor = Some(Compressor::new());
        }
    }

    /// Whether the peer reads records.
    #[must_use]
    pub fn has_switched(&self) -> bool {
        self.compressor.is_some()
    }

    /// Handles a signal from the peer.
    pub fn on_signal(&mut self, signal: Signal, now: Duration) {
        match signal {
            Signal::Switch => self.switch(),
            Signal::Mark => put_record(&mut self.encoded, ECHO, &[]),
            Signal::Echo => {
                if let Some(round_trip) = self.window.on_echo(now) {
                    self.on_round_trip(round_trip, now);
                }
            }
            Signal::PaddingRequest(bytes) => {
                self.window.restart_if_idle(now);
                self.padding_bytes =
                    usize::try_from(bytes.clamp(1, PADDING_BYTES_MAX)).unwrap_or(1);
            }
            Signal::PaddingEnd => {}
        }
    }

    /// Records a round trip of this connection. A busy link with a short one sends small frames uncompressed.
    pub fn on_round_trip(&mut self, round_trip: Duration, now: Duration) {
        self.tradeoff.on_round_trip(round_trip, now);
    }

    /// Requests padding from the peer. Call this only after the switch.
    pub fn request_padding(&mut self, bytes: u64) {
        put_record(&mut self.encoded, PADDING_REQUEST, &bytes.to_le_bytes());
    }

    /// Whether a control frame would start in the next chunk.
    #[must_use]
    pub fn accepts_control(&self) -> bool {
        self.compressor.is_some() || self.queue.is_empty()
    }

    /// The size for the next batch, so that it arrives within a few round trips. Zero while a batch is queued.
    #[must_use]
    pub fn batch_bytes(&self) -> usize {
        let allowed = self
            .fragment_bytes_max
            .unwrap_or(usize::MAX)
            .saturating_mul(LIMITED_BATCH_FRAGMENTS);
        if !self.queue.is_empty() || allowed == 0 {
            0
        } else if self.compressor.is_some() {
            self.window.bytes().min(allowed).max(BATCH_BYTES_MIN)
        } else {
            allowed.max(BATCH_BYTES_MIN)
        }
    }

    /// Limits the size of fragments. Zero holds batches back. Before the switch, a queued batch is still sent, because control frames
    /// cannot overtake it.
    pub fn limit_fragments(&mut self, bytes_max: usize) {
        self.fragment_bytes_max = Some(bytes_max);
    }

    /// The bytes of batches that were released since the last call.
    pub fn take_sent_batch_bytes(&mut self) -> usize {
        std::mem::take(&mut self.sent_batch_bytes)
    }

    /// Queues any frame but a batch.
    pub fn push_control(&mut self, frame: Bytes) {
        if self.compressor.is_some() {
            self.control.extend_from_slice(&frame);
        } else {
            self.queue.push_back(frame);
        }
    }

    /// Queues the frame of a batch.
    pub fn push_batch(&mut self, frame: Bytes, now: Duration) {
        self.window.restart_if_idle(now);
        // A small batch compresses well only with the history of the control stream.
        let is_inline = self.compressor.is_some()
            && frame.len() < COMPRESS_FROM_BYTES
            && now >= self.compresses_from
            && self.queue.is_empty()
            && self.window.is_open();
        self.compresses_from = now + COMPRESS_EVERY;
        if is_inline || self.compressor.is_none() {
            self.sent_batch_bytes += frame.len();
        }
        if !is_inline {
            return self.queue.push_back(frame);
        }
        self.control.extend_from_slice(&frame);
        if self.window.on_sent(frame.len(), COMPRESS_FROM_BYTES, now) {
            self.encode_control(now);
            put_record(&mut self.encoded, MARK, &[]);
        }
    }

    /// The bytes to write now: all control frames, and one fragment of padding or a batch if the window allows.
    pub fn next_chunk(&mut self, now: Duration) -> Option<Bytes> {
        if self.compressor.is_none() {
            return self.dequeue(PLAIN_CHUNK_BYTES);
        }
        self.encode_control(now);
        let allowed = self.fragment_bytes_max.unwrap_or(usize::MAX);
        if allowed > 0
            && self.window.is_open()
            && let Some((kind, fragment)) =
                self.next_fragment(self.window.fragment_bytes().min(allowed))
        {
            self.sent_batch_bytes += fragment.len();
            self.encoded
                .reserve(fragment.len() + 2 * RECORD_HEADER_BYTES);
            put_record(&mut self.encoded, kind, &fragment);
            if kind == PADDING && self.padding_bytes == 0 {
                put_record(&mut self.encoded, PADDING, &[]);
            }
            if self.window.on_sent(fragment.len(), 0, now) {
                put_record(&mut self.encoded, MARK, &[]);
            }
        }
        (!self.encoded.is_empty()).then(|| self.encoded.split().freeze())
    }

    fn next_fragment(&mut self, bytes_max: usize) -> Option<(u8, Bytes)> {
        if self.padding_bytes == 0 {
            return Some((FRAGMENT, self.dequeue(bytes_max)?));
        }
        let bytes = self.padding_bytes.min(bytes_max);
        self.padding_bytes -= bytes;
        Some((PADDING, Bytes::from(vec![0_u8; bytes])))
    }

    fn dequeue(&mut self, bytes_max: usize) -> Option<Bytes> {
        let frame = self.queue.front_mut()?;
        if frame.len() > bytes_max {
            return Some(frame.split_to(bytes_max));
        }
        self.queue.pop_front()
    }

    fn encode_control(&mut self, now: Duration) {
        if self.control.is_empty() {
            return;
        }
        self.tradeoff.on_block(now);
        let has_bandwidth = self.window.is_open()
            && self
                .fragment_bytes_max
                .is_none_or(|bytes| bytes == usize::MAX);
        // Between batches, a fragment can carry any whole frames. They bypass the history at both ends.
        let fits_fragment = self.queue.is_empty() && self.control.len() <= PLAIN_BYTES_MAX;
        if has_bandwidth && fits_fragment && self.tradeoff.prefers_plain(now) {
            self.encoded
                .reserve(self.control.len() + 2 * RECORD_HEADER_BYTES);
            put_record(&mut self.encoded, FRAGMENT, &self.control);
        } else if let Some(compressor) = &mut self.compressor {
            for plain in self.control.chunks(PLAIN_BYTES_MAX) {
                let block = self.history.encode(plain);
                put_record(&mut self.encoded, CONTROL, compressor.compress(&block));
            }
        }
        self.control.clear();
    }
}

impl<M: LinkMessage> Default for Receiver<M> {
    fn default() -> Self {
        Receiver {
            decompressor: None,
            history: History::default(),
            records: BytesMut::new(),
            control: Decoder::new(),
            batches: Decoder::new(),
        }
    }
}

impl<M: LinkMessage> Receiver<M> {
    /// Decompresses all further batches within `run`.
    pub fn decompress_with(
        &mut self,
        run: impl Fn(usize, &mut dyn FnMut()) + Send + Sync + 'static,
    ) {
        self.batches.decompress_with(Box::new(run));
    }

    /// Passes on larger batches in parts as they arrive, without buffering or decompressing them.
    pub fn split_batches_above(&mut self, plain_bytes: usize) {
        // A batch of any size can compress well enough for the control stream.
        self.control.whole_bytes_max = Some(plain_bytes);
        self.batches.whole_bytes_max = Some(plain_bytes);
    }

    /// Adds bytes from the connection.
    pub fn push(&mut self, chunk: &[u8]) {
        if self.decompressor.is_some() {
            self.records.extend_from_slice(chunk);
        } else {
            self.batches.push(chunk);
        }
    }

    /// Whether a batch has partly arrived. Call this after [`Receiver::next_input`] has returned `None`.
    #[must_use]
    pub fn is_mid_batch(&self) -> bool {
        self.batches.has_unread()
    }

    /// The next input, or `None` until more bytes arrive.
    ///
    /// # Errors
    /// [`BadLinkFrame`]. The rest of the stream is unreadable too.
    pub fn next_input(&mut self) -> Result<Option<Input<M>>, BadLinkFrame> {
        let Some(decompressor) = &mut self.decompressor else {
            return self.next_plain();
        };
        loop {
            for decoder in [&mut self.control, &mut self.batches] {
                if let Some(part) = decoder.next_part() {
                    return Ok(Some(Input::Part(part)));
                }
                if let Some(message) = decoder.next()? {
                    return Ok(Some(Input::Message(message)));
                }
            }
            let Some((kind, payload)) = take_record(&mut self.records) else {
                return Ok(None);
            };
            match kind {
                CONTROL => {
                    let plain = self.history.decode(decompressor.decompress(&payload)?)?;
                    self.control.push(&plain);
                }
                FRAGMENT => self.batches.push(&payload),
                MARK => return Ok(Some(Input::Signal(Signal::Mark))),
                ECHO => return Ok(Some(Input::Signal(Signal::Echo))),
                PADDING_REQUEST => {
                    let bytes = <[u8; 8]>::try_from(&payload[..]).map_err(|_| {
                        BadLinkFrame::Malformed("a padding request must have 8 bytes".into())
                    })?;
                    return Ok(Some(Input::Signal(Signal::PaddingRequest(
                        u64::from_le_bytes(bytes),
                    ))));
                }
                PADDING if payload.is_empty() => {
                    return Ok(Some(Input::Signal(Signal::PaddingEnd)));
                }
                PADDING => {}
                other => return Err(BadLinkFrame::UnknownType(other)),
            }
        }
    }

    fn next_plain(&mut self) -> Result<Option<Input<M>>, BadLinkFrame> {
        if let Some(part) = self.batches.next_part() {
            return Ok(Some(Input::Part(part)));
        }
        match self.batches.next() {
            Err(BadLinkFrame::UnknownType(SWITCH)) => {
                self.records = self.batches.take_unread();
                self.decompressor = Some(Decompressor::new());
                Ok(Some(Input::Signal(Signal::Switch)))
            }
            other => Ok(other?.map(Input::Message)),
        }
    }
}

fn put_record(out: &mut BytesMut, kind: u8, payload: &[u8]) {
    out.put_u8(kind);
    out.put_u16_le(u16::try_from(payload.len()).expect("blocks and fragments are below 64 KiB"));
    out.put_slice(payload);
}

fn take_record(buffer: &mut BytesMut) -> Option<(u8, BytesMut)> {
    let mut header = buffer.get(..RECORD_HEADER_BYTES)?;
    let (kind, length) = (header.get_u8(), usize::from(header.get_u16_le()));
    if buffer.len() < RECORD_HEADER_BYTES + length {
        return None;
    }
    buffer.advance(RECORD_HEADER_BYTES);
    Some((kind, buffer.split_to(length)))
}
