//! Reports a crash loop before the node replays the command that killed it, since a dead node can tell nobody.

use std::time::Duration;

use atoll_api::diagnosis::CRASH_LOOP;
use atoll_node_host::config::NodeConfig;
use atoll_node_raft::crash_marker::{CrashMarker, Crashes};

use crate::formation::Entrances;

/// Long enough for the operator and `atoll doctor` to ask.
const REPORT_FOR: Duration = Duration::from_secs(30);

/// Opens the node's crash marker. In a crash loop, this takes [`REPORT_FOR`].
pub(crate) async fn check(config: &NodeConfig, entrances: &Entrances<'_>) -> CrashMarker {
    let marker = CrashMarker::open(&config.data);
    if let Some(Crashes { last, count, .. }) = marker.crash_loop() {
        let node = config
            .node
            .as_ref()
            .map_or(&config.region, |node| &node.name);
        let detail = format!(
            "{node} {CRASH_LOOP}: it died {count} times while applying log position {last}; raise its memory limit, and keep its data"
        );
        tracing::error!("{detail}; trying again in {REPORT_FOR:?}");
        let _ = tokio::time::timeout(REPORT_FOR, entrances.report(detail)).await;
    }
    marker
}
