//! Writes keys of an archive's moment into the running store.
//!
//! [`restoring`] compares page by page with the moment, which [`scratch`] holds. [`reverting`] decides for one key, and
//! [`writing_back`] writes many, using [`large_keys`]. [`texts`] and [`databases`] are for those two types.
//! [`recheck`] tells maintenance from a client's write when a precondition fails.

mod databases;
mod large_keys;
mod leading;
mod live_state;
mod recheck;
pub mod restoring;
pub(crate) mod retry;
mod reverting;
pub mod scratch;
mod texts;
mod writing_back;

use super::DataError;
use atoll_node_region::backup::jobs::Failure;

impl From<DataError> for Failure {
    fn from(error: DataError) -> Failure {
        Failure::new(error.reason(), error.to_string())
    }
}
