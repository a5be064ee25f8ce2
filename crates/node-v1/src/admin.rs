//! What administrators change: links paused and resumed, collections declared.

use std::collections::BTreeSet;

use axum::extract::Request;
use http::StatusCode;
use serde::de::DeserializeOwned;

use atoll_api::compat::Document;
use atoll_api::http::{DefinitionList, REQUEST_BYTES_MAX, Reason, header};
use atoll_api::manifest::{
    CollectionDefinition, DeclaredCollection, RegionName, declare_collections,
};

use super::compat::{self, Program};
use super::head::Head;
use super::query::invalid;
use super::{Answer, V1, query, reply};
use atoll_node_http::bounds::JSON_DEPTH_MAX;
use atoll_node_http::problem::Refused;
use atoll_node_http::{body, json, path};

pub(crate) async fn pause_link(http: V1, request: Request) -> Answer {
    set_paused(&http, &request, true)
}

pub(crate) async fn resume_link(http: V1, request: Request) -> Answer {
    set_paused(&http, &request, false)
}

fn set_paused(http: &V1, request: &Request, paused: bool) -> Answer {
    query::none(request.uri())?;
    let name = path::link(request.uri().path())?;
    let link = http.node().set_link_paused(&name, paused).ok_or_else(|| {
        let detail = "there is no such link into this region; GET /v1/links lists the links";
        Refused::new(Reason::NotFound, detail)
    })?;
    if !paused {
        http.0.partitions.forget(&link);
    }
    reply::json(StatusCode::OK, &link)
}

pub(crate) async fn put_collections(http: V1, request: Request) -> Answer {
    let (program, body) = document_of(&http, Document::Collections, request).await?;
    let _permit = http.0.declaring.acquire().await;
    let work = http.data().work();
    let declared = work.run_sized(body.len(), || {
        let DefinitionList { collections } = program.complete(&body, || Ok(definitions(&http)))?;
        declare_collections(&collections, &regions(&http)).map_err(|errors| {
            let problems: Vec<String> = errors.iter().map(ToString::to_string).collect();
            invalid(problems.join("; "))
        })
    })?;
    let body_bytes: usize = body.len();
    let _reservation = body.into_share();
    let specs: Vec<_> = work.run_sized(body_bytes, || {
        declared.into_iter().map(Into::into).collect()
    });
    http.node().check_types(&specs).await?;
    http.data().check_functions(&specs).await?;
    http.node()
        .check_homes_can_change(&specs)
        .map_err(|why| Refused::new(Reason::WrongState, why))?;
    http.node().configure(specs).await?;
    work.run_sized(body_bytes, || program.respond(&definitions(&http)))
}

fn definitions(http: &V1) -> DefinitionList {
    let catalog = http.node().catalog();
    let specs = catalog.collections.values().cloned();
    let collections = specs.map(|spec| CollectionDefinition::from(DeclaredCollection::from(spec)));
    let collections = collections.collect();
    DefinitionList { collections }
}

#[derive(Default, serde::Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
struct DropQuery {
    keep_declared: bool,
}

pub(crate) async fn drop_collection(http: V1, request: Request) -> Answer {
    let DropQuery { keep_declared } = query::read(request.uri())?;
    let name = request.uri().path().rsplit('/').next().unwrap_or_default();
    // Released clients may send other headers, which this route has always ignored.
    let headers = request
        .headers()
        .iter()
        .filter(|(name, _)| [header::IDEMPOTENCY_KEY, header::TIMEOUT].contains(&name.as_str()))
        .map(|(name, value)| (name.clone(), value.clone()))
        .collect();
    let head = Head::read(http.node().identity().store, &headers)?;
    let (collection, within) = (path::collection_name(name)?, head.timeout());
    let committed =
        Box::pin(
            http.data()
                .drop_collection(collection, keep_declared, head.idempotency, within),
        )
        .await?;
    Ok(super::write::receipt(&http, &committed, ""))
}

/// The sender and the body of a request that replaces `document`.
pub(super) async fn document_of(
    http: &V1,
    document: Document,
    request: Request,
) -> Result<(Program, body::Held), Refused> {
    let release = compat::release(request.headers());
    query::none(request.uri())?;
    let body = read_json(http, request).await?;
    let program = http.data().work().run_sized(body.len(), || {
        json::shape::<serde_json::Value>(&body).map(|tree| Program::new(document, release, &tree))
    })?;
    Ok((program, body))
}

/// What a request of an administrator asks for.
pub(super) async fn body_of<T: DeserializeOwned>(
    http: &V1,
    request: Request,
) -> Result<T, Refused> {
    query::none(request.uri())?;
    body_beside_query(http, request).await
}

/// The same where the caller reads the query.
pub(super) async fn body_beside_query<T: DeserializeOwned>(
    http: &V1,
    request: Request,
) -> Result<T, Refused> {
    let body = read_json(http, request).await?;
    http.data()
        .work()
        .run_sized(body.len(), || json::shape(&body))
}

async fn read_json(http: &V1, request: Request) -> Result<body::Held, Refused> {
    let (parts, body) = request.into_parts();
    let head = Head::read(http.node().identity().store, &parts.headers)?;
    head.media.json_only()?;
    let mut body =
        body::read_json(http, &head.media, body, REQUEST_BYTES_MAX, JSON_DEPTH_MAX).await?;
    body.reserve_tree(http)?;
    Ok(body)
}

/// The regions that a policy may name: members, also those that have left versions behind, and declared ones that
/// are still to come.
pub(super) fn regions(http: &V1) -> Vec<RegionName> {
    let (catalog, config) = (http.node().catalog(), http.node().config());
    let peers = config.peers.iter().map(|peer| peer.region.as_str());
    let members = catalog.regions.iter().map(|(_, name)| name.as_str());
    let declared_topology = catalog
        .declared_topology
        .iter()
        .flat_map(|agreed| &agreed.declared_topology.regions);
    let declared_topology = declared_topology.map(|region| region.name.as_str());
    let others = peers.chain(members).chain(declared_topology);
    let names: BTreeSet<&str> = others.chain([config.region.as_str()]).collect();
    names
        .into_iter()
        .filter_map(|name| name.parse().ok())
        .collect()
}
