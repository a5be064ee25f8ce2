//! Starts and stops a node, and lists its protocols. The crates `node-…` have its parts.
//!
//! - `start`: from a configuration to a running node and back; `formation`: how an empty node becomes one of its region
//! - `serving`: the protocols; `handle`: the running node; `probe`: its inside, for integration tests

mod console;
mod crash_loop;
mod formation;
mod handle;
#[doc(hidden)]
pub mod probe;
mod serving;
mod start;

pub use atoll_isolation::workers_resident_bytes;
pub use atoll_node_data::split;
pub use atoll_node_data::yjs::parts as text_parts;
pub use atoll_node_host::{config, limits, sizing, surroundings, telemetry};
pub use atoll_node_raft::write_error::WriteError;
pub use config::NodeConfig;
pub use handle::Node;
pub use start::{Running, StartError};
pub use surroundings::Surroundings;

/// Makes this executable run users' code in worker processes. Must be the first call in `main`, and never returns in a worker.
pub fn enable_workers() {
    static PROGRAMS: [atoll_isolation::Program; 3] = [
        atoll_node_data::functions::PROGRAM,
        atoll_node_data::yjs::PROGRAM,
        atoll_node_redis::PROGRAM,
    ];
    atoll_isolation::init(&PROGRAMS);
}
