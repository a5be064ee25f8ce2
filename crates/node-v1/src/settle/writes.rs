//! What an answer writes, for each kind of row.

use atoll_api::http::{Reason, VALUE_BYTES_MAX};
use atoll_api::merge::Json;
use atoll_core::constraint::Constraint;
use atoll_core::content::Class;
use atoll_core::intent::{Action, Intent, Precondition};
use atoll_core::permission::Verb;
use atoll_core::resolver::ResolvedConflict;
use atoll_core::revisions::{Answer, Body, Change, Edit, Edits, keys};
use atoll_core::state::{LedgerRow, SlotName};
use atoll_core::types::mixed::inspect::{self, Assignment};
use atoll_core::types::mixed::{self, Kind, names};
use atoll_core::{CollectionName, Content, DataType, Dot, Path, Value, depth};
use atoll_node_data::memory::Pool;
use atoll_node_data::{Database, Row, Write, lens};
use atoll_node_http::{Refused, path};
use atoll_store::revisions::conflicts::Branches;
use atoll_store::violations::Violation;

use super::CHANGED;
use super::question::{Contest, Scope, Standing, body_of, read_key, unchanged};
use super::target::{KeyState, Target, member_mut, members};
use crate::V1;
use crate::query::invalid;

pub(super) enum Choice {
    /// By its region, dot, revision or key.
    Version(String),
    Latest,
    Merge,
    Value(Value),
    /// A value whose special members, such as `_attachments`, apply if the conflict is between revisions.
    Document(Value),
    Delete,
}

/// A choice, for one place.
pub(super) enum Chosen {
    Version(usize),
    Value(Value),
    Nothing,
}

pub(super) enum Plan {
    /// One write for each key: the keys may have different homes.
    Keys(Vec<Intent>),
    Redis(mixed::Batch),
    Revisions {
        database: Database,
        id: String,
        /// Of [`Choice::Document`]. The CouchDB protocol validates and writes it, before `edits`.
        document: Option<Box<Edit>>,
        edits: Vec<Edit>,
    },
}

pub(super) async fn plan(http: &V1, standing: &Standing, choice: &Choice) -> Result<Plan, Refused> {
    let chosen = choose(standing, choice)?;
    let mut intents = match (&standing.row, &standing.contest) {
        (Row::Branches(branches), _) => return of_branches(http, branches, choice, chosen).await,
        (Row::Broken(violation), _) => of_constraint(http, violation, chosen).await?,
        (Row::Versions(versions), Some(contest)) => {
            let row = &versions.conflict.row;
            match &contest.slot.target {
                Target::Key(key) => http.data().work().run_sized(contest.slot.bytes(), || {
                    of_versions(http, standing, row, contest, key, chosen)
                })?,
                Target::Redis(kind, seen) => {
                    let assignment = of_element(&row.at, *kind, contest, chosen)?;
                    let batch = http
                        .data()
                        .plan_assignment(row.at.at(Path::root()), seen, &assignment)
                        .await?;
                    return Ok(Plan::Redis(batch));
                }
            }
        }
        (Row::Versions(_) | Row::Dropped(..) | Row::Resolved(_), _) => {
            return Err(invalid(CHANGED));
        }
    };
    for intent in &mut intents {
        http.data()
            .check_right(Verb::Write, &intent.collection, intent.key.as_str())?;
        check_parsable(http, intent.action.payload())?;
        intent.action.check(
            lens(&http.node().catalog(), &intent.collection)?
                .spec
                .data_type,
        )?;
        intent.expiry.take_if(|_| intent.action == Action::Delete);
    }
    Ok(Plan::Keys(intents))
}

/// A stored Document can exceed the size of any value that a client may send. Like the versions of a merge, its tree may take a
/// quarter of the memory for large requests.
fn check_parsable(http: &V1, json: &[u8]) -> Result<(), Refused> {
    if json.len() > VALUE_BYTES_MAX {
        let tree_bytes: usize = http.data().work().run_here(|| depth::tree_bytes(json));
        http.data().memory().check(Pool::Requests, 4 * tree_bytes)?;
    }
    Ok(())
}

pub(super) fn choose(standing: &Standing, choice: &Choice) -> Result<Chosen, Refused> {
    let versions = &standing.shown.versions;
    match choice {
        Choice::Delete => Ok(Chosen::Nothing),
        Choice::Value(value) | Choice::Document(value) => Ok(Chosen::Value(value.clone())),
        Choice::Latest => standing
            .by_time()
            .pop()
            .map(Chosen::Version)
            .ok_or_else(|| invalid(CHANGED)),
        Choice::Merge => match standing
            .merged()
            .and_then(|merged| Some((merged.value?, merged.both_changed)))
        {
            Some((value, both)) if both.is_empty() => {
                Ok(Chosen::Value(Value::json(value.to_string())))
            }
            Some(_) if standing.shown.base.is_none() => Err(invalid(
                "cannot merge: the versions have no known base version",
            )),
            Some((_, both)) => Err(invalid(format!(
                "both sides have changed {:?}",
                Vec::from_iter(both.iter().take(5))
            ))),
            None => Err(invalid("these versions cannot be merged")),
        },
        Choice::Version(name) => {
            let is_named = |at: &usize| {
                let is_revision = matches!(&standing.row, Row::Branches(row) if row.leaves[*at].0.rev.to_string() == *name);
                is_revision
                    || [
                        Some(&versions[*at].region),
                        Some(&versions[*at].dot),
                        versions[*at].key.as_ref(),
                    ]
                    .contains(&Some(name))
            };
            match Vec::from_iter((0..versions.len()).filter(is_named))[..] {
                [at] => Ok(Chosen::Version(at)),
                [] => Err(invalid(format!(
                    "the conflict has no version from {name:.100}"
                ))),
                _ => Err(invalid(format!(
                    "the conflict has several versions from {name:.100}"
                ))),
            }
        }
    }
}

pub(super) fn json_of(value: &Value) -> Result<Json, Refused> {
    let text = str::from_utf8(&value.data)
        .ok()
        .filter(|_| value.media.is_none());
    text.and_then(Json::parse)
        .ok_or_else(|| invalid("the value is not JSON"))
}

fn patch(field: &str, value: Json) -> Action {
    Action::Patch(value.at(field).to_string().into())
}

pub(super) fn null() -> Json {
    Json::Word("null".to_owned())
}

/// `None` for a delete.
fn value_of(contest: &Contest, chosen: Chosen) -> Result<Option<Value>, Refused> {
    Ok(match chosen {
        Chosen::Version(at) => match &contest.contents[at] {
            Some(Content::Value(value)) => Some(value.clone()),
            Some(Content::Object) => Some(Value::json("{}")),
            Some(Content::Tombstone) => None,
            None => return Err(invalid("the value of this version is no longer retained")),
        },
        Chosen::Value(value) => Some(value),
        Chosen::Nothing => None,
    })
}

fn of_element(
    at: &SlotName,
    kind: Kind,
    contest: &Contest,
    chosen: Chosen,
) -> Result<Assignment, Refused> {
    let is_stored = matches!(chosen, Chosen::Version(_));
    let split = |stored: &Value| inspect::split(&at.path, &stored.data);
    // A long name is stored only with a value.
    let name = contest
        .contents
        .iter()
        .flatten()
        .find_map(|content| match content {
            Content::Value(stored) => split(stored),
            Content::Object | Content::Tombstone => None,
        });
    let (name, _) =
        name.ok_or_else(|| invalid("all versions are deletes, so there is nothing to choose"))?;
    let value = match value_of(contest, chosen)? {
        None => None,
        Some(stored) if is_stored => Some(split(&stored).ok_or_else(|| invalid(CHANGED))?.1),
        Some(given) => Some(match json_of(&given)? {
            Json::Text(text) => names::bytes(&text),
            Json::Word(number) if number.parse::<f64>().is_ok() => number.into(),
            _ => return Err(invalid("a Redis value must be a JSON string or number")),
        }),
    };
    Ok(Assignment { kind, name, value })
}

/// Writes one part of a Document, and resolves no conflict of another field.
fn set_field(
    http: &V1,
    path: &Path,
    contest: &Contest,
    key: &KeyState,
    mut value: Json,
    is_new: bool,
) -> Result<Vec<Intent>, Refused> {
    let mut merge = None;
    // A merge patch cannot store `null`.
    if value == null() || (is_new && has_null(&value)) {
        // Unlike the operation `merge`, a PUT works at every feature level.
        let parse = |whole: &Value| check_parsable(http, &whole.data).and_then(|()| json_of(whole));
        if let Some(mut document) = key.replaceable.as_ref().map(parse).transpose()?
            && let Some(member) = member_mut(&mut document, path)
        {
            *member = value;
            return Ok(intents_for(
                key,
                [Action::Put(Value::json(document.to_string()))],
            ));
        }
        let operation = value.clone().at(&path.pointer()).at("/merge");
        merge = Some(Action::Ops(operation.to_string().into()));
    }
    omit_nulls(&mut value);
    if let Some(current) = contest.slot.current.as_ref().filter(|_| is_new) {
        remove_others(
            &mut value,
            str::from_utf8(&current.data).unwrap_or_default(),
        );
    }
    let first = (value != null()).then(|| patch(&path.pointer(), value));
    Ok(intents_for(key, first.into_iter().chain(merge)))
}

fn has_null(value: &Json) -> bool {
    *value == null() || matches!(value, Json::Object(members) if members.values().any(has_null))
}

/// Keeps a merge patch from removing the members that a version has stored as `null`.
fn omit_nulls(value: &mut Json) {
    if let Json::Object(members) = value {
        members.retain(|_, member| *member != null());
        members.values_mut().for_each(omit_nulls);
    }
}

/// Makes a merge patch remove the members of `current` that it does not have.
fn remove_others(wanted: &mut Json, current: &str) {
    if let Json::Object(wanted) = wanted {
        for (name, old) in members(current).unwrap_or_default() {
            remove_others(wanted.entry(name).or_insert_with(null), old.get());
        }
    }
}

/// Apply would reject this, too, but a preview has to know in advance.
fn check_removable(http: &V1, collection: &CollectionName, path: &Path) -> Result<(), Refused> {
    let catalog = http.node().catalog();
    let fields = &lens(&catalog, collection)?.spec.rules.fields;
    if fields
        .iter()
        .any(|field| field.is_required && field.path == *path)
    {
        return Err(invalid(
            "the field is required; give it another value, or delete the key",
        ));
    }
    Ok(())
}

fn of_versions(
    http: &V1,
    standing: &Standing,
    row: &LedgerRow,
    contest: &Contest,
    key: &KeyState,
    chosen: Chosen,
) -> Result<Vec<Intent>, Refused> {
    if key.waits_for_key && contest.scope == Scope::Current {
        return Err(invalid(
            "one side has deleted the whole key; resolve that conflict first",
        ));
    }
    let is_new = !matches!(chosen, Chosen::Version(_));
    // The loser of two exclusive creations is a whole Document, and replaces the winner.
    let is_whole = row.creates
        && row.classes == (Class::Object, Class::Object)
        && matches!(chosen, Chosen::Version(at) if standing.shown.versions[at].wins == Some(false));
    let value = value_of(contest, chosen)?;
    if value.is_none() && contest.slot.current.is_some() {
        check_removable(http, &row.at.collection, &row.at.path)?;
    }
    let data_type = lens(&http.node().catalog(), &row.at.collection)?
        .spec
        .data_type;
    let ops = |name: &str, argument: Json| Action::Ops(argument.at(name).to_string().into());
    let action = match (
        data_type,
        standing
            .shown
            .field
            .as_deref()
            .filter(|field| !field.is_empty()),
        value,
    ) {
        (_, None, None) => Action::Delete,
        // A version of a Document has the fields that its writer named, and no others.
        (DataType::Document, None, Some(value)) if !is_new && !is_whole => match &key.survivor {
            Some(document) => Action::Put(document.clone()),
            None => return set_field(http, &row.at.path, contest, key, json_of(&value)?, false),
        },
        (DataType::Register | DataType::Document, None, Some(value)) => Action::Put(value),
        (DataType::Document, Some(_), Some(value)) => {
            return set_field(http, &row.at.path, contest, key, json_of(&value)?, is_new);
        }
        (DataType::Document, Some(field), None) => patch(field, null()),
        (DataType::Map, Some(field), Some(value)) => ops("/put", json_of(&value)?.at(field)),
        (DataType::Map, Some(field), None) => ops(
            "/remove",
            Json::Array(vec![Json::Text(
                field[1..].replace("~1", "/").replace("~0", "~"),
            )]),
        ),
        _ => {
            return Err(invalid(format!(
                "this conflict in a {} cannot be resolved with a single value; write the intended content to the key",
                data_type.name()
            )));
        }
    };
    Ok(intents_for(key, [action]))
}

/// Only the first has the precondition, because it changes the key.
fn intents_for(key: &KeyState, actions: impl IntoIterator<Item = Action>) -> Vec<Intent> {
    let mut precondition = key.unchanged.precondition;
    Vec::from_iter(actions.into_iter().map(|action| Intent {
        action,
        precondition: precondition.take(),
        ..key.unchanged.clone()
    }))
}

async fn of_constraint(http: &V1, row: &Violation, chosen: Chosen) -> Result<Vec<Intent>, Refused> {
    let kept = match (row.constraint, chosen) {
        (Constraint::Unique, Chosen::Version(at)) => Some(at),
        (_, Chosen::Nothing) => None,
        (Constraint::Reference, Chosen::Value(value)) => {
            return Ok(vec![missing_target(http, row, value).await?]);
        }
        (Constraint::Unique, _) => {
            return Err(invalid(
                "choose the key that keeps the value with take, or delete the value from all keys",
            ));
        }
        (Constraint::Reference, _) => {
            return Err(invalid(
                "provide the missing Document as value, or delete the references",
            ));
        }
    };
    check_removable(http, &row.collection, &row.path)?;
    if row.holders.len() < row.count && kept.is_some() {
        return Err(invalid(format!(
            "{} keys have this value, more than the conflict record lists; change some of them first",
            row.count
        )));
    }
    let mut intents = Vec::new();
    for (_, (key, held)) in row
        .holders
        .iter()
        .enumerate()
        .filter(|(at, _)| Some(*at) != kept)
    {
        let dot = held.dot;
        let holding = read_key(http, &row.collection, key, move |found, key| {
            let holds = found
                .slots
                .iter()
                .any(|(_, slot)| slot.siblings.iter().any(|version| version.dot == dot));
            holds.then(|| unchanged(found, key))
        });
        let intent = holding.await?.ok_or_else(|| invalid(CHANGED))?;
        // A patch would make a new Document in its place.
        if intent.precondition == Some(Precondition::Absent) {
            return Err(invalid(format!(
                "{} is deleted; restore or purge it",
                key.as_str()
            )));
        }
        intents.push(Intent {
            action: patch(&row.path.pointer(), null()),
            ..intent
        });
    }
    Ok(intents)
}

async fn missing_target(http: &V1, row: &Violation, value: Value) -> Result<Intent, Refused> {
    let catalog = http.node().catalog();
    let index = catalog
        .indexes
        .iter()
        .find(|index| index.collection == row.collection && index.field.path == row.path);
    let target = index
        .and_then(|index| index.field.references.as_ref())
        .zip(row.value.json().as_str());
    let (collection, key) =
        target.ok_or_else(|| invalid("the field's value is not a key; delete the references"))?;
    let intent = read_key(
        http,
        collection,
        &path::key_in_body(key.to_owned())?,
        unchanged,
    )
    .await?;
    Ok(Intent {
        action: Action::Put(value),
        precondition: Some(Precondition::Absent),
        ..intent
    })
}

/// All leaves but one get a delete. A new value becomes the winner's child, with its attachments.
async fn of_branches(
    http: &V1,
    row: &Branches,
    choice: &Choice,
    chosen: Chosen,
) -> Result<Plan, Refused> {
    let (name, _) = keys::parse(&row.key).ok_or_else(|| invalid(CHANGED))?;
    let database = Database {
        data: http.data().clone(),
        collection: row.collection.clone(),
        name,
    };
    database.check(Verb::Write)?;
    let (winner, document) = row.leaves.first().ok_or_else(|| invalid(CHANGED))?;
    let named = serde_json::from_slice::<Named>(&document.data)
        .map_err(|_| invalid("the conflict record does not identify a document"))?;
    let nothing = || Body {
        json: "{}".into(),
        attachments: Vec::new(),
    };
    let delete = |(leaf, _): &(atoll_core::revisions::Stored, Value)| Edit {
        history: vec![leaf.rev.clone()],
        is_deleted: true,
        body: nothing(),
        ..Edit::default()
    };
    let mut edits = Vec::from_iter(row.leaves.iter().map(delete));
    match chosen {
        Chosen::Version(at) => drop(edits.remove(at)),
        Chosen::Nothing => {}
        Chosen::Value(value) => {
            let json @ Json::Object(_) = body_of(json_of(&value)?) else {
                return Err(invalid("the value of a document must be a JSON object"));
            };
            let (key, winner) = (row.key.clone(), winner.clone());
            let body = database
                .read(move |reader| Ok(reader.body(&key, &winner)?))
                .await?;
            edits[0].is_deleted = false;
            edits[0].body = Body {
                json: json.to_string().into(),
                ..body.ok_or_else(|| invalid(CHANGED))?
            };
        }
    }
    let document = if let Choice::Document(value) = choice {
        edits[0].body.json = value.data.clone();
        Some(Box::new(edits.remove(0)))
    } else {
        None
    };
    let plan = Plan::Revisions {
        database,
        id: named.id,
        document,
        edits,
    };
    if http
        .data()
        .check_is_above_validators("skip validation")
        .is_err()
    {
        plan.validate(http).await?;
    }
    Ok(plan)
}

#[derive(serde::Deserialize)]
struct Named {
    #[serde(rename = "_id")]
    id: String,
}

impl Plan {
    /// Runs `validate_doc_update` for the edits of a CouchDB document.
    pub(super) async fn validate(&self, http: &V1) -> Result<(), Refused> {
        if let Plan::Revisions {
            database,
            id,
            edits,
            ..
        } = self
        {
            (http.0.documents.validate)(database.clone(), id.clone(), edits.clone()).await?;
        }
        Ok(())
    }

    /// Returns the last entry that it wrote, if known. That entry carries the `record`.
    pub(super) async fn write(
        self,
        http: &V1,
        like: &Write,
        mut record: Option<ResolvedConflict>,
    ) -> Result<Option<Dot>, Refused> {
        let writes: Vec<Vec<Intent>> = match self {
            Plan::Redis(batch) => {
                let receipt = http.data().assign(&batch, like.clone()).await?;
                return Ok(receipt.written.entry.map(|(dot, _)| dot));
            }
            Plan::Keys(intents) => intents
                .chunk_by(|a, b| a.key == b.key)
                .map(<[Intent]>::to_vec)
                .collect(),
            // One by one, so that no leaf is deleted for a new value that was not accepted.
            Plan::Revisions {
                database,
                id,
                document,
                edits,
            } => {
                if let Some(edit) = document {
                    (http.0.documents.write)(database.clone(), id.clone(), *edit).await?;
                }
                let intent = |edit: Edit| {
                    let change = Change::Edits(Edits {
                        long_id: (id.len() > keys::SHORT_ID_BYTES).then(|| id.clone()),
                        edits: vec![edit],
                    });
                    vec![change.intent(database.collection.clone(), database.name.document(&id))]
                };
                edits.into_iter().map(intent).collect()
            }
        };
        let (count, mut last) = (writes.len(), None);
        for (at, intents) in writes.into_iter().enumerate() {
            let mut write = like.clone();
            write.request.intents = intents;
            if let Some(resolver) = &mut write.request.resolver {
                resolver.conflict = record.take_if(|_| at + 1 == count);
            }
            let written = Box::pin(http.data().write(write)).await.result?.written;
            last = written.entry.map(|(dot, _)| dot);
            let answers = written.output.into_answers();
            if !answers.iter().all(|one| matches!(one, Answer::Done(_))) {
                return Err(Refused::new(Reason::PreconditionFailed, CHANGED));
            }
        }
        Ok(last)
    }
}
