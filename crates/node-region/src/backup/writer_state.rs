//! The state of the region in `backup.region`, as another region sees it without contacting that region or the bucket.

use atoll_api::manifest::BackupSettings;
use atoll_core::RegionName;

use super::Backups;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WriterState {
    /// The region may still be unable to write, for example without a Raft quorum.
    Connected,
    Unreachable,
    Removed,
    NeverJoined,
}

impl WriterState {
    pub(super) fn of(backups: &Backups, settings: &BackupSettings) -> Self {
        let (catalog, name) = (backups.raft.catalog(), settings.region.as_str());
        let present = catalog
            .regions
            .present()
            .find(|member| member.region.as_str() == name);
        let has_joined = catalog
            .regions
            .members()
            .any(|member| member.region.as_str() == name);
        match present {
            Some(member) if backups.members.is_away(&member.region) => WriterState::Unreachable,
            Some(_) => WriterState::Connected,
            None if has_joined => WriterState::Removed,
            None => WriterState::NeverJoined,
        }
    }

    /// Tells a user of the region `here` how to get backups.
    pub(super) fn advice(self, settings: &BackupSettings, here: &RegionName) -> String {
        let writer = &settings.region;
        let state = match self {
            WriterState::Connected => {
                "writes the archive; send the request to that region if it is healthy"
            }
            WriterState::Unreachable => "is the archiving region, but is unreachable",
            WriterState::Removed => "is the archiving region, but was evicted or removed",
            WriterState::NeverJoined => "is the archiving region, but has not joined the store",
        };
        format!(
            "region {writer} {state}. To move the backups, run `atoll settings backup.region={here}` against every working region, \
             or change spec.backup.region on Kubernetes"
        )
    }
}
