//! The record of a restore, which both a node's status and the GeoStore's status contain.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Moment;

/// A completed restore of a whole store from an archive.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct ArchiveRestore {
    /// URL of the archive.
    pub archive: String,
    /// The recovery point. Writes made after this time may be missing.
    pub point_in_time: Moment,
    /// When the archive had been read completely.
    pub completed_at: Moment,
    /// For a partial recovery point, the regions whose earlier writes may also be missing.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub incomplete_regions: Vec<String>,
}

impl ArchiveRestore {
    /// A restore of a complete recovery point.
    #[must_use]
    pub fn new(archive: String, point_in_time: Moment, completed_at: Moment) -> Self {
        ArchiveRestore {
            archive,
            point_in_time,
            completed_at,
            incomplete_regions: Vec::new(),
        }
    }
}
