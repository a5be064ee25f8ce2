//! The current state of the slot that a conflict between versions is about.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde_json::value::RawValue;

use atoll_api::merge::Json;
use atoll_core::intent::Intent;
use atoll_core::state::SlotName;
use atoll_core::types::mixed::{Kind, inspect};
use atoll_core::view::{self, Answer, Lens};
use atoll_core::{Content, DataType, Key, Level, Path, UpdateDelete, Value, Version, types};
use atoll_node_data::Found;
use atoll_node_http::Refused;

use super::question::{read_key, unchanged};
use crate::V1;

/// A larger Document is not kept for a PUT, once the operation `merge` is available.
const REPLACEABLE_BYTES_MAX: usize = 128 << 10;

pub(super) struct SlotState {
    pub(super) versions: Vec<Version>,
    /// What readers get.
    pub(super) current: Option<Value>,
    /// The value of a Redis element, until the memory for its text in `current` is reserved.
    pub(super) redis_value: Option<Bytes>,
    /// The Document or object that contained the field is gone. Writing the field would create it again.
    pub(super) is_hidden: bool,
    /// Redis increments apply on top of the versions, and a resolution resets them.
    pub(super) has_increments: bool,
    pub(super) target: Target,
}

/// What a write needs to apply only to this state.
pub(super) enum Target {
    Key(Box<KeyState>),
    Redis(Kind, inspect::Page),
}

pub(super) struct KeyState {
    pub(super) unchanged: Intent,
    /// A write of a field would also decide that the key stays.
    pub(super) waits_for_key: bool,
    /// The whole Document around a field, unless it is large, or another field has an open conflict, which a PUT would resolve.
    pub(super) replaceable: Option<Value>,
    /// The Document that `DeleteWins` hides.
    pub(super) survivor: Option<Value>,
}

impl SlotState {
    /// The size of its values, which can include a whole Document.
    pub(super) fn bytes(&self) -> usize {
        let documents: [Option<&Value>; 2] = match &self.target {
            Target::Key(key) => [key.replaceable.as_ref(), key.survivor.as_ref()],
            Target::Redis(..) => [None, None],
        };
        let values = documents.into_iter().flatten().chain(&self.current);
        let versions = self.versions.iter().map(|one| one.content.value_bytes());
        let pending = self.redis_value.iter().map(Bytes::len);
        (values
            .map(|value| value.data.len())
            .chain(versions)
            .chain(pending))
        .sum()
    }
}

pub(super) async fn read(http: &V1, at: &SlotName) -> Result<SlotState, Refused> {
    let Some(kind) = Kind::of(&at.path) else {
        let path = at.path.clone();
        return read_key(http, &at.collection, &at.key, move |found, key| {
            of_key(found, key, &path)
        })
        .await;
    };
    // The tag is read first, so a change between the two reads fails the write.
    let seen = http
        .data()
        .elements(at.at(Path::root()), Bytes::new(), 0)
        .await?;
    let slot = http
        .data()
        .slots_along(at.clone())
        .await?
        .pop()
        .map(|(_, slot)| slot)
        .unwrap_or_default();
    let current = inspect::current(&at.path, &slot).filter(|_| seen.kind == Some(kind));
    Ok(SlotState {
        versions: slot.visible().cloned().collect(),
        current: None,
        redis_value: current,
        is_hidden: false,
        has_increments: slot.counter.is_live(),
        target: Target::Redis(kind, seen),
    })
}

fn of_key(found: &Found<'_>, key: &Key, path: &Path) -> SlotState {
    let (lens, slots) = (found.lens, found.slots);
    let slot_at = |wanted: &Path| {
        slots
            .iter()
            .find(|(at, _)| at == wanted)
            .map(|(_, slot)| slot)
    };
    let is_torn = slot_at(&Path::root()).is_some_and(|root| {
        root.visible().count() > 1
            && root
                .visible()
                .any(|version| version.content == Content::Tombstone)
    });
    let mut state = KeyState {
        unchanged: unchanged(found, key),
        waits_for_key: !path.is_root()
            && is_torn
            && lens.spec.update_delete != UpdateDelete::UpdateWins,
        replaceable: None,
        survivor: None,
    };
    let winner = slot_at(path).and_then(|slot| view::choose(lens, slot).winner);
    let (mut current, mut is_hidden) = (
        winner.and_then(|version| view::sibling(version).value),
        false,
    );
    if lens.spec.data_type == DataType::Document {
        is_hidden = path
            .above()
            .iter()
            .filter_map(slot_at)
            .any(|slot| !slot.siblings.is_empty() && !view::shows_object(lens, slot));
        let (answer, field) = (types::answer(lens, slots), Some(path.pointer()));
        let is_other = |one: &view::Sibling| one.field != field;
        let has_others = matches!(&answer, Answer::Several(all) if all[1..].iter().any(is_other));
        let document = merged_value(answer);
        if is_hidden || winner.is_some_and(|version| version.content == Content::Object) {
            current = document.as_ref().and_then(|whole| member(whole, path));
        }
        if document.is_none() && is_torn {
            let mut spec = lens.spec.clone();
            spec.update_delete = UpdateDelete::UpdateWins;
            state.survivor = merged_value(types::answer(
                &Lens {
                    spec: &spec,
                    ..*lens
                },
                slots,
            ));
        }
        state.replaceable = document.filter(|whole| {
            let is_small: bool = whole.data.len() <= REPLACEABLE_BYTES_MAX;
            !has_others && !path.is_root() && (is_small || lens.level < Level::DOCUMENT_MERGES)
        });
    }
    SlotState {
        redis_value: None,
        versions: slot_at(path)
            .map(|slot| slot.visible().cloned().collect())
            .unwrap_or_default(),
        current,
        is_hidden,
        has_increments: false,
        target: Target::Key(Box::new(state)),
    }
}

fn merged_value(answer: Answer) -> Option<Value> {
    match answer {
        Answer::Absent => None,
        Answer::One(value) => Some(value),
        Answer::Several(all) => all.into_iter().next()?.value,
    }
}

/// A missing last member is `null`.
fn member(document: &Value, path: &Path) -> Option<Value> {
    let mut text: &str = str::from_utf8(&document.data).ok()?;
    for name in path.segments() {
        let found: Option<&RawValue> = members(text)?.remove(str::from_utf8(&name).ok()?);
        text = found.map_or("null", RawValue::get);
    }
    Some(Value::json(text.to_owned()))
}

/// The members of an object as text, because a parsed array can take 40 times its size. `None` for other values.
pub(super) fn members(text: &str) -> Option<BTreeMap<String, &RawValue>> {
    serde_json::from_str(text).ok()
}

/// A missing last member is added as `null`.
pub(super) fn member_mut<'a>(document: &'a mut Json, path: &Path) -> Option<&'a mut Json> {
    let mut json = document;
    for name in path.segments() {
        let Json::Object(members) = json else {
            return None;
        };
        json = members
            .entry(String::from_utf8(name).ok()?)
            .or_insert_with(super::writes::null);
    }
    Some(json)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_is_extracted_without_parsing_its_value() {
        // Parsing would sort the members of the array's element.
        let whole: &str = r#"{"a":{"list":[{"z":1,"y":2}]},"b\"":1}"#;
        let cases: [(&[&str], Option<&str>); 6] = [
            (&[], Some(whole)),
            (&["a"], Some(r#"{"list":[{"z":1,"y":2}]}"#)),
            (&["b\""], Some("1")),
            (&["a", "missing"], Some("null")),
            (&["missing", "a"], None),
            (&["a", "list", "0"], None),
        ];
        for (names, expected) in cases {
            let path: Path = names
                .iter()
                .fold(Path::root(), |path, name| path.child(name.as_bytes()));
            let found: Option<Value> = member(&Value::json(whole), &path);
            assert_eq!(found, expected.map(Value::json), "{names:?}");
        }
    }
}
