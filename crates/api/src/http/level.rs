//! The store's level.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::manifest::TimeSpan;

/// Which rules and formats the store uses, and what the next ones wait for.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct LevelStatus {
    /// The level that holds.
    pub now: u8,
    /// The greater level that this node knows, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<u8>,
    /// Nodes of this region, and other regions, that run an older version or are not heard. Only leaders know them.
    #[serde(default)]
    pub waiting_for: Vec<String>,
    /// What is left of the roll-back window, once nobody is waited for. Only leaders know it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seconds_left: Option<f64>,
    /// This region's roll-back window.
    pub rollback_window: TimeSpan,
}
