//! Extends a Mixed key over HTTP, so that an import can write a key that exceeds one request.
//!
//! The change is a PATCH such as `{"append": {"list": ["a"]}}`. Operations on a Mixed key are reserved for drafts.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde_json::Value as Json;

use super::element::{self, Edit, Element, Kind, VALUE_BYTES_MAX};
use super::position;
use super::whole::{self, Whole};
use crate::intent::{Refusal, Rejection};
use crate::state::ReadState;
use crate::writer::{Keyed, Writes};
use crate::{Level, Path, SlotWrite};

/// `None` for any other patch.
pub(super) fn parse(text: &[u8]) -> Option<Whole> {
    let patch: Json = serde_json::from_slice(text).ok()?;
    let members = patch.as_object().filter(|members| members.len() == 1)?;
    Whole::read(members.get("append")?)
}

/// Adds `more` to the end of a string or list, or to the elements of another kind. Creates an absent key.
pub(super) fn append<S: ReadState>(keyed: &Keyed<'_, S>, more: &Whole) -> Writes<S> {
    if keyed.entry.level < Level::MIXED_APPENDS {
        let problem = "appending to a Mixed key requires feature level 10";
        return Err(Refusal::RegionTooOld.because(problem.into()).into());
    }
    // Readers see the first kind in path order.
    let (mut shown, mut last) = (None::<Kind>, None::<Path>);
    keyed.each_below(&Path::root(), &mut |path, slot| {
        let kind = Kind::of(&path).map(Kind::shown);
        if kind.is_some() && element::is_live(&slot) && (shown.is_none() || shown == kind) {
            (shown, last) = (kind, Some(path));
        }
    })?;
    let (Some(kind), Some(last)) = (shown, last) else {
        return whole::replace(keyed, Some(more));
    };
    if kind != more.kind {
        let problem = format!("cannot append a {} to a {}", more.kind.name(), kind.name());
        return Err(Rejection::TypeMismatch(problem).into());
    }
    let too_long = || Rejection::TooLarge(format!("the {} would be too long", kind.name()));
    let seed = whole::position_seed(keyed);
    let mut previous = (kind == Kind::List).then(|| element::id_in(&last));
    let end = more.last_id.map(|id| Element {
        name: id.name(b""),
        value: Bytes::new(),
    });
    let elements = more.elements.iter().map(|one| (kind, one));
    let mut edits = BTreeMap::new();
    for (kind, one) in elements.chain(end.iter().map(|one| (Kind::StreamEnd, one))) {
        let next = position::between(previous.as_deref(), None, seed, keyed.entry.level)
            .ok_or_else(too_long)?;
        previous = Some(next.clone());
        let (name, mut value) = (kind.copied_name(&one.name, next), one.value.clone());
        if kind == Kind::String {
            let slot = keyed.slot(&last)?;
            let start = Element::of(kind, &name, &slot).unwrap_or_default().value;
            value = Bytes::from([&start[..], &value[..]].concat());
        }
        if value.len() > VALUE_BYTES_MAX {
            return Err(too_long().into());
        }
        edits.insert(
            kind.path(&element::id(&name)),
            (kind, Edit::replacing(name, Some(value))),
        );
    }
    let mut writes = Vec::new();
    for (path, (kind, edit)) in edits {
        let slot = keyed.slot(&path)?;
        edit.write(kind, &path, &slot, &mut writes);
    }
    writes.push(SlotWrite::Mark { path: Path::root() });
    Ok(writes)
}
