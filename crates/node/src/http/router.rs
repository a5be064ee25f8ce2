//! The router: every route that is promised, and the one that regions use among themselves.
//!
//! Built from the table of routes that the OpenAPI document is built from, so neither has one that the
//! other lacks.

use std::sync::Arc;

use axum::Router;
use axum::extract::{Request, State};
use axum::middleware;
use axum::response::Response;
use axum::routing::{self, MethodRouter};

use atoll_api::http::Reason;
use atoll_api::openapi::{ROUTES, Route};

use super::forward::Forward;
use super::observe::Observe;
use super::problem::Refused;
use super::{
    Answer, Http, admin, authorize, backups, batch, changes, conflicts, differences, members, page,
    path, preview, probes, read, read_many, region_nodes, state, status, write,
};
use crate::access::{Caller, Door};
use crate::couch;
use crate::data::home_call;
use crate::link::serve::serve;
use crate::live;
use crate::recovery;

/// Where a region asks another one for its entries; no part of what is promised to people.
pub(crate) const LINK_PATH: &str = "/internal/v1/link";

/// The router of a node; the routes among nodes are there when they come by this door.
pub(crate) fn router(http: Http, door: &Door) -> Router {
    let mut router = Router::new()
        .route(recovery::message::PATH, routing::post(state::give))
        .route(home_call::PATH, routing::post(write::at_home))
        .route(couch::PATH, routing::any(couch::serve))
        .route(live::PATH, routing::get(live::serve));
    if door.takes_region_nodes() {
        router = router.merge(region_nodes::routes());
    }
    if door.takes_links() {
        router = router.route(LINK_PATH, routing::post(link));
    }
    let router = ROUTES
        .iter()
        .filter_map(|route| Some((route.path, handler(route)?)))
        .fold(router, |router, (path, handler)| {
            router.route(path, handler)
        })
        .method_not_allowed_fallback(method_not_allowed)
        .fallback(nothing_there);
    // As one layer: axum boxes each, and copies all below it for every request.
    let (observe, forward) = (Observe(http.clone()), Forward(http.clone()));
    let router = if door.is_open() {
        router.layer((observe, forward))
    } else {
        let authorize = middleware::from_fn_with_state(http.clone(), authorize::check);
        router.layer((observe, authorize, forward))
    };
    router.with_state(http)
}

/// What answers a route; `None` for one that was declared and not written.
fn handler(route: &Route) -> Option<MethodRouter<Http>> {
    Some(match route.id {
        "getKey" => routing::get(read::get_key),
        "putKey" => routing::put(write::put_key),
        "patchKey" => routing::patch(write::patch_key),
        "deleteKey" => routing::delete(write::delete_key),
        "operateOnKey" => routing::post(write::operate_on_key),
        "createKey" => routing::post(write::create_key),
        "previewPolicy" => routing::post(preview::preview),
        "listKeys" => routing::get(page::list_keys),
        "readKeys" => routing::post(read_many::read_keys),
        "batch" => routing::post(batch::batch),
        "changes" => routing::get(changes::changes),
        "listConflicts" => routing::get(conflicts::list_conflicts),
        "getConflict" => routing::get(conflicts::get_conflict),
        "status" => routing::get(status::status),
        "overview" => routing::get(status::overview),
        "listLinks" => routing::get(status::list_links),
        "pauseLink" => routing::post(admin::pause_link),
        "resumeLink" => routing::post(admin::resume_link),
        "listNodes" => routing::get(region_nodes::list_nodes),
        "addNode" => routing::post(region_nodes::add_node),
        "removeNode" => routing::delete(region_nodes::remove_node),
        "listRegions" => routing::get(members::list_regions),
        "drainRegion" => routing::post(members::drain_region),
        "cancelDrain" => routing::delete(members::cancel_drain),
        "removeRegion" => routing::delete(members::remove_region),
        "getTopology" => routing::get(members::get_topology),
        "planTopology" => routing::post(members::plan_topology),
        "putTopology" => routing::put(members::put_topology),
        "putCollections" => routing::put(admin::put_collections),
        "getSettings" => routing::get(super::settings::get),
        "putSettings" => routing::put(super::settings::put),
        "patchSettings" => routing::patch(super::settings::patch),
        "listBackups" => routing::get(backups::list),
        "createBackup" => routing::post(backups::create),
        "verifyBackups" => routing::post(backups::verify),
        "listRestores" => routing::get(backups::list_restores),
        "restore" => routing::post(backups::restore),
        "listDifferences" => routing::get(differences::list),
        "compare" => routing::post(differences::compare),
        "openapi" => routing::get(probes::openapi),
        "health" => routing::get(probes::health),
        "ready" => routing::get(probes::ready),
        "metrics" => routing::get(probes::metrics),
        _ => return None,
    })
}

/// Only the leader serves links: what targets acknowledge and say is known where it is needed, for write
/// concerns, the stable vector and healing. A target tries the region's nodes in turn, and the leader as soon as
/// one names it: it may be a node that the target's endpoints do not name yet.
async fn link(State(http): State<Http>, request: Request) -> Answer {
    let group = &http.node().group;
    if !group.leads() {
        let detail =
            "this node does not lead its region; ask the others, and name them all as endpoints";
        let leader = group.leader().map(|(_, node)| node.address);
        return Err(Refused::new(Reason::NoLeader, detail).leader(leader));
    }
    let shown = request.extensions().get().and_then(Caller::region);
    let upstream = request.into_body();
    let node = Arc::clone(http.node());
    Ok(Response::new(serve(node, upstream, shown)))
}

async fn nothing_there(request: Request) -> Answer {
    Err(path::nothing_at(request.uri().path()))
}

async fn method_not_allowed(request: Request) -> Answer {
    let method = request.method();
    let detail = format!("{method} is not possible here; see the header Allow");
    Err(Refused::new(Reason::MethodNotAllowed, detail))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_declared_route_has_a_handler() {
        let missing = ROUTES.iter().filter(|route| handler(route).is_none());
        let names: Vec<&str> = missing.map(|route| route.id).collect();
        assert!(names.is_empty(), "declared, but not written: {names:?}");
    }
}
