//! One zstd stream for the lifetime of a connection, so that a frame costs only its difference from recent frames.
//!
//! Each block is flushed, so the receiver never waits for later bytes.

use zstd::stream::raw::{CParameter, DParameter, Decoder, Encoder, InBuffer, Operation, OutBuffer};

use crate::frame::BadLinkFrame;

/// The most uncompressed bytes in one record.
pub(super) const BLOCK_BYTES_MAX: usize = 32 << 10;
/// Has room for an incompressible block.
const BUFFER_BYTES: usize = BLOCK_BYTES_MAX + 1024;
/// A history of 64 KiB holds several heartbeats of 16 regions.
const WINDOW_LOG: u32 = 16;
const HASH_LOG: u32 = 13;
const LEVEL: i32 = 1;

pub(super) struct Compressor {
    zstd: Encoder<'static>,
    buffer: Vec<u8>,
}

impl Compressor {
    pub(super) fn new() -> Self {
        let mut zstd = Encoder::new(LEVEL).expect("the level is valid");
        for parameter in [
            CParameter::WindowLog(WINDOW_LOG),
            CParameter::HashLog(HASH_LOG),
        ] {
            zstd.set_parameter(parameter)
                .expect("the parameter is valid");
        }
        Compressor {
            zstd,
            buffer: Vec::with_capacity(BUFFER_BYTES),
        }
    }

    /// `block` has at most [`BLOCK_BYTES_MAX`].
    pub(super) fn compress(&mut self, block: &[u8]) -> &[u8] {
        self.buffer.clear();
        let mut output = OutBuffer::around(&mut self.buffer);
        self.zstd
            .run(&mut InBuffer::around(block), &mut output)
            .and_then(|_| self.zstd.flush(&mut output))
            .expect("compression fails only without memory");
        &self.buffer
    }
}

pub(super) struct Decompressor {
    zstd: Decoder<'static>,
    buffer: Vec<u8>,
}

impl Decompressor {
    pub(super) fn new() -> Self {
        let mut zstd = Decoder::new().expect("a decoder needs only memory");
        zstd.set_parameter(DParameter::WindowLogMax(WINDOW_LOG))
            .expect("the parameter is valid");
        Decompressor {
            zstd,
            buffer: Vec::with_capacity(BUFFER_BYTES),
        }
    }

    pub(super) fn decompress(&mut self, block: &[u8]) -> Result<&[u8], BadLinkFrame> {
        self.buffer.clear();
        let mut input = InBuffer::around(block);
        self.zstd
            .run(&mut input, &mut OutBuffer::around(&mut self.buffer))
            .map_err(|error| {
                BadLinkFrame::Malformed(format!("cannot decompress a record: {error}"))
            })?;
        if input.pos() < block.len() || self.buffer.len() > BLOCK_BYTES_MAX {
            return Err(BadLinkFrame::Malformed(
                "a record contains more than one block".into(),
            ));
        }
        Ok(&self.buffer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_that_expands_beyond_a_block_is_rejected() {
        let (mut compressor, zeros) = (Compressor::new(), vec![0; BLOCK_BYTES_MAX]);
        let mut record = compressor.compress(&zeros).to_vec();
        assert_eq!(Decompressor::new().decompress(&record).unwrap(), zeros);
        record.extend_from_slice(compressor.compress(&zeros));
        assert!(Decompressor::new().decompress(&record).is_err());
    }
}
