//! Extends a Mixed key over HTTP, so that an import can write a key that exceeds one request.
//!
//! The change is a PATCH such as `{"append": {"list": ["a"]}, "part": 1}`. Operations on a Mixed key are reserved for drafts.
//! The request alone determines which slots it writes, so the copies of a retried request add each element once.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use serde_json::Value as Json;

use super::element::{self, Edit, Element, Kind, VALUE_BYTES_MAX};
use super::whole::{self, Whole};
use super::{names, position};
use crate::intent::{Refusal, Rejection};
use crate::state::ReadState;
use crate::writer::{Failure, Keyed, Writes};
use crate::{Level, Path, SlotWrite};

/// What the rest of a page counts towards the limit of a batch. Its real size differs between nodes.
const PAGE_SLOTS: usize = 4096;

/// A further part of a large key.
pub(in crate::types) struct Append {
    more: Whole,
    /// Orders the parts of a list.
    part: u64,
}

/// `None` for any other patch.
pub(super) fn parse(text: &[u8]) -> Option<Result<Append, Rejection>> {
    const SHAPE: &str = r#"expected {"append": VALUE} with a value as in PUT, optionally "base64": true, and for a list a "part" number below 1000000"#;
    let mut patch: Json = crate::depth::parse(text).ok()?;
    let value = patch.as_object_mut()?.remove("append")?;
    Some(read(value, &patch).ok_or_else(|| Rejection::InvalidValue(SHAPE.into())))
}

fn read(mut value: Json, options: &Json) -> Option<Append> {
    let decode = |text: &str| Some(names::text(&STANDARD.decode(text).ok()?).into_owned());
    let mut part = None;
    for (name, argument) in options.as_object()? {
        match (name.as_str(), argument.as_bool()) {
            ("part", _) => {
                part = Some(
                    argument
                        .as_u64()
                        .filter(|part| *part < position::PARTS_MAX)?,
                );
            }
            ("base64", Some(true)) => value = names::convert(value, &decode)?,
            ("base64", Some(false)) => {}
            _ => return None,
        }
    }
    let more = Whole::read(&value)?;
    let part = part.or((more.kind != Kind::List).then_some(0))?;
    Some(Append { more, part })
}

/// Extends a string, or adds elements to a key of another kind. Creates an absent key.
pub(super) fn append<S: ReadState>(
    keyed: &Keyed<'_, S>,
    Append { more, part }: &Append,
) -> Writes<S> {
    if keyed.entry.level < Level::MIXED_APPENDS {
        let problem = "appending to a Mixed key requires feature level 10";
        return Err(Refusal::RegionTooOld.because(problem.into()).into());
    }
    whole::check_key(&keyed.root.key)?;
    let kind = stored_kind(keyed)?.unwrap_or(more.kind);
    if kind != more.kind {
        let problem = format!("cannot append a {} to a {}", more.kind.name(), kind.name());
        return Err(Rejection::TypeMismatch(problem).into());
    }
    let positions = position::of_part(*part, whole::position_seed(keyed));
    let end = more.last_id.map(|id| Element {
        name: id.name(b""),
        value: Bytes::new(),
    });
    let elements = more.elements.iter().map(|one| (kind, one));
    let mut edits = BTreeMap::new();
    for ((kind, one), next) in elements
        .chain(end.iter().map(|one| (Kind::StreamEnd, one)))
        .zip(positions)
    {
        let (name, mut value) = (kind.copied_name(&one.name, next), one.value.clone());
        if kind == Kind::String {
            let path: Path = kind.path(b"");
            let mut slot = keyed.slot(&path)?;
            if let Some(shown) = element::latest_value(&slot) {
                keyed.restore_shown(&path, &mut slot, &shown)?;
            }
            let start = Element::of(kind, &name, &slot).unwrap_or_default().value;
            value = Bytes::from([&start[..], &value[..]].concat());
        }
        if value.len() > VALUE_BYTES_MAX {
            return Err(Rejection::TooLarge("the value would exceed 8 MiB".into()).into());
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

/// Readers see the first kind in path order. This stops there, so a part costs the same however large the key is.
fn stored_kind<S: ReadState>(keyed: &Keyed<'_, S>) -> Result<Option<Kind>, Failure<S::Error>> {
    let mut after = None::<Path>;
    loop {
        let page = keyed
            .state
            .page_below(&keyed.root, after.as_ref())
            .map_err(Failure::State)?;
        for (path, slot) in &page.slots {
            keyed.extent.read(1)?;
            if let Some(kind) = Kind::of(path).filter(|_| element::is_live(slot)) {
                keyed.extent.read(PAGE_SLOTS)?;
                return Ok(Some(kind.shown()));
            }
        }
        after = page.next;
        if after.is_none() {
            return Ok(None);
        }
    }
}
