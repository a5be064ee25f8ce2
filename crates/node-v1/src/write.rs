//! Writes of one key: `PUT`, `PATCH`, `DELETE`, `POST …/ops` and `POST …/keys`.
//!
//! headers → key and collection → body → [`Action`], checked → `Data::write` → receipt.
//! Nothing is proposed before everything that can be checked has been.

use std::fmt::Write as _;

use axum::body::Body;
use axum::extract::Request;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use http::{HeaderValue, StatusCode};

use atoll_api::http::{Reason, VALUE_BYTES_MAX, media_type};
use atoll_core::intent::{Action, Intent};
use atoll_core::permission::Verb;
use atoll_core::selector::WriteCondition;
use atoll_core::token::TokenKind;
use atoll_core::{CollectionName, CollectionSpec, Key, Value, expiry};
use atoll_store::Catalog;

use super::head::Head;
use super::{Answer, V1, condition, reply, session, text};
use atoll_node_access::Caller;
use atoll_node_data::{self as data, Receipt, Text};
use atoll_node_http::bounds::JSON_DEPTH_MAX;
use atoll_node_http::media::Media;
use atoll_node_http::problem::Refused;
use atoll_node_http::{body, json, path};
use atoll_node_raft::network::MESSAGE_BYTES_MAX;
use atoll_node_region::relay::Payload;

pub(crate) async fn put_key(http: V1, request: Request) -> Answer {
    let (target, body) = Target::of(&http, request, path::key).await?;
    put(&http, target, body).await
}

pub(crate) fn new_uuid(http: &V1) -> String {
    let now = http.node().host().clock.timestamp().millis();
    let uuid = uuid::Builder::from_unix_timestamp_millis(now, &rand::random());
    uuid.into_uuid().to_string()
}

pub(crate) async fn create_key(http: V1, request: Request) -> Answer {
    super::query::none(request.uri())?;
    let uuid = new_uuid(&http);
    let name = |address: &str| Ok((path::collection(address)?, path::key_in_body(uuid)?));
    let (mut target, body) = Target::of(&http, request, name).await?;
    target.head.generates_key = true;
    // A leader of an older version would take it for a PUT.
    http.node().check_knows_rules("generated keys")?;
    put(&http, target, body).await
}

/// `POST /internal/v1/writes`; no part of what is promised to people.
pub(super) async fn at_home(http: V1, request: Request) -> Answer {
    let shown = request.extensions().get().and_then(Caller::region);
    let call = body::receive(&http, request.into_body(), MESSAGE_BYTES_MAX).await?;
    // One that cannot be read is for no store.
    let mut call = prost::Message::decode(call.clone()).unwrap_or_default();
    let admitted = http.node().relay().admit(&mut call, shown);
    admitted.map_err(|why| {
        let leader = http
            .node()
            .raft()
            .group
            .followed()
            .map(|leader| leader.node.address);
        Refused::new(super::state::reason_of(why), why.to_string())
            .leader(leader.filter(|_| call.needs_relay()))
    })?;
    if !call.needs_relay()
        && let Some(Payload::Read(read)) = call.clone().payload_for(http.node().identity())
    {
        return Box::pin(super::inspect::copies::serve(&http, read)).await;
    }
    let answer = http.data().serve_home(call).await;
    let foreign = || {
        Refused::new(
            Reason::InvalidValue,
            "the request cannot be decoded, or is for another store or region",
        )
    };
    Ok(Response::new(answer.ok_or_else(foreign)??.into()))
}

async fn put(http: &V1, target: Target, body: Body) -> Answer {
    let body = body::read(http, body, VALUE_BYTES_MAX).await?;
    let put = |head: &Head, spec: &CollectionSpec| {
        if spec.data_type.puts_json() {
            head.media.json_only()?;
            let text = body::as_json(&head.media, body.clone(), JSON_DEPTH_MAX)?;
            return Ok(Action::Put(Value::json(text)));
        }
        value_of(&head.media, body.clone()).map(Action::Put)
    };
    commit(http, target, put).await
}

pub(crate) async fn patch_key(http: V1, request: Request) -> Answer {
    let (target, body) = Target::of(&http, request, path::key).await?;
    target.head.media.patch_only()?;
    let media = &target.head.media;
    let body = body::read_json(&http, media, body, VALUE_BYTES_MAX, JSON_DEPTH_MAX).await?;
    commit(&http, target, |_, _| Ok(Action::Patch(body.clone()))).await
}

pub(crate) async fn operate_on_key(http: V1, request: Request) -> Answer {
    let (target, body) = Target::of(&http, request, path::key_of_operations).await?;
    if http.node().catalog().has_texts(&target.collection) {
        return Box::pin(operate_on_text(&http, target, body)).await;
    }
    target.head.media.json_only().or_else(|invalid| {
        http.data().check_knows_type(&target.collection)?;
        Err(invalid)
    })?;
    let media = &target.head.media;
    let body = body::read_json(&http, media, body, VALUE_BYTES_MAX, JSON_DEPTH_MAX).await?;
    commit(&http, target, |_, _| Ok(operations(body.clone()))).await
}

/// `touch` is the one operation that all types have.
pub(crate) fn operations(text: Bytes) -> Action {
    #[derive(serde::Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Touch {
        touch: bool,
    }
    let may_be = text.len() < 64 && text.windows(7).any(|word| word == br#""touch""#);
    match may_be && serde_json::from_slice(&text).is_ok_and(|Touch { touch }| touch) {
        true => Action::Touch,
        false => Action::Ops(text),
    }
}

async fn operate_on_text(http: &V1, target: Target, body: Body) -> Answer {
    let text = Text {
        data: http.data().clone(),
        collection: target.collection.clone(),
        key: target.key.clone(),
    };
    text.check(Verb::Write)?;
    if target.selector.is_some() {
        atoll_core::selector::check_type(
            data::lens(&http.node().catalog(), &target.collection)?.spec,
        )?;
    }
    let (asked, _memory) = text::asked(http, &target.head, body, &text).await?;
    let intents = match asked {
        text::Asked::Purge => Box::pin(data::yjs::folding::purge(&text)).await?,
        text::Asked::Change(change) => {
            let intents = |catalog: &Catalog| {
                let spec = data::lens(catalog, &target.collection)?.spec;
                Ok::<_, Refused>(vec![target.unchecked(spec, change.clone().action())?])
            };
            http.data().prepare(intents).await?
        }
    };
    Ok(submit(http, target.head, intents, |committed| {
        Ok(receipt(http, &committed, ""))
    })
    .await)
}

pub(crate) async fn delete_key(http: V1, request: Request) -> Answer {
    let (target, _) = Target::of(&http, request, path::key).await?;
    commit(&http, target, |_, _| Ok(Action::Delete)).await
}

/// What a write is about: all but its body.
struct Target {
    head: Head,
    collection: CollectionName,
    key: Key,
    selector: Option<String>,
}

/// The selector is a parameter, because older releases reject unknown parameters but ignore unknown headers.
#[derive(Default, serde::Deserialize)]
#[serde(deny_unknown_fields)]
struct WriteQuery {
    #[serde(rename = "if")]
    selector: Option<String>,
}

impl Target {
    async fn of(
        http: &V1,
        request: Request,
        name: impl FnOnce(&str) -> Result<(CollectionName, Key), Refused>,
    ) -> Result<(Target, Body), Refused> {
        let (parts, body) = request.into_parts();
        let head = Head::read(http.node().identity().store, &parts.headers)?;
        let WriteQuery { selector } = super::query::read(&parts.uri)?;
        let (collection, key) = name(parts.uri.path())?;
        http.data().check_writable(&collection).await?;
        Ok((
            Target {
                head,
                collection,
                key,
                selector,
            },
            body,
        ))
    }

    fn intent(&self, spec: &CollectionSpec, action: Action) -> Result<Intent, Refused> {
        let parsed = action.check(spec.data_type)?.if_short(action.size());
        Ok(Intent {
            parsed,
            ..self.unchecked(spec, action)?
        })
    }

    fn unchecked(&self, spec: &CollectionSpec, action: Action) -> Result<Intent, Refused> {
        let (if_match, if_none_match) = (&self.head.if_match, &self.head.if_none_match);
        Ok(Intent {
            precondition: condition::precondition(
                spec,
                if_match.as_deref(),
                if_none_match.as_deref(),
            )?,
            condition: self
                .selector
                .as_deref()
                .map(|text| WriteCondition::new(text, spec))
                .transpose()?,
            context: self.head.context.clone(),
            expiry: self
                .head
                .expiry
                .map(|said| expiry::check_type(spec.data_type).map(|()| said))
                .transpose()?,
            ..Intent::new(spec.name.clone(), self.key.clone(), action)
        })
    }
}

/// A body as a value: JSON stays JSON, everything else is bytes with their media type.
fn value_of(media: &Media, body: Bytes) -> Result<Value, Refused> {
    if media.is_form()
        && let Ok(text) = json::text(body.clone(), JSON_DEPTH_MAX)
        && json::is_whole(&text)
    {
        return Ok(Value::json(text));
    }
    let media = match media {
        Media::Json => return json::text(body, JSON_DEPTH_MAX).map(Value::json),
        Media::Absent => media_type::BYTES.into(),
        Media::MergePatch => media_type::MERGE_PATCH.into(),
        Media::Other(media) => media.clone(),
    };
    Ok(Value {
        media: Some(media),
        data: body,
    })
}

/// Writes one key. `action` says what the request means in the collection as it is declared.
async fn commit(
    http: &V1,
    target: Target,
    action: impl Fn(&Head, &CollectionSpec) -> Result<Action, Refused>,
) -> Answer {
    let intents = |catalog: &Catalog| {
        let spec = data::lens(catalog, &target.collection)?.spec;
        let action = action(&target.head, spec)?;
        let work = http.data().work();
        let intent = work.run_sized(action.size(), || target.intent(spec, action));
        intent.map(|intent| vec![intent])
    };
    let intents = http.data().prepare(intents).await?;
    let is_delete = intents.iter().all(|intent| intent.action == Action::Delete);
    let answer = |committed: Receipt| {
        if is_delete && committed.written.entry.is_none() {
            let detail = "nothing to delete: the key does not exist";
            return Err(Refused::new(Reason::NotFound, detail));
        }
        let mut response = match (&committed.written.key, committed.written.count) {
            (Some(key), _) => created(http, &committed, &target.collection, key),
            (None, Some(count)) => receipt(http, &committed, &format!(r#","value":{count}"#)),
            (None, None) => receipt(http, &committed, ""),
        };
        if let Some(fingerprint) = committed.written.tag
            && let Some(spec) = http.node().catalog().collections.get(&target.collection)
        {
            reply::tag(&mut response, condition::tag_of(spec, fingerprint));
        }
        Ok(response)
    };
    Ok(submit(http, target.head, intents, answer).await)
}

/// Generated keys hold nothing that JSON or an address escapes.
fn created(http: &V1, committed: &Receipt, collection: &CollectionName, key: &Key) -> Response {
    let mut response = receipt(http, committed, &format!(r#","key":"{}""#, key.as_str()));
    *response.status_mut() = StatusCode::CREATED;
    if let Ok(location) = format!("/v1/collections/{collection}/keys/{}", key.as_str()).try_into() {
        response
            .headers_mut()
            .insert(http::header::LOCATION, location);
    }
    response
}

/// Makes a request's write. `answer` makes the response to one that was committed.
pub(crate) async fn submit(
    http: &V1,
    head: Head,
    intents: Vec<Intent>,
    answer: impl FnOnce(Receipt) -> Answer,
) -> Response {
    submit_and(http, head, intents, |result| result.and_then(answer)).await
}

/// The same where `answer` also gets a refusal.
pub(crate) async fn submit_and(
    http: &V1,
    head: Head,
    intents: Vec<Intent>,
    answer: impl FnOnce(Result<Receipt, Refused>) -> Answer,
) -> Response {
    let (was_forwarded, write) = (head.was_forwarded, head.write(intents));
    let may_stay = match write.request.intents.iter().any(Intent::compares_value) {
        true => Box::pin(http.data().check_moves(&write)).await,
        false => Ok(()),
    };
    let outcome = match may_stay {
        Err(error) => Err(error).into(),
        Ok(()) if was_forwarded => Box::pin(http.data().write_here(write)).await.into(),
        Ok(()) => http.data().write(write).await,
    };
    let answered = answer(outcome.result.map_err(Refused::from));
    let mut response = answered.unwrap_or_else(IntoResponse::into_response);
    if let Some(vector) = outcome.leader_vector {
        response
            .headers_mut()
            .insert(reply::FOLLOWER, HeaderValue::from_static("true"));
        response
            .extensions_mut()
            .insert(session::LeaderVector(vector));
    }
    response
}

/// A write that stands. Written by hand, as it is the most frequent answer; `more` is further fields.
pub(crate) fn receipt(http: &V1, committed: &Receipt, more: &str) -> Response {
    let Receipt {
        written,
        seen_by,
        home,
    } = committed;
    let session = session::token(http, TokenKind::Session, &written.session);
    let mut dot = String::with_capacity(40);
    if let Some((entry, _)) = &written.entry {
        // Writing to a string cannot fail.
        let _ = write!(dot, "{entry}");
    }
    let mut text = String::with_capacity(128 + session.len() + more.len());
    for part in [
        r#"{"dot":""#,
        &dot,
        r#"","session":""#,
        &session,
        "\"",
        more,
    ] {
        text.push_str(part);
    }
    if let Some(regions) = seen_by {
        // Names of regions and of replicas hold nothing that JSON escapes.
        text.push_str(&format!(r#","seenBy":["{}"]"#, regions.join(r#"",""#)));
    }
    text.push('}');
    let mut response = reply::json_text(StatusCode::OK, text);
    let headers = response.headers_mut();
    if let Ok(session) = HeaderValue::try_from(session) {
        headers.insert(reply::SESSION, session);
    }
    if let Some(dot) = HeaderValue::try_from(dot)
        .ok()
        .filter(|dot| !dot.is_empty())
    {
        headers.insert(reply::DOT, dot);
    }
    if let Some(home) = home.as_ref().and_then(|home| home.as_str().try_into().ok()) {
        headers.insert(reply::HOME, home);
    }
    if written.repeats {
        headers.insert(reply::REPLAYED, HeaderValue::from_static("true"));
    }
    response
}
