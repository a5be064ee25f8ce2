//! The body of `_find` and `_explain`.

use std::collections::BTreeMap;

use axum::body::Body;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Map, Value as Json, json};

use atoll_core::revisions::keys;

use super::{Path, Selector, parse_selector};
use crate::call::Call;
use crate::error::Error;
use crate::memory::Growing;
use crate::params::Params;
use crate::shown::Extras;
use crate::{Result, route, view};

const LIMIT: usize = 25;
/// The bookmark before the first document.
pub(super) const NIL: &str = "nil";
const KEYS: [&str; 15] = [
    "selector",
    "use_index",
    "allow_fallback",
    "bookmark",
    "limit",
    "skip",
    "sort",
    "fields",
    "r",
    "conflicts",
    "stale",
    "update",
    "stable",
    "execution_stats",
    "partition",
];

pub(super) struct Query {
    pub(super) selector: Selector,
    pub(super) sort: Sort,
    /// Empty: all.
    pub(super) fields: Vec<Path>,
    /// Empty, or the id of a design document, and perhaps a name.
    pub(super) use_index: Vec<String>,
    pub(super) allows_fallback: bool,
    /// The place of the last document of the page before.
    pub(super) bookmark: Option<Vec<u8>>,
    pub(super) skip: usize,
    pub(super) limit: usize,
    pub(super) extras: Extras,
    pub(super) may_be_stale: bool,
    pub(super) tells_stats: bool,
}

#[derive(Default)]
pub(super) struct Sort {
    pub(super) paths: Vec<Path>,
    pub(super) is_descending: bool,
}

impl Query {
    pub(super) async fn read(call: &Call, body: Body) -> Result<Query> {
        let given = call.members(body).await?;
        check_keys(given.names(), &KEYS)?;
        let params = call.params.clone().and(given);
        if params
            .text("partition")
            .is_some_and(|name| !name.is_empty())
        {
            return Err(route::no_partitions());
        }
        let count = |name| {
            params.number(name).map_err(|error| Error {
                name: "invalid_non_neg_integer",
                ..error
            })
        };
        Ok(Query {
            selector: parse_selector(
                &params
                    .json("selector")?
                    .ok_or_else(|| missing_key("selector"))?,
            )?,
            sort: params
                .json("sort")?
                .map_or(Ok(Sort::default()), |terms| Sort::of(&terms))?,
            fields: fields(params.json("fields")?)?,
            use_index: use_index(params.json("use_index")?)?,
            allows_fallback: params.flag("allow_fallback", true)?,
            bookmark: bookmark(&params)?,
            skip: count("skip")?.unwrap_or(0),
            limit: count("limit")?.unwrap_or(LIMIT),
            extras: Extras::of(&params)?,
            may_be_stale: view::may_be_stale(&params)?,
            tells_stats: params.flag("execution_stats", false)?,
        })
    }

    /// The JSON of a document's `fields`. It can exceed the document, because `a.0` and `a.00` name the same element.
    pub(super) fn chosen(&self, document: &Json, held: &mut Growing) -> Result<String> {
        let fields = self
            .fields
            .iter()
            .filter_map(|path| Some((path.0.as_slice(), path.value(document)?)));
        let mut text = String::new();
        write_fields(&mut text, fields.collect(), held)?;
        Ok(text)
    }
}

/// The rest of a path, and the value at its end.
type Field<'a> = (&'a [String], &'a Json);

/// Members are in the order of their first mention. A field includes all those below it.
fn write_fields(out: &mut String, fields: Vec<Field<'_>>, held: &mut Growing) -> Result<()> {
    let mut members: Vec<(&str, Vec<Field<'_>>)> = Vec::new();
    let mut places: BTreeMap<&str, usize> = BTreeMap::new();
    for (path, value) in fields {
        let Some((name, below)) = path.split_first() else {
            let text = value.to_string();
            held.add_to_buffer(text.len())?;
            out.push_str(&text);
            return Ok(());
        };
        let place = *places.entry(name.as_str()).or_insert(members.len());
        if place == members.len() {
            members.push((name.as_str(), Vec::new()));
        }
        members[place].1.push((below, value));
    }
    out.push('{');
    for (n, (name, below)) in members.into_iter().enumerate() {
        let label = format!("{}{}:", if n == 0 { "" } else { "," }, Json::from(name));
        held.add_to_buffer(label.len())?;
        out.push_str(&label);
        write_fields(out, below, held)?;
    }
    out.push('}');
    Ok(())
}

impl Sort {
    pub(super) fn of(terms: &Json) -> Result<Sort> {
        let terms = terms.as_array().ok_or_else(|| {
            Error::new(
                400,
                "invalid_sort_json",
                "Sort must be an array of sort specs",
            )
        })?;
        let mut sort = Sort::default();
        for term in terms {
            let only = term
                .as_object()
                .filter(|members| members.len() == 1)
                .and_then(|members| members.iter().next());
            let (name, is_descending) = match (term, only) {
                (Json::String(name), _) => (name, false),
                (_, Some((name, direction))) if direction == "asc" || direction == "desc" => {
                    (name, direction == "desc")
                }
                _ => {
                    return Err(Error::new(
                        400,
                        "invalid_sort_field",
                        r#"Invalid sort field: use "field" or {"field": "desc"}"#,
                    ));
                }
            };
            if !sort.paths.is_empty() && sort.is_descending != is_descending {
                let reason = "Sorts currently only support a single direction for all fields.";
                return Err(Error::new(400, "unsupported_mixed_sort", reason));
            }
            sort.paths.push(Path::parse(name)?);
            sort.is_descending = is_descending;
        }
        Ok(sort)
    }

    /// Field → `asc` or `desc`.
    pub(super) fn directions(&self) -> Map<String, Json> {
        let direction = if self.is_descending { "desc" } else { "asc" };
        self.paths
            .iter()
            .map(|path| (path.to_string(), direction.into()))
            .collect()
    }
}

pub(super) fn check_keys<'a>(
    mut given: impl Iterator<Item = &'a str>,
    known: &[&str],
) -> Result<()> {
    match given.find(|name| !known.contains(name)) {
        Some(name) => Err(Error::new(
            400,
            "invalid_key",
            format!("Invalid key {name:.100} for this request."),
        )),
        None => Ok(()),
    }
}

pub(super) fn missing_key(name: &str) -> Error {
    Error::new(
        400,
        "missing_required_key",
        format!("Missing required key: {name}"),
    )
}

/// With or without `_design/`.
pub(super) fn design_id(name: &str) -> String {
    format!(
        "{}{}",
        keys::DESIGN,
        name.strip_prefix(keys::DESIGN).unwrap_or(name)
    )
}

fn fields(given: Option<Json>) -> Result<Vec<Path>> {
    let given = given
        .filter(|given| given != "all_fields")
        .unwrap_or(json!([]));
    let names: Vec<String> = serde_json::from_value(given)
        .map_err(|_| Error::new(400, "invalid_field", "Fields must be an array of strings"))?;
    names
        .iter()
        .map(|name| Path::parse(name).map_err(Error::from))
        .collect()
}

fn use_index(given: Option<Json>) -> Result<Vec<String>> {
    let names = match given {
        None | Some(Json::Null) => Some(Vec::new()),
        Some(Json::String(text)) => Some(
            text.trim_start_matches(keys::DESIGN)
                .splitn(2, '/')
                .map(str::to_owned)
                .collect(),
        ),
        Some(list) => serde_json::from_value(list).ok(),
    };
    let mut names = names.filter(|names| names.len() <= 2).ok_or_else(|| {
        Error::new(
            400,
            "invalid_index_name",
            r#"`use_index` must be "design" or ["design", "name"]"#,
        )
    })?;
    names
        .iter_mut()
        .take(1)
        .for_each(|name| *name = design_id(name));
    Ok(names)
}

fn bookmark(params: &Params) -> Result<Option<Vec<u8>>> {
    let damaged = || {
        Error::new(
            400,
            "invalid_bookmark",
            "invalid bookmark; send the bookmark from the previous response to the same query, or omit it",
        )
    };
    let text: Option<String> = params.json("bookmark").map_err(|_| damaged())?.flatten();
    let text = text.filter(|text| text != NIL && !text.is_empty());
    text.map(|text| URL_SAFE_NO_PAD.decode(text).map_err(|_| damaged()))
        .transpose()
}
