//! The position of a ledger row, and what has happened to its slot since the conflict.

use atoll_core::state::{ConflictId, ReadState as _, SlotName};
use atoll_core::{Dot, Timestamp};

use crate::StoreError;
use crate::detach::Detach as _;
use crate::engine::{Family, Read};
use crate::query::Slots;
pub use crate::records::ledger_values::ResolvingWrite;
use crate::records::{ledger_row, ledger_values};
use crate::transaction::Transaction;

/// Orders the rows of all kinds, identically in every region.
#[must_use]
pub fn position(detected: Timestamp, id: ConflictId) -> Vec<u8> {
    [&detected.0.to_be_bytes()[..], &id.0.to_be_bytes()[..]].concat()
}

/// The first write that replaced both versions of a row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Resolution {
    /// When it was made.
    pub time: Timestamp,
    /// `None` once an ordinary write has been replaced and pruned.
    pub write: Option<ResolvingWrite>,
}

/// How a row was resolved; `None` unless a write has replaced both versions.
///
/// # Errors
/// When the ledger cannot be read.
pub fn resolution(read: &dyn Read, id: ConflictId) -> Result<Option<Resolution>, StoreError> {
    let Some(kept) = ledger_row::read(read, id)? else {
        return Ok(None);
    };
    let (state, at) = (Transaction::new(read, 0), &kept.row.at);
    let siblings = state.slot(at)?.siblings;
    let describe = |dot: Dot| -> Result<ResolvingWrite, StoreError> {
        let resolver = state
            .with_entry(dot, |entry| entry.resolver.clone())?
            .flatten();
        let current = siblings.iter().find(|version| version.dot == dot);
        Ok(ResolvingWrite {
            dot,
            user: resolver.map(|it| it.user).unwrap_or_default(),
            content: state
                .said(at, dot)?
                .or_else(|| current.map(|version| version.content.clone())),
        })
    };
    let in_history = state.resolution(&kept.row)?;
    let Some(time) = kept.resolved.or(in_history.map(|(time, _)| time)) else {
        return Ok(None);
    };
    let record = read.get(Family::Ledger, &ledger_values::key(id))?;
    let mut write = record
        .map(ledger_values::decode_result)
        .transpose()?
        .flatten();
    if write.is_none() {
        // After pruning, history may offer a later write than the one whose time the row has noted.
        let current = siblings.iter().map(|version| (version.time, version.dot));
        let found = in_history
            .into_iter()
            .chain(current)
            .find(|(written, _)| *written == time);
        write = found.map(|(_, dot)| describe(dot)).transpose()?;
    }
    if let Some(write) = &mut write {
        write.content = write.content.detached();
    }
    Ok(Some(Resolution { time, write }))
}

/// A slot and the slots above it, in path order. The size of the key does not matter.
///
/// # Errors
/// When the state cannot be read.
pub fn slots_along(read: &dyn Read, at: &SlotName) -> Result<Slots, StoreError> {
    let (state, mut paths) = (Transaction::new(read, 0), at.path.above());
    paths.push(at.path.clone());
    paths.sort();
    let mut slots = Slots::new();
    for path in paths {
        let slot = state.slot(&at.at(path.clone()))?;
        slots.push((path, slot));
    }
    Ok(slots)
}
