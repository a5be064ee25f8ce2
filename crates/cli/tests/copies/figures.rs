//! The figures of docs/performance.md. They are printed, not asserted: run with `--ignored --nocapture` and `ATOLL_PROGRAM`.

use std::time::{Duration, Instant};

use atoll_api::http::{BackupRequest, Job, JobState, MemberState, RegionSettings};
use atoll_api::manifest::TimeSpan;
use atoll_client::{Client, WriteOptions};
use futures_util::future::join_all;
use serde_json::json;

use crate::bucket::Bucket;
use crate::counting::collections;
use crate::support::pace::put;
use crate::support::process::Process;
use crate::support::store::Plan;
use crate::support::{number, until};

const LOOKED_AT_EVERY: Duration = Duration::from_millis(100);

/// Values of 100 bytes that differ.
async fn fill(client: &Client, keys: impl Iterator<Item = u64>) {
    let mut dice = 1_u128;
    let mut value = || {
        dice = dice
            .wrapping_mul(0x2360_ed05_1fc6_5da4_4385_df64_9fcc_f645)
            .wrapping_add(1);
        format!("{dice:032x}{:032x}{:036}", dice.reverse_bits(), 0)
    };
    for numbers in Vec::from_iter(keys).chunks(1000) {
        let operations = Vec::from_iter(
            numbers
                .iter()
                .map(|n| json!({"collection": "pages", "key": format!("{n:08}"), "put": value()})),
        );
        let batch = serde_json::from_str(&json!({"operations": operations}).to_string()).unwrap();
        client
            .batch(&batch, &WriteOptions::default())
            .await
            .unwrap();
    }
}

fn resident_mb(node: &Process) -> u64 {
    let status = node.proc("status");
    status
        .split_once("RssAnon:")
        .unwrap()
        .1
        .split_whitespace()
        .next()
        .unwrap()
        .parse::<u64>()
        .unwrap()
        / 1024
}

fn cpu_seconds(node: &Process) -> f64 {
    node.proc("stat")
        .split(' ')
        .skip(13)
        .take(2)
        .map(|ticks| ticks.parse::<f64>().unwrap())
        .sum::<f64>()
        / 100.0
}

/// With the most memory that the node had meanwhile.
async fn back_up(node: &Process, url: &str, name: &str) -> (Job, u64) {
    let (request, mut most) = (
        BackupRequest {
            name: name.parse().unwrap(),
            archive: url.parse().ok(),
            since: None,
        },
        0,
    );
    until("the backup is made", async || {
        most = most.max(resident_mb(node));
        let job = node.client().create_backup(&request).await.unwrap();
        assert_ne!(job.state, JobState::Failed, "{job:?}");
        (job.state == JobState::Complete).then_some((job, most))
    })
    .await
}

/// Starts a node, and waits until it has the data.
async fn time_until_active(node: &mut Process) -> f64 {
    let (began, client) = (Instant::now(), node.client());
    node.start();
    until("it takes part", async || {
        tokio::time::sleep(LOOKED_AT_EVERY).await;
        client.status().await.ok().filter(|status| {
            status.restoring.is_none() && status.state == Some(MemberState::Active)
        })
    })
    .await;
    began.elapsed().as_secs_f64()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "figures"]
async fn of_archives() {
    let (keys, bucket) = (number("KEYS", 1_000_000), Bucket::start("file").unwrap());
    let mut plan = Plan::new(&["eu"], collections());
    plan.region("eu").joins = true;
    let mut new = plan.start_founders().await;
    let mut plan = Plan::new(&["eu", "us"], collections());
    plan.topology = Some(json!({"type": "AllToAll", "regions": ["eu", "us"]}));
    plan.region("us").joins = true;
    let mut store = plan.start_founders().await;
    let (eu, url) = (store.regions[0].client(), bucket.url("shop"));
    let mut settings = RegionSettings::with_rollback_window(TimeSpan::from_secs(0));
    (settings.changes, settings.catch_up_rate) = (Some(TimeSpan::from_secs(1)), "1Gi".parse().ok());
    eu.put_settings(&settings).await.unwrap();
    time_until_active(&mut store.regions[1]).await;
    fill(&eu, 0..keys).await;
    until("the log is empty", async || {
        (eu.status().await.ok()?.log?.entries == 0).then_some(())
    })
    .await;
    store.regions[1].stop().await;
    store.regions[1].lose_disk();
    let joining = time_until_active(&mut store.regions[1]).await;
    settings.changes = None;
    eu.put_settings(&settings).await.unwrap();
    store.regions[0].stop().await;
    time_until_active(&mut store.regions[0]).await;
    until("it is sure of its past", async || {
        eu.status()
            .await
            .ok()
            .filter(|status| status.writes_stopped.is_none())
    })
    .await;
    let before = resident_mb(&store.regions[0]);
    let (first, most) = back_up(&store.regions[0], &url, "first").await;
    fill(&eu, (0..keys).step_by(100)).await;
    let (second, _) = back_up(&store.regions[0], &url, "second").await;
    println!(
        "first backup {} bytes, memory {before} to {most} MB; second {} bytes, {:.3}",
        first.bytes,
        second.bytes,
        second.bytes as f64 / first.bytes as f64
    );
    new.regions[0].reconfigure(|config| {
        (config["join"], config["store"]["id"], config["restoreFrom"]) =
            (json!(false), json!("00000000000000bb"), json!({"url": url}));
    });
    let restoring = time_until_active(&mut new.regions[0]).await;
    println!(
        "{keys} keys: joining {joining:.1} s, from the archive {restoring:.1} s, {:.2}",
        joining / restoring
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "figures"]
async fn of_puts_with_an_expiry() {
    let store = Plan::new(&["eu"], collections()).start().await;
    let plain = store.regions[0].client();
    let (clients, mut seconds) = (
        [plain.clone(), plain.expiring("1h".parse().unwrap())],
        [[0.0; 2]; 2],
    );
    for round in 0..40 {
        let (side, cpu, began) = (
            [0, 1, 1, 0][round % 4],
            cpu_seconds(&store.regions[0]),
            Instant::now(),
        );
        let client = &clients[side];
        join_all((0..32).map(async |writer| {
            for n in 0..300 {
                put(
                    client,
                    &format!("{side}-{writer}-{}", (round * 300 + n) % 3000),
                    100,
                )
                .await;
            }
        }))
        .await;
        seconds[side][0] += began.elapsed().as_secs_f64();
        seconds[side][1] += cpu_seconds(&store.regions[0]) - cpu;
    }
    println!(
        "puts with an expiry: {:.2} of those without; by the node's processor time {:.2}",
        seconds[0][0] / seconds[1][0],
        seconds[0][1] / seconds[1][1]
    );
}

/// All that the nodes do counts here, so this is more than comparing takes.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "figures"]
async fn of_comparing() {
    let store = Plan::new(&["eu", "us"], collections()).start().await;
    fill(&store.regions[0].client(), 0..number("KEYS", 1_000_000)).await;
    store.settle().await;
    tokio::time::sleep(Duration::from_secs(30)).await;
    let (before, seconds) = (
        Vec::from_iter(store.regions.iter().map(cpu_seconds)),
        number("SECONDS_IDLE", 600),
    );
    tokio::time::sleep(Duration::from_secs(seconds)).await;
    for (node, before) in store.regions.iter().zip(before) {
        let compared = node.client().status().await.unwrap().compared;
        println!(
            "{}: {:.2} % of a core over {seconds} s; {compared:?}",
            node.name,
            100.0 * (cpu_seconds(node) - before) / seconds as f64
        );
    }
}

/// Two stores take the same writes. One has next to nothing to compare.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "figures"]
async fn of_a_busy_node_that_compares() {
    let start = async || Plan::new(&["eu", "us"], collections()).start().await;
    let (large, small) = (start().await, start().await);
    fill(&large.regions[0].client(), 0..number("KEYS", 1_000_000)).await;
    large.settle().await;
    tokio::time::sleep(Duration::from_secs(30)).await;
    let nodes = Vec::from_iter(large.regions.iter().chain(&small.regions));
    let (seconds, rate) = (number("SECONDS_BUSY", 600), number("RATE", 100));
    let shares = join_all(nodes.iter().map(async |node| {
        let (client, before, began) = (node.client(), cpu_seconds(node), Instant::now());
        let mut ticks = tokio::time::interval(Duration::from_micros(1_000_000 / rate));
        for n in 0..seconds * rate {
            ticks.tick().await;
            put(&client, &format!("{}-{}", node.name, n % 100), 100).await;
        }
        100.0 * (cpu_seconds(node) - before) / began.elapsed().as_secs_f64()
    }))
    .await;
    println!(
        "% of a core under {rate} puts a second in each region: {:.2?} with many keys, {:.2?} with few",
        &shares[..2],
        &shares[2..]
    );
}
