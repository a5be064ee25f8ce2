//! Settings that reach a region by its admin API. In a node's file they would keep an older version from starting.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::manifest::{
    BackupPolicy, BackupSettings, ByteSize, LogRetention, Objectives, Origin, StoreManifest,
    TimeSpan,
};

/// Body and answer of `/v1/admin/settings`. What is left out gets its default.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
#[non_exhaustive]
pub struct RegionSettings {
    /// For how long all nodes run a new version before the level rises. The longest of all regions counts.
    pub rollback_window: TimeSpan,
    /// A manifest's `retention.changes`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub changes: Option<TimeSpan>,
    /// Its `retention.maxAge`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_age: Option<TimeSpan>,
    /// Its `objectives.catchUpRate`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub catch_up_rate: Option<ByteSize>,
    /// Its `objectives.bandwidthLimit`. Absent: no limit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bandwidth_limit: Option<ByteSize>,
    /// Its `browserOrigins`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub browser_origins: Vec<Origin>,
    /// Its `backup`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backup: Option<BackupSettings>,
    /// Who may write that archive, and how.
    #[serde(skip_serializing_if = "BackupPolicy::is_default")]
    pub backup_policy: BackupPolicy,
}

/// What a region keeps, and how fast it gives its state to others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RetentionStatus {
    /// For how long the log keeps what every region has.
    pub changes: TimeSpan,
    /// After how long a silent region is let go.
    pub max_age: TimeSpan,
    /// Bytes a second, for all regions that copy its state.
    pub catch_up_rate: ByteSize,
}

impl RegionSettings {
    /// From this feature level on, every node accepts `bandwidthLimit`.
    pub const BANDWIDTH_LIMIT_LEVEL: u8 = 10;

    /// The defaults, with this roll-back window.
    #[must_use]
    pub fn with_rollback_window(rollback_window: TimeSpan) -> Self {
        RegionSettings {
            rollback_window,
            changes: None,
            max_age: None,
            catch_up_rate: None,
            bandwidth_limit: None,
            browser_origins: Vec::new(),
            backup: None,
            backup_policy: BackupPolicy::default(),
        }
    }

    /// The same with a manifest's retention.
    #[must_use]
    pub fn with_retention_of(self, manifest: &StoreManifest) -> Self {
        RegionSettings {
            changes: Some(manifest.log_retention.changes),
            max_age: Some(manifest.log_retention.max_age),
            catch_up_rate: Some(manifest.objectives.catch_up_rate),
            ..self
        }
    }

    /// The retention, with defaults filled in.
    #[must_use]
    pub fn retention(&self) -> RetentionStatus {
        let LogRetention {
            changes, max_age, ..
        } = LogRetention::new(self.changes, self.max_age, None);
        let catch_up_rate = self
            .catch_up_rate
            .unwrap_or(Objectives::DEFAULT.catch_up_rate);
        RetentionStatus {
            changes,
            max_age,
            catch_up_rate,
        }
    }

    /// Whether they can be used.
    ///
    /// # Errors
    /// What is wrong, and how to fix it.
    pub fn check(&self) -> Result<(), String> {
        let RetentionStatus {
            changes,
            max_age,
            catch_up_rate,
        } = self.retention();
        let numbers = [
            ("maxAge", max_age.as_millis()),
            ("changes", changes.as_millis()),
            ("catchUpRate", catch_up_rate.as_bytes()),
            (
                "bandwidthLimit",
                self.bandwidth_limit.map_or(u64::MAX, ByteSize::as_bytes),
            ),
        ];
        if let Some((field, _)) = numbers.iter().find(|(_, number)| *number == 0) {
            return Err(format!(
                "{field} is zero: set a positive value, or omit the field to use the default"
            ));
        }
        // `atoll dev` adds its own to those of a manifest.
        if self.browser_origins.len() > 2 * Origin::COUNT_MAX {
            return Err(format!(
                "browserOrigins has too many entries: list at most {}",
                Origin::COUNT_MAX
            ));
        }
        if self
            .backup
            .as_ref()
            .is_some_and(|backup| backup.every < BackupSettings::EVERY_MIN || backup.keep.is_zero())
        {
            return Err(
                "backup.every is below 1s, or backup.keep is zero: increase the value, or omit the field to use the default"
                    .into(),
            );
        }
        if changes > max_age {
            return Err(format!(
                "changes ({changes}) is longer than maxAge ({max_age}): decrease changes, or increase maxAge"
            ));
        }
        Ok(())
    }
}

impl Default for RegionSettings {
    fn default() -> Self {
        RegionSettings::with_rollback_window(TimeSpan::from_hours(1))
    }
}
