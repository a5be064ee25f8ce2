//! What a node keeps between requests for the status of other regions.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex};

use tokio::time::Instant;

use atoll_api::http::Overview;
use atoll_client::NodeClient;
use atoll_core::RegionName;

/// The last overview, and the connections that it is asked over.
#[derive(Default)]
pub(crate) struct Asking {
    pub(crate) last: tokio::sync::Mutex<Option<(Instant, Arc<Overview>)>>,
    /// Has its own lock, so that a long wait delays no ordinary overview.
    pub(crate) last_patient: tokio::sync::Mutex<Option<(Instant, Arc<Overview>)>>,
    pub(crate) regions: Mutex<BTreeMap<RegionName, NodeClient>>,
    pub(crate) learning: Learning,
}

/// What this node has observed since it started.
#[derive(Default)]
pub(crate) struct Learning {
    pub(crate) was_joining: AtomicBool,
    /// The region has had collections, or the other regions have reported that they have none.
    pub(crate) is_complete: AtomicBool,
}
