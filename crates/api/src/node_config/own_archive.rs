//! What a node must know of the store's archive before its region has begun, and so before it can be given settings.

use serde::{Deserialize, Serialize};

use crate::manifest::{ArchiveUrl, RegionName, Role, StoreManifest, TimeSpan, WhenEmpty};

/// The store's own archive, which a region without data looks at before it begins.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct OwnArchive {
    /// Where it is.
    pub url: ArchiveUrl,
    /// The region that restores it; the others join that one.
    pub region: RegionName,
    /// Whether the others look, too. Otherwise they wait for that region also when the store is new.
    #[serde(default)]
    pub any_region: bool,
    /// The `every` that it was written with, if that is less than a minute.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub every: Option<TimeSpan>,
    /// What to do if it is there.
    #[serde(default)]
    pub when_empty: WhenEmpty,
}

impl OwnArchive {
    /// A file of this name beside a node's own stands for its field `archive`, which version 0.2.0 would refuse.
    pub const FILE: &str = "atoll-archive.yaml";

    /// Absent for a store without an archive.
    #[must_use]
    pub fn of(manifest: &StoreManifest) -> Option<OwnArchive> {
        let backup = manifest.backup.as_ref()?;
        // With `restoreFrom`, all regions but this one are told to join.
        let mut regions = manifest.regions.iter();
        let first = regions.find(|region| region.role == Role::Leader);
        let first = first.filter(|_| manifest.restore_from.is_some());
        Some(OwnArchive {
            url: backup.to.clone(),
            region: first.map_or(&backup.region, |first| &first.name).clone(),
            any_region: manifest.backup_policy.any_region,
            every: Some(backup.every),
            when_empty: manifest.when_empty,
        })
    }
}
