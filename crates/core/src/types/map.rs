//! Maps: named fields, each a register, a counter or a set.
//!
//! A field's slots lie at `[field, kind]` with kind `c` (counter), `r` (register) or `s` (set, elements
//! below). A field has one kind as long as regions agree; when two regions make one field two kinds at
//! once, readers see the register before the set before the counter, and the other stays until removed.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value as Json;

use super::fields::{self, Node, tree, write_fields, write_name};
use super::parse::{
    Fields, check_oversized, elements, integer, json_content, operations, take_oversized, too_many,
    unknown,
};
use super::rules::Rules;
use super::{counter, element, set};
use crate::collection::DataType;
use crate::content::Content;
use crate::entry::SlotWrite;
use crate::extent::{self, Extent, Removals};
use crate::intent::{Action, PARTS_MAX};
use crate::level::Level;
use crate::path::Path;
use crate::rejection::Rejection;
use crate::slot::{Slot, Version};
use crate::state::ReadState;
use crate::view::{Answer, Lens, below_root, choose};
use crate::writer::{Failure, Keyed, Writes};

pub(super) struct Map;

impl Rules for Map {
    type Change = MapOps;
    const IS_ONE_SLOT: bool = false;
    const MERGES: bool = false;
    const HAS_EXPIRY_MARKS: bool = true;
    const HAS_SUMS: bool = true;
    const HAS_ELEMENTS: bool = true;

    fn parse(action: &Action) -> Result<MapOps, Rejection> {
        let (fields, text) = operations(action, DataType::Map)?;
        let ops = map_ops(fields)?;
        let sets = ops.add.iter().chain(&ops.remove_from);
        let paths = sets.map(|(field, elements)| field.len() * elements.len());
        extent::check_paths(paths.sum(), text)?;
        Ok(ops)
    }

    fn change<S: ReadState>(keyed: &Keyed<'_, S>, ops: &MapOps) -> Writes<S> {
        check_oversized(ops.is_oversized, keyed.lens.level)?;
        change(keyed, ops)
    }

    fn delete<S: ReadState>(keyed: &Keyed<'_, S>) -> Writes<S> {
        clear(keyed)
    }

    fn is_present(lens: &Lens<'_>, slots: &[(Path, Slot)]) -> bool {
        below_root(slots)
            .iter()
            .any(|(_, slot)| slot.counter.is_live() || choose(lens, slot).winner.is_some())
    }

    fn answer(lens: &Lens<'_>, slots: &[(Path, Slot)]) -> Answer {
        let mut text = String::new();
        write_map(&tree(slots), lens, &mut text);
        let kept = slots
            .iter()
            .flat_map(|(path, slot)| fields::kept(&choose(lens, slot), || Map::field(path)));
        Map::merged(lens, slots, text, kept.collect())
    }

    /// Below a field lies only how it is stored.
    fn field(path: &Path) -> String {
        let first = path.segments().into_iter().next();
        first.map_or_else(String::new, |name| Path::root().child(&name).pointer())
    }
}

/// Changes of a Map's fields.
#[derive(Debug, Clone, PartialEq, Default)]
pub(super) struct MapOps {
    /// Fields to remove, whatever they hold.
    pub(super) remove: Vec<String>,
    /// Register fields to set.
    pub(super) put: Vec<(String, Json)>,
    /// Counter fields to add to.
    pub(super) increment: Vec<(String, i64)>,
    /// Set fields to add elements to.
    pub(super) add: Vec<(String, Vec<Json>)>,
    /// Set fields to remove elements from.
    pub(super) remove_from: Vec<(String, Vec<Json>)>,
    /// Whether sums may exceed 64 bits.
    pub(super) is_oversized: bool,
}

/// What a field holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FieldKind {
    /// A value.
    Register,
    /// Elements.
    Set,
    /// A sum.
    Counter,
}

impl FieldKind {
    /// The first that is there is what readers see.
    const ALL: [FieldKind; 3] = [FieldKind::Register, FieldKind::Set, FieldKind::Counter];

    fn segment(self) -> &'static [u8] {
        match self {
            FieldKind::Register => b"r",
            FieldKind::Set => b"s",
            FieldKind::Counter => b"c",
        }
    }

    pub(super) fn from_segment(segment: &[u8]) -> Option<FieldKind> {
        FieldKind::ALL
            .into_iter()
            .find(|kind| kind.segment() == segment)
    }

    fn name(self) -> &'static str {
        match self {
            FieldKind::Register => "a register",
            FieldKind::Set => "a set",
            FieldKind::Counter => "a counter",
        }
    }
}

pub(super) fn place(field: &str, kind: FieldKind) -> Path {
    Path::root().child(field.as_bytes()).child(kind.segment())
}

/// Applies changes by field: removals first.
fn change<S: ReadState>(keyed: &Keyed<'_, S>, ops: &MapOps) -> Writes<S> {
    let mut writes = Vec::new();
    let put: BTreeSet<&String> = ops.put.iter().map(|(field, _)| field).collect();
    let mut removed = BTreeSet::<&String>::new();
    let (mut removals, total) = (
        Removals::new(keyed.entry.level, keyed.state.bulk_deletes_min()),
        keyed.extent.for_removals(),
    );
    for field in &ops.remove {
        if !removed.insert(field) && keyed.entry.level >= Level::SHORT_MAP_READS {
            continue;
        }
        let start = writes.len();
        remove(keyed, field, put.contains(field), &mut writes, &total)?;
        removals.take_excess(&mut writes, start, &total)?;
    }
    keyed.removals.set(removals);
    let stays = |field: &String| !removed.contains(field);
    for (field, value) in &ops.put {
        expect(keyed, field, FieldKind::Register, stays(field))?;
        let path = place(field, FieldKind::Register);
        let slot = keyed.slot(&path)?;
        writes.push(keyed.assign(path, &slot, json_content(value)));
    }
    for (field, delta) in &ops.increment {
        expect(keyed, field, FieldKind::Counter, stays(field))?;
        // After a removal in the same write the field counts from nothing again.
        let path = place(field, FieldKind::Counter);
        if stays(field) {
            let addition = counter::CounterOps {
                reset: false,
                increment: *delta,
                is_oversized: ops.is_oversized,
            };
            writes.extend(counter::count(keyed, &path, &addition)?);
        } else {
            writes.push(SlotWrite::Add {
                path,
                delta: *delta,
                fraction: Default::default(),
            });
        }
    }
    let adds_from = writes.len();
    for (field, elements) in &ops.add {
        expect(keyed, field, FieldKind::Set, stays(field))?;
        writes.extend(set::change(
            keyed,
            &place(field, FieldKind::Set),
            elements,
            &[],
        )?);
    }
    let adds = writes.len() - adds_from;
    for (field, elements) in &ops.remove_from {
        writes.extend(set::change(
            keyed,
            &place(field, FieldKind::Set),
            &[],
            elements,
        )?);
    }
    if keyed.lens.level >= Level::SECOND {
        // Adds come last, as in a Set: `1.0` that goes does not take `1` that comes.
        writes[adds_from..].rotate_left(adds);
    }
    Ok(writes)
}

/// Removes every field seen.
fn clear<S: ReadState>(keyed: &Keyed<'_, S>) -> Writes<S> {
    let (mut writes, total) = (Vec::new(), keyed.extent.for_removals());
    let mut removals = Removals::new(keyed.entry.level, keyed.state.bulk_deletes_min());
    let mut previous: Option<Vec<u8>> = None;
    let mut outcome: Result<(), Failure<S::Error>> = Ok(());
    let mut remove_slot = |path: Path, slot: Slot| -> Result<(), Failure<S::Error>> {
        let mut segments = path.segments();
        let kind = segments
            .get(1)
            .and_then(|kind| FieldKind::from_segment(kind));
        let (depth, field) = (segments.len(), segments.swap_remove(0));
        let name = String::from_utf8_lossy(&field);
        let is_new = previous.as_ref() != Some(&field);
        match (kind, depth) {
            // Earlier levels fix another order of a field's writes.
            _ if keyed.entry.level < Level::BULK_DELETES && !is_new => {}
            _ if keyed.entry.level < Level::BULK_DELETES => {
                remove(keyed, &name, false, &mut writes, &total)?;
                previous = Some(field.clone());
            }
            (Some(FieldKind::Register), 2) if keyed.sees_live(&slot) => {
                writes.push(keyed.assign(path, &slot, Content::Tombstone));
            }
            (Some(FieldKind::Counter), 2) => {
                writes.extend(counter::clear_slot(keyed, &path, &slot)?);
            }
            (Some(FieldKind::Set), _) if is_new => {
                writes.extend(set::clear(keyed, &place(&name, FieldKind::Set), &total)?);
                previous = Some(field.clone());
            }
            _ => {}
        }
        Ok(removals.take_from(&mut writes, &total)?)
    };
    keyed.each_below(&Path::root(), &mut |path, slot| {
        if outcome.is_ok() {
            outcome = remove_slot(path, slot);
        }
    })?;
    keyed.removals.set(removals);
    outcome.map(|()| writes)
}

/// Removes what is seen of a field. A register that is `put` again in the same write needs no tombstone:
/// an entry puts one version into a slot.
fn remove<S: ReadState>(
    keyed: &Keyed<'_, S>,
    field: &str,
    put: bool,
    writes: &mut Vec<SlotWrite>,
    earlier: &Extent,
) -> Result<(), Failure<S::Error>> {
    let register = place(field, FieldKind::Register);
    let slot = keyed.slot(&register)?;
    if !put && keyed.sees_live(&slot) {
        writes.push(keyed.assign(register, &slot, Content::Tombstone));
    }
    writes.extend(counter::clear(keyed, &place(field, FieldKind::Counter))?);
    writes.extend(set::clear(keyed, &place(field, FieldKind::Set), earlier)?);
    Ok(())
}

/// Refuses to write a field as another kind than readers see. Regions may have made it two at once.
fn expect<S: ReadState>(
    keyed: &Keyed<'_, S>,
    field: &str,
    wanted: FieldKind,
    stays: bool,
) -> Result<(), Failure<S::Error>> {
    for kind in FieldKind::ALL.into_iter().filter(|_| stays) {
        let path = place(field, kind);
        let live = match kind {
            FieldKind::Register => keyed.slot(&path)?.has_live_sibling(),
            FieldKind::Counter => keyed.slot(&path)?.counter.is_live(),
            FieldKind::Set if keyed.entry.level >= Level::SHORT_MAP_READS => {
                keyed.search_below(&path, Slot::has_live_sibling)?
            }
            FieldKind::Set => keyed.any_below(&path, Slot::has_live_sibling)?,
        };
        if live && kind == wanted {
            return Ok(());
        }
        if live && !keyed.is_outlived(&path)? {
            let problem = format!("field {field:?} is {}, not {}", kind.name(), wanted.name());
            return Err(Rejection::TypeMismatch(problem).into());
        }
    }
    Ok(())
}

fn map_ops(mut fields: Fields) -> Result<MapOps, Rejection> {
    let mut ops = MapOps {
        is_oversized: take_oversized(&mut fields),
        ..MapOps::default()
    };
    for (name, argument) in fields {
        match (name.as_str(), argument) {
            ("put", Json::Object(puts)) => ops.put = puts.into_iter().collect(),
            ("increment", Json::Object(by_field)) => {
                for (field, delta) in by_field {
                    let delta = integer("increment", &delta)?;
                    ops.increment.push((field, delta));
                }
            }
            ("add", Json::Object(by_field)) => ops.add = elements_by_field("add", by_field)?,
            ("remove", Json::Object(by_field)) => {
                ops.remove_from = elements_by_field("remove", by_field)?;
            }
            ("remove", Json::Array(names)) => {
                for field in names {
                    let Json::String(field) = field else {
                        return Err(Rejection::InvalidValue(
                            "remove requires an array of field names".into(),
                        ));
                    };
                    ops.remove.push(field);
                }
            }
            ("put" | "increment" | "add" | "remove", _) => {
                return Err(Rejection::InvalidValue(format!(
                    "{name} on a Map requires an object keyed by field name"
                )));
            }
            (other, _) => return Err(unknown(other, DataType::Map, "put, remove, increment, add")),
        }
    }
    let MapOps {
        remove,
        put,
        increment,
        add,
        remove_from,
        is_oversized: _,
    } = &ops;
    if remove.len() + put.len() + increment.len() + add.len() + remove_from.len() > PARTS_MAX {
        return Err(too_many());
    }
    check_one_kind(&ops)?;
    Ok(ops)
}

/// A field is a register, a counter or a set, also within one write; and an element comes or goes.
fn check_one_kind(ops: &MapOps) -> Result<(), Rejection> {
    let names = |fields: &[(String, Vec<Json>)]| -> Vec<String> {
        fields.iter().map(|(name, _)| name.clone()).collect()
    };
    let puts = ops.put.iter().map(|(name, _)| (name.clone(), "put"));
    let counts = ops
        .increment
        .iter()
        .map(|(name, _)| (name.clone(), "increment"));
    let adds = names(&ops.add).into_iter().map(|name| (name, "add"));
    let mut used: BTreeMap<String, &str> = BTreeMap::new();
    for (field, operation) in puts.chain(counts).chain(adds) {
        if let Some(other) = used.insert(field.clone(), operation) {
            return Err(Rejection::TypeMismatch(format!(
                "field {field:?} has both {other} and {operation}; a field can have only one kind"
            )));
        }
    }
    let added: BTreeMap<&str, &[Json]> = (ops.add.iter())
        .map(|(field, elements)| (field.as_str(), elements.as_slice()))
        .collect();
    for (field, removed) in &ops.remove_from {
        if let Some(added) = added.get(field.as_str()) {
            set::check_disjoint(added, removed)?;
        }
    }
    Ok(())
}

fn elements_by_field(name: &str, by_field: Fields) -> Result<Vec<(String, Vec<Json>)>, Rejection> {
    by_field
        .into_iter()
        .map(|(field, list)| Ok((field, elements(name, list)?)))
        .collect()
}

/// What each field of a Map is that a reader sees: its value alone does not say whether 7 was put or counted. Other
/// types have no such fields.
#[must_use]
pub fn field_kinds(lens: &Lens<'_>, slots: &[(Path, Slot)]) -> BTreeMap<String, FieldKind> {
    if lens.spec.data_type != DataType::Map {
        return BTreeMap::new();
    }
    let shown = |(name, node): (&Vec<u8>, &Node<'_>)| {
        let (kind, _) = map_field(node, lens)?;
        Some((String::from_utf8_lossy(name).into_owned(), kind))
    };
    tree(slots).below.iter().filter_map(shown).collect()
}

fn write_map(tree: &Node<'_>, lens: &Lens<'_>, out: &mut String) {
    let fields = tree
        .below
        .iter()
        .filter_map(|(name, node)| Some((name, map_field(node, lens)?)));
    write_fields(out, fields, |out, (name, (_, text))| {
        write_name(out, name);
        out.push_str(&text);
    });
}

/// What a map's field shows: its register before its set before its counter.
fn map_field(tree: &Node<'_>, lens: &Lens<'_>) -> Option<(FieldKind, String)> {
    let of = |kind: FieldKind| {
        tree.below
            .iter()
            .find(|(s, _)| FieldKind::from_segment(s) == Some(kind))
            .map(|(_, n)| n)
    };
    let register = of(FieldKind::Register).and_then(|node| choose(lens, node.slot?).winner);
    if let Some(Version {
        content: Content::Value(value),
        ..
    }) = register
    {
        let text = String::from_utf8_lossy(&value.data).into_owned();
        return Some((FieldKind::Register, text));
    }
    if let Some(set) = of(FieldKind::Set) {
        let marks: Vec<(Path, &Slot)> = set
            .below
            .iter()
            .filter_map(|(element, node)| Some((Path::root().child(element), node.slot?)))
            .collect();
        if marks.iter().any(|(_, slot)| slot.has_live_sibling()) {
            let elements = element::list(
                marks.iter().map(|(path, slot)| (path.as_bytes(), *slot)),
                lens.level,
            );
            return Some((FieldKind::Set, elements));
        }
    }
    let counter = &of(FieldKind::Counter)?.slot?.counter;
    let value = || (FieldKind::Counter, counter.value().to_string());
    counter.is_live().then(value)
}
