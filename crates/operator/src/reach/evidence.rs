//! What Kubernetes knows of a store, for a bug report. No Secret is read.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::Pod;
use kube::api::{ApiResource, DynamicObject, GroupVersionKind, ListParams, LogParams};
use kube::{Api, ResourceExt as _};
use serde_json::{Value, json};

use super::find::{Chosen, chosen};
use super::{ReachError, Which};
use crate::names::STORE;

const LOG_LINES: i64 = 5000;
const LEFT_OUT: &str = "(left out)";
/// Group, version, kind and plural.
const KINDS: [[&str; 4]; 12] = [
    ["atoll.dev", "v1alpha1", "GeoStore", "geostores"],
    ["atoll.dev", "v1alpha1", "Collection", "collections"],
    [
        "atoll.dev",
        "v1alpha1",
        "ReplicationLink",
        "replicationlinks",
    ],
    ["atoll.dev", "v1alpha1", "StoreBackup", "storebackups"],
    ["atoll.dev", "v1alpha1", "StoreRestore", "storerestores"],
    ["atoll.dev", "v1alpha1", "StoreUser", "storeusers"],
    ["apps", "v1", "StatefulSet", "statefulsets"],
    [
        "networking.k8s.io",
        "v1",
        "NetworkPolicy",
        "networkpolicies",
    ],
    ["", "v1", "Pod", "pods"],
    ["", "v1", "Service", "services"],
    ["", "v1", "PersistentVolumeClaim", "persistentvolumeclaims"],
    ["", "v1", "Event", "events"],
];

/// Files for a bug report.
#[derive(Debug, Default)]
pub struct Evidence {
    /// The store's name.
    pub store: String,
    /// Path → text.
    pub files: BTreeMap<String, String>,
    /// What could not be had, and why.
    pub missing: Vec<String>,
}

/// A store's objects, their events, and the logs of its nodes.
///
/// # Errors
/// Only if the store itself is not found.
pub async fn gather(which: &Which) -> Result<Evidence, ReachError> {
    let Chosen {
        client,
        namespace,
        geostore,
    } = chosen(which).await?;
    let mut evidence = Evidence {
        store: geostore.name_any(),
        ..Evidence::default()
    };
    let mut objects = Vec::<Value>::new();
    for [group, version, kind, plural] in KINDS {
        let resource =
            ApiResource::from_gvk_with_plural(&GroupVersionKind::gvk(group, version, kind), plural);
        let api = Api::<DynamicObject>::namespaced_with(client.clone(), &namespace, &resource);
        match api.list(&ListParams::default()).await {
            Ok(list) => {
                let all = list.items.iter().map(|object| json!(object));
                let mut own = Vec::from_iter(
                    all.filter(|object| belongs(object, kind, &evidence.store, &objects)),
                );
                own.iter_mut().for_each(redact);
                let text = serde_yaml_ng::to_string(&own).unwrap_or_default();
                evidence
                    .files
                    .insert(format!("objects/{plural}.yaml"), text);
                if kind == "Pod" {
                    evidence
                        .add_logs(&Api::namespaced(client.clone(), &namespace), &own)
                        .await;
                }
                objects.extend(own);
            }
            Err(error) => evidence.missing.push(format!("{plural}: {error}")),
        }
    }
    Ok(evidence)
}

impl Evidence {
    async fn add_logs(&mut self, api: &Api<Pod>, pods: &[Value]) {
        for pod in pods {
            let name = pod["metadata"]["name"].as_str().unwrap_or_default();
            let has_restarted =
                pod["status"]["containerStatuses"][0]["restartCount"].as_u64() > Some(0);
            for previous in [false].into_iter().chain(has_restarted.then_some(true)) {
                let params = LogParams {
                    container: Some("atoll".into()),
                    previous,
                    tail_lines: Some(LOG_LINES),
                    ..LogParams::default()
                };
                let path = format!("logs/{name}{}.log", if previous { ".previous" } else { "" });
                match api.logs(name, &params).await {
                    Ok(text) => drop(self.files.insert(path, text)),
                    Err(error) => self.missing.push(format!("{path}: {error}")),
                }
            }
        }
    }
}

/// An event belongs to the store if it is about one of the objects that are `known` to.
fn belongs(object: &Value, kind: &str, store: &str, known: &[Value]) -> bool {
    match kind {
        "GeoStore" => object["metadata"]["name"] == store,
        "Event" => known
            .iter()
            .any(|own| own["metadata"]["uid"] == object["involvedObject"]["uid"]),
        _ => {
            object["metadata"]["labels"][STORE] == store
                || object["spec"]["storeRef"]["name"] == store
        }
    }
}

/// Takes out where people may have written secrets or keys: annotations, values of variables, and prefixes.
fn redact(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(redact),
        Value::Object(members) => {
            members.retain(|name, _| name != "managedFields");
            for (name, member) in members {
                match (name.as_str(), member) {
                    ("env", Value::Array(variables)) => {
                        variables
                            .iter_mut()
                            .filter_map(|one| one.get_mut("value"))
                            .for_each(|value| *value = LEFT_OUT.into());
                    }
                    (name, member) if name.ends_with("nnotations") || name == "prefix" => {
                        *member = LEFT_OUT.into();
                    }
                    (_, member) => redact(member),
                }
            }
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_may_be_secret_is_left_out() {
        let mut object = json!({
            "metadata": { "name": "shop", "annotations": { "last-applied": "hush" } },
            "spec": { "prefix": "hush", "regions": [{ "template": { "podAnnotations": { "a": "hush" }, "env": [{ "name": "TOKEN", "value": "hush" }] } }] },
        });
        redact(&mut object);
        let text = object.to_string();
        assert!(
            !text.contains("hush") && text.contains("TOKEN") && text.contains("shop"),
            "{text}"
        );
    }
}
