//! How far a region has come that joins, or comes back, by a copy of another's state.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A region's last recovery.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RecoveryStatus {
    /// How far it is.
    pub phase: RecoveryPhase,
    /// The region whose state it copies; absent until one gives it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<String>,
    /// Bytes of the records received, from all sources.
    pub bytes: u64,
    /// About how many keys they held.
    pub keys: u64,
    /// Entries that only this region had, and that it has returned.
    pub returned: u64,
    /// Those of them that met a conflict.
    pub conflicts: u64,
    /// The name of the damaged file that led to it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub damaged: Option<String>,
    /// At most so many entries were lost with that file. Absent when the damage hides the number.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub missing: Option<u64>,
}

/// The steps of a recovery.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum RecoveryPhase {
    /// A file of this node is damaged. It serves what it can until others answer that have its data.
    Damaged,
    /// It knows that it was removed, and begins anew when it reaches a member.
    Removed,
    /// It copies another region's state.
    Copying,
    /// It catches up, and returns what only it had.
    Returning,
    /// It is over.
    Done,
}

impl fmt::Display for RecoveryStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let RecoveryStatus {
            phase,
            source,
            bytes,
            keys,
            returned,
            conflicts,
            damaged,
            missing,
        } = self;
        match (damaged, missing) {
            (None, _) => {}
            (Some(file), _) if *phase == RecoveryPhase::Damaged => {
                write!(f, "{file} is corrupt; ")?;
            }
            (Some(file), Some(0)) => write!(f, "{file} was corrupt, nothing is missing; ")?,
            (Some(file), Some(missing)) => write!(
                f,
                "{file} was corrupt, up to {missing} entries are missing; "
            )?,
            (Some(file), None) => {
                write!(f, "{file} was corrupt, its last entries may be missing; ")?;
            }
        }
        match (phase, source) {
            (RecoveryPhase::Damaged, _) => {
                f.write_str("waiting for a peer that has a copy of the data")
            }
            (RecoveryPhase::Removed, _) => f.write_str("removed, and about to rejoin"),
            (RecoveryPhase::Copying, None) => f.write_str("waiting for a copy of the state"),
            (RecoveryPhase::Copying, Some(source)) => write!(
                f,
                "copying the state of {source}: {keys} keys, {bytes} bytes"
            ),
            (RecoveryPhase::Returning | RecoveryPhase::Done, _) => {
                if let Some(source) = source {
                    write!(f, "copied the state of {source}; ")?;
                }
                write!(
                    f,
                    "{returned} entries returned, {conflicts} of them in conflict"
                )
            }
        }
    }
}
