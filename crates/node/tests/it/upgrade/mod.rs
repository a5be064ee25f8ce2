//! Levels with real nodes, and what the first release left behind.
//!
//! `tests/released/33ac2a2` was made by that release's own program, through `e2e/mixed/fixtures.py`. It never changes.
#![allow(clippy::unwrap_used, reason = "a test may fail by panicking")]

mod bytes_of_level_one;
mod directory_format;
mod rising;
mod support;
