//! From an address to what answers it.

use std::borrow::Cow;

use axum::body::Body;
use axum::extract::Request;
use axum::response::Response;
use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, ok};
use percent_encoding::percent_decode_str;
use serde_json::json;

use atoll_core::revisions::keys::{self, Name};
use atoll_core::revisions::{ANCESTORS_MAX, Order};
use atoll_core::{CollectionName, DataType};

use super::call::{Call, Params};
use super::error::Error;
use super::{Result, all_docs, attachments, changes, find, incoming, read, server, view, write};
use atoll_node_data::{DataError, Database, lens};
use atoll_node_http::Http;

/// Each is boxed alone, so that a request is no larger than its own handler.
type Handler = BoxFuture<'static, Result<Response>>;

const DATABASE: &str = "/couch/{collection}/{database}";
pub(crate) const CHANGES: &str = "/couch/{collection}/{database}/_changes";
const TEMPLATES: [&str; 8] = [
    "/couch/{collection}/{database}/_all_docs",
    "/couch/{collection}/{database}/_bulk_docs",
    "/couch/{collection}/{database}/_bulk_get",
    CHANGES,
    "/couch/{collection}/{database}/_design",
    "/couch/{collection}/{database}/_find",
    "/couch/{collection}/{database}/_local",
    "/couch/{collection}/{database}/_revs_diff",
];

/// What metrics and spans call a path.
pub(crate) fn template(path: &str) -> &'static str {
    let mut below = path
        .split('/')
        .filter(|segment| !segment.is_empty())
        .skip(2);
    match (
        below.next().filter(|name| !name.starts_with('_')),
        below.next(),
        below.next(),
    ) {
        (None, ..) => "/couch/{collection}",
        (_, None, _) => DATABASE,
        (_, Some(name), more) => TEMPLATES
            .into_iter()
            .find(|template| template[DATABASE.len() + 1..] == *name)
            .unwrap_or(more.map_or(
                "/couch/{collection}/{database}/{id}",
                |_| "/couch/{collection}/{database}/{id}/{attachment}",
            )),
    }
}

pub(super) async fn answer(http: Http, request: Request) -> Result<Response> {
    let (parts, body) = request.into_parts();
    let decoded = parts
        .uri
        .path()
        .split('/')
        .filter(|segment| !segment.is_empty())
        .skip(1)
        .map(|segment| percent_decode_str(segment).decode_utf8());
    let decoded: Vec<Cow<'_, str>> = decoded
        .collect::<Result<_, _>>()
        .map_err(|_| Error::bad_request("the path is not percent-encoded UTF-8"))?;
    let (segments, params) = (
        Vec::from_iter(decoded.iter().map(AsRef::as_ref)),
        Params::of(&parts.uri)?,
    );
    let method = if parts.method == "HEAD" {
        "GET"
    } else {
        parts.method.as_str()
    };
    if !http.data().is_alone() {
        Box::pin(http.data().catch_up()).await?;
    }
    let collection = collection(&http, segments.first().unwrap_or(&""))?;
    let (name, below) = match &segments[1..] {
        [name, below @ ..] if !name.starts_with('_') || method == "PUT" => (name, below),
        place => return Box::pin(server::answer(&http, collection, method, place, &params)).await,
    };
    let name = Name::new(name).ok_or_else(|| match method {
        "PUT" => Error::new(400, "illegal_database_name", format!("Name: '{name:.300}'. Begin with a-z, and go on with up to 237 of a-z, 0-9 and _$()+-/")),
        _ => DataError::NoDatabase.into(),
    })?;
    let database = Database {
        data: http.data().clone(),
        collection,
        name,
    };
    of_database(
        Call {
            http,
            database,
            params,
            headers: parts.headers,
        },
        body,
        method,
        below,
    )?
    .await
}

fn collection(http: &Http, name: &str) -> Result<CollectionName> {
    let name = name.parse().map_err(|_| {
        Error::not_found("write /couch/COLLECTION/DATABASE, with a collection of type Revisions")
    })?;
    match lens(&http.data().catalog(), &name)?.spec.data_type {
        DataType::Revisions => Ok(name),
        other => Err(Error::not_found(format!(
            "collection {name} is a {}; use /v1/collections/{name}, or declare one of type Revisions",
            other.name()
        ))),
    }
}

fn of_database(call: Call, body: Body, method: &str, place: &[&str]) -> Result<Handler> {
    Ok(match (method, place) {
        ("GET", []) => server::describe(call).boxed(),
        ("PUT", []) => server::order(call, Order::Create).boxed(),
        ("DELETE", []) => server::order(call, Order::Delete).boxed(),
        ("POST", []) => write::one(call, body, None).boxed(),
        ("POST", ["_compact"]) => server::order(call, Order::Compact).boxed(),
        ("POST", ["_bulk_docs"]) => write::bulk(call, body).boxed(),
        ("POST", ["_bulk_get"]) => read::bulk(call, body).boxed(),
        ("POST", ["_revs_diff"]) => read::revs_diff(call, body).boxed(),
        ("POST", ["_find"]) => find::find(call, body).boxed(),
        ("GET", ["_index"]) => ok(find::indexes(&call)).boxed(),
        ("POST", ["_index"]) => find::create_index(call, body).boxed(),
        ("GET" | "POST", ["_changes"]) => changes::changes(call, body).boxed(),
        ("GET" | "POST", ["_all_docs"]) => all_docs::list(call, body, "").boxed(),
        ("GET" | "POST", ["_design_docs"]) => all_docs::list(call, body, keys::DESIGN).boxed(),
        ("GET" | "POST", ["_design", design, "_view", name]) => {
            view::query(call, body, format!("{design}/{name}")).boxed()
        }
        // Every write is on disk when it is answered, and views keep no files.
        ("POST", ["_ensure_full_commit"]) => {
            server::fixed(call, 201, json!({"ok": true, "instance_start_time": "0"})).boxed()
        }
        ("POST", ["_view_cleanup"] | ["_compact", _]) => {
            server::fixed(call, 202, json!({"ok": true})).boxed()
        }
        ("GET", ["_design", name, "_info"]) => {
            server::fixed(call, 200, json!({"name": name, "view_index": {}})).boxed()
        }
        ("GET", ["_security"]) => server::fixed(call, 200, json!({})).boxed(),
        ("GET", ["_revs_limit"]) => server::fixed(call, 200, ANCESTORS_MAX.into()).boxed(),
        (_, ["_security"]) => {
            return Err(absent(
                "there are no users; let a proxy decide who may use a database",
            ));
        }
        (_, ["_revs_limit"]) => return Err(absent("it is always 1000")),
        (_, ["_purge"]) => return Err(absent("delete the document, and compact its database")),
        (_, ["_design", _, "_show" | "_list" | "_update" | "_rewrite", ..]) => {
            return Err(absent("do this in the application"));
        }
        (_, ["_bulk_docs" | "_bulk_get" | "_revs_diff" | "_find" | "_compact"]) => {
            return Err(not_allowed("POST"));
        }
        (_, []) => return Err(not_allowed("DELETE,GET,HEAD,POST,PUT")),
        (_, [kind @ ("_design" | "_local"), id, name @ ..]) => {
            of_document(call, body, method, format!("{kind}/{id}"), name.join("/"))?
        }
        (_, [id, name @ ..]) => of_document(call, body, method, (*id).to_owned(), name.join("/"))?,
    })
}

fn of_document(
    call: Call,
    body: Body,
    method: &str,
    id: String,
    attachment: String,
) -> Result<Handler> {
    incoming::check_id(&id).map_err(|error| {
        if method == "PUT" {
            error
        } else {
            Error::missing()
        }
    })?;
    Ok(match (method, attachment.as_str()) {
        ("GET", "") => read::one(call, id).boxed(),
        ("PUT", "") => write::one(call, body, Some(id)).boxed(),
        ("DELETE", "") => write::delete(call, id).boxed(),
        _ if id.starts_with(keys::LOCAL) => {
            return Err(Error::bad_request(
                "_local documents do not accept attachments.",
            ));
        }
        ("GET", _) => attachments::get(call, id, attachment).boxed(),
        ("PUT", _) => attachments::change(call, id, attachment, Some(body)).boxed(),
        ("DELETE", _) => attachments::change(call, id, attachment, None).boxed(),
        _ => return Err(not_allowed("DELETE,GET,HEAD,PUT")),
    })
}

pub(super) fn absent(instead: &str) -> Error {
    Error::new(
        501,
        "not_implemented",
        format!("Atoll does not have this: {instead}"),
    )
}

fn not_allowed(methods: &str) -> Error {
    Error::new(405, "method_not_allowed", format!("Only {methods} allowed"))
}
