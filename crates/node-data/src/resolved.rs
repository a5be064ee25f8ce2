//! Constraint violations and revision conflicts that were resolved on request.
//!
//! The description of a record is JSON in the shapes of HTTP v1, which later versions can always read.

use serde::{Deserialize, Serialize};

use atoll_api::http::{Conflict, InspectedValue, RawJson};
use atoll_core::constraint::Constraint;
use atoll_core::resolver::ResolvedConflict;
use atoll_core::state::ConflictId;
use atoll_core::{CollectionName, ReplicaId, Timestamp};
use atoll_store::records::BadRecord;
use atoll_store::resolved::Record;

use super::Row;

/// The values that a record keeps, starting with the result. The record travels in the resolving entry.
const VALUE_BYTES_MAX: usize = 128 << 10;
const VERSIONS_MAX: usize = 100;

/// A decoded record.
pub struct Resolved {
    pub(crate) place: (Timestamp, ConflictId),
    pub(crate) collection: CollectionName,
    pub(crate) bytes: usize,
    /// The conflict has occurred again, and its open row takes the place of this one.
    pub(crate) is_reopened: bool,
    pub conflict: Conflict,
    /// `None` if it was too large.
    pub result: Option<InspectedValue>,
    /// Empty if unknown.
    pub user: String,
    pub replica: ReplicaId,
}

#[derive(Serialize, Deserialize)]
struct Description {
    conflict: Conflict,
    result: Option<InspectedValue>,
}

impl Resolved {
    /// What the write that resolves `row` has to carry.
    pub fn describe(
        row: &Row,
        mut conflict: Conflict,
        result: InspectedValue,
    ) -> Option<ResolvedConflict> {
        let mut room = VALUE_BYTES_MAX;
        let mut fits = |value: &RawJson| {
            let left = room.checked_sub(value.get().len());
            room = left.unwrap_or(room);
            left.is_some()
        };
        let result = result
            .value
            .as_ref()
            .is_none_or(&mut fits)
            .then_some(result);
        conflict.versions.truncate(VERSIONS_MAX);
        for version in &mut conflict.versions {
            version.value = version.value.take().filter(&mut fits);
        }
        let (detected, id) = row.place();
        Some(ResolvedConflict {
            collection: conflict.collection.clone(),
            id: id.0.to_be_bytes().to_vec(),
            detected: detected.0,
            version: conflict.versions.first()?.dot.clone(),
            description: serde_json::to_vec(&Description { conflict, result })
                .ok()?
                .into(),
        })
    }

    pub(crate) fn decode(
        collection: &CollectionName,
        record: Record,
    ) -> Result<Box<Resolved>, BadRecord> {
        let Record {
            conflict: stored,
            user,
            time,
            replica,
        } = record;
        let Description {
            mut conflict,
            result,
        } = serde_json::from_slice(&stored.description).map_err(|error| BadRecord::Damaged {
            kind: "resolved conflict",
            detail: error.to_string(),
        })?;
        conflict.resolved = Some(Timestamp(time).to_string());
        Ok(Box::new(Resolved {
            place: (Timestamp(stored.detected), stored.row_id()),
            collection: collection.clone(),
            bytes: stored.description.len(),
            is_reopened: false,
            conflict,
            result,
            user,
            replica: ReplicaId(replica),
        }))
    }

    /// The key of each version.
    pub(crate) fn keys(&self) -> impl Iterator<Item = &str> {
        let Conflict { key, versions, .. } = &self.conflict;
        versions
            .iter()
            .map(move |one| one.key.as_ref().unwrap_or(key).as_str())
    }

    /// Removes the versions whose keys may not be read, and returns whether any is left.
    pub(crate) fn narrow(&mut self, may_read: impl Fn(&str, &str) -> bool) -> bool {
        let Conflict {
            collection,
            kind,
            key,
            versions,
            ..
        } = &mut self.conflict;
        versions.retain(|one| {
            may_read(
                collection.as_str(),
                one.key.as_deref().unwrap_or(key.as_str()),
            )
        });
        if kind.as_str() == Constraint::Unique.name()
            && let Some(first) = versions.first().and_then(|one| one.key.as_ref())
        {
            key.clone_from(first);
        }
        !versions.is_empty()
    }
}
