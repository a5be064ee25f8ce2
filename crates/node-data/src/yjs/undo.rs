//! The update that takes a text back to what it was. Editors merge it like any other.

use std::fmt::Write as _;

use bytes::Bytes;
use yrs::branch::BranchPtr;
use yrs::types::text::YChange;
use yrs::updates::decoder::Decode as _;
use yrs::{
    Any, Array as _, ArrayRef, Doc, Map as _, MapRef, Out, ReadTxn, StateVector, Text as _,
    TextRef, Transact as _, UndoManager,
};

use super::document::{self, Readable};
use super::repair::Roots;
use super::updates;
use crate::DataError;

/// `None` if the text shows the same now as then. The result is tried out before it is given.
pub(crate) fn back_to(then: &Bytes, now: &Bytes) -> Result<Option<Bytes>, DataError> {
    let (wanted, shown) = (Content::of(then)?, Content::of(now)?);
    if wanted == shown {
        return Ok(None);
    }
    let known = updates::state_vector(std::slice::from_ref(now))?;
    let since = Readable::of(now, Roots::Other)?;
    let update = document::with_room_for(then, Roots::Other, Some(&since), |doc: &Doc| {
        let mut manager = UndoManager::new();
        for (name, _) in wanted.0.iter().chain(&shown.0) {
            manager.expand_scope(doc, &doc.get_or_insert_array(name.as_str()));
        }
        since.apply_to(doc)?;
        manager.undo_blocking();
        let known = StateVector::decode_v1(&known).ok()?;
        Some(Bytes::from(
            doc.transact().encode_state_as_update_v1(&known),
        ))
    })?;
    let update = update.ok_or(DataError::NotMerged)?;
    let result = Content::of(&updates::merge(&[now.clone(), update.clone()])?)?;
    ((result == wanted).then_some(Some(update))).ok_or(DataError::NotMerged)
}

/// What each root that is not empty shows, by name. An update does not say of what kind it is, so all kinds are read.
#[derive(PartialEq)]
struct Content(Vec<(String, String)>);

impl Content {
    fn of(update: &[u8]) -> Result<Content, DataError> {
        document::with_document(update, |doc| {
            let txn = doc.transact();
            let roots = txn.root_refs().map(|(name, root)| {
                let mut shown = String::new();
                if let Some(branch) = root.try_branch() {
                    show_branch(&mut shown, &txn, branch.into());
                }
                (name.to_owned(), shown)
            });
            let mut roots = Vec::from_iter(roots.filter(|(_, shown)| !shown.is_empty()));
            roots.sort_unstable();
            Content(roots)
        })
    }
}

fn show(shown: &mut String, txn: &impl ReadTxn, value: &Out) {
    match (value, value.try_branch()) {
        (Out::Any(any), _) => show_json(shown, any),
        (_, Some(branch)) => {
            let _ = write!(shown, "{}(", branch.type_ref());
            show_branch(shown, txn, branch.into());
            shown.push(')');
        }
        (_, None) => shown.push_str("document"),
    }
    shown.push(',');
}

fn show_branch(shown: &mut String, txn: &impl ReadTxn, branch: BranchPtr) {
    let map = MapRef::from(branch);
    let mut members = Vec::from_iter(map.iter(txn));
    members.sort_unstable_by_key(|(name, _)| *name);
    for (name, value) in members {
        let _ = write!(shown, "{name:?}:");
        show(shown, txn, &value);
    }
    let runs = TextRef::from(branch).diff(txn, YChange::identity);
    if !(runs.iter()).any(|run| matches!(run.insert, Out::Any(Any::String(_)))) {
        let items = ArrayRef::from(branch);
        return items.iter(txn).for_each(|item| show(shown, txn, &item));
    }
    // Where runs end depends on formats that have no effect.
    let mut last = None;
    for run in runs {
        let formats = run.attributes.filter(|formats| !formats.is_empty());
        if last.replace(formats.clone()).as_ref() != Some(&formats) {
            show_json(shown, &formats);
        }
        match &run.insert {
            Out::Any(Any::String(text)) => {
                shown.extend(text.chars().flat_map(char::escape_default));
            }
            other => show(shown, txn, other),
        }
    }
}

fn show_json(shown: &mut String, value: &impl serde::Serialize) {
    let mut value = serde_json::to_value(value).unwrap_or_default();
    value.sort_all_objects();
    let _ = write!(shown, "\n{value}\n");
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use proptest::prelude::*;
    use yrs::{XmlElementPrelim, XmlFragment as _, XmlTextPrelim};

    use super::super::shown;
    use super::*;
    use atoll_api::http::RootKind;

    fn edit(doc: &Doc, steps: &[(u8, u32)]) -> Bytes {
        let (text, map) = (doc.get_or_insert_text("t"), doc.get_or_insert_map("m"));
        let xml = doc.get_or_insert_xml_fragment("x");
        let mut txn = doc.transact_mut();
        for &(kind, n) in steps {
            let (length, children) = (text.len(&txn), xml.len(&txn));
            let bold = [("bold".into(), Any::Bool(n % 2 == 0))].into();
            match kind {
                0 if length > 0 => text.remove_range(&mut txn, n % length, 1),
                1 if length > 0 => text.format(&mut txn, n % length, 1, bold),
                2 => drop(map.insert(&mut txn, (n % 3).to_string(), n)),
                3 => drop(map.remove(&mut txn, &(n % 3).to_string())),
                4 if children > 0 => xml.remove_range(&mut txn, n % children, 1),
                5 => {
                    let line =
                        xml.insert(&mut txn, n % (children + 1), XmlElementPrelim::empty("p"));
                    line.push_back(&mut txn, XmlTextPrelim::new(n.to_string()));
                }
                _ => text.insert(&mut txn, n % (length + 1), &n.to_string()),
            }
        }
        drop(txn);
        (doc.transact()
            .encode_state_as_update_v1(&StateVector::default()))
        .into()
    }

    fn steps() -> impl Strategy<Value = Vec<(u8, u32)>> {
        prop::collection::vec((0..8_u8, 0..100_u32), 0..30)
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: atoll_dice::cases(200), rng_seed: prop::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn any_edits_are_undone_and_a_second_time_changes_nothing(before in steps(), after in steps()) {
            let doc = Doc::with_client_id(1);
            let (then, now) = (edit(&doc, &before), edit(&doc, &after));
            let undone = back_to(&then, &now).unwrap();
            let result = updates::merge(&Vec::from_iter([now].into_iter().chain(undone))).unwrap();
            for (kind, name) in [(RootKind::Text, "t"), (RootKind::Map, "m"), (RootKind::Xml, "x")] {
                prop_assert_eq!(shown::root(&result, kind, name).unwrap(), shown::root(&then, kind, name).unwrap());
            }
            prop_assert_eq!(back_to(&then, &result).unwrap(), None);
        }
    }
}
