//! The end of the write-ahead log: zeroes lie ahead of it, and records say how much before them was not synced.
//!
//! A sync of a file that has grown writes the file's size and extents too, one after the other. One of blocks that were there
//! already writes only those. The disk may then take the sectors of one sync in any order, so a power cut can leave a hole with whole
//! records behind it. [`wal`] tells that from damage by what those records say.

use std::{
    fs::{self, OpenOptions},
    io::{self, Write as _},
    path::{Path, PathBuf},
    sync::{
        Mutex, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
};

use super::wal;

/// About so many zeroes are added at once. A new log gets its first when it has that much.
pub(super) const ZEROES_BYTES: usize = 256 << 10;
/// Zeroes are written to the disk too, which pays only where so many records share them.
const RECORDS_MIN: usize = 16;

/// All records of the log are written through it.
#[derive(Default)]
pub(super) struct Tail {
    /// Locked while a record is written, so they are counted in their order.
    stretch: Mutex<Stretch>,
    /// Bytes since the engine was opened, rounded up; and those of them that are known to be on the disk.
    written: AtomicU64,
    synced: AtomicU64,
}

/// What was written since zeroes were last due.
struct Stretch {
    /// Until they are due again. Records count rounded down, so the zeroes are used up before there are more.
    bytes_left: usize,
    records: usize,
    /// Where zeroes were added when it began.
    padded: Option<Padded>,
}

struct Padded {
    file: PathBuf,
    /// Its length with the zeroes.
    bytes: u64,
}

impl Default for Stretch {
    fn default() -> Self {
        Stretch {
            bytes_left: ZEROES_BYTES,
            records: 0,
            padded: None,
        }
    }
}

impl Tail {
    /// Has `write` write a record that begins with the note it is given, and answer with the record's size.
    pub(super) fn append<E>(
        &self,
        directory: &Path,
        write: impl FnOnce(Option<wal::Note>) -> Result<usize, E>,
    ) -> Result<(), E> {
        let mut stretch = self.stretch.lock().unwrap_or_else(PoisonError::into_inner);
        let unsynced = self.written.load(Ordering::Acquire) - self.synced.load(Ordering::Acquire);
        let bytes = write((unsynced > 0).then(|| unsynced.to_le_bytes()))?;
        self.written
            .fetch_add(wal::stored_bytes_max(bytes) as u64, Ordering::Release);
        stretch.bytes_left = stretch.bytes_left.saturating_sub(wal::HEADER + bytes);
        stretch.records += 1;
        if stretch.bytes_left == 0 {
            let ended = std::mem::take(&mut *stretch);
            if ended.records >= RECORDS_MIN {
                // Without zeroes, syncs only take longer.
                let padded = newest_file(directory, ended.padded).and_then(add_zeroes);
                *stretch = padded.unwrap_or_default();
            }
        }
        Ok(())
    }

    /// Has `sync` bring all records to the disk. Others may be appended meanwhile.
    pub(super) fn sync<E>(&self, sync: impl FnOnce() -> Result<(), E>) -> Result<(), E> {
        let written = self.written.load(Ordering::Acquire);
        sync()?;
        self.synced.fetch_max(written, Ordering::Release);
        Ok(())
    }
}

/// One whose records have outgrown its zeroes is still written to. That spares listing the files of a large node.
fn newest_file(directory: &Path, last: Option<Padded>) -> io::Result<PathBuf> {
    let has_grown =
        |last: &Padded| fs::metadata(&last.file).is_ok_and(|now| now.len() > last.bytes);
    if let Some(last) = last.filter(has_grown) {
        return Ok(last.file);
    }
    let newest = wal::files(directory).map_err(io::Error::other)?.pop();
    Ok(newest.ok_or(io::ErrorKind::NotFound)?)
}

/// They go behind all that the file has, so they can overwrite nothing; RocksDB writes on at its own position.
fn add_zeroes(path: PathBuf) -> io::Result<Stretch> {
    let mut file = OpenOptions::new().append(true).open(&path)?;
    let before = file.metadata()?.len();
    // RocksDB takes a few bytes at the end for a torn header, unless they end a block.
    let beyond_block = usize::try_from(before % wal::BLOCK as u64).map_err(io::Error::other)?;
    let count = ZEROES_BYTES - beyond_block;
    file.write_all(&vec![0; count])?;
    Ok(Stretch {
        bytes_left: count,
        records: 0,
        padded: Some(Padded {
            file: path,
            bytes: before + count as u64,
        }),
    })
}
