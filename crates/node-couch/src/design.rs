//! Design documents, and their functions. These run on the node that answers, never in apply.

use std::sync::Arc;

use serde_json::{Value as Json, json};

use atoll_core::lenient;
use atoll_core::revisions::{Rev, keys};
use atoll_functions::Failure;
use atoll_functions::design::{Outcome, Role, Source};
use atoll_store::revisions::{Document, Reader, Span};

use super::error::Error;
use super::{Result, builtin, memory, route};
use atoll_node_data::memory::Reservation;
use atoll_node_data::{Data, DataError, Database};
use atoll_node_http::depth;

/// The winner of a design document.
pub(super) struct Design {
    pub(super) id: String,
    pub(super) rev: Option<Rev>,
    /// With `_id`.
    pub(super) json: Json,
    _memory: Reservation,
}

impl Design {
    /// `total_bytes` sums up the design documents that the request holds together.
    pub(super) fn parse(
        data: &Data,
        id: &str,
        text: &[u8],
        total_bytes: &mut usize,
    ) -> Result<Design, DataError> {
        data.work().run_sized(text.len(), || {
            // The source of a function includes the text again.
            let bytes = depth::tree_bytes(text) + text.len();
            let held = memory::hold(data, bytes + memory::UNCOUNTED_BYTES.min(*total_bytes))?;
            *total_bytes += bytes;
            Ok(Design {
                id: id.into(),
                rev: None,
                json: lenient::parse(text).unwrap_or_default(),
                _memory: held,
            })
        })
    }

    pub(super) async fn read(database: &Database, id: &str) -> Result<Design> {
        let (key, data) = (database.name.document(id), database.data.clone());
        let read = database.read(move |reader| {
            Ok(match reader.document(key.clone())? {
                None => Err(Error::missing()),
                Some(document) if document.winner.is_deleted => Err(Error::not_found("deleted")),
                Some(document) => {
                    Design::of(&data, reader, &document, "", &mut 0)?.ok_or_else(Error::missing)
                }
            })
        });
        read.await?
    }

    /// The revision that [`Design::read`] would return, without loading its body.
    pub(super) async fn current_rev(database: &Database, id: &str) -> Result<Option<Rev>> {
        let key = database.name.document(id);
        let read = database.read(move |reader| {
            let winner = reader.document(key.clone())?.map(|one| one.winner);
            Ok(winner.filter(|one| !one.is_deleted).map(|one| one.rev))
        });
        Ok(read.await?)
    }

    /// Those that have a word somewhere, in order of their ids.
    pub(super) async fn all_with(database: &Database, word: &'static str) -> Result<Vec<Design>> {
        let data = database.data.clone();
        let read = database.read(move |reader| {
            let limit = if reader.totals.counts.designs == 0 {
                0
            } else {
                usize::MAX
            };
            let rows = reader.list(None, &Span::of_prefix(keys::DESIGN.as_bytes()), limit)?;
            let documents = rows.into_iter().filter_map(|row| row.1);
            let mut total_bytes = 0;
            let all = documents.filter_map(|document| {
                Design::of(&data, reader, &document, word, &mut total_bytes).transpose()
            });
            all.collect::<Result<Vec<Design>, DataError>>()
        });
        Ok(read.await?)
    }

    fn of(
        data: &Data,
        reader: &Reader<'_>,
        document: &Document,
        word: &str,
        total_bytes: &mut usize,
    ) -> Result<Option<Design>, DataError> {
        let body = reader.body(&document.key, &document.winner)?;
        let body = body.filter(|body| String::from_utf8_lossy(&body.json).contains(word));
        let Some(body) = body else {
            return Ok(None);
        };
        let mut design = Design::parse(data, document.id(), &body.json, total_bytes)?;
        let Some(members) = design.json.as_object_mut() else {
            return Ok(None);
        };
        members.insert("_id".into(), document.id().into());
        design.rev = Some(document.winner.rev.clone());
        Ok(Some(design))
    }

    /// The document of `design/name`, and the name.
    pub(super) async fn named<'a>(
        database: &Database,
        named: &'a str,
    ) -> Result<(Design, &'a str)> {
        let parts = named.split_once('/').filter(|(_, name)| !name.is_empty());
        let (design, name) = parts.ok_or_else(|| {
            Error::bad_request("expected `designname/filtername` or `designname/viewname`")
        })?;
        let design = Design::read(database, &format!("{}{design}", keys::DESIGN)).await?;
        Ok((design, name))
    }

    /// The function at a path of members. `last` are the arguments that end every call.
    pub(super) fn function(&self, role: Role, path: &[&str], last: &[Json]) -> Result<Arc<Source>> {
        self.check_language()?;
        let member = path.iter().try_fold(&self.json, |object, name| {
            object
                .get(name)
                .ok_or_else(|| Error::not_found(format!("missing json key: {name}")))
        })?;
        let text = member.as_str().ok_or_else(|| {
            Error::not_found(
                "the design document has no function at that path; define the function as a string of JavaScript",
            )
        })?;
        Ok(source(role, text, &self.json, last))
    }

    pub(super) fn language(&self) -> &str {
        self.json["language"].as_str().unwrap_or("javascript")
    }

    pub(super) fn is_mango(&self) -> bool {
        self.language() == "query"
    }

    pub(super) fn check_language(&self) -> Result<()> {
        let language = self.language();
        let is_known = language.eq_ignore_ascii_case("javascript");
        is_known
            .then_some(())
            .ok_or_else(|| route::absent(&format!("functions in {language:.40}; use JavaScript")))
    }

    /// Refuses one that a client writes if its views could not be used.
    pub(super) async fn check(&self, database: &Database) -> Result<()> {
        let invalid = |why: String| Error::new(400, "invalid_design_doc", why);
        for (name, kind) in [
            ("views", "object"),
            ("filters", "object"),
            ("options", "object"),
            ("shows", "object"),
            ("lists", "object"),
            ("updates", "object"),
            ("language", "string"),
            ("validate_doc_update", "string"),
        ] {
            if self
                .json
                .get(name)
                .is_some_and(|member| atoll_core::selector::type_of(member) != kind)
            {
                return Err(invalid(format!("`{name}` field must have {kind} type")));
            }
        }
        if self.json["options"]["partitioned"] == true {
            return Err(route::no_partitions());
        }
        let members = |name: &str| self.json[name].as_object().into_iter().flatten();
        if let Some((name, _)) =
            members("filters").find(|(_, one)| !one.is_string() && !one.is_object())
        {
            return Err(invalid(format!(
                "`filters.{name:.100}` field must have string or object type"
            )));
        }
        let mut functions = Vec::new();
        for (name, view) in
            members("views").filter(|(name, _)| *name != "lib" && self.check_language().is_ok())
        {
            let map = view["map"]
                .as_str()
                .ok_or_else(|| invalid(format!("View `{name:.100}` must contain map function")))?;
            functions.push((name, Role::Map, map));
            match view
                .get("reduce")
                .map(|reduce| reduce.as_str().map(str::trim).ok_or(reduce))
            {
                Some(Ok(text)) if !text.starts_with('_') => {
                    functions.push((name, Role::Reduce, text));
                }
                Some(Ok(text)) => builtin::Builtin::named(text).map(drop)?,
                Some(Err(_)) => {
                    return Err(invalid(format!(
                        "`views.{name:.100}.reduce` field must have string type"
                    )));
                }
                None => {}
            }
        }
        let mut whole: Option<String> = None;
        for (name, role, text) in functions {
            // Compiling needs the document only for a `require` outside the function, which throws without it.
            let alone = source(role, text, &"{}", &[]);
            let mut compiled = database.data.run_design(&alone, &[]).await;
            if matches!(compiled, Ok(Err(Failure::Thrown(_)))) {
                let design: &String = whole.get_or_insert_with(|| self.json.to_string());
                let complete = source(role, text, design, &[]);
                compiled = database.data.run_design(&complete, &[]).await;
            }
            match compiled {
                Ok(Err(Failure::Thrown(why))) => {
                    let reason = format!(
                        "Compilation of the {role} function in the '{name:.100}' view failed: {why}"
                    );
                    return Err(Error::new(400, "compilation_error", reason));
                }
                // A node that runs no functions still stores them.
                Ok(_) | Err(DataError::Write(_)) => {}
                Err(other) => return Err(other.into()),
            }
        }
        Ok(())
    }
}

/// Who asks. There are no users.
pub(super) fn user(database: &Database) -> Json {
    let user = super::session::user(&database.data);
    json!({"db": database.name.as_str(), "name": user["name"], "roles": user["roles"]})
}

pub(super) fn source(role: Role, text: &str, design: &impl ToString, last: &[Json]) -> Arc<Source> {
    Arc::new(Source {
        role,
        text: text.into(),
        design: design.to_string(),
        last: Json::from(last).to_string(),
    })
}

/// Calls a function once for each of `calls`. A failure among the outcomes is that call's own, and would come again.
pub(super) async fn run(
    database: &Database,
    source: &Arc<Source>,
    calls: Vec<String>,
) -> Result<Vec<Outcome>> {
    let mut outcomes = Vec::new();
    // The arguments are copied for the worker.
    let mut bytes = 2 * calls.iter().map(String::len).sum::<usize>();
    while outcomes.len() < calls.len() {
        let _memory = memory::hold(&database.data, bytes)?;
        let ran = database
            .data
            .run_design(source, &calls[outcomes.len()..])
            .await?;
        match ran {
            Err(Failure::Time) => return Err(DataError::FunctionsBusy.into()),
            Ok(more) => {
                if let Some(why) = more
                    .iter()
                    .filter_map(|one| one.as_ref().err())
                    .find(|why| may_be_its_own(source.role, why))
                {
                    Box::pin(check_own_fault(database, source, why)).await?;
                }
                bytes += more.iter().flatten().map(String::len).sum::<usize>();
                outcomes.extend(more);
            }
            Err(why) => {
                return Err(Error {
                    name: "compilation_error",
                    ..failed(source, &why)
                });
            }
        }
    }
    Ok(outcomes)
}

/// As in CouchDB, a map may throw whatever it likes. A `TypeError` is what a missing member gives.
fn may_be_its_own(role: Role, why: &Failure) -> bool {
    match (role, why) {
        (Role::Reduce | Role::Validate, _) | (Role::Map | Role::Emits, Failure::Thrown(_)) => false,
        (Role::Filter, Failure::Thrown(why)) => !why.starts_with("TypeError"),
        _ => true,
    }
}

/// What also fails for an empty document is no document's fault. A replication that went on would pass over all of them for good.
async fn check_own_fault(database: &Database, source: &Arc<Source>, why: &Failure) -> Result<()> {
    let empty = database
        .data
        .run_design(source, &[r#"{"_id":"a","_rev":"1-a"}"#.into()])
        .await?;
    let is_undefined = matches!(why, Failure::Thrown(why) if why.starts_with("ReferenceError"));
    if is_undefined || empty == Ok(vec![Err(why.clone())]) {
        return Err(failed(source, why));
    }
    Ok(())
}

pub(super) fn failed(source: &Source, why: &Failure) -> Error {
    let reason = format!(
        "the design document's {} function failed: {why}",
        source.role
    );
    Error::new(500, "function_error", reason)
}
