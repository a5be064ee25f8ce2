//! The sender's Prometheus metrics. The lag is computed at each scrape, so it grows while the sender is stuck.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicI64, AtomicUsize};

use tokio::net::TcpListener;

use super::checkpoint::State;
use crate::failure::Failure;

#[derive(Default)]
pub(super) struct Metrics {
    caught_up_ms: AtomicI64,
    complete_ms: AtomicI64,
    delivered: AtomicUsize,
    source_failures: AtomicUsize,
    receiver_failures: AtomicUsize,
}

impl Metrics {
    pub(super) fn set_progress(&self, state: &State) {
        self.caught_up_ms.store(state.caught_up_ms, Relaxed);
        self.complete_ms.store(state.complete_ms, Relaxed);
    }

    pub(super) fn delivered(&self, events: usize) {
        self.delivered.fetch_add(events, Relaxed);
    }

    pub(super) fn source_failed(&self) {
        self.source_failures.fetch_add(1, Relaxed);
    }

    pub(super) fn receiver_failed(&self) {
        self.receiver_failures.fetch_add(1, Relaxed);
    }

    /// Returns only after an error.
    pub(super) async fn serve(
        self: Arc<Self>,
        listener: Option<TcpListener>,
    ) -> Result<(), Failure> {
        let Some(listener) = listener else {
            return std::future::pending().await;
        };
        let scrape = move || std::future::ready(self.text());
        let routes = axum::Router::new().route("/metrics", axum::routing::get(scrape));
        Ok(axum::serve(listener, routes).await?)
    }

    fn text(&self) -> String {
        format!(
            "# HELP atoll_changes_lag_seconds Time since the receiver last had every change of every region.\n\
             # TYPE atoll_changes_lag_seconds gauge\n\
             atoll_changes_lag_seconds {}\n\
             # HELP atoll_changes_delivery_lag_seconds Time since the receiver last had every change of the source region.\n\
             # TYPE atoll_changes_delivery_lag_seconds gauge\n\
             atoll_changes_delivery_lag_seconds {}\n\
             # HELP atoll_changes_delivered_total Events that the receiver has acknowledged.\n\
             # TYPE atoll_changes_delivered_total counter\n\
             atoll_changes_delivered_total {}\n\
             # HELP atoll_changes_failures_total Failed attempts to read from any region, or to deliver a batch.\n\
             # TYPE atoll_changes_failures_total counter\n\
             atoll_changes_failures_total{{side=\"source\"}} {}\n\
             atoll_changes_failures_total{{side=\"receiver\"}} {}\n",
            age_seconds(&self.complete_ms),
            age_seconds(&self.caught_up_ms),
            self.delivered.load(Relaxed),
            self.source_failures.load(Relaxed),
            self.receiver_failures.load(Relaxed),
        )
    }
}

fn age_seconds(time_ms: &AtomicI64) -> f64 {
    now_ms().saturating_sub(time_ms.load(Relaxed)).max(0) as f64 / 1000.0
}

pub(super) fn now_ms() -> i64 {
    jiff::Timestamp::now().as_millisecond()
}
