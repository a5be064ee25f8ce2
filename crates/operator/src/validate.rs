//! Validate: from objects as people wrote them to a store that makes sense as a whole, or to all that is wrong.

use std::collections::BTreeMap;
use std::net::IpAddr;

use atoll_api::certificate::StoreId;
use atoll_api::manifest::{
    ClientTls, Collection, CollectionDefinition, DeclaredRegion, DeletionPolicy, Endpoint,
    GeoStore, ManifestError, Names, RegionName, Role, SecretRef, StoreManifest, TimeSpan, TlsMode,
    TlsSpec, UpdateStrategySpec, declare_store,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::ResourceExt as _;

use crate::cache::collections::CollectionObject;
use crate::cache::kept::Kept;
use crate::error::PassError;
use crate::kinds::Kind;
use crate::names;
use crate::settings::{PodDefaults, Settings};

/// How long certificates are valid.
const LIFETIME_DEFAULT: TimeSpan = TimeSpan::from_hours(2160);
const LIFETIME_MAX: TimeSpan = TimeSpan::from_hours(10 * 365 * 24);

/// A store that makes sense.
#[derive(Clone, Debug, PartialEq)]
pub struct Declared {
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// The GeoStore's uid: what it makes is deleted with it.
    pub uid: String,
    /// What is declared, defaults filled in.
    pub manifest: StoreManifest,
    /// The store's id.
    pub store_id: String,
    /// The image of nodes, unless a template names another.
    pub image: String,
    /// What else pods get where no template says otherwise.
    pub pods: PodDefaults,
    /// What becomes of volumes.
    pub deletion_policy: DeletionPolicy,
    /// How changes reach nodes.
    pub update: UpdateStrategySpec,
    /// Whether it is only watched.
    pub is_paused: bool,
    /// The collections that make sense.
    pub collections: Vec<CollectionDefinition>,
    /// The collections whose deletion is in progress, each with the name of its deleted object. These are not declared to regions.
    pub finalizing: BTreeMap<String, String>,
    /// In an invalid GeoStore, the namespaces whose entry in `spec.access.tenants` is unusable.
    pub invalid_tenants: Vec<String>,
    /// In an invalid GeoStore, the names of unusable issuers.
    pub invalid_issuers: Vec<String>,
    /// The GeoStore's `metadata.generation`.
    pub generation: Option<i64>,
    /// The name of this cluster.
    pub cluster: Option<String>,
    /// The certificates; absent: everybody talks plainly.
    pub tls: Option<DeclaredTls>,
}

/// The certificates of a store that has some.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeclaredTls {
    /// How clients talk to nodes.
    pub clients: ClientTls,
    /// The Secret with the CAs of clients, which must then show a certificate.
    pub client_ca: Option<String>,
    /// The Secret with the user's own CA.
    pub ca: Option<String>,
    /// The Secrets with CAs of other clusters.
    pub trusted: Vec<String>,
    /// Rises when the operator's CA is to be replaced.
    pub ca_revision: u32,
    /// How long certificates are valid.
    pub lifetime_seconds: i64,
    /// Further names of all nodes.
    pub names: Vec<String>,
}

/// Whether a collection makes sense.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Verdict {
    /// The object's name.
    pub(crate) name: String,
    /// What is wrong, in words.
    pub(crate) fault: Option<String>,
}

/// A store, its collections, and what is wrong with those that are left out.
///
/// # Errors
/// All that is wrong with the store.
pub(crate) fn validate(
    store: &GeoStore,
    collections: &[impl AsRef<Collection>],
    settings: &Settings,
) -> Result<(Declared, Vec<Verdict>), Vec<ManifestError>> {
    let namespace = store.namespace().unwrap_or_default();
    let name = store.name_any();
    let unnamed = |error: atoll_api::manifest::InvalidName| {
        vec![invalid("metadata.name".to_owned(), error.to_string())]
    };
    let manifest = declare_store(
        name.parse().map_err(unnamed)?,
        Some(namespace.clone()),
        &store.spec,
    )?;
    let tls = declare_tls(store.spec.tls.as_ref());
    check_endpoints(&manifest, tls.is_some())?;
    check_additions(&manifest)?;
    let regions: Vec<RegionName> = manifest.regions.iter().map(|r| r.name.clone()).collect();
    let (mut good, told) = judge_all(collections, &regions);
    good.sort_by(|a, b| a.name.as_str().cmp(b.name.as_str()));
    let version = store.spec.version.as_ref().unwrap_or(&settings.version);
    let declared = Declared {
        store_id: store
            .spec
            .store_id
            .clone()
            .unwrap_or_else(|| names::store_id(&namespace, &name)),
        image: format!("{}:{version}", settings.image),
        pods: settings.pods.clone(),
        deletion_policy: store.spec.deletion_policy.unwrap_or_default(),
        update: store.spec.update_strategy.clone().unwrap_or_default(),
        is_paused: store.spec.paused == Some(true),
        uid: store.uid().unwrap_or_default(),
        collections: good,
        finalizing: BTreeMap::new(),
        invalid_tenants: Vec::new(),
        invalid_issuers: Vec::new(),
        generation: store.metadata.generation,
        cluster: settings.cluster.clone(),
        namespace,
        name,
        manifest,
        tls,
    };
    Ok((declared, told))
}

fn invalid(field: String, message: String) -> ManifestError {
    ManifestError {
        place: Default::default(),
        field,
        fault: atoll_api::manifest::DecodeFault::Invalid { message }.into(),
    }
}

pub(crate) fn declare_tls(spec: Option<&TlsSpec>) -> Option<DeclaredTls> {
    if TlsSpec::mode_of(spec) == TlsMode::Plain {
        return None;
    }
    let TlsSpec {
        mode: _,
        clients,
        client_ca_secret_ref,
        ca_secret_ref,
        trusted_ca_secret_refs,
        ca_revision,
        certificate_lifetime,
        names,
    } = spec.cloned().unwrap_or_default();
    let name = |secret: SecretRef| secret.name;
    let lifetime = certificate_lifetime.unwrap_or(LIFETIME_DEFAULT);
    let lifetime = lifetime.clamp(TimeSpan::from_hours(1), LIFETIME_MAX);
    Some(DeclaredTls {
        clients: clients.unwrap_or_default(),
        client_ca: client_ca_secret_ref.map(name),
        ca: ca_secret_ref.map(name),
        trusted: trusted_ca_secret_refs
            .unwrap_or_default()
            .into_iter()
            .map(name)
            .collect(),
        // As they are read from a certificate, or it would never be the right one.
        names: (names.iter().flatten())
            .map(|name| {
                name.parse::<IpAddr>()
                    .map_or_else(|_| name.to_ascii_lowercase(), |ip| ip.to_string())
            })
            .collect(),
        ca_revision: ca_revision.unwrap_or_default(),
        lifetime_seconds: i64::try_from(lifetime.as_duration().as_secs()).unwrap_or(i64::MAX),
    })
}

/// What a template adds must not take the place of the operator's own.
fn check_additions(manifest: &StoreManifest) -> Result<(), Vec<ManifestError>> {
    const OURS: [&str; 6] = ["data", "config", "tls", "collector", "backup", "restore"];
    for template in manifest.regions.iter().map(|region| &region.template) {
        let mut volumes = template
            .volumes
            .iter()
            .filter_map(|list| list.as_array())
            .flatten();
        if let Some(taken) = volumes.find(|volume| OURS.iter().any(|ours| volume["name"] == *ours))
        {
            let message = format!(
                "the volume name {} is reserved for the operator: choose another name",
                taken["name"]
            );
            return Err(vec![invalid("spec.template.volumes".into(), message)]);
        }
        let mut labels = template.labels.iter().flat_map(|labels| labels.keys());
        if let Some(taken) = labels.find(|name| name.starts_with("atoll.dev/")) {
            let message = format!(
                "{taken} uses the prefix atoll.dev/, which is reserved for the operator: choose another prefix"
            );
            return Err(vec![invalid("spec.template.labels".into(), message)]);
        }
    }
    Ok(())
}

/// Nodes with certificates do not talk to nodes without.
fn check_endpoints(manifest: &StoreManifest, has_tls: bool) -> Result<(), Vec<ManifestError>> {
    let scheme = if has_tls { "https://" } else { "http://" };
    let mut wrong = Vec::new();
    for (at, region) in manifest.regions.iter().enumerate() {
        let Some(location) = &region.location else {
            continue;
        };
        let several = location.endpoints.iter().flatten();
        let fits = |endpoint: &&Endpoint| !endpoint.as_str().starts_with(scheme);
        if let Some(endpoint) = location.endpoint.iter().chain(several).find(fits) {
            let field = format!("spec.regions[{at}].location");
            wrong.push(invalid(
                field,
                format!("{endpoint} must start with {scheme} to match spec.tls.mode"),
            ));
        }
    }
    if wrong.is_empty() { Ok(()) } else { Err(wrong) }
}

/// The collections that make sense, and what is wrong with the others. Of two with one name, the object that was there
/// first counts.
pub(crate) fn judge_all(
    collections: &[impl AsRef<Collection>],
    regions: &[RegionName],
) -> (Vec<CollectionDefinition>, Vec<Verdict>) {
    let mut by_age: Vec<&Collection> = collections.iter().map(AsRef::as_ref).collect();
    by_age.sort_by_key(|object| {
        (
            object.metadata.creation_timestamp.clone(),
            object.name_any(),
        )
    });
    let mut good: Vec<(String, CollectionDefinition)> = Vec::new();
    let documents = by_age
        .iter()
        .filter(|object| object.spec.data_type.can_be_referenced());
    let documents: Vec<_> = documents
        .flat_map(|object| names::collection(object).parse())
        .collect();
    let mut verdicts = Vec::new();
    for object in by_age {
        let name = object.name_any();
        let fault = match judge(
            object,
            Names {
                regions: Some(regions),
                documents: &documents,
            },
        ) {
            Err(fault) => Some(fault),
            Ok(settings) => {
                let mut known = good.iter();
                let first = known.find(|(_, known)| known.name == settings.name);
                let fault = first.map(|(first, known)| {
                    format!(
                        "the Collection {first} already declares {}: delete one of the two Collections, or choose another spec.name",
                        known.name
                    )
                });
                if fault.is_none() {
                    good.push((name.clone(), settings));
                }
                fault
            }
        };
        verdicts.push(Verdict { name, fault });
    }
    let good = good.into_iter().map(|(_, settings)| settings);
    (good.collect(), verdicts)
}

fn judge(collection: &Collection, known: Names<'_>) -> Result<CollectionDefinition, String> {
    let name = names::collection(collection)
        .parse()
        .map_err(|e: atoll_api::manifest::InvalidName| e.to_string())?;
    let (declared, faults) = collection.spec.definition(name).declare(known);
    if faults.is_empty() {
        // With its defaults, as nodes say it back.
        return Ok(declared.into());
    }
    Err(faults
        .iter()
        .map(|(field, fault)| format!("spec.{field}: {fault}"))
        .collect::<Vec<_>>()
        .join("; "))
}

impl Declared {
    /// Whether this declaration comes from the current spec of the GeoStore with this metadata.
    pub(crate) fn describes(&self, store: &ObjectMeta) -> bool {
        store.uid.as_ref() == Some(&self.uid) && store.generation == self.generation
    }

    /// Whether this cluster's Collections can drop data. Only one cluster's can, so that removing another cluster drops nothing.
    pub(crate) fn drops_collections(&self) -> bool {
        let first = self
            .manifest
            .regions
            .iter()
            .find(|region| region.role == Role::Leader);
        first.is_none_or(|region| self.is_here(region))
    }

    /// Stops declaring collections whose deletion is in progress, even if another object has taken the name.
    pub(crate) fn exclude_finalizing(&mut self, objects: &[std::sync::Arc<CollectionObject>]) {
        let finalizing = objects.iter().filter(|object| object.is_finalizing());
        self.finalizing = finalizing
            .map(|object| (object.collection.clone(), object.name().to_owned()))
            .collect();
        self.collections
            .retain(|collection| !self.finalizing.contains_key(collection.name.as_str()));
    }

    /// Whether an object was made for this store.
    pub(crate) fn owns(&self, object: &ObjectMeta) -> bool {
        let mut owners = object.owner_references.iter().flatten();
        owners.any(|owner| owner.uid == self.uid)
    }

    /// Whether a name is free for an object of this store, or is that of one.
    ///
    /// # Errors
    /// Whose it is.
    pub(crate) fn may_have(
        &self,
        kind: Kind,
        name: &str,
        found: Option<&ObjectMeta>,
    ) -> Result<(), PassError> {
        let Some(found) = found.filter(|found| !self.owns(found)) else {
            return Ok(());
        };
        let (kind, name) = (kind.name(), name.to_owned());
        let mut owners = found.owner_references.iter().flatten();
        // Deleted and made again within moments: Kubernetes is still clearing away what the last one had.
        if owners.any(|owner| owner.kind == "GeoStore" && owner.name == self.name) {
            return Err(PassError::NotGoneYet { kind, name });
        }
        Err(PassError::NameTaken { kind, name })
    }

    /// The same of one that is kept.
    pub(crate) fn made(&self, object: &Kept) -> bool {
        object.owners.iter().any(|owner| **owner == *self.uid)
    }

    /// Whether a region runs in this cluster.
    #[must_use]
    pub fn is_here(&self, region: &DeclaredRegion) -> bool {
        match (&region.location, &self.cluster) {
            (Some(location), Some(cluster)) => location.cluster == *cluster,
            // Somebody who names no clusters has one.
            (None, _) | (_, None) => true,
        }
    }

    /// The regions that run in this cluster.
    pub fn here(&self) -> impl Iterator<Item = &DeclaredRegion> {
        let regions = self.manifest.regions.iter();
        regions.filter(|region| self.is_here(region))
    }

    /// Where a region's nodes are reached by other regions. Several clusters have to say the same of each, so that of
    /// one that is reached from elsewhere, it is what is declared.
    #[must_use]
    pub fn endpoints(&self, region: &DeclaredRegion) -> Vec<String> {
        if let Some(location) = region.location.as_ref().filter(|_| self.cluster.is_some()) {
            let all = location.endpoints.iter().flatten();
            let all: Vec<_> = location.endpoint.iter().chain(all).collect();
            if !all.is_empty() || !self.is_here(region) {
                return all.into_iter().map(ToString::to_string).collect();
            }
        }
        let names = self.names(&region.name);
        (0..region.replicas.get())
            .map(|ordinal| names.endpoint(ordinal))
            .collect()
    }

    pub(crate) fn names<'a>(&'a self, region: &'a RegionName) -> names::RegionNames<'a> {
        names::RegionNames {
            namespace: &self.namespace,
            store: &self.name,
            region,
            has_tls: self.tls.is_some(),
        }
    }

    /// The store's id, as certificates name it.
    pub(crate) fn store(&self) -> StoreId {
        // The API server checked it, or it was made here.
        self.store_id.parse().unwrap_or(StoreId(0))
    }
}

#[cfg(test)]
mod tests {
    use crate::plan::scenarios::{STORE, declared};

    fn collection(object: &str, created: u8, more: &str) -> String {
        format!(
            "---\napiVersion: atoll.dev/v1alpha1\nkind: Collection\n\
             metadata: {{ name: {object}, creationTimestamp: '2026-01-0{created}T00:00:00Z' }}\n\
             spec: {{ storeRef: {{ name: shop }}{more} }}\n"
        )
    }

    /// Caught: two stores in one namespace, of which only one could have a collection `pages`.
    #[test]
    fn a_collection_has_the_name_that_its_object_gives_it_and_one_object() {
        let store = [
            STORE.to_owned(),
            collection("a-second", 2, ", name: pages, type: Set"),
            collection("shop-pages", 1, ", name: pages, type: Register"),
            collection("tags", 3, ", type: Set"),
        ];
        let collections = declared(&store.concat()).collections;
        let collections = collections.iter();
        let shown = collections.map(|c| (c.name.to_string(), c.data_type.name()));
        let expected = [("pages", "Register"), ("tags", "Set")];
        let expected = expected.map(|(name, kind)| (name.to_owned(), kind));
        assert_eq!(shown.collect::<Vec<_>>(), expected);
    }
}
