//! Restores one key, in parts if it exceeds the limits of one write.
//!
//! Parts that fit one log entry are written atomically. Otherwise each write requires that no client has written the key since the previous one.

use std::time::Duration;

use bytes::Bytes;

use atoll_api::http::{BatchItem, RawJson, Reason, VALUE_BYTES_MAX};
use atoll_core::extent::ENTRY_BYTES_MAX;
use atoll_core::home::HomeBy;
use atoll_core::intent::{Action, Intent, Precondition, Rejection};
use atoll_core::view::{self, Lens};
use atoll_core::{DataType, Level, Value, VersionVector, types};
use atoll_store::query;

use super::reverting::Newer;
use super::writing_back::{self, KEY_BYTES, KeyWrite, Sent, TOGETHER_BYTES_MAX};
use crate::{Data, Write, split};
use atoll_node_region::backup::jobs::Failure;

/// Fields or elements per part. Long field names need the later sizes.
const PART_SLOTS: [usize; 3] = [8000, 500, 32];
/// How long a part may take to arrive from the key's home region.
const ARRIVAL_TIMEOUT: Duration = Duration::from_secs(600);

/// Leaves the parts in `write`, so that a key that a constraint rejects can be retried together with others.
pub(super) async fn send(data: &Data, write: &mut KeyWrite) -> Result<Sent, Failure> {
    let bytes: usize = write.texts().map(<[u8]>::len).sum();
    let may_fit = bytes <= ENTRY_BYTES_MAX;
    if may_fit {
        let sent = writing_back::send_first(data, write, write.intents.len()).await?;
        if !matches!(sent, Sent::Refused(Rejection::TooLarge(_))) {
            return Ok(sent);
        }
    }
    let catalog = data.node().catalog();
    let lens = crate::lens(&catalog, &write.collection)?;
    write.intents = data
        .work()
        .run_sized(bytes, || in_parts(&lens, &write.intents));
    let mut count = if may_fit {
        write.intents.len()
    } else {
        group_len(&write.intents)
    };
    loop {
        match writing_back::send_first(data, write, count).await? {
            Sent::Refused(Rejection::TooLarge(_)) if count > 1 => {
                count = group_len(&write.intents[..count / 2]);
            }
            Sent::Done(session) => {
                let rest = Box::pin(send_rest(data, write, count, session)).await;
                return Ok(rest.unwrap_or_else(|failure| Sent::Incomplete(failure.detail)));
            }
            sent @ (Sent::Repeated | Sent::Refused(_) | Sent::Incomplete(_)) => return Ok(sent),
        }
    }
}

/// Continues after `done` intents, the last of which was written with `session`.
async fn send_rest(
    data: &Data,
    write: &KeyWrite,
    mut done: usize,
    mut session: VersionVector,
) -> Result<Sent, Failure> {
    let mut count_max = usize::MAX;
    while done < write.intents.len() {
        let Some(seen) = fingerprint_after(data, &write.intents[done - 1], &session).await? else {
            return Ok(Sent::Incomplete("a client changed it".to_owned()));
        };
        let count = group_len(&write.intents[done..]).min(count_max);
        let mut group = write.intents[done..done + count].to_vec();
        group[0].precondition = Some(Precondition::Matches(seen));
        match writing_back::send(data, Write::of(group)).await? {
            Sent::Done(later) => (done, session) = (done + count, later),
            Sent::Refused(Rejection::TooLarge(_)) if count > 1 => count_max = count / 2,
            Sent::Refused(why) => return Ok(Sent::Incomplete(why.to_string())),
            sent @ (Sent::Repeated | Sent::Incomplete(_)) => return Ok(sent),
        }
    }
    Ok(Sent::Done(session))
}

/// `None` if the key was written or deleted after `last`.
async fn fingerprint_after(
    data: &Data,
    last: &Intent,
    session: &VersionVector,
) -> Result<Option<u128>, Failure> {
    data.reach(session, ARRIVAL_TIMEOUT).await?;
    let (catalog, last) = (data.node().catalog(), last.clone());
    let newer = Newer {
        than: session.clone(),
        after_ms: u64::MAX,
    };
    let read = data.node().raft().read_aside(move |engine| {
        let slots = engine.snapshot(|live| query::slots(live, &last.collection, &last.key))?;
        let is_present = catalog
            .lens(&last.collection)
            .is_some_and(|lens| types::is_present(&lens, &slots));
        let is_intact = (is_present || last.action == Action::Delete) && !newer.is_in(&slots);
        Ok(is_intact.then(|| view::fingerprint(&slots)))
    });
    (read.await).map_err(|why| Failure::new(Reason::StorageFailed, why))
}

/// How many of the first intents to write at once.
fn group_len(intents: &[Intent]) -> usize {
    let mut bytes = 0_usize;
    let excess = intents.iter().position(|intent| {
        bytes += KEY_BYTES + intent.action.payload().len();
        bytes > TOGETHER_BYTES_MAX
    });
    excess.unwrap_or(intents.len()).max(1)
}

fn in_parts(lens: &Lens<'_>, intents: &[Intent]) -> Vec<Intent> {
    let mut all: Vec<Intent> = Vec::new();
    for intent in intents {
        let parts = PART_SLOTS
            .into_iter()
            .find_map(|slots_max| parts_of(lens, intent, slots_max));
        let actions = parts.unwrap_or_else(|| vec![intent.action.clone()]);
        all.extend(
            actions
                .into_iter()
                .enumerate()
                .map(|(place, action)| Intent {
                    precondition: intent.precondition.filter(|_| place == 0),
                    expiry: intent.expiry,
                    ..Intent::new(intent.collection.clone(), intent.key.clone(), action)
                }),
        );
    }
    if lens.spec.data_type == DataType::Map {
        // Counters follow the delete, because only the first write is idempotent.
        all.sort_by_key(|intent| {
            intent.action != Action::Delete
                && !intent.action.payload().starts_with(br#"{"increment""#)
        });
    }
    all
}

/// `None` if the intent needs no parts, or has no valid parts of this size.
fn parts_of(lens: &Lens<'_>, intent: &Intent, slots_max: usize) -> Option<Vec<Action>> {
    let (data_type, payload) = (lens.spec.data_type, intent.action.payload());
    let is_valid = |action: &Action| action.check(data_type).is_ok();
    let is_divisible = matches!(intent.action, Action::Put(_))
        || (matches!(data_type, DataType::Set | DataType::Map)
            && (payload.len() > VALUE_BYTES_MAX || !is_valid(&intent.action)));
    if !is_divisible {
        return None;
    }
    let json = RawJson::from_text(std::str::from_utf8(payload).ok()?).ok()?;
    let mut whole = BatchItem::default();
    (whole.key, whole.put) = (intent.key.as_str().to_owned(), Some(json));
    let parts = split::split(&whole, data_type.into(), &declared(lens), slots_max)?;
    let is_gated = |part: &BatchItem| split::needs_level_ten(part, data_type.into());
    if lens.level < Level::OVERSIZED_WRITES && parts.iter().any(is_gated) {
        return None;
    }
    let actions: Vec<Action> = parts.iter().map(action_of).collect();
    actions.iter().all(is_valid).then_some(actions)
}

/// The home field, the required fields and the other indexed fields, as JSON pointers.
fn declared(lens: &Lens<'_>) -> Vec<String> {
    let (rules, mut pointers) = (&lens.spec.rules, Vec::new());
    if let Some(homes) = &rules.homes
        && let HomeBy::Field(path) = &homes.by
    {
        pointers.push(path.pointer());
    }
    let mut fields: Vec<_> = rules.fields.iter().collect();
    fields.sort_by_key(|field| !field.is_required);
    pointers.extend(fields.iter().map(|field| field.path.pointer()));
    pointers
}

fn action_of(part: &BatchItem) -> Action {
    let bytes = |json: &RawJson| Bytes::copy_from_slice(json.get().as_bytes());
    match (&part.put, &part.patch, &part.ops) {
        (Some(json), _, _) => Action::Put(Value::json(bytes(json))),
        (None, Some(json), _) => Action::Patch(bytes(json)),
        (None, None, Some(json)) => Action::Ops(bytes(json)),
        (None, None, None) => Action::Delete,
    }
}
