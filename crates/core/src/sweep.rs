//! Sweeping: old tombstones go by an entry, so that regions cannot differ. See docs/develop/retention.md.

use crate::entry::{Operation, SlotWrite};
use crate::ids::ReplicaId;
use crate::member::{MemberState, Regions};
use crate::path::Path;
use crate::slot::Slot;
use crate::state::{ReadState, SlotName};
use crate::version_vector::VersionVector;

/// The region that is to sweep a slot which holds only tombstones that `old` covers: the one that wrote the last of them,
/// or else the active member that was admitted first.
#[must_use]
pub fn sweeper(slot: &Slot, old: &VersionVector, members: &Regions) -> Option<ReplicaId> {
    if !slot.is_deleted() || !slot.siblings.iter().all(|v| old.covers(v.dot)) {
        return None;
    }
    responsible(slot.siblings.last()?.dot.replica, members)
}

/// Who clears up after an origin: itself, or else the active member that was admitted first.
#[must_use]
pub fn responsible(origin: ReplicaId, members: &Regions) -> Option<ReplicaId> {
    std::iter::once(origin)
        .chain(members.present().map(|member| member.replica))
        .find(|replica| members.state(*replica) == Some(MemberState::Active))
}

/// The operation that sweeps a slot.
#[must_use]
pub fn operation(at: &SlotName, slot: &Slot) -> Operation {
    let tombstones = slot
        .siblings
        .iter()
        .map(|v| (v.dot.replica, v.dot.seq))
        .collect();
    at.operation(vec![SlotWrite::Sweep {
        path: at.path.clone(),
        tombstones,
    }])
}

/// Whether an operation, not applied yet, may bring back what was deleted after its context and swept since. There would be
/// no tombstone for it to conflict with. `swept` covers the swept tombstones of its collection.
///
/// # Errors
/// When the state cannot be read.
pub fn may_revive<S: ReadState>(
    state: &S,
    operation: &Operation,
    swept: &VersionVector,
) -> Result<bool, S::Error> {
    let Some(context) = operation
        .context
        .as_ref()
        .filter(|context| !context.covers_all(swept))
    else {
        return Ok(false);
    };
    let root = state.slot(&operation.slot(&Path::root()))?;
    if !root.siblings.is_empty() && context.covers_all(&root.swept) {
        return Ok(false);
    }
    for write in operation.writes.stream() {
        if let SlotWrite::Assign { path, content, .. } = &*write
            && content.is_live()
            && state.slot(&operation.slot(path))?.siblings.is_empty()
        {
            return Ok(true);
        }
    }
    Ok(false)
}
