//! Keeps a large frame on disk while a link transmits it, so that slow links cannot hold the memory that apply needs.

use std::fs::File;
use std::io::{self, Read as _, Seek as _, Write as _};
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;

use atoll_node_host::memory::Pool;
use atoll_node_host::surroundings::Work;
use atoll_replication::mux::Sender;

use super::spool;
use crate::node::LocalRegion;

/// No piece is smaller, because a [`Sender`] treats a small batch as a whole frame.
const PIECE_BYTES: usize = 512 << 10;

/// The rest of a frame whose beginning is queued in a [`Sender`].
pub(super) struct Unsent {
    file: File,
    pieces: usize,
}

impl Unsent {
    /// Shortens `frame` to its beginning, if the replication pool is overfull and the disk has space for the rest.
    pub(super) fn split_if_needed(node: &LocalRegion, frame: &mut Bytes) -> Option<Unsent> {
        let memory = &node.host.memory;
        if frame.len() < 4 * PIECE_BYTES
            || memory.plan().limit_bytes.is_none()
            || memory.reserved_bytes(Pool::Replication) <= memory.capacity(Pool::Replication)
            || node.raft.group.disk_stalled().is_some()
        {
            return None;
        }
        node.host.surroundings.work.run_here(|| {
            spool::has_disk_for(node, Some(frame.len()))
                .then(|| Unsent::split(&node.host.config.data, frame))?
                .inspect_err(
                    |error| tracing::warn!(%error, "cannot move an outgoing batch to disk"),
                )
                .ok()
        })
    }

    fn split(directory: &Path, frame: &mut Bytes) -> io::Result<Unsent> {
        let pieces: usize = frame.len() / PIECE_BYTES - 1;
        let (beginning, rest) = frame.split_at(frame.len() - pieces * PIECE_BYTES);
        let mut file: File = spool::create_file(directory)?;
        file.write_all(rest)?;
        file.rewind()?;
        *frame = Bytes::copy_from_slice(beginning);
        Ok(Unsent { file, pieces })
    }

    /// Must directly follow each [`Sender::next_chunk`]. The sender would put other frames into a gap between two pieces.
    pub(super) fn refill(
        unsent: &mut Option<Unsent>,
        sender: &mut Sender,
        work: Work,
        now: Duration,
    ) -> io::Result<()> {
        let Some(rest) = unsent else {
            return Ok(());
        };
        let is_drained: bool = if sender.has_switched() {
            sender.batch_bytes() > 0
        } else {
            sender.accepts_control()
        };
        if is_drained {
            let mut piece: Vec<u8> = vec![0; PIECE_BYTES];
            work.run_here(|| rest.file.read_exact(&mut piece))?;
            sender.push_batch(piece.into(), now);
            rest.pieces -= 1;
            if rest.pieces == 0 {
                work.run_here(|| *unsent = None);
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use atoll_replication::frame::Encoder;
    use atoll_replication::message::{Batch, Downstream};
    use atoll_replication::mux::{Input, Receiver, Signal};

    use super::*;

    #[test]
    fn a_frame_from_disk_arrives_whole_and_before_the_next_batch() {
        let batch = |bytes: usize| {
            let entries: Vec<u8> = (0..bytes).map(|_| rand::random::<u8>()).collect();
            Downstream::Batch(Batch {
                min_reader: 1,
                count: 1,
                entries: entries.into(),
            })
        };
        let sent: [Downstream; 2] = [batch(4 * PIECE_BYTES + 1), batch(10)];
        for multiplexes in [true, false] {
            let (mut sender, mut receiver) = (Sender::default(), Receiver::<Downstream>::default());
            if multiplexes {
                sender.switch();
            }
            let (mut encoder, now) = (Encoder::new(), Duration::ZERO);
            let mut frame: Bytes = encoder.encode(&sent[0]);
            let mut unsent = Some(Unsent::split(&std::env::temp_dir(), &mut frame).unwrap());
            assert!(frame.len() < 2 * PIECE_BYTES);
            sender.push_batch(frame, now);
            let (mut next, mut received) = (Some(encoder.encode(&sent[1])), Vec::new());
            for step in 0..10_000 {
                // A bandwidth limit pauses the link at times.
                sender.limit_fragments(if step % 3 == 0 { 0 } else { usize::MAX });
                if let Some(frame) = next.take_if(|_| sender.batch_bytes() > 0) {
                    sender.push_batch(frame, now);
                }
                receiver.push(&sender.next_chunk(now).unwrap_or_default());
                Unsent::refill(&mut unsent, &mut sender, Work::Threads, now).unwrap();
                while let Some(input) = receiver.next_input().unwrap() {
                    match input {
                        Input::Message(message) => received.push(message),
                        Input::Signal(Signal::Mark) => sender.on_signal(Signal::Echo, now),
                        Input::Signal(_) | Input::Part(_) => {}
                    }
                }
            }
            assert!(received == sent && unsent.is_none());
        }
    }
}
