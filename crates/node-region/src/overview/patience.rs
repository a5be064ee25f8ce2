//! How long an overview waits for a region behind a slow link.
//!
//! Released clients wait five seconds, so the default overview has a deadline. It marks the regions whose response was still
//! arriving, and the caller may then request an overview that waits while there is progress.

use std::future::poll_fn;
use std::time::Duration;

use tokio::time::Instant;

use atoll_api::http::{RegionOverview, fault};
use atoll_client::progress;

use super::STATUS_WITHIN;

/// Covers several retransmission timeouts behind a full queue.
const STALL_MAX: Duration = Duration::from_secs(15);
const WAIT_MAX: Duration = Duration::from_secs(60);

#[derive(Clone, Copy)]
pub(super) enum Patience {
    Brief,
    Long,
}

impl Patience {
    /// The timeout for lack of progress.
    pub(super) fn stall_max(self, brief: Duration) -> Duration {
        match self {
            Patience::Brief => brief,
            Patience::Long => STALL_MAX,
        }
    }

    /// The timeout that progress does not extend.
    pub(super) fn total_max(self, brief: Duration) -> Duration {
        match self {
            Patience::Brief => brief,
            Patience::Long => WAIT_MAX,
        }
    }
}

/// Sets [`fault::SLOW_LINK`] if the `query` makes progress, but ends without a complete response.
pub(super) async fn marking_slow<T>(
    mut query: impl Future<Output = (RegionOverview, T)> + Unpin,
) -> (RegionOverview, T) {
    let began = Instant::now();
    let mut progress_after: Option<Duration> = None;
    let (mut region, rest) = poll_fn(|context| {
        let (polled, has_progress) =
            progress::observe(|| std::pin::Pin::new(&mut query).poll(context));
        if has_progress {
            progress_after = Some(began.elapsed());
        }
        polled
    })
    .await;
    let is_slow = match region.fault.as_deref() {
        None => progress_after.is_some(),
        // A hung node still completes the handshake.
        Some(fault::UNRESPONSIVE) => progress_after > Some(STATUS_WITHIN),
        Some(_) => false,
    };
    if is_slow && region.error.is_some() && (region.links.is_empty() || region.nodes.is_empty()) {
        region.fault = Some(fault::SLOW_LINK.to_owned());
    }
    (region, rest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_a_response_that_was_arriving_is_blamed_on_the_link() {
        let (slow, hung) = (Some(fault::SLOW_LINK), Some(fault::UNRESPONSIVE));
        for (known, progress_ms, expected) in [
            (None, None, None),
            (None, Some(250), slow),
            (hung, Some(250), hung),
            (hung, Some(2750), slow),
            (Some(fault::EXPIRED), Some(2750), Some(fault::EXPIRED)),
        ] {
            let query = async move {
                if let Some(ms) = progress_ms {
                    tokio::time::sleep(Duration::from_millis(ms)).await;
                    progress::report();
                }
                let region = RegionOverview {
                    error: Some("timeout".to_owned()),
                    fault: Option::map(known, str::to_owned),
                    ..RegionOverview::default()
                };
                (region, ())
            };
            let (region, ()) = marking_slow(Box::pin(query)).await;
            assert_eq!(region.fault.as_deref(), expected);
        }
    }
}
