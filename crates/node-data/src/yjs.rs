//! Looks into the updates of Yjs. Nothing else does, so nodes of different versions stay equal.
//!
//! | files | do |
//! |---|---|
//! | [`lib0`], [`run`], [`decode`], [`encode`] | an update's bytes |
//! | [`shape`], [`clocks`] | what it inserts and deletes |
//! | [`merged`], [`garbage`] | many updates as one, without what was deleted. Content is copied, and never interpreted |
//! | [`updates`], [`folding`] | check and merge updates, and store few in place of many |
//! | [`document`], [`shown`], [`undo`] | load them into `yrs`, to show a text or to take it back to what it was |
//! | [`hazards`], [`repair`] | reject or neutralize items that would make a text unreadable |
//! | [`parts`] | imports a text that exceeds one update |
//! | [`footprint`] | reserves memory by the number of changes |
//! | [`isolated`] | runs `yrs` in a worker process |

mod clocks;
mod decode;
mod document;
mod encode;
pub mod folding;
pub mod footprint;
mod garbage;
mod hazards;
mod isolated;
pub mod lib0;
mod merged;
pub mod parts;
mod repair;
mod run;
pub mod shape;
mod shown;
mod undo;
pub mod updates;

use atoll_core::intent::Rejection;

pub use self::isolated::PROGRAM;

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
pub fn check_room(bytes: u64, more: usize) -> Result<(), Rejection> {
    if bytes + more as u64 > TEXT_BYTES_MAX as u64 {
        return Err(Rejection::TooLarge(
            "the text would exceed the 16 MiB limit; delete some content, or start a new text"
                .into(),
        ));
    }
    Ok(())
}
