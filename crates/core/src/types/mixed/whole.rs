//! A whole Mixed key as JSON, such as `{"hash": {"name": "Ann"}}`: what HTTP shows and takes.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde_json::{Value as Json, json};

use super::element::{self, Edit, Element, Kind};
use super::stream::{self, StreamId};
use super::{index, names, numbers, position};
use crate::extent::Removals;
use crate::intent::{Refusal, Rejection};
use crate::state::ReadState;
use crate::types::bulk::BulkDrop;
use crate::writer::{Keyed, Writes};
use crate::{Key, Level, Path, Slot, SlotWrite, Value};

pub(in crate::types) struct Whole {
    pub(super) kind: Kind,
    pub(super) elements: Vec<Element>,
    /// Set for a stream.
    pub(super) last_id: Option<StreamId>,
}

impl Whole {
    /// Of slots in path order, which is that of kinds, and of all but very long positions.
    pub(super) fn of(slots: &[(Path, Slot)]) -> Option<Whole> {
        let live = slots.iter().filter(|(_, slot)| element::is_live(slot));
        let kind = live.clone().find_map(|(path, _)| Kind::of(path))?.shown();
        let last_id = live
            .clone()
            .filter(|(path, _)| kind == Kind::Stream && Kind::of(path).is_some())
            .map(|(path, _)| StreamId::of(&element::id_in(path)))
            .max();
        let shown = live.filter(|(path, _)| Kind::of(path) == Some(kind));
        let elements =
            shown.filter_map(|(path, slot)| Element::of(kind, &element::id_in(path), slot));
        let mut elements = Vec::from_iter(elements);
        if kind == Kind::List {
            elements.sort_by(|a, b| a.name.cmp(&b.name));
        }
        Some(Whole {
            kind,
            elements,
            last_id,
        })
    }

    pub(super) fn json(&self) -> Value {
        let names = self.elements.iter().map(|one| names::text(&one.name));
        let mut values = self.elements.iter().map(|one| names::text(&one.value));
        let content: Json = match self.kind {
            Kind::String => values.next().into(),
            Kind::Hash | Kind::SortedSet => names.zip(values).collect(),
            Kind::Set => names.collect(),
            Kind::List => values.collect(),
            Kind::Stream | Kind::StreamEnd => {
                stream::to_json(&self.elements, self.last_id.unwrap_or_default())
            }
        };
        Value::json(json!({ self.kind.name(): content }).to_string())
    }

    pub(super) fn parse(text: &[u8]) -> Result<Whole, Rejection> {
        const SHAPES: &str = r#"a Mixed key is one of {"string": "a"}, {"hash": {"a": "b"}}, {"set": ["a"]}, {"zset": {"a": 1.5}} and {"list": ["a"]}, with at least one element, and none over 8 MiB; or {"stream": {"entries": [{"id": "1-0", "fields": ["a", "b"]}], "lastId": "1-0"}}"#;
        let whole = crate::depth::parse(text)
            .ok()
            .and_then(|json| Whole::read(&json));
        whole.ok_or_else(|| Rejection::InvalidValue(SHAPES.into()))
    }

    pub(super) fn read(json: &Json) -> Option<Whole> {
        let (name, content) = json
            .as_object()
            .filter(|all| all.len() == 1)?
            .iter()
            .next()?;
        let kind = Kind::ALL.into_iter().find(|kind| kind.name() == name)?;
        let element = |name: &str, json: &Json| {
            let (name, value) = (names::bytes(name), scalar(json)?);
            Some(match kind {
                Kind::Set => Element {
                    name: value,
                    value: Bytes::new(),
                },
                Kind::SortedSet => Element {
                    name,
                    value: numbers::score_text(numbers::float(&value)?).into(),
                },
                Kind::String | Kind::Hash | Kind::List | Kind::Stream | Kind::StreamEnd => {
                    Element { name, value }
                }
            })
        };
        let elements: Option<Vec<_>> = match kind {
            Kind::Stream | Kind::StreamEnd => {
                let (elements, id) = stream::from_json(content)?;
                return Some(Whole {
                    kind,
                    elements,
                    last_id: Some(id),
                });
            }
            Kind::String => element("", content).map(|one| vec![one]),
            Kind::Hash | Kind::SortedSet => content
                .as_object()?
                .iter()
                .map(|(name, value)| element(name, value))
                .collect(),
            Kind::Set | Kind::List => content
                .as_array()?
                .iter()
                .map(|value| element("", value))
                .collect(),
        };
        Some(Whole {
            kind,
            elements: elements.filter(|all| !all.is_empty())?,
            last_id: None,
        })
    }
}

pub(super) fn scalar(json: &Json) -> Option<Bytes> {
    match json {
        Json::String(text) => {
            Some(names::bytes(text)).filter(|it| it.len() <= super::VALUE_BYTES_MAX)
        }
        Json::Number(number) => Some(number.to_string().into()),
        _ => None,
    }
}

/// Removes all that is there, and puts `whole` in its place.
pub(super) fn replace<S: ReadState>(keyed: &Keyed<'_, S>, whole: Option<&Whole>) -> Writes<S> {
    check_key(&keyed.root.key)?;
    let mut edits = BTreeMap::new();
    if let Some(Whole {
        kind,
        elements,
        last_id,
    }) = whole
    {
        if *kind == Kind::Stream && keyed.entry.level < Level::STREAMS {
            let detail = "streams need feature level 10; finish upgrading the store first";
            return Err(Refusal::RegionTooOld.because(detail.into()).into());
        }
        let end = last_id.map(|id| Element {
            name: id.name(b""),
            value: Bytes::new(),
        });
        for ((kind, one), position) in elements
            .iter()
            .map(|one| (*kind, one))
            .chain(end.iter().map(|one| (Kind::StreamEnd, one)))
            .zip(position::all(position_seed(keyed)))
        {
            let name = kind.copied_name(&one.name, position);
            edits.insert(
                kind.path(&element::id(&name)),
                Edit::replacing(name, Some(one.value.clone())),
            );
        }
    }
    // Merges the edits with the removals, in path order.
    let (mut writes, empty) = (Vec::new(), Slot::default());
    let mut bulk = BulkDrop::new(keyed.entry.level, keyed.state.bulk_deletes_min());
    let mut removals = Removals::new(keyed.entry.level, keyed.state.bulk_deletes_min());
    let (total, mut fits) = (keyed.extent.for_removals(), Ok::<(), Rejection>(()));
    let mut write = |path: &Path, edit: &Edit, slot: &Slot| {
        if let Some(kind) = Kind::of(path)
            && fits.is_ok()
            && (edit.assigned.is_some() || !bulk.absorbs(path, slot))
        {
            edit.write(kind, path, slot, &mut writes);
            fits = removals.take_from(&mut writes, &total);
        }
    };
    let mut edits = edits.into_iter().peekable();
    keyed.each_below(&Path::root(), &mut |path, slot| {
        while let Some((new, edit)) = edits.next_if(|(new, _)| *new < path) {
            write(&new, &edit, &empty);
        }
        match edits.next_if(|(new, _)| *new == path) {
            Some((_, edit)) => write(&path, &edit, &slot),
            None => write(&path, &Edit::replacing(element::id_in(&path), None), &slot),
        }
    })?;
    for (new, edit) in edits {
        write(&new, &edit, &empty);
    }
    fits?;
    keyed.removals.set(removals);
    bulk.finish(Path::root(), &mut writes);
    let path = Path::root();
    writes.extend(match whole {
        Some(_) => Some(SlotWrite::Mark { path }),
        None => (!writes.is_empty()).then_some(SlotWrite::Drop { path }),
    });
    Ok(writes)
}

/// The number that makes this operation's list positions unique.
pub(super) fn position_seed<S: ReadState>(keyed: &Keyed<'_, S>) -> u64 {
    // An earlier PUT of the same entry has other positions: a piece is assigned once.
    let before = keyed.entry.operations.len() as u64;
    let drawn = match &keyed.entry.idempotency {
        // Copies of a retried request must write the same slots, or the list would have each element twice.
        Some(named) if keyed.entry.level >= Level::RETRIES => [
            index::hash(named.key.as_bytes()),
            index::hash(&named.request.to_be_bytes()),
            before,
        ],
        _ => [keyed.entry.dot.replica.0, keyed.entry.time.0, before],
    };
    let drawn = drawn.map(u64::to_be_bytes);
    index::hash(drawn.as_flattened())
}

pub(super) fn check_key(key: &Key) -> Result<(), Rejection> {
    if names::key(&names::bytes(key.as_str())).as_ref() != Ok(key) {
        let problem = "in a Mixed key, U+F77F to U+F7FF are reserved for encoding bytes that are not valid UTF-8";
        return Err(Rejection::InvalidValue(problem.into()));
    }
    Ok(())
}
