//! From documents of kind StoreUser to the users of their store.

use std::collections::BTreeMap;

use super::access::{DeclaredUser, StoreUserSpec, UserPlace};
use super::decode::DecodeFault;
use super::error::{Fault, Report};
use super::names::RegionName;
use super::object::Document;
use super::regions::StoreDocument;

/// A document of kind StoreUser.
pub(super) type UserDocument = Document<String, StoreUserSpec>;

/// Objects without a namespace are in this one.
const DEFAULT: &str = "default";

/// What is answered is whole only when nothing was reported.
pub(super) fn declare(
    documents: &[UserDocument],
    store: &StoreDocument,
    report: &mut Report,
) -> (Vec<DeclaredUser>, BTreeMap<String, RegionName>) {
    let access = store.object.spec.access.clone().unwrap_or_default();
    let (expected, written) = (
        &store.object.metadata.name,
        store.object.metadata.namespace.as_deref(),
    );
    let mut users = Vec::<DeclaredUser>::new();
    let mut preferred_regions = BTreeMap::new();
    for Document { place, object, .. } in documents {
        let mut invalid = |field: &str, message: String| {
            report.add(place, field, DecodeFault::Invalid { message });
        };
        let (wanted, own) = (&object.spec.store_ref, object.metadata.namespace.as_deref());
        // A store without a namespace is applied wherever its users expect it.
        let store_namespace = written
            .or(wanted.namespace.as_deref())
            .or(own)
            .unwrap_or(DEFAULT);
        let namespace = own.unwrap_or(store_namespace);
        if wanted.namespace.as_deref().unwrap_or(namespace) != store_namespace {
            invalid(
                "spec.storeRef.namespace",
                format!("the GeoStore is in namespace {store_namespace}: use that namespace"),
            );
            continue;
        }
        let name = &object.metadata.name;
        match access.declare_user(
            UserPlace {
                name,
                namespace,
                store_namespace,
            },
            &object.spec,
        ) {
            Err(fault) => {
                (fault.fields().iter()).for_each(|one| invalid(&one.field, one.message.clone()));
            }
            Ok(user) if users.iter().any(|other| other.name == user.name) => {
                invalid(
                    "metadata.name",
                    format!("user {name} is declared twice: rename or remove one"),
                );
            }
            Ok(user) => {
                if let Some(region) = &object.spec.preferred_region {
                    if !store
                        .object
                        .spec
                        .regions
                        .iter()
                        .any(|one| one.name == *region)
                    {
                        invalid(
                            "spec.preferredRegion",
                            format!("the GeoStore has no region {region}"),
                        );
                    }
                    preferred_regions.insert(user.name.clone(), region.clone());
                }
                users.push(user);
            }
        }
        if wanted.name != *expected {
            let (found, expected) = (wanted.name.clone(), expected.clone());
            report.add(
                place,
                "spec.storeRef.name",
                Fault::OtherStore { found, expected },
            );
        }
    }
    (users, preferred_regions)
}
