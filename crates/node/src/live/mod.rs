//! Live text: Yjs over WebSockets at `/live`, over [`crate::data`]. See docs/develop/texts.md.
//!
//! | files | do |
//! |---|---|
//! | [`handshake`], [`socket`], [`close`] | one connection: frames, bounds, why it ends |
//! | [`conversation`], [`message`] | what y-websocket and Hocuspocus say on it |
//! | [`rooms`], [`room`], [`outbox`], [`cursors`] | one open text: its writes, and who hears what |

mod close;
mod conversation;
mod cursors;
mod handshake;
mod message;
mod outbox;
mod room;
mod rooms;
mod socket;

pub(crate) use self::handshake::{PATH, serve, template};
pub(crate) use self::rooms::Rooms;
