//! Sends the writes of a large operation in pieces, because their JSON can be many times the size of the entry.
//!
//! A reader holds only the entry and one piece. Each piece is encoded by a long read, which reserves the memory first.

use std::iter::Enumerate;

use bytes::Bytes;

use atoll_core::types::{self, Steps};
use atoll_core::{DataType, Operation};
use atoll_node_host::memory::Pool;
use atoll_store::StoreError;

use super::{Chunk, Line};
use crate::{Data, DataError, Retains};

/// Writes with up to this much JSON are encoded together with their line.
const INLINE_BYTES_MAX: usize = 1 << 20;
/// The last step of a piece may exceed this.
const PIECE_BYTES: usize = 256 << 10;
/// A step is held as rendered, and in its piece, whose buffer is copied when it grows.
const COPIES: usize = 3;

/// Appends steps to an unfinished line until the buffer has the given size. After the last step, ends the line and returns `true`.
pub(crate) type EncodeWrites = fn(&mut Enumerate<Steps>, usize, &mut Vec<u8>) -> bool;

/// The remaining steps of a line whose beginning has been encoded.
pub(crate) struct LargeWrites {
    steps: Enumerate<Steps>,
    memory_bytes: usize,
}

impl LargeWrites {
    /// `None` unless the line [has large writes](Line::has_large_writes). Fails if the node is too small for them.
    pub(crate) fn of(
        data: &Data,
        chunk: &Chunk,
        line: &Line,
    ) -> Result<Option<LargeWrites>, DataError> {
        let Some(memory_bytes) = line.piece_memory_bytes else {
            return Ok(None);
        };
        data.memory()
            .check(Pool::Reads, chunk.entry_bytes + memory_bytes)?;
        Ok(line.steps(&chunk.catalog).map(|steps: Steps| LargeWrites {
            steps: steps.enumerate(),
            memory_bytes,
        }))
    }

    /// The next piece of the line, and what remains after that piece.
    pub(crate) async fn next_piece(
        mut self,
        data: &Data,
        encode: EncodeWrites,
    ) -> Result<(Bytes, Option<LargeWrites>), DataError> {
        let bytes: usize = self.memory_bytes;
        let encoding = data.long_read(
            Retains::Response,
            move |_, state| state.reserve_memory(bytes).map_err(StoreError::from),
            move |_, (), _| {
                let mut piece: Vec<u8> = Vec::new();
                let is_last: bool = encode(&mut self.steps, PIECE_BYTES, &mut piece);
                Ok((Bytes::from(piece), (!is_last).then_some(self)))
            },
        );
        encoding.await
    }
}

/// The memory for encoding any piece of an operation's writes. `None` if they are small enough to need no pieces.
pub(super) fn piece_memory_bytes(data_type: DataType, operation: &Operation) -> Option<usize> {
    let (mut total_bytes, mut largest_bytes): (usize, usize) = (0, 0);
    for write in operation.writes.stream() {
        let bytes: usize = types::described_bytes(data_type, &write);
        total_bytes += bytes;
        largest_bytes = largest_bytes.max(bytes);
    }
    (total_bytes > INLINE_BYTES_MAX).then_some(COPIES * (PIECE_BYTES + largest_bytes))
}
