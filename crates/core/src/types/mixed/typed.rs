//! A Register, Counter, Set or Map as Redis' commands see it. It is read whole, and written by its own operations.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use serde_json::{Value as Json, json};

use super::element::{self, Edit, Element, Kind};
use super::stored::{Edits, Keyspace, Span, Stored};
use super::{Outcome, index, names, numbers};
use crate::expiry::{self, Expiry};
use crate::intent::{Action, Intent, Rejection};
use crate::state::SlotName;
use crate::types::{self, FieldKind};
use crate::view::{self, Answer, Lens};
use crate::{CollectionSpec, DataType, Level, Path, Policy, UpdateDelete, Value};

pub(super) struct TypedKey {
    root: SlotName,
    data_type: DataType,
    kind: Kind,
    expires: Option<u64>,
    /// Whether its collection says when keys expire.
    has_default_expiry: bool,
    level: Level,
    tag: u64,
    parts: Vec<index::Part>,
    /// By id.
    elements: BTreeMap<Bytes, Element>,
    rows: BTreeSet<Bytes>,
    /// A Set's elements by what they show: `1` and `"1"` are one member.
    spellings: BTreeMap<Bytes, Vec<Json>>,
    fields: BTreeMap<String, FieldKind>,
}

impl TypedKey {
    pub(super) fn read(
        space: &dyn Keyspace,
        lens: Lens<'_>,
        root: SlotName,
        now_ms: u64,
    ) -> Outcome<TypedKey> {
        let (kind, spec) = (kind_of(lens.spec)?, showing_one(lens.spec));
        let lens = Lens {
            spec: &spec,
            ..lens
        };
        let mut slots = vec![(Path::root(), space.slot(&root)?)];
        if !spec.data_type.is_one_slot() {
            slots.extend(space.below(&root)?);
        }
        if let Some(outlived) = slots[0].1.outlived(now_ms) {
            for (path, slot) in &mut slots {
                outlived.hide(path, slot);
            }
        }
        let mut key = TypedKey {
            root,
            data_type: spec.data_type,
            kind,
            expires: expiry::of_key(&slots),
            has_default_expiry: spec.rules.expires_after_ms.is_some(),
            level: lens.level,
            tag: index::hash(&view::fingerprint(&slots).to_be_bytes()),
            parts: vec![index::Part::default(); kind as usize],
            elements: BTreeMap::new(),
            rows: BTreeSet::new(),
            spellings: BTreeMap::new(),
            fields: types::field_kinds(&lens, &slots),
        };
        if let Answer::One(value) = types::answer(&lens, &slots) {
            key.take(value);
        }
        key.parts.push(index::Part {
            length: key.rows.len() as u64,
            first: Bytes::new(),
            last: index::END,
        });
        Ok(key)
    }

    fn take(&mut self, value: Value) {
        let json = serde_json::from_slice(&value.data)
            .ok()
            .filter(|_| value.media.is_none());
        match (self.kind, json) {
            (Kind::Set, Some(Json::Array(members))) => {
                for member in members {
                    self.insert(shown(&member), Bytes::new());
                    self.spellings
                        .entry(shown(&member))
                        .or_default()
                        .push(member);
                }
            }
            (Kind::Hash, Some(Json::Object(fields))) => {
                for (name, value) in fields {
                    self.insert(names::bytes(&name), shown(&value));
                }
            }
            (_, Some(Json::String(text))) => self.insert(Bytes::new(), text.into()),
            _ => self.insert(Bytes::new(), value.data),
        }
    }

    fn insert(&mut self, name: Bytes, value: Bytes) {
        let id = element::id(&name);
        self.rows.insert(index::row(self.kind, &name, &value));
        self.elements.insert(id, Element { name, value });
    }

    fn action(&self, edit: &Edit, is_cleared: bool) -> Outcome<Action> {
        let stored = self
            .elements
            .get(&element::id(&edit.name))
            .filter(|_| !is_cleared);
        let kept = stored.filter(|_| !edit.resets).map(|it| &it.value);
        let mut value = edit
            .sum
            .as_ref()
            .or(edit.assigned.as_ref())
            .or(kept)
            .cloned();
        if let Some(added) = edit.added {
            let base = value.and_then(|base| numbers::integer(&base)).unwrap_or(0);
            value = Some(base.saturating_add(added).to_string().into());
        }
        let name = names::text(&edit.name);
        let field = self.fields.get(&*name).filter(|_| !is_cleared);
        let counts = edit.added.filter(|_| !edit.resets);
        let operations = match (self.data_type, value) {
            (DataType::Set, Some(_)) => json!({ "add": [name] }),
            (DataType::Set, None) => {
                json!({ "remove": self.spellings.get(&edit.name).cloned().unwrap_or_else(|| vec![json!(name)]) })
            }
            (DataType::Map, None) => json!({ "remove": [name] }),
            (DataType::Map, Some(_)) if counts.is_some() && field != Some(&FieldKind::Register) => {
                json!({ "increment": { name: counts } })
            }
            (DataType::Map, Some(value)) => {
                json!({ "remove": [name], "put": { name: names::text(&value) } })
            }
            (_, None) => return Ok(Action::Delete),
            (DataType::Counter, Some(_)) if counts.is_some() => json!({ "increment": counts }),
            (DataType::Counter, Some(value)) => {
                let no_number = || {
                    Rejection::TypeMismatch(format!(
                        "{} is a Counter collection, which stores only integers",
                        self.root.collection
                    ))
                };
                json!({ "reset": true, "increment": numbers::integer(&value).ok_or_else(no_number)? })
            }
            (_, Some(data)) => {
                return Ok(Action::Put(match str::from_utf8(&data) {
                    Ok(text) => Value::json(json!(text).to_string()),
                    Err(_) => Value {
                        media: Some(Arc::clone(&element::BYTES)),
                        data,
                    },
                }));
            }
        };
        Ok(Action::Ops(operations.to_string().into()))
    }
}

impl Stored for TypedKey {
    fn only_kind(&self) -> Option<Kind> {
        Some(self.kind)
    }

    fn expires(&self) -> Option<u64> {
        self.expires
    }

    fn restarts_expiry(&self) -> bool {
        self.has_default_expiry && self.level >= Level::REDIS_RENEWALS
    }

    fn held_bytes(&self) -> usize {
        self.elements
            .values()
            .map(|one| size_of::<Element>() + one.name.len() + one.value.len())
            .sum()
    }

    fn parts(&self) -> &[index::Part] {
        &self.parts
    }

    fn tag(&self) -> u64 {
        self.tag
    }

    fn element(&self, _: Kind, id: &Bytes) -> Outcome<Option<Element>> {
        Ok(self.elements.get(id).cloned())
    }

    fn rows(&self, _: Kind, span: &Span) -> Outcome<Vec<Bytes>> {
        Ok(span.among(&self.rows))
    }

    fn intents(&self, edits: Edits) -> Outcome<Vec<Intent>> {
        let delete = Intent::for_key(&self.root, Action::Delete);
        if !edits.is_present {
            return Ok(vec![delete]);
        }
        let expiring = |action, expiry| Intent {
            expiry,
            ..Intent::for_key(&self.root, action)
        };
        if edits.elements.is_empty() {
            return Ok(vec![expiring(Action::Touch, edits.expiry)]);
        }
        // As by HTTP, a write that names no time gets its collection's.
        let takes_default = self.has_default_expiry || self.expires.is_none();
        let expiry = edits
            .expiry
            .filter(|said| !(takes_default && *said == Expiry::Never));
        let mut intents = Vec::from_iter(edits.is_cleared.then_some(delete));
        for (_, edit) in &edits.elements {
            intents.push(expiring(self.action(edit, edits.is_cleared)?, expiry));
        }
        Ok(intents)
    }
}

fn kind_of(spec: &CollectionSpec) -> Outcome<Kind> {
    let what = match spec.data_type {
        _ if spec.rules.has_minimum => "a minimum".to_owned(),
        _ if spec.rules.merge.is_some() => "a merge function".to_owned(),
        DataType::Register | DataType::Counter => return Ok(Kind::String),
        DataType::Set => return Ok(Kind::Set),
        DataType::Map => return Ok(Kind::Hash),
        other => format!("the type {}", other.name()),
    };
    Err(format!(
        "WRONGTYPE collection {} has {what}, which Redis commands cannot access; use HTTP",
        spec.name
    )
    .into())
}

/// Redis has no siblings.
fn showing_one(spec: &CollectionSpec) -> CollectionSpec {
    let mut spec = spec.clone();
    if spec.policy == Policy::KeepSiblings {
        spec.policy = Policy::LastWriterWins;
    }
    if spec.update_delete == UpdateDelete::KeepBoth {
        spec.update_delete = UpdateDelete::UpdateWins;
    }
    spec
}

/// Texts lose their quotes.
fn shown(value: &Json) -> Bytes {
    value
        .as_str()
        .map_or_else(|| value.to_string().into(), names::bytes)
}
