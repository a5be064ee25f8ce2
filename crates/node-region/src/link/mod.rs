//! Region links: who pulls and who serves.
//!
//! ```text
//!   pulls ──starts, ends──▶ dial (one task a link) ──frames──▶ inbound (one task) ──commands──▶ Raft ──▶ state
//!   serve (one task a puller) ◀── log, tail ◀── published after commit
//! ```
//!
//! What to send, what may be applied, when to ask and whom to pull from is decided by `atoll_replication`;
//! these tasks carry it out.

mod backlog;
mod bypass;
mod dial;
mod greeting;
mod handover;
pub(crate) mod inbound;
mod measuring;
mod parking;
mod proposing;
mod pulls;
mod sending_turn;
pub mod serve;
#[cfg(test)]
mod serve_tests;
mod spool;
mod throttle;
mod turn;
mod unsent;
