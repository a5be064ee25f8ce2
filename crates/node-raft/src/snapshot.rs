//! Snapshots: a region's whole state on its way to a node that lacks too much of the log.
//!
//! The stream: pieces, each with its length (4 bytes, little-endian) before it. The first is the head
//! ([`super::message`]), the others are the store's own chunks, compressed (zstd), which check themselves
//! ([`atoll_store::transfer`]). What is received is spooled ([`super::spool`]): the state that is there goes only once
//! the new one has arrived.

use std::io::{self, BufRead, Read};
use std::sync::{Arc, Mutex, PoisonError};

use axum::body::BodyDataStream;
use bytes::{Buf, BufMut, Bytes, BytesMut};
use futures_util::StreamExt;
use tokio::sync::mpsc;

use atoll_store::engine::{self, Engine, HUGE_VALUE_BYTES};
use atoll_store::transfer::{CHUNK_BYTES, Installer, Sender};

use super::checkpoint_reader::CheckpointReader;
use super::message::{self, Head};
use super::spool::{NotReceived, Spool, Spooled};
use atoll_node_host::memory::{MemoryBudget, Pool};
use atoll_node_host::surroundings::Work;

/// Each has at most [`CHUNK_BYTES`].
const QUEUED_SLICES: usize = 4;
/// Chunks say their own length in as many bits.
const CHUNK_BYTES_MAX: u64 = u32::MAX as u64;
const LENGTH_BYTES: usize = 4;
const ZSTD_LEVEL: i32 = 1;

/// What a snapshot is, besides its place in the log.
pub(crate) enum SnapshotData {
    /// The state on this node's disk, flushed; nobody asks to be sent it.
    Flushed,
    /// The state at one instant, to be sent, and about what it takes on the disk.
    Checkpoint(Arc<dyn engine::Read>, u64, Work),
    /// A state that came from another node.
    Received(Spooled),
}

impl SnapshotData {
    /// About what it takes on the disk, as far as that is of use.
    pub(super) fn size_bytes(&self) -> u64 {
        match self {
            SnapshotData::Checkpoint(_, bytes, _) => *bytes,
            SnapshotData::Flushed | SnapshotData::Received(_) => 0,
        }
    }
}

/// The bytes of a snapshot, made as they are taken, off the threads that serve requests.
pub(super) fn stream(
    head: Bytes,
    data: SnapshotData,
    memory: MemoryBudget,
) -> io::Result<mpsc::Receiver<io::Result<Bytes>>> {
    let SnapshotData::Checkpoint(checkpoint, _, work) = data else {
        return Err(io::Error::other("this snapshot cannot be sent"));
    };
    let mut reader = CheckpointReader::new(checkpoint, memory.clone(), work);
    let sender = Sender::new(reader.checkpoint()).map_err(io::Error::other)?;
    let sender = Arc::new(Mutex::new(sender));
    let (queue, taken) = mpsc::channel(QUEUED_SLICES);
    tokio::spawn(async move {
        let mut next: Option<Bytes> = Some(piece(&head));
        for number in 0.. {
            let Some(made) = next.take() else { return };
            if !enqueue(&queue, made).await {
                return;
            }
            let budget: &MemoryBudget = &memory;
            let turn_of = |bytes: usize| async move {
                Some((
                    budget.reserve_replicated(bytes).await,
                    budget.load_turn().await,
                ))
            };
            let (sender, memory) = (Arc::clone(&sender), memory.clone());
            let make = move || -> io::Result<Option<Bytes>> {
                let mut sender = sender.lock().unwrap_or_else(PoisonError::into_inner);
                let chunk: Option<Bytes> = sender.chunk(number).map_err(io::Error::other)?;
                let packed: Option<Bytes> = chunk.map(|chunk| pack(&chunk)).transpose()?;
                Ok(packed.map(|packed| {
                    memory
                        .charge(Pool::Replication, packed.len())
                        .attach(packed)
                }))
            };
            let made = tokio::select! {
                biased;
                () = queue.closed() => return,
                made = reader.run(turn_of, make) => made,
            };
            match made.flatten() {
                Ok(made) => next = made,
                Err(error) => {
                    tracing::warn!(%error, "cannot send a snapshot");
                    drop(queue.send(Err(error)).await);
                }
            }
        }
    });
    Ok(taken)
}

/// Queues a piece in slices, and thus frees it before the next one is made. `false` if the connection is gone.
async fn enqueue(queue: &mpsc::Sender<io::Result<Bytes>>, piece: Bytes) -> bool {
    for slice in piece.chunks(CHUNK_BYTES) {
        if queue.send(Ok(Bytes::copy_from_slice(slice))).await.is_err() {
            return false;
        }
    }
    true
}

/// The piece of a chunk.
fn pack(chunk: &[u8]) -> io::Result<Bytes> {
    Ok(piece(&zstd::bulk::compress(chunk, ZSTD_LEVEL)?))
}

fn piece(bytes: &[u8]) -> Bytes {
    let length = u32::try_from(bytes.len()).expect("pieces are bounded far below 4 GiB");
    let mut piece = BytesMut::with_capacity(LENGTH_BYTES + bytes.len());
    piece.put_u32_le(length);
    piece.put_slice(bytes);
    piece.freeze()
}

/// Receives a stream, while there is room for it. Answers with its head.
pub(super) async fn receive(
    mut spool: Spool,
    mut body: BodyDataStream,
) -> Result<(Head, Spooled), NotReceived> {
    let mut start = BytesMut::new();
    let mut head = None;
    while let Some(bytes) = body.next().await {
        let bytes = bytes.map_err(io::Error::other)?;
        if head.is_some() {
            spool.write(&bytes).await?;
            continue;
        }
        start.extend_from_slice(&bytes);
        if let Some(first) = take_head(&mut start)? {
            spool.state_bytes = first.state_bytes;
            spool.write(&start.split()).await?;
            head = Some(first);
        }
    }
    let spooled = spool.end().await?;
    let head = head.ok_or_else(|| io::Error::from(io::ErrorKind::UnexpectedEof))?;
    Ok((head, spooled))
}

/// The first piece, once it is whole.
fn take_head(start: &mut BytesMut) -> io::Result<Option<Head>> {
    let Some(length) = start.first_chunk::<LENGTH_BYTES>() else {
        return Ok(None);
    };
    let length = u32::from_le_bytes(*length) as usize;
    if length > CHUNK_BYTES {
        return Err(io::Error::other("the snapshot header is too long"));
    }
    if start.len() < LENGTH_BYTES + length {
        return Ok(None);
    }
    start.advance(LENGTH_BYTES);
    message::read_snapshot_head(start.split_to(length).freeze()).map(Some)
}

/// Puts a received state in the place of the engine's.
pub(super) fn install(spooled: &Spooled, engine: &Arc<dyn Engine>) -> io::Result<()> {
    let mut installer = Installer::begin(Arc::clone(engine)).map_err(io::Error::other)?;
    let mut from = spooled.read();
    while let Some(chunk) = unpack_next(&mut from)? {
        installer.push(&chunk).map_err(io::Error::other)?;
        // A flush holds further copies of a huge record, so it must not overlap the next chunk.
        if chunk.len() > HUGE_VALUE_BYTES {
            drop(chunk);
            engine.flush().map_err(io::Error::other)?;
        }
    }
    let installed = installer.finish().map_err(io::Error::other)?;
    tracing::info!(pairs = installed.pairs, "snapshot installed");
    Ok(())
}

/// The next chunk. What is there bounds it, whatever its length says.
fn unpack_next(from: &mut impl BufRead) -> io::Result<Option<Vec<u8>>> {
    let mut length = [0; LENGTH_BYTES];
    match from.read_exact(&mut length) {
        Ok(()) => {}
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(None),
        Err(error) => return Err(error),
    }
    let packed = from.take(u32::from_le_bytes(length).into());
    let mut chunk = Vec::with_capacity(CHUNK_BYTES);
    let unpacked = zstd::Decoder::with_buffer(packed)?;
    unpacked.take(CHUNK_BYTES_MAX).read_to_end(&mut chunk)?;
    Ok(Some(chunk))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]

    use std::time::Duration;

    use tokio::time::timeout;

    use atoll_core::{ReplicaId, StoreId};
    use atoll_node_host::memory::Plan;
    use atoll_store::engine::{Batch, Family, RocksEngine, Settings};
    use atoll_store::{Identity, Region};

    use super::*;

    /// Caught: a chunk above 64 MiB was refused when the state that was there had been thrown away already.
    #[test]
    fn chunks_of_any_size_come_back_as_they_were_packed() {
        let chunks = [vec![], vec![1; 100], vec![7; 65 << 20], b"last".to_vec()];
        let spooled: Vec<u8> = chunks
            .iter()
            .flat_map(|chunk| pack(chunk).unwrap())
            .collect();
        assert!(spooled.len() < 1 << 20, "they are compressed");
        let mut from = &spooled[..];
        for chunk in chunks {
            assert!(unpack_next(&mut from).unwrap() == Some(chunk));
        }
        assert_eq!(unpack_next(&mut from).unwrap(), None);
    }

    #[tokio::test]
    async fn a_large_piece_is_queued_in_slices_that_do_not_keep_it() {
        let memory = MemoryBudget::default();
        let bytes = Vec::from_iter((0..10 * CHUNK_BYTES + 1).map(|n| n.to_le_bytes()[2]));
        let charge = memory.charge(Pool::Replication, bytes.len());
        let (queue, mut taken) = mpsc::channel(11);
        assert!(enqueue(&queue, charge.attach(bytes.clone().into())).await);
        assert_eq!(memory.reserved_bytes(Pool::Replication), 0);
        let slices = Vec::from_iter(std::iter::from_fn(|| taken.try_recv().ok()?.ok()));
        assert!(slices.iter().all(|slice| slice.len() <= CHUNK_BYTES));
        assert!(slices.concat() == bytes);
    }

    #[tokio::test(start_paused = true)]
    async fn a_huge_log_entry_waits_for_a_large_write() {
        let directory = tempfile::tempdir().unwrap();
        let engine = RocksEngine::open(directory.path(), &Settings::default()).unwrap();
        let identity = Identity {
            store: StoreId(1),
            region: "eu".parse().unwrap(),
            replica: ReplicaId(1),
        };
        Region::form(&engine, &identity).unwrap();
        let mut batch = Batch::new();
        batch.put(Family::Arrival, b"entry", &vec![0; HUGE_VALUE_BYTES + 1]);
        engine.commit(&batch).unwrap();
        let memory = MemoryBudget::new(Plan::new(None, Some(512 << 20)));
        let write = memory.reserve_replicated(300 << 20).await;
        let data = SnapshotData::Checkpoint(engine.checkpoint().unwrap(), 0, Work::Threads);
        let mut slices = stream(Bytes::new(), data, memory.clone()).unwrap();
        let mut sent = std::pin::pin!(async {
            while let Some(slice) = slices.recv().await {
                slice.unwrap();
            }
        });
        let patience = Duration::from_secs(10);
        assert!(timeout(patience, &mut sent).await.is_err());
        drop(write);
        assert!(timeout(patience, sent).await.is_ok());
    }

    #[test]
    fn a_chunk_that_is_cut_off_is_an_error() {
        let whole = pack(b"a chunk").unwrap();
        for end in LENGTH_BYTES..whole.len() {
            assert!(unpack_next(&mut &whole[..end]).is_err(), "at {end}");
        }
    }
}
