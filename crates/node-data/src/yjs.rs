//! Looks into the updates of Yjs. Nothing else does, so nodes with other versions of `yrs` stay equal.
//!
//! | files | do |
//! |---|---|
//! | [`shape`], [`lib0`] | check an update before `yrs` sees it |
//! | [`updates`], [`shown`], [`folding`] | merge updates, show them, and store few in place of many |
//! | [`undo`] | takes a text back to what it was |

pub mod folding;
pub mod lib0;
pub mod shape;
pub mod shown;
pub(crate) mod undo;
pub mod updates;

use atoll_core::intent::Rejection;

/// Most bytes of one text as it is stored, and so of one update.
pub const TEXT_BYTES_MAX: usize = 16 << 20;

/// Refuses what would make a text of `bytes` too large. Deleting is always possible.
pub fn check_size(bytes: u64, update: &updates::Checked) -> Result<(), Rejection> {
    match update.inserts {
        true => check_room(bytes, update.bytes.len()),
        false => Ok(()),
    }
}

/// Refuses `more` bytes that would make a text too large.
pub(crate) fn check_room(bytes: u64, more: usize) -> Result<(), Rejection> {
    if bytes + more as u64 > TEXT_BYTES_MAX as u64 {
        return Err(Rejection::TooLarge(
            "a text has 16 MiB at most: delete some of it, or begin another one".into(),
        ));
    }
    Ok(())
}
