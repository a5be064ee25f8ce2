//! `GET …/keys`: keys in order, from one snapshot.

use std::collections::BTreeMap;

use axum::extract::{Request, State};
use http::StatusCode;

use atoll_api::http::{KeyItem, KeyPage, KeyQuery};
use atoll_api::manifest::{self, Moment};
use atoll_core::types::FieldKind;
use atoll_core::view::{Answer as View, Lens};
use atoll_core::{Key, expiry, types};
use atoll_store::query::{PageBounds, Slots};

use super::head::Head;
use super::shown::{self, Shown};
use super::{Answer, V1, find, reply, session};
use atoll_node_http::bounds::ANSWER_BYTES_MAX;
use atoll_node_http::path;
use atoll_node_http::problem::Refused;

pub(crate) async fn list_keys(State(http): State<V1>, request: Request) -> Answer {
    let (parts, _) = request.into_parts();
    let head = Head::read(http.node().identity().store, &parts.headers)?;
    if find::is_asked_for(&parts.uri) {
        return Box::pin(find::find_keys(&http, &head, &parts.uri)).await;
    }
    let query: KeyQuery = super::query::read(&parts.uri)?;
    let collection = path::collection(parts.uri.path())?;
    let bounds = page_bounds(&query)?;
    session::reach(&http, &head).await?;
    session::reach_homes(&http, &head, || vec![(collection.clone(), None)]).await?;
    let show = move |lens: &Lens<'_>, keys, next| shown_page(lens, keys, next, query.values);
    let (page, vector) = http
        .data()
        .list(collection, bounds, query.values, show)
        .await?;
    let mut response = reply::json(StatusCode::OK, &page)?;
    reply::saw(&http, &mut response, &vector);
    Ok(response)
}

fn page_bounds(query: &KeyQuery) -> Result<PageBounds, Refused> {
    let bytes = |text: &Option<String>| text.clone().unwrap_or_default().into();
    Ok(PageBounds {
        prefix: bytes(&query.prefix),
        start: bytes(&query.start),
        end: bytes(&query.end),
        with_soft_deleted: false,
        limit: super::query::limit(query.limit)?,
        bytes_max: ANSWER_BYTES_MAX / 2, // base64 and names take their share
        ..PageBounds::default()
    })
}

fn shown_page(
    lens: &Lens<'_>,
    keys: Vec<(Key, Slots)>,
    next: Option<Key>,
    with_values: bool,
) -> KeyPage {
    let item = |(key, slots): (Key, Slots)| item(lens, &key, &slots, with_values);
    KeyPage {
        items: keys.into_iter().map(item).collect(),
        next: next.map(|key| key.as_str().to_owned()),
    }
}

pub(super) fn item(lens: &Lens<'_>, key: &Key, slots: &Slots, with_values: bool) -> KeyItem {
    let mut item = KeyItem {
        key: key.as_str().to_owned(),
        ..KeyItem::default()
    };
    if with_values {
        let (shown, siblings) = shown_view(lens, slots);
        item.value = shown.value;
        item.value_base64 = shown.value_base64;
        item.media_type = shown.media_type;
        item.siblings = siblings;

        item.expires_at = expiry::of_key(slots).map(Moment::from_millis);
        item.field_types = field_types(lens, slots);
    }
    item
}

/// The fields of a Map that are no Registers.
fn field_types(lens: &Lens<'_>, slots: &Slots) -> BTreeMap<String, manifest::DataType> {
    let kinds = types::field_kinds(lens, slots).into_iter();
    let merging = kinds.filter_map(|(field, kind)| match kind {
        FieldKind::Register => None,
        FieldKind::Set => Some((field, manifest::DataType::Set)),
        FieldKind::Counter => Some((field, manifest::DataType::Counter)),
    });
    merging.collect()
}

/// A key's value, and all versions when there are several to show. Of a Document or Map with several
/// versions of a field the merged value is there as well.
pub(crate) fn shown_view(
    lens: &Lens<'_>,
    slots: &Slots,
) -> (Shown, Option<Vec<atoll_api::http::Sibling>>) {
    match types::answer(lens, slots) {
        View::Absent => (Shown::default(), None),
        View::One(value) => (Shown::of(&value), None),
        View::Several(siblings) => {
            let is_merged = siblings.iter().any(|sibling| sibling.field.is_some());
            let merged = siblings.first().and_then(|first| first.value.as_ref());
            let merged = merged.filter(|_| is_merged).map(Shown::of);
            let siblings = shown::siblings(lens, slots, &siblings);
            (merged.unwrap_or_default(), Some(siblings))
        }
    }
}
