//! Messages between a worker and its parent: a tag, a length and a payload. Both run the same executable, so there are no versions.
//!
//! The tag of a job's first frame is the number of its program.

use std::io::{self, Read, Write};

/// A request of a running job, or the response to it.
pub(crate) const CALLBACK: u8 = 254;
/// The last frame of a job.
pub(crate) const OUTPUT: u8 = 255;

const PAYLOAD_BYTES_MAX: usize = 256 << 20;
/// This much of the payload is copied, so that a small frame takes one system call.
const COPIED_BYTES_MAX: usize = 64 << 10;

pub(crate) fn write(stream: &mut impl Write, tag: u8, payload: &[u8]) -> io::Result<()> {
    let (start, rest) = payload.split_at(payload.len().min(COPIED_BYTES_MAX));
    let length = payload.len().to_ne_bytes();
    stream.write_all(&[&[tag][..], &length[..], start].concat())?;
    stream.write_all(rest)
}

pub(crate) fn read(stream: &mut impl Read) -> io::Result<(u8, Vec<u8>)> {
    let mut header = [0_u8; 1 + size_of::<usize>()];
    stream.read_exact(&mut header)?;
    let [tag, length @ ..] = header;
    let length = usize::from_ne_bytes(length);
    if length > PAYLOAD_BYTES_MAX {
        return Err(io::ErrorKind::InvalidData.into());
    }
    let mut payload = vec![0; length];
    stream.read_exact(&mut payload)?;
    Ok((tag, payload))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_complete_frames_are_read() {
        for length in [0, 1, COPIED_BYTES_MAX, COPIED_BYTES_MAX + 1] {
            let (payload, mut bytes) = (vec![7_u8; length], Vec::new());
            write(&mut bytes, OUTPUT, &payload).unwrap();
            assert_eq!(read(&mut &bytes[..]).unwrap(), (OUTPUT, payload));
            assert!(read(&mut &bytes[..bytes.len() - 1]).is_err());
        }
        assert!(read(&mut &[0xff_u8; 16][..]).is_err());
    }
}
