//! Regions that join or leave while another one is dead.

use atoll_api::http::MemberState;
use serde_json::json;

use super::doctor::Doctor;
use super::{pages, three};
use crate::support::pace::put;
use crate::support::store::Plan;
use crate::support::until;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_region_that_cannot_leave_is_named_with_whom_it_waits_for() {
    let (mut store, _) = three().await;
    let doctor = Doctor::of(&store.regions[..1]);
    store.region_mut("ap").kill();
    let eu = store.region("eu").client();
    // What ap lacks.
    put(&store.region("us").client(), "last", 10).await;
    eu.drain_region("us").await.unwrap();
    let found = doctor.finds("CannotLeave us").await;
    assert_eq!(found.explains[0].subject, "ap", "{found:?}");
    store.region_mut("ap").start();
    until("us is retired", async || {
        let members = eu.members().await.ok()?.members;
        let us = members.into_iter().find(|member| member.name == "us")?;
        (us.state == MemberState::Retired).then_some(())
    })
    .await;
    doctor.finds_nothing().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_region_that_cannot_join_is_named_with_whom_it_waits_for() {
    let mut plan = Plan::new(&["eu", "us", "ap", "sa"], pages());
    plan.failover_after = Some("2s");
    plan.region("sa").joins = true;
    let mut store = plan.start_founders().await;
    let doctor = Doctor::at([store.region("eu").url(), store.region("sa").url()]);
    let eu = store.region("eu").client();
    until("eu knows of ap", async || {
        let members = eu.members().await.ok()?.members;
        members
            .iter()
            .any(|member| member.name == "ap")
            .then_some(())
    })
    .await;
    store.region_mut("ap").kill();
    store.region_mut("sa").start();
    let found = doctor.finds("JoinWaits sa").await;
    assert_eq!(found.explains[0].subject, "ap", "{found:?}");
    store.region_mut("ap").start();
    store.region_mut("sa").ready().await;
    doctor.finds_nothing().await;
}

/// Both lives are called `ap`: the dead one is removed, and the new one is admitted.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn of_a_region_that_lost_its_disk_the_dead_life_is_removed() {
    let (mut store, doctor) = three().await;
    let ap = store.region_mut("ap");
    ap.stop().await;
    ap.lose_disk();
    ap.reconfigure(|config| config["join"] = json!(true));
    ap.start();
    let eu = store.region("eu").client();
    until("the new life is known", async || {
        let members = eu.members().await.ok()?.members;
        members.iter().any(|m| m.name == "ap~2").then_some(())
    })
    .await;
    store.region_mut("ap").ready().await;
    until("the new life alone is active", async || {
        let members = eu.members().await.ok()?.members;
        let is = |name: &str, state| members.iter().any(|m| m.name == name && m.state == state);
        let states = is("ap", MemberState::Retired) && is("ap~2", MemberState::Active);
        states.then_some(())
    })
    .await;
    doctor.finds_nothing().await;
}
