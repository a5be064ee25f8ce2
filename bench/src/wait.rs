//! Waiting for a server, within a bound.

use std::time::Duration;

use anyhow::{Result, anyhow};
use tokio::time::{Instant, sleep, timeout_at};

const PATIENCE: Duration = Duration::from_secs(90);

/// Tries until it succeeds. Pauses are a twentieth of the time waited, so that asking costs servers little.
pub(crate) async fn until<T>(what: &str, mut attempt: impl AsyncFnMut() -> Result<T>) -> Result<T> {
    let began = Instant::now();
    let mut last = anyhow!("no answer");
    while began.elapsed() < PATIENCE {
        match timeout_at(began + PATIENCE, attempt()).await {
            Ok(Ok(value)) => return Ok(value),
            Ok(Err(error)) => last = error,
            Err(_) => break,
        }
        sleep((began.elapsed() / 20).max(Duration::from_millis(10))).await;
    }
    Err(last.context(format!("waited {PATIENCE:?} for {what}")))
}
