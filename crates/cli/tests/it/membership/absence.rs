//! A region is cut off until it is let go, and comes back through a link that damages its copy of the state.

use std::collections::BTreeMap;
use std::time::Duration;

use atoll_api::http::{MemberState, RecoveryPhase, RegionSettings};
use atoll_api::manifest::TimeSpan;
use atoll_client::{Client, WriteOptions};
use atoll_testkit::proxy::{Conditions, Proxy};
use serde_json::{Value, json};

use super::{member, reaches};
use crate::support::harm::{HARMED, flip};
use crate::support::pace::put;
use crate::support::store::{Plan, Store};
use crate::support::{equal, until};

const BATCHES: usize = 300;
const PAGES: usize = 200;

/// Three regions that keep changes for a second, and the proxies on all ways to and from ap. The first is ap's to eu.
async fn store(max_age: u32) -> (Store, Vec<Proxy>) {
    let collections = json!([{"name": "pages", "type": "Register"}, {"name": "votes", "type": "Counter"}, {"name": "tags", "type": "Set"}]);
    let mut plan = Plan::new(&["eu", "us", "ap"], collections);
    let mut proxies = Vec::new();
    for (from, to) in [("ap", "eu"), ("ap", "us"), ("eu", "ap"), ("us", "ap")] {
        let proxy = Proxy::before(plan.address(to), Duration::ZERO).await;
        plan.region(from).finds.insert(to, proxy.address());
        proxies.push(proxy);
    }
    let store = plan.start().await;
    let mut settings = RegionSettings::default();
    settings.changes = Some(TimeSpan::from_secs(1));
    settings.max_age = Some(TimeSpan::from_secs(max_age));
    for client in store.clients() {
        client.put_settings(&settings).await.unwrap();
    }
    (store, proxies)
}

/// Sets or deletes a page, counts a vote and adds a tag.
async fn batch(client: &Client, page: usize, value: Option<&str>, tag: &str) {
    let mut page = json!({"collection": "pages", "key": page.to_string()});
    match value {
        Some(value) => page["put"] = json!(value),
        None => page["delete"] = json!(true),
    }
    let votes = json!({"collection": "votes", "key": "all", "ops": {"increment": 1}});
    let tags = json!({"collection": "tags", "key": "all", "ops": {"add": [tag]}});
    let batch =
        serde_json::from_str(&json!({"operations": [page, votes, tags]}).to_string()).unwrap();
    client
        .batch(&batch, &WriteOptions::default())
        .await
        .unwrap();
}

async fn has_empty_log(client: &Client) {
    until("the log is empty", async || {
        (client.status().await.ok()?.log?.entries == 0).then_some(())
    })
    .await;
}

async fn values(store: &Store, collection: &str) -> BTreeMap<String, Value> {
    let items = equal::items(store, collection).await.into_iter();
    items
        .map(|item| (item.key.clone(), json!(item)["value"].take()))
        .collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_write_of_a_region_that_was_let_go_is_accounted_for() {
    let (store, proxies) = store(10).await;
    let [eu, us, ap]: [Client; 3] = store.clients().try_into().unwrap();
    for page in 0..PAGES {
        put(&eu, &page.to_string(), 1).await;
    }
    store.settle().await;
    proxies.iter().for_each(Proxy::cut);
    let written = |n: usize| (!n.is_multiple_of(7)).then(|| format!("ap-{n}"));
    for n in 0..BATCHES {
        batch(&ap, n % PAGES, written(n).as_deref(), &format!("ap-{n}")).await;
        batch(
            &eu,
            n * 2 % PAGES,
            (n % 5 != 0).then_some(HARMED),
            &format!("eu-{n}"),
        )
        .await;
    }
    reaches(&eu, "ap", MemberState::Retired).await;
    assert!(member(&eu, "ap").await.let_go);
    has_empty_log(&eu).await;
    has_empty_log(&us).await;

    proxies[0].set(Conditions::damaged(flip));
    proxies[2..].iter().for_each(Proxy::heal);
    until("the damaged chunk is named", async || {
        let log = store.region("ap").log();
        log.lines()
            .any(|line| line.contains("a chunk is corrupt") && line.contains("source=eu"))
            .then_some(())
    })
    .await;
    proxies[1].heal();
    let is_done = async || {
        ap.status()
            .await
            .ok()?
            .recovery
            .filter(|recovery| recovery.phase == RecoveryPhase::Done)
    };
    let recovery = until("ap is back", is_done).await;
    assert_eq!(
        (recovery.source.as_deref(), recovery.returned),
        (Some("us"), BATCHES as u64)
    );
    for client in [&eu, &us, &ap] {
        reaches(client, "ap~2", MemberState::Active).await;
        has_empty_log(client).await;
    }

    let (pages, ledger) = (values(&store, "pages").await, equal::ledger(&store).await);
    let mut fates = BTreeMap::<_, usize>::new();
    for n in 0..BATCHES {
        let (key, value) = ((n % PAGES).to_string(), json!(written(n)));
        let mut versions = ledger
            .iter()
            .filter(|row| row.key == key)
            .flat_map(|row| &row.versions);
        let fate = if *pages.get(&key).unwrap_or(&Value::Null) == value {
            "current"
        } else if versions.any(|version| version.region == "ap" && json!(version.value) == value) {
            "in a ledger row"
        } else {
            assert!(n + PAGES < BATCHES, "write {n} is gone");
            "replaced by its own later write"
        };
        *fates.entry(fate).or_default() += 1;
    }
    println!("{fates:?}");
    assert_eq!(values(&store, "votes").await["all"], 2 * BATCHES);
    assert_eq!(
        values(&store, "tags").await["all"]
            .as_array()
            .unwrap()
            .len(),
        2 * BATCHES
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_full_log_lets_a_region_go_before_its_time() {
    let (mut store, proxies) = store(3600).await;
    let eu = store.region_mut("eu");
    eu.stop().await;
    eu.reconfigure(|config| config["logRetention"] = json!({"maxSize": "1Mi"}));
    eu.start();
    eu.ready().await;
    proxies.iter().for_each(Proxy::cut);
    let client = eu.client();
    for _ in 0..3 {
        put(&client, "large", 500_000).await;
    }
    reaches(&client, "ap", MemberState::Retired).await;
    has_empty_log(&client).await;
    assert!(eu.log().contains("has reached retention.maxSize"));
}
