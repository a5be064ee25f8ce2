//! `/v1/inspect/keys` and `/v1/inspect/elements`: summaries of keys, and Redis keys of any size.

use axum::extract::Request;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use http::StatusCode;
use serde::Deserialize;

use atoll_api::http::{
    Element, ElementChange, ElementPage, KeyRef, KeySummaries, KeySummary, ReadRequest, Reason,
    RedisKey, VALUE_BYTES_MAX,
};
use atoll_api::manifest::Moment;
use atoll_core::DataType;
use atoll_core::permission::Verb;
use atoll_core::state::SlotName;
use atoll_core::types::mixed::inspect::{Assignment, Page};
use atoll_core::types::mixed::{Kind, names};
use atoll_node_data::{Data, DataError, lens};
use atoll_node_http::bounds::JSON_DEPTH_MAX;
use atoll_node_http::{Refused, body, json, path};
use atoll_store::revisions::conflicts;

use crate::head::Head;
use crate::query::{self, invalid};
use crate::{Answer, V1, reply, session, write};

const KEYS_MAX: usize = 1000;
/// Longer names and values are truncated.
const SHOWN_BYTES_MAX: usize = 64 << 10;

pub(crate) async fn summaries(http: V1, request: Request) -> Answer {
    let (_, body) = receive(&http, request).await?;
    let ReadRequest { keys } = json::shape(&body)?;
    if keys.len() > KEYS_MAX {
        let detail = format!("one request can inspect at most {KEYS_MAX} keys");
        return Err(Refused::new(Reason::TooLarge, detail).limit(KEYS_MAX));
    }
    let mut all = KeySummaries::default();
    for KeyRef { collection, key } in keys {
        let root = root_of(&collection, key)?;
        all.items.push(Box::pin(summary(http.data(), &root)).await?);
    }
    reply::json(StatusCode::OK, &all)
}

pub(super) async fn summary(data: &Data, root: &SlotName) -> Result<KeySummary, DataError> {
    data.check_right(Verb::Read, &root.collection, root.key.as_str())?;
    let data_type = lens(&data.catalog(), &root.collection)?.spec.data_type;
    let mut summary = KeySummary::default();
    root.key.as_str().clone_into(&mut summary.key);
    if data_type == DataType::Mixed {
        summary.redis = Some(described(
            &data.elements(root.clone(), Bytes::new(), 0).await?,
        ));
    } else if data_type == DataType::Revisions {
        let id = conflicts::id(&root.collection, &root.key);
        summary.conflict = data.conflict(id).await?.0.map(|_| id.to_string());
    }
    Ok(summary)
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct ElementsQuery {
    collection: String,
    key: String,
    start: String,
    limit: Option<usize>,
}

pub(crate) async fn elements(http: V1, request: Request) -> Answer {
    let asked: ElementsQuery = super::begin(&http, request).await?;
    let (root, limit) = (
        root_of(&asked.collection, asked.key)?,
        query::limit(asked.limit)?,
    );
    let start = URL_SAFE_NO_PAD
        .decode(&asked.start)
        .map_err(|_| invalid("start must be the `next` value of a previous response"))?;
    let found = http.data().elements(root, start.into(), limit).await?;
    let text = |bytes: &Bytes| names::text(&bytes[..bytes.len().min(SHOWN_BYTES_MAX)]).into_owned();
    let mut page = ElementPage::default();
    for (name, value) in &found.elements {
        let mut element = Element::default();
        element.truncated = name.len().max(value.len()) > SHOWN_BYTES_MAX;
        element.name = (!matches!(found.kind, Some(Kind::String | Kind::List))).then(|| text(name));
        element.value = (found.kind != Some(Kind::Set)).then(|| text(value));
        page.elements.push(element);
    }
    page.redis = described(&found);
    page.next = found.next.map(|row| URL_SAFE_NO_PAD.encode(row));
    reply::json(StatusCode::OK, &page)
}

pub(crate) async fn change_element(http: V1, request: Request) -> Answer {
    let (head, body) = receive(&http, request).await?;
    crate::settle::check_unconditional(&head, "changing an element")?;
    let asked: ElementChange = json::shape(&body)?;
    let kind = Kind::ALL
        .into_iter()
        .find(|kind| kind.name() == asked.data_type);
    let kind =
        kind.ok_or_else(|| invalid("type must be string, hash, set, zset, list or stream"))?;
    if asked.value.is_some() == (asked.delete == Some(true)) {
        return Err(invalid("specify exactly one of value and delete"));
    }
    if asked.name.is_some() == (kind == Kind::String) {
        return Err(invalid(
            "name is required, except for a string, which has none",
        ));
    }
    let assignment = Assignment {
        kind,
        name: names::bytes(asked.name.as_deref().unwrap_or_default()),
        value: asked.value.as_deref().map(names::bytes),
    };
    let (data, root) = (http.data(), root_of(&asked.collection, asked.key)?);
    let mut seen = data.elements(root.clone(), Bytes::new(), 0).await?;
    seen.tag = u64::from_str_radix(&asked.tag, 16)
        .map_err(|_| invalid("tag must be the tag of a previous response"))?;
    let batch = data.plan_assignment(root, &seen, &assignment).await?;
    let receipt = data.assign(&batch, head.write(Vec::new())).await?;
    Ok(write::receipt(&http, &receipt, ""))
}

pub(super) fn root_of(collection: &str, key: String) -> Result<SlotName, Refused> {
    Ok(SlotName::root(
        &path::collection_name(collection)?,
        &path::key_in_body(key)?,
    ))
}

async fn receive(http: &V1, request: Request) -> Result<(Head, body::Held), Refused> {
    let (parts, body) = request.into_parts();
    let head = Head::read(http.node().identity().store, &parts.headers)?;
    query::none(&parts.uri)?;
    head.media.json_only()?;
    let body = body::read_json(http, &head.media, body, VALUE_BYTES_MAX, JSON_DEPTH_MAX).await?;
    session::reach(http, &head).await?;
    Ok((head, body))
}

fn described(page: &Page) -> RedisKey {
    let mut key = RedisKey::default();
    page.kind
        .map_or("none", Kind::name)
        .clone_into(&mut key.data_type);
    (key.length, key.tag) = (page.length as u64, format!("{:016x}", page.tag));
    key.expires_at = page
        .expires_ms
        .map(|ms| Moment::from_millis(ms).to_string());
    key
}
