//! What the rules of a collection cost, each beside the same work without them.

use anyhow::{Result, ensure};
use hyper::Method;
use serde_json::{Value, json};

use crate::data::{key, value};
use crate::http::Http;
use crate::load::{BATCH_ITEMS, CONNECTIONS, Length, Load};
use crate::options::{Options, Program};
use crate::report::{Goal, Report, spread};
use crate::systems::System as _;
use crate::systems::atoll::{Atoll, REGIONS, Shape};
use crate::systems::atoll_requests::path;
use crate::usage::{forget_peak, peak_megabytes, until_idle};
use crate::wait;

pub(super) const FIGURES: [&str; 4] = ["put", "find", "filter", "merge"];
const PLAIN: &str = "puts a core-second, no rules";
const FIELD: &str = "puts a core-second, one field";
const UNIQUE: &str = "puts a core-second, unique";
const HOME: &str = "puts a core-second, at home";
const GET: &str = "GET, p50, µs";
const FIND: &str = "lookup with value, p50, µs";
const FILTER_SMALL: &str = "indexed filter, 10,000 Documents, p50, µs";
const FILTER_LARGE: &str = "indexed filter, 1,000,000 Documents, p50, µs";
const REPEATED_SMALL: &str = "repeated indexed filter, 10,000 Documents, p50, µs";
const REPEATED_LARGE: &str = "repeated indexed filter, 1,000,000 Documents, p50, µs";
/// Collections take turns so often, so that flushes and other work on the machine hit all alike.
const SLICES: u32 = 20;
const CONTESTED: u64 = 1000;

pub(super) async fn atoll(program: &Program, options: &Options, report: &mut Report) -> Result<()> {
    let fresh = async |regions| {
        let store = Atoll::start(
            program,
            options,
            Shape {
                regions,
                ..Shape::USUAL
            },
        )
        .await?;
        declare(&store).await?;
        anyhow::Ok(store)
    };
    if options.wants("put") {
        puts(&fresh(REGIONS).await?, options, report).await?;
    }
    if options.wants("find") {
        lookups(&fresh(1).await?, options, report).await?;
    }
    if options.wants("filter") {
        for (figures, documents) in [
            ([FILTER_SMALL, REPEATED_SMALL], 10_000),
            ([FILTER_LARGE, REPEATED_LARGE], 1_000_000),
        ] {
            let latencies_us = filters(&fresh(1).await?, documents).await?;
            for (figure, latency_us) in figures.into_iter().zip(latencies_us) {
                report.add(figure, latency_us);
            }
        }
    }
    if options.wants("merge") {
        merges(&fresh(2).await?, report).await?;
    }
    Ok(())
}

pub(super) fn compare(name: &str, report: &mut Report) {
    for (title, figure, limit, goal) in [
        (
            "puts, one field / no rules",
            FIELD,
            PLAIN,
            Goal::AtLeast(0.8),
        ),
        ("puts, unique / no rules", UNIQUE, PLAIN, Goal::AtLeast(0.7)),
        ("puts, at home / no rules", HOME, PLAIN, Goal::AtLeast(0.97)),
        ("lookup / GET", FIND, GET, Goal::AtMost(2.0)),
        (
            "indexed filter, 1,000,000 / 10,000",
            FILTER_LARGE,
            FILTER_SMALL,
            Goal::AtMost(2.0),
        ),
        (
            "repeated indexed filter, 1,000,000 / 10,000",
            REPEATED_LARGE,
            REPEATED_SMALL,
            Goal::AtMost(2.0),
        ),
    ] {
        report.ratio(title, (figure, name), (limit, name), Some(goal));
    }
}

async fn declare(store: &Atoll) -> Result<()> {
    let custom = |source| json!({"policy": "Custom", "merge": {"source": source}});
    let list = json!({"collections": [
        {"name": "pages", "type": "Register"},
        {"name": "plain", "type": "Document"},
        {"name": "field", "type": "Document", "fields": [{"path": "/email"}]},
        {"name": "unique", "type": "Document", "fields": [{"path": "/email", "unique": true}]},
        {"name": "home", "type": "Document", "writes": {"at": "Home", "home": {"regions": ["r0"]}}},
        {"name": "merged", "type": "Register", "conflicts": custom("const merge = (_, [a, b]) => a.value.slice(0, 500) + b.value.slice(500)")},
        {"name": "greedy", "type": "Register", "conflicts": custom("function merge(list) { for (;;) list = [list] }")},
    ]});
    let mut nodes = store.connections(store.servers().len()).await?;
    for node in &mut nodes {
        node.call(Method::PUT, "/v1/admin/collections", list.to_string())
            .await?;
    }
    wait::until("the home's claim", async || {
        nodes[0]
            .call(Method::PUT, &path("home", 0), "{}".into())
            .await
    })
    .await
    .map(drop)
}

fn user(n: u64) -> String {
    format!(
        r#"{{"email":"{}","name":"{}","age":{},"active":true,"note":{}}}"#,
        key(!n),
        key(n),
        n % 90,
        value(n)
    )
}

/// All connections go to the first region, which is the home.
async fn puts(store: &Atoll, options: &Options, report: &mut Report) -> Result<()> {
    let mut load = Load::on(store).await?;
    for connection in &mut load.connections {
        *connection = store.connect(0).await?;
    }
    let mut sums = [
        ("plain", PLAIN),
        ("field", FIELD),
        ("unique", UNIQUE),
        ("home", HOME),
    ]
    .map(|names| (names, 0, 0.0));
    for _ in 0..SLICES {
        for ((collection, _), keys, seconds) in &mut sums {
            let put = async |to: &mut Http, n| {
                to.call(Method::PUT, &path(collection, *keys + n), user(*keys + n))
                    .await
            };
            let cost = load
                .run(CONNECTIONS, Length::Time(options.seconds / SLICES), put)
                .await?;
            (*keys, *seconds) = (*keys + cost.requests(), *seconds + cost.cpu_seconds);
        }
    }
    for ((_, figure), keys, seconds) in sums {
        report.add(figure, keys as f64 / seconds);
    }
    Ok(())
}

async fn lookups(store: &Atoll, options: &Options, report: &mut Report) -> Result<()> {
    let mut load = Load::on(store).await?;
    load.run(
        2,
        Length::Requests(options.keys / BATCH_ITEMS),
        async |to, batch| {
            let item = |n| {
                format!(
                    r#"{{"collection":"field","key":"{}","put":{}}}"#,
                    key(n),
                    user(n)
                )
            };
            let items = Vec::from_iter((batch * BATCH_ITEMS..(batch + 1) * BATCH_ITEMS).map(item));
            to.call(
                Method::POST,
                "/v1/batch",
                format!(r#"{{"operations":[{}]}}"#, items.join(",")),
            )
            .await
        },
    )
    .await?;
    // By turns, and no document twice.
    let cost = load
        .run(1, Length::Requests(options.keys / 20), async |from, n| {
            let lookup = || {
                format!(
                    "/v1/collections/field/keys?field=/email&values=true&equals=%22{}%22",
                    key(!(n * 20))
                )
            };
            let body = from
                .get(&if n % 2 == 0 {
                    path("field", n * 20)
                } else {
                    lookup()
                })
                .await?;
            ensure!(
                str::from_utf8(&body)?.contains(&key(n * 20)),
                "a document is missing"
            );
            Ok(())
        })
        .await?;
    let [get, find] = by_turns(&cost.latencies_ms);
    report.add(GET, get);
    report.add(FIND, find);
    Ok(())
}

/// The median latencies in µs of a filter for 20 Documents that are spread over the collection, and of its repetition from the cache.
async fn filters(store: &Atoll, documents: u64) -> Result<[f64; 2]> {
    const RESULTS: u64 = 20;
    const QUERIES: u64 = 500;
    let (mut load, groups) = (Load::on(store).await?, documents / RESULTS);
    load.run(2, Length::Requests(documents / BATCH_ITEMS), async |to, batch| {
        let item = |n: u64| json!({"collection": "field", "key": key(n), "put": {"email": key(n % groups), "active": true, "age": n % 90}});
        let items = Value::from_iter((batch * BATCH_ITEMS..(batch + 1) * BATCH_ITEMS).map(item));
        to.call(Method::POST, "/v1/batch", json!({"operations": items}).to_string()).await
    }).await?;
    // Reading a Document seeks in every file that awaits compaction.
    until_idle(store.servers()).await;
    let cost = load.run(1, Length::Requests(2 * QUERIES), async |from, n| {
        let email = key(n / 2 * (groups / QUERIES));
        let query = format!("/v1/collections/field/keys?values=true&filter=%7B%22email%22:%22{email}%22,%22active%22:true%7D");
        let page: Value = serde_json::from_slice(&from.get(&query).await?)?;
        let found = page["items"].as_array().map_or(0, Vec::len) as u64;
        ensure!(found == RESULTS && page["scanned"] == RESULTS, "unexpected page: {page}");
        Ok(())
    }).await?;
    Ok(by_turns(&cost.latencies_ms))
}

async fn merges(store: &Atoll, report: &mut Report) -> Result<()> {
    let mut load = Load::on(store).await?;
    store.links("pause").await?;
    for (region, to) in load.connections[..2].iter_mut().enumerate() {
        for collection in ["pages", "merged", "greedy"] {
            let item = |n| json!({"collection": collection, "key": key(n), "put": format!("{region}{}", key(n)).repeat(60)});
            to.call(
                Method::POST,
                "/v1/batch",
                json!({"operations": Value::from_iter((0..CONTESTED).map(item))}).to_string(),
            )
            .await?;
        }
    }
    store.links("resume").await?;
    store.settle(&mut load.connections[..2]).await?;
    for figure in [
        "first merged read above LastWriterWins, µs",
        "later merged read above LastWriterWins, µs",
    ] {
        let read = async |from: &mut Http, n: u64| {
            from.get(&path(
                if n.is_multiple_of(2) {
                    "pages"
                } else {
                    "merged"
                },
                n / 2,
            ))
            .await
        };
        let [plain, merged] = by_turns(
            &load
                .run(1, Length::Requests(2 * CONTESTED), read)
                .await?
                .latencies_ms,
        );
        report.add(figure, merged - plain);
    }
    let before = forget_peak(&store.servers()[0])?;
    load.run(1, Length::Requests(20), async |from, n| {
        from.get(&path("greedy", n)).await
    })
    .await?;
    report.add(
        "a function that takes all memory, MB",
        peak_megabytes(&store.servers()[..1])? - before,
    );
    Ok(())
}

/// The medians of two kinds of requests that took turns, in µs.
fn by_turns(latencies_ms: &[f64]) -> [f64; 2] {
    [0, 1].map(|first| {
        1e3 * spread(
            latencies_ms
                .iter()
                .copied()
                .skip(first)
                .step_by(2)
                .collect(),
        )[1]
    })
}
