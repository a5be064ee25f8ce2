//! The last value that versions have in common, for siblings and ledger rows; below level 9 also for merge functions.
//!
//! It travels with the versions, since regions forget history at different moments. What a version replaced is not
//! enough: after two edits on each side of a cut, that has one side's first edit in it, which the merge would take back.
//! So a version keeps its newest ancestor of each origin, back to the newest that is stable. The last version that two
//! sides have in common was written on one of them, and is then the other side's newest of that origin.

use std::cmp::Reverse;
use std::sync::Arc;

use crate::abridged::is_digest;
use crate::content::{Content, Value};
use crate::ids::Dot;
use crate::provenance::{Ancestor, Keeps};
use crate::slot::{Slot, Version};
use crate::version_vector::VersionVector;

/// Of the ancestors of one version; the oldest are left out.
const ANCESTORS_BYTES_MAX: usize = 3 << 19;

pub(super) fn keeps(slot: &Slot, context: &VersionVector, stable: &VersionVector) -> Keeps {
    let mut all = Vec::new();
    for version in slot.current() {
        all.extend_from_slice(version.provenance.keeps.ancestors());
        if let Content::Value(value) = &version.content {
            all.push(Ancestor {
                dot: version.dot,
                time: version.time,
                value: value.clone(),
            });
        }
    }
    all.retain(|ancestor| context.covers(ancestor.dot));
    // A whole copy of an ancestor precedes its digests.
    all.sort_by_key(|one| (Reverse((one.time, one.dot)), is_digest(&one.value)));
    let (mut kept, mut bytes) = (Vec::<Ancestor>::new(), 0);
    for ancestor in all {
        let is_stable = stable.covers(ancestor.dot);
        if is_stable
            || kept
                .iter()
                .all(|newer| newer.dot.replica != ancestor.dot.replica)
        {
            bytes += ancestor.value.data.len();
            kept.extend((bytes <= ANCESTORS_BYTES_MAX).then_some(ancestor));
        }
        if is_stable {
            break;
        }
    }
    if kept.is_empty() {
        Keeps::Nothing
    } else {
        Keeps::Ancestors(Arc::new(kept))
    }
}

/// The newest version that all of these descend from.
pub(super) fn base<'a>(versions: &[&'a Version]) -> Option<&'a Value> {
    let ancestors = |version: &&'a Version| version.provenance.keeps.ancestors();
    let has_seen = |version, dot: Dot| {
        ancestors(version)
            .iter()
            .any(|own| own.dot.replica == dot.replica && own.dot.seq >= dot.seq)
    };
    let common = versions
        .iter()
        .flat_map(ancestors)
        .filter(|one| versions.iter().all(|version| has_seen(version, one.dot)));
    Some(&common.max_by_key(|one| (one.time, one.dot))?.value)
}
