//! `POST /v1/read`: several keys, of any collections, from one snapshot.

use axum::extract::Request;
use http::StatusCode;

use atoll_api::http::{
    KeyRef, LIMIT_MAX, REQUEST_BYTES_MAX, ReadAnswer, ReadItem, ReadRequest, Reason,
};
use atoll_api::manifest::Moment;
use atoll_core::view::Lens;
use atoll_core::{CollectionName, Key, expiry, types};
use atoll_store::query::Slots;

use super::head::Head;
use super::{Answer, V1, condition, page, reply, session};
use atoll_node_http::bounds::{ANSWER_BYTES_MAX, JSON_DEPTH_MAX};
use atoll_node_http::problem::Refused;
use atoll_node_http::{body, json, path};

pub(crate) async fn read_keys(http: V1, request: Request) -> Answer {
    let (parts, body) = request.into_parts();
    let head = Head::read(http.node().identity().store, &parts.headers)?;
    super::query::none(&parts.uri)?;
    head.media.json_only()?;
    let body = body::read_json(&http, &head.media, body, REQUEST_BYTES_MAX, JSON_DEPTH_MAX).await?;
    let ReadRequest { keys } = http
        .data()
        .work()
        .run_sized(body.len(), || json::shape(&body))?;
    if keys.len() > LIMIT_MAX {
        let detail = format!("one request can read at most {LIMIT_MAX} keys");
        return Err(Refused::new(Reason::TooLarge, detail).limit(LIMIT_MAX));
    }
    session::reach(&http, &head).await?;
    let keys = named(&http, keys)?;
    session::reach_homes(&http, &head, || {
        keys.iter()
            .map(|(collection, key)| (collection.clone(), Some(key.clone())))
            .collect()
    })
    .await?;
    let data = http.data();
    let (items, vector) = data.read_many(keys, ANSWER_BYTES_MAX, sized_item).await?;
    let mut response = reply::json(StatusCode::OK, &ReadAnswer { items })?;
    reply::saw(&http, &mut response, &vector);
    Ok(response)
}

fn named(http: &V1, keys: Vec<KeyRef>) -> Result<Vec<(CollectionName, Key)>, Refused> {
    let named = keys
        .into_iter()
        .enumerate()
        .map(|(index, KeyRef { collection, key })| {
            let of = || {
                let collection = path::collection_name(&collection)?;
                http.data().check_collection(&collection)?;
                Ok((collection, path::key_in_body(key)?))
            };
            of().map_err(|refused: Refused| refused.operation(index))
        });
    named.collect()
}

pub(crate) fn sized_item(lens: &Lens<'_>, key: &Key, slots: &Slots) -> (ReadItem, usize) {
    let mut item = ReadItem {
        collection: lens.spec.name.to_string(),
        key: key.as_str().to_owned(),
        ..ReadItem::default()
    };
    item.found = types::is_present(lens, slots);
    if item.found {
        let (shown, siblings) = page::shown_view(lens, slots);
        item.value = shown.value;
        item.value_base64 = shown.value_base64;
        item.media_type = shown.media_type;
        item.siblings = siblings;
        item.expires_at = expiry::of_key(slots).map(Moment::from_millis);
        item.etag = Some(condition::tag_text(condition::tag(lens, slots)));
    }
    let size = size_of(&item);
    (item, size)
}

fn size_of(item: &ReadItem) -> usize {
    let text = |text: &Option<String>| text.as_ref().map_or(0, String::len);
    let json = |json: &Option<atoll_api::http::RawJson>| json.as_ref().map_or(0, |j| j.get().len());
    let siblings = item.siblings.iter().flatten();
    let siblings: usize = siblings
        .map(|s| 150 + json(&s.value) + text(&s.value_base64))
        .sum();
    100 + item.key.len() + json(&item.value) + text(&item.value_base64) + siblings
}
