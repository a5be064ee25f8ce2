//! `GET …/keys?field=`: keys in order of a declared field.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use http::{StatusCode, Uri};

use atoll_api::http::{FindQuery, FoundPage};
use atoll_core::Key;
use atoll_core::scalar::Scalar;
use atoll_core::view::Lens;
use atoll_store::lookup::Lookup;
use atoll_store::query::Slots;

use super::head::Head;
use super::query::{self, invalid};
use super::{Answer, V1, page, reply, session};
use atoll_node_http::bounds::ANSWER_BYTES_MAX;
use atoll_node_http::path;
use atoll_node_http::problem::Refused;

/// Keys that one request counts.
const COUNTED_MAX: usize = 100_000;

pub(super) fn is_asked_for(uri: &Uri) -> bool {
    uri.query()
        .is_some_and(|query| query.split('&').any(|pair| pair.starts_with("field=")))
}

pub(super) async fn find_keys(http: &V1, head: &Head, uri: &Uri) -> Answer {
    let query: FindQuery = query::read(uri)?;
    let (collection, lookup) = (path::collection(uri.path())?, lookup(&query)?);
    session::reach(http, head).await?;
    session::reach_homes(http, head, || vec![(collection.clone(), None)]).await?;
    let show = move |lens: &Lens<'_>, keys: Vec<(Key, Slots)>, next: Option<Vec<u8>>| FoundPage {
        count: keys.len(),
        items: keys
            .iter()
            .filter(|_| !query.count)
            .map(|(key, slots)| page::item(lens, key, slots, query.values))
            .collect(),
        next: next.map(|next| URL_SAFE_NO_PAD.encode(next)),
    };
    let (page, vector) = http
        .data()
        .find(collection, &query.field, lookup, show)
        .await?;
    let mut response = reply::json(StatusCode::OK, &page)?;
    reply::saw(http, &mut response, &vector);
    Ok(response)
}

fn lookup(query: &FindQuery) -> Result<Lookup, Refused> {
    if query.equals.is_some() && (query.from.is_some() || query.to.is_some()) {
        return Err(invalid("give equals, or from and to, not both"));
    }
    if query.count && query.values {
        return Err(invalid("give count or values, not both"));
    }
    let bound = |given: &Option<String>| {
        let text = given.as_ref().or(query.equals.as_ref())?;
        Scalar::parse(text.as_bytes()).or_else(|| Scalar::new(text.as_str().into()))
    };
    let start = query
        .start
        .as_ref()
        .map(|start| URL_SAFE_NO_PAD.decode(start))
        .transpose();
    Ok(Lookup {
        from: bound(&query.from),
        to: bound(&query.to),
        reverse: query.reverse,
        start: start.map_err(|_| invalid("with field, start is the next of a page"))?,
        limit: if query.count && query.limit.is_none() {
            COUNTED_MAX
        } else {
            query::limit(query.limit)?
        },
        bytes_max: query.values.then_some(ANSWER_BYTES_MAX / 2),
        ..Lookup::default()
    })
}
