//! Which changes a client wants.

use std::collections::HashSet;
use std::sync::Arc;

use serde_json::{Value as Json, json};

use atoll_core::revisions::keys;
use atoll_functions::design::Role;

use super::call::Call;
use super::changes::Row;
use super::error::Error;
use super::selector::Selector;
use super::shown::Shown;
use super::{Result, design};
use atoll_node_data::Database;

pub(super) enum Filter {
    None,
    Ids(HashSet<String>),
    Design,
    Selector(Selector),
    /// With the JSON of its second argument.
    Function(Role, Arc<str>, String),
}

impl Filter {
    pub(super) async fn of(
        Call {
            database, params, ..
        }: &Call,
    ) -> Result<Filter> {
        let lacks =
            |name| Error::bad_request(format!("`{name}` must be specified for this filter"));
        Ok(match params.text("filter") {
            None => Filter::None,
            Some("_doc_ids") => Filter::Ids(serde_json::from_str(
                params.text("doc_ids").ok_or_else(|| lacks("doc_ids"))?,
            )?),
            // PouchDB doubles a name that has no slash.
            Some("_design" | "_design/_design") => Filter::Design,
            Some("_selector") => match params
                .json::<Json>("selector")?
                .ok_or_else(|| lacks("selector"))?
            {
                selector if selector.is_object() => Filter::Selector(Selector::parse(&selector)?),
                _ => return Err(Error::bad_request("Selector error: expected a JSON object")),
            },
            Some("_view") => {
                let view = design::member(
                    database,
                    "views",
                    params.text("view").ok_or_else(|| lacks("view"))?,
                )
                .await?;
                Filter::Function(Role::Emits, design::source(&view["map"])?, "null".into())
            }
            Some(name) => {
                let request = json!({"query": params, "userCtx": design::user(database)});
                Filter::Function(
                    Role::Filter,
                    design::source(&design::member(database, "filters", name).await?)?,
                    request.to_string(),
                )
            }
        })
    }

    pub(super) fn needs_documents(&self) -> bool {
        matches!(self, Filter::Selector(_) | Filter::Function(..))
    }

    /// Takes out the rows that do not pass.
    pub(super) async fn apply(&self, database: &Database, rows: &mut [Option<Row>]) -> Result<()> {
        let document = |row: &Row| {
            row.shown
                .as_ref()
                .map_or_else(|| b"{}".to_vec(), Shown::with_stubs)
        };
        let mut verdicts = match self {
            Filter::Function(role, source, request) => {
                let calls = Vec::from_iter(rows.iter().flatten().map(document));
                design::run::<bool>(database, *role, source, &calls, request).await?
            }
            _ => Vec::new(),
        }
        .into_iter();
        for row in rows {
            row.take_if(|row| {
                let id = row.json["id"].as_str().unwrap_or_default();
                !match self {
                    Filter::None => true,
                    Filter::Ids(ids) => ids.contains(id),
                    Filter::Design => id.starts_with(keys::DESIGN),
                    Filter::Selector(selector) => {
                        selector.matches(serde_json::from_slice(&document(row)).ok().as_ref())
                    }
                    Filter::Function(..) => verdicts.next() == Some(true),
                }
            });
        }
        Ok(())
    }
}
