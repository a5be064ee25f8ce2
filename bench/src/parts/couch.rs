//! CouchDB's protocol, each figure beside the same work by HTTP v1 or in a small database.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use http_body_util::BodyExt as _;
use hyper::Method;
use serde_json::{Value, json};

use crate::data::{key, value};
use crate::http::Http;
use crate::load::{CONNECTIONS, Length, Load};
use crate::options::{Options, Program};
use crate::report::{Goal, Report, spread};
use crate::systems::System as _;
use crate::systems::atoll::{Atoll, REGIONS, Shape};
use crate::systems::atoll_requests::path;
use crate::usage::{forget_peak, peak_megabytes};
use crate::wait;

pub(super) const FIGURES: [&str; 5] = ["put", "get", "large", "waiting", "attachment"];
const WRITES: [&str; 5] = [
    "puts a core-second, v1",
    "puts a core-second, /couch",
    "keys a core-second in batches, v1",
    "keys a core-second in batches, /couch",
    "keys a core-second in batches, v1, Documents",
];
const GETS: [&str; 3] = [
    "GET of a Document, µs",
    "GET, 1 revision, µs",
    "GET, 1,000 revisions, µs",
];
const CHANGES: [&str; 2] = ["10 changes of 1,000, µs", "10 changes of many, µs"];
const NOTES: &str = "/couch/notes";
const BATCH: u64 = 100;
/// Kinds of writes take turns so often, so that flushes hit all alike.
const SLICES: u32 = 10;
const WAITING: usize = 10_000;
const ATTACHMENT_BYTES: u64 = 200_000_000;

pub(super) async fn atoll(program: &Program, options: &Options, report: &mut Report) -> Result<()> {
    for figure in FIGURES.into_iter().filter(|figure| options.wants(figure)) {
        let regions = match figure {
            "put" => REGIONS,
            "large" | "attachment" => 2,
            _ => 1,
        };
        let store = Atoll::start(
            program,
            options,
            Shape {
                regions,
                connections: Some(2 * WAITING),
                ..Shape::USUAL
            },
        )
        .await?;
        let mut load = Load::on(&store).await?;
        declare(&mut load).await?;
        match figure {
            "put" => writes(&mut load, options, report).await?,
            "get" => gets(&mut load, report).await?,
            "large" => large(&mut load, options, report).await?,
            "waiting" => waiting(&mut load, report).await?,
            _ => attachments(&mut load, report).await?,
        }
    }
    Ok(())
}

pub(super) fn compare(name: &str, report: &mut Report) {
    for (title, figure, limit, goal) in [
        (
            "puts, /couch / v1",
            WRITES[1],
            WRITES[0],
            Goal::AtLeast(0.6),
        ),
        (
            "batches, /couch / v1",
            WRITES[3],
            WRITES[2],
            Goal::AtLeast(0.6),
        ),
        (
            "GET, 1 revision / Document",
            GETS[1],
            GETS[0],
            Goal::AtMost(1.5),
        ),
        (
            "GET, 1,000 revisions / Document",
            GETS[2],
            GETS[0],
            Goal::AtMost(1.5),
        ),
        (
            "changes, many / 1,000",
            CHANGES[1],
            CHANGES[0],
            Goal::AtMost(2.0),
        ),
    ] {
        report.ratio(title, (figure, name), (limit, name), Some(goal));
    }
    report.ratio(
        "batches, /couch / v1's Documents",
        (WRITES[3], name),
        (WRITES[4], name),
        None,
    );
}

async fn declare(load: &mut Load<'_, Atoll>) -> Result<()> {
    let list = json!({"collections": [
        {"name": "pages", "type": "Register"},
        {"name": "documents", "type": "Document"},
        {"name": "notes", "type": "Revisions"},
    ]});
    for node in &mut load.connections[..load.system.servers().len()] {
        node.call(Method::PUT, "/v1/admin/collections", list.to_string())
            .await?;
    }
    for database in ["db", "small"] {
        load.run(1, Length::Requests(1), async |to, _| {
            create(to, database).await
        })
        .await?;
    }
    Ok(())
}

async fn create(to: &mut Http, database: &str) -> Result<()> {
    to.call(Method::PUT, &format!("{NOTES}/{database}"), String::new())
        .await
        .map(drop)
}

fn document(n: u64) -> String {
    format!(r#"{{"text":{}}}"#, value(n))
}

async fn push(to: &mut Http, database: &str, numbers: std::ops::Range<u64>) -> Result<()> {
    let documents =
        Vec::from_iter(numbers.map(|n| format!(r#"{{"_id":"{}","text":{}}}"#, key(n), value(n))));
    let told = to
        .call(
            Method::POST,
            &format!("{NOTES}/{database}/_bulk_docs"),
            format!(r#"{{"docs":[{}]}}"#, documents.join(",")),
        )
        .await?;
    ensure!(
        !str::from_utf8(&told)?.contains("error"),
        "a document is refused"
    );
    Ok(())
}

/// HTTP v1 writes the same bytes to Registers, and in the last kind of batch to Documents.
async fn writes(load: &mut Load<'_, Atoll>, options: &Options, report: &mut Report) -> Result<()> {
    let (mut sums, mut next) = ([(0, 0.0); WRITES.len()], 0);
    for (kind, keys_each) in
        (0..SLICES).flat_map(|_| [1, 1, BATCH, BATCH, BATCH].into_iter().enumerate())
    {
        let write = async |to: &mut Http, n: u64| {
            let n = next + n * keys_each;
            let collection = if kind == 4 { "documents" } else { "pages" };
            let item = |n| {
                format!(
                    r#"{{"collection":"{collection}","key":"{}","put":{}}}"#,
                    key(n),
                    document(n)
                )
            };
            match kind {
                0 => to
                    .call(Method::PUT, &path("pages", n), document(n))
                    .await
                    .map(drop),
                1 => to
                    .call(Method::PUT, &format!("{NOTES}/db/{}", key(n)), document(n))
                    .await
                    .map(drop),
                2 | 4 => to
                    .call(
                        Method::POST,
                        "/v1/batch",
                        format!(
                            r#"{{"operations":[{}]}}"#,
                            Vec::from_iter((n..n + BATCH).map(item)).join(",")
                        ),
                    )
                    .await
                    .map(drop),
                _ => push(to, "db", n..n + BATCH).await,
            }
        };
        let cost = load
            .run(
                if keys_each == 1 { CONNECTIONS } else { 6 },
                Length::Time(options.seconds / SLICES),
                write,
            )
            .await?;
        sums[kind] = (
            sums[kind].0 + cost.requests() * keys_each,
            sums[kind].1 + cost.cpu_seconds,
        );
        next += cost.requests() * keys_each;
    }
    for (figure, (keys, seconds)) in WRITES.into_iter().zip(sums) {
        report.add(figure, keys as f64 / seconds);
    }
    Ok(())
}

async fn gets(load: &mut Load<'_, Atoll>, report: &mut Report) -> Result<()> {
    let (paths, to) = (
        [
            path("documents", 0),
            format!("{NOTES}/db/new"),
            format!("{NOTES}/db/old"),
        ],
        &mut load.connections[0],
    );
    let mut rev = Value::Null;
    for path in &paths {
        rev = serde_json::from_slice::<Value>(&to.call(Method::PUT, path, document(0)).await?)
            .unwrap_or_default()["rev"]
            .take();
    }
    for n in 1..1000 {
        let path = format!("{}?rev={}", paths[2], rev.as_str().context("no revision")?);
        rev = serde_json::from_slice::<Value>(&to.call(Method::PUT, &path, document(n)).await?)?["rev"].take();
    }
    by_turns(load, GETS, &paths, report).await
}

/// The median of each kind of GET.
async fn by_turns<const N: usize>(
    load: &mut Load<'_, Atoll>,
    figures: [&str; N],
    paths: &[String; N],
    report: &mut Report,
) -> Result<()> {
    let get = async |from: &mut Http, n: u64| from.get(&paths[usize::try_from(n)? % N]).await;
    let cost = load.run(1, Length::Requests(2000 * N as u64), get).await?;
    for (first, figure) in figures.into_iter().enumerate() {
        report.add(
            figure,
            1e3 * spread(
                cost.latencies_ms
                    .iter()
                    .copied()
                    .skip(first)
                    .step_by(N)
                    .collect(),
            )[1],
        );
    }
    Ok(())
}

/// Changes of a large database, and its delete while the other region writes.
async fn large(load: &mut Load<'_, Atoll>, options: &Options, report: &mut Report) -> Result<()> {
    let (store, mut paths) = (load.system, [String::new(), String::new()]);
    for ((database, keys), path) in [("small", 1000), ("db", options.keys)]
        .into_iter()
        .zip(&mut paths)
    {
        load.run(2, Length::Requests(keys / 1000), async |to, n| {
            push(to, database, n * 1000..(n + 1) * 1000).await
        })
        .await?;
        let since = load.connections[0]
            .json(&format!("{NOTES}/{database}"))
            .await?["update_seq"]
            .take();
        push(&mut load.connections[0], database, keys..keys + 10).await?;
        *path = format!(
            "{NOTES}/{database}/_changes?since={}",
            since.as_str().context("no sequence")?
        );
        ensure!(
            load.connections[0].json(path).await?["results"]
                .as_array()
                .map(Vec::len)
                == Some(10),
            "not 10 changes"
        );
    }
    by_turns(load, CHANGES, &paths, report).await?;
    let [here, there, ..] = &mut load.connections[..] else {
        unreachable!()
    };
    let megabytes = async |node: &mut Http| {
        anyhow::Ok(
            node.json("/v1/status").await?["disk"]["usedBytes"]
                .as_f64()
                .context("no disk")?
                / 1e6,
        )
    };
    // The log would keep the documents for an hour.
    here.call(
        Method::PUT,
        "/v1/admin/settings",
        json!({"changes": "20s"}).to_string(),
    )
    .await?;
    tokio::time::sleep(Duration::from_secs(45)).await;
    report.add("disk before the delete, MB", megabytes(here).await?);
    store.links("pause").await?;
    push(there, "db", u64::MAX - 1..u64::MAX).await?;
    let began = Instant::now();
    here.call(Method::DELETE, &format!("{NOTES}/db"), String::new())
        .await?;
    report.add(
        "DELETE of the database, ms",
        1e3 * began.elapsed().as_secs_f64(),
    );
    create(here, "db").await?;
    ensure!(
        here.json(&format!("{NOTES}/db/_all_docs")).await?["rows"] == json!([]),
        "it is not empty"
    );
    store.links("resume").await?;
    wait::until("the other region's document", async || {
        here.get(&format!("{NOTES}/db/{}", key(u64::MAX - 1))).await
    })
    .await?;
    ensure!(
        here.json(&format!("{NOTES}/db")).await?["doc_count"] == 1,
        "documents came back"
    );
    tokio::time::sleep(Duration::from_secs(120)).await;
    report.add("disk two minutes later, MB", megabytes(here).await?);
    Ok(())
}

/// Each client waits for a database of its own.
async fn waiting(load: &mut Load<'_, Atoll>, report: &mut Report) -> Result<()> {
    load.run(
        CONNECTIONS,
        Length::Requests(WAITING as u64),
        async |to, n| create(to, &format!("user{n}")).await,
    )
    .await?;
    let (server, mut clients) = (&load.system.servers()[..1], Vec::new());
    let before = forget_peak(&server[0])?;
    for n in 0..WAITING {
        let mut client = load.system.connect(0).await?;
        let answer = client
            .send(
                Method::GET,
                &format!("{NOTES}/user{n}/_changes?feed=longpoll&heartbeat=60000"),
                String::new(),
            )
            .await?;
        ensure!(answer.status().is_success(), "client {n} is refused");
        clients.push((client, tokio::spawn(answer.collect())));
    }
    report.add(
        "a waiting client, kB",
        1e3 * (peak_megabytes(server)? - before) / WAITING as f64,
    );
    push(&mut load.connections[0], "user7", 0..1).await?;
    tokio::time::sleep(Duration::from_secs(1)).await;
    report.add(
        "clients answered after one write",
        clients
            .iter()
            .filter(|(_, answer)| answer.is_finished())
            .count() as f64,
    );
    Ok(())
}

/// The first one also fills the node's caches and write buffers.
async fn attachments(load: &mut Load<'_, Atoll>, report: &mut Report) -> Result<()> {
    let (store, data) = (
        load.system,
        String::from_iter((0..ATTACHMENT_BYTES / 100).map(value)),
    );
    for which in ["first", "second"] {
        let path = format!("{NOTES}/db/{which}/file");
        let before = [
            forget_peak(&store.servers()[0])?,
            forget_peak(&store.servers()[1])?,
        ];
        load.run(1, Length::Requests(1), async |to, _| {
            to.call(Method::PUT, &path, data.clone()).await
        })
        .await?;
        ensure!(
            load.connections[1].get(&path).await? == data.as_bytes(),
            "the attachment differs"
        );
        for (node, way) in ["in", "out"].into_iter().enumerate() {
            report.add(
                &format!("{which} attachment, where it goes {way}, MB more"),
                peak_megabytes(&store.servers()[node..=node])? - before[node],
            );
        }
    }
    Ok(())
}
