//! `_index`. As in CouchDB, an index is a view of a design document whose `language` is `query`.

use axum::body::Body;
use axum::response::Response;
use serde_json::{Value as Json, json};
use twox_hash::XxHash3_128;

use atoll_node_data::{Batch, Database};

use super::query::{Sort, check_keys, design_id, missing_key};
use super::{Path, parse_selector};
use crate::call::Call;
use crate::design::Design;
use crate::error::Error;
use crate::incoming::Incoming;
use crate::index::{Definition, Fields, Mapper};
use crate::memory::Growing;
use crate::{Result, out, route, server, write};

/// Of writing a design document that others write, too.
const ATTEMPTS: usize = 10;

pub(super) struct Listed {
    pub(super) definition: Definition,
    pub(super) paths: Vec<Path>,
    /// Its number, if the collection declares it.
    pub(super) field: Option<u8>,
}

impl Listed {
    fn of(definition: Definition, field: Option<u8>) -> Option<Listed> {
        let Mapper::Fields(fields) = &definition.mapper else {
            return None;
        };
        Some(Listed {
            paths: fields.paths().ok()?,
            definition,
            field,
        })
    }

    fn fields(&self) -> Option<&Fields> {
        match &self.definition.mapper {
            Mapper::Fields(fields) => Some(fields),
            Mapper::Function { .. } => None,
        }
    }

    pub(super) fn filter(&self) -> Option<&Json> {
        self.fields()?.filter.as_ref()
    }
}

/// Those of declared fields, then by design document and name.
pub(super) async fn all(call: &Call) -> Result<(Vec<Listed>, Growing)> {
    let mut held = Growing::new(&call.database.data, 0);
    let catalog = call.http.data().catalog();
    let declared = catalog
        .collections
        .get(&call.database.collection)
        .into_iter()
        .flat_map(|spec| &spec.rules.fields);
    let mut all = Vec::from_iter((0..).zip(declared).filter_map(|(number, field)| {
        let path = Path(
            field
                .path
                .segments()
                .into_iter()
                .flat_map(String::from_utf8)
                .collect(),
        );
        Listed::of(Definition::declared(&path), Some(number))
    }));
    for design in Design::all_with(&call.database, "query")
        .await?
        .iter()
        .filter(|design| design.is_mango())
    {
        let mut names = Vec::from_iter(
            design.json["views"]
                .as_object()
                .into_iter()
                .flat_map(|views| views.keys()),
        );
        names.sort();
        // Each index repeats the id of its design document: here, and twice in a listing.
        held.add(names.len() * 3 * design.id.len())?;
        let modules = Definition::modules(design);
        all.extend(names.into_iter().filter_map(|name| {
            Listed::of(Definition::with_modules(design, name, &modules).ok()?, None)
        }));
    }
    Ok((all, held))
}

/// `None` is the list of all documents.
pub(super) fn describe(index: Option<&Listed>) -> Json {
    let Some(index) = index else {
        return json!({"ddoc": null, "name": "_all_docs", "type": "special", "def": {"fields": [{"_id": "asc"}]}});
    };
    let directions = index
        .fields()
        .into_iter()
        .flat_map(|fields| &fields.directions);
    let mut def = json!({"fields": Json::from_iter(directions.map(|(name, direction)| json!({name: direction})))});
    if let Some(filter) = index.filter() {
        def["partial_filter_selector"] = filter.clone();
    }
    json!({"ddoc": index.definition.design, "name": index.definition.name, "type": "json", "partitioned": false, "def": def})
}

pub(crate) async fn list_indexes(call: Call) -> Result<Response> {
    let (skip, limit) = (
        call.params.number("skip")?.unwrap_or(0),
        call.params.number("limit")?.unwrap_or(usize::MAX),
    );
    let (all, _memory) = all(&call).await?;
    let page = [None]
        .into_iter()
        .chain(all.iter().map(Some))
        .skip(skip)
        .take(limit);
    Ok(out::json(
        200,
        &json!({"total_rows": all.len() + 1, "indexes": Json::from_iter(page.map(describe))}),
    ))
}

pub(crate) async fn create_index(call: Call, body: Body) -> Result<Response> {
    let given = call.members(body).await?;
    let index: Json = given.json("index")?.ok_or_else(|| missing_key("index"))?;
    check_keys(
        given.names(),
        &["index", "type", "name", "ddoc", "w", "partitioned"],
    )?;
    if given.text("partitioned") == Some("true") {
        return Err(route::no_partitions());
    }
    match given.text("type") {
        None | Some("json") => {}
        Some("text" | "nouveau") => {
            return Err(route::absent("full-text search; use $regex or a view"));
        }
        Some(other) => {
            return Err(Error::new(
                400,
                "invalid_index_type",
                format!("Invalid type for index: {other:.40}"),
            ));
        }
    }
    let view = view(&index)?;
    // The same in all regions, so that an index that two of them create is one revision.
    let hash = format!(
        "{:032x}",
        XxHash3_128::oneshot(view["map"].to_string().as_bytes())
    );
    let [design, name] =
        ["ddoc", "name"].map(|key| match given.json::<Option<String>>(key)?.flatten() {
            Some(name) if name.is_empty() || name == "_design/" => Err(Error::new(
                400,
                "invalid_empty_string",
                "Index name or ddoc cannot be empty string",
            )),
            name => Ok(name.unwrap_or_else(|| hash.clone())),
        });
    let (id, name) = (design_id(&design?), name?);
    let is_new = change(&call.database, &id, |views| {
        // As text, since the order of fields counts.
        let [old, new] = [&views[&name], &view].map(|one| one["map"].to_string());
        let is_new = old != new;
        views[&name] = view.clone();
        is_new
    });
    let result = if is_new.await? { "created" } else { "exists" };
    Ok(out::json(
        200,
        &json!({"result": result, "id": id, "name": name}),
    ))
}

fn view(index: &Json) -> Result<Json> {
    let sort = Sort::of(index.get("fields").ok_or_else(|| missing_key("fields"))?)?;
    let names = index
        .as_object()
        .into_iter()
        .flat_map(|members| members.keys());
    check_keys(
        names.map(String::as_str),
        &["fields", "partial_filter_selector", "selector"],
    )?;
    let filter = index
        .get("partial_filter_selector")
        .or(index.get("selector"));
    let filter = filter.map_or(Ok(json!({})), |filter| {
        parse_selector(filter).map(|filter| filter.to_json())
    })?;
    Ok(
        json!({"map": {"fields": sort.directions(), "partial_filter_selector": filter}, "reduce": "_count", "options": {"def": index}}),
    )
}

pub(crate) async fn delete_index(call: Call, design: String, name: String) -> Result<Response> {
    let remove = |views: &mut Json| {
        views
            .as_object_mut()
            .is_some_and(|views| views.shift_remove(&name).is_some())
    };
    if !change(&call.database, &design_id(&design), remove).await? {
        return Err(Error::missing());
    }
    Ok(out::json(200, &json!({"ok": true})))
}

/// `_index/_bulk_delete`.
pub(crate) async fn delete_designs(call: Call, body: Body) -> Result<Response> {
    let ids: Vec<String> = call
        .members(body)
        .await?
        .json("docids")?
        .ok_or_else(|| missing_key("docids"))?;
    let (mut success, mut fail) = (Vec::new(), Vec::new());
    for id in ids {
        let clear = |views: &mut Json| std::mem::replace(views, json!({})) != json!({});
        match change(&call.database, &design_id(&id), clear).await {
            Ok(true) => success.push(json!({"id": id, "ok": true})),
            Ok(false) => fail.push(json!({"id": id, "error": "not_found"})),
            Err(error) => fail.push(json!({"id": id, "error": error.name})),
        }
    }
    Ok(out::json(200, &json!({"success": success, "fail": fail})))
}

/// Writes a design document if `edit` says that it has changed its views. Without any, it is deleted.
async fn change(database: &Database, id: &str, edit: impl Fn(&mut Json) -> bool) -> Result<bool> {
    server::totals(database).await?;
    for _ in 0..ATTEMPTS {
        let mut design = match Design::read(database, id).await {
            Err(error) if error.name == "not_found" => {
                Design::parse(&database.data, id, br#"{"language":"query"}"#, &mut 0)?
            }
            read => read?,
        };
        if !design.is_mango() {
            let reason = format!(
                "design document {id:.100} contains functions; use another `ddoc` for the index"
            );
            return Err(Error::new(400, "invalid_ddoc_lang", reason));
        }
        if !design.json["views"].is_object() {
            design.json["views"] = json!({});
        }
        if !edit(&mut design.json["views"]) {
            return Ok(false);
        }
        let json = if design.json["views"] == json!({}) {
            json!({"_deleted": true})
        } else {
            design.json
        };
        let document = Incoming::parse(&json.to_string(), Some(design.id), design.rev, false)?;
        let mut held = Growing::new(&database.data, 0);
        match write::store(database, Batch::new(database), vec![document], &mut held)
            .await?
            .remove(0)
        {
            Err(error) if error.name == "conflict" => {}
            written => return written.map(|_| true),
        }
    }
    Err(Error::conflict())
}
