//! Disks go wrong, and nobody does more than start a node that has exited.

use std::fs;
use std::time::{Duration, Instant};

use atoll_api::http::{MemberState, RecoveryPhase, RecoveryStatus, RegionSettings};
use atoll_api::manifest::TimeSpan;
use atoll_client::{Client, ReadOptions};
use atoll_testkit::copy_directory;
use atoll_testkit::proxy::Proxy;
use serde_json::json;

use super::{has, try_put};
use crate::support::nodes::Nodes;
use crate::support::pace::put;
use crate::support::process::Process;
use crate::support::store::{Plan, Store};
use crate::support::{equal, until};

const KEYS: u64 = 200;

async fn write(client: &Client, prefix: &str) {
    for n in 0..KEYS {
        put(client, &format!("{prefix}-{n:03}"), 100).await;
    }
}

/// Flips a bit in the newest table file of a family; `at` chooses the byte by the file's length. Answers with its name.
fn flip(node: &Process, family: &str, at: fn(usize) -> usize) -> String {
    let property = format!("name{family}");
    let files = fs::read_dir(&node.data)
        .unwrap()
        .map(|entry| entry.unwrap().path());
    let tables = files.filter(|path| path.extension().is_some_and(|end| end == "sst"));
    let is_its = |bytes: Vec<u8>| {
        bytes
            .windows(property.len())
            .any(|w| w == property.as_bytes())
    };
    let table = tables
        .filter(|path| is_its(fs::read(path).unwrap()))
        .max()
        .unwrap();
    let mut bytes = fs::read(&table).unwrap();
    let at = at(bytes.len());
    bytes[at] ^= 1;
    fs::write(&table, bytes).unwrap();
    table.file_name().unwrap().to_string_lossy().into_owned()
}

fn set_aside(node: &Process) -> Vec<String> {
    let names = fs::read_dir(&node.data)
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap());
    names.filter(|name| name.starts_with("damaged-")).collect()
}

/// Two regions whose logs no longer begin at the beginning. The proxy is on the way from ap to eu.
async fn truncated() -> (Store, Proxy) {
    let mut plan = Plan::new(
        &["eu", "ap"],
        json!([{"name": "pages", "type": "Register"}]),
    );
    let proxy = Proxy::before(plan.address("ap"), Duration::ZERO).await;
    plan.region("eu").finds.insert("ap", proxy.address());
    let store = plan.start().await;
    let mut settings = RegionSettings::default();
    settings.changes = Some(TimeSpan::from_secs(1));
    let eu = store.regions[0].client();
    eu.put_settings(&settings).await.unwrap();
    write(&eu, "shared").await;
    until("the log is empty", async || {
        (eu.status().await.ok()?.log?.entries == 0).then_some(())
    })
    .await;
    (store, proxy)
}

/// Keeps ap running, and reads there, until it is a member again. Answers with the number of keys in every region.
async fn comes_back(store: &mut Store, case: &str) -> (RecoveryStatus, u64) {
    let (began, client) = (Instant::now(), store.regions[1].client());
    let recovery = until("ap is back", async || {
        store.regions[1].keep_running();
        let _ = client
            .get("pages", "own-000", &ReadOptions::default())
            .await;
        let status = client.status().await.ok()?;
        status.recovery.filter(|recovery| {
            recovery.phase == RecoveryPhase::Done && status.state == Some(MemberState::Active)
        })
    })
    .await;
    println!("{case}: back after {:.1?}: {recovery}", began.elapsed());
    try_put(&client, "later").await.unwrap();
    let eu = store.regions[0].client();
    until("eu has all of it", async || {
        has(&eu, "later").await.then_some(())
    })
    .await;
    (
        recovery,
        equal::items(store, "pages").await.len() as u64 - 1,
    )
}

/// Half of those writes are only in the Raft log of the damaged directory.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_damaged_state_is_replaced_and_what_only_that_node_had_returns() {
    let (mut store, proxy) = truncated().await;
    proxy.cut();
    let ap = &mut store.regions[1];
    write(&ap.client(), "own").await;
    ap.stop().await;
    ap.start();
    ap.ready().await;
    write(&ap.client(), "unflushed").await;
    ap.kill();
    let file = flip(ap, "state", |_| 50);
    until("its files are set aside", async || {
        ap.keep_running();
        let _ = ap
            .client()
            .get("pages", "own-000", &ReadOptions::default())
            .await;
        set_aside(ap).pop()
    })
    .await;
    proxy.heal();
    let (recovery, keys) = comes_back(&mut store, "damaged state").await;
    assert_eq!((recovery.damaged, recovery.missing), (Some(file), Some(0)));
    assert_eq!((recovery.returned, keys), (2 * KEYS, 3 * KEYS));
    assert_eq!(set_aside(&store.regions[1]), [""; 0]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn entries_that_cannot_be_read_are_counted_and_their_files_are_kept() {
    type Offset = fn(usize) -> usize;
    let places: [(_, Offset); 2] = [
        ("a block of the log", |_| 50),
        ("the footer of the log", |length| length - 1),
    ];
    for (case, at) in places {
        let (mut store, proxy) = truncated().await;
        proxy.cut();
        let ap = &mut store.regions[1];
        ap.stop().await;
        ap.start();
        ap.ready().await;
        write(&ap.client(), "own").await;
        ap.stop().await;
        flip(ap, "arrival", at);
        proxy.heal();
        let (recovery, keys) = comes_back(&mut store, case).await;
        assert!(keys < 2 * KEYS);
        assert_eq!(recovery.missing, Some(2 * KEYS - keys));
        assert_eq!(set_aside(&store.regions[1]), ["damaged-region-1.kept"]);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lost_disk_and_an_old_copy_are_replaced() {
    for case in ["lost disk", "old copy"] {
        let (mut store, _proxy) = truncated().await;
        let old = store.directory().join("old");
        let ap = &mut store.regions[1];
        ap.stop().await;
        copy_directory(&ap.data, &old).unwrap();
        ap.start();
        ap.ready().await;
        write(&ap.client(), "own").await;
        store.settle().await;
        let ap = &mut store.regions[1];
        ap.kill();
        ap.lose_disk();
        if case == "old copy" {
            copy_directory(&old, &ap.data).unwrap();
        }
        assert_eq!(comes_back(&mut store, case).await.1, 2 * KEYS);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_only_copy_that_answers_is_not_given_up() {
    let (mut store, _proxy) = truncated().await;
    store.regions[0].kill();
    let ap = &mut store.regions[1];
    write(&ap.client(), "own").await;
    ap.stop().await;
    let file = flip(ap, "state", |_| 50);
    for _ in 0..2 {
        ap.start();
        ap.ready().await;
        let client = ap.client();
        assert!(
            client
                .get("pages", "own-000", &ReadOptions::default())
                .await
                .is_err()
        );
        assert!(has(&client, "own-199").await);
        assert_eq!(
            client
                .status()
                .await
                .unwrap()
                .recovery
                .unwrap()
                .damaged
                .as_ref(),
            Some(&file)
        );
        let findings = client.overview().await.unwrap().findings;
        assert!(
            findings.iter().any(|finding| finding.name == "FileDamaged"),
            "{findings:?}"
        );
        ap.kill();
    }
    assert_eq!(set_aside(ap), [""; 0]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_of_three_nodes_gets_its_data_from_the_others() {
    let mut region =
        Nodes::start(3, json!([{"name": "pages", "type": "Register"}]), json!({})).await;
    let leader = region.leader().await;
    let node = &mut region.nodes[leader];
    write(&node.client(), "own").await;
    node.stop().await;
    let (began, file) = (Instant::now(), flip(node, "state", |_| 50));
    until("it has its data again", async || {
        node.keep_running();
        node.client()
            .get("pages", "own-000", &ReadOptions::default())
            .await
            .ok()?;
        (node.log().contains("starts empty")
            && set_aside(node).is_empty()
            && !node.data.join("DAMAGED").exists())
        .then_some(())
    })
    .await;
    println!(
        "one of three: back after {:.1?}; {file} was damaged",
        began.elapsed()
    );
    assert!(node.log().contains(&file));
    assert_eq!(node.changes_here().await.len() as u64, KEYS);
}
