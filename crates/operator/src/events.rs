//! Events: what people see in `kubectl describe` and `kubectl events`.
//!
//! Each event has its own text. One that is told again with the same text, also by another operator, is the same event,
//! which counts how often: its name says what it is about.

use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use atoll_api::manifest::{GeoStore, GeoStoreStatus};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::ObjectReference;
use k8s_openapi::api::events::v1::Event;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{MicroTime, ObjectMeta};
use kube::api::{Api, Patch, PatchParams, PostParams};
use kube::{Client, Resource};
use serde_json::json;

use crate::names::{self, OPERATOR};
use crate::plan::Explanation;

/// Most bytes of an event's note that the API server takes.
const NOTE_BYTES_MAX: usize = 1023;
/// Most events whose times are remembered; beyond, they are counted from two again.
const REMEMBERED_MAX: usize = 10_000;

/// Whether somebody is to look.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Weight {
    Normal,
    Warning,
}

/// Publishes events. One that is lost is told of in the log, and stops nothing.
pub(crate) struct Events {
    client: Client,
    instance: String,
    timeout: Duration,
    /// How often each was told by this operator, by its name.
    told: Mutex<HashMap<String, i32>>,
}

impl Events {
    pub(crate) fn new(client: Client, identity: &str, timeout: Duration) -> Self {
        Events {
            client,
            instance: identity.to_owned(),
            timeout,
            told: Mutex::default(),
        }
    }

    /// Something was done.
    pub(crate) async fn done(&self, store: &GeoStore, told: &Explanation) {
        self.tell(store, Weight::Normal, told.reason.as_str(), &told.message)
            .await;
    }

    /// Publishes the restore in `status`, unless the stored status already has that restore. Call this before writing `status`, so
    /// that an operator restart cannot lose the event.
    pub(crate) async fn restored(&self, store: &GeoStore, status: &GeoStoreStatus) {
        let before = store.status.as_ref().and_then(|old| old.restore.as_ref());
        let Some(restore) = status.restore.as_ref().filter(|new| Some(*new) != before) else {
            return;
        };
        let partial = match restore.incomplete_regions.as_slice() {
            [] => String::new(),
            regions => format!(", as may earlier writes from {}", regions.join(", ")),
        };
        let note = format!(
            "the store was restored from {} as of {}; later writes may be missing{partial}",
            restore.archive, restore.point_in_time
        );
        self.tell(store, Weight::Normal, "Restored", &note).await;
    }

    /// Something is wrong.
    pub(crate) async fn wrong(&self, object: &impl Resource<DynamicType = ()>, told: &Explanation) {
        self.tell(object, Weight::Warning, told.reason.as_str(), &told.message)
            .await;
    }

    /// Something happened.
    pub(crate) async fn tell(
        &self,
        object: &impl Resource<DynamicType = ()>,
        weight: Weight,
        reason: &str,
        note: &str,
    ) {
        let event = event(object.object_ref(&()), &self.instance, weight, reason, note);
        match tokio::time::timeout(self.timeout, self.publish(event)).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => tracing::warn!(%error, reason, "cannot publish an event"),
            Err(_) => tracing::warn!(
                reason,
                "cannot publish an event: the API server did not respond"
            ),
        }
    }

    async fn publish(&self, event: Event) -> Result<(), kube::Error> {
        let namespace = event.metadata.namespace.clone().unwrap_or_default();
        let name = event.metadata.name.clone().unwrap_or_default();
        let api: Api<Event> = Api::namespaced(self.client.clone(), &namespace);
        let times = self.times(&name);
        if times == 1 {
            match api.create(&PostParams::default(), &event).await {
                Err(kube::Error::Api(status)) if status.code == 409 => {}
                created => return created.map(drop),
            }
        }
        let series =
            json!({ "count": times.max(2), "lastObservedTime": MicroTime(Timestamp::now()) });
        let patch = Patch::Merge(json!({ "series": series }));
        match api.patch(&name, &PatchParams::default(), &patch).await {
            // Events go after an hour.
            Err(kube::Error::Api(status)) if status.code == 404 => {
                let created = api.create(&PostParams::default(), &event).await;
                created.map(drop)
            }
            patched => patched.map(drop),
        }
    }

    fn times(&self, name: &str) -> i32 {
        let mut told = self.told.lock().unwrap_or_else(PoisonError::into_inner);
        if told.len() >= REMEMBERED_MAX {
            told.clear();
        }
        let times = told.entry(name.to_owned()).or_default();
        *times = times.saturating_add(1);
        *times
    }
}

fn event(
    regarding: ObjectReference,
    instance: &str,
    weight: Weight,
    reason: &str,
    note: &str,
) -> Event {
    let about = format!("{:?} {reason} {note}", regarding.uid);
    let object: String = regarding
        .name
        .iter()
        .flat_map(|name| name.chars())
        .take(200)
        .collect();
    Event {
        metadata: ObjectMeta {
            name: Some(format!("{object}.{}", names::fingerprint(&about))),
            namespace: regarding.namespace.clone(),
            ..ObjectMeta::default()
        },
        action: Some("Reconcile".to_owned()),
        event_time: Some(MicroTime(Timestamp::now())),
        note: Some(shortened(note).to_owned()),
        reason: Some(reason.to_owned()),
        regarding: Some(regarding),
        reporting_controller: Some(OPERATOR.to_owned()),
        reporting_instance: Some(instance.chars().take(128).collect()),
        type_: Some(format!("{weight:?}")),
        ..Event::default()
    }
}

/// As much of a note as the API server takes, in whole characters.
fn shortened(note: &str) -> &str {
    &note[..note.floor_char_boundary(NOTE_BYTES_MAX)]
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use super::*;
    use crate::mock::{Exchange, refusal, server};

    const POST: &str = "POST /apis/events.k8s.io/v1/namespaces/team/events";

    fn store() -> GeoStore {
        let store = json!({
            "apiVersion": "atoll.dev/v1alpha1", "kind": "GeoStore",
            "metadata": { "name": "shop", "namespace": "team", "uid": "7c9e" },
            "spec": { "topology": { "type": "AllToAll" }, "regions": [{ "name": "eu" }] },
        });
        serde_json::from_value(store).unwrap()
    }

    /// Caught: of several things with one reason, those that happened within six minutes were counted under the first
    /// one's text.
    #[tokio::test]
    async fn each_event_says_what_it_is_about_and_is_counted_when_told_again() {
        let created = || Exchange {
            request: POST,
            status: 201,
            answer: json!({ "metadata": {} }),
        };
        let (client, played) = server(vec![
            created(),
            created(),
            refusal(POST, 409, "AlreadyExists"),
        ]);
        let events = Events::new(client, "operator-0", Duration::from_secs(20));
        let store = store();
        events
            .tell(&store, Weight::Warning, "MachineDrained", "eu")
            .await;
        events
            .tell(&store, Weight::Warning, "MachineDrained", "us")
            .await;
        // As another operator told it: the mock refuses what it is asked next, which is the event's count.
        events
            .tell(&store, Weight::Warning, "MachineDrained", "ap")
            .await;
        let asked = played.await.unwrap();
        let notes = asked
            .iter()
            .map(|(_, event)| event["note"].as_str().unwrap());
        assert_eq!(notes.collect::<Vec<_>>(), ["eu", "us", "ap"]);
        assert_ne!(
            asked[0].1["metadata"]["name"],
            asked[1].1["metadata"]["name"]
        );
        let event = |note| event(store.object_ref(&()), "", Weight::Normal, "Forming", note);
        assert_eq!(event("eu").metadata.name, event("eu").metadata.name);
    }

    #[test]
    fn a_note_is_cut_by_bytes_between_characters() {
        let long = "é".repeat(1000);
        assert_eq!(shortened(&long).len(), 1022);
        assert_eq!(shortened("short"), "short");
    }
}
