//! Costs that may grow faster than the work: each case at two sizes, on a new store.
//!
//! A ratio of 1 for CPU a unit says that the cost is linear in the work; one of 10, that it is quadratic.

use anyhow::{Result, ensure};
use hyper::Method;
use serde_json::{Value, json};
use tokio::time::timeout;

use crate::data::{key, value};
use crate::http::Http;
use crate::load::{CONNECTIONS, Cost, Length, Load, cost, drive};
use crate::options::{Options, Program};
use crate::report::Report;
use crate::systems::System as _;
use crate::systems::atoll::{Atoll, REGIONS, Shape};
use crate::systems::atoll_requests::path;
use crate::usage::peak_megabytes;

/// Name, unit of work, case.
pub(super) const CASES: [(&str, &str, Case); 8] = [
    ("versions", "version", Case::Versions),
    ("set-add", "element", Case::Add(Whole::Set)),
    ("set-get", "element", Case::Get(Whole::Set)),
    ("document-patch", "field", Case::Add(Whole::Document)),
    ("document-get", "field", Case::Get(Whole::Document)),
    ("document-put", "field", Case::Put),
    ("collections", "write", Case::Collections),
    ("regions", "copy", Case::Regions),
];
/// Of requests that handle a whole value.
const REPEATS: u64 = 30;

#[derive(Clone, Copy)]
pub(super) enum Case {
    /// All regions overwrite one key while links are paused, and then merge.
    Versions,
    /// A value grows by one part with each request.
    Add(Whole),
    /// A value is read whole.
    Get(Whole),
    /// A document is put whole, with one field changed.
    Put,
    /// The same number of writes, over more collections.
    Collections,
    /// The same number of writes, over more regions.
    Regions,
}

#[derive(Clone, Copy)]
pub(super) enum Whole {
    Set,
    Document,
}

pub(super) async fn atoll(program: &Program, options: &Options, report: &mut Report) -> Result<()> {
    for (name, unit, case) in CASES.into_iter().filter(|(name, ..)| options.wants(name)) {
        for size in case.sizes(options) {
            let [time, cpu, peak, grown] =
                measures(unit).map(|measure| format!("{name} {size}: {measure}"));
            let store = Atoll::start(program, options, case.shape(size)?).await?;
            let idle = peak_megabytes(store.servers())?;
            if let Ok(outcome) =
                timeout(options.bound, case.run(&store, size, options.size / 2)).await
            {
                let (cost, units) = outcome?;
                report.add(&time, cost.seconds);
                report.add(&cpu, cost.cpu_seconds * 1e6 / units as f64);
            } else {
                report.note(&format!("{name} {size} hit the bound of {:?}; such a run has no time, and its memory until then", options.bound));
            }
            let loaded = peak_megabytes(store.servers())?;
            report.add(&peak, loaded);
            report.add(&grown, loaded - idle);
        }
    }
    Ok(())
}

pub(super) fn compare(program: &str, options: &Options, report: &mut Report) {
    for (name, unit, case) in CASES {
        let [small, large] = case.sizes(options);
        for measure in measures(unit) {
            let [below, above] = [small, large].map(|size| format!("{name} {size}: {measure}"));
            report.ratio(
                &format!("{name} {large} / {small}: {measure}"),
                (&above, program),
                (&below, program),
                None,
            );
        }
    }
}

fn measures(unit: &str) -> [String; 4] {
    [
        "time, s",
        &format!("CPU per {unit}, µs"),
        "a node's peak, MB",
        "of that above idle, MB",
    ]
    .map(str::to_owned)
}

impl Case {
    fn sizes(self, options: &Options) -> [u64; 2] {
        match self {
            Self::Versions | Self::Add(_) | Self::Get(_) | Self::Put => {
                [options.size / 10, options.size]
            }
            Self::Collections => [options.size / 100, options.size / 10],
            Self::Regions => [2, 16],
        }
    }

    fn shape(self, size: u64) -> Result<Shape> {
        Ok(match self {
            Self::Versions | Self::Add(_) | Self::Get(_) | Self::Put => Shape::USUAL,
            Self::Collections => Shape {
                collections: size,
                ..Shape::USUAL
            },
            Self::Regions => Shape {
                regions: size.try_into()?,
                ..Shape::USUAL
            },
        })
    }

    /// Returns the cost and the units of work.
    async fn run(self, store: &Atoll, size: u64, writes: u64) -> Result<(Cost, u64)> {
        let mut load = Load::on(store).await?;
        let repeats = Length::Requests(REPEATS);
        match self {
            Self::Versions => Ok((cost(store, versions(&mut load, size)).await?, size)),
            Self::Add(whole) => {
                let cost = load
                    .run(REGIONS, Length::Requests(size), async |to, n| {
                        whole.add(to, n..n + 1).await
                    })
                    .await?;
                whole.verify(store, size).await?;
                Ok((cost, size))
            }
            Self::Get(whole) => {
                whole.fill(&mut load, size).await?;
                let cost = load
                    .run(1, repeats, async |from, _| from.get(&whole.path()).await)
                    .await?;
                Ok((cost, size * REPEATS))
            }
            Self::Put => {
                Whole::Document.fill(&mut load, size).await?;
                let others = Value::from_iter((1..size).map(|n| (key(n), n))).to_string();
                let put = async |to: &mut Http, n| {
                    let body = format!(r#"{{"{}":{},{}"#, key(0), n + 1, &others[1..]);
                    to.call(Method::PUT, &Whole::Document.path(), body).await
                };
                Ok((load.run(1, repeats, put).await?, size * REPEATS))
            }
            Self::Collections => {
                let put = async |to: &mut Http, n| {
                    to.call(Method::PUT, &path(&format!("c{}", n % size), n), value(n))
                        .await
                };
                Ok((
                    load.run(CONNECTIONS, Length::Requests(writes), put).await?,
                    writes,
                ))
            }
            Self::Regions => {
                let cost = load.puts(CONNECTIONS, Length::Requests(writes)).await?;
                load.verify().await?;
                Ok((cost, writes * store.servers().len() as u64))
            }
        }
    }
}

async fn versions(load: &mut Load<'_, Atoll>, count: u64) -> Result<Vec<f64>> {
    load.system.links("pause").await?;
    let put = async |to: &mut Http, n| to.call(Method::PUT, &path("pages", 0), value(n)).await;
    let latencies = drive(&mut load.connections, Length::Requests(count), put).await?;
    load.system.links("resume").await?;
    Ok(latencies)
}

impl Whole {
    fn path(self) -> String {
        match self {
            Self::Set => path("sets", 0),
            Self::Document => path("documents", 0),
        }
    }

    async fn add(self, to: &mut Http, parts: std::ops::Range<u64>) -> Result<()> {
        let (method, path, body) = match self {
            Self::Set => (
                Method::POST,
                self.path() + "/ops",
                json!({"add": Value::from_iter(parts.map(key))}),
            ),
            Self::Document => (
                Method::PATCH,
                self.path(),
                parts.map(|n| (key(n), n)).collect(),
            ),
        };
        to.call(method, &path, body.to_string()).await.map(drop)
    }

    async fn fill(self, load: &mut Load<'_, Atoll>, size: u64) -> Result<()> {
        let tenth = |n| size * n / 10..size * (n + 1) / 10;
        load.run(1, Length::Requests(10), async |to, n| {
            self.add(to, tenth(n)).await
        })
        .await?;
        self.verify(load.system, size).await
    }

    async fn verify(self, store: &Atoll, size: u64) -> Result<()> {
        let parts = match store.connect(1).await?.json(&self.path()).await? {
            Value::Array(elements) => elements.len(),
            Value::Object(fields) => fields.len(),
            _ => 0,
        };
        ensure!(parts as u64 == size, "{parts} of {size} parts arrived");
        Ok(())
    }
}
