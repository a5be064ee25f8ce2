//! The data directory of a local store, and the store's id, which is drawn once and kept.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use atoll_api::manifest::{RegionName, StoreManifest};
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

use super::plan::node_name;
use crate::failure::Failure;

/// So that the archive of a local store is known as such.
pub(super) const ID_BEGINS: &str = "de70ca";
const STORE_FILE: &str = "store.json";
/// Where the nodes of a region lie, but for its first one.
const NODES: &str = "nodes";

/// A local store's directory.
#[derive(Debug)]
pub(crate) struct Data {
    root: PathBuf,
    store: StoreFile,
    temporary: Option<TempDir>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct StoreFile {
    name: String,
    id: String,
    /// Whether its id is that of a former store, whose archive it begins with.
    #[serde(default, rename = "goesOn", skip_serializing_if = "std::ops::Not::not")]
    goes_on: bool,
}

impl Data {
    /// Opens the directory, or makes a temporary one.
    pub(crate) fn open(
        directory: Option<&Path>,
        manifest: &StoreManifest,
    ) -> Result<Self, Failure> {
        let Some(root) = directory else {
            let temporary = tempfile::Builder::new()
                .prefix("atoll-dev-")
                .tempdir()
                .map_err(|error| {
                    Failure::new(format!("cannot create a temporary directory: {error}"))
                })?;
            return Ok(Data {
                root: temporary.path().to_owned(),
                store: StoreFile::draw(manifest),
                temporary: Some(temporary),
            });
        };
        let unusable = |error: std::io::Error| {
            Failure::new(format!(
                "cannot use data directory {}: {error}",
                root.display()
            ))
        };
        fs::create_dir_all(root).map_err(unusable)?;
        let root = root.canonicalize().map_err(unusable)?;
        let file = root.join(STORE_FILE);
        let store = match fs::read_to_string(&file) {
            Ok(text) => StoreFile::read(&file, &text, manifest)?,
            Err(error) if error.kind() == ErrorKind::NotFound => {
                let store = StoreFile::draw(manifest);
                store.write(&file).map_err(unusable)?;
                store
            }
            Err(error) => return Err(unusable(error)),
        };
        let data = Data {
            root,
            store,
            temporary: None,
        };
        data.check_replicas(manifest)?;
        Ok(data)
    }

    /// The directory.
    pub(crate) fn root(&self) -> &Path {
        &self.root
    }

    /// The directory of a region's node. The first one has the region's name, as if it were alone.
    pub(crate) fn node(&self, region: &RegionName, place: usize) -> PathBuf {
        match place {
            0 => self.root.join(region.as_str()),
            _ => self.root.join(NODES).join(node_name(region, place)),
        }
    }

    /// Fails when a region was formed by more nodes than are declared: those that are left could not agree
    /// on a leader.
    fn check_replicas(&self, manifest: &StoreManifest) -> Result<(), Failure> {
        for region in &manifest.regions {
            let declared = usize::from(region.replicas.get());
            if self.node(&region.name, declared).exists() {
                let name = &region.name;
                return Err(Failure::usage(format!(
                    "region {name} has more nodes in {} than the {declared} that the manifests declare",
                    self.root.display()
                ))
                .help(format!(
                    "restore the previous number of replicas for {name}, or choose another directory with --data"
                )));
            }
        }
        Ok(())
    }

    /// Removes the directory of a node whose region has left the store.
    pub(crate) fn forget(&self, region: &RegionName, place: usize) -> Result<(), Failure> {
        match fs::remove_dir_all(self.node(region, place)) {
            Err(error) if error.kind() != ErrorKind::NotFound => Err(error.into()),
            Ok(()) | Err(_) => Ok(()),
        }
    }

    /// The store's id: 16 hexadecimal digits.
    pub(crate) fn store_id(&self) -> &str {
        &self.store.id
    }

    /// Whether no region has a directory yet.
    pub(crate) fn is_empty(&self, manifest: &StoreManifest) -> bool {
        let mut regions = manifest.regions.iter();
        regions.all(|region| !self.node(&region.name, 0).exists())
    }

    /// Takes the id of a former store.
    pub(crate) fn go_on_as(&mut self, id: String) -> Result<(), Failure> {
        (self.store.id, self.store.goes_on) = (id, true);
        Ok(self.store.write(&self.root.join(STORE_FILE))?)
    }

    /// Whether it has.
    pub(crate) fn goes_on(&self) -> bool {
        self.store.goes_on
    }

    /// Removes the directory if it was a temporary one.
    pub(crate) fn close(self) -> Result<(), Failure> {
        match self.temporary {
            Some(directory) => Ok(directory.close()?),
            None => Ok(()),
        }
    }
}

impl StoreFile {
    fn draw(manifest: &StoreManifest) -> Self {
        StoreFile {
            name: manifest.name.to_string(),
            id: store_id(),
            goes_on: false,
        }
    }

    fn read(file: &Path, text: &str, manifest: &StoreManifest) -> Result<Self, Failure> {
        let file = file.display();
        let store: StoreFile = serde_json::from_str(text)
            .map_err(|error| Failure::new(format!("{file} is corrupt: {error}")))?;
        if store.name != manifest.name.as_str() {
            return Err(Failure::usage(format!(
                "{file} belongs to store {}, but the manifests declare store {}",
                store.name, manifest.name
            ))
            .help("choose another directory with --data"));
        }
        Ok(store)
    }

    /// Written aside and renamed: a torn file would orphan the data beside it.
    fn write(&self, file: &Path) -> std::io::Result<()> {
        let aside = file.with_extension("json.new");
        fs::write(&aside, serde_json::to_vec(self)?)?;
        fs::File::open(&aside)?.sync_all()?;
        fs::rename(&aside, file)
    }
}

/// The directory of one of `stores` stores below `--data`. A single store uses `root`, and several use subdirectories.
///
/// A store keeps its directory when other stores are added to the manifests or removed.
pub(super) fn directory_of(root: &Path, manifest: &StoreManifest, stores: usize) -> PathBuf {
    // No region's directory has a dot in its name.
    let own = root.join(format!("{}.store", manifest.name));
    // If the owner of `root` is unknown, `Data::open` reports the error.
    let owns_root = match fs::read(root.join(STORE_FILE)) {
        Ok(bytes) => {
            let owner = serde_json::from_slice::<StoreFile>(&bytes).ok();
            owner.is_none_or(|owner| owner.name == manifest.name.as_str())
        }
        Err(error) => error.kind() != ErrorKind::NotFound,
    };
    if own.exists() || (stores > 1 && !owns_root) {
        own
    } else {
        root.to_owned()
    }
}

/// A new store's id.
pub(crate) fn store_id() -> String {
    format!("{ID_BEGINS}{:010x}", rand::random::<u64>() >> 24)
}
