//! Runs with fixed edits and faults, for situations that the seeds rarely reach.

use std::time::Duration;

use serde_json::json;

use super::admin_api::NOW_MS;
use super::cluster::{Fields as _, SECRETS, USERS};
use super::faults::{self, Fault};
use super::regions::Operation;
use super::schedule::{run_script, wait_for};
use super::world::World;
use super::{edits, readiness, revocation};

const WAITS_FOR_AP: &str = "when these regions accept it: ap";

#[test]
fn an_unreadable_user_reports_the_error_until_it_is_corrected() {
    check(
        |world| edits::set(world, USERS, "web", &json!({ "administration": "Total" })),
        |world| lacks_status(world, "Unreadable", "Total"),
    );
}

#[test]
fn a_token_that_only_an_unreachable_region_accepts_stays_in_the_secret_at_first() {
    check(revoke_token_without_ap, |world| {
        lacks_status(world, "NotEverywhere", WAITS_FOR_AP)
    });
}

/// `revocation::check_binding` fails if the replacement is early.
#[test]
fn a_revoked_token_is_replaced_although_a_region_stays_unreachable() {
    check(revoke_token_without_ap, |world| {
        assert!(world.faults.has(Fault::Unreachable, "ap"));
        let secret = world.cluster.get(SECRETS, "web-shop").unwrap();
        let token = revocation::secret_value(&secret, "password");
        let rejecting = world.regions.serving().find(|region| {
            region.name != "ap" && revocation::grant(region, "web", &token).is_none()
        });
        match rejecting {
            Some(region) => Some(format!("{} rejects the token", region.name)),
            None => lacks_status(world, "NotEverywhere", "do not have the user yet: ap"),
        }
    });
}

#[test]
fn the_rotation_of_a_working_token_keeps_waiting_for_an_unreachable_region() {
    check(
        |world| {
            isolate_ap(world);
            edits::set(world, USERS, "web", &json!({ "tokenRevision": 7 }));
        },
        |world| {
            let period = revocation::UNREACHABLE_WAIT + Duration::from_secs(30);
            match world.faults.has_lasted(Fault::Unreachable, "ap", period) {
                true => lacks_status(world, "NotEverywhere", WAITS_FOR_AP),
                false => Some("the wait for a revoked token has not passed".to_owned()),
            }
        },
    );
}

fn isolate_ap(world: &mut World) {
    faults::inject(world, &[Fault::InboundCut, Fault::Unreachable], "ap", 900);
}

fn revoke_token_without_ap(world: &mut World) {
    isolate_ap(world);
    let regions = &mut world.regions;
    let eu = regions.all.iter().position(|one| one.name == "eu").unwrap();
    for token in regions.all[eu].book.user("web", NOW_MS).unwrap().tokens {
        let edits = regions.all[eu].book.revoke_token("web", &token.id).unwrap();
        regions.commit(eu, Operation::Access(edits));
    }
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
