//! The Kubernetes HTTP API over [`super::cluster`]: lists, watches, patches and deletions, with injected failures.

use std::collections::BTreeMap;
use std::convert::Infallible;

use bytes::Bytes;
use http::request::Parts;
use http::{Method, Request, Response};
use http_body_util::StreamBody;
use hyper::body::Frame;
use kube::client::Body;
use serde_json::{Value, json};
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::cluster::{Fields as _, SECRETS};
use super::faults::Fault;
use super::world::{Shared, World};
use super::{readiness, revocation};

type Query = BTreeMap<String, String>;
/// The HTTP status and the reason.
type Failure = (u16, &'static str);

const NOT_FOUND: Failure = (404, "NotFound");
const INTERNAL: Failure = (500, "InternalError");

pub(super) struct Watch {
    kind: String,
    query: Query,
    /// The last resource version that was delivered.
    version: usize,
    lines: mpsc::Sender<Value>,
}

pub(super) fn client(shared: Shared) -> kube::Client {
    let service = tower::service_fn(move |request: Request<Body>| {
        let shared = shared.clone();
        async move {
            let (head, body) = request.into_parts();
            let body =
                serde_json::from_slice(&body.collect_bytes().await.unwrap()).unwrap_or_default();
            shared.transit(head.uri.path()).await;
            let (sender, mut lines) = mpsc::channel(4096);
            let code = respond(&mut shared.lock(), &head, &body, sender);
            let frame =
                |line: Value| Ok::<_, Infallible>(Frame::data(Bytes::from(format!("{line}\n"))));
            let frames = futures_util::stream::poll_fn(move |context| {
                lines.poll_recv(context).map(|line| line.map(frame))
            });
            Response::builder()
                .status(code)
                .body(StreamBody::new(frames))
        }
    });
    kube::Client::new(service, "team")
}

/// Sends new changes to every watch that is not stalled.
pub(super) fn deliver(world: &mut World) {
    let cluster = &mut world.cluster;
    cluster.watches.retain(|watch| !watch.lines.is_closed());
    for watch in &mut cluster.watches {
        if watch.version == cluster.history.len()
            || world.faults.has(Fault::StaleWatch, &watch.kind)
        {
            continue;
        }
        for change in &cluster.history[watch.version..] {
            if change.kind == watch.kind && is_selected(&change.object, &watch.query) {
                watch
                    .lines
                    .try_send(json!({ "type": change.event, "object": *change.object }))
                    .unwrap();
            }
        }
        watch.version = cluster.history.len();
    }
}

fn respond(world: &mut World, head: &Parts, body: &Value, lines: mpsc::Sender<Value>) -> u16 {
    let query: Query = url::form_urlencoded::parse(head.uri.query().unwrap_or_default().as_bytes())
        .into_owned()
        .collect();
    let path = head
        .uri
        .path()
        .split_once("/namespaces/team/")
        .map_or("namespaces/team", |(_, rest)| rest);
    if query.contains_key("watch") {
        let version = query["resourceVersion"].parse().unwrap();
        world.cluster.watches.push(Watch {
            kind: path.to_owned(),
            query,
            version,
            lines,
        });
        return 200;
    }
    // The paged lists of watches never fail, because the jitter of their retries has no seed.
    let fails = !query.contains_key("limit")
        && world.faults.has(Fault::ApiErrors, "")
        && world.dice.one_in(4);
    let result = match fails {
        true if world.dice.one_in(2) => Err(INTERNAL),
        true => handle(world, head, path, &query, body).and(Err(INTERNAL)),
        false => handle(world, head, path, &query, body),
    };
    let (code, response) = match result {
        Ok(response) => (200, response),
        Err((code, reason)) => (
            code,
            json!({ "kind": "Status", "status": "Failure", "code": code, "reason": reason, "message": reason }),
        ),
    };
    lines.try_send(response).unwrap();
    deliver(world);
    code
}

fn handle(
    world: &mut World,
    head: &Parts,
    path: &str,
    query: &Query,
    body: &Value,
) -> Result<Value, Failure> {
    let mut segments = path.split('/');
    let (kind, name, is_status) = (
        segments.next().unwrap(),
        segments.next().unwrap_or_default(),
        segments.next().is_some(),
    );
    let before = world.cluster.get(kind, name);
    if head.method == Method::GET {
        if !name.is_empty() {
            return before.as_deref().cloned().ok_or(NOT_FOUND);
        }
        let all = world.cluster.all(kind);
        let items = Vec::from_iter(
            all.iter()
                .map(|object| &**object)
                .filter(|object| is_selected(object, query)),
        );
        return Ok(
            json!({ "metadata": { "resourceVersion": world.cluster.history.len().to_string() }, "items": items }),
        );
    }
    world.last_write = Instant::now();
    if kind == "events" {
        if let Some(reason) = body["reason"].as_str() {
            world.log.reach(&format!("event {reason}"));
            world
                .log
                .note(format_args!("event {reason}: {}", body["note"]));
        }
        return Ok(json!({ "metadata": {} }));
    }
    let is_apply = head.headers["content-type"] == "application/apply-patch+yaml";
    match &before {
        None if !is_apply || is_status => return Err(NOT_FOUND),
        None if world.cluster.is_terminating() => return Err((403, "Forbidden")),
        None => {}
        Some(before) => {
            let differs = |section: &str, key: &str| {
                !body[section][key].is_null() && body[section][key] != before["metadata"][key]
            };
            if differs("metadata", "resourceVersion") || differs("preconditions", "uid") {
                world.log.reach("version conflict");
                return Err((409, "Conflict"));
            }
        }
    }
    if head.method == Method::DELETE {
        world.log.note(format_args!("operator deletes {path}"));
        world.cluster.delete(kind, name);
        return before.as_deref().cloned().ok_or(NOT_FOUND);
    }
    let after = if is_apply {
        let ready = body.condition("Ready");
        world.log.note(format_args!(
            "operator applies {path} {} {}",
            ready["reason"].text(),
            ready["message"].text()
        ));
        world
            .cluster
            .update(kind, name, &|object| apply(object, body))
    } else {
        world
            .log
            .note(format_args!("operator patches {path} {body}"));
        world.cluster.patch(kind, name, body)
    };
    if kind == SECRETS {
        revocation::check_binding(world, &after);
    }
    if after.is_ready() && !before.is_some_and(|before| before.is_ready()) {
        readiness::check(world, kind, &after);
    }
    Ok(Value::clone(&after))
}

/// Server-side apply with a single field manager: each section of the request replaces the stored section.
fn apply(object: &mut Value, body: &Value) {
    for (key, value) in body.as_object().unwrap() {
        match key.as_str() {
            "metadata" => apply(&mut object[key], value),
            _ => object[key] = value.clone(),
        }
    }
}

fn is_selected(object: &Value, query: &Query) -> bool {
    let labels = &object["metadata"]["labels"];
    query
        .get("fieldSelector")
        .is_none_or(|selector| selector.strip_prefix("metadata.name=") == Some(object.name()))
        && query
            .get("labelSelector")
            .is_none_or(|selector| match selector.split_once('=') {
                Some((key, value)) => labels[key] == value,
                None => !labels[selector].is_null(),
            })
}
