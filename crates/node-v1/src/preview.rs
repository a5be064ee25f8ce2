//! `POST /v1/collections/{collection}/preview`: the keys that another conflict policy would show differently.

use axum::extract::Request;
use http::StatusCode;

use atoll_api::http::{KeyItem, PreviewItem, PreviewPage, PreviewRequest, VALUE_BYTES_MAX};
use atoll_api::manifest::{CollectionDefinition, DeclaredCollection, Names, ResolutionSpec};
use atoll_core::view::Lens;
use atoll_core::{CollectionName, CollectionSpec, Key, types};
use atoll_store::query::Slots;

use super::head::Head;
use super::{Answer, V1, admin, page, query, reply};
use atoll_node_data::{self as data, Difference};
use atoll_node_http::bounds::JSON_DEPTH_MAX;
use atoll_node_http::problem::Refused;
use atoll_node_http::{body, json, path};

pub(crate) async fn preview(http: V1, request: Request) -> Answer {
    let (parts, body) = request.into_parts();
    let head = Head::read(http.node().identity().store, &parts.headers)?;
    query::none(&parts.uri)?;
    head.media.json_only()?;
    let body = body::read_json(&http, &head.media, body, VALUE_BYTES_MAX, JSON_DEPTH_MAX).await?;
    let PreviewRequest { conflicts, start } = json::shape(&body)?;
    let spec = with_policy(&http, &path::collection(parts.uri.path())?, conflicts)?;
    http.data()
        .check_functions(std::slice::from_ref(&spec))
        .await?;
    let (differences, next) = http
        .data()
        .preview(&spec, start.unwrap_or_default().into(), shown)
        .await?;
    let item = |Difference {
                    key,
                    before,
                    after,
                    failure,
                }| PreviewItem {
        key: key.as_str().to_owned(),
        before,
        after,
        failure,
    };
    reply::json(
        StatusCode::OK,
        &PreviewPage {
            items: differences.into_iter().map(item).collect(),
            next: next.map(|key| key.as_str().to_owned()),
        },
    )
}

fn with_policy(
    http: &V1,
    collection: &CollectionName,
    conflicts: ResolutionSpec,
) -> Result<CollectionSpec, Refused> {
    let catalog = http.node().catalog();
    let mut definition = CollectionDefinition::from(DeclaredCollection::from(
        data::lens(&catalog, collection)?.spec.clone(),
    ));
    definition.conflicts = Some(conflicts);
    let (declared, faults) = definition.declare(Names {
        regions: Some(&admin::regions(http)),
        documents: &[],
    });
    match faults
        .iter()
        .find(|(field, _)| field.starts_with("conflicts"))
    {
        Some((field, fault)) => Err(query::invalid(format!("{field}: {fault}"))),
        None => Ok(declared.into()),
    }
}

fn shown(lens: &Lens<'_>, key: &Key, slots: &Slots) -> Option<KeyItem> {
    types::is_present(lens, slots).then(|| page::item(lens, key, slots, true))
}
