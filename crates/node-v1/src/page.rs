//! `GET …/keys`: keys in order, from one snapshot. `DELETE` deletes such a page.

use std::collections::BTreeMap;

use axum::extract::Request;
use http::{HeaderValue, StatusCode};

use atoll_api::http::{DeletedKeys, KeyItem, ListQuery, Reason};
use atoll_api::manifest::{self, Moment};
use atoll_core::selector::Projection;
use atoll_core::types::FieldKind;
use atoll_core::view::{Answer as View, Lens};
use atoll_core::{Key, expiry, types};
use atoll_store::query::{PageBounds, Slots};

use super::head::Head;
use super::query::invalid;
use super::selection::{Selection, respond};
use super::shown::{self, Shown};
use super::{Answer, V1, find, reply, session};
use atoll_core::CollectionName;
use atoll_node_data::Source;
use atoll_node_http::bounds::ANSWER_BYTES_MAX;
use atoll_node_http::path;
use atoll_node_http::problem::Refused;

const DELETED_AT_ONCE: usize = 1000;

pub(crate) async fn list_keys(http: V1, request: Request) -> Answer {
    let (parts, _) = request.into_parts();
    let head = Head::read(http.node().identity().store, &parts.headers)?;
    if find::is_asked_for(&parts.uri) {
        return Box::pin(find::find_keys(&http, &head, &parts.uri)).await;
    }
    let query: ListQuery = super::query::read(&parts.uri)?;
    let collection = path::collection(parts.uri.path())?;
    let bounds = page_bounds(&query)?;
    if query.reverse {
        check_has_keys(&http, &collection, "reverse")?;
    }
    session::reach(&http, &head).await?;
    session::reach_homes(&http, &head, || vec![(collection.clone(), None)]).await?;
    let selection = Selection {
        values: query.values,
        etags: query.etags,
        count: query.count,
        deleted: query.deleted,
        fields: query.fields.as_deref().map(Projection::parse).transpose()?,
    };
    selection.check(&http, &collection)?;
    let (answer, vector) = if let Some(filter) = &query.filter {
        Box::pin(selection.filtered_page(&http, collection, Source::Listing(bounds), filter))
            .await?
    } else {
        let needs_slots = selection.needs_slots();
        let show = move |lens: &Lens<'_>, keys: Vec<(Key, Slots)>, next: Option<Key>| {
            let next: Option<String> = next.map(|key| key.as_str().to_owned());
            respond(selection.page(lens, keys, next), false)
        };
        http.data()
            .list(collection, bounds, needs_slots, show)
            .await?
    };
    let mut response = answer?;
    reply::saw(&http, &mut response, &vector);
    Ok(response)
}

#[derive(Default, serde::Deserialize)]
#[serde(default, deny_unknown_fields)]
struct DeleteQuery {
    prefix: String,
    start: String,
    limit: Option<usize>,
}

/// `DELETE …/keys?prefix=`.
pub(crate) async fn delete_keys(http: V1, request: Request) -> Answer {
    let (parts, _) = request.into_parts();
    let head = Head::read(http.node().identity().store, &parts.headers)?;
    let query: DeleteQuery = super::query::read(&parts.uri)?;
    let collection = path::collection(parts.uri.path())?;
    if query.prefix.is_empty() {
        return Err(invalid(
            "a prefix is required; to delete all keys, drop the collection",
        ));
    }
    if head.if_match.is_some() || head.if_none_match.is_some() || head.context.is_some() {
        let detail = "conditions and contexts apply only to a single key; remove the header";
        return Err(Refused::new(Reason::InvalidHeader, detail));
    }
    check_has_keys(&http, &collection, "deleting by prefix")?;
    let bounds = PageBounds {
        prefix: query.prefix.into(),
        start: query.start.into(),
        limit: super::query::limit(query.limit.or(Some(DELETED_AT_ONCE)))?,
        bytes_max: ANSWER_BYTES_MAX,
        ..PageBounds::default()
    };
    session::reach(&http, &head).await?;
    let like = head.write(Vec::new());
    let deleted = Box::pin(http.data().delete_page(collection, bounds, like)).await?;
    let mut answer = DeletedKeys::default();
    answer.deleted = deleted.keys;
    answer.next = deleted.next.map(|key| key.as_str().to_owned());
    let mut response = reply::json(StatusCode::OK, &answer)?;
    reply::saw(&http, &mut response, &deleted.session);
    if deleted.is_replayed {
        response
            .headers_mut()
            .insert(reply::REPLAYED, HeaderValue::from_static("true"));
    }
    Ok(response)
}

fn check_has_keys(http: &V1, collection: &CollectionName, what: &str) -> Result<(), Refused> {
    let catalog = http.node().catalog();
    if catalog.has_revisions(collection) || catalog.has_texts(collection) {
        let detail = format!("{what} is not supported for the types Revisions and Text");
        return Err(Refused::new(Reason::TypeMismatch, detail));
    }
    Ok(())
}

fn page_bounds(query: &ListQuery) -> Result<PageBounds, Refused> {
    let bytes = |text: &Option<String>| text.clone().unwrap_or_default().into();
    Ok(PageBounds {
        prefix: bytes(&query.prefix),
        start: bytes(&query.start),
        end: bytes(&query.end),
        with_soft_deleted: query.deleted,
        reverse: query.reverse,
        limit: match (query.count, query.limit) {
            (true, None) => find::COUNTED_MAX,
            (_, limit) => super::query::limit(limit)?,
        },
        bytes_max: ANSWER_BYTES_MAX / 2, // base64 and names take their share
        ..PageBounds::default()
    })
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
