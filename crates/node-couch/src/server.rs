//! The server, which is a collection, and its databases as wholes.

use axum::response::Response;
use serde_json::{Value as Json, json};
use twox_hash::XxHash3_128;

use atoll_core::CollectionName;
use atoll_core::revisions::{Answer, Change, Order};
use atoll_store::revisions::{Counts, Span};

use super::call::{Call, Params};
use super::error::{Error, outcome};
use super::{Result, incoming, out, route};
use atoll_node_data::Database;
use atoll_node_http::Http;

/// Whose protocol this is. Clients choose their requests by it.
const COUCHDB_VERSION: &str = "3.5.0";
const PAGE: usize = 1000;

pub(super) async fn answer(
    http: &Http,
    collection: CollectionName,
    method: &str,
    place: &[&str],
    params: &Params,
) -> Result<Response> {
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
            ("GET", ["_all_dbs"]) => return all_databases(http.clone(), collection, params).await,
            ("GET", ["_uuids"]) => match params.number("count")?.unwrap_or(1) {
                count @ ..=PAGE => {
                    json!({"uuids": Json::from_iter((0..count).map(|_| incoming::new_id()))})
                }
                _ => return Err(Error::bad_request(format!("`count` is at most {PAGE}"))),
            },
            // There are no users: nobody has a name, and everybody may do everything.
            ("GET", ["_session"]) => {
                json!({"ok": true, "userCtx": {"name": null, "roles": ["_admin"]}, "info": {}})
            }
            (_, ["_session" | "_users", ..]) => {
                return Err(Error::not_found(
                    "there are no users; go on without logging in",
                ));
            }
            (_, ["_replicate" | "_replicator", ..]) => {
                return Err(route::absent(
                    "regions replicate by themselves; have the other server push or pull",
                ));
            }
            _ => return Err(Error::missing()),
        },
    ))
}

async fn all_databases(
    http: Http,
    collection: CollectionName,
    params: &Params,
) -> Result<Response> {
    let (mut skip, limit) = (
        0..params.number("skip")?.unwrap_or(0),
        params.number("limit")?.unwrap_or(usize::MAX),
    );
    let mut span = Span {
        is_descending: params.flag("descending", false)?,
        ..Span::default()
    };
    out::streamed(out::JSON, |mut out| async move {
        out.text('[');
        while out.rows < limit {
            let rows = http
                .data()
                .databases(collection.clone(), span.clone(), PAGE)
                .await?;
            let Some((last, _)) = rows.last() else { break };
            span.pass(last);
            for (_, name) in rows {
                if let Some(name) = name.filter(|_| skip.next().is_none() && out.rows < limit) {
                    out.row(",").await;
                    out.text(Json::from(name.as_str()));
                }
            }
        }
        out.text("]\n");
        Ok(out)
    })
    .await
}

pub(super) async fn counts(database: &Database) -> Result<Counts> {
    Ok(database
        .read(|reader| Ok(reader.totals.counts.clone()))
        .await?)
}

pub(super) fn update_seq(database: &Database, counts: &Counts) -> String {
    counts
        .last
        .write(database.data.identity().store, counts.changes)
}

pub(super) async fn describe(Call { database, .. }: Call) -> Result<Response> {
    let counts = counts(&database).await?;
    Ok(out::json(
        200,
        &json!({
            "db_name": database.name.as_str(), "update_seq": update_seq(&database, &counts), "doc_count": counts.documents, "doc_del_count": counts.deleted,
            "instance_start_time": "0", "compact_running": false, "props": {},
            // All databases share their files, so none has a size.
            "sizes": {"file": null, "external": null, "active": null},
        }),
    ))
}

pub(super) async fn order(
    Call {
        database, params, ..
    }: Call,
    order: Order,
) -> Result<Response> {
    if order == Order::Delete && params.text("rev").is_some() {
        return Err(Error::bad_request(
            "this would delete the whole database, which has no `rev`; a document's id is missing in the address",
        ));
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
    let status = match order {
        Order::Create => 201,
        Order::Delete => 200,
        Order::Compact => 202,
    };
    Ok(out::json(status, &json!({"ok": true})))
}

/// What is true of every database that exists.
pub(super) async fn fixed(call: Call, status: u16, answer: Json) -> Result<Response> {
    counts(&call.database)
        .await
        .map(|_| out::json(status, &answer))
}
