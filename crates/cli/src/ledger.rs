//! Resolving a conflict: an ordinary write whose context covers all siblings.

pub(crate) mod branches;

use atoll_api::http::{
    BatchAnswer, BatchItem, BatchItems, Conflict, ConflictDetail, ConflictVersion, ExpiresAfter,
    InspectedValue, KeyRef, Place, RawJson, ReadRequest, Reason, SettleRequest,
};
use atoll_api::manifest::DataType;
use atoll_client::{Client, Content, ReadOptions, WriteOptions};
use serde_json::{Value, json};

use crate::failure::Failure;
use crate::transfer::import::data_type_of;

const MENDING: &str = "for a unique constraint, change one of the keys or pass --keep KEY; for a foreign key, recreate the \
 target or change the documents that refer to it";

/// What shall stand.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Choice {
    /// The version of this region, or with this dot.
    Version(String),
    /// This value.
    Value(RawJson),
    /// Nothing.
    Delete,
}

/// What is written.
enum Outcome {
    Json(RawJson),
    Base64 {
        data: String,
        media_type: Option<String>,
    },
    Nothing,
}

/// Writes the choice, having seen everything that the region has of the key.
pub(crate) async fn resolve(
    client: &Client,
    id: &str,
    choice: &Choice,
    replaces: bool,
) -> Result<BatchAnswer, Failure> {
    let conflict = client.conflict(id).await?;
    if conflict.keys.is_some() {
        return Err(Failure::usage(format!(
            "cannot resolve conflict {id} by choosing a value: it is a constraint violation"
        ))
        .help(MENDING));
    }
    if let Some(detail) = inspect(client, id).await? {
        return resolve_on_server(client, detail, choice, replaces).await;
    }
    let data_type = data_type_of(client, &conflict.collection).await?;
    let options = ReadOptions {
        siblings: true,
        ..ReadOptions::default()
    };
    let read = client
        .get(&conflict.collection, &conflict.key, &options)
        .await?;
    // Once more, after the key: what was written in between has not been seen, and stays.
    let conflict = client.conflict(id).await?;
    // A server that does not know level 4 does not say what was replaced.
    let may_be_replaced = client
        .status()
        .await?
        .level
        .is_none_or(|level| level.next.unwrap_or(level.now) < 4);
    if conflict.resolved.is_some() && (conflict.replaced || may_be_replaced) && !replaces {
        return Err(Failure::new(format!(
            "conflict {id} is already resolved, and the current value of {} is {}",
            conflict.key,
            shown(&read.content)
        ))
        .help("add --replace to overwrite the current value"));
    }
    let mut operation = operation(&conflict, data_type, choice)?;
    operation.context = read.context;
    write(client, operation).await
}

/// `None` from a server before 0.4.0.
pub(crate) async fn inspect(client: &Client, id: &str) -> Result<Option<ConflictDetail>, Failure> {
    match client.inspect_conflict(id).await {
        Err(error) if error.reason() == Some(Reason::NotFound) => Ok(None),
        detail => Ok(Some(detail?)),
    }
}

pub(crate) fn excerpt(value: &InspectedValue) -> String {
    match &value.value {
        Some(json) => crate::wording::short(json.get(), 400),
        None if value.deleted => "nothing".to_owned(),
        None => "bytes".to_owned(),
    }
}

/// The server knows every data type, and records the result and the user.
async fn resolve_on_server(
    client: &Client,
    detail: ConflictDetail,
    choice: &Choice,
    replaces: bool,
) -> Result<BatchAnswer, Failure> {
    // Read after the tag, so the tag covers no write that this check has missed.
    let conflict = client.conflict(&detail.question.conflict.id).await?;
    let id = &conflict.id;
    if conflict.resolved.is_some() && conflict.replaced && !replaces {
        let current = detail.current.as_ref().map(excerpt).unwrap_or_default();
        let place = format!(
            "{}{}",
            conflict.key,
            conflict.field.as_deref().unwrap_or_default()
        );
        let message = format!(
            "conflict {id} is already resolved, and the current value of {place} is {current}"
        );
        return Err(Failure::new(message).help("add --replace to overwrite the current value"));
    }
    outcome(&conflict, choice)?;
    let mut asked = SettleRequest::default();
    match choice {
        Choice::Version(name) => {
            let named = conflict
                .versions
                .iter()
                .find(|one| one.region == *name || one.dot == *name);
            asked.take = named.map(|one| one.dot.clone());
        }
        Choice::Value(value) => asked.value = Some(value.clone()),
        Choice::Delete => asked.delete = true,
    }
    let tag = detail
        .replace_tag
        .ok_or_else(|| Failure::new(format!("conflict {id} has no versions to choose from")))?;
    settle_one(client, &conflict, tag, asked).await
}

/// Resolves a constraint violation or revision conflict on the server, which keeps a record. `kept` is the index of a version.
/// `None` from a server before 0.4.0.
async fn settle_with_record(
    client: &Client,
    conflict: &Conflict,
    kept: Option<usize>,
    value: Option<&RawJson>,
) -> Result<Option<BatchAnswer>, Failure> {
    let Some(detail) = inspect(client, &conflict.id).await? else {
        return Ok(None);
    };
    let is_unchanged = detail.question.conflict.versions == conflict.versions;
    let tag = detail
        .question
        .tag
        .filter(|_| is_unchanged)
        .ok_or_else(|| changed(&conflict.id))?;
    let mut asked = SettleRequest::default();
    asked.take = kept.and_then(|at| detail.actions.get(at)?.take.clone());
    (asked.value, asked.validate) = (value.cloned(), true);
    asked.delete = kept.is_none() && value.is_none();
    settle_one(client, conflict, tag, asked).await.map(Some)
}

fn changed(id: &str) -> Failure {
    Failure::new(format!("conflict {id} changed while it was being resolved"))
        .help("review the conflict with `atoll conflicts show`, then retry")
}

async fn settle_one(
    client: &Client,
    conflict: &Conflict,
    tag: String,
    mut asked: SettleRequest,
) -> Result<BatchAnswer, Failure> {
    let id = &conflict.id;
    asked.collection.clone_from(&conflict.collection);
    asked.places = Some(vec![Place {
        id: id.clone(),
        tag,
        ..Place::default()
    }]);
    let settled = client.settle(&asked).await?;
    if let Some(skipped) = settled.skipped.first() {
        return Err(Failure::new(format!(
            "cannot resolve conflict {id}: {}",
            skipped.reason
        )));
    }
    Ok(BatchAnswer {
        dot: settled.dot.unwrap_or_default(),
        session: settled.session.unwrap_or_default(),
        operations: 1,
        seen_by: None,
    })
}

/// Makes a write that leaves the key's expiry as it is.
async fn write(client: &Client, mut operation: BatchItem) -> Result<BatchAnswer, Failure> {
    let (collection, key) = (operation.collection.clone(), operation.key.clone());
    let collections = client.status().await?.collections;
    let declared = collections.iter().find(|one| one.name == collection);
    let declared = declared.and_then(|one| one.rules.as_ref());
    let has_default = declared.is_some_and(|rules| rules.definition.expires_after.is_some());
    let keys = vec![KeyRef { collection, key }];
    let read = client
        .read(&ReadRequest { keys }, &ReadOptions::default())
        .await?;
    if let Some(item) = read
        .items
        .first()
        .filter(|item| item.found && !operation.delete)
    {
        operation.expires_at = item.expires_at;
        let stays = has_default && item.expires_at.is_none();
        operation.expires_after = stays.then_some(ExpiresAfter::NEVER);
    }
    let operations = vec![operation];
    Ok(client
        .batch_items(&BatchItems { operations }, &WriteOptions::default())
        .await?)
}

fn write_of(conflict: &Conflict, key: &str) -> BatchItem {
    let mut operation = BatchItem::default();
    (operation.collection, operation.key) = (conflict.collection.clone(), key.to_owned());
    operation
}

/// Leaves a unique value to one key, and removes the field from all others.
pub(crate) async fn keep(client: &Client, id: &str, kept: &str) -> Result<BatchAnswer, Failure> {
    let mut conflict = client.conflict(id).await?;
    // A row lists a limited number of keys. Each round must reduce the total, and the last round leaves the record.
    loop {
        let answer = Box::pin(keep_among_listed(client, &conflict, kept)).await?;
        if conflict.keys == Some(conflict.versions.len()) {
            return Ok(answer);
        }
        conflict = match client.conflict(id).await {
            Ok(rest) if rest.keys < conflict.keys => rest,
            Ok(_) => return Err(changed(id)),
            Err(error) if error.reason() == Some(Reason::NotFound) => return Ok(answer),
            Err(error) => return Err(error.into()),
        };
    }
}

async fn keep_among_listed(
    client: &Client,
    conflict: &Conflict,
    kept: &str,
) -> Result<BatchAnswer, Failure> {
    let id = conflict.id.as_str();
    let keys: Vec<&str> = conflict
        .versions
        .iter()
        .filter_map(|version| version.key.as_deref())
        .collect();
    let Some(field) = conflict
        .field
        .as_deref()
        .filter(|_| conflict.kind == "unique")
    else {
        return Err(Failure::usage(format!(
            "cannot use --keep: conflict {id} is not a unique constraint violation"
        )));
    };
    if !keys.contains(&kept) {
        return Err(Failure::usage(format!(
            "cannot keep key {kept}: it does not have the duplicate value"
        ))
        .help(format!("choose one of these keys: {}", keys.join(", "))));
    }
    // The server resolves only a violation whose keys are all listed.
    let index = keys
        .iter()
        .position(|key| *key == kept)
        .filter(|_| conflict.keys == Some(keys.len()));
    let mut operations = Vec::new();
    for key in keys.into_iter().filter(|key| *key != kept) {
        // A patch would make a new document in the place of a soft-deleted one.
        let etag = client
            .get(&conflict.collection, key, &ReadOptions::default())
            .await?
            .etag;
        let etag = etag.ok_or_else(|| {
            Failure::new(format!(
                "cannot remove the duplicate value from {key}: the document is deleted"
            ))
            .help("restore or purge the document with `atoll op`")
        })?;
        let mut operation = write_of(conflict, key);
        operation.patch = Some(patch(field, &raw(&Value::Null)?)?);
        operation.if_match = Some(etag);
        operations.push(operation);
    }
    if index.is_some()
        && let Some(answer) = Box::pin(settle_with_record(client, conflict, index, None)).await?
    {
        return Ok(answer);
    }
    if client.conflict(id).await? != *conflict {
        return Err(changed(id));
    }
    // One by one: the keys may have different homes.
    let mut last = None;
    for operation in operations {
        last = Some(write(client, operation).await?);
    }
    last.ok_or_else(|| {
        Failure::new(format!(
            "cannot resolve conflict {id}: it lists no other key that you have permission to read"
        ))
    })
}

fn shown(content: &Content) -> String {
    let Content::Siblings(siblings) = content else {
        return "nothing".to_owned();
    };
    let values = siblings
        .iter()
        .filter(|one| !one.deleted)
        .map(|one| one.value.as_ref().map_or("bytes", RawJson::get));
    crate::wording::short(&values.collect::<Vec<_>>().join(" and "), 400)
}

fn operation(
    conflict: &Conflict,
    data_type: DataType,
    choice: &Choice,
) -> Result<BatchItem, Failure> {
    let mut operation = write_of(conflict, &conflict.key);
    let outcome = outcome(conflict, choice)?;
    let field = conflict.field.as_deref().filter(|field| !field.is_empty());
    match (data_type, field, outcome) {
        (_, None, Outcome::Nothing) => operation.delete = true,
        // A version of a Document has the fields that its writer named, and no others.
        (DataType::Document, None, Outcome::Json(value))
            if matches!(choice, Choice::Version(_)) =>
        {
            operation.patch = Some(value);
        }
        (DataType::Register | DataType::Document, None, Outcome::Json(value)) => {
            operation.put = Some(value);
        }
        (DataType::Register, None, Outcome::Base64 { data, media_type }) => {
            operation.put_base64 = Some(data);
            operation.media_type = media_type;
        }
        (DataType::Document, Some(field), Outcome::Json(value)) => {
            operation.patch = Some(patch(field, &value)?);
        }
        (DataType::Document, Some(field), Outcome::Nothing) => {
            operation.patch = Some(patch(field, &raw(&Value::Null)?)?);
        }
        (DataType::Map, Some(field), Outcome::Json(value)) => {
            let text = format!("{{\"put\":{}}}", patch(field, &value)?.get());
            operation.ops = Some(json_text(text)?);
        }
        (DataType::Map, Some(field), Outcome::Nothing) => {
            operation.ops = Some(raw(&json!({ "remove": segments(field) }))?);
        }
        (data_type, _, _) => {
            return Err(Failure::new(format!(
                "this conflict of a {} cannot be resolved by writing one value",
                data_type.name()
            ))
            .help("write the value that you want with put, patch or op"));
        }
    }
    Ok(operation)
}

fn outcome(conflict: &Conflict, choice: &Choice) -> Result<Outcome, Failure> {
    let wanted = match choice {
        Choice::Value(value) => return Ok(Outcome::Json(value.clone())),
        Choice::Delete => return Ok(Outcome::Nothing),
        Choice::Version(wanted) => wanted,
    };
    let mut versions = conflict.versions.iter();
    let chosen = versions.find(|version| version.region == *wanted || version.dot == *wanted);
    let Some(chosen) = chosen else {
        let known: Vec<_> = conflict
            .versions
            .iter()
            .map(|version| version.region.as_str())
            .collect();
        return Err(
            Failure::usage(format!("no version of this conflict is from {wanted}")).help(format!(
                "the available versions are from {}",
                known.join(" and ")
            )),
        );
    };
    match chosen {
        ConflictVersion { deleted: true, .. } => Ok(Outcome::Nothing),
        ConflictVersion {
            value: Some(value), ..
        } => Ok(Outcome::Json(value.clone())),
        ConflictVersion {
            value_base64: Some(data),
            media_type,
            ..
        } => Ok(Outcome::Base64 {
            data: data.clone(),
            media_type: media_type.clone(),
        }),
        _ => Err(
            Failure::new(format!("the value from {wanted} is no longer retained"))
                .help("specify a value with --value"),
        ),
    }
}

/// The segments of a JSON Pointer (RFC 6901).
fn segments(pointer: &str) -> Vec<String> {
    let segments = pointer.split('/').skip(1);
    segments
        .map(|segment| segment.replace("~1", "/").replace("~0", "~"))
        .collect()
}

/// `{"a": {"b": value}}` for `/a/b`, with the value's text as it is.
fn patch(pointer: &str, value: &RawJson) -> Result<RawJson, Failure> {
    let mut text = value.get().to_owned();
    for segment in segments(pointer).into_iter().rev() {
        let name = Value::String(segment);
        text = format!("{{{name}:{text}}}");
    }
    json_text(text)
}

fn raw(value: &Value) -> Result<RawJson, Failure> {
    RawJson::try_from(value).map_err(|error| Failure::new(error.to_string()))
}

fn json_text(text: String) -> Result<RawJson, Failure> {
    RawJson::from_string(text).map_err(|error| Failure::new(error.to_string()))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use serde_json::Map;

    use super::*;

    fn conflict(field: Option<&str>) -> Conflict {
        let version = |region: &str, rest: Map<String, Value>| {
            let mut version =
                json!({ "dot": format!("{region}:1"), "region": region, "time": "t" });
            version.as_object_mut().unwrap().extend(rest);
            version
        };
        let eu = json!({ "value": {"a": 1} }).as_object().unwrap().clone();
        let us = json!({ "deleted": true }).as_object().unwrap().clone();
        serde_json::from_value(json!({
            "id": "1", "kind": "update-delete", "collection": "c", "key": "k", "field": field,
            "versions": [version("eu", eu), version("us", us)],
            "policy": "LastWriterWins", "outcome": "update-kept", "detected": "t",
        }))
        .unwrap()
    }

    fn written(field: Option<&str>, data_type: DataType, choice: &Choice) -> String {
        let operation = operation(&conflict(field), data_type, choice).unwrap();
        serde_json::to_string(&operation).unwrap()
    }

    #[test]
    fn a_choice_becomes_the_write_of_its_type() {
        let eu = Choice::Version("eu".to_owned());
        let us = Choice::Version("us".to_owned());
        for (field, data_type, choice, expected) in [
            (None, DataType::Register, &eu, r#""put":{"a":1}"#),
            (None, DataType::Register, &us, r#""delete":true"#),
            (
                None,
                DataType::Document,
                &Choice::Delete,
                r#""delete":true"#,
            ),
            (None, DataType::Document, &eu, r#""patch":{"a":1}"#),
            (
                Some("/x/y~1z"),
                DataType::Document,
                &eu,
                r#""patch":{"x":{"y/z":{"a":1}}}"#,
            ),
            (Some("/x"), DataType::Document, &us, r#""patch":{"x":null}"#),
            (
                Some("/x"),
                DataType::Map,
                &eu,
                r#""ops":{"put":{"x":{"a":1}}}"#,
            ),
            (Some("/x"), DataType::Map, &us, r#""ops":{"remove":["x"]}"#),
        ] {
            let expected = format!(r#"{{"collection":"c","key":"k",{expected}}}"#);
            assert_eq!(written(field, data_type, choice), expected);
        }
    }

    #[test]
    fn a_region_without_a_version_is_named() {
        let choice = Choice::Version("ap".to_owned());
        let told = operation(&conflict(None), DataType::Register, &choice).unwrap_err();
        assert!(told.to_string().contains("ap"), "{told}");
    }
}
