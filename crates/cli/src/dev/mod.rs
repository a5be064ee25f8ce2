//! `atoll dev`: a whole store on this machine, for trying things out.
//!
//! - `files`: the manifests; `data`: the directory and the store's id; `ports`: who listens where
//! - `plan`: the configuration of each region's node; `store`: the nodes, running
//! - `access`: its users, and their bindings
//! - `instance`: starting, reloading and stopping each store
//! - `wan`, `proxy`, `rate`: latency and bandwidth between regions; `cut`: partitions, through the admin API
//! - `control`: how other commands find the store; `reload`: what SIGHUP changes, `regions`: of its regions
//!
//! All of it stays on the loopback interface.

mod access;
pub(crate) mod control;
pub(crate) mod cut;
mod data;
pub(crate) mod files;
mod former;
mod instance;
pub(crate) mod plan;
pub(crate) mod ports;
pub(crate) mod proxy;
pub(crate) mod rate;
mod regions;
mod reload;
pub(crate) mod signals;
mod store;
mod wan;

use std::path::PathBuf;
use std::time::Duration;

use atoll_api::manifest::{DataType, Role, StoreManifest};

use crate::failure::Failure;
use crate::output;
use crate::wording;
use control::DevStore;
use instance::Instance;
use rate::RateLimit;
use signals::{Signal, Signals};
use store::LocalStore;

/// What `atoll dev` was asked for.
pub(crate) struct Settings {
    /// Manifests, or directories of them; none: the sample.
    pub(crate) files: Vec<PathBuf>,
    /// Where to keep data; absent: nowhere.
    pub(crate) data: Option<PathBuf>,
    /// Round trip between any two regions.
    pub(crate) wan: Option<Duration>,
    /// Bandwidth limits between regions.
    pub(crate) wan_rates: Vec<RateLimit>,
    /// First port; 0: any.
    pub(crate) port: u16,
}

/// Runs the stores until a signal ends them. If one cannot start, all stop.
pub(crate) async fn run(settings: Settings) -> Result<(), Failure> {
    let mut instances = Vec::new();
    let mut outcome = Box::pin(serve(&settings, &mut instances)).await;
    for instance in instances {
        let stopped = Box::pin(instance.stop()).await;
        outcome = outcome.and(stopped);
    }
    outcome
}

async fn serve(settings: &Settings, instances: &mut Vec<Instance>) -> Result<(), Failure> {
    let manifests = files::read_stores(&settings.files)?;
    for region in settings
        .wan_rates
        .iter()
        .filter_map(|limit| limit.region.as_ref())
    {
        if manifests
            .iter()
            .all(|one| one.region(region.as_str()).is_none())
        {
            output::note(&format!(
                "--wan-rate: the manifests have no region {region}. The limit applies if a reload adds that region."
            ));
        }
    }
    let mut signals = Signals::new()?;
    let announced = control::announce();
    for (index, manifest) in manifests.iter().enumerate() {
        let started = Box::pin(Instance::start(&manifests, index, settings, &mut signals)).await;
        instances.push(started.map_err(|failure| match manifests.len() {
            1 => failure,
            _ => failure.during(format!("store {}", manifest.name)),
        })?);
    }
    let _published = control::publish(&control_entry(instances))?;
    drop(announced);
    for (index, one) in instances.iter().enumerate() {
        output::line(&welcome(
            &one.manifest,
            &one.entry,
            settings,
            &one.store,
            index == 0,
        ));
    }
    while signals.next().await == Signal::Reload {
        let reloaded = Box::pin(instance::reload(instances, &settings.files)).await;
        if let Err(failure) = reloaded.and(control::rewrite(&control_entry(instances))) {
            let _ = failure.report();
        }
    }
    output::note("Stopping.");
    Ok(())
}

/// Valid manifests declare at least one store.
fn control_entry(instances: &[Instance]) -> DevStore {
    DevStore {
        others: instances[1..].iter().map(|one| one.entry.clone()).collect(),
        ..instances[0].entry.clone()
    }
}

fn welcome(
    manifest: &StoreManifest,
    entry: &DevStore,
    settings: &Settings,
    store: &LocalStore,
    is_default: bool,
) -> String {
    let rows: Vec<_> = entry
        .regions
        .iter()
        .map(|region| {
            let nodes: Vec<&str> = region.nodes.iter().map(|n| n.server.as_str()).collect();
            [region.name.clone(), nodes.join(" ")]
        })
        .collect();
    let kept = match &settings.data {
        Some(directory) => format!("stored in {}", directory.display()),
        None => "deleted on exit; use --data DIR to keep it".to_owned(),
    };
    let wan = match settings.wan {
        Some(wan) => format!(
            ", {} round-trip time between regions",
            wording::duration(wan)
        ),
        None => String::new(),
    };
    let nodes: usize = entry.regions.iter().map(|region| region.nodes.len()).sum();
    let mut regions = wording::counted(entry.regions.len() as u64, "region", "regions");
    if nodes > entry.regions.len() {
        regions = format!("{regions} with {nodes} nodes in total");
    }
    let mut protocols: String = manifest
        .collections
        .iter()
        .filter_map(|collection| {
            other_protocol(collection.data_type, collection.name.as_str(), entry)
        })
        .collect();
    let redis = store.redis_urls();
    if !redis.is_empty() {
        protocols += &format!("\nRedis endpoints: {}\n", redis.join(" "));
    }
    if !manifest.users.is_empty() {
        protocols += &format!(
            "\nUser credentials: export SERVICE_BINDING_ROOT={}\n",
            access::root(entry).display()
        );
    }
    if !is_default {
        return format!(
            "\nStore {name} is also running: {regions}. To use it, add `--geostore {name}` to a command.\n\n{}\n{protocols}",
            output::table(["REGION", "ADDRESS"], &rows),
            name = manifest.name,
        );
    }
    let sample = if settings.files.is_empty() {
        "This is the built-in sample. To customize it, run `atoll dev sample > store.yaml`, edit the file, \
         and run `atoll dev -f store.yaml`.\n"
    } else {
        ""
    };
    format!(
        "Store {} is running: {regions}{wan}. Data is {kept}.\n{sample}\n{}\n{protocols}\nTry it:\n{}\nRun \
         `atoll console` to open the web console. Press Ctrl-C to stop.",
        manifest.name,
        output::table(["REGION", "ADDRESS"], &rows),
        first_steps(manifest, entry, store.is_closed()),
    )
}

/// A first line to copy, for a collection that there is.
fn first_steps(manifest: &StoreManifest, entry: &DevStore, needs_token: bool) -> String {
    let curl = if needs_token {
        // The token itself stays out of the output, which often ends up in logs.
        let file = access::token_file(entry);
        let quoted = file.display().to_string().replace('\'', r"'\''");
        format!("curl -H \"authorization: Bearer $(cat '{quoted}')\"")
    } else {
        "curl".to_owned()
    };
    let is_read_only = |region: &&control::DevRegion| {
        let declared = manifest.region(&region.name);
        declared.is_some_and(|declared| declared.role == Role::ReadOnly)
    };
    let mut writable = entry.regions.iter().filter(|region| !is_read_only(region));
    let first = writable.next();
    let server = first.map_or("", |region| &region.server);
    let find = |data_type| {
        let mut collections = manifest.collections.iter();
        collections.find(|collection| collection.data_type == data_type)
    };
    let mut others = entry.regions.iter();
    let other = others.find(|region| first.is_none_or(|first| region.name != first.name));
    let other = other.or(first);
    let other = other.map_or("", |region| &region.name);
    if let Some(collection) = find(DataType::Revisions) {
        let couch = format!("{server}/couch/{}", collection.name);
        return format!(
            "  {curl} -X PUT {couch}/ann\n  {curl} -X PUT -d '{{\"text\": \"Hello\"}}' {couch}/ann/first\n  \
             atoll get {} ann:first --region {other}\n  atoll status",
            collection.name
        );
    }
    if let Some(collection) = find(DataType::Register).or(find(DataType::Document)) {
        let name = &collection.name;
        return format!(
            "  {curl} -X PUT -H 'content-type: application/json' -d '{{\"title\": \"Home\"}}' {server}/v1/collections/{name}/keys/home\n  \
             atoll get {name} home --region {other}\n  atoll status"
        );
    }
    if let Some(collection) = find(DataType::Counter) {
        let name = &collection.name;
        return format!(
            "  {curl} -H 'content-type: application/json' -d '{{\"increment\": 1}}' {server}/v1/collections/{name}/keys/first/ops\n  \
             atoll get {name} first --region {other}\n  atoll status"
        );
    }
    if let Some(collection) = find(DataType::Text) {
        return format!(
            "  atoll get {} home --text quill --region {other}\n  atoll status",
            collection.name
        );
    }
    format!("  {curl} {server}/v1/status\n  atoll status")
}

/// Where a collection is found that speaks more than HTTP v1.
fn other_protocol(data_type: DataType, collection: &str, entry: &DevStore) -> Option<String> {
    let (who, scheme, path) = match data_type {
        DataType::Revisions => ("CouchDB's clients", "http", "couch"),
        DataType::Text => ("y-websocket and Hocuspocus", "ws", "live"),
        _ => return None,
    };
    let addresses = entry.regions.iter().map(|region| {
        format!(
            "{}/{path}/{collection}",
            region.server.replacen("http", scheme, 1)
        )
    });
    Some(format!(
        "\nFor {who}: {}\n",
        Vec::from_iter(addresses).join(" ")
    ))
}
