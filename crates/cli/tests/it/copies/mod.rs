//! Expiry, archives, restores and comparing, on real nodes. Environment variables make the loads larger; `--nocapture` shows the figures.
#![allow(
    clippy::cast_precision_loss,
    clippy::print_stdout,
    clippy::unwrap_used,
    reason = "a test may print what it measured, and fail by panicking"
)]

mod archives;
mod bad_days;
mod bucket;
mod counting;
mod differences;
mod expiry;
mod large_keys;
pub(crate) mod lost;
mod restores;
mod routine;

use serde_json::Value;

/// The sample's store with these collections, and one more field in its spec.
fn manifest(field: &str, collections: &[(&str, &str)]) -> String {
    crate::support::played::manifest(collections).replacen(
        "\nspec:\n",
        &format!("\nspec:\n  {field}\n"),
        1,
    )
}

/// A millisecond that is over, so that the next write is later.
fn now() -> String {
    let now = jiff::Timestamp::now();
    std::thread::sleep(std::time::Duration::from_millis(2));
    format!("{now:.3}")
}

/// The sum of a metric's samples whose lines begin so and contain `label`.
fn metric(text: &str, name: &str, label: &str) -> f64 {
    let lines = text
        .lines()
        .filter(|line| line.starts_with(name) && line.contains(label));
    lines
        .map(|line| line.rsplit_once(' ').unwrap().1.parse::<f64>().unwrap())
        .sum()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap()
}
