//! TEMPORARY: `ATOLL_OFF=record-cache,insert-hints,clock-cache,multi-get,reply-buffers`.

use std::sync::LazyLock;

/// Whether a step is switched off.
#[must_use]
#[allow(clippy::disallowed_methods, reason = "temporary, for measurements")]
pub fn is_off(name: &str) -> bool {
    static OFF: LazyLock<Vec<String>> = LazyLock::new(|| {
        let names = std::env::var("ATOLL_OFF").unwrap_or_default();
        names.split(',').map(str::to_owned).collect()
    });
    OFF.iter().any(|other| other == name)
}
