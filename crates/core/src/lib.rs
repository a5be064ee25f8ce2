//! Decides values: ids, clocks, version vectors, entries, data types, policies, conflicts.
//!
//! Everything here is a pure function of its arguments: no I/O, no clock, no random number, no
//! async runtime. The other rooms ask; this one answers. Where a conflict is decided: [`conflict`]
//! says which versions are concurrent, [`view`] says what a reader sees of them.
//!
//! - [`intent`]: what a client asks for → [`expand`]: the slot writes it means, given the state; [`extent`]: how much
//!   that may be
//! - [`entry`]: one committed atomic write, as it travels → [`apply`]: what it does to the state
//! - [`member`], [`topology`]: who the regions are and how they are linked, as entries carry it
//! - [`level`]: which rules hold
//! - [`trace`]: where the request of an entry stands in a trace
//! - [`slot`]: the stored form of one register, field, element or counter
//! - [`provenance`]: when a version was written, and to which document it belongs
//! - [`view`]: which versions a declared policy shows
//! - [`field`], [`constraint`], [`home`], [`merge`], [`generated`]: the rules that a collection may declare
//! - [`agreement`]: writes by a majority of regions; [`rights`]: Counters that stay at zero or above
//! - [`expiry`]: when a key is gone by itself; [`drops`]: when a whole collection is
//! - [`selector`]: filters, projections and write conditions
//! - [`types`]: one file a data type: what it takes, writes and answers
//! - [`piece`]: slots that never conflict; [`revisions`]: CouchDB's databases, made of them

pub mod abridged;
pub mod agreement;
mod allowance;
pub mod apply;
pub mod awaited;
pub mod collection;
pub mod conflict;
pub mod constraint;
pub mod content;
pub mod counter;
pub mod deleted_fields;
pub mod depth;
pub mod drops;
pub mod entry;
pub mod expand;
pub mod expiry;
pub mod extent;
pub mod field;
pub mod generated;
pub mod hash;
pub mod hlc;
pub mod home;
pub mod idempotency;
pub mod ids;
pub mod intent;
mod ledger_content;
pub mod lenient;
pub mod level;
pub mod lifetime;
pub mod member;
pub mod merge;
pub mod path;
pub mod permission;
pub mod piece;
pub mod provenance;
mod rejection;
pub mod resolver;
pub mod retries;
pub mod returning;
pub mod revisions;
pub mod rights;
pub mod scalar;
pub mod selector;
mod sibling_limit;
pub mod slot;
pub mod state;
mod summary;
pub mod sweep;
pub mod text;
pub mod token;
pub mod topology;
pub mod trace;
pub mod types;
pub mod version_vector;
pub mod view;
pub mod wire;
mod writer;

pub use allowance::Allowance;
pub use collection::{CollectionSpec, DataType, Policy, UpdateDelete};
pub use content::{Content, Value};
pub use entry::{Entry, Operation, Quote, SlotWrite};
pub use hlc::Timestamp;
pub use idempotency::{Idempotency, IdempotencyKey};
pub use ids::{CollectionName, Dot, Key, RegionName, ReplicaId, StoreId};
pub use level::Level;
pub use member::{MemberChange, MemberState};
pub use path::Path;
pub use sibling_limit::SiblingLimit;
pub use slot::{Slot, Version};
pub use topology::DeclaredTopology;
pub use trace::TraceContext;
pub use version_vector::VersionVector;
