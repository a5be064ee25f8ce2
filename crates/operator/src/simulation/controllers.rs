//! Kubernetes' garbage collector, its protection of volumes in use, and a StatefulSet controller for regions with one node.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::cluster::{CLAIMS, Cluster, Fields as _, PODS, SETS};
use super::retention;
use super::world::World;
use crate::names::REGION;

pub(super) fn run(world: &mut World) {
    collect_garbage(&mut world.cluster);
    for claim in world.cluster.all(CLAIMS) {
        if claim.is_deleted()
            && world
                .cluster
                .get(PODS, claim.name().trim_start_matches("data-"))
                .is_none()
        {
            world.cluster.patch(
                CLAIMS,
                claim.name(),
                &json!({ "metadata": { "finalizers": null } }),
            );
        }
    }
    for index in 0..world.regions.all.len() {
        let region = &mut world.regions.all[index];
        if region.has_volume
            && world
                .cluster
                .get(CLAIMS, &format!("data-shop-{}-0", region.name))
                .is_none()
        {
            region.has_volume = false;
            retention::check_deleted_volume(world, index);
        }
    }
    for set in world.cluster.all(SETS) {
        sync_set(world, &set);
    }
    for region in &mut world.regions.all {
        region.is_running = region.has_volume
            && world
                .cluster
                .get(PODS, &format!("shop-{}-0", region.name))
                .is_some();
    }
}

/// Deletes one level of dependents.
fn collect_garbage(cluster: &mut Cluster) {
    let objects = || {
        cluster
            .objects
            .iter()
            .flat_map(|(kind, all)| all.values().map(move |object| (kind, object)))
    };
    let uids = BTreeSet::from_iter(objects().map(|(_, object)| object.uid()));
    let orphans = objects().filter(|(_, object)| {
        object["metadata"]["ownerReferences"][0]["uid"]
            .as_str()
            .is_some_and(|uid| !uids.contains(uid))
    });
    for (kind, name) in
        Vec::from_iter(orphans.map(|(kind, object)| (kind.clone(), object.name().to_owned())))
    {
        cluster.delete(&kind, &name);
    }
}

fn sync_set(world: &mut World, set: &Value) {
    let (cluster, spec) = (&mut world.cluster, &set["spec"]);
    let (pod, claim) = (
        format!("{}-0", set.name()),
        format!("data-{}-0", set.name()),
    );
    let (has_pod, generation) = (
        cluster.get(PODS, &pod).is_some(),
        &set["metadata"]["generation"],
    );
    if has_pod && set["status"]["observedGeneration"] == *generation {
        return;
    }
    let (labels, region) = (
        &spec["selector"]["matchLabels"],
        set["metadata"]["labels"][REGION].text(),
    );
    let owners = json!([{ "apiVersion": "apps/v1", "kind": "StatefulSet", "name": set.name(), "uid": set.uid() }]);
    if cluster.get(CLAIMS, &claim).is_none() {
        let mut object = spec["volumeClaimTemplates"][0].clone();
        object["metadata"]["name"] = json!(claim);
        object["metadata"]["finalizers"] = json!(["kubernetes.io/pvc-protection"]);
        object["status"] =
            json!({ "phase": "Bound", "capacity": object["spec"]["resources"]["requests"] });
        cluster.patch(CLAIMS, &claim, &object);
        if world.regions.all.iter().any(|old| old.name == region) && cluster.store().is_some() {
            world.log.reach("region added again");
        }
        world
            .log
            .note(format_args!("region {region} starts with an empty volume"));
        world.regions.start(region);
    }
    let is_owned = spec["persistentVolumeClaimRetentionPolicy"]["whenDeleted"] == "Delete";
    cluster.patch(CLAIMS, &claim, &json!({ "metadata": { "labels": labels, "ownerReferences": is_owned.then_some(&owners) } }));
    let revision = crate::names::fingerprint(&spec["template"].to_string());
    if !has_pod {
        let index = world
            .regions
            .all
            .iter()
            .rposition(|one| one.name == region)
            .unwrap();
        let mut object = json!({
            "metadata": { "labels": labels, "ownerReferences": owners },
            "status": { "podIP": format!("127.0.1.{index}"), "conditions": [{ "type": "Ready", "status": "True" }] },
        });
        object["metadata"]["labels"]["controller-revision-hash"] = json!(revision);
        cluster.patch(PODS, &pod, &object);
    }
    cluster.patch(SETS, set.name(), &json!({ "status": { "replicas": 1, "observedGeneration": generation, "updateRevision": revision } }));
}
