//! A store of three regions, and requests written as lines of text.

use std::collections::BTreeMap;
use std::fs;
use std::sync::Arc;

use reqwest::header::HeaderMap;
use serde_json::{Value, json};

use crate::support::dev::Dev;
use crate::support::until;

pub(crate) const REGIONS: [&str; 3] = ["eu", "us", "ap"];
pub(crate) const SAMPLE: &str = include_str!("../../../../../manifests/samples/constraints.yaml");

/// The sample's store with other collections: the name of each, and its spec.
pub(crate) fn manifest(collections: &[(&str, &str)]) -> String {
    let collection = |(name, spec): &(&str, &str)| {
        format!(
            "apiVersion: atoll.dev/v1alpha1\nkind: Collection\nmetadata: {{name: {name}}}\nspec: {{storeRef: {{name: crm}}, {spec}}}\n"
        )
    };
    let store = SAMPLE.split("---").take(1).map(String::from);
    Vec::from_iter(store.chain(collections.iter().map(collection))).join("---\n")
}

pub(crate) struct Store {
    pub(crate) dev: Dev,
    client: reqwest::Client,
}

#[derive(Debug)]
pub(crate) struct Answer {
    pub(crate) status: u16,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Value,
}

impl Store {
    pub(crate) async fn start(manifest: &str) -> Arc<Store> {
        Store::start_with(manifest, &[]).await
    }

    pub(crate) async fn start_with(manifest: &str, arguments: &[&str]) -> Arc<Store> {
        Store::start_in(manifest, arguments, &[]).await
    }

    pub(crate) async fn start_in(
        manifest: &str,
        arguments: &[&str],
        variables: &[(String, String)],
    ) -> Arc<Store> {
        let directory = tempfile::tempdir().unwrap();
        fs::write(directory.path().join("shop.yaml"), manifest).unwrap();
        let store = Store {
            dev: Dev::start_in(directory, arguments, variables),
            client: reqwest::Client::new(),
        };
        store.in_force().await;
        Arc::new(store)
    }

    /// Runs `atoll` with these words.
    pub(crate) fn atoll(&self, line: &str) -> String {
        self.dev.told(&Vec::from_iter(line.split(' ')))
    }

    /// By the names of regions and of their nodes.
    pub(crate) fn servers(&self) -> BTreeMap<String, String> {
        let file: Value =
            serde_json::from_slice(&fs::read(self.dev.directory.path().join("dev.json")).unwrap())
                .unwrap();
        let regions = file["regions"].as_array().unwrap();
        let nodes = regions
            .iter()
            .filter_map(|region| region["nodes"].as_array())
            .flatten();
        let text = |value: &Value| value.as_str().unwrap().to_owned();
        regions
            .iter()
            .chain(nodes)
            .map(|place| (text(&place["name"]), text(&place["server"])))
            .collect()
    }

    /// `PLACE[,HEADER=VALUE…] METHOD PATH [JSON]`; a relative path is below `/v1/collections/`.
    pub(crate) async fn send(&self, line: &str) -> reqwest::Response {
        let words = Vec::from_iter(line.trim().splitn(4, ' '));
        let mut place = words[0].split(',');
        let below = if words[2].starts_with('/') {
            ""
        } else {
            "/v1/collections/"
        };
        let url = format!(
            "{}{below}{}",
            self.servers()[place.next().unwrap()],
            words[2]
        );
        let mut request = self.client.request(words[1].parse().unwrap(), url);
        for (name, value) in place.filter_map(|header| header.split_once('=')) {
            request = request.header(name, value);
        }
        if let Some(&body) = words.get(3) {
            let media_type = if words[1] == "PATCH" {
                "application/merge-patch+json"
            } else {
                "application/json"
            };
            request = request
                .header("content-type", media_type)
                .body(body.to_owned());
        }
        request.send().await.unwrap()
    }

    pub(crate) async fn ask(&self, line: &str) -> Answer {
        let response = self.send(line).await;
        Answer {
            status: response.status().as_u16(),
            headers: response.headers().clone(),
            body: response
                .text()
                .await
                .map(|text| serde_json::from_str(&text).unwrap_or(Value::String(text)))
                .unwrap(),
        }
    }

    /// The body of an answer that must be a success.
    pub(crate) async fn ok(&self, line: &str) -> Value {
        let answer = self.ask(line).await;
        assert!(answer.status < 300, "{line:.200}: {answer:?}");
        answer.body
    }

    /// Each line is `cut REGION`, `heal`, `settle`, `atoll …`, a request that succeeds, or `REQUEST => STATUS WORD…`,
    /// where the body or a `header=value` contains each word.
    pub(crate) async fn play(&self, script: &str) {
        for line in script
            .lines()
            .map(str::trim)
            .filter(|line| !line.is_empty())
        {
            match (
                line.split_once(' ').unwrap_or((line, "")),
                line.split_once(" => "),
            ) {
                (("cut", region), _) => {
                    // A region reports no partition from a peer whose first entry is still missing.
                    self.everywhere(|status| {
                        status["vector"].as_object().unwrap().len() >= REGIONS.len()
                    })
                    .await;
                    self.atoll(&format!("dev partition {region}"));
                    self.everywhere(|status| status["topology"]["state"] == "Partitioned")
                        .await;
                }
                (("heal", _), _) => {
                    self.atoll("dev heal");
                    self.everywhere(|status| status["topology"]["state"] != "Partitioned")
                        .await;
                    self.settle();
                }
                (("settle", _), _) => self.settle(),
                (("atoll", words), _) => drop(self.atoll(words)),
                (_, None) => drop(self.ok(line).await),
                (_, Some((request, expected))) => {
                    let Answer {
                        status,
                        headers,
                        body,
                    } = self.ask(request).await;
                    let headers = Vec::from_iter(
                        headers
                            .iter()
                            .map(|(name, value)| format!("{name}={}", value.to_str().unwrap())),
                    );
                    let seen = format!("{status} {body} {}", headers.join(" "));
                    assert!(
                        seen[..3] == expected[..3]
                            && expected.split(' ').all(|word| seen.contains(word)),
                        "{line}\n{seen}"
                    );
                }
            }
        }
    }

    /// Waits until keys and ledgers are equal in all regions.
    fn settle(&self) {
        self.atoll("verify --timeout 120s");
    }

    /// Puts many keys, in batches.
    pub(crate) async fn fill(
        &self,
        region: &str,
        collection: &str,
        items: impl Iterator<Item = (String, Value)>,
    ) {
        let operations = Vec::from_iter(
            items.map(|(key, value)| json!({"collection": collection, "key": key, "put": value})),
        );
        for batch in operations.chunks(1000) {
            self.ok(&format!(
                "{region} POST /v1/batch {}",
                json!({"operations": batch})
            ))
            .await;
        }
    }

    /// The items of all pages.
    pub(crate) async fn all(&self, line: &str) -> Vec<Value> {
        let (items, cursor) = if line.contains("/v1/conflicts") {
            ("conflicts", "since")
        } else {
            ("items", "start")
        };
        let (mut all, mut page) = (Vec::new(), self.ok(line).await);
        loop {
            all.append(page[items].as_array_mut().unwrap());
            let Some(next) = page["next"].as_str() else {
                return all;
            };
            page = self.ok(&format!("{line}&{cursor}={next}")).await;
        }
    }

    /// The rows of a collection, which have the same ids in every region.
    pub(crate) async fn rows(&self, collection: &str) -> Vec<Value> {
        let of = async |region| {
            self.all(&format!(
                "{region} GET /v1/conflicts?collection={collection}"
            ))
            .await
        };
        let rows = of("eu").await;
        for region in ["us", "ap"] {
            assert_eq!(column(&of(region).await, "id"), column(&rows, "id"));
        }
        rows
    }

    /// Changes the manifest, and waits until the collections' status has this text.
    pub(crate) async fn reload(&self, manifest: &str, shows: &str) {
        fs::write(&self.dev.manifest, manifest).unwrap();
        self.dev.signal("-HUP");
        self.everywhere(|status| status["collections"].to_string().contains(shows))
            .await;
        self.in_force().await;
    }

    async fn in_force(&self) {
        self.everywhere(|status| {
            status["collections"][0].is_object()
                && !status["collections"].to_string().contains("pending")
        })
        .await;
    }

    pub(crate) async fn everywhere(&self, holds: impl Fn(&Value) -> bool) {
        for region in REGIONS {
            until(region, async || {
                holds(&self.ok(&format!("{region} GET /v1/status")).await).then_some(())
            })
            .await;
        }
    }
}

impl Drop for Store {
    fn drop(&mut self) {
        if std::thread::panicking() {
            println!("{}", self.dev.log());
        }
    }
}

pub(crate) fn column<'a>(items: &'a [Value], name: &str) -> Vec<&'a str> {
    items
        .iter()
        .map(|item| item[name].as_str().unwrap())
        .collect()
}
