//! The Kubernetes objects of one namespace, with resource versions, generations, finalizers and a history for watches.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::api_server::Watch;

pub(super) const STORES: &str = "geostores";
pub(super) const COLLECTIONS: &str = "collections";
pub(super) const USERS: &str = "storeusers";
pub(super) const SECRETS: &str = "secrets";
pub(super) const SETS: &str = "statefulsets";
pub(super) const PODS: &str = "pods";
pub(super) const CLAIMS: &str = "persistentvolumeclaims";
pub(super) const NAMESPACES: &str = "namespaces";

pub(super) struct Cluster {
    start: Instant,
    /// By plural kind and name.
    pub(super) objects: BTreeMap<String, BTreeMap<String, Arc<Value>>>,
    /// A change's resource version is its position, starting at 1.
    pub(super) history: Vec<Change>,
    pub(super) watches: Vec<Watch>,
}

pub(super) struct Change {
    at: Instant,
    pub(super) kind: String,
    pub(super) event: &'static str,
    pub(super) object: Arc<Value>,
}

impl Cluster {
    pub(super) fn new() -> Self {
        Cluster {
            start: Instant::now(),
            objects: BTreeMap::new(),
            history: Vec::new(),
            watches: Vec::new(),
        }
    }

    pub(super) fn get(&self, kind: &str, name: &str) -> Option<Arc<Value>> {
        self.objects.get(kind)?.get(name).cloned()
    }

    pub(super) fn all(&self, kind: &str) -> Vec<Arc<Value>> {
        self.objects
            .get(kind)
            .into_iter()
            .flat_map(BTreeMap::values)
            .cloned()
            .collect()
    }

    pub(super) fn store(&self) -> Option<Arc<Value>> {
        self.get(STORES, "shop")
    }

    pub(super) fn is_terminating(&self) -> bool {
        self.get(NAMESPACES, "team").unwrap().is_deleted()
    }

    /// Every state that an object had during the last `period`. `None` stands for its absence.
    pub(super) fn recent(&self, kind: &str, name: &str, period: Duration) -> Vec<Option<&Value>> {
        let mut states = Vec::new();
        for change in self
            .history
            .iter()
            .rev()
            .filter(|change| change.kind == kind && change.object.name() == name)
        {
            states.push((change.event != "DELETED").then_some(&*change.object));
            if change.at.elapsed() > period {
                return states;
            }
        }
        states.push(None);
        states
    }

    /// Applies a JSON merge patch, and creates the object if necessary.
    pub(super) fn patch(&mut self, kind: &str, name: &str, patch: &Value) -> Arc<Value> {
        self.update(kind, name, &|object| merge(object, patch))
    }

    pub(super) fn update(
        &mut self,
        kind: &str,
        name: &str,
        edit: &dyn Fn(&mut Value),
    ) -> Arc<Value> {
        let (before, version) = (self.get(kind, name), self.history.len() + 1);
        let mut object = before.as_deref().cloned().unwrap_or_else(|| {
            json!({ "metadata": { "name": name, "namespace": "team", "uid": format!("uid-{version}"), "creationTimestamp": self.now() } })
        });
        edit(&mut object);
        if before.as_deref() == Some(&object) {
            return Arc::new(object);
        }
        let is_new_generation = before.as_ref().is_none_or(|old| {
            old["spec"] != object["spec"] || old.is_deleted() != object.is_deleted()
        });
        if is_new_generation && object.get("spec").is_some() {
            object["metadata"]["generation"] =
                json!(object["metadata"]["generation"].as_u64().unwrap_or(0) + 1);
        }
        object["metadata"]["resourceVersion"] = json!(version.to_string());
        let (object, objects) = (
            Arc::new(object),
            self.objects.entry(kind.to_owned()).or_default(),
        );
        let event = if object.is_deleted() && object["metadata"]["finalizers"].items().is_empty() {
            objects.remove(name);
            "DELETED"
        } else {
            objects
                .insert(name.to_owned(), Arc::clone(&object))
                .map_or("ADDED", |_| "MODIFIED")
        };
        self.history.push(Change {
            at: Instant::now(),
            kind: kind.to_owned(),
            event,
            object: Arc::clone(&object),
        });
        object
    }

    pub(super) fn delete(&mut self, kind: &str, name: &str) {
        if self
            .get(kind, name)
            .is_some_and(|object| !object.is_deleted())
        {
            self.patch(
                kind,
                name,
                &json!({ "metadata": { "deletionTimestamp": self.now() } }),
            );
        }
    }

    fn now(&self) -> String {
        (Timestamp::UNIX_EPOCH + Duration::from_secs(self.start.elapsed().as_secs())).to_string()
    }
}

fn merge(target: &mut Value, patch: &Value) {
    let Some(fields) = patch.as_object() else {
        return target.clone_from(patch);
    };
    if !target.is_object() {
        *target = json!({});
    }
    for (key, value) in fields {
        match value {
            Value::Null => drop(target.as_object_mut().unwrap().remove(key)),
            value => merge(&mut target[key], value),
        }
    }
}

/// Reads objects without the operator's parsers.
pub(super) trait Fields {
    fn text(&self) -> &str;
    fn items(&self) -> &[Value];
    fn name(&self) -> &str;
    fn uid(&self) -> &str;
    fn is_deleted(&self) -> bool;
    fn has_delete_policy(&self) -> bool;
    fn condition(&self, kind: &str) -> &Value;
    /// Whether `Ready` is true for the current generation.
    fn is_ready(&self) -> bool;
}

impl Fields for Value {
    fn text(&self) -> &str {
        self.as_str().unwrap_or_default()
    }

    fn items(&self) -> &[Value] {
        self.as_array().map_or(&[], Vec::as_slice)
    }

    fn name(&self) -> &str {
        self["metadata"]["name"].text()
    }

    fn uid(&self) -> &str {
        self["metadata"]["uid"].text()
    }

    fn is_deleted(&self) -> bool {
        !self["metadata"]["deletionTimestamp"].is_null()
    }

    fn has_delete_policy(&self) -> bool {
        self["spec"]["deletionPolicy"] == "Delete"
    }

    fn condition(&self, kind: &str) -> &Value {
        self["status"]["conditions"]
            .items()
            .iter()
            .find(|one| one["type"] == kind)
            .unwrap_or(&Value::Null)
    }

    fn is_ready(&self) -> bool {
        let ready = self.condition("Ready");
        ready["status"] == "True" && ready["observedGeneration"] == self["metadata"]["generation"]
    }
}
