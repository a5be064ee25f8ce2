//! A source whose disk has damaged an entry, as its neighbours see it: the frame of the link is whole, the entry in it is
//! not.
//!
//! Frames of links: `AL`, version (1 byte), type (1), length (4, little-endian), CRC32C of the payload (4), payload. Small
//! batches travel as they are, so a value can be found in them.

const HEADER: usize = 12;

/// What is damaged, wherever it passes.
pub(crate) const HARMED: &str = "zq-harmed";

/// Changes one bit of [`HARMED`], and makes no checksum fit.
pub(crate) fn flip(chunk: &mut [u8]) {
    if let Some(at) = position(chunk) {
        chunk[at] ^= 1;
    }
}

/// Changes one bit of [`HARMED`] in a frame that says it is whole.
pub(crate) fn harm(chunk: &mut [u8]) {
    let Some(at) = position(chunk) else {
        return;
    };
    let starts = (0..at)
        .rev()
        .filter(|start| chunk[*start..].starts_with(b"AL"));
    for start in starts.collect::<Vec<_>>() {
        let number = |from: usize| {
            let bytes = chunk.get(start + from..start + from + 4)?;
            Some(u32::from_le_bytes(bytes.try_into().ok()?))
        };
        let (Some(length), Some(checksum)) = (number(4), number(8)) else {
            continue;
        };
        let payload = start + HEADER..start + HEADER + length as usize;
        let is_frame = payload.contains(&at)
            && chunk.get(payload.clone()).map(crc32c::crc32c) == Some(checksum);
        if is_frame {
            chunk[at] ^= 1;
            let checksum = crc32c::crc32c(&chunk[payload]);
            chunk[start + 8..start + HEADER].copy_from_slice(&checksum.to_le_bytes());
            return;
        }
    }
}

fn position(chunk: &[u8]) -> Option<usize> {
    chunk
        .windows(HARMED.len())
        .position(|window| window == HARMED.as_bytes())
}
