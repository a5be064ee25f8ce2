//! The limits within which an import recreates values that have outgrown the limits of ordinary writes.

pub use atoll_core::types::counter_terms;

use super::VALUE_BYTES_MAX;

/// The media type of a Yjs update that may take a text up to [`TEXT_BYTES_MAX`].
pub const TEXT_PART: &str = "application/vnd.atoll.text-part";
/// 16 regions can add 16 MiB each, which is also the most that an export reads. The rest is for the framing of parts.
pub const TEXT_BYTES_MAX: usize = 272 << 20;
/// For a field's path with every character escaped.
const PATH_BYTES: usize = 32 << 10;

/// Whether a batch accepts these operations with the flag `oversized`.
///
/// Stored numbers take up to four times the bytes of notations such as `1e15`, and a merge function's result can reach the
/// limit without the field's path. Nothing else grows, which bounds the number of values to parse.
#[must_use]
pub fn fits(operations: &str) -> bool {
    let is_numeric = |byte: &u8| matches!(byte, b'0'..=b'9' | b'.' | b'+' | b'-' | b'e');
    operations.len() <= 4 * VALUE_BYTES_MAX
        && operations.bytes().filter(|byte| !is_numeric(byte)).count()
            <= VALUE_BYTES_MAX + PATH_BYTES
}
