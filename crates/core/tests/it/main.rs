//! The laws of merging, and the bytes on the wire.

mod agreement;
mod laws;
mod support;
mod wire;
