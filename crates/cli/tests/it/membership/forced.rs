//! A dead region is removed by force, by whoever can say how many of its entries are lost.

use std::time::Duration;

use atoll_api::http::{MemberState, Reason};
use atoll_client::Client;
use atoll_testkit::proxy::{Conditions, Passage, Proxy, WayConditions};
use serde_json::json;

use super::{has, member, reaches, try_put};
use crate::support::pace::put;
use crate::support::store::Plan;
use crate::support::until;

/// More than is ever under way on a link unacknowledged (8 MiB), in values of almost 1 MiB.
const LAST_WRITES: usize = 24;
const VALUE_BYTES: usize = 1_000_000;

/// Why a removal is refused, and the number that it names.
async fn refusal(client: &Client, name: &str, lost: Option<u64>) -> (Reason, Option<u64>) {
    let refused = client.remove_region(name, lost).await.unwrap_err();
    (refused.reason().unwrap(), refused.problem().unwrap().lost)
}

/// Waits until the region counts as dead, and answers how many of its entries are said to be lost.
async fn lost(client: &Client, name: &str) -> u64 {
    until("it counts as dead", async || {
        match refusal(client, name, None).await {
            (Reason::RegionAlive, _) => None,
            (Reason::LostNotConfirmed, lost) => lost,
            other => panic!("{other:?}"),
        }
    })
    .await
}

/// Caught: a region removed by force that counts for what is stable for ever; one that is not dead, is never told that it
/// was removed, and takes writes that reach nobody.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_killed_region_is_removed_by_force_with_the_right_number() {
    let collections = json!([{"name": "pages", "type": "Register"}]);
    let mut store = Plan::new(&["eu", "us", "ap"], collections).start().await;
    let clients = store.clients();
    let (eu, us) = (&clients[0], &clients[1]);
    for client in &clients {
        put(client, "a", 1).await;
    }
    store.settle().await;
    assert_eq!(refusal(eu, "eu", Some(0)).await.0, Reason::WrongState);
    assert_eq!(refusal(eu, "af", Some(0)).await.0, Reason::NotFound);
    assert_eq!(refusal(eu, "ap", Some(0)).await.0, Reason::RegionAlive);

    store.regions[2].kill();
    let lost = lost(eu, "ap").await;
    assert_eq!(lost, 0, "all had everything");
    let wrong = refusal(eu, "ap", Some(lost + 1)).await;
    assert_eq!(wrong, (Reason::LostNotConfirmed, Some(lost)));
    assert_eq!(
        member(us, "ap").await.state,
        MemberState::Active,
        "nothing moved"
    );

    let removed = eu.remove_region("ap", Some(lost)).await.unwrap();
    assert_eq!((removed.lost, removed.unheard), (lost, vec![]));
    reaches(us, "ap", MemberState::Retired).await;
    put(eu, "b", 1).await;
    let written = eu.status().await.unwrap().vector["eu"];
    until("what two regions have is stable", async || {
        let stable = us.status().await.unwrap().stable?;
        (stable.get("eu").copied()? >= written).then_some(())
    })
    .await;

    store.regions[2].start();
    store.regions[2].ready().await;
    until("the removed region has joined again", async || {
        let status = clients[2].status().await.ok()?;
        // Its former life is active, too, while the recovery begins.
        let is_done = status.recovery?.phase == atoll_api::http::RecoveryPhase::Done;
        (is_done && status.state == Some(MemberState::Active)).then_some(())
    })
    .await;
    assert!(has(&clients[2], "b").await);
    try_put(&clients[2], "late").await.unwrap();
    let again = refusal(eu, "ap~1", Some(0)).await.0;
    assert_eq!(again, Reason::WrongState, "retired is for ever");
}

/// What the others acknowledge does not come to ap, so that it hands on no more than may be under way, and goes
/// on to announce all that it has. Then it dies.
///
/// Caught: entries that were announced and are held by nobody, left out of the number.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn entries_that_were_announced_and_handed_on_to_nobody_are_named_as_lost() {
    let collections = json!([{"name": "pages", "type": "Register"}]);
    let mut plan = Plan::new(&["eu", "us", "ap"], collections);
    let mut proxies = Vec::new();
    for region in ["eu", "us"] {
        let proxy = Proxy::before(plan.address("ap"), Duration::ZERO).await;
        plan.region(region).finds.insert("ap", proxy.address());
        proxies.push(proxy);
    }
    let mut store = plan.start().await;
    store.settle().await;
    let clients = store.clients();
    let (eu, us, ap) = (&clients[0], &clients[1], &clients[2]);
    for proxy in &proxies {
        proxy.set(Conditions {
            there: WayConditions::cut(Passage::Held),
            ..Conditions::default()
        });
    }
    for i in 0..LAST_WRITES {
        put(ap, &format!("ap-{i:02}"), VALUE_BYTES).await;
    }
    let last = ap.status().await.unwrap().vector["ap"];
    for client in [eu, us] {
        until("all of ap's entries are announced", async || {
            (member(client, "ap").await.announced == last).then_some(())
        })
        .await;
    }
    store.regions[2].kill();
    let said = lost(eu, "ap").await;
    let (in_eu, in_us) = (member(eu, "ap").await.held, member(us, "ap").await.held);
    let held = in_eu.max(in_us);
    println!("ap wrote {last} entries; eu has {in_eu}, us {in_us}: {said} are lost");
    assert!(said > 0, "all of it was handed on");
    assert_eq!(said, last - held);
    for wrong in [said - 1, said + 1] {
        let refused = refusal(us, "ap", Some(wrong)).await;
        assert_eq!(refused, (Reason::LostNotConfirmed, Some(said)));
    }
    assert_eq!(member(us, "ap").await.state, MemberState::Active);

    let removed = us.remove_region("ap", Some(said)).await.unwrap();
    assert_eq!((removed.last, removed.lost), (held, said));
    for client in [eu, us] {
        reaches(client, "ap", MemberState::Retired).await;
        until("both have the same of ap", async || {
            let member = member(client, "ap").await;
            (member.held == held && member.last == Some(held)).then_some(())
        })
        .await;
        assert!(!has(client, &format!("ap-{:02}", LAST_WRITES - 1)).await);
    }
}
