//! The changes that users make to GeoStores, Collections and StoreUsers.

use k8s_openapi::ByteString;
use serde_json::{Value, json};

use super::cluster::{COLLECTIONS, Fields as _, NAMESPACES, SECRETS, STORES, USERS};
use super::regions::NAMES;
use super::retention;
use super::world::World;

/// Object names. The part before a hyphen is the collection's name, so two objects can declare one collection.
const COLLECTION_NAMES: [&str; 8] = [
    "carts", "pages", "tags", "votes", "likes", "notes", "carts-2", "pages-2",
];
const USER_NAMES: [&str; 3] = ["web", "batch", "audit"];

/// The kind that gets most edits in one phase, so that edits of the same object overlap.
#[derive(Clone, Copy)]
pub(super) enum Focus {
    Collections,
    Users,
}

pub(super) fn install(world: &mut World) {
    world.cluster.patch(
        NAMESPACES,
        "team",
        &json!({ "metadata": { "finalizers": ["kubernetes"] } }),
    );
    let spec = json!({
        "topology": { "type": "AllToAll" }, "regions": regions(""), "tls": { "mode": "Plain" },
        "template": { "storage": { "size": "1Gi" } }, "deletionPolicy": world.dice.pick(&["Retain", "Delete"]),
    });
    set(world, STORES, "shop", &spec);
    for name in &COLLECTION_NAMES[..6] {
        edit_collection(world, name);
    }
    for name in USER_NAMES {
        edit_user(world, name);
    }
}

pub(super) fn draw(world: &mut World) {
    let (collection, user) = (
        *world.dice.pick(&COLLECTION_NAMES),
        *world.dice.pick(&USER_NAMES),
    );
    match (world.dice.below(8), world.focus) {
        (0, _) => edit_store(world),
        (1, _) | (3.., Some(Focus::Collections)) => edit_collection(world, collection),
        _ => edit_user(world, user),
    }
}

/// Edits the object that a request is about.
pub(super) fn race(world: &mut World, path: &str) {
    for name in path.split('/') {
        if USER_NAMES.contains(&name) {
            edit_user(world, name);
        } else if let Some(object) = world.cluster.get(COLLECTIONS, name) {
            flip_policy(world, COLLECTIONS, &object);
        }
    }
}

/// Corrects every mistake, and resumes the store.
pub(super) fn repair(world: &mut World) {
    resume(world);
    for (kind, field) in [(COLLECTIONS, "expiresAfter"), (USERS, "administration")] {
        for object in world
            .cluster
            .all(kind)
            .iter()
            .filter(|object| is_unreadable(object))
        {
            set(world, kind, object.name(), &json!({ field: null }));
        }
    }
}

/// Whether a Collection or a StoreUser has a value that the operator cannot parse.
pub(super) fn is_unreadable(object: &Value) -> bool {
    object["spec"]["expiresAfter"] == "soon" || object["spec"]["administration"] == "Total"
}

/// Whether a GeoStore is paused, invalid or unreadable.
pub(super) fn is_stalled(store: &Value) -> bool {
    let spec = &store["spec"];
    spec["paused"] == true
        || spec["topology"]["type"] != "AllToAll"
        || !spec["template"]["labels"].is_null()
}

/// Whether the chart's admission policy rejects the deletion of a GeoStore.
pub(super) fn is_guarded(store: &Value) -> bool {
    store["status"]["deletesVolumes"] == true && !store.has_delete_policy()
}

pub(super) fn stall(world: &mut World) {
    let edits = [
        json!({ "paused": true }),
        json!({ "topology": { "type": "Torus" } }),
        json!({ "template": { "labels": { "atoll.dev/reserved": "1" } } }),
    ];
    let edit = world.dice.pick(&edits);
    set(world, STORES, "shop", edit);
}

fn resume(world: &mut World) {
    set(
        world,
        STORES,
        "shop",
        &json!({ "paused": null, "topology": { "type": "AllToAll" }, "template": { "labels": null } }),
    );
}

fn edit_store(world: &mut World) {
    let store = world.cluster.store().unwrap();
    match world.dice.below(5) {
        0 if world.dice.one_in(2) => flip_policy(world, STORES, &store),
        _ if is_stalled(&store) => resume(world),
        1 | 2 => stall(world),
        _ => {
            let is_complete = store["spec"]["regions"].items().len() == NAMES.len();
            let without = if is_complete {
                *world.dice.pick(&NAMES)
            } else {
                ""
            };
            set(
                world,
                STORES,
                "shop",
                &json!({ "regions": regions(without) }),
            );
        }
    }
}

fn edit_collection(world: &mut World, name: &str) {
    let Some(object) = world.cluster.get(COLLECTIONS, name) else {
        let spec = json!({
            "storeRef": { "name": "shop" }, "name": name.split('-').next(),
            "type": if world.dice.one_in(5) { "Set" } else { "Register" },
            "deletionPolicy": if world.dice.one_in(4) { "Retain" } else { "Delete" },
        });
        return set(world, COLLECTIONS, name, &spec);
    };
    match world.dice.below(10) {
        0 => flip_policy(world, COLLECTIONS, &object),
        1 => {
            flip_policy(world, COLLECTIONS, &object);
            delete(world, COLLECTIONS, name);
        }
        2 => set(
            world,
            COLLECTIONS,
            name,
            &json!({ "expiresAfter": (!is_unreadable(&object)).then_some("soon") }),
        ),
        _ => delete(world, COLLECTIONS, name),
    }
}

fn edit_user(world: &mut World, name: &str) {
    let permissions = |verbs: &[&str]| json!([{ "collections": ["*"], "verbs": verbs }]);
    let (wide, narrow) = (permissions(&["Read", "Write"]), permissions(&["Read"]));
    let Some(object) = world.cluster.get(USERS, name) else {
        return set(
            world,
            USERS,
            name,
            &json!({ "storeRef": { "name": "shop" }, "permissions": wide }),
        );
    };
    let unique = world.cluster.history.len();
    let edit = match world.dice.below(12) {
        0 | 1 => return delete(world, USERS, name),
        2 => {
            delete(world, USERS, name);
            return edit_user(world, name);
        }
        _ if is_unreadable(&object) => json!({ "administration": null }),
        3 => json!({ "administration": "Total" }),
        4 => {
            let (secret, token) = (
                format!("supplied-{unique}"),
                ByteString(format!("{unique:040}").into()),
            );
            world
                .cluster
                .patch(SECRETS, &secret, &json!({ "data": { "token": token } }));
            json!({ "tokenSecretRef": { "name": secret }, "tokenRevision": null })
        }
        5..=7 => json!({ "tokenSecretRef": null, "tokenRevision": unique }),
        _ => {
            json!({ "permissions": if object["spec"]["permissions"] == wide { narrow } else { wide } })
        }
    };
    set(world, USERS, name, &edit);
}

pub(super) fn flip_policy(world: &mut World, kind: &str, object: &Value) {
    let policy = if object.has_delete_policy() {
        "Retain"
    } else {
        "Delete"
    };
    set(
        world,
        kind,
        object.name(),
        &json!({ "deletionPolicy": policy }),
    );
}

pub(super) fn delete(world: &mut World, kind: &str, name: &str) {
    let Some(object) = world
        .cluster
        .get(kind, name)
        .filter(|object| !object.is_deleted())
    else {
        return;
    };
    if is_guarded(&object) && !world.cluster.is_terminating() {
        return world.log.reach("deletion guard");
    }
    world.log.note(format_args!("user deletes {kind}/{name}"));
    retention::record_deletion(world, kind, &object);
    world.cluster.delete(kind, name);
    retention::record_edit(world);
}

pub(super) fn set(world: &mut World, kind: &str, name: &str, spec: &Value) {
    let type_name = match kind {
        STORES => "GeoStore",
        COLLECTIONS => "Collection",
        _ => "StoreUser",
    };
    world
        .log
        .note(format_args!("user sets {kind}/{name} {spec}"));
    world.cluster.patch(
        kind,
        name,
        &json!({ "apiVersion": "atoll.dev/v1alpha1", "kind": type_name, "spec": spec }),
    );
    retention::record_edit(world);
}

fn regions(without: &str) -> Value {
    NAMES
        .iter()
        .filter(|name| **name != without)
        .map(|name| json!({ "name": name }))
        .collect()
}
