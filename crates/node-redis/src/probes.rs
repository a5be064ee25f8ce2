//! Reads that the node adds to a client's batch, to learn what the replies do not say.

use bytes::Bytes;

use atoll_core::types::mixed::{Call, Command, numbers};

use crate::memory::WORD_BYTES;

pub(crate) fn probe(command: &str, key: &Bytes, seed: u64) -> Call {
    Call {
        command: Command::named(command.as_bytes()).expect("the command table has it"),
        arguments: vec![key.clone()],
        seed,
    }
}

/// The size of the arguments of one probe for each key.
pub(crate) fn bytes_for<'a>(keys: impl Iterator<Item = &'a Bytes>) -> usize {
    keys.map(|key| WORD_BYTES + key.len()).sum()
}

/// The value of an encoded reply, if that is a non-negative integer.
pub(crate) fn integer(reply: &[u8]) -> Option<u64> {
    numbers::integer(reply.strip_prefix(b":")?.trim_ascii_end())?
        .try_into()
        .ok()
}
