//! `/v1/regions` and `/v1/topology`: who the members are and how they are linked.

use axum::extract::Request;
use http::StatusCode;

use atoll_api::http::{REQUEST_BYTES_MAX, Reason, RemoveQuery, TopologyDeclaration};
use atoll_core::member::ChangeRefused;
use atoll_store::region::NotChanged;

use super::head::Head;
use super::{Answer, V1, query, reply};
use atoll_node_http::bounds::JSON_DEPTH_MAX;
use atoll_node_http::problem::Refused;
use atoll_node_http::{body, json, path};
use atoll_node_region::members::{MembersRefused, topology};

pub(crate) async fn list_regions(http: V1, request: Request) -> Answer {
    query::none(request.uri())?;
    reply::json(StatusCode::OK, &http.node().member_list())
}

pub(crate) async fn drain_region(http: V1, request: Request) -> Answer {
    query::none(request.uri())?;
    let name = path::region(request.uri().path())?;
    reply::json(
        StatusCode::OK,
        &http.node().drain(&name).await.map_err(refusal)?,
    )
}

pub(crate) async fn cancel_drain(http: V1, request: Request) -> Answer {
    query::none(request.uri())?;
    let name = path::region(request.uri().path())?;
    reply::json(
        StatusCode::OK,
        &http.node().cancel_drain(&name).await.map_err(refusal)?,
    )
}

pub(crate) async fn remove_region(http: V1, request: Request) -> Answer {
    let RemoveQuery { force, lost } = query::read(request.uri())?;
    let name = path::region(request.uri().path())?;
    let removed = http
        .node()
        .remove(&name, force, lost)
        .await
        .map_err(refusal)?;
    reply::json(StatusCode::OK, &removed)
}

pub(crate) async fn get_topology(http: V1, request: Request) -> Answer {
    query::none(request.uri())?;
    reply::json(StatusCode::OK, &http.node().topology())
}

pub(crate) async fn plan_topology(http: V1, request: Request) -> Answer {
    let declaration = declaration(&http, request).await?;
    reply::json(
        StatusCode::OK,
        &http.node().plan(declaration).await.map_err(refusal)?,
    )
}

pub(crate) async fn put_topology(http: V1, request: Request) -> Answer {
    let declaration = declaration(&http, request).await?;
    reply::json(
        StatusCode::OK,
        &http.node().declare(declaration).await.map_err(refusal)?,
    )
}

async fn declaration(http: &V1, request: Request) -> Result<TopologyDeclaration, Refused> {
    let (parts, body) = request.into_parts();
    let head = Head::read(http.node().identity().store, &parts.headers)?;
    query::none(&parts.uri)?;
    head.media.json_only()?;
    let body = body::read_json(http, &head.media, body, REQUEST_BYTES_MAX, JSON_DEPTH_MAX).await?;
    json::shape(&body)
}

#[allow(
    clippy::needless_pass_by_value,
    reason = "the shape that map_err needs"
)]
fn refusal(refused: MembersRefused) -> Refused {
    let reason = match &refused {
        MembersRefused::NoSuchRegion(_) => Reason::NotFound,
        MembersRefused::NotChanged(NotChanged::Retired | NotChanged::Copying)
        | MembersRefused::Own(_)
        | MembersRefused::NotKnownYet => Reason::WrongState,
        MembersRefused::NotChanged(NotChanged::RolledBack(_)) => Reason::RolledBack,
        MembersRefused::NotChanged(NotChanged::Member(refused)) => match refused {
            ChangeRefused::Unknown(_) => Reason::NotFound,
            ChangeRefused::Moved { .. } => Reason::ChangeUnderWay,
            ChangeRefused::Retired(_) | ChangeRefused::NoWay { .. } => Reason::WrongState,
            ChangeRefused::LastMember(_) => Reason::CannotLeave,
        },
        MembersRefused::NotChanged(NotChanged::DeclaredTopology(refused)) => {
            topology::reason(refused)
        }
        MembersRefused::UnderWay(_) => Reason::ChangeUnderWay,
        MembersRefused::NeededByTopology { .. } => Reason::CannotLeave,
        MembersRefused::NeedsForce(_) | MembersRefused::Incomplete(_) => Reason::InvalidValue,
        MembersRefused::Alive { .. } => Reason::RegionAlive,
        MembersRefused::Leaderless { .. } => Reason::CannotLeave,
        MembersRefused::LostNotConfirmed { .. } => Reason::LostNotConfirmed,
        MembersRefused::OtherStore { .. } => Reason::OtherStore,
        MembersRefused::OtherRegion { .. } => Reason::UnknownRegion,
        MembersRefused::ReplicaTwice { .. } => Reason::ReplicaTwice,
        MembersRefused::NotProposed(refusal) => return refusal.clone().into(),
    };
    let mut problem = Refused::new(reason, refused.to_string());
    if let MembersRefused::LostNotConfirmed { lost, .. } = refused {
        problem.0.lost = Some(lost);
    }
    problem
}
