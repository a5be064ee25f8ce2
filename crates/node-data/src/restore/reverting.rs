//! What a restore does to one key: pure.

use std::collections::BTreeMap;

use serde_json::value::RawValue;

use atoll_core::expiry::{self, Expiry};
use atoll_core::intent::{Action, Intent, PARTS_MAX};
use atoll_core::text::Text;
use atoll_core::types::{self, FieldKind};
use atoll_core::view::{self, Answer, Lens};
use atoll_core::{Content, DataType, Dot, Key, Timestamp, Value, VersionVector, rights};
use atoll_store::query::Slots;

/// A key as a reader gets it.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Shown {
    value: Value,
    kinds: BTreeMap<String, FieldKind>,
    expires: Option<u64>,
    is_soft_deleted: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Change {
    BringBack,
    Revert,
    Delete,
    /// It differs, and is newer.
    Keep,
}

/// Which writes a restore leaves alone.
#[derive(Clone)]
pub(super) struct Newer {
    /// Those that the region did not have when it began.
    pub(super) than: VersionVector,
    pub(super) after_ms: u64,
}

impl Shown {
    /// Whether it can be what the first writes of `whole` leave.
    pub(super) fn may_be_part_of(&self, whole: &Shown) -> bool {
        !self.is_soft_deleted
            && (whole.is_soft_deleted || self.value.data.len() < whole.value.data.len())
    }

    /// Of siblings, the one that last-writer-wins would show.
    pub(super) fn of(lens: &Lens<'_>, mut slots: Slots) -> Option<Shown> {
        let root = slots.first_mut().filter(|(path, _)| path.is_root());
        let hidden =
            root.filter(|(_, root)| lens.spec.rules.has_soft_deletes && root.is_soft_deleted());
        let is_soft_deleted = hidden.map(|(_, root)| root.reveal()).is_some();
        let slots = &slots;
        let value = match types::answer(lens, slots) {
            Answer::Absent => return None,
            Answer::One(value) => value,
            Answer::Several(_) if lens.spec.data_type == DataType::Register => {
                match &view::choose(lens, &slots.first()?.1).winner?.content {
                    Content::Value(value) => value.clone(),
                    Content::Object | Content::Tombstone => return None,
                }
            }
            Answer::Several(siblings) => siblings.into_iter().next()?.value?,
        };
        Some(Shown {
            value,
            kinds: types::field_kinds(lens, slots),
            expires: expiry::of_key(slots),
            is_soft_deleted,
        })
    }
}

impl Newer {
    /// Of a write that has only its hybrid time.
    pub(super) fn has(&self, dot: Dot, time: u64) -> bool {
        !self.than.covers(dot) || Timestamp(time).millis() > self.after_ms
    }

    /// Whether the key is a text whose only newer writes, if any, are compactions.
    pub(super) fn is_unedited_text(&self, data_type: DataType, slots: &Slots) -> bool {
        data_type == DataType::Text && Text::of(slots).is_unedited_since(&self.than, self.after_ms)
    }

    /// Sums have no time, and removed elements leave nothing. Escrow transfers change no value, and do not count.
    pub(super) fn is_in(&self, slots: &Slots) -> bool {
        let mut values = slots.iter().filter(|(path, _)| !rights::is_gift(path));
        values.any(|(_, slot)| {
            slot.siblings.iter().any(|version| {
                !self.than.covers(version.dot) || version.written().millis() > self.after_ms
            }) || slot
                .counter
                .contributions
                .iter()
                .any(|sum| !self.than.covers(Dot::new(sum.replica, sum.position.seq)))
        })
    }
}

/// `None` for a key that is as it was.
pub(super) fn decide(then: Option<&Shown>, now: Option<&Shown>) -> Option<Change> {
    Some(match (then, now) {
        (None, None) => return None,
        (Some(then), Some(now)) if then == now => return None,
        (Some(_), None) => Change::BringBack,
        (Some(then), Some(now)) => match (then.is_soft_deleted, now.is_soft_deleted) {
            (false, true) => Change::BringBack,
            (true, false) => Change::Delete,
            (true, true) | (false, false) => Change::Revert,
        },
        (None, Some(_)) => Change::Delete,
    })
}

/// The writes that make a key what it was `then`. They have no precondition yet.
pub(super) fn intents(
    lens: &Lens<'_>,
    key: &Key,
    then: Option<&Shown>,
) -> serde_json::Result<Vec<Intent>> {
    let mut actions = Vec::new();
    if lens.spec.rules.has_minimum {
        let value = then.map_or("0".into(), |then| String::from_utf8_lossy(&then.value.data));
        actions.extend(increments(&value, |place, term| {
            let reset = if place == 0 { r#""reset":true,"# } else { "" };
            format!(r#"{reset}"increment":{term}"#)
        })?);
    } else if then.is_none() && lens.spec.rules.has_soft_deletes {
        actions.push(Action::Ops(r#"{"purge":true}"#.into()));
    } else if then.is_none() || lens.spec.data_type.has_sums() || lens.spec.data_type.has_elements()
    {
        actions.push(Action::Delete);
    }
    // An escrow counter needs no other write, and has no expiry.
    let then = then.filter(|_| !lens.spec.rules.has_minimum);
    if let Some(then) = then {
        actions.extend(writes(lens.spec.data_type, then)?);
        actions.extend(then.is_soft_deleted.then_some(Action::Delete));
    }
    let stays = lens.spec.rules.expires_after_ms.map(|_| Expiry::Never);
    let expiry = then.and_then(|then| then.expires.map(Expiry::At).or(stays));
    let intent = |action: Action| Intent {
        expiry,
        ..Intent::new(lens.spec.name.clone(), key.clone(), action)
    };
    Ok(actions.into_iter().map(intent).collect())
}

/// Values pass as the text that they are.
fn writes(data_type: DataType, then: &Shown) -> serde_json::Result<Vec<Action>> {
    let ops = |text: String| Action::Ops(text.into());
    let parts = |elements: &[u8]| -> serde_json::Result<Vec<String>> {
        serde_json::from_slice::<Vec<&RawValue>>(elements)?
            .chunks(PARTS_MAX)
            .map(serde_json::to_string)
            .collect()
    };
    let text = &then.value.data;
    Ok(match data_type {
        DataType::Counter => increments(&String::from_utf8_lossy(text), |_, term| {
            format!(r#""increment":{term}"#)
        })?,
        DataType::Set => parts(text)?
            .iter()
            .map(|part| ops(format!(r#"{{"add":{part}}}"#)))
            .collect(),
        DataType::Map => {
            let mut actions = Vec::new();
            for (name, value) in serde_json::from_slice::<BTreeMap<String, &RawValue>>(text)? {
                let kind = then.kinds.get(&name);
                let name = serde_json::to_string(&name)?;
                let (operation, parts) = match kind {
                    Some(FieldKind::Counter) => {
                        actions.extend(increments(value.get(), |_, term| {
                            format!(r#""increment":{{{name}:{term}}}"#)
                        })?);
                        continue;
                    }
                    Some(FieldKind::Set) => ("add", parts(value.get().as_bytes())?),
                    Some(FieldKind::Register) | None => ("put", vec![value.to_string()]),
                };
                actions.extend(
                    parts
                        .iter()
                        .map(|part| ops(format!(r#"{{"{operation}":{{{name}:{part}}}}}"#))),
                );
            }
            actions
        }
        DataType::Register
        | DataType::Document
        | DataType::Revisions
        | DataType::Text
        | DataType::Mixed => {
            vec![Action::Put(then.value.clone())]
        }
    })
}

/// The operations that add `sum`, several if it exceeds 64 bits. `members` writes the JSON members for a term and its position.
fn increments(
    sum: &str,
    members: impl Fn(usize, i64) -> String,
) -> serde_json::Result<Vec<Action>> {
    let Some(terms) = sum.parse::<i128>().ok().and_then(types::counter_terms) else {
        let problem = format!("the counter is too large to restore: {sum}");
        return Err(serde_json::Error::io(std::io::Error::other(problem)));
    };
    let action = |(place, term): (usize, i64)| {
        let flag = if place == 0 {
            ""
        } else {
            r#","oversized":true"#
        };
        Action::Ops(format!("{{{}{flag}}}", members(place, term)).into())
    };
    Ok(terms.into_iter().enumerate().map(action).collect())
}

#[cfg(test)]
mod tests {
    use atoll_core::counter::Position;
    use atoll_core::{Path, ReplicaId, Slot};

    use super::*;

    #[test]
    fn a_sale_is_a_newer_write_but_an_escrow_transfer_is_not() {
        let origin = ReplicaId(1);
        let newer = Newer {
            than: VersionVector::from_iter([(origin, 1)]),
            after_ms: u64::MAX,
        };
        let added_by = |seq| {
            let mut slot = Slot::default();
            slot.counter.add(origin, Position { seq, index: 1 }, 6);
            slot
        };
        let transfer = rights::pooled(&"eu".parse().unwrap(), 6).remove(0);
        for (last_change, is_newer) in [(1, false), (2, true)] {
            let slots = vec![
                (Path::root(), added_by(last_change)),
                (transfer.path().clone(), added_by(3)),
            ];
            assert_eq!(newer.is_in(&slots), is_newer);
        }
    }
}
