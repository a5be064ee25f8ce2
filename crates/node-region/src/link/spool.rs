//! Keeps the frame of a large batch on disk, from its first byte until there is memory to decompress it.
//!
//! Files are unlinked, so they need no cleanup. Receiving never waits for other links, and never fails: an error surfaces when
//! the frame is read, so a full disk does not interrupt heartbeats.

use std::fs::{self, File};
use std::io::{self, Read as _, Seek as _, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use atoll_node_host::memory::{MemoryBudget, Pool, Reservation};
use atoll_node_host::surroundings::Work;
use atoll_replication::frame::{self, FRAME_BYTES_MAX, LINK_HEADER_BYTES, Part};
use atoll_replication::message::Batch;

use crate::node::LocalRegion;

/// The size of a write. A smaller frame needs no file.
const BUFFER_BYTES: usize = 256 << 10;

/// Assembles the large frames of one connection.
pub(super) struct Spool {
    directory: PathBuf,
    work: Work,
    memory: MemoryBudget,
    fallback: Arc<Semaphore>,
    arriving: Option<Spooled>,
}

/// The frame of a large batch.
pub(super) struct Spooled {
    pub(super) plain_bytes: usize,
    frame_bytes: usize,
    /// What is not in a file.
    buffer: Vec<u8>,
    place: Place,
}

enum Place {
    Buffer,
    File(File),
    Fallback {
        _permit: OwnedSemaphorePermit,
        _charge: Reservation,
    },
    Discarded(io::Error),
}

impl Spool {
    pub(super) fn new(
        directory: PathBuf,
        work: Work,
        memory: MemoryBudget,
        fallback: Arc<Semaphore>,
    ) -> Spool {
        Spool {
            directory,
            work,
            memory,
            fallback,
            arriving: None,
        }
    }

    /// The bytes of memory that all links share while the disk is full, because a large entry may be a delete.
    pub(super) fn fallback() -> Arc<Semaphore> {
        Arc::new(Semaphore::new(LINK_HEADER_BYTES + FRAME_BYTES_MAX))
    }

    /// Returns the frame after its last part. `has_disk` gets the size of a new file, and `None` before each write.
    pub(super) fn push(
        &mut self,
        part: &Part,
        has_disk: impl Fn(Option<usize>) -> bool,
    ) -> Option<Spooled> {
        let mut frame: Spooled = match self.arriving.take() {
            Some(frame) => frame,
            None => self.work.run_sized(part.frame_bytes, || {
                self.begin(part, has_disk(Some(part.frame_bytes)))
            }),
        };
        let is_last: bool = part.remaining_bytes == 0;
        if !matches!(frame.place, Place::Discarded(_)) {
            frame.buffer.extend_from_slice(&part.bytes);
        }
        if let Place::File(file) = &mut frame.place
            && (is_last || frame.buffer.len() >= BUFFER_BYTES)
        {
            let buffer: Vec<u8> = std::mem::take(&mut frame.buffer);
            let written: io::Result<()> = self.work.run_here(|| {
                if has_disk(None) {
                    file.write_all(&buffer)
                } else {
                    Err(disk_full())
                }
            });
            if let Err(error) = written {
                frame.place = Place::Discarded(error);
            }
        }
        if is_last {
            return Some(frame);
        }
        self.arriving = Some(frame);
        None
    }

    fn begin(&self, part: &Part, has_disk: bool) -> Spooled {
        let place: Place = self.place_for(part.frame_bytes, has_disk);
        let buffer: Vec<u8> = match place {
            Place::Buffer | Place::Fallback { .. } => Vec::with_capacity(part.frame_bytes),
            Place::File(_) | Place::Discarded(_) => Vec::new(),
        };
        Spooled {
            plain_bytes: part.plain_bytes,
            frame_bytes: part.frame_bytes,
            buffer,
            place,
        }
    }

    fn place_for(&self, bytes: usize, has_disk: bool) -> Place {
        if bytes <= BUFFER_BYTES {
            return Place::Buffer;
        }
        let error: io::Error = match has_disk.then(|| create_file(&self.directory)) {
            Some(Ok(file)) => return Place::File(file),
            Some(Err(error)) => error,
            None => disk_full(),
        };
        let permits: u32 = u32::try_from(bytes).unwrap_or(u32::MAX);
        match Arc::clone(&self.fallback).try_acquire_many_owned(permits) {
            Ok(permit) => Place::Fallback {
                _permit: permit,
                _charge: self.memory.charge(Pool::Replication, bytes),
            },
            Err(_) => Place::Discarded(error),
        }
    }
}

/// Whether a file of this size may begin, or, with `None`, continue.
pub(super) fn has_disk_for(node: &LocalRegion, new_bytes: Option<usize>) -> bool {
    let raft = &node.raft;
    matches!(node.host.surroundings.work, Work::Threads)
        && raft.has_reserve()
        && new_bytes
            .is_none_or(|bytes| raft.full_disk().is_none() && raft.lacks_room_for(bytes).is_none())
}

pub(super) fn create_file(directory: &Path) -> io::Result<File> {
    let name: String = format!("link-batch-{}", rand::random::<u64>());
    let path: PathBuf = directory.join(name);
    let file: File = File::create_new(&path)?;
    fs::remove_file(&path)?;
    Ok(file)
}

impl Spooled {
    /// Loads, checks and decompresses the batch, and frees its compressed form. This blocks.
    pub(super) fn unpack(self) -> io::Result<Batch> {
        let mut buffer: Vec<u8> = self.buffer;
        match self.place {
            Place::Buffer | Place::Fallback { .. } => {}
            Place::File(mut file) => {
                buffer = vec![0_u8; self.frame_bytes];
                file.rewind()?;
                file.read_exact(&mut buffer)?;
            }
            Place::Discarded(error) => return Err(error),
        }
        frame::read_batch(Bytes::from(buffer)).map_err(io::Error::other)
    }
}

fn disk_full() -> io::Error {
    io::Error::new(io::ErrorKind::StorageFull, "the disk is full")
}

#[cfg(test)]
pub(super) mod tests {
    use std::hash::{DefaultHasher, Hasher as _};
    use std::time::Duration;

    use atoll_replication::frame::{Decoder, Encoder};
    use atoll_replication::message::Downstream;
    use atoll_replication::mux::{Input, Receiver, Sender, Signal};

    use super::*;

    const BYTES: usize = 1 << 20;

    fn batch(is_random: bool) -> Batch {
        let mut entries: Vec<u8> = vec![0_u8; BYTES];
        if is_random {
            let mut hasher = DefaultHasher::new();
            for word in entries.chunks_mut(8) {
                hasher.write_u8(1);
                word.copy_from_slice(&hasher.finish().to_le_bytes());
            }
        }
        Batch {
            min_reader: 1,
            count: 1,
            entries: Bytes::from(entries),
        }
    }

    fn encoded(is_random: bool) -> Bytes {
        Encoder::new().encode(&Downstream::Batch(batch(is_random)))
    }

    /// Its fallback fits one frame.
    fn new_spool() -> Spool {
        let fallback = Arc::new(Semaphore::new(2 * BYTES));
        Spool::new(
            std::env::temp_dir(),
            Work::Threads,
            MemoryBudget::default(),
            fallback,
        )
    }

    fn whole(bytes: Bytes) -> Part {
        Part {
            frame_bytes: bytes.len(),
            plain_bytes: BYTES,
            remaining_bytes: 0,
            bytes,
        }
    }

    /// A compressed batch of 1 MiB.
    pub(in crate::link) fn spooled() -> Spooled {
        new_spool().push(&whole(encoded(false)), |_| true).unwrap()
    }

    #[test]
    fn large_batches_of_old_and_new_sources_arrive_in_order_without_being_held_in_memory() {
        for multiplexes in [false, true] {
            let (mut sender, mut spool) = (Sender::default(), new_spool());
            let mut receiver = Receiver::<Downstream>::default();
            receiver.split_batches_above(BYTES / 2);
            if multiplexes {
                sender.switch();
            }
            let kinds: [bool; 3] = [false, true, false];
            for is_random in kinds {
                sender.push_batch(encoded(is_random), Duration::ZERO);
            }
            let mut frames: Vec<Spooled> = Vec::new();
            while let Some(chunk) = sender.next_chunk(Duration::ZERO) {
                for bytes in chunk.chunks(13) {
                    receiver.push(bytes);
                    while let Some(input) = receiver.next_input().unwrap() {
                        match input {
                            Input::Part(part) => frames.extend(spool.push(&part, |_| true)),
                            Input::Signal(Signal::Mark) => {
                                sender.on_signal(Signal::Echo, Duration::ZERO);
                            }
                            Input::Signal(_) => {}
                            Input::Message(_) => panic!("a large batch was decompressed"),
                        }
                    }
                    if let Some(frame) = &spool.arriving {
                        assert!(receiver.is_mid_batch() && frame.buffer.len() < BUFFER_BYTES);
                    }
                }
            }
            assert_eq!(frames.len(), kinds.len());
            for (frame, is_random) in frames.into_iter().zip(kinds) {
                assert!(frame.plain_bytes >= BYTES && frame.buffer.capacity() < 4096);
                assert_eq!(frame.unpack().unwrap(), batch(is_random));
            }
        }
    }

    #[test]
    fn a_full_disk_uses_bounded_memory() {
        let (mut spool, part) = (new_spool(), whole(encoded(true)));
        let kept: Spooled = spool.push(&part, |_| false).unwrap();
        let excess: Spooled = spool.push(&part, |_| false).unwrap();
        let interrupted: Spooled = spool
            .push(&part, |new| new == Some(part.frame_bytes))
            .unwrap();
        assert_eq!(
            spool.memory.reserved_bytes(Pool::Replication),
            part.frame_bytes
        );
        for frame in [excess, interrupted] {
            assert_eq!(frame.buffer.capacity(), 0);
            assert_eq!(
                frame.unpack().unwrap_err().kind(),
                io::ErrorKind::StorageFull
            );
        }
        assert_eq!(kept.unpack().unwrap(), batch(true));
        assert_eq!(spool.fallback.available_permits(), 2 * BYTES);
    }

    #[test]
    fn a_corrupt_frame_is_rejected() {
        let mut bytes: Vec<u8> = encoded(true).to_vec();
        bytes[BYTES / 2] ^= 1;
        let frame: Spooled = new_spool()
            .push(&whole(Bytes::from(bytes)), |_| true)
            .unwrap();
        assert!(frame.unpack().unwrap_err().to_string().contains("checksum"));
    }

    #[test]
    fn without_a_spool_the_decoder_gives_up_a_large_buffer() {
        let mut decoder = Decoder::<Downstream>::new();
        decoder.push(&encoded(true));
        decoder.push(&encoded(false));
        let Ok(Some(Downstream::Batch(first))) = decoder.next() else {
            panic!("expected a batch");
        };
        assert!(first.entries.is_unique());
        assert_eq!(decoder.next(), Ok(Some(Downstream::Batch(batch(false)))));
    }
}
