//! Finds the twins among the changes that a merge function would add up.
//!
//! Versions summarise old changes, and readers cannot rely on the log. The twins are therefore recorded in the versions.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;

use super::{Retraction, Twin, TwinState, each_twinned, shares_key, writes_to};
use crate::content::Content;
use crate::entry::{IndexedEntry, Scope, SlotWrite};
use crate::ids::Dot;
use crate::merge::changes::History;
use crate::merge::copies::{CopiedChange, Copies};
use crate::provenance::Keeps;
use crate::slot::Slot;
use crate::state::SlotName;

/// Limits the copies in one retraction entry.
pub(super) const ENTRY_BYTES_MAX: usize = 4 << 20;
/// Limits the copies in one slot, because later writes repeat them.
const SLOT_BYTES_MAX: usize = 256 << 10;

/// `room_bytes` is what remains of [`ENTRY_BYTES_MAX`].
pub(super) fn retractions<S: TwinState>(
    state: &S,
    at: &SlotName,
    slot: &Slot,
    room_bytes: &mut usize,
) -> Result<Vec<SlotWrite>, S::Error> {
    let versions = Vec::from_iter(
        slot.current()
            .filter(|one| matches!(one.provenance.keeps, Keeps::Changes(_))),
    );
    if versions.len() < 2 {
        return Ok(Vec::new());
    }
    let history = History::of(&versions);
    let mut known = BTreeSet::from_iter(history.copies.0.iter().map(|one| one.dot));
    let mut free_bytes = SLOT_BYTES_MAX
        .saturating_sub(history.copies.bytes())
        .min(*room_bytes / versions.len());
    let mut found = Copies::default();
    let mut add_copies = |dot: Dot, twins: &[Twin]| -> Result<bool, S::Error> {
        if known.contains(&dot) && twins.iter().all(|twin| known.contains(&twin.dot)) {
            return Ok(true);
        }
        let mut copies = copies_of(state, at, dot, twins)?;
        copies.0.retain(|one| !known.contains(&one.dot));
        if let Some(rest) = free_bytes.checked_sub(copies.bytes()) {
            free_bytes = rest;
            known.extend(copies.0.iter().map(|one| one.dot));
            found.merge(&copies);
        }
        Ok(true)
    };
    // Only the changes that some versions lack can count twice.
    for change in history.unshared() {
        let first = Dot::new(change.dot.replica, change.first);
        each_twinned(state, first, change.dot.seq, &mut add_copies)?;
    }
    if found.0.is_empty() {
        return Ok(Vec::new());
    }
    *room_bytes -= found.bytes() * versions.len();
    let found = Arc::new(found);
    Ok(versions
        .iter()
        .map(|one| Retraction::Changes(one.dot, Arc::clone(&found)).write(at))
        .collect())
}

/// The changes of an entry and its twins. Empty unless several of them wrote the slot.
fn copies_of<S: TwinState>(
    state: &S,
    at: &SlotName,
    dot: Dot,
    twins: &[Twin],
) -> Result<Copies, S::Error> {
    let read = |entry: &IndexedEntry| change_of(state, entry, at);
    let mut copies = Copies::default();
    let Some(own) = state.read_entry(dot, Scope::Slot(at), read)?.flatten() else {
        return Ok(copies);
    };
    for twin in twins {
        if let Some(logged) = state.read_entry(twin.dot, Scope::Slot(at), read)? {
            copies.0.extend(logged);
        } else if state.read_entry(dot, Scope::Header, |entry| {
            shares_key(state, entry, twin, at)
        })? == Some(true)
        {
            copies.0.insert(CopiedChange {
                dot: twin.dot,
                time: twin.time,
                ..own.clone()
            });
        }
    }
    if !copies.0.is_empty() {
        copies.0.insert(own);
    }
    Ok(copies)
}

fn change_of<S: TwinState>(state: &S, entry: &IndexedEntry, at: &SlotName) -> Option<CopiedChange> {
    writes_to(state, entry, at).find_map(|write| {
        let SlotWrite::Assign {
            content: Content::Value(to),
            keeps: Keeps::Changes(changes),
            ..
        } = &write
        else {
            return None;
        };
        // A merge function gets only JSON.
        if to.media.is_some() {
            return None;
        }
        let from = changes.from.as_ref().filter(|value| value.media.is_none());
        // Slices would keep each whole entry in memory.
        Some(CopiedChange {
            request: changes.request?,
            to: Bytes::copy_from_slice(&to.data),
            dot: entry.version_dot(),
            time: entry.time,
            from: from.map(|value| Bytes::copy_from_slice(&value.data)),
        })
    })
}
