//! `GET /v1/inspect/collections`: the table of collections.

use axum::extract::Request;
use http::StatusCode;
use serde::Deserialize;

use atoll_api::http::{
    CollectionStatus, CollectionSummary, CollectionTable, InspectionFailure, Reason,
};
use atoll_core::CollectionSpec;
use atoll_node_data::lens;
use atoll_node_http::path;

use crate::{Answer, V1, reply};

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct TableQuery {
    collection: Option<String>,
}

pub(crate) async fn get(http: V1, request: Request) -> Answer {
    let TableQuery { collection } = super::begin(&http, request).await?;
    let (data, catalog) = (http.data(), http.node().catalog());
    data.check_sees_state()?;
    let bounds = data.bounds()?.filter(|it| it.administration.is_none());
    let is_visible = |name: &str| bounds.as_ref().is_none_or(|it| it.rights.concern(name));
    let specs = match collection
        .as_deref()
        .map(path::collection_name)
        .transpose()?
    {
        Some(name) => {
            if bounds.is_some() {
                data.check_collection(&name)?;
            }
            vec![lens(&catalog, &name)?.spec]
        }
        None => Vec::from_iter(
            catalog
                .collections
                .values()
                .filter(|spec| is_visible(spec.name.as_str())),
        ),
    };
    let names = Vec::from_iter(specs.iter().map(|spec| spec.name.clone()));
    let mut sizes = data.sizes(names).await?;
    let _turn = http.node().report_turn().await;
    http.node().report(|| {
        let (statuses, mut table) = (http.node().status().collections, CollectionTable::default());
        table.restricted = collection.is_none() && !is_visible("*");
        for spec in specs {
            let mut row = settings(
                spec,
                statuses.iter().find(|one| one.name == spec.name.as_str()),
            );
            for index in &catalog.indexes {
                let name = index.collection.as_str();
                if index.field.references.as_ref() == Some(&spec.name) && is_visible(name) {
                    row.referenced_by.push(name.to_owned());
                }
            }
            row.referenced_by.sort();
            row.referenced_by.dedup();
            let size = sizes.remove(&spec.name);
            if size.is_some() {
                row.open_conflicts = http.node().open_conflicts_in(&spec.name);
            }
            match size {
                Some(Ok(size)) => {
                    (row.keys, row.bytes) = (Some(size.keys), Some(size.bytes));
                    row.counted_seconds_ago = size.age.map(|age| age.as_secs());
                    row.counting = size.is_counting;
                }
                Some(Err(error)) => row.failure = Some(super::failure(error)),
                None => {
                    let detail = "counts require permission to read the whole collection";
                    row.failure = Some(InspectionFailure::new(Reason::Forbidden.as_str(), detail));
                }
            }
            table.collections.push(row);
        }
        reply::json(StatusCode::OK, &table)
    })
}

fn settings(spec: &CollectionSpec, status: Option<&CollectionStatus>) -> CollectionSummary {
    let (rules, mut row) = (&spec.rules, CollectionSummary::default());
    let writes = match (rules.by_majority, &rules.homes) {
        (true, _) => "Majority",
        (false, Some(_)) => "Home",
        (false, None) => "Anywhere",
    };
    let policy = if rules.merge.is_some() {
        "Custom"
    } else {
        spec.policy.name()
    };
    row.name = spec.name.to_string();
    (row.data_type, row.writes) = (spec.data_type.name().to_owned(), writes.to_owned());
    row.policy = status
        .is_some_and(|it| it.conflicts.is_some())
        .then(|| policy.to_owned());
    row.homes = status
        .and_then(|it| it.rules.as_ref())
        .map(|it| it.homes.clone())
        .unwrap_or_default();
    row.indexes = rules
        .fields
        .iter()
        .map(|field| field.path.pointer())
        .collect();
    row
}
