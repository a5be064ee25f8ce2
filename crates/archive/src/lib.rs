//! Keeps a copy outside: whole states and entries in a bucket or folder, and the way back. See docs/develop/archive.md.
//!
//! - `bucket`: objects in a folder or on a `server`; `variables`: its credentials and key
//! - `seal`: what is around each object; `layout`: their names and contents; `coverage`: which moments are complete
//! - `archive`: an opened archive; `claim`: whose it is
//! - `write` adds entries in its `turn`, `whole` copies of the state; `audit` finds what is missing, `prune` takes away
//! - `replay` reads a moment, and `cut` finds where it ends; `later` reads what came after, `verify` reads all

mod archive;
mod audit;
mod bucket;
mod claim;
mod coverage;
mod cut;
mod error;
mod later;
mod layout;
mod prune;
mod read_ahead;
mod replay;
mod seal;
mod server;
#[cfg(test)]
mod tests;
mod turn;
mod variables;
mod verify;
mod whole;
mod write;

pub use archive::{Archive, Progress, Traffic};
pub use claim::Owner;
pub use coverage::{Hearing, Round};
pub use error::ArchiveError;
pub use later::KeysWritten;
pub use replay::{Replay, Wanted};
pub use turn::{ObjectTurns, Turn, Turns, hold_briefly};
pub use variables::Variables;
pub use write::{BackedUp, Writer};
