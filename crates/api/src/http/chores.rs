//! What a node does in the background.

use serde::{Deserialize, Serialize};

use super::Status;

/// The answer to `GET /v1/status`, whole.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct StatusWithChores {
    /// All but the chores.
    #[serde(flatten)]
    pub status: Status,
    /// Those that run; none in version 0.2.0.
    #[serde(default)]
    pub chores: Vec<ChoreStatus>,
    /// Whether the store is closed; absent in version 0.2.0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub access: Option<crate::access::AccessStatus>,
    /// How the regions agree; absent unless a collection is written by the majority.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub majority: Option<super::MajorityStatus>,
    /// The restore that initialized the store. Only the region that read the archive reports this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restore: Option<crate::manifest::ArchiveRestore>,
    /// How long the last disk sync took; absent unless syncs are persistently slow.
    #[serde(
        rename = "slowSyncSeconds",
        default,
        skip_serializing_if = "Option::is_none"
    )]
    pub slow_sync_seconds: Option<f64>,
    /// On a leader, the incoming links that lag for lack of bandwidth.
    #[serde(rename = "slowLinks", default, skip_serializing_if = "Vec::is_empty")]
    pub slow_links: Vec<super::SlowLink>,
    /// Absent unless a collection has a minimum.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub escrow: Option<super::EscrowStatus>,
    /// Absent before version 0.4.0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub memory: Option<super::MemoryStatus>,
}

/// One task of a node.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct ChoreStatus {
    /// What it is called.
    pub name: String,
    /// Seconds since its last round ended; absent before the first one, and for a chore that only waits for events.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_round_seconds: Option<f64>,
    /// Why the last round that failed did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_error: Option<String>,
    /// For how long every round has failed; absent when the last one has not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failing_seconds: Option<f64>,
}

impl StatusWithChores {
    /// Of both parts.
    #[must_use]
    pub fn new(status: Status, chores: Vec<ChoreStatus>) -> Self {
        StatusWithChores {
            status,
            chores,
            access: None,
            majority: None,
            restore: None,
            slow_sync_seconds: None,
            slow_links: Vec::new(),
            escrow: None,
            memory: None,
        }
    }
}
