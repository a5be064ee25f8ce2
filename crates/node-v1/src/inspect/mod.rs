//! `/v1/inspect`: searches and summaries for the console and the CLI. The routes about conflicts are in `conflicts` and `settle`.
//!
//! A response never presents a forbidden or unknown part as empty.

pub(crate) mod collections;
pub(crate) mod copies;
pub(crate) mod diff;
pub(crate) mod keys;

use std::time::Duration;

use axum::extract::Request;
use http::StatusCode;
use serde::Deserialize;
use serde::de::DeserializeOwned;

use atoll_api::http::{InspectionFailure, NodeSummaries, NodeSummary, PendingRemovals, Reason};
use atoll_core::permission::Verb;
use atoll_node_http::Refused;
use atoll_node_region::overview::node_statuses;

use crate::head::Head;
use crate::{Answer, V1, query, reply, session};

/// How long to wait for another node.
const REMOTE_TIMEOUT: Duration = Duration::from_secs(3);

/// Waits for the caller's session, and parses the query of a read.
pub(crate) async fn begin<T: DeserializeOwned + Default>(
    http: &V1,
    request: Request,
) -> Result<T, Refused> {
    let (parts, _) = request.into_parts();
    let head = Head::read(http.node().identity().store, &parts.headers)?;
    session::reach(http, &head).await?;
    query::read(&parts.uri)
}

/// Whether the caller lacks permission to read some possible key of a collection, or of the store.
pub(crate) fn is_restricted(http: &V1, collection: Option<&str>) -> Result<bool, Refused> {
    let bounds = http.data().bounds()?;
    Ok(bounds.is_some_and(|it| !it.rights.allows(Verb::Read, collection.unwrap_or("*"), "")))
}

pub(crate) fn failure(error: impl Into<Refused>) -> InspectionFailure {
    let Refused(problem) = error.into();
    InspectionFailure::new(problem.reason_word, problem.detail)
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct NodesQuery {
    region: Option<String>,
}

pub(crate) async fn nodes(http: V1, request: Request) -> Answer {
    let NodesQuery { region } = query::read(request.uri())?;
    let (node, catalog) = (http.node(), http.node().catalog());
    let region = match region {
        None => Some(&node.identity().region),
        Some(wanted) => catalog
            .regions
            .iter()
            .map(|(_, name)| name)
            .find(|name| name.as_str() == wanted),
    };
    let region =
        region.ok_or_else(|| Refused::new(Reason::NotFound, "the store has no such region"))?;
    let mut all = NodeSummaries::default();
    for one in Box::pin(node_statuses(node, region, REMOTE_TIMEOUT)).await {
        let (status, mut summary) = (one.status, NodeSummary::default());
        if status.region == region.as_str() {
            (summary.name, summary.version) = (status.node, status.version);
            (summary.leads, summary.uptime_seconds) = (status.leads, status.uptime_seconds);
            (summary.disk, summary.memory) = (status.disk, one.memory);
            all.nodes.push(summary);
        }
    }
    all.nodes.sort_by(|a, b| a.name.cmp(&b.name));
    all.nodes.dedup_by(|a, b| a.name == b.name);
    reply::json(StatusCode::OK, &all)
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct RemovalsQuery {
    limit: Option<usize>,
}

pub(crate) async fn removals(http: V1, request: Request) -> Answer {
    let RemovalsQuery { limit } = query::read(request.uri())?;
    let (limit, mut pending) = (query::limit(limit)?, PendingRemovals::default());
    pending.removals = http.data().pending_removals().await?;
    pending.total = pending.removals.len() as u64;
    pending.removals.truncate(limit);
    reply::json(StatusCode::OK, &pending)
}
