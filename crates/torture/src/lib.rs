//! Torture: real `atoll node` processes, real faults, recorded clients.
//!
//! ```text
//!  seed ─▶ faults (which, when, to whom) ─▶ mischief ─▶ process, proxy
//!     └──▶ workload (what a client does) ─▶ clients ──▶ atoll node × regions × nodes
//!                                              │                │
//!                                              ▼                ▼ healed, settled
//!                                           history            end
//!                                              └───▶ check ◀────┘
//! ```
//!
//! `features` adds clients and checks for coordinated writes, and `partial` adds long faults with liveness checks.
//!
//! What a seed decides and what is judged in the end is pure; [`run()`] does the rest. How long things take is
//! the machine's affair, so a seed repeats faults and clients, and not the moment at which one hits the other.

mod absences;
mod archive;
mod call;
mod calm;
pub mod check;
mod clients;
mod cluster;
mod collections;
pub mod end;
mod faults;
mod features;
pub mod history;
mod journal;
mod mischief;
mod partial;
mod preload;
mod progress;
mod report;
mod run;
mod selection;
mod settle;
mod shape;
mod users;
mod workload;

pub use absences::Absences;
pub use faults::Kind;
pub use report::{Report, Writes};
pub use run::{Options, again, run};
pub use selection::Selection;
pub use shape::{REGIONS_MAX, Shape};
