//! TEMPORARY: `ATOLL_OFF=inline-history,log-runs`. All nodes of a region need the same value.

use std::sync::LazyLock;

pub(crate) static INLINE_HISTORY: LazyLock<bool> = LazyLock::new(|| is_on("inline-history"));
pub(crate) static LOG_RUNS: LazyLock<bool> = LazyLock::new(|| is_on("log-runs"));

fn is_on(name: &str) -> bool {
    let off = std::env::var("ATOLL_OFF").unwrap_or_default();
    off.split(',').all(|other| other != name)
}
