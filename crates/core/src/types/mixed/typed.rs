//! A Register, Counter, Set or Map as Redis' commands see it. It is opened in one pass, and written by its own operations.

mod directory;
mod level_nine;
mod members;
mod source;
mod streamed;

use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;

use bytes::Bytes;
use serde_json::{Value as Json, json};

use self::level_nine::Rendered;
use self::members::Members;
use self::source::Source;
use self::streamed::Streamed;
use super::effort::Effort;
use super::element::{self, Edit, Element, Kind};
use super::stored::{Edits, Keyspace, Span, Stored};
use super::{Outcome, index, names, numbers};
use crate::expiry::Expiry;
use crate::intent::{Action, Intent, Rejection};
use crate::state::SlotName;
use crate::types::FieldKind;
use crate::view::{self, Lens};
use crate::{CollectionSpec, DataType, Level, Path, Value};

/// Other regions rewrite a record whole, with all of its siblings, and cannot reject it. Each byte by which escapes exceed the
/// largest value therefore needs this much allowance, so that a region with half the memory can apply the write.
const OVERSIZED_COPIES: usize = 32;

pub(super) struct TypedKey<'a> {
    source: Source<'a>,
    data_type: DataType,
    kind: Kind,
    expires: Option<u64>,
    /// Whether its collection says when keys expire.
    has_default_expiry: bool,
    level: Level,
    tag: u64,
    parts: Vec<index::Part>,
    /// Of a Register or Counter. `None` if it is absent or was released.
    string: Option<Bytes>,
    /// Of a Set or Map.
    members: Box<dyn Listing>,
}

/// The members of a Set or Map.
trait Listing {
    fn length(&self) -> usize;
    /// The work of opening the key: at most what they all would take as [`Element`]s.
    fn bytes(&self) -> usize;
    /// The memory that the listing takes.
    fn kept_bytes(&self) -> usize;
    fn element(&self, source: &Source<'_>, id: &Bytes) -> Outcome<Option<Element>>;
    fn rows(&self, source: &Source<'_>, span: &Span) -> Outcome<Vec<Bytes>>;
    /// The kind of the field that a write to this name changes.
    fn field_kind(&self, source: &Source<'_>, name: &Bytes) -> Outcome<Option<FieldKind>>;
    /// The elements of a Set that show as this name.
    fn spellings(&self, source: &Source<'_>, name: &Bytes, level: Level) -> Outcome<Vec<Json>>;
}

impl<'a> TypedKey<'a> {
    pub(super) fn read(
        space: &'a dyn Keyspace,
        lens: Lens<'a>,
        root: SlotName,
        effort: &Rc<Effort<'a>>,
        now_ms: u64,
        needs_all: bool,
    ) -> Outcome<TypedKey<'a>> {
        let kind = kind_of(lens.spec)?;
        let needs_all: bool = needs_all && lens.level >= Level::ALLOWANCES;
        let (mut source, slot) = Source::open(space, lens, root, effort, now_ms, needs_all)?;
        let expires = slot.expires().map(|expires| expires.at);
        let mut fingerprint = view::fingerprint(&[(Path::root(), slot.clone())]);
        let mut string = None::<Bytes>;
        let members: Box<dyn Listing> = if kind == Kind::String {
            string = source.string(slot);
            Box::<Members>::default()
        } else if lens.level < Level::ALLOWANCES {
            source.choose_streaming()?;
            Box::new(Rendered::read(&source, kind, slot, &mut fingerprint)?)
        } else if source.choose_streaming()? {
            Box::new(Streamed::read(&source, &mut fingerprint)?)
        } else {
            Box::new(Members::read(&source, &mut fingerprint)?)
        };
        let mut parts = vec![index::Part::default(); kind as usize];
        parts.push(index::Part {
            length: members.length() as u64 + u64::from(string.is_some()),
            first: Bytes::new(),
            last: index::END,
        });
        Ok(TypedKey {
            source,
            data_type: lens.spec.data_type,
            kind,
            expires,
            has_default_expiry: lens.spec.rules.expires_after_ms.is_some(),
            level: lens.level,
            tag: index::hash(&fingerprint.to_be_bytes()),
            parts,
            string,
            members,
        })
    }

    fn has_string(&self) -> bool {
        self.kind == Kind::String && self.parts.iter().any(|part| part.length > 0)
    }

    /// Counts what JSON adds to an edit, before it is rendered. The request's own reservation covers only its arguments.
    fn count_escapes(&self, name: &[u8], value: Option<&[u8]>) -> Outcome<()> {
        // A Register stores other bytes unchanged.
        let value: Option<&[u8]> =
            value.filter(|bytes| self.data_type == DataType::Map || str::from_utf8(bytes).is_ok());
        let escapes = |bytes: &[u8]| -> usize { names::json_bytes(bytes) - bytes.len() - 2 };
        let bytes: usize = escapes(name) + value.map_or(0, escapes);
        // The entry and its batch each copy the intent, which is counted once it exists.
        self.source.effort.keep(2 * bytes)?;
        let json_bytes: usize = name.len() + value.map_or(0, <[u8]>::len) + bytes;
        let excess: usize = json_bytes.saturating_sub(element::VALUE_BYTES_MAX);
        (self.source.effort).check_memory(bytes + OVERSIZED_COPIES * excess)
    }

    fn action(&self, edit: &Edit, is_cleared: bool) -> Outcome<Action> {
        let mut value = edit.sum.as_ref().or(edit.assigned.as_ref()).cloned();
        if value.is_none() && !is_cleared && !edit.resets {
            value = self
                .element(self.kind, &element::id(&edit.name))?
                .map(|kept| kept.value);
        }
        if let Some(added) = edit.added {
            let base = value.and_then(|base| numbers::integer(&base)).unwrap_or(0);
            value = Some(base.saturating_add(added).to_string().into());
        }
        self.count_escapes(&edit.name, value.as_deref())?;
        let name = names::text(&edit.name);
        let field = self
            .members
            .field_kind(&self.source, &edit.name)?
            .filter(|_| !is_cleared);
        let counts = edit.added.filter(|_| !edit.resets);
        let operations = match (self.data_type, value) {
            (DataType::Set, Some(_)) => json!({ "add": [name] }),
            (DataType::Set, None) => {
                let mut spellings = self
                    .members
                    .spellings(&self.source, &edit.name, self.level)?;
                if spellings.is_empty() {
                    spellings.push(json!(name));
                }
                json!({ "remove": spellings })
            }
            (DataType::Map, None) => json!({ "remove": [name] }),
            (DataType::Map, Some(_)) if counts.is_some() && field != Some(FieldKind::Register) => {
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
                        self.source.root.collection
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

impl Stored for TypedKey<'_> {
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
        self.members.bytes()
            + self
                .string
                .as_ref()
                .map_or(0, |value| size_of::<Element>() + value.len())
    }

    fn kept_bytes(&self) -> usize {
        self.members.kept_bytes() + self.string.as_ref().map_or(0, Bytes::len)
    }

    fn release_values(&mut self) {
        self.string = None;
    }

    fn parts(&self) -> &[index::Part] {
        &self.parts
    }

    fn tag(&self) -> u64 {
        self.tag
    }

    fn element(&self, _: Kind, id: &Bytes) -> Outcome<Option<Element>> {
        if !self.has_string() || !id.is_empty() {
            return self.members.element(&self.source, id);
        }
        let value = match &self.string {
            Some(kept) => Some(kept.clone()),
            None => self.source.string(self.source.slot(Path::root())?),
        };
        Ok(value.map(|value| Element {
            name: Bytes::new(),
            value,
        }))
    }

    fn rows(&self, _: Kind, span: &Span) -> Outcome<Vec<Bytes>> {
        Ok(if self.has_string() {
            span.among(&BTreeSet::from([Bytes::new()]))
        } else {
            self.members.rows(&self.source, span)?
        })
    }

    fn intents(&self, edits: Edits) -> Outcome<Vec<Intent>> {
        let delete = Intent::for_key(&self.source.root, Action::Delete);
        if !edits.is_present {
            return Ok(vec![delete]);
        }
        let expiring = |action, expiry| Intent {
            expiry,
            ..Intent::for_key(&self.source.root, action)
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
            let action = self.action(edit, edits.is_cleared)?;
            let bytes: usize = if edit.name == crate::depth::EMBEDDING {
                crate::depth::tree_bytes(action.payload())
            } else {
                action.size()
            };
            self.source.effort.keep(Effort::EDIT + bytes)?;
            intents.push(expiring(action, expiry));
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
