//! What a view or a Mango index is, and the rows that it gives a document.

use std::sync::Arc;

use serde_json::value::RawValue;
use serde_json::{Map, Value as Json};

use atoll_core::lenient;
use atoll_functions::design::Role;
use atoll_node_data::Database;
use atoll_node_data::memory::{Reservation, WRITE_COPIES};
use atoll_node_http::depth;

use super::Row;
use crate::collation::{Collation, END};
use crate::design::{self, Design};
use crate::error::Error;
use crate::mango::{Path, Projection, Selector, parse_selector};
use crate::memory::Growing;
use crate::{Result, memory};

/// A Mango index has documents up to this size as its values, which spares a query two lookups for each.
const KEPT_BYTES_MAX: usize = 1024;

#[derive(Clone, PartialEq)]
pub(crate) struct Definition {
    /// The id of its design document; a declared field has none.
    pub(crate) design: Option<String>,
    pub(crate) name: String,
    pub(crate) mapper: Mapper,
    pub(crate) reduce: Option<String>,
    pub(crate) collation: Collation,
    pub(crate) includes_designs: bool,
    pub(crate) has_local_seq: bool,
}

#[derive(Clone, PartialEq)]
pub(crate) enum Mapper {
    /// With the part of the design document that it may `require`.
    Function {
        text: String,
        modules: Arc<str>,
    },
    Fields(Fields),
}

/// The key is an array of their values. A document that lacks one has no row.
#[derive(Clone, PartialEq)]
pub(crate) struct Fields {
    /// Name → `asc` or `desc`, which changes nothing.
    pub(crate) directions: Map<String, Json>,
    /// A selector that a document must match.
    pub(crate) filter: Option<Json>,
}

/// A document as an index sees it.
pub(crate) struct Mapped {
    pub(crate) id: String,
    pub(crate) json: String,
}

impl Definition {
    pub(crate) fn of(design: &Design, name: &str) -> Result<Definition> {
        Definition::with_modules(design, name, &Definition::modules(design))
    }

    /// What the views of a design document may `require`.
    pub(crate) fn modules(design: &Design) -> Arc<str> {
        format!(r#"{{"views":{{"lib":{}}}}}"#, design.json["views"]["lib"]).into()
    }

    /// For many views of one design document, which share its [`Definition::modules`].
    pub(crate) fn with_modules(
        design: &Design,
        name: &str,
        modules: &Arc<str>,
    ) -> Result<Definition> {
        let (view, options) = (&design.json["views"][name], &design.json["options"]);
        let mapper = match &view["map"] {
            Json::String(text) if design.check_language().map(|()| true)? => Mapper::Function {
                text: text.clone(),
                modules: Arc::clone(modules),
            },
            map => {
                let directions = map["fields"].as_object().filter(|_| design.is_mango());
                let filters = [&map["partial_filter_selector"], &map["selector"]];
                let is_filter =
                    |filter: &&Json| filter.as_object().is_some_and(|all| !all.is_empty());
                Mapper::Fields(Fields {
                    directions: directions
                        .cloned()
                        .ok_or_else(|| Error::not_found("missing_named_view"))?,
                    filter: filters.into_iter().find(is_filter).cloned(),
                })
            }
        };
        Ok(Definition {
            design: Some(design.id.clone()),
            name: name.into(),
            mapper,
            reduce: view["reduce"].as_str().map(|text| text.trim().to_owned()),
            collation: if view["options"]["collation"] == "raw" {
                Collation::Raw
            } else {
                Collation::Unicode
            },
            includes_designs: options["include_design"] == true,
            has_local_seq: options["local_seq"] == true,
        })
    }

    /// The index of a field that the collection declares.
    pub(crate) fn declared(path: &Path) -> Definition {
        Definition {
            design: None,
            name: path.to_string(),
            mapper: Mapper::Fields(Fields {
                directions: Map::from_iter([(path.to_string(), "asc".into())]),
                filter: None,
            }),
            reduce: None,
            collation: Collation::Unicode,
            includes_designs: false,
            has_local_seq: false,
        }
    }

    /// Estimates its memory.
    pub(crate) fn bytes(&self) -> usize {
        let mapper_bytes = match &self.mapper {
            Mapper::Function { text, modules } => text.len() + modules.len(),
            Mapper::Fields(Fields { directions, filter }) => {
                let text = serde_json::to_vec(&(directions, filter)).unwrap_or_default();
                depth::tree_bytes(&text)
            }
        };
        mapper_bytes + self.name.len() + self.reduce.as_ref().map_or(0, String::len)
    }

    /// The rows of each document, and the memory to store them. One that makes the function fail has none.
    pub(crate) async fn rows(
        &self,
        database: &Database,
        documents: Vec<Mapped>,
    ) -> Result<(Vec<Vec<Row>>, Reservation)> {
        let (ids, texts): (Vec<_>, Vec<_>) =
            documents.into_iter().map(|one| (one.id, one.json)).unzip();
        let (collation, data) = (self.collation, &database.data);
        let is_plain = !self.has_local_seq;
        match &self.mapper {
            Mapper::Function { text, modules } => {
                let source = design::source(Role::Map, text, modules, &[]);
                let emitted = design::run(database, &source, texts).await?;
                let (mut row_bytes, mut tree_bytes) = (0, 0_usize);
                data.work().run_here(|| {
                    for (id, emitted) in ids.iter().zip(&emitted) {
                        let [rows, tree] =
                            emitted_bytes(id, emitted.as_deref().unwrap_or_default());
                        (row_bytes, tree_bytes) = (row_bytes + rows, tree_bytes.max(tree));
                    }
                });
                let held = memory::hold(data, row_bytes)?;
                let convert = move || {
                    let rows = ids.iter().zip(emitted).map(|(id, emitted)| {
                        let emitted = emitted.inspect_err(
                            |why| tracing::debug!(?id, %why, "view skipped a document"),
                        );
                        emitted_rows(collation, id, &emitted.ok()?)
                    });
                    rows.map(Option::unwrap_or_default).collect::<Vec<_>>()
                };
                let rows = memory::compute(data, tree_bytes, || data.work().run_here(convert));
                Ok((rows.await?, held))
            }
            Mapper::Fields(fields) => {
                let (paths, filter) = (
                    fields.paths()?,
                    fields.filter.as_ref().map(parse_selector).transpose()?,
                );
                let mut named = filter.as_ref().map(Selector::paths).unwrap_or_default();
                named.extend(&paths);
                let text_bytes: usize = texts.iter().map(String::len).sum();
                let text_memory: Reservation =
                    memory::hold(data, Projection::TEXT_COPIES * text_bytes)?;
                let projection = Projection::of(&database.data, texts, named).await?;
                let mut ids = ids.into_iter();
                let mut key_memory =
                    Growing::new(data, text_memory.bytes() + projection.reserved_bytes());
                let mut failure: Option<Error> = None;
                let rows = projection.map(&database.data, |text, document| {
                    let (id, document) = (ids.next()?, document.filter(|_| failure.is_none())?);
                    filter
                        .iter()
                        .all(|filter| filter.matches(&document))
                        .then_some(())?;
                    let values: Vec<&Json> = paths
                        .iter()
                        .map(|path| path.value(&document))
                        .collect::<Option<_>>()?;
                    let (place, key) = array_key(collation, &values, &mut key_memory)
                        .map_err(|error| failure = Some(error))
                        .ok()?;
                    Some(Row {
                        place: Row::place_after(place, &id, 0),
                        id,
                        key,
                        value: match text.len() <= KEPT_BYTES_MAX
                            && document.get("_conflicts").is_none()
                            && is_plain
                        {
                            true => text,
                            false => Json::Null.to_string(),
                        },
                    })
                });
                if let Some(error) = failure {
                    return Err(error);
                }
                drop((text_memory, key_memory));
                let bytes: usize = rows.iter().flatten().map(Row::bytes).sum();
                let held = memory::hold(data, WRITE_COPIES * bytes)?;
                Ok((rows.into_iter().map(Vec::from_iter).collect(), held))
            }
        }
    }
}

impl Fields {
    pub(crate) fn paths(&self) -> Result<Vec<Path>> {
        self.directions
            .keys()
            .map(|name| Path::parse(name).map_err(Into::into))
            .collect()
    }
}

/// The sort key and the JSON of an array. Fields can overlap, so these can be much larger than their document.
fn array_key(
    collation: Collation,
    values: &[&Json],
    held: &mut Growing,
) -> Result<(Vec<u8>, String)> {
    let (mut place, mut text) = (collation.prefix([]), String::from("["));
    for (n, value) in values.iter().enumerate() {
        let before = place.len() + text.len();
        collation.write(value, &mut place);
        text.push_str(if n == 0 { "" } else { "," });
        text.push_str(&value.to_string());
        held.add_to_buffer(place.len() + text.len() - before)?;
    }
    place.push(END);
    text.push(']');
    Ok((place, text))
}

/// Estimates the memory of [`emitted_rows`]: of the rows until they are stored, and of the largest JSON tree.
fn emitted_bytes(id: &str, emitted: &str) -> [usize; 2] {
    let pairs: Vec<[&RawValue; 2]> = serde_json::from_str(emitted).unwrap_or_default();
    // The value of an only row is never parsed.
    let parsed = pairs.iter().flat_map(|pair| pair.iter().take(pairs.len()));
    let tree_bytes = parsed
        .map(|raw| depth::tree_bytes(raw.get().as_bytes()))
        .max();
    let text_bytes = emitted.len() + pairs.len() * 2 * id.len();
    [
        WRITE_COPIES * text_bytes + pairs.len() * size_of::<Row>(),
        tree_bytes.unwrap_or(0),
    ]
}

/// Rows of one key are in the order of their values.
fn emitted_rows(collation: Collation, id: &str, emitted: &str) -> Option<Vec<Row>> {
    let parsed = |raw: &RawValue| lenient::parse(raw.get().as_bytes());
    let mut pairs: Vec<[&RawValue; 2]> = serde_json::from_str(emitted).ok()?;
    if pairs.len() > 1 {
        pairs.sort_by_cached_key(|[key, value]| {
            [key, value].map(|raw| parsed(raw).map(|json| Collation::Raw.bytes(&json)))
        });
    }
    let row = |(number, [key, value]): (u32, [&RawValue; 2])| {
        Some(Row {
            place: Row::place(collation, &parsed(key)?, id, number),
            id: id.into(),
            key: key.get().into(),
            value: value.get().into(),
        })
    };
    (0..).zip(pairs).map(row).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_estimate_covers_the_id_in_every_row() {
        let (id, emitted) = ("i".repeat(7000), format!("{:?}", vec![[0, 0]; 100]));
        let rows = emitted_rows(Collation::Unicode, &id, &emitted).unwrap();
        assert!(emitted_bytes(&id, &emitted)[0] > rows.iter().map(Row::bytes).sum::<usize>());
    }
}
