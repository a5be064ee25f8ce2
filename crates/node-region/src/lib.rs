//! A node's part of its region. [`node`] builds its components, and [`upkeep`] lists its chores.
//!
//! - `raft_node`: the Raft group and its state; `member_view`, `peers`: what is known about other regions
//! - `admission`: whether the region may write; `remote`, `state_rpc`: requests to other nodes
//! - `link`: pulling from and serving other regions; `ephemeral`: messages that are never stored
//! - `relay`: requests to another region, directly or through others
//! - `nodes`, `introduction`: nodes that come and go; `on_leading`, `founding`: what a new leader does first
//! - `members`: regions that join and leave, and the topology; `collections`: their types; `two_stores`: split brain
//! - `retention`: truncates the log; `recovery`: copies the state, and returns what only one region had; `rollback`: old copies
//! - `backup`: writes the archive, and begins with one; `comparing`: finds and repairs what differs
//! - `expiry`, `rules`, `revisions`: their upkeep; `pacing`: bounds what attachments take of memory
//! - `majority`: votes, and has rounds of writes decided; `escrow`: whether shares may be spent
//! - `level`: raises the store's level; `clock_check`: whether the time can be trusted
//! - `clock_witnesses`: confirms the clock; `clock_guard`: protects expiring keys until then
//! - `status`, `gauge_values`: what a node says of itself, `wellbeing`: since when; `overview`: what all say, and what is wrong
#![allow(
    missing_docs,
    reason = "what is public here is for the other crates of a node"
)]

pub mod admission;
pub mod backup;
pub mod clock_check;
mod clock_guard;
mod clock_witnesses;
mod collections;
pub mod comparing;
mod deferred_work;
mod dropping;
pub mod ephemeral;
pub mod escrow;
mod expiry;
#[cfg(test)]
mod fixture;
pub mod founding;
mod gauge_values;
pub mod introduction;
mod level;
pub mod link;
pub mod majority;
pub mod member_view;
pub mod members;
pub mod node;
pub mod nodes;
mod on_leading;
pub mod overview;
mod overview_cache;
mod pacing;
pub mod peers;
pub mod raft_node;
pub mod recovery;
pub mod relay;
mod remote;
mod retention;
mod revisions;
mod rollback;
mod rules;
pub mod state_rpc;
pub mod status;
pub mod two_stores;
pub mod upkeep;
mod wellbeing;
