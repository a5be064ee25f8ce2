//! `/v1/regions` and `/v1/topology`: who the members are and how they are linked.

use axum::extract::Request;
use http::StatusCode;

use atoll_api::compat::Document;
use atoll_api::http::{Reason, RemovalReport, RemoveQuery, TopologyDeclaration};
use atoll_core::member::ChangeRefused;
use atoll_store::region::NotChanged;

use super::{Answer, V1, admin, query, reply};
use atoll_node_http::path;
use atoll_node_http::problem::Refused;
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
    reply::json(StatusCode::OK, &RemovalReport::from(removed))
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
    let (program, body) = admin::document_of(http, Document::Topology, request).await?;
    program.complete(&body, || Ok(http.node().topology()))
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
