//! Queries of views.

use std::sync::Arc;

use axum::body::Body;
use axum::response::Response;
use serde::Deserialize;
use serde_json::{Value as Json, json};
use twox_hash::XxHash3_128;

use atoll_core::revisions::{Rev, keys};
use atoll_store::revisions::Span;

use super::call::Call;
use super::design::Design;
use super::error::Error;
use super::index::{Definition, Index, Mapper, Page, Row};
use super::memory::PageMemory;
use super::out::{self, Out};
use super::params::Params;
use super::range::{self, Range};
use super::reduce::{Reduced, Reduction};
use super::shown::{Extras, Opened, Shown};
use super::{Result, memory, server};

const PAGE: usize = 1000;

struct Query {
    range: Range,
    /// If it is reduced.
    group_level: Option<usize>,
    extras: Option<Extras>,
    tells_seq: bool,
    may_be_stale: bool,
}

/// A page of rows stays in memory while their documents are read one at a time.
struct Pages {
    rows: PageMemory,
    document: PageMemory,
}

/// A value may name the document that `include_docs` brings.
#[derive(Deserialize, Default)]
struct Link {
    #[serde(rename = "_id")]
    id: Option<String>,
    #[serde(rename = "_rev")]
    rev: Option<String>,
}

pub(super) async fn query(
    mut call: Call,
    body: Body,
    design: String,
    name: String,
    is_many: bool,
) -> Result<Response> {
    let all = call.take_queries(body, is_many).await?;
    let design = Design::read(&call.database, &format!("{}{design}", keys::DESIGN)).await?;
    let definition = Definition::of(&design, &name)?;
    let mut may_be_stale = true;
    // Each query repeats the parameters of the URL, so only one is kept parsed at a time.
    for params in &all {
        may_be_stale &= Query::of(params, &definition)?.may_be_stale;
        if is_many {
            tokio::task::yield_now().await;
        }
    }
    let index = call.indexes.get(&call.database, &definition).await?;
    Box::pin(index.update(may_be_stale)).await?;
    // The pages may need the design document's memory.
    drop((design, definition));
    let mut pages = Pages {
        rows: call.page_memory(1),
        document: call.page_memory(1),
    };
    out::streamed(out::JSON, |mut out| async move {
        for (n, params) in all.iter().enumerate() {
            if is_many {
                tokio::task::yield_now().await;
            }
            let query = Query::of(params, &index.definition)?;
            out.begin_result(n, is_many);
            if query.tells_seq {
                out.text(format!(r#""update_seq":"{}","#, index.update_seq().await));
            }
            match query.group_level {
                Some(level) => query.reduced(&mut out, &index, level).await?,
                None => query.rows(&mut out, &index, &mut pages).await?,
            }
        }
        out.end_results(all.len(), is_many);
        Ok(out)
    })
    .await
}

/// Whether a query is content with an index that lags.
pub(super) fn may_be_stale(params: &Params) -> Result<bool> {
    params.flag("stable", false)?;
    Ok(
        params.choice("stale", &["false", "ok", "update_after"])? != "false"
            || params.choice("update", &["true", "false", "lazy"])? != "true",
    )
}

impl Query {
    fn of(params: &Params, definition: &Definition) -> Result<Query> {
        let (range, extras) = (Range::of(params)?, Extras::if_included(params)?);
        let is_reduced = params.flag("reduce", definition.reduce.is_some())?;
        let (level, is_grouped) = (params.number("group_level")?, params.flag("group", false)?);
        let is_ungrouped = !params.flag("group", true)?;
        let level = level.unwrap_or(if is_grouped { usize::MAX } else { 0 });
        params.flag("sorted", true)?;
        let senseless = match is_reduced {
            _ if is_ungrouped && level > 0 => {
                "Can't specify group=false and group_level>0 at the same time"
            }
            true if definition.reduce.is_none() => "Reduce is invalid for map-only views.",
            true if extras.is_some() => "`include_docs` is invalid for reduce",
            true if params.flag("conflicts", false)? => "`conflicts` is invalid for reduce views.",
            true if range.keys.is_some() && level != usize::MAX => {
                "Multi-key fetchs for reduce views must use `group=true`"
            }
            false if level > 0 => "Invalid use of grouping on a map view.",
            _ => "",
        };
        if !senseless.is_empty() {
            return Err(Error::bad_query(senseless));
        }
        range.check_order(definition.collation)?;
        Ok(Query {
            range,
            group_level: is_reduced.then_some(level),
            extras,
            tells_seq: params.flag("update_seq", false)?,
            may_be_stale: may_be_stale(params)?,
        })
    }

    async fn reduced(&self, out: &mut Out, index: &Index, level: usize) -> Result<()> {
        let (mut skip, limit) = (0..self.range.skip, self.range.limit);
        out.text("\"rows\":[\n");
        for span in self.range.in_view(index.definition.collation) {
            let mut reduction = Reduction::new(index, level, span)?;
            if out.rows >= limit {
                break;
            }
            while out.rows < limit
                && let Some(groups) = reduction.next().await?
            {
                let bytes: usize = groups.iter().map(Reduced::bytes).sum();
                let _memory = memory::hold(&index.database.data, bytes + reduction.open_bytes())?;
                for Reduced { key, value } in groups {
                    if skip.next().is_none() && out.rows < limit {
                        out.row(",\n").await;
                        out.text('{');
                        out.key_and_value(&key, &value).await;
                        out.text('}');
                    }
                }
            }
        }
        out.text("\n]}");
        Ok(())
    }

    async fn rows(&self, out: &mut Out, index: &Index, pages: &mut Pages) -> Result<()> {
        let Range {
            mut skip, limit, ..
        } = self.range;
        let collation = index.definition.collation;
        let before = range::before(&self.range.in_view(collation).next().unwrap_or_default());
        let counted =
            index.read(move |rows| Ok([rows.count(&Span::default())?, rows.count(&before)?]));
        let [total, before] = counted.await?;
        let offset = before.saturating_add(skip).min(total);
        out.text(format!(
            "\"total_rows\":{total},\"offset\":{offset},\"rows\":[\n"
        ));
        for mut span in self.range.in_view(collation) {
            if out.rows >= limit {
                break;
            }
            let mut is_over = false;
            while !is_over && out.rows < limit {
                let wanted = skip.saturating_add(limit - out.rows).min(PAGE);
                let (Page { rows, is_last }, rest) =
                    index.page(span, wanted, &mut pages.rows).await?;
                (is_over, span) = (is_last, rest);
                for row in rows.iter().skip(skip) {
                    self.row(out, index, row, &mut pages.document).await?;
                }
                skip = skip.saturating_sub(rows.len());
            }
        }
        out.text("\n]}");
        Ok(())
    }

    async fn row(
        &self,
        out: &mut Out,
        index: &Index,
        row: &Row,
        memory: &mut PageMemory,
    ) -> Result<()> {
        let Row { id, key, value, .. } = row;
        let value = match index.definition.mapper {
            Mapper::Function { .. } => value,
            Mapper::Fields(_) => "null",
        };
        out.row(",\n").await;
        out.text(format_args!(r#"{{"id":{},"#, Json::from(id.as_str())));
        out.key_and_value(key, value).await;
        if let Some(extras) = &self.extras {
            out.text(r#","doc":"#);
            match linked(index, row, extras.clone(), memory).await? {
                Some(shown) => out.document(&index.database, &shown).await?,
                None => out.text(Json::Null),
            }
        }
        out.text('}');
        Ok(())
    }
}

async fn linked(
    index: &Index,
    row: &Row,
    extras: Extras,
    memory: &mut PageMemory,
) -> Result<Option<Shown>> {
    let object = Some(&row.value).filter(|value| value.starts_with('{'));
    let link: Link = object
        .and_then(|value| serde_json::from_str(value).ok())
        .unwrap_or_default();
    let (id, rev) = (
        link.id.unwrap_or_else(|| row.id.clone()),
        link.rev.as_deref().and_then(Rev::parse),
    );
    let read = memory.read(&index.database, move |reader| {
        let Some(opened) = Opened::by_id(reader, &id)? else {
            return Ok((None, 0));
        };
        let stored = opened.find(rev.as_ref().unwrap_or(&opened.document.winner.rev), false)?;
        let live = stored.first().filter(|stored| !stored.is_deleted);
        let shown: Option<Shown> = live.map_or(Ok(None), |stored| opened.show(stored, &extras))?;
        let bytes: usize = shown.as_ref().map_or(0, Shown::bytes);
        Ok((shown, bytes))
    });
    Ok(read.await?)
}

/// `_info`: how far the views of a design document are on this node.
pub(super) async fn info(call: Call, name: String) -> Result<Response> {
    let design = Design::read(&call.database, &format!("{}{name}", keys::DESIGN)).await?;
    let views = design.json["views"].as_object().into_iter().flatten();
    let modules = Definition::modules(&design);
    let definitions =
        views.filter_map(|(view, _)| Definition::with_modules(&design, view, &modules).ok());
    let known: Vec<Option<Arc<Index>>> = definitions
        .map(|one| call.indexes.known(&call.database, &one))
        .collect();
    let changes = server::totals(&call.database).await?.counts.changes;
    let (mut reached, mut is_running): (u64, bool) = (changes, false);
    for index in &known {
        let number: u64 = match index {
            Some(index) => index.number().await,
            None => 0,
        };
        reached = reached.min(number);
        is_running |= number < changes && index.as_ref().is_some_and(|index| !index.is_paused());
    }
    let signature = XxHash3_128::oneshot(design.json["views"].to_string().as_bytes());
    let view_index = json!({
        "language": design.language(), "signature": format!("{signature:032x}"), "update_seq": reached, "purge_seq": 0,
        "updates_pending": {"total": changes - reached}, "compact_running": false, "waiting_commit": false,
        "updater_running": is_running,
    });
    Ok(out::json(
        200,
        &json!({"name": name, "view_index": view_index}),
    ))
}
