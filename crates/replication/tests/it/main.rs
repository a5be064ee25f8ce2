//! Sources, inboxes and whole networks of regions, without I/O.

mod election;
mod golden;
mod inbox;
mod network;
mod source;
