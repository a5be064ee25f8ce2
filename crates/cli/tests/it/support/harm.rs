//! Corruption that a proxy injects into links and state copies.
//!
//! A plain link frame has `AL`, version (1 byte), type (1), length (4, little-endian), CRC32C of the payload (4) and payload.

const HEADER: usize = 12;
const HELLO: u8 = 1;
/// The last field of a Hello.
const MULTIPLEXES: [u8; 2] = [0x50, 1];

/// The value that [`harm`] corrupts.
pub(crate) const HARMED: &str = "zq-harmed";

/// Corrupts a chunk of a state copy: a big-endian length, and a zstd frame. The zstd stream of a link has the descriptor 0.
pub(crate) fn flip(bytes: &mut [u8]) {
    for start in 0..bytes.len() {
        if let [0, 0, high, low, 0x28, 0xb5, 0x2f, 0xfd, 1..=255, ..] = bytes[start..] {
            let offset = usize::from(u16::from_be_bytes([high, low]) / 2).min(500);
            if let Some(byte) = bytes.get_mut(start + 4 + offset) {
                *byte ^= 0xff;
            }
        }
    }
}

/// Acts like a source whose disk has corrupted [`HARMED`], so the frame's checksum matches. The link must open through this
/// function, which turns off its compression.
pub(crate) fn harm(bytes: &mut [u8]) {
    for start in 0..bytes.len() {
        if bytes[start..].starts_with(b"AL") {
            harm_frame(&mut bytes[start..]);
        }
    }
}

fn harm_frame(bytes: &mut [u8]) -> Option<()> {
    let (header, rest) = bytes.split_at_mut_checked(HEADER)?;
    let length = u32::from_le_bytes([header[4], header[5], header[6], header[7]]);
    let payload = rest.get_mut(..length as usize)?;
    if header[8..] != crc32c::crc32c(payload).to_le_bytes() {
        return None;
    }
    let at = if header[3] == HELLO && payload.ends_with(&MULTIPLEXES) {
        payload.len() - 1
    } else {
        payload
            .windows(HARMED.len())
            .position(|window| window == HARMED.as_bytes())?
    };
    payload[at] ^= 1;
    header[8..].copy_from_slice(&crc32c::crc32c(payload).to_le_bytes());
    Some(())
}
