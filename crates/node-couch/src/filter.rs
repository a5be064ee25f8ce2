//! Which changes a client wants.

use std::sync::Arc;

use serde_json::{Value as Json, json};

use atoll_core::revisions::keys;
use atoll_functions::design::{Role, Source};

use super::Result;
use super::call::Call;
use super::changes::Row;
use super::design::{self, Design};
use super::error::Error;
use super::id_set::IdSet;
use super::mango::{Projection, Selector, parse_selector};
use super::memory;
use super::shown::Shown;
use atoll_node_data::Database;
use atoll_node_data::memory::Reservation;

pub(super) enum Filter {
    None,
    Ids {
        ids: IdSet,
        _memory: Reservation,
    },
    Design,
    Selector(Selector),
    Function {
        source: Arc<Source>,
        _memory: Reservation,
    },
}

impl Filter {
    pub(super) async fn of(
        call @ Call {
            database, params, ..
        }: &Call,
    ) -> Result<Filter> {
        let lacks =
            |name| Error::bad_request(format!("`{name}` must be specified for this filter"));
        Ok(match params.text("filter") {
            None => Filter::None,
            Some("_doc_ids") => {
                let json = params.text("doc_ids").ok_or_else(|| lacks("doc_ids"))?;
                Filter::listing(call, json)?
            }
            // PouchDB doubles a name that has no slash.
            Some("_design" | "_design/_design") => Filter::Design,
            Some("_selector") => match params
                .json::<Json>("selector")?
                .ok_or_else(|| lacks("selector"))?
            {
                selector if selector.is_object() => Filter::Selector(parse_selector(&selector)?),
                _ => return Err(Error::bad_request("Selector error: expected a JSON object")),
            },
            Some("_view") => {
                let named = params.text("view").ok_or_else(|| lacks("view"))?;
                let (design, name) = Design::named(database, named).await?;
                Filter::calling(
                    database,
                    design.function(Role::Emits, &["views", name, "map"], &[])?,
                )?
            }
            Some(named) => {
                let request = json!({"query": params.to_json(), "userCtx": design::user(database)});
                let (design, name) = Design::named(database, named).await?;
                Filter::calling(
                    database,
                    design.function(Role::Filter, &["filters", name], &[request])?,
                )?
            }
        })
    }

    fn listing(call: &Call, json: &str) -> Result<Filter> {
        let data = &call.database.data;
        let parsing: Reservation = memory::hold(data, IdSet::parsing_bytes(json.len()))?;
        let ids: IdSet = data.work().run_sized(json.len(), || IdSet::parse(json))?;
        // Beside these two, the lasting reservation would borrow from the overflow, and keep others out of it.
        drop((parsing, call.retained.replace(None)));
        Ok(Filter::Ids {
            _memory: memory::hold(data, ids.bytes())?,
            ids,
        })
    }

    /// Whether the filter lives in the memory that the request has reserved for its query.
    pub(super) fn keeps_query(&self) -> bool {
        matches!(self, Filter::Selector(_))
    }

    fn calling(database: &Database, source: Arc<Source>) -> Result<Filter> {
        Ok(Filter::Function {
            _memory: memory::hold(&database.data, source.design.len() + source.text.len())?,
            source,
        })
    }

    pub(super) fn needs_documents(&self) -> bool {
        matches!(self, Filter::Selector(_) | Filter::Function { .. })
    }

    /// How many copies of a page the feed must reserve. A function reserves its own arguments.
    pub(super) fn page_copies(&self) -> usize {
        match self {
            Filter::Selector(_) => 1 + Projection::TEXT_COPIES,
            Filter::None | Filter::Ids { .. } | Filter::Design | Filter::Function { .. } => 1,
        }
    }

    /// Takes out the leaves and rows that do not pass, or that make the function fail.
    pub(super) async fn apply(&self, database: &Database, rows: &mut [Option<Row>]) -> Result<()> {
        let documents = || rows.iter().flatten().flat_map(Row::judged).map(Shown::text);
        let verdicts: Vec<bool> = match self {
            Filter::None => return Ok(()),
            Filter::Ids { ids, .. } => {
                retain(rows, |id| ids.contains(id));
                return Ok(());
            }
            Filter::Design => {
                retain(rows, |id| id.starts_with(keys::DESIGN));
                return Ok(());
            }
            Filter::Selector(selector) => {
                let (data, texts) = (&database.data, Vec::from_iter(documents()));
                let projection = Projection::of(data, texts, selector.paths()).await?;
                projection.map(data, |_, json| {
                    json.is_some_and(|json| selector.matches(&json))
                })
            }
            Filter::Function { source, .. } => {
                let outcomes = design::run(database, source, documents().collect()).await?;
                outcomes
                    .iter()
                    .map(|one| one.as_deref() == Ok("true"))
                    .collect()
            }
        };
        let mut verdicts = verdicts.into_iter();
        for row in rows {
            row.take_if(|row| {
                let own = Vec::from_iter(verdicts.by_ref().take(row.judged().count()));
                // Leaves that were not read go with the winner.
                let mut passes = own.iter().chain(own.first().into_iter().cycle());
                let leaves = row.json["changes"].as_array_mut();
                leaves.is_none_or(|leaves| {
                    leaves.retain(|_| passes.next() == Some(&true));
                    leaves.is_empty()
                })
            });
        }
        Ok(())
    }
}

fn retain(rows: &mut [Option<Row>], passes: impl Fn(&str) -> bool) {
    for row in rows {
        row.take_if(|row| !passes(row.json["id"].as_str().unwrap_or_default()));
    }
}
