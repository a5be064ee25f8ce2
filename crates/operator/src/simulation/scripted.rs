//! Runs with fixed edits and faults, for situations that the seeds rarely reach.

use serde_json::json;

use super::admin_api::NOW_MS;
use super::cluster::{Fields as _, USERS};
use super::faults::{self, Fault};
use super::regions::Operation;
use super::schedule::{run_script, wait_for};
use super::world::World;
use super::{edits, readiness};

#[test]
fn an_unreadable_user_reports_the_error_until_it_is_corrected() {
    check(
        |world| edits::set(world, USERS, "web", &json!({ "administration": "Total" })),
        |world| lacks_status(world, "Unreadable", "Total"),
    );
}

#[test]
fn a_token_that_only_an_unreachable_region_accepts_stays_in_the_secret() {
    check(
        |world| {
            faults::inject(world, &[Fault::InboundCut, Fault::Unreachable], "ap", 900);
            let regions = &mut world.regions;
            let eu = regions.all.iter().position(|one| one.name == "eu").unwrap();
            for token in regions.all[eu].book.user("web", NOW_MS).unwrap().tokens {
                let edits = regions.all[eu].book.revoke_token("web", &token.id).unwrap();
                regions.commit(eu, Operation::Access(edits));
            }
        },
        |world| lacks_status(world, "NotEverywhere", "when these regions accept it: ap"),
    );
}

/// Disturbs a settled store, waits until `obstacle` is gone, and lets the store settle again.
fn check(disturb: fn(&mut World), obstacle: fn(&World) -> Option<String>) {
    let log = run_script(0, async |shared| {
        edits::install(&mut shared.lock());
        wait_for(shared, readiness::unsettled).await?;
        disturb(&mut shared.lock());
        wait_for(shared, obstacle).await?;
        shared.lock().faults.heal();
        edits::repair(&mut shared.lock());
        wait_for(shared, readiness::unsettled).await
    });
    assert_eq!(log.violation, None);
}

fn lacks_status(world: &World, reason: &str, text: &str) -> Option<String> {
    let user = world.cluster.get(USERS, "web").unwrap();
    let ready = user.condition("Ready");
    let matches = ready["status"] == "False"
        && ready["reason"] == reason
        && ready["message"].text().contains(text);
    (!matches).then(|| ready.to_string())
}
