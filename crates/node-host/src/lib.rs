//! What a node's process has once. [`host`] is the handle to it.
//!
//! - [`surroundings`]: network, disk, wall clock and threads, which a simulator replaces; [`clock`]: the time
//! - [`tasks`] end with the node; [`chores`] are those that it needs for as long as it runs
//! - [`config`]: what it is told; [`tls`]: certificates, who is taken, and who was not; [`telemetry`]: the instruments
//! - [`disk_health`] detects a stalled disk; [`guarded_engine`] and [`spare_worker`] keep such a disk from freezing the node
//! - [`memory`]: the budget that requests, reads, scripts, links and apply share
//! - [`time_slices`] keep expensive requests from delaying the other tasks; [`when_woken`] skips needless polls
//! - [`traffic`]: byte counts and the bandwidth limit between regions
//! - [`subscribers`]: who listens to what; [`limits`]: what the storage can do at best; [`sizing`]: what it takes
#![allow(
    missing_docs,
    reason = "what is public here is for the other crates of a node"
)]

pub mod chores;
pub mod clock;
pub mod config;
mod disk_calls;
pub mod disk_health;
pub mod guarded_engine;
pub mod host;
pub mod limits;
pub mod memory;
pub mod replication_gate;
pub mod sizing;
pub mod spare_worker;
pub mod subscribers;
pub mod surroundings;
pub mod tasks;
pub mod telemetry;
pub mod time_slices;
pub mod tls;
pub mod traffic;
pub mod when_woken;
