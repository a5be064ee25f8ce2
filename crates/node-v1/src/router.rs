//! The router: every route that is promised, and the one that regions use among themselves.
//!
//! Built from the table of routes that the OpenAPI document is built from, so neither has one that the
//! other lacks.

use std::sync::Arc;

use axum::Router;
use axum::extract::Request;
use axum::response::Response;
use axum::routing::{self, MethodRouter};
use http::{HeaderValue, Method};

use super::{access, inspect, partitions, signing_in};
use atoll_api::http::Reason;
use atoll_api::openapi::{self, Matter, ROUTES, Route};

use super::forward::Forward;
use super::{
    Answer, V1, admin, backups, batch, changes, conflicts, differences, members, page, preview,
    probes, read, read_many, region_nodes, reply, session, state, status, write,
};
use atoll_node_access::{Caller, Door};
use atoll_node_data::home_call;
use atoll_node_http::path;
use atoll_node_http::problem::Refused;
use atoll_node_http::{Http, Mounted, Protocol, mount};
use atoll_node_region::link::serve::serve;
use atoll_node_region::state_rpc;

/// Where a region asks another one for its entries; no part of what is promised to people.
pub(crate) const LINK_PATH: &str = "/internal/v1/link";

impl V1 {
    /// The routes among nodes are there when they come by this door. It also answers where no protocol has a route.
    pub fn mount(&self, door: &Door) -> Mounted {
        let mut routes = Router::new()
            .route(state_rpc::PATH, routing::post(state::give))
            .route(home_call::PATH, routing::post(write::at_home));
        if door.takes_region_nodes() {
            routes = routes.merge(region_nodes::routes());
        }
        if door.takes_links() {
            routes = routes.route(LINK_PATH, routing::post(link));
        }
        let routes = ROUTES
            .iter()
            .filter_map(|route| Some((route.path, handler(route)?)))
            .fold(routes, |routes, (path, handler)| {
                routes.route(path, handler)
            });
        mount(
            self.clone(),
            routes.fallback(nothing_there),
            Forward(self.clone()),
        )
    }
}

impl Protocol for V1 {
    fn http(&self) -> &Http {
        self
    }

    fn route(matched: &str, _: &str) -> Option<&'static str> {
        ROUTES
            .iter()
            .find(|route| route.path == matched)
            .map(Route::label)
    }

    fn matter(matched: &str, method: &Method) -> Option<Matter> {
        if [LINK_PATH, state_rpc::PATH, home_call::PATH].contains(&matched) {
            return Some(Matter::Link);
        }
        if matched.starts_with("/internal/") {
            return Some(Matter::Region);
        }
        openapi::route(method.as_str(), matched).map(|route| route.matter)
    }

    fn takes_strangers(matched: &str, _: &str) -> bool {
        signing_in::PATHS.contains(&matched) || ["/metrics", "/v1/openapi.json"].contains(&matched)
    }

    fn is_bounded(path: &str) -> bool {
        path.starts_with("/v1/")
    }

    fn keep(request: &Request) -> Option<HeaderValue> {
        request.headers().get(reply::SESSION).cloned()
    }

    fn finish(&self, path: &str, seen: Option<&HeaderValue>, response: &mut Response) {
        if path.starts_with("/v1/") && !response.headers().contains_key(reply::SESSION) {
            let value = session::going_on(self, seen, response.extensions().get());
            response.headers_mut().insert(reply::SESSION, value);
        }
    }
}

/// What answers a route; `None` for one that was declared and not written.
fn handler(route: &Route) -> Option<MethodRouter<V1>> {
    Some(match route.id {
        "getKey" => routing::get(read::get_key),
        "putKey" => routing::put(write::put_key),
        "patchKey" => routing::patch(write::patch_key),
        "deleteKey" => routing::delete(write::delete_key),
        "operateOnKey" => routing::post(write::operate_on_key),
        "createKey" => routing::post(write::create_key),
        "previewPolicy" => routing::post(preview::preview),
        "listKeys" => routing::get(page::list_keys),
        "deleteKeys" => routing::delete(page::delete_keys),
        "dropCollection" => routing::delete(admin::drop_collection),
        "readKeys" => routing::post(read_many::read_keys),
        "batch" => routing::post(batch::batch),
        "changes" => routing::get(changes::changes),
        "listConflicts" => routing::get(conflicts::list_conflicts),
        "getConflict" => routing::get(conflicts::get_conflict),
        "getQuestion" => routing::get(super::settle::get_question),
        "settleConflicts" => routing::post(super::settle::settle),
        "searchConflicts" => routing::get(conflicts::search),
        "inspectConflict" => routing::get(super::settle::detail::get),
        "previewResolutions" => routing::get(super::settle::preview::get),
        "inspectCollections" => routing::get(inspect::collections::get),
        "inspectKeys" => routing::post(inspect::keys::summaries),
        "listElements" => routing::get(inspect::keys::elements),
        "changeElement" => routing::post(inspect::keys::change_element),
        "inspectCopies" => routing::get(inspect::copies::get),
        "diffTexts" => routing::post(inspect::diff::post),
        "inspectNodes" => routing::get(inspect::nodes),
        "listPendingRemovals" => routing::get(inspect::removals),
        "listPartitions" => routing::get(partitions::list),
        "partitionRegion" => routing::put(partitions::isolate),
        "healRegion" => routing::delete(partitions::heal),
        "getAdvice" => routing::get(super::advice::get),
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
        "getAccess" => routing::get(access::get),
        "putAccess" => routing::put(access::put),
        "listUsers" => routing::get(access::list_users),
        "getUser" => routing::get(access::get_user),
        "putUser" => routing::put(access::put_user),
        "removeUser" => routing::delete(access::remove_user),
        "createToken" => routing::post(access::create_token),
        "revokeToken" => routing::delete(access::revoke_token),
        "putPassword" => routing::put(access::put_password),
        "me" => routing::get(signing_in::me),
        "signIn" => routing::post(signing_in::sign_in),
        "listSsoIssuers" => routing::get(signing_in::list_sso_issuers),
        "startSso" => routing::post(signing_in::start_sso),
        "completeSso" => routing::post(signing_in::complete_sso),
        "replaceCookieKeys" => routing::delete(access::replace_cookie_keys),
        "signOut" => routing::delete(signing_in::sign_out),
        "explainJwt" => routing::post(access::explain_jwt),
        "listIssuers" => routing::get(access::list_issuers),
        "getIssuer" => routing::get(access::get_issuer),
        "putIssuer" => routing::put(access::put_issuer),
        "removeIssuer" => routing::delete(access::remove_issuer),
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
async fn link(http: V1, request: Request) -> Answer {
    let group = &http.node().raft().group;
    if !group.leads() {
        let detail = "this node is not the region's leader; try the other nodes, and list all nodes as endpoints";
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_method_of_a_key_is_about_data() {
        let key = "/v1/collections/{collection}/keys/{key}";
        for method in [Method::GET, Method::HEAD, Method::PUT] {
            assert_eq!(V1::matter(key, &method), Some(Matter::Data), "{method}");
        }
    }

    #[test]
    fn every_declared_route_has_a_handler() {
        let missing = ROUTES.iter().filter(|route| handler(route).is_none());
        let names: Vec<&str> = missing.map(|route| route.id).collect();
        assert!(names.is_empty(), "declared, but not written: {names:?}");
    }
}
