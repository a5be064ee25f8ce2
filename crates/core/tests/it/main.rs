//! The laws of merging, and the bytes on the wire.

mod agreement;
mod laws;
mod summaries;
mod support;
mod wire;
