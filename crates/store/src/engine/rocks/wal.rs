//! Judges RocksDB's write-ahead files before RocksDB opens them: a torn tail is cut, anything else is refused.
//!
//! RocksDB alone cannot be trusted with the difference. In "tolerate corrupted tail" it takes a record whose
//! length was damaged for the end of the file and drops every whole record behind it without a word, and
//! a damaged type byte makes it spin; "point in time" drops the same on any damage. So damage with a whole
//! record behind it in the file is corruption, which touches nothing; damage with none is what a crash
//! leaves, and the file is cut after its last whole record. RocksDB then opens in "absolute consistency".
//! A crash also leaves a hole: a sector of zeroes, behind which every record [notes](Note) that it was not synced yet.
//!
//! The layout is RocksDB's `db/log_format.h`: blocks of 32 KiB; physical records of CRC (masked CRC32C of all
//! that follows the length), length, type, for some types a log number, payload; a record is one `Full`, or
//! `First`, `Middle`…, `Last`. A client that stores images of such records, and a crash that tears the very
//! record they are in, could make a tail look like corruption: that fails safe.

use std::{
    fs::{self, File, OpenOptions},
    io,
    path::{Path, PathBuf},
};

use super::super::EngineError;

/// Cuts the torn tail that a crash left, if there is one. Returns the number of files that lost non-zero bytes.
///
/// Only the tails from the last file that holds records on are cut. The tail of an older one is left to RocksDB,
/// which knows whether that file is still needed (and how much of it was synced) and refuses if so.
///
/// # Errors
/// [`EngineError::Corrupt`] with the offset, when whole records lie behind the damage.
pub(super) fn settle(directory: &Path) -> Result<u64, EngineError> {
    let (mut torn, mut holed) = (Vec::new(), None);
    for path in files(directory)? {
        let verdict = File::open(&path)
            .and_then(judge)
            .map_err(|error| EngineError::io("read", path.clone(), &error))?;
        if verdict.whole_bytes > 0 {
            // RocksDB would pass over a hole, and go on with these records.
            holed.take().map_or(Ok(()), Err)?;
            torn.clear();
        }
        let corrupt = |at, next| EngineError::Corrupt {
            file: path.clone(),
            detail: format!(
                "record at offset {at} is incomplete, but a complete record follows at {next}"
            ),
        };
        match verdict.rest {
            Rest::Nothing => continue,
            Rest::Torn => {}
            Rest::Hole { at, next } => holed = holed.or(Some(corrupt(at, next))),
            Rest::Corrupt { at, next } => return Err(corrupt(at, next)),
        }
        torn.push((path, verdict.whole_bytes));
    }
    let mut truncations = 0;
    for (path, offset) in torn {
        let bytes = data_bytes_from(&path, offset)
            .map_err(|error| EngineError::io("read", &path, &error))?;
        if bytes > 0 {
            truncations += 1;
            tracing::warn!(
                file = %path.display(),
                offset,
                bytes,
                "truncating an incomplete or corrupt end of the write-ahead log. This is harmless if a crash interrupted the write. \
                 If the disk corrupted the record, this node has lost an acknowledged write: check the disk"
            );
        }
        cut(&path, offset)?;
    }
    Ok(truncations)
}

/// The length of a file from `offset` on, without trailing zeroes.
fn data_bytes_from(path: &Path, offset: u64) -> io::Result<usize> {
    let (mut file, mut block) = (File::open(path)?, vec![0_u8; BLOCK]);
    io::Seek::seek(&mut file, io::SeekFrom::Start(offset))?;
    let (mut passed, mut bytes) = (0, 0);
    loop {
        let length = fill(&mut file, &mut block)?;
        if let Some(last) = block[..length].iter().rposition(|byte| *byte != 0) {
            bytes = passed + last + 1;
        }
        if length < BLOCK {
            return Ok(bytes);
        }
        passed += length;
    }
}

/// How many bytes before a record may not have been synced when it was written, little-endian. Without a note, all were.
///
/// It is the first item of the record's batch, as "log data", which RocksDB passes over when it recovers.
pub(super) type Note = [u8; 8];

/// What a record of this size takes in a file at most: a header for each piece, and the trailer of a block.
pub(super) fn stored_bytes_max(bytes: usize) -> usize {
    bytes + HEADER * (bytes / (BLOCK - HEADER) + 3)
}

/// Write-ahead files, oldest first.
pub(super) fn files(directory: &Path) -> Result<Vec<PathBuf>, EngineError> {
    let failed = |error| EngineError::io("list", directory, &error);
    let mut numbered = Vec::new();
    for entry in fs::read_dir(directory).map_err(failed)? {
        let path = entry.map_err(failed)?.path();
        let number = path
            .file_stem()
            .and_then(|stem| stem.to_str())
            .and_then(|stem| stem.parse::<u64>().ok());
        if let (Some(number), Some("log")) = (number, path.extension().and_then(|end| end.to_str()))
        {
            numbered.push((number, path));
        }
    }
    numbered.sort_unstable();
    Ok(numbered.into_iter().map(|(_, path)| path).collect())
}

fn cut(path: &Path, keep: u64) -> Result<(), EngineError> {
    OpenOptions::new()
        .write(true)
        .open(path)
        .and_then(|file| file.set_len(keep).and_then(|()| file.sync_all()))
        .map_err(|error| EngineError::io("truncate the incomplete last record of", path, &error))
}

pub(super) const BLOCK: usize = 32 * 1024;
pub(super) const HEADER: usize = 7;
const HEADER_WITH_NUMBER: usize = 11;
/// The least that a disk writes whole.
pub(super) const SECTOR: usize = 512;
/// A batch begins with its sequence number and its count.
const BATCH_HEADER: usize = 12;
/// The tag of log data, and the length of a [`Note`].
const NOTE_HEADER: [u8; 2] = [3, 8];

#[derive(Debug, PartialEq, Eq)]
struct Verdict {
    /// Up to where the file holds whole records.
    whole_bytes: u64,
    rest: Rest,
}

#[derive(Debug, PartialEq, Eq)]
enum Rest {
    Nothing,
    Torn,
    Hole { at: u64, next: u64 },
    Corrupt { at: u64, next: u64 },
}

fn judge(mut source: impl io::Read) -> io::Result<Verdict> {
    let mut block = vec![0; BLOCK];
    let mut walk = Walk {
        block_start: 0,
        whole_bytes: 0,
        inside: false,
        damage: None,
        is_blank: false,
        next: None,
    };
    loop {
        let length = fill(&mut source, &mut block)?;
        if let Some(rest) = walk.block(&block[..length]) {
            return Ok(Verdict {
                whole_bytes: walk.whole_bytes,
                rest,
            });
        }
        if length < BLOCK {
            let rest = match (walk.damage, walk.next) {
                (Some(at), Some(next)) => Rest::Hole { at, next },
                (None, _) if !walk.inside => Rest::Nothing,
                _ => Rest::Torn,
            };
            return Ok(Verdict {
                whole_bytes: walk.whole_bytes,
                rest,
            });
        }
        walk.block_start += BLOCK as u64;
    }
}

struct Walk {
    block_start: u64,
    whole_bytes: u64,
    /// A `First` was seen and its `Last` not yet.
    inside: bool,
    damage: Option<u64>,
    /// Whether the damage has a sector that may never have been written.
    is_blank: bool,
    /// The first whole record behind it.
    next: Option<u64>,
}

impl Walk {
    /// Goes through one block; ends the walk when a whole record shows that no crash did the damage.
    fn block(&mut self, block: &[u8]) -> Option<Rest> {
        let mut place = 0;
        while self.damage.is_none() && place < block.len() {
            if block.len() == BLOCK && BLOCK - place < HEADER {
                return None;
            }
            match Physical::parse(&block[place..]).filter(|record| self.fits(record.piece)) {
                Some(record) => {
                    place += record.length;
                    self.inside = matches!(record.piece, Piece::First | Piece::Middle);
                    if !self.inside {
                        self.whole_bytes = self.block_start + place as u64;
                    }
                }
                None => self.damage = Some(self.block_start + place as u64),
            }
        }
        let at = self.damage?;
        let beginning = |place: usize| {
            Physical::parse(&block[place..])
                .filter(|record| matches!(record.piece, Piece::Full | Piece::First))
                .map(|record| (place, record))
        };
        let is_here = at >= self.block_start;
        let behind = if is_here { place + 1 } else { 0 };
        let mut records = (behind..block.len()).filter_map(beginning).peekable();
        if is_here {
            let end = records.peek().map_or(block.len(), |(place, _)| *place);
            self.is_blank = has_blank_sector(&block[..end], place);
        }
        records.find_map(|(place, record)| {
            let offset = self.block_start + place as u64;
            let next = *self.next.get_or_insert(offset);
            let was_synced = offset - at > record.unsynced_bytes;
            (was_synced || !self.is_blank).then_some(Rest::Corrupt { at, next })
        })
    }

    fn fits(&self, piece: Piece) -> bool {
        match piece {
            Piece::Full | Piece::First | Piece::Other => !self.inside,
            Piece::Middle | Piece::Last => self.inside,
        }
    }
}

/// Whether one of the sectors that end in `block` has only zeroes from `from` on.
fn has_blank_sector(block: &[u8], from: usize) -> bool {
    let ends = (from / SECTOR + 1..=block.len() / SECTOR).map(|count| count * SECTOR);
    ends.map(|end| &block[from.max(end - SECTOR)..end])
        .any(|sector| sector.iter().all(|byte| *byte == 0))
}

struct Physical {
    piece: Piece,
    /// With its header.
    length: usize,
    /// As its [`Note`] says, if it begins a record.
    unsynced_bytes: u64,
}

#[derive(Clone, Copy)]
enum Piece {
    Full,
    First,
    Middle,
    Last,
    /// A record about the file itself.
    Other,
}

impl Physical {
    /// The physical record at the start of `bytes`, if it is whole.
    fn parse(bytes: &[u8]) -> Option<Self> {
        let (header, _) = bytes.split_first_chunk::<HEADER>()?;
        let [crc @ .., low, high, kind] = header;
        let payload = usize::from(u16::from_le_bytes([*low, *high]));
        let (piece, header_length) = match kind {
            1 => (Piece::Full, HEADER),
            2 => (Piece::First, HEADER),
            3 => (Piece::Middle, HEADER),
            4 => (Piece::Last, HEADER),
            5 => (Piece::Full, HEADER_WITH_NUMBER),
            6 => (Piece::First, HEADER_WITH_NUMBER),
            7 => (Piece::Middle, HEADER_WITH_NUMBER),
            8 => (Piece::Last, HEADER_WITH_NUMBER),
            9 | 10 | 130 => (Piece::Other, HEADER),
            11 | 131 => (Piece::Other, HEADER_WITH_NUMBER),
            _ => return None,
        };
        let length = header_length + payload;
        let summed = bytes.get(HEADER - 1..length)?;
        (mask(crc32c::crc32c(summed)) == u32::from_le_bytes(*crc)).then(|| Self {
            piece,
            length,
            unsynced_bytes: noted(piece, &bytes[header_length..length]),
        })
    }
}

fn noted(piece: Piece, payload: &[u8]) -> u64 {
    let first_item = payload.get(BATCH_HEADER..).unwrap_or_default();
    let note = first_item.strip_prefix(&NOTE_HEADER);
    match (note.and_then(<[u8]>::first_chunk), piece) {
        (Some(note), _) => u64::from_le_bytes(*note),
        // Its note may be in the next block, so it shows nothing.
        (None, Piece::First) if first_item.len() < NOTE_HEADER.len() + size_of::<Note>() => {
            u64::MAX
        }
        (None, _) => 0,
    }
}

/// RocksDB stores a CRC in this disguise, so that a CRC of bytes that hold CRCs is not trivial.
fn mask(crc: u32) -> u32 {
    crc.rotate_right(15).wrapping_add(0xa282_ead8)
}

fn fill(source: &mut impl io::Read, block: &mut [u8]) -> io::Result<usize> {
    let mut filled = 0;
    while filled < block.len() {
        match source.read(&mut block[filled..]) {
            Ok(0) => break,
            Ok(read) => filled += read,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(filled)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]

    use super::*;

    fn physical(kind: u8, payload: &[u8]) -> Vec<u8> {
        let summed = [&[kind], payload].concat();
        let length = u16::try_from(payload.len()).unwrap();
        [
            &mask(crc32c::crc32c(&summed)).to_le_bytes()[..],
            &length.to_le_bytes(),
            &summed,
        ]
        .concat()
    }

    fn check(bytes: &[u8], whole_bytes: usize, rest: Rest) {
        assert_eq!(
            judge(bytes).unwrap(),
            Verdict {
                whole_bytes: whole_bytes as u64,
                rest
            }
        );
    }

    /// Three records, the middle one over two blocks.
    fn three() -> (Vec<u8>, [usize; 3]) {
        let mut bytes = physical(1, &[0xAA; 100]);
        let first = bytes.len();
        bytes.extend(physical(2, &vec![0xBB; BLOCK - first - HEADER]));
        bytes.extend(physical(4, &[0xBB; 200]));
        let second = bytes.len();
        bytes.extend(physical(1, &[0xCC; 50]));
        let third = bytes.len();
        (bytes, [first, second, third])
    }

    #[test]
    fn whole_files_are_whole() {
        let (bytes, [first, second, third]) = three();
        check(&bytes, third, Rest::Nothing);
        check(&bytes[..second], second, Rest::Nothing);
        check(&bytes[..first], first, Rest::Nothing);
        check(&[], 0, Rest::Nothing);
    }

    #[test]
    fn a_cut_at_any_byte_keeps_the_whole_records_before_it() {
        let (bytes, [first, second, third]) = three();
        for end in 0..third {
            let whole = [0, first, second]
                .into_iter()
                .rfind(|whole| *whole <= end)
                .unwrap();
            let rest = if whole == end {
                Rest::Nothing
            } else {
                Rest::Torn
            };
            check(&bytes[..end], whole, rest);
        }
    }

    #[test]
    fn zeroes_behind_the_last_record_are_a_torn_tail() {
        let (mut bytes, [.., third]) = three();
        bytes.extend(vec![0; 3 * BLOCK]);
        check(&bytes, third, Rest::Torn);
    }

    #[test]
    fn a_flipped_bit_before_a_whole_record_is_corruption() {
        let (bytes, [first, second, third]) = three();
        for place in (0..300).chain(BLOCK - 50..third) {
            for bit in 0..8 {
                let mut bytes = bytes.clone();
                bytes[place] ^= 1 << bit;
                let verdict = judge(&bytes[..]).unwrap();
                let rest = if place < second { "corrupt" } else { "torn" };
                let found = match verdict.rest {
                    Rest::Corrupt { next, .. } => {
                        let behind = if place < first { first } else { second };
                        assert_eq!(next, behind as u64);
                        "corrupt"
                    }
                    Rest::Torn => "torn",
                    Rest::Hole { .. } => "holed",
                    Rest::Nothing => "whole",
                };
                assert_eq!(found, rest, "bit {bit} of byte {place}");
            }
        }
    }

    #[test]
    fn the_trailer_of_a_block_is_no_record() {
        for gap in 0..HEADER {
            let mut bytes = physical(1, &vec![1; BLOCK - HEADER - gap]);
            bytes.extend(vec![0; gap]);
            bytes.extend(physical(1, b"next"));
            check(&bytes, bytes.len(), Rest::Nothing);
        }
    }
}
