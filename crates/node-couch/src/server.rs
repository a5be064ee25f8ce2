//! The server, which is a collection, and its databases as wholes.

use axum::body::Body;
use axum::response::Response;
use http::header::LOCATION;
use serde_json::{Value as Json, json};
use twox_hash::XxHash3_128;

use atoll_core::revisions::{Answer, Change, Order};
use atoll_store::revisions::{Counts, Span, Totals};

use super::call::{self, Call};
use super::databases::Databases;
use super::error::{Error, outcome};
use super::params::Params;
use super::shown::PAGE_BYTES;
use super::{Result, incoming, out, route};
use atoll_node_data::Database;

/// Whose protocol this is. Clients choose their requests by it.
const COUCHDB_VERSION: &str = "3.5.0";
const UUIDS_MAX: usize = 1000;
/// So many documents are weighed for the size of a database.
const SAMPLE: usize = 16;

pub(super) async fn answer(
    databases: Databases,
    method: &str,
    place: &[&str],
    params: Params,
    body: Body,
) -> Result<Response> {
    let Databases { http, collection } = &databases;
    Ok(out::json(
        200,
        &match (method, place) {
            ("GET", []) => {
                // The same in every region, so that a client that moves finds its checkpoint.
                let uuid = XxHash3_128::oneshot(
                    format!("{}/{collection}", http.data().identity().store).as_bytes(),
                );
                json!({"couchdb": "Welcome", "version": COUCHDB_VERSION, "uuid": format!("{uuid:032x}"), "features": [], "vendor": {"name": "Atoll", "version": env!("CARGO_PKG_VERSION")}})
            }
            ("GET", ["_up"]) => json!({"status": "ok"}),
            ("GET", ["_all_dbs"]) => return databases.list(&params, false).await,
            ("GET", ["_dbs_info"]) => return databases.list(&params, true).await,
            ("POST", ["_dbs_info"]) => {
                let (members, _memory) = call::members(http, body).await?;
                members
                    .text("keys")
                    .ok_or_else(|| Error::bad_request("`keys` member must exist."))?;
                return databases.list(&members, true).await;
            }
            ("GET", ["_db_updates"]) => return databases.updates(&params).await,
            ("GET", ["_active_tasks"]) => json!([]),
            (
                _,
                [
                    "_node" | "_membership" | "_cluster_setup" | "_reshard" | "_utils"
                    | "_search_analyze",
                    ..,
                ],
            ) => {
                return Err(route::absent(
                    "server administration endpoints; configure the store in its manifest, and monitor it with `atoll status`",
                ));
            }
            ("GET", ["_uuids"]) => match params.number("count")?.unwrap_or(1) {
                count @ ..=UUIDS_MAX => {
                    json!({"uuids": Json::from_iter((0..count).map(|_| incoming::new_id()))})
                }
                _ => {
                    return Err(Error::bad_request(format!(
                        "`count` must be at most {UUIDS_MAX}"
                    )));
                }
            },
            (_, ["_users", ..]) => {
                return Err(Error::not_found(
                    "users are managed for the whole store at /v1/access/users",
                ));
            }
            (_, ["_replicate" | "_replicator" | "_scheduler", ..]) => {
                return Err(route::absent(
                    "replication jobs; regions replicate automatically, and an external server must push or pull itself",
                ));
            }
            (_, [] | ["_up" | "_all_dbs" | "_uuids" | "_db_updates"]) => {
                return Err(route::not_allowed("GET,HEAD"));
            }
            _ => return Err(Error::missing()),
        },
    ))
}

pub(super) async fn totals(database: &Database) -> Result<Totals> {
    Ok(database.read(|reader| Ok(reader.totals.clone())).await?)
}

pub(super) fn update_seq(database: &Database, counts: &Counts) -> String {
    counts
        .last
        .write(database.data.identity().store, counts.changes)
}

pub(super) async fn describe(call: Call) -> Result<Response> {
    Ok(out::json(200, &description(&call.database).await?))
}

/// All databases share their files, so a size is estimated from the first few documents.
pub(super) async fn description(database: &Database) -> Result<Json> {
    let read = database.read(|reader| {
        let (mut weighed, mut json_bytes, mut bytes) = (0, 0, 0);
        for document in reader
            .list(None, &Span::default(), 4 * SAMPLE)?
            .into_iter()
            .filter_map(|row| row.1)
            .take(SAMPLE)
        {
            let body = reader
                .body(&document.key, &document.winner)?
                .unwrap_or_default();
            let attached: u64 = body.attachments.iter().map(|one| one.upload.length).sum();
            (weighed, json_bytes) = (weighed + 1, json_bytes + body.json.len());
            bytes += (document.id().len() + body.json.len()) as u64 + attached;
            if json_bytes > PAGE_BYTES {
                break;
            }
        }
        let counts = reader.totals.counts.clone();
        Ok((
            bytes.saturating_mul(counts.documents) / weighed.max(1),
            counts,
        ))
    });
    let (bytes, counts) = read.await?;
    Ok(json!({
        "db_name": database.name.as_str(), "update_seq": update_seq(database, &counts), "doc_count": counts.documents, "doc_del_count": counts.deleted,
        "purge_seq": "0", "instance_start_time": "0", "compact_running": false, "props": {},
        "sizes": {"file": bytes, "external": bytes, "active": bytes},
    }))
}

pub(super) async fn order(call: Call, order: Order) -> Result<Response> {
    let Call {
        database, params, ..
    } = &call;
    if params.flag("partitioned", false)? {
        return Err(route::no_partitions());
    }
    if order == Order::Delete && params.text("rev").is_some() {
        return Err(Error::bad_request(
            "cannot delete a database with a `rev` parameter; to delete a document, add the document id to the URL",
        ));
    }
    let caller = database.data.standing()?;
    if order == Order::Delete {
        database
            .data
            .check_administers_databases(&database.collection, "delete a database")?;
    }
    if order == Order::Delete
        && database.data.bounds()?.is_some()
        && !super::validate::validators(database).await?.is_empty()
    {
        database
            .data
            .check_is_above_validators("delete a database that has a validate_doc_update")?;
    }
    for answer in database
        .write(vec![(
            database.name.key().clone(),
            Change::Order(order.into()),
        )])
        .await?
    {
        if answer == Answer::Conflict {
            return Err(Error::new(
                412,
                "file_exists",
                "The database could not be created, the file already exists.",
            ));
        }
        outcome(answer)?;
    }
    if order == Order::Delete {
        let details =
            json!({"collection": database.collection.as_str(), "database": database.name.as_str()});
        database.data.audit("databaseDeleted", &caller, details);
    }
    let done = |status| out::json(status, &json!({"ok": true}));
    Ok(match order {
        Order::Create => out::with_header(done(201), LOCATION, &call.location(&[])),
        Order::Delete => done(200),
        Order::Compact => done(202),
    })
}

/// What is true of every database that exists.
pub(super) async fn fixed(call: Call, status: u16, answer: Json) -> Result<Response> {
    totals(&call.database)
        .await
        .map(|_| out::json(status, &answer))
}
