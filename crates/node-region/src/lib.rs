//! A node's part of its region. [`node`] has its state, and [`upkeep`] lists its chores.
//!
//! - `link`: pulling from and serving other regions; `ephemeral`: messages that are never stored
//! - `relay`: requests to another region, directly or through others
//! - `nodes`, `introduction`: nodes that come and go; `on_leading`, `founding`: what a new leader does first
//! - `members`: regions that join and leave, and the topology; `collections`: their types; `concern`: which of them count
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

pub mod backup;
mod clock_check;
pub mod clock_guard;
mod clock_witnesses;
mod collections;
pub mod comparing;
mod concern;
mod dropping;
pub mod ephemeral;
pub mod escrow;
mod expiry;
pub mod founding;
mod gauge_values;
pub mod introduction;
mod level;
pub mod link;
pub mod majority;
pub mod members;
pub mod node;
pub mod nodes;
mod on_leading;
pub mod overview;
mod pacing;
pub mod peers;
mod readings;
pub mod recovery;
pub mod relay;
mod remote;
mod retention;
mod revisions;
pub mod rollback;
mod rules;
pub mod state_rpc;
pub mod status;
pub mod two_stores;
pub mod upkeep;
pub mod wellbeing;
