//! From an address to what answers it.

use std::borrow::Cow;

use axum::body::Body;
use axum::extract::Request;
use axum::response::Response;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use http::header::CONTENT_ENCODING;
use percent_encoding::percent_decode_str;
use serde_json::json;

use atoll_core::permission::Verb;
use atoll_core::revisions::keys::{self, Name};
use atoll_core::revisions::{ANCESTORS_MAX, Order};
use atoll_core::{CollectionName, DataType};

use super::call::Call;
use super::databases::Databases;
use super::error::Error;
use super::params::Params;
use super::{
    Couch, Result, all_docs, attachments, changes, gzip, incoming, mango, read, server, view, write,
};
use atoll_node_data::{DataError, Database, lens};
use atoll_node_http::Http;
use atoll_node_http::sending::Retained;

/// Each is boxed alone, so that a request is no larger than its own handler.
type Handler = BoxFuture<'static, Result<Response>>;

const DATABASE: &str = "/couch/{collection}/{database}";
pub(crate) const CHANGES: &str = "/couch/{collection}/{database}/_changes";
pub(crate) const UPDATES: &str = "/couch/{collection}/_db_updates";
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
        .skip(2)
        .peekable();
    if below.peek() == Some(&"_db_updates") {
        return UPDATES;
    }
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

pub(super) async fn answer(
    Couch { http, indexes }: Couch,
    retained: Retained,
    request: Request,
) -> Result<Response> {
    let (parts, body) = request.into_parts();
    let encoding = parts
        .headers
        .get(CONTENT_ENCODING)
        .map(|name| name.to_str().unwrap_or("?"));
    let body = gzip::decoded(encoding.unwrap_or_default(), body)?;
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
        place => {
            let databases = Databases { http, collection };
            return Box::pin(server::answer(databases, method, place, params, body)).await;
        }
    };
    let name = Name::new(name).ok_or_else(|| match method {
        "PUT" => Error::new(400, "illegal_database_name", format!("Name: '{name:.300}'. A database name must start with a-z, followed by up to 237 characters from a-z, 0-9 and _$()+-/")),
        _ => DataError::NoDatabase.into(),
    })?;
    let database = Database {
        data: http.data().clone(),
        collection,
        name,
    };
    // Before any body is read. What is written is checked once more when it is committed.
    database.check(Verb::Read)?;
    if writes(method, below) {
        database.check(Verb::Write)?;
    }
    of_database(
        Call {
            http,
            database,
            indexes,
            params,
            headers: parts.headers,
            retained,
        },
        body,
        method,
        below,
    )?
    .await
}

fn collection(http: &Http, name: &str) -> Result<CollectionName> {
    let name = name.parse().map_err(|_| {
        Error::not_found("expected /couch/COLLECTION/DATABASE, with a collection of type Revisions")
    })?;
    http.data().check_concerned(Verb::Read, &name)?;
    let catalog = http.data().catalog();
    let lens = lens(&catalog, &name).map_err(|error| http.data().qualify(error))?;
    match lens.spec.data_type {
        DataType::Revisions => Ok(name),
        other => Err(Error::not_found(format!(
            "collection {name} is a {}; use /v1/collections/{name}, or declare a collection of type Revisions",
            other.name()
        ))),
    }
}

/// Many questions are asked by POST.
fn writes(method: &str, place: &[&str]) -> bool {
    const QUESTIONS: [&str; 9] = [
        "_all_docs",
        "_bulk_get",
        "_changes",
        "_design_docs",
        "_explain",
        "_find",
        "_local_docs",
        "_missing_revs",
        "_revs_diff",
    ];
    match (method, place) {
        ("GET", _) | ("POST", ["_design", _, "_view", ..]) => false,
        ("POST", [name, ..]) => !QUESTIONS.contains(name),
        _ => true,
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
        ("POST", ["_revs_diff"]) => read::revs_diff(call, body, false).boxed(),
        ("POST", ["_missing_revs"]) => read::revs_diff(call, body, true).boxed(),
        ("POST", ["_find"]) => mango::find(call, body).boxed(),
        ("POST", ["_explain"]) => mango::explain(call, body).boxed(),
        ("GET", ["_index"]) => mango::list_indexes(call).boxed(),
        ("POST", ["_index"]) => mango::create_index(call, body).boxed(),
        ("POST", ["_index", "_bulk_delete"]) => mango::delete_designs(call, body).boxed(),
        (
            "DELETE",
            ["_index", "_design", design, "json", name] | ["_index", design, "json", name],
        ) => mango::delete_index(call, (*design).into(), (*name).into()).boxed(),
        ("GET" | "POST", ["_changes"]) => changes::changes(call, body).boxed(),
        (
            "GET" | "POST",
            [
                list @ ("_all_docs" | "_design_docs" | "_local_docs"),
                many @ ..,
            ],
        ) if matches!(many, [] | ["queries"]) => {
            let prefix = match *list {
                "_design_docs" => keys::DESIGN,
                "_local_docs" => keys::LOCAL,
                _ => "",
            };
            all_docs::list(call, body, prefix, !many.is_empty()).boxed()
        }
        ("GET" | "POST", ["_design", design, "_view", name, many @ ..])
            if matches!(many, [] | ["queries"]) =>
        {
            view::query(
                call,
                body,
                (*design).into(),
                (*name).into(),
                !many.is_empty(),
            )
            .boxed()
        }
        // Every write is on disk when it is answered, and views tidy up by themselves.
        ("POST", ["_ensure_full_commit"]) => {
            server::fixed(call, 201, json!({"ok": true, "instance_start_time": "0"})).boxed()
        }
        ("POST", ["_view_cleanup"] | ["_compact", _]) => {
            server::fixed(call, 202, json!({"ok": true})).boxed()
        }
        ("GET", ["_design", name, "_info"]) => view::info(call, (*name).into()).boxed(),
        ("GET", ["_security"]) => server::fixed(call, 200, json!({})).boxed(),
        ("GET", ["_revs_limit"]) => server::fixed(call, 200, ANCESTORS_MAX.into()).boxed(),
        (_, place) if let Some(refusal) = refusal(place) => return Err(refusal),
        (_, [kind @ ("_design" | "_local"), id, name @ ..]) => {
            of_document(call, body, method, format!("{kind}/{id}"), name.join("/"))?
        }
        (_, [id, name @ ..]) => of_document(call, body, method, (*id).to_owned(), name.join("/"))?,
        (_, []) => return Err(not_allowed("DELETE,GET,HEAD,POST,PUT")),
    })
}

/// Of an address that is no document's, if nothing has answered.
fn refusal(place: &[&str]) -> Option<Error> {
    Some(match place {
        ["_security"] => absent(
            "_security; at /v1/access/users, grant users access to the keys prefixed with the database name and a colon",
        ),
        ["_revs_limit"] => absent("changing _revs_limit, which is always 1000"),
        ["_purge" | "_purged_infos_limit" | "_purged_infos"] => {
            absent("purging; delete the document and compact its database")
        }
        ["_design", _, "_show" | "_list" | "_update" | "_rewrite", ..] => absent(
            "show, list, update and rewrite functions; implement the logic in the application",
        ),
        ["_design", _, "_search" | "_search_info" | "_nouveau", ..] => {
            absent("full-text search; use $regex or a view")
        }
        ["_shards" | "_sync_shards", ..] => absent("database shards"),
        ["_partition", ..] => no_partitions(),
        ["_temp_view"] => Error::new(410, "gone", "Temporary views are not supported in CouchDB"),
        [
            "_bulk_docs"
            | "_bulk_get"
            | "_revs_diff"
            | "_missing_revs"
            | "_find"
            | "_explain"
            | "_compact"
            | "_view_cleanup"
            | "_ensure_full_commit",
        ] => not_allowed("POST"),
        ["_all_docs" | "_design_docs" | "_local_docs" | "_changes" | "_index"]
        | ["_design", _, "_view", _] => not_allowed("GET,HEAD,POST"),
        _ => return None,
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
        ("COPY", "") => write::copy(call, id).boxed(),
        (_, "") => return Err(not_allowed("COPY,DELETE,GET,HEAD,PUT")),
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
        format!("Not supported by Atoll: {instead}"),
    )
}

pub(super) fn no_partitions() -> Error {
    absent("partitions; use one database per partition, or ids with a common prefix")
}

pub(super) fn not_allowed(methods: &str) -> Error {
    Error::new(405, "method_not_allowed", format!("Only {methods} allowed"))
}
