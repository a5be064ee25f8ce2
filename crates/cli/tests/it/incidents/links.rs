//! Links that are cut, paused, slow, or stopped at an entry.

use std::time::Duration;

use atoll_testkit::proxy::{Conditions, Proxy};
use serde_json::json;

use super::doctor::Doctor;
use super::{plan, three};
use crate::support::harm::{HARMED, harm};
use crate::support::pace::put;
use crate::support::until;

/// Three regions, and the way on which `to` finds `from`.
async fn with_a_way(
    from: &'static str,
    to: &str,
    delay: Duration,
) -> (crate::support::store::Store, Proxy) {
    let mut plan = plan();
    if delay > Duration::ZERO {
        // An answer takes two ways.
        plan.failover_after = Some("20s");
        plan.region(to).max_lag = Some("2s");
    }
    let way = Proxy::before(plan.address(from), delay).await;
    plan.region(to).finds.insert(from, way.address());
    (plan.start().await, way)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_link_that_is_cut_is_named() {
    let (store, way) = with_a_way("us", "ap", Duration::ZERO).await;
    let doctor = Doctor::of(&store.regions);
    doctor.finds_nothing().await;
    way.cut();
    doctor.finds("LinkDown us:ap").await;
    until("the way round is told", async || {
        let found = doctor.findings().await;
        let evidence = found.iter().flat_map(|finding| &finding.evidence);
        let mut told = evidence.filter(|seen| seen.contains("replication continues through"));
        told.next().is_some().then_some(())
    })
    .await;
    way.heal();
    doctor.finds_nothing().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_link_that_a_person_paused_is_named() {
    let (store, doctor) = three().await;
    let eu = store.region("eu").client();
    eu.pause_link("us:eu").await.unwrap();
    doctor.finds("LinkPaused us:eu").await;
    eu.resume_link("us:eu").await.unwrap();
    doctor.finds_nothing().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_link_that_lags_more_than_it_is_to_is_named() {
    let (mut store, way) = with_a_way("us", "eu", Duration::from_secs(3)).await;
    let doctor = Doctor::of(&store.regions);
    let found = doctor.finds("LagAboveObjective us:eu").await;
    assert!(found.summary.contains("eu is 3."), "{found:?}");
    let us = store.region("us").url();
    let eu = store.region_mut("eu");
    eu.stop().await;
    eu.reconfigure(|config| {
        let peers = config["peers"].as_array_mut().unwrap();
        let peer = peers.iter_mut().find(|peer| peer["region"] == "us");
        peer.unwrap()["endpoint"] = json!(us);
    });
    eu.start();
    drop(way);
    doctor.finds_nothing().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_link_that_brought_a_damaged_entry_is_named() {
    let mut plan = plan();
    let way = Proxy::before(plan.address("us"), Duration::ZERO).await;
    way.set(Conditions::damaged(harm));
    plan.region("eu").finds.insert("us", way.address());
    let store = plan.start().await;
    let doctor = Doctor::of(&store.regions);
    let us = store.region("us").client();
    let options = atoll_client::WriteOptions::default();
    let value = format!("{HARMED:?}");
    let written = us.put("pages", "harmed", "application/json", value, &options);
    written.await.unwrap();
    doctor.finds("EntryQuarantined us:eu").await;
    way.heal();
    put(&us, "whole", 10).await;
    let eu = store.region("eu").client();
    eu.resume_link("us:eu").await.unwrap();
    doctor.finds_nothing().await;
}
