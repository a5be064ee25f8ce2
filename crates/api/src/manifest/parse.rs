//! From the text of files to one checked store, or to everything that is wrong with it.

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_yaml_ng::{Deserializer, Value};

use super::API_VERSION;
use super::collections::{self, CollectionDocument};
use super::declared::StoreManifest;
use super::decode::{Decoded, decode};
use super::error::{Fault, ManifestError, Place, Report};
use super::geostore::GeoStoreSpec;
use super::names::StoreName;
use super::object::{Document, Object, SERVER_FIELDS};
use super::regions::{self, StoreDocument};
use super::text::shown;

/// Reads manifests: `(path, text)` pairs, of one or more YAML (or JSON) documents each. They must declare
/// exactly one GeoStore; all collections must be of that store. Objects of Kubernetes' own kinds
/// (Namespace, Secret, …) are passed over, since the same files serve `kubectl apply`.
///
/// # Errors
/// Everything that is wrong, in the order of files and documents.
pub fn parse<P: AsRef<str>, T: AsRef<str>>(
    files: &[(P, T)],
) -> Result<StoreManifest, Vec<ManifestError>> {
    let mut read = Read::default();
    for (path, text) in files {
        read.file(path.as_ref(), text.as_ref());
    }
    let Read {
        mut report,
        stores,
        collections,
        users,
        order,
        damaged_stores,
    } = read;
    let store = stores.first();
    if store.is_none() && damaged_stores == 0 && report.errors.is_empty() {
        report.add(&Place::default(), "", Fault::NoStore);
    }
    for second in stores.iter().skip(1) {
        let first = stores
            .first()
            .map(|store| store.place.clone())
            .unwrap_or_default();
        report.add(&second.place, "kind", Fault::SecondStore { first });
    }
    match assemble(store, &collections, &users, &mut report) {
        Some(store) if report.errors.is_empty() => Ok(store),
        _ => Err(in_order(report.errors, &order)),
    }
}

/// Like [`parse()`], for one or more GeoStores with different names, which are returned in the order of the files.
/// Each Collection and StoreUser belongs to the store that its `storeRef` names.
///
/// # Errors
/// Everything that is wrong, in the order of files and documents.
pub fn parse_stores<P: AsRef<str>, T: AsRef<str>>(
    files: &[(P, T)],
) -> Result<Vec<StoreManifest>, Vec<ManifestError>> {
    let mut read = Read::default();
    for (path, text) in files {
        read.file(path.as_ref(), text.as_ref());
    }
    let Read {
        mut report,
        stores,
        mut collections,
        mut users,
        order,
        damaged_stores,
    } = read;
    if stores.len() + damaged_stores <= 1 {
        return parse(files).map(|store| vec![store]);
    }
    let mut manifests = Vec::new();
    for (index, store) in stores.iter().enumerate() {
        let name = &store.object.metadata.name;
        if let Some(first) = stores[..index]
            .iter()
            .find(|one| one.object.metadata.name == *name)
        {
            let message = format!(
                "GeoStore {name} is already declared in {}: rename or remove one",
                first.place
            );
            report.add(
                &store.place,
                "metadata.name",
                super::DecodeFault::Invalid { message },
            );
            continue;
        }
        let own_collections: Vec<_> = collections
            .extract_if(.., |one| one.object.spec.store_ref.name == *name)
            .collect();
        let own_users: Vec<_> = users
            .extract_if(.., |one| one.object.spec.store_ref.name == *name)
            .collect();
        manifests.extend(assemble(
            Some(store),
            &own_collections,
            &own_users,
            &mut report,
        ));
    }
    // The remaining documents may belong to a store that could not be read.
    if damaged_stores == 0 {
        let collections = collections
            .iter()
            .map(|one| (&one.place, &one.object.spec.store_ref.name));
        let users = users
            .iter()
            .map(|one| (&one.place, &one.object.spec.store_ref.name));
        for (place, name) in collections.chain(users) {
            let message = format!("no GeoStore is named {name}: declare it, or correct the name");
            report.add(
                place,
                "spec.storeRef.name",
                super::DecodeFault::Invalid { message },
            );
        }
    }
    if report.errors.is_empty() && !manifests.is_empty() {
        Ok(manifests)
    } else {
        Err(in_order(report.errors, &order))
    }
}

/// Checks one store with its collections and users. The result is valid only if `report` has no errors.
fn assemble(
    store: Option<&StoreDocument>,
    collections: &[CollectionDocument],
    users: &[super::users::UserDocument],
    report: &mut Report,
) -> Option<StoreManifest> {
    let declared = store.and_then(|store| regions::declare(store, report));
    let collections = collections::declare(collections, store, report);
    let users = store.map(|store| super::users::declare(users, store, report));
    let (users, preferred_regions) = users.unwrap_or_default();
    if let Some(store) = store.filter(|_| report.errors.is_empty())
        && let Some(redis) = &store.object.spec.redis
        && let Err(message) = redis.check_among(&collections)
    {
        report.add(
            &store.place,
            "spec.redis",
            super::DecodeFault::Invalid { message },
        );
    }
    declared.map(|store| StoreManifest {
        collections,
        users,
        preferred_regions,
        ..store
    })
}

/// Checks a store that was read already, as the operator reads it, and fills in its defaults. Collections are
/// left out: [`super::declare_collections`] checks them one by one.
///
/// # Errors
/// Everything that is wrong.
pub fn declare_store(
    name: StoreName,
    namespace: Option<String>,
    spec: &GeoStoreSpec,
) -> Result<StoreManifest, Vec<ManifestError>> {
    let mut report = Report::default();
    let document = StoreDocument::read(name, namespace, spec.clone());
    match regions::declare(&document, &mut report) {
        Some(store) if report.errors.is_empty() => Ok(store),
        _ => Err(report.errors),
    }
}

/// Errors of one document together, documents in the order read.
fn in_order(mut errors: Vec<ManifestError>, order: &[(String, usize)]) -> Vec<ManifestError> {
    errors.sort_by_key(|error| {
        let Place {
            file,
            document,
            object: _,
        } = &error.place;
        order
            .iter()
            .position(|(path, number)| path == file && Some(*number) == *document)
    });
    errors
}

/// What has been read so far.
#[derive(Default)]
struct Read {
    report: Report,
    stores: Vec<StoreDocument>,
    /// GeoStores of which too much is missing: there is one, but nothing can be said about it.
    damaged_stores: usize,
    collections: Vec<CollectionDocument>,
    users: Vec<super::users::UserDocument>,
    order: Vec<(String, usize)>,
}

/// Kind and API version, whatever else there is.
#[derive(Deserialize)]
struct Heading {
    #[serde(rename = "apiVersion")]
    api_version: Option<String>,
    kind: Option<String>,
}

impl Read {
    fn file(&mut self, path: &str, text: &str) {
        for (index, document) in Deserializer::from_str(text).enumerate() {
            let place = Place {
                file: path.to_owned(),
                document: Some(index + 1),
                object: None,
            };
            self.order.push((path.to_owned(), index + 1));
            let value = Value::deserialize(document)
                .and_then(|mut value| value.apply_merge().map(|()| value));
            match value {
                Ok(Value::Null) => {}
                Ok(value) => self.document(place, &value),
                Err(error) => {
                    let message = error.to_string();
                    self.report.add(&place, "", Fault::NotYaml { message });
                    return;
                }
            }
        }
    }

    fn document(&mut self, place: Place, value: &Value) {
        let Ok(Heading {
            api_version: Some(api_version),
            kind: Some(kind),
        }) = Heading::deserialize(value)
        else {
            return self.report.add(&place, "", Fault::NotAnObject);
        };
        if is_of_kubernetes(&api_version) {
            return;
        }
        let name = value
            .get("metadata")
            .and_then(|metadata| metadata.get("name"))
            .and_then(Value::as_str);
        let object = format!(
            "{} {}",
            shown(&kind),
            shown(name.unwrap_or("without a name"))
        );
        let place = Place {
            object: Some(object),
            ..place
        };
        match (api_version.as_str(), kind.as_str()) {
            (API_VERSION, "GeoStore") => match self.decoded(&place, value) {
                Some(store) => self.stores.push(store),
                None => self.damaged_stores += 1,
            },
            (API_VERSION, "Collection") => {
                if let Some(collection) = self.decoded(&place, value) {
                    self.collections.push(collection);
                }
            }
            (API_VERSION, "StoreUser") => {
                let user = self.decoded(&place, value);
                self.users.extend(user);
            }
            // Made by the operator, or done by it once: no declarations.
            (API_VERSION, "ReplicationLink" | "StoreBackup" | "StoreRestore") => {}
            (API_VERSION, _) => {
                self.report.add(
                    &place,
                    "kind",
                    Fault::UnknownKind {
                        found: shown(&kind),
                    },
                );
            }
            _ => {
                let found = shown(&api_version);
                self.report
                    .add(&place, "apiVersion", Fault::UnknownApiVersion { found });
            }
        }
    }

    fn decoded<N: DeserializeOwned, S: DeserializeOwned>(
        &mut self,
        place: &Place,
        value: &Value,
    ) -> Option<Document<N, S>> {
        let Decoded {
            object,
            faults,
            damaged,
        } = decode::<Object<N, S>>(value, &SERVER_FIELDS);
        for (field, fault) in faults {
            self.report.add(place, field, fault);
        }
        object.map(|object| Document {
            place: place.clone(),
            object,
            damaged,
        })
    }
}

/// Whether objects of that API version belong to Kubernetes itself.
fn is_of_kubernetes(api_version: &str) -> bool {
    match api_version.split_once('/') {
        Some((group, _)) => {
            ["apps", "autoscaling", "batch", "policy"].contains(&group)
                || group.ends_with(".k8s.io")
        }
        None => api_version == "v1",
    }
}
