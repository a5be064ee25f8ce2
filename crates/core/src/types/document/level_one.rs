//! Writing Documents at level 1: a PUT writes every field, and what replaces an object clears what it had seen of it.
//!
//! Nodes of the first release make the same slot writes of the same command, so nothing here may change.

use serde_json::Value as Json;

use crate::content::Content;
use crate::entry::SlotWrite;
use crate::path::Path;
use crate::rejection::Rejection;
use crate::state::ReadState;
use crate::types::parse::{Fields, json_content};
use crate::view;
use crate::writer::{Failure, Keyed, Writes};

/// Sets the whole document. A field that was there and is not any more gets a tombstone.
pub(super) fn put<S: ReadState>(keyed: &Keyed<'_, S>, fields: &Fields) -> Writes<S> {
    let mut wanted: Vec<(Path, Content)> = vec![(Path::root(), Content::Object)];
    flatten(&Path::root(), fields, &mut wanted);
    wanted.sort_by(|a, b| a.0.cmp(&b.0));

    let mut writes = Vec::with_capacity(wanted.len());
    // What lies below a path follows it.
    let mut gone: Option<Path> = None;
    let (total, mut fits) = (keyed.extent.for_removals(), Ok::<(), Rejection>(()));
    keyed.each_below(&Path::root(), &mut |path, slot| {
        let stays = wanted.binary_search_by(|w| w.0.cmp(&path)).is_ok();
        let below_gone = gone
            .as_ref()
            .is_some_and(|g| path.as_bytes().starts_with(g.as_bytes()));
        if fits.is_ok() && !stays && !below_gone && keyed.sees_live(&slot) {
            fits = total.add_path(&path);
            writes.push(keyed.replace(path.clone(), &slot, Content::Tombstone));
            gone = Some(path);
        }
    })?;
    fits?;
    for (path, content) in wanted {
        let slot = keyed.slot(&path)?;
        writes.push(keyed.assign(path, &slot, content));
    }
    Ok(writes)
}

/// Changes the fields that the merge patch names (RFC 7396), and only those.
pub(super) fn patch<S: ReadState>(keyed: &Keyed<'_, S>, fields: &Fields) -> Writes<S> {
    let mut writes = Vec::new();
    patch_object(keyed, &Path::root(), fields, &mut writes)?;
    Ok(writes)
}

/// Deletes the document: a tombstone at its root, and every field that was seen goes.
pub(super) fn delete<S: ReadState>(keyed: &Keyed<'_, S>) -> Writes<S> {
    let root = keyed.slot(&Path::root())?;
    if !keyed.any_below(&Path::root(), |slot| keyed.sees_live(slot))? && !keyed.sees_live(&root) {
        return Ok(vec![]);
    }
    Ok(vec![keyed.replace(Path::root(), &root, Content::Tombstone)])
}

fn patch_object<S: ReadState>(
    keyed: &Keyed<'_, S>,
    path: &Path,
    fields: &Fields,
    writes: &mut Vec<SlotWrite>,
) -> Result<(), Failure<S::Error>> {
    let slot = keyed.slot(path)?;
    if !view::shows_object(&keyed.lens, &slot) {
        writes.push(keyed.replace(path.clone(), &slot, Content::Object));
        let mut wanted = Vec::new();
        flatten(path, &without_nulls(fields), &mut wanted);
        for (path, content) in wanted {
            let slot = keyed.slot(&path)?;
            writes.push(keyed.assign(path, &slot, content));
        }
        return Ok(());
    }
    writes.push(keyed.assign(path.clone(), &slot, Content::Object));
    for (name, value) in fields {
        let field = path.child(name.as_bytes());
        match value {
            Json::Object(inner) => patch_object(keyed, &field, inner, writes)?,
            Json::Null => {
                let slot = keyed.slot(&field)?;
                if keyed.sees_live(&slot)
                    || keyed.any_below(&field, |below| keyed.sees_live(below))?
                {
                    writes.push(keyed.replace(field, &slot, Content::Tombstone));
                }
            }
            leaf => {
                let slot = keyed.slot(&field)?;
                let holds_object = slot.siblings.iter().any(|v| v.content == Content::Object);
                let content = json_content(leaf);
                writes.push(if holds_object || keyed.any_below(&field, |_| true)? {
                    keyed.replace(field, &slot, content)
                } else {
                    keyed.assign(field, &slot, content)
                });
            }
        }
    }
    Ok(())
}

/// The slots of an object's fields, its own mark excluded.
fn flatten(path: &Path, fields: &Fields, out: &mut Vec<(Path, Content)>) {
    for (name, value) in fields {
        let field = path.child(name.as_bytes());
        if let Json::Object(inner) = value {
            out.push((field.clone(), Content::Object));
            flatten(&field, inner, out);
        } else {
            out.push((field, json_content(value)));
        }
    }
}

fn without_nulls(fields: &Fields) -> Fields {
    let kept = fields.iter().filter(|(_, value)| !value.is_null());
    kept.map(|(name, value)| match value {
        Json::Object(inner) => (name.clone(), Json::Object(without_nulls(inner))),
        other => (name.clone(), other.clone()),
    })
    .collect()
}
