//! Link frames: magic `AL`, version (1 byte), type (1), length (4, little-endian), CRC32C of the payload
//! (4), payload.
//!
//! An [`Encoder`] and a [`Decoder`] belong to one direction of one link and keep what compression reuses.
//! Batches above [`COMPRESS_FROM_BYTES`] travel as zstd where that is smaller. Everything is bounded: a
//! frame and what it unpacks to are at most [`FRAME_BYTES_MAX`].

use std::marker::PhantomData;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use prost::Message;

use crate::codec;
use crate::message::{Batch, Downstream, LINK_VERSION, READER, Upstream};

/// Largest payload, packed and unpacked. The largest request (16 MiB) becomes one entry with room to spare.
pub const FRAME_BYTES_MAX: usize = 64 << 20;
/// Batches below this stay plain.
pub const COMPRESS_FROM_BYTES: usize = 4096;
/// Bytes before the payload.
pub const LINK_HEADER_BYTES: usize = 12;
const MAGIC: [u8; 2] = *b"AL";
const ZSTD_LEVEL: i32 = 1;
/// Covers the numbers that precede the entries of a batch.
const BATCH_PREFIX_BYTES: usize = 32;
/// A decoder gives up its buffer after a larger frame.
const KEPT_BYTES_MAX: usize = 512 << 10;

/// Bytes on a link that cannot be read. The link stops; the name says who has to act.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BadLinkFrame {
    /// Another magic.
    #[error("data that is not a link frame: the peer is not an Atoll node")]
    NotAFrame,
    /// A newer conversation.
    #[error(
        "a link frame of version {0}, but this node supports version {LINK_VERSION}: upgrade this node"
    )]
    UnknownVersion(u8),
    /// A type that this direction does not have.
    #[error("a link frame of unknown type {0}: upgrade this node")]
    UnknownType(u8),
    /// A codec that is not known.
    #[error("a batch of unknown codec {0}: upgrade this node")]
    UnknownCodec(u32),
    /// Entries for newer readers.
    #[error(
        "a batch that requires reader version {needed}, but this node has reader version {READER}: upgrade this node"
    )]
    NewerEntries {
        /// The least reader.
        needed: u32,
    },
    /// Over the bound.
    #[error("a link frame of {bytes} bytes; at most {FRAME_BYTES_MAX} are allowed")]
    TooLarge {
        /// As claimed.
        bytes: u64,
    },
    /// The checksum does not fit.
    #[error("a link frame with a checksum mismatch: the frame was corrupted in transit")]
    Checksum,
    /// The payload says something impossible.
    #[error("a link frame that cannot be read: {0}")]
    Malformed(String),
}

/// A message of one direction.
pub trait LinkMessage: Sized + private::Sealed {
    /// Its frame type and payload.
    #[doc(hidden)]
    fn pack(&self, zstd: &mut Zstd) -> (u8, Vec<u8>);
    /// The message in a frame.
    #[doc(hidden)]
    fn unpack(kind: u8, payload: Bytes, unzstd: &mut Unzstd) -> Result<Self, BadLinkFrame>;
}

mod private {
    pub trait Sealed {}
    impl Sealed for super::Upstream {}
    impl Sealed for super::Downstream {}
}

/// Makes frames.
#[derive(Default)]
pub struct Encoder {
    zstd: Zstd,
}

impl Encoder {
    /// Compresses what is worth it.
    #[must_use]
    pub fn new() -> Self {
        Encoder::default()
    }

    /// The frame of a message.
    pub fn encode<M: LinkMessage>(&mut self, message: &M) -> Bytes {
        let (kind, payload) = message.pack(&mut self.zstd);
        wrap(kind, &payload)
    }
}

pub(crate) fn wrap(kind: u8, payload: &[u8]) -> Bytes {
    let length = u32::try_from(payload.len()).expect("batches are bounded far below 4 GiB");
    let mut out = BytesMut::with_capacity(LINK_HEADER_BYTES + payload.len());
    out.put_slice(&MAGIC);
    out.put_u8(LINK_VERSION);
    out.put_u8(kind);
    out.put_u32_le(length);
    out.put_u32_le(crc32c::crc32c(payload));
    out.put_slice(payload);
    out.freeze()
}

/// The type and payload of the frame at the start of `bytes`, if it is complete and valid.
pub(crate) fn first(bytes: &[u8]) -> Option<(u8, &[u8])> {
    let (header, rest) = bytes.split_at_checked(LINK_HEADER_BYTES)?;
    let mut fields = &header[MAGIC.len()..];
    let (version, kind) = (fields.get_u8(), fields.get_u8());
    let payload = rest.get(..fields.get_u32_le() as usize)?;
    let is_valid = header[..2] == MAGIC
        && version == LINK_VERSION
        && fields.get_u32_le() == crc32c::crc32c(payload);
    is_valid.then_some((kind, payload))
}

/// Consecutive, unchecked bytes of the frame of a large batch. [`read_batch`] reads all parts together.
#[derive(Debug, PartialEq, Eq)]
pub struct Part {
    /// The first part starts with the header.
    pub bytes: Bytes,
    /// The size of all parts together.
    pub frame_bytes: usize,
    /// The size of the batch after decompression, and at least that of its payload.
    pub plain_bytes: usize,
    /// Zero in the last part.
    pub remaining_bytes: usize,
}

/// Checks and decompresses the whole frame of a batch.
///
/// # Errors
/// [`BadLinkFrame`].
pub fn read_batch(mut frame: Bytes) -> Result<Batch, BadLinkFrame> {
    let (kind, _) = first(&frame).ok_or(BadLinkFrame::Checksum)?;
    if kind != codec::BATCH {
        return Err(BadLinkFrame::UnknownType(kind));
    }
    frame.advance(LINK_HEADER_BYTES);
    codec::unpack_batch(read(frame)?, &mut Unzstd::default())
}

/// Reads frames of one direction from chunks of any size.
pub struct Decoder<M> {
    buffer: BytesMut,
    unzstd: Unzstd,
    /// Larger batches are passed on in parts.
    pub(crate) whole_bytes_max: Option<usize>,
    /// The sizes of the batch that is being passed on.
    passing: Option<Part>,
    message: PhantomData<fn() -> M>,
}

impl<M: LinkMessage> Default for Decoder<M> {
    fn default() -> Self {
        Decoder::new()
    }
}

impl<M: LinkMessage> Decoder<M> {
    /// Nothing read yet.
    #[must_use]
    pub fn new() -> Self {
        Decoder {
            buffer: BytesMut::new(),
            unzstd: Unzstd::default(),
            whole_bytes_max: None,
            passing: None,
            message: PhantomData,
        }
    }

    pub(crate) fn decompress_with(&mut self, run: RunSized) {
        self.unzstd.1 = Some(run);
    }

    /// More bytes arrived.
    pub fn push(&mut self, chunk: &[u8]) {
        self.buffer.extend_from_slice(chunk);
    }

    /// Whether bytes follow the last frame that was read.
    pub(crate) fn has_unread(&self) -> bool {
        !self.buffer.is_empty() || self.passing.is_some()
    }

    /// What has arrived of a large batch. Call [`Decoder::next`] only after this has returned `None`.
    pub(crate) fn next_part(&mut self) -> Option<Part> {
        if self.buffer.is_empty() {
            return None;
        }
        let mut sizes: Part = self.passing.take().or_else(|| self.large_batch())?;
        let length: usize = sizes.remaining_bytes.min(self.buffer.len());
        sizes.remaining_bytes -= length;
        let part = Part {
            bytes: self.buffer.split_to(length).freeze(),
            ..sizes
        };
        self.passing = (part.remaining_bytes > 0).then_some(sizes);
        Some(part)
    }

    /// An empty part, if the buffer starts with a large batch. [`Decoder::next`] reports invalid headers and sizes.
    fn large_batch(&self) -> Option<Part> {
        let bytes_max: usize = self.whole_bytes_max?;
        let (header, payload) = self.buffer.split_at_checked(LINK_HEADER_BYTES)?;
        let mut fields: &[u8] =
            header.strip_prefix(&[MAGIC[0], MAGIC[1], LINK_VERSION, codec::BATCH])?;
        let length = fields.get_u32_le() as usize;
        let prefix: &[u8] = payload.get(..length.min(BATCH_PREFIX_BYTES))?;
        let plain_bytes: usize = codec::declared_plain_bytes(prefix).unwrap_or(0).max(length);
        if plain_bytes <= bytes_max || plain_bytes > FRAME_BYTES_MAX {
            return None;
        }
        Some(Part {
            bytes: Bytes::new(),
            frame_bytes: LINK_HEADER_BYTES + length,
            plain_bytes,
            remaining_bytes: LINK_HEADER_BYTES + length,
        })
    }

    /// Removes the bytes after the last frame that was read.
    pub(crate) fn take_unread(&mut self) -> BytesMut {
        std::mem::take(&mut self.buffer)
    }

    /// The next whole message, or `None` until more bytes arrive.
    ///
    /// # Errors
    /// [`BadLinkFrame`]; what follows on this link cannot be read either.
    #[allow(
        clippy::should_implement_trait,
        reason = "it fails and resumes, unlike an iterator"
    )]
    pub fn next(&mut self) -> Result<Option<M>, BadLinkFrame> {
        if self.buffer.len() < LINK_HEADER_BYTES {
            return Ok(None);
        }
        let mut header = &self.buffer[..LINK_HEADER_BYTES];
        if header[..2] != MAGIC {
            return Err(BadLinkFrame::NotAFrame);
        }
        header.advance(2);
        let version = header.get_u8();
        if version != LINK_VERSION {
            return Err(BadLinkFrame::UnknownVersion(version));
        }
        let kind = header.get_u8();
        let length = header.get_u32_le() as usize;
        let sum = header.get_u32_le();
        if length > FRAME_BYTES_MAX {
            return Err(BadLinkFrame::TooLarge {
                bytes: length as u64,
            });
        }
        let whole = LINK_HEADER_BYTES + length;
        if self.buffer.len() < whole {
            return Ok(None);
        }
        let mut payload = self.buffer.split_to(whole).freeze();
        if whole > KEPT_BYTES_MAX {
            self.buffer = BytesMut::from(&self.buffer[..]);
        }
        payload.advance(LINK_HEADER_BYTES);
        if crc32c::crc32c(&payload) != sum {
            return Err(BadLinkFrame::Checksum);
        }
        M::unpack(kind, payload, &mut self.unzstd).map(Some)
    }
}

impl LinkMessage for Upstream {
    fn pack(&self, _: &mut Zstd) -> (u8, Vec<u8>) {
        codec::pack_upstream(self)
    }

    fn unpack(kind: u8, payload: Bytes, _: &mut Unzstd) -> Result<Self, BadLinkFrame> {
        codec::unpack_upstream(kind, payload)
    }
}

impl LinkMessage for Downstream {
    fn pack(&self, zstd: &mut Zstd) -> (u8, Vec<u8>) {
        codec::pack_downstream(self, zstd)
    }

    fn unpack(kind: u8, payload: Bytes, unzstd: &mut Unzstd) -> Result<Self, BadLinkFrame> {
        codec::unpack_downstream(kind, payload, unzstd)
    }
}

/// A compressor kept between batches: setting one up costs more than a small batch.
#[derive(Default)]
pub struct Zstd(Option<zstd::bulk::Compressor<'static>>);

impl Zstd {
    /// The smaller form of `plain`; `None` when that is `plain` itself.
    pub(crate) fn squeeze(&mut self, plain: &[u8]) -> Option<Vec<u8>> {
        if plain.len() < COMPRESS_FROM_BYTES {
            return None;
        }
        if self.0.is_none() {
            self.0 = zstd::bulk::Compressor::new(ZSTD_LEVEL).ok();
        }
        let squeezed = self.0.as_mut()?.compress(plain).ok()?;
        (squeezed.len() < plain.len()).then_some(squeezed)
    }
}

/// Calls a function once, which will produce so many bytes. A driver can thus keep long calls from delaying its other tasks.
pub(crate) type RunSized = Box<dyn Fn(usize, &mut dyn FnMut()) + Send + Sync>;

/// A decompressor kept between batches, for the same reason.
#[derive(Default)]
pub struct Unzstd(Option<zstd::bulk::Decompressor<'static>>, Option<RunSized>);

impl Unzstd {
    /// Unpacks to exactly `plain_bytes`.
    pub(crate) fn unsqueeze(
        &mut self,
        squeezed: &[u8],
        plain_bytes: usize,
    ) -> Result<Bytes, BadLinkFrame> {
        if plain_bytes > FRAME_BYTES_MAX {
            return Err(BadLinkFrame::TooLarge {
                bytes: plain_bytes as u64,
            });
        }
        let unpack = |e| BadLinkFrame::Malformed(format!("cannot decompress a batch: {e}"));
        let zstd = match &mut self.0 {
            Some(zstd) => zstd,
            none => none.insert(zstd::bulk::Decompressor::new().map_err(unpack)?),
        };
        let mut plain = Ok(Vec::<u8>::new());
        let mut decompress = || plain = zstd.decompress(squeezed, plain_bytes);
        match &self.1 {
            Some(run) => run(plain_bytes, &mut decompress),
            None => decompress(),
        }
        let plain = plain.map_err(unpack)?;
        if plain.len() != plain_bytes {
            return Err(BadLinkFrame::Malformed(
                "a batch does not match its declared length".into(),
            ));
        }
        Ok(plain.into())
    }
}

pub(crate) fn read<P: Message + Default>(payload: Bytes) -> Result<P, BadLinkFrame> {
    P::decode(payload).map_err(|e| BadLinkFrame::Malformed(e.to_string()))
}
