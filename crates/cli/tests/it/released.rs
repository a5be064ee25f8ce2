//! What version 0.2.0 left on disk opens whole: its data directories, and an encrypted archive.
//!
//! `tests/released/4954846` was made by that release's own program, through `e2e/mixed/fixtures_0_2.py`. It never changes. Clocks
//! are set to a time after that day, so that keys expire and ledger rows age in the same way whenever this runs.
#![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]

mod version_0_3;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use atoll_api::http::{ComparisonRequest, RawJson, Reason};
use atoll_client::{Client, ClientError, WriteOptions};
use atoll_testkit::copy_directory;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::support::store::{Plan, Store};
use crate::support::until;

const VERSION_0_2: &str = "4954846";
const MINUTE_MS: i64 = 60_000;
const SESSIONS: &str = "/v1/collections/sessions/keys?values=true";

/// What was noted when the fixtures were made.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Noted {
    made_ms: i64,
    encryption_key: String,
    collections: Value,
    /// Of eu, by path.
    answers: BTreeMap<String, Value>,
    /// The one key of type `Text`.
    text: String,
}

fn fixture(commit: &str, name: &str) -> PathBuf {
    let released = std::path::absolute("tests/released").unwrap();
    released.join(commit).join(name)
}

impl Noted {
    fn read(commit: &str) -> Noted {
        serde_json::from_slice(&fs::read(fixture(commit, "store.json")).unwrap()).unwrap()
    }

    /// Regions that do not run yet, whose clocks show so much later.
    fn store(&self, regions: &[&'static str], later_ms: i64) -> Store {
        let shift_ms = self.made_ms + later_ms - jiff::Timestamp::now().as_millisecond();
        let mut plan = Plan::new(regions, self.collections.clone());
        plan.topology = Some(json!({"type": "AllToAll", "regions": regions}));
        for region in regions {
            plan.region(region).clock_shift_ms = shift_ms;
        }
        plan.lay_down()
    }

    async fn upgraded(&self, later_ms: i64) -> Store {
        let mut store = self.store(&["eu", "us"], later_ms);
        start_from_directories(VERSION_0_2, &mut store).await;
        store
    }

    /// Starts the first region as a new store, from the backup `second`.
    async fn restore(&self, archive: &Path, store: &mut Store) {
        let url = format!("file://{}", archive.display());
        let eu = &mut store.regions[0];
        eu.reconfigure(|config| {
            config["store"]["id"] = json!("00000000000000bb");
            config["restoreFrom"] = json!({"url": url, "backup": "second"});
        });
        let key = (
            "ATOLL_RESTORE_ENCRYPTION_KEY".to_owned(),
            self.encryption_key.clone(),
        );
        eu.variables.push(key);
        eu.start();
        eu.ready().await;
    }

    async fn is_answered_by(&self, client: &Client) {
        for (path, expected) in &self.answers {
            let answer = get(client, path).await;
            assert_eq!(everywhere(answer), everywhere(expected.clone()), "{path}");
        }
        let text = client
            .text("/v1/collections/pads/keys/home?text=text")
            .await;
        assert_eq!(text.unwrap(), self.text);
    }
}

async fn start_from_directories(commit: &str, store: &mut Store) {
    for region in &mut store.regions {
        copy_directory(&fixture(commit, &region.name), &region.data).unwrap();
        region.start();
    }
    for region in &mut store.regions {
        region.ready().await;
    }
}

/// A store that was just restored answers 503 while it builds its indexes.
async fn get(client: &Client, path: &str) -> Value {
    let answer = until(path, async || match client.text(path).await {
        Err(ClientError::Refused(problem)) if problem.status == 503 => None,
        answer => Some(answer),
    });
    serde_json::from_str(&answer.await.unwrap()).unwrap()
}

/// Without the time at which a region first saw a conflict, which is its own.
fn everywhere(mut answer: Value) -> Value {
    let rows = answer.get_mut("conflicts").and_then(Value::as_array_mut);
    for row in rows.into_iter().flatten() {
        row["seenHere"].take();
    }
    answer
}

/// The index and the constraints came with the data.
async fn keeps_its_rules(client: &Client) {
    let put = async |key: &str, value: Value| {
        let value = RawJson::from_string(value.to_string()).unwrap();
        let options = WriteOptions::default();
        client.put_json("companies", key, &value, &options).await
    };
    until("it takes writes", async || {
        put("new", json!({"vat": 9})).await.ok()
    })
    .await;
    let twin = put("twin", json!({"vat": 7})).await.unwrap_err();
    assert_eq!(twin.reason(), Some(Reason::NotUnique), "{twin}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn data_directories_answer_as_they_did_and_go_on() {
    let noted = Noted::read(VERSION_0_2);
    let store = noted.upgraded(MINUTE_MS).await;
    for client in store.clients() {
        noted.is_answered_by(&client).await;
    }
    let [eu, us] = ["eu", "us"].map(|name| store.region(name).client());
    keeps_its_rules(&us).await;
    store.settle().await;
    assert_eq!(
        get(&eu, "/v1/collections/companies/keys/new").await,
        json!({"vat": 9})
    );
    let compared = eu.compare(&ComparisonRequest::default()).await.unwrap();
    assert!(
        compared.slots > 0 && compared.differences.is_empty(),
        "{compared:?}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn keys_expire_when_they_were_to() {
    let store = Noted::read(VERSION_0_2).upgraded(180 * MINUTE_MS).await;
    let eu = store.region("eu").client();
    until("the key of two hours is swept", async || {
        let metrics = eu.metrics().await.ok()?;
        let mut swept = metrics
            .lines()
            .filter(|line| line.starts_with("atoll_keys_expired_total"));
        swept.any(|line| line.ends_with(" 1")).then_some(())
    })
    .await;
    let left = get(&eu, SESSIONS).await;
    let keys = Vec::from_iter(
        left["items"]
            .as_array()
            .unwrap()
            .iter()
            .map(|item| &item["key"]),
    );
    assert_eq!(keys, ["long", "stays"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_encrypted_archive_becomes_a_store_with_the_same_answers() {
    let noted = Noted::read(VERSION_0_2);
    let mut store = noted.store(&["eu"], MINUTE_MS);
    let folder = tempfile::tempdir().unwrap();
    copy_directory(&fixture(VERSION_0_2, "archive"), folder.path()).unwrap();
    noted.restore(folder.path(), &mut store).await;
    let eu = store.region("eu");
    noted.is_answered_by(&eu.client()).await;
    keeps_its_rules(&eu.client()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn its_archive_brings_the_same_store_back_and_is_continued() {
    let (noted, folder) = (Noted::read(VERSION_0_2), tempfile::tempdir().unwrap());
    copy_directory(&fixture(VERSION_0_2, "archive"), folder.path()).unwrap();
    let url = format!("file://{}", folder.path().display());
    let label = fs::read(folder.path().join("archive.json")).unwrap();
    let label: Value = serde_json::from_slice(&label).unwrap();
    let mut store = noted.store(&["eu"], MINUTE_MS);
    let eu = &mut store.regions[0];
    eu.reconfigure(|config| {
        config["store"]["id"] = label["storeId"].clone();
        config["archive"] = json!({"url": url, "region": "eu"});
    });
    let name = "ATOLL_BACKUP_ENCRYPTION_KEY".to_owned();
    eu.variables.push((name, noted.encryption_key.clone()));
    crate::copies::lost::age(&url);
    eu.start();
    eu.ready().await;
    let client = eu.client();
    noted.is_answered_by(&client).await;
    keeps_its_rules(&client).await;
    let settings = json!({"backup": {"to": url, "region": "eu", "every": "1s"}});
    client.patch_settings(&settings).await.unwrap();
    let backups = until("the archive goes on", async || {
        let backups = client.archive_contents(None).await.ok()?.list.backups;
        let last_ms = i64::try_from(backups.last()?.time.as_millis()).ok()?;
        (last_ms >= noted.made_ms + MINUTE_MS).then_some(backups)
    })
    .await;
    assert!(backups.iter().any(|one| one.name.as_str() == "second"));

    eu.kill();
    eu.lose_disk();
    crate::copies::lost::age(&url);
    eu.start();
    eu.ready().await;
    let new = get(&client, "/v1/collections/companies/keys/new").await;
    assert_eq!(new, json!({"vat": 9}));
}
