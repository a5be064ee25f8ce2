//! The region's state machine, and what a crash leaves on disk.

mod crash;
mod install_crash;
mod region;
