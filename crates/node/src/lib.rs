//! Serves: HTTP, the region's Raft group, links, background work, telemetry.
//!
//! - [`config`]: what a node is told
//! - `start`: from a configuration to a running node and back; `node`: the running whole; `proposer` batches writes into commands
//! - `formation`: how an empty node becomes one of its region; `nodes`: nodes that come and go
//! - `raft`: the region's replicated log and state machine; `published`: what is known after each commit
//! - `link`: pulling from and serving other regions
//! - `members`: regions that join and leave, and the topology; `collections`: their types, which are the store's
//! - `retention`: truncates the log; `recovery`: copies the state between regions, and returns what only one had
//! - `backup`: writes the archive, and restores from it; `comparing`: finds and repairs what differs; `expiry`: sweeps keys
//! - `rules`: builds indexes and declares homes; `functions`: runs merge functions
//! - `level`: raises the store's level; `clock`, `clock_check`: the time, and whether it can be trusted
//! - `status`: what a node says of itself, `wellbeing`: since when; `overview`: what all say, and what is wrong
//! - [`surroundings`]: network, disk, wall clock and threads, which a simulator replaces
//! - `tls`: certificates, who is taken, and who was not
//! - `access`: who comes in, and who may have what
//! - `data`: reads and writes, for every protocol
//! - `couch`: CouchDB's protocol; `revisions`: upkeep of its collections; `waiters`: who waits for which database;
//!   `pacing`: bounds what attachments take of memory
//! - `live`: Yjs over WebSockets; `ephemeral`: messages that are never stored; `subscribers`: who listens to either
//! - `http`: the routes; `telemetry`: the instruments, `gauge_values`: their values; [`limits`]: what the storage can do at best
//! - `probe`: the inside of a node, for integration tests

pub use atoll_node_host::config;
mod formation;
mod handle;
pub use atoll_node_host::limits;
#[doc(hidden)]
pub mod probe;
mod serving;
mod start;
pub use atoll_node_host::surroundings;
pub use atoll_node_host::telemetry;
mod v1;

pub use atoll_node_raft::write_error::WriteError;
pub use config::NodeConfig;
pub use handle::Node;
pub use start::{Running, StartError};
pub use surroundings::Surroundings;
