//! Sources, inboxes and whole networks of regions, without I/O.

mod election;
mod golden;
mod inbox;
mod mux;
mod network;
mod source;
