//! The control file: how other commands find the dev store that is running.
//!
//! One file a user, at `$XDG_RUNTIME_DIR/atoll/dev.json` or `~/.cache/atoll/dev.json` (`ATOLL_DEV_FILE` names
//! another). The store started last owns it.

use std::env;
use std::fs;
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use atoll_api::manifest::{RegionName, StoreManifest};
use atoll_client::{Client, ClientError, Settings};
use serde::{Deserialize, Serialize};

use super::plan::node_name;
use crate::failure::Failure;

/// Names another control file.
pub(crate) const FILE_VARIABLE: &str = "ATOLL_DEV_FILE";

/// A store's first node is ready before its last one, so commands wait for a store that is starting.
const STARTS_WITHIN: Duration = Duration::from_secs(10);
const LOOKED_AT_EVERY: Duration = Duration::from_millis(20);

/// A running dev store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DevStore {
    /// The store's name.
    pub(crate) store: String,
    /// The process.
    pub(crate) pid: u32,
    /// Its data directory.
    pub(crate) data: PathBuf,
    /// Its regions, in the manifest's order.
    pub(crate) regions: Vec<DevRegion>,
    /// Of its administrator, if its manifests declare users.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) token: Option<String>,
    /// The other stores of the process. Only the top level of the control file has them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) others: Vec<DevStore>,
}

/// One region of it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DevRegion {
    /// The region's name.
    pub(crate) name: String,
    /// The address of its first node.
    pub(crate) server: String,
    /// Its nodes, the first one included.
    #[serde(default)]
    pub(crate) nodes: Vec<DevNode>,
}

/// One node of a region.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DevNode {
    /// The node's name.
    pub(crate) name: String,
    /// Its address.
    pub(crate) server: String,
}

impl DevStore {
    /// The store of this process with the given name, or else the first.
    pub(crate) fn select(&self, name: Option<&str>) -> Result<&DevStore, Failure> {
        let name = name.unwrap_or(&self.store);
        let stores = || std::iter::once(self).chain(&self.others);
        stores().find(|one| one.store == name).ok_or_else(|| {
            let names: Vec<&str> = stores().map(|one| one.store.as_str()).collect();
            Failure::usage(format!("`atoll dev` is not running a store named {name}"))
                .help(format!("available stores: {}", names.join(", ")))
        })
    }

    /// A client of one of its servers, which signs in as its administrator.
    pub(crate) fn client(&self, server: &str) -> Result<Client, ClientError> {
        Client::with_settings(
            server,
            Settings {
                token: self.token.clone(),
                ..Settings::default()
            },
        )
    }

    /// `addresses`: of each region, where its nodes listen.
    pub(crate) fn new(
        manifest: &StoreManifest,
        addresses: &[Vec<SocketAddr>],
        data: &Path,
    ) -> Self {
        let regions = manifest.regions.iter().zip(addresses);
        DevStore {
            store: manifest.name.to_string(),
            pid: std::process::id(),
            token: None,
            others: Vec::new(),
            data: data.to_owned(),
            regions: regions
                .map(|(region, nodes)| DevRegion::new(&region.name, nodes))
                .collect(),
        }
    }
}

impl DevRegion {
    /// `addresses`: where its nodes listen; at least one.
    pub(crate) fn new(region: &RegionName, addresses: &[SocketAddr]) -> Self {
        let node = |(place, address): (usize, &SocketAddr)| DevNode {
            name: node_name(region, place),
            server: format!("http://{address}"),
        };
        DevRegion {
            name: region.to_string(),
            server: format!("http://{}", addresses[0]),
            nodes: addresses.iter().enumerate().map(node).collect(),
        }
    }
}

/// The published file; removed on drop unless another store has taken it over.
#[derive(Debug)]
pub(crate) struct Published {
    file: PathBuf,
    pid: u32,
}

impl Drop for Published {
    fn drop(&mut self) {
        if read(&self.file)
            .ok()
            .flatten()
            .is_some_and(|store| store.pid == self.pid)
        {
            let _ = fs::remove_file(&self.file);
        }
    }
}

/// A file beside the control file, with the id of a process that is starting a store; removed on drop.
#[derive(Debug)]
pub(crate) struct Announced(PathBuf);

impl Drop for Announced {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.0);
    }
}

/// Tells other commands that a store is starting. If that fails, [`publish`] will say why.
pub(crate) fn announce() -> Option<Announced> {
    let file = announcement(&file().ok()?);
    fs::create_dir_all(file.parent()?).ok()?;
    fs::write(&file, std::process::id().to_string()).ok()?;
    Some(Announced(file))
}

fn announcement(file: &Path) -> PathBuf {
    file.with_extension("starting")
}

/// Tells other commands where the store is.
pub(crate) fn publish(store: &DevStore) -> Result<Published, Failure> {
    let file = rewrite(store)?;
    Ok(Published {
        pid: store.pid,
        file,
    })
}

/// Publishes the current regions and token of one store, if this process still owns the control file.
pub(crate) fn update(store: &DevStore) -> Result<(), Failure> {
    let published = read(&file()?).ok().flatten();
    let Some(mut first) = published.filter(|first| first.pid == store.pid) else {
        return Ok(());
    };
    let entry = match first.others.iter().position(|one| one.store == store.store) {
        Some(index) => &mut first.others[index],
        None => &mut first,
    };
    entry.regions.clone_from(&store.regions);
    entry.token.clone_from(&store.token);
    rewrite(&first).map(drop)
}

/// Tells them again, after its regions changed.
pub(crate) fn rewrite(store: &DevStore) -> Result<PathBuf, Failure> {
    let file = file()?;
    let unusable =
        |error: std::io::Error| Failure::new(format!("cannot write {}: {error}", file.display()));
    if let Some(directory) = file.parent() {
        fs::create_dir_all(directory).map_err(unusable)?;
    }
    let aside = file.with_extension(format!("{}.new", store.pid));
    let text = serde_json::to_vec_pretty(store).map_err(|error| Failure::new(error.to_string()))?;
    super::access::write_secret(&aside, &text).map_err(unusable)?;
    fs::rename(&aside, &file).map_err(unusable)?;
    Ok(file)
}

/// The dev store that is running, if there is one.
pub(crate) fn running() -> Result<Option<DevStore>, Failure> {
    let (file, end) = (file()?, Instant::now() + STARTS_WITHIN);
    loop {
        // In this order: a store is published before its announcement goes.
        let announced = fs::read_to_string(announcement(&file)).unwrap_or_default();
        let store = read(&file)?.filter(|store| is_alive(store.pid));
        if store.is_some() || !announced.parse().is_ok_and(is_alive) || Instant::now() > end {
            return Ok(store);
        }
        std::thread::sleep(LOOKED_AT_EVERY);
    }
}

fn read(file: &Path) -> Result<Option<DevStore>, Failure> {
    let shown = file.display();
    match fs::read_to_string(file) {
        Ok(text) => serde_json::from_str(&text).map(Some).map_err(|error| {
            Failure::new(format!(
                "the dev store's control file {shown} is corrupt: {error}"
            ))
            .help("delete the file and restart `atoll dev`")
        }),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(Failure::new(format!("cannot read {shown}: {error}"))),
    }
}

/// Where there is no /proc, nothing is known: the connection will tell.
fn is_alive(pid: u32) -> bool {
    !Path::new("/proc/self").exists() || Path::new(&format!("/proc/{pid}")).exists()
}

fn file() -> Result<PathBuf, Failure> {
    let named = |variable| env::var_os(variable).filter(|value| !value.is_empty());
    if let Some(file) = named(FILE_VARIABLE) {
        return Ok(file.into());
    }
    if let Some(directory) = named("XDG_RUNTIME_DIR") {
        return Ok(PathBuf::from(directory).join("atoll/dev.json"));
    }
    match named("HOME") {
        Some(home) => Ok(PathBuf::from(home).join(".cache/atoll/dev.json")),
        None => Err(Failure::usage(
            "cannot locate the dev store's control file: neither XDG_RUNTIME_DIR nor HOME is set",
        )
        .help(format!("set {FILE_VARIABLE} to a file path"))),
    }
}
