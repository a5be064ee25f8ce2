//! Incidents made with real processes: `atoll doctor` names each rightly, with nothing unexplained beside it, and nothing any
//! more once it is over. What nobody has to mend is no finding.
#![allow(
    clippy::print_stdout,
    clippy::unwrap_used,
    reason = "a test may print what it measured, and fail by panicking"
)]

mod certificates;
mod doctor;
mod links;
mod members;
mod nodes;
mod quiet;
mod regions;
mod roles;
mod store;

use serde_json::{Value, json};

use crate::support::store::{Plan, Store};

const REGIONS: [&str; 3] = ["eu", "us", "ap"];

fn pages() -> Value {
    json!([{"name": "pages", "type": "Register"}])
}

/// Regions that notice soon when a link is silent.
fn plan() -> Plan {
    let mut plan = Plan::new(&REGIONS, pages());
    plan.failover_after = Some("2s");
    plan.topology = Some(json!({"type": "AllToAll", "regions": REGIONS}));
    plan
}

/// Three regions that are well.
async fn three() -> (Store, doctor::Doctor) {
    let store = plan().start().await;
    let doctor = doctor::Doctor::of(&store.regions);
    doctor.finds_nothing().await;
    (store, doctor)
}
