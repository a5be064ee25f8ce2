//! The collections that clients write to, each with something of its own to go wrong.

use serde_json::{Value, json};

use crate::features::Workload;

/// Registers that one client alone writes.
pub(crate) const OWN: &str = "own";
/// Registers that all write; one value is shown.
pub(crate) const SHARED: &str = "shared";
/// Registers that all write; all siblings are shown.
pub(crate) const KEPT: &str = "kept";
/// Registers that are only ever written together, all with the same value.
pub(crate) const GROUPS: &str = "groups";
/// Documents whose fields all write.
pub(crate) const PAGES: &str = "pages";
/// Counters that only grow.
pub(crate) const VOTES: &str = "votes";
/// Sets.
pub(crate) const CARTS: &str = "carts";

/// Registers for liveness probes, which are not part of any history.
pub(crate) const PROBES: &str = "probes";

/// Those that [`crate::check`] covers.
pub(crate) const ALL: [&str; 7] = [OWN, SHARED, KEPT, GROUPS, PAGES, VOTES, CARTS];

/// As a node's configuration declares them.
pub(crate) fn declared() -> Vec<Value> {
    let own = [
        json!({"name": OWN, "type": "Register"}),
        json!({"name": SHARED, "type": "Register"}),
        json!({"name": KEPT, "type": "Register", "conflicts": {"policy": "KeepSiblings"}}),
        json!({"name": GROUPS, "type": "Register"}),
        json!({"name": PAGES, "type": "Document"}),
        json!({"name": VOTES, "type": "Counter"}),
        json!({"name": CARTS, "type": "Set"}),
        json!({"name": PROBES, "type": "Register"}),
    ];
    own.into_iter()
        .chain(Workload::ALL.map(Workload::declared))
        .chain(crate::absences::declared())
        .collect()
}
