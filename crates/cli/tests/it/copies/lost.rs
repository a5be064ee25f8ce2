//! All disks are lost, and the same files start the same store again.

use std::fs;
use std::path::Path;
use std::process::Command;

use atoll_api::http::Status;
use atoll_api::manifest::Moment;
use atoll_api::node_config::AccessConfig;
use atoll_client::WriteOptions;
use serde_json::{Value, json};

use super::bucket::Bucket;
use super::{counting, manifest};
use crate::support::dev::Dev;
use crate::support::pace::put;
use crate::support::process::Process;
use crate::support::store::{Plan, Store};
use crate::support::until;

/// Has an archive in a folder look as if its last write were long ago.
pub(crate) fn age(url: &str) {
    let latest = Path::new(url.trim_start_matches("file://")).join("latest");
    let latest = fs::File::open(latest).unwrap();
    latest.set_modified(std::time::UNIX_EPOCH).unwrap();
}

fn declared(regions: &[&str], url: &str) -> Store {
    let store = Plan::new(regions, counting::collections()).lay_down();
    for region in &store.regions {
        let archive = json!({"url": url, "region": "eu", "anyRegion": region.name != "ap"});
        region.reconfigure(|config| config["archive"] = archive);
    }
    store
}

async fn archives(store: &mut Store, url: &str) {
    let settings = json!({"backup": {"to": url, "region": "eu", "every": "1s"}});
    for region in &mut store.regions {
        region.ready().await;
        region.client().patch_settings(&settings).await.unwrap();
    }
}

/// Writes in each region, and waits until that is in the archive.
async fn writes(store: &Store, key: &str) {
    for region in &store.regions {
        put(&region.client(), &format!("{key}-{}", region.name), 10).await;
    }
    let (now, eu) = (super::now().parse().ok(), store.region("eu").client());
    until("all is archived", async || {
        (eu.status().await.ok()?.backup?.until >= now).then_some(())
    })
    .await;
}

async fn says(region: &Process, words: &str) {
    until(words, async || {
        let how_far = region.client().status().await.ok()?.restoring?;
        how_far.contains(words).then_some(())
    })
    .await;
    let read = reqwest::get(format!("{}/v1/collections/pages/keys/a", region.url()));
    assert_eq!(read.await.unwrap().status(), 503);
}

fn strike(store: &mut Store) {
    for region in &mut store.regions {
        region.kill();
        region.lose_disk();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_same_files_bring_the_same_store_back_twice() {
    let bucket = Bucket::start("file").unwrap();
    let url = bucket.url("shop");
    let mut store = declared(&["eu", "us", "ap"], &url);
    store.regions.iter_mut().for_each(Process::start);
    archives(&mut store, &url).await;
    writes(&store, "first").await;

    strike(&mut store);
    store.regions[..2].iter_mut().for_each(Process::start);
    says(store.region("eu"), "no response from ap").await;
    says(store.region("us"), "waiting for region eu").await;
    store.region_mut("ap").start();
    says(store.region("eu"), "nothing has been written").await;
    age(&url);
    archives(&mut store, &url).await;
    writes(&store, "second").await;

    strike(&mut store);
    age(&url);
    let when_empty = |store: &Store, word: &str| {
        let eu = store.region("eu");
        eu.reconfigure(|config| config["archive"]["whenEmpty"] = json!(word));
    };
    when_empty(&store, "Wait");
    // As the operator has the files of all who have been members.
    for region in &store.regions {
        region.reconfigure(|config| config["join"] = json!(true));
    }
    store.regions.iter_mut().for_each(Process::start);
    says(
        store.region("eu"),
        &format!("{}: {url} contains", Status::NOT_RESTORED),
    )
    .await;
    when_empty(&store, "Restore");
    archives(&mut store, &url).await;
    writes(&store, "third").await;

    // One region alone takes the store from the others, which have more than the archive.
    let eu = store.region_mut("eu");
    eu.kill();
    eu.lose_disk();
    age(&url);
    eu.start();
    eu.ready().await;
    assert_eq!(eu.log().matches("restored from its archive").count(), 2);
    for client in store.clients() {
        let page = client.text("/v1/collections/pages/keys").await.unwrap();
        let page: Value = serde_json::from_str(&page).unwrap();
        assert_eq!(page["items"].as_array().unwrap().len(), 9, "{page}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_region_begins_beside_an_archive_that_it_cannot_take_unless_it_is_told_to() {
    let bucket = Bucket::start("file").unwrap();
    let url = bucket.url("shop");
    let (mut first, mut twin) = (declared(&["eu"], &url), declared(&["eu"], &url));
    first.regions[0].start();
    archives(&mut first, &url).await;
    writes(&first, "first").await;
    let eu = twin.region_mut("eu");
    eu.start();
    says(eu, "If the former store is still running").await;
    eu.kill();
    eu.lose_disk();
    eu.variables = vec![("ATOLL_BACKUP_ENCRYPTION_KEY".into(), "k".repeat(32))];
    eu.start();
    says(eu, "cannot be read").await;
    eu.kill();
    eu.lose_disk();
    eu.variables.clear();
    eu.reconfigure(|config| config["store"]["id"] = json!("00000000000000bb"));
    eu.start();
    says(eu, "another store").await;
    eu.reconfigure(|config| config["archive"]["whenEmpty"] = json!("BeginAnew"));
    eu.ready().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_local_star_comes_back_from_its_manifest_through_a_leaf() {
    let bucket = Bucket::start("file").unwrap();
    let (url, mut directory) = (bucket.url("crm"), tempfile::tempdir().unwrap());
    let backup = format!("backup: {{to: '{url}'}}");
    let text = manifest(&backup, &[("pages", "type: Register")]);
    assert!(text.contains("AllToAll"));
    let text = text.replace("AllToAll", "Star, hub: eu");
    fs::write(directory.path().join("shop.yaml"), text).unwrap();
    for (key, before) in [("a", &[][..]), ("b", &["a"]), ("c", &["a", "b"])] {
        let dev = Dev::start(directory);
        for key in before {
            assert_eq!(dev.told(&["get", "pages", key]).trim(), "1");
        }
        dev.told(&["put", "pages", key, "1"]);
        dev.told(&["backup", "create", key]);
        dev.told(&["backup", "verify"]);
        dev.told(&["restore", "--backup", "a", "--collection", "pages"]);
        directory = dev.end();
        fs::remove_dir_all(directory.path().join("data")).unwrap();
        age(&url);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_open_archive_is_restored_closed_and_its_point_in_time_survives_a_restart() {
    let bucket = Bucket::start("file").unwrap();
    let url = bucket.url("shop");
    let mut store = declared(&["eu", "us"], &url);
    store.regions.iter_mut().for_each(Process::start);
    archives(&mut store, &url).await;
    let eu = store.region("eu").client();
    until("the store is explicitly open", async || {
        eu.set_closed(false, &WriteOptions::default()).await.ok()
    })
    .await;
    let before_writes: Moment = super::now().parse().unwrap();
    writes(&store, "first").await;
    assert_eq!(eu.archive_restore().await.unwrap(), None);

    strike(&mut store);
    let lost_at: Moment = super::now().parse().unwrap();
    age(&url);
    let file = store.region("eu").data.with_file_name(AccessConfig::FILE);
    fs::write(&file, "closed: true").unwrap();
    store.regions.iter_mut().for_each(Process::start);
    let read = async |region: &Process| {
        let url = format!("{}/v1/collections/pages/keys/first-eu", region.url());
        reqwest::get(url).await.unwrap().status()
    };
    for region in &mut store.regions {
        region.ready().await;
        assert_eq!(read(region).await, 401);
    }
    fs::remove_file(file).unwrap();
    for region in &store.regions {
        until("the node rereads its configuration", async || {
            (read(region).await == 200).then_some(())
        })
        .await;
    }

    let eu = store.region_mut("eu");
    eu.kill();
    eu.start();
    eu.ready().await;
    let restore = eu.client().archive_restore().await.unwrap().unwrap();
    assert_eq!(restore.archive, url);
    assert!(
        (before_writes..=lost_at).contains(&restore.point_in_time),
        "{restore:?}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_local_store_that_requires_authentication_is_restored_and_its_hint_works() {
    let bucket = Bucket::start("file").unwrap();
    let (url, directory) = (bucket.url("crm"), tempfile::tempdir().unwrap());
    let fields = format!("backup: {{to: '{url}'}}\n  access: {{closed: true}}");
    let text = manifest(&fields, &[("pages", "type: Register")]);
    fs::write(directory.path().join("shop.yaml"), text).unwrap();
    let dev = Dev::start(directory);
    let hint = until("the hint is printed", async || {
        dev.log()
            .lines()
            .find(|line| line.starts_with("  curl"))
            .map(str::to_owned)
    })
    .await;
    let curl = Command::new("sh")
        .args(["-c", &format!("{hint} --fail --noproxy '*'")])
        .output()
        .unwrap();
    assert!(curl.status.success(), "{curl:?}");
    dev.told(&["backup", "create", "last"]);
    let directory = dev.end();
    fs::remove_dir_all(directory.path().join("data")).unwrap();
    age(&url);

    let dev = Dev::start(directory);
    dev.until(&["get", "pages", "home", "--region", "us"], |value| {
        value.contains("Home")
    });
    let access = &dev.json(&["access"])["regions"][0];
    assert_eq!(
        (&access["closed"], &access["closedByConfig"]),
        (&json!(true), &Value::Null)
    );
}
