//! The lifecycle of the stores that `atoll dev` runs. Stores share the process, but no node, link, directory or user.

use std::path::PathBuf;

use atoll_api::manifest::StoreManifest;

use super::control::DevStore;
use super::data::{self, Data};
use super::reload::Running;
use super::signals::Signals;
use super::store::LocalStore;
use super::wan::Wan;
use super::{Settings, access, files, former, ports};
use crate::failure::Failure;
use crate::output;

const RELOAD_FAILED: &str = "cannot reload the manifests";

/// One running store.
pub(super) struct Instance {
    pub(super) manifest: StoreManifest,
    pub(super) entry: DevStore,
    pub(super) store: LocalStore,
    data: Data,
}

impl Instance {
    /// Starts the store at `index` of `manifests`.
    pub(super) async fn start(
        manifests: &[StoreManifest],
        index: usize,
        settings: &Settings,
        signals: &mut Signals,
    ) -> Result<Self, Failure> {
        let manifest = &manifests[index];
        let root = settings.data.as_deref();
        let directory = root.map(|root| data::directory_of(root, manifest, manifests.len()));
        let mut data = Data::open(directory.as_deref(), manifest)?;
        if data.is_empty(manifest)
            && let Some(id) = former::store_id(manifest).await
        {
            data.go_on_as(id)?;
        }
        let addresses = ports::of_nodes(ports::of_store(settings.port, index)?, manifest)?;
        let wan = Wan::new(settings.wan, settings.wan_rates.clone());
        let starting = Box::pin(LocalStore::start(manifest, &data, &addresses, wan));
        let store = tokio::select! {
            started = starting => started?,
            // Reading an archive may take long.
            () = signals.end(), if manifest.restore_from.is_some() || data.goes_on() => {
                return Err(Failure::new("the store was stopped during startup"));
            }
        };
        let mut entry = DevStore::new(manifest, &addresses, data.root());
        if let Err(failure) = Box::pin(access::declare(manifest, &store, &mut entry)).await {
            store.stop().await;
            return Err(failure);
        }
        Ok(Instance {
            manifest: manifest.clone(),
            entry,
            store,
            data,
        })
    }

    pub(super) async fn stop(self) -> Result<(), Failure> {
        self.store.stop().await;
        self.data.close()
    }
}

/// Rereads the manifests. A store that rejects its changes reports why, and does not affect the others.
pub(super) async fn reload(instances: &mut [Instance], paths: &[PathBuf]) -> Result<(), Failure> {
    let manifests = reread(instances, paths).map_err(|failure| failure.during(RELOAD_FAILED))?;
    let has_several = instances.len() > 1;
    for (instance, new) in instances.iter_mut().zip(manifests) {
        let label = if has_several {
            format!("{}: ", new.name)
        } else {
            String::new()
        };
        let mut running = Running {
            manifest: &mut instance.manifest,
            entry: &mut instance.entry,
            store: &mut instance.store,
            data: &instance.data,
        };
        match Box::pin(running.apply(new)).await {
            Ok(summary) => output::line(&format!("{label}{summary}")),
            Err(failure) => {
                let _ = failure.during(format!("{label}{RELOAD_FAILED}")).report();
            }
        }
    }
    Ok(())
}

/// The new manifest of each instance, in the order of the instances.
fn reread(instances: &[Instance], paths: &[PathBuf]) -> Result<Vec<StoreManifest>, Failure> {
    let mut manifests = files::read_stores(paths)?;
    let position = |new: &StoreManifest| {
        instances
            .iter()
            .position(|one| one.manifest.name == new.name)
    };
    if manifests.len() != instances.len() || manifests.iter().any(|new| position(new).is_none()) {
        return Err(Failure::usage(
            "a GeoStore was added, removed or renamed, which requires a restart",
        )
        .help("nothing changed; restart `atoll dev`, or revert these edits"));
    }
    manifests.sort_by_key(position);
    Ok(manifests)
}
