//! YCSB on three regions of three nodes: with TLS, authentication and encrypted backups, and without them.
//!
//! Both stores run throughout. They get the same operations in adjacent loads, and alternate in going first, so that a
//! change in the machine's speed favours neither.
//!
//! Metrics are scraped in both. A load can be shorter than the minute between two archive updates, so the benchmark requests
//! a backup halfway through each load and one after it. The CPU time therefore includes archiving every write.

use std::fs;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use futures_util::future::{join_all, try_join, try_join_all};
use hyper::{Method, StatusCode};
use serde_json::{Value, json};

use super::copies::back_up;
use crate::data::key;
use crate::http::Http;
use crate::load::{Cost, Length, cost, drive};
use crate::options::{Options, Program};
use crate::report::{Goal, Report, percentile};
use crate::systems::System as _;
use crate::systems::atoll::{Atoll, REGIONS, Shape};
use crate::systems::atoll_requests::path;
use crate::tls::Credentials;
use crate::usage::{cpu_seconds, until_idle};
use crate::wait;
use crate::ycsb::{Operation, WORKLOADS, Workload, Zipfian, record};

const NODES_PER_REGION: usize = 3;
const NODES: usize = REGIONS * NODES_PER_REGION;
const CLIENTS: usize = 4 * NODES;
const ARCHIVING_REGION: usize = REGIONS - 1;
const FILL_BATCH: u64 = 100;
/// More than a load can perform, so that no two loads of a store write the same value.
const OPERATIONS_PER_LOAD: u64 = 1 << 32;
const PRODUCTION: &str = "production";
const PLAIN: &str = "plain";
const PER_CORE_SECOND: &str = "operations per core-second";
const PER_SECOND: &str = "operations per second";
const TAIL: &str = "p99, ms";

pub(super) async fn atoll(program: &Program, options: &Options, report: &mut Report) -> Result<()> {
    let production = Box::pin(Deployment::start(program, options, true)).await?;
    let plain = Box::pin(Deployment::start(program, options, false)).await?;
    let mut deployments = [(PRODUCTION, production), (PLAIN, plain)];
    // The warm-up is not reported.
    for (_, deployment) in &mut deployments {
        Box::pin(deployment.load(WORKLOADS[0], options.seconds / 2)).await?;
    }
    for run in 1..=options.runs {
        report.turn(run, &program.name);
        for workload in WORKLOADS {
            if !options.wants(workload.name) {
                continue;
            }
            for (configuration, deployment) in &mut deployments {
                let mut spent = Box::pin(deployment.load(workload, options.seconds)).await?;
                for (unit, value) in [
                    (PER_CORE_SECOND, spent.per_core_second()),
                    (PER_SECOND, spent.per_second()),
                    (TAIL, percentile(&mut spent.latencies_ms, 99)),
                ] {
                    report.add(&figure(workload.name, configuration, unit), value);
                }
            }
        }
        deployments.reverse();
    }
    Ok(())
}

pub(super) fn compare(name: &str, report: &mut Report) {
    for workload in WORKLOADS {
        for (unit, goal) in [
            (PER_CORE_SECOND, Goal::AtLeast(0.85)),
            (PER_SECOND, Goal::AtLeast(0.85)),
            (TAIL, Goal::AtMost(1.15)),
        ] {
            let [title, above, below] = ["production / plain", PRODUCTION, PLAIN]
                .map(|configuration| figure(workload.name, configuration, unit));
            report.ratio(&title, (&above, name), (&below, name), Some(goal));
        }
    }
}

struct Deployment {
    store: Atoll,
    credentials: Option<Credentials>,
    archive: Option<String>,
    keys: Zipfian,
    loads: u64,
}

impl Deployment {
    async fn start(program: &Program, options: &Options, is_production: bool) -> Result<Self> {
        let shape = Shape {
            nodes: Some(NODES_PER_REGION),
            tls: is_production,
            ..Shape::USUAL
        };
        let store = Atoll::start(program, options, shape).await?;
        fill(&store, options.keys).await?;
        let (mut credentials, mut archive) = (None, None);
        if is_production {
            credentials = Some(require_authentication(&store).await?);
            archive = Some(enable_backups(&store).await?);
        }
        Ok(Self {
            store,
            credentials,
            archive,
            keys: Zipfian::new(options.keys),
            loads: 0,
        })
    }

    /// Leaves the store idle. The CPU time includes the flushes, compactions and archiving that follow the load.
    async fn load(&mut self, workload: Workload, length: Duration) -> Result<Cost> {
        self.loads += 1;
        let (first, servers) = (self.loads * OPERATIONS_PER_LOAD, self.store.servers());
        let connect = |n: usize| {
            self.store
                .connect_client(n % NODES, self.credentials.clone())
        };
        let mut clients = try_join_all((0..CLIENTS).map(connect)).await?;
        let load = drive(
            &mut clients,
            Length::Time(length),
            async |to: &mut Http, n: u64| {
                perform(to, workload.operation(&self.keys, first + n)).await
            },
        );
        let halfway = async {
            tokio::time::sleep(length / 2).await;
            for mut node in self.store.connections(NODES).await? {
                node.get("/metrics").await?;
            }
            self.archive_as("during").await
        };

        let before = cpu_seconds(servers);
        let (mut spent, ()) = try_join(Box::pin(cost(&self.store, load)), halfway).await?;
        self.archive_as("after").await?;
        join_all(servers.chunks(1).map(until_idle)).await;
        spent.cpu_seconds = cpu_seconds(servers) - before;
        Ok(spent)
    }

    async fn archive_as(&self, prefix: &str) -> Result<()> {
        if let Some(url) = &self.archive {
            let name = format!("{prefix}-{}", self.loads);
            back_up(&mut self.store.connect(ARCHIVING_REGION).await?, url, &name).await?;
        }
        Ok(())
    }
}

async fn perform(client: &mut Http, operation: Operation) -> Result<()> {
    let url = path("documents", operation.key);
    if operation.reads {
        client.get(&url).await?;
    }
    if let Some(patch) = operation.patch {
        client.call(Method::PATCH, &url, patch).await?;
    }
    Ok(())
}

async fn fill(store: &Atoll, keys: u64) -> Result<()> {
    let put = |n: u64| {
        format!(
            r#"{{"collection":"documents","key":"{}","put":{}}}"#,
            key(n),
            record(n)
        )
    };
    let mut node = store.connect(0).await?;
    for batch in 0..keys.div_ceil(FILL_BATCH) {
        let numbers = batch * FILL_BATCH..keys.min((batch + 1) * FILL_BATCH);
        let body = format!(
            r#"{{"operations":[{}]}}"#,
            Vec::from_iter(numbers.map(put)).join(",")
        );
        node.call(Method::POST, "/v1/batch", body).await?;
    }
    store.settle(&mut store.connections(NODES).await?).await
}

/// Returns a user's credentials, once every node accepts them and rejects anonymous requests.
async fn require_authentication(store: &Atoll) -> Result<Credentials> {
    let mut admin = store.connect(0).await?;
    let user = json!({"permissions": [{"collections": ["documents"], "verbs": ["Read", "Write"]}]});
    admin
        .call(Method::PUT, "/v1/access/users/ycsb", user.to_string())
        .await?;
    let issued = admin
        .call(
            Method::POST,
            "/v1/access/users/ycsb/tokens",
            "{}".to_owned(),
        )
        .await?;
    let issued: Value = serde_json::from_slice(&issued)?;
    let token = issued["token"].as_str().context("no token was issued")?;
    admin
        .call(
            Method::PUT,
            "/v1/access",
            json!({"closed": true}).to_string(),
        )
        .await?;

    let anonymous = Credentials::client(&store.site, None)?;
    let authenticated = Credentials::client(&store.site, Some(token))?;
    let url = path("documents", 0);
    for node in 0..NODES {
        for (credentials, expected) in [
            (&anonymous, StatusCode::UNAUTHORIZED),
            (&authenticated, StatusCode::OK),
        ] {
            wait::until("authentication to be required", async || {
                let mut client = store
                    .connect_client(node, Some(credentials.clone()))
                    .await?;
                let status = client
                    .send(Method::GET, &url, String::new())
                    .await?
                    .status();
                ensure!(status == expected, "got {status} instead of {expected}");
                Ok(())
            })
            .await?;
        }
    }
    Ok(authenticated)
}

/// Returns the archive's URL.
async fn enable_backups(store: &Atoll) -> Result<String> {
    let directory = store.site.path("archive");
    fs::create_dir(&directory)?;
    let url = format!("file://{}", directory.display());
    let settings = json!({"backup": {"to": url, "region": format!("r{ARCHIVING_REGION}")}});
    for mut region in store.connections(REGIONS).await? {
        region
            .call(Method::PUT, "/v1/admin/settings", settings.to_string())
            .await?;
    }
    Ok(url)
}

fn figure(workload: &str, configuration: &str, unit: &str) -> String {
    format!("YCSB {}, {configuration}: {unit}", workload.to_uppercase())
}
