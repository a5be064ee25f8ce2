//! `POST /v1/batch`: several changes that stand or fall together, as one entry.

use std::collections::HashMap;

use axum::extract::Request;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;

use atoll_api::http::{
    BatchFault, BatchItem, BatchItems, Change, REQUEST_BYTES_MAX, RawJson, Reason, VALUE_BYTES_MAX,
    media_type, oversized,
};
use atoll_core::DataType;
use atoll_core::Value;
use atoll_core::expiry::{self, Expiry};
use atoll_core::intent::{Action, Intent};
use atoll_core::permission::Verb;
use atoll_core::selector::WriteCondition;
use atoll_core::token::{self, TokenKind};
use atoll_core::{Key, Level};
use atoll_store::Catalog;

use super::head::Head;
use super::{Answer, V1, condition, write};
use atoll_node_data::memory::{Pool, Reservation};
use atoll_node_data::{self as data, Receipt};
use atoll_node_http::bounds::{BATCH_OPERATIONS_MAX, JSON_DEPTH_MAX};
use atoll_node_http::media::Media;
use atoll_node_http::problem::Refused;
use atoll_node_http::{body, json, path};

/// A value lies in an object, in a list, in an object.
const DEPTH_OF_VALUES: usize = 3;
/// The intents, the command and the Raft log each hold the values as text.
const TEXT_COPIES: usize = 3;

pub(crate) async fn batch(http: V1, request: Request) -> Answer {
    let (parts, body) = request.into_parts();
    let mut head = Head::read(http.node().identity().store, &parts.headers)?;
    super::query::none(&parts.uri)?;
    check_head(&head)?;
    let depth_max = JSON_DEPTH_MAX + DEPTH_OF_VALUES;
    let body = body::read_json(&http, &head.media, body, REQUEST_BYTES_MAX, depth_max).await?;
    let work = http.data().work();
    let BatchItems { mut operations } = work.run_sized(body.len(), || parse(&body))?;
    let body_bytes = body.len();
    let mut memory = body.into_share();
    check_count(operations.len())?;
    if let Some(held_bytes) = memory.as_ref().map(Reservation::bytes) {
        let catalog = http.node().catalog();
        let largest: usize = work.run_sized(body_bytes, || elements_bytes(&catalog, &operations));
        let bytes: usize = TEXT_COPIES * body_bytes + largest;
        if bytes > held_bytes {
            // A request must not wait for a pool while it holds a share of that pool.
            memory = Some(http.body_share(body_bytes)?);
            let admitted = http
                .data()
                .memory()
                .admit_replacing(Pool::Requests, bytes, memory);
            memory = Some(Box::pin(admitted).await?);
        }
    }
    head.held_bytes = memory.as_ref().map_or(0, Reservation::bytes);
    let chosen = choose_key(&http, &mut operations)?;
    head.generates_key = chosen.is_some();
    let intents = |catalog: &Catalog| {
        let made = operations.iter().enumerate().map(|(index, operation)| {
            intent(&http, &head, catalog, operation, body_bytes)
                .map_err(|refused| refused.operation(index))
        });
        work.run_sized(body_bytes, || {
            made.collect::<Result<Vec<Intent>, Refused>>()
        })
    };
    let mut intents: Vec<Intent> = http.data().prepare(intents).await?;
    drop(operations);
    check_contexts(&intents)?;
    if let Some(place) = chosen {
        intents[place].precondition = None;
        intents[..=place].rotate_right(1);
    }
    let count = intents.len();
    let answer = |committed: Receipt| {
        let key = committed.written.key.as_ref().map(Key::as_str);
        let key = key.map_or_else(String::new, |key| format!(r#","key":"{key}""#));
        let more = format!(r#","operations":{count}{key}"#);
        Ok(write::receipt(&http, &committed, &more))
    };
    let place = |mut refused: Refused| {
        refused.0.operation = match (refused.0.operation, chosen) {
            (None, _) if count == 1 && refused.0.reason() == Some(Reason::PreconditionFailed) => {
                Some(0)
            }
            (Some(0), Some(chosen)) => Some(chosen),
            (Some(moved), Some(chosen)) if moved <= chosen => Some(moved - 1),
            (operation, _) => operation,
        };
        refused
    };
    Ok(write::submit_and(&http, head, intents, |result| {
        result.map_err(place).and_then(answer)
    })
    .await)
}

/// Counts the operations of a long body first, because a short operation takes many times its size once it is parsed.
fn parse(text: &Bytes) -> Result<BatchItems, Refused> {
    #[derive(serde::Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Counted {
        operations: Vec<serde::de::IgnoredAny>,
    }
    if text.len() > body::UNCOUNTED_BYTES {
        check_count(json::shape::<Counted>(text)?.operations.len())?;
    }
    json::shape(text)
}

/// The memory to parse the largest value that is exempt from the size limit of values. Values are parsed one at a time.
fn elements_bytes(catalog: &Catalog, operations: &[BatchItem]) -> usize {
    let is_exempt = |operation: &&BatchItem| {
        let name = path::collection_name(&operation.collection).ok();
        let spec = name.and_then(|name| catalog.collections.get(&name));
        spec.is_some_and(|spec| spec.data_type.puts_many_values())
    };
    let values = operations
        .iter()
        .filter(is_exempt)
        .flat_map(|one| one.put.iter().chain(&one.patch));
    let sizes = values.map(|json| atoll_core::depth::elements_bytes(json.get().as_bytes()));
    sizes.max().unwrap_or(0)
}

/// Gives the one `create` without a key a UUID, and answers with its place. It is written first, as the store chooses the key
/// of a request's first intent.
fn choose_key(http: &V1, operations: &mut [BatchItem]) -> Result<Option<usize>, Refused> {
    let is_keyless =
        |(_, one): &(usize, &mut BatchItem)| one.create.is_some() && one.key.is_empty();
    let mut keyless = operations.iter_mut().enumerate().filter(is_keyless);
    let Some((place, first)) = keyless.next() else {
        return Ok(None);
    };
    if let Some((second, _)) = keyless.next() {
        let detail = "a batch can have only one generated key; specify a key for the other creates";
        return Err(Refused::new(Reason::InvalidValue, detail).operation(second));
    }
    (http.node()).check_level(Level::CHECKS, "generated keys in a batch")?;
    first.key = write::new_uuid(http);
    Ok(Some(place))
}

fn check_head(head: &Head) -> Result<(), Refused> {
    head.media.json_only()?;
    if head.if_match.is_some() || head.if_none_match.is_some() {
        let detail = "a batch does not accept conditional headers; remove the header, and set ifMatch or ifNoneMatch on each operation";
        return Err(Refused::new(Reason::InvalidHeader, detail));
    }
    Ok(())
}

fn check_count(operations: usize) -> Result<(), Refused> {
    match operations {
        0 => Err(Refused::new(
            Reason::InvalidValue,
            "the batch contains no operations",
        )),
        1..=BATCH_OPERATIONS_MAX => Ok(()),
        _ => {
            let detail = format!("a batch can contain at most {BATCH_OPERATIONS_MAX} operations");
            Err(Refused::new(Reason::TooLarge, detail).limit(BATCH_OPERATIONS_MAX))
        }
    }
}

/// What is done to one key becomes one operation, which has seen one thing.
fn check_contexts(intents: &[Intent]) -> Result<(), Refused> {
    if intents
        .windows(2)
        .all(|pair| pair[0].context == pair[1].context)
    {
        return Ok(());
    }
    let mut seen = HashMap::new();
    for (index, intent) in intents.iter().enumerate() {
        let context = intent.context.as_ref();
        let first = seen
            .entry((&intent.collection, &intent.key))
            .or_insert(context);
        if *first != context {
            let detail = "operations on one key must use the same context; use the context that was read before the batch";
            return Err(Refused::new(Reason::InvalidValue, detail).operation(index));
        }
    }
    Ok(())
}

fn intent(
    http: &V1,
    head: &Head,
    catalog: &Catalog,
    operation: &BatchItem,
    request_bytes: usize,
) -> Result<Intent, Refused> {
    let collection = path::collection_name(&operation.collection)?;
    http.data().check_concerned(Verb::Write, &collection)?;
    let spec = data::lens(catalog, &collection)?.spec;
    let action = action_of(operation, spec.data_type)?;
    let parsed = action.check(spec.data_type)?.if_short(request_bytes);
    let (if_match, if_none_match) = (
        operation.if_match.as_deref(),
        (operation.if_none_match.as_deref()).or(operation.create.as_ref().map(|_| "*")),
    );
    let precondition = condition::precondition(spec, if_match, if_none_match).map_err(in_body)?;
    let context = match &operation.context {
        Some(text) => {
            let store = http.node().identity().store;
            Some(token::read(TokenKind::Context, store, text)?)
        }
        None => head.context.clone(),
    };
    let expiry = expiry_of(http, operation, spec.data_type)?.or(head.expiry);
    if expiry.is_some() {
        expiry::check_type(spec.data_type)?;
    }
    Ok(Intent {
        parsed,
        is_derived: false,
        collection,
        key: path::key_in_body(operation.key.clone())?,
        action,
        precondition,
        condition: operation
            .condition
            .as_ref()
            .map(|json| WriteCondition::new(json.get(), spec))
            .transpose()?,
        context,
        expiry,
    })
}

fn expiry_of(
    http: &V1,
    operation: &BatchItem,
    data_type: DataType,
) -> Result<Option<Expiry>, Refused> {
    let invalid = |detail| Err(Refused::new(Reason::InvalidValue, detail));
    match (operation.expires_after, operation.expires_at) {
        (None, None) => Ok(None),
        _ if operation.delete => invalid("a delete cannot have an expiry"),
        _ if operation.check => invalid("a check cannot have an expiry"),
        (Some(_), Some(_)) => invalid("specify expiresAfter or expiresAt, not both"),
        (Some(after), None) => Ok(Some(after.into())),
        // Redis takes any time.
        (None, Some(at))
            if data_type.limits_expiry()
                && at.as_millis() > http.node().host().clock.wall_ms() + expiry::AFTER_MS_MAX =>
        {
            invalid("expiresAt is more than 100 years ahead")
        }
        (None, Some(at)) => Ok(Some(Expiry::At(at.as_millis()))),
    }
}

/// What is a header elsewhere is a field here.
fn in_body(refused: Refused) -> Refused {
    match refused.0.reason() {
        Some(Reason::InvalidHeader) => Refused::new(Reason::InvalidValue, refused.0.detail),
        _ => refused,
    }
}

fn action_of(operation: &BatchItem, data_type: DataType) -> Result<Action, Refused> {
    let invalid = |detail: &str| Err(Refused::new(Reason::InvalidValue, detail));
    let create = operation.create.as_ref();
    let later = [
        create.map(|json| action(Change::Put(json))).transpose()?,
        operation.check.then_some(Action::Check),
        operation.touch.then_some(Action::Touch),
    ];
    let mut later = later.into_iter().flatten();
    let has_condition = operation.if_match.is_some()
        || operation.if_none_match.is_some()
        || operation.condition.is_some();
    match (operation.change(), later.next(), later.count()) {
        _ if operation.check && !has_condition => {
            invalid("a check needs ifMatch or ifNoneMatch, or a selector in `if`")
        }
        _ if create.is_some() && operation.condition.is_some() => {
            invalid("a create cannot have `if`, which requires that the key exists")
        }
        // It is many values.
        (Ok(Change::Put(json)), None, _) if data_type.puts_many_values() => {
            Ok(Action::Put(Value::json(json.get().to_owned())))
        }
        (Ok(Change::Patch(json)), None, _) if data_type.puts_many_values() => {
            Ok(Action::Patch(Bytes::copy_from_slice(json.get().as_bytes())))
        }
        (Ok(change), None, _) => action(change),
        (Err(fault), None, _) => invalid(&fault.to_string()),
        (Err(BatchFault::NoChange), Some(_), 0) if operation.media_type.is_some() => {
            invalid(&BatchFault::MediaTypeUnused.to_string())
        }
        (Err(BatchFault::NoChange), Some(action), 0) => Ok(action),
        _ => invalid(
            "create, check and touch cannot be combined with another change; specify one change per operation",
        ),
    }
}

fn action(change: Change<'_>) -> Result<Action, Refused> {
    Ok(match change {
        Change::Put(json) => Action::Put(Value::json(text(json)?)),
        Change::PutBase64 { data, media_type } => Action::Put(bytes(data, media_type)?),
        Change::Patch(json) => Action::Patch(text(json)?),
        Change::Delete => Action::Delete,
        Change::Ops(json) if is_oversized(json.get()) => {
            Action::Ops(Bytes::copy_from_slice(json.get().as_bytes()))
        }
        Change::Ops(json) => write::operations(text(json)?),
    })
}

/// Whether the operations need the higher size limit, ask for it, and stay within it.
fn is_oversized(operations: &str) -> bool {
    #[derive(serde::Deserialize)]
    struct Flag {
        oversized: bool,
    }
    operations.len() > VALUE_BYTES_MAX
        && oversized::fits(operations)
        && serde_json::from_str::<Flag>(operations).is_ok_and(|flag| flag.oversized)
}

fn text(json: &RawJson) -> Result<Bytes, Refused> {
    check_size(json.get().len())?;
    Ok(Bytes::copy_from_slice(json.get().as_bytes()))
}

fn bytes(data: &str, media: Option<&str>) -> Result<Value, Refused> {
    let data = STANDARD.decode(data).map_err(|error| {
        Refused::new(
            Reason::InvalidValue,
            format!("putBase64 is not standard base64: {error}"),
        )
    })?;
    check_size(data.len())?;
    let media = match media.map(Media::parse).transpose().map_err(in_body)? {
        None | Some(Media::Absent) => Some(media_type::BYTES.into()),
        Some(Media::Json) => return json::text(data.into(), JSON_DEPTH_MAX).map(Value::json),
        Some(Media::MergePatch) => Some(media_type::MERGE_PATCH.into()),
        Some(Media::Other(media)) => Some(media),
    };
    Ok(Value {
        media,
        data: data.into(),
    })
}

fn check_size(bytes: usize) -> Result<(), Refused> {
    if bytes > VALUE_BYTES_MAX {
        let detail = format!("the value is longer than {VALUE_BYTES_MAX} bytes");
        return Err(Refused::new(Reason::TooLarge, detail).limit(VALUE_BYTES_MAX));
    }
    Ok(())
}
