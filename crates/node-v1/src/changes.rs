//! `GET /v1/changes`: every change in order of arrival, as lines of JSON or as server-sent events.

use std::time::Duration;

use axum::body::Body;
use axum::extract::Request;
use axum::response::Response;
use bytes::Bytes;
use futures_util::stream;
use http::header::CONTENT_TYPE;
use http::{HeaderName, HeaderValue};

use atoll_api::http::{FeedQuery, media_type};
use atoll_core::token::{self, TokenKind};

use super::head::Head;
use super::{Answer, V1, change_line, session};
use atoll_node_data::{ChangeFilter, Changes, Cursor, More};
use atoll_node_http::problem::Refused;
use atoll_node_http::{event_source, path};

/// A follower that there is nothing for gets an empty line this often: each side learns that the other one is gone.
pub(super) const SILENT_FOR: Duration = Duration::from_secs(20);

/// How often an idle feed with snapshots repeats `caughtUp`, from which consumers measure their lag.
const SNAPSHOT_HEARTBEAT: Duration = Duration::from_secs(5);

/// Whether proxies collect an answer before they pass it on.
const BUFFERING: HeaderName = HeaderName::from_static("x-accel-buffering");

/// Where the changes of an answer begin.
const CURSOR: HeaderName = HeaderName::from_static("atoll-cursor");
const NOW: &str = "now";

/// Changes on their way into an answer.
struct Sending {
    changes: Changes,
    heartbeat: Duration,
    are_events: bool,
    /// Whether the last piece ended within an event.
    is_mid_event: bool,
}

pub(crate) async fn changes(http: V1, request: Request) -> Answer {
    let (parts, _) = request.into_parts();
    let head = Head::read(http.node().identity().store, &parts.headers)?;
    let mut query: FeedQuery = super::query::read(&parts.uri)?;
    let are_events = event_source::is_preferred(&parts.headers);
    if are_events {
        query.follow = true;
        let last = parts.headers.get("last-event-id");
        let last = last.map(|id| String::from_utf8_lossy(id.as_bytes()).into_owned());
        query.since = last.or(query.since);
    }
    let (since, filter) = (since(&http, &query)?, filter(&query)?);
    session::reach(&http, &head).await?;
    let follow = query.follow.then(|| http.stopping().clone());
    let (encode, encode_writes) = (change_line::encode, change_line::encode_writes);
    let (changes, cursor) =
        Box::pin(
            http.data()
                .changes(filter, since, follow, encode, encode_writes),
        )
        .await?;
    let heartbeat = if query.snapshot {
        SNAPSHOT_HEARTBEAT
    } else {
        SILENT_FOR
    };
    let mut sending = Sending {
        changes,
        heartbeat,
        are_events,
        is_mid_event: false,
    };
    // The first chunk decides whether there is an answer at all.
    let first = match (are_events, query.follow) {
        // A browser that connects again before the first change goes on here.
        (true, _) => format!("id: {cursor}\n\n").into(),
        (false, true) => Bytes::new(),
        (false, false) => sending.next().await?.unwrap_or_default(),
    };
    let mut response = lines(body(first, sending), query.follow);
    let headers = response.headers_mut();
    headers.extend(HeaderValue::try_from(cursor).map(|cursor| (CURSOR, cursor)));
    if are_events {
        headers.insert(
            CONTENT_TYPE,
            HeaderValue::from_static(event_source::MEDIA_TYPE),
        );
    }
    Ok(response)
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

/// `None` stands for `now`.
fn since(http: &V1, query: &FeedQuery) -> Result<Option<Cursor>, Refused> {
    let store = http.node().identity().store;
    Ok(match query.since.as_deref() {
        Some(NOW) => None,
        None => Some(Cursor::default()),
        Some(text) => Some(match token::read(TokenKind::Session, store, text) {
            Ok(session) => Cursor::after(session),
            Err(_) => Cursor::read(store, text)?,
        }),
    })
}

fn filter(query: &FeedQuery) -> Result<ChangeFilter, Refused> {
    let collection = match &query.collection {
        Some(name) => Some(path::collection_name(name)?),
        None if query.snapshot => {
            return Err(super::query::invalid("snapshot requires a collection"));
        }
        None => None,
    };
    let limit = match query.limit {
        // To the end of the log: it is read and sent in pieces.
        None => usize::MAX,
        given => super::query::limit(given)?,
    };
    Ok(ChangeFilter {
        collection,
        prefix: query.prefix.clone(),
        limit,
        values: query.values || query.snapshot,
        writes: query.writes,
        snapshot: query.snapshot,
    })
}

impl Sending {
    /// The next piece of the answer; `None` at the end.
    async fn next(&mut self) -> Result<Option<Bytes>, Refused> {
        Ok(match self.changes.next(self.heartbeat).await? {
            More::Changes(lines) if self.are_events => Some(self.events(lines)),
            More::Changes(lines) => Some(lines),
            More::Silence => Some(Bytes::from_static(b"\n")),
            More::End => None,
        })
    }

    /// Each line as an event, whose id is its cursor. The first and the last line can be incomplete.
    fn events(&mut self, lines: Bytes) -> Bytes {
        if self.is_mid_event && !lines.contains(&b'\n') {
            return lines;
        }
        let mut events: Vec<u8> = Vec::new();
        for line in lines.split_inclusive(|byte| *byte == b'\n') {
            if !self.is_mid_event {
                // A line begins `{"cursor":"…"`, and a cursor has nothing that JSON escapes.
                let cursor = line.split(|byte| *byte == b'"').nth(3).unwrap_or_default();
                for part in [b"id: ".as_slice(), cursor, b"\ndata: "] {
                    events.extend_from_slice(part);
                }
            }
            events.extend_from_slice(line);
            self.is_mid_event = !line.ends_with(b"\n");
            if !self.is_mid_event {
                events.push(b'\n');
            }
        }
        events.into()
    }
}

fn body(first: Bytes, sending: Sending) -> Body {
    let rest = stream::unfold(Some(sending), |sending| async {
        let mut sending = sending?;
        match sending.next().await {
            Ok(Some(lines)) => Some((Ok(lines), Some(sending))),
            Ok(None) => None,
            // The status is sent already: breaking off is all that is left to say so.
            Err(refused) => Some((Err(refused.0), None)),
        }
    });
    let first = stream::iter((!first.is_empty()).then_some(Ok(first)));
    Body::from_stream(futures_util::StreamExt::chain(first, rest))
}
