//! `_find`: by a declared field or the id where the selector bounds one, otherwise by a scan of bounded length.

use axum::body::Body;
use axum::response::Response;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Value as Json, json};

use atoll_core::revisions::keys;
use atoll_core::scalar::Scalar;

use super::all_docs::{Listed, Walk};
use super::call::Call;
use super::error::Error;
use super::json::collate;
use super::selector::{self, Selector};
use super::shown::{Extras, PAGE};
use super::view::{DOCUMENTS_MAX, HELD_BYTES_MAX};
use super::{Result, out};
use atoll_node_data::Database;

const LIMIT: usize = 25;
/// Indexes sort longer strings by a hash.
const BOUND_BYTES_MAX: usize = 255;

type Path = Vec<String>;

struct Query {
    selector: Selector,
    sort: Vec<Path>,
    is_descending: bool,
    fields: Vec<Path>,
}

/// A document that matches.
struct Found {
    sorted_by: Json,
    place: Vec<u8>,
    json: Vec<u8>,
}

pub(super) async fn find(mut call: Call, body: Body) -> Result<Response> {
    call.take_params(body).await?;
    let Call {
        params, database, ..
    } = &call;
    let (sort, is_descending) = sort(&params.json::<Vec<Json>>("sort")?.unwrap_or_default())?;
    let fields = params
        .json::<Vec<String>>("fields")?
        .iter()
        .flatten()
        .map(|name| selector::path(name))
        .collect();
    let query = Query {
        selector: Selector::parse(&params.json("selector")?.unwrap_or_default())?,
        sort,
        is_descending,
        fields,
    };
    let (mut walk, is_sorted, is_indexed) = query.plan(&call);
    walk.extras = Some(Extras::of(params)?);
    let (mut skip, limit) = (
        params.number("skip")?.unwrap_or(0),
        params.number("limit")?.unwrap_or(LIMIT),
    );
    // A place in the index, or how many of the sorted documents were answered.
    let bookmark = params
        .json::<Option<String>>("bookmark")?
        .flatten()
        .filter(|text| text != "nil")
        .unwrap_or_default();
    let damaged = || {
        Error::new(
            400,
            "invalid_bookmark",
            "send the bookmark of the same query's last answer, or none",
        )
    };
    let mut bookmark = URL_SAFE_NO_PAD.decode(bookmark).map_err(|_| damaged())?;
    match &bookmark[..] {
        [] => {}
        place if is_sorted => walk.span.pass(place),
        count => skip = skip.saturating_add(serde_json::from_slice(count).map_err(|_| damaged())?),
    }
    let mut found = query
        .search(
            database,
            walk,
            if is_sorted {
                skip.saturating_add(limit)
            } else {
                usize::MAX
            },
        )
        .await?;
    if !is_sorted {
        found.sort_by(|a, b| {
            if is_descending {
                collate(&b.sorted_by, &a.sorted_by)
            } else {
                collate(&a.sorted_by, &b.sorted_by)
            }
        });
    }
    let mut documents = Vec::new();
    for (n, Found { place, json, .. }) in found.into_iter().enumerate().skip(skip).take(limit) {
        bookmark = if is_sorted {
            place
        } else {
            (n + 1).to_string().into()
        };
        documents.push(json);
    }
    let warning = if is_indexed {
        ""
    } else {
        r#","warning":"No matching index found; declare a field of the selector in the collection's `fields`.""#
    };
    let end = format!(
        "],\"bookmark\":\"{}\"{warning}}}\n",
        URL_SAFE_NO_PAD.encode(bookmark)
    );
    Ok(out::whole(
        200,
        out::JSON,
        [br#"{"docs":["#, &documents.join(&b',')[..], end.as_bytes()].concat(),
    ))
}

impl Query {
    /// The walk with the best bounds, whether it is in the order wanted, and whether its index is of any use.
    fn plan(&self, call: &Call) -> (Walk, bool, bool) {
        let plan = |(field, path): (Option<u8>, Path)| {
            let mut walk = Walk {
                field,
                ..Walk::default()
            };
            walk.span.is_descending = self.is_descending;
            let mut bounds = self.selector.bounds(&path);
            bounds.retain(|(value, is_lower)| {
                let place = match (value.as_str(), field) {
                    (Some(text), _) if text.len() > BOUND_BYTES_MAX => None,
                    (text, None) => text.map(|id| id.as_bytes().to_vec()),
                    (_, Some(_)) => {
                        Scalar::new((*value).clone()).map(|scalar| scalar.as_bytes().to_vec())
                    }
                };
                place
                    .map(|place| {
                        walk.span.narrow(
                            if *is_lower {
                                place
                            } else {
                                [&place[..], &[0xFF]].concat()
                            },
                            *is_lower,
                        );
                    })
                    .is_some()
            });
            let is_equality = bounds.windows(2).any(|pair| pair[0].0 == pair[1].0);
            // An index lacks documents without its field, so one that is of no use must lose against the ids.
            (
                (is_equality, bounds.len().min(2), self.sort == [path]),
                field.is_none(),
                walk,
            )
        };
        let indexes = (0..)
            .map(Some)
            .zip(declared(call))
            .chain([(None, vec!["_id".into()])]);
        let ((_, bounds, sorts), _, walk) = indexes
            .map(plan)
            .max_by_key(|plan| (plan.0, plan.1))
            .unwrap_or_default();
        (walk, sorts || self.sort.is_empty(), sorts || bounds > 0)
    }

    async fn search(
        &self,
        database: &Database,
        mut walk: Walk,
        wanted: usize,
    ) -> Result<Vec<Found>> {
        let (mut found, mut examined, mut bytes) = (Vec::new(), 0, 0);
        while !walk.is_over && found.len() < wanted {
            for Listed {
                place,
                document,
                shown,
            } in walk
                .next(database, if examined == 0 { wanted } else { PAGE })
                .await?
            {
                let Some(shown) = shown
                    .filter(|_| found.len() < wanted && !document.id().starts_with(keys::DESIGN))
                else {
                    continue;
                };
                found.extend(
                    self.take(place, shown.with_stubs())
                        .inspect(|_| bytes += shown.bytes()),
                );
                examined += 1;
                if examined > DOCUMENTS_MAX || bytes > HELD_BYTES_MAX {
                    return Err(Error::too_large(format!(
                        "a query looks at {DOCUMENTS_MAX} documents and holds {HELD_BYTES_MAX} bytes at most; bound a declared field, or lower `limit`"
                    )));
                }
            }
        }
        Ok(found)
    }

    /// As in CouchDB, a document must have the fields that are sorted by.
    fn take(&self, place: Vec<u8>, mut json: Vec<u8>) -> Option<Found> {
        let document: Json = serde_json::from_slice(&json)
            .ok()
            .filter(|document| self.selector.matches(Some(document)))?;
        let sorted_by = self
            .sort
            .iter()
            .map(|path| selector::field(&document, path).cloned())
            .collect::<Option<_>>()?;
        if !self.fields.is_empty() {
            let mut chosen = json!({});
            for (path, value) in self
                .fields
                .iter()
                .filter_map(|path| Some((path, selector::field(&document, path)?)))
            {
                if let Some(place) = path.iter().try_fold(&mut chosen, |object, name| {
                    Some(object.as_object_mut()?.entry(name).or_insert(json!({})))
                }) {
                    *place = value.clone();
                }
            }
            json = chosen.to_string().into();
        }
        Some(Found {
            sorted_by,
            place,
            json,
        })
    }
}

/// The fields, and whether they descend.
fn sort(terms: &[Json]) -> Result<(Vec<Path>, bool)> {
    let term = |term: &Json| match term.as_object().and_then(|members| members.iter().next()) {
        Some((name, direction)) => (direction == "asc" || direction == "desc")
            .then(|| (selector::path(name), direction == "desc")),
        None => Some((selector::path(term.as_str()?), false)),
    };
    let (paths, descend): (Vec<_>, Vec<_>) = terms
        .iter()
        .map(term)
        .collect::<Option<_>>()
        .ok_or_else(|| {
            Error::new(
                400,
                "invalid_sort_field",
                r#"write "field", or {"field": "desc"}"#,
            )
        })?;
    if descend.contains(&true) && descend.contains(&false) {
        return Err(Error::new(
            400,
            "unsupported_mixed_sort",
            "sort all fields in one direction",
        ));
    }
    Ok((paths, descend.contains(&true)))
}

fn declared(call: &Call) -> Vec<Path> {
    let catalog = call.http.data().catalog();
    let fields = catalog
        .collections
        .get(&call.database.collection)
        .into_iter()
        .flat_map(|spec| &spec.rules.fields);
    fields
        .map(|field| {
            field
                .path
                .segments()
                .into_iter()
                .flat_map(String::from_utf8)
                .collect()
        })
        .collect()
}

pub(super) fn indexes(call: &Call) -> Response {
    let index = |name: &str, kind, field: &str| json!({"ddoc": null, "name": name, "type": kind, "def": {"fields": [{field: "asc"}]}});
    let mut all = vec![index("_all_docs", "special", "_id")];
    all.extend(
        declared(call)
            .iter()
            .map(|path| path.join("."))
            .map(|name| index(&name, "json", &name)),
    );
    out::json(200, &json!({"total_rows": all.len(), "indexes": all}))
}

/// Indexes are declared in the manifest. Asking for one whose first field is declared succeeds.
pub(super) async fn create_index(mut call: Call, body: Body) -> Result<Response> {
    call.take_params(body).await?;
    let first = sort(std::slice::from_ref(
        &call.params.json::<Json>("index")?.unwrap_or_default()["fields"][0],
    ))?
    .0
    .concat();
    if !declared(&call).contains(&first) {
        return Err(Error::bad_request(format!(
            "add `fields: [{{path: /{:.200}}}]` to Collection {}; it then holds for all its databases",
            first.join("/"),
            call.database.collection
        )));
    }
    Ok(out::json(
        200,
        &json!({"result": "exists", "id": null, "name": first.join(".")}),
    ))
}
