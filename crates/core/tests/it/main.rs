//! The laws of merging, and the bytes on the wire.

mod laws;
mod support;
mod wire;
