//! `GET /v1/status` and `/v1/links`: what the node knows; `/v1/overview`: what all say.

use axum::extract::Request;
use http::StatusCode;
use http::header::USER_AGENT;

use atoll_api::diagnosis;
use atoll_api::http::LinkList;
use atoll_api::http::{Overview, Status};
use atoll_core::permission::Rights;
use atoll_node_http::Refused;
use atoll_node_region::status::follower::status_for_client;

use super::{Answer, V1, query, reply};

pub(crate) async fn status(http: V1, request: Request) -> Answer {
    query::none(request.uri())?;
    let is_from_node = request
        .headers()
        .get(USER_AGENT)
        .is_some_and(|agent| agent.as_bytes().starts_with(b"atoll-node/"));
    let _turn = http.node().report_turn().await;
    let mut answer = if is_from_node {
        http.node().status_with_chores()
    } else {
        Box::pin(status_for_client(http.node())).await
    };
    if let Some(rights) = bounds(&http)? {
        narrow(&mut answer.status, &rights);
        if let Some(escrow) = &mut answer.escrow {
            escrow.stock.retain(|one| rights.concern(&one.collection));
        }
    }
    http.node()
        .report(move || reply::json(StatusCode::OK, &answer))
}

#[derive(Default, serde::Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
struct OverviewQuery {
    wait_for_slow_links: bool,
}

pub(crate) async fn overview(http: V1, request: Request) -> Answer {
    let options: OverviewQuery = query::read(request.uri())?;
    let whole = if options.wait_for_slow_links {
        http.node().patient_overview().await
    } else {
        http.node().overview().await
    };
    let _turn = http.node().report_turn().await;
    http.node().report(|| show_overview(&http, &whole))
}

fn show_overview(http: &V1, whole: &Overview) -> Answer {
    let Some(rights) = bounds(http)? else {
        return reply::json(StatusCode::OK, whole);
    };
    let mut answer = whole.clone();
    for region in &mut answer.regions {
        region
            .status
            .iter_mut()
            .chain(&mut region.others)
            .for_each(|status| narrow(status, &rights));
    }
    // Of what is left, so that none names another collection.
    answer.findings = diagnosis::diagnose(&answer);
    reply::json(StatusCode::OK, &answer)
}

pub(crate) async fn list_links(http: V1, request: Request) -> Answer {
    query::none(request.uri())?;
    let links = http.node().links();
    reply::json(StatusCode::OK, &LinkList { links })
}

/// The rights of a caller who is to see only some collections.
fn bounds(http: &V1) -> Result<Option<Rights>, Refused> {
    let standing = http
        .data()
        .bounds()?
        .filter(|standing| standing.administration.is_none());
    Ok(standing.map(|standing| standing.rights.clone()))
}

fn narrow(status: &mut Status, rights: &Rights) {
    status.collections.retain(|one| rights.concern(&one.name));
    if let Some(recent) = &mut status.recent {
        recent.conflicts.retain(|name, _| rights.concern(name));
    }
}
