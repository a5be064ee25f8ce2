//! How many cases a property test tries.

/// All of them, or the share that `ATOLL_CASES_PERCENT` names, and at least one.
///
/// # Panics
/// When that variable is no whole number.
#[must_use]
pub fn cases(all: u32) -> u32 {
    let percent = std::env::var("ATOLL_CASES_PERCENT").map_or(100, |text| {
        text.parse().expect("ATOLL_CASES_PERCENT is a whole number")
    });
    (all.saturating_mul(percent) / 100).max(1)
}
