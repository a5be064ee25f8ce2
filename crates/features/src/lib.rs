//! Keeps each dependency compiled once.
//!
//! Cargo gives a dependency the features that the selected packages ask for, and compiles it again, with all that is above it,
//! for each other set. This package asks for every feature that any crate or test uses. It is part of `--workspace`, and is named
//! beside a single crate: `cargo test -p atoll-store -p atoll-features`. `scripts/built_once.py` checks that it lacks none.
//!
//! Nothing depends on it. Release builds select `-p atoll` alone, and so have no feature that only tests need.
