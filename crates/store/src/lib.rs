//! Remembers: RocksDB and its in-memory twin, keys, commit, log, the region's state machine.
//!
//! - [`engine`]: bytes in families, on RocksDB or in memory; nothing above knows which
//! - [`mod@format`]: which data directory may be opened
//! - [`raft_log`]: the region's replicated log, the one thing that is synced
//! - [`records`]: one file per stored record kind
//! - [`command`]: what the Raft log carries → [`region`]: what it does to the state
//! - [`transfer`]: the whole state on its way to another node of the region
//! - [`copy`]: the state on its way to another region
//! - [`compare`]: slots as nodes compare them; [`restore`]: the state in an archive
//! - [`damage`], [`salvage`]: files that are set aside, and the entries that are read out of them
//! - [`lookup`], [`violations`]: reading indexes; [`placement`]: which region decides a request
//! - [`detach`]: copying decoded data out of large buffers
//! - [`dry_run`]: the memory that a write needs below level 10
//! - [`revisions`]: reading CouchDB's databases
//! - [`query`], [`listing`], [`log`]: reading keys, the ledger, and entries in order of arrival

pub mod access;
mod agreed_rules;
mod catalog;
pub mod census;
pub mod command;
pub mod compare;
pub mod copy;
pub mod damage;
pub mod detach;
pub mod dry_run;
pub mod engine;
mod error;
pub mod footprint;
pub mod format;
pub mod kinds;
pub mod ledger;
pub mod listing;
pub mod log;
pub mod lookup;
pub mod mixed;
mod part;
pub mod placement;
mod preview;
pub mod query;
pub mod raft_log;
pub mod records;
pub mod recount;
pub mod region;
pub mod resolved;
pub mod restore;
pub mod revisions;
pub mod salvage;
pub mod scan;
pub mod texts;
mod transaction;
pub mod transfer;
pub mod violations;
mod visible;

pub use catalog::Catalog;
pub use command::{Command, Request, Upkeep};
pub use error::StoreError;
pub use records::arrival::{Arrival, ArrivalHeader};
pub use records::identity::Identity;
pub use region::{Group, Outcome, Output, Region, Written};
