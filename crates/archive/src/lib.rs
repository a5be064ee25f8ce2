//! Keeps a copy outside: whole states and entries in a bucket or folder, and the way back. See docs/develop/archive.md.
//!
//! - `bucket`: objects in a folder or on a server; `variables`: its credentials and key
//! - `seal`: what is around each object; `layout`: their names and contents
//! - `archive`: an opened archive, and whose it is
//! - `write` adds to it, `prune` takes away, `replay` reads a moment, `verify` reads all

mod archive;
mod bucket;
mod error;
mod layout;
mod prune;
mod replay;
mod seal;
#[cfg(test)]
mod tests;
mod variables;
mod verify;
mod write;

pub use archive::{Archive, Owner, Traffic};
pub use error::ArchiveError;
pub use replay::{Replay, Wanted};
pub use variables::Variables;
pub use write::Writer;
