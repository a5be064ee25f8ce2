//! What a node keeps between requests for the status of other regions.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::time::Instant;

use atoll_api::http::Overview;
use atoll_client::NodeClient;
use atoll_core::RegionName;

/// How long an overview is reused.
const FRESH_FOR: Duration = Duration::from_secs(1);

/// The last overview, and the connections that it is asked over.
#[derive(Default)]
pub(crate) struct Asking {
    pub(crate) last: tokio::sync::Mutex<Option<(Instant, Arc<Overview>)>>,
    /// Has its own lock, so that a long wait delays no ordinary overview.
    pub(crate) last_patient: tokio::sync::Mutex<Option<(Instant, Arc<Overview>)>>,
    pub(crate) regions: Mutex<BTreeMap<RegionName, NodeClient>>,
    pub(crate) learning: Learning,
}

impl Asking {
    /// An overview describes every collection of every region, so it can be larger than the catalog.
    pub(crate) fn release_stale(&self) {
        for cache in [&self.last, &self.last_patient] {
            if let Ok(mut last) = cache.try_lock() {
                discard_if_stale(&mut last);
            }
        }
    }
}

pub(crate) fn discard_if_stale(last: &mut Option<(Instant, Arc<Overview>)>) {
    last.take_if(|(at, _)| at.elapsed() >= FRESH_FOR);
}

/// What this node has observed since it started.
#[derive(Default)]
pub(crate) struct Learning {
    pub(crate) was_joining: AtomicBool,
    /// The region has had collections, or the other regions have reported that they have none.
    pub(crate) is_complete: AtomicBool,
}
