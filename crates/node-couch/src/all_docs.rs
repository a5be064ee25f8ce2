//! `_all_docs`, `_design_docs` and `_local_docs`.

use axum::body::Body;
use axum::response::Response;
use serde_json::{Value as Json, json};

use atoll_core::revisions::keys;
use atoll_store::revisions::{Counts, Document, Span};

use super::call::Call;
use super::error::Error;
use super::memory::{self, PageMemory};
use super::out::{self, Out};
use super::params::Params;
use super::range::{self, Range};
use super::shown::{Extras, Opened, PAGE, Shown};
use super::walk::{Listed, Walk};
use super::{Result, server};
use atoll_node_data::Database;
use atoll_node_data::memory::Reservation;

/// In a larger database, the documents before a page are not counted.
const COUNTED_MAX: u64 = 10_000;
const LOCALS_MAX: usize = 100_000;

struct Query {
    database: Database,
    /// What the ids of the list begin with.
    prefix: &'static str,
    range: Range,
    extras: Option<Extras>,
    tells_seq: bool,
}

/// A row, and its document if that is wanted.
struct Row {
    json: Json,
    shown: Option<Shown>,
}

pub(super) async fn list(
    mut call: Call,
    body: Body,
    prefix: &'static str,
    is_many: bool,
) -> Result<Response> {
    let all = call.take_queries(body, is_many).await?;
    let database = call.database.clone();
    // Each query repeats the parameters of the URL, so only one is kept parsed at a time.
    for params in &all {
        Query::of(&database, prefix, params)?;
        if is_many {
            tokio::task::yield_now().await;
        }
    }
    let counts = server::totals(&call.database).await?.counts;
    let mut memory: PageMemory = call.page_memory(1);
    out::streamed(out::JSON, |mut out| async move {
        for (n, params) in all.iter().enumerate() {
            if is_many {
                tokio::task::yield_now().await;
            }
            let query = Query::of(&database, prefix, params)?;
            out.begin_result(n, is_many);
            query.answer(&mut out, &counts, &mut memory).await?;
        }
        out.end_results(all.len(), is_many);
        Ok(out)
    })
    .await
}

impl Query {
    fn of(database: &Database, prefix: &'static str, params: &Params) -> Result<Query> {
        if params.flag("group", false)? || params.number("group_level")? > Some(0) {
            return Err(Error::bad_query("Invalid use of grouping on a map view."));
        }
        Ok(Query {
            database: database.clone(),
            prefix,
            range: Range::of(params)?,
            extras: Extras::if_included(params)?,
            tells_seq: params.flag("update_seq", false)?,
        })
    }

    async fn answer(&self, out: &mut Out, counts: &Counts, memory: &mut PageMemory) -> Result<()> {
        let (database, Range { skip, limit, .. }) = (&self.database, &self.range);
        let span = self
            .range
            .in_names(|id| keys::short_id(&database.name.document(id)).into());
        let total = match self.prefix {
            keys::LOCAL => None,
            keys::DESIGN => Some(counts.designs),
            _ => Some(counts.documents),
        };
        let offset = match total.filter(|_| self.range.keys.is_none()) {
            Some(total) => self
                .count(range::before(&span), counts, memory)
                .await?
                .map(|before| total.min(before.saturating_add(*skip) as u64)),
            None => None,
        };
        out.text(format!(
            r#""total_rows":{},"offset":{},"#,
            json!(total),
            json!(offset)
        ));
        if self.tells_seq {
            out.text(format!(
                r#""update_seq":"{}","#,
                server::update_seq(database, counts)
            ));
        }
        out.text("\"rows\":[\n");
        let locals = match (&self.range.keys, self.prefix) {
            (None, keys::LOCAL) => Some(self.local_ids(self.within(span.clone())).await?),
            _ => None,
        };
        let local_bytes: usize = locals.iter().flatten().map(id_bytes).sum();
        let _locals: Reservation = memory::hold(&database.data, local_bytes)?;
        match self.range.keys.as_ref().or(locals.as_ref()) {
            Some(keys) => {
                for key in keys.iter().skip(*skip).take(*limit) {
                    self.send(out, self.by_key(key.clone(), memory).await?)
                        .await?;
                }
            }
            None => self.walk(out, self.within(span), memory).await?,
        }
        out.text("\n]}");
        Ok(())
    }

    fn within(&self, mut span: Span) -> Span {
        let Span { from, to, .. } = Span::of_prefix(self.prefix.as_bytes());
        span.narrow(from, true);
        to.into_iter().for_each(|to| span.narrow(to, false));
        span
    }

    async fn count(
        &self,
        span: Span,
        counts: &Counts,
        memory: &mut PageMemory,
    ) -> Result<Option<usize>> {
        let (mut walk, mut count) = (Walk::of(self.within(span)), 0);
        walk.is_over = walk
            .span
            .to
            .as_ref()
            .is_some_and(|to| *to <= walk.span.from);
        if !walk.is_over
            && self.prefix.is_empty()
            && counts.documents + counts.deleted > COUNTED_MAX
        {
            return Ok(None);
        }
        while !walk.is_over {
            count += walk.next(&self.database, PAGE, memory).await?.len();
        }
        Ok(Some(count))
    }

    async fn walk(&self, out: &mut Out, span: Span, memory: &mut PageMemory) -> Result<()> {
        let (mut walk, mut skip, limit) = (Walk::of(span), self.range.skip, &self.range.limit);
        while !walk.is_over && skip > 0 {
            skip -= walk.next(&self.database, skip, memory).await?.len();
        }
        walk.extras.clone_from(&self.extras);
        while !walk.is_over && out.rows < *limit {
            for Listed {
                document, shown, ..
            } in walk.next(&self.database, limit - out.rows, memory).await?
            {
                self.send(out, Row::of(&document, shown, self.extras.is_some()))
                    .await?;
            }
        }
        Ok(())
    }

    async fn send(&self, out: &mut Out, row: Row) -> Result<()> {
        out.row(",\n").await;
        out.with_document(&self.database, &row.json, row.shown.as_ref())
            .await
    }

    async fn by_key(&self, key: Json, memory: &mut PageMemory) -> Result<Row> {
        let (extras, is_local) = (self.extras.clone(), self.prefix == keys::LOCAL);
        let read = memory.read(&self.database, move |reader| {
            let id = key.as_str().unwrap_or_default();
            let row = if is_local {
                Shown::local(reader, id)?.map(|shown| Row {
                    json: json!({"id": id, "key": id, "value": {"rev": shown.rev.to_string()}}),
                    shown: extras.is_some().then_some(shown),
                })
            } else if let Some(opened) = Opened::by_id(reader, id)? {
                let wanted = extras
                    .as_ref()
                    .filter(|_| !opened.document.winner.is_deleted);
                let shown = wanted.map_or(Ok(None), |extras| opened.winner(extras))?;
                Some(Row::of(&opened.document, shown, extras.is_some()))
            } else {
                None
            };
            let row: Row = row.unwrap_or_else(|| Row {
                json: json!({"key": key, "error": "not_found"}),
                shown: None,
            });
            let bytes: usize = row.shown.as_ref().map_or(0, Shown::bytes);
            Ok((row, bytes))
        });
        Ok(read.await?)
    }

    /// They are in no index, and are found only in ascending order.
    async fn local_ids(&self, span: Span) -> Result<Vec<Json>> {
        let is_descending = span.is_descending;
        let read = self.database.read(move |reader| {
            let (mut ids, mut from) = (Vec::new(), span.from.clone());
            while ids.len() <= LOCALS_MAX
                && let Some(key) = reader.first_local(&from)?
            {
                let id = keys::short_id(&key);
                if span.to.as_ref().is_some_and(|to| id.as_bytes() >= &to[..]) {
                    break;
                }
                if reader.local(&key)?.is_some() {
                    let listed = Json::from(id);
                    reader.keep_memory(id_bytes(&listed))?;
                    ids.push(listed);
                }
                from = [id.as_bytes(), &[0]].concat();
            }
            Ok(ids)
        });
        let mut ids = read.await?;
        if ids.len() > LOCALS_MAX {
            return Err(Error::too_large(format!(
                "the range contains more than {LOCALS_MAX} local documents; narrow the range"
            )));
        }
        if is_descending {
            ids.reverse();
        }
        Ok(ids)
    }
}

impl Row {
    fn of(document: &Document, shown: Option<Shown>, includes_docs: bool) -> Row {
        let mut json = json!({"id": document.id(), "key": document.id(), "value": {"rev": document.winner.rev.to_string()}});
        if document.winner.is_deleted {
            json["value"]["deleted"] = true.into();
            if includes_docs {
                json["doc"] = Json::Null;
            }
        }
        Row { json, shown }
    }
}

fn id_bytes(id: &Json) -> usize {
    size_of::<Json>() + id.as_str().map_or(0, str::len)
}
