//! What tests with real nodes share: those of `cli`, `node` and `client`, and the torture test. Nothing that ships uses it.

pub mod authority;
mod directory;
mod ports;
mod process;
pub mod proxy;
mod wait;

pub use directory::copy_directory;
pub use ports::Port;
pub use process::Process;
pub use wait::until;
