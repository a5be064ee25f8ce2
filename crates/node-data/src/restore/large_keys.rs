//! Restores one key, in parts if it exceeds the limits of one write.
//!
//! Parts that fit one log entry are written atomically. Otherwise each write requires that no client has written the key since the previous one.
//! A leader can fail between those writes, so a key that looks like their result is never reported as kept.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use atoll_api::http::{BatchItem, RawJson, VALUE_BYTES_MAX};
use atoll_core::extent::ENTRY_BYTES_MAX;
use atoll_core::home::HomeBy;
use atoll_core::intent::{Action, Intent, PARTS_MAX, Rejection};
use atoll_core::view::{self, Lens};
use atoll_core::{Content, DataType, Key, Level, Value, VersionVector, types};
use atoll_store::engine::Read;
use atoll_store::query::{self, Slots};

use super::live_state;
use super::recheck::{self, Observed, Verdict};
use super::retry::Retry;
use super::reverting::Newer;
use super::writing_back::{self, KEY_BYTES, KeyWrite, Sent, TOGETHER_BYTES_MAX};
use crate::metered::Retains;
use crate::{Data, Write, split};
use atoll_node_region::backup::jobs::Failure;

/// Fields or elements per part. Long field names need the later sizes.
const PART_SLOTS: [usize; 3] = [8000, 500, 32];
/// How long a part may take to arrive from the key's home region.
const ARRIVAL_TIMEOUT: Duration = Duration::from_secs(600);
/// An upper bound for what a slot adds to a log entry, without its key, path and value.
const SLOT_BYTES: usize = 128;
const CHANGED_BY_CLIENT: &str = "a client changed it";
pub(super) const LOOKS_INCOMPLETE: &str = "the key may be only partly restored; unless a client replaced it, restore it again with --mode AsOf";

/// Leaves the parts in `write`, so that a key that a constraint rejects can be retried together with others.
pub(super) async fn send(
    data: &Data,
    retry: &Retry,
    write: &mut KeyWrite,
) -> Result<Sent, Failure> {
    let bytes: usize = write.texts().map(<[u8]>::len).sum();
    let may_fit = bytes <= ENTRY_BYTES_MAX;
    if may_fit {
        let sent = writing_back::send_first(data, retry, write, write.intents.len()).await?;
        if !matches!(sent, Sent::Refused(Rejection::TooLarge(_))) {
            return Ok(sent);
        }
    }
    let catalog = data.node().catalog();
    let lens = crate::lens(&catalog, &write.collection)?;
    write.intents = data
        .work()
        .run_sized(bytes, || in_parts(&lens, &write.intents));
    let data_type = lens.spec.data_type;
    let is_valid = |intent: &Intent| intent.action.check(data_type).is_ok();
    // The current value must stay if a later part is certain to fail.
    let is_divisible = write.is_large
        && data
            .work()
            .run_sized(bytes, || write.intents.iter().all(is_valid));
    let count_min = if is_divisible {
        first_write_len(&write.intents)
    } else {
        write.intents.len()
    };
    let mut count = if may_fit {
        write.intents.len()
    } else {
        group_len(&write.intents).max(count_min)
    };
    loop {
        match writing_back::send_first(data, retry, write, count).await? {
            Sent::Refused(Rejection::TooLarge(_)) if count > count_min => {
                count = group_len(&write.intents[..count / 2]).max(count_min);
            }
            Sent::Done(session) => {
                let rest = Box::pin(send_rest(data, write, count, session)).await;
                return Ok(rest.unwrap_or_else(|failure| Sent::Incomplete(failure.detail)));
            }
            sent @ (Sent::Repeated | Sent::Refused(_) | Sent::Incomplete(_)) => {
                return Ok(sent);
            }
        }
    }
}

/// Whether an archived key may take several writes. JSON can take six bytes for each stored byte.
pub(super) fn is_large(key: &Key, slots: &Slots) -> bool {
    let mut bytes = 0_usize;
    for (path, slot) in slots {
        let values = slot
            .siblings
            .iter()
            .map(|version| version.content.value_bytes());
        bytes += SLOT_BYTES + key.as_bytes().len() + path.as_bytes().len() + values.sum::<usize>();
    }
    bytes > ENTRY_BYTES_MAX / 6
}

/// Whether no more of the archived versions remain than a restore's first part can leave unchanged.
pub(super) fn is_rewritten(data_type: DataType, archived: &Slots, live: &Slots) -> bool {
    let (mut count, mut bytes) = (0_usize, 0_usize);
    let live = data_type.current(live);
    // The fields of a deleted object stay in storage until they are swept.
    let mut leaf: Option<&[u8]> = None;
    for (path, slot) in &*live {
        if leaf.is_some_and(|prefix| path.as_bytes().starts_with(prefix)) {
            continue;
        }
        let is_object = slot
            .siblings
            .iter()
            .any(|version| version.content == Content::Object);
        if data_type == DataType::Document && !is_object {
            leaf = Some(path.as_bytes());
        }
        let Ok(index) = archived.binary_search_by(|(other, _)| other.cmp(path)) else {
            continue;
        };
        let earlier = &archived[index].1.siblings;
        for version in &slot.siblings {
            if version.content != Content::Tombstone
                && earlier.iter().any(|other| other.dot == version.dot)
            {
                count += 1;
                bytes += version.content.value_bytes();
            }
        }
    }
    count <= PARTS_MAX && bytes <= 4 * VALUE_BYTES_MAX
}

/// The fewest intents of the first write, which never only deletes.
fn first_write_len(intents: &[Intent]) -> usize {
    let last = intents.iter().position(|intent| !must_be_first(intent));
    last.map_or(intents.len(), |index| index + 1)
}

/// Only the first write is idempotent, so counters in a later one would add up if two regions restore them.
fn must_be_first(intent: &Intent) -> bool {
    matches!(intent.action, Action::Delete | Action::Check)
        || matches!(&intent.action, Action::Ops(text) if text.starts_with(br#"{"increment""#))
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
            return Ok(Sent::Incomplete(CHANGED_BY_CLIENT.to_owned()));
        };
        let count = group_len(&write.intents[done..]).min(count_max);
        let observed = Observed {
            fingerprint: seen,
            applied: Arc::new(session.clone()),
            needs_check: false,
        };
        let group = &write.intents[done..done + count];
        match Box::pin(send_group(data, write, group, observed)).await? {
            Sent::Done(later) => (done, session) = (done + count, later),
            Sent::Refused(Rejection::TooLarge(_)) if count > 1 => count_max = count / 2,
            Sent::Refused(why) => return Ok(Sent::Incomplete(why.to_string())),
            sent @ (Sent::Repeated | Sent::Incomplete(_)) => return Ok(sent),
        }
    }
    Ok(Sent::Done(session))
}

/// Writes some later parts, and retries if only maintenance has changed the key.
async fn send_group(
    data: &Data,
    write: &KeyWrite,
    group: &[Intent],
    mut observed: Observed,
) -> Result<Sent, Failure> {
    for attempts in 1..=recheck::ATTEMPTS_MAX {
        let mut intents = group.to_vec();
        observed.guard(&mut intents);
        let sent = writing_back::send(data, &Retry::default(), Write::of(intents)).await?;
        if !matches!(sent, Sent::Refused(Rejection::PreconditionFailed(_))) {
            return Ok(sent);
        }
        let verdict = recheck::one(data, &write.collection, &write.key, observed, attempts).await?;
        observed = match verdict {
            Verdict::Retry(again) => again,
            Verdict::ClientWrite => return Ok(Sent::Incomplete(CHANGED_BY_CLIENT.to_owned())),
            Verdict::GiveUp(why) => return Ok(Sent::Incomplete(why.to_owned())),
        };
    }
    Ok(Sent::Incomplete(recheck::EXHAUSTED.to_owned()))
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
    // Not metered: the key's page is still charged.
    let read = live_state::read(data, Retains::Response, move |live: &dyn Read, _| {
        let slots = query::slots(live, &last.collection, &last.key)?;
        let is_present = catalog
            .lens(&last.collection)
            .is_some_and(|lens| types::is_present(&lens, &slots));
        let is_intact = (is_present || last.action == Action::Delete) && !newer.is_in(&slots);
        Ok(is_intact.then(|| view::fingerprint(&slots)))
    });
    Box::pin(read).await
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
        all.sort_by_key(|intent| !must_be_first(intent));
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_write_has_content_and_every_counter() {
        let intent =
            |action: Action| Intent::new("c".parse().unwrap(), "k".parse().unwrap(), action);
        let ops = |text: &'static str| intent(Action::Ops(text.into()));
        for counters in [0, 40_000] {
            let mut intents = vec![intent(Action::Delete)];
            intents.resize(1 + counters, ops(r#"{"increment":{"n":1}}"#));
            assert_eq!(first_write_len(&intents), 1 + counters);
            intents.resize(9 + counters, ops(r#"{"put":{"a":1}}"#));
            assert_eq!(first_write_len(&intents), 2 + counters);
        }
    }
}
