//! Neutralizes items that contradict the rest of a text, before the text is loaded by an editor or `yrs`, or compacted.
//!
//! A write cannot reject such items, because the items that they refer to may arrive later, or from another region.

use std::collections::BTreeMap;

use super::clocks::{Clocks, Id, Stretch};
use super::hazards;
use super::lib0::Reader;
use super::merged::Merged;
use super::run::{Run, kind};

/// The first content bytes of an array, an XML element and an XML fragment.
const LIST_TYPES: [u8; 3] = [0, 3, 4];

/// How the caller reads the roots, whose types an update does not record.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Roots {
    Lists,
    Other,
}

/// A parent, as a shared type or the name of a root, and the key if the parent is a map.
type Container<'a> = (Option<Id>, &'a [u8], Option<&'a [u8]>);

/// Returns whether anything has changed, which never happens to a text that Yjs has written.
pub(super) fn structure(merged: &mut Merged<'_>) -> bool {
    let (mut is_changed, mut deleted) = (false, Clocks::default());
    for index in 0..merged.runs.len() {
        // Yjs discards an item whose parent is not a shared type, whereas `yrs` rejects the whole text.
        let parent = merged.runs[index]
            .parent_id()
            .and_then(|id| merged.find(id));
        if parent
            .map(|at| merged.runs[at])
            .is_some_and(|run| run.kind != kind::TYPE && !run.is_hollow())
        {
            merged.runs[index].hollow(kind::GARBAGE);
            is_changed = true;
        } else if hazards::is_invalid_subdocument(&merged.runs[index]) {
            merged.runs[index].hollow(kind::DELETED);
            deleted.add(merged.runs[index].stretch());
            is_changed = true;
        }
    }
    let anchors = anchors(merged);
    for (index, anchor) in anchors.iter().enumerate() {
        let run = merged.runs[index];
        let [left, right] = [run.left, run.right].map(|id| anchors[merged.find(id?)?]);
        // `yrs` would combine the parent of one neighbor with the map key of the other, and delete the first. Yjs would discard
        // the item, and all later edits next to it, once the right neighbor's parent is deleted.
        if left.zip(right).is_some_and(|(a, b)| a != b) {
            merged.runs[index].right = None;
            is_changed = true;
        }
        // A key has one value. Yjs throws if it finds more while it collects the map.
        if run.length > 1 && !run.is_hollow() && anchor.is_some_and(|at| merged.runs[at].has_key) {
            deleted.add(Stretch {
                first: run.id,
                end: run.end() - 1,
            });
        }
    }
    is_changed |= !merged.deleted.covers(&deleted);
    merged.deleted.0.extend(deleted.0);
    merged.deleted.settle();
    is_changed
}

/// For each run, whether the run is in a list.
pub(super) fn in_lists(merged: &Merged<'_>, roots: Roots) -> Vec<bool> {
    let is_list = |anchor: usize| match merged.runs[anchor].parent_id() {
        None => roots == Roots::Lists,
        Some(id) => merged
            .find(id)
            .and_then(|at| merged.runs[at].content.first())
            .is_some_and(|first| LIST_TYPES.contains(first)),
    };
    anchors(merged)
        .iter()
        .map(|anchor| anchor.is_some_and(is_list))
        .collect()
}

/// In a list, each UTF-16 unit of a string is an element, and half of a surrogate pair is U+FFFD.
pub(super) fn split_surrogate_pairs(text: &[u8]) -> Vec<u8> {
    let text = String::from_utf8_lossy(text);
    text.replace(|c: char| c.len_utf16() == 2, "\u{fffd}\u{fffd}")
        .into_bytes()
}

/// For each run, a run that names its container. All runs of a container get the same one. Visits each run once.
fn anchors(merged: &Merged<'_>) -> Vec<Option<usize>> {
    let count = merged.runs.len();
    let (mut anchors, mut is_visited) = (vec![None; count], vec![false; count]);
    let (mut chain, mut containers) = (Vec::new(), BTreeMap::new());
    for first in 0..count {
        let mut index = first;
        while !std::mem::replace(&mut is_visited[index], true) {
            chain.push(index);
            let run = &merged.runs[index];
            let mut neighbors = run
                .left
                .into_iter()
                .chain(run.right)
                .filter_map(|id| merged.find(id));
            match neighbors.find(|at| merged.runs[*at].kind != kind::GARBAGE) {
                Some(next) => index = next,
                None => {
                    anchors[index] =
                        container(run).map(|name| *containers.entry(name).or_insert(index));
                }
            }
        }
        let anchor = anchors[index];
        for member in chain.drain(..) {
            anchors[member] = anchor;
        }
    }
    anchors
}

/// `None` if the run inherits its container from a neighbor.
fn container<'a>(run: &Run<'a>) -> Option<Container<'a>> {
    let mut reader = Reader(run.parent);
    let root: &[u8] = if reader.number().ok()? == 0 {
        // Skips the client and the clock.
        reader.number().ok()?;
        reader.number().ok()?;
        &[]
    } else {
        reader.bytes().ok()?
    };
    Some((run.parent_id(), root, reader.bytes().ok()))
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use atoll_api::http::RootKind;

    use crate::yjs::{shown, updates};

    /// Client 5 writes "ok" to the root `t`, an empty array to `m.k`, and `<p>` to `x`, at the clocks 0, 2 and 3.
    const GOOD: &[u8] =
        b"\x01\x03\x05\x00\x04\x01\x01t\x02ok\x27\x01\x01m\x01k\x00\x07\x01\x01x\x03\x01p\x00";

    fn render_with(item: &[u8], kind: RootKind, root: &str) -> String {
        let update = [&b"\x01\x01\x02\x00"[..], item, &b"\x00"[..]].concat();
        let text = updates::merge(&[Bytes::from_static(GOOD), update.into()]).unwrap();
        shown::root(&text, kind, root).unwrap()
    }

    #[test]
    fn no_parent_or_neighbors_of_an_item_hide_the_existing_content() {
        let mut heads = Vec::new();
        for a in 0..5_u8 {
            heads.extend([vec![0x04, 0, 5, a], vec![0x84, 5, a], vec![0x44, 5, a]]);
            heads.extend((0..5).map(|b| vec![0xc4, 5, a, 5, b]));
        }
        for head in heads {
            let item = [&head[..], "\x04🙂".as_bytes()].concat();
            assert_eq!(
                render_with(&item, RootKind::Text, "t").replace('🙂', ""),
                "ok",
                "{head:?}"
            );
            assert_eq!(
                render_with(&item, RootKind::Xml, "x"),
                "<p></p>",
                "{head:?}"
            );
            assert!(
                render_with(&item, RootKind::Map, "m").starts_with(r#"{"k":"#),
                "{head:?}"
            );
        }
    }

    #[test]
    fn an_update_that_reuses_clocks_hides_nothing() {
        // "abc", of which "a" is deleted, and then the same clocks after an item that does not exist.
        let good = Bytes::from_static(b"\x01\x02\x05\x00\x01\x01\x01t\x01\x84\x05\x00\x02bc\x00");
        let reused = Bytes::from_static(b"\x01\x01\x05\x00\x84\x07\x00\x03xyz\x00");
        let text = updates::merge(&[good, reused]).unwrap();
        assert_eq!(shown::root(&text, RootKind::Text, "t").unwrap(), "bc");
    }

    #[test]
    fn a_stored_subdocument_without_options_is_served_as_deleted() {
        let stored = Bytes::from_static(b"\x01\x01\x05\x00\x09\x01\x01t\x01g\x7e\x00");
        let deleted = b"\x01\x01\x05\x00\x01\x01\x01t\x01\x01\x05\x01\x00\x01";
        assert_eq!(updates::for_editors(&[stored]).unwrap(), deleted[..]);
        assert_eq!(
            updates::for_editors(&[Bytes::from_static(GOOD)]).unwrap(),
            GOOD
        );
    }

    #[test]
    fn a_string_read_as_an_array_has_one_element_for_each_utf16_unit() {
        let array = render_with("\x04\x01\x01a\x05🙂!".as_bytes(), RootKind::Array, "a");
        assert_eq!(array, "[\"\u{fffd}\",\"\u{fffd}\",\"!\"]");
    }
}
