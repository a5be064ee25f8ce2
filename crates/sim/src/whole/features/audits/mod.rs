//! Procedures with exact expectations. Each schedule runs one, on the store that has just recovered from the fault.

mod access;
mod backups;
mod conflicts;
mod documents;
mod queries;
mod repair;
mod texts;

use std::rc::Rc;

use serde_json::{Value, json};

use super::clients::Workload;
use super::http::{Request, Response};
use super::world::{Checked, World, ensure};

/// Their number is coprime to the number of faults, so consecutive seeds produce every pair.
#[derive(Clone, Copy, Debug, PartialEq, clap::ValueEnum)]
pub(super) enum Audit {
    PointInTimeRestore,
    DisasterRecovery,
    Repair,
    Access,
    Conflicts,
    Queries,
    Texts,
}

/// The collections that the audit needs, and the Redis database.
pub(super) fn collections(audit: Audit) -> Vec<Value> {
    let mut collections = match audit {
        Audit::Conflicts => conflicts::collections(),
        Audit::Queries => queries::collections(),
        Audit::Texts => vec![json!({"name": "pads", "type": "Text"})],
        Audit::PointInTimeRestore => documents::collections(),
        Audit::DisasterRecovery | Audit::Repair | Audit::Access => Vec::new(),
    };
    collections.push(json!({"name": "cache", "type": "Mixed"}));
    collections
}

pub(super) async fn run(world: &Rc<World>, workload: &mut Workload) -> Checked {
    let audit = world.plan.audit;
    world.settle().await?;
    world.log(&format!("AUDIT {audit:?}"));
    match audit {
        Audit::PointInTimeRestore => backups::restore_to_point_in_time(world, workload).await,
        Audit::DisasterRecovery => backups::recover_from_disaster(world).await,
        Audit::Repair => repair::run(world).await,
        Audit::Access => access::run(world).await,
        Audit::Conflicts => conflicts::run(world).await,
        Audit::Queries => queries::run(world).await,
        Audit::Texts => texts::run(world).await,
    }?;
    world.report.borrow_mut().coverage.add_audit(audit);
    Ok(())
}

/// Sends the request to any region once all earlier writes have replicated, and requires a status and a part of the body.
async fn expect(world: &World, request: Request, status: u16, part: &str) -> Checked<Response> {
    world.settle().await?;
    let response = request
        .retry(world, world.pick(world.store.regions()))
        .await;
    ensure(
        response.status == status && response.body.contains(part),
        "documented-response",
        || format!("{request} -> {response}, instead of {status} with {part:?}"),
    )?;
    Ok(response)
}

async fn expect_all(world: &World, steps: Vec<(Request, u16, &str)>) -> Checked {
    for (request, status, part) in steps {
        expect(world, request, status, part).await?;
    }
    Ok(())
}
