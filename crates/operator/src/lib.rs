//! Arranges: from GeoStores on Kubernetes to regions that run, and back to their status.
//!
//! `pass` takes one store through the steps that `step` lists, each with the module that does it.
//!
//! [`plan`] and [`build`] are pure: from what is declared and what was seen to what is to be
//! there, and to the one thing that is to be done next. Nothing here touches data: the store's own admin API
//! moves nodes and regions, and refuses what would lose something. What does not answer is never taken for dead.
//!
//! - `names`: labels and names of all that is made
//! - `declaring`: collections, told to a region; `jobs`: backups and restores, asked of one; `users`: who may do what
//! - `live`: uncached reads before irreversible steps; `finalizer` and `volume_retention`: the two deletion policies
//! - `safeguard`: the reconcile of a store whose spec is unusable
//! - `certificates`: the CA of each store, and what it signs
//! - `cache`: what is kept of the API server's objects; `happened`: what has changed since the last pass
//! - `controller`: the loop around it all; `lease`: only one of several operators acts
//! - `serve`, `metrics`, `traces`: how the operator itself is watched
//! - [`reach`]: how people with a kubeconfig come to a store's nodes

mod apply;
#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
mod apply_calls;
mod ask;
pub mod build;
mod cache;
mod certificates;
mod controller;
mod crash_loops;
mod declaring;
mod error;
mod events;
mod finalizer;
mod happened;
mod jobs;
mod kinds;
mod lease;
mod live;
mod metrics;
#[cfg(test)]
#[allow(clippy::expect_used, reason = "a panic is how a test fails")]
mod mock;
mod names;
pub mod observe;
mod pass;
pub mod plan;
mod rate;
pub mod reach;
mod report;
mod safeguard;
mod serve;
mod settings;
#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
mod simulation;
mod step;
mod traces;
mod users;
mod validate;
mod volume_retention;

pub use controller::{Ending, StartError, run};
pub use settings::{LeasePlace, PodDefaults, Scope, Settings};
