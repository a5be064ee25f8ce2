//! Administrative requests: users, regions, backups, and changes to the collections that clients are using.

use serde_json::{Value, json};

use super::clients::{begin, completion};
use super::collection::{Change, Collection, Kind, Placement};
use super::coverage::Feature;
use super::defects::Defect;
use super::faults::Fault;
use super::http::{Request, Response};
use super::model::{Action, Completion};
use super::plan::{KEYS, REGIONS, US};
use super::runtime::{now_ms, sleep_ms};
use super::world::{Checked, RECOVERY_MS, World, ensure, wait_until_none};

const EARLY_BACKUP: &str = "before-fault";

pub(super) async fn prepare(world: &World) -> Checked {
    if world.plan.requires_authentication {
        require_authentication(world).await?;
    }
    for collection in world
        .plan
        .collections
        .iter()
        .filter(|one| one.kind == Kind::Revisions)
    {
        for key in 0..KEYS {
            Request::put(&format!("/couch/{}/k{key}", collection.name()), &json!({}))
                .require(world, US)
                .await?;
        }
    }
    Ok(())
}

pub(super) async fn require_authentication(world: &World) -> Checked {
    let user = json!({"administration": "Grant", "permissions": [{"collections": ["*"], "verbs": ["Read", "Write"]}]});
    Request::put("/v1/access/users/root", &user)
        .require(world, US)
        .await?;
    let created = Request::post("/v1/access/users/root/tokens", &json!({}))
        .require(world, US)
        .await?;
    world.credential.replace(Some(created.text("token")));
    Request::put("/v1/access", &json!({"closed": true}))
        .require(world, US)
        .await?;
    world.cover(Feature::Authentication);
    Ok(())
}

/// Also retries while the state of the store does not allow the request yet.
pub(super) async fn insist(world: &World, region: usize, request: &Request) -> Checked<Response> {
    let deadline_ms = now_ms() + RECOVERY_MS;
    loop {
        let response = request.retry(world, region).await;
        if response.is_success() || response.reason() == "LostNotConfirmed" {
            return Ok(response);
        }
        ensure(
            response.status == 409 && now_ms() < deadline_ms,
            "request-succeeds",
            || format!("{request} -> {response}"),
        )?;
        sleep_ms(500).await;
    }
}

pub(super) async fn set_regions(world: &World, regions: &[usize]) -> Checked {
    let declared = regions.iter().map(
        |&region| json!({"name": REGIONS[region], "endpoints": world.store.endpoints(region)}),
    );
    let topology = json!({"topology": {"type": "AllToAll"}, "regions": Vec::from_iter(declared)});
    insist(world, US, &Request::post("/v1/topology/plan", &topology)).await?;
    insist(world, US, &Request::put("/v1/topology", &topology)).await?;
    world.store.regions.replace(regions.to_vec());
    Ok(())
}

pub(super) async fn force_removal(world: &World) -> Checked<Response> {
    let path = "/v1/regions/eu?force=true";
    let warning = insist(world, US, &Request::delete(path)).await?.json();
    Request::delete(&format!("{path}&lost={}", warning["lost"]))
        .require(world, US)
        .await
}

/// Polls a backup, verification or restore, and requires that it completes.
pub(super) async fn run_job(world: &World, region: usize, path: &str, job: &Value) -> Checked {
    let (request, deadline_ms) = (
        Request::post(&format!("/v1/admin/{path}"), job),
        now_ms() + RECOVERY_MS,
    );
    loop {
        let response = request.require(world, region).await?;
        let state = response.text("state");
        if state != "Running" || now_ms() > deadline_ms {
            world.log(&format!("the job is {state}"));
            return ensure(state == "Complete", "request-succeeds", || {
                format!("{request} -> {response}")
            });
        }
        sleep_ms(200).await;
    }
}

/// Returns a time by which the backup was complete.
pub(super) async fn back_up_before_fault(world: &World) -> Checked<u64> {
    if world.plan.has_archive() {
        run_job(
            world,
            world.plan.backup_region(),
            "backups",
            &json!({"name": EARLY_BACKUP}),
        )
        .await?;
    }
    Ok(now_ms())
}

/// Runs during the fault, so any step can fail.
pub(super) async fn change_collections(world: &World, backup_ms: u64) {
    for collection in &world.plan.collections {
        sleep_ms(world.between(300, 2500)).await;
        match collection.change {
            None => {}
            Some(Change::Truncate) => drop_collection(world, collection, true).await,
            Some(Change::DropAndDeclare) => {
                drop_collection(world, collection, false).await;
                declare(world).await;
            }
            Some(Change::Redeclare) => {
                world.store.definitions.borrow_mut()[collection.number] =
                    collection.second_definition();
                declare(world).await;
            }
            Some(Change::Restore) => restore(world, collection, backup_ms).await,
        }
    }
}

async fn drop_collection(world: &World, collection: &Collection, keeps_declared: bool) {
    let region = world.pick(world.store.regions());
    let path = format!(
        "/v1/admin/collections/{}?keepDeclared={keeps_declared}",
        collection.name()
    );
    let request = Request::delete(&path).idempotent(world).timeout_ms(1000);
    let mut operation = begin(world, collection, None, Action::Drop, region);
    operation.is_ordered = collection.placement == Placement::Majority;
    let response = request.send(world, region).await;
    if response.is_success() {
        operation.completion = Some(completion(world, &response));
        world.cover(Feature::Drop);
    }
    if let Some(first) = &mut operation.completion
        && world.plan.allows(Defect::RetriedDrop)
        && !world.plan.fault.destroys_data()
    {
        sleep_ms(2000).await;
        let other = world.pick(world.store.regions());
        request.send(world, other).await;
        // A write that has seen only a second copy has seen the drop.
        first
            .dot
            .take_if(|_| other != region && !operation.is_ordered);
    }
    if response.is_success() || response.is_ambiguous() {
        world.history.borrow_mut().operations.push(operation);
    }
}

async fn restore(world: &World, collection: &Collection, backup_ms: u64) {
    let mut operation = begin(world, collection, None, Action::Restore { backup_ms }, US);
    operation.seen = world.store.applied_everywhere();
    let restored = run_restore(world, collection).await;
    if restored.is_ok() {
        operation.completion = Some(Completion {
            at_ms: now_ms(),
            vector: world.store.ever_applied(),
            dot: None,
        });
        world.cover(Feature::Restore);
    }
    world.record(restored);
    world.history.borrow_mut().operations.push(operation);
}

/// A restore may fail only if a node crashes or its writes need another region. A later attempt must then complete.
async fn run_restore(world: &World, collection: &Collection) -> Checked {
    let (name, deadline_ms) = (collection.name(), now_ms() + RECOVERY_MS);
    loop {
        let job = json!({"name": format!("{name}-{}", now_ms()), "backup": EARLY_BACKUP, "collections": [name]});
        let restored = run_job(world, US, "restores", &job).await;
        let may_fail = collection.placement != Placement::Anywhere
            || world.plan.fault == Fault::TotalOutage
            || world.report.borrow().kills > 0;
        if restored.is_ok() || !may_fail || now_ms() > deadline_ms {
            return restored;
        }
        sleep_ms(2000).await;
    }
}

pub(super) fn declaration(world: &World) -> Request {
    Request::put(
        "/v1/admin/collections",
        &json!({"collections": *world.store.definitions.borrow()}),
    )
}

async fn declare(world: &World) {
    // A declaration would end this fault.
    let skipped = usize::from(world.plan.fault == Fault::OldConfiguration);
    for region in world.store.regions().into_iter().skip(skipped).rev() {
        if declaration(world)
            .timeout_ms(2000)
            .send(world, region)
            .await
            .is_success()
        {
            world.cover(Feature::Redeclaration);
        }
    }
}

/// Repeats the declarations that regions may have missed, as the operator would.
pub(super) async fn finish_declarations(world: &World) -> Checked {
    let declares =
        |one: &Collection| matches!(one.change, Some(Change::DropAndDeclare | Change::Redeclare));
    if world.plan.collections.iter().any(declares) {
        wait_until_none(&|| world.store.why_unsettled()).await?;
        for region in world.store.regions() {
            insist(world, region, &declaration(world)).await?;
        }
    }
    Ok(())
}
