//! `_all_docs`, and the walk over live documents that queries share with it.

use axum::body::Body;
use axum::response::Response;
use serde_json::{Value as Json, json};

use atoll_core::revisions::keys;
use atoll_store::revisions::{Document, Span};

use super::call::{Call, Params};
use super::out::{self, Out};
use super::shown::{Extras, Opened, PAGE, PAGE_BYTES, Shown};
use super::{Result, server};
use atoll_node_data::Database;

/// Live documents in order of ids or of a declared field. Each page is a snapshot of its own.
#[derive(Clone, Default)]
pub(super) struct Walk {
    pub(super) field: Option<u8>,
    pub(super) span: Span,
    /// `None`: without bodies.
    pub(super) extras: Option<Extras>,
    pub(super) is_over: bool,
}

pub(super) struct Listed {
    pub(super) place: Vec<u8>,
    pub(super) document: Document,
    pub(super) shown: Option<Shown>,
}

impl Walk {
    /// Perhaps none, among many deleted documents.
    pub(super) async fn next(&mut self, database: &Database, wanted: usize) -> Result<Vec<Listed>> {
        tokio::task::yield_now().await;
        let before = self.clone();
        let read = database.read(move |reader| {
            let (mut walk, mut page, mut bytes) = (before.clone(), Vec::new(), 0);
            let rows = reader.list(walk.field, &walk.span, PAGE)?;
            walk.is_over = rows.len() < PAGE;
            for (place, document) in rows {
                if page.len() >= wanted || bytes > PAGE_BYTES {
                    walk.is_over = false;
                    break;
                }
                walk.span.pass(&place);
                let Some(opened) = document.map(|document| Opened::new(reader, document)) else {
                    continue;
                };
                let shown = walk
                    .extras
                    .as_ref()
                    .map_or(Ok(None), |extras| opened.winner(extras))?
                    .inspect(|shown| bytes += shown.bytes());
                page.push(Listed {
                    place,
                    document: opened.document,
                    shown,
                });
            }
            Ok((walk, page))
        });
        let page;
        (*self, page) = read.await?;
        Ok(page)
    }
}

pub(super) async fn list(mut call: Call, body: Body, prefix: &'static str) -> Result<Response> {
    call.take_params(body).await?;
    let Call {
        database, params, ..
    } = call;
    let (mut skip, limit) = (
        params.number("skip")?.unwrap_or(0),
        params.number("limit")?.unwrap_or(usize::MAX),
    );
    let (counts, extras, mut walk) = (
        server::counts(&database).await?,
        Extras::if_included(&params)?,
        Walk {
            span: span(&database, &params, prefix)?,
            ..Walk::default()
        },
    );
    out::streamed(out::JSON, |mut out| async move {
        out.text(format!(
            r#"{{"total_rows":{},"offset":{skip},"#,
            if prefix.is_empty() {
                counts.documents
            } else {
                counts.designs
            }
        ));
        if params.flag("update_seq", false)? {
            out.text(format!(
                r#""update_seq":"{}","#,
                server::update_seq(&database, &counts)
            ));
        }
        out.text("\"rows\":[\n");
        if let Some(mut keys) = params.keys()? {
            if walk.span.is_descending {
                keys.reverse();
            }
            for key in keys.into_iter().skip(skip).take(limit) {
                by_key(&mut out, &database, key, extras.clone()).await?;
            }
            walk.is_over = true;
        }
        while !walk.is_over && skip > 0 {
            skip -= walk.next(&database, skip).await?.len();
        }
        walk.extras = extras;
        while !walk.is_over && out.rows < limit {
            for Listed {
                document, shown, ..
            } in walk.next(&database, limit - out.rows).await?
            {
                out.row(",\n").await;
                out.with_document(&database, &row(&document), shown.as_ref())
                    .await?;
            }
        }
        out.text("\n]}\n");
        Ok(out)
    })
    .await
}

/// A document, and unless it is deleted its winner.
pub(super) async fn by_id(
    database: &Database,
    id: &str,
    extras: Option<Extras>,
) -> Result<Option<(Document, Option<Shown>)>> {
    let id = id.to_owned();
    let read = database.read(move |reader| {
        let Some(opened) = Opened::by_id(reader, &id)? else {
            return Ok(None);
        };
        let shown = extras
            .as_ref()
            .filter(|_| !opened.document.winner.is_deleted)
            .map_or(Ok(None), |extras| opened.winner(extras))?;
        Ok(Some((opened.document, shown)))
    });
    Ok(read.await?)
}

async fn by_key(
    out: &mut Out,
    database: &Database,
    key: Json,
    extras: Option<Extras>,
) -> Result<()> {
    let (row, shown) = match by_id(database, key.as_str().unwrap_or_default(), extras).await? {
        Some((document, shown)) => (row(&document), shown),
        None => (json!({"key": key, "error": "not_found"}), None),
    };
    out.row(",\n").await;
    out.with_document(database, &row, shown.as_ref()).await
}

fn row(document: &Document) -> Json {
    let mut row = json!({"id": document.id(), "key": document.id(), "value": {"rev": document.winner.rev.to_string()}});
    if document.winner.is_deleted {
        row["value"]["deleted"] = true.into();
        row["doc"] = Json::Null;
    }
    row
}

fn span(database: &Database, params: &Params, prefix: &str) -> Result<Span> {
    let is_descending = params.flag("descending", false)?;
    let (mut span, key) = (
        Span {
            is_descending,
            ..Span::of_prefix(prefix.as_bytes())
        },
        params.json("key")?,
    );
    for (bound, is_lower, is_inclusive) in [
        (key.clone(), true, true),
        (key, false, true),
        (params.bound("start")?, !is_descending, true),
        (
            params.bound("end")?,
            is_descending,
            params.flag("inclusive_end", true)?,
        ),
    ] {
        let mut place = match bound {
            None | Some(Json::Null) => continue,
            Some(Json::Bool(_) | Json::Number(_)) => Vec::new(),
            Some(Json::String(id)) => keys::short_id(&database.name.document(&id)).into(),
            Some(Json::Array(_) | Json::Object(_)) => vec![0xFF],
        };
        place.extend((is_lower != is_inclusive).then_some(0));
        span.narrow(place, is_lower);
    }
    Ok(span)
}
