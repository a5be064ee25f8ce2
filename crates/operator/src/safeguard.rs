//! The reconcile of a GeoStore that is invalid, unreadable or being deleted.
//!
//! The nodes of such a store keep serving requests. The operator builds and drops nothing, but still revokes access, retains
//! volumes and releases Collections, using the parts of the spec that are usable on their own.

use std::sync::Arc;
use std::time::Duration;

use atoll_api::access::check_permissions;
use atoll_api::manifest::conditions::ConditionReason;
use atoll_api::manifest::{Collection, DeclaredRegion, GeoStore, Role, Tenant};
use jiff::Timestamp;
use kube::ResourceExt as _;
use kube::core::error_boundary::InvalidObject;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::ask::{self, NodeClients};
use crate::cache::Children;
use crate::cache::collections::CollectionObject;
use crate::error::{Class, PassError};
use crate::observe::objects::observe;
use crate::pass::{SOON, Store, Tools};
use crate::plan::Explanation;
use crate::report;
use crate::settings::Settings;
use crate::validate::{Declared, validate};

impl Tools {
    /// Reconciles a store that the cache could not parse.
    pub(crate) async fn pass_unreadable(
        &self,
        object: &InvalidObject,
    ) -> Result<Duration, PassError> {
        let meta = &object.metadata;
        let (namespace, name) = (
            meta.namespace.as_deref().unwrap_or_default(),
            meta.name.as_deref().unwrap_or_default(),
        );
        let live = self.applier.live::<GeoStore>(namespace, name).await?;
        let Some(live) = live.filter(|live| {
            (&live.metadata.uid, live.metadata.generation) == (&meta.uid, meta.generation)
        }) else {
            return Ok(SOON);
        };
        let problem = Explanation {
            reason: ConditionReason::Unreadable,
            message: format!(
                "this version of the operator cannot read the object ({}): correct it, or upgrade the operator",
                object.error
            ),
        };
        self.safeguard(&json!(live), &problem).await
    }

    /// Reconciles the GeoStore `object`, and reports `problem` in its status. Returns when to reconcile again.
    pub(crate) async fn safeguard(
        &self,
        object: &Value,
        problem: &Explanation,
    ) -> Result<Duration, PassError> {
        let Some(mut store) = skeleton(object) else {
            return Ok(self.settings.look_every);
        };
        let (mut failures, mut access, mut is_busy) = (Vec::new(), None, false);
        if let Some(declared) = &salvage(&store, &object["spec"], &self.settings) {
            let children = self.caches.children(&declared.namespace, &declared.name);
            let mut collections = self.caches.collections(&declared.namespace, &declared.name);
            failures.extend(
                self.applier
                    .sync_volume_retention(&mut store, declared, &children)
                    .await
                    .err(),
            );
            failures.extend(self.sync_finalizers(declared, &mut collections).await);
            let (mut observed, mut clients) =
                (observe(declared, &children), NodeClients::default());
            if !children.pods.is_empty() {
                match self.open_certificates(declared, &children).await {
                    Ok(opened) => {
                        clients = self.node_clients(declared, opened.as_ref());
                        ask::ask(declared, &mut observed, &clients, self.settings.timeout).await;
                    }
                    Err(failure) => failures.push(failure),
                }
            }
            let regions = Store {
                declared,
                observed: &observed,
                clients: &clients,
            };
            let seen = Box::pin(self.revoke_access(regions)).await.summary(regions);
            let postponed = format!("the drop starts when GeoStore {} is valid", declared.name);
            failures.extend(
                Box::pin(self.finalize_collections(regions, &collections, Some(&postponed)))
                    .await
                    .err(),
            );
            if store.metadata.deletion_timestamp.is_none() {
                failures.extend(
                    Box::pin(self.report_unchecked(declared, &children, &collections)).await,
                );
            }
            is_busy = !seen.unrevoked.is_empty();
            access = Some(seen);
        }
        // The API server rejects every status of an object that violates the schema. An event then reports the problem, once.
        let key = format!("{:?} {:?}", store.uid(), store.metadata.generation);
        if store.metadata.deletion_timestamp.is_none() && !self.statuses.has_told(&key) {
            let status = report::of_unusable(&store, problem, access.as_ref(), Timestamp::now());
            match self.write_store(&store, &status).await {
                Err(error) if error.class() == Class::User => {
                    tracing::warn!(%error, "cannot parse an object");
                    self.statuses.tell(key);
                }
                written => written?,
            }
        }
        let again = if is_busy {
            SOON.min(self.settings.look_every)
        } else {
            self.settings.look_every
        };
        failures.into_iter().next().map_or(Ok(again), Err)
    }

    /// Marks the health of the store's links and Collections as unknown, because no reconcile keeps it current.
    async fn report_unchecked(
        &self,
        declared: &Declared,
        children: &Children,
        collections: &[Arc<CollectionObject>],
    ) -> Vec<PassError> {
        let (mut failures, now) = (Vec::new(), Timestamp::now());
        for object in collections {
            if let Some(before) = &object.status
                && !object.is_deleted()
            {
                let status = report::of_unchecked_collection(before, now);
                failures.extend(self.write_collection(object, &status).await.err());
            }
        }
        for (_, cached) in &children.links {
            if declared.made(&cached.kept)
                && let Some(link) = &cached.link
                && let Some(status) = report::of_unchecked_link(link, now)
            {
                failures.extend(self.write_link(link, &status).await.err());
            }
        }
        failures
    }
}

fn read<T: DeserializeOwned>(value: &Value) -> Option<T> {
    T::deserialize(value).ok()
}

/// The object's metadata and status with a valid placeholder spec, which has the settings for connecting to the nodes.
fn skeleton(object: &Value) -> Option<GeoStore> {
    let spec = &object["spec"];
    let mut store: GeoStore = read(&json!({
        "metadata": object["metadata"],
        "spec": { "topology": { "type": "AllToAll" }, "regions": [{ "name": "a" }] },
    }))?;
    store.status = read(&object["status"]);
    store.spec.store_id = read(&spec["storeId"]);
    store.spec.deletion_policy = read(&spec["deletionPolicy"]);
    Some(store)
}

/// Declares the regions, certificates and access rules of `spec`. `None` for an invalid name, with which no node was ever created.
fn salvage(skeleton: &GeoStore, spec: &Value, settings: &Settings) -> Option<Declared> {
    let (mut declared, _) = validate(skeleton, &[] as &[Box<Collection>], settings).ok()?;
    let tls = read(&spec["tls"]).or_else(|| read(&json!({ "mode": spec["tls"]["mode"] })));
    declared.tls = crate::validate::declare_tls(tls.as_ref());
    let placeholder = declared.manifest.regions.pop()?;
    let regions = spec["regions"]
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(|region| {
            let location = &region["location"];
            Some(DeclaredRegion {
                name: read(&region["name"])?,
                role: read(&region["role"]).unwrap_or(Role::Leader),
                location: read(location)
                    .or_else(|| read(&json!({ "cluster": location["cluster"] }))),
                ..placeholder.clone()
            })
        });
    declared.manifest.regions = regions.collect();
    let (written, access) = (&spec["access"], &mut declared.manifest.access);
    access.closed = read(&written["closed"]).filter(|_| declared.tls.is_some());
    // A mistake in one entry must not look like the removal of that entry, or hide the removal of another.
    for tenant in written["tenants"].as_array().into_iter().flatten() {
        match read::<Tenant>(tenant)
            .filter(|tenant| check_permissions(&tenant.permissions).is_empty())
        {
            Some(tenant) => access.tenants.push(tenant),
            None => declared
                .invalid_tenants
                .extend(read::<Vec<String>>(&tenant["namespaces"]).unwrap_or_default()),
        }
    }
    for issuer in written["issuers"].as_array().into_iter().flatten() {
        match read::<atoll_api::manifest::IssuerSpec>(issuer)
            .filter(|issuer| issuer.definition(None).faults().is_empty())
        {
            Some(issuer) => access.issuers.push(issuer),
            None => declared
                .invalid_issuers
                .extend(read::<String>(&issuer["name"])),
        }
    }
    Some(declared)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use super::*;
    use crate::plan::scenarios::settings;

    #[test]
    fn the_usable_parts_of_an_unreadable_spec_are_salvaged() {
        let permissions = |verb: &str| json!([{ "collections": ["*"], "verbs": [verb] }]);
        let object = json!({
            "metadata": { "name": "shop", "namespace": "team", "uid": "7c9e" },
            "spec": {
                "topology": { "type": "Torus" },
                "storeId": "00000000000000ab",
                "deletionPolicy": "Snapshot",
                "tls": { "certificateLifetime": "soon" },
                "regions": [{ "name": "eu", "replicas": "many" }, { "name": "us", "location": { "cluster": "west", "endpoint": 5 } }],
                "access": {
                    "closed": true,
                    "tenants": [{ "namespaces": ["a"], "permissions": permissions("Read") }, { "namespaces": ["b"], "permissions": permissions("Fly") }],
                    "issuers": [{ "name": "company" }],
                },
            },
        });
        let settings = Settings {
            cluster: Some("east".to_owned()),
            ..settings()
        };
        let declared = salvage(&skeleton(&object).unwrap(), &object["spec"], &settings).unwrap();
        assert_eq!(
            Vec::from_iter(declared.here().map(|region| region.name.as_str())),
            ["eu"]
        );
        assert_eq!(
            (declared.manifest.regions.len(), &*declared.store_id),
            (2, "00000000000000ab")
        );
        assert_eq!(
            declared.deletion_policy,
            atoll_api::manifest::DeletionPolicy::Retain
        );
        assert_eq!(
            (
                declared.manifest.access.closed,
                declared.manifest.access.tenants.len()
            ),
            (Some(true), 1)
        );
        assert_eq!(
            [declared.invalid_tenants, declared.invalid_issuers],
            [["b"], ["company"]]
        );
    }
}
