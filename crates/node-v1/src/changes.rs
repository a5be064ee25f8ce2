//! `GET /v1/changes`: every change in order of arrival, one JSON object a line.

use std::time::Duration;

use axum::body::Body;
use axum::extract::{Request, State};
use axum::response::Response;
use bytes::Bytes;
use futures_util::stream;
use http::header::CONTENT_TYPE;
use http::{HeaderName, HeaderValue};

use atoll_api::http::{ChangeLine, ChangesQuery, media_type};

use super::head::Head;
use super::{Answer, V1, session};
use atoll_node_data::{Change, ChangeFilter, Changes, Cursor, More};
use atoll_node_http::path;
use atoll_node_http::problem::Refused;

/// A follower that there is nothing for gets an empty line this often: each side learns that the other one is gone.
pub(super) const SILENT_FOR: Duration = Duration::from_secs(20);

/// Whether proxies collect an answer before they pass it on.
const BUFFERING: HeaderName = HeaderName::from_static("x-accel-buffering");

pub(crate) async fn changes(State(http): State<V1>, request: Request) -> Answer {
    let (parts, _) = request.into_parts();
    let head = Head::read(http.node().identity().store, &parts.headers)?;
    let query: ChangesQuery = super::query::read(&parts.uri)?;
    let filter = filter(&http, &query)?;
    session::reach(&http, &head).await?;
    let follow = query.follow.then(|| http.stopping().clone());
    let mut changes = http.data().changes(filter, follow, line)?;
    // The first chunk decides whether there is an answer at all.
    let first = match query.follow {
        true => Bytes::new(),
        false => next(&mut changes).await?.unwrap_or_default(),
    };
    Ok(lines(body(first, changes), query.follow))
}

/// An answer of one JSON object a line.
pub(super) fn lines(body: Body, follows: bool) -> Response {
    let mut response = Response::new(body);
    let media = HeaderValue::from_static(media_type::NDJSON);
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, media);
    if follows {
        // nginx would keep lines back until it has a few kilobytes of them.
        headers.insert(BUFFERING, HeaderValue::from_static("no"));
    }
    response
}

fn filter(http: &V1, query: &ChangesQuery) -> Result<ChangeFilter, Refused> {
    let cursor = match &query.since {
        Some(cursor) => Cursor::read(http.node().identity().store, cursor)?,
        None => Cursor::default(),
    };
    let collection = match &query.collection {
        Some(name) => {
            let name = path::collection_name(name)?;
            http.data().check_collection(&name)?;
            Some(name)
        }
        None => None,
    };
    let limit = match query.limit {
        // To the end of the log: it is read and sent in pieces.
        None => usize::MAX,
        given => super::query::limit(given)?,
    };
    Ok(ChangeFilter {
        cursor,
        collection,
        limit,
    })
}

fn line(change: &Change<'_>, out: &mut Vec<u8>) {
    let Change {
        store,
        catalog,
        collection,
        key,
        dot,
        time,
        cursor,
        deletes_key,
    } = change;
    let line = ChangeLine {
        cursor: cursor.write(*store),
        collection: collection.to_string(),
        key: key.as_str().to_owned(),
        dot: dot.to_string(),
        region: catalog.regions.shown(dot.replica),
        time: time.to_string(),
        deleted: *deletes_key,
    };
    serde_json::to_writer(&mut *out, &line).expect("a Vec grows, and a line is text");
    out.push(b'\n');
}

/// The next lines; `None` at the end.
async fn next(changes: &mut Changes) -> Result<Option<Bytes>, Refused> {
    Ok(match changes.next(SILENT_FOR).await? {
        More::Changes(lines) => Some(lines),
        More::Silence => Some(Bytes::from_static(b"\n")),
        More::End => None,
    })
}

fn body(first: Bytes, changes: Changes) -> Body {
    let rest = stream::unfold(Some(changes), |changes| async {
        let mut changes = changes?;
        match next(&mut changes).await {
            Ok(Some(lines)) => Some((Ok(lines), Some(changes))),
            Ok(None) => None,
            // The status is sent already: breaking off is all that is left to say so.
            Err(refused) => Some((Err(refused.0), None)),
        }
    });
    let first = stream::iter((!first.is_empty()).then_some(Ok(first)));
    Body::from_stream(futures_util::StreamExt::chain(first, rest))
}
