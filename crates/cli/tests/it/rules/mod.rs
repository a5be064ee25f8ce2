//! The rules of collections in a running store. Environment variables make the loads larger; `--nocapture` shows the figures.
#![allow(
    clippy::print_stdout,
    clippy::unwrap_used,
    reason = "a test may print what it measured, and fail by panicking"
)]

mod complete_imports;
mod constraints;
mod files;
mod first_day;
mod homes;
mod ids;
mod inspection;
mod lifetimes;
mod lookups;
mod merges;
mod moving;
mod pages;
mod queries;
mod resolving;
mod round_trip;
mod terminal;
