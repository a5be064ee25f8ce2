//! Live text: Yjs over WebSockets at `/live`, over [`crate::data`]. See docs/develop/texts.md.
//!
//! | files | do |
//! |---|---|
//! | [`handshake`], [`socket`], [`close`] | one connection: frames, bounds, why it ends |
//! | [`conversation`], [`message`] | what y-websocket and Hocuspocus say on it |
//! | [`rooms`], [`room`], [`outbox`], [`cursors`] | one open text: its writes, and who hears what |
//! | [`shape`], [`lib0`] | check an update before `yrs` sees it |
//! | [`updates`], [`shown`], [`folding`] | merge updates, show them, and store few in place of many |
//! | [`undo`] | takes a text back to what it was |

mod close;
mod conversation;
mod cursors;
pub(crate) mod folding;
mod handshake;
mod lib0;
mod message;
mod outbox;
mod room;
mod rooms;
mod shape;
pub(crate) mod shown;
mod socket;
pub(crate) mod undo;
pub(crate) mod updates;

use atoll_core::intent::Rejection;

pub(crate) use self::handshake::{PATH, serve, template};
pub(crate) use self::rooms::Rooms;

/// Most bytes of one text as it is stored, and so of one update.
pub(crate) const TEXT_BYTES_MAX: usize = 16 << 20;

/// Refuses what would make a text of `bytes` too large. Deleting is always possible.
pub(crate) fn check_size(bytes: u64, update: &updates::Checked) -> Result<(), Rejection> {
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
