//! `GET …/keys/{key}`: one key as the collection's policy shows it.

use axum::body::Body;
use axum::extract::Request;
use axum::response::{IntoResponse, Response};
use http::StatusCode;

use atoll_api::http::{Reason, Siblings, header};
use atoll_api::manifest::Moment;
use atoll_core::view::{self, Answer as View, Lens};
use atoll_core::{expiry, types};
use atoll_store::query::Slots;

use super::head::Head;
use super::{Answer, V1, condition, reply, session, shown, text};
use atoll_node_data::{Found, Text, Wanted};
use atoll_node_http::path;
use atoll_node_http::problem::Refused;

pub(crate) async fn get_key(http: V1, request: Request) -> Answer {
    let (parts, _) = request.into_parts();
    let head = Head::read(http.node().identity().store, &parts.headers)?;
    let (collection, key) = path::key(parts.uri.path())?;
    if http.node().catalog().has_texts(&collection) {
        session::reach(&http, &head).await?;
        let data = http.data().clone();
        return Box::pin(text::get(
            &http,
            head,
            &parts.uri,
            Text {
                data,
                collection,
                key,
            },
        ))
        .await;
    }
    let wanted: Wanted = super::query::read(&parts.uri).or_else(|invalid| {
        http.data().check_knows_type(&collection)?;
        Err(invalid)
    })?;
    session::reach(&http, &head).await?;
    session::reach_homes(&http, &head, || {
        vec![(collection.clone(), Some(key.clone()))]
    })
    .await?;
    let answering = http.clone();
    let show = move |found: &Found<'_>| answer(&answering, &head, found, wanted.siblings);
    http.data().read(collection, key, wanted, show).await?
}

fn answer(http: &V1, head: &Head, found: &Found<'_>, siblings_wanted: bool) -> Answer {
    let Found {
        lens,
        slots,
        vector,
        failure,
    } = found;
    let tag = condition::tag(lens, slots);
    let mut response = if siblings_wanted {
        all_versions(lens, slots)?
    } else {
        by_policy(lens, slots)?
    };
    if response.status() != StatusCode::NOT_FOUND {
        if let Some(known) = &head.if_none_match
            && condition::is_known(tag, known)?
        {
            response = Response::new(Body::empty());
            *response.status_mut() = StatusCode::NOT_MODIFIED;
        }
        reply::tag(&mut response, tag);
        if let Some(at) =
            expiry::of_key(slots).and_then(|at| Moment::from_millis(at).to_string().try_into().ok())
        {
            response.headers_mut().insert(header::EXPIRES_AT, at);
        }
    }
    // The text is the function's own, and a header takes only visible ASCII.
    if let Some(why) = failure.and_then(|why| {
        why.replace(|c: char| !c.is_ascii_graphic(), " ")
            .try_into()
            .ok()
    }) {
        response.headers_mut().insert(header::MERGE_FAILED, why);
    }
    reply::saw(http, &mut response, vector);
    Ok(response)
}

fn by_policy(lens: &Lens<'_>, slots: &Slots) -> Answer {
    match types::answer(lens, slots) {
        View::Absent => Ok(absent()),
        View::One(value) => Ok(reply::value(value)),
        View::Several(siblings) => several(StatusCode::MULTIPLE_CHOICES, lens, slots, &siblings),
    }
}

/// Whatever the policy: also what a delete won against, and the delete.
fn all_versions(lens: &Lens<'_>, slots: &Slots) -> Answer {
    let siblings = types::siblings(lens, slots);
    if siblings.iter().all(|sibling| sibling.value.is_none()) {
        return Ok(absent());
    }
    several(StatusCode::OK, lens, slots, &siblings)
}

fn several(
    status: StatusCode,
    lens: &Lens<'_>,
    slots: &Slots,
    siblings: &[view::Sibling],
) -> Answer {
    let siblings = shown::siblings(lens, slots, siblings);
    reply::json(status, &Siblings { siblings })
}

/// Carries a context like any answer: a write that follows can say that it saw nothing.
fn absent() -> Response {
    Refused::new(Reason::NotFound, "the key does not exist").into_response()
}
