//! `/v1/admin/backups` and `/v1/admin/restores`.

use axum::extract::Request;
use http::StatusCode;

use atoll_api::access::Administration;
use atoll_api::http::{BackupQuery, JobList};
use atoll_core::permission::Verb;

use super::{Answer, V1, admin, query, reply};
use atoll_node_data::restore::restoring;
use atoll_node_http::problem::Refused;
use atoll_node_region::backup::creating;
use atoll_node_region::backup::jobs::{Failure, Kind};

pub(super) async fn list(http: V1, request: Request) -> Answer {
    let BackupQuery { archive } = query::read(request.uri())?;
    let node = http.node();
    let url = node.backups().archive_url(archive).map_err(refusal)?;
    let archive = Box::pin(node.backups().open_archive(&url))
        .await
        .map_err(refusal)?;
    reply::json(
        StatusCode::OK,
        &Box::pin(archive.list())
            .await
            .map_err(|error| refusal(error.into()))?,
    )
}

pub(super) async fn create(http: V1, request: Request) -> Answer {
    let options = query::read(request.uri())?;
    let asked: atoll_api::http::BackupRequest = admin::body_beside_query(&http, request).await?;
    if asked.archive.is_some() {
        http.data().check_administers(Administration::Grant)?;
    }
    let job = creating::create(http.node().backups(), asked, &options).map_err(refusal)?;
    reply::json(StatusCode::OK, &job)
}

pub(super) async fn verify(http: V1, request: Request) -> Answer {
    reply::json(
        StatusCode::OK,
        &creating::verify(http.node().backups(), admin::body_of(&http, request).await?)
            .map_err(refusal)?,
    )
}

pub(super) async fn list_restores(http: V1, request: Request) -> Answer {
    query::none(request.uri())?;
    let (mut jobs, bounds) = (
        http.node().backups().jobs.all(Kind::Restore),
        http.data().bounds()?,
    );
    let is_hidden = |collection: &str| {
        bounds
            .as_ref()
            .is_some_and(|it| !it.rights.allows(Verb::Read, collection, ""))
    };
    for job in jobs
        .iter_mut()
        .filter(|job| job.collections.iter().any(|one| is_hidden(&one.collection)))
    {
        job.message.clear();
        job.collections
            .iter_mut()
            .for_each(|one| one.examples.clear());
    }
    reply::json(StatusCode::OK, &JobList { jobs })
}

pub(super) async fn restore(http: V1, request: Request) -> Answer {
    let options = query::read(request.uri())?;
    let asked = admin::body_beside_query(&http, request).await?;
    let job = restoring::begin(http.data(), asked, options).map_err(refusal)?;
    reply::json(StatusCode::OK, &job)
}

fn refusal(Failure { reason, detail }: Failure) -> Refused {
    Refused::new(reason, detail)
}
